/* superblock.c: reads and writes the superblock's copies, and chooses the newest. Encodes watermark
 * pages. */
#include "storage/layout/superblock.h"

#include "engine/base/crc.h"
#include "storage/layout/segment.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

/* The copy that storage_format() writes last. */
constexpr uint32_t UNFINISHED_SLOT = 1;
constexpr uint32_t UNFINISHED_COPY = 1;

void layout_page_seal(uint8_t *page, const void *head, uint32_t count)
{
    ASSERT(count <= LAYOUT_CRC_AT);
    memcpy(page, head, count);
    memset(page + count, 0, LAYOUT_CRC_AT - count);
    uint32_t crc = crc32c(0, page, LAYOUT_CRC_AT);
    memcpy(page + LAYOUT_CRC_AT, &crc, sizeof crc);
    ASSERT(layout_page_valid(page));
}

bool layout_page_valid(const uint8_t *page)
{
    uint32_t crc = 0;
    memcpy(&crc, page + LAYOUT_CRC_AT, sizeof crc);
    return crc == crc32c(0, page, LAYOUT_CRC_AT);
}

/* Sets each member and leaves the padding as it is, because callers compare the struct as bytes. */
void superblock_get_hard_state(const struct superblock *superblock, struct hard_state *hard)
{
    hard->term = superblock->term;
    hard->entry_term = superblock->entry_term;
    hard->vote = (uint8_t)superblock->vote;
    hard->bootstrapped = superblock->bootstrapped != 0;
    hard->vote_threshold.term = superblock->threshold_term;
    hard->vote_threshold.index = superblock->threshold_index;
}

void superblock_set_hard_state(struct superblock *superblock, const struct hard_state *hard)
{
    superblock->term = hard->term;
    superblock->entry_term = hard->entry_term;
    superblock->vote = hard->vote;
    superblock->bootstrapped = hard->bootstrapped;
    superblock->threshold_term = hard->vote_threshold.term;
    superblock->threshold_index = hard->vote_threshold.index;
}

void superblock_encode(const struct superblock *superblock, uint8_t *page)
{
    struct superblock sealed = *superblock;
    sealed.magic = SUPERBLOCK_MAGIC;
    ASSERT(sealed.version >= LAYOUT_VERSION);
    ASSERT(sealed.version <= LAYOUT_VERSION_NEWEST);
    ASSERT(sealed.node >= 1);
    ASSERT(sealed.node <= NODE_ID_MAX);
    layout_page_seal(page, &sealed, sizeof sealed);
}

static bool members_plausible(const struct kept_members *kept)
{
    bool is_plausible = kept->is_superseded <= 1;
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        is_plausible = is_plausible && kept->members[i].id <= NODE_ID_MAX;
    }
    return is_plausible;
}

/* Whether the numbers of a copy with a valid CRC are consistent. */
static bool superblock_plausible(const struct superblock *superblock)
{
    struct geometry geometry;
    const uint64_t positions = superblock->truncate_position | superblock->start_position;
    const uint64_t numbers = superblock->truncate_index | superblock->start_index |
                             superblock->start_offset | superblock->truncate_term |
                             superblock->start_term | superblock->term | superblock->entry_term |
                             superblock->epoch | superblock->sequence | superblock->incarnation |
                             superblock->threshold_term | superblock->threshold_index;
    return superblock->node >= 1 && superblock->node <= NODE_ID_MAX &&
           superblock->bootstrapped <= 1 && superblock->start_incomplete <= 1 &&
           members_plausible(&superblock->members) && superblock->vote <= NODE_ID_MAX &&
           positions % PAGE_BYTES == 0 && positions < LAYOUT_POSITION_LIMIT &&
           numbers < LAYOUT_POSITION_LIMIT &&
           superblock->truncate_position <= superblock->start_position + superblock->ring_bytes &&
           geometry_init(&geometry, superblock->ring_bytes, superblock->segment_bytes,
                         superblock->window_bytes);
}

static bool same_log(const struct superblock *a, const struct superblock *b)
{
    return a->cluster == b->cluster && a->store == b->store && a->node == b->node &&
           a->ring_bytes == b->ring_bytes && a->segment_bytes == b->segment_bytes &&
           a->window_bytes == b->window_bytes;
}

