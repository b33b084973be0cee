/* load.h: the load of a benchmark: when each record is due, and how it was answered.
 *
 * In an open loop a seeded schedule fixes when each record is due, whatever happened to the records
 * before it. The response counts from then, so a stall shows in every record that it delayed. In a
 * closed loop a number of clients have one record each in flight.
 *
 * Invariant: after load_finish() every record that was due is acknowledged, refused, unanswered or
 * unsent. All but the refused ones are in `response`, the last two with the time that they waited.
 *
 * All times are of the caller's one monotonic clock. The load must not know frames or sockets: it
 * calls a function to send, and its caller reports the answers. One thread.
 */
#ifndef BENCH_LOAD_LOAD_H
#define BENCH_LOAD_LOAD_H

#include "bench/load/backlog.h"
#include "bench/result/counts.h"
#include "bench/result/intervals.h"
#include "bench/result/pauses.h"
#include "engine/base/histogram.h"
#include "engine/base/limits.h"
#include "engine/base/mem.h"
#include "engine/base/prng.h"
#include "engine/wire/wire.h"

#include <stdint.h>

constexpr uint32_t LOAD_RATE_MAX = 100'000'000; /* Records a second. */
constexpr uint64_t LOAD_ENDLESS = UINT64_MAX;   /* As a length: until load_stop(). */
/* A generator with work for more of the time is saturated. */
constexpr double LOAD_BUSY_SHARE = 0.9;

struct load_config {
    bool closed;
    bool early;        /* Records may be acknowledged before they are durable. */
    bool uniform;      /* Open loop: equal gaps instead of Poisson arrivals. */
    uint32_t burst;    /* With `uniform`: this many records are due together; 0: one. */
    bool whole_bursts; /* The last burst is complete too, although that exceeds the rate. */
    double rate_per_s; /* Open loop. */
    double phase;      /* With `uniform`: the part of a gap before the first record, from 0 to 1. */
    uint32_t outstanding_max; /* Records in flight at once; in a closed loop, its clients. */
    uint64_t seed;
    uint64_t duration_ns; /* As planned, without the warm-up; 0: keep no intervals. */
};

/* Sends all records [first_sequence, first_sequence + count). */
typedef void (*load_send)(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns);

/* Up to 64 consecutive records that were due and sent together, as in a closed loop. */
struct load_range {
    uint64_t sequence; /* Of its oldest record in flight. */
    uint64_t due_ns;
    uint64_t sent_ns;
    uint64_t open; /* Bit N: the record `sequence` + N is in flight. */
};

struct load {
    struct load_config config;
    struct prng prng;
    struct load_range *ranges; /* Those of [first, end) are in the order of their sequences. */
    uint32_t capacity;
    uint32_t first; /* Place of the oldest open range; `end` if there is none. */
    uint32_t end;
    uint32_t outstanding;
    uint32_t unconfirmed;   /* Acknowledged, and not known to be durable. The sender counts them. */
    uint64_t next_sequence; /* Sequences begin at 0, and none is used twice. */
    uint64_t begin_ns;
    uint64_t length_ns;    /* As planned, or LOAD_ENDLESS. */
    uint64_t end_ns;       /* No record becomes due from then on. */
    double next_due_ns;    /* Since `begin_ns`. */
    uint64_t left;         /* Records of the schedule that are not sent yet. */
    uint32_t burst_sent;   /* Records of the present burst. */
    uint64_t unblocked_ns; /* When there was room for another record again. */
    bool blocked;          /* A lack of room delays records. */
    uint64_t busy_ns;      /* The part of the schedule in which the loop had work. */
    struct load_counts counts;
    struct backlog backlog;
    struct intervals intervals;
    struct histogram *response; /* From the due time to the answer. */
    struct histogram *service;  /* From the send to the acknowledgement. */
    struct histogram *delay;    /* From the due time, once there is room, to the send. */
    struct histogram *outside;  /* Responses without what pauses explain. */
    struct histogram
        *durable; /* With `early`: from the due time to the commit. The sender fills it. */
    struct histogram *recent;    /* The caller's, which also gets the responses; nullptr: none. */
    struct pauses *pauses;       /* Receives slow records; nullptr: pauses are not watched for. */
    struct pauses_effect effect; /* Of pauses on this load. */
};

uint64_t load_memory_bytes(const struct load_config *config);
void load_init(struct load *load, struct mem *mem, const struct load_config *config);

/* Begin a schedule of this length. No record is in flight. Counts and histograms add to those of
 * earlier schedules; the intervals and the backlog begin anew.
 *
 * An open loop has exactly rate x length records, rounded up, so that no seed offers less than the
 * rate. Its random arrivals are those of a Poisson process with that number of events. */
void load_begin(struct load *load, uint64_t now_ns, uint64_t length_ns);

/* Send the records that are due, as far as outstanding_max allows. Returns their number. */
uint32_t load_step(struct load *load, uint64_t now_ns, load_send send, void *context);

/* Report the answer to records of one request. Records that are not in flight count as late. */
void load_answered(struct load *load,
                   uint64_t first_sequence,
                   uint32_t count,
                   enum wire_status status,
                   uint64_t now_ns);

/* Give up records of one request. */
void load_unanswered(struct load *load, uint64_t first_sequence, uint32_t count, uint64_t now_ns);

/* Return when the next record is due, or UINT64_MAX if none is left, or if it has to wait for an
 * answer to another one. */
uint64_t load_deadline_ns(const struct load *load);

/* Whether a record is due and not sent. */
bool load_is_due(const struct load *load, uint64_t now_ns);

/* Return the range of a record that is in flight, or nullptr. Valid until the load changes. */
const struct load_range *load_find(const struct load *load, uint64_t sequence);

/* How many consecutive records from this one on are in flight, up to `count_max`. */
uint32_t load_count_open(const struct load *load, uint64_t first_sequence, uint32_t count_max);

static inline const struct load_range *load_oldest(const struct load *load)
{
    return load->first < load->end ? &load->ranges[load->first] : nullptr;
}

/* End the schedule before its planned end. Answers may still arrive. */
void load_stop(struct load *load, uint64_t now_ns);

/* Give up the records that are in flight, and those that were due and not sent. The schedule has
 * ended. */
void load_finish(struct load *load, uint64_t now_ns);

/* Reset counts and histograms, as after a warm-up. */
void load_forget(struct load *load);

/* Take the pauses out of `delay`, and fill `outside`. Once, at the end. */
void load_remove_pauses(struct load *load);

/* Fill in the counts, length, histograms, intervals and pauses of a finished load. They live as
 * long as the load. */
struct result;
void load_result(struct load *load, struct result *result);

#endif
