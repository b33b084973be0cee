/* corruption.c: one corruption at a time on a follower that is down (--harm).
 *
 * Three nodes write a log and become idle. Then for each test a follower stops, a few bytes or
 * pages of its disk change, and it starts again. It must rejoin as a full member in one of three
 * ways: the others repair its log until it equals theirs byte for byte; an intact copy hides the
 * corruption; or, where nothing shows what was lost, it takes a vote threshold until it has caught
 * up. The checks of the simulator run all the time: no acknowledged record is lost, and no record
 * is applied that no client sent.
 *
 * This runs on two logs: one that begins at its first entry, and one whose ring has wrapped, so
 * that pages of an older generation can return.
 */
#include "tests/sim/sim.h"

#include "engine/base/entry.h"
#include "engine/log/replicated_state.h"
#include "storage/layout/layout.h"
#include "storage/layout/snapshot.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t CORRUPTION_ENTRIES = 12; /* Entries that are tested. */
constexpr uint64_t CORRUPTION_TIMEOUT_NS = 5'000'000'000;
/* Then an idle node has written its watermark. */
constexpr uint64_t CORRUPTION_QUIET_NS = 20'000'000;
/* Only every 61st byte after the headers is tested. */
constexpr uint32_t CORRUPTION_BODY_STEP = 61;
constexpr uint64_t CORRUPTION_LOAD_NS = 60'000'000'000;

struct corruption {
    struct sim *sim;
    uint32_t victim;
    uint64_t count;
    uint64_t first_index; /* First and last entry that are tested. */
    uint64_t last_index;
    uint8_t *older_image; /* The victim's disk before the ring wrapped; nullptr: it did not. */
};

static uint8_t older_image[SIM_DISK_BYTES];
static const uint8_t zeros[PAGE_BYTES];

/* Three nodes, no faults, entries of one page and of several. */
static void swarm_without_faults(struct sim_swarm *swarm, bool wraps)
{
    const struct sim_swarm drawn = *swarm;
    uint64_t ring_bytes = SIM_SEGMENTS * SIM_SEGMENT_BYTES;
    *swarm = (struct sim_swarm){
        .node_count = 3,
        .client_count = 1,
        .election_min_ns = 50000000,
        .election_max_ns = 100000000,
        .heartbeat_ns = 5000000,
        .disk_stall_ns = drawn.disk_stall_ns,
        .frame_bytes_max = FRAME_BYTES_USUAL,
        .rx_frames = drawn.rx_frames,
        .log_memory_bytes = drawn.log_memory_bytes,
        .segment_bytes = drawn.segment_bytes,
        .retention_bytes = wraps ? ring_bytes / 4 : 0,
        .window_bytes = drawn.window_bytes,
        .delay_min_ns = 10000,
        .delay_max_ns = 20000,
        .disk_min_ns = 20000,
        .disk_max_ns = 40000,
        .request_gap_ns = wraps ? 200000 : 1000000,
        .records_min = 1,
        .records_max = 4,
        .long_ppm = wraps ? 500000 : 150000,
        .small_max = 256,
        .plain_ppm = wraps ? 1000000 : 300000,
    };
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->frame_bytes[i] = FRAME_BYTES_USUAL;
        swarm->segments[i] = SIM_SEGMENTS;
    }
}

static void prepare_small(struct sim_swarm *swarm, struct prng *prng)
{
    (void)prng;
    swarm_without_faults(swarm, false);
}

static void prepare_wrapped(struct sim_swarm *swarm, struct prng *prng)
{
    (void)prng;
    swarm_without_faults(swarm, true);
}

static bool is_idle(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state != SIM_UP || node->commit_index < sim->commit_index ||
            node->disk.disk.in_flight > 0) {
            return false;
        }
    }
    return sim->commit_index > 0;
}

/* Stop the clients and wait until every node has committed and written everything. */
static void idle_await(struct sim *sim)
{
    sim->calm = true;
    uint64_t until_ns = sim->now_ns + CORRUPTION_TIMEOUT_NS;
    while (!is_idle(sim)) {
        sim_step(sim);
        if (sim->now_ns >= until_ns) {
            sim_violation(sim, "without any fault the nodes do not reach the same log end");
        }
    }
}

static uint64_t end_position(const struct sim_disk *disk, uint64_t index)
{
    const struct sim_entry *entry = &disk->entries[index];
    return entry->position + (uint64_t)entry->pages * PAGE_BYTES;
}

static uint32_t follower(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (!raft_is_leader(replica_raft(sim->nodes[i].replica))) {
            return i;
        }
    }
    sim_violation(sim, "no node is a follower");
}

