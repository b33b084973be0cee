/* crash_world.c: see crash_world.h. */
#include "tests/support/storage/crash_world.h"

#include "engine/base/crc.h"
#include "storage/layout/format.h"
#include "storage/layout/snapshot.h"
#include "storage/layout/superblock.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

uint64_t world_below(struct world *world, uint64_t bound)
{
    return prng_below(&world->prng, bound);
}

bool world_percent(struct world *world, uint32_t chance)
{
    return prng_chance(&world->prng, chance * PERCENT);
}

static uint64_t entry_end(const struct leader_log *log, uint64_t index)
{
    const struct leader_entry *source = &log->entries[index];
    return index == 0 ? 0 : source->position + (uint64_t)source->pages * PAGE_BYTES;
}

static bool same_entry(const struct leader_entry *a, const struct leader_entry *b)
{
    return a->term == b->term && a->previous_term == b->previous_term && a->position == b->position;
}

/* ---- Leaders ---- */

static void leader_append(struct world *world)
{
    static const uint32_t sizes[] = {1, 1, 2, 3, RECORD_PAGES};
    struct leader_log *log = world->leader;
    if (log->count == ENTRIES_MAX - 1) {
        return;
    }
    uint64_t index = ++log->count;
    log->entries[index] = (struct leader_entry){
        .term = world->leader_term,
        .previous_term = log->entries[index - 1].term,
        .position = entry_end(log, index - 1),
        .pages = sizes[world_below(world, 5)],
        .forged = world->mix->forge && world_percent(world, 50),
    };
}

static void elect(struct world *world)
{
    const struct leader_log *bases[LOGS_MAX];
    uint32_t base_count = 0;
    for (uint32_t i = 0; i < world->log_count; i++) {
        const struct leader_log *log = &world->logs[i];
        bool keeps = log->count >= world->commit;
        for (uint64_t k = 1; keeps && k <= world->commit; k++) {
            keeps = same_entry(&log->entries[k], &world->leader->entries[k]);
        }
        if (keeps) {
            bases[base_count++] = log;
        }
    }
    if (world->log_count == LOGS_MAX) {
        return;
    }
    const struct leader_log *base = bases[world_below(world, base_count)];
    uint32_t keep = (uint32_t)prng_between(&world->prng, world->commit, base->count);
    struct leader_log *log = &world->logs[world->log_count++];
    log->count = keep;
    memcpy(log->entries, base->entries, (keep + 1) * sizeof log->entries[0]);
    world->leader = log;
    world->leader_term += prng_between(&world->prng, 1, 2);
    world->verified = 0;
    leader_append(world);
}

/* ---- The replica ---- */

static void receive(struct world *world)
{
    if (world->want_hard_state || world->want_truncate) {
        return;
    }
    if (world->hard.term < world->leader_term) {
        world->hard.term = world->leader_term;
        world->hard.entry_term = world->leader_term;
        world->hard.vote = (uint8_t)world_below(world, 4);
        if (world->hard.vote_threshold.index != 0 && world_percent(world, 20)) {
            /* A leader has replicated everything again. */
            world->hard.vote_threshold = (struct entry_id){0, 0};
            world->truncated_ack = (struct entry_id){0, 0};
        }
        world->want_hard_state = true;
        wal_set_hard_state(world->wal, &world->hard);
        return;
    }
    struct leader_log *replica_log = &world->replica_log;
    uint64_t index =
        (world->verified < replica_log->count ? world->verified : replica_log->count) + 1;
    for (; index <= world->leader->count; index++) {
        const struct leader_entry *source = &world->leader->entries[index];
        if (index > replica_log->count) {
            replica_log->entries[index] = *source;
            replica_log->count = (uint32_t)index;
            world->verified = index;
            return;
        }
        if (!same_entry(&replica_log->entries[index], source)) {
            struct entry_id keep = {.term = replica_log->entries[index - 1].term,
                                    .index = index - 1};
            world->want_truncate = true;
            world->truncate_keep = keep.index;
            world->truncate_epoch = wal_epoch(world->wal) + 1;
            wal_truncate(world->wal, keep, entry_end(replica_log, keep.index));
            return;
        }
        world->verified = index;
    }
}

