/* test_client_repeats.c: the public library compares repeated records with the log of three
 * replicas, while the test counts and drops their frames. */
#define _DEFAULT_SOURCE /* clockid_t */
#include "engine/base/time/units.h"
#include "engine/client/thole_internal.h"
#include "engine/client/writer/writer_internal.h"
#include "engine/wire/layout.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <errno.h>
#include <string.h>
#include <time.h>

constexpr uint32_t STEP_NS = 50000;
constexpr uint32_t TIMEOUT_MS = 400;
constexpr uint32_t PAUSE_FRAMES = 40;
constexpr uint32_t RECORD_COUNT = 600;
constexpr uint32_t RECORD_BYTES = 1000; /* So a frame has about one record. */

/* After trim(): the numbers of the session's newest records, which the log still has. */
constexpr uint32_t KEPT = RECORD_COUNT + 1;
constexpr uint32_t KEPT_END = KEPT + 3;
constexpr enum thole_repeats CHECK = 0; /* The default. */

static struct world *w;
static struct thole *client;
static uint64_t read_frames; /* That the client has got. */
static uint64_t pause_ns;    /* How long it gets none after every PAUSE_FRAMES. */
static uint64_t paused_until_ns;
static uint32_t records_max;

/* The nodes run whenever the library reads its clock, so its calls can wait. */
int world_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");
int world_clock(clockid_t clock, struct timespec *time)
{
    (void)clock;
    w->now_ns += STEP_NS;
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        (void)replica_poll(w->replica[i], w->now_ns);
    }
    *time = (struct timespec){(time_t)(w->now_ns / NS_PER_SEC), (long)(w->now_ns % NS_PER_SEC)};
    return 0;
}

static bool
watch_reads(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    if (!nic_address_equal(to, w->net.ports[WORLD_NODES].nic.self) ||
        data[offsetof(struct header_layout, kind)] != WIRE_READ_REPLY) {
        return false;
    }
    if (w->now_ns < paused_until_ns) {
        return true;
    }
    if (++read_frames % PAUSE_FRAMES == 0) {
        paused_until_ns = w->now_ns + pause_ns;
    }
    return false;
}

/* Replace the client. `first` is the number for thole_set_first(), or 0. */
static void open_client(const char *name, enum thole_repeats repeats, uint64_t first)
{
    static uint64_t seed;
    struct thole_port port = {
        .nic = &w->net.ports[WORLD_NODES].nic, .cluster = WORLD_CLUSTER, .node_count = WORLD_NODES};
    for (uint8_t i = 0; i < WORLD_NODES; i++) {
        port.nodes[i] = (struct client_node){(uint8_t)(i + 1), w->net.ports[i].nic.self};
    }
    const struct thole_settings settings = {.session = name,
                                            .memory_bytes = 4u << 20,
                                            .timeout_ns = TIMEOUT_MS * NS_PER_MS,
                                            .records_max = records_max,
                                            .ack = THOLE_ACK_EARLY,
                                            .repeats = repeats};
    struct fault fault;
    thole_close(client);
    assert_int_equal(
        thole_open_with(&settings, &(struct thole_setup){&port, ++seed}, &client, &fault), 0);
    assert_int_equal(first != 0 ? thole_set_first(client, first) : 0, 0);
    read_frames = 0;
}

/* Queue the records from `first` to before `end`. The one with the number `changed` differs in its
 * last byte. */
static void append(uint32_t first, uint32_t end, uint32_t changed)
{
    for (uint32_t number = first; number < end; number++) {
        uint8_t record[RECORD_BYTES] = {[RECORD_BYTES - 1] = number == changed};
        memcpy(record, &number, sizeof number);
        assert_int_equal(thole_append(client, record, sizeof record, number), 0);
    }
}

/* Wait for `count` outcomes of one kind, and return the first. */
static struct thole_completion expect(uint32_t count, enum thole_outcome outcome)
{
    struct thole_completion first = {0};
    assert_int_equal(thole_flush(client), 0);
    for (uint32_t i = 0; i < count; i++) {
        struct thole_completion done;
        assert_int_equal(thole_next(client, &done, 1), 1);
        assert_int_equal(done.outcome == THOLE_REPLICATED ? THOLE_COMMITTED : done.outcome,
                         outcome);
        first = i == 0 ? done : first;
        assert_int_equal(done.reason, first.reason);
        assert_int_equal(done.offset, first.offset + (outcome == THOLE_COMMITTED ? i : 0));
    }
    return first;
}

