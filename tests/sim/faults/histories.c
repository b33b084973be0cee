/* histories.c: a voter returns to an older copy of its disk, and no leader sees it.
 *
 * It commits with one half of the other voters, forgets that, and commits with the other half,
 * often in the same term. Acknowledged records are lost then, so this comes after all checks of the
 * ledger, and without the programs. What must still hold is rule M8: nodes end equal or diverged,
 * and a diverged node serves no reads and keeps its entries.
 */
#include "tests/sim/sim.h"

#include "engine/raft/quorum.h"

constexpr uint32_t LEADER_ELECTIONS = 20;
constexpr uint32_t SETTLE_ELECTIONS = 40;
constexpr uint32_t ACTIONS = 12;

/* The entry over which each node is diverged, as its superblock says; index 0: none. */
static struct disputed {
    uint64_t index;
    uint32_t crc;
    uint32_t life; /* In which it found that. It may finish an earlier read then. */
} disputed[SIM_NODES_MAX];

static struct replica_status status_of(const struct sim *sim, uint32_t number)
{
    struct replica_status status = {0};
    if (sim->nodes[number].state == SIM_UP) {
        replica_status(sim->nodes[number].replica, &status);
    }
    return status;
}

/* ---- Checks. ---- */

void histories_check_sent(struct sim *sim, uint32_t number, const struct sim_frame *frame)
{
    if (link_frame_kind(frame) == WIRE_READ_REPLY && disputed[number].index != 0 &&
        status_of(sim, number).is_diverged && sim->nodes[number].life != disputed[number].life) {
        sim_violation(sim, "node %u is diverged, and serves a read", number + 1);
    }
}

static bool is_elsewhere(const struct sim *sim, uint32_t number)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_entry *entry = &sim->nodes[i].disk.entries[disputed[number].index];
        if (i != number && entry->header_crc == disputed[number].crc) {
            return true;
        }
    }
    return false;
}

static void note_dispute(struct sim *sim, uint32_t number)
{
    const struct sim_node *node = &sim->nodes[number];
    const struct replica_status status = status_of(sim, number);
    uint64_t index = node->disk.superblock.diverged_index;
    if (index != 0 && status.is_diverged && status.durable_index >= index) {
        SIM_TRACE(sim, "node %u is diverged at entry %lu", number + 1, index);
        disputed[number] =
            (struct disputed){index, node->disk.entries[index].header_crc, node->life};
        sim->totals->covers.nodes_diverged++;
    }
}

void histories_check_polled(struct sim *sim, uint32_t number)
{
    struct sim_node *node = &sim->nodes[number];
    const struct replica_status status = status_of(sim, number);
    node->leads = status.role == RAFT_LEADER;
    node->term = status.term;
    if (disputed[number].index == 0) {
        note_dispute(sim, number);
        return;
    }
    uint64_t index = disputed[number].index;
    bool keeps = status.is_diverged && node->disk.superblock.start_index < index &&
                 node->disk.entries[index].header_crc == disputed[number].crc;
    if (!keeps && !node->leads && !is_elsewhere(sim, number)) {
        sim_violation(sim, "node %u was diverged, and gives up entry %lu", number + 1, index);
    }
    disputed[number].index = keeps ? index : 0;
}

static void compare_with_leader(struct sim *sim, uint32_t number, uint32_t leader)
{
    const struct replica_status own = status_of(sim, number);
    const struct sim_disk *disks[] = {&sim->nodes[number].disk, &sim->nodes[leader].disk};
    uint64_t last = own.commit_index < own.durable_index ? own.commit_index : own.durable_index;
    for (uint64_t i = disks[0]->superblock.start_index + 1; i <= last; i++) {
        bool is_trimmed = i <= disks[1]->superblock.start_index;
        bool is_missing = i > status_of(sim, leader).last_index;
        if (is_trimmed ||
            (!is_missing && (i > status_of(sim, leader).durable_index ||
                             disks[0]->entries[i].header_crc == disks[1]->entries[i].header_crc))) {
            continue;
        }
        if (!own.is_diverged) {
            sim_violation(
                sim, "node %u has committed another entry %lu than the leader, and is not diverged",
                number + 1, i);
        }
        sim->totals->covers.terms_used_twice +=
            disks[0]->entries[i].term == disks[1]->entries[i].term;
        return;
    }
}

/* ---- The mistake. ---- */

/* A leader that has committed in its term; node_count: none has in time. */
static uint32_t await_leader(struct sim *sim)
{
    for (uint32_t i = 0; i < LEADER_ELECTIONS; i++) {
        uint32_t leader = sim_newest_leader(sim, sim->swarm.node_count);
        if (leader < sim->swarm.node_count &&
            raft_accepts_configurations(replica_raft(sim->nodes[leader].replica))) {
            return leader;
        }
        sim_run_for(sim, sim->swarm.election_max_ns);
    }
    return sim->swarm.node_count;
}

