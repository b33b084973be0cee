/* test_client_slow_polls.c: the public library in a program that polls, with three replicas.
 *
 * The linker replaces the clock. Between two polls the replicas run until they have answered, and
 * the program's clock advances by the whole gap.
 */
#include "engine/base/clock.h"
#include "engine/client/thole_embed.h"
#include "engine/client/thole_internal.h"
#include "engine/client/writer/writer_internal.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <errno.h>

constexpr uint32_t KIND_OFFSET = 6; /* In the frame header. */
constexpr uint32_t POLLS = 16; /* Enough to find the leader, and to complete a request there. */
constexpr uint32_t SELDOM_MS = 3000;
constexpr uint32_t TAILS = 100;
constexpr uint32_t LEASE_POLLS = 20; /* What thole.h asks of a holder. */

static struct fixture {
    struct world *world;
    struct loop_port *port;
    struct thole *client;
    uint64_t now_ns;
    uint64_t gap_ns;
    uint32_t port_frames;  /* Further frames to the client are lost. */
    uint32_t path_bytes;   /* So are larger ones. */
    uint32_t leader_bytes; /* Larger frames to the leader are lost; 0: none is. */
    bool loses_stats;      /* No further round confirms the number of groups. */
    bool loses_reads;
    const struct nic *apart;      /* A node that only the client reaches; nullptr: none. */
    uint32_t sent[UINT8_MAX + 1]; /* Frames of the client, by kind. */
    uint32_t committed;
} f;

int virtual_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");

int virtual_clock(clockid_t clock, struct timespec *time)
{
    (void)clock;
    time->tv_sec = (time_t)(f.now_ns / NS_PER_SEC);
    time->tv_nsec = (long)(f.now_ns % NS_PER_SEC);
    return 0;
}

static bool lose(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    if (nic_address_equal(from, f.port->nic.self)) {
        f.sent[data[KIND_OFFSET]]++;
        const struct loop_port *leader = &f.world->net.ports[world_leader(f.world)];
        if (f.leader_bytes != 0 && nic_address_equal(to, leader->nic.self)) {
            return leader->frames[leader->head % LOOP_FRAMES_MAX].bytes > f.leader_bytes;
        }
        return (f.loses_stats && data[KIND_OFFSET] == WIRE_STATS) ||
               (f.loses_reads && data[KIND_OFFSET] == WIRE_READ);
    }
    if (f.apart != nullptr && !nic_address_equal(to, f.port->nic.self) &&
        (nic_address_equal(from, f.apart->self) || nic_address_equal(to, f.apart->self))) {
        return true;
    }
    return nic_address_equal(to, f.port->nic.self) &&
           (f.port->head - f.port->tail >= f.port_frames ||
            f.port->frames[f.port->head % LOOP_FRAMES_MAX].bytes > f.path_bytes);
}

static int open_world(void **state)
{
    (void)state;
    f = (struct fixture){
        .now_ns = NS_PER_SEC, .port_frames = LOOP_FRAMES_MAX, .path_bytes = FRAME_BYTES_USUAL};
    f.world = world_open(FRAME_BYTES_USUAL, 0);
    (void)world_wait_leader(f.world);
    f.port = &f.world->net.ports[WORLD_NODES];
    f.world->net.lose = lose;
    return 0;
}

static int close_world(void **state)
{
    (void)state;
    thole_close(f.client);
    world_close(f.world);
    return 0;
}

/* Replace the client. With a `group_count` of 0 it chooses its group by number. */
static void open_client(uint32_t group_count, uint64_t gap_ms)
{
    struct thole_port port = {&f.port->nic, WORLD_CLUSTER, .node_count = WORLD_NODES};
    for (uint8_t i = 0; i < WORLD_NODES; i++) {
        port.nodes[i] = (struct client_node){i + 1, f.world->net.ports[i].nic.self};
    }
    const struct thole_setup setup = {.port = &port, .seed = gap_ms, .by_key.count = group_count};
    struct fault fault;
    thole_close(f.client);
    assert_int_equal(thole_open_with(&(struct thole_settings){0}, &setup, &f.client, &fault), 0);
    f.gap_ns = gap_ms * WORLD_MS;
    f.committed = 0;
}

