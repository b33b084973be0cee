/* replay.c: cut the power at each point of a recorded run, recover the disks and judge them.
 *
 * replay --journal FILE --acks FILE --cluster HEX --writer-seed N --retention BYTES --seed N
 *        --images N [--lies] IMAGE...
 *
 * A power cut strikes all disks after the same event. Of the pages that are not certain then
 * (tests/crash/recorded_disk.h) the replay tries every combination if they are few; otherwise none,
 * all, and random ones; and in each case torn pages. It omits power cuts evenly, so that there are
 * N images in all. Of some images it opens a log like a node, cuts the power again during that, and
 * opens the log once more. Of others it resizes a log. --lies: the disks ignore O_DSYNC and
 * flushes, and the replay must find losses.
 *
 * Prints one JSON object, and the first violations on stderr. Exits with 1 if there are any.
 */
#include "engine/base/entry.h"
#include "engine/base/mem_gaps.h"
#include "storage/layout/segment.h"
#include "storage/layout/superblock.h"
#include "storage/recovery/log_copy.h"
#include "storage/wal/wal.h"
#include "tests/crash/load.h"
#include "tests/crash/recorded_disk.h"
#include "tests/crash/verdict.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t EVERY_PAGES_MAX = 3; /* Up to this many pages: every combination. */
constexpr uint32_t SOME_IMAGES = 3;
constexpr uint32_t TORN_IMAGES = 1;
constexpr uint32_t MORE_IMAGES = 64; /* Additional random images, and as many torn ones. */
constexpr uint32_t OPENED_ONE_IN = 8;
constexpr uint32_t RESIZED_ONE_IN = 61;
constexpr uint32_t DEATH_WRITES_MAX = 8;
constexpr uint32_t TEAR_PPM = 400'000;
constexpr uint32_t REPORTED_MAX = 5;
constexpr uint32_t LOSSES_MAX = 50; /* Enough to stop. */

struct counts {
    uint64_t images, cuts, torn, kinds[4];
    uint64_t opened, opened_cut_short, resized, holes, violations, losses;
    uint64_t writes, dsync, flushes, pages_most;
    uint64_t superblock_writes, watermark_writes, state_writes, log_writes;
    uint64_t generations, terms, trimmed, acked;
};

static struct {
    struct recorded_disk *disks;
    uint32_t count;
    uint8_t *journal;
    uint64_t journal_bytes;
    uint64_t event_count;
    struct history history;
    struct acknowledged acked;
    struct prng prng;
    uint64_t seed;
    uint64_t images;
    bool ignores_flushes;
    /* What recovery finds if only certain writes are on the disk. */
    struct recovery certain[JOURNAL_DISKS_MAX];
    struct counts counts;
} rig;

static void violated(const char *what, uint64_t cut, const struct power_cut *image)
{
    static const char *const names[] = {"nothing", "all", "chosen", "some", "torn"};
    rig.counts.losses += what == verdict_lost || what == verdict_electable;
    if (++rig.counts.violations <= REPORTED_MAX) {
        fprintf(stderr,
                "violation: cut %" PRIu64 ", image %" PRIu64 " (%s), acknowledged up to %" PRIu64
                ": %s\n",
                cut, rig.counts.images, names[image->pages], rig.acked.offset, what);
    }
}

/* ---- Images ---- */

static uint8_t node_number(uint32_t disk)
{
    return (uint8_t)(disk + 1);
}

static const char *judge_disk(uint32_t disk, bool plain, struct finding *finding)
{
    struct disk_model *model = &rig.disks[disk].model;
    verdict_disk(model, node_number(disk), plain, &rig.acked, finding);
    return finding->wrong;
}

/* Hard state, epoch and incarnation that were certain must not be lost. */
static const char *judge_certain(const struct finding *findings, bool is_floor)
{
    for (uint32_t i = 0; i < rig.count; i++) {
        const struct recovery *found = &findings[i].recovery;
        struct recovery *certain = &rig.certain[i];
        if (found->hard.term < certain->hard.term || found->epoch < certain->epoch ||
            found->incarnation < certain->incarnation ||
            found->hard.entry_term < certain->hard.entry_term ||
            (found->hard.term == certain->hard.term && certain->hard.vote != 0 &&
             found->hard.vote != certain->hard.vote)) {
            return "a durable term, vote, epoch or incarnation was lost";
        }
        if (is_floor) {
            *certain = *found;
        }
    }
    return nullptr;
}