int superblock_mark_unfinished(struct disk *disk, uint8_t *page)
{
    const struct unfinished mark = {.magic = UNFINISHED_MAGIC, .version = LAYOUT_VERSION};
    layout_page_seal(page, &mark, sizeof mark);
    return disk_write(disk, superblock_unfinished_at(), PAGE_BYTES, page);
}

uint64_t superblock_unfinished_at(void)
{
    return layout_superblock_at(UNFINISHED_SLOT, UNFINISHED_COPY);
}

static bool is_unfinished(const uint8_t *page)
{
    struct unfinished mark;
    memcpy(&mark, page, sizeof mark);
    return mark.magic == UNFINISHED_MAGIC && layout_page_valid(page);
}

/* What the four pages showed, for the text of a refusal. */
struct superblock_findings {
    uint32_t zero_count;
    uint32_t magic_count;
    uint32_t newer_version; /* 0: none. */
    uint32_t older_version; /* Likewise. */
    bool unfinished;
};

static void copy_examine(const uint8_t *page,
                         uint32_t slot,
                         uint32_t copy,
                         struct superblock_set *set,
                         struct superblock_findings *findings)
{
    struct superblock *found = &set->copies[slot][copy];
    memcpy(found, page, sizeof *found);
    set->valid[slot][copy] = false;
    findings->zero_count += page_is_all(page, 0);
    findings->unfinished = findings->unfinished || is_unfinished(page);
    if (found->magic != SUPERBLOCK_MAGIC) {
        return;
    }
    findings->magic_count++;
    if (!layout_page_valid(page)) {
        return;
    }
    if (found->version > LAYOUT_VERSION_NEWEST) {
        findings->newer_version = found->version;
        return;
    }
    if (found->version < LAYOUT_VERSION) {
        findings->older_version = found->version;
        return;
    }
    set->valid[slot][copy] = superblock_plausible(found) && (found->sequence & 1) == slot;
}

static bool newest_choose(struct superblock_set *set)
{
    bool any = false;
    for (uint32_t i = 0; i < SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES; i++) {
        const struct superblock *copy = &set->copies[i / 2][i % 2];
        if (set->valid[i / 2][i % 2] && (!any || copy->sequence > set->newest.sequence)) {
            set->newest = *copy;
            any = true;
        }
    }
    /* A valid copy of another log does not count: the disk wrote it to the wrong place. */
    for (uint32_t i = 0; i < SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES && any; i++) {
        const struct superblock *copy = &set->copies[i / 2][i % 2];
        set->valid[i / 2][i % 2] = set->valid[i / 2][i % 2] && same_log(copy, &set->newest);
    }
    return any;
}

static int findings_refuse(const struct superblock_findings *findings, struct fault *fault)
{
    if (findings->zero_count == SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log is not formatted: its superblock is all zero; "
                  "run `thole format` first");
        return -ENODATA;
    }
    if (findings->magic_count == 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "not a log of this program: no superblock where one should be; check `data =`, or "
            "run `thole format` on another path");
        return -ENOTSUP;
    }
    if (findings->older_version != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log has format version %u and this program reads version %u: serve it with "
                  "the older program, and move its records with `thole backup` and `thole "
                  "restore`",
                  findings->older_version, LAYOUT_VERSION);
        return -ENOTSUP;
    }
    fault_set(fault, FAULT_FAILED,
              "the superblock is damaged: no copy of it can be read, so the last vote may be lost; "
              "this node must not start, and nothing was written. " REPLACE_LOG_ADVICE);
    return -EBADMSG;
}

bool superblock_set_any_valid(const struct superblock_set *set)
{
    bool any = false;
    for (uint32_t i = 0; i < SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES; i++) {
        any = any || set->valid[i / 2][i % 2];
    }
    return any;
}

