/* test_client_callers.c: callers, their flushes, cancelled appends and tenures, between the public
 * library and three replicas. A record's bytes follow from its tag. */
#define _DEFAULT_SOURCE /* clockid_t */
#include "engine/base/time/units.h"
#include "engine/client/thole_internal.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

constexpr uint64_t STEP_NS = 50000;
constexpr uint64_t TIMEOUT_MS = 400;
constexpr uint32_t TAGS_MAX = 20001;
constexpr uint32_t BATCH_MAX = 5;
constexpr uint64_t WRONG_OFFSET = 1u << 30;

static struct world *w;
static struct thole *client;
static bool is_cut_off;
static uint64_t next_tag;
static uint64_t received_tag; /* All lower ones have had their outcomes. */

static struct append {
    uint64_t caller;
    uint64_t offset; /* Of its first record, if it is stored. */
    uint32_t count;
    uint32_t bytes;
    uint32_t done_count;
    bool is_withdrawn;
    bool is_cancelled;
    bool has_failed;
    bool counts_for_all; /* As a loss. */
    bool counts_for_own;
} appends[TAGS_MAX];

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

static bool lose(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)to;
    (void)data;
    return is_cut_off && nic_address_equal(from, w->net.ports[WORLD_NODES].nic.self);
}

static void open_client(struct thole_settings settings)
{
    static uint64_t seed;
    struct thole_port port = {
        .nic = &w->net.ports[WORLD_NODES].nic, .cluster = WORLD_CLUSTER, .node_count = WORLD_NODES};
    for (uint8_t i = 0; i < WORLD_NODES; i++) {
        port.nodes[i] = (struct client_node){(uint8_t)(i + 1), w->net.ports[i].nic.self};
    }
    settings.timeout_ns = TIMEOUT_MS * NS_PER_MS;
    struct fault fault;
    thole_close(client);
    assert_int_equal(
        thole_open_with(&settings, &(struct thole_setup){&port, ++seed}, &client, &fault), 0);
}

static int begin(void **state)
{
    (void)state;
    w = world_open(FRAME_BYTES_USUAL, 0);
    (void)world_wait_leader(w);
    w->net.lose = lose;
    is_cut_off = false;
    next_tag = received_tag = 1;
    client = nullptr;
    open_client((struct thole_settings){.records_max = TAGS_MAX});
    return 0;
}

static int end(void **state)
{
    (void)state;
    thole_close(client);
    world_close(w);
    return 0;
}

static const uint8_t *payload_of(uint64_t tag)
{
    static uint8_t bytes[2 * RECORD_BYTES_MAX];
    for (uint32_t i = 0; i < appends[tag].bytes; i++) {
        bytes[i] = (uint8_t)((tag >> i % 2 * 8) + i);
    }
    return bytes;
}

/* Returns the result of the library. */
static int offer(struct append append, uint64_t offset)
{
    assert_true(next_tag < TAGS_MAX);
    appends[next_tag] = append;
    struct thole_data data[BATCH_MAX] = {{payload_of(next_tag), append.bytes}};
    for (uint32_t i = 1; i < append.count; i++) {
        data[i] = data[0];
    }
    thole_set_caller(client, append.caller, 0);
    const int result = append.count > 1 || offset != THOLE_ANY_OFFSET
                           ? thole_append_batch(client, data, append.count, offset, next_tag)
                           : thole_append(client, data[0].data, append.bytes, next_tag);
    next_tag += result == 0;
    return result;
}

/* These two return the tag. */
static uint64_t send(uint64_t caller)
{
    assert_int_equal(offer((struct append){caller, .count = 1, .bytes = 8}, THOLE_ANY_OFFSET), 0);
    return next_tag - 1;
}

static uint64_t send_refused(uint64_t caller)
{
    assert_int_equal(offer((struct append){caller, .count = 2, .bytes = 8}, WRONG_OFFSET), 0);
    return next_tag - 1;
}

static enum thole_outcome cancel(uint64_t tag)
{
    const enum thole_outcome outcome = thole_cancel(client, tag);
    appends[tag].is_withdrawn |= outcome == THOLE_REFUSED;
    appends[tag].is_cancelled = true;
    return outcome;
}

static void receive(void)
{
    for (struct thole_completion done; thole_next(client, &done, 1) == 1;) {
        struct append *append = &appends[received_tag];
        assert_int_equal(done.tag, received_tag);
        assert_int_equal(done.reason == THOLE_WITHDRAWN, append->is_withdrawn);
        assert_true(!append->is_withdrawn || (done.outcome == THOLE_REFUSED && done.sequence == 0));
        append->has_failed = done.reason != THOLE_NONE;
        append->counts_for_all = append->has_failed && !append->is_cancelled && append->caller != 0;
        append->counts_for_own = append->counts_for_all;
        append->offset = append->done_count == 0 ? done.offset : append->offset;
        received_tag += ++append->done_count == append->count;
    }
}

