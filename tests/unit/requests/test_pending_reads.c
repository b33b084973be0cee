/* test_pending_reads.c: reads that wait for a confirmation of leadership or for their record (rules
 * G1 to G3). The test answers for the other nodes. */
#include "engine/replica/requests/pending_reads.h"
#include "tests/support/loop_nic.h"

#include <stdlib.h>
#include <string.h>

#include "tests/support/cmocka.h"
#include "tests/unit/raft/core_fixture.h"

constexpr uint32_t CLUSTER = 77;
constexpr uint32_t FRAME = 1472;
constexpr uint32_t INCARNATION = 3;

struct fixture {
    struct mem mem;
    struct loop_net net;
    struct log log;
    struct reader reader;
    struct outbox outbox;
    struct replica_counters counters;
    struct pending_reads pending_reads;
    struct replica_context context;
    struct wire_read_reply reply;
    uint64_t reply_token;
    uint64_t token;
};

static int setup_nodes(void **state, uint8_t node_count)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    uint64_t bytes = log_memory_bytes(LOG_MEMORY_MIN) + reader_memory_bytes();
    assert_int_equal(mem_open(&f->mem, bytes + 16 * PAGE_BYTES), 0);
    loop_net_open(&f->net, 2, FRAME);
    f->outbox.nic = &f->net.ports[0].nic;
    log_init(&f->log, &f->mem, LOG_MEMORY_MIN);
    struct log_start start = {.last = {.term = 2, .index = 3}, .offset = 100};
    log_begin(&f->log, &start, (struct log_disk){.ring_bytes = 16u << 20});
    reader_init(&f->reader, &f->mem, 1);
    core_prepare(node_count);
    core_start();
    f->context = (struct replica_context){
        .log = &f->log,
        .outbox = &f->outbox,
        .counters = &f->counters,
        .header = {.from = 1, .cluster = CLUSTER, .from_store = 11, .from_incarnation = 1},
        .committed_offset = 100,
        .raft = core.raft,
        .applied_index = 4,
    };
    *state = f;
    return 0;
}

static int setup(void **state)
{
    return setup_nodes(state, 3);
}

static int setup_alone(void **state)
{
    return setup_nodes(state, 1);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    (void)core_teardown(state);
    loop_net_close(&f->net);
    mem_close(&f->mem);
    free(f);
    return 0;
}

/* Add one record that is in memory, committed and applied. */
static void commit_record(struct fixture *f)
{
    struct log *log = &f->log;
    struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .cluster = CLUSTER,
        .term = 3,
        .index = log->last.index + 1,
        .previous_term = log->last.term,
        .position = log->end_position,
        .first_offset = log->next_offset,
        .body_bytes = record_body_bytes(8),
        .record_count = 1,
    };
    struct {
        struct record_header record;
        uint8_t payload[8];
    } body = {.record = {.bytes = 8}};
    uint8_t *slot = log_reserve(log, log->end_position, PAGE_BYTES, log->end_position);
    assert_non_null(slot);
    entry_body_write(slot, 0, (const uint8_t *)&body, header.body_bytes);
    entry_seal(slot, &header);
    log_append(log, entry_header_of(slot), true);
    f->context.committed_offset = log->next_offset;
    f->context.commit_position = log->end_position;
}

static void repeat_read(struct fixture *f, struct wire_read read)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_READ, .from_incarnation = INCARNATION, .token = f->token},
        .read = read};
    f->context.now_ns = core.now_ns;
    f->context.leader = raft_leader(core.raft);
    pending_reads_request(&f->pending_reads, &f->reader, &f->context, &frame,
                          f->net.ports[1].nic.self);
}

static void send_read(struct fixture *f, struct wire_read read)
{
    f->token++;
    repeat_read(f, read);
}

/* Returns the number of replies. */
static uint32_t serve(struct fixture *f)
{
    f->context.now_ns = core.now_ns;
    f->context.leader = raft_leader(core.raft);
    uint64_t replies = f->counters.replies;
    (void)pending_reads_serve(&f->pending_reads, &f->reader, &f->context);
    (void)reader_serve(&f->reader, &f->context);
    return (uint32_t)(f->counters.replies - replies);
}

