/* test_scrub.c: damaged ranges, and replicas whose disks are damaged while they run.
 * tests/sim/faults/rot.c has random damage. */
#include "engine/log/damaged_ranges.h"
#include "engine/replica/repair/scrub.h"
#include "engine/replica/shared/shared.h"
#include "engine/replica/store/store.h"
#include "storage/layout/snapshot.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"
#include "tests/support/settings.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t RECORDS = 40;
constexpr uint32_t SMALL_RECORDS = 8;
constexpr uint32_t FIRST_SMALL = 2; /* The entry with the first small record. */
constexpr uint32_t FIRST_LARGE = 12;
constexpr uint32_t LARGE_PAGES = 13;
constexpr uint32_t LARGE_RECORDS = 70; /* Too many to keep all in memory. */
constexpr uint32_t LARGE_BYTES = 50000;

/* ---- Damaged ranges ---- */

static void a_damaged_range_is_noted_once_and_the_earliest_is_first(void **state)
{
    (void)state;
    struct damaged_ranges damaged_ranges = {0};
    struct damaged_range first;
    assert_false(damaged_ranges_first(&damaged_ranges, &first));
    damaged_ranges_wait(&damaged_ranges, PAGE_BYTES, 2 * PAGE_BYTES, 500);
    damaged_ranges_note(&damaged_ranges, PAGE_BYTES); /* Ignored, because the range waits. */
    damaged_ranges_wait(&damaged_ranges, 3 * PAGE_BYTES, 4 * PAGE_BYTES, 300);
    assert_int_equal(damaged_ranges.count, 2);
    assert_int_equal(damaged_ranges_waiting(&damaged_ranges), 2);
    assert_true(damaged_ranges_first(&damaged_ranges, &first));
    assert_int_equal(first.position, 3 * PAGE_BYTES);
    damaged_ranges_note(&damaged_ranges, 0);
    assert_true(damaged_ranges_first(&damaged_ranges, &first));
    assert_int_equal(first.position, 0);
    assert_false(first.waits);
    damaged_ranges_drop(&damaged_ranges, 0);
    damaged_ranges_drop(&damaged_ranges, 7 * PAGE_BYTES);
    assert_int_equal(damaged_ranges.count, 2);
}

static void a_bad_page_within_a_waiting_range_is_ignored(void **state)
{
    (void)state;
    struct damaged_ranges damaged_ranges = {0};
    struct damaged_range first;
    damaged_ranges_note(&damaged_ranges, 4 * PAGE_BYTES);
    damaged_ranges_note(&damaged_ranges, 9 * PAGE_BYTES);
    damaged_ranges_wait(&damaged_ranges, 2 * PAGE_BYTES, 9 * PAGE_BYTES, 500);
    assert_int_equal(damaged_ranges.count, 2); /* The first bad page was checked with the range. */
    damaged_ranges_note(&damaged_ranges, 3 * PAGE_BYTES);
    damaged_ranges_note(&damaged_ranges, 8 * PAGE_BYTES);
    assert_int_equal(damaged_ranges.count, 2);
    assert_true(damaged_ranges_first(&damaged_ranges, &first));
    assert_int_equal(first.position, 9 * PAGE_BYTES);
    damaged_ranges_note(&damaged_ranges, PAGE_BYTES);
    assert_int_equal(damaged_ranges.count, 3);
    damaged_ranges_settle(&damaged_ranges, 2 * PAGE_BYTES, 500);
    damaged_ranges_note(&damaged_ranges, 8 * PAGE_BYTES); /* The range does not wait any more. */
    assert_int_equal(damaged_ranges.count, 3);
    assert_int_equal(damaged_ranges_waiting(&damaged_ranges), 0);
}

static void a_checked_range_is_removed_unless_it_waits_again(void **state)
{
    (void)state;
    struct damaged_ranges damaged_ranges = {0};
    damaged_ranges_wait(&damaged_ranges, PAGE_BYTES, 2 * PAGE_BYTES, 500);
    damaged_ranges_wait(&damaged_ranges, PAGE_BYTES, 2 * PAGE_BYTES, 900);
    damaged_ranges_settle(&damaged_ranges, PAGE_BYTES, 600);
    assert_int_equal(damaged_ranges.count, 1);
    damaged_ranges_settle(&damaged_ranges, PAGE_BYTES, 900);
    assert_int_equal(damaged_ranges.count, 0);
}

