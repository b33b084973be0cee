/* recover_internal.h: the state of one recovery, for recover.c, recover_tail.c and
 * recover_verdict.c alone. docs/internals/storage.md, section 3, defines T, D and R.
 */
#ifndef STORAGE_RECOVERY_RECOVER_INTERNAL_H
#define STORAGE_RECOVERY_RECOVER_INTERNAL_H

#include "engine/base/min_max.h"
#include "storage/recovery/recover.h"
#include "storage/recovery/scan.h"

/* Evidence outside the entries: the superblock names the last entry below the truncation position,
 * and a watermark page the last one below the watermark. */
struct evidence {
    uint64_t position;
    struct entry_id last; /* {0, 0}: there is no such evidence. */
    /* Whether the prefix has an entry with that index, its term, and where it ends. */
    bool held;
    uint64_t held_term;
    uint64_t held_end;
};

/* The pages from T to R, whose entries may have been acknowledged. */
struct maybe_acked {
    struct entry_id last; /* Of the entries whose headers can be read. */
    uint64_t bad_end;     /* Of the last bad page. */
    uint32_t bad_pages;
    uint32_t hidden_entries; /* Bad pages after `last` that may have begun an entry. */
};

struct recover_pass {
    struct scan scan;
    struct recovery *found;
    const struct recover_visitor *visitor; /* Or nullptr. */
    struct evidence watermark;             /* The highest page of the superblock's epoch. */
    struct evidence truncation;
    bool inspects;         /* See recover_config.inspect. */
    bool superblock_old;   /* A watermark page has an epoch that the superblock does not know. */
    bool snapshot_bad;     /* No copy of the start's snapshot is valid. */
    uint64_t prefix_epoch; /* In which the last entry of the prefix was written. */
    /* Entries above T that count and whose headers can be read. */
    bool entry_known;     /* There is one, or evidence names an entry above T. */
    bool entry_begun;     /* There is one whose first page is valid. */
    uint64_t noted_index; /* Index and epoch of the one that was read last. */
    uint64_t noted_epoch;
    uint64_t readable_end; /* The highest position where one ends; at least T. */
    /* Bad pages above T. */
    uint32_t bad_below;     /* Below readable_end. */
    uint32_t bad_above;     /* From there to the end of the window. */
    uint32_t bad_outside;   /* Above the window: they count only if an entry is found above them. */
    uint64_t first_bad;     /* Position of the first one within the window. */
    uint64_t first_outside; /* Position of the first one above the window. */
    const char *why;        /* Why the first bad page is bad. */
    /* What may have been acknowledged, up to the page that is examined. */
    struct maybe_acked maybe_acked;
    struct maybe_acked before_entry; /* As it was before the last readable entry ... */
    uint64_t entry_end;              /* ... which ends here ... */
    bool entry_head_valid;           /* ... and whose first page is valid. */
    bool r_is_found;
};

/* No log write was in flight at or above this position, as far as the readable headers show. */
static inline uint64_t recover_window_end(const struct recover_pass *pass)
{
    return max_u64(pass->readable_end, pass->found->durable_position) +
           pass->scan.log.geometry.window_bytes + ENTRY_BYTES_MAX;
}

/* Examine every page above T, up to the end of the window, and up to the end of the ring if
 * a power cut does not explain what is there. */
void recover_tail(struct recover_pass *pass);

/* Compare the evidence with the prefix. Evidence above the prefix shows what the log has lost. */
void recover_compare(struct recover_pass *pass);

/* Conclude from all of it what kind of log this is, and what it may have lost. */
void recover_judge(struct recover_pass *pass);

#endif
