/* hard_state.h: the state of elections that a node keeps across restarts. The superblock stores it,
 * and every write replaces all of it (rules A1 and A4). */
#ifndef ENGINE_BASE_HARD_STATE_H
#define ENGINE_BASE_HARD_STATE_H

#include "engine/base/entry_id.h"

#include <stdint.h>

struct hard_state {
    uint64_t term;
    uint64_t entry_term; /* The highest term of the entries that this log may contain. */
    uint8_t vote;        /* The node that got this node's vote in `term`; 0: none. */
    bool bootstrapped;   /* The first entry of the cluster is committed. */
    /* The log may have lost acknowledged entries, but none above this. The node votes only for
     * candidates whose last entry is at least this one. {0, 0}: nothing is lost. */
    struct entry_id vote_threshold;
};

static inline bool hard_state_equals(const struct hard_state *a, const struct hard_state *b)
{
    return a->term == b->term && a->entry_term == b->entry_term && a->vote == b->vote &&
           a->bootstrapped == b->bootstrapped &&
           entry_id_compare(a->vote_threshold, b->vote_threshold) == 0;
}

#endif