static void a_full_table_of_damaged_ranges_ignores_new_ones(void **state)
{
    (void)state;
    struct damaged_ranges damaged_ranges = {0};
    for (uint64_t i = 0; i < 2 * DAMAGED_RANGES_MAX; i++) {
        damaged_ranges_note(&damaged_ranges, i * PAGE_BYTES);
        damaged_ranges_wait(&damaged_ranges, i * PAGE_BYTES, (i + 1) * PAGE_BYTES, i);
    }
    assert_int_equal(damaged_ranges.count, DAMAGED_RANGES_MAX);
    assert_int_equal(damaged_ranges_waiting(&damaged_ranges), DAMAGED_RANGES_MAX);
}

/* ---- Replicas ---- */

static struct geometry world_geometry(void)
{
    struct geometry geometry;
    assert_true(geometry_fit(&geometry, WORLD_DISK_BYTES, SEGMENT_BYTES_MIN, WRITE_WINDOW_BYTES));
    return geometry;
}

static uint64_t disk_offset(uint64_t position)
{
    struct geometry geometry = world_geometry();
    return geometry.ring_offset + position % geometry.ring_bytes;
}

static void read_page(struct world *w, uint32_t node, uint64_t position, uint8_t *page)
{
    assert_int_equal(disk_read(w->disk[node].inner, disk_offset(position), PAGE_BYTES, page), 0);
}

static void flip_bit(struct world *w, uint32_t node, uint64_t position, uint32_t byte)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    read_page(w, node, position, page);
    page[byte] ^= 1;
    struct disk_io io = {
        .op = DISK_WRITE, .bytes = PAGE_BYTES, .offset = disk_offset(position), .buffer = page};
    assert_int_equal(disk_transfer(w->disk[node].inner, &io), 0);
}

static bool page_equals(struct world *w, uint32_t node, uint32_t other, uint64_t position)
{
    static alignas(PAGE_BYTES) uint8_t pages[2][PAGE_BYTES];
    read_page(w, node, position, pages[0]);
    read_page(w, other, position, pages[1]);
    return memcmp(pages[0] + NODE_HEADER_BYTES, pages[1] + NODE_HEADER_BYTES,
                  PAGE_BYTES - NODE_HEADER_BYTES) == 0;
}

/* Three idle nodes with entries of one page each. */
static struct world *world_of_records(uint32_t *leader)
{
    struct world *w = world_open(1472, 0);
    *leader = world_wait_leader(w);
    for (uint64_t k = 0; k < RECORDS; k++) {
        world_send_record(w, *leader, k, 100);
        world_run(w, 50);
    }
    world_run_by(w, 100, 1000000);
    assert_int_equal(w->answer_count, RECORDS);
    return w;
}

/* Such a pass ends at once. */
static void a_pass_checks_the_snapshot_of_an_empty_log(void **state)
{
    (void)state;
    static struct scrub scrub = {.bytes_per_s = 1u << 20, .every_ns = 1000000000};
    static struct replica_counters counters;
    const struct replica_context context = {
        .counters = &counters,
        .now_ns = 1000,
        .start = {.position = 8 * PAGE_BYTES, .last = {.term = 1, .index = 8}},
        .commit_position = 8 * PAGE_BYTES,
        .durable_position = 8 * PAGE_BYTES,
    };
    assert_int_equal(scrub_step(&scrub, &context), 0);
    assert_int_equal(counters.scrub_passes, 1);
    assert_true(scrub_wants_snapshot(&scrub, &context));
    scrub_snapshot_checked(&scrub, &context);
    assert_false(scrub_wants_snapshot(&scrub, &context));
    assert_int_equal(scrub_step(&scrub, &context), 0); /* The snapshot is checked once a pass. */
    assert_false(scrub_wants_snapshot(&scrub, &context));
}

static void damaged_entries_are_restored_from_memory_without_requests(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_of_records(&leader);
    uint32_t node = (leader + 1) % WORLD_NODES;
    const struct replica_counters *counters = replica_counters(w->replica[node]);
    uint64_t passes = counters->scrub_passes;
    for (uint32_t i = 3; i < 9; i += 2) {
        flip_bit(w, node, (uint64_t)i * PAGE_BYTES, 300);
    }
    flip_bit(w, node, 20ull * PAGE_BYTES, 5); /* Only the node's own header. */
    world_run_by(w, 1000, 1000000);
    assert_true(counters->scrub_passes >= passes + 2);
    assert_int_equal(counters->entries_mended, 4);
    assert_int_equal(counters->scrub_pages, 4);
    assert_int_equal(counters->scrub_waiting, 0);
    assert_int_equal(counters->mend_questions, 0);
    for (uint32_t i = 0; i < RECORDS; i++) {
        assert_true(page_equals(w, node, leader, (uint64_t)i * PAGE_BYTES));
    }
    world_close(w);
}