int superblock_load(struct disk *disk,
                    uint8_t *page,
                    struct superblock_set *set,
                    struct fault *fault)
{
    struct superblock_findings findings = {0};
    memset(set, 0, sizeof *set);
    for (uint32_t i = 0; i < SUPERBLOCK_SLOTS * SUPERBLOCK_COPIES; i++) {
        uint64_t offset = layout_superblock_at(i / 2, i % 2);
        if (offset + PAGE_BYTES > disk->bytes) {
            fault_set(fault, FAULT_ENVIRONMENT, "not a log: the file has only %" PRIu64 " bytes",
                      disk->bytes);
            return -ENOTSUP;
        }
        if (disk_read(disk, offset, PAGE_BYTES, page) != 0) {
            memset(page, UNREADABLE_BYTE, PAGE_BYTES);
        }
        copy_examine(page, i / 2, i % 2, set, &findings);
    }
    int unavailable = disk_check(disk, fault);
    if (unavailable != 0) {
        return unavailable;
    }
    if (findings.newer_version != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log has format version %u and this program reads versions up to %u: "
                  "start it with the newer program",
                  findings.newer_version, LAYOUT_VERSION_NEWEST);
        return -ENOTSUP;
    }
    if (findings.unfinished) {
        memset(set, 0, sizeof *set); /* No copy counts until the restore has ended. */
        fault_set(fault, FAULT_ENVIRONMENT,
                  "the log is unfinished: `thole restore` was interrupted here; run it again, with "
                  "the --restore-id that it printed");
        return -EINPROGRESS;
    }
    set->absent = findings.magic_count == 0;
    if (!newest_choose(set)) {
        return findings_refuse(&findings, fault);
    }
    for (uint32_t slot = 0; slot < SUPERBLOCK_SLOTS; slot++) {
        if (!set->valid[slot][0] && !set->valid[slot][1]) {
            fault_set(fault, FAULT_FAILED,
                      "the superblock is damaged: neither copy of slot %u can be read, so the last "
                      "vote may be lost; this node must not start, and nothing was "
                      "written. " REPLACE_LOG_ADVICE,
                      slot);
            return -EBADMSG;
        }
    }
    return 0;
}

static int copy_write(struct disk *disk,
                      uint8_t *page,
                      const struct superblock *superblock,
                      uint32_t copy,
                      struct fault *fault)
{
    superblock_encode(superblock, page);
    int result =
        disk_write(disk, layout_superblock_at(superblock->sequence & 1, copy), PAGE_BYTES, page);
    if (result != 0) {
        disk_fault(disk, "the superblock could not be written", result, fault);
    }
    return result;
}

int superblock_repair(struct disk *disk,
                      uint8_t *page,
                      struct superblock_set *set,
                      struct fault *fault)
{
    /* The newest slot first: until its copies are equal, one more fault could bring back an older
     * vote. */
    for (uint32_t i = 0; i < SUPERBLOCK_SLOTS; i++) {
        uint32_t slot = (uint32_t)(set->newest.sequence + i) & 1;
        const struct superblock *copies = set->copies[slot];
        ASSERT(set->valid[slot][0] || set->valid[slot][1]);
        uint32_t best = 0;
        if (!set->valid[slot][0] ||
            (set->valid[slot][1] && copies[1].sequence > copies[0].sequence)) {
            best = 1;
        }
        uint32_t other = 1 - best;
        if (set->valid[slot][other] && copies[other].sequence == copies[best].sequence) {
            continue;
        }
        int result = copy_write(disk, page, &copies[best], other, fault);
        if (result != 0) {
            return result;
        }
        set->copies[slot][other] = copies[best];
        set->valid[slot][other] = true;
    }
    return 0;
}

int superblock_store(struct disk *disk,
                     uint8_t *page,
                     const struct superblock *superblock,
                     struct fault *fault)
{
    for (uint32_t copy = 0; copy < SUPERBLOCK_COPIES; copy++) {
        int result = copy_write(disk, page, superblock, copy, fault);
        if (result != 0) {
            return result;
        }
    }
    return 0;
}

void watermark_encode(const struct watermark *watermark, uint8_t *page)
{
    struct watermark sealed = *watermark;
    sealed.magic = WATERMARK_MAGIC;
    sealed.version = LAYOUT_VERSION;
    ASSERT(sealed.position % PAGE_BYTES == 0);
    layout_page_seal(page, &sealed, sizeof sealed);
}

bool watermark_decode(const uint8_t *page,
                      uint64_t cluster,
                      uint64_t store,
                      struct watermark *watermark)
{
    memcpy(watermark, page, sizeof *watermark);
    return watermark->magic == WATERMARK_MAGIC && watermark->version == LAYOUT_VERSION &&
           layout_page_valid(page) && watermark->cluster == cluster && watermark->store == store &&
           watermark->position % PAGE_BYTES == 0 && watermark->position < LAYOUT_POSITION_LIMIT &&
           watermark->last_index < LAYOUT_POSITION_LIMIT;
}
