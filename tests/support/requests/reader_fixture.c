/* reader_fixture.c: see reader_fixture.h. */
#include "tests/support/requests/reader_fixture.h"

#include "engine/wire/layout.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    f->image = aligned_alloc(PAGE_BYTES, IMAGE);
    assert_non_null(f->image);
    uint64_t bytes = log_memory_bytes(LOG_MEMORY_MIN) + reader_memory_bytes();
    assert_int_equal(mem_open_huge(&f->mem, bytes + 16 * PAGE_BYTES), 0);
    loop_net_open(&f->net, 2, FRAME);
    f->outbox.nic = &f->net.ports[0].nic;
    log_init(&f->log, &f->mem, LOG_MEMORY_MIN);
    struct log_start start = {.last = {.term = 1, .index = 5}, .offset = 100};
    log_begin(&f->log, &start, (struct log_disk){.ring_bytes = IMAGE});
    terms_init(&f->terms, start.last);
    reader_init(&f->reader, &f->mem, 1);
    f->incarnation = 3;
    f->context = (struct replica_context){
        .terms = &f->terms,
        .log = &f->log,
        .outbox = &f->outbox,
        .counters = &f->counters,
        .damaged_ranges = &f->damaged_ranges,
        .header = {.from = 1, .cluster = CLUSTER, .from_store = 11, .from_incarnation = 1},
        .committed_offset = 100,
        .leader = 2,
    };
    *state = f;
    return 0;
}

int teardown(void **state)
{
    struct fixture *f = *state;
    loop_net_close(&f->net);
    mem_close(&f->mem);
    free(f->image);
    free(f);
    return 0;
}

uint8_t expected_byte(uint64_t offset, uint32_t at)
{
    return (uint8_t)(offset * 7 + at);
}

void append_entry(struct fixture *f, uint32_t count, uint32_t record_bytes)
{
    static uint8_t body[ENTRY_BYTES_MAX];
    struct log *log = &f->log;
    struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .cluster = CLUSTER,
        .term = log->last.term < FIRST_TERM ? FIRST_TERM : log->last.term,
        .index = log->last.index + 1,
        .previous_term = log->last.term,
        .position = log->end_position,
        .first_offset = log->next_offset,
        .body_bytes = count * record_body_bytes(record_bytes),
        .record_count = count,
        .time_ns = f->time_ns,
    };
    memset(body, 0, header.body_bytes);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *at = body + i * record_body_bytes(record_bytes);
        uint64_t offset = header.first_offset + i;
        struct record_header record = {.bytes = record_bytes, .sequence = offset};
        memcpy(at, &record, sizeof record);
        for (uint32_t k = 0; k < record_bytes; k++) {
            at[sizeof record + k] = expected_byte(offset, k);
        }
    }
    uint32_t bytes = entry_pages(header.body_bytes) * PAGE_BYTES;
    uint8_t *slot = log_reserve(log, log->end_position, bytes, log->end_position);
    assert_non_null(slot);
    entry_body_write(slot, 0, body, header.body_bytes);
    entry_seal(slot, &header);
    assert_null(entry_check(slot, CLUSTER));
    assert_true(header.position + bytes <= IMAGE);
    memcpy(f->image + header.position, slot, bytes);
    log_append(log, entry_header_of(slot), true);
    terms_append(&f->terms, log->last);
    f->context.committed_offset = log->next_offset;
    f->context.commit_position = log->end_position;
    f->context.durable_position = log->end_position;
}

void add_beyond_memory(struct fixture *f)
{
    for (uint32_t i = 0; i < 20; i++) {
        append_entry(f, PER_ENTRY, 100);
    }
    while (log_bytes(&f->log, 10) != nullptr) {
        append_entry(f, 1, LARGE);
    }
}

void send_read(struct fixture *f, uint64_t offset, uint32_t skip)
{
    struct read_request request = {
        .read = {.offset = offset, .skip = skip, .frame_bytes = f->frame_bytes},
        .client = {f->incarnation, ++f->token, f->net.ports[1].nic.self},
    };
    reader_request(&f->reader, &f->context, &request);
}