/* A page cannot be written while it is being read. Two followers that need a damaged entry would
 * take turns in reading it, for ever. */
static void no_read_begins_on_a_page_that_waits_for_its_repair(void **state)
{
    static alignas(PAGE_BYTES) uint8_t entry[PAGE_BYTES];
    (void)state;
    uint32_t leader;
    struct world *w = world_of_records(&leader);
    struct replica *r = w->replica[leader];
    while (r->scrub.state != SCRUB_IDLE) {
        world_run(w, 1);
    }
    read_page(w, leader, 5 * PAGE_BYTES, entry);
    r->scrub.entry = entry;
    r->scrub.page = 0;
    r->scrub.state = SCRUB_WANTS_WRITE;
    r->outs[0].fetch.state = FETCH_WANTED;
    r->outs[0].fetch.position = 3 * PAGE_BYTES;
    const uint64_t reads = wal_counters(r->wal)->reads;
    (void)replica_start_reads(r);
    assert_int_equal(wal_counters(r->wal)->reads, reads);
    r->scrub.state = SCRUB_IDLE;
    (void)replica_start_reads(r);
    assert_int_equal(r->outs[0].fetch.state, FETCH_READING);
    world_close(w);
}

static void an_intact_log_is_read_repeatedly_and_never_written(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_of_records(&leader);
    world_run_by(w, 2000, 1000000);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        const struct replica_counters *counters = replica_counters(w->replica[i]);
        /* In 2 s, passes are 100 ms apart. A few more took place before. */
        assert_in_range(counters->scrub_passes, 10, 25);
        assert_true(counters->scrub_bytes >= counters->scrub_passes * RECORDS * PAGE_BYTES / 2);
        assert_int_equal(counters->scrub_bad, 0);
        assert_int_equal(counters->scrub_pages, 0);
    }
    world_close(w);
}

/* ---- The rate ---- */

static void send_large(struct world *w, uint32_t leader)
{
    for (uint32_t k = 0; k < LARGE_RECORDS; k++) {
        world_send_record(w, leader, k, LARGE_BYTES);
        world_run(w, 50);
    }
}

static void a_pass_reads_at_its_rate(void **state)
{
    (void)state;
    const uint64_t bytes_per_s = 256u << 10;
    struct world *w = world_open_scrub(8192, bytes_per_s, 100ull * WORLD_MS);
    send_large(w, world_wait_leader(w));
    uint64_t before[WORLD_NODES];
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        before[i] = replica_counters(w->replica[i])->scrub_bytes;
    }
    for (uint32_t s = 1; s <= 4; s++) {
        world_run_by(w, 1000, WORLD_MS);
        for (uint32_t i = 0; i < WORLD_NODES; i++) {
            uint64_t bytes = replica_counters(w->replica[i])->scrub_bytes - before[i];
            assert_in_range(bytes, s * bytes_per_s / 2, s * bytes_per_s + ENTRY_BYTES_MAX);
        }
    }
    world_close(w);
}

/* ---- Damage found outside of a pass ---- */

static bool drops_partitioned(void *context,
                              struct nic_address from,
                              struct nic_address to,
                              const uint8_t *data)
{
    const struct world *w = context;
    (void)data;
    if (w->apart == WORLD_NODES) {
        return false;
    }
    struct nic_address apart = w->net.ports[w->apart].nic.self;
    return nic_address_equal(from, apart) || nic_address_equal(to, apart);
}

/* Three nodes whose first entries are only on disk, those of one page first. With `is_behind` one
 * node lacks the large records. */
