/* test_replicated_state.c: configurations, positions, segment boundaries, snapshots and trims while
 * entries are appended, truncated and committed. */
#include "engine/log/replicated_state.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t SEGMENT = 262144;
constexpr uint32_t RING = 32u * SEGMENT;

struct fixture {
    struct mem mem;
    struct replicated_state replicated;
    uint8_t entry[ENTRY_BYTES_MAX];
    uint64_t index;
    uint64_t position;
    uint64_t offset;
    bool is_joined; /* Of the next entries. */
};

static struct raft_configuration three_voters(uint64_t store)
{
    return (struct raft_configuration){
        .voters = 1u << 1 | 1u << 2 | 1u << 3,
        .member_count = 3,
        .members = {{.id = 1, .store = store}, {.id = 2, .store = 7}, {.id = 3, .store = 8}}};
}

static int setup(void **state)
{
    struct fixture *f = aligned_alloc(64, (sizeof *f + 63) / 64 * 64);
    assert_non_null(f);
    memset(f, 0, sizeof *f);
    int result = mem_open(&f->mem, replicated_memory_bytes());
    assert_int_equal(result, 0);
    replicated_init(&f->replicated, &f->mem);
    struct replicated_origin origin = {
        .configuration = three_voters(0), .ring_bytes = RING, .segment_bytes = SEGMENT};
    replicated_begin(&f->replicated, &origin);
    replicated_opened(&f->replicated, 0);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    mem_close(&f->mem);
    free(f);
    return 0;
}

static void append(struct fixture *f, enum entry_kind kind, const void *body, uint32_t body_bytes)
{
    struct entry_header header = {
        .kind = (uint8_t)kind,
        .cluster = 1,
        .term = 1,
        .index = ++f->index,
        .previous_term = f->index == 1 ? 0 : 1,
        .position = f->position,
        .first_offset = f->offset,
        .body_bytes = body_bytes,
        .record_count = kind == ENTRY_CLIENT,
        .is_joined = f->is_joined,
    };
    memset(f->entry, 0, sizeof f->entry);
    if (body_bytes > 0) {
        entry_body_write(f->entry, 0, body, body_bytes);
    }
    entry_seal(f->entry, &header);
    replicated_append(&f->replicated, f->entry, nullptr);
    f->position += entry_pages(body_bytes) * PAGE_BYTES;
    f->offset += header.record_count;
}

/* Append a client entry with one record that fills `pages` pages. */
static void append_client(struct fixture *f, uint32_t pages)
{
    static uint8_t body[ENTRY_BYTES_MAX];
    uint32_t bytes = entry_body_bytes_max(pages);
    bytes =
        bytes > record_body_bytes(RECORD_BYTES_MAX) ? record_body_bytes(RECORD_BYTES_MAX) : bytes;
    bytes &= ~7u;
    struct record_header record = {.bytes = bytes - RECORD_HEADER_BYTES};
    memcpy(body, &record, sizeof record);
    append(f, ENTRY_CLIENT, body, bytes);
}

static void append_level(struct fixture *f, uint32_t level)
{
    uint8_t body[CONFIGURATION_BYTES_MAX];
    struct configuration configuration = {.core = three_voters(99)};
    configuration.core.level = level;
    append(f, ENTRY_CONFIGURATION, body, configuration_encode(&configuration, body));
}

static void configuration_applies_when_appended_and_is_undone_by_a_truncation(void **state)
{
    struct fixture *f = *state;
    append_level(f, LEVEL_FIRST);
    assert_int_equal(replicated_configuration(&f->replicated)->core.members[0].store, 99);
    assert_int_equal(replicated_configuration(&f->replicated)->core.index, 1);
    replicated_truncate(&f->replicated, 0, 0);
    assert_int_equal(replicated_configuration(&f->replicated)->core.members[0].store, 0);
}