static int open_log(uint32_t disk, struct recovery *found)
{
    static uint8_t *memory;
    uint64_t bytes = wal_memory_bytes() + MEM_GAPS_BYTES;
    memory = memory != nullptr ? memory
                               : aligned_alloc(PAGE_BYTES, bytes - bytes % PAGE_BYTES + PAGE_BYTES);
    if (memory == nullptr) {
        replay_fail("no memory", "wal");
    }
    struct mem mem;
    mem_init(&mem, memory, bytes);
    memset(memory, 0, bytes);
    struct fault fault;
    const struct wal_config config = {
        .cluster = rig.history.cluster,
        .node = node_number(disk),
        .disk = &rig.disks[disk].model.disk,
    };
    return wal_open(wal_create(&mem, &config), WAL_WHOLE, nullptr, found, &fault);
}

/* Cut the power during an opening, then open the log. No acknowledged record may be lost by
 * that. */
static const char *judge_opening(uint32_t disk, bool plain, struct finding *findings)
{
    struct disk_model *model = &rig.disks[disk].model;
    struct entry_id last = findings[disk].recovery.last;
    struct recovery found;
    model->writes_until_death = (uint32_t)prng_below(&rig.prng, DEATH_WRITES_MAX);
    int result = open_log(disk, &found);
    rig.counts.opened_cut_short += result != 0;
    disk_model_crash(model, &rig.prng, plain ? 0 : TEAR_PPM);
    const char *wrong = judge_disk(disk, plain, &findings[disk]);
    if (wrong == nullptr && !recover_is_whole(&findings[disk].recovery)) {
        wrong = "a power cut during an opening left a log that is not whole";
    }
    if (wrong == nullptr && open_log(disk, &found) != 0) {
        wrong = "the log cannot be opened";
    }
    rig.counts.opened++;
    wrong = wrong != nullptr ? wrong : judge_disk(disk, true, &findings[disk]);
    const struct recovery *now = &findings[disk].recovery;
    if (wrong == nullptr && (now->last.index != last.index || now->last.term != last.term)) {
        wrong = "an opening has changed the log";
    }
    return wrong;
}

static void ignore_progress(void *context, enum log_copy_step step, uint64_t bytes)
{
    (void)context, (void)step, (void)bytes;
}

/* Give a whole log a hole that begins like a torn write, and that no watermark page reveals. The
 * recorded rings are smaller than the shipped window, so the log gets a smaller one. Recovery must
 * then look beyond that window, and find all that the log had. */
static const char *judge_hole(struct disk_model *model, const struct recovery *whole)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    const struct scan_log log = scan_log_from(&model->disk, whole);
    uint64_t begin = whole->start.position;
    uint64_t hole_bytes = (whole->end_position - begin) / 2;
    if (hole_bytes < 3 * ENTRY_BYTES_MAX) {
        return nullptr;
    }
    for (uint64_t at = begin; at < begin + hole_bytes; at += PAGE_BYTES) {
        uint8_t *page = disk_model_page(model, ring_page_offset(&log.geometry, at));
        memset(page, 0, at == begin ? DISK_MODEL_SECTOR_BYTES : PAGE_BYTES);
    }
    for (uint32_t i = 0; i < WATERMARK_PAGES; i++) {
        memset(disk_model_page(model, layout_watermark_at(i)), 0, PAGE_BYTES);
    }
    struct fault fault = {0};
    struct superblock_set set;
    struct recovery found;
    int result = superblock_load(log.disk, buffer, &set, &fault);
    set.newest.window_bytes = ENTRY_BYTES_MAX;
    for (uint32_t slot = 0; slot < SUPERBLOCK_SLOTS && result == 0; slot++) {
        set.newest.sequence++;
        result = superblock_store(log.disk, buffer, &set.newest, &fault);
    }
    if (result != 0 ||
        recover(log.disk, &(struct recover_config){.buffer = buffer}, &found, &fault) != 0) {
        return "recovery refuses a log with a hole";
    }
    rig.counts.holes++;
    bool is_found = !recover_is_whole(&found) && found.true_last.index == whole->last.index;
    return is_found ? nullptr : "recovery takes a hole for a torn write";
}

