/* test_storage_crashes.c: the log and its recovery in random crash histories.
 *
 *     test_storage_crashes [--mix NAME] [--histories N] [--seed N]
 *
 * tests/support/storage/crash_world.h has the surroundings. Power cuts happen at any moment, also
 * within a superblock update, an opening or a repair. Pages in flight are then written, absent or
 * torn; pages become corrupt, and the disk loses writes that it reported as done. After each crash
 * recovery runs twice, and the result is compared with what the test knows:
 *
 *   1  A power cut alone leaves neither a suspect nor a damaged log.
 *   2  The prefix has no entry that was truncated or never written.
 *   3  A whole log has every acknowledged entry. Of any other log the true last entry, the vote
 *      threshold and every known entry are right.
 *   4  Recovery gives the same result twice and never an older superblock than the replica has
 *      acted on. A damaged log is refused without a write.
 *   5  A superblock is refused only if both copies of a slot are corrupt.
 *   6  A repair ends, at the latest when the log is whole. Its beginning changes only the
 *      incarnation.
 *   7  The vote threshold covers every acknowledged entry that an opening truncated.
 *
 * A whole log is opened and continues. Any other log is repaired with entries that some node had,
 * and then checked again. If no entry can repair it, it is opened with a vote threshold, or its
 * history ends.
 *
 * A mix of faults must show what it is for within 1,000 histories.
 */
#include "storage/layout/superblock.h"
#include "storage/recovery/log_repair.h"
#include "tests/support/storage/crash_world.h"
#include "tests/support/storage/walk_check.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t RESTARTS_MAX = 40;
constexpr uint32_t CRASHES = 4;
/* This many histories must show what a mix is for. */
constexpr uint32_t PROOF_HISTORIES = 1000;

static const struct mix mixes[] = {
    {.name = "power"},
    {.name = "power_forge", .forge = true},
    {.name = "tears", .tear_ppm = 15 * PERCENT},
    {.name = "rot", .corrupt_ppm = 50 * PERCENT},
    {.name = "rot_multi", .corrupt_ppm = 60 * PERCENT, .several_faults = true},
    {.name = "rot_tears", .corrupt_ppm = 50 * PERCENT, .tear_ppm = 10 * PERCENT},
    {.name = "lost", .lost_ppm = 5 * PERCENT},
    {.name = "sbrot", .superblock_corrupt_ppm = 30 * PERCENT},
    {.name = "staterot", .snapshot_corrupt_ppm = 60 * PERCENT},
    {.name = "all",
     .snapshot_corrupt_ppm = 30 * PERCENT,
     .corrupt_ppm = 30 * PERCENT,
     .tear_ppm = 10 * PERCENT,
     .several_faults = true,
     .forge = true},
};
constexpr uint64_t MIX_COUNT = sizeof mixes / sizeof mixes[0];

/* The flags that repeat the current history, prepared for the signal handler. */
static char running[128];

static void print_where(int number)
{
    (void)number;
    (void)!write(STDERR_FILENO, "aborted in ", 11);
    (void)!write(STDERR_FILENO, running, strnlen(running, sizeof running));
    (void)!write(STDERR_FILENO, "\n", 1);
    signal(SIGABRT, SIG_DFL);
    raise(SIGABRT);
}

static bool violated(const struct world *world, const char *what)
{
    const struct recovery *found = &world->found;
    fprintf(stderr,
            "VIOLATION %s: %s\n"
            "  %s: T %" PRIu64 " D %" PRIu64 " start %" PRIu64 " truncated at %" PRIu64
            " epoch %" PRIu64 " prefix to (%" PRIu64 ", %" PRIu64 ") true last (%" PRIu64
            ", %" PRIu64 ") bad %u acked %" PRIu64 " held %u\n  %s\n",
            what, running, recover_kind_name(found->kind), found->end_position / PAGE_BYTES,
            found->durable_position / PAGE_BYTES, found->start.position / PAGE_BYTES,
            found->truncate_position / PAGE_BYTES, found->epoch, found->last.term,
            found->last.index, found->true_last.term, found->true_last.index, found->bad_pages,
            world->acked, world->replica_log.count, found->what);
    return false;
}

