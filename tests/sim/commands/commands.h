/* commands.h: an operator's program, which runs the shipped code of the commands (--commands).
 *
 *     commands.c      its client, its polls, and what may leave its port
 *     requests.c      single asks, and the checks of their answers
 *     examinations.c  the plan of `thole check`, and the checks of what it finds
 *
 * Only these three files include this one. sim.h has what the rest of the simulator calls.
 */
#ifndef TESTS_SIM_COMMANDS_COMMANDS_H
#define TESTS_SIM_COMMANDS_COMMANDS_H

#include "engine/client/protocol/group_check.h"
#include "engine/tools/cluster/view.h"
#include "tests/sim/sim.h"

constexpr uint32_t SIM_REQUESTS_MAX = 4;     /* In flight at once. */
constexpr uint32_t SIM_POLL_AGAIN_NS = 1000; /* Until the next poll, if a deadline is over. */

struct sim_request {
    const struct sim_request_kind *kind; /* nullptr: none is in flight. */
    struct ask ask;
    uint64_t begun_ns;
    uint64_t page_ns; /* When its last page arrived, or it began. */
    uint64_t sent_ns; /* When its last frame left, or it began. */
    uint32_t page_count;
    uint64_t floor;      /* What was true at its beginning, so that the answer must have it. */
    uint32_t answer_crc; /* At its end; 0: it has never begun. */
    char address[NIC_ADDRESS_BYTES];
    uint8_t payload[WIRE_ADDRESS_BYTES_MAX];
    union {
        struct wire_frame frame;
        struct position_list positions;
        struct session_page sessions;
        struct whole_report whole;
        struct stats_histogram histogram;
    } answer;
};

/* All of it is lost when the program is killed. */
struct sim_commands {
    struct client *client;
    struct sim_nic nic;
    uint64_t first_token; /* Of the client's asks. */
    uint64_t frozen_until_ns;
    uint64_t stray_heard_ns; /* The checks do not know the truth of a stray node. */
    uint32_t spins;
    struct group_check groups; /* Unused if choice.count is 0. */
    struct sim_request requests[SIM_REQUESTS_MAX];
    uint64_t examined_ns; /* When the examination began; 0: none is in progress. */
    struct cluster_view view;
};

static inline uint64_t commands_draw(struct sim *sim, uint64_t count)
{
    return prng_below(&sim->random_commands, count);
}

/* For how long since `from_ns` the program has run without a freeze. */
static inline uint64_t
commands_awake_ns(const struct sim *sim, const struct sim_commands *commands, uint64_t from_ns)
{
    uint64_t thawed_ns = commands->frozen_until_ns;
    return sim->now_ns - (from_ns > thawed_ns ? from_ns : thawed_ns);
}

/* The nodes of the simulator run one group. */
static inline bool commands_have_wrong_groups(const struct sim_commands *commands)
{
    return commands->groups.choice.count > 1;
}

/* requests.c */
void request_begin(struct sim *sim, struct sim_commands *commands, struct sim_request *request);
void request_cancel(struct sim *sim, struct sim_request *request);
void request_polled(struct sim *sim, struct sim_commands *commands, struct sim_request *request);

/* examinations.c */
void examination_begin(struct sim *sim, struct sim_commands *commands);
void examination_cancel(struct sim *sim, struct sim_commands *commands);
void examination_polled(struct sim *sim, struct sim_commands *commands);
/* What the last examination says wrongly about a cluster at rest; nullptr: nothing. */
const char *examination_find_error(const struct sim *sim, const struct cluster_view *view);

#endif
