/* test_client_early.c: early acknowledgements between the public library and three replicas, whose
 * disks the test holds. */
#define _DEFAULT_SOURCE /* clockid_t */
#include "engine/base/time/units.h"
#include "engine/client/thole_internal.h"
#include "engine/client/writer/writer_internal.h"
#include "engine/replica/shared/shared.h"
#include "engine/wire/layout.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <errno.h>
#include <string.h>
#include <time.h>

constexpr uint32_t STEP_NS = 50000;
constexpr uint32_t TIMEOUT_MS = 3000;

static struct world *w;
static struct thole *client;
static uint32_t leader;
static uint32_t follower;
static alignas(PAGE_BYTES) uint8_t disk_copies[WORLD_NODES * WORLD_DISK_BYTES];
static const uint8_t payload[2 * RECORD_BYTES_MAX];

static void step_nodes(void)
{
    w->now_ns += STEP_NS;
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        if (!replica_is_stopped(w->replica[i])) {
            (void)replica_poll(w->replica[i], w->now_ns);
        }
    }
}

/* The nodes run whenever the library reads its clock, so its calls can wait. */
int world_clock(clockid_t clock, struct timespec *time) __asm__("__wrap_clock_gettime");
int world_clock(clockid_t clock, struct timespec *time)
{
    (void)clock;
    step_nodes();
    *time = (struct timespec){(time_t)(w->now_ns / NS_PER_SEC), (long)(w->now_ns % NS_PER_SEC)};
    return 0;
}

static void run_ms(uint64_t duration_ms)
{
    for (uint64_t end_ns = w->now_ns + duration_ms * NS_PER_MS; w->now_ns < end_ns;) {
        assert_true(thole_poll(client, 0) >= 0);
    }
}

static struct thole *open_client(enum thole_ack ack)
{
    static uint64_t seed;
    struct thole_port port = {
        .nic = &w->net.ports[WORLD_NODES].nic, .cluster = WORLD_CLUSTER, .node_count = WORLD_NODES};
    for (uint8_t i = 0; i < WORLD_NODES; i++) {
        port.nodes[i] = (struct client_node){(uint8_t)(i + 1), w->net.ports[i].nic.self};
    }
    const struct thole_settings settings = {
        .ack = ack, .memory_bytes = 4u << 20, .timeout_ns = TIMEOUT_MS * NS_PER_MS};
    struct thole *opened = nullptr;
    struct fault fault;
    assert_int_equal(
        thole_open_with(&settings, &(struct thole_setup){&port, ++seed}, &opened, &fault), 0);
    return opened;
}

static int begin(void **state)
{
    (void)state;
    w = world_open(FRAME_BYTES_USUAL, 0);
    leader = world_wait_leader(w);
    follower = (leader + 1) % WORLD_NODES;
    client = open_client(THOLE_ACK_EARLY);
    assert_int_equal(thole_connect(client, -1), 0);
    run_ms(20);
    return 0;
}

static int end(void **state)
{
    (void)state;
    thole_close(client);
    world_close(w);
    return 0;
}

static void hold_disks(bool held)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->disk[i].held = held;
    }
}

static struct thole_completion next_outcome(enum thole_outcome expected)
{
    struct thole_completion done;
    assert_true(thole_poll(client, 100) > 0);
    assert_int_equal(thole_next(client, &done, 1), 1);
    assert_int_equal(done.outcome, expected);
    return done;
}

/* The disks stay held. Returns the offset. */
static uint64_t append_early(uint32_t bytes)
{
    hold_disks(true);
    assert_int_equal(thole_append(client, payload, bytes, 0), 0);
    return next_outcome(THOLE_REPLICATED).offset;
}

/* `result` is that of an append, whose outcome must wait for the disks. */
static void expect_durable(int result)
{
    const uint64_t *early_replies = &replica_counters(w->replica[leader])->early_replies;
    const uint64_t before = *early_replies;
    assert_int_equal(result, 0);
    hold_disks(true);
    run_ms(5);
    assert_int_equal(*early_replies, before);
    assert_int_equal(thole_pending(client), 1);
    hold_disks(false);
    (void)next_outcome(THOLE_COMMITTED);
}

