/* members.c: beside all other faults, an operator changes the members all the time (--members).
 *
 * Clusters begin with 1 to 5 of the 7 nodes. The operator adds, promotes, removes, replaces and
 * moves nodes, wipes disks, trims the log and stores positions of readers. It does not wait for
 * replies, so requests overlap, and many are refused. Removed nodes may keep running, and may come
 * back with their old logs. The logs are small, so new nodes need snapshots. An eighth of the
 * clusters begin at the first feature level.
 */
#include "tests/sim/sim.h"

#include "engine/raft/quorum.h"

#include <stdio.h>

#define QUIET_ELECTIONS 6u /* Removed nodes must not disturb a leader for so long. */

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->node_count = SIM_NODES_MAX;
    swarm->founder_count = (uint32_t)prng_between(prng, 1, 5);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->segments[i] = SIM_SEGMENTS_MIN + (uint32_t)prng_below(prng, 2);
        swarm->frame_bytes[i] =
            i < SIM_NODES_DRAWN ? swarm->frame_bytes[i] : swarm->frame_bytes_max;
    }
    swarm->retention_bytes =
        prng_below(prng, 8) == 0 ? 0 : prng_between(prng, SIM_SEGMENT_BYTES, 2 * SIM_SEGMENT_BYTES);
    swarm->scrub_bytes_per_s = 0;
    swarm->chaos_events /= 2;
    swarm->weight_rot = 0; /* Wiped disks are all the loss that these clusters tolerate. */
    swarm->damage_set = 0;
    swarm->tears = false;
}

static uint32_t draw(struct sim *sim, uint32_t count)
{
    return (uint32_t)prng_below(&sim->random_mode, count);
}

/* The id of one of these nodes; without any, of any node. */
static uint8_t draw_id(struct sim *sim, raft_set nodes)
{
    if (nodes == 0) {
        return (uint8_t)(1 + draw(sim, SIM_NODES_MAX));
    }
    for (uint32_t skip = draw(sim, set_count(nodes)); skip > 0; skip--) {
        nodes &= nodes - 1;
    }
    return set_first(nodes);
}

/* ---- Machines. ---- */

static void stop(struct sim *sim, uint32_t number)
{
    if (sim->nodes[number].state == SIM_UP || sim->nodes[number].state == SIM_REPAIRING) {
        node_crash(sim, number, chaos_down_ns(sim));
    }
}

/* The file of a node lists itself and the members, with their present addresses. */
static void write_file(struct sim *sim, uint32_t number)
{
    raft_set listed = configuration_members(&sim->members.applied.core);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        bool is_listed = i == number || set_has(listed, (uint8_t)(i + 1));
        sim->nodes[number].listed_ports[i] = is_listed ? sim->nodes[i].port : 0;
    }
}

static void wipe(struct sim *sim, uint32_t number)
{
    struct sim_node *node = &sim->nodes[number];
    uint64_t *lost_index = &sim->members.lost_index[number];
    SIM_TRACE(sim, "node %u gets an empty log", number + 1);
    sim->totals->covers.wipes += node->store != 0;
    *lost_index = node->acked_index > *lost_index ? node->acked_index : *lost_index;
    stop(sim, number);
    node_format(sim, number);
    write_file(sim, number);
}

static void start(struct sim *sim, uint32_t number)
{
    if (sim->nodes[number].store == 0) {
        wipe(sim, number);
    }
    if ((sim->kept_down >> number & 1) != 0) {
        sim->kept_down &= ~(1ull << number);
        node_restart(sim, number);
    }
}

/* Until the founders know of the first commit, the cluster needs all of them. */
static bool has_begun(const struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.founder_count; i++) {
        if (sim->nodes[i].configuration.index == 1 && !sim->nodes[i].disk.superblock.bootstrapped) {
            return false;
        }
    }
    return true;
}

/* Whether the node serves with a corrupt entry, which a start from a checkpoint does not read. */
static bool hides_damage(const struct sim *sim, const struct sim_node *node)
{
    if (!node->rotted || node->state != SIM_UP) {
        return false;
    }
    const struct raft *raft = replica_raft(node->replica);
    for (uint64_t index = raft_start(raft).index + 1;
         index <= node->commit_index && index <= raft_durable_index(raft); index++) {
        if (!sim_disk_holds(&node->disk, index, sim->committed[index].term)) {
            return true;
        }
    }
    return false;
}