static void feature_level_is_in_force_when_its_configuration_is_committed(void **state)
{
    struct fixture *f = *state;
    append_level(f, LEVEL_FIRST);
    assert_false(replicated_apply(&f->replicated, 1));
    assert_int_equal(replicated_level(&f->replicated), LEVEL_FIRST);
    append_level(f, LEVEL_NEWEST);
    assert_int_equal(replicated_level(&f->replicated), LEVEL_FIRST);
    replicated_truncate(&f->replicated, 1, PAGE_BYTES);
    f->index = 1;
    f->position = PAGE_BYTES;
    append_client(f, 1);
    assert_false(replicated_apply(&f->replicated, 2));
    assert_int_equal(replicated_level(&f->replicated), LEVEL_FIRST);
    append_level(f, LEVEL_NEWEST);
    assert_false(replicated_apply(&f->replicated, 3));
    assert_int_equal(replicated_level(&f->replicated), LEVEL_NEWEST);
}

static void snapshot_of_a_boundary_holds_the_feature_level_in_force_there(void **state)
{
    struct fixture *f = *state;
    append_client(f, 1);
    append_level(f, LEVEL_NEWEST);
    while (f->position < SEGMENT) {
        append_client(f, 1);
    }
    assert_false(replicated_apply(&f->replicated, f->index));
    const struct replicated_snapshot *due = replicated_snapshot_due(&f->replicated);
    assert_non_null(due);
    uint8_t bytes[SNAPSHOT_BYTES];
    uint32_t count = due->bytes;
    memcpy(bytes, due->state, count);
    struct replicated_origin origin = {
        .start = due->boundary, .ring_bytes = RING, .segment_bytes = SEGMENT};
    assert_true(replicated_begin_snapshot(&f->replicated, &origin, bytes, count));
    assert_int_equal(replicated_level(&f->replicated), LEVEL_NEWEST);
}

static void boundary_is_the_first_entry_at_or_after_a_segment(void **state)
{
    struct fixture *f = *state;
    struct log_start boundary;
    for (uint32_t i = 0; i < 4; i++) {
        append_client(f, 13);
    }
    assert_false(replicated_boundary_below(&f->replicated, f->position, &boundary));
    append_client(f, 13); /* From page 52 to 65: crosses the boundary at 64. */
    assert_true(replicated_boundary_below(&f->replicated, f->position, &boundary));
    assert_int_equal(boundary.position, 65 * PAGE_BYTES);
    assert_int_equal(boundary.last.index, 5);
    assert_int_equal(boundary.offset, 5);
    assert_false(replicated_boundary_below(&f->replicated, f->position - 1, &boundary));
    while (f->position < 2 * SEGMENT) {
        append_client(f, 1); /* Ends exactly at the next boundary. */
    }
    assert_true(replicated_boundary_below(&f->replicated, f->position, &boundary));
    assert_int_equal(boundary.position, 2 * SEGMENT);
    append_client(f, 1);
    assert_true(replicated_boundary_below(&f->replicated, f->position, &boundary));
    assert_int_equal(boundary.position, 2 * SEGMENT);
    assert_int_equal(boundary.last.index, f->index - 1);
}

static void full_log_discards_one_segment_at_a_time(void **state)
{
    struct fixture *f = *state;
    struct log_start first;
    struct log_start second;
    while (f->position < 3 * SEGMENT) {
        append_client(f, 16);
    }
    assert_true(replicated_boundary_below(&f->replicated, 2 * SEGMENT - 1, &first));
    assert_true(replicated_boundary_below(&f->replicated, 3 * SEGMENT - 1, &second));
    replicated_discard(&f->replicated, UINT64_MAX);
    assert_int_equal(f->replicated.wanted_start.position, 0); /* Nothing is committed. */
    assert_false(replicated_apply(&f->replicated, f->index));
    replicated_discard(&f->replicated, first.last.index - 1);
    assert_int_equal(f->replicated.wanted_start.position, 0);
    replicated_discard(&f->replicated, UINT64_MAX); /* One segment at a time. */
    assert_int_equal(f->replicated.wanted_start.position, first.position);
    replicated_discard(&f->replicated, second.last.index - 1);
    assert_int_equal(f->replicated.wanted_start.position, first.position);
    replicated_discard(&f->replicated, second.last.index);
    assert_int_equal(f->replicated.wanted_start.position, second.position);
}

