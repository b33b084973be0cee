/* test_bench_verify.c: the verifier finds lost, repeated, reordered and damaged records. */
#include "bench/load/record_payload.h"
#include "bench/verify/verify.h"
#include "storage/disks/disk_memory.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

constexpr uint64_t CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint32_t SEED = 5;
constexpr uint32_t RECORD_BYTES = 100;
constexpr uint32_t NODES = 3;
constexpr uint32_t DISK_BYTES = 8u << 20;

static uint64_t store_of(uint32_t node)
{
    return 100 + node;
}

/* Three logs on memory disks, written entry by entry as replicas do. */
struct world {
    struct mem mem;
    struct disk *disks[NODES];
    struct verify_log logs[NODES];
    struct verify verify;
    uint8_t *entry;
    uint64_t position[NODES];
    uint64_t index[NODES];
    uint64_t offset[NODES];
};

static struct world *open_world(bool shared, uint32_t quorum)
{
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    uint64_t bytes = verify_memory_bytes(&(struct verify_config){.node_count = NODES}) +
                     ENTRY_BYTES_MAX + 16 * PAGE_BYTES +
                     NODES * disk_memory_memory_bytes(DISK_BYTES);
    assert_int_equal(mem_open(&w->mem, bytes), 0);
    w->entry = mem_alloc(&w->mem, "entry", 1, ENTRY_BYTES_MAX, PAGE_BYTES);
    for (uint32_t i = 0; i < NODES; i++) {
        w->disks[i] = disk_memory_open(&w->mem, DISK_BYTES);
        w->logs[i] = (struct verify_log){.disk = w->disks[i], .store = store_of(i)};
        assert_true(
            geometry_fit(&w->logs[i].geometry, DISK_BYTES, SEGMENT_BYTES_MIN, WRITE_WINDOW_BYTES));
    }
    struct verify_config config = {.node_count = NODES,
                                   .cluster = CLUSTER,
                                   .payload_seed = SEED,
                                   .record_bytes = RECORD_BYTES,
                                   .shared = shared,
                                   .quorum = quorum};
    verify_init(&w->verify, &w->mem, &config, w->logs);
    return w;
}

static struct world *open_plain_world(void)
{
    return open_world(false, 0);
}

static void close_world(struct world *w)
{
    for (uint32_t i = 0; i < NODES; i++) {
        disk_close(w->disks[i]);
    }
    mem_close(&w->mem);
    free(w);
}

/* Append one entry to one log, with records of the client whose payloads have this seed. */
static void append_from(
    struct world *w, uint64_t seed, uint32_t node, const uint64_t *sequences, uint32_t count)
{
    uint32_t body_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct record_header record = {.bytes = RECORD_BYTES, .sequence = sequences[i]};
        uint8_t payload[RECORD_BYTES + 8] = {0};
        record_payload_fill(seed, sequences[i], payload, RECORD_BYTES);
        entry_body_write(w->entry, body_bytes, &record, sizeof record);
        entry_body_write(w->entry, body_bytes + RECORD_HEADER_BYTES, payload,
                         record_body_bytes(RECORD_BYTES) - RECORD_HEADER_BYTES);
        body_bytes += record_body_bytes(RECORD_BYTES);
    }
    struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .cluster = CLUSTER,
        .term = 1,
        .index = w->index[node] + 1,
        .previous_term = w->index[node] == 0 ? 0 : 1,
        .position = w->position[node],
        .first_offset = w->offset[node],
        .leader_time_ns = w->index[node] + 1,
        .body_bytes = body_bytes,
        .record_count = count,
    };
    entry_seal(w->entry, &header);
    struct node_header own = {.node = (uint16_t)(node + 1),
                              .store = store_of(node),
                              .epoch = 1,
                              .position = w->position[node]};
    node_header_seal(w->entry, &own);
    struct disk_io io = {.op = DISK_WRITE,
                         .bytes = entry_pages(body_bytes) * PAGE_BYTES,
                         .offset = w->logs[node].geometry.ring_offset + w->position[node],
                         .buffer = w->entry};
    assert_int_equal(disk_transfer(w->disks[node], &io), 0);
    w->position[node] += io.bytes;
    w->index[node]++;
    w->offset[node] += count;
}

