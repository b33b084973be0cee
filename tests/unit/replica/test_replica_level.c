/* test_replica_level.c: the first feature level of a cluster, and how it is raised. */
#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/log/session_restate.h"
#include "engine/wire/layout.h"
#include "tests/support/stored_log.h"

#include <string.h>

constexpr raft_set ALL = 1u << 1 | 1u << 2 | 1u << 3;
constexpr uint32_t LEVEL_NEXT = LEVEL_NEWEST + 1;
/* Version 0.1.0 accepted a record while this much was free. */
constexpr uint64_t FIRST_FULL_BYTES = LOG_RESERVE_BYTES + ENTRY_BYTES_MAX;

static void settle(struct world *w)
{
    world_run_by(w, 1000, WORLD_MS);
}

static void check_levels(struct world *w, uint32_t level)
{
    settle(w);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_int_equal(status_of(w, node).level, level);
    }
}

static struct replica_status leader_status(struct world *w)
{
    return status_of(w, world_wait_leader(w));
}

static uint32_t count_sessions(struct world *w, uint32_t node)
{
    struct replica_sessions sessions;
    replica_sessions(w->replica[node], &sessions);
    return sessions.count;
}

static enum wire_position_outcome store_position(struct world *w)
{
    return change_position(w, WIRE_POSITION_SET, (struct reader_position){1, {'a'}});
}

static uint8_t move_first_node(struct world *w)
{
    return world_ask_move(w, world_wait_leader(w), 1, "first:7000", w->net.ports[0].nic.self);
}

/* The reply after the leader has had time to query its peers. */
static struct wire_upgrade_reply upgrade(struct world *w, uint32_t level)
{
    (void)world_ask_upgrade(w, world_wait_leader(w), level);
    world_run_by(w, 100, WORLD_MS);
    return world_ask_upgrade(w, world_wait_leader(w), level);
}

/* ---- The raise to LEVEL_SERVED. ---- */

static void new_cluster_begins_at_the_served_level(void **)
{
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    check_levels(w, LEVEL_SERVED);
    assert_int_equal(raft_configuration(replica_raft(w->replica[0]))->index, 1);
    world_close(w);
}

static void leader_raises_every_stored_level_once_and_keeps_the_log(void **)
{
    for (uint32_t level = LEVEL_FIRST; level < LEVEL_SERVED; level++) {
        struct world *w = world_open_stored(
            (struct stored_log){.level = level, .name_count = 40, .record_count = 10});
        const uint64_t stored_index = status_of(w, 0).last_index;
        check_levels(w, LEVEL_SERVED);
        assert_int_equal(leader_status(w).last_index, stored_index + 2); /* With the no-op. */
        world_restart(w, 0);
        check_levels(w, LEVEL_SERVED);
        assert_int_equal(leader_status(w).last_index, stored_index + 3);
        assert_int_equal(leader_status(w).log_start_offset, 0);
        assert_int_equal(count_sessions(w, 0), 40);
        assert_int_equal(fill(w, 1), 1);
        assert_int_equal(w->answers[0].first_offset, 10);
        assert_int_equal(store_position(w), WIRE_POSITION_DONE);
        world_close(w);
    }
}

static void level_rises_without_a_lost_member_which_can_then_be_removed(void **)
{
    struct world *w = world_open_stored((struct stored_log){.level = LEVEL_FIRST});
    isolate(w, 2);
    settle(w);
    assert_int_equal(fill(w, 1), 1);
    world_change(w, (struct raft_change){RAFT_REMOVE, .node = 3});
    assert_int_equal(world_ask_status(w, 0).voters, 1u << 1 | 1u << 2);
    world_close(w);
}

