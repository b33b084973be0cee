/* rot.c: pages of running nodes become corrupt, and every log is repaired without a restart.
 *
 * Pages of committed entries become corrupt or unreadable on running nodes: single pages, whole
 * entries, ranges of entries, and node headers. Another running node always keeps each such entry.
 * A later entry shows that it was durable, so that recovery after a crash finds corruption and not
 * a torn end. Power also fails during repairs, and just after a corruption, which a start from a
 * checkpoint then does not read.
 *
 * After all faults the scrubber of every running node goes on until no damaged range is left. Then
 * check_end() must find every log complete and equal.
 */
#include "tests/sim/sim.h"

#include "engine/base/entry.h"

#include <string.h>

constexpr uint32_t ROT_RANGE_MAX = 6;       /* Entries in a range. */
constexpr uint32_t ROT_CRASH_PPM = 100'000; /* Of the corruptions. */
constexpr uint32_t ROT_PASSES = 2; /* Complete passes of each scrubber after the last corruption. */
constexpr uint64_t ROT_TIMEOUT_NS = 30'000'000'000;

enum rot_kind {
    ROT_PAGE,
    ROT_ENTRY,
    ROT_RANGE,
    ROT_HEADER,
    ROT_UNREADABLE,
    ROT_FOREIGN,
    ROT_KINDS
};

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    (void)prng;
    swarm->scrub_bytes_per_s = 64ull << 20;
    swarm->scrub_every_ns = 50000000;
}

static uint64_t end_of(const struct sim_entry *entry)
{
    return entry->position + (uint64_t)entry->pages * PAGE_BYTES;
}

static uint64_t offset_of(const struct sim_disk *disk, uint64_t position)
{
    return disk->geometry.ring_offset + position % disk->geometry.ring_bytes;
}

/* The position below which everything is known to be durable, by the node header of the last
 * committed entry. That entry is never corrupted. */
static uint64_t evidence_position(const struct sim *sim, const struct sim_node *node)
{
    const struct sim_disk *disk = &node->disk;
    uint64_t last = node->commit_index;
    if (last == 0 || !sim_disk_holds(disk, last, sim->committed[last].term)) {
        return 0;
    }
    struct node_header header;
    memcpy(&header, disk->image + offset_of(disk, disk->entries[last].position), sizeof header);
    return header.durable_position;
}

static bool another_node_has(const struct sim *sim, uint32_t number, uint64_t index)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *other = &sim->nodes[i];
        if (i != number && other->state == SIM_UP &&
            (members_repairing_from(sim, i) >> number & 1) != 0 &&
            (sim->swarm.damage_set >> i & 1) == 0 &&
            index > raft_start(replica_raft(other->replica)).index &&
            index <= raft_durable_index(replica_raft(other->replica)) &&
            sim_disk_holds(&other->disk, index, sim->committed[index].term)) {
            return true;
        }
    }
    return false;
}

static uint64_t rotten_bytes(const struct sim_disk *disk)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < sim_disk_page_count(disk); i++) {
        bytes += disk->pages[i].rot_end > disk->superblock.start_position ? PAGE_BYTES : 0;
    }
    return bytes;
}

bool rot_is_present(const struct sim *sim, uint32_t number)
{
    const struct sim_node *node = &sim->nodes[number];
    return node->decayed || (node->rotted && rotten_bytes(&node->disk) > 0);
}

/* The offset of the first record that is not before the node's first corrupt entry. */
static uint64_t intact_end_offset(const struct sim_node *node)
{
    const struct sim_disk *disk = &node->disk;
    struct replica_status status;
    replica_status(node->replica, &status);
    uint64_t end = status.log_start_offset;
    for (uint64_t i = raft_start(replica_raft(node->replica)).index + 1; i <= node->commit_index;
         i++) {
        if (sim_disk_is_rotten(disk, i)) {
            return end;
        }
        end +=
            entry_header_of(disk->image + offset_of(disk, disk->entries[i].position))->record_count;
    }
    return UINT64_MAX;
}

bool rot_may_hide(const struct sim *sim, uint32_t id, uint64_t offset)
{
    const uint32_t number = id != 0 ? id - 1 : sim_newest_leader(sim, 0);
    const struct sim_node *node = &sim->nodes[number];
    if (node->state != SIM_UP || replica_counters(node->replica)->scrub_waiting == 0 ||
        offset < intact_end_offset(node)) {
        return false;
    }
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (i == number || sim->nodes[i].state != SIM_UP ||
            (members_repairing_from(sim, i) >> number & 1) == 0) {
            continue;
        }
        struct replica_status status;
        replica_status(sim->nodes[i].replica, &status);
        if (status.log_start_offset <= offset) {
            return false;
        }
    }
    return true;
}

/* Whether the entry may become corrupt on this node. More than a window of zeros may look like the
 * end of the log (docs/internals/storage.md, "Limits"). */