static void trim_moves_the_wanted_start_only_when_committed(void **state)
{
    struct fixture *f = *state;
    while (f->position < 3 * SEGMENT) {
        append_client(f, 16);
    }
    struct log_start boundary;
    assert_true(replicated_boundary_below(&f->replicated, 2 * SEGMENT, &boundary));
    uint8_t body[TRIM_BODY_BYTES];
    trim_encode(&boundary, body);
    append(f, ENTRY_TRIM, body, sizeof body);
    assert_false(replicated_apply(&f->replicated, f->index - 1));
    assert_int_equal(f->replicated.wanted_start.position, 0);
    assert_true(replicated_apply(&f->replicated, f->index));
    assert_int_equal(f->replicated.wanted_start.position, boundary.position);
    trim_encode(&boundary, body);
    append(f, ENTRY_TRIM, body, sizeof body);
    replicated_truncate(&f->replicated, f->index - 1, f->position - PAGE_BYTES);
    assert_false(replicated_apply(&f->replicated, f->index));
}

static void no_log_begins_within_a_large_batch(void **state)
{
    struct fixture *f = *state;
    struct log_start start;
    for (f->is_joined = true; f->position < 3 * SEGMENT + SEGMENT / 2;) {
        append_client(f, 16);
    }
    f->is_joined = false;
    append_client(f, 1);
    assert_false(replicated_apply(&f->replicated, f->index));
    assert_int_equal(f->replicated.saved_segment, 3);
    assert_false(replicated_boundary_below(&f->replicated, f->position - 1, &start));
    assert_int_equal(replicated_boundary_before(&f->replicated, f->offset - 1).position, 0);
    assert_int_equal(replicated_boundary_before(&f->replicated, f->offset).position, f->position);
    replicated_discard(&f->replicated, f->index);
    assert_int_equal(f->replicated.wanted_start.position, f->position);
}

static void append_trim(struct fixture *f, uint64_t position)
{
    uint8_t body[TRIM_BODY_BYTES];
    struct log_start start;
    assert_true(replicated_boundary_below(&f->replicated, position, &start));
    trim_encode(&start, body);
    append(f, ENTRY_TRIM, body, sizeof body);
}

static void state_that_misses_sessions_is_complete_after_a_trim_to_its_start(void **state)
{
    struct fixture *f = *state;
    const struct replicated_origin origin = {
        .start = {.position = SEGMENT, .last = {.term = 1, .index = 5}},
        .configuration = three_voters(0),
        .ring_bytes = RING,
        .segment_bytes = SEGMENT,
        .incomplete = true,
    };
    assert_true(replicated_is_complete(&f->replicated));
    replicated_begin(&f->replicated, &origin);
    f->position = SEGMENT;
    f->index = 5;
    assert_false(replicated_is_complete(&f->replicated));
    while (f->position < 4 * SEGMENT) {
        append_client(f, 16);
    }
    append_trim(f, 3 * SEGMENT - 1);
    assert_true(replicated_is_complete(&f->replicated));
    replicated_truncate(&f->replicated, f->index - 1, f->position - PAGE_BYTES);
    assert_false(replicated_is_complete(&f->replicated));
    f->index--;
    f->position -= PAGE_BYTES;
    append_trim(f, 3 * SEGMENT - 1);
    assert_true(replicated_apply(&f->replicated, f->index));
    assert_true(replicated_is_complete(&f->replicated));
    assert_true(replicated_stays_complete(&f->replicated));
}