static void run_ms(uint64_t duration_ms)
{
    for (uint64_t end_ns = w->now_ns + duration_ms * NS_PER_MS; w->now_ns < end_ns;) {
        assert_true(thole_poll(client, 0) >= 0);
    }
}

static struct thole_request *begin_flush(uint64_t value)
{
    const struct thole_query query = {sizeof query, .value = value, .verb = THOLE_FLUSH};
    struct thole_request *request;
    assert_int_equal(thole_request_begin(client, &query, &request), 0);
    return request;
}

static struct thole_loss verdict(uint64_t caller, bool is_closing)
{
    struct thole_loss loss = {sizeof loss, caller};
    const int result = thole_get_losses(client, &loss, is_closing);
    assert_int_equal(result, loss.count > 0 ? -EIO : 0);
    return loss;
}

/* Returns the number of losses. */
static uint64_t flush(uint64_t caller)
{
    const struct thole_query query = {sizeof query, .verb = THOLE_FLUSH};
    assert_int_equal(thole_ask(client, &query, nullptr), 0);
    receive();
    assert_int_equal(received_tag, next_tag);
    const struct thole_loss loss = verdict(caller, false);
    thole_release_losses(client, caller, loss.mark);
    return loss.count;
}

/* The log has exactly the appends that have succeeded, at their offsets. */
static void check_log(void)
{
    const struct thole_range range = {sizeof range, THOLE_START, .large = true};
    struct thole_reader *reader;
    const struct thole_item *item;
    assert_int_equal(thole_reader_open(client, &range, &reader), 0);
    for (uint64_t tag = 1; tag < next_tag; tag++) {
        for (uint32_t i = 0; i < appends[tag].count && !appends[tag].has_failed; i++) {
            assert_int_equal(thole_reader_next(reader, &item, -1), 1);
            assert_int_equal(item->offset, appends[tag].offset + i);
            assert_int_equal(item->bytes, appends[tag].bytes);
            assert_int_equal(item->continues, i + 1 < appends[tag].count);
            assert_memory_equal(item->data, payload_of(tag), item->bytes);
        }
    }
    assert_int_equal(thole_reader_next(reader, &item, -1), 0);
    thole_reader_close(reader);
}

/* ---- Losses ---- */

static void neither_another_flush_nor_a_reopen_hides_a_loss_from_its_caller(void **state)
{
    (void)state;
    is_cut_off = true;
    for (uint64_t caller = 1; caller <= 3; caller++) {
        (void)send(caller);
    }
    assert_int_equal(flush(4), 3);
    assert_int_equal(flush(4), 0);
    is_cut_off = false;
    assert_int_equal(thole_reopen(client), 0);
    for (uint64_t caller = 1; caller <= 3; caller++) {
        assert_int_equal(verdict(caller, false).tag, caller);
        assert_int_equal(verdict(caller, false).reason, THOLE_TIMED_OUT);
        assert_string_equal(thole_error_text(client), client->stop_fault.text);
        assert_int_equal(flush(caller), 1);
        assert_int_equal(flush(caller), 0);
    }
}

static void failure_that_is_noticed_or_has_no_caller_fails_no_flush(void **state)
{
    (void)state;
    (void)send_refused(0);
    const uint64_t noticed = send_refused(1);
    const uint64_t missed = send_refused(1);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(verdict(1, false).count, 2);
    thole_notice(client, noticed);
    assert_int_equal(verdict(1, false).tag, missed);
    assert_int_equal(verdict(1, false).reason, THOLE_CONDITION);
    thole_notice(client, missed);
    assert_int_equal(flush(1), 0);
}

static void cancel_drops_an_unreceived_loss_but_not_one_of_the_program(void **state)
{
    (void)state;
    const uint64_t tag = send_refused(1);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(cancel(tag), THOLE_UNKNOWN);
    assert_int_equal(verdict(1, false).count, 0);
    struct thole_loss loss = {sizeof loss, 1, tag, .code = ETIMEDOUT};
    assert_int_equal(thole_add_loss(client, &loss, "late"), -EINVAL);
    loss.outcome = THOLE_UNKNOWN;
    assert_int_equal(thole_add_loss(client, &loss, "late"), 0);
    assert_int_equal(cancel(tag), THOLE_UNKNOWN);
    assert_int_equal(verdict(1, false).code, ETIMEDOUT);
    assert_string_equal(thole_error_text(client), "late");
}