/* Client data that looks like the first page of an entry, in every page but the first. */
static void forge_body(struct world *world,
                       const struct leader_entry *source,
                       uint8_t *entry,
                       const struct entry_header *header)
{
    for (uint32_t page = 1; page < header->pages; page++) {
        uint64_t position = header->position + (uint64_t)page * PAGE_BYTES;
        uint8_t *at = entry + (size_t)page * PAGE_BYTES;
        alignas(8) static uint8_t forged[PAGE_BYTES];
        struct entry_header false_header = {
            .kind = ENTRY_NOOP,
            .cluster = CLUSTER,
            .term = header->term,
            .index = header->index + source->forged_ahead,
            .previous_term = header->term,
            .position = position,
        };
        entry_seal(forged, &false_header);
        const struct node_header node = {
            .node = NODE,
            .store = STORE,
            .epoch = source->forged_epoch,
            .durable_position = position,
            .position = position,
        };
        node_header_seal(forged, &node);
        memcpy(at, forged, ENTRY_BODY_OFFSET);
        world->counts.forged_pages++;
    }
}

/* The content follows from term and index. */
static void
entry_make(struct world *world, const struct leader_entry *source, uint64_t index, uint8_t *entry)
{
    struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .pages = (uint8_t)source->pages,
        .cluster = CLUSTER,
        .term = source->term,
        .index = index,
        .previous_term = source->previous_term,
        .position = source->position,
        .first_offset = index - 1,
        .record_count = 1,
        .body_bytes = entry_body_bytes_max(source->pages) - 48,
    };
    header.body_bytes &= ~7u;
    uint64_t word = source->term << 32 | index;
    for (uint32_t at = 0; at < source->pages * PAGE_BYTES; at += 8) {
        word = word * 6364136223846793005ull + 1442695040888963407ull;
        memcpy(entry + at, &word, 8);
    }
    if (source->forged) {
        forge_body(world, source, entry, &header);
    }
    struct record_header record = {.bytes = header.body_bytes - RECORD_HEADER_BYTES};
    entry_body_write(entry, 0, &record, sizeof record);
    entry_seal(entry, &header);
}

bool world_entry(struct world *world, struct entry_id id, uint8_t *entry)
{
    const struct leader_log *log = &world->replica_log;
    for (uint32_t i = 0; i <= world->log_count; i++) {
        if (id.index >= 1 && id.index <= log->count && log->entries[id.index].term == id.term) {
            entry_make(world, &log->entries[id.index], id.index, entry);
            return true;
        }
        log = &world->logs[i];
    }
    return false;
}

static void submit(struct world *world)
{
    uint64_t until = world->want_truncate ? world->truncate_keep : world->replica_log.count;
    if (world->want_hard_state || world->submitted >= until) {
        return;
    }
    uint8_t *bytes =
        world->write_slots + (size_t)(world->write_number % WRITE_SLOTS) * WRITE_PAGES * PAGE_BYTES;
    uint64_t first = world->submitted + 1;
    uint64_t last = first + world_below(world, 3);
    struct wal_write write = {.bytes = bytes,
                              .position = world->replica_log.entries[first].position};
    last = last > until ? until : last;
    while (entry_end(&world->replica_log, last) - write.position > WINDOW_PAGES * PAGE_BYTES) {
        last--;
    }
    for (uint64_t index = first; index <= last; index++) {
        struct leader_entry *source = &world->replica_log.entries[index];
        if (source->forged && source->forged_ahead == 0) {
            source->forged_epoch = wal_epoch(world->wal);
            source->forged_ahead = 1 + (uint32_t)world_below(world, 3);
        }
        entry_make(world, source, index, bytes + (source->position - write.position));
    }
    write.byte_count = (uint32_t)(entry_end(&world->replica_log, last) - write.position);
    write.first = (struct entry_id){.term = world->replica_log.entries[first].term, .index = first};
    write.last = (struct entry_id){.term = world->replica_log.entries[last].term, .index = last};
    if (wal_write(world->wal, &write)) {
        world->submitted = last;
        world->write_number++;
        world->counts.wraps += write.position % world->geometry.ring_bytes + write.byte_count >
                               world->geometry.ring_bytes;
    }
}