/* I4 */
static void level_rises_after_a_joint_configuration_has_ended(void **)
{
    struct world *w = world_open_stored((struct stored_log){
        .level = LEVEL_MEMBERS, .voters = 1u << 1 | 1u << 3, .outgoing = 1u << 1 | 1u << 2});
    const struct raft_configuration *first = raft_configuration(replica_raft(w->replica[0]));
    assert_int_not_equal(first->outgoing, 0);
    while (first->outgoing != 0) {
        assert_true(w->now_ns < NS_PER_SEC);
        assert_int_equal(first->level, LEVEL_MEMBERS);
        world_run_by(w, 1, WORLD_MS / 10);
    }
    settle(w);
    assert_int_equal(first->voters, 1u << 1 | 1u << 3);
    assert_int_equal(fill(w, 1), 1);
    world_close(w);
}

static void only_voter_rises_while_other_nodes_wait_to_be_added(void **)
{
    struct world *w = world_open_stored((struct stored_log){
        .level = LEVEL_FIRST, .voters = 1u << 1, .name_count = 300, .record_count = 10});
    settle(w);
    assert_int_equal(fill(w, 1), 1);
    /* The new member replays the evictions of level 1. */
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    assert_int_equal(status_of(w, 1).log_end_offset, 11);
    assert_int_equal(count_sessions(w, 1), SESSIONS_FIRST_MAX);
    world_close(w);
}

static uint64_t lost_index;

static bool lose_entry(void *, struct nic_address, struct nic_address, const uint8_t *data)
{
    struct head_layout head;
    memcpy(&head, data, sizeof head.header);
    if (head.header.kind != WIRE_ENTRY) {
        return false;
    }
    memcpy(&head, data, wire_head_bytes(WIRE_ENTRY));
    return head.entry.index >= lost_index;
}

/* No follower gets the entry that raises the level. */
static struct world *open_with_an_uncommitted_raise(void)
{
    struct world *w =
        world_open_stored((struct stored_log){.level = LEVEL_SERVED - 1, .record_count = 1});
    lost_index = status_of(w, 0).last_index + 2;
    w->net.lose = lose_entry;
    check_levels(w, LEVEL_SERVED - 1);
    assert_int_equal(leader_status(w).last_index, lost_index);
    return w;
}

static void appends_are_busy_until_the_raise_is_committed_and_reads_work(void **)
{
    struct world *w = open_with_an_uncommitted_raise();
    assert_int_equal(fill_until(w, 1, WIRE_BUSY), 0);
    struct wire_frame read = {.header = {.kind = WIRE_READ, .token = 1}};
    ask_leader(w, &read);
    assert_int_equal(w->read_reply.committed_offset, 1);
    assert_int_equal(upgrade(w, LEVEL_SERVED).outcome, WIRE_UPGRADE_IN_PROGRESS);
    w->net.lose = nullptr;
    check_levels(w, LEVEL_SERVED);
    assert_int_equal(fill(w, 1), 1);
    world_close(w);
}

static void next_leader_repeats_a_raise_that_was_not_committed(void **)
{
    struct world *w = open_with_an_uncommitted_raise();
    isolate(w, world_wait_leader(w));
    settle(w);
    world_restart(w, 0);
    isolate(w, WORLD_NODES);
    check_levels(w, LEVEL_SERVED);
    check_in_step(w);
    world_close(w);
}

/* ---- Full logs. ---- */

static struct world *open_full(uint32_t level, uint64_t free_bytes)
{
    return world_open_stored((struct stored_log){
        .level = level, .name_count = SESSIONS_FIRST_MAX, .free_bytes = free_bytes});
}

