/* test_replica_old_disk.c: node 1 starts on an older copy of its disk.
 *
 * In most cases the copy is from the time when node 1 was the only voter, and node 2 its learner.
 * Node 1 must not replicate to a node 2 that has followed later leaders. */
#include "engine/raft/quorum.h"
#include "engine/replica/members/members.h"
#include "engine/wire/layout.h"
#include "storage/layout/superblock.h"
#include "tests/support/log_space.h"

#include <string.h>

constexpr uint32_t PATIENCE_MS = IDENTITY_PATIENCE_NS / WORLD_MS;

static alignas(PAGE_BYTES) uint8_t old_disk[WORLD_DISK_BYTES];

/* Frames between the nodes since node 1 has its old disk. */
static struct traffic {
    uint32_t append_count; /* From node 1. */
    uint32_t list_count;   /* Lists of members that have reached node 1, ... */
    uint32_t list_max;     /* ... and how many may. */
    bool lacks_third;      /* Node 3 reaches no node, ... */
    bool third_reports;    /* ... except node 2 with its list of members. */
} traffic;

static bool
watch_frames(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    const struct nic_address first = w->net.ports[0].nic.self;
    uint8_t kind = data[offsetof(struct header_layout, kind)];
    if (traffic.lacks_third && nic_address_equal(from, w->net.ports[2].nic.self)) {
        return !traffic.third_reports || kind != WIRE_MEMBERS_REPLY || nic_address_equal(to, first);
    }
    traffic.append_count += kind == WIRE_APPEND && nic_address_equal(from, first);
    bool is_list = kind == WIRE_MEMBERS_REPLY && nic_address_equal(to, first);
    bool is_lost = is_list && traffic.list_count == traffic.list_max;
    traffic.list_count += is_list && !is_lost;
    return is_lost;
}

static int open_with_a_learner(void **state)
{
    const raft_set files[WORLD_NODES] = {set_of(1), set_of(1) | set_of(2), set_of(2) | set_of(3)};
    struct world *w = world_open_members(files);
    isolate(w, 0); /* Before its first record it refuses appends if other nodes send to it. */
    (void)world_wait_leader(w);
    isolate(w, WORLD_NODES);
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    world_copy_disk(w, 0, DISK_READ, old_disk);
    *state = w;
    return 0;
}

static int close_world(void **state)
{
    world_close(*state);
    return 0;
}

/* Node 2 replaces node 1, and adds it again with this store id. The promotion of node 1 stays
 * uncommitted, so only node 2's configuration before it shows that the disk is old. */
static void exchange_roles(struct world *w, uint64_t store)
{
    world_change(w, (struct raft_change){RAFT_REPLACE, .node = 2, .old = 1});
    world_change(w, (struct raft_change){RAFT_ADD, .node = 1, .store = store});
    world_propose_change(w, (struct raft_change){RAFT_PROMOTE, .node = 1});
    isolate(w, 0);
    world_run_by(w, 10, WORLD_MS);
}

static void start_on_the_old_disk(struct world *w, uint32_t list_max)
{
    const struct raft *second = replica_raft(w->replica[1]);
    assert_true(raft_configuration(second)->index > raft_commit_index(second));
    world_copy_disk(w, 0, DISK_WRITE, old_disk);
    traffic = (struct traffic){.list_max = list_max};
    w->net.lose = watch_frames;
    w->net.context = w;
    world_restart(w, 0);
    world_run_by(w, 3 * PATIENCE_MS, WORLD_MS);
}

static void old_disk_gets_its_proof_from_a_configuration_without_its_store(void **state)
{
    struct world *w = *state;
    exchange_roles(w, 0);
    start_on_the_old_disk(w, UINT32_MAX);
    assert_int_equal(traffic.append_count, 0);
    assert_true(status_of(w, 0).is_superseded);
}

