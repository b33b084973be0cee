/* focus.h: focused worlds. Each makes a state usual that few other seeds reach.
 *
 * Most seeds draw one such world, or two together. Those seeds are short, have the world's faults,
 * and keep only some of the other faults that they draw. A world changes the parameters after the
 * faults have prepared them. All checks apply as in any seed.
 */
#ifndef TESTS_SIM_FOCUS_FOCUS_H
#define TESTS_SIM_FOCUS_FOCUS_H

#include "tests/sim/swarm.h"

constexpr uint32_t FOCUS_GOALS_MAX = 6;
/* As sim.forced_focuses: each seed draws its worlds. */
constexpr uint64_t FOCUS_DRAWN = UINT64_MAX;

/* At least `percent` of a world's seeds reach `state`, which is a counter of SIM_COVERS. */
struct sim_goal {
    const char *state;
    uint32_t percent;
};

struct sim_focus {
    const char *name;
    const char *help;
    uint32_t weight; /* How often seeds draw it, relative to the other worlds. */
    uint64_t faults; /* Bit = kind. */
    void (*prepare)(struct sim_swarm *swarm, struct prng *prng);
    void (*watch)(struct sim *sim); /* After each step while faults occur; may be nullptr. */
    struct sim_goal goals[FOCUS_GOALS_MAX];
};

/* The worlds of each file. An element without a name ends the array. */
extern const struct sim_focus focuses_of_clients[], focuses_of_library[], focuses_of_members[],
    focuses_of_disks[], focuses_of_space[];

/* focus.c. A set of worlds has one bit for each number. */
/* nullptr: there are not so many. */
const struct sim_focus *focus_at(uint32_t number);
/* The worlds of a seed. */
uint64_t focus_draw(uint64_t seed);
/* Shorten the seed, and return the faults that it has instead of the `drawn` ones. */
uint64_t focus_choose_faults(struct sim_swarm *swarm, uint64_t drawn, struct prng *prng);
void focus_prepare(struct sim_swarm *swarm, struct prng *prng);
void focus_watch(struct sim *sim);
/* Whether a world has this state as a goal. */
bool focus_has_goal(const char *state);
void focus_print_help(void);

/* What several worlds need. */
/* One or two clients append a few small records, so that the events go to the faults. */
void focus_lighten_load(struct sim_swarm *swarm, struct prng *prng);
/* Few frames are lost or late, and few crashes are aimed at promises and starts. */
void focus_calm_machines(struct sim_swarm *swarm);
/* All ports and paths carry the largest frames, so that many bytes take few events. */
void focus_enlarge_frames(struct sim_swarm *swarm);
/* Each log holds few segments, and long records fill them quickly. */
void focus_trim_often(struct sim_swarm *swarm, struct prng *prng);
/* The network is much faster than the disks, so that early replies come long before commits. */
void focus_slow_disks(struct sim_swarm *swarm);

#endif
