/* pauses.h: pauses of the machine during a run, and what they did to the latencies.
 *
 * A pause is time in which a polling thread wanted to run and had no CPU: the host stopped the
 * machine, a CPU quota was used up, or another process had the CPU. It takes two findings:
 *
 *     the sender's loop sees a gap between two readings of its clock            pauses_gap()
 *     the watcher (bench/load/watcher.h) sees the reason: its own timer was late,
 *     or the kernel counted the sender as runnable without a CPU                pauses_sample()
 *
 * A gap without such a reason is the program's own work or a system call, and no pause. The reason
 * is known only after the gap. Until then slow records wait here: pauses_sent(), pauses_answered().
 *
 * Invariant: waiting records are in the order of their ends, and a record leaves when the samples
 * cover its end. This module must not know clocks, threads or sockets.
 */
#ifndef BENCH_RESULT_PAUSES_H
#define BENCH_RESULT_PAUSES_H

#include "bench/result/intervals.h"
#include "engine/base/histogram.h"
#include "engine/base/mem.h"

#include <stdint.h>

/* A pause counts from this length on; the second bound is for a sender that shares its CPUs with
 * processes of nodes. Shorter pauses, from PAUSES_GAP_MIN_NS on, are only excluded from the
 * sender's delay. */
constexpr uint32_t PAUSES_MIN_NS = 250'000;
constexpr uint32_t PAUSES_BESIDE_MIN_NS = 1'000'000;
constexpr uint32_t PAUSES_GAP_MIN_NS = 50000;

/* The replicas pause when their waits for a CPU between two samples add up to
 * PAUSES_REPLICAS_MIN_NS. The first PAUSES_TURN_NS of each wait do not count, because the kernel's
 * workers for the disk use the same CPU. */
constexpr uint32_t PAUSES_REPLICAS_MIN_NS = 1'000'000;
constexpr uint32_t PAUSES_TURN_NS = 50000;

/* The begin of a pause is known to one period of the watcher. */
constexpr uint32_t PAUSES_REST_MAX_NS = 2'000'000;

constexpr double PAUSES_INCLUDED_RATIO = 1.10;

constexpr uint32_t PAUSES_LISTED_MAX = 4096;
/* Of one record, the latest that are taken out of it. */
constexpr uint32_t PAUSES_OF_RECORD_MAX = 64;
constexpr uint32_t PAUSES_GAPS_MAX = 256; /* Gaps whose reason is not known yet. */
constexpr uint32_t PAUSES_RECENT = 1024;  /* Pauses that a record is compared with. */
/* Waiting records, or groups that were due together. */
constexpr uint32_t PAUSES_RECORDS_MAX = 65536;

static_assert((PAUSES_RECENT & (PAUSES_RECENT - 1)) == 0, "slot = number & (max - 1)");
static_assert((PAUSES_RECORDS_MAX & (PAUSES_RECORDS_MAX - 1)) == 0, "slot = number & (max - 1)");

struct pauses_span {
    uint64_t begin_ns;
    uint64_t end_ns;
};

enum pauses_thread {
    PAUSES_SENDER,
    PAUSES_REPLICAS, /* The poll loop of this process; not known for nodes in other processes. */
    PAUSES_THREADS,
};

/* What the watcher measured since its last sample. */
struct pauses_sample {
    uint64_t due_ns; /* When its timer was to wake it. */
    uint64_t woke_ns;
    uint64_t waited_ns; /* How long the watcher itself was runnable without a CPU. */
    struct {
        uint64_t waited_ns; /* Runnable without a CPU. */
        uint64_t turns;     /* How often it got a CPU: at least the number of its waits. */
        uint64_t ran_ns;
    } threads[PAUSES_THREADS];
};

struct pauses_sum {
    uint64_t count;
    uint64_t longest_ns;
    uint64_t total_ns;
    uint64_t measured_ns; /* How long they were watched for. */
};

/* The share of that time which was paused, 0 to 1. */
static inline double pauses_share(const struct pauses_sum *sum)
{
    return sum->measured_ns > 0 ? (double)sum->total_ns / (double)sum->measured_ns : 0;
}