/* ---- Recovery and its checks ---- */

static void visit_entry(void *context, const uint8_t *entry)
{
    struct world *world = context;
    const struct entry_header *header = entry_header_of(entry);
    if (world->prefix_count < ENTRIES_MAX) {
        world->prefix[world->prefix_count++] =
            (struct entry_id){.term = header->term, .index = header->index};
    }
}

static void
visit_snapshot(void *context, const struct log_start *start, const void *bytes, uint32_t count)
{
    struct world *world = context;
    char expected[64];
    int length = snprintf(expected, sizeof expected, "state at %" PRIu64, start->position);
    bool right = count == (uint32_t)length && memcmp(expected, bytes, count) == 0;
    world->snapshot_calls += right ? 1 : 1000;
}

static void visit_known(void *context, struct entry_id id, uint64_t position)
{
    struct world *world = context;
    (void)position;
    for (uint32_t i = 0; i < world->known_count; i++) {
        if (world->known[i].index == id.index) {
            world->known[i] = id;
            return;
        }
    }
    if (world->known_count < ENTRIES_MAX) {
        world->known[world->known_count++] = id;
    }
}

/* CHECK_OPEN: the log is already open. */
enum check { CHECK_CONTINUE, CHECK_OPEN, CHECK_END, CHECK_VIOLATED };

/* The interrupted opening took effect: the log ends where it truncated it. */
static void opening_done(struct world *world)
{
    uint64_t acked = world->acked;
    if (world->opening_with_threshold && acked > world->opening_last) {
        const struct entry_id id = {.term = world->replica_log.entries[acked].term, .index = acked};
        if (entry_id_compare(id, world->truncated_ack) > 0) {
            world->truncated_ack = id;
        }
        world->counts.acked_truncated++;
    }
    world_truncate(world, world->opening_last);
}

/* Find out which pending updates took effect before the crash. */
static void resolve_pending(struct world *world)
{
    const struct recovery *found = &world->found;
    bool risen = found->epoch == world->observed.epoch + 1;
    if (world->want_truncate && risen && !world->opening) {
        world_truncate(world, world->truncate_keep);
    }
    if (world->opening && found->epoch == world->opening_epoch) {
        opening_done(world);
    }
    world->want_truncate = false;
    world->want_hard_state = false;
    world->want_start = false;
    world->opening = false;
    world->opening_with_threshold = false;
    world->observed.epoch = found->epoch;
    world->observed.incarnation = found->incarnation;
    world->observed.term = found->hard.term;
    world->observed.vote = found->hard.vote;
    world->observed.start = found->start.position;
}

static const char *check_superblock(const struct world *world)
{
    const struct recovery *found = &world->found;
    if (found->epoch < world->observed.epoch || found->incarnation < world->observed.incarnation ||
        found->hard.term < world->observed.term || found->start.position < world->observed.start) {
        return "4 the superblock is older than one that was acted on";
    }
    if (found->hard.term == world->observed.term && found->hard.vote != world->observed.vote) {
        return "4 the vote changed within a term";
    }
    if (found->epoch > world->observed.epoch + 1) {
        return "4 an epoch that was never requested";
    }
    return nullptr;
}

static const char *check_prefix(struct world *world)
{
    const struct recovery *found = &world->found;
    bool healthy = found->kind == RECOVER_CLEAN || found->kind == RECOVER_TORN;
    bool pure = !world->dirty;
    if (pure && world->mix->tear_ppm == 0 && !healthy) {
        return "1 a power cut alone left a log that is not whole";
    }
    if (pure && found->kind == RECOVER_DAMAGED) {
        return "1 torn pages alone left a damaged log";
    }
    for (uint32_t i = 0; i < world->prefix_count; i++) {
        uint64_t index = found->start.last.index + 1 + i;
        const struct leader_entry *source = &world->replica_log.entries[index];
        bool right = world->prefix[i].index == index && index <= world->replica_log.count &&
                     world->prefix[i].term == source->term;
        if (!right && !healthy && world->mix->lost_ppm > 0) {
            /* Only a peer can confirm the prefix of a damaged log. */
            world->counts.lost_unproven++;
            break;
        }
        if (!right && (healthy || found->mismatch_index == 0)) {
            return index <= world->acked
                       ? "2 the prefix has another entry than the acknowledged one"
                       : "2 the prefix has an entry that was truncated or never written";
        }
    }
    if (found->start.position > 0 && world->snapshot_calls != 1) {
        return "2 recovery returned no snapshot of the start, or a wrong one";
    }
    for (uint32_t copy = 0; copy < SNAPSHOT_COPIES; copy++) {
        if (found->snapshot_errors[copy] != nullptr && world->corrupt_snapshot != 1 + copy) {
            return "2 a copy of the start's snapshot is bad, but was never corrupted";
        }
    }
    return nullptr;
}

