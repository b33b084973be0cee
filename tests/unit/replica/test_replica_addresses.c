/* test_replica_addresses.c: which address of a member counts if file, log and reports differ. The
 * tests stand in for the thread that looks up host names. */
#include "engine/replica/members/peer_address.h"
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

#include <string.h>

constexpr uint32_t STEP_NS = WORLD_MS / 10;
constexpr uint32_t STEPS = 10000; /* A leader compares the addresses several times in these. */

constexpr int LEADER = 1; /* The node that leads after the restart. */
constexpr int NAMED = 2;  /* Another member with a host name. */
constexpr int MOVING = 3;

#define LEADER_NAME    "db1.test:7000"
#define NAMED_NAME     "db2.test:7000"
#define MOVING_ADDRESS "10.0.9.9:7000"

static const struct nic_address elsewhere = {IP_V4(0x0a000909u), 7000}; /* MOVING_ADDRESS */

static struct nic_address listed_address(const struct world *w, uint8_t node)
{
    return w->net.ports[node - 1].nic.self;
}

static struct replica *leader_of(const struct world *w)
{
    return w->replica[LEADER - 1];
}

static void move(struct world *w, uint8_t node, const char *text, struct nic_address address)
{
    assert_int_equal(world_ask_move(w, world_wait_leader(w), node, text, address), RAFT_CHANGE_OK);
    world_run_by(w, STEPS, STEP_NS);
}

/* The files have numbers only. The log has host names for LEADER and NAMED, and for MOVING an
 * address at which that node does not run yet. All nodes restart, and no lookup has ended. */
static int restart_with_host_names(void **state)
{
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    (void)world_wait_leader(w);
    world_run_by(w, STEPS, STEP_NS);
    move(w, LEADER, LEADER_NAME, listed_address(w, LEADER));
    move(w, NAMED, NAMED_NAME, listed_address(w, NAMED));
    move(w, MOVING, MOVING_ADDRESS, elsewhere);
    world_restart(w, 0);
    uint32_t first = world_wait_leader(w);
    if (first != LEADER - 1) {
        world_begin_transfer(w, first, LEADER);
        assert_int_equal(world_other_leader(w, first), LEADER - 1);
    }
    *state = w;
    return 0;
}

static int close_world(void **state)
{
    world_close(*state);
    return 0;
}

/* Run, and check the addresses in the leader's log. "" is the address of the file. */
static void check_log(struct world *w, const char *leader, const char *named, const char *moving)
{
    world_run_by(w, STEPS, STEP_NS);
    assert_int_equal(world_leader(w), LEADER - 1);
    assert_string_equal(replica_member_address(leader_of(w), LEADER), leader);
    assert_string_equal(replica_member_address(leader_of(w), NAMED), named);
    assert_string_equal(replica_member_address(leader_of(w), MOVING), moving);
}

static void names_stay_before_their_lookup_and_if_they_resolve_to_the_file(void **state)
{
    struct world *w = *state;
    check_log(w, LEADER_NAME, NAMED_NAME, MOVING_ADDRESS);
    replica_resolve_member(leader_of(w), LEADER, listed_address(w, LEADER));
    replica_resolve_member(leader_of(w), NAMED, listed_address(w, NAMED));
    check_log(w, LEADER_NAME, NAMED_NAME, MOVING_ADDRESS);
}

/* The leader's own address shows that its file is the newer one, for all members. */
static void file_wins_if_the_name_of_the_leader_resolves_to_another_address(void **state)
{
    struct world *w = *state;
    replica_resolve_member(leader_of(w), LEADER, (struct nic_address){IP_V4(0x0a000901u), 7000});
    check_log(w, "", NAMED_NAME, "");
    replica_resolve_member(leader_of(w), NAMED, (struct nic_address){IP_V4(0x0a000902u), 7000});
    check_log(w, "", "", "");
}

