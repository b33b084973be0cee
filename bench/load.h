/* load.h: the load of a benchmark: when each record is due, and how it was answered.
 *
 * In an open loop a seeded schedule fixes when each record is due, whatever happened to the records
 * before it. The response counts from then, so a stall shows in every record that it delayed. In a
 * closed loop a number of clients have one record each under way.
 *
 * The load has a clock of its own, which stops between slices. It must not know frames or sockets:
 * it calls a function to send, and its caller reports the answers. One thread.
 */
#ifndef BENCH_LOAD_H
#define BENCH_LOAD_H

#include "bench/intervals.h"
#include "bench/pauses.h"
#include "engine/base/histogram.h"
#include "engine/base/limits.h"
#include "engine/base/mem.h"
#include "engine/base/prng.h"
#include "engine/wire/wire.h"

#include <stdbool.h>
#include <stdint.h>

#define LOAD_RATE_MAX 100000000.0 /* Records a second. */

struct load_config {
    bool closed;
    bool uniform;             /* Open loop: equal gaps instead of Poisson arrivals. */
    double rate_per_s;        /* Open loop. */
    uint32_t outstanding_max; /* Records under way at once; in a closed loop, its clients. */
    uint64_t seed;
    uint64_t duration_ns; /* As planned, without the warm-up; 0: keep no intervals. */
};

/* Sends all records [first_sequence, first_sequence + count). It has room for as many records as
 * may be under way. */
typedef void (*load_send)(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns);

struct load_counts {
    uint64_t scheduled; /* Due while the load ran; in a closed loop, sent. */
    uint64_t sent;
    uint64_t acked;
    uint64_t refused[WIRE_STATUS_COUNT]; /* By status; [WIRE_OK] stays 0. */
    uint64_t unanswered;                 /* Given up. */
    uint64_t late;                       /* Answers that came after that. */
};

struct load_record {
    uint64_t due_ns; /* In load time, as `sent_ns`. */
    uint64_t sent_ns;
    bool open;
};

struct load {
    struct load_config config;
    struct prng prng;
    struct load_record *records; /* Slot = sequence & (capacity - 1). */
    uint32_t capacity;
    uint32_t outstanding;
    uint64_t first_open;    /* All records below it are closed. */
    uint64_t next_sequence; /* Sequences of the warm-up are not used again. */
    double next_due_ns;
    uint64_t base_ns;       /* Monotonic clock = base + load time. */
    uint64_t stopped_at_ns; /* In load time. */
    uint64_t answered_ns;   /* Of the last answer since load_stop(), in load time; or the stop. */
    uint64_t drain_ns;      /* Sum over the slices: from the stop to the last answer. */
    uint64_t unblocked_ns;  /* When there was room for another record again. */
    bool blocked;           /* outstanding_max delays records. */
    bool stopped;           /* No more records become due. */
    double began_s;         /* After the warm-up, in seconds since 1970; 0: not yet. */
    struct load_counts counts;
    struct intervals intervals;
    struct histogram *response;  /* From the due time to the answer. */
    struct histogram *service;   /* From the send to the answer. */
    struct histogram *delay;     /* From the due time, once there is room, to the send. */
    struct histogram *outside;   /* Responses of records that were under way during no pause. */
    struct pauses *pauses;       /* Receives slow records; NULL: pauses are not watched for. */
    struct pauses_effect effect; /* Of pauses on this load. */
};

uint64_t load_memory_bytes(const struct load_config *config);
void load_init(struct load *load, struct mem *mem, const struct load_config *config);

/* Continue the load's clock where it stopped. No record is under way. */
void load_resume(struct load *load, uint64_t now_ns);

/* Send the records that are due, or after load_stop() those that were due by then, as far as
 * outstanding_max allows. Returns their number. */
uint32_t load_step(struct load *load, uint64_t now_ns, load_send send, void *context);

/* Report the answer to records of one request. Records that are not under way count as late. */
void load_answered(struct load *load,
                   uint64_t first_sequence,
                   uint32_t count,
                   enum wire_status status,
                   uint64_t now_ns);

/* Give up records of one request. */
void load_unanswered(struct load *load, uint64_t first_sequence, uint32_t count);

/* Return when the next record is due, on the monotonic clock, or UINT64_MAX if it has to wait for
 * an answer to another one. */
uint64_t load_deadline_ns(const struct load *load);

/* Return when a record under way was due, on the monotonic clock. */
uint64_t load_due_ns(const struct load *load, uint64_t sequence);

/* Stop the clock. Answers may still arrive. */
void load_stop(struct load *load, uint64_t now_ns);

/* Whether a record of an open loop is due and not sent. */
bool load_is_behind(const struct load *load, uint64_t now_ns);

/* Give up all records under way. */
void load_abandon(struct load *load);

/* End the warm-up: reset counts and latencies, and drop the records that are due and not sent. */
void load_forget(struct load *load);

/* Count the records that were due and never sent as scheduled, take the pauses out of `delay`, and
 * fill `outside`. Once, at the end. */
void load_finish(struct load *load);

#endif
