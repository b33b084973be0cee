/* latency.h: the mode that measures latency (--latency).
 *
 * The shipped nodes and applications on the shipped library run on fast hardware: a wire of 5 us,
 * links of 25 Gbit/s, and disks that write in 10 us. Each *event* is a run of its own, in which one
 * thing happens. Virtual time is exact, so an event holds its figures to bounds.
 *
 *     events.c       the list, and the hardware        layers.c       the keys of the hosts
 *     of_nodes.c     events that happen to nodes       of_clients.c   events that clients cause
 *     of_failovers.c the loss of a leader, again and again
 *     of_timers.c    leaders that stop or wake at a bad moment, and short election timeouts
 *     of_crowds.c    thousands of writers              of_pipeline.c  zones and bulk writers
 *     application.c  writers, readers and locks        measure.c      what the events share
 *     of_large.c     records and batches of 1 MiB      of_paths.c     loss, distance and pauses
 *     of_early.c     early writers, and overlapping writes
 *     of_worlds.c    paths that a seed draws           network.c      rings, queues and policers
 *     of_sites.c     a rack, a lab and cloud zones     of_clouds.c    fixed points of the zones
 *     of_steady.c    the sites while nothing fails   of_flushes.c   disks that merge flushes
 *     of_windows.c   more and more records in flight
 */
#ifndef TESTS_SIM_LATENCY_LATENCY_H
#define TESTS_SIM_LATENCY_LATENCY_H

#include "engine/base/histogram.h"
#include "engine/client/thole_embed.h"
#include "tests/sim/sim.h"

constexpr uint64_t MIB = UINT64_C(1) << 20;

struct latency_event {
    const char *name;
    void (*play)(struct sim *sim);            /* It begins when the cluster has a leader. */
    void (*prepare)(struct sim_swarm *swarm); /* Changes the hardware; may be nullptr. */
    void (*draw)(struct sim_swarm *swarm, struct prng *prng); /* The same, by the seed. */
};

/* Each list ends with an event without a name. */
extern const struct latency_event latency_events_of_nodes[];
extern const struct latency_event latency_events_of_failovers[];
extern const struct latency_event latency_events_of_timers[];
extern const struct latency_event latency_events_of_clients[];
extern const struct latency_event latency_events_of_crowds[];
extern const struct latency_event latency_events_of_pipeline[];
extern const struct latency_event latency_events_of_early[];
extern const struct latency_event latency_events_of_flushes[];
extern const struct latency_event latency_events_of_windows[];
extern const struct latency_event latency_events_of_large[];
extern const struct latency_event latency_events_of_paths[];
extern const struct latency_event latency_events_of_worlds[];
extern const struct latency_event latency_events_of_clouds[];
extern const struct latency_event latency_events_of_steady[];
const struct latency_event *latency_events_of_sites(void);

/* The event of this run. */
const struct latency_event *latency_chosen_event(void);

/* ---- application.c ---- */

enum application_kind {
    APPLICATION_WRITER,   /* Appends at a rate, or one record at a time. */
    APPLICATION_BULK,     /* Keeps its writer full. */
    APPLICATION_REPLAYER, /* Reads the whole log, again and again. */
    APPLICATION_TAIL,     /* Follows the log. */
    APPLICATION_LOCK,     /* Holds a lock. */
    APPLICATION_FLOOD,    /* Opens many sessions, with frames of its own. */
};

struct application_config {
    enum application_kind kind;
    const char *session;
    enum thole_ack ack;
    bool has_own_name; /* Its session is named after its endpoint. */
    uint32_t record_bytes;
    uint32_t batch_records; /* A writer appends batches of this many records; 0: none. */
    uint32_t batch_spread;  /* Each has up to this many more. */
    double records_per_s;   /* Poisson arrivals; 0: a writer waits for each outcome, ... */
    uint64_t pause_ns;      /* ... and then this long. */
    bool varies_pause;      /* Its pauses are exponentially distributed instead. */
    bool is_periodic;       /* Its arrivals have equal gaps instead. */
    uint8_t node;           /* To read from; 0: the default. */
    bool reads_large;       /* A replayer takes large records. */
    uint32_t session_count; /* Of a flood. */
    uint64_t lease_ns;
    uint64_t poll_gap_ns;  /* It polls exactly so often; 0: whenever there is work. */
    uint64_t sleep_max_ns; /* Between two polls while the library has a deadline; 0: the default. */
    uint32_t pending_max;  /* Records without an outcome of a bulk writer; 0: all that fit. */
    uint32_t records_max;  /* Without an outcome; 0: the default. */
    uint64_t timeout_ns;   /* 0: the default. */
    struct histogram *latency; /* Shared with other applications; nullptr: it has its own. */
};

