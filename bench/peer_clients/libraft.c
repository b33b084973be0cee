/* libraft.c: libraft as a target of the benchmark, with one thole-libraft for each server.
 *
 * Records that are due together share a request, up to a writer's share of those in flight.
 */
#include "bench/peer_clients/peer_writers.h"
#include "bench/targets/libraft_message.h"
#include "engine/base/min_max.h"
#include "engine/os/file.h"
#include "engine/tools/common/free_ports.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PROGRAM "thole-libraft"
constexpr uint32_t NUMBER_BYTES = 12;

struct libraft {
    struct peer_group group;
    char program[PATH_MAX];
    uint16_t ports[1 + VOTERS_MAX]; /* The leader's for clients, and then those of the nodes. */
    bool has_count;
    uint64_t record_count; /* The leader's answer. */
    struct peer_writers writers;
};

static void libraft_send(struct target *target, struct target_range batch, const uint8_t *payloads)
{
    struct libraft *libraft = (struct libraft *)target;
    const struct target_config *config = &libraft->group.config;
    for (size_t done = 0; done < batch.count;) {
        const struct libraft_message request = {
            batch.first_sequence + done, min_u64(batch.count - done, target_writer_share(config))};
        struct byte_buffer *output = &peer_writers_next(&libraft->writers)->connection.output;
        byte_buffer_append(output, &request, sizeof request);
        byte_buffer_append(output, payloads + done * config->record_bytes,
                           request.record_count * config->record_bytes);
        done += request.record_count;
    }
}

static int read_replies(struct target *target, struct connection *connection, struct fault *fault)
{
    struct libraft *libraft = (struct libraft *)target;
    const struct target_config *config = &libraft->group.config;
    struct peer_writer *writer = (struct peer_writer *)connection;
    if (peer_writer_transfer(writer, fault) != 0) {
        return -EIO;
    }
    struct libraft_message reply;
    size_t at = 0;
    for (; writer->input.used_bytes - at >= sizeof reply; at += sizeof reply) {
        memcpy(&reply, writer->input.data + at, sizeof reply);
        if (reply.record_count == 0) {
            libraft->record_count = reply.first_sequence;
            libraft->has_count = true;
        } else {
            struct target_range range = {reply.first_sequence, (uint32_t)reply.record_count};
            config->answered(config->context, range, true);
        }
    }
    byte_buffer_consume(&writer->input, at);
    return 0;
}

static int libraft_poll(struct target *target, struct fault *fault)
{
    struct libraft *libraft = (struct libraft *)target;
    return peer_writers_poll(&libraft->writers, &libraft->group, read_replies, fault);
}

static int libraft_count(struct target *target, uint64_t *record_count, struct fault *fault)
{
    struct libraft *libraft = (struct libraft *)target;
    const struct libraft_message request = {0};
    byte_buffer_append(&peer_writers_next(&libraft->writers)->connection.output, &request,
                       sizeof request);
    peer_group_expect(&libraft->group, "count its records");
    for (libraft->has_count = false; !libraft->has_count;) {
        if (peer_group_wait(&libraft->group, fault) != 0 || libraft_poll(target, fault) != 0) {
            return fault_errno(fault);
        }
    }
    *record_count = libraft->record_count;
    return 0;
}

static void libraft_close(struct target *target)
{
    struct libraft *libraft = (struct libraft *)target;
    peer_writers_close(&libraft->writers);
    peer_group_close(&libraft->group);
    free(libraft);
}

/* ---- The start. ---- */

static int find_program(struct libraft *libraft, struct fault *fault)
{
    if (!child_find_sibling(PROGRAM, libraft->program)) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the server " PROGRAM " is neither beside this program nor in PATH. Build it in "
                  "thole's source folder with");
        fault_remedy(fault, "sudo apt install libraft-dev libuv1-dev && meson setup --reconfigure "
                            "build && ninja -C build " PROGRAM);
        return fault_errno(fault);
    }
    libraft->group.config.argument = libraft->program;
    return 0;
}

static int start_server(struct libraft *libraft, uint32_t server, struct fault *fault)
{
    const struct target_config *config = &libraft->group.config;
    char folder[PATH_MAX];
    char numbers[3 + VOTERS_MAX][NUMBER_BYTES];
    const char *argv[6 + VOTERS_MAX] = {nullptr,
                                        peer_group_folder(&libraft->group, server, folder)};
    for (uint32_t i = 0; i < 3 + config->node_count; i++) {
        uint32_t number = i == 0   ? server + 1
                          : i == 1 ? config->record_bytes
                                   : libraft->ports[i - 2];
        (void)snprintf(numbers[i], NUMBER_BYTES, "%u", number);
        argv[2 + i] = numbers[i];
    }
    return peer_group_start(&libraft->group, argv, fault);
}

static void describe(struct peer_group *group)
{
    char line[TARGET_TEXT_BYTES];
    if (file_read_line(line, sizeof line, "%s", group->children[0].messages) &&
        strncmp(line, LIBRAFT_GREETING, strlen(LIBRAFT_GREETING)) == 0) {
        (void)snprintf(group->target.version, TARGET_TEXT_BYTES, "%s",
                       line + strlen(LIBRAFT_GREETING));
    }
    (void)snprintf(group->target.settings, TARGET_TEXT_BYTES,
                   "committed and applied at the leader; O_DSYNC, TCP_NODELAY, waiting requests "
                   "share an entry");
}

int target_open_libraft(struct target **target,
                        const struct target_config *config,
                        struct fault *fault)
{
    static const struct target_ops ops = {libraft_send, libraft_poll, libraft_count, libraft_close};
    static const struct peer_group_kind kind = {"libraft", PROGRAM, .ops = &ops};
    if (config->argument != nullptr) {
        return fault_set(fault, FAULT_USAGE, "--target libraft takes nothing after its name");
    }
    if (config->storage != TARGET_DURABLE) {
        return fault_set(fault, FAULT_USAGE, "libraft always flushes: leave out %s",
                         target_storage_flag(config->storage));
    }
    struct libraft *libraft = calloc(1, sizeof *libraft);
    ASSERT(libraft != nullptr);
    struct peer_group *group = &libraft->group;
    *target = &group->target;
    if (peer_group_open(group, &kind, config, fault) != 0 || find_program(libraft, fault) != 0 ||
        free_ports_find(SOCK_STREAM, 1 + config->node_count, libraft->ports, fault) != 0) {
        return fault_errno(fault);
    }
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (start_server(libraft, i, fault) != 0) {
            return fault_errno(fault);
        }
    }
    peer_group_expect(group, "elect a leader");
    while (libraft->writers.count < config->writer_count) {
        if (peer_writers_add(&libraft->writers, group, libraft->ports[0], fault) != 0) {
            return fault_errno(fault);
        }
    }
    peer_group_serve(group, 0);
    describe(group);
    return 0;
}