/* Receive one reply. Returns false if there is none. */
static bool receive_reply(struct fixture *f)
{
    (void)outbox_flush(&f->outbox);
    struct nic *nic = &f->net.ports[1].nic;
    const struct wire_self self = {.cluster = CLUSTER, .incarnation = INCARNATION};
    struct wire_counters counters = {0};
    struct wire_frame frame;
    struct nic_frame received;
    if (nic_rx_burst(nic, &received, 1) == 0) {
        return false;
    }
    enum wire_reason reason = wire_decode(&self, received.data, received.bytes, &frame, &counters);
    assert_int_equal(reason, WIRE_DROP_ok);
    assert_int_equal(frame.header.kind, WIRE_READ_REPLY);
    f->reply = frame.read_reply;
    f->reply_token = frame.header.token;
    nic_rx_release(nic, &received, 1);
    return true;
}

static void assert_reply(struct fixture *f, enum wire_status status)
{
    assert_true(receive_reply(f));
    assert_int_equal(f->reply.status, status);
}

static void acknowledge_append(uint8_t peer)
{
    core_drain();
    const struct raft_message *append = core_sent(RAFT_APPEND, peer);
    assert_non_null(append);
    core_answer(append, true, 4);
}

static const struct wire_read linearizable = {.offset = 100, .linearizable = true};
static const struct wire_read following = {.offset = 100, .waits = true};

/* G1 */
static void linearizable_read_is_answered_when_a_quorum_confirmed_the_leader(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    send_read(f, linearizable);
    assert_int_equal(serve(f), 0);
    assert_false(receive_reply(f));
    acknowledge_append(2);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.committed_offset, 100);
    assert_int_equal(f->reply.leader, 1);
    assert_int_equal(serve(f), 0);
    assert_false(receive_reply(f));
    assert_int_equal(f->counters.reads_confirmed, 1);
}

/* G1, step 4 */
static void linearizable_read_waits_until_its_index_is_applied(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    f->context.applied_index = 3;
    send_read(f, linearizable);
    acknowledge_append(2);
    assert_int_equal(serve(f), 0);
    f->context.applied_index = 4;
    commit_record(f);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.committed_offset, 101);
    assert_int_equal(f->reply.record_count, 1);
}

static void only_voter_answers_a_linearizable_read_at_once(void **state)
{
    struct fixture *f = *state;
    core_campaign();
    assert_int_equal(core_propose(nullptr), RAFT_ACCEPTED);
    core_settle();
    send_read(f, linearizable);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
}

/* G3 */
static void follower_names_the_leader_to_a_linearizable_read(void **state)
{
    struct fixture *f = *state;
    struct raft_message append = core_append(2, id(2, 3));
    append.term = 3;
    core_receive(&append);
    send_read(f, linearizable);
    assert_reply(f, WIRE_NOT_LEADER);
    assert_int_equal(f->reply.leader, 2);
    assert_int_equal(f->counters.reads_refused, 1);
}

/* G1: before that the leader does not know what is committed. */
static void new_leader_is_busy_until_an_entry_of_its_term_is_committed(void **state)
{
    struct fixture *f = *state;
    core_lead();
    send_read(f, linearizable);
    assert_reply(f, WIRE_BUSY);
    core_acks(4);
    send_read(f, linearizable);
    assert_false(receive_reply(f));
}

/* G3 */
static void pending_reads_are_refused_when_leadership_is_lost(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    for (uint32_t i = 0; i < 5; i++) {
        send_read(f, linearizable);
    }
    struct raft_message append = core_append(3, id(3, 4));
    append.term = 4;
    core_receive(&append);
    assert_int_equal(serve(f), 5);
    for (uint32_t i = 0; i < 5; i++) {
        assert_reply(f, WIRE_NOT_LEADER);
        assert_int_equal(f->reply.leader, 3);
    }
    assert_int_equal(f->counters.reads_lost, 5);
}

/* G3, J2, O2: the client has to repeat the read. */
static void pending_reads_get_busy_when_their_confirmation_is_lost(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    send_read(f, linearizable);
    core.now_ns++; /* The read is older than the iteration that notices the pause. */
    core_event(RAFT_EVENT_TIME_LOST);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_BUSY);
    send_read(f, linearizable);
    struct raft_event event = {
        .kind = RAFT_EVENT_TRANSFER, .now_ns = core.now_ns, .transfer = {.to = 2}};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_BUSY);
}