static void poll_times(uint32_t count)
{
    for (; count > 0; count--) {
        assert_true(thole_poll(f.client, 0) >= 0);
        for (struct thole_completion done; thole_next(f.client, &done, 1) == 1; f.committed++) {
            assert_int_equal(done.outcome, THOLE_COMMITTED);
        }
        for (uint32_t i = 0; i < 100 * WORLD_NODES; i++) {
            f.world->now_ns += WORLD_STEP_NS;
            (void)replica_poll(f.world->replica[i % WORLD_NODES], f.world->now_ns);
        }
        f.now_ns += f.gap_ns;
    }
}

static void append(void)
{
    assert_int_equal(thole_append(f.client, "x", 1, 0), 0);
}

static int next_record(struct thole_reader *reader)
{
    const struct thole_item *item;
    return thole_reader_next(reader, &item, THOLE_NO_POLL);
}

static struct thole_reader *open_tail(void)
{
    const struct thole_range range = {.size = sizeof range, .from = THOLE_START, .follow = true};
    struct thole_reader *reader;
    assert_int_equal(thole_reader_open(f.client, &range, &reader), 0);
    assert_int_equal(next_record(reader), -EINPROGRESS);
    return reader;
}

static struct thole_request *begin(enum thole_verb verb, uint64_t value)
{
    const struct thole_query query = {sizeof query, "name", value, .verb = verb};
    struct thole_request *request;
    assert_int_equal(thole_request_begin(f.client, &query, &request), 0);
    return request;
}

/* ---- A client that chooses its group by key. ---- */

static void client_by_key_works_at_any_gap_between_polls(void **state)
{
    (void)state;
    static const uint64_t gaps_ms[] = {10, 400, 700, 1000, 1500, 2000, 2200, 7000, 3600000};
    for (uint32_t i = 0; i < sizeof gaps_ms / sizeof gaps_ms[0]; i++) {
        open_client(1, gaps_ms[i]);
        struct thole_reader *tail = open_tail();
        struct thole_request *request = begin(THOLE_SET_POSITION, 0);
        for (uint32_t k = 0; k < 2 * POLLS; k++) {
            append();
            poll_times(1);
        }
        assert_in_range(f.committed, POLLS, 2 * POLLS);
        assert_int_equal(next_record(tail), 1);
        assert_int_equal(thole_request_wait(request, nullptr, THOLE_NO_POLL), 0);
    }
}

static void client_by_key_keeps_its_lock_with_twenty_polls_in_a_lease(void **state)
{
    (void)state;
    open_client(1, SELDOM_MS);
    struct thole_request *request = begin(THOLE_LOCK, LEASE_POLLS * f.gap_ns);
    poll_times(4 * LEASE_POLLS);
    assert_int_equal(thole_request_wait(request, nullptr, THOLE_NO_POLL), 0);
    assert_true(thole_lock_left_ms(f.client) > 0);
}

static void wrong_number_of_groups_is_refused_despite_seldom_polls(void **state)
{
    (void)state;
    open_client(2, SELDOM_MS);
    struct thole_reader *tail = open_tail();
    poll_times(POLLS);
    assert_int_equal(next_record(tail), -EACCES);
}

/* The cluster may have grown since the nodes answered. */
static void late_confirmation_covers_no_newer_record(void **state)
{
    (void)state;
    open_client(1, 2200);
    for (uint32_t i = 0; i < 2 * POLLS; i++) {
        append();
        poll_times(1);
    }
    uint32_t unsent = thole_unsent(f.client);
    assert_int_equal(thole_withdraw(f.client, unsent), 0);
    f.loses_stats = true;
    append();
    poll_times(POLLS / 2);
    assert_int_equal(f.committed, 2 * POLLS - unsent);
    assert_int_equal(thole_unsent(f.client), 1);
}