static struct world *world_of_large_records(uint32_t *leader, uint64_t every_ns, bool is_behind)
{
    struct world *w = world_open_scrub(8192, SCRUB_BYTES_PER_S, every_ns);
    w->net.lose = drops_partitioned;
    w->net.context = w;
    w->apart = WORLD_NODES;
    *leader = world_wait_leader(w);
    world_run_by(w, 100, WORLD_MS);
    for (uint32_t k = 0; k < SMALL_RECORDS; k++) {
        world_send_record(w, *leader, LARGE_RECORDS + k, 100);
        world_run(w, 50);
    }
    w->apart = is_behind ? (*leader + 1) % WORLD_NODES : WORLD_NODES;
    send_large(w, *leader);
    world_run_by(w, 100, WORLD_MS);
    assert_int_equal(w->answer_count, SMALL_RECORDS + LARGE_RECORDS);
    return w;
}

static struct entry_header read_header(struct world *w, uint32_t node, uint64_t index)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    uint64_t position = 0;
    for (uint64_t i = 1;; i++) {
        read_page(w, node, position, page);
        assert_int_equal(entry_header_of(page)->index, i);
        if (i == index) {
            return *entry_header_of(page);
        }
        position += (uint64_t)entry_header_of(page)->pages * PAGE_BYTES;
    }
}

static uint64_t end_of(const struct entry_header *entry)
{
    return entry->position + (uint64_t)entry->pages * PAGE_BYTES;
}

