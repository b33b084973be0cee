/* test_replica_recovery.c: after a restart a majority elects a leader if its logs hold every
 * acknowledged entry, whatever else is on the disks. */
#include "storage/layout/segment.h"
#include "storage/layout/superblock.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t LARGE_RECORD = 60000;
constexpr uint32_t SECTOR_BYTES = 512;

static struct replica_status status_of(struct world *w, uint32_t node)
{
    struct replica_status status;
    replica_status(w->replica[node], &status);
    return status;
}

static void drain(struct disk *disk)
{
    struct disk_done done;
    while (disk_poll(disk, &done, 1) > 0) {
    }
}

/* Read or write the page at a position of a node's log. */
static void
page_move(struct world *w, uint32_t node, uint64_t position, uint8_t *page, enum disk_op op)
{
    struct geometry geometry;
    struct disk *disk = w->inner[node];
    assert_true(geometry_fit(&geometry, disk->bytes, SEGMENT_BYTES_MIN, WRITE_WINDOW_BYTES));
    struct disk_io io = {.op = op,
                         .bytes = PAGE_BYTES,
                         .offset = geometry.ring_offset + position % geometry.ring_bytes,
                         .buffer = page};
    assert_int_equal(disk_submit(disk, &io, 1), 1);
    drain(disk);
}

static void append(struct world *w, uint32_t count, uint32_t bytes)
{
    for (uint32_t i = 0; i < count; i++) {
        w->answer_count = 0;
        world_send_record(w, world_wait_leader(w), i, bytes);
        for (uint32_t polls = 0; polls < 100 && w->answer_count == 0; polls++) {
            world_run(w, 20);
        }
        assert_int_equal(w->answer_count, 1);
        assert_int_equal(w->answers[0].status, WIRE_OK);
    }
    world_run_by(w, 500, WORLD_MS); /* Now all logs are equal, and watermark pages are written. */
}

static bool
lose_third(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address third = w->net.ports[2].nic.self;
    (void)data;
    return nic_address_equal(from, third) || nic_address_equal(to, third);
}

/* One node is isolated. The log of another one has a bad page 400 KiB after its end. */
static void two_whole_logs_elect_a_leader_though_free_space_is_damaged(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open(8192, 0);
    append(w, 10, 100);
    uint64_t end = status_of(w, 1).log_durable_position;
    memset(page, 0x5a, PAGE_BYTES);
    page_move(w, 1, end + (400u << 10), page, DISK_WRITE);
    w->net.lose = lose_third;
    w->net.context = w;
    world_restart(w, 0);
    world_run_by(w, 3000, WORLD_MS);
    assert_int_not_equal(world_leader(w), WORLD_NODES);
    append(w, 1, 100);
    world_close(w);
}

/* The power fails while an entry of 15 pages is written. It is whole on the leader's disk; on the
 * others the first sector of each page is missing. No node has acknowledged it. */
static void a_large_entry_torn_on_two_disks_does_not_exclude_the_third(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open(8192, 0);
    append(w, 10, 100);
    uint32_t leader = world_leader(w);
    uint64_t end = status_of(w, leader).log_durable_position;
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->disk[i].held = true;
    }
    w->answer_count = 0;
    world_send_record(w, leader, 11, LARGE_RECORD);
    world_run(w, 200);
    assert_int_equal(w->answer_count, 0);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        drain(w->inner[i]);
        for (uint32_t at = 0; i != leader && at < LARGE_RECORD; at += PAGE_BYTES) {
            page_move(w, i, end + at, page, DISK_READ);
            memset(page, 0, SECTOR_BYTES);
            page_move(w, i, end + at, page, DISK_WRITE);
        }
    }
    world_restart(w, 0);
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(world_leader(w), leader);
    assert_int_equal(
        report_state(world_ask_report(w, (leader + 1) % WORLD_NODES), REPORT_damage_age_ns),
        REPORT_ABSENT);
    append(w, 1, 100);
    world_close(w);
}

static uint32_t isolated;

static bool
lose_isolated(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address node = w->net.ports[isolated].nic.self;
    struct nic_address client = w->net.ports[WORLD_NODES].nic.self;
    (void)data;
    return (nic_address_equal(from, node) && !nic_address_equal(to, client)) ||
           (nic_address_equal(to, node) && !nic_address_equal(from, client));
}

/* A leader without its followers writes two entries, and the disk corrupts the first. The others
 * commit other entries in their place, so no node has the one that the repair needs. */