static void file_that_is_newer_replaces_a_name_that_is_not_found(void **state)
{
    struct world *w = *state;
    replica_resolve_member(leader_of(w), LEADER, (struct nic_address){IP_V4(0x0a000901u), 7000});
    replica_member_not_found(leader_of(w), NAMED);
    check_log(w, "", "", "");
}

static void failed_lookups_do_not_let_an_outdated_file_undo_moves(void **state)
{
    struct world *w = *state;
    replica_member_not_found(leader_of(w), LEADER);
    replica_member_not_found(leader_of(w), NAMED);
    check_log(w, LEADER_NAME, NAMED_NAME, MOVING_ADDRESS);
}

static void loopback_address_of_the_own_name_changes_nothing(void **state)
{
    struct world *w = *state;
    replica_resolve_member(leader_of(w), LEADER, (struct nic_address){IP_V4(0x7f000101u), 7000});
    check_log(w, LEADER_NAME, NAMED_NAME, MOVING_ADDRESS);
}

/* Node 3 moves while it is cut off, so its reports name its old address, as the files do. Only the
 * superblock of node 1 has the new one, and only node 3 can repair the first entry of node 1. */
static void repair_reaches_a_peer_that_has_missed_its_own_move(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t disk[WORLD_DISK_BYTES];
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    struct nic_address *moving = &w->net.ports[MOVING - 1].nic.self;
    const struct nic_address old = *moving;
    (void)fill(w, 3);
    isolate(w, MOVING - 1);
    world_run_by(w, STEPS, STEP_NS);
    move(w, MOVING, MOVING_ADDRESS, elsewhere);

    isolate(w, 1);
    world_copy_disk(w, 0, DISK_READ, disk);
    disk[geometry_of(WORLD_DISK_BYTES).ring_offset + NODE_HEADER_BYTES] ^= 1;
    world_copy_disk(w, 0, DISK_WRITE, disk);
    world_restart_one(w, 0);
    *moving = elsewhere;
    world_restart_one(w, MOVING - 1);
    struct replica_repair repair;
    replica_repair_progress(w->replica[0], &repair);
    assert_true(repair.active);
    assert_true(nic_address_equal(replica_peer_address(w->replica[0], MOVING), old));

    world_run_by(w, STEPS, STEP_NS);
    replica_repair_progress(w->replica[0], &repair);
    assert_false(repair.active);
    assert_int_equal(repair.entries, 1);
    world_close(w);
}

static void send_pre_vote(struct world *w, uint32_t from, uint32_t to, uint64_t store)
{
    struct wire_frame frame = {.header = {.kind = WIRE_PRE_VOTE, .cluster = WORLD_CLUSTER}};
    frame.message = (struct raft_message){.kind = RAFT_PRE_VOTE,
                                          .from = (uint8_t)(from + 1),
                                          .to = (uint8_t)(to + 1),
                                          .from_store = store,
                                          .from_incarnation = 1,
                                          .term = 1,
                                          .token = 1};
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {
        .to = w->net.ports[to].nic.self, .head = head, .head_bytes = wire_encode(&frame, head)};
    assert_int_equal(nic_tx_burst(&w->net.ports[from].nic, &send, 1), 1);
}

/* Afterwards the leader trusts its file, which has the former address of MOVING. Returns that. */
static struct nic_address move_behind_the_file(struct world *w)
{
    const struct nic_address old = listed_address(w, MOVING);
    w->net.ports[MOVING - 1].nic.self = elsewhere;
    world_restart_one(w, MOVING - 1);
    world_run_by(w, STEPS, STEP_NS);
    replica_resolve_member(leader_of(w), LEADER, (struct nic_address){IP_V4(0x0a000901u), 7000});
    check_log(w, "", NAMED_NAME, MOVING_ADDRESS);
    return old;
}

/* LEADER gets a frame that MOVING has sent before its move. MOVING is cut off afterwards. */
static void deliver_late_frame(struct world *w, struct nic_address old)
{
    w->net.lose = nullptr;
    w->net.ports[MOVING - 1].nic.self = old;
    send_pre_vote(w, MOVING - 1, LEADER - 1, WORLD_FIRST_STORE + MOVING - 1);
    w->net.ports[MOVING - 1].nic.self = elsewhere;
    isolate(w, MOVING - 1);
}