static bool may_rot(const struct sim *sim, uint32_t number, uint64_t index)
{
    const struct sim_node *node = &sim->nodes[number];
    return index > raft_start(replica_raft(node->replica)).index && index < node->commit_index &&
           sim_disk_holds(&node->disk, index, sim->committed[index].term) &&
           end_of(&node->disk.entries[index]) <= evidence_position(sim, node) &&
           rotten_bytes(&node->disk) + node->disk.entries[index].pages * PAGE_BYTES <=
               sim->swarm.window_bytes &&
           another_node_has(sim, number, index);
}

/* Note that the page at a position is about to become corrupt. Returns its offset in the file. */
static uint64_t page_mark_rotten(struct sim_disk *disk, uint64_t position)
{
    uint64_t offset = offset_of(disk, position);
    disk->pages[offset / PAGE_BYTES].rot_end = position + PAGE_BYTES;
    return offset;
}

/* Zero corrupt pages that were trimmed before the scrubber reached them: no node can repair them,
 * and once the log wraps to their place recovery would take them for a torn write. */
static void trimmed_clear(struct sim_node *node)
{
    static const uint8_t zeros[PAGE_BYTES];
    struct replica_status status;
    replica_status(node->replica, &status);
    for (uint32_t i = 0; i < sim_disk_page_count(&node->disk); i++) {
        struct sim_page *page = &node->disk.pages[i];
        if (page->rot_end != 0 && page->rot_end <= status.log_start_position) {
            page->rot_end = 0;
            page->unreadable = false;
            sim_disk_overwrite(&node->disk, (uint64_t)i * PAGE_BYTES, zeros, PAGE_BYTES);
        }
    }
}

static void flip(struct sim *sim, struct sim_disk *disk, uint64_t offset, uint32_t bytes)
{
    uint64_t at = offset + prng_below(&sim->random_chaos, bytes);
    uint8_t byte = disk->image[at] ^ (uint8_t)prng_between(&sim->random_chaos, 1, 255);
    sim_disk_overwrite(disk, at, &byte, 1);
}

static void entry_zero(struct sim_disk *disk, uint64_t index)
{
    static const uint8_t zeros[PAGE_BYTES];
    const struct sim_entry *entry = &disk->entries[index];
    for (uint64_t at = entry->position; at < end_of(entry); at += PAGE_BYTES) {
        sim_disk_overwrite(disk, page_mark_rotten(disk, at), zeros, PAGE_BYTES);
    }
}

/* Corrupt several entries in a row, up to the first that must stay intact. */
static void range_rot(struct sim *sim, uint32_t number, uint64_t index)
{
    uint64_t count = prng_between(&sim->random_chaos, 2, ROT_RANGE_MAX);
    for (uint64_t i = index; i < index + count && may_rot(sim, number, i); i++) {
        entry_zero(&sim->nodes[number].disk, i);
    }
}

static void entry_rot(struct sim *sim, uint32_t number, uint64_t index, enum rot_kind kind)
{
    struct sim_disk *disk = &sim->nodes[number].disk;
    const struct sim_disk *other = &sim->nodes[(number + 1) % sim->swarm.node_count].disk;
    const struct sim_entry *entry = &disk->entries[index];
    uint64_t first = entry->position;
    uint64_t page = prng_below(&sim->random_chaos, entry->pages) * PAGE_BYTES;
    switch (kind) {
    case ROT_PAGE:
        /* Most entries fill only the beginning of a page. */
        flip(sim, disk, page_mark_rotten(disk, first + page), PAGE_BYTES >> sim->events % 4);
        return;
    case ROT_ENTRY:
        entry_zero(disk, index);
        return;
    case ROT_RANGE:
        range_rot(sim, number, index);
        return;
    case ROT_HEADER:
        flip(sim, disk, page_mark_rotten(disk, first), NODE_HEADER_BYTES);
        return;
    case ROT_UNREADABLE:
        sim_disk_make_unreadable(disk, page_mark_rotten(disk, first + page));
        return;
    case ROT_FOREIGN:
        /* Unless a later generation of the ring has overwritten it there. */
        if (sim_disk_holds(other, index, entry->term)) {
            sim_disk_overwrite(disk, page_mark_rotten(disk, first),
                               other->image + offset_of(other, first), PAGE_BYTES);
        }
        return;
    case ROT_KINDS:
        break;
    }
    ASSERT(false);
}