static void load_small(struct corruption *run)
{
    struct sim *sim = run->sim;
    uint64_t until_ns = sim->now_ns + CORRUPTION_LOAD_NS;
    while (sim->commit_index < CORRUPTION_ENTRIES && sim->now_ns < until_ns) {
        sim_step(sim);
    }
    idle_await(sim);
    sim_run_for(sim, CORRUPTION_QUIET_NS);
    run->victim = follower(sim);
    run->first_index = 1;
    run->last_index = sim->commit_index;
}

/* Whether the image holds the page that was at this place of the ring one generation before. */
static bool holds_older_page(const struct sim_disk *disk, const uint8_t *image, uint64_t position)
{
    uint64_t ring_bytes = disk->geometry.ring_bytes;
    uint64_t at = disk->geometry.ring_offset + position % ring_bytes;
    uint64_t mark = page_mark_of(image + at).position;
    return position >= ring_bytes && mark / PAGE_BYTES == (position - ring_bytes) / PAGE_BYTES;
}

/* Write until the ring has wrapped, and save an image of the disk in between. One step can commit
 * so much that the ring is full, so the image is taken without waiting for idle nodes. */
static void load_wrapped(struct corruption *run)
{
    struct sim *sim = run->sim;
    uint64_t until_ns = sim->now_ns + CORRUPTION_LOAD_NS;
    while (sim->commit_index == 0) {
        sim_step(sim);
    }
    run->victim = follower(sim);
    const struct sim_disk *disk = &sim->nodes[run->victim].disk;
    uint64_t ring_bytes = disk->geometry.ring_bytes;
    bool kept = false;
    while (end_position(disk, sim->commit_index) < ring_bytes + ring_bytes / 8) {
        sim_step(sim);
        if (!kept && end_position(disk, sim->commit_index) > ring_bytes / 2) {
            memcpy(older_image, disk->image, disk->disk.bytes);
            kept = true;
        }
        if (sim->now_ns >= until_ns) {
            sim_violation(sim, "without any fault the ring did not wrap in time");
        }
    }
    run->older_image = older_image;
    idle_await(sim);
    sim_run_for(sim, CORRUPTION_QUIET_NS);
    run->last_index = sim->commit_index;
    run->first_index = run->last_index;
    while (disk->entries[run->first_index - 1].position >= ring_bytes &&
           run->last_index - run->first_index < CORRUPTION_ENTRIES) {
        run->first_index--;
    }
}

/* ---- One test. ---- */

static uint64_t offset_of(const struct sim_disk *disk, uint64_t position)
{
    return disk->geometry.ring_offset + position % disk->geometry.ring_bytes;
}

/* Apart from the node header an entry is the same on all nodes. */
static void entries_compare(struct corruption *run, const char *what)
{
    struct sim *sim = run->sim;
    const struct sim_disk *mine = &sim->nodes[run->victim].disk;
    const struct sim_disk *other = &sim->nodes[(run->victim + 1) % 3].disk;
    for (uint64_t index = run->first_index; index <= run->last_index; index++) {
        const struct sim_entry *entry = &other->entries[index];
        for (uint32_t page = 0; page < entry->pages; page++) {
            uint64_t at = offset_of(other, entry->position + (uint64_t)page * PAGE_BYTES);
            uint32_t from = page == 0 ? NODE_HEADER_BYTES : 0;
            if (memcmp(mine->image + at + from, other->image + at + from, PAGE_BYTES - from) != 0) {
                sim_violation(sim,
                              "%s: entry %" PRIu64 " differs from the others' at offset %" PRIu64,
                              what, index, at);
            }
        }
    }
}

static void victim_stop(struct corruption *run)
{
    node_crash(run->sim, run->victim, 1000);
    run->sim->nodes[run->victim].damaged = true;
}

/* Wait until the node has started, caught up and met its vote threshold. `what` names the
 * corruption. */
static void victim_await(struct corruption *run, const char *what)
{
    struct sim *sim = run->sim;
    struct sim_node *node = &sim->nodes[run->victim];
    struct replica_repair repair = {0};
    uint64_t until_ns = sim->now_ns + CORRUPTION_TIMEOUT_NS;
    bool over = false;
    run->count++;
    while (!over) {
        sim_step(sim);
        if (node->state == SIM_REFUSED) {
            sim_violation(sim, "%s: the node refuses to start", what);
        }
        if (node->state == SIM_REPAIRING) {
            replica_repair_progress(node->replica, &repair);
        }
        over = node->state == SIM_UP && node->commit_index >= sim->commit_index &&
               raft_vote_threshold(replica_raft(node->replica)).index == 0;
        if (!over && sim->now_ns >= until_ns) {
            sim_violation(
                sim, "%s: the node did not rejoin; it requested entry %" PRIu64 " of term %" PRIu64,
                what, repair.wanted.index, repair.wanted.term);
        }
    }
}