/* What recovery says about a log that is not whole. */
static const char *check_finding(struct world *world)
{
    const struct recovery *found = &world->found;
    const struct leader_log *replica_log = &world->replica_log;
    struct entry_id acked = {.term = replica_log->entries[world->acked].term,
                             .index = world->acked};
    if (world->acked > found->start.last.index) {
        if (entry_id_compare(found->true_last, acked) < 0 && !found->tail_unreadable) {
            return "3 the true last entry is below an acknowledged one";
        }
        if (entry_id_compare(found->vote_threshold, acked) < 0) {
            return "3 the vote threshold is below an acknowledged entry";
        }
    }
    uint64_t last = found->true_last.index;
    if (last > replica_log->count || (last > found->start.last.index &&
                                      replica_log->entries[last].term != found->true_last.term)) {
        return "3 the true last entry was truncated or never written";
    }
    for (uint32_t i = 0; i < world->known_count; i++) {
        struct entry_id id = world->known[i];
        bool right =
            id.index <= replica_log->count && replica_log->entries[id.index].term == id.term;
        if (!right && world->mix->lost_ppm > 0) {
            world->counts.lost_unproven++;
        } else if (!right && id.index != found->mismatch_index) {
            return "3 a known entry was truncated or never written";
        }
    }
    return nullptr;
}

static int recover_once(struct world *world, struct recovery *found, struct fault *fault)
{
    const struct recover_visitor visitor = {
        .entry = visit_entry, .snapshot = visit_snapshot, .known = visit_known, .context = world};
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    const struct recover_config expected = {
        .cluster = CLUSTER, .node = NODE, .buffer = buffer, .visitor = &visitor};
    world->prefix_count = 0;
    world->known_count = 0;
    world->snapshot_calls = 0;
    memset(found, 0, sizeof *found);
    return recover(&world->model.disk, &expected, found, fault);
}

/* Whether both copies of a slot are corrupt. A crash alone never causes a refusal. */
static bool refusal_is_justified(struct world *world)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct superblock_set set;
    struct fault fault;
    if (superblock_load(&world->model.disk, page, &set, &fault) == 0) {
        return false;
    }
    for (uint32_t slot = 0; slot < SUPERBLOCK_SLOTS; slot++) {
        if (!set.valid[slot][0] && !set.valid[slot][1]) {
            return world_copy_is_corrupt(world, slot, 0) && world_copy_is_corrupt(world, slot, 1);
        }
    }
    return false;
}

