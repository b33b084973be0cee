/* backlog.h: whether the backlog of an open loop grows.
 *
 * The schedule is divided into equal parts, and each part keeps two minima: the shortest response
 * of the records that were due in it, and the fewest records that waited during it. A system that
 * keeps up empties its queue now and then, so both stay level, however long its tail is.
 *
 * The responses show a slight overload of one queue, and a stall raises them only in one step. The
 * waiting records also show a system that keeps some records fast, or that has stopped for good.
 * This module must not know clocks or records.
 */
#ifndef BENCH_LOAD_BACKLOG_H
#define BENCH_LOAD_BACKLOG_H

#include <stdint.h>

constexpr uint32_t BACKLOG_PARTS = 20;
constexpr uint32_t BACKLOG_PART_SAMPLES = 10; /* Of the number of waiting records. */
constexpr uint32_t BACKLOG_SAMPLES = BACKLOG_PARTS * BACKLOG_PART_SAMPLES;

struct backlog {
    uint64_t begin_ns;
    uint64_t sample_ns;
    uint64_t shortest_ns[BACKLOG_PARTS]; /* UINT64_MAX: no record of this part has a response. */
    int64_t changes[BACKLOG_SAMPLES]; /* Records that became due, less those that were answered. */
};

void backlog_begin(struct backlog *backlog, uint64_t now_ns, uint64_t length_ns);

/* Add `count` records that were due together, and were answered or given up together. */
void backlog_record(struct backlog *backlog, uint64_t due_ns, uint64_t answered_ns, uint32_t count);

/* Whether the records so far show an overload at this rate. */
bool backlog_grows(const struct backlog *backlog, double rate_per_s);

#endif