static void append(struct sim *sim, uint64_t count)
{
    for (uint64_t i = 0; i < count && ledger_has_room(sim, sim->clients[0].next_sequence); i++) {
        scripted_probe(sim, 0, sim_newest_leader(sim, 0));
        sim_run_for(sim, sim->swarm.heartbeat_ns);
    }
}

/* Only these nodes run, and append a few records or many. */
static void write_history(struct sim *sim, raft_set nodes)
{
    struct prng *prng = &sim->random_chaos;
    nodes_set_absent(sim, ~(nodes >> 1));
    for (bool goes_on = true; goes_on;) {
        (void)await_leader(sim);
        append(sim, prng_below(prng, prng_below(prng, 3) == 0 ? 100 : 4));
        goes_on = prng_below(prng, 4) == 0;
        if (goes_on) {
            node_kill(sim, sim_newest_leader(sim, 0));
        }
    }
}

static void act(struct sim *sim)
{
    struct prng *prng = &sim->random_chaos;
    uint32_t number = (uint32_t)prng_below(prng, sim->swarm.node_count);
    switch (prng_below(prng, 4)) {
    case 0:
        node_kill(sim, number);
        break;
    case 1:
        append(sim, prng_below(prng, 100));
        trim_request(sim, status_of(sim, sim_newest_leader(sim, 0)).log_end_offset);
        break;
    case 2:
        partition_split(sim, 1ull << number, faults_draw_ns(sim, 10, 300));
        break;
    default:
        scripted_read(sim, sim->swarm.node_count, 0);
    }
    sim_run_for(sim, faults_draw_ns(sim, 1, 200));
}

/* Each half must be a quorum with the old disk, and no disk may be damaged. */
static bool is_possible(const struct sim *sim)
{
    const struct raft_configuration *members = &sim->members.applied.core;
    bool is_sound = sim->is_live && !sim_has(sim, FAULT_TEAR) && members->outgoing == 0 &&
                    members->index == sim->members.created[sim->members.count - 1].core.index;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        is_sound = is_sound && !sim->nodes[i].damaged && !rot_is_present(sim, i) &&
                   !(set_has(members->voters, (uint8_t)(i + 1)) && !members_trust(sim, i));
    }
    return is_sound && set_count(members->voters) >= 3 && set_count(members->voters) % 2 == 1;
}

static void stop_programs(struct sim *sim)
{
    stray_node_stop(sim);
    sim->has_two_histories = true;
    sim->commands_wake_ns = SIM_NEVER;
    for (uint32_t i = 0; i < SIM_PROGRAMS_MAX; i++) {
        sim->programs[i].wake_ns = SIM_NEVER;
    }
    sim->unknown_sender.ppm = 0;
    sim->swarm.write_error_ppm = 0;
    memset(disputed, 0, sizeof disputed);
}

void histories_play(struct sim *sim)
{
    if (!is_possible(sim)) {
        return;
    }
    stop_programs(sim);
    const raft_set voters = sim->members.applied.core.voters;
    raft_set first = voters;
    while (set_count(first) > set_count(voters) / 2 + 1) {
        first &= ~set_of((uint8_t)prng_between(&sim->random_chaos, 1, sim->swarm.node_count));
    }
    const uint8_t old = set_first(first);
    nodes_set_absent(sim, UINT64_MAX);
    rollback_save(sim, old - 1u);
    write_history(sim, first);
    nodes_set_absent(sim, UINT64_MAX);
    rollback_restore(sim, old - 1u);
    write_history(sim, (voters & ~first) | set_of(old));
    if (prng_below(&sim->random_chaos, 3) == 0) {
        nodes_set_absent(sim, UINT64_MAX); /* So either history may win. */
    }
    nodes_set_absent(sim, ~(voters >> 1));
    sim->calm = false;
    for (uint64_t left = prng_below(&sim->random_chaos, ACTIONS); left > 0; left--) {
        act(sim);
    }
    faults_pause(sim);
    sim_run_for(sim, SETTLE_ELECTIONS * sim->swarm.election_max_ns);
    uint32_t leader = await_leader(sim);
    sim_run_for(sim, 2 * sim->swarm.election_max_ns);
    for (uint32_t i = 0; i < sim->swarm.node_count && leader < sim->swarm.node_count; i++) {
        compare_with_leader(sim, i, leader);
    }
}

const struct sim_fault histories_fault = {
    .flag = "--histories",
    .help = "at the end, a voter on an older disk begins a second history",
    .percent = 20,
    .needs_three_nodes = true,
    .states = (const char *const[]){"nodes_diverged", "terms_used_twice", nullptr},
};