/* Complete a write. If it proves a higher durable position, remember that. */
static void complete_one(struct world *world, uint32_t number)
{
    const struct disk_io io = world->model.flights[number];
    bool log_write = io.offset >= world->geometry.ring_offset;
    uint32_t lost_ppm = 0;
    if (log_write && world->mix->lost_ppm > 0 && world->faults == 0 &&
        prng_chance(&world->prng, world->mix->lost_ppm)) {
        lost_ppm = 70 * PERCENT;
        world->faults++;
        world->dirty = true;
    }
    struct watermark mark;
    if (watermark_decode(io.buffer, CLUSTER, STORE, &mark) &&
        mark.position > world->evidence_position) {
        world->evidence_position = mark.position;
    }
    disk_model_complete(&world->model, number, &world->prng, lost_ppm);
    for (uint32_t at = 0; log_write && at < io.bytes; at += PAGE_BYTES) {
        struct node_header node;
        const uint8_t *page = disk_model_page(&world->model, io.offset + at);
        memcpy(&node, page, sizeof node);
        bool there = memcmp(page, (const uint8_t *)io.buffer + at, PAGE_BYTES) == 0;
        bool head = page_mark_of(page).position % PAGE_BYTES == 0;
        if (there && head && node.durable_position > world->evidence_position) {
            world->evidence_position = node.durable_position;
        }
    }
}

static bool is_log_write(const struct world *world, uint32_t number)
{
    return world->model.flights[number].offset >= world->geometry.ring_offset;
}

static void complete_random(struct world *world, bool log_write)
{
    uint32_t candidates[DISK_QUEUE_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < world->model.flight_count; i++) {
        if (is_log_write(world, i) == log_write) {
            candidates[count++] = i;
        }
    }
    if (count > 0) {
        complete_one(world, candidates[world_below(world, count)]);
    }
}

void world_truncate(struct world *world, uint64_t keep)
{
    struct leader_log *replica_log = &world->replica_log;
    uint64_t end = entry_end(replica_log, keep);
    world->evidence_position = world->evidence_position > end ? end : world->evidence_position;
    replica_log->count = (uint32_t)keep;
    world->acked = world->acked > keep ? keep : world->acked;
    world->submitted = world->submitted > keep ? keep : world->submitted;
    world->verified = world->verified > keep ? keep : world->verified;
}

/* Observe what has become durable, as a replica does after every poll. */
static void observe(struct world *world)
{
    world->now_ns += STEP_NS;
    wal_poll(world->wal, world->now_ns);
    const struct hard_state hard = wal_hard_durable(world->wal);
    if (world->want_hard_state && hard.term == world->hard.term && hard.vote == world->hard.vote) {
        world->want_hard_state = false;
    }
    if (world->want_truncate && wal_epoch(world->wal) == world->truncate_epoch) {
        world->want_truncate = false;
        world->counts.truncations++;
        world_truncate(world, world->truncate_keep);
    }
    if (world->want_start && wal_start_durable(world->wal).position == world->start.position) {
        world->want_start = false;
        world->counts.trims++;
    }
    world->observed.epoch = wal_epoch(world->wal);
    world->observed.term = hard.term;
    world->observed.vote = hard.vote;
    world->observed.start = wal_start_durable(world->wal).position;
}

static void ack(struct world *world)
{
    uint64_t durable = wal_durable(world->wal).index;
    uint64_t most = durable < world->verified ? durable : world->verified;
    if (!world->want_hard_state && most > world->acked) {
        world->acked = most;
    }
}

static void commit(struct world *world)
{
    uint64_t index = prng_between(&world->prng, world->commit, world->leader->count);
    if (index > world->commit && world->leader->entries[index].term == world->leader_term) {
        world->commit = index;
    }
}

/* Trim to a segment boundary: first its snapshot, then the start. */
static void trim(struct world *world)
{
    if (world->want_start || world->want_hard_state || world->want_truncate) {
        return;
    }
    uint64_t most = wal_durable(world->wal).index;
    most = most < world->commit ? most : world->commit;
    most = most < world->verified ? most : world->verified;
    const struct leader_log *replica_log = &world->replica_log;
    uint64_t choices[ENTRIES_MAX];
    uint32_t choice_count = 0;
    uint64_t segment_bytes = world->geometry.segment_bytes;
    for (uint64_t i = wal_start_durable(world->wal).last.index + 2; i + 1 <= most; i++) {
        uint64_t saved = replica_log->entries[i - 1].position;
        if (replica_log->entries[i].position / segment_bytes != saved / segment_bytes) {
            choices[choice_count++] = i;
        }
    }
    if (choice_count == 0) {
        return;
    }
    uint64_t first = choices[world_below(world, choice_count)];
    world->start = (struct log_start){
        .position = replica_log->entries[first].position,
        .last = {.term = replica_log->entries[first - 1].term, .index = first - 1},
        .offset = first - 1,
    };
    char bytes[64];
    int count = snprintf(bytes, sizeof bytes, "state at %" PRIu64, world->start.position);
    if (wal_put_snapshot(world->wal, &world->start, bytes, (uint32_t)count)) {
        world->want_start = true;
        wal_trim(world->wal, &world->start);
    }
}