struct application {
    struct application_config config;
    struct sim *sim;
    struct sim_nic nic;
    struct thole *client; /* nullptr: it has stopped, or is a flood. */
    struct thole_reader *reader;
    uint32_t life; /* Counts its planned polls. Only the last one counts. */
    uint64_t wake_ns;
    uint64_t due_ns;      /* Of its next record; SIM_NEVER: none is due. */
    uint64_t next_offset; /* Its next record has at least this one. */
    uint64_t oldest_ns;   /* Its records without an outcome were not due before. */
    bool holds_lock;
    /* Since latency_begin(): records or sessions, and the time from when each record was due until
     * its outcome, or until it was read. A lock records how long its renewal is overdue. */
    uint64_t count;
    struct histogram *latency;
};

struct application *application_start(struct sim *sim, const struct application_config *config);
/* A writer begins to append this many records a second, and forgets those that are overdue. */
void application_set_rate(struct application *application, double records_per_s);
/* Whether a record that was due before this time may still lack its outcome. */
bool application_is_late(const struct application *application, uint64_t due_ns);
void application_stop(struct application *application);
void applications_stop(void);

/* Forget what all applications have measured. */
void applications_begin(void);

/* ---- measure.c ---- */

void latency_run(struct sim *sim, uint64_t duration_ns);

/* Let the applications that were started settle, and then begin to measure. */
void latency_begin(struct sim *sim);

/* The number of the node that leads in the highest term; node_count: none does. */
uint32_t latency_leader(const struct sim *sim);

/* The node `distance` places after the leader. */
uint32_t latency_follower(const struct sim *sim, uint32_t distance);
struct replica_status latency_status(const struct sim *sim, uint32_t number);

/* The node does not run for this time. */
void latency_pause(struct sim *sim, uint32_t number, uint64_t duration_ns);

/* The node loses power, and stays down until latency_restart(). */
void latency_kill(struct sim *sim, uint32_t number);
void latency_restart(struct sim *sim, uint32_t number);

/* The node stops cleanly, and stays down. It is a violation if that takes longer. */
void latency_stop(struct sim *sim, uint32_t number, uint64_t duration_ns);

/* The committed bytes that the node's disk lacks. */
uint64_t latency_lag_bytes(const struct sim *sim, uint32_t number);

/* Run until the node lacks no more than the entries in flight, at most for `duration_ns`. Returns
 * the time that this took. */
uint64_t latency_await_catch_up(struct sim *sim, uint32_t number, uint64_t duration_ns);

/* Append this many bytes, in records of 1 KiB. */
void latency_fill(struct sim *sim, uint64_t bytes);
void latency_fill_with(struct sim *sim, uint64_t bytes, uint32_t record_bytes);

/* All disks take this time for a write. */
void latency_set_disks(struct sim_swarm *swarm, uint64_t write_ns);

/* Equal applications, which share one histogram. */
struct crowd {
    struct application *writers;
    uint32_t count;
    const struct histogram *latency;
};

/* Start one application in each `gap_ns`. */
struct crowd
crowd_start(struct sim *sim, uint32_t count, struct application_config config, uint64_t gap_ns);
void crowd_stop(struct crowd crowd);

/* The usual writer: 50,000 records of 100 bytes a second. */
struct application *latency_writer(struct sim *sim);

/* The p99.9 of an application. Too few samples are a violation. */
uint64_t latency_tail_ns(const struct application *application);

/* Print a figure of the event. If it is beyond its bound, latency_judge() reports a violation. */
void latency_judge(struct sim *sim);
void latency_forget_figures(void);
void latency_expect_ns(struct sim *sim, const char *what, uint64_t value_ns, uint64_t max_ns);
void latency_expect_max(struct sim *sim, const char *what, uint64_t value, uint64_t max);
void latency_expect_min(struct sim *sim, const char *what, uint64_t value, uint64_t min);

#endif
