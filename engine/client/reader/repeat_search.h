/* repeat_search.h: finds the record that the log has for a repeated number, and compares the two.
 *
 * A session remembers the offsets of only its newest records. The search finds an older one by its
 * session and number. A *recovered* record has neither, because a recovery or a restore has written
 * it. Such records are the first ones of the log, and the search finds them by their bytes, in
 * order. The repeats come in the order of their numbers, so all of them together usually need one
 * pass over the log for the numbers, and one over the recovered records.
 *
 * A trimmed log does not say with which number the recovered records of a session begin. So a
 * missing one counts as trimmed until the search has found where they begin.
 *
 * Must not know how records are read, or what follows from a difference.
 */
#ifndef ENGINE_CLIENT_READER_REPEAT_SEARCH_H
#define ENGINE_CLIENT_READER_REPEAT_SEARCH_H

#include "engine/client/thole.h"
#include "engine/client/writer/writer.h"

/* What the caller knows of the log. */
struct log_excerpt {
    const struct thole_item *items; /* Adjacent records. */
    uint32_t count;
    uint64_t start; /* The records below it are trimmed. */
    uint64_t end;   /* No repeated record lies at it or above. UINT64_MAX: not known yet. */
};

enum repeat_finding {
    REPEAT_NEEDS_RECORD, /* Search again with an excerpt that has `offset`, or excludes it. */
    REPEAT_EQUAL,
    REPEAT_DIFFERENT, /* Without an offset: the log has no record that can be this one. */
    REPEAT_UNCOMPARED,
};

struct repeat_result {
    enum repeat_finding finding;
    bool is_recovered; /* The number is that of a recovered record. */
    uint64_t offset;   /* Or THOLE_NO_OFFSET. */
};

/* The checksums of the first recovered records of a trimmed log, as a hash table. It shows without
 * a further pass where the repeats reach the records that the log still has. */
constexpr uint32_t REPEAT_INDEX_RECORDS = 65536;
struct repeat_index {
    struct repeat_index_slot {
        uint32_t crc;
        uint32_t place; /* Of the first such record, from 1; 0: the slot is free. */
    } slots[2 * REPEAT_INDEX_RECORDS];
};

/* Set `session`, and everything else to zero. From the first excerpt
 * with records on, `index` must point to zeroed memory. */
struct repeat_search {
    uint64_t session;
    struct repeat_index *index;
    bool has_recovered; /* The log has recovered records, and the session may be as old. */
    bool has_condition; /* Some repeat has had one, so a number may have been used for no record. */

    uint64_t numbered_offset;   /* Where the pass for the numbers continues. */
    uint64_t numbered_sequence; /* Of the session's record there; 0: not known; UINT64_MAX: none. */
    bool has_numbered;          /* The pass has gone by a record of the session. */
    bool lacks_numbered;        /* It has skipped trimmed records since the last of these. */

    uint64_t recovered_offset; /* Where the pass over the recovered records continues. */
    uint64_t trimmed_end;      /* It has skipped the trimmed records up to here; 0: none. */
    uint32_t indexed_count;    /* The index has this many records from there on. */
    uint32_t found_count;      /* The repeats that it has found in a row, since that skip. */
    uint32_t missed_count;     /* How often it has reached the end of the recovered records. */
    bool is_lost;              /* It has found no repeat since. */
};

/* Call this for each repeat of a session in turn, until its finding is not REPEAT_NEEDS_RECORD. */
struct repeat_result repeat_search_step(struct repeat_search *search,
                                        const struct writer_repeat *repeat,
                                        const struct log_excerpt *log);

/* Instead, look for the bytes of a session's first record among the restored records below `end`.
 * REPEAT_DIFFERENT: they have no record of that session. REPEAT_UNCOMPARED: some are trimmed. */
struct repeat_result repeat_search_restored(struct repeat_search *search,
                                            const struct writer_repeat *first,
                                            const struct log_excerpt *log,
                                            uint64_t end);

#endif
