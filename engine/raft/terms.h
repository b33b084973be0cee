/* terms.h: the term of every entry of the log, stored as runs of entries with the same term.
 *
 * Raft compares logs by index and term only. A log of millions of entries has few terms, so the
 * core keeps the runs instead of the log, at most TERM_RUNS_MAX of them. A further run drops the
 * oldest and raises the floor, below which terms are unknown. Entries of unknown term are never
 * truncated: a follower whose log conflicts that deep, thousands of terms back, keeps its log and
 * refuses the leader's entries.
 *
 * Invariant: the runs ascend strictly in term and in first_index, and cover floor.index + 1 to
 * last_index without a gap.
 */
#ifndef ENGINE_RAFT_TERMS_H
#define ENGINE_RAFT_TERMS_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/raft/raft.h"

#include <stddef.h>
#include <stdint.h>

struct terms {
    struct entry_id floor; /* The entry before the first run. */
    uint64_t last_index;
    uint32_t run_count;
    struct raft_term_run runs[TERM_RUNS_MAX];
};

/* Begin with no entries after `floor`. */
void terms_init(struct terms *terms, struct entry_id floor);

/* Append a run that ends at `last_index`. Its term must be above the last run's. */
void terms_append_run(struct terms *terms, struct raft_term_run run, uint64_t last_index);

/* Remove the entries above `keep_index`, which must not be below the floor. */
void terms_truncate(struct terms *terms, uint64_t keep_index);

/* Remove the entries up to and with `floor`. */
void terms_trim(struct terms *terms, struct entry_id floor);

/* The last entry whose index and term are at most those of `bound`; {0, 0} if it lies below the
 * floor. With it, leader and follower skip a whole term with each probe (rule C8). */
struct entry_id terms_at_most(const struct terms *terms, struct entry_id bound);

/* terms_at() for an entry before the last run, by binary search. */
uint64_t terms_search(const struct terms *terms, uint64_t index);

/* The last run; nullptr if there is none. */
static inline const struct raft_term_run *terms_newest(const struct terms *terms)
{
    return LIKELY(terms->run_count > 0) ? &terms->runs[terms->run_count - 1] : nullptr;
}

static inline struct entry_id terms_last(const struct terms *terms)
{
    const struct raft_term_run *newest = terms_newest(terms);
    uint64_t term = LIKELY(newest != nullptr) ? newest->term : terms->floor.term;
    return (struct entry_id){term, terms->last_index};
}

/* Append the entry after the last one. Its term must not be lower. Inline, like terms_at(), because
 * both run several times for each entry. */
static inline void terms_append(struct terms *terms, struct entry_id id)
{
    const struct raft_term_run *newest = terms_newest(terms);

    ASSERT(id.index == terms->last_index + 1);
    if (LIKELY(newest != nullptr && newest->term == id.term)) {
        terms->last_index = id.index;
    } else {
        terms_append_run(terms, (struct raft_term_run){id.term, id.index}, id.index);
    }
}

/* The term of the entry at `index`; 0 below the floor and above the last entry. */
static inline uint64_t terms_at(const struct terms *terms, uint64_t index)
{
    const struct raft_term_run *newest = terms_newest(terms);

    if (index > terms->last_index) {
        return 0;
    }
    if (LIKELY(newest != nullptr && index >= newest->first_index)) {
        return newest->term;
    }
    return terms_search(terms, index);
}

#endif