static void append_that_is_noticed_before_its_outcome_goes_on_without_a_loss(void **state)
{
    (void)state;
    thole_notice(client, send(1));
    thole_notice(client, send_refused(1));
    assert_int_equal(verdict(1, true).count, 0);
    assert_int_equal(flush(1), 0);
    assert_false(appends[1].has_failed);
    check_log();
}

static void client_without_callers_counts_the_failures_until_it_returns_them(void **state)
{
    (void)state;
    const uint64_t first = send_refused(0);
    (void)send_refused(0);
    (void)send(0);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(verdict(0, false).tag, first);
    assert_int_equal(verdict(0, true).count, 2);
    assert_int_equal(flush(0), 0);
    assert_null(client->callers_memory);
}

static void cancel_hides_no_other_failure_of_a_client_without_callers(void **state)
{
    (void)state;
    const uint64_t kept = send_refused(0);
    assert_int_equal(cancel(send(0)), THOLE_REFUSED);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(verdict(0, false).count, 1);
    assert_int_equal(verdict(0, true).tag, kept);
}

static void withdrawal_wakes_an_event_loop_that_waits_for_a_flush(void **state)
{
    (void)state;
    is_cut_off = true;
    (void)send(0);
    const struct thole_query query = {.size = sizeof query, .verb = THOLE_FLUSH};
    struct thole_request *request;
    assert_int_equal(thole_request_begin(client, &query, &request), 0);
    assert_int_equal(thole_poll(client, 0), 0);
    assert_int_equal(thole_withdraw(client, 1), 0);
    assert_int_equal(thole_timeout_ms(client), 0);
    thole_request_close(request);
}

static void close_counts_the_appends_without_an_outcome_unless_they_are_cancelled(void **state)
{
    (void)state;
    assert_int_equal(thole_connect(client, -1), 0);
    is_cut_off = true;
    const uint64_t sent = send_refused(1); /* Nothing is sent behind a condition. */
    run_ms(1);
    const uint64_t unsent = send_refused(2);
    assert_int_equal(verdict(3, false).count, 0);
    assert_int_equal(verdict(3, true).kind, THOLE_LOSS_PENDING);
    assert_int_equal(verdict(3, true).count, 2);
    assert_true(verdict(3, true).has_unknown);
    struct thole_request *request = begin_flush(THOLE_SKIP_CANCELLED);
    assert_int_equal(cancel(sent), THOLE_UNKNOWN);
    assert_int_equal(verdict(3, true).outcome, THOLE_REFUSED);
    assert_int_equal(thole_request_wait(request, nullptr, 1), -EINPROGRESS);
    assert_int_equal(cancel(unsent), THOLE_REFUSED);
    assert_int_equal(thole_request_wait(request, nullptr, 0), 0);
    assert_int_equal(verdict(3, true).count, 0);
}

static void child_of_a_fork_learns_that_its_parent_has_kept_the_records(void **state)
{
    (void)state;
    (void)send(1);
    assert_int_equal(cancel(send(2)), THOLE_REFUSED);
    struct thole_request *request = begin_flush(0);
    const pid_t child = fork();
    if (child == 0) {
        struct thole_loss loss = {sizeof loss, 2};
        const bool is_right = thole_get_losses(client, &loss, false) == -EIO && loss.count == 1 &&
                              loss.has_unknown && thole_pending(client) == 0 &&
                              thole_request_wait(request, nullptr, 0) == -ECANCELED;
        _exit(!is_right);
    }
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(flush(1), 0);
}

/* ---- The request ---- */

static void flush_waits_for_earlier_appends_only(void **state)
{
    (void)state;
    assert_int_equal(thole_request_wait(begin_flush(0), nullptr, THOLE_NO_POLL), 0);
    run_ms(1);
    (void)send_refused(1); /* Nothing is sent behind a condition. */
    struct thole_request *first = begin_flush(0);
    struct thole_request *equal = begin_flush(0);
    (void)send(2);
    struct thole_request *later = begin_flush(0);
    thole_request_close(equal);
    assert_int_equal(thole_request_wait(first, nullptr, THOLE_NO_POLL), -EINPROGRESS);
    assert_int_equal(thole_request_wait(first, nullptr, -1), 0);
    assert_int_equal(thole_pending(client), 1);
    assert_int_equal(thole_request_wait(later, nullptr, THOLE_NO_POLL), -EINPROGRESS);
    assert_int_equal(thole_request_wait(later, nullptr, -1), 0);
    assert_int_equal(thole_pending(client), 0);
}