/* Whether the node may lack entries that it has acknowledged. */
static bool is_impaired(const struct sim *sim, const struct sim_node *node)
{
    if (hides_damage(sim, node)) {
        return true;
    }
    return node->damaged &&
           (node->state != SIM_UP || raft_vote_threshold(replica_raft(node->replica)).index != 0);
}

bool members_can_lose(const struct sim *sim, uint32_t number)
{
    uint64_t others = ~(1ull << number);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        others &= ~((uint64_t)is_impaired(sim, &sim->nodes[i]) << i);
    }
    return sim->nodes[number].store != 0 && has_begun(sim) && members_allow_quorum(sim, others);
}

void members_lose(struct sim *sim, uint32_t number)
{
    if (members_can_lose(sim, number)) {
        sim->totals->covers.voters_lost +=
            members_include(sim, number) &&
            set_has(sim->members.applied.core.voters, (uint8_t)(number + 1));
        wipe(sim, number);
    }
}

/* All nodes stop, and start with new files. */
static void restart_all(struct sim *sim, uint16_t port_step)
{
    SIM_TRACE(sim, "all nodes get new files");
    sim->totals->covers.all_moved += port_step > 0;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        stop(sim, i);
        sim->nodes[i].port += port_step;
    }
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        for (uint32_t k = 0; k < SIM_NODES_MAX; k++) {
            sim->nodes[i].listed_ports[k] = sim->nodes[k].port;
        }
    }
}

static raft_set find_misplaced(const struct sim *sim)
{
    raft_set misplaced = 0;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        misplaced |= members_is_misplaced(sim, i) ? set_of((uint8_t)(i + 1)) : 0;
    }
    return misplaced;
}

/* ---- Requests. ---- */

/* Whether all remaining voters would have damage that they may not know of. No leader can refuse
 * that. */
static bool
removes_last_intact_log(const struct sim *sim, uint32_t leader, struct raft_change change)
{
    raft_set voters = sim->nodes[leader].configuration.voters;
    raft_set remaining = voters & ~set_of(change.kind == RAFT_REPLACE ? change.old : change.node);
    remaining |= change.kind == RAFT_REPLACE ? set_of(change.node) : 0;
    for (raft_set rest = remaining; rest != 0; rest &= rest - 1) {
        if (!hides_damage(sim, &sim->nodes[set_first(rest) - 1])) {
            return false;
        }
    }
    return remaining != 0 && (change.kind == RAFT_REMOVE || change.kind == RAFT_REPLACE);
}

static void request(struct sim *sim, uint32_t leader, struct raft_change change)
{
    if (removes_last_intact_log(sim, leader, change)) {
        return;
    }
    char text[NIC_ADDRESS_BYTES];
    struct wire_frame frame = {
        .header = {.kind = WIRE_CHANGE},
        .change = {.what = change, .base_index = sim->nodes[leader].configuration.index},
    };
    if (change.kind == RAFT_ADD || change.kind == RAFT_MOVE) {
        frame.change.address = node_address(sim, change.node - 1u);
        frame.payload = (const uint8_t *)nic_address_text(frame.change.address, text);
        frame.payload_bytes = (uint32_t)strlen(text);
    }
    SIM_TRACE(sim, "node %u is asked for change %d of node %u", leader + 1, (int)change.kind,
              change.node);
    scripted_send(sim, 0, sim->clients[0].plain, &frame, leader);
}

/* A node is added with a new or its old log, before or after it starts. */
static void add(struct sim *sim, uint32_t leader)
{
    raft_set all = (1ull << (SIM_NODES_MAX + 1)) - 2;
    raft_set unused = all & ~configuration_members(&sim->nodes[leader].configuration);
    uint32_t number = draw_id(sim, unused) - 1u;
    if (draw(sim, 2) == 0 && unused != 0) {
        members_lose(sim, number);
    }
    bool runs = draw(sim, 4) > 0;
    if (runs) {
        start(sim, number);
    }
    sim->totals->covers.readditions += sim->nodes[number].promised_index > 0;
    request(sim, leader,
            (struct raft_change){RAFT_ADD, (uint8_t)(number + 1),
                                 .store = runs ? sim->nodes[number].store : 0});
}