static enum check check_recovery(struct world *world)
{
    struct fault fault = {0};
    struct recovery again;
    uint64_t writes = world->model.write_count;
    int result = recover_once(world, &again, &fault);
    int second = recover_once(world, &world->found, &fault);
    if (result != second || writes != world->model.write_count) {
        violated(world, "4 recovery wrote, or returned two results");
        return CHECK_VIOLATED;
    }
    if (result != 0) {
        world->counts.refused++;
        if (refusal_is_justified(world)) {
            return CHECK_END;
        }
        fprintf(stderr, "%s\n", fault.text);
        violated(world, "5 a superblock was refused without corruption");
        return CHECK_VIOLATED;
    }
    world->counts.kinds[world->found.kind]++;
    /* Both structures were zeroed, including their padding. */
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison) */
    bool is_same = memcmp(&again, &world->found, sizeof again) == 0;
    const char *wrong = is_same ? nullptr : "4 recovery gave two different results";
    world_restore(world);
    wrong = wrong != nullptr ? wrong : check_superblock(world);
    if (wrong != nullptr) {
        violated(world, wrong);
        return CHECK_VIOLATED;
    }
    resolve_pending(world);
    wrong = entry_id_compare(world->found.hard.vote_threshold, world->truncated_ack) < 0
                ? "7 the vote threshold is below a truncated acknowledged entry"
                : check_prefix(world);
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    wrong = wrong != nullptr ? wrong : walk_check(&world->model.disk, &world->found, buffer);
    bool healthy = world->found.kind == RECOVER_CLEAN || world->found.kind == RECOVER_TORN;
    if (wrong == nullptr && !healthy) {
        wrong = check_finding(world);
    }
    if (wrong == nullptr && healthy && world->acked > world->found.last.index) {
        uint64_t evidence_position = world->evidence_position > world->found.truncate_position
                                         ? world->evidence_position
                                         : world->found.truncate_position;
        if (world->mix->lost_ppm > 0 && evidence_position <= world->found.end_position) {
            world->counts.lost_without_evidence++; /* There is no evidence of the loss. */
            return CHECK_END;
        }
        wrong = "3 a whole log lacks an acknowledged entry";
    }
    if (wrong != nullptr) {
        violated(world, wrong);
        return CHECK_VIOLATED;
    }
    return CHECK_CONTINUE;
}

static void wal_make(struct world *world)
{
    mem_init(&world->mem, world->mem.base, world->mem.bytes);
    const struct wal_config config = {.cluster = CLUSTER, .node = NODE, .disk = &world->model.disk};
    world->wal = wal_create(&world->mem, &config);
}

/* The writes that make the superblock's copies equal. */
static uint32_t copies_unequal(struct world *world)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    struct superblock_set set;
    struct fault fault;
    uint32_t count = 0;
    int result = superblock_load(&world->model.disk, page, &set, &fault);
    ASSERT(result == 0);
    for (uint32_t slot = 0; slot < SUPERBLOCK_SLOTS; slot++) {
        const struct superblock *copies = set.copies[slot];
        count +=
            !set.valid[slot][0] || !set.valid[slot][1] || copies[0].sequence != copies[1].sequence;
    }
    return count;
}

/* An opening must refuse a damaged log and write nothing. */
static bool opening_refuses(struct world *world)
{
    struct fault fault = {0};
    struct recovery found;
    uint64_t writes = world->model.write_count;
    wal_make(world);
    int result = wal_open(world->wal, WAL_WHOLE, nullptr, &found, &fault);
    if (result == 0 || fault.code != FAULT_FAILED || world->model.write_count != writes) {
        violated(world, "4 a damaged log was opened or written");
        return false;
    }
    return true;
}

/* Open a log whose last entry becomes `last`. A power cut may interrupt the opening. */
static bool log_open(struct world *world, enum wal_accept accept, const struct entry_id *last)
{
    struct fault fault = {0};
    struct recovery found;
    wal_make(world);
    uint32_t unequal = copies_unequal(world);
    uint32_t death = world_percent(world, 20) ? (uint32_t)world_below(world, 5) : DISK_MODEL_ALIVE;
    world->model.writes_until_death = death;
    if (death >= unequal) { /* Both copies have the update that recovery found, so it counts. */
        world->opening = true;
        world->opening_with_threshold = accept == WAL_WITH_THRESHOLD;
        world->opening_epoch = world->found.epoch + 1;
        world->opening_last = last->index;
        world_save(world);
    }
    if (wal_open(world->wal, accept, nullptr, &found, &fault) != 0) {
        world->counts.opens_interrupted++;
        world_crash(world);
        return false;
    }
    world->counts.opens++;
    world->counts.opened_with_threshold += accept == WAL_WITH_THRESHOLD;
    world->counts.snapshots_restored += wal_counters(world->wal)->states_mended;
    world->corrupt_snapshot = 0;
    world->model.writes_until_death = DISK_MODEL_ALIVE;
    world->model.automatic = false;
    opening_done(world);
    world->opening = false;
    world->opening_with_threshold = false;
    world->submitted = world->replica_log.count;
    world->observed.epoch = wal_epoch(world->wal);
    world->observed.incarnation = wal_incarnation(world->wal);
    world->hard = wal_hard_durable(world->wal);
    return true;
}