void world_step(struct world *world)
{
    uint64_t drawn = world_below(world, 1000);
    bool pending = world->model.flight_count > 0;
    if (pending && world_percent(world, 25)) {
        complete_random(world, false);
    } else if (drawn < 250) {
        leader_append(world);
    } else if (drawn < 500) {
        receive(world);
    } else if (drawn < 650) {
        submit(world);
    } else if (drawn < 800) {
        complete_random(world, true);
    } else if (drawn < 860) {
        ack(world);
    } else if (drawn < 890) {
        commit(world);
    } else if (drawn < 930) {
        elect(world);
    } else if (drawn < 960) {
        trim(world);
    } else {
        world->now_ns += IDLE_STEP_NS;
    }
    observe(world);
}

/* ---- Crashes and faults ---- */

void world_save(struct world *world)
{
    world->saved = (struct saved){
        .count = world->replica_log.count,
        .submitted = world->submitted,
        .acked = world->acked,
        .verified = world->verified,
        .evidence_position = world->evidence_position,
        .opening_epoch = world->opening_epoch,
        .opening_last = world->opening_last,
        .want_hard_state = world->want_hard_state,
        .want_truncate = world->want_truncate,
        .want_start = world->want_start,
        .opening = world->opening,
        .opening_with_threshold = world->opening_with_threshold,
        .truncated_ack = world->truncated_ack,
        .observed = world->observed,
    };
}

void world_restore(struct world *world)
{
    const struct saved *saved = &world->saved;
    world->replica_log.count = saved->count;
    world->submitted = saved->submitted;
    world->acked = saved->acked;
    world->verified = saved->verified;
    world->evidence_position = saved->evidence_position;
    world->opening_epoch = saved->opening_epoch;
    world->opening_last = saved->opening_last;
    world->want_hard_state = saved->want_hard_state;
    world->want_truncate = saved->want_truncate;
    world->want_start = saved->want_start;
    world->opening = saved->opening;
    world->opening_with_threshold = saved->opening_with_threshold;
    world->truncated_ack = saved->truncated_ack;
    world->observed = saved->observed;
}

static void page_corrupt(struct world *world, uint64_t position)
{
    struct ring_part parts[2];
    (void)ring_split(&world->geometry, position, PAGE_BYTES, parts);
    uint8_t *page = disk_model_page(&world->model, parts[0].offset);
    uint64_t drawn = world_below(world, 10);
    if (drawn < 3) { /* The mark is wrong, but the headers can be read. */
        page[NODE_HEADER_BYTES + ENTRY_HEADER_BYTES + world_below(world, 3900)] ^= 0x10;
    } else if (drawn < 5) { /* Only the node header is wrong. */
        page[world_below(world, NODE_HEADER_BYTES)] ^= (uint8_t)(1u << world_below(world, 8));
    } else if (drawn < 7) {
        disk_model_unreadable(&world->model, parts[0].offset);
    } else if (drawn < 9) { /* One bit. */
        page[world_below(world, PAGE_BYTES)] ^= (uint8_t)(1u << world_below(world, 8));
    } else {
        for (uint32_t i = 0; i < PAGE_BYTES; i += 8) {
            uint64_t word = prng_next(&world->prng);
            memcpy(page + i, &word, 8);
        }
    }
    world->faults++;
    world->dirty = true;
    world->counts.corrupt_pages++;
}

static void pages_corrupt(struct world *world)
{
    uint64_t acked_end = entry_end(&world->replica_log, world->acked) / PAGE_BYTES;
    uint64_t start = world->observed.start / PAGE_BYTES;
    uint64_t count = world->mix->several_faults ? prng_between(&world->prng, 1, 3) : 1;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t page = start + world_below(world, SEGMENTS * SEGMENT_PAGES);
        if (acked_end > start && world_percent(world, 70)) {
            page = start + world_below(world, acked_end - start);
        }
        if (acked_end > start && world_percent(world, 30)) {
            uint64_t reach = acked_end - start < 4 ? acked_end - start : 4;
            page = acked_end - 1 - world_below(world, reach);
        }
        page_corrupt(world, page * PAGE_BYTES);
    }
    if (world_percent(world, 10)) {
        disk_model_page(&world->model, layout_watermark_at((uint32_t)world_below(world, 2)))[9] ^=
            1;
    }
}