static void further_reads_do_not_wait_when_the_table_is_full(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    for (uint32_t i = 0; i < PENDING_READS_MAX; i++) {
        send_read(f, linearizable);
        repeat_read(f, linearizable);
    }
    assert_false(receive_reply(f));
    send_read(f, linearizable);
    assert_reply(f, WIRE_BUSY);
    for (uint32_t i = 0; i < SINGLE_READS_MAX; i++) {
        send_read(f, following);
    }
    assert_false(receive_reply(f));
    send_read(f, following);
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.record_count, 0);
    acknowledge_append(3);
    for (uint32_t i = 0; i < PENDING_READS_MAX; i += READ_FRAMES_PER_POLL) {
        assert_int_equal(serve(f), READ_FRAMES_PER_POLL);
    }
    for (uint32_t i = 0; i < PENDING_READS_MAX; i++) {
        assert_reply(f, WIRE_OK);
    }
}

/* N4, N10 */
static void repeated_frame_is_answered_once(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    send_read(f, linearizable);
    repeat_read(f, linearizable);
    send_read(f, following);
    repeat_read(f, following);
    assert_int_equal(f->pending_reads.count, 1);
    assert_int_equal(f->reader.table.count, 1);
    acknowledge_append(2);
    commit_record(f);
    assert_int_equal(serve(f), 2);
    assert_true(receive_reply(f));
    assert_true(receive_reply(f));
    assert_false(receive_reply(f));
}

static void read_at_the_end_waits_for_its_record(void **state)
{
    struct fixture *f = *state;
    send_read(f, following);
    send_read(f, (struct wire_read){.offset = 101, .waits = true});
    assert_int_equal(serve(f), 0);
    commit_record(f);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.offset, 100);
    assert_int_equal(f->reply.record_count, 1);
    assert_int_equal(f->reply_token, 1);
    commit_record(f);
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.offset, 101);
    send_read(f, following); /* The record is there, so the read does not wait. */
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.record_count, 2);
}

static void read_at_the_end_gets_an_empty_reply_after_its_time_limit(void **state)
{
    struct fixture *f = *state;
    send_read(f, following);
    assert_int_equal(reader_deadline_ns(&f->reader, &f->context), core.now_ns + READ_HOLD_NS);
    core.now_ns += READ_HOLD_NS - 1;
    assert_int_equal(serve(f), 0);
    core.now_ns++;
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
    assert_int_equal(f->reply.record_count, 0);
    assert_int_equal(reader_deadline_ns(&f->reader, &f->context), UINT64_MAX);
    send_read(f, (struct wire_read){.offset = 100}); /* A read without `waits` never waits. */
    assert_reply(f, WIRE_OK);
}

static void no_read_waits_on_a_replica_that_stops(void **state)
{
    struct fixture *f = *state;
    core_lead_and_commit();
    send_read(f, following);
    f->context.stopping = true;
    assert_int_equal(serve(f), 1);
    assert_reply(f, WIRE_OK);
    send_read(f, following);
    assert_reply(f, WIRE_OK);
    send_read(f, linearizable);
    assert_reply(f, WIRE_BUSY);
}

static void read_of_a_log_that_has_not_begun_is_refused(void **state)
{
    struct fixture *f = *state;
    core_prepare_empty(3);
    core_start();
    f->context.raft = core.raft;
    f->context.committed_offset = 0;
    send_read(f, (struct wire_read){.offset = 0});
    assert_reply(f, WIRE_BUSY);
    send_read(f, following);
    assert_reply(f, WIRE_BUSY);
    send_read(f, linearizable);
    assert_reply(f, WIRE_NOT_LEADER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            linearizable_read_is_answered_when_a_quorum_confirmed_the_leader, setup, teardown),
        cmocka_unit_test_setup_teardown(linearizable_read_waits_until_its_index_is_applied, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(only_voter_answers_a_linearizable_read_at_once, setup_alone,
                                        teardown),
        cmocka_unit_test_setup_teardown(follower_names_the_leader_to_a_linearizable_read, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(new_leader_is_busy_until_an_entry_of_its_term_is_committed,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(pending_reads_are_refused_when_leadership_is_lost, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(pending_reads_get_busy_when_their_confirmation_is_lost,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(further_reads_do_not_wait_when_the_table_is_full, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(repeated_frame_is_answered_once, setup, teardown),
        cmocka_unit_test_setup_teardown(read_at_the_end_waits_for_its_record, setup, teardown),
        cmocka_unit_test_setup_teardown(read_at_the_end_gets_an_empty_reply_after_its_time_limit,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(no_read_waits_on_a_replica_that_stops, setup, teardown),
        cmocka_unit_test_setup_teardown(read_of_a_log_that_has_not_begun_is_refused, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
