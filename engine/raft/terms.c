/* terms.c: see terms.h. */
#include "engine/raft/terms.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

#include <string.h>

void terms_init(struct terms *terms, struct entry_id floor)
{
    ASSERT((floor.term == 0) == (floor.index == 0));
    terms->floor = floor;
    terms->last_index = floor.index;
    terms->run_count = 0;
}

/* Remove the oldest `count` runs. The caller sets the floor. */
static void terms_drop(struct terms *terms, uint32_t count)
{
    ASSERT(count <= terms->run_count);
    terms->run_count -= count;
    memmove(&terms->runs[0], &terms->runs[count], terms->run_count * sizeof(terms->runs[0]));
}

void terms_append_run(struct terms *terms, struct raft_term_run run, uint64_t last_index)
{
    ASSERT(run.first_index == terms->last_index + 1);
    ASSERT(last_index >= run.first_index);
    ASSERT(run.term > 0);
    ASSERT(run.term >= terms_last(terms).term); /* Equal: it continues the floor's run. */
    ASSERT(terms->run_count == 0 || run.term > terms->runs[terms->run_count - 1].term);
    if (UNLIKELY(terms->run_count == TERM_RUNS_MAX)) {
        terms->floor.term = terms->runs[0].term;
        terms->floor.index = terms->runs[1].first_index - 1;
        terms_drop(terms, 1);
    }
    terms->runs[terms->run_count] = run;
    terms->run_count++;
    terms->last_index = last_index;
}

/* The run with the entry `index`, which must be above the floor and not above the last entry. */
static uint32_t terms_find(const struct terms *terms, uint64_t index)
{
    uint32_t low = 0;
    uint32_t high = terms->run_count;

    ASSERT(index > terms->floor.index);
    ASSERT(index <= terms->last_index);
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        if (terms->runs[middle].first_index <= index) {
            low = middle;
        } else {
            high = middle;
        }
    }
    ASSERT(terms->runs[low].first_index <= index);
    return low;
}

void terms_truncate(struct terms *terms, uint64_t keep_index)
{
    ASSERT(keep_index >= terms->floor.index);
    ASSERT(keep_index <= terms->last_index);
    while (terms->run_count > 0 && terms->runs[terms->run_count - 1].first_index > keep_index) {
        terms->run_count--;
    }
    terms->last_index = keep_index;
}

/* The index of the last entry of a run. */
static uint64_t terms_run_end(const struct terms *terms, uint32_t run)
{
    return run + 1 < terms->run_count ? terms->runs[run + 1].first_index - 1 : terms->last_index;
}

void terms_trim(struct terms *terms, struct entry_id floor)
{
    ASSERT(floor.index <= terms->last_index);
    if (floor.index <= terms->floor.index) {
        return;
    }
    uint32_t run = terms_find(terms, floor.index);
    ASSERT(terms->runs[run].term == floor.term);
    bool whole_run = floor.index == terms_run_end(terms, run);
    terms->runs[run].first_index = floor.index + 1;
    terms_drop(terms, whole_run ? run + 1 : run);
    terms->floor = floor;
}

uint64_t terms_search(const struct terms *terms, uint64_t index)
{
    ASSERT(index <= terms->last_index);
    if (index <= terms->floor.index) {
        return index == terms->floor.index ? terms->floor.term : 0;
    }
    return terms->runs[terms_find(terms, index)].term;
}

/* The number of runs whose term is at most `term`. */
static uint32_t terms_count_at_most(const struct terms *terms, uint64_t term)
{
    uint32_t low = 0;
    uint32_t high = terms->run_count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (terms->runs[middle].term <= term) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct entry_id terms_at_most(const struct terms *terms, struct entry_id bound)
{
    uint32_t count = terms_count_at_most(terms, bound.term);
    uint64_t end = count > 0 ? terms_run_end(terms, count - 1) : terms->floor.index;
    uint64_t index = min_u64(bound.index, end);
    uint64_t term = terms_at(terms, index);

    return term == 0 || term > bound.term ? (struct entry_id){0, 0}
                                          : (struct entry_id){term, index};
}