/* Each request gets two lists, and the proof is the second one. */
static void silence_of_a_learner_does_not_end_the_wait_for_a_proof(void **state)
{
    struct world *w = *state;
    exchange_roles(w, WORLD_FIRST_STORE);
    start_on_the_old_disk(w, 1);
    traffic.list_max = 2;
    world_run_by(w, PATIENCE_MS, WORLD_MS);
    assert_int_equal(traffic.list_count, 2);
    assert_false(status_of(w, 0).is_superseded);
    traffic.list_max = UINT32_MAX;
    world_run_by(w, PATIENCE_MS, WORLD_MS);
    assert_int_equal(traffic.append_count, 0);
    assert_true(status_of(w, 0).is_superseded);
}

/* Node 2 was a voter before the copy, so node 1 cannot tell which of them has the old disk. */
static void learner_that_reports_later_committed_members_is_never_led(void **state)
{
    struct world *w = *state;
    world_change(w, (struct raft_change){RAFT_PROMOTE, .node = 2});
    world_change(w, (struct raft_change){RAFT_REMOVE, .node = 2});
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    world_copy_disk(w, 0, DISK_READ, old_disk);
    exchange_roles(w, WORLD_FIRST_STORE);
    start_on_the_old_disk(w, UINT32_MAX);
    assert_int_equal(status_of(w, 0).role, RAFT_LEADER);
    assert_int_equal(traffic.append_count, 0);
}

/* No configuration of node 2 names node 1 any more, so node 1 gets only the uncommitted list. */
static void learner_whose_uncommitted_members_lack_the_only_voter_is_never_led(void **state)
{
    struct world *w = *state;
    world_change(w, (struct raft_change){RAFT_REPLACE, .node = 2, .old = 1});
    world_change(w, (struct raft_change){RAFT_ADD, .node = 3, .store = WORLD_FIRST_STORE + 2});
    world_propose_change(w, (struct raft_change){RAFT_PROMOTE, .node = 3});
    isolate(w, 2);
    world_run_by(w, 10, WORLD_MS);
    world_copy_disk(w, 0, DISK_WRITE, old_disk);
    traffic = (struct traffic){.list_max = UINT32_MAX, .lacks_third = true};
    w->net.lose = watch_frames;
    world_restart(w, 0);
    world_run_by(w, 3 * PATIENCE_MS, WORLD_MS);
    assert_true(traffic.list_count > 4);
    assert_int_equal(traffic.append_count, 0);
}

/* Overwrite the first page of an entry on node 2's disk. */
static void damage_second(struct world *w, uint64_t index)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    const struct entry_header *header = entry_header_of(page);
    struct disk_io io = {.op = DISK_READ, .buffer = page, .bytes = PAGE_BYTES};
    struct disk_done done;
    assert_int_equal(w->inner[1]->in_flight, 0);
    do {
        io.offset += PAGE_BYTES;
        assert_int_equal(disk_submit(w->inner[1], &io, 1), 1);
        assert_int_equal(disk_poll(w->inner[1], &done, 1), 1);
    } while (header->cluster != WORLD_CLUSTER || header->index != index);
    page[ENTRY_BODY_OFFSET] ^= 1;
    io.op = DISK_WRITE;
    assert_int_equal(disk_submit(w->inner[1], &io, 1), 1);
    assert_int_equal(disk_poll(w->inner[1], &done, 1), 1);
}

static void learner_whose_damage_hides_later_members_is_not_led(void **state)
{
    struct world *w = *state;
    uint64_t first_later_index = world_commit_index(w, 0) + 1;
    exchange_roles(w, WORLD_FIRST_STORE);
    damage_second(w, first_later_index);
    start_on_the_old_disk(w, UINT32_MAX);
    assert_int_equal(traffic.append_count, 0);
}

static const struct raft_change add_third = {RAFT_ADD, .node = 3, .store = WORLD_FIRST_STORE + 2};

/* Make the change, and cut the power. Node 2 has learned of the commit, and has written its
 * superblock but not the entry. */