bool receive_reply(struct fixture *f)
{
    (void)outbox_flush(&f->outbox);
    struct nic *nic = &f->net.ports[1].nic;
    struct wire_counters counters = {0};
    struct wire_frame frame;
    struct nic_frame received;
    if (nic_rx_burst(nic, &received, 1) == 0) {
        return false;
    }
    uint64_t incarnation;
    memcpy(&incarnation, received.data + offsetof(struct header_layout, to_incarnation),
           sizeof incarnation);
    const struct wire_self self = {.cluster = CLUSTER, .incarnation = incarnation};
    enum wire_reason reason = wire_decode(&self, received.data, received.bytes, &frame, &counters);
    assert_int_equal(reason, WIRE_DROP_ok);
    f->frame = frame;
    if (frame.header.kind == WIRE_READ_PROOF) {
        nic_rx_release(nic, &received, 1);
        return true;
    }
    assert_int_equal(frame.header.kind, WIRE_READ_REPLY);
    f->reply = frame.read_reply;
    f->payload_bytes = frame.payload_bytes;
    memcpy(f->payload, frame.payload, frame.payload_bytes);
    nic_rx_release(nic, &received, 1);
    assert_int_equal(f->reply.leader, 2);
    assert_int_equal(f->reply.committed_offset, f->context.committed_offset);
    const bool hides_start = f->misses_none && f->reply.status == WIRE_OK;
    assert_int_equal(f->reply.start_offset, hides_start ? 0 : f->log.start.offset);
    return true;
}

void check_records(struct fixture *f, uint64_t offset, uint32_t count, uint32_t bytes)
{
    assert_int_equal(f->reply.status, WIRE_OK);
    assert_int_equal(f->reply.offset, offset);
    assert_int_equal(f->reply.record_count, count);
    assert_int_equal(f->payload_bytes, count * record_body_bytes(bytes));
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *at = f->payload + i * record_body_bytes(bytes);
        struct record_header record;
        memcpy(&record, at, sizeof record);
        assert_int_equal(record.bytes, bytes);
        assert_int_equal(record.sequence, offset + i);
        for (uint32_t k = 0; k < bytes; k++) {
            assert_int_equal(at[sizeof record + k], expected_byte(offset + i, k));
        }
    }
}

uint32_t complete_reads(struct fixture *f)
{
    uint32_t numbers[READS_IN_FLIGHT_MAX];
    uint32_t count = 0;
    struct read_io *io;
    while ((io = read_cache_wanted(&f->reader.cache, &f->context)) != nullptr) {
        assert_true(count < READS_IN_FLIGHT_MAX);
        assert_true(io->position >= f->context.start.position);
        assert_true(io->position + io->bytes <= replica_context_settled_position(&f->context));
        memcpy(io->buffer, f->image + io->position, io->bytes);
        read_cache_started(&f->reader.cache, io);
        numbers[count++] = io->number;
        f->disk_bytes += io->bytes;
    }
    for (uint32_t i = 0; i < count; i++) {
        read_cache_arrived(&f->reader.cache, numbers[i]);
    }
    f->disk_reads += count;
    return count;
}

bool serve(struct fixture *f)
{
    uint64_t frames = f->counters.read_frames;
    (void)reader_serve(&f->reader, &f->context);
    assert_true(f->counters.read_frames - frames <= READ_FRAMES_PER_POLL);
    return complete_reads(f) > 0 || reader_is_due(&f->reader, &f->context);
}

uint32_t request_record(struct fixture *f, uint64_t offset)
{
    uint32_t disk_reads = f->disk_reads;
    send_read(f, offset, 0);
    while (serve(f)) {
    }
    assert_true(receive_reply(f));
    assert_false(receive_reply(f));
    return f->disk_reads - disk_reads;
}

void push_out_of_memory(struct fixture *f)
{
    uint64_t position = f->log.end_position;
    while (f->log.resident_position < position) {
        append_entry(f, 1, LARGE);
    }
}

void drop_index(struct fixture *f)
{
    memset(f->log.strides, 0, f->log.stride_count * sizeof f->log.strides[0]);
    while (f->log.known_index <= f->log.last.index &&
           log_bytes(&f->log, f->log.known_index) == nullptr) {
        f->log.known_index++;
    }
}

void trim_to(struct fixture *f, uint64_t index)
{
    const struct log_entry *first = log_entry(&f->log, index);
    f->context.start = (struct log_start){.position = first->position,
                                          .last = {.term = FIRST_TERM, .index = index - 1},
                                          .offset = first->first_offset};
    log_trim(&f->log, &f->context.start);
}