/* The node moves first, and the request follows. */
static void move(struct sim *sim, uint32_t leader, uint8_t id)
{
    struct sim_node *node = &sim->nodes[id - 1];
    if (members_allow_quorum(sim, ~(1ull << (id - 1)))) {
        stop(sim, id - 1u);
        node->listed_ports[id - 1] = ++node->port;
    }
    request(sim, leader, (struct raft_change){RAFT_MOVE, id});
}

/* Members that have lost the log that the configuration names. */
static raft_set find_lost(const struct sim *sim, const struct raft_configuration *members)
{
    raft_set lost = 0;
    for (uint32_t i = 0; i < members->member_count; i++) {
        uint8_t id = members->members[i].id;
        lost |= members_has(sim, members, id - 1u) ? 0 : set_of(id);
    }
    return lost;
}

static void change_members(struct sim *sim, uint32_t leader)
{
    const struct raft_configuration *members = &sim->nodes[leader].configuration;
    raft_set lost = find_lost(sim, members);
    raft_set misplaced = find_misplaced(sim);
    raft_set leaving = draw(sim, 3) == 0 ? set_of((uint8_t)(leader + 1)) : members->voters;
    uint32_t choice = draw(sim, 20);
    if (choice == 0) { /* Most of these make no sense. */
        enum raft_change_kind kind = (enum raft_change_kind)draw(sim, RAFT_CHANGE_KIND_COUNT);
        uint8_t old = kind == RAFT_REPLACE ? draw_id(sim, 0) : 0;
        request(sim, leader, (struct raft_change){kind, draw_id(sim, 0), old});
    } else if (misplaced != 0 && choice < 10) {
        request(sim, leader, (struct raft_change){RAFT_MOVE, draw_id(sim, misplaced)});
    } else if (lost != 0 && choice < 8) {
        request(sim, leader, (struct raft_change){RAFT_REMOVE, draw_id(sim, lost)});
    } else if (members->learners != 0 && choice < 17) {
        uint8_t old = draw(sim, 2) == 0 ? 0 : draw_id(sim, lost != 0 ? lost : leaving);
        request(sim, leader,
                (struct raft_change){old == 0 ? RAFT_PROMOTE : RAFT_REPLACE,
                                     draw_id(sim, members->learners), old});
    } else if (draw(sim, SIM_NODES_MAX) + 1 >= members->member_count) {
        add(sim, leader);
    } else {
        request(sim, leader,
                (struct raft_change){RAFT_REMOVE, draw_id(sim, leaving | members->learners)});
    }
}

static void trim_or_store_position(struct sim *sim, uint32_t leader)
{
    uint64_t offset = prng_between(&sim->random_mode, sim->offset_end / 2, sim->offset_end + 1);
    struct wire_frame frame = {.header = {.kind = WIRE_TRIM}, .trim = {.before = offset}};
    if (draw(sim, 2) == 0) {
        frame = (struct wire_frame){
            .header = {.kind = WIRE_POSITION},
            .position = {.action = WIRE_POSITION_SET,
                         .reader = {offset, {(uint8_t)('a' + draw(sim, 4))}}},
        };
    }
    scripted_send(sim, 0, sim->clients[0].plain, &frame, leader);
}

/* Whether a configuration that may be in force has the node. */
static bool is_needed(const struct sim *sim, uint32_t number)
{
    bool needed = false;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        const struct raft_configuration *own = &sim->nodes[i].configuration;
        needed |= own->index >= sim->members.applied.core.index &&
                  set_has(configuration_members(own), (uint8_t)(number + 1));
    }
    return needed;
}

static void switch_off(struct sim *sim, uint32_t number)
{
    sim->kept_down |= 1ull << number;
    stop(sim, number);
}

/* Start a member that is not running, or switch off a node that was removed. */
static void tend(struct sim *sim, uint32_t number)
{
    const struct sim_node *node = &sim->nodes[number];
    if (is_needed(sim, number)) {
        start(sim, number);
    } else if (node->state == SIM_UP && draw(sim, 16) == 0) {
        sim->totals->covers.removals_noticed += raft_is_removed(replica_raft(node->replica));
        switch_off(sim, number);
    }
}

static raft_set find_leaders(const struct sim *sim)
{
    raft_set leaders = 0;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        bool leads = sim->nodes[i].state == SIM_UP && sim->nodes[i].leads;
        leaders |= leads ? set_of((uint8_t)(i + 1)) : 0;
    }
    return leaders;
}