/* No node has the missing entry: open the log with a vote threshold. */
static enum check open_with_threshold(struct world *world, struct log_repair *log_repair)
{
    struct fault fault = {0};
    world->model.writes_until_death = DISK_MODEL_ALIVE;
    int result = log_repair_recover(log_repair, &fault); /* Entries that were restored count. */
    ASSERT(result == 0);
    if (log_repair->state == LOG_REPAIR_WHOLE) {
        return CHECK_CONTINUE;
    }
    world->counts.repairs_impossible++;
    if (!log_open(world, WAL_WITH_THRESHOLD, &log_repair->found.last)) {
        return CHECK_CONTINUE;
    }
    if (entry_id_compare(world->hard.vote_threshold, world->truncated_ack) < 0) {
        violated(world, "7 the opening set a vote threshold below an acknowledged entry");
        return CHECK_VIOLATED;
    }
    return CHECK_OPEN;
}

/* Give the repair the entries that it requests, if any node had them. */
static enum check repair_entries(struct world *world, struct log_repair *log_repair)
{
    static alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
    struct fault fault = {0};
    for (uint32_t i = 0; i < 4 * ENTRIES_MAX && log_repair->state == LOG_REPAIR_WANTS; i++) {
        if (i > 0 && world->model.writes_until_death > 0 && world_log_is_whole(world)) {
            violated(world, "6 the repair requests an entry although the log is whole");
            return CHECK_VIOLATED;
        }
        if (world->mix->lost_ppm == 0 && world_percent(world, 5)) {
            /* Whether it was committed or not, the vote threshold must be right. */
            log_repair_give_up(log_repair);
            break;
        }
        if (!world_entry(world, log_repair->want.id, entry)) {
            world->counts.repairs_unanswered++;
            return CHECK_END;
        }
        int result = log_repair_write(log_repair, entry, &fault);
        /* After a lost write, the entry above can name one that was at another position. */
        if (result == -EINVAL) {
            world->counts.repairs_unanswered++;
            return CHECK_END;
        }
        if (result != 0) {
            world->counts.repairs_interrupted++;
            world_crash(world);
            return CHECK_CONTINUE;
        }
    }
    if (log_repair->state == LOG_REPAIR_WANTS) {
        violated(world, "6 the repair does not end");
        return CHECK_VIOLATED;
    }
    world->counts.entries_restored += log_repair->entries_restored;
    world->counts.repairs += log_repair->state == LOG_REPAIR_WHOLE;
    if (log_repair->state == LOG_REPAIR_LOST) {
        return world->mix->lost_ppm > 0 ? CHECK_END : open_with_threshold(world, log_repair);
    }
    return CHECK_CONTINUE;
}

/* Repair a damaged log. A power cut may interrupt that. */
static enum check repair_log(struct world *world)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    static struct log_repair log_repair;
    struct fault fault = {0};
    const struct log_repair_config config = {
        .disk = &world->model.disk, .cluster = CLUSTER, .node = NODE, .buffer = buffer};
    uint32_t unequal = copies_unequal(world);
    uint32_t death = world_percent(world, 40) ? (uint32_t)world_below(world, 9) : DISK_MODEL_ALIVE;
    world->model.writes_until_death = death;
    if (death >= unequal) {
        world_save(world);
    }
    if (log_repair_begin(&log_repair, &config, &fault) != 0) {
        world->counts.repairs_interrupted++;
        world_crash(world);
        return CHECK_CONTINUE;
    }
    world->observed.incarnation = log_repair.incarnation;
    world_save(world);
    bool same = log_repair.found.epoch == world->found.epoch &&
                log_repair.found.kind == world->found.kind &&
                log_repair.found.truncate_position == world->found.truncate_position;
    if (!same) {
        violated(world, "6 the beginning of a repair changed more than the incarnation");
        return CHECK_VIOLATED;
    }
    enum check check = repair_entries(world, &log_repair);
    world->model.writes_until_death = DISK_MODEL_ALIVE;
    return check;
}