static void trim_to_a_position_that_is_no_boundary_changes_nothing(void **state)
{
    struct fixture *f = *state;
    while (f->position < 3 * SEGMENT) {
        append_client(f, 16);
    }
    struct log_start boundary;
    assert_true(replicated_boundary_below(&f->replicated, 2 * SEGMENT, &boundary));
    struct log_start wrong[4] = {boundary, boundary, boundary, boundary};
    wrong[0].position += PAGE_BYTES;
    wrong[1].last.index++;
    wrong[2].offset++;
    wrong[3].position += 64 * SEGMENT;
    uint8_t body[TRIM_BODY_BYTES];
    for (uint32_t i = 0; i < 4; i++) {
        trim_encode(&wrong[i], body);
        append(f, ENTRY_TRIM, body, sizeof body);
    }
    assert_false(replicated_apply(&f->replicated, f->index));
    assert_int_equal(f->replicated.wanted_start.position, 0);
}

static void snapshot_is_due_once_for_each_applied_boundary(void **state)
{
    struct fixture *f = *state;
    while (f->position < 3 * SEGMENT) {
        append_client(f, 8); /* Ends exactly at every boundary. */
    }
    uint64_t boundary_index = SEGMENT / (8 * PAGE_BYTES);
    assert_false(replicated_apply(&f->replicated, boundary_index - 1));
    assert_null(replicated_snapshot_due(&f->replicated));
    assert_false(replicated_apply(&f->replicated, 2 * boundary_index));
    const struct replicated_snapshot *due = replicated_snapshot_due(&f->replicated);
    assert_non_null(due);
    assert_int_equal(due->boundary.position, SEGMENT);
    assert_int_equal(due->boundary.last.index, boundary_index);
    replicated_snapshot_written(&f->replicated);
    due = replicated_snapshot_due(&f->replicated);
    assert_non_null(due);
    assert_int_equal(due->boundary.position, 2 * SEGMENT);
    struct configuration configuration;
    assert_int_equal(configuration_decode(due->state, due->bytes, &configuration),
                     CONFIGURATION_FIXED_BYTES);
    assert_int_equal(configuration.core.voters, three_voters(0).voters);
    replicated_snapshot_written(&f->replicated);
    assert_null(replicated_snapshot_due(&f->replicated));
}

static void truncated_boundary_is_forgotten(void **state)
{
    struct fixture *f = *state;
    while (f->position < SEGMENT) {
        append_client(f, 8);
    }
    uint64_t keep = f->index - 1;
    replicated_truncate(&f->replicated, keep, f->position - 8 * PAGE_BYTES);
    f->index = keep;
    f->position -= 8 * PAGE_BYTES;
    f->offset--;
    /* It has the index of the truncated entry, but ends before the boundary. */
    append_client(f, 1);
    assert_false(replicated_apply(&f->replicated, f->index));
    assert_null(replicated_snapshot_due(&f->replicated));
}

static void entries_are_accepted_only_while_snapshots_have_room(void **state)
{
    struct fixture *f = *state;
    while (f->position + 8 * PAGE_BYTES <= replicated_room_position(&f->replicated)) {
        append_client(f, 8);
    }
    uint64_t room = replicated_room_position(&f->replicated);
    assert_int_equal(f->position, room);
    assert_false(replicated_apply(&f->replicated, f->index)); /* Asserts that there is room. */
    uint32_t states = 0;
    while (replicated_snapshot_due(&f->replicated) != nullptr) {
        replicated_snapshot_written(&f->replicated);
        states++;
    }
    assert_int_equal(states, room / SEGMENT);
    assert_true(replicated_room_position(&f->replicated) > room);
}

/* Recovery finds more boundaries than the FIFO of snapshots holds. Those that were written before
 * the restart make room for boundaries whose entries are not known to be committed yet. */