void members_readmit(struct sim *sim, uint32_t number)
{
    raft_set leaders = find_leaders(sim);
    if (leaders == 0) {
        return;
    }
    uint32_t leader = draw_id(sim, leaders) - 1u;
    const struct raft_configuration *members = &sim->nodes[leader].configuration;
    struct raft_change change = {RAFT_REMOVE, (uint8_t)(number + 1)};
    if (!set_has(configuration_members(members), change.node)) {
        start(sim, number);
        change = (struct raft_change){RAFT_ADD, change.node, .store = sim->nodes[number].store};
    } else if (members_has(sim, members, number)) {
        change.kind = RAFT_PROMOTE;
    }
    request(sim, leader, change);
}

static void operate(struct sim *sim)
{
    raft_set leaders = find_leaders(sim);
    tend(sim, draw(sim, SIM_NODES_MAX));
    if (leaders == 0) {
        return;
    }
    uint32_t leader = draw_id(sim, leaders) - 1u;
    uint8_t member = draw_id(sim, configuration_members(&sim->members.applied.core));
    uint32_t choice = draw(sim, 400);
    if (choice < 6) {
        members_lose(sim, member - 1u);
    } else if (choice < 12) {
        move(sim, leader, member);
    } else if (choice < 13) {
        restart_all(sim, 100);
    } else if (choice < 25) {
        operator_act(sim);
    } else if (choice < 80) {
        trim_or_store_position(sim, leader);
    } else {
        change_members(sim, leader);
    }
}

/* ---- The end. ---- */

static void run_for(struct sim *sim, uint64_t elections)
{
    uint64_t until_ns = sim->now_ns + elections * sim->swarm.election_max_ns;
    while (sim->now_ns < until_ns) {
        sim_step(sim);
    }
}

/* Without faults and changes, nodes outside of the members must not end a term (rule I11). */
static void require_quiet(struct sim *sim)
{
    uint64_t term = sim->commit_term;
    uint32_t count = sim->members.count;
    uint64_t stops = sim->totals->covers.clean_stops + sim->totals->covers.restarts;
    const struct sim_node *leader = &sim->nodes[sim->leaders[term] - 1];
    if (leader->state != SIM_UP || leader->term != term || leader->disk.disk.in_flight > 0 ||
        !raft_accepts_configurations(replica_raft(leader->replica))) {
        return;
    }
    run_for(sim, QUIET_ELECTIONS);
    bool is_changed = count != sim->members.count ||
                      stops != sim->totals->covers.clean_stops + sim->totals->covers.restarts;
    if (!is_changed && (leader->term != term || !leader->leads)) {
        sim_violation(sim, "node %u loses its leadership of term %lu without a fault",
                      leader->disk.node + 1, term);
    }
}

void members_operate(struct sim *sim, void (*also_act)(struct sim *sim))
{
    uint32_t steps_per_act = (uint32_t)prng_between(&sim->random_mode, 20, 400);
    sim->upgrade_ns = 0;
    if (draw(sim, 8) == 0) {
        upgrade_from(sim, sim->now_ns + draw(sim, 4) * sim->swarm.election_max_ns);
    }
    while (sim_faults_go_on(sim)) {
        sim_step(sim);
        if (draw(sim, steps_per_act) != 0 || !upgrade_is_done(sim)) {
            continue;
        }
        operate(sim);
        if (also_act != NULL) {
            also_act(sim);
        }
    }
}

void members_settle(struct sim *sim)
{
    chaos_heal(sim);
    run_for(sim, 1); /* Requests arrive. */
    /* A sole founder refuses its first record while other nodes list it. */
    bool is_alone = sim->members.applied.core.member_count == 1 && sim->offset_end == 0;
    for (uint32_t i = 0; i < SIM_NODES_MAX && upgrade_is_done(sim); i++) {
        if (is_alone && !is_needed(sim, i)) {
            switch_off(sim, i);
        } else {
            start(sim, i);
        }
    }
    if (find_misplaced(sim) != 0) {
        restart_all(sim, 0);
    }
    sim_prove_liveness(sim);
    if (sim->commit_index > 0 && members_allow_quorum(sim, UINT64_MAX)) {
        require_quiet(sim);
    }
}

static void play(struct sim *sim)
{
    members_operate(sim, NULL);
    members_settle(sim);
}

const struct sim_mode members_mode = {.prepare = prepare, .play = play};