/* Recover, check and open the log. Crashes may happen before and during the opening. */
static enum check restart(struct world *world)
{
    for (uint32_t attempt = 0; attempt < RESTARTS_MAX; attempt++) {
        enum check check = check_recovery(world);
        if (check != CHECK_CONTINUE) {
            return check;
        }
        world->verified = 0;
        if (world_percent(world, 15)) {
            world_crash(world);
            continue;
        }
        if (world->found.kind == RECOVER_DAMAGED || world->found.kind == RECOVER_SUSPECT) {
            check = opening_refuses(world) ? repair_log(world) : CHECK_VIOLATED;
            if (check != CHECK_CONTINUE) {
                return check == CHECK_OPEN ? CHECK_CONTINUE : check;
            }
            continue;
        }
        if (log_open(world, WAL_WHOLE, &world->found.last)) {
            return CHECK_CONTINUE;
        }
    }
    return CHECK_END;
}

static bool history(struct world *world, uint64_t seed)
{
    snprintf(running, sizeof running, "--mix %s --seed %" PRIu64, world->mix->name, seed);
    world_reset(world, seed);
    world->counts.histories++;
    enum check check = restart(world);
    for (uint32_t i = 0; i < CRASHES && check == CHECK_CONTINUE; i++) {
        uint64_t steps = prng_between(&world->prng, 10, 120);
        for (uint64_t k = 0; k < steps; k++) {
            world_step(world);
        }
        world->observed.incarnation = wal_incarnation(world->wal);
        world->counts.watermark_pages += wal_counters(world->wal)->watermark_pages;
        world_save(world);
        world_crash(world);
        check = restart(world);
    }
    return check != CHECK_VIOLATED;
}

static uint64_t case_check(const struct mix *mix, const char *what, uint64_t count)
{
    if (count == 0) {
        fprintf(stderr, "VIOLATION mix %s never had %s\n", mix->name, what);
    }
    return count == 0;
}

/* Check that a mix has shown what it is for. Returns the number of missing cases. */
static uint64_t cases_missing(const struct world *world, uint64_t torn_pages, uint64_t lost_pages)
{
    const struct mix *mix = world->mix;
    const struct counts *counts = &world->counts;
    uint64_t found = counts->kinds[RECOVER_DAMAGED] + counts->kinds[RECOVER_SUSPECT];
    uint64_t zeros = case_check(mix, "crashes with writes in flight", counts->in_flight);
    zeros += case_check(mix, "a clean end", counts->kinds[RECOVER_CLEAN]);
    zeros += case_check(mix, "a torn end", counts->kinds[RECOVER_TORN]);
    zeros += case_check(mix, "truncations", counts->truncations);
    zeros += case_check(mix, "trims", counts->trims);
    zeros += case_check(mix, "wraps", counts->wraps);
    if (mix->tear_ppm > 0) {
        zeros += case_check(mix, "pages torn at 512 bytes", torn_pages);
        zeros += case_check(mix, "a suspect log", counts->kinds[RECOVER_SUSPECT]);
    }
    if (mix->corrupt_ppm > 0) {
        zeros += case_check(mix, "corrupt pages", counts->corrupt_pages);
        zeros += case_check(mix, "a damaged log", counts->kinds[RECOVER_DAMAGED]);
        zeros += case_check(mix, "a repaired log", counts->repairs);
        zeros += case_check(mix, "a crash during a repair", counts->repairs_interrupted);
        zeros +=
            case_check(mix, "a log opened with a vote threshold", counts->opened_with_threshold);
        zeros += case_check(mix, "a truncated acknowledged entry", counts->acked_truncated);
    }
    if (mix->lost_ppm > 0) {
        zeros += case_check(mix, "lost pages", lost_pages);
        zeros += case_check(mix, "a damaged or suspect log", found);
    }
    if (mix->forge) {
        zeros += case_check(mix, "pages that look like an entry", counts->forged_pages);
    }
    if (mix->superblock_corrupt_ppm > 0) {
        zeros += case_check(mix, "corrupt superblock copies", counts->corrupt_copies);
        zeros += case_check(mix, "a refusal", counts->refused);
    }
    if (mix->snapshot_corrupt_ppm > 0) {
        zeros += case_check(mix, "corrupt copies of a snapshot", counts->corrupt_snapshots);
        zeros += case_check(mix, "a restored copy", counts->snapshots_restored);
    }
    return zeros;
}