static struct thole_early early_counts(void)
{
    struct thole_early early = {.size = sizeof early};
    assert_int_equal(thole_get_early(client, &early), 0);
    return early;
}

/* A read must wait for an early record. The log is not empty, or any read would be linearizable. */
static void expect_read_to_wait(struct thole *reading, bool stale)
{
    const struct thole_range range = {sizeof range, THOLE_START, .stale = stale};
    struct thole_bounds bounds = {.size = sizeof bounds};
    struct thole_reader *reader;
    expect_durable(thole_append_at(client, payload, 1, 0, 0));
    (void)append_early(1);
    assert_int_equal(thole_reader_open(reading, &range, &reader), 0);
    assert_int_equal(thole_reader_bounds(reader, &bounds, 10), -EINPROGRESS);
    hold_disks(false);
    assert_int_equal(thole_reader_bounds(reader, &bounds, -1), 0);
    assert_int_equal(bounds.end, 2);
}

static uint8_t kind_of(const uint8_t *frame)
{
    return frame[offsetof(struct header_layout, kind)];
}

/* A follower accepts no entry above `allowed_index` until it has compared its log. */
static bool
is_comparison(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return kind_of(data) == WIRE_REPAIR_REQUEST;
}

/* ---- When the answer is early. ---- */

static void outcome_precedes_the_disks_and_flush_waits_for_them(void **state)
{
    (void)state;
    assert_int_equal(append_early(1), 0);
    const struct thole_data batch[2] = {{payload, 1}, {payload, 2}};
    assert_int_equal(thole_append_batch(client, batch, 2, THOLE_ANY_OFFSET, 0), 0);
    assert_int_equal(next_outcome(THOLE_REPLICATED).offset, 1);
    assert_int_equal(next_outcome(THOLE_REPLICATED).offset, 2);
    assert_int_equal(thole_pending(client), 0);
    assert_int_equal(thole_durable(client), 0);
    assert_int_equal(thole_reopen(client), -EBUSY);
    hold_disks(false);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(thole_durable(client), 3);
    assert_int_equal(early_counts().confirmed, 3);
    assert_int_equal(thole_poll(client, 0), 0);
    assert_int_equal(replica_counters(w->replica[leader])->early_requests, 2);
    assert_int_equal(replica_counters(w->replica[leader])->early_replies, 2);
}

static void conditions_large_records_and_locks_stay_durable(void **state)
{
    (void)state;
    expect_durable(thole_append_at(client, payload, 1, 0, 0));
    expect_durable(thole_append(client, payload, sizeof payload, 0));
    (void)append_early(1);
    hold_disks(false);
    assert_int_equal(thole_lock(client, "job", 0, -1), 0);
    expect_durable(thole_append(client, payload, 1, 0));
}

static void client_that_did_not_ask_stays_durable(void **state)
{
    (void)state;
    (void)append_early(1);
    hold_disks(false);
    thole_close(client);
    client = open_client(THOLE_ACK_DURABLE);
    assert_int_equal(thole_connect(client, -1), 0);
    expect_durable(thole_append(client, payload, 1, 0));
}

static void missing_voter_makes_the_answer_durable(void **state)
{
    (void)state;
    replica_stop(w->replica[follower]);
    run_ms(5);
    expect_durable(thole_append(client, payload, 1, 0));
}

/* A new stream would discard an entry that the follower's core has not accepted. */
static void entry_that_is_only_received_does_not_count(void **state)
{
    (void)state;
    struct stream_in *in = &w->replica[follower]->in;
    in->allowed_index = world_commit_index(w, leader);
    w->net.lose = is_comparison;
    expect_durable(thole_append(client, payload, 1, 0));
    for (uint32_t i = 0; i < WORLD_NODES - 1; i++) {
        assert_int_equal(w->replica[leader]->outs[i].received_index, in->allowed_index + 1);
    }
}

