/* test_client_writer.c: records are appended once and in order, and their outcomes are correct. */
#include "engine/client/protocol/wait_limit.h"

#include "tests/support/client/writers.h"
#include "tests/support/cmocka.h"

#include <string.h>

/* ---- Without faults. ---- */

static void records_are_committed_in_order_in_full_requests(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    session_model_append(f->model);
    assert_int_equal(writers_append(f, 0, 1000), 1000);
    writers_finish(f);
    writers_assert_results(&f->authors[0], 1000, 0, 0, 0);
    assert_int_equal(f->authors[0].outcomes[0].first_offset, 1);
    assert_int_equal(f->authors[0].outcomes[999].first_offset, 1000);
    assert_int_equal(f->authors[0].outcomes[999].first_sequence, 1000);
    assert_true(f->model->requests < 25); /* The records fill 65 frames. */
    assert_int_equal(writer_counters(f->authors[0].writer)->requests_repeated, 0);
    assert_int_equal(f->model->opens, 1);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static const struct nic_ops *port_ops;
static uint32_t receive_count;

static uint32_t count_receive(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    receive_count++;
    return port_ops->rx_burst(nic, frames, frames_max);
}

static void request_right_after_an_outcome_is_sent_without_receiving(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct nic *nic = model_nodes_client_port(&f->model->nodes, 0);
    struct nic_ops counting = *nic->ops;
    counting.rx_burst = count_receive;
    port_ops = nic->ops;
    nic->ops = &counting;
    assert_int_equal(writers_append(f, 0, 1), 1);
    for (uint64_t pause_ms = 0; pause_ms <= 5; pause_ms += 5) {
        writers_finish(f);
        uint64_t requests = f->model->requests;
        f->now_ns += pause_ms * 1000000;
        receive_count = 0;
        assert_int_equal(writers_append(f, 0, 1), 1);
        writers_step(f);
        assert_int_equal(f->model->requests, requests + 1);
        assert_int_equal(receive_count > 0, pause_ms > 0);
        writers_step(f);
        assert_true(receive_count > 0);
    }
    writers_end(f);
}

static void largest_record_is_sent_alone_in_fragments(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    static uint8_t large[RECORD_BYTES_MAX];
    memset(large, 0xa5, sizeof large);
    struct client_record records[] = {
        {.payload = large, .bytes = 10},   {.payload = large, .bytes = sizeof large}, {.bytes = 0},
        {.payload = large, .bytes = 2000}, {.payload = large, .bytes = 20},
    };
    struct author *author = &f->authors[0];
    author->accepted = writer_append(author->writer, records, 5);
    assert_int_equal(author->accepted, 5);
    writers_finish(f);
    writers_assert_results(author, 5, 0, 0, 0);
    assert_int_equal(f->model->requests, 3); /* The last three records share one. */
    for (uint32_t i = 0; i < 5; i++) {
        const struct model_entry *entry = session_model_record(f->model, i);
        assert_int_equal(entry->bytes, records[i].bytes);
        assert_memory_equal(entry->payload, large, entry->bytes);
    }
    writers_end(f);
}

static void full_memory_limits_appends_until_records_are_settled(void **state)
{
    (void)state;
    struct writer_config config = writers_named();
    config.records_max = 100;
    config.bytes_max = WRITER_BYTES_MIN;
    struct writers *f = writers_begin_with(1, config);
    struct author *author = &f->authors[0];
    session_model_elect(f->model, 0, f->model->log_count);
    assert_int_equal(writers_append(f, 0, 200), 100);
    assert_int_equal(writers_append(f, 0, 1), 0);
    assert_int_equal(writer_pending(author->writer), 100);
    session_model_elect(f->model, 2, f->model->log_count);
    for (uint32_t i = 0; i < 3000; i++) { /* The queue's ring wraps around. */
        (void)writers_append(f, 0, 7);
        writers_step(f);
        assert_true(writer_pending(author->writer) <= 100);
    }
    writers_finish(f);
    assert_true(author->accepted > 10000);
    assert_int_equal(author->result_count[WRITER_COMMITTED], author->accepted);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void smallest_memory_has_room_for_one_largest_record(void **state)
{
    (void)state;
    struct writer_config config = writers_named();
    config.bytes_max = WRITER_BYTES_MIN;
    struct writers *f = writers_begin_with(1, config);
    struct author *author = &f->authors[0];
    static uint8_t large[RECORD_BYTES_MAX];
    struct client_record record = {.payload = large, .bytes = sizeof large};
    for (uint32_t i = 0; i < 3; i++) {
        author->accepted += writer_append(author->writer, &record, 1);
        assert_int_equal(author->accepted, i + 1);
        assert_int_equal(writer_append(author->writer, &record, 1), 0);
        writers_finish(f);
    }
    writers_assert_results(author, 3, 0, 0, 0);
    writers_end(f);
}

static void requests_in_flight_are_limited(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    const struct writer_counters *counters = writer_counters(f->authors[0].writer);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    f->model->commits_at_once = false;
    /* All these records fit the window, and no request times out meanwhile. */
    for (uint32_t i = 0; i < WRITER_RETRY_MIN_NS / WRITERS_STEP_NS / 2; i++) {
        (void)writers_append(f, 0, 1);
        writers_step(f);
    }
    assert_int_equal(counters->requests_repeated, 0);
    assert_int_equal(counters->requests_sent, 1 + SESSION_REQUESTS_MAX);
    f->model->commits_at_once = true;
    writers_finish(f);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

/* ---- Repeated numbers. ---- */

static void repeated_numbers_get_their_old_offsets(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 100);
    writers_finish(f);
    session_model_append(f->model);
    uint32_t count = f->model->log_count;
    struct author *author = &f->authors[0];
    writer_reopen(author->writer, WRITERS_CLIENT_ID + 50);
    writer_set_first(author->writer, 1);
    f->model->offsets_kept = 60;
    author->accepted = author->reported = 0; /* writers_text() then returns the same payloads. */
    uint64_t before = writer_accepted(author->writer);
    for (uint32_t i = 0; i < 120; i++) {
        uint8_t text[WRITERS_TEXT_BYTES + 90];
        struct client_record record = {.payload = text, .bytes = writers_text(0, i, text)};
        assert_int_equal(writer_append(author->writer, &record, 1), 1);
    }
    author->accepted = before + 120;
    author->reported = before;
    while (author->reported < author->accepted) {
        writers_step(f);
    }
    assert_int_equal(f->model->log_count, count + 1 + 20); /* A registration and 20 new records. */
    for (uint32_t i = 0; i < 120; i++) {
        const struct writer_outcome *outcome = &author->outcomes[before + i];
        assert_int_equal(outcome->result, WRITER_COMMITTED);
        assert_int_equal(outcome->first_sequence, i + 1);
        assert_int_equal(outcome->offset_known, outcome->status == WIRE_OK);
        if (outcome->offset_known) {
            assert_int_equal(outcome->first_offset, i < 100 ? i : i + 1);
        } else {
            assert_true(i < 60);
        }
    }
    assert_false(author->outcomes[before].offset_known);
    writers_end(f);
}

/* Repeated and new numbers are in different requests, so the condition of the new ones is checked
 * against their own offset. */
static void condition_of_a_partly_repeated_call_has_the_right_offset(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    (void)writers_append_expecting(f, 10, 0);
    writers_finish(f);
    writer_reopen(author->writer, WRITERS_CLIENT_ID + 50);
    writer_set_first(author->writer, 1);
    author->accepted = 0;
    author->reported = 0;
    assert_int_equal(writers_append_expecting(f, 25, 0), 25);
    author->accepted = author->reported = 10; /* The writer continues with this number. */
    author->accepted += 25;
    writers_finish(f);
    writers_assert_results(author, 35, 0, 0, 0);
    for (uint32_t i = 0; i < 25; i++) {
        assert_int_equal(author->outcomes[10 + i].first_offset, i);
    }
    writers_end(f);
}

static void skipped_numbers_stop_the_writer_with_the_expected_one(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    writer_set_first(author->writer, 7);
    (void)writers_append(f, 0, 5);
    writers_finish(f);
    assert_int_equal(writer_state(author->writer), WRITER_GAP);
    writers_assert_results(author, 0, 0, 5, 0);
    assert_int_equal(author->outcomes[0].status, WIRE_GAP);
    assert_int_equal(author->outcomes[0].detail, 1);
    assert_int_equal(writer_next_sequence(author->writer), 1);
    assert_int_equal(writers_append(f, 0, 1), 0);
    writers_end(f);
}

/* ---- Conditions. ---- */

static void failed_condition_reports_the_end_of_the_log(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    session_model_append(f->model);
    assert_int_equal(writers_append_expecting(f, 3, 1), 3);
    writers_finish(f);
    assert_int_equal(author->result_count[WRITER_COMMITTED], 3);
    assert_int_equal(writers_append_expecting(f, 2, 9), 2);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    writers_assert_results(author, 4, 2, 0, 0);
    assert_int_equal(author->outcomes[3].status, WIRE_CONDITION);
    assert_int_equal(author->outcomes[3].detail, 4);
    assert_int_equal(author->outcomes[5].first_offset, 4);
    assert_int_equal(author->outcomes[5].first_sequence, 6); /* A refusal uses its numbers up. */
    writers_check_outcomes(f, 0);
    writers_end(f);
}

/* The log ends where the second request of the call expects it. Its records must be refused too,
 * because the earlier records of the call are not in the log. */
static void remaining_records_of_a_refused_call_are_refused(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    for (uint32_t i = 0; i < 14; i++) {
        session_model_append(f->model);
    }
    f->model->splits_replies = true;
    assert_int_equal(writers_append_expecting(f, 500, 0), 500);
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    writers_assert_results(author, 10, 500, 0, 0);
    assert_int_equal(author->outcomes[499].status, WIRE_CONDITION);
    assert_int_equal(author->outcomes[499].detail, 14);
    assert_int_equal(author->outcomes[499].first_sequence, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void writer_that_stops_at_a_failed_condition_sends_no_later_records(void **state)
{
    (void)state;
    struct writer_config config = writers_named();
    config.stops_at_refused = true;
    struct writers *f = writers_begin_with(1, config);
    struct author *author = &f->authors[0];
    session_model_append(f->model);
    (void)writers_append(f, 0, 5);
    (void)writers_append_expecting(f, 2, 0);
    (void)writers_append(f, 0, 5);
    writers_finish(f);
    assert_int_equal(writer_state(author->writer), WRITER_REFUSED);
    writers_assert_results(author, 5, 2, 5, 0);
    assert_int_equal(author->outcomes[11].status, WIRE_CONDITION);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void conditions_of_a_call_with_several_requests_hold(void **state)
{
    (void)state;
    struct writers *f = writers_begin(3);
    f->model->nodes.net.shuffled = true;
    f->model->nodes.lose_ppm = 50000;
    assert_int_equal(writers_append_expecting(f, 500, 0), 500);
    writers_finish(f);
    writers_assert_results(&f->authors[0], 500, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void conditional_call_fills_a_window_that_grows(void **)
{
    struct writers *f = writers_begin(1);
    const struct writer_counters *counters = writer_counters(f->authors[0].writer);
    uint64_t request_count = 0;
    for (uint32_t offset = 0; offset < 1500; offset += 500) {
        const uint64_t before = counters->requests_sent;
        assert_int_equal(writers_append_expecting(f, 500, offset), 500);
        writers_finish(f);
        request_count = counters->requests_sent - before;
    }
    assert_in_range(request_count, 1, 2);
    writers_assert_results(&f->authors[0], 1500, 0, 0, 0);
    writers_end(f);
}

/* Some of these counts exceed the window by so little that all their parts leave at once. */
static void window_that_divides_the_waiting_records_grows(void **)
{
    for (uint32_t count = 100; count < 400; count += 10) {
        struct writers *f = writers_begin(1);
        const struct writer_counters *counters = writer_counters(f->authors[0].writer);
        uint32_t divided_count = 0;
        for (uint32_t turn = 0; turn < 5; turn++) {
            const uint64_t before = counters->requests_sent;
            assert_int_equal(writers_append(f, 0, count), count);
            writers_finish(f);
            divided_count += counters->requests_sent - before > 1;
        }
        assert_in_range(divided_count, 0, 2); /* Each one doubles the window. */
        writers_end(f);
    }
}

/* ---- Timeouts. ---- */

static void timeout_makes_sent_records_unknown_and_others_unsent(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    (void)writers_append(f, 0, 10);
    writers_finish(f);
    f->model->commits_at_once = false;
    uint64_t accepted_ns = f->now_ns;
    (void)writers_append(f, 0, 1000);
    writers_finish(f);
    assert_int_equal(writer_state(author->writer), WRITER_TIMED_OUT);
    assert_true(f->now_ns - accepted_ns >= WRITERS_TIMEOUT_NS);
    assert_true(f->now_ns - accepted_ns <= WRITERS_TIMEOUT_NS + 2 * WRITERS_STEP_NS);
    assert_int_equal(author->outcomes[10].result, WRITER_UNKNOWN);
    assert_int_equal(author->outcomes[1009].result, WRITER_UNSENT);
    writers_check_outcomes(f, 0);
    /* The number that the reopened session expects resolves the unknown outcomes. */
    f->model->commits_at_once = true;
    session_model_elect(f->model, 2, f->model->committed + 20);
    writer_reopen(author->writer, WRITERS_CLIENT_ID + 9);
    writer_open(author->writer, f->now_ns);
    while (writer_state(author->writer) != WRITER_OPEN) {
        writers_step(f);
    }
    assert_int_equal(writer_next_sequence(author->writer), 31);
    writers_end(f);
}

static void records_are_unsent_without_a_leader(void **state)
{
    (void)state;
    for (uint32_t dead = 0; dead < 2; dead++) {
        struct writers *f = writers_begin(1);
        session_model_elect(f->model, 0, f->model->log_count);
        f->model->nodes.dead[1] = f->model->nodes.dead[2] = f->model->nodes.dead[3] = dead == 1;
        (void)writers_append(f, 0, 10);
        writers_finish(f);
        assert_int_equal(writer_state(f->authors[0].writer), WRITER_TIMED_OUT);
        writers_assert_results(&f->authors[0], 0, 0, 10, 0);
        assert_int_equal(writer_got_reply(f->authors[0].writer), dead == 0);
        writers_end(f);
    }
}

static void unknown_leader_is_reported(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    session_model_elect(f->model, 0, f->model->log_count);
    f->model->nodes.leader_hints[1] = f->model->nodes.leader_hints[2] =
        f->model->nodes.leader_hints[3] = 9;
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    assert_int_equal(writer_unknown_leader(f->authors[0].writer), 9);
    writers_end(f);
}

/* ---- Stopped clients and busy callers. ---- */

constexpr uint64_t ABSENCE_NS = 20ull * WRITERS_TIMEOUT_NS;

static void stopped_client_continues(void **state)
{
    (void)state;
    for (uint32_t steps = 0; steps < 5;
         steps++) { /* It is stopped before or after the session is open. */
        struct writers *f = writers_begin(1);
        (void)writers_append(f, 0, 2000);
        for (uint32_t i = 0; i < steps; i++) {
            writers_step(f);
        }
        f->now_ns += ABSENCE_NS;
        writers_finish(f);
        writers_assert_results(&f->authors[0], 2000, 0, 0, 0);
        writers_check_outcomes(f, 0);
        writers_end(f);
    }
}

static void requests_are_repeated_if_replies_were_lost_while_the_client_was_stopped(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    f->model->commits_at_once = false;
    (void)writers_append(f, 0, 50);
    writers_step(f);
    uint32_t count = f->model->log_count;
    f->model->answer_count = 0; /* The socket's buffer was full. */
    f->model->commits_at_once = true;
    session_model_elect(f->model, 3, count);
    f->now_ns += ABSENCE_NS;
    writers_finish(f);
    writers_assert_results(&f->authors[0], 51, 0, 0, 0);
    assert_int_equal(f->model->log_count, count);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

/* Like `thole append` when no program reads its output. */
static void slow_caller_gets_all_outcomes(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[0];
    f->model->commits_at_once = false;
    f->model->splits_replies = true;
    (void)writers_append(f, 0, 4000);
    uint32_t absences = 0;
    while (author->reported < author->accepted) {
        uint64_t reported = author->reported;
        writers_step(f);
        session_model_commit(f->model, 50); /* So the outcomes take many polls. */
        if (author->reported > reported) {
            f->now_ns += ABSENCE_NS;
            absences++;
        }
    }
    assert_true(absences > 2 * WAIT_STEPS);
    writers_assert_results(author, 4000, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void client_that_always_polls_late_times_out(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    session_model_elect(f->model, 0, f->model->log_count);
    (void)writers_append(f, 0, 10);
    uint32_t polls = 0;
    while (f->authors[0].reported == 0) {
        writers_step(f);
        f->now_ns += ABSENCE_NS;
        polls++;
    }
    assert_int_equal(writer_state(f->authors[0].writer), WRITER_TIMED_OUT);
    assert_in_range(polls, WAIT_STEPS, WAIT_STEPS + 1);
    writers_end(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_committed_in_order_in_full_requests),
        cmocka_unit_test(request_right_after_an_outcome_is_sent_without_receiving),
        cmocka_unit_test(largest_record_is_sent_alone_in_fragments),
        cmocka_unit_test(full_memory_limits_appends_until_records_are_settled),
        cmocka_unit_test(smallest_memory_has_room_for_one_largest_record),
        cmocka_unit_test(requests_in_flight_are_limited),
        cmocka_unit_test(repeated_numbers_get_their_old_offsets),
        cmocka_unit_test(condition_of_a_partly_repeated_call_has_the_right_offset),
        cmocka_unit_test(skipped_numbers_stop_the_writer_with_the_expected_one),
        cmocka_unit_test(failed_condition_reports_the_end_of_the_log),
        cmocka_unit_test(remaining_records_of_a_refused_call_are_refused),
        cmocka_unit_test(writer_that_stops_at_a_failed_condition_sends_no_later_records),
        cmocka_unit_test(conditions_of_a_call_with_several_requests_hold),
        cmocka_unit_test(conditional_call_fills_a_window_that_grows),
        cmocka_unit_test(window_that_divides_the_waiting_records_grows),
        cmocka_unit_test(timeout_makes_sent_records_unknown_and_others_unsent),
        cmocka_unit_test(records_are_unsent_without_a_leader),
        cmocka_unit_test(unknown_leader_is_reported),
        cmocka_unit_test(stopped_client_continues),
        cmocka_unit_test(requests_are_repeated_if_replies_were_lost_while_the_client_was_stopped),
        cmocka_unit_test(slow_caller_gets_all_outcomes),
        cmocka_unit_test(client_that_always_polls_late_times_out),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
