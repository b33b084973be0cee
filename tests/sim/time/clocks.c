/* clocks.c: wall clocks that drift and step, by microseconds or by years. A seed has no wrong
 * clock, a wrong minority, or any set of them. They have their own random numbers.
 */
#include "tests/sim/sim.h"

constexpr uint32_t STREAM = 63;         /* Of the seed's random numbers. */
constexpr uint32_t STEP_ELECTIONS = 10; /* The longest time between two steps of a clock. */

static void step(struct sim *sim, struct sim_wall_clock *wall)
{
    struct prng *prng = &sim->clocks.random;
    int64_t sign = sim->clocks.are_only_ahead || prng_below(prng, 2) == 0 ? 1 : -1;
    uint64_t bits = prng_between(prng, 10, 58);
    wall->error_ns = sign * (int64_t)prng_below(prng, 1ull << bits);
    if (sim->clocks.are_only_ahead && prng_below(prng, 4) > 0) { /* Mostly further ahead. */
        wall->error_ns = wall->highest_error_ns + wall->error_ns / 1024;
    }
    wall->drift_ppm = sign * (int64_t)prng_below(prng, 100000);
    wall->stepped_ns = sim->now_ns;
    wall->next_step_ns =
        sim->now_ns + prng_below(prng, STEP_ELECTIONS * sim->swarm.election_max_ns);
    sim->totals->faults.clock_step++;
}

static int64_t node_offset_ns(void *context)
{
    struct sim_wall_clock *wall = context;
    struct sim *sim = wall->sim;
    struct sim_clocks *clocks = &sim->clocks;
    if (wall->is_wrong && !sim->calm && sim->now_ns >= wall->next_step_ns) {
        step(sim, wall);
    }
    int64_t error_ns =
        wall->error_ns + (int64_t)(sim->now_ns - wall->stepped_ns) / 1000000 * wall->drift_ppm;
    wall->highest_error_ns = error_ns > wall->highest_error_ns ? error_ns : wall->highest_error_ns;
    clocks->lowest_error_ns =
        error_ns < clocks->lowest_error_ns ? error_ns : clocks->lowest_error_ns;
    return SIM_DATE_NS + (int64_t)sim->now_ns + error_ns -
           (int64_t)node_clock_ns(sim, &sim->nodes[wall->node]);
}

struct replica_wall_clock clocks_of_node(struct sim *sim, uint32_t number)
{
    return (struct replica_wall_clock){node_offset_ns, &sim->clocks.walls[number]};
}

/* Its monotonic clock is the virtual time. */
static int64_t stray_offset_ns(void *context)
{
    (void)context;
    return SIM_DATE_NS;
}

struct replica_wall_clock clocks_of_stray(void)
{
    return (struct replica_wall_clock){stray_offset_ns};
}

void clocks_begin(struct sim *sim)
{
    struct sim_clocks *clocks = &sim->clocks;
    struct prng *prng = &clocks->random;
    uint32_t count = sim->swarm.node_count;
    prng_init(prng, sim->seed * 64 + STREAM);
    clocks->run++;
    clocks->are_only_ahead = prng_below(prng, 2) == 0;
    clocks->lowest_error_ns = 0;
    clocks->most_error_ns = 0;
    clocks->trimmed_offset = 0;
    clocks->last_term = 0;
    const uint32_t wrong_counts[] = {0, (count - 1) / 2, count / 2 + 1, count};
    uint32_t wrong_count = wrong_counts[prng_below(prng, 4)];
    if (sim->swarm.all_clocks_step) {
        wrong_count = count;
        clocks->are_only_ahead = true;
    }
    uint64_t shift = prng_below(prng, count);
    for (uint32_t i = 0; i < count; i++) {
        clocks->walls[i] = (struct sim_wall_clock){
            .sim = sim, .node = i, .is_wrong = (i + shift) % count < wrong_count};
    }
}