static void stalling_disks_end_the_early_answers_until_they_recover(void **state)
{
    (void)state;
    struct thole *first = client; /* Its timeouts would hold a second record back. */
    struct thole *second = open_client(THOLE_ACK_EARLY);
    assert_int_equal(thole_connect(second, -1), 0);
    (void)append_early(1);
    thole_close(first);
    client = second;
    run_ms(21);
    expect_durable(thole_append(client, payload, 1, 0));
    (void)append_early(1);
}

/* A long wait makes the client try other nodes. */
static void answer_is_early_right_after_the_client_has_doubted_its_leader(void **state)
{
    (void)state;
    (void)append_early(1);
    for (uint32_t i = 0; client_leader(thole_core(client)) == leader + 1; i++) {
        assert_true(i < TIMEOUT_MS * NS_PER_MS / STEP_NS);
        assert_int_equal(thole_poll(client, 0), 0);
    }
    hold_disks(false);
    for (uint32_t i = 0; i < 10; i++) {
        step_nodes();
    }
    assert_int_equal(thole_flush(client), 0);
    (void)append_early(1);
}

/* Loses no frame. */
static bool
check_ack(void *count, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)to;
    const struct replica *r = w->replica[follower];
    if (kind_of(data) == WIRE_ACK && nic_address_equal(from, w->net.ports[follower].nic.self)) {
        *(uint32_t *)count +=
            r->log.last.index > raft_durable_index(r->raft) && r->disk->in_flight == 0;
    }
    return false;
}

static void follower_submits_an_entry_before_it_reports_it(void **state)
{
    (void)state;
    static uint32_t unsubmitted_count;
    w->net.lose = check_ack;
    w->net.context = &unsubmitted_count;
    (void)append_early(1);
    assert_int_equal(unsubmitted_count, 0);
}

/* The follower accepts a waiting entry at the end of an iteration, after the last write of it. */
static void clean_stop_writes_every_accepted_entry(void **state)
{
    (void)state;
    struct replica *r = w->replica[follower];
    r->in.allowed_index = world_commit_index(w, leader);
    w->net.lose = is_comparison;
    expect_durable(thole_append(client, payload, 1, 0));
    r->in.allowed_index = UINT64_MAX;
    for (uint32_t i = 0; i < 1000 && r->log.last.index < world_commit_index(w, leader); i++) {
        step_nodes();
    }
    replica_stop(r);
    run_ms(5);
    assert_true(replica_is_stopped(r));
    assert_int_equal(r->log.last.index, world_commit_index(w, leader));
    assert_int_equal(wal_durable(r->wal).index, r->log.last.index);
}

/* ---- Reads and requests. ---- */

static void linearizable_read_of_another_client_sees_an_early_record(void **state)
{
    (void)state;
    struct thole *other = open_client(THOLE_ACK_DURABLE);
    expect_read_to_wait(other, false);
    thole_close(other);
}

static void client_reads_its_own_early_record(void **state)
{
    (void)state;
    expect_read_to_wait(client, true);
}

static void position_waits_for_the_own_records_within_its_time_limit(void **state)
{
    (void)state;
    const struct thole_query query = {sizeof query, "mine", append_early(1) + 1, 100 * NS_PER_MS,
                                      THOLE_SET_POSITION};
    assert_int_equal(thole_ask(client, &query, nullptr), -ETIMEDOUT);
    hold_disks(false);
    assert_int_equal(thole_ask(client, &query, nullptr), 0);
}

static void absence_after_an_outcome_is_no_round_trip(void **state)
{
    (void)state;
    (void)append_early(1);
    hold_disks(false);
    for (uint32_t i = 0; i < 50 * NS_PER_MS / STEP_NS; i++) {
        step_nodes();
    }
    assert_int_equal(thole_flush(client), 0);
    assert_in_range(thole_writer(client)->control.trip.smoothed_ns, 1, NS_PER_MS / 2);
}

/* ---- Losses. ---- */