static int begin(void **state)
{
    (void)state;
    w = world_open(FRAME_BYTES_USUAL, 0);
    (void)world_wait_leader(w);
    w->net.lose = watch_reads;
    client = nullptr;
    pause_ns = 0;
    records_max = 0;
    paused_until_ns = 0;
    open_client("orders", CHECK, 1);
    append(1, RECORD_COUNT + 1, 0);
    (void)expect(RECORD_COUNT, THOLE_COMMITTED);
    assert_int_equal(read_frames, 0);
    return 0;
}

static int end(void **state)
{
    (void)state;
    thole_close(client);
    world_close(w);
    return 0;
}

static void check_reads_the_repeated_records_once_and_then_appends(void **state)
{
    (void)state;
    open_client("orders", CHECK, 401);
    append(401, RECORD_COUNT + 11, 0);
    assert_int_equal(expect(210, THOLE_COMMITTED).offset, 400);
    assert_in_range(read_frames, 100, 210);
    assert_int_equal(thole_uncompared(client), 0);
    assert_null(client->readers);
}

static void difference_refuses_its_record_and_all_later_ones(void **state)
{
    (void)state;
    open_client("orders", CHECK, 1);
    append(1, RECORD_COUNT + 11, RECORD_COUNT);
    (void)expect(RECORD_COUNT - 1, THOLE_COMMITTED);
    const struct thole_completion refused = expect(11, THOLE_REFUSED);
    assert_int_equal(refused.reason, THOLE_DIFFERS);
    assert_int_equal(refused.sequence, RECORD_COUNT);
    assert_int_equal(refused.detail, RECORD_COUNT - 1);
    assert_non_null(strstr(thole_error_text(client), "number 600"));
    assert_non_null(strstr(thole_error_text(client), "offset 599"));
    assert_int_equal(thole_durable(client), RECORD_COUNT - 1);
    assert_int_equal(thole_append(client, "", 0, 0), -ESHUTDOWN);
    assert_int_equal(thole_reopen(client), 0);
    append(1, 2, 0);
    assert_int_equal(expect(1, THOLE_COMMITTED).offset, RECORD_COUNT);
}

static void poll_that_stops_at_a_difference_has_all_outcomes(void **state)
{
    (void)state;
    open_client("orders", CHECK, 1);
    append(1, 2, 1);
    while (thole_stop_reason(client) == THOLE_NONE) {
        assert_true(thole_poll(client, 0) >= 0);
    }
    assert_int_equal(thole_pending(client), 0);
    assert_int_equal(expect(1, THOLE_REFUSED).reason, THOLE_DIFFERS);
    assert_non_null(strstr(thole_error_text(client), "offset 0"));
}

static void program_that_accepts_differences_reads_nothing(void **state)
{
    (void)state;
    open_client("orders", THOLE_REPEATS_ACCEPT, 1);
    append(1, 3, 1);
    (void)expect(2, THOLE_COMMITTED);
    assert_int_equal(read_frames, 0);
}

static void comparison_causes_no_event_without_an_outcome(void **state)
{
    (void)state;
    open_client("orders", CHECK, 1);
    append(1, RECORD_COUNT + 1, 0);
    for (uint32_t count = 0; count < RECORD_COUNT;) {
        struct thole_completion done[RECORD_COUNT];
        const int events = thole_poll(client, -1);
        assert_true(events > 0);
        assert_int_equal(thole_next(client, done, RECORD_COUNT), events);
        count += (uint32_t)events;
    }
    assert_int_equal(client->read_log, 0);
}

static void record_that_the_nodes_do_not_send_stays_unknown_after_one_timeout(void **state)
{
    (void)state;
    open_client("orders", CHECK, RECORD_COUNT - 1);
    paused_until_ns = UINT64_MAX;
    const uint64_t begun_ns = w->now_ns;
    append(RECORD_COUNT - 1, RECORD_COUNT + 2, 0);
    const struct thole_completion unknown = expect(2, THOLE_UNKNOWN);
    assert_int_equal(unknown.reason, THOLE_TIMED_OUT);
    assert_int_equal(unknown.detail, THOLE_UNCOMPARED);
    assert_non_null(strstr(thole_error_text(client), "could not be compared"));
    assert_int_equal(expect(1, THOLE_REFUSED).detail, 0);
    assert_in_range((w->now_ns - begun_ns) / NS_PER_MS, TIMEOUT_MS, TIMEOUT_MS * 5 / 4);

    paused_until_ns = 0;
    assert_int_equal(thole_reopen(client), 0);
    assert_int_equal(thole_set_first(client, RECORD_COUNT - 1), 0);
    append(RECORD_COUNT - 1, RECORD_COUNT + 2, 0);
    assert_int_equal(expect(3, THOLE_COMMITTED).offset, RECORD_COUNT - 2);
}