static uint64_t
run_mix(struct world *world, const struct mix *mix, uint64_t histories, uint64_t seed)
{
    uint64_t violations = 0;
    uint64_t torn_before = world->model.torn_count;
    uint64_t lost_before = world->model.lost_count;
    world->mix = mix;
    memset(&world->counts, 0, sizeof world->counts);
    for (uint64_t i = 0; i < histories; i++) {
        violations += !history(world, seed + i);
        if (violations == 10) {
            break;
        }
    }
    const struct counts *counts = &world->counts;
    printf("%-12s seeds %" PRIu64 ":%" PRIu64 " crashes %" PRIu64 " (%" PRIu64
           " in flight) clean %" PRIu64 " torn %" PRIu64 " damaged %" PRIu64 " suspect %" PRIu64
           " refused %" PRIu64 " lost without evidence %" PRIu64 " unproven %" PRIu64
           " opens %" PRIu64 " (%" PRIu64 " interrupted) truncations %" PRIu64 " trims %" PRIu64
           " watermarks %" PRIu64 " wraps %" PRIu64 " repaired %" PRIu64 " (%" PRIu64
           " entries, %" PRIu64 " interrupted, %" PRIu64 " impossible, %" PRIu64
           " unanswered) opened with a vote threshold %" PRIu64 " (%" PRIu64
           " truncated an acknowledged entry) violations %" PRIu64 "\n",
           mix->name, seed, counts->histories, counts->crashes, counts->in_flight,
           counts->kinds[RECOVER_CLEAN], counts->kinds[RECOVER_TORN],
           counts->kinds[RECOVER_DAMAGED], counts->kinds[RECOVER_SUSPECT], counts->refused,
           counts->lost_without_evidence, counts->lost_unproven, counts->opens,
           counts->opens_interrupted, counts->truncations, counts->trims, counts->watermark_pages,
           counts->wraps, counts->repairs, counts->entries_restored, counts->repairs_interrupted,
           counts->repairs_impossible, counts->repairs_unanswered, counts->opened_with_threshold,
           counts->acked_truncated, violations);
    fflush(stdout);
    if (violations == 0 && histories >= PROOF_HISTORIES) {
        violations = cases_missing(world, world->model.torn_count - torn_before,
                                   world->model.lost_count - lost_before);
    }
    return violations;
}

int main(int argc, char **argv)
{
    uint64_t histories = 1500;
    uint64_t seed = 1;
    const char *only = nullptr;
    for (int i = 1; i + 1 < argc; i += 2) {
        if (strcmp(argv[i], "--histories") == 0) {
            histories = strtoull(argv[i + 1], nullptr, 10);
        } else if (strcmp(argv[i], "--seed") == 0) {
            seed = strtoull(argv[i + 1], nullptr, 10);
        } else if (strcmp(argv[i], "--mix") == 0) {
            only = argv[i + 1];
        } else {
            fprintf(stderr, "unknown flag %s\n", argv[i]);
            return 2;
        }
    }
    static struct world world;
    signal(SIGABRT, print_where);
    if (disk_model_open(&world.model, DISK_BYTES) != 0 ||
        mem_open(&world.mem, wal_memory_bytes()) != 0) {
        return 5;
    }
    world.write_slots = aligned_alloc(PAGE_BYTES, (size_t)WRITE_SLOTS * WRITE_PAGES * PAGE_BYTES);
    uint64_t violations = 0;
    uint64_t run = 0;
    for (uint32_t i = 0; i < MIX_COUNT; i++) {
        if (only == nullptr || strcmp(only, mixes[i].name) == 0) {
            violations += run_mix(&world, &mixes[i], histories, seed);
            run++;
        }
    }
    free(world.write_slots);
    disk_model_free(&world.model);
    if (run == 0) {
        fprintf(stderr, "no mix is called %s\n", only);
        return 2;
    }
    return violations == 0 ? 0 : 1;
}
