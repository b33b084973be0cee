/* test_batcher.c: the open entry and its gate, on the leader of a cluster of one. */
#include "tests/support/cmocka.h"
#include "tests/support/requests/batcher_fixture.h"

#include <stdlib.h>
#include <string.h>

static struct wire_frame
request(struct batcher_fixture *f, uint8_t *records, uint32_t payload_bytes)
{
    struct record_header header = {.bytes = payload_bytes, .sequence = f->sequence};
    memset(records, 0, record_body_bytes(payload_bytes));
    memcpy(records, &header, sizeof header);
    return (struct wire_frame){.header = {.kind = WIRE_REQUEST,
                                          .from_store = 9,
                                          .from_incarnation = 1,
                                          .token = ++f->sequence},
                               .request = {.first_sequence = header.sequence,
                                           .record_count = 1,
                                           .request_bytes = record_body_bytes(payload_bytes)},
                               .payload = records,
                               .payload_bytes = record_body_bytes(payload_bytes)};
}

/* Send one record. Returns true if the batcher accepted it. */
static bool append(struct batcher_fixture *f, uint32_t payload_bytes)
{
    static uint8_t records[ENTRY_BYTES_MAX];
    struct wire_frame frame = request(f, records, payload_bytes);
    uint64_t before = f->counters.request_records;
    batcher_fixture_receive(f, &frame);
    return f->counters.request_records > before;
}

static void entry_is_one_request_at_depth_one(void **state)
{
    struct batcher_fixture *f = *state;
    for (uint32_t i = 0; i < 5; i++) {
        assert_true(append(f, 100));
        assert_true(batcher_seal_if_allowed(f));
        assert_int_equal(log_entry(&f->log, f->log.last.index)->record_count, 1);
        batcher_drain(f, true);
    }
    assert_int_equal(f->counters.replies, 5);
}

static void open_entry_grows_while_the_gate_is_closed(void **state)
{
    struct batcher_fixture *f = *state;
    for (uint32_t i = 0; i < UNCOMMITTED_MIN; i++) {
        assert_true(append(f, 100));
        assert_true(batcher_seal_if_allowed(f));
    }
    for (uint32_t i = 0; i < 50; i++) {
        assert_true(append(f, 100));
        assert_false(batcher_seal_if_allowed(f));
    }
    batcher_drain(f, true); /* Both entries commit, and the gate opens. */
    assert_int_equal(f->counters.replies, 2);
    assert_true(batcher_seal_if_allowed(f));
    assert_int_equal(log_entry(&f->log, f->log.last.index)->record_count, 50);
}

/* Seal as many entries as need no overlap, and let one commit time pass. */
static void occupy_disks(struct batcher_fixture *f)
{
    for (uint32_t i = 0; i < UNCOMMITTED_MIN; i++) {
        assert_true(append(f, 100));
        assert_true(batcher_seal_if_allowed(f));
    }
    f->batcher.gate.commit_ns = 1000000;
    f->context.now_ns += f->batcher.gate.commit_ns;
}

static void durable_entry_overlaps_only_while_it_has_little_padding(void **state)
{
    struct batcher_fixture *f = *state;
    occupy_disks(f);
    assert_true(append(f, 100));
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_NEEDS_IDLE_DISKS);
    assert_true(append(f, 2900));
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_NEEDS_IDLE_DISKS);
    assert_true(append(f, 700));
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_OVERLAPS);
    assert_true(append(f, 700)); /* It begins a second page. */
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_NEEDS_IDLE_DISKS);
    assert_true(append(f, 3000));
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_OVERLAPS);
}

/* The replica seals the next entry before it applies what the core has just committed. */
static void entry_does_not_overlap_those_that_the_core_has_committed(void **state)
{
    struct batcher_fixture *f = *state;
    occupy_disks(f);
    batcher_drain(f, false);
    const struct raft_event durable = {.kind = RAFT_EVENT_LOG_DURABLE,
                                       .now_ns = f->now_ns,
                                       .log_durable = {.epoch = 1, .index = f->log.last.index}};
    assert_int_equal(raft_step(f->raft, &durable), RAFT_ACCEPTED);
    assert_true(append(f, 100));
    assert_true(batcher_seal_if_allowed(f));
    const struct gate *gate = &f->batcher.gate;
    assert_false(gate->entries[(gate->tail - 1) % GATE_TIMED_MAX].overlaps);
}

static void disk_that_flushes_gets_overlapping_writes_only_for_early_clients(void **state)
{
    struct batcher_fixture *f = *state;
    occupy_disks(f);
    assert_true(append(f, 3700));
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_OVERLAPS);
    f->batcher.gate.settings.disk_flushes = true;
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_NEEDS_IDLE_DISKS);

    uint8_t records[PAGE_BYTES];
    struct wire_frame frame = request(f, records, 100);
    frame.request.early = true;
    batcher_fixture_receive(f, &frame);
    assert_int_equal(batcher_ask_gate(&f->batcher, &f->context), GATE_OVERLAPS);
}

static void gate_allows_more_uncommitted_entries_while_they_are_full(void **state)
{
    struct batcher_fixture *f = *state;
    uint32_t accepted = 0;
    while (append(f, 30000)) {
        (void)batcher_seal_if_allowed(f);
        accepted++;
        assert_true(accepted < 100);
    }
    assert_in_range(f->log.end_position - f->context.commit_position,
                    (UNCOMMITTED_USUAL - 1) * ENTRY_BYTES_MAX + 1,
                    UNCOMMITTED_USUAL * ENTRY_BYTES_MAX);
    assert_int_equal(f->counters.busy, 1);
    batcher_drain(f, true);
    assert_true(append(f, 30000));
}