/* Send a request for an entry to `node`, in the name of node `as`. */
static void
request_entry(struct world *w, uint32_t node, uint32_t as, const struct entry_header *entry)
{
    struct replica_status status;
    replica_status(w->replica[as], &status);
    struct wire_frame frame = {
        .header = {.kind = WIRE_REPAIR_REQUEST,
                   .to = (uint8_t)(node + 1),
                   .from = (uint8_t)(as + 1),
                   .cluster = WORLD_CLUSTER,
                   .from_store = status.store,
                   .from_incarnation = status.incarnation,
                   .term = status.term,
                   .token = 1},
        .repair_request = {.id = {.term = entry->term, .index = entry->index},
                           .end_position = end_of(entry)},
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    uint32_t head_bytes = wire_encode(&frame, head);
    struct nic_send send = {
        .to = w->net.ports[node].nic.self, .head = head, .head_bytes = head_bytes};
    assert_int_equal(nic_tx_burst(&w->net.ports[as].nic, &send, 1), 1);
}

static void damage_that_a_catch_up_finds_is_repaired_before_the_next_pass(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_of_large_records(&leader, SCRUB_EVERY_NS, true);
    uint32_t behind = (leader + 1) % WORLD_NODES;
    uint32_t other = (leader + 2) % WORLD_NODES;
    uint64_t body = read_header(w, leader, 20).position + 3ull * PAGE_BYTES;
    uint64_t head = read_header(w, leader, 30).position;
    flip_bit(w, leader, body, 300);
    flip_bit(w, leader, head, NODE_HEADER_BYTES + 5);
    const struct replica_counters *counters = replica_counters(w->replica[leader]);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(counters->scrub_bad, 0); /* Nothing has read the page yet. */
    w->apart = WORLD_NODES;
    world_run_by(w, 2000, WORLD_MS);
    assert_int_equal(counters->scrub_passes, 0);
    assert_true(counters->fetches_failed >= 2);
    assert_int_equal(counters->entries_mended, 2);
    assert_true(page_equals(w, leader, other, body));
    assert_true(page_equals(w, leader, other, head));
    assert_int_equal(world_leader(w), leader);
    assert_int_equal(world_commit_index(w, behind), world_commit_index(w, leader));
    world_close(w);
}

/* The node `apart` and the one before it do not hear each other. */
static bool
drops_one_link(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    (void)data;
    struct nic_address one = w->net.ports[w->apart].nic.self;
    struct nic_address other = w->net.ports[(w->apart + 2) % WORLD_NODES].nic.self;
    return (nic_address_equal(from, one) && nic_address_equal(to, other)) ||
           (nic_address_equal(from, other) && nic_address_equal(to, one));
}

static void leader_yields_to_the_copy_that_it_cannot_reach(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_of_large_records(&leader, SCRUB_EVERY_NS, true);
    uint64_t index = world_commit_index(w, leader);
    flip_bit(w, leader, read_header(w, leader, 20).position + 3ull * PAGE_BYTES, 300);
    w->apart = leader;
    w->net.lose = drops_one_link;
    world_run_by(w, 3000, WORLD_MS);
    assert_int_equal(world_leader(w), leader); /* No commit waits yet. */
    world_send_record(w, leader, 1000, 100);
    world_run_by(w, 3000, WORLD_MS);
    assert_true(world_commit_index(w, (leader + 1) % WORLD_NODES) > index);
    world_close(w);
}

static void damage_that_a_request_finds_is_repaired_before_the_next_pass(void **state)
{
    (void)state;
    uint32_t leader;
    struct world *w = world_of_large_records(&leader, SCRUB_EVERY_NS, false);
    uint32_t node = (leader + 1) % WORLD_NODES;
    struct entry_header entry = read_header(w, node, 20);
    uint64_t body = entry.position + 3ull * PAGE_BYTES;
    flip_bit(w, node, body, 300);
    const struct replica_counters *counters = replica_counters(w->replica[node]);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(counters->scrub_bad, 0); /* Nothing has read the page yet. */
    assert_int_equal(report_state(world_ask_report(w, node), REPORT_damage_age_ns), REPORT_ABSENT);
    request_entry(w, node, leader, &entry);
    world_run_by(w, 1000, WORLD_MS);
    assert_int_equal(counters->scrub_passes, 0);
    assert_int_equal(counters->scrub_bad, 1);
    assert_in_range(report_number(world_ask_report(w, node), REPORT_damage_age_ns),
                    500ull * WORLD_MS, 1001ull * WORLD_MS);
    assert_int_equal(counters->entries_mended, 1);
    assert_true(page_equals(w, node, leader, body));
    world_close(w);
}

/* The other node sends more requests than this one answers. One read of 64 KiB each millisecond
 * keeps the rate. */
static void reads_for_other_nodes_keep_the_catch_up_rate(void **state)
{
    (void)state;
    const uint32_t duration_ms = 50;
    uint32_t leader;
    struct world *w = world_of_large_records(&leader, SCRUB_EVERY_NS, false);
    uint32_t node = (leader + 1) % WORLD_NODES;
    struct entry_header entry = read_header(w, node, 20);
    const struct replica_counters *counters = replica_counters(w->replica[node]);
    uint64_t fetches = counters->disk_fetches;
    for (uint32_t i = 0; i < duration_ms * 10; i++) {
        request_entry(w, node, leader, &entry);
        world_run_by(w, 1, WORLD_MS / 10);
    }
    uint64_t bytes = (counters->disk_fetches - fetches) * ENTRY_BYTES_MAX;
    uint64_t allowed = CATCHUP_BYTES_PER_S / 1000 * duration_ms;
    assert_in_range(bytes, allowed / 2, allowed + ENTRY_BYTES_MAX);
    assert_true(counters->mend_answers > 0);
    world_close(w);
}

/* ---- Entries that no node has ---- */

/* Each of these entries takes a full round of requests. If they were checked each second, or at
 * each request of another node, the scrubber would never continue behind them. */
static void check_scrub_behind(uint64_t first, uint32_t pages)
{
    uint32_t leader;
    struct world *w = world_of_large_records(&leader, 100ull * WORLD_MS, false);
    struct entry_header damaged[SMALL_RECORDS];
    for (uint64_t i = 0; i < SMALL_RECORDS; i++) {
        damaged[i] = read_header(w, leader, first + i);
        assert_int_equal(damaged[i].pages, pages);
    }
    for (uint64_t i = 0; i < SMALL_RECORDS * WORLD_NODES; i++) {
        flip_bit(w, (uint32_t)(i % WORLD_NODES), damaged[i / WORLD_NODES].position, 300);
    }
    world_run_by(w, 10000, WORLD_MS);
    const struct replica_counters *counters = replica_counters(w->replica[leader]);
    assert_int_equal(counters->scrub_waiting, SMALL_RECORDS);
    assert_int_equal(counters->entries_mended, 0);
    uint64_t later_position = read_header(w, leader, 30).position + 3ull * PAGE_BYTES;
    flip_bit(w, leader, later_position, 300);
    for (uint32_t i = 0; i < 150; i++) {
        request_entry(w, leader, (leader + 1) % WORLD_NODES, &damaged[i % SMALL_RECORDS]);
        world_run_by(w, 100, WORLD_MS);
    }
    assert_int_equal(counters->entries_mended, 1);
    assert_true(page_equals(w, leader, (leader + 1) % WORLD_NODES, later_position));
    world_close(w);
}

static void scrubbing_continues_behind_entries_that_no_node_has(void **state)
{
    (void)state;
    check_scrub_behind(FIRST_SMALL, 1);
}

static void scrubbing_continues_behind_long_entries_that_no_node_has(void **state)
{
    (void)state;
    check_scrub_behind(FIRST_LARGE, LARGE_PAGES);
}

/* ---- The snapshot at the start ---- */

static uint64_t snapshot_disk_offset(struct world *w, uint32_t node, uint32_t copy)
{
    struct geometry geometry = world_geometry();
    struct replica_status status;
    replica_status(w->replica[node], &status);
    assert_true(status.log_start_position > 0);
    return snapshot_offset(&geometry, segment_number(&geometry, status.log_start_position), copy);
}

static void read_snapshot(struct world *w, uint32_t node, uint32_t copy, uint8_t page[PAGE_BYTES])
{
    uint64_t at = snapshot_disk_offset(w, node, copy);
    assert_int_equal(disk_read(w->disk[node].inner, at, PAGE_BYTES, page), 0);
}

static void overwrite_snapshot(struct world *w, uint32_t node, uint32_t copy)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct disk_io io = {.op = DISK_WRITE,
                         .bytes = PAGE_BYTES,
                         .offset = snapshot_disk_offset(w, node, copy),
                         .buffer = page};
    assert_int_equal(disk_transfer(w->disk[node].inner, &io), 0);
}

