/* stages.h: the stages of a commit as records meet them, and the stage that sets the p99.
 *
 * A leader times each entry. During a stall it makes few entries, while the records of an open loop
 * keep arriving. So a stall that sets the p99 of the records can hide above the p99 of the entries.
 * This module estimates what the records saw. Nothing is measured here.
 */
#ifndef BENCH_RESULT_STAGES_H
#define BENCH_RESULT_STAGES_H

#include "engine/base/histogram.h"
#include "engine/replica/replica.h"

#include <stdint.h>

constexpr uint32_t STAGES_TEXT_BYTES = 192;

/* "submitted -> durable", by enum replica_stage. */
extern const char *const stages_titles[STAGE_COUNT];

enum stages_stall {
    STAGES_NO_STALL,
    STAGES_DISK,
    STAGES_DISK_OR_NODE, /* A node paused for as long, which makes its writes look slow too. */
};

/* "a stall of the disk", by enum stages_stall. */
extern const char *const stages_stall_names[];

/* What raises the p99 of the response far above its usual time. */
struct stages_tail {
    bool is_found; /* False: there is no such tail, pauses explain it, or the stages are unknown. */
    enum replica_stage stage; /* STAGE_COUNT: the time passed outside the leader's stages. */
    uint64_t stage_ns;        /* Its p99 by records. */
    enum stages_stall stall;
    uint64_t usual_write_ns; /* With a stall: the median, and the longest. */
    uint64_t longest_write_ns;
};

struct result;

/* Fill `by_records` with a stage of a result that has stages. Its shares are those of records, and
 * it has at least the percentiles of the response. In a closed loop it is the stage by entries,
 * because a stall holds up the load. */
void stages_by_records(const struct result *result,
                       enum replica_stage stage,
                       struct histogram *by_records);

struct stages_tail stages_find_tail(const struct result *result);

/* Say what has set the p99, such as "a stall of the disk: ...". The tail is found. Returns `text`.
 */
const char *stages_tail_text(const struct stages_tail *tail, char text[STAGES_TEXT_BYTES]);

#endif
