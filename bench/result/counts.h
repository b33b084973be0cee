/* counts.h: what a load and a verifier count, and a result reports. */
#ifndef BENCH_RESULT_COUNTS_H
#define BENCH_RESULT_COUNTS_H

#include "engine/wire/wire.h"

struct load_counts {
    uint64_t scheduled; /* Due while the load ran; in a closed loop, sent. */
    uint64_t sent;
    uint64_t acked;
    uint64_t acked_in_run;               /* Those that were acknowledged by the end of the load. */
    uint64_t early;                      /* Those that were acknowledged before their commit. */
    uint64_t refused[WIRE_STATUS_COUNT]; /* By status; [WIRE_OK] stays 0. */
    uint64_t unanswered;                 /* Sent, and given up. */
    uint64_t unsent;                     /* Due, and given up before there was room to send them. */
    uint64_t late;                       /* Answers to records that were not in flight. */
};

static inline uint64_t load_refused_count(const struct load_counts *counts)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < WIRE_STATUS_COUNT; i++) {
        sum += counts->refused[i];
    }
    return sum;
}

struct verify_result {
    uint64_t acked;
    uint64_t unread; /* Acknowledged, and gone before a quorum of the files was read there. */
    uint64_t lost;   /* Acknowledged, but not at their offset in the files of a quorum. */
    uint64_t moved;  /* Acknowledged at an offset that has another record of the run. */
    uint64_t duplicated;
    uint64_t out_of_order;
    uint64_t damaged;
    uint64_t records; /* Read from the longest file. */
    uint64_t foreign; /* Those of other clients among them. */
    uint64_t bytes_read;
    const char *why; /* The first error; nullptr: none. */
};

static inline bool verify_has_bad_records(const struct verify_result *verify)
{
    return verify->lost > 0 || verify->duplicated > 0 || verify->out_of_order > 0 ||
           verify->damaged > 0;
}

#endif