static uint32_t copy_crc(struct world *world, uint32_t slot, uint32_t copy)
{
    return crc32c(0, disk_model_page(&world->model, layout_superblock_at(slot, copy)), PAGE_BYTES);
}

static void superblock_corrupt(struct world *world)
{
    uint32_t slot = (uint32_t)world_below(world, SUPERBLOCK_SLOTS);
    uint32_t copy = (uint32_t)world_below(world, SUPERBLOCK_COPIES);
    uint8_t *page = disk_model_page(&world->model, layout_superblock_at(slot, copy));
    page[world_below(world, sizeof(struct superblock))] ^= (uint8_t)(1u << world_below(world, 8));
    world->corrupt_crc[slot][copy] = copy_crc(world, slot, copy);
    world->counts.corrupt_copies++;
}

/* Corrupt one copy of the start's snapshot, and always the same one until the next opening. */
static void snapshot_corrupt(struct world *world)
{
    if (world->observed.start == 0) {
        return;
    }
    if (world->corrupt_snapshot == 0) {
        world->corrupt_snapshot = 1 + (uint32_t)world_below(world, SNAPSHOT_COPIES);
    }
    uint64_t segment = segment_number(&world->geometry, world->observed.start);
    uint64_t at = snapshot_offset(&world->geometry, segment, world->corrupt_snapshot - 1);
    /* The page of the header, or the first one of the snapshot's bytes. */
    uint64_t page = world_below(world, 2) * PAGE_BYTES;
    if (world_percent(world, 30)) {
        disk_model_unreadable(&world->model, at + page);
    } else {
        disk_model_page(&world->model, at + page)[world_below(world, 14)] ^= 0x10;
    }
    world->counts.corrupt_snapshots++;
}

bool world_copy_is_corrupt(struct world *world, uint32_t slot, uint32_t copy)
{
    uint32_t crc = world->corrupt_crc[slot][copy];
    return crc != 0 && crc == copy_crc(world, slot, copy);
}

void world_crash(struct world *world)
{
    const struct mix *mix = world->mix;
    world->counts.crashes++;
    world->counts.in_flight += world->model.flight_count > 0;
    disk_model_crash(&world->model, &world->prng, mix->tear_ppm);
    if (mix->corrupt_ppm > 0 && prng_chance(&world->prng, mix->corrupt_ppm) &&
        (mix->several_faults || world->faults == 0)) {
        pages_corrupt(world);
    }
    if (mix->superblock_corrupt_ppm > 0 && prng_chance(&world->prng, mix->superblock_corrupt_ppm)) {
        superblock_corrupt(world);
    }
    if (mix->snapshot_corrupt_ppm > 0 && prng_chance(&world->prng, mix->snapshot_corrupt_ppm)) {
        snapshot_corrupt(world);
    }
}

void world_reset(struct world *world, uint64_t seed)
{
    prng_init(&world->prng, seed);
    disk_model_reset(&world->model);
    world->now_ns = 0;
    world->log_count = 1;
    world->leader = &world->logs[0];
    world->leader->count = 0;
    world->leader->entries[0] = (struct leader_entry){0};
    world->leader_term = 1;
    world->replica_log.count = 0;
    world->replica_log.entries[0] = (struct leader_entry){0};
    world->commit = world->submitted = world->acked = world->verified = 0;
    world->want_hard_state = world->want_truncate = world->want_start = world->opening =
        world->dirty = false;
    world->opening_with_threshold = false;
    world->truncated_ack = (struct entry_id){0, 0};
    world->evidence_position = world->faults = 0;
    memset(world->corrupt_crc, 0, sizeof world->corrupt_crc);
    world->corrupt_snapshot = 0;
    world->observed = (struct observed){.epoch = 1};
    world_save(world);
    const struct format_config config = {
        .cluster = CLUSTER,
        .store = STORE,
        .node = NODE,
        .segment_bytes = SEGMENT_PAGES * PAGE_BYTES,
        .window_bytes = WINDOW_PAGES * PAGE_BYTES,
        .small = true,
    };
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct fault fault = {0};
    int result = storage_format(&world->model.disk, &config, page, &world->geometry, &fault);
    ASSERT(result == 0);
    ASSERT(world->geometry.segment_count == SEGMENTS);
}

bool world_log_is_whole(struct world *world)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    const struct recover_config any = {.buffer = buffer};
    struct recovery found;
    struct fault fault = {0};
    int result = recover(&world->model.disk, &any, &found, &fault);
    ASSERT(result == 0);
    return recover_is_whole(&found);
}