static void append(struct world *w, uint32_t node, const uint64_t *sequences, uint32_t count)
{
    append_from(w, SEED, node, sequences, count);
}

/* Append a record of another client to all logs. Its sequence may equal one of this run. */
static void append_foreign(struct world *w, uint64_t sequence)
{
    for (uint32_t i = 0; i < NODES; i++) {
        append_from(w, SEED + 1, i, &sequence, 1);
    }
}

static void append_all(struct world *w, const uint64_t *sequences, uint32_t count)
{
    for (uint32_t i = 0; i < NODES; i++) {
        append(w, i, sequences, count);
    }
}

static struct verify_result finish(struct world *w)
{
    for (uint32_t i = 0; i < NODES; i++) {
        assert_true(verify_advance(&w->verify, i, w->index[i]));
    }
    return verify_finish(&w->verify);
}

static void assert_clean(const struct verify_result *result)
{
    assert_int_equal(result->lost, 0);
    assert_int_equal(result->duplicated, 0);
    assert_int_equal(result->out_of_order, 0);
    assert_int_equal(result->damaged, 0);
}

static void log_with_all_acknowledged_records_is_clean(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1, 2, 3}, 3);
    verify_acked(&w->verify, 1, 0, 3);
    for (uint32_t i = 0; i < NODES; i++) {
        assert_true(verify_advance(&w->verify, i, w->index[i]));
    }
    append_all(w, (uint64_t[]){7, 8}, 2); /* 4 to 6 were refused, 8 was not answered. */
    verify_acked(&w->verify, 7, 3, 1);
    struct verify_result result = finish(w);
    assert_clean(&result);
    assert_null(result.why);
    assert_int_equal(result.acked, 4);
    assert_int_equal(result.records, 5);
    close_world(w);
}

static void only_records_of_one_writer_have_an_order(void **state)
{
    (void)state;
    const uint32_t other = LOAD_WRITERS_MAX - 1;
    const struct {
        uint64_t last;
        uint64_t duplicated;
        uint64_t out_of_order;
    } cases[] = {{record_id(0, 2), 0, 0},
                 {record_id(other, 2), 0, 1},
                 {record_id(other, 3), 1, 0},
                 {record_id(0, 3), 1, 0}};
    for (uint32_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct world *w = open_plain_world();
        append_all(w, (uint64_t[]){record_id(other, 3), record_id(0, 1), cases[i].last}, 3);
        verify_acked(&w->verify, 1, 1, 1);
        verify_acked(&w->verify, 3, 0, 1);
        struct verify_result result = finish(w);
        assert_int_equal(result.lost + result.damaged, 0);
        assert_int_equal(result.duplicated, cases[i].duplicated);
        assert_int_equal(result.out_of_order, cases[i].out_of_order);
        close_world(w);
    }
}

static void record_in_fewer_files_than_a_quorum_is_lost(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1}, 1);
    append(w, 0, (uint64_t[]){2}, 1);
    verify_acked(&w->verify, 1, 0, 2);
    struct verify_result result = finish(w);
    assert_int_equal(result.lost, 1);
    close_world(w);
}

static void record_missing_in_one_file_of_three_is_not_lost(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1}, 1);
    append(w, 0, (uint64_t[]){2}, 1);
    append(w, 2, (uint64_t[]){2}, 1);
    verify_acked(&w->verify, 1, 0, 2);
    struct verify_result result = finish(w);
    assert_clean(&result);
    close_world(w);
}