static void closed_flush_neither_ends_nor_delays_the_others(void **state)
{
    (void)state;
    constexpr uint32_t COUNT = 9;
    struct thole_request *requests[COUNT];
    for (uint32_t i = 0; i < COUNT; i++) {
        (void)send_refused(1);
        requests[i] = begin_flush(0);
    }
    for (uint32_t i = 0; i < COUNT; i += 2) {
        thole_request_close(requests[i]);
    }
    struct thole_request *last = begin_flush(0);
    for (uint32_t i = 1; i < COUNT; i += 2) {
        assert_int_equal(thole_request_wait(requests[i], nullptr, -1), 0);
        assert_int_equal(thole_pending(client), 2 * (COUNT - 1 - i));
    }
    assert_int_equal(thole_request_wait(last, nullptr, -1), 0);
    assert_int_equal(thole_pending(client), 0);
}

static void flush_has_only_its_own_time_limit(void **state)
{
    (void)state;
    const struct thole_query query = {sizeof query, .timeout_ns = 20 * NS_PER_MS,
                                      .verb = THOLE_FLUSH};
    is_cut_off = true;
    (void)send(1);
    assert_int_equal(thole_ask(client, &query, nullptr), -ETIMEDOUT);
    is_cut_off = false;
    assert_int_equal(flush(1), 0);
    check_log();
}

/* ---- Cancelling ---- */

static void cancelled_outage_ends_no_session_and_stores_nothing(void **state)
{
    (void)state;
    is_cut_off = true;
    while (next_tag < TAGS_MAX - 1) {
        (void)send(1);
    }
    run_ms(10);
    for (uint64_t tag = next_tag - 1; tag > 0; tag--) {
        assert_int_equal(thole_pending(client), next_tag - 1);
        assert_int_equal(cancel(tag), THOLE_REFUSED);
    }
    assert_int_equal(thole_pending(client), 0);
    assert_int_equal(thole_timeout_ms(client), 0);
    run_ms(TIMEOUT_MS + 10);
    assert_int_equal(thole_timeout_ms(client), -1);
    is_cut_off = false;
    (void)send(1);
    assert_int_equal(flush(1), 0);
    check_log();
}

static void records_between_cancelled_ones_share_requests(void **state)
{
    (void)state;
    while (next_tag < TAGS_MAX) {
        (void)send(0);
    }
    for (uint64_t tag = 2; tag < next_tag; tag += 2) {
        assert_int_equal(cancel(tag), THOLE_REFUSED);
    }
    assert_int_equal(thole_unsent(client), TAGS_MAX / 2);
    assert_int_equal(thole_withdraw(client, 1), -EINVAL);
    assert_int_equal(flush(1), 0);
    assert_in_range(writer_counters(thole_writer(client))->requests_sent, 1, TAGS_MAX / 200);
    check_log();
}

static void numbered_record_is_never_withdrawn(void **state)
{
    (void)state;
    open_client((struct thole_settings){.session = "orders"});
    assert_int_equal(thole_set_first(client, 1), 0);
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(cancel(send(1)), THOLE_UNKNOWN);
        assert_int_equal(flush(1), 0);
    }
    assert_int_equal(thole_reopen(client), 0);
    assert_int_equal(cancel(send(1)), THOLE_REFUSED);
    assert_int_equal(flush(1), 0);
    check_log();
}

/* ---- Tenures ---- */

static int append_in(uint64_t tenure)
{
    thole_set_caller(client, 0, tenure);
    return thole_append(client, "x", 1, 0);
}

static void append_of_an_earlier_tenure_is_refused_under_the_next_lock(void **state)
{
    (void)state;
    assert_int_equal(append_in(2), -ENOLCK);
    assert_int_equal(append_in(1), 0);
    assert_int_equal(thole_flush(client), 0);
    for (uint64_t tenure = 2; tenure <= 3; tenure++) {
        assert_int_equal(thole_lock(client, "job", 0, 0), -EINPROGRESS);
        assert_int_equal(append_in(thole_tenure(client)), -ENOLCK);
        assert_int_equal(thole_lock(client, "job", 0, -1), 0);
        assert_int_equal(thole_lock(client, "job", 0, 0), 0);
        assert_int_equal(thole_tenure(client), tenure);
        assert_int_equal(append_in(tenure - 1), -ENOLCK);
        assert_int_equal(append_in(tenure), 0);
        assert_int_equal(append_in(0), 0);
        assert_int_equal(thole_unlock(client), 0);
        assert_int_equal(append_in(tenure), -ENOLCK);
    }
}

/* ---- Drawn sequences ---- */