/* The member is silent for a moment, or for long, when the frame arrives. */
static void late_frame_does_not_let_the_file_undo_a_move(void **state)
{
    struct world *w = *state;
    const struct nic_address old = move_behind_the_file(w);
    const uint32_t election_steps = (uint32_t)(w->config[0].election_min_ns / STEP_NS);
    for (uint32_t quarters = 2; quarters < 10; quarters++) {
        isolate(w, MOVING - 1);
        world_run_by(w, quarters * election_steps / 4, STEP_NS);
        deliver_late_frame(w, old);
        world_run_by(w, 2 * election_steps, STEP_NS);
        assert_true(nic_address_equal(replica_peer_address(leader_of(w), MOVING), old));
        isolate(w, WORLD_NODES);
        check_log(w, "", NAMED_NAME, MOVING_ADDRESS);
        assert_true(nic_address_equal(replica_peer_address(leader_of(w), MOVING), elsewhere));
    }
}

/* A new leader counts no member as silent for an election timeout. */
static void late_frames_do_not_let_a_new_leader_undo_a_move(void **state)
{
    struct world *w = *state;
    const struct nic_address old = move_behind_the_file(w);
    const uint32_t election_steps = (uint32_t)(w->config[0].election_min_ns / STEP_NS);
    isolate(w, MOVING - 1);
    for (uint32_t round = 0; round < 4; round++) {
        const uint32_t from = round % 2 == 0 ? LEADER : NAMED, to = LEADER + NAMED - from;
        world_begin_transfer(w, from - 1, (uint8_t)to);
        assert_int_equal(world_other_leader(w, from - 1), to - 1);
        for (uint32_t quarter = 0; quarter < 8; quarter++) {
            deliver_late_frame(w, old);
            world_run_by(w, election_steps / 4, STEP_NS);
        }
    }
    assert_true(nic_address_equal(replica_peer_address(leader_of(w), MOVING), old));
    check_log(w, "", NAMED_NAME, MOVING_ADDRESS);
}

/* A leader does not count its own pause as the silence of a member. */
static void late_frames_do_not_let_a_paused_leader_undo_a_move(void **state)
{
    struct world *w = *state;
    const struct nic_address old = move_behind_the_file(w);
    const uint64_t election_ns = w->config[0].election_min_ns;
    isolate(w, MOVING - 1);
    world_run_by(w, (uint32_t)(election_ns / 3 / STEP_NS), STEP_NS);
    deliver_late_frame(w, old);
    world_run_by(w, 1, STEP_NS);
    deliver_late_frame(w, old);
    world_run_by(w, 1, election_ns);
    assert_true(nic_address_equal(replica_peer_address(leader_of(w), MOVING), old));
    check_log(w, "", NAMED_NAME, MOVING_ADDRESS);
}

/* Whether the leader reports another store for a member after a PRE_VOTE of its old machine. */
static bool is_stranger_after_old_machine(struct world *w, uint32_t leader, uint32_t member)
{
    const uint64_t before = raft_counters(replica_raft(w->replica[leader]))->wrong_store;
    w->net.lose = nullptr;
    send_pre_vote(w, member, leader, 99);
    isolate(w, member);
    world_run(w, 10);
    assert_int_equal(raft_counters(replica_raft(w->replica[leader]))->wrong_store, before + 1);
    return world_ask_status(w, leader).strangers != 0;
}

/* Or `thole check` would advise to replace a member that works. */
static void old_machine_makes_no_stranger_of_a_member_that_is_heard(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_USUAL, 0);
    (void)fill(w, 1);
    const uint32_t leader = world_wait_leader(w);
    const uint32_t member = (leader + 1) % WORLD_NODES;
    assert_false(is_stranger_after_old_machine(w, leader, member));
    world_run_by(w, STEPS, STEP_NS);
    assert_true(is_stranger_after_old_machine(w, leader, member));
    world_close(w);
}

