/* focus.c: draws the focused worlds of a seed, and applies them. See focus.h. */
#include "tests/sim/sim.h"

#include <stdio.h>

constexpr uint32_t PRNG_STREAM = 61; /* Of a seed's 64. */
/* Of all seeds. Focused ones are short, so they take about half of the time. */
constexpr uint32_t FOCUSED_PERCENT = 75;
constexpr uint32_t PAIRED_PERCENT = 20; /* Of the focused seeds. */

/* These make a seed several times as long, so a world has them only by its own choice. */
#define DEAR_FAULTS                                                                                \
    (1ull << FAULT_REAL_SIZES | 1ull << FAULT_LARGE | 1ull << FAULT_FULL | 1ull << FAULT_HISTORIES)

const struct sim_focus *focus_at(uint32_t number)
{
    static const struct sim_focus *const files[] = {focuses_of_clients, focuses_of_library,
                                                    focuses_of_members, focuses_of_disks,
                                                    focuses_of_space};
    for (uint32_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        for (const struct sim_focus *focus = files[i]; focus->name != nullptr; focus++) {
            if (number-- == 0) {
                return focus;
            }
        }
    }
    return nullptr;
}

static const struct sim_focus *first_of(uint64_t focuses)
{
    return focus_at((uint32_t)__builtin_ctzll(focuses));
}

/* ---- The draw. ---- */

static uint32_t total_weight(void)
{
    uint32_t total = 0;
    for (uint32_t i = 0; focus_at(i) != nullptr; i++) {
        ASSERT(i < 63);
        total += focus_at(i)->weight;
    }
    return total;
}

static uint64_t draw_one(struct prng *prng)
{
    uint64_t rest = prng_below(prng, total_weight());
    uint32_t number = 0;
    for (; rest >= focus_at(number)->weight; number++) {
        rest -= focus_at(number)->weight;
    }
    return 1ull << number;
}

uint64_t focus_draw(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed * 64 + PRNG_STREAM);
    if (prng_below(&prng, 100) >= FOCUSED_PERCENT) {
        return 0;
    }
    const uint64_t first = draw_one(&prng);
    return prng_below(&prng, 100) < PAIRED_PERCENT ? first | draw_one(&prng) : first;
}

uint64_t focus_choose_faults(struct sim_swarm *swarm, uint64_t drawn, struct prng *prng)
{
    if (swarm->focuses == 0) {
        return drawn;
    }
    uint64_t chosen = drawn & ~DEAR_FAULTS & prng_next(prng);
    chosen &= prng_below(prng, 2) == 0 ? UINT64_MAX : prng_next(prng);
    for (uint64_t rest = swarm->focuses; rest != 0; rest &= rest - 1) {
        chosen |= first_of(rest)->faults;
    }
    swarm->node_count = prng_below(prng, 4) > 0 ? 3 : swarm->node_count;
    swarm->fault_events = prng_between(prng, 3000, 9000);
    swarm->fault_period_ns /= prng_between(prng, 1, 4);
    return chosen;
}

void focus_prepare(struct sim_swarm *swarm, struct prng *prng)
{
    for (uint64_t rest = swarm->focuses; rest != 0; rest &= rest - 1) {
        first_of(rest)->prepare(swarm, prng);
    }
}

void focus_watch(struct sim *sim)
{
    for (uint64_t rest = sim->swarm.focuses; rest != 0; rest &= rest - 1) {
        const struct sim_focus *focus = first_of(rest);
        if (focus->watch != nullptr) {
            focus->watch(sim);
        }
    }
}

bool focus_has_goal(const char *state)
{
    for (uint32_t i = 0; focus_at(i) != nullptr; i++) {
        const struct sim_goal *goals = focus_at(i)->goals;
        for (uint32_t k = 0; k < FOCUS_GOALS_MAX && goals[k].state != nullptr; k++) {
            if (strcmp(goals[k].state, state) == 0) {
                return true;
            }
        }
    }
    return false;
}

void focus_print_help(void)
{
    printf(
        "\n%u %% of the seeds draw a focused world, and %u %% of those a second one. Below each\n"
        "world are its states, with the least share of its seeds that must reach them.\n",
        FOCUSED_PERCENT, PAIRED_PERCENT);
    for (uint32_t i = 0; focus_at(i) != nullptr; i++) {
        const struct sim_focus *focus = focus_at(i);
        printf("  %-20s%s\n%20s", focus->name, focus->help, "");
        for (uint32_t k = 0; k < FOCUS_GOALS_MAX && focus->goals[k].state != nullptr; k++) {
            printf("  %s %u %%", focus->goals[k].state, focus->goals[k].percent);
        }
        putchar('\n');
    }
}

/* ---- What several worlds need. ---- */

void focus_lighten_load(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->client_count = swarm->client_count > 1 ? (uint32_t)prng_between(prng, 1, 2) : 1;
    swarm->request_gap_ns = swarm->election_min_ns / prng_between(prng, 1, 4);
    swarm->records_min = 1;
    swarm->records_max = 2;
    swarm->long_ppm = 0;
    swarm->burst_ppm = 0;
    swarm->herd_ppm = 0;
    if (swarm->weights[FAULT_ROT] == 0) {
        swarm->scrub_bytes_per_s = 0;
    }
}

void focus_calm_machines(struct sim_swarm *swarm)
{
    swarm->loss_ppm /= 8;
    swarm->duplicate_ppm /= 8;
    swarm->slow_ppm /= 8;
    swarm->promise_crash_ppm /= 16;
    swarm->recovery_crash_ppm /= 8;
}

void focus_enlarge_frames(struct sim_swarm *swarm)
{
    swarm->path_seed = 0;
    swarm->frame_bytes_max = FRAME_BYTES_MAX;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->frame_bytes[i] = FRAME_BYTES_MAX;
    }
}

void focus_trim_often(struct sim_swarm *swarm, struct prng *prng)
{
    focus_enlarge_frames(swarm);
    swarm_draw_logs(swarm, prng, SIM_SEGMENTS_MIN);
    swarm->retention_bytes = swarm->weights[FAULT_FULL] > 0 ? 0 : swarm->segment_bytes;
    swarm->long_ppm = swarm->records_min > 1 ? 0 : 100000;
}

void focus_slow_disks(struct sim_swarm *swarm)
{
    swarm->delay_max_ns = 2 * swarm->delay_min_ns;
    swarm->disk_min_ns = swarm->election_min_ns / 30;
    swarm->disk_max_ns = swarm->election_min_ns / 15;
}