static void full_log_refuses_client_entries_and_keeps_a_reserve(void **state)
{
    struct batcher_fixture *f = *state;
    f->batcher.limits.space_position =
        f->log.end_position + ENTRY_BYTES_MAX + LOG_RESERVE_BYTES - 1;
    assert_false(append(f, 100));
    assert_int_equal(f->counters.full, 1);
    uint8_t body[32] = {0};
    const struct batcher_content content = {
        .kind = ENTRY_TRIM, .body = body, .body_bytes = sizeof body};
    assert_non_null(batcher_create(&f->batcher, &f->context, &content));
    f->batcher.limits.space_position++;
    assert_true(append(f, 100));
}

static void request_in_fragments_is_accepted_once_in_any_order(void **state)
{
    struct batcher_fixture *f = *state;
    static uint8_t records[ENTRY_BYTES_MAX];
    struct wire_frame complete = request(f, records, 50000);
    const uint32_t fragment_bytes = 8000;
    uint32_t fragment_count = (complete.payload_bytes + fragment_bytes - 1) / fragment_bytes;
    /* Send the last fragment, then all from the last to the first. */
    for (uint32_t k = 0; k <= fragment_count; k++) {
        uint32_t i = k == 0 ? fragment_count - 1 : fragment_count - k;
        struct wire_frame frame = complete;
        frame.request.offset = i * fragment_bytes;
        frame.payload = records + i * fragment_bytes;
        frame.payload_bytes = complete.payload_bytes - i * fragment_bytes < fragment_bytes
                                  ? complete.payload_bytes - i * fragment_bytes
                                  : fragment_bytes;
        assert_int_equal(f->counters.request_records, 0);
        assert_true(batcher_request(&f->batcher, &f->context, &frame, f->net.ports[1].nic.self));
    }
    assert_int_equal(f->counters.request_records, 1);
    assert_true(batcher_seal_if_allowed(f));
    batcher_drain(f, true);
    assert_int_equal(f->counters.replies, 1);
}

static void fragment_with_another_head_does_not_get_the_bytes_of_a_held_request(void **state)
{
    struct batcher_fixture *f = *state;
    static uint8_t records[ENTRY_BYTES_MAX];
    struct wire_frame open = {.header = {.kind = WIRE_OPEN, .from_store = 9}};
    batcher_fixture_receive(f, &open);
    struct wire_frame frame = request(f, records, 8);
    uint64_t session = sessions_named(&f->sessions, nullptr, 0, 9)->id;
    memcpy(records, &(struct record_header){.bytes = 8, .session = session, .sequence = 2},
           RECORD_HEADER_BYTES);
    frame.request.session = session;
    frame.request.epoch = 1;
    frame.request.first_sequence = 2;
    frame.request.pipelined = true;
    batcher_fixture_receive(f, &frame);
    assert_true(batcher_holds_requests(&f->batcher));
    frame.request = (struct wire_request){.record_count = 1, .request_bytes = 2048};
    frame.payload_bytes = 1024;
    batcher_fixture_receive(f, &frame);
    assert_int_equal(f->counters.request_records, 0);
}

static void entry_has_the_commit_index_of_its_creation(void **state)
{
    struct batcher_fixture *f = *state;
    /* The second entry is created while the first is uncommitted. */
    for (uint64_t i = 0; i < 2; i++) {
        assert_true(append(f, 100));
        assert_true(append(f, 100));
        batcher_fixture_seal(f);
        const struct entry_header *header = entry_header_of(log_bytes(&f->log, f->log.last.index));
        assert_int_equal(header->index, 2 + i);
        assert_int_equal(header->commit_index, 1);
        assert_int_equal(header->record_count, 2);
        assert_int_equal(header->session_record_count, 0);
    }
}

static void lost_leadership_discards_the_open_entry_and_pending_replies(void **state)
{
    struct batcher_fixture *f = *state;
    assert_true(append(f, 100));
    assert_true(batcher_is_open(&f->batcher));
    batcher_reset(&f->batcher);
    assert_false(batcher_is_open(&f->batcher));
    assert_int_equal(batcher_commit(&f->batcher, &f->context, UINT64_MAX), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(entry_is_one_request_at_depth_one, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(open_entry_grows_while_the_gate_is_closed, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(durable_entry_overlaps_only_while_it_has_little_padding,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(entry_does_not_overlap_those_that_the_core_has_committed,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(
            disk_that_flushes_gets_overlapping_writes_only_for_early_clients, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(gate_allows_more_uncommitted_entries_while_they_are_full,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(full_log_refuses_client_entries_and_keeps_a_reserve,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(request_in_fragments_is_accepted_once_in_any_order,
                                        batcher_setup, batcher_teardown),
        cmocka_unit_test_setup_teardown(
            fragment_with_another_head_does_not_get_the_bytes_of_a_held_request, batcher_setup,
            batcher_teardown),
        cmocka_unit_test_setup_teardown(entry_has_the_commit_index_of_its_creation, batcher_setup,
                                        batcher_teardown),
        cmocka_unit_test_setup_teardown(lost_leadership_discards_the_open_entry_and_pending_replies,
                                        batcher_setup, batcher_teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
