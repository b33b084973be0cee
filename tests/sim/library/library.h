/* library.h: a program on the public library, under the checks of the ledger.
 *
 *     library.c   its start, its turns, and its progress after the faults
 *     polls.c     when it polls: promptly, in a slow loop, or seconds apart
 *     appends.c   its records and their outcomes
 *     readers.c   its readers and their records
 *     queries.c   its requests and their answers
 *     process.c   the clock and the memory that the library gets
 *
 * It is the last of sim->programs, so the checks of clients/ apply to it. It acts only through
 * thole.h, except that it opens its client on a simulated port.
 */
#ifndef TESTS_SIM_LIBRARY_LIBRARY_H
#define TESTS_SIM_LIBRARY_LIBRARY_H

#include "engine/client/thole.h"
#include "tests/sim/library/process.h"
#include "tests/sim/sim.h"

#define LIBRARY_READERS_FEW 4u /* Further readers are a crowd of tails. */
#define LIBRARY_READERS_MAX 1000u
#define LIBRARY_QUERIES_MAX 4u

struct library_reader {
    struct thole_reader *handle; /* NULL: it is closed. */
    struct thole_range range;
    uint64_t floor; /* End of the committed records when it was opened. */
    uint64_t next;  /* The offsets that it must yet deliver, once it has bounds. */
    uint64_t end;
    uint64_t opened_ns;
    bool has_bounds;
    bool expects_other_record; /* It has named a record that the log does not have. */
    bool has_delivered;
    bool is_in_batch;
    bool is_paused; /* The program takes no records. */
    bool copies;    /* It takes them with thole_reader_copy(). */
    bool has_goal;  /* It must deliver a further record, or end. */
};

struct library_query {
    struct thole_request *handle; /* NULL: it is closed. */
    enum thole_verb verb;
    char name[SESSION_NAME_MAX + 1];
    uint64_t value;
    uint64_t timeout_ns;
    uint64_t begun_ns;
};

struct library {
    struct sim *sim;
    struct sim_program *program;
    struct prng prng;
    uint64_t now_ns;       /* On the program's clock. */
    uint64_t gap_ns;       /* Between its polls; 0: it polls whenever thole.h asks for it. */
    uint64_t gap_real_ns;  /* The part of that which passes for the cluster too. */
    uint32_t reader_count; /* Slots of `readers` in this seed. */
    uint32_t life;         /* Of the planned poll. */
    uint32_t crowd_frames; /* That it has received for a crowd during the faults. */
    bool is_ending;        /* The faults are over. */
    bool has_goals;
    bool needs_answer; /* The goal of its requests. */
    /* The offset after the last record that any reader has delivered, and its fingerprint. */
    uint64_t read_end;
    uint64_t read_fingerprint;
    bool met_full_log; /* Since it has goals. */

    /* The rest is lost when the program is killed. */
    struct thole *client;
    bool has_crowd;
    uint32_t group_count; /* From which a key chose its group; 0: it chose by number. */
    bool met_log_without_id;
    struct library_query queries[LIBRARY_QUERIES_MAX];
    struct library_reader readers[LIBRARY_READERS_MAX];
};

static inline uint64_t library_draw(struct library *library, uint64_t count)
{
    return prng_below(&library->prng, count);
}

/* The nodes of the simulator run one group. */
static inline bool library_has_wrong_groups(const struct library *library)
{
    return library->group_count > 1;
}

/* Whether a wait that began at `since_ns` may have ended with -ETIMEDOUT. */
static inline bool
library_may_time_out(const struct library *library, uint64_t since_ns, uint64_t timeout_ns)
{
    return library->now_ns - since_ns >= timeout_ns || library->sim->swarm.has_strays;
}

/* polls.c */
void polls_choose_pace(struct library *library);
void polls_plan(struct library *library, uint64_t after_ns);
/* Poll the client, and take its outcomes, records and answers. */
void polls_run(struct library *library);
void polls_plan_next(struct library *library);

/* appends.c */
void appends_configure(struct library *library, struct thole_settings *settings);
void appends_start(struct library *library);
void appends_act(struct library *library);
void appends_pursue_goal(struct library *library);
void appends_collect(struct library *library);

/* readers.c */
void readers_act(struct library *library);
void readers_open_crowd(struct library *library);
void readers_close_crowd(struct library *library);
void readers_collect(struct library *library);
void readers_set_goals(struct library *library);
/* How many have yet to meet their goal, and need a record from this offset on for that. */
uint32_t readers_waiting(const struct library *library, uint64_t offset);

/* queries.c */
void queries_act(struct library *library);
void queries_pursue_goal(struct library *library);
void queries_collect(struct library *library);
void queries_sent(struct library *library, const struct wire_frame *frame);

#endif