static void full_log_is_readable_and_rises_after_a_trim(void **)
{
    for (uint32_t level = LEVEL_FIRST; level < LEVEL_SERVED; level++) {
        struct world *w = open_full(level, FIRST_FULL_BYTES - PAGE_BYTES);
        check_levels(w, level);
        const uint64_t end_offset = leader_status(w).log_end_offset;
        check_serves_reads(w, end_offset);
        assert_true(world_ask_status(w, world_wait_leader(w)).full);
        assert_int_equal(fill(w, 1), 0);
        assert_int_equal(upgrade(w, LEVEL_SERVED).outcome, WIRE_UPGRADE_FULL);
        if (level < LEVEL_MEMBERS) {
            assert_int_equal(store_position(w), WIRE_POSITION_FULL);
            assert_int_equal(move_first_node(w), WIRE_CHANGE_FULL);
        }
        assert_int_equal(trim_before(w, 20), WIRE_TRIM_DONE);
        check_levels(w, LEVEL_SERVED);
        assert_in_range(leader_status(w).log_start_offset, 1, 20);
        assert_int_equal(fill(w, 1), 1);
        assert_int_equal(w->answers[0].first_offset, end_offset);
        world_restart(w, 0);
        settle(w);
        assert_int_equal(count_sessions(w, 0), SESSIONS_FIRST_MAX);
        world_close(w);
    }
}

/* The sessions need a reserve only from level 2 on. */
static void nearly_full_log_of_the_first_level_either_rises_or_is_full(void **)
{
    const uint64_t rising_bytes =
        FIRST_FULL_BYTES + sessions_restated_bytes_of(SESSIONS_FIRST_MAX) + PAGE_BYTES;
    const uint64_t free_bytes[] = {FIRST_FULL_BYTES + PAGE_BYTES, rising_bytes - PAGE_BYTES,
                                   rising_bytes, rising_bytes + PAGE_BYTES};
    for (uint32_t i = 0; i < 4; i++) {
        struct world *w = open_full(LEVEL_FIRST, free_bytes[i]);
        check_levels(w, free_bytes[i] < rising_bytes ? LEVEL_FIRST : LEVEL_SERVED);
        assert_int_equal(world_ask_status(w, world_wait_leader(w)).full,
                         free_bytes[i] <= rising_bytes);
        assert_int_equal(fill(w, 1), free_bytes[i] > rising_bytes);
        world_close(w);
    }
}

static void full_log_rises_when_its_retention_has_made_room(void **)
{
    struct world *w = open_full(LEVEL_FIRST, FIRST_FULL_BYTES + PAGE_BYTES);
    const struct geometry geometry = geometry_of(SMALL_DISK_BYTES);
    world_restart(w, geometry_retention_max(&geometry));
    check_levels(w, LEVEL_SERVED);
    assert_int_equal(fill(w, 10), 10);
    world_close(w);
}

static void full_log_is_trimmed_and_rises_after_any_number_of_elections_without_a_member(void **)
{
    struct world *w = open_full(LEVEL_FIRST, FIRST_FULL_BYTES - PAGE_BYTES);
    settle(w);
    use_room_for_elections(w);
    isolate(w, 2);
    settle(w);
    check_serves_reads(w, status_of(w, 0).log_end_offset);
    assert_int_equal(trim_before(w, 20), WIRE_TRIM_DONE);
    settle(w);
    assert_int_equal(fill(w, 1), 1);
    isolate(w, WORLD_NODES);
    check_levels(w, LEVEL_SERVED);
    world_close(w);
}

/* ---- An operator's request. No level beyond LEVEL_SERVED exists, so nodes only claim one. ---- */

static struct world *open_claiming(uint32_t first, uint32_t second, uint32_t third)
{
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    memcpy(w->levels, (uint32_t[]){first, second, third}, sizeof w->levels);
    world_restart(w, 0);
    settle(w);
    return w;
}

static void upgrade_is_refused_naming_members_that_do_not_know_the_level(void **)
{
    struct world *w = open_claiming(LEVEL_NEWEST, LEVEL_NEXT, LEVEL_NEWEST);
    const struct wire_upgrade_reply reply = upgrade(w, LEVEL_NEXT);
    assert_int_equal(reply.outcome, WIRE_UPGRADE_OLDER);
    assert_int_equal(reply.nodes, ALL & ~(1u << 2));
    const uint32_t leader = world_wait_leader(w);
    (void)world_ask_upgrade(w, (leader + 1) % WORLD_NODES, LEVEL_NEXT);
    assert_int_equal(w->upgrade_reply.outcome, WIRE_UPGRADE_NOT_LEADER);
    assert_int_equal(w->upgrade_reply.leader, leader + 1);
    check_levels(w, LEVEL_SERVED);
    world_close(w);
}