/* When the counted pauses were, in order and without overlap. If there are more, the longest stay.
 */
struct pauses_list {
    uint32_t count;
    struct pauses_span spans[PAUSES_LISTED_MAX];
};

void pauses_list_add(struct pauses_list *list, struct pauses_span span);

/* Return how much of `span` lies in the listed pauses. */
uint64_t pauses_list_overlap_ns(const struct pauses_list *list, struct pauses_span span);

/* Whether a time is so far above the same time without pauses that it includes them. */
static inline bool pauses_are_included(double with_ns, double without_ns)
{
    return with_ns > PAUSES_INCLUDED_RATIO * without_ns;
}

/* What pauses did to one load. */
struct pauses_effect {
    struct pauses_sum sum;
    struct histogram *delay_measured;     /* Of the sends that a pause delayed, */
    struct histogram *delay_corrected;    /* and without the pause. */
    struct histogram *response_measured;  /* Of the records that were in flight during a pause, */
    struct histogram *response_corrected; /* and without it, unless it explains all of them. */
    struct intervals *intervals;
    struct pauses_list *list; /* nullptr: none is kept. */
};

struct pauses_record {
    struct pauses_span span;
    uint32_t count;
    bool sent; /* The span ends with the send; otherwise with the answer. */
};

struct pauses_pause {
    struct pauses_span span; /* As counted. */
    uint64_t earliest_ns;    /* It may have begun here. Only the begin of a sender's is certain. */
    bool of_sender;
};

struct pauses {
    bool shared_cpu;   /* Sender and replicas are on one CPU, and wait for each other. */
    bool beside_nodes; /* Processes of nodes run on this machine. */
    struct pauses_effect *effect;
    uint64_t began_ns;
    uint64_t sampled_ns; /* End of the last sample. */
    uint64_t waited_ns;  /* Of the sender, not assigned to a gap yet. */
    uint32_t gap_count;
    struct pauses_span gaps[PAUSES_GAPS_MAX];
    uint64_t explained_ns[PAUSES_GAPS_MAX]; /* How much of each gap has a reason so far. */
    uint64_t recent_count;
    struct pauses_pause recent[PAUSES_RECENT];
    struct pauses_record *records; /* Slot = number & (PAUSES_RECORDS_MAX - 1). */
    uint64_t record_head;          /* The first that waits. */
    uint64_t record_tail;
};

uint64_t pauses_memory_bytes(void);
void pauses_init(struct pauses *pauses, struct mem *mem);

/* Begin to count pauses for this load. The caller has dropped all earlier samples. */
void pauses_begin(struct pauses *pauses, struct pauses_effect *effect, uint64_t now_ns);

/* The sender's loop did not read its clock between these two readings, which are at least
 * PAUSES_GAP_MIN_NS apart. */
void pauses_gap(struct pauses *pauses, uint64_t begin_ns, uint64_t end_ns);

/* Add the samples in order, each after all gaps that ended before it. */
void pauses_sample(struct pauses *pauses, const struct pauses_sample *sample);

/* Report a record that was sent at least PAUSES_GAP_MIN_NS after it was due, or `count` records
 * that were due together and answered at least PAUSES_MIN_NS later. In the order of `end_ns`, the
 * time of the call. */
void pauses_sent(struct pauses *pauses, uint64_t due_ns, uint64_t end_ns);
void pauses_answered(struct pauses *pauses, uint64_t due_ns, uint64_t end_ns, uint32_t count);

/* Whether no gap and no record waits for a sample. */
bool pauses_are_settled(const struct pauses *pauses);

/* Stop counting. Records that still wait are judged by the samples so far. */
void pauses_end(struct pauses *pauses, uint64_t now_ns);

/* Take the pauses out of `delay`, and fill `outside` with the responses less their paused time. A
 * record with less left than that time and than PAUSES_REST_MAX_NS is left out. Once, at the end.
 */
void pauses_correct(const struct pauses_effect *effect,
                    struct histogram *delay,
                    const struct histogram *response,
                    struct histogram *outside);

#endif