static void lose_committed_change(struct world *w, struct raft_change change)
{
    static alignas(PAGE_BYTES) uint8_t before[WORLD_DISK_BYTES];
    static alignas(PAGE_BYTES) uint8_t after[WORLD_DISK_BYTES];
    world_copy_disk(w, 1, DISK_READ, before);
    world_change(w, change);
    world_copy_disk(w, 1, DISK_READ, after);
    for (uint32_t i = 0; i < 4; i++) {
        uint64_t at = layout_superblock_at(i / 2, i % 2);
        memcpy(before + at, after + at, PAGE_BYTES);
    }
    world_copy_disk(w, 1, DISK_WRITE, before);
    traffic = (struct traffic){.list_max = UINT32_MAX, .lacks_third = true};
    w->net.lose = watch_frames;
    w->net.context = w;
}

/* Node 2 passes that report on as uncommitted, and must not add the outdated members of its log. */
static void learner_that_has_only_a_report_of_later_members_is_not_led(void **state)
{
    struct world *w = *state;
    world_change(w, add_third);
    world_copy_disk(w, 0, DISK_READ, old_disk);
    lose_committed_change(w, (struct raft_change){RAFT_REPLACE, .node = 3, .old = 1});
    traffic.third_reports = true;
    world_copy_disk(w, 0, DISK_WRITE, old_disk);
    world_restart(w, 0);
    world_run_by(w, 3 * PATIENCE_MS, WORLD_MS);
    assert_true(traffic.list_count > 4);
    assert_int_equal(traffic.append_count, 0);
}

static void learner_whose_crash_has_taken_committed_members_is_not_led(void **state)
{
    struct world *w = *state;
    lose_committed_change(w, add_third);
    world_copy_disk(w, 0, DISK_WRITE, old_disk);
    for (uint32_t start = 0; start < 2; start++) { /* The superblock must keep what it knows. */
        world_restart(w, 0);
        world_run_by(w, 3 * PATIENCE_MS, WORLD_MS);
        assert_int_equal(traffic.append_count, 0);
    }
}

static void such_a_learner_is_led_by_an_only_voter_that_has_those_members(void **state)
{
    struct world *w = *state;
    lose_committed_change(w, add_third);
    world_restart(w, 0);
    world_run_by(w, 3 * PATIENCE_MS, WORLD_MS);
    assert_int_equal(raft_configuration(replica_raft(w->replica[1]))->learners,
                     set_of(2) | set_of(3));
    assert_int_equal(world_commit_index(w, 1), world_commit_index(w, 0));
}

/* Let the superblock of node 1 know committed members that its log lacks. */
static void
keep_later_members(struct world *w, uint64_t index, raft_set voters, struct entry_id threshold)
{
    world_copy_disk(w, 0, DISK_READ, old_disk);
    for (uint32_t i = 0; i < 4; i++) {
        uint8_t *page = old_disk + layout_superblock_at(i / 2, i % 2);
        struct superblock superblock;
        memcpy(&superblock, page, sizeof superblock);
        superblock.members.committed_index = index;
        superblock.members.committed_voters = voters;
        superblock.threshold_term = threshold.term;
        superblock.threshold_index = threshold.index;
        superblock_encode(&superblock, page);
    }
    world_copy_disk(w, 0, DISK_WRITE, old_disk);
}

/* A node that catches up passes configurations in which an earlier node with its id was the only
 * voter. A crash can take their entries, as it can take any others. */
static void learner_keeps_committed_members_whose_only_voter_had_its_id(void **state)
{
    struct world *w = *state;
    world_change(w, (struct raft_change){RAFT_REPLACE, .node = 2, .old = 1});
    world_change(w, (struct raft_change){RAFT_ADD, .node = 1, .store = WORLD_FIRST_STORE});
    const uint64_t index = raft_last(replica_raft(w->replica[0])).index + 10;
    keep_later_members(w, index, set_of(1), (struct entry_id){0});
    isolate(w, 0);
    world_restart(w, 0);
    world_run_by(w, 10, WORLD_MS);
    assert_int_equal(replica_kept_members(w->replica[0])->committed_index, index);
}