static bool
lose_lists(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_SESSIONS;
}

/* A new session's first record waits for the list of sessions. It is withdrawn just when that
 * request has timed out. */
static void first_record_inherits_no_time_limit_from_a_withdrawn_one(void **state)
{
    (void)state;
    w->net.lose = lose_lists;
    open_client("new", CHECK, 1);
    append(1, 2, 0);
    while (client->repeats.ask.state != ASK_TIMED_OUT && thole_pending(client) > 0) {
        assert_true(thole_poll(client, 0) >= 0);
    }
    assert_int_equal(thole_withdraw(client, 1), 0);
    const uint64_t begin_ns = w->now_ns;
    append(1, 2, 0);
    assert_int_equal(expect(1, THOLE_REFUSED).reason, THOLE_TIMED_OUT);
    assert_in_range((w->now_ns - begin_ns) / NS_PER_MS, TIMEOUT_MS * 7 / 8, TIMEOUT_MS * 9 / 8);
}

static void fenced_writer_says_which_records_it_has_not_compared(void **state)
{
    (void)state;
    open_client("orders", CHECK, 1);
    assert_int_equal(thole_connect(client, -1), 0);
    append(1, 2, 1);
    paused_until_ns = UINT64_MAX;
    while (!writer_has_repeat(client->writer)) {
        assert_int_equal(thole_poll(client, 0), 0);
    }
    writer_stop(client->writer, WRITER_FENCED, WIRE_FENCED, RECORD_COUNT + 1);
    const struct thole_completion unknown = expect(1, THOLE_UNKNOWN);
    assert_int_equal(unknown.reason, THOLE_FENCED);
    assert_int_equal(unknown.detail, THOLE_UNCOMPARED);
}

static void slow_comparison_outlasts_the_time_limit_of_its_records(void **state)
{
    (void)state;
    open_client("orders", CHECK, 1);
    pause_ns = TIMEOUT_MS * NS_PER_MS / 5;
    const uint64_t begun_ns = w->now_ns;
    append(1, RECORD_COUNT + 2, 0);
    (void)expect(RECORD_COUNT + 1, THOLE_COMMITTED);
    assert_true(w->now_ns - begun_ns > 2 * TIMEOUT_MS * NS_PER_MS);
}

static void batch_of_used_and_new_numbers_waits_for_the_comparison_before_it(void **state)
{
    (void)state;
    const struct thole_data batch[] = {{"a", 1}, {"b", 1}};
    open_client("orders", CHECK, RECORD_COUNT - 2);
    append(RECORD_COUNT - 2, RECORD_COUNT, 0);
    assert_int_equal(thole_append_batch(client, batch, 2, THOLE_ANY_OFFSET, 0), 0);
    (void)expect(2, THOLE_COMMITTED);
    assert_int_equal(expect(2, THOLE_REFUSED).reason, THOLE_GAP);
}

static void refused_number_keeps_its_outcome_among_compared_ones(void **state)
{
    (void)state;
    for (uint32_t round = 0; round < 2; round++) {
        open_client("orders", CHECK, RECORD_COUNT);
        append(RECORD_COUNT, RECORD_COUNT + 1, 0);
        assert_int_equal(thole_append_at(client, "x", 1, 7, 0), 0);
        append(1, 2 + round, 0);
        (void)expect(1, THOLE_COMMITTED);
        assert_int_equal(expect(1, THOLE_REFUSED).reason, THOLE_CONDITION);
        assert_int_equal(expect(1 + round, THOLE_COMMITTED).offset, RECORD_COUNT);
    }
}

/* ---- Trimmed repeats ---- */

/* Trim the session's records. If it `keeps_some`, it then appends further ones. */
static void trim(bool keeps_some)
{
    constexpr uint32_t PADDING_COUNT = 2 * SEGMENT_BYTES_MIN / RECORD_BYTES;
    open_client(nullptr, CHECK, 0);
    append(0, PADDING_COUNT, 0);
    (void)expect(PADDING_COUNT, THOLE_COMMITTED);
    const struct thole_query query = {
        .size = sizeof query, .verb = THOLE_TRIM, .value = RECORD_COUNT + PADDING_COUNT};
    assert_int_equal(thole_ask(client, &query, nullptr), 0);
    if (keeps_some) {
        open_client("orders", CHECK, 0);
        append(KEPT, KEPT_END, 0);
        (void)expect(KEPT_END - KEPT, THOLE_COMMITTED);
    }
}