static void copy_disks(enum disk_op op, raft_set nodes)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        struct disk_done done;
        if (set_has(nodes, (uint8_t)(i + 1))) {
            while (disk_poll(w->inner[i], &done, 1) > 0) {
                assert_int_equal(op, DISK_WRITE);
            }
            world_copy_disk(w, i, op, disk_copies + i * WORLD_DISK_BYTES);
        }
    }
}

/* Two records are answered early, and these nodes then restart without their writes. */
static void lose_two_records_at(raft_set nodes)
{
    copy_disks(DISK_READ, nodes);
    assert_int_equal(append_early(1), 0);
    assert_int_equal(append_early(1), 1);
    copy_disks(DISK_WRITE, nodes);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        if (set_has(nodes, (uint8_t)(i + 1))) {
            world_restart_one(w, i);
        }
    }
    hold_disks(false);
}

static uint64_t append_from_another_client(void)
{
    struct thole *other = open_client(THOLE_ACK_DURABLE);
    struct thole_completion done;
    assert_int_equal(thole_append(other, payload, 1, 0), 0);
    assert_int_equal(thole_flush(other), 0);
    assert_int_equal(thole_next(other, &done, 1), 1);
    assert_int_equal(done.outcome, THOLE_COMMITTED);
    thole_close(other);
    return done.offset;
}

static void records_outlive_the_leader_without_their_client(void **state)
{
    (void)state;
    lose_two_records_at(set_of((uint8_t)(leader + 1)));
    assert_int_equal(append_from_another_client(), 2);
    assert_int_equal(thole_flush(client), 0);
}

static void client_restores_what_all_nodes_have_lost(void **state)
{
    (void)state;
    lose_two_records_at(UINT64_MAX);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(append_from_another_client(), 2);
}

static void changed_offset_fails_each_flush_until_the_session_is_reopened(void **state)
{
    (void)state;
    lose_two_records_at(UINT64_MAX);
    assert_int_equal(append_from_another_client(), 0);
    assert_int_equal(thole_flush(client), -EIO);
    assert_int_equal(thole_flush(client), -EIO);
    assert_int_equal(thole_append(client, payload, 1, 0), -ESHUTDOWN);
    assert_int_equal(thole_durable(client), 0);
    assert_int_equal(early_counts().failed, 2);
    assert_int_equal(early_counts().failed_sequence, 1);
    assert_int_equal(early_counts().reason, THOLE_MOVED);
    assert_int_equal(thole_unconfirmed_offset(client), 0);
    assert_int_equal(append_from_another_client(), 3);
    assert_int_equal(thole_reopen(client), 0);
    assert_int_equal(thole_flush(client), 0);
}

static void receive_final_reply(uint64_t sequence, uint64_t offset)
{
    const struct wire_frame frame = {.header = {.kind = WIRE_REPLY, .from = (uint8_t)(leader + 1)},
                                     .reply = {.session = writer_session(client->writer),
                                               .first_sequence = sequence,
                                               .first_offset = offset,
                                               .record_count = 1}};
    writer_receive_reply(client->writer, &frame, w->now_ns);
}

/* The final replies to one request may each cover a part of it. */
static void request_that_is_restored_in_parts_fails_from_its_first_moved_record(void **state)
{
    (void)state;
    hold_disks(true);
    assert_int_equal(thole_append(client, payload, 1, 0), 0);
    assert_int_equal(append_early(1), 0);
    assert_int_equal(writer_request_at(client->writer, client->writer->request_head)->count, 2);
    receive_final_reply(1, 0);
    receive_final_reply(2, 5);
    assert_int_equal(thole_flush(client), -EIO);
    assert_int_equal(early_counts().reason, THOLE_MOVED);
    assert_int_equal(early_counts().confirmed, 1);
    assert_int_equal(early_counts().failed, 1);
    assert_int_equal(thole_durable(client), 1);
    assert_int_equal(thole_unconfirmed_offset(client), 1);
}