static void victim_await_repair(struct corruption *run, const char *what)
{
    victim_await(run, what);
    entries_compare(run, what);
    idle_await(run->sim); /* The next test begins with an intact disk. */
}

static void byte_corrupt(struct corruption *run, uint64_t offset, const char *what)
{
    struct sim_disk *disk = &run->sim->nodes[run->victim].disk;
    char text[96];
    (void)snprintf(text, sizeof text, "byte %" PRIu64 " of the file flipped (%s)", offset, what);
    victim_stop(run);
    uint8_t byte = disk->image[offset] ^ 0x10;
    sim_disk_overwrite(disk, offset, &byte, 1);
    victim_await_repair(run, text);
}

static void page_overwrite(struct corruption *run, uint64_t offset, const uint8_t page[PAGE_BYTES])
{
    sim_disk_overwrite(&run->sim->nodes[run->victim].disk, offset, page, PAGE_BYTES);
}

/* ---- All tests. ---- */

static bool is_sampled(const struct corruption *run, uint64_t number)
{
    return number % run->sim->stride == 0;
}

/* Every byte of the headers and of the mark, and a sample of the body. */
static void flip_page(struct corruption *run, uint64_t offset, bool first, uint64_t *number)
{
    for (uint32_t byte = 0; byte < PAGE_BYTES; byte++) {
        bool head = first && byte < NODE_HEADER_BYTES + sizeof(struct entry_header);
        bool mark = byte >= PAGE_BYTES - PAGE_MARK_BYTES;
        bool counts = head || mark || byte % CORRUPTION_BODY_STEP == 0;
        if (counts && is_sampled(run, (*number)++)) {
            byte_corrupt(run, offset + byte, head ? "a header" : mark ? "a mark" : "a body");
        }
    }
}

static void flip_entries(struct corruption *run)
{
    const struct sim_disk *disk = &run->sim->nodes[run->victim].disk;
    uint64_t number = 0;
    for (uint64_t index = run->first_index; index <= run->last_index; index++) {
        const struct sim_entry entry = disk->entries[index];
        for (uint32_t page = 0; page < entry.pages; page++) {
            uint64_t position = entry.position + (uint64_t)page * PAGE_BYTES;
            flip_page(run, offset_of(disk, position), page == 0, &number);
        }
    }
}

/* The superblock has other copies, and watermark pages only shorten a start. */
static void flip_superblock(struct corruption *run)
{
    uint64_t number = 0;
    for (uint32_t copy = 0; copy < SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES; copy++) {
        for (uint32_t byte = 0; byte < sizeof(struct superblock); byte++) {
            if (is_sampled(run, number++)) {
                byte_corrupt(run, (uint64_t)copy * LAYOUT_STEP_BYTES + byte, "the superblock");
            }
        }
    }
    for (uint32_t page = 0; page < WATERMARK_PAGES; page++) {
        for (uint32_t byte = 0; byte < 64; byte++) {
            if (is_sampled(run, number++)) {
                byte_corrupt(run, layout_watermark_at(page) + byte, "a watermark page");
            }
        }
    }
}

/* Corrupt one copy of the snapshot at the log start. After the start both copies must be intact. */
static void corrupt_snapshot(struct corruption *run, uint32_t copy, uint64_t from, bool zero)
{
    const struct sim_disk *disk = &run->sim->nodes[run->victim].disk;
    uint64_t segment = segment_number(&disk->geometry, disk->superblock.start_position);
    uint64_t at = snapshot_offset(&disk->geometry, segment, copy);
    const uint8_t *other = disk->image + snapshot_offset(&disk->geometry, segment, 1 - copy);
    uint32_t used = snapshot_used_bytes(other);
    if (zero) {
        victim_stop(run);
        page_overwrite(run, at + from / PAGE_BYTES * PAGE_BYTES, zeros);
        victim_await_repair(run, "a page of a snapshot is zero");
    } else {
        byte_corrupt(run, at + from, "a snapshot");
    }
    if (memcmp(disk->image + at, other, used) != 0) {
        sim_violation(run->sim, "copy %u of the snapshot at the log start was not repaired", copy);
    }
}

/* A trimmed log starts with a snapshot; recovery uses the other copy. */
static void corrupt_snapshots(struct corruption *run)
{
    const struct sim_disk *disk = &run->sim->nodes[run->victim].disk;
    if (disk->superblock.start_position == 0) {
        return;
    }
    uint64_t number = 0;
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        for (uint32_t byte = 0; byte < sizeof(struct snapshot_header); byte++) {
            if (is_sampled(run, number++)) {
                corrupt_snapshot(run, copy, byte, false);
            }
        }
        for (uint32_t byte = 0; byte < CONFIGURATION_FIXED_BYTES; byte += 8) {
            if (is_sampled(run, number++)) {
                corrupt_snapshot(run, copy, PAGE_BYTES + byte, false);
            }
        }
        corrupt_snapshot(run, copy, 0, true);
        corrupt_snapshot(run, copy, PAGE_BYTES, true);
    }
}