static void expect_unproven(uint32_t count)
{
    const struct thole_completion first = expect(count, THOLE_UNKNOWN);
    assert_int_equal(first.reason, THOLE_DIFFERS);
    assert_int_equal(first.detail, THOLE_UNCOMPARED);
}

/* Append one record, and wait for its outcome without a flush. */
static enum thole_outcome append_and_wait(uint32_t number)
{
    struct thole_completion done;
    append(number, number + 1, 0);
    assert_int_equal(thole_poll(client, -1), 1);
    assert_int_equal(thole_next(client, &done, 1), 1);
    return done.outcome;
}

static void trimmed_repeats_get_their_outcomes_when_a_later_one_matches(void **state)
{
    (void)state;
    trim(true);
    open_client("orders", CHECK, 1);
    append(1, KEPT, 0);
    assert_int_equal(thole_poll(client, TIMEOUT_MS / 2), 0);
    assert_int_equal(thole_pending(client), RECORD_COUNT);
    assert_int_equal(thole_durable(client), 0);
    append(KEPT, KEPT_END + 1, 0);
    assert_int_equal(expect(RECORD_COUNT, THOLE_COMMITTED).offset, 0);
    (void)expect(KEPT_END + 1 - KEPT, THOLE_COMMITTED);
}

static void trimmed_repeats_stay_unknown_after_a_difference_a_flush_or_the_time_limit(void **state)
{
    (void)state;
    trim(true);
    open_client("orders", CHECK, 1);
    append(1, KEPT_END + 1, KEPT);
    expect_unproven(RECORD_COUNT);
    (void)expect(KEPT_END + 1 - KEPT, THOLE_REFUSED);
    assert_int_equal(thole_durable(client), 0);

    open_client("orders", CHECK, 1);
    append(1, KEPT, 0);
    expect_unproven(RECORD_COUNT);
    assert_non_null(strstr(thole_error_text(client), "number 604"));

    open_client("orders", CHECK, 1);
    assert_int_equal(append_and_wait(1), THOLE_UNKNOWN);
    assert_int_equal(thole_stop_reason(client), THOLE_DIFFERS);
}

static void session_whose_records_are_all_trimmed_presumes_and_appends_nothing(void **state)
{
    (void)state;
    trim(false);
    open_client("orders", CHECK, 1);
    thole_presume_repeats(client);
    assert_int_equal(append_and_wait(1), THOLE_UNKNOWN);

    open_client("orders", CHECK, RECORD_COUNT);
    append(RECORD_COUNT, RECORD_COUNT + 2, 0);
    expect_unproven(1);
    assert_int_equal(expect(1, THOLE_REFUSED).reason, THOLE_DIFFERS);
    assert_int_equal(thole_reopen(client), 0);
    append(1, 2, 0);
    assert_int_equal(expect(1, THOLE_COMMITTED).sequence, RECORD_COUNT + 1);
}

static void program_that_waits_for_each_outcome_succeeds_only_after_a_match(void **state)
{
    (void)state;
    trim(true);
    for (uint32_t end = KEPT; end <= KEPT + 1; end++) {
        open_client("orders", CHECK, KEPT - 2);
        thole_presume_repeats(client);
        for (uint32_t number = KEPT - 2; number < end; number++) {
            assert_int_equal(append_and_wait(number), THOLE_COMMITTED);
        }
        assert_int_equal(thole_uncompared(client), end == KEPT ? 2 : 0);
        assert_int_equal(end == KEPT ? thole_reopen(client) : 0, end == KEPT ? -EIO : 0);
        assert_int_equal(thole_flush(client), end == KEPT ? -EIO : 0);
        assert_int_equal(thole_reopen(client), 0);
        assert_int_equal(thole_flush(client), 0);
    }
}

static void more_trimmed_repeats_than_the_client_holds_depend_on_the_last_ones(void **state)
{
    (void)state;
    trim(true);
    records_max = 100;
    for (uint32_t end = KEPT; end <= KEPT + 1; end++) {
        open_client("orders", CHECK, 1);
        for (uint32_t first = 1; first < end - records_max; first += records_max) {
            append(first, first + records_max, 0);
            assert_int_equal(thole_append(client, "", 0, 0), -EAGAIN);
            (void)expect(records_max, THOLE_COMMITTED);
        }
        struct thole_completion last;
        append(end == KEPT ? KEPT - records_max : KEPT, end, 0);
        assert_int_equal(thole_flush(client), end == KEPT ? -EIO : 0);
        assert_int_equal(thole_next(client, &last, 1), 1);
        assert_int_equal(last.outcome, end == KEPT ? THOLE_UNKNOWN : THOLE_COMMITTED);
    }
}

