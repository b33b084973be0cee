/* test_replica_leadership.c: when a leader steps down or transfers leadership: stalled disks,
 * requests of operators, clean stops. */
#include "engine/replica/status/disk_stall.h"
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* The leader's disk has a write in flight that does not end. */
static struct world *world_with_a_hanging_write(uint32_t *leader)
{
    struct world *w = world_open(1472, 0);
    *leader = world_wait_leader(w);
    world_run(w, 3000);
    w->disk[*leader].held = true;
    world_send_record(w, *leader, 1, 100);
    return w;
}

/* The other nodes elect a leader, which accepts appends. */
static void check_new_leader(struct world *w, uint32_t old)
{
    uint32_t leader = world_other_leader(w, old);
    uint32_t answers = w->answer_count;
    world_send_record(w, leader, 5000, 100);
    world_run(w, 3000);
    assert_int_equal(w->answer_count, answers + 1);
    assert_int_equal(w->answers[answers].status, WIRE_OK);
}

static void leader_whose_disk_holds_a_write_longer_than_its_limit_steps_down(void **state)
{
    (void)state;
    uint32_t old;
    struct world *w = world_with_a_hanging_write(&old);
    world_run_by(w, 990, WORLD_MS);
    /* Until the limit the entry commits on the other two disks. */
    assert_int_equal(w->answer_count, 1);
    assert_int_equal(w->answers[0].status, WIRE_OK);
    assert_int_equal(world_leader(w), old);
    assert_int_equal(replica_counters(w->replica[old])->disk_stalls, 0);
    world_run_by(w, 20, WORLD_MS);
    assert_int_equal(replica_counters(w->replica[old])->disk_stalls, 1);
    assert_true(world_leader(w) != old);
    check_new_leader(w, old);
    w->disk[old].held = false;
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, 0);
    assert_int_equal(status_of(w, old).durable_index, status_of(w, world_leader(w)).durable_index);
    world_close(w);
}

static void replica_whose_disk_hangs_fails_with_a_timeout(void **state)
{
    (void)state;
    uint32_t old;
    struct world *w = world_with_a_hanging_write(&old);
    world_run_by(w, 9990, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, 0);
    world_run_by(w, 30, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, -ETIMEDOUT);
    assert_true(replica_is_stopped(w->replica[old]));
    assert_int_equal(replica_poll(w->replica[old], w->now_ns), 0);
    check_new_leader(w, old);
    world_close(w);
}

static void replica_resumes_as_follower_when_its_late_write_ends(void **state)
{
    (void)state;
    uint32_t old;
    struct world *w = world_with_a_hanging_write(&old);
    struct replica *replica = w->replica[old];
    world_run_by(w, 9990, WORLD_MS);
    assert_false(replica_awaits_disk(replica));
    world_run_by(w, 30, WORLD_MS);
    check_new_leader(w, old);
    assert_false(replica_try_resume(replica));
    assert_true(replica_awaits_disk(replica));

    world_run_by(w, 11000, WORLD_MS); /* This wait must not count against the next request. */
    uint32_t leader = world_leader(w);
    uint64_t term = status_of(w, leader).term;
    w->disk[old].held = false;
    assert_true(replica_try_resume(replica));
    assert_false(replica_awaits_disk(replica));
    assert_false(replica_is_stopped(replica));
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, 0);
    assert_int_equal(status_of(w, old).term, term);
    assert_int_equal(status_of(w, old).durable_index, status_of(w, leader).last_index);
    assert_int_equal(world_commit_index(w, old), status_of(w, leader).last_index);
    world_close(w);
}

static void replica_stays_failed_when_its_late_write_fails(void **state)
{
    (void)state;
    uint32_t old;
    struct world *w = world_with_a_hanging_write(&old);
    world_run_by(w, 10020, WORLD_MS);
    uint64_t durable_index = status_of(w, old).durable_index;
    w->disk[old].held = false;
    w->disk[old].fails = true;
    assert_true(replica_try_resume(w->replica[old]));
    assert_false(replica_awaits_disk(w->replica[old]));
    assert_true(replica_is_stopped(w->replica[old]));
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, -EIO);
    assert_int_equal(status_of(w, old).durable_index, durable_index);
    world_close(w);
}