static void record_at_another_offset_than_acknowledged_is_lost(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1, 2}, 2);
    verify_acked(&w->verify, 1, 1, 1);
    struct verify_result result = finish(w);
    assert_int_equal(result.lost, 1);
    assert_non_null(result.why);
    close_world(w);
}

static void record_that_is_repeated_is_duplicated(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1, 2, 2, 3}, 4);
    verify_acked(&w->verify, 1, 0, 2);
    struct verify_result result = finish(w);
    assert_int_equal(result.duplicated, 1);
    assert_int_equal(result.lost, 0);
    close_world(w);
}

static void record_after_a_later_one_is_out_of_order(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1, 3, 2}, 3);
    struct verify_result result = finish(w);
    assert_int_equal(result.out_of_order, 1);
    assert_int_equal(result.duplicated, 0);
    close_world(w);
}

static void record_in_a_damaged_page_is_lost(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1}, 1);
    append_all(w, (uint64_t[]){2}, 1);
    verify_acked(&w->verify, 1, 0, 2);
    memset(w->entry, 0x5a, PAGE_BYTES);
    for (uint32_t i = 0; i < 2; i++) {
        struct disk_io io = {.op = DISK_WRITE,
                             .bytes = PAGE_BYTES,
                             .offset = w->logs[i].geometry.ring_offset + PAGE_BYTES,
                             .buffer = w->entry};
        assert_int_equal(disk_transfer(w->disks[i], &io), 0);
    }
    for (uint32_t i = 0; i < NODES; i++) {
        assert_int_equal(verify_advance(&w->verify, i, 2), i == 2);
    }
    assert_int_equal(verify_finish(&w->verify).lost, 1);
    close_world(w);
}

static void acknowledgements_may_arrive_out_of_order(void **state)
{
    (void)state;
    struct world *w = open_plain_world();
    append_all(w, (uint64_t[]){1, 2, 3}, 3);
    verify_acked(&w->verify, 3, 2, 1);
    verify_acked(&w->verify, 1, 0, 1);
    verify_acked(&w->verify, 2, 1, 1);
    struct verify_result result = finish(w);
    assert_clean(&result);
    close_world(w);
}

static void foreign_records_are_only_counted_in_a_shared_log(void **state)
{
    (void)state;
    struct world *w = open_world(true, 0);
    append_foreign(w, 9);
    append_all(w, (uint64_t[]){1}, 1);
    append_foreign(w, 1);
    append_all(w, (uint64_t[]){2}, 1);
    verify_acked(&w->verify, 1, 1, 1);
    verify_acked(&w->verify, 2, 3, 1);
    struct verify_result result = finish(w);
    assert_clean(&result);
    assert_null(result.why);
    assert_int_equal(result.foreign, 2);
    assert_int_equal(result.records, 4);
    close_world(w);
}

static void foreign_record_at_an_acknowledged_offset_is_a_loss(void **state)
{
    (void)state;
    struct world *w = open_world(true, 0);
    append_all(w, (uint64_t[]){1}, 1);
    append_foreign(w, 2);
    verify_acked(&w->verify, 1, 0, 2);
    struct verify_result result = finish(w);
    assert_int_equal(result.lost, 1);
    assert_non_null(result.why);
    close_world(w);
}

static void advance_all(struct world *w, uint32_t first)
{
    for (uint32_t i = first; i < NODES; i++) {
        assert_true(verify_advance(&w->verify, i, w->index[i]));
    }
}

static void dropped_file_loses_no_records_while_a_quorum_remains(void **state)
{
    (void)state;
    struct world *w = open_world(true, 0);
    append_all(w, (uint64_t[]){1}, 1);
    verify_acked(&w->verify, 1, 0, 1);
    advance_all(w, 0);
    verify_drop(&w->verify, 0);
    append_all(w, (uint64_t[]){2}, 1);
    append_all(w, (uint64_t[]){3}, 1);
    verify_acked(&w->verify, 2, 1, 2);
    advance_all(w, 1);
    struct verify_result result = verify_finish(&w->verify);
    assert_clean(&result);
    assert_int_equal(result.acked, 3);
    close_world(w);
}