static struct thole_loss flush_of(uint64_t caller)
{
    const struct thole_query query = {sizeof query, .verb = THOLE_FLUSH};
    struct thole_loss loss = {sizeof loss, caller};
    assert_int_equal(thole_ask(client, &query, nullptr), 0);
    const int result = thole_get_losses(client, &loss, false);
    assert_int_equal(result, loss.count > 0 ? -EIO : 0);
    thole_release_losses(client, caller, loss.mark);
    return loss;
}

static void presumed_repeat_is_a_loss_of_its_caller_unless_a_later_one_matches(void **state)
{
    (void)state;
    trim(true);
    for (uint32_t end = KEPT; end <= KEPT + 1; end++) {
        open_client("orders", CHECK, KEPT - 2);
        thole_presume_repeats(client);
        thole_set_caller(client, 1, 0);
        assert_int_equal(append_and_wait(KEPT - 2), THOLE_COMMITTED);
        thole_set_caller(client, 2, 0);
        append(KEPT - 1, end, 0);
        assert_int_equal(flush_of(2).count, end == KEPT ? 2 : 0);
        assert_int_equal(flush_of(3).count, end == KEPT ? 2 : 0);
        thole_release(client, UINT64_MAX);
        assert_int_equal(thole_reopen(client), 0);
        assert_int_equal(flush_of(2).count, 0);
        assert_int_equal(flush_of(1).kind == THOLE_LOSS_REPEATS, end == KEPT);
        assert_int_equal(flush_of(1).count, 0);
    }
}

static void flush_request_ends_the_repeats_also_if_a_record_has_found_no_room(void **state)
{
    (void)state;
    trim(true);
    records_max = 100;
    for (uint32_t is_crowded = 0; is_crowded <= 1; is_crowded++) {
        open_client("orders", CHECK, 1);
        thole_set_caller(client, 1, 0);
        append(1, 1 + records_max, 0);
        assert_int_equal(is_crowded ? thole_append(client, "", 0, 0) : -EAGAIN, -EAGAIN);
        const uint64_t begun_ns = w->now_ns;
        const struct thole_loss loss = flush_of(1);
        assert_int_equal(w->now_ns - begun_ns > TIMEOUT_MS * NS_PER_MS, is_crowded);
        assert_int_equal(loss.kind, is_crowded ? THOLE_LOSS_REPEATS : THOLE_LOSS_APPEND);
        assert_int_equal(loss.count, records_max);
        assert_int_equal(thole_stop_reason(client), THOLE_DIFFERS);
    }
}

#define REPEATS_TEST(name) ((struct CMUnitTest){#name, name, begin, end, nullptr})

int main(void)
{
    const struct CMUnitTest tests[] = {
        REPEATS_TEST(check_reads_the_repeated_records_once_and_then_appends),
        REPEATS_TEST(difference_refuses_its_record_and_all_later_ones),
        REPEATS_TEST(poll_that_stops_at_a_difference_has_all_outcomes),
        REPEATS_TEST(program_that_accepts_differences_reads_nothing),
        REPEATS_TEST(comparison_causes_no_event_without_an_outcome),
        REPEATS_TEST(record_that_the_nodes_do_not_send_stays_unknown_after_one_timeout),
        REPEATS_TEST(first_record_inherits_no_time_limit_from_a_withdrawn_one),
        REPEATS_TEST(fenced_writer_says_which_records_it_has_not_compared),
        REPEATS_TEST(slow_comparison_outlasts_the_time_limit_of_its_records),
        REPEATS_TEST(batch_of_used_and_new_numbers_waits_for_the_comparison_before_it),
        REPEATS_TEST(refused_number_keeps_its_outcome_among_compared_ones),
        REPEATS_TEST(trimmed_repeats_get_their_outcomes_when_a_later_one_matches),
        REPEATS_TEST(trimmed_repeats_stay_unknown_after_a_difference_a_flush_or_the_time_limit),
        REPEATS_TEST(session_whose_records_are_all_trimmed_presumes_and_appends_nothing),
        REPEATS_TEST(program_that_waits_for_each_outcome_succeeds_only_after_a_match),
        REPEATS_TEST(more_trimmed_repeats_than_the_client_holds_depend_on_the_last_ones),
        REPEATS_TEST(presumed_repeat_is_a_loss_of_its_caller_unless_a_later_one_matches),
        REPEATS_TEST(flush_request_ends_the_repeats_also_if_a_record_has_found_no_room),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
