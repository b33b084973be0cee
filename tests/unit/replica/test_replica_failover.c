/* test_replica_failover.c: how long a cluster commits nothing after it loses its leader, in virtual
 * time. */
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"
#include "tests/unit/replica/crowd.h"

constexpr uint64_t ELECTION_MAX_NS = UINT64_C(300000000); /* Of crowd.c. */
constexpr uint32_t FAILOVERS = 20;

static void poll_replica(struct replica *replica, uint64_t now_ns)
{
    (void)replica_poll(replica, now_ns);
}

/* Each old leader restarts, so later elections need the votes of restarted nodes. */
static void most_failovers_take_one_election_timeout_and_none_takes_three(void **state)
{
    (void)state;
    struct crowd *crowd = crowd_open(&(struct crowd_config){.node_count = CROWD_NODES_MAX,
                                                            .disk_bytes = 8u << 20,
                                                            .segment_bytes = 1u << 20,
                                                            .burst = 1,
                                                            .poll = poll_replica});
    uint32_t slow_count = 0;
    for (uint32_t i = 0; i < FAILOVERS; i++) {
        uint64_t begin_ns = crowd->now_ns;
        crowd->apart = crowd->leader;
        crowd_elect(crowd);
        crowd_append_bytes(crowd, 100);
        crowd_settle(crowd);
        assert_in_range(crowd->now_ns - begin_ns, ELECTION_MAX_NS / 4, 3 * ELECTION_MAX_NS);
        slow_count += crowd->now_ns - begin_ns > ELECTION_MAX_NS;
        crowd_restart(crowd, crowd->apart);
        crowd->apart = CROWD_NODES_MAX;
        crowd_wait_ns(crowd, ELECTION_MAX_NS);
    }
    assert_in_range(slow_count, 0, FAILOVERS / 4);
    crowd_close(crowd);
}

static void new_leader_answers_the_last_recent_request_of_a_client_once_more(void **state)
{
    (void)state;
    for (uint32_t age_ms = 0; age_ms <= 4000; age_ms += 4000) {
        struct world *w = world_open(FRAME_BYTES_USUAL, 0);
        const uint32_t leader = world_wait_leader(w);
        const uint32_t next = (leader + 1) % WORLD_NODES;
        for (uint32_t i = 0; i < 3; i++) {
            assert_int_equal(world_ask_status(w, next).role, WIRE_FOLLOWER);
        }
        world_run_by(w, age_ms, WORLD_MS);
        world_begin_transfer(w, leader, (uint8_t)(next + 1));
        assert_int_equal(world_other_leader(w, leader), next);
        world_run(w, 100);
        assert_int_equal(w->status_replies, age_ms == 0 ? 4 : 3);
        assert_int_equal(w->status_reply.role, age_ms == 0 ? WIRE_LEADER : WIRE_FOLLOWER);
        world_close(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(most_failovers_take_one_election_timeout_and_none_takes_three),
        cmocka_unit_test(new_leader_answers_the_last_recent_request_of_a_client_once_more),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
