/* test_reader_time.c: a node finds the offset of a time in few disk reads. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/reader_fixture.h"

constexpr uint32_t ENTRIES = 6000; /* Of one page and two records each. */
constexpr uint32_t UNTIMED = 500;
constexpr uint32_t FIRST = 100; /* The fixture's first offset. */

static uint64_t times_ns[ENTRIES];

/* Three entries share a time. An uneven log has pauses of all lengths. */
static void fill_log(struct fixture *f, bool is_even)
{
    for (uint32_t i = 0; i < ENTRIES; i++) {
        if (i >= UNTIMED && i % 3 == 0) {
            f->time_ns += is_even ? 1000 : 1ull << (i / 120);
        }
        times_ns[i] = f->time_ns;
        append_entry(f, 2, 8);
    }
}

static void begin_search(struct fixture *f, uint64_t time_ns)
{
    const struct read_request request = {
        .read = {.offset = time_ns, .by_time = true},
        .client = {f->incarnation, ++f->token, f->net.ports[1].nic.self},
    };
    f->disk_reads = 0;
    reader_request(&f->reader, &f->context, &request);
}

/* Returns the number of disk reads. */
static uint32_t end_search(struct fixture *f, uint64_t time_ns)
{
    const uint64_t start = f->log.start.offset;
    f->misses_none = times_ns[start > FIRST ? (start - FIRST) / 2 - 1 : 0] < time_ns;
    while (serve(f)) {
    }
    assert_true(receive_reply(f));
    assert_int_equal(f->reader.table.count, 0);
    return f->disk_reads;
}

static uint32_t search(struct fixture *f, uint64_t time_ns)
{
    begin_search(f, time_ns);
    return end_search(f, time_ns);
}

static void assert_finds_all(struct fixture *f, uint32_t reads_max)
{
    for (uint32_t i = 0; i < 200; i++) {
        uint64_t time_ns = times_ns[ENTRIES - 1 - i * 997 % ENTRIES];
        time_ns += time_ns == 0 || i % 2 == 0;
        uint64_t offset = f->log.start.offset;
        while (offset < f->context.committed_offset && times_ns[(offset - FIRST) / 2] < time_ns) {
            offset++;
        }
        assert_in_range(search(f, time_ns), 0, reads_max);
        assert_int_equal(f->reply.status, WIRE_OK);
        assert_int_equal(f->reply.offset, offset);
    }
}

static void index_leads_to_a_time_in_two_reads_and_only_to_committed_records(void **state)
{
    struct fixture *f = *state;
    fill_log(f, false);
    assert_finds_all(f, 2);
    trim_to(f, 3001);
    f->context.committed_offset -= 2 * 100;
    f->context.commit_position -= 100 * PAGE_BYTES;
    assert_finds_all(f, 2);
}

static void even_log_without_an_index_takes_few_reads(void **state)
{
    fill_log(*state, true);
    drop_index(*state);
    assert_finds_all(*state, 10);
}

/* Every other step bisects, and the log has 2^8 times the size of a first block. */
static void uneven_log_without_an_index_takes_logarithmic_reads(void **state)
{
    fill_log(*state, false);
    drop_index(*state);
    assert_finds_all(*state, 2 * 8 + SEARCH_INTERPOLATIONS);
}

static void damaged_header_refuses_only_the_times_that_it_may_have(void **state)
{
    struct fixture *f = *state;
    fill_log(f, true);
    f->image[900 * PAGE_BYTES + NODE_HEADER_BYTES] ^= 1;
    (void)search(f, times_ns[900]);
    assert_int_equal(f->reply.status, WIRE_BUSY);
    (void)search(f, times_ns[906]);
    assert_int_equal(f->reply.status, WIRE_OK);
    assert_int_equal(f->reply.offset, FIRST + 2 * 906);
}

/* The search has met an older entry, but the trim takes later ones too. */
static void trim_that_overtakes_a_search_is_reported(void **state)
{
    struct fixture *f = *state;
    fill_log(f, true);
    begin_search(f, times_ns[2000]);
    trim_to(f, 3001);
    (void)end_search(f, times_ns[2000]);
    assert_int_equal(f->reply.status, WIRE_OK);
    assert_int_equal(f->reply.offset, f->reply.start_offset);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            index_leads_to_a_time_in_two_reads_and_only_to_committed_records, setup, teardown),
        cmocka_unit_test_setup_teardown(even_log_without_an_index_takes_few_reads, setup, teardown),
        cmocka_unit_test_setup_teardown(uneven_log_without_an_index_takes_logarithmic_reads, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(damaged_header_refuses_only_the_times_that_it_may_have,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(trim_that_overtakes_a_search_is_reported, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