static void snapshots_from_before_the_restart_make_room_after_recovery(void **state)
{
    struct fixture *f = *state;
    struct replicated_origin origin = {
        .configuration = three_voters(0), .ring_bytes = RING, .segment_bytes = SEGMENT};
    replicated_begin(&f->replicated, &origin);
    while (f->position < 20 * SEGMENT) {
        append_client(f, 8); /* Ends exactly at every boundary. */
    }
    assert_false(replicated_apply(&f->replicated, f->index - 2));
    replicated_opened(&f->replicated, f->position);
    const struct replicated_snapshot *due = replicated_snapshot_due(&f->replicated);
    assert_non_null(due);
    assert_true(due->boundary.position <= f->position - (SNAPSHOTS_PENDING_MAX - 1) * SEGMENT);
    assert_false(replicated_apply(&f->replicated, f->index)); /* Asserts that there is room. */
    uint64_t last = 0;
    while ((due = replicated_snapshot_due(&f->replicated)) != nullptr) {
        last = due->boundary.position;
        replicated_snapshot_written(&f->replicated);
    }
    assert_int_equal(last, 20 * SEGMENT);
}

static void fill_segment(struct fixture *f)
{
    do {
        append_client(f, 1);
    } while (f->position % SEGMENT != 0);
}

/* Append a table in which the only reader is at `offset`. */
static void append_position(struct fixture *f, uint64_t offset)
{
    const struct reader_position reader = {offset, "indexer"};
    append(f, ENTRY_POSITIONS, &reader, sizeof reader);
}

static uint64_t stored_position(const struct fixture *f)
{
    assert_int_equal(f->replicated.positions.count, 1);
    return f->replicated.positions.readers[0].offset;
}

static void position_is_in_force_when_it_is_committed(void **state)
{
    struct fixture *f = *state;
    append_level(f, LEVEL_MEMBERS);
    append_position(f, 5);
    assert_false(replicated_apply(&f->replicated, 1));
    assert_int_equal(f->replicated.positions.count, 0);
    assert_false(replicated_apply(&f->replicated, 2));
    assert_int_equal(stored_position(f), 5);
    append(f, ENTRY_POSITIONS, nullptr, 0);
    assert_null(replicated_check(f->entry, nullptr));
    assert_int_equal(stored_position(f), 5);
    assert_false(replicated_apply(&f->replicated, 3));
    assert_int_equal(f->replicated.positions.count, 0);
}

static void truncated_position_never_takes_effect(void **state)
{
    struct fixture *f = *state;
    append_level(f, LEVEL_MEMBERS);
    append_position(f, 5);
    append_client(f, 1);
    replicated_truncate(&f->replicated, 2, 2 * PAGE_BYTES); /* It keeps the position. */
    assert_false(replicated_apply(&f->replicated, 2));
    f->index = 2;
    f->position = 2 * PAGE_BYTES;
    append_position(f, 9);
    replicated_truncate(&f->replicated, 2, 2 * PAGE_BYTES);
    f->index = 2;
    f->position = 2 * PAGE_BYTES;
    append_client(f, 1);
    assert_false(replicated_apply(&f->replicated, 3));
    assert_int_equal(stored_position(f), 5);
}

/* Begin again with the snapshot that is due. */
static void begin_with_snapshot(struct fixture *f)
{
    uint8_t bytes[SNAPSHOT_BYTES];
    const struct replicated_snapshot *due = replicated_snapshot_due(&f->replicated);
    assert_non_null(due);
    memcpy(bytes, due->state, due->bytes);
    const struct replicated_origin origin = {
        .start = due->boundary, .ring_bytes = RING, .segment_bytes = SEGMENT};
    assert_true(replicated_begin_snapshot(&f->replicated, &origin, bytes, due->bytes));
}

/* K1 */
static void snapshot_has_the_positions_and_the_configuration_of_its_boundary(void **state)
{
    struct fixture *f = *state;
    append_level(f, LEVEL_MEMBERS);
    append_position(f, 5);
    assert_false(replicated_apply(&f->replicated, 2));
    fill_segment(f);
    append_position(f, 9);
    append_level(f, LEVEL_MEMBERS);
    assert_false(replicated_apply(&f->replicated, f->index));
    assert_int_equal(stored_position(f), 9);
    append_position(f, 11);
    begin_with_snapshot(f);
    assert_int_equal(replicated_configuration(&f->replicated)->core.index, 1);
    assert_false(replicated_apply(&f->replicated, f->index));
    assert_int_equal(stored_position(f), 5);
}