static void repair_gives_up_an_entry_that_was_never_committed(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open(8192, 0);
    append(w, 10, 100);
    isolated = world_leader(w);
    uint64_t end = status_of(w, isolated).log_durable_position;
    w->net.lose = lose_isolated;
    w->net.context = w;
    for (uint32_t i = 0; i < 2; i++) {
        world_send_record(w, isolated, 11 + i, 100);
        world_run(w, 50);
    }
    assert_int_equal(status_of(w, isolated).log_durable_position, end + 2 * PAGE_BYTES);
    world_run_by(w, 1000, WORLD_MS); /* It steps down, and another node leads. */
    append(w, 3, 100);
    page_move(w, isolated, end, page, DISK_READ);
    page[1000] ^= 1;
    page_move(w, isolated, end, page, DISK_WRITE);
    w->net.lose = nullptr;
    world_restart(w, 0);
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(replica_counters(w->replica[isolated])->mends_given_up, 1);
    assert_in_range(report_number(world_ask_report(w, isolated), REPORT_damage_age_ns),
                    3000ull * WORLD_MS, 3001ull * WORLD_MS);
    append(w, 1, 100);
    assert_int_equal(status_of(w, isolated).last_index, status_of(w, world_leader(w)).last_index);
    world_close(w);
}

/* A repairing node has a receive loop of its own. */
static void a_damaged_node_accepts_repairs_only_with_the_role_node(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open(8192, 0);
    append(w, 10, 100);
    memset(page, 0x5a, PAGE_BYTES);
    page_move(w, 1, status_of(w, 1).log_durable_position - 5 * PAGE_BYTES, page, DISK_WRITE);
    w->net.ports[1].role = NIC_ROLE_ADMIN;
    world_restart(w, 0);
    world_run_by(w, 1000, WORLD_MS);
    assert_true(world_ask_status(w, 1).faulty);
    w->net.ports[1].role = NIC_ROLE_NODE;
    world_run_by(w, 1000, WORLD_MS);
    assert_false(world_ask_status(w, 1).faulty);
    world_close(w);
}

/* That entry has the first configuration, and so the feature level. */
static void a_node_whose_first_entry_is_damaged_reports_no_level(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open(8192, 0);
    append(w, 1, 100);
    isolated = 1;
    memset(page, 0x5a, PAGE_BYTES);
    page_move(w, isolated, 0, page, DISK_WRITE);
    w->net.lose = lose_isolated;
    w->net.context = w;
    world_restart(w, 0);
    assert_true(world_ask_status(w, isolated).faulty);
    assert_int_equal(report_number(world_ask_report(w, isolated), REPORT_level), 0);
    w->net.lose = nullptr;
    world_run_by(w, 1000, WORLD_MS);
    assert_int_not_equal(report_number(world_ask_report(w, isolated), REPORT_level), 0);
    world_close(w);
}

/* As if the node had lost its last entry and got it back, but had seen no commit since. */
static void store_threshold(struct world *w, uint32_t node)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    struct superblock_set set;
    struct hard_state hard;
    struct fault fault = {0};
    drain(w->inner[node]);
    assert_int_equal(superblock_load(w->inner[node], buffer, &set, &fault), 0);
    superblock_get_hard_state(&set.newest, &hard);
    hard.vote_threshold = raft_last(replica_raft(w->replica[node]));
    superblock_set_hard_state(&set.newest, &hard);
    set.newest.sequence++;
    assert_int_equal(superblock_store(w->inner[node], buffer, &set.newest, &fault), 0);
}

/* Clients drop the status of a leader that reports one. */
static void a_new_leader_reports_no_vote_threshold_before_its_first_commit(void **state)
{
    (void)state;
    struct world *w = world_open(8192, 0);
    append(w, 1, 100);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        store_threshold(w, node);
    }
    world_restart(w, 0);
    for (uint32_t i = 0; world_leader(w) == WORLD_NODES; i++) {
        assert_true(i < 3000);
        world_run_by(w, 1, WORLD_MS);
    }
    uint32_t leader = world_leader(w);
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        w->disk[node].held = true;
    }
    for (uint32_t node = 0; node < WORLD_NODES; node++) {
        assert_int_equal(world_ask_status(w, node).has_threshold, node != leader);
        assert_int_not_equal(raft_vote_threshold(replica_raft(w->replica[node])).index, 0);
    }
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_node_accepts_repairs_only_with_the_role_node),
        cmocka_unit_test(two_whole_logs_elect_a_leader_though_free_space_is_damaged),
        cmocka_unit_test(a_large_entry_torn_on_two_disks_does_not_exclude_the_third),
        cmocka_unit_test(repair_gives_up_an_entry_that_was_never_committed),
        cmocka_unit_test(a_node_whose_first_entry_is_damaged_reports_no_level),
        cmocka_unit_test(a_new_leader_reports_no_vote_threshold_before_its_first_commit),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