static void late_confirmation_covers_no_newer_reader_or_request(void **state)
{
    (void)state;
    static const enum thole_verb verbs[] = {THOLE_SET_POSITION, THOLE_CONNECT, THOLE_LOCK};
    for (uint32_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        f.loses_stats = false;
        open_client(1, SELDOM_MS + i);
        poll_times(POLLS);
        f.loses_stats = true;
        (void)open_tail();
        (void)begin(verbs[i], 0);
        poll_times(POLLS / 2);
        assert_int_equal(f.sent[WIRE_READ] + f.sent[WIRE_POSITION] + f.sent[WIRE_OPEN], 0);
        assert_int_equal(thole_poll(f.client, 0), 0);
        assert_true(thole_timeout_ns(f.client) > 0);
    }
}

/* ---- Many readers. ---- */

static void assert_idle_tails_get_a_record(uint64_t gap_ms, uint32_t poll_count)
{
    struct thole_reader *tails[TAILS];
    open_client(0, gap_ms);
    for (uint32_t i = 0; i < TAILS; i++) {
        tails[i] = open_tail();
    }
    poll_times(10 * POLLS);
    append();
    poll_times(poll_count);
    assert_int_equal(f.committed, 1);
    for (uint32_t i = 0; i < TAILS; i++) {
        assert_int_equal(next_record(tails[i]), 1);
    }
}

static void many_tails_get_a_record_in_a_slow_loop(void **state)
{
    (void)state;
    assert_idle_tails_get_a_record(50, POLLS);
}

static void slow_loop_receives_all_replies_in_one_poll(void **state)
{
    (void)state;
    open_client(0, 50);
    poll_times(POLLS);
    for (uint32_t i = 0; i < TAILS; i++) {
        (void)open_tail();
    }
    poll_times(1);
    assert_true(f.port->head - f.port->tail > RX_BURST_MAX);
    assert_true(thole_poll(f.client, 0) >= 0);
    assert_int_equal(f.port->head - f.port->tail, 0);
}

static void more_tails_than_the_port_has_frames_get_a_record(void **state)
{
    (void)state;
    f.port_frames = TAILS / 4;
    f.port->nic.rx_buffer_bytes = f.port_frames * FRAME_BYTES_USUAL;
    assert_idle_tails_get_a_record(250, 2 * TAILS); /* Each needs three turns. */
}

/* Otherwise the client's deadline costs the square of the number of readers. */
static void deadline_of_a_reader_ignores_the_other_readers(void **state)
{
    (void)state;
    open_client(0, 1);
    poll_times(POLLS);
    uint64_t deadlines_ns[2];
    for (uint32_t i = 0; i < 2; i++, f.now_ns++) {
        const struct thole_reader *tail = open_tail();
        assert_int_equal(thole_poll(f.client, 0), 0);
        deadlines_ns[i] = fetch_deadline_ns(thole_reader_fetch(tail));
    }
    assert_int_equal(deadlines_ns[1], deadlines_ns[0] + 1);
}

/* The nodes' clocks are a tenth faster. So with the shorter gaps only they see a whole second. */
static void reader_passes_a_narrow_path_although_the_node_forgets_its_stream(void **state)
{
    (void)state;
    static const uint8_t record[RECORD_BYTES_MAX];
    static const uint64_t gaps_ms[] = {SELDOM_MS, 950, 490};
    open_client(0, SELDOM_MS);
    assert_int_equal(thole_append(f.client, record, sizeof record, 0), 0);
    poll_times(POLLS);
    assert_int_equal(f.committed, 1);
    f.path_bytes = ENTRY_FRAME_BYTES_MIN;
    for (uint32_t gap = 0; gap < sizeof gaps_ms / sizeof gaps_ms[0]; gap++) {
        open_client(0, gaps_ms[gap]);
        struct thole_reader *tail = open_tail();
        for (uint32_t i = 0; i < 3 * POLLS; i++) {
            poll_times(1);
            for (uint32_t k = 0; k < gaps_ms[gap] / 2; k++) {
                f.world->now_ns += 22ull * WORLD_MS / 10;
                (void)replica_poll(f.world->replica[k % WORLD_NODES], f.world->now_ns);
            }
        }
        assert_int_equal(next_record(tail), 1);
    }
}

