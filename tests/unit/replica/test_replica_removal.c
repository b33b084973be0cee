/* test_replica_removal.c: what replicas do while the removal of a voter is not certain. */
#include "engine/raft/quorum.h"
#include "tests/support/log_space.h"

static struct world *open_led_by_first(void)
{
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    while (world_wait_leader(w) != 0) {
        transfer_away(w);
    }
    check_in_step(w);
    return w;
}

static bool lose_unless_of_first(void *context,
                                 struct nic_address from,
                                 struct nic_address to,
                                 const uint8_t *data)
{
    const struct world *w = context;
    const struct nic_address first = w->net.ports[0].nic.self;
    (void)data;
    return !nic_address_equal(from, first) && !nic_address_equal(to, first);
}

/* Rule I12. Only node 1 reaches both voters, and node 3 has its address neither in its file nor in
 * its last configuration. */
static void voter_finds_a_leader_whose_removal_is_uncommitted(void **state)
{
    (void)state;
    struct world *w = open_led_by_first();
    isolate(w, 1);
    world_propose_change(w, (struct raft_change){RAFT_REMOVE, .node = 1});
    world_run_by(w, 10, WORLD_MS);
    w->members[2] = set_of(2) | set_of(3);
    w->net.lose = lose_unless_of_first;
    world_restart(w, 0);
    const struct raft_configuration removal = *raft_configuration(replica_raft(w->replica[2]));
    assert_int_equal(removal.voters, w->members[2]);
    assert_true(world_commit_index(w, 0) < removal.index);
    world_run_by(w, 3000, WORLD_MS);
    assert_true(world_commit_index(w, 0) >= removal.index);
    world_close(w);
}

/* Node 3 misses the removal of these nodes, and then hears of it. Returns its list for clients. */
static struct wire_members_reply list_after_removal_of(raft_set nodes)
{
    struct world *w = open_led_by_first();
    isolate(w, 2);
    for (uint8_t node = WORLD_NODES; set_has(nodes, node); node--) {
        world_change(w, (struct raft_change){RAFT_REMOVE, .node = node});
    }
    isolate(w, WORLD_NODES);
    world_run_by(w, 1000, WORLD_MS);
    world_ask(w, 2, &(struct wire_frame){.header = {.kind = WIRE_MEMBERS, .token = 1}});
    world_run(w, 1);
    const struct wire_members_reply list = w->members_reply;
    world_close(w);
    return list;
}

/* Rule I15. An only voter may run on an old disk. Clients that took its configuration for committed
 * would take all members of the cluster for outdated. */
static void node_repeats_a_report_as_committed_only_if_it_has_several_voters(void **state)
{
    (void)state;
    struct wire_members_reply list = list_after_removal_of(set_of(3));
    assert_int_equal(list.voters, set_of(1) | set_of(2));
    assert_true(list.committed);
    list = list_after_removal_of(set_of(2) | set_of(3));
    assert_int_equal(list.voters, set_of(1));
    assert_false(list.committed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(voter_finds_a_leader_whose_removal_is_uncommitted),
        cmocka_unit_test(node_repeats_a_report_as_committed_only_if_it_has_several_voters),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