static void next_level_waits_for_an_operator_and_for_every_member(void **)
{
    struct world *w = open_claiming(LEVEL_NEXT, LEVEL_NEXT, LEVEL_NEXT);
    struct wire_upgrade_reply reply = upgrade(w, 0); /* Level 0 changes nothing. */
    assert_int_equal(reply.outcome, WIRE_UPGRADE_POSSIBLE);
    assert_int_equal(reply.level, LEVEL_SERVED);
    assert_int_equal(reply.wanted, LEVEL_NEXT);
    isolate_second(w);
    settle(w); /* Its last report is too old. */
    reply = upgrade(w, LEVEL_NEXT);
    assert_int_equal(reply.outcome, WIRE_UPGRADE_ASKING);
    assert_int_equal(reply.nodes, 1u << 2);
    assert_int_equal(upgrade(w, LEVEL_SERVED).outcome, WIRE_UPGRADE_DONE);
    check_levels(w, LEVEL_SERVED);
    world_close(w);
}

static void upgrade_that_would_remove_a_member_is_refused(void **)
{
    struct world *w = open_claiming(0, 0, 0);
    isolate_second(w);
    for (uint32_t level = 0; level <= LEVEL_SERVED; level += LEVEL_SERVED) {
        struct wire_frame frame = {.header = {.kind = WIRE_UPGRADE, .token = 1},
                                   .upgrade = {.level = level, .remove = 2}};
        w->upgrade_reply.outcome = WIRE_UPGRADE_DONE;
        ask_leader(w, &frame);
        assert_int_equal(w->upgrade_reply.outcome, WIRE_UPGRADE_TOO_LATE);
    }
    assert_int_equal(world_ask_status(w, 0).voters, ALL);
    world_close(w);
}

static void node_finds_a_peer_whose_version_is_too_old_until_that_restarts(void **)
{
    struct world *w = open_claiming(0, 0, 0);
    const uint32_t old = world_wait_leader(w);
    w->levels[old] = LEVEL_SERVED - 1;
    world_restart_one(w, old);
    settle(w);
    while (world_wait_leader(w) != old) { /* Followers hear only their leader. */
        transfer_away(w);
    }
    settle(w);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_int_equal(replica_too_old_peers(w->replica[node]), node == old ? 0 : 2u << old);
    }
    w->levels[old] = 0;
    world_restart_one(w, old);
    settle(w);
    assert_int_equal(replica_too_old_peers(w->replica[world_wait_leader(w)]), 0);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_cluster_begins_at_the_served_level),
        cmocka_unit_test(leader_raises_every_stored_level_once_and_keeps_the_log),
        cmocka_unit_test(level_rises_without_a_lost_member_which_can_then_be_removed),
        cmocka_unit_test(level_rises_after_a_joint_configuration_has_ended),
        cmocka_unit_test(only_voter_rises_while_other_nodes_wait_to_be_added),
        cmocka_unit_test(appends_are_busy_until_the_raise_is_committed_and_reads_work),
        cmocka_unit_test(next_leader_repeats_a_raise_that_was_not_committed),
        cmocka_unit_test(full_log_is_readable_and_rises_after_a_trim),
        cmocka_unit_test(nearly_full_log_of_the_first_level_either_rises_or_is_full),
        cmocka_unit_test(full_log_rises_when_its_retention_has_made_room),
        cmocka_unit_test(
            full_log_is_trimmed_and_rises_after_any_number_of_elections_without_a_member),
        cmocka_unit_test(upgrade_is_refused_naming_members_that_do_not_know_the_level),
        cmocka_unit_test(next_level_waits_for_an_operator_and_for_every_member),
        cmocka_unit_test(upgrade_that_would_remove_a_member_is_refused),
        cmocka_unit_test(node_finds_a_peer_whose_version_is_too_old_until_that_restarts),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