/* After the outage each timeout leads to another node, whose path is not the narrow one. */
static void writer_that_seeks_a_leader_finds_its_narrow_path(void **state)
{
    (void)state;
    static const uint8_t record[2 * RECORD_BYTES_MAX];
    open_client(0, 5);
    assert_int_equal(thole_append(f.client, record, 1, 0), 0);
    poll_times(POLLS);
    f.leader_bytes = 1;
    assert_int_equal(thole_append(f.client, record, sizeof record, 1), 0);
    poll_times(100);
    f.leader_bytes = ENTRY_FRAME_BYTES_MIN;
    poll_times(600);
    assert_int_equal(f.committed, 2);
}

/* ---- Edge-triggered loops. ---- */

/* The client drops these frames. */
static void fill_port(uint32_t count)
{
    const struct nic_send send = {
        .to = f.port->nic.self, .head = (const uint8_t *)"no frame", .head_bytes = 8};
    for (; count > 0; count--) {
        assert_int_equal(nic_tx_burst(&f.world->net.ports[0].nic, &send, 1), 1);
    }
}

static void assert_empty_before_sleep(void)
{
    do {
        assert_true(thole_poll(f.client, 0) >= 0);
    } while (thole_timeout_ns(f.client) == 0);
    assert_int_equal(f.port->head, f.port->tail);
}

static void loop_does_not_sleep_after_a_full_burst(void **state)
{
    (void)state;
    open_client(0, 1);
    assert_empty_before_sleep();
    fill_port(3 * RX_BURST_MAX);
    assert_empty_before_sleep();
    f.port->nic.was_cut_short = true; /* As if the port had dropped a whole burst. */
    assert_int_equal(thole_poll(f.client, 0), 0);
    assert_int_equal(thole_timeout_ms(f.client), 0);
}

static void loop_does_not_sleep_after_a_poll_that_only_sent(void **state)
{
    (void)state;
    open_client(0, 1);
    append();
    while (f.committed == 0) {
        poll_times(1);
    }
    f.now_ns -= f.gap_ns;
    append();
    fill_port(1);
    assert_empty_before_sleep();
}

static void failed_outcome_has_its_cause_after_other_calls(void **state)
{
    (void)state;
    open_client(0, SELDOM_MS);
    for (append(); thole_poll(f.client, 0) == 0;) {
        f.now_ns += f.gap_ns;
    }
    (void)open_tail();
    assert_null(strstr(thole_error_text(f.client), "10.0.0.1"));
    assert_int_equal(thole_next(f.client, &(struct thole_completion){0}, 1), 1);
    assert_non_null(strstr(thole_error_text(f.client), "10.0.0.1"));
}

static void reader_passes_a_narrow_path_despite_seldom_polls(void **state)
{
    (void)state;
    static const uint8_t record[3 * FRAME_BYTES_USUAL];
    open_client(0, SELDOM_MS);
    assert_int_equal(thole_append(f.client, record, sizeof record, 0), 0);
    poll_times(POLLS);
    assert_int_equal(f.committed, 1);
    f.path_bytes = ENTRY_FRAME_BYTES_MIN;
    struct thole_reader *tail = open_tail();
    poll_times(POLLS);
    assert_int_equal(next_record(tail), 1);
}

/* The other readers are at the end of the log, so they get only small frames. */
static void reader_gets_a_small_frame_in_its_next_turn(void **state)
{
    (void)state;
    static const uint8_t record[FRAME_BYTES_USUAL];
    open_client(0, SELDOM_MS);
    assert_int_equal(thole_append(f.client, record, sizeof record, 0), 0);
    poll_times(POLLS);
    f.path_bytes = ENTRY_FRAME_BYTES_MIN;
    f.port->nic.rx_buffer_bytes = 12 * FRAME_BYTES_USUAL; /* For two readers in each poll. */
    for (uint32_t i = 0; i < TAILS; i++) {
        const struct thole_range range = {.size = sizeof range, .from = THOLE_END, .follow = true};
        struct thole_reader *other;
        assert_int_equal(thole_reader_open(f.client, &range, &other), 0);
        assert_int_equal(next_record(other), -EINPROGRESS);
    }
    struct thole_reader *reader = open_tail();
    for (uint32_t polls = 0; next_record(reader) != 1; polls++) {
        assert_true(polls < 8 * TAILS);
        poll_times(1);
    }
}