static void offer_drawn(struct prng *prng)
{
    const uint64_t form = prng_below(prng, 200);
    struct append append = {prng_below(prng, 4), .count = 1};
    append.count = form % 8 == 1 ? (uint32_t)prng_between(prng, 2, BATCH_MAX) : 1;
    append.bytes =
        form == 0 ? RECORD_BYTES_MAX + 1 : (uint32_t)prng_below(prng, 1u << prng_below(prng, 13));
    const int result = offer(append, form % 40 == 9 ? WRONG_OFFSET : THOLE_ANY_OFFSET);
    assert_true(result == 0 || result == -EAGAIN);
}

static void check_drawn_verdict(uint64_t caller)
{
    uint64_t count = 0;
    receive();
    for (uint64_t tag = 1; tag < received_tag; tag++) {
        struct append *append = &appends[tag];
        count += append->counts_for_all || (append->counts_for_own && append->caller == caller);
        append->counts_for_all = false;
        append->counts_for_own &= append->caller != caller;
    }
    const struct thole_loss loss = verdict(caller, false);
    assert_int_equal(loss.count, count);
    thole_release_losses(client, caller, loss.mark);
}

static void run_drawn(struct prng *prng)
{
    struct thole_request *request = nullptr;
    uint64_t flushed_tag = 0;
    const uint64_t poll_every = 2u << prng_below(prng, 8);
    while (next_tag < 2000) {
        const uint64_t choice = prng_below(prng, 40);
        if (choice < 20) {
            offer_drawn(prng);
        } else if (choice < 30 && received_tag < next_tag) {
            (void)cancel(prng_between(prng, received_tag, next_tag - 1));
        } else if (choice == 30) {
            check_drawn_verdict(1 + prng_below(prng, 3));
        } else if (choice == 31 && request == nullptr) {
            request = begin_flush(0);
            flushed_tag = next_tag;
        }
        if (prng_below(prng, poll_every) == 0) {
            is_cut_off = prng_below(prng, 50) == 0;
            assert_true(thole_poll(client, 0) >= 0);
            receive();
        }
        if (request != nullptr && thole_request_wait(request, nullptr, THOLE_NO_POLL) == 0) {
            receive();
            assert_true(received_tag >= flushed_tag);
            thole_request_close(request);
            request = nullptr;
        }
    }
    is_cut_off = false;
    assert_int_equal(thole_flush(client), 0);
    check_drawn_verdict(1);
    assert_int_equal(received_tag, next_tag);
}

/* The small memory lets the records wrap around in the writer's queue. */
static void drawn_appends_and_cancels_agree_with_the_log(void **state)
{
    for (uint64_t seed = 1; seed <= 16; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        (void)end(state);
        (void)begin(state);
        open_client((struct thole_settings){
            .memory_bytes = 3u << 20, .records_max = seed % 4 < 2 ? 100 : 1000, .ack = seed % 2});
        run_drawn(&prng);
        check_log();
    }
}

#define CALLERS_TEST(name) ((struct CMUnitTest){#name, name, begin, end, nullptr})

int main(void)
{
    const struct CMUnitTest tests[] = {
        CALLERS_TEST(neither_another_flush_nor_a_reopen_hides_a_loss_from_its_caller),
        CALLERS_TEST(failure_that_is_noticed_or_has_no_caller_fails_no_flush),
        CALLERS_TEST(cancel_drops_an_unreceived_loss_but_not_one_of_the_program),
        CALLERS_TEST(append_that_is_noticed_before_its_outcome_goes_on_without_a_loss),
        CALLERS_TEST(client_without_callers_counts_the_failures_until_it_returns_them),
        CALLERS_TEST(cancel_hides_no_other_failure_of_a_client_without_callers),
        CALLERS_TEST(withdrawal_wakes_an_event_loop_that_waits_for_a_flush),
        CALLERS_TEST(close_counts_the_appends_without_an_outcome_unless_they_are_cancelled),
        CALLERS_TEST(child_of_a_fork_learns_that_its_parent_has_kept_the_records),
        CALLERS_TEST(flush_waits_for_earlier_appends_only),
        CALLERS_TEST(closed_flush_neither_ends_nor_delays_the_others),
        CALLERS_TEST(flush_has_only_its_own_time_limit),
        CALLERS_TEST(cancelled_outage_ends_no_session_and_stores_nothing),
        CALLERS_TEST(records_between_cancelled_ones_share_requests),
        CALLERS_TEST(numbered_record_is_never_withdrawn),
        CALLERS_TEST(append_of_an_earlier_tenure_is_refused_under_the_next_lock),
        CALLERS_TEST(drawn_appends_and_cancels_agree_with_the_log),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