/* Resize the log as the power cut has left it. Its copy takes its place among the findings. */
static const char *judge_resizing(uint32_t disk, struct finding *findings)
{
    static alignas(PAGE_BYTES) uint8_t buffer[LOG_COPY_BUFFER_BYTES];
    const struct recovery old = findings[disk].recovery;
    struct disk_model larger;
    struct log_copy_config config = {.from = &rig.disks[disk].model.disk,
                                     .to = &larger.disk,
                                     .quick = true,
                                     .buffer = buffer,
                                     .progress = ignore_progress};
    uint64_t ring_bytes = old.ring_bytes + prng_between(&rig.prng, 1, 16) * old.segment_bytes;
    if (!geometry_init(&config.geometry, ring_bytes, old.segment_bytes, old.window_bytes) ||
        disk_model_open(&larger, geometry_file_bytes(&config.geometry)) != 0) {
        replay_fail("no memory", "a larger disk");
    }
    struct fault fault;
    bool is_copied = log_copy(&config, &fault) == 0;
    if (is_copied) {
        verdict_disk(&larger, node_number(disk), true, &rig.acked, &findings[disk]);
        rig.counts.resized++;
    }
    if (is_copied && findings[disk].wrong == nullptr) {
        findings[disk].wrong = judge_hole(&larger, &findings[disk].recovery);
    }
    disk_model_free(&larger);
    return is_copied == recover_is_whole(&old) ? findings[disk].wrong
                                               : "a resize refuses a whole log, or accepts another";
}

static void count_image(const struct finding *findings)
{
    for (uint32_t i = 0; i < rig.count; i++) {
        const struct recovery *found = &findings[i].recovery;
        uint64_t generations = found->ring_bytes > 0 ? found->end_position / found->ring_bytes : 0;
        rig.counts.kinds[found->kind]++;
        rig.counts.generations =
            generations > rig.counts.generations ? generations : rig.counts.generations;
        rig.counts.terms =
            found->hard.term > rig.counts.terms ? found->hard.term : rig.counts.terms;
        rig.counts.trimmed =
            found->start.offset > rig.counts.trimmed ? found->start.offset : rig.counts.trimmed;
    }
}

static const char *judge(const struct power_cut *image)
{
    static struct finding findings[JOURNAL_DISKS_MAX];
    bool plain = image->pages != CUT_TORN;
    const char *wrong = nullptr;
    for (uint32_t i = 0; i < rig.count && wrong == nullptr; i++) {
        wrong = judge_disk(i, plain, &findings[i]);
    }
    if (wrong != nullptr) {
        return wrong;
    }
    count_image(findings);
    wrong = verdict_cluster(findings, rig.count, &rig.acked);
    wrong = wrong != nullptr ? wrong : judge_certain(findings, image->pages == CUT_NONE);
    uint32_t disk = (uint32_t)(rig.counts.images % rig.count);
    bool opens =
        rig.counts.images % OPENED_ONE_IN == 0 && recover_is_whole(&findings[disk].recovery);
    if (wrong == nullptr && opens) {
        wrong = judge_opening(disk, plain, findings);
        wrong = wrong != nullptr ? wrong : verdict_cluster(findings, rig.count, &rig.acked);
    } else if (wrong == nullptr && rig.counts.images % RESIZED_ONE_IN == 0) {
        wrong = judge_resizing(disk, findings);
        wrong = wrong != nullptr ? wrong : verdict_cluster(findings, rig.count, &rig.acked);
        wrong = wrong != nullptr ? wrong : judge_certain(findings, false);
    }
    return wrong;
}

static void image_try(uint64_t cut, const struct power_cut *image)
{
    uint32_t pages_before = 0;
    rig.counts.images++;
    rig.counts.torn += image->pages == CUT_TORN;
    for (uint32_t i = 0; i < rig.count; i++) {
        struct power_cut part = *image;
        part.chosen = pages_before < 64 ? part.chosen >> pages_before : 0;
        recorded_disk_cut_power(&rig.disks[i], &part, &rig.prng);
        pages_before += (uint32_t)rig.disks[i].pending_pages;
    }
    const char *wrong = judge(image);
    if (wrong != nullptr) {
        violated(wrong, cut, image);
    }
    for (uint32_t i = 0; i < rig.count; i++) {
        recorded_disk_restore(&rig.disks[i]);
    }
}

/* Try the images of one power cut. The first one has only the certain writes; the others are
 * compared with it. */