static void dropped_file_loses_records_if_all_files_are_needed(void **state)
{
    (void)state;
    struct world *w = open_world(true, NODES);
    append_all(w, (uint64_t[]){1}, 1);
    verify_drop(&w->verify, 0);
    verify_acked(&w->verify, 1, 0, 1);
    advance_all(w, 1);
    struct verify_result result = verify_finish(&w->verify);
    assert_int_equal(result.lost, 1);
    close_world(w);
}

static void advance_fails_if_the_file_is_short_or_trimmed(void **state)
{
    (void)state;
    struct world *w = open_world(true, 0);
    append_all(w, (uint64_t[]){1}, 1);
    assert_false(verify_advance(&w->verify, 0, 2));
    append(w, 0, (uint64_t[]){2}, 1);
    assert_true(verify_advance(&w->verify, 0, 2)); /* The log has grown. */
    close_world(w);
}

/* The acknowledgement of the third record arrives after the skip. */
static void skipped_records_are_unread_and_not_lost(void **state)
{
    (void)state;
    for (uint32_t skipping = 1; skipping <= NODES; skipping++) {
        struct world *w = open_plain_world();
        append_all(w, (uint64_t[]){1, 2, 4}, 3);
        verify_acked(&w->verify, 1, 0, 2);
        struct log_start start = {
            .position = w->position[0], .last = {.term = 1, .index = 1}, .offset = 3};
        for (uint32_t i = 0; i < skipping; i++) {
            verify_skip(&w->verify, i, &start);
        }
        append_all(w, (uint64_t[]){5, 7}, 2);
        verify_acked(&w->verify, 4, 2, 3); /* The log has 7 instead of 6. */
        struct verify_result result = finish(w);
        assert_int_equal(result.acked, 5);
        assert_int_equal(result.unread, skipping > 1 ? 3 : 0);
        assert_int_equal(result.lost, 1);
        close_world(w);
    }
}

static void records_keep_their_numbers_in_a_second_session(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, verify_memory_bytes(&(struct verify_config){.node_count = 1})),
                     0);
    struct verify_config config = {
        .node_count = 1, .payload_seed = SEED, .record_bytes = RECORD_BYTES, .shared = true};
    static struct verify verify;
    verify_init(&verify, &mem, &config, nullptr);
    verify_acked(&verify, 0, 0, 2);
    verify_acked(&verify, 7, 2, 2);
    static const uint64_t numbers[] = {0, 1, 7, 8, 1}; /* The last one repeats the first session. */
    static const uint64_t sequences[] = {1, 2, 1, 2, 3};
    uint8_t payload[RECORD_BYTES];
    for (uint64_t i = 0; i < 5; i++) {
        record_payload_fill(SEED, numbers[i], payload, RECORD_BYTES);
        verify_record(&verify, i, sequences[i], payload, RECORD_BYTES);
    }
    struct verify_result result = verify_finish(&verify);
    assert_int_equal(result.lost + result.foreign + result.out_of_order, 0);
    assert_int_equal(result.duplicated, 1);
    mem_close(&mem);
}

static void payloads_do_not_compress_and_repeat_no_word(void **state)
{
    (void)state;
    static uint8_t payloads[2 * RECORD_BYTES_MAX];
    static uint8_t other[3 * RECORD_BYTES_MAX];
    const uint32_t sizes[] = {16, 64, 100, 1000, RECORD_BYTES_MAX};
    for (uint32_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        uint32_t bytes = sizes[i];
        record_payload_fill_many(SEED, 7, sizeof(payloads) / bytes, payloads, bytes);
        record_payload_fill(SEED, 8, other, bytes);
        assert_memory_equal(other, payloads + bytes, bytes);
        for (uint32_t at = 8; at + 8 <= bytes; at += 8) {
            assert_memory_not_equal(other + at, payloads + at, 8);
            assert_memory_not_equal(other + at, other + at - 8, 8);
        }
        uLongf packed = sizeof(other);
        assert_int_equal(compress2(other, &packed, payloads, sizeof(payloads), 9), Z_OK);
        assert_true(packed >= sizeof(payloads) * 99 / 100);
    }
}