/* While a machine is paused, the kernel's threads that write to the disk stand still, too. */
static void time_in_which_no_node_ran_does_not_count_as_a_stall(void **state)
{
    (void)state;
    uint32_t old;
    struct world *w = world_with_a_hanging_write(&old);
    world_run_by(w, 600, WORLD_MS);
    for (uint32_t i = 0; i < 3; i++) {
        w->now_ns += 15000 * WORLD_MS;
        world_run_by(w, 100, WORLD_MS);
    }
    assert_int_equal(replica_counters(w->replica[old])->time_lost, 3);
    assert_int_equal(replica_counters(w->replica[old])->disk_stalls, 0);
    assert_int_equal(status_of(w, old).failed, 0);
    world_run_by(w, 200, WORLD_MS); /* The time before the pauses still counts. */
    assert_int_equal(replica_counters(w->replica[old])->disk_stalls, 1);
    world_run_by(w, 8800, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, 0);
    world_run_by(w, 500, WORLD_MS);
    assert_int_equal(status_of(w, old).failed, -ETIMEDOUT);
    world_close(w);
}

/* Requests overlap while the machine loses time. Each lost only the time after its own start. */
static void stall_excludes_only_the_time_that_a_request_itself_lost(void **state)
{
    (void)state;
    struct stall stall = {0};
    assert_int_equal(stall_age_ns(&stall, 5, UINT64_MAX), 0);
    assert_int_equal(stall_age_ns(&stall, 1000, 400), 600);
    stall_time_lost(&stall, 2000, 900);
    assert_int_equal(stall_age_ns(&stall, 2000, 400), 700);
    stall_time_lost(&stall, 3000, 500); /* After a second request started at 2100. */
    assert_int_equal(stall_age_ns(&stall, 3100, 400), 1300);
    assert_int_equal(stall_age_ns(&stall, 3200, 2100), 200); /* It lost at most 900. */
    assert_int_equal(stall_age_ns(&stall, 3300, 3000), 300);
    /* The lost time of finished requests is forgotten. */
    assert_int_equal(stall_age_ns(&stall, 3300, 2100), 1200);
}

static void follower_whose_disk_hangs_fails_with_a_timeout(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t leader = world_wait_leader(w);
    uint32_t sick = (leader + 1) % WORLD_NODES;
    world_run(w, 3000);
    w->disk[sick].held = true;
    world_send_record(w, leader, 1, 100);
    world_run_by(w, 10020, WORLD_MS);
    assert_int_equal(status_of(w, sick).failed, -ETIMEDOUT);
    assert_int_equal(world_leader(w), leader);
    assert_int_equal(w->answers[0].status, WIRE_OK);
    world_close(w);
}

static void leader_with_half_its_ring_not_durable_steps_down(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 3000);
    uint64_t held_since_ns = w->now_ns;
    w->disk[old].held = true;
    uint32_t sent = 0;
    while (world_leader(w) == old && sent < 60) {
        world_send_record(w, old, sent++, 60000);
        world_run(w, 20);
    }
    /* With the entry that exceeds the half, long before the limit for one write. */
    uint32_t entry_bytes = entry_pages(record_body_bytes(60000)) * PAGE_BYTES;
    assert_int_equal(sent, LOG_MEMORY_MIN / 2 / entry_bytes + 1);
    assert_true(w->now_ns - held_since_ns < w->config[old].disk_stall_ns);
    assert_int_equal(replica_counters(w->replica[old])->disk_stalls, 1);
    check_new_leader(w, old);
    w->disk[old].held = false;
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(world_commit_index(w, old), world_commit_index(w, world_leader(w)));
    world_close(w);
}

/* The number of replies with this status. */
static uint32_t answered(const struct world *w, uint8_t status)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->answer_count; i++) {
        count += w->answers[i].status == status;
    }
    return count;
}

/* J1: the old leader answers every request that it accepted, and refuses the others. */
static void transfer_under_load_leaves_no_request_without_an_answer(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    uint8_t to = (uint8_t)((old + 1) % WORLD_NODES + 1);
    uint32_t sent = 0;
    for (uint32_t k = 0; k < 300; k++) {
        world_send_record(w, old, sent++, 5000);
        if (k == 100) {
            assert_int_equal(replica_transfer(w->replica[old], to), RAFT_TRANSFER_OK);
        }
        world_run(w, 1);
    }
    world_run(w, 3000);
    assert_int_equal(world_leader(w), to - 1);
    assert_int_equal(raft_term(replica_raft(w->replica[to - 1])),
                     raft_term(replica_raft(w->replica[old])));
    assert_int_equal(w->answer_count, sent);
    assert_true(answered(w, WIRE_OK) >= 100);
    assert_true(answered(w, WIRE_NOT_LEADER) > 0);
    struct replica_status status;
    replica_status(w->replica[to - 1], &status);
    assert_int_equal(status.log_end_offset, answered(w, WIRE_OK));
    assert_int_equal(raft_counters(replica_raft(w->replica[to - 1]))->pre_votes_started, 0);
    world_close(w);
}