static void cut_try(uint64_t cut)
{
    /* A short journal needs more images for each cut: those that are missing so far, half of each
     * sort. */
    uint64_t wanted = rig.images * cut / rig.event_count;
    uint64_t more = wanted > rig.counts.images ? (wanted - rig.counts.images) / 2 : 0;
    more = more < MORE_IMAGES ? more : MORE_IMAGES;
    uint64_t pages = 0;
    for (uint32_t i = 0; i < rig.count; i++) {
        pages += rig.disks[i].pending_pages;
    }
    rig.counts.cuts++;
    rig.counts.pages_most = pages > rig.counts.pages_most ? pages : rig.counts.pages_most;
    image_try(cut, &(struct power_cut){.pages = CUT_NONE});
    if (pages == 0) {
        return;
    }
    bool every = pages <= EVERY_PAGES_MAX;
    for (uint64_t chosen = 1; every && chosen < 1ull << pages; chosen++) {
        image_try(cut, &(struct power_cut){.pages = CUT_CHOSEN, .chosen = chosen});
    }
    if (!every) {
        image_try(cut, &(struct power_cut){.pages = CUT_ALL});
    }
    for (uint32_t i = 0; i < SOME_IMAGES + more && !every; i++) {
        image_try(cut, &(struct power_cut){.pages = CUT_RANDOM});
    }
    for (uint32_t i = 0; i < TORN_IMAGES + more; i++) {
        image_try(cut, &(struct power_cut){.pages = CUT_TORN});
    }
}

/* ---- The journal ---- */

/* Read the next event and its data. False: the journal ends. */
static bool journal_next(uint64_t *at, struct journal_event *event, const uint8_t **data)
{
    if (*at == rig.journal_bytes) {
        return false;
    }
    if (rig.journal_bytes - *at < sizeof *event) {
        replay_fail("the journal ends within an event", "--journal");
    }
    memcpy(event, rig.journal + *at, sizeof *event);
    *at += sizeof *event;
    *data = rig.journal + *at;
    uint32_t data_bytes = event->kind == JOURNAL_WRITE ? event->bytes : 0;
    if (event->disk >= rig.count || rig.journal_bytes - *at < data_bytes) {
        replay_fail("an event of another disk, or without its data", "--journal");
    }
    *at += data_bytes;
    return true;
}

static void count_write(const struct journal_event *event)
{
    struct counts *counts = &rig.counts;
    struct geometry geometry;
    const struct recovery *certain = &rig.certain[event->disk];
    bool is_known = geometry_init(&geometry, certain->ring_bytes, certain->segment_bytes,
                                  certain->window_bytes);
    counts->writes++;
    counts->dsync += event->dsync;
    counts->superblock_writes += event->offset < LAYOUT_WATERMARKS_AT;
    counts->watermark_writes +=
        event->offset >= LAYOUT_WATERMARKS_AT && event->offset < LAYOUT_SNAPSHOTS_AT;
    counts->state_writes +=
        is_known && event->offset >= LAYOUT_SNAPSHOTS_AT && event->offset < geometry.ring_offset;
    counts->log_writes += is_known && event->offset >= geometry.ring_offset;
}

static void journal_learn(void)
{
    struct journal_event event;
    const uint8_t *data;
    for (uint64_t at = 0; journal_next(&at, &event, &data);) {
        rig.event_count++;
        if (event.kind == JOURNAL_WRITE) {
            history_add_entries(&rig.history, data, event.bytes);
        }
    }
}

/* Whether this event changes what a power cut can leave. */
static bool changes_images(const struct journal_event *event)
{
    return event->kind == JOURNAL_WRITE || event->kind == JOURNAL_FLUSHED ||
           (event->kind == JOURNAL_WRITTEN && event->dsync != 0);
}

static void replay(void)
{
    struct journal_event event;
    const uint8_t *data;
    uint64_t number = 0;
    cut_try(0);
    for (uint64_t at = 0; rig.counts.losses < LOSSES_MAX && journal_next(&at, &event, &data);) {
        number++;
        const char *wrong = recorded_disk_apply(&rig.disks[event.disk], &event, data, number);
        if (wrong != nullptr) {
            violated(wrong, number, &(struct power_cut){0});
        }
        if (event.kind == JOURNAL_WRITE) {
            count_write(&event);
        }
        rig.counts.flushes += event.kind == JOURNAL_FLUSH;
        uint64_t acked_before = rig.acked.offset;
        acknowledged_advance(&rig.acked, number);
        bool due = rig.counts.images * rig.event_count < rig.images * number;
        if (due && changes_images(&event)) {
            cut_try(number);
        } else if (rig.acked.offset > acked_before) {
            image_try(number, &(struct power_cut){.pages = CUT_NONE});
        }
    }
    rig.counts.acked = rig.acked.offset;
}