/* Node 3 replaces node 2, which is cut off. The damage of node 1 hides that change, and the stale
 * report of node 2 arrives first. Only the superblock of node 1 still names node 3. */
static void repair_reaches_a_member_that_a_stale_report_lacks(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t disk[WORLD_DISK_BYTES];
    const raft_set files[WORLD_NODES] = {0x2, 0x6, 0xa};
    struct world *w = world_open_members(files);
    isolate(w, 0);
    (void)world_wait_leader(w);
    isolate(w, WORLD_NODES);
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    isolate(w, 1);
    const uint64_t position = status_of(w, 0).log_durable_position;
    world_change(w, (struct raft_change){RAFT_ADD, .node = 3, .store = WORLD_FIRST_STORE + 2});
    world_change(w, (struct raft_change){RAFT_PROMOTE, .node = 3});

    isolate(w, 2);
    world_copy_disk(w, 0, DISK_READ, disk);
    disk[geometry_of(WORLD_DISK_BYTES).ring_offset + position + NODE_HEADER_BYTES] ^= 1;
    world_copy_disk(w, 0, DISK_WRITE, disk);
    world_restart_one(w, 0);
    world_run_by(w, STEPS, STEP_NS);
    struct replica_repair repair;
    replica_repair_progress(w->replica[0], &repair);
    assert_true(repair.active);

    isolate(w, WORLD_NODES);
    world_run_by(w, 2 * STEPS, STEP_NS);
    replica_repair_progress(w->replica[0], &repair);
    assert_false(repair.active);
    assert_int_equal(repair.entries, 1);
    world_close(w);
}

/* Node 2 misses that node 3 is replaced, and learns it from a report. Both machines then run. */
static void replacement_gets_the_frames_although_its_old_machine_is_heard(void **state)
{
    (void)state;
    const raft_set files[WORLD_NODES] = {0x2, 0x6, 0xa};
    const uint64_t old_store = WORLD_FIRST_STORE + 2;
    struct world *w = world_open_members(files);
    struct nic_address *moving = &w->net.ports[MOVING - 1].nic.self;
    const struct nic_address old = *moving;
    isolate(w, 0);
    (void)world_wait_leader(w);
    isolate(w, WORLD_NODES);
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    world_change(w, (struct raft_change){RAFT_ADD, .node = MOVING, .store = old_store});
    world_run_by(w, STEPS, STEP_NS);
    isolate(w, 1);
    world_change(w, (struct raft_change){RAFT_REMOVE, .node = MOVING});
    world_restart_wiped(w, MOVING - 1);
    world_change(w, (struct raft_change){RAFT_ADD, .node = MOVING});
    world_run_by(w, STEPS, STEP_NS);
    world_change(w, (struct raft_change){RAFT_PROMOTE, .node = MOVING});
    move(w, MOVING, MOVING_ADDRESS, elsewhere);

    isolate(w, 0);
    *moving = elsewhere;
    world_restart_one(w, MOVING - 1);
    const uint64_t new_store =
        raft_configuration(replica_raft(w->replica[0]))->members[MOVING - 1].store;
    bool is_diverted = false;
    for (uint32_t step = 0; step < STEPS && !is_diverted; step++) {
        *moving = old;
        send_pre_vote(w, MOVING - 1, 1, old_store);
        *moving = elsewhere;
        send_pre_vote(w, MOVING - 1, 1, new_store);
        world_run_by(w, 1, STEP_NS);
        is_diverted = nic_address_equal(replica_peer_address(w->replica[1], MOVING), elsewhere);
    }
    assert_true(is_diverted);

    *moving = old; /* The report may be wrong, so the old machine is answered too. */
    send_pre_vote(w, MOVING - 1, 1, old_store);
    *moving = elsewhere;
    world_run_by(w, 1, STEP_NS);
    assert_true(nic_address_equal(replica_peer_address(w->replica[1], MOVING), old));
    world_close(w);
}