/* Damage has cut the log back to a time when this node was alone, and no operator has accepted it.
 */
static void only_voter_with_a_threshold_keeps_its_committed_members(void **state)
{
    struct world *w = *state;
    struct entry_id lost = raft_last(replica_raft(w->replica[0]));
    lost.index += 10;
    keep_later_members(w, lost.index, set_of(1), lost);
    world_restart(w, 0);
    world_run_by(w, 10, WORLD_MS);
    assert_int_equal(replica_kept_members(w->replica[0])->committed_index, lost.index);
}

/* The disk lacks only a write that had not completed, as after a power cut. */
static void learner_is_led_again_after_a_crash_has_taken_its_promotion(void **state)
{
    struct world *w = *state;
    world_propose_change(w, (struct raft_change){RAFT_PROMOTE, .node = 2});
    isolate(w, 0);
    world_run_by(w, 10, WORLD_MS);
    start_on_the_old_disk(w, UINT32_MAX);
    assert_int_equal(raft_configuration(replica_raft(w->replica[1]))->learners, set_of(2));
    assert_int_equal(world_commit_index(w, 1), world_commit_index(w, 0));
}

static void restart_first(struct world *w)
{
    world_restart_one(w, 0);
    world_run_by(w, 500, WORLD_MS);
}

/* The node must still lead a second later, so its followers must acknowledge to it. */
static void transfer_to(struct world *w, uint8_t id)
{
    world_begin_transfer(w, world_wait_leader(w), id);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(world_leader(w), id - 1);
}

static void readmitted_node_leads_although_its_peers_heard_later_incarnations(void **state)
{
    (void)state;
    struct world *w = world_open(FRAME_BYTES_MAX, 0);
    transfer_to(w, 2);
    world_copy_disk(w, 0, DISK_READ, old_disk);
    for (uint32_t i = 0; i < 4; i++) {
        restart_first(w);
    }
    transfer_to(w, 1); /* Both peers hear this incarnation. */
    transfer_to(w, 2);
    world_copy_disk(w, 0, DISK_WRITE, old_disk);
    restart_first(w);
    assert_int_equal(raft_rolled_back(replica_raft(w->replica[2])), set_of(1));
    restart_first(w);
    transfer_to(w, 3); /* In the term of its vote threshold, node 1 is no target of a transfer. */
    transfer_to(w, 1);
    assert_int_equal(fill(w, 1), 1);
    check_in_step(w);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(readmitted_node_leads_although_its_peers_heard_later_incarnations),
        cmocka_unit_test_setup_teardown(
            old_disk_gets_its_proof_from_a_configuration_without_its_store, open_with_a_learner,
            close_world),
        cmocka_unit_test_setup_teardown(silence_of_a_learner_does_not_end_the_wait_for_a_proof,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(learner_that_reports_later_committed_members_is_never_led,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(
            learner_whose_uncommitted_members_lack_the_only_voter_is_never_led, open_with_a_learner,
            close_world),
        cmocka_unit_test_setup_teardown(only_voter_with_a_threshold_keeps_its_committed_members,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(learner_is_led_again_after_a_crash_has_taken_its_promotion,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(learner_that_has_only_a_report_of_later_members_is_not_led,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(learner_whose_crash_has_taken_committed_members_is_not_led,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(
            such_a_learner_is_led_by_an_only_voter_that_has_those_members, open_with_a_learner,
            close_world),
        cmocka_unit_test_setup_teardown(learner_keeps_committed_members_whose_only_voter_had_its_id,
                                        open_with_a_learner, close_world),
        cmocka_unit_test_setup_teardown(learner_whose_damage_hides_later_members_is_not_led,
                                        open_with_a_learner, close_world),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