static void print_counts(void)
{
    const struct counts *c = &rig.counts;
    printf("{\"seed\": %" PRIu64 ", \"images\": %" PRIu64 ", \"images_torn\": %" PRIu64
           ", \"cuts\": %" PRIu64 ", \"events\": %" PRIu64 ", \"violations\": %" PRIu64
           ", \"losses\": %" PRIu64 ", \"opened\": %" PRIu64 ", \"opened_cut_short\": %" PRIu64,
           rig.seed, c->images, c->torn, c->cuts, rig.event_count, c->violations, c->losses,
           c->opened, c->opened_cut_short);
    printf(", \"resized\": %" PRIu64 ", \"holes\": %" PRIu64, c->resized, c->holes);
    for (uint32_t kind = 0; kind < 4; kind++) {
        printf(", \"%s\": %" PRIu64, recover_kind_name((enum recover_kind)kind), c->kinds[kind]);
    }
    printf(", \"writes\": %" PRIu64 ", \"through\": %" PRIu64 ", \"flushes\": %" PRIu64
           ", \"superblock_writes\": %" PRIu64 ", \"watermark_writes\": %" PRIu64
           ", \"state_writes\": %" PRIu64 ", \"log_writes\": %" PRIu64,
           c->writes, c->dsync, c->flushes, c->superblock_writes, c->watermark_writes,
           c->state_writes, c->log_writes);
    printf(", \"acks\": %" PRIu64 ", \"acknowledged\": %" PRIu64 ", \"pages_most\": %" PRIu64
           ", \"generations\": %" PRIu64 ", \"terms\": %" PRIu64 ", \"trimmed\": %" PRIu64 "}\n",
           rig.history.ack_count, c->acked, c->pages_most, c->generations, c->terms, c->trimmed);
}

static void options_parse(int argc, char **argv)
{
    static const struct option options[] = {
        {"journal", required_argument, nullptr, 'j'},
        {"acks", required_argument, nullptr, 'a'},
        {"cluster", required_argument, nullptr, 'c'},
        {"seed", required_argument, nullptr, 's'},
        {"writer-seed", required_argument, nullptr, 'w'},
        {"images", required_argument, nullptr, 'n'},
        {"retention", required_argument, nullptr, 'r'},
        {"lies", no_argument, nullptr, 'l'},
        {nullptr, 0, nullptr, 0},
    };
    for (int c = 0; (c = getopt_long(argc, argv, "", options, nullptr)) != -1;) {
        switch (c) {
        case 'j':
            rig.journal = file_load(optarg, &rig.journal_bytes);
            break;
        case 'a':
            history_load(&rig.history, optarg);
            break;
        case 'c':
            rig.history.cluster = strtoull(optarg, nullptr, 16);
            break;
        case 's':
            rig.seed = strtoull(optarg, nullptr, 10);
            break;
        case 'w':
            rig.history.seed = strtoull(optarg, nullptr, 10);
            break;
        case 'n':
            rig.images = strtoull(optarg, nullptr, 10);
            break;
        case 'r':
            rig.history.retention_bytes = strtoull(optarg, nullptr, 10);
            break;
        case 'l':
            rig.ignores_flushes = true;
            break;
        default:
            exit(2);
        }
    }
    rig.count = (uint32_t)(argc - optind);
    if (rig.journal == nullptr || rig.history.acks == nullptr || rig.count == 0 ||
        rig.count > JOURNAL_DISKS_MAX) {
        replay_fail("needed are a journal, acknowledgements and images", "--help");
    }
}

int main(int argc, char **argv)
{
    options_parse(argc, argv);
    prng_init(&rig.prng, rig.seed);
    rig.acked.history = &rig.history;
    rig.disks = calloc(rig.count, sizeof rig.disks[0]);
    if (rig.disks == nullptr) {
        replay_fail("no memory", "disks");
    }
    for (uint32_t i = 0; i < rig.count; i++) {
        recorded_disk_open(&rig.disks[i], argv[optind + (int)i]);
        rig.disks[i].ignores_flushes = rig.ignores_flushes;
    }
    journal_learn();
    replay();
    print_counts();
    return rig.counts.violations > 0 ? 1 : 0;
}