static bool advises_a_start(const char *text)
{
    return strstr(text, "thole start") != nullptr;
}

static void timeout_advises_a_start_only_when_commits_have_ended(void **state)
{
    (void)state;
    open_client(0, 10);
    append();
    poll_times(POLLS);
    assert_int_equal(f.committed, 1);
    assert_false(advises_a_start(thole_explain_wait(f.client, 2 * NS_PER_SEC)));

    f.port_frames = 0;
    const struct thole_query query = {
        .size = sizeof query, .verb = THOLE_GET_GROUP_COUNT, .timeout_ns = f.gap_ns};
    struct thole_request *request;
    assert_int_equal(thole_request_begin(f.client, &query, &request), 0);
    poll_times(POLLS);
    assert_int_equal(thole_request_wait(request, nullptr, THOLE_NO_POLL), -ETIMEDOUT);
    assert_false(advises_a_start(thole_error_text(f.client)));

    append();
    f.gap_ns = NS_PER_SEC / 2;
    poll_times(POLLS);
    assert_true(advises_a_start(thole_explain_wait(f.client, 20 * NS_PER_SEC)));
}

/* Records with a condition commit one after the other. Half of them take twice the timeout. */
static void renewed_limit_passes_only_when_commits_have_ended(void **state)
{
    (void)state;
    const uint32_t count = 60;
    open_client(0, 1000);
    for (uint32_t offset = 0; offset < 2 * count; offset++) {
        assert_int_equal(thole_append_at(f.client, "x", 1, offset, 0), 0);
    }
    while (f.committed < count) {
        uint32_t before = f.committed;
        poll_times(1);
        if (f.committed > before) {
            thole_renew_timeout(f.client);
        }
    }
    f.port_frames = 0;
    for (uint32_t i = 0; i < count; i++, f.now_ns += f.gap_ns) {
        assert_true(thole_poll(f.client, 0) >= 0);
    }
    struct thole_session session;
    thole_session(f.client, &session);
    assert_int_equal(session.stopped, THOLE_TIMED_OUT);
}

/* A writer without a name opens a new session by itself when it meets another log. */
static void first_number_cannot_be_set_after_a_cancelled_second_opening(void **state)
{
    (void)state;
    open_client(0, 1);
    append();
    poll_times(POLLS);
    writer_begin_open(f.client->writer, 0);
    thole_request_close(begin(THOLE_CONNECT, 0));
    assert_int_equal(thole_set_first(f.client, 1), -EBUSY);
}

/* ---- A trim between two steps of a reader. ---- */

/* Returns the end of the log. */
static uint64_t fill_two_segments(void)
{
    static const uint8_t record[THOLE_RECORD_BYTES_MAX];
    for (uint64_t i = 0; i < 2 * SEGMENT_BYTES_MIN / sizeof record; i++) {
        assert_int_equal(thole_append(f.client, record, sizeof record, 0), 0);
        poll_times(POLLS);
    }
    return f.committed;
}

/* Returns the new start of the log. */
static uint64_t trim_before(uint64_t offset)
{
    struct thole_answer trimmed = {sizeof trimmed};
    struct thole_request *trim = begin(THOLE_FORCE_TRIM, offset);
    poll_times(POLLS);
    assert_int_equal(thole_request_wait(trim, &trimmed, THOLE_NO_POLL), 0);
    return trimmed.value;
}