static void snapshot_has_a_position_that_is_committed_with_its_boundary(void **state)
{
    struct fixture *f = *state;
    append_level(f, LEVEL_MEMBERS);
    append_position(f, 5);
    fill_segment(f);
    assert_false(replicated_apply(&f->replicated, f->index));
    begin_with_snapshot(f);
    assert_int_equal(stored_position(f), 5);
}

static void snapshot_with_bad_positions_or_a_later_configuration_is_refused(void **state)
{
    (void)state;
    uint8_t bytes[SNAPSHOT_BYTES];
    struct configuration configuration = {.core = three_voters(99)};
    struct raft_snapshot snapshot = {.last = {1, 7}};
    const struct reader_position reader = {5, "indexer"};
    configuration.core.level = LEVEL_MEMBERS;
    configuration.core.index = 7;
    uint32_t at = configuration_encode(&configuration, bytes);
    memcpy(bytes + at, &reader, sizeof reader);
    assert_true(replicated_check_snapshot(bytes, at + sizeof reader, &snapshot));
    assert_int_equal(snapshot.configuration.index, 7);
    assert_false(replicated_check_snapshot(bytes, at + sizeof reader - 1, &snapshot));
    assert_false(replicated_check_snapshot(bytes, at - 1, &snapshot));
    snapshot.last.index = 6;
    assert_false(replicated_check_snapshot(bytes, at + sizeof reader, &snapshot));
}

static void new_start_keeps_no_boundary_of_the_former_log(void **state)
{
    struct fixture *f = *state;
    while (f->position < 4 * SEGMENT) {
        append_client(f, 13);
    }
    const struct replicated_origin origin = {
        .start = {.position = SEGMENT, .last = {2, 4}, .offset = 4},
        .configuration = three_voters(0),
        .ring_bytes = RING,
        .segment_bytes = SEGMENT};
    struct log_start boundary;
    replicated_begin(&f->replicated, &origin);
    assert_false(replicated_boundary_below(&f->replicated, f->position, &boundary));
    assert_int_equal(replicated_boundary_before(&f->replicated, f->offset).position, SEGMENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(new_start_keeps_no_boundary_of_the_former_log, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            configuration_applies_when_appended_and_is_undone_by_a_truncation, setup, teardown),
        cmocka_unit_test_setup_teardown(
            feature_level_is_in_force_when_its_configuration_is_committed, setup, teardown),
        cmocka_unit_test_setup_teardown(
            snapshot_of_a_boundary_holds_the_feature_level_in_force_there, setup, teardown),
        cmocka_unit_test_setup_teardown(boundary_is_the_first_entry_at_or_after_a_segment, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(trim_to_a_position_that_is_no_boundary_changes_nothing,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(full_log_discards_one_segment_at_a_time, setup, teardown),
        cmocka_unit_test_setup_teardown(
            state_that_misses_sessions_is_complete_after_a_trim_to_its_start, setup, teardown),
        cmocka_unit_test_setup_teardown(trim_moves_the_wanted_start_only_when_committed, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(no_log_begins_within_a_large_batch, setup, teardown),
        cmocka_unit_test_setup_teardown(snapshot_is_due_once_for_each_applied_boundary, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(truncated_boundary_is_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(snapshots_from_before_the_restart_make_room_after_recovery,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(entries_are_accepted_only_while_snapshots_have_room, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(position_is_in_force_when_it_is_committed, setup, teardown),
        cmocka_unit_test_setup_teardown(truncated_position_never_takes_effect, setup, teardown),
        cmocka_unit_test_setup_teardown(
            snapshot_has_the_positions_and_the_configuration_of_its_boundary, setup, teardown),
        cmocka_unit_test_setup_teardown(snapshot_has_a_position_that_is_committed_with_its_boundary,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            snapshot_with_bad_positions_or_a_later_configuration_is_refused, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