/* Node 3 does not get the entry `lost_index`. While `apart` names it, its repairs are lost too. */
static bool
lose_for_learner(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)from;
    const struct world *w = context;
    struct head_layout head;
    memcpy(&head.header, data, sizeof head.header);
    if (head.header.kind != WIRE_ENTRY || !nic_address_equal(to, w->net.ports[2].nic.self)) {
        return head.header.kind == WIRE_REPAIR_ENTRY && w->apart == 2;
    }
    memcpy(&head, data, sizeof head.header + sizeof head.entry);
    return head.entry.index == w->lost_index;
}

/* Node 3 has the damaged entry, but not the later one that adds it. So its own report lacks it. */
static void repair_reaches_a_learner_that_does_not_know_of_its_addition(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t disk[WORLD_DISK_BYTES];
    const raft_set files[WORLD_NODES] = {0x2, 0x6, 0xa};
    struct world *w = world_open_members(files);
    isolate(w, 0);
    (void)world_wait_leader(w);
    isolate(w, WORLD_NODES);
    world_run_by(w, STEPS, STEP_NS);
    const uint64_t position = status_of(w, 0).log_durable_position;
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    world_change(w, (struct raft_change){RAFT_REMOVE, .node = 2});
    w->lost_index = world_commit_index(w, 0) + 1;
    w->apart = 2;
    w->net.lose = lose_for_learner;
    world_change(w, (struct raft_change){RAFT_ADD, .node = 3, .store = WORLD_FIRST_STORE + 2});
    assert_int_equal(status_of(w, 2).last_index, w->lost_index - 1);

    world_copy_disk(w, 0, DISK_READ, disk);
    disk[geometry_of(WORLD_DISK_BYTES).ring_offset + position + NODE_HEADER_BYTES] ^= 1;
    world_copy_disk(w, 0, DISK_WRITE, disk);
    world_restart_one(w, 0);
    world_run_by(w, STEPS, STEP_NS);
    struct replica_repair repair;
    replica_repair_progress(w->replica[0], &repair);
    assert_true(repair.active);

    w->apart = WORLD_NODES;
    world_run_by(w, 2 * STEPS, STEP_NS);
    replica_repair_progress(w->replica[0], &repair);
    assert_false(repair.active);
    assert_int_equal(repair.entries, 1);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            names_stay_before_their_lookup_and_if_they_resolve_to_the_file, restart_with_host_names,
            close_world),
        cmocka_unit_test_setup_teardown(
            file_wins_if_the_name_of_the_leader_resolves_to_another_address,
            restart_with_host_names, close_world),
        cmocka_unit_test_setup_teardown(file_that_is_newer_replaces_a_name_that_is_not_found,
                                        restart_with_host_names, close_world),
        cmocka_unit_test_setup_teardown(failed_lookups_do_not_let_an_outdated_file_undo_moves,
                                        restart_with_host_names, close_world),
        cmocka_unit_test_setup_teardown(loopback_address_of_the_own_name_changes_nothing,
                                        restart_with_host_names, close_world),
        cmocka_unit_test_setup_teardown(late_frame_does_not_let_the_file_undo_a_move,
                                        restart_with_host_names, close_world),
        cmocka_unit_test_setup_teardown(late_frames_do_not_let_a_new_leader_undo_a_move,
                                        restart_with_host_names, close_world),
        cmocka_unit_test_setup_teardown(late_frames_do_not_let_a_paused_leader_undo_a_move,
                                        restart_with_host_names, close_world),
        cmocka_unit_test(repair_reaches_a_peer_that_has_missed_its_own_move),
        cmocka_unit_test(repair_reaches_a_member_that_a_stale_report_lacks),
        cmocka_unit_test(repair_reaches_a_learner_that_does_not_know_of_its_addition),
        cmocka_unit_test(old_machine_makes_no_stranger_of_a_member_that_is_heard),
        cmocka_unit_test(replacement_gets_the_frames_although_its_old_machine_is_heard),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
