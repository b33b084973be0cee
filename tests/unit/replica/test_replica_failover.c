/* test_replica_failover.c: how long a cluster commits nothing after it loses its leader, in virtual
 * time. */
#include "tests/support/cmocka.h"
#include "tests/unit/replica/crowd.h"

#define ELECTION_MAX_NS UINT64_C(300000000) /* Of crowd.c. */
#define FAILOVERS       20u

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(most_failovers_take_one_election_timeout_and_none_takes_three),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