static void a_pass_repairs_a_damaged_copy_of_the_snapshot(void **state)
{
    (void)state;
    static alignas(PAGE_BYTES) uint8_t intact_page[PAGE_BYTES];
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct world *w = world_open(8192, 1u << 20); /* Passes are 100 ms apart. */
    uint32_t leader = world_wait_leader(w);
    send_large(w, leader);
    world_run_by(w, 500, WORLD_MS);
    const struct replica_counters *counters = replica_counters(w->replica[leader]);
    read_snapshot(w, leader, 0, intact_page);
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        overwrite_snapshot(w, leader, copy);
        world_run_by(w, 500, WORLD_MS);
        read_snapshot(w, leader, copy, page);
        assert_memory_equal(page, intact_page, PAGE_BYTES);
        assert_int_equal(counters->states_bad, copy + 1);
        assert_int_equal(counters->states_mended, copy + 1);
        assert_in_range(report_number(world_ask_report(w, leader), REPORT_damage_age_ns),
                        1ull * WORLD_MS, 501ull * WORLD_MS);
    }
    overwrite_snapshot(w, leader, 0);
    overwrite_snapshot(w, leader, 1);
    uint64_t passes = counters->scrub_passes;
    world_run_by(w, 1500, WORLD_MS);
    /* The pass continues without the snapshot. */
    assert_true(counters->scrub_passes >= passes + 2);
    assert_true(counters->states_bad > 2);
    assert_int_equal(counters->states_mended, 2);
    uint32_t other = (leader + 1) % WORLD_NODES;
    assert_int_equal(replica_counters(w->replica[other])->states_bad, 0);
    world_close(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_range_is_noted_once_and_the_earliest_is_first),
        cmocka_unit_test(a_bad_page_within_a_waiting_range_is_ignored),
        cmocka_unit_test(a_pass_checks_the_snapshot_of_an_empty_log),
        cmocka_unit_test(a_checked_range_is_removed_unless_it_waits_again),
        cmocka_unit_test(a_full_table_of_damaged_ranges_ignores_new_ones),
        cmocka_unit_test(damaged_entries_are_restored_from_memory_without_requests),
        cmocka_unit_test(no_read_begins_on_a_page_that_waits_for_its_repair),
        cmocka_unit_test(an_intact_log_is_read_repeatedly_and_never_written),
        cmocka_unit_test(a_pass_reads_at_its_rate),
        cmocka_unit_test(damage_that_a_catch_up_finds_is_repaired_before_the_next_pass),
        cmocka_unit_test(leader_yields_to_the_copy_that_it_cannot_reach),
        cmocka_unit_test(damage_that_a_request_finds_is_repaired_before_the_next_pass),
        cmocka_unit_test(reads_for_other_nodes_keep_the_catch_up_rate),
        cmocka_unit_test(scrubbing_continues_behind_entries_that_no_node_has),
        cmocka_unit_test(scrubbing_continues_behind_long_entries_that_no_node_has),
        cmocka_unit_test(a_pass_repairs_a_damaged_copy_of_the_snapshot),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
