/* of_members.c: the focused worlds of changing members, stray nodes and old disks. */
#include "tests/sim/sim.h"

static void run_strays(struct sim_swarm *swarm, struct prng *prng, enum sim_stray_kind kind)
{
    focus_lighten_load(swarm, prng);
    focus_calm_machines(swarm);
    swarm->fault_events *= 2;
    swarm->stray_kinds = 1u << kind;
    swarm->damage_ppm /= 8;
    swarm->weights[FAULT_MISTAKES] = (uint32_t)prng_between(prng, 400, 2000);
    swarm->weights[FAULT_MEMBERS] = (uint32_t)prng_between(prng, 100, 600);
}

/* Learners also crash between their superblock and the entry that it names. */
static void run_old_founders(struct sim_swarm *swarm, struct prng *prng)
{
    run_strays(swarm, prng, SIM_OLD_FOUNDER);
    swarm->founder_count = 1;
    swarm->superblock_crash_ppm = 60000u >> prng_below(prng, 4);
}

static void run_old_machines(struct sim_swarm *swarm, struct prng *prng)
{
    run_strays(swarm, prng, SIM_OLD_MACHINE);
    swarm->founder_count = (uint32_t)prng_between(prng, 3, 5);
    swarm->weights[FAULT_MEMBERS] /= 4;
}

static void run_test_beds(struct sim_swarm *swarm, struct prng *prng)
{
    run_strays(swarm, prng, SIM_TEST_BED);
    swarm->founder_count = 3;
    swarm->weights[FAULT_MEMBERS] /= 4;
    swarm->damage_ppm *= 16;
}

static void replace_members(struct sim_swarm *swarm, struct prng *prng)
{
    focus_lighten_load(swarm, prng);
    focus_calm_machines(swarm);
    swarm->fault_events *= 2;
    swarm->weights[FAULT_MEMBERS] = (uint32_t)prng_between(prng, 400, 2000);
}

static void kill_leader_of_joint(struct sim *sim)
{
    const uint32_t leader = sim_newest_leader(sim, SIM_NODES_MAX);
    if (leader < SIM_NODES_MAX && sim->nodes[leader].configuration.outgoing != 0 &&
        prng_below(&sim->random_chaos, 40) == 0) {
        node_kill(sim, leader);
    }
}

static void roll_back_often(struct sim_swarm *swarm, struct prng *prng)
{
    focus_lighten_load(swarm, prng);
    focus_calm_machines(swarm);
    swarm->weights[FAULT_BACK] = 200;
}

/* The second history begins only after the faults, so these are few. */
static void begin_second_history(struct sim_swarm *swarm, struct prng *prng)
{
    focus_lighten_load(swarm, prng);
    swarm->fault_events /= 8;
}

const struct sim_focus focuses_of_members[] = {
    {.name = "old-founders",
     .help = "an only voter gains others, and its old disk returns",
     .weight = 4,
     .faults = 1ull << FAULT_MISTAKES,
     .prepare = run_old_founders,
     .goals = {{"old_founders", 30},
               {"strays_led", 10},
               {"strays_superseded", 20},
               {"programs_misled", 10}}},
    {.name = "old-machines",
     .help = "a replaced machine runs beside its successor",
     .weight = 2,
     .faults = 1ull << FAULT_MISTAKES,
     .prepare = run_old_machines,
     .goals = {{"old_machines", 30}}},
    {.name = "test-beds",
     .help = "a copy of a disk runs as a test bed, and an operator discards damage",
     .weight = 2,
     .faults = 1ull << FAULT_MISTAKES,
     .prepare = run_test_beds,
     .goals = {{"test_beds", 30}, {"test_bed_clients", 10}, {"discards_refused", 30}}},
    {.name = "joint-members",
     .help = "leaders fail while they replace a voter",
     .weight = 2,
     .faults = 1ull << FAULT_MEMBERS,
     .prepare = replace_members,
     .watch = kill_leader_of_joint,
     .goals = {{"joint_inherited", 10}}},
    {.name = "rollbacks",
     .help = "a follower returns on an older disk, and is readmitted",
     .weight = 2,
     .faults = 1ull << FAULT_BACK,
     .prepare = roll_back_often,
     .goals = {{"went_back", 30},
               {"lacking", 30},
               {"regressions", 30},
               {"regressed_ignored", 10},
               {"regained", 10}}},
    {.name = "second-histories",
     .help = "two histories use the same terms",
     .weight = 2,
     .faults = 1ull << FAULT_HISTORIES,
     .prepare = begin_second_history,
     .goals = {{"terms_used_twice", 2}}},
    {0},
};