bool rot_entry(struct sim *sim, uint32_t number, uint64_t skipped)
{
    struct sim_node *node = &sim->nodes[number];
    enum rot_kind kind = (enum rot_kind)prng_below(&sim->random_chaos, ROT_KINDS);
    if (node->state != SIM_UP || node->commit_index < 2 || node->decayed) {
        return false;
    }
    trimmed_clear(node);
    uint64_t start = raft_start(replica_raft(node->replica)).index;
    uint64_t kept = node->commit_index > start ? node->commit_index - start : 1;
    uint64_t index = start + 1 + skipped % kept;
    if (!may_rot(sim, number, index)) {
        return false;
    }
    node->rotted = true;
    sim->totals->covers.rot_serving++;
    SIM_TRACE(sim, "node %u: entry %lu is corrupted, kind %d", number + 1, index, (int)kind);
    const uint8_t *entry =
        node->disk.image + offset_of(&node->disk, node->disk.entries[index].position);
    if (prng_below(&sim->random_mode, 2) == 0) { /* A reader may come before the scrubber. */
        scripted_read(sim, number, entry_header_of(entry)->first_offset);
    }
    entry_rot(sim, number, index, kind);
    return true;
}

/* An only voter could not start with a damaged log. */
static bool rot_any_entry(struct sim *sim, uint32_t number)
{
    return members_include(sim, number) && members_allow_quorum(sim, ~(1ull << number)) &&
           rot_entry(sim, number, prng_next(&sim->random_chaos));
}

static void act(struct sim *sim)
{
    uint32_t number = (uint32_t)prng_below(&sim->random_chaos, sim->swarm.node_count);
    if (rot_any_entry(sim, number) && sim_happens(&sim->random_mode, ROT_CRASH_PPM)) {
        node_crash(sim, number, sim->swarm.heartbeat_ns);
    }
}

/* With --power, the last fault is a power cut while a damaged leader writes several entries. Its
 * repair then meets an interrupted write, which no other node may have. */
static void watch(struct sim *sim)
{
    if (!sim_has(sim, FAULT_POWER) || sim->events < sim->swarm.fault_events / 4 * 3) {
        return;
    }
    uint32_t leader = sim_newest_leader(sim, SIM_NODES_MAX);
    if (leader < SIM_NODES_MAX &&
        sim->nodes[leader].last_index > sim->nodes[leader].promised_index + 1 &&
        rot_any_entry(sim, leader)) {
        power_fault.act(sim);
        sim->swarm.fault_events = sim->events;
    }
}

/* The id of one of these nodes (bit = number) whose scrubber is not done, or 0. */
static uint32_t find_unfinished(const struct sim *sim, uint64_t nodes, const uint64_t *passes)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if ((nodes >> i & 1) == 0 || !sim_node_keeps_up(sim, i)) {
            continue;
        }
        const struct replica_counters *counters = replica_counters(sim->nodes[i].replica);
        if (counters->scrub_passes < passes[i] + ROT_PASSES || counters->scrub_waiting > 0) {
            return i + 1;
        }
    }
    return 0;
}

/* A log stays damaged if it has a lost entry, or if it stays behind what the others have trimmed.
 * check_end() passes over it. */
static uint64_t find_curable(const struct sim *sim)
{
    uint64_t lost_index = liveness_lost_index(sim);
    uint64_t curable = 0;
    for (uint32_t i = 0; i < sim->swarm.node_count && sim->is_live; i++) {
        curable |= (uint64_t)(sim->nodes[i].disk.superblock.start_index >= lost_index) << i;
    }
    return curable;
}

/* Returns the nodes whose logs must be intact now. */
static uint64_t scrub_await(struct sim *sim)
{
    uint64_t nodes = find_curable(sim);
    uint64_t passes[SIM_NODES_MAX] = {0};
    uint64_t until_ns = sim->now_ns + ROT_TIMEOUT_NS;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        passes[i] = node->state == SIM_UP ? replica_counters(node->replica)->scrub_passes : 0;
    }
    while (find_unfinished(sim, nodes, passes) != 0 && sim->now_ns < until_ns) {
        sim_step(sim);
    }
    nodes &= find_curable(sim); /* A node may have trimmed the last intact copy meanwhile. */
    if (find_unfinished(sim, nodes, passes) != 0) {
        sim_violation(sim, "after all faults ended the scrubber of node %u left damaged ranges",
                      find_unfinished(sim, nodes, passes));
    }
    return nodes;
}

static void verify(struct sim *sim)
{
    uint64_t curable = scrub_await(sim);
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        if (node->state == SIM_UP) {
            trimmed_clear(node);
        }
        node->damaged |= node->rotted && !((curable >> i & 1) != 0 && sim_node_keeps_up(sim, i));
    }
}

/* clang-format off */
static const char *const states[] = {
    "rot_serving", "scrub_passes", "scrub_bad", "scrub_waited", "repairs", "crash_in_repair",
    "mend_denials", "mended", "trims", "entries_mended", "unread_damage", nullptr,
};
/* clang-format on */

const struct sim_fault rot_fault = {
    .flag = "--rot",
    .help = "committed entries become corrupt or unreadable on running nodes",
    .percent = 15,
    .needs_three_nodes = true,
    .period = SIM_BY_STEPS,
    .weight_min = 10,
    .weight_max = 400,
    .prepare = prepare,
    .act = act,
    .watch = watch,
    .verify = verify,
    .states = states,
};