/* The lost record may be the snapshot that justifies a trim, or the result of what was read. */
static void failed_record_prevents_trims_and_positions_until_the_session_is_reopened(void **state)
{
    (void)state;
    const enum thole_verb verbs[] = {THOLE_SET_POSITION, THOLE_FORGET_POSITION, THOLE_TRIM,
                                     THOLE_FORCE_TRIM, THOLE_TRIM_UP_TO_READERS};
    struct thole_query query = {sizeof query, "mine", 1};
    lose_two_records_at(UINT64_MAX);
    assert_int_equal(append_from_another_client(), 0);
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        query.verb = verbs[i];
        assert_int_equal(thole_ask(client, &query, nullptr), -EIO);
    }
    query.verb = THOLE_GET_POSITION;
    assert_int_equal(thole_ask(client, &query, nullptr), -ENOENT);
    assert_int_equal(thole_reopen(client), 0);
    query.verb = THOLE_SET_POSITION;
    assert_int_equal(thole_ask(client, &query, nullptr), 0);
    assert_int_equal(thole_flush(client), -EIO);
}

static void reopen_does_not_hide_an_unconfirmed_record_from_the_next_flush(void **state)
{
    (void)state;
    (void)append_early(1);
    run_ms(TIMEOUT_MS + 10);
    assert_int_equal(early_counts().reason, THOLE_UNCONFIRMED);
    assert_int_equal(thole_reopen(client), 0);
    assert_int_equal(thole_flush(client), -EIO);
    assert_int_equal(thole_flush(client), 0);
}

static struct thole_loss flush_of(uint64_t caller, int expected)
{
    const struct thole_query query = {sizeof query, .verb = THOLE_FLUSH};
    struct thole_loss loss = {sizeof loss, caller};
    assert_int_equal(thole_ask(client, &query, nullptr), 0);
    assert_int_equal(thole_get_losses(client, &loss, false), expected);
    thole_release_losses(client, caller, loss.mark);
    return loss;
}

static void failed_record_counts_for_all_until_the_reopen_and_then_for_its_caller(void **state)
{
    (void)state;
    struct thole_loss loss = {sizeof loss, 1};
    thole_set_caller(client, 1, 0);
    (void)append_early(1);
    assert_int_equal(thole_get_losses(client, &loss, false), 0);
    assert_int_equal(thole_get_losses(client, &loss, true), -EIO);
    assert_int_equal(loss.kind, THOLE_LOSS_PENDING);
    hold_disks(false);
    (void)flush_of(1, 0);
    thole_set_caller(client, 2, 0);
    assert_int_equal(append_early(1), 1);
    assert_int_equal(flush_of(3, -EIO).reason, THOLE_UNCONFIRMED);
    assert_int_equal(flush_of(3, -EIO).kind, THOLE_LOSS_EARLY);
    assert_int_equal(thole_reopen(client), 0);
    (void)flush_of(3, 0);
    (void)flush_of(1, 0);
    loss = flush_of(2, -EIO);
    assert_int_equal(loss.kind, THOLE_LOSS_EARLY);
    assert_int_equal(loss.detail, 1);
    assert_non_null(strstr(thole_error_text(client), "offset 1 "));
    (void)flush_of(2, 0);
    assert_int_equal(thole_flush(client), 0);
}

/* ---- Records that the client gives up. ---- */

static enum thole_reason stop_reason(void)
{
    struct thole_session session;
    thole_session(client, &session);
    return session.stopped;
}

/* Record 0 is durable, record 1 has an early outcome, and the next one waits for the disks. */
static void append_behind_an_early_record(void)
{
    expect_durable(thole_append_at(client, payload, 1, 0, 0));
    assert_int_equal(append_early(1), 1);
    run_ms(21);
    assert_int_equal(thole_append(client, payload, 1, 0), 0);
    run_ms(5);
    assert_int_equal(thole_unconfirmed_offset(client), THOLE_NO_OFFSET);
}

