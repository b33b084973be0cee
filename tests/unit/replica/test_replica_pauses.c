/* test_replica_pauses.c: elections of nodes that run only part of the time, because their CPU time
 * is limited or the host pauses their machines.
 */
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <stdlib.h>
#include <string.h>

/* Every node runs for the first `run_ms` of each period. The period of node n + 1 starts `shift_ms`
 * after that of node n. */
struct pauses {
    uint32_t run_ms;
    uint32_t period_ms;
    uint32_t shift_ms;
};

static const struct pauses kinds[] = {{20, 100, 0},  {15, 100, 0},    {5, 100, 0},
                                      {10, 250, 0},  {20, 1000, 0},   {15, 100, 33},
                                      {20, 400, 70}, {100, 1000, 300}};
constexpr uint64_t KIND_COUNT = sizeof kinds / sizeof kinds[0];

/* Drop the frames to and from the isolated node. */
static bool
lose_of_one(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    (void)data;
    if (w->apart == WORLD_NODES) {
        return false;
    }
    struct nic_address apart = w->net.ports[w->apart].nic.self;
    return nic_address_equal(from, apart) || nic_address_equal(to, apart);
}

static void run_a_millisecond(struct world *w, const struct pauses *pauses)
{
    w->now_ns += WORLD_MS;
    for (uint32_t n = 0; n < WORLD_NODES; n++) {
        uint64_t at_ms = w->now_ns / WORLD_MS + (uint64_t)(WORLD_NODES - n) * pauses->shift_ms;
        if (at_ms % pauses->period_ms < pauses->run_ms) {
            (void)replica_poll(w->replica[n], w->now_ns);
        }
    }
}

static bool leads(struct world *w, uint32_t node)
{
    return raft_is_leader(replica_raft(w->replica[node]));
}

/* Ten of the longest election timeouts, counted in the time in which the nodes run. */
static uint64_t bound_ms(const struct world *w, const struct pauses *pauses)
{
    uint64_t election_ms = w->config[0].election_max_ns / WORLD_MS;
    return 10 * election_ms * pauses->period_ms / pauses->run_ms;
}

static struct world *world_with_a_leader(uint32_t *leader)
{
    struct world *w = world_open(8192, 0);
    w->apart = WORLD_NODES;
    w->net.lose = lose_of_one;
    w->net.context = w;
    *leader = world_wait_leader(w);
    world_run_by(w, 200, WORLD_MS);
    return w;
}

/* B5, O2 */
static void isolated_leader_is_replaced_even_if_the_nodes_run_rarely(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < KIND_COUNT; i++) {
        uint32_t old;
        struct world *w = world_with_a_leader(&old);
        uint64_t left_ms = bound_ms(w, &kinds[i]);
        uint32_t next = (old + 1) % WORLD_NODES;
        uint32_t other = (old + 2) % WORLD_NODES;
        w->apart = old;
        while (left_ms > 0 && (leads(w, old) || (!leads(w, next) && !leads(w, other)))) {
            run_a_millisecond(w, &kinds[i]);
            left_ms--;
        }
        assert_true(left_ms > 0);
        world_close(w);
    }
}

/* O2 */
static void leader_stays_while_all_nodes_pause(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < KIND_COUNT; i++) {
        uint32_t leader;
        struct world *w = world_with_a_leader(&leader);
        uint64_t term = raft_term(replica_raft(w->replica[leader]));
        for (uint32_t ms = 0; ms < 40 * kinds[i].period_ms; ms++) {
            run_a_millisecond(w, &kinds[i]);
        }
        assert_true(leads(w, leader));
        assert_int_equal(raft_term(replica_raft(w->replica[leader])), term);
        world_close(w);
    }
}

static void every_node_tells_the_idle_policy_that_commits_are_slow(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    const uint32_t leader = world_wait_leader(w);
    const uint32_t stall_ms = 20;
    world_run(w, 1000);
    for (uint32_t sequence = 1; sequence <= 4; sequence++) {
        world_send_record(w, leader, sequence, 8);
        for (uint32_t ms = 0; ms < 2 * stall_ms; ms++) {
            for (uint32_t node = 0; node < WORLD_NODES; node++) {
                w->disk[node].held = ms < stall_ms;
            }
            world_run_by(w, 1, WORLD_MS);
        }
    }
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_in_range(replica_commit_ns(w->replica[node]), stall_ms / 2 * WORLD_MS,
                        2 * stall_ms * WORLD_MS);
    }
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(isolated_leader_is_replaced_even_if_the_nodes_run_rarely),
        cmocka_unit_test(leader_stays_while_all_nodes_pause),
        cmocka_unit_test(every_node_tells_the_idle_policy_that_commits_are_slow),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