/* The leader gives the view, and the follower's log begins just after the named record. */
static void reader_skips_nothing_if_its_node_has_trimmed_less_than_the_leader(void **state)
{
    (void)state;
    open_client(0, 1);
    const uint64_t start = trim_before(fill_two_segments());
    const uint32_t follower = (world_leader(f.world) + 1) % WORLD_NODES;
    const uint64_t end = fill_two_segments();
    f.apart = &f.world->net.ports[follower].nic;
    assert_true(trim_before(end) > start);
    const struct thole_range range = {sizeof range, start, .node = follower + 1};
    struct thole_reader *reader;
    assert_int_equal(thole_reader_open(f.client, &range, &reader), 0);
    assert_int_equal(thole_reader_expect(reader, 1), 0);
    const struct thole_item *item;
    int result = -EINPROGRESS;
    for (uint32_t i = 0; i < 4 * POLLS && result == -EINPROGRESS; i++) {
        poll_times(1);
        result = thole_reader_next(reader, &item, THOLE_NO_POLL);
    }
    assert_int_equal(result, 1);
    assert_int_equal(item->offset, start);
}

static void reader_notices_a_trim_between_its_view_and_its_search(void **state)
{
    (void)state;
    open_client(0, 1);
    const uint64_t count = fill_two_segments();
    struct thole_reader *readers[2];
    for (uint32_t i = 0; i < 2; i++) {
        const struct thole_range range = {sizeof range, i == 0 ? 1 : THOLE_START, .since_ns = 1};
        assert_int_equal(thole_reader_open(f.client, &range, &readers[i]), 0);
    }
    do {
        poll_times(1);
    } while (!thole_reader_fetch(readers[0])->view.known);
    f.loses_reads = true;
    const uint64_t start = trim_before(count);
    assert_in_range(start, 2, count - 1);
    f.loses_reads = false;
    f.gap_ns = 100 * WORLD_MS; /* The readers repeat their searches. */
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(next_record(readers[i]), -EINPROGRESS);
    }
    poll_times(2 * POLLS);
    assert_int_equal(next_record(readers[0]), -ERANGE);
    assert_int_equal(next_record(readers[1]), 1);
    for (uint32_t i = 0; i < 2; i++) {
        struct thole_bounds bounds = {sizeof bounds};
        assert_int_equal(thole_reader_bounds(readers[i], &bounds, THOLE_NO_POLL), 0);
        assert_int_equal(bounds.start, start);
        assert_true(bounds.may_lack_records);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(client_by_key_works_at_any_gap_between_polls, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(client_by_key_keeps_its_lock_with_twenty_polls_in_a_lease,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(wrong_number_of_groups_is_refused_despite_seldom_polls,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(late_confirmation_covers_no_newer_record, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(late_confirmation_covers_no_newer_reader_or_request,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(many_tails_get_a_record_in_a_slow_loop, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(slow_loop_receives_all_replies_in_one_poll, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(more_tails_than_the_port_has_frames_get_a_record,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(deadline_of_a_reader_ignores_the_other_readers, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(reader_passes_a_narrow_path_despite_seldom_polls,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(reader_gets_a_small_frame_in_its_next_turn, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(
            reader_passes_a_narrow_path_although_the_node_forgets_its_stream, open_world,
            close_world),
        cmocka_unit_test_setup_teardown(loop_does_not_sleep_after_a_full_burst, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(loop_does_not_sleep_after_a_poll_that_only_sent, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(failed_outcome_has_its_cause_after_other_calls, open_world,
                                        close_world),
        cmocka_unit_test_setup_teardown(writer_that_seeks_a_leader_finds_its_narrow_path,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(timeout_advises_a_start_only_when_commits_have_ended,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(renewed_limit_passes_only_when_commits_have_ended,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(first_number_cannot_be_set_after_a_cancelled_second_opening,
                                        open_world, close_world),
        cmocka_unit_test_setup_teardown(
            reader_skips_nothing_if_its_node_has_trimmed_less_than_the_leader, open_world,
            close_world),
        cmocka_unit_test_setup_teardown(reader_notices_a_trim_between_its_view_and_its_search,
                                        open_world, close_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
