/* clocks.h: the wall clocks of the nodes, and the checks of the times in the log. */
#ifndef TESTS_SIM_TIME_CLOCKS_H
#define TESTS_SIM_TIME_CLOCKS_H

#include "engine/base/prng.h"
#include "engine/replica/replica.h"
#include "tests/sim/bounds.h"

/* The true date is this plus the virtual time. */
constexpr int64_t SIM_DATE_NS = INT64_C(1800000000000000000);

struct sim;

struct sim_wall_clock {
    struct sim *sim;
    uint32_t node;
    bool is_wrong;       /* It drifts and steps. */
    int64_t error_ns;    /* From the true date ... */
    uint64_t stepped_ns; /* ... at its last step. */
    int64_t drift_ppm;
    uint64_t next_step_ns;
    int64_t highest_error_ns; /* That the node has ever read. */
};

/* When a leader has created an entry. */
struct sim_creation {
    uint64_t run;
    uint64_t term;
    uint64_t at_ns;
    int64_t most_error_ns; /* That a quorum could confirm by then. */
};

struct sim_clocks {
    struct prng random;
    uint64_t run; /* Counts the seeds, so that `created` needs no reset. */
    bool are_only_ahead;
    int64_t lowest_error_ns; /* That any node has ever read. */
    int64_t most_error_ns;
    struct sim_wall_clock walls[SIM_NODES_MAX];
    uint64_t trimmed_offset; /* The latest start that a disk has had. */
    uint64_t last_term;
    uint64_t term_began_ns[SIM_TERMS_MAX];
    uint64_t times_ns[SIM_INDEX_MAX];       /* Of the committed entries. */
    uint64_t record_indexes[SIM_INDEX_MAX]; /* Up to each, the last entry with records; 0: none. */
    uint64_t end_offset;                    /* Behind the committed records. */
    uint64_t start_offset;                  /* Of the last committed trim. */
    struct sim_creation created[SIM_NODES_MAX][SIM_INDEX_MAX];
};

/* clocks.c */
void clocks_begin(struct sim *sim);
struct replica_wall_clock clocks_of_node(struct sim *sim, uint32_t number);
struct replica_wall_clock clocks_of_stray(void);

/* time_check.c */
void time_check_polled(struct sim *sim, uint32_t number);
/* The next committed entry is applied. */
void time_check_entry(struct sim *sim, const uint8_t *entry);

#endif