/* Whole pages: zero, from another node, from an older generation, or swapped with the next one. */
static void corrupt_pages(struct corruption *run)
{
    const struct sim_disk *disk = &run->sim->nodes[run->victim].disk;
    const struct sim_disk *other = &run->sim->nodes[(run->victim + 1) % 3].disk;
    uint64_t begin = disk->entries[run->first_index].position;
    uint64_t end = end_position(disk, run->last_index);
    for (uint64_t position = begin; position < end; position += PAGE_BYTES) {
        uint64_t at = offset_of(disk, position);
        victim_stop(run);
        page_overwrite(run, at, zeros);
        victim_await_repair(run, "a page is zero");
        victim_stop(run);
        page_overwrite(run, at, other->image + at);
        victim_await_repair(run, "a page is from another node");
        if (run->older_image != nullptr) {
            if (!holds_older_page(disk, run->older_image, position)) {
                sim_violation(run->sim, "the image has no older page for position %" PRIu64,
                              position);
            }
            victim_stop(run);
            page_overwrite(run, at, run->older_image + at);
            victim_await_repair(run, "a page is from an older generation of the ring");
        }
        if (position + PAGE_BYTES < end) {
            uint64_t next = offset_of(disk, position + PAGE_BYTES);
            uint8_t page[PAGE_BYTES];
            memcpy(page, disk->image + at, PAGE_BYTES);
            victim_stop(run);
            page_overwrite(run, at, disk->image + next);
            page_overwrite(run, next, page);
            victim_await_repair(run, "two pages are swapped");
        }
    }
}

/* Two of three nodes lose different entries, so that each can repair the other. */
static void corrupt_two_nodes(struct corruption *run)
{
    struct sim *sim = run->sim;
    uint32_t first = run->victim;
    uint32_t second = (first + 1) % 3;
    if (raft_is_leader(replica_raft(sim->nodes[second].replica))) {
        second = (first + 2) % 3;
    }
    for (uint64_t index = run->first_index; index < run->last_index; index++) {
        struct sim_disk *disk = &sim->nodes[second].disk;
        node_crash(sim, second, 2000);
        sim->nodes[second].damaged = true;
        victim_stop(run);
        page_overwrite(run, offset_of(disk, disk->entries[index].position), zeros);
        run->victim = second;
        page_overwrite(run, offset_of(disk, disk->entries[index + 1].position), zeros);
        victim_await(run, "two nodes are damaged, the second");
        run->victim = first;
        victim_await_repair(run, "two nodes are damaged, the first");
        run->victim = second;
        entries_compare(run, "two nodes were damaged, the second");
        run->victim = first;
    }
}

/* An invalid page after the end may have been an acknowledged entry. No node can judge that, so the
 * node must take a vote threshold. */
static void corrupt_page_after_end(struct corruption *run)
{
    struct sim_disk *disk = &run->sim->nodes[run->victim].disk;
    uint64_t at = offset_of(disk, end_position(disk, run->sim->nodes[run->victim].last_index));
    uint8_t noise[PAGE_BYTES];
    memset(noise, 0x5a, PAGE_BYTES);
    uint64_t before = run->sim->totals->covers.opened_bounded;
    victim_stop(run);
    page_overwrite(run, at, noise);
    victim_await_repair(run, "an invalid page after the end");
    if (run->sim->totals->covers.opened_bounded == before) {
        sim_violation(run->sim, "an invalid page after the end: the node took no vote threshold");
    }
}

static void corrupt_all(struct corruption *run)
{
    flip_entries(run);
    flip_superblock(run);
    corrupt_snapshots(run);
    corrupt_pages(run);
    corrupt_page_after_end(run);
    corrupt_two_nodes(run);
    run->sim->totals->corruptions += run->count;
}

static void play_small(struct sim *sim)
{
    struct corruption run = {.sim = sim};
    sim->unknown_sender.ppm = 0;
    load_small(&run);
    corrupt_all(&run);
}

static void play_wrapped(struct sim *sim)
{
    struct corruption run = {.sim = sim};
    sim->unknown_sender.ppm = 0;
    load_wrapped(&run);
    corrupt_all(&run);
}

const struct sim_mode corruption_modes[CORRUPTION_MODES] = {
    {.prepare = prepare_small, .play = play_small},
    {.prepare = prepare_wrapped, .play = play_wrapped},
};
