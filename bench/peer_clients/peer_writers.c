/* peer_writers.c: see peer_writers.h. */
#include "bench/peer_clients/peer_writers.h"

#include "engine/base/min_max.h"

#include <errno.h>

int peer_writers_add(struct peer_writers *writers,
                     struct peer_group *group,
                     uint16_t port,
                     struct fault *fault)
{
    ASSERT(writers->count < LOAD_WRITERS_MAX);
    return peer_group_connect(group, &writers->list[writers->count++].connection, port, fault);
}

struct peer_writer *peer_writers_next(struct peer_writers *writers)
{
    return &writers->list[writers->turn++ % writers->count];
}

int peer_writers_poll(struct peer_writers *writers,
                      struct peer_group *group,
                      peer_group_ready ready,
                      struct fault *fault)
{
    uint64_t end = min_u64(writers->turn, writers->flushed + writers->count);
    for (uint64_t turn = writers->flushed; turn < end; turn++) {
        if (connection_flush(&writers->list[turn % writers->count].connection, fault) != 0) {
            return peer_group_explain(group, fault);
        }
    }
    writers->flushed = writers->turn;
    return peer_group_poll(group, ready, fault) == 0 ? 0 : peer_group_explain(group, fault);
}

int peer_writer_transfer(struct peer_writer *writer, struct fault *fault)
{
    uint8_t data[CONNECTION_READ_BYTES];
    ssize_t bytes = connection_flush(&writer->connection, fault) == 0
                        ? connection_receive(&writer->connection, data, sizeof data, fault)
                        : -EIO;
    if (bytes < 0) {
        return -EIO;
    }
    byte_buffer_append(&writer->input, data, (size_t)bytes);
    return 0;
}

void peer_writers_close(struct peer_writers *writers)
{
    while (writers->count > 0) {
        struct peer_writer *writer = &writers->list[--writers->count];
        connection_close(&writer->connection);
        byte_buffer_fini(&writer->input);
    }
    writers->turn = 0;
    writers->flushed = 0;
}