static void payload_depends_on_seed_and_number(void **state)
{
    (void)state;
    uint8_t a[64];
    uint8_t b[64];
    for (uint32_t bytes = 4; bytes <= 64; bytes++) {
        record_payload_fill(1, 1, a, bytes);
        record_payload_fill(1, 2, b, bytes);
        assert_memory_not_equal(a, b, bytes);
        assert_int_equal(record_payload_id(3, b, bytes), 2);
        record_payload_fill(2, 1, b, bytes);
        assert_memory_not_equal(a, b, bytes);
        record_payload_fill(1, 1, b, bytes);
        assert_memory_equal(a, b, bytes);
    }
}

static void records_that_were_read_back_replace_a_file(void **state)
{
    (void)state;
    struct mem mem;
    assert_int_equal(mem_open(&mem, verify_memory_bytes(&(struct verify_config){.node_count = 1})),
                     0);
    struct verify_config config = {.node_count = 1,
                                   .cluster = CLUSTER,
                                   .payload_seed = SEED,
                                   .record_bytes = RECORD_BYTES,
                                   .shared = true};
    static struct verify verify;
    verify_init(&verify, &mem, &config, nullptr);
    verify_acked(&verify, 5, 10, 3);
    assert_int_equal(verify_end_offset(&verify), 13);
    uint8_t payload[RECORD_BYTES];
    for (uint64_t i = 0; i < 2; i++) {
        record_payload_fill(SEED, 5 + i, payload, RECORD_BYTES);
        verify_record(&verify, 10 + i, 5 + i, payload, RECORD_BYTES);
    }
    payload[0] ^= 1u;
    verify_record(&verify, 12, 7, payload, RECORD_BYTES);
    struct verify_result result = verify_finish(&verify);
    assert_int_equal(result.acked, 3);
    assert_int_equal(result.records, 3);
    assert_int_equal(result.lost, 1);
    mem_close(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(log_with_all_acknowledged_records_is_clean),
        cmocka_unit_test(record_in_fewer_files_than_a_quorum_is_lost),
        cmocka_unit_test(record_missing_in_one_file_of_three_is_not_lost),
        cmocka_unit_test(record_at_another_offset_than_acknowledged_is_lost),
        cmocka_unit_test(record_that_is_repeated_is_duplicated),
        cmocka_unit_test(record_after_a_later_one_is_out_of_order),
        cmocka_unit_test(record_in_a_damaged_page_is_lost),
        cmocka_unit_test(acknowledgements_may_arrive_out_of_order),
        cmocka_unit_test(foreign_records_are_only_counted_in_a_shared_log),
        cmocka_unit_test(foreign_record_at_an_acknowledged_offset_is_a_loss),
        cmocka_unit_test(dropped_file_loses_no_records_while_a_quorum_remains),
        cmocka_unit_test(dropped_file_loses_records_if_all_files_are_needed),
        cmocka_unit_test(advance_fails_if_the_file_is_short_or_trimmed),
        cmocka_unit_test(skipped_records_are_unread_and_not_lost),
        cmocka_unit_test(records_keep_their_numbers_in_a_second_session),
        cmocka_unit_test(only_records_of_one_writer_have_an_order),
        cmocka_unit_test(payloads_do_not_compress_and_repeat_no_word),
        cmocka_unit_test(payload_depends_on_seed_and_number),
        cmocka_unit_test(records_that_were_read_back_replace_a_file),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