static void refused_transfer_names_the_reason(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t leader = world_wait_leader(w);
    world_run(w, 5000);
    uint32_t other = (leader + 1) % WORLD_NODES;
    assert_int_equal(world_ask_transfer(w, other, RAFT_NO_NODE), RAFT_TRANSFER_NOT_LEADER);
    assert_int_equal(w->transfer_reply.leader, leader + 1); /* A follower names the leader. */
    assert_int_equal(world_ask_transfer(w, leader, (uint8_t)(leader + 1)),
                     RAFT_TRANSFER_NOT_A_VOTER);
    assert_int_equal(world_ask_transfer(w, leader, 9), RAFT_TRANSFER_NOT_A_VOTER);
    assert_int_equal(w->transfer_reply.to, RAFT_NO_NODE);
    assert_int_equal(world_leader(w), leader);
    world_close(w);
}

static bool
lose_orders(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_TIMEOUT_NOW;
}

/* J1, J3: a repeated request finds the same transfer, and its reply names the target. Afterwards
 * the old leader answers like any follower. */
static void transfer_requested_by_a_client_makes_the_named_node_leader(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    uint8_t to = (uint8_t)((old + 2) % WORLD_NODES + 1);
    w->net.lose = lose_orders;
    world_send_record(w, old, 0, 100);
    world_begin_transfer(w, old, to);
    assert_int_equal(w->transfer_reply.leader, old + 1);
    assert_int_equal(world_ask_transfer(w, old, to), RAFT_TRANSFER_IN_PROGRESS);
    assert_int_equal(w->transfer_reply.to, to);
    w->net.lose = nullptr;
    world_run(w, 3000);
    assert_int_equal(world_leader(w), to - 1);
    assert_int_equal(world_ask_transfer(w, old, to), RAFT_TRANSFER_NOT_LEADER);
    assert_int_equal(w->transfer_reply.leader, to);
    assert_int_equal(world_ask_transfer(w, to - 1u, to), RAFT_TRANSFER_NOT_A_VOTER);
    assert_int_equal(answered(w, WIRE_OK), 1);
    world_close(w);
}

/* J1: the target never gets the order. After an election timeout the old leader accepts appends
 * again. */
static void transfer_that_the_target_does_not_follow_is_aborted(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    uint64_t term = raft_term(replica_raft(w->replica[old]));
    w->net.lose = lose_orders;
    world_begin_transfer(w, old, (uint8_t)((old + 1) % WORLD_NODES + 1));
    assert_int_equal(world_leader(w), WORLD_NODES);
    world_run_by(w, 301, WORLD_MS);
    assert_int_equal(world_leader(w), old);
    assert_int_equal(raft_term(replica_raft(w->replica[old])), term);
    world_send_record(w, old, 1, 100);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(answered(w, WIRE_OK), 1);
    world_close(w);
}

/* J4: the target answers, but cannot write the entry that it lacks. */
static void leader_serves_until_the_target_of_a_transfer_has_caught_up(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    uint8_t to = (uint8_t)((old + 1) % WORLD_NODES + 1);
    w->disk[to - 1].held = true;
    for (uint32_t i = 0; i < 40; i++) {
        world_send_record(w, old, i, 100);
        world_run_by(w, 10, WORLD_MS);
        assert_int_equal(world_ask_transfer(w, old, to), RAFT_TRANSFER_TOO_EARLY);
        assert_int_equal(answered(w, WIRE_OK), i + 1);
    }
    w->disk[to - 1].held = false;
    world_run(w, 3000);
    assert_int_equal(world_leader(w), to - 1);
    world_close(w);
}

static void target_that_is_down_is_refused_also_if_requests_are_far_apart(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t old = world_wait_leader(w);
    uint8_t to = (uint8_t)((old + 1) % WORLD_NODES + 1);
    isolate(w, to - 1u);
    assert_int_equal(world_ask_transfer(w, old, to), RAFT_TRANSFER_TOO_EARLY);
    world_run_by(w, 400, WORLD_MS);
    assert_int_equal(world_ask_transfer(w, old, to), RAFT_TRANSFER_NO_VOTER_HEARD);
    world_close(w);
}