static void expect_stop(enum thole_reason reason)
{
    struct thole_completion done;
    assert_int_equal(stop_reason(), reason);
    assert_int_equal(thole_flush(client), -EIO);
    assert_non_null(strstr(thole_error_text(client), "offset 1 "));
    assert_int_equal(thole_next(client, &done, 1), 1);
    assert_int_equal(done.reason, reason);
    assert_int_equal(done.detail, reason == THOLE_FENCED ? 0 : 1);
    assert_non_null(strstr(thole_error_text(client), "offset 1 "));
    assert_int_equal(thole_append(client, payload, 1, 0), -ESHUTDOWN);
    assert_non_null(strstr(thole_error_text(client), "offset 1 "));
    assert_int_equal(early_counts().reason, reason);
    assert_int_equal(thole_unconfirmed_offset(client), 1);
}

static void timeout_is_ordinary_only_without_an_unconfirmed_record(void **state)
{
    (void)state;
    append_behind_an_early_record();
    run_ms(TIMEOUT_MS);
    expect_stop(THOLE_UNCONFIRMED);
    assert_int_equal(thole_lock(client, "job", 0, 0), -EIO);
    assert_int_equal(thole_reopen(client), 0);
    assert_int_equal(thole_append(client, payload, 1, 0), 0);
    assert_int_equal(thole_flush(client), 0);
    assert_int_equal(stop_reason(), THOLE_TIMED_OUT);
}

static void no_cause_but_a_fence_hides_an_unconfirmed_record(void **state)
{
    const struct {
        enum writer_state cause;
        enum wire_status status;
        enum thole_reason reason;
    } stops[] = {{WRITER_FULL, WIRE_FULL, THOLE_UNCONFIRMED},
                 {WRITER_EXPIRED, WIRE_NO_SESSION, THOLE_UNCONFIRMED},
                 {WRITER_DENIED, WIRE_OK, THOLE_UNCONFIRMED},
                 {WRITER_FENCED, WIRE_FENCED, THOLE_FENCED}};
    for (size_t i = 0; i < sizeof stops / sizeof stops[0]; i++) {
        (void)end(state);
        (void)begin(state);
        append_behind_an_early_record();
        writer_stop(client->writer, stops[i].cause, stops[i].status, 0);
        expect_stop(stops[i].reason);
    }
}

#define EARLY_TEST(test) ((struct CMUnitTest){#test, test, begin, end, nullptr})

int main(void)
{
    const struct CMUnitTest tests[] = {
        EARLY_TEST(outcome_precedes_the_disks_and_flush_waits_for_them),
        EARLY_TEST(conditions_large_records_and_locks_stay_durable),
        EARLY_TEST(client_that_did_not_ask_stays_durable),
        EARLY_TEST(missing_voter_makes_the_answer_durable),
        EARLY_TEST(entry_that_is_only_received_does_not_count),
        EARLY_TEST(stalling_disks_end_the_early_answers_until_they_recover),
        EARLY_TEST(answer_is_early_right_after_the_client_has_doubted_its_leader),
        EARLY_TEST(follower_submits_an_entry_before_it_reports_it),
        EARLY_TEST(clean_stop_writes_every_accepted_entry),
        EARLY_TEST(linearizable_read_of_another_client_sees_an_early_record),
        EARLY_TEST(client_reads_its_own_early_record),
        EARLY_TEST(position_waits_for_the_own_records_within_its_time_limit),
        EARLY_TEST(absence_after_an_outcome_is_no_round_trip),
        EARLY_TEST(records_outlive_the_leader_without_their_client),
        EARLY_TEST(client_restores_what_all_nodes_have_lost),
        EARLY_TEST(changed_offset_fails_each_flush_until_the_session_is_reopened),
        EARLY_TEST(request_that_is_restored_in_parts_fails_from_its_first_moved_record),
        EARLY_TEST(failed_record_prevents_trims_and_positions_until_the_session_is_reopened),
        EARLY_TEST(reopen_does_not_hide_an_unconfirmed_record_from_the_next_flush),
        EARLY_TEST(failed_record_counts_for_all_until_the_reopen_and_then_for_its_caller),
        EARLY_TEST(timeout_is_ordinary_only_without_an_unconfirmed_record),
        EARLY_TEST(no_cause_but_a_fence_hides_an_unconfirmed_record),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
