/* test_replica_snapshot.c: node 2 returns after the others have trimmed what it lacks. */
#include "engine/base/level.h"
#include "engine/wire/layout.h"
#include "tests/support/stored_log.h"

#include <string.h>

constexpr uint64_t RETENTION_BYTES = 2ull << 20;
constexpr uint32_t SESSIONS = 200; /* At feature level 1 their snapshot has 16 parts. */

static uint64_t installed(const struct world *w)
{
    return replica_counters(w->replica[1])->snapshots_installed;
}

static uint64_t parts_sent(const struct world *w)
{
    return replica_counters(w->replica[0])->snapshot_pieces_sent +
           replica_counters(w->replica[2])->snapshot_pieces_sent;
}

/* Isolate node 2, open named sessions, and append more than any log holds. */
static void leave_behind(struct world *w)
{
    isolate_second(w);
    open_names(w, SESSIONS);
    assert_int_equal(fill(w, 300), 300);
    assert_true(status_of(w, 0).log_start_position > status_of(w, 1).log_durable_position);
}

/* Node 2 has the log and the sessions of the others, also after a restart, and can lead. */
static void check_caught_up(struct world *w)
{
    static uint8_t tables[2][REPLICA_SESSIONS_BYTES_MAX];
    world_run_by(w, 3000, WORLD_MS);
    for (uint32_t round = 0; round < 2; round++) {
        (void)world_wait_leader(w);
        check_in_step(w);
        uint32_t bytes = replica_sessions_encode(w->replica[0], tables[0]);
        struct replica_sessions sessions;
        replica_sessions(w->replica[1], &sessions);
        assert_int_equal(sessions.count, SESSIONS);
        assert_int_equal(replica_sessions_encode(w->replica[1], tables[1]), bytes);
        assert_int_equal(status_of(w, 1).log_end_offset, status_of(w, 0).log_end_offset);
        world_restart(w, RETENTION_BYTES);
    }
    world_begin_transfer(w, world_wait_leader(w), 2);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(world_leader(w), 1);
    assert_int_equal(fill(w, 10), 10);
}

/* K4 */
static void leader_sends_a_snapshot_until_an_acknowledgement_matches(void **state)
{
    (void)state;
    struct world *w = world_open(8192, RETENTION_BYTES);
    leave_behind(w);
    assert_int_equal(parts_sent(w), 0);
    isolate(w, WORLD_NODES);
    check_in_step(w);
    assert_int_equal(installed(w), 1);
    uint64_t sent = parts_sent(w);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(parts_sent(w), sent);
    check_caught_up(w);
    world_close(w);
}

static void quorum_that_needs_a_node_behind_the_log_start_goes_on(void **state)
{
    (void)state;
    struct world *w = world_open(8192, RETENTION_BYTES);
    leave_behind(w);
    isolate(w, world_wait_leader(w));
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(fill(w, 10), 10);
    world_close(w);
}

static void snapshot_fits_a_log_of_another_size_with_other_segments(void **state)
{
    (void)state;
    static const uint64_t disks[WORLD_NODES] = {WORLD_DISK_BYTES, SMALL_DISK_BYTES,
                                                WORLD_DISK_BYTES};
    static const uint64_t segments[][WORLD_NODES] = {{0, 1u << 20, 0}, {1u << 20, 0, 1u << 20}};
    for (uint32_t i = 0; i < 2; i++) {
        struct world *w = world_open_segments(RETENTION_BYTES, disks, segments[i]);
        leave_behind(w);
        isolate(w, WORLD_NODES);
        check_caught_up(w);
        world_close(w);
    }
}

static uint32_t lost_parity;

static bool lose_every_other_part(void *context,
                                  struct nic_address from,
                                  struct nic_address to,
                                  const uint8_t *data)
{
    (void)context;
    (void)from;
    (void)to;
    return data[offsetof(struct head_layout, header.kind)] == WIRE_SNAPSHOT &&
           data[offsetof(struct head_layout, snapshot.piece)] % 2 == lost_parity;
}

/* K5 */
static void parts_of_two_leaders_make_one_snapshot_of_the_first_level(void **state)
{
    (void)state;
    struct world *w = world_open_stored((struct stored_log){.level = LEVEL_FIRST,
                                                            .voters = 1u << 1 | 1u << 3,
                                                            .name_count = SESSIONS,
                                                            .record_count = 20});
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(trim_before(w, 10), WIRE_TRIM_DONE);
    lost_parity = 0;
    w->net.lose = lose_every_other_part;
    world_change(w, (struct raft_change){RAFT_ADD, .node = 2, .store = WORLD_FIRST_STORE + 1});
    uint32_t leader = world_wait_leader(w);
    assert_int_equal(world_ask_status(w, leader).behind, 1u << 2);
    assert_true(parts_sent(w) > 0);
    world_begin_transfer(w, leader, leader == 0 ? 3 : 1);
    (void)world_other_leader(w, leader);
    assert_int_equal(installed(w), 0);
    lost_parity = 1;
    world_change(w, (struct raft_change){RAFT_PROMOTE, .node = 2});
    check_caught_up(w);
    world_close(w);
}

/* Make the second entry of node 2 unreadable. */
static void damage(struct world *w)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    memset(page, 0x5a, sizeof page);
    uint64_t offset = geometry_of(WORLD_DISK_BYTES).ring_offset + PAGE_BYTES;
    while (w->inner[1]->in_flight > 0) {
        world_run(w, 1);
    }
    assert_int_equal(disk_write(w->inner[1], offset, PAGE_BYTES, page), 0);
}

static void damaged_log_is_replaced_when_a_majority_has_trimmed_the_entry(void **state)
{
    (void)state;
    struct world *w = world_open(8192, RETENTION_BYTES);
    assert_int_equal(fill(w, 5), 5);
    check_in_step(w);
    leave_behind(w);
    damage(w);
    isolate(w, 2);
    world_restart(w, RETENTION_BYTES);
    world_run_by(w, 2000, WORLD_MS);
    assert_true(world_ask_status(w, 1).faulty);
    isolate(w, WORLD_NODES);
    check_caught_up(w);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leader_sends_a_snapshot_until_an_acknowledgement_matches),
        cmocka_unit_test(quorum_that_needs_a_node_behind_the_log_start_goes_on),
        cmocka_unit_test(snapshot_fits_a_log_of_another_size_with_other_segments),
        cmocka_unit_test(parts_of_two_leaders_make_one_snapshot_of_the_first_level),
        cmocka_unit_test(damaged_log_is_replaced_when_a_majority_has_trimmed_the_entry),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