/* J4: a transfer must not begin long after its command has given up. */
static void request_for_a_transfer_expires(void **state)
{
    (void)state;
    struct world *w = world_open(1472, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    uint8_t to = (uint8_t)((old + 1) % WORLD_NODES + 1);
    w->disk[to - 1].held = true;
    world_send_record(w, old, 0, 100);
    world_run(w, 20);
    assert_int_equal(world_ask_transfer(w, old, to), RAFT_TRANSFER_TOO_EARLY);
    world_run_by(w, 301, WORLD_MS);
    w->disk[to - 1].held = false;
    world_run(w, 3000);
    assert_int_equal(world_leader(w), old);
    world_close(w);
}

static bool lose_between_nodes(void *context,
                               struct nic_address from,
                               struct nic_address to,
                               const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[6] < WIRE_REQUEST;
}

/* Stop a node. Returns how many iterations that takes. */
static uint32_t stop(struct world *w, uint32_t node)
{
    replica_stop(w->replica[node]);
    for (uint32_t i = 0; i < 100000; i++) {
        if (replica_is_stopped(w->replica[node])) {
            return i;
        }
        world_run(w, 1);
    }
    fail();
    return 0;
}

static void leader_transfers_leadership_before_it_stops(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    for (uint64_t k = 0; k < 20; k++) {
        world_send_record(w, old, k, 5000);
    }
    world_run(w, 2); /* Some records are in the open entry. */
    uint32_t iterations = stop(w, old);
    assert_true(iterations * WORLD_STEP_NS < w->config[old].election_min_ns);
    assert_int_equal(w->answer_count, 20);
    assert_int_equal(answered(w, WIRE_OK), 20);
    uint8_t leader = raft_leader(replica_raft(w->replica[old]));
    assert_int_not_equal(leader, RAFT_NO_NODE);
    assert_int_equal(world_leader(w), leader - 1);
    world_close(w);
}

static void leader_without_a_successor_stops_after_an_election_timeout(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t old = world_wait_leader(w);
    world_run(w, 5000);
    w->net.lose = lose_between_nodes;
    uint32_t iterations = stop(w, old);
    assert_true(iterations * WORLD_STEP_NS <= w->config[old].election_max_ns + WORLD_STEP_NS);
    world_close(w);
}

static void follower_stops_at_once(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t leader = world_wait_leader(w);
    world_run(w, 5000);
    uint32_t iterations = stop(w, (leader + 1) % WORLD_NODES);
    assert_true(iterations * WORLD_STEP_NS < w->config[leader].heartbeat_ns);
    assert_int_equal(world_leader(w), leader);
    world_close(w);
}

/* Otherwise a disk that is slower than the gaps between entries would never be idle. */
static void follower_that_stops_accepts_no_more_entries(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    uint32_t leader = world_wait_leader(w);
    struct replica *follower = w->replica[(leader + 1) % WORLD_NODES];
    world_run(w, 5000);
    uint64_t index = raft_last(replica_raft(follower)).index;
    replica_stop(follower);
    world_send_record(w, leader, 0, 100);
    world_run(w, 5000);
    assert_int_equal(answered(w, WIRE_OK), 1);
    assert_int_equal(raft_last(replica_raft(follower)).index, index);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(transfer_under_load_leaves_no_request_without_an_answer),
        cmocka_unit_test(refused_transfer_names_the_reason),
        cmocka_unit_test(transfer_requested_by_a_client_makes_the_named_node_leader),
        cmocka_unit_test(transfer_that_the_target_does_not_follow_is_aborted),
        cmocka_unit_test(leader_serves_until_the_target_of_a_transfer_has_caught_up),
        cmocka_unit_test(target_that_is_down_is_refused_also_if_requests_are_far_apart),
        cmocka_unit_test(request_for_a_transfer_expires),
        cmocka_unit_test(leader_transfers_leadership_before_it_stops),
        cmocka_unit_test(leader_without_a_successor_stops_after_an_election_timeout),
        cmocka_unit_test(follower_stops_at_once),
        cmocka_unit_test(leader_whose_disk_holds_a_write_longer_than_its_limit_steps_down),
        cmocka_unit_test(replica_whose_disk_hangs_fails_with_a_timeout),
        cmocka_unit_test(replica_resumes_as_follower_when_its_late_write_ends),
        cmocka_unit_test(replica_stays_failed_when_its_late_write_fails),
        cmocka_unit_test(time_in_which_no_node_ran_does_not_count_as_a_stall),
        cmocka_unit_test(stall_excludes_only_the_time_that_a_request_itself_lost),
        cmocka_unit_test(follower_whose_disk_hangs_fails_with_a_timeout),
        cmocka_unit_test(leader_with_half_its_ring_not_durable_steps_down),
        cmocka_unit_test(follower_that_stops_accepts_no_more_entries),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
