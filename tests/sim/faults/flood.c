/* flood.c: clients overload a node, which must then shed work.
 *
 * Either the clients of another cluster keep its port full, so that it loses the frames of the
 * other nodes. Or one client begins more requests than the node can stage, and never completes
 * them.
 */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"

constexpr uint32_t POLLS_PER_HEARTBEAT = 6; /* Of a node that receives full bursts. */
constexpr uint32_t ABANDONED_REQUESTS = 140;

static struct {
    uint32_t number; /* Of the node. */
    uint64_t until_ns;
    uint32_t bytes;
    uint8_t data[WIRE_HEAD_BYTES_MAX];
} flood;

static bool is_flooded(const struct sim *sim, const struct sim_nic *port)
{
    return sim_has(sim, FAULT_FLOOD) && !sim->calm && sim->now_ns < flood.until_ns &&
           port == &sim->nodes[flood.number].nic;
}

uint32_t
flood_fill(struct sim_nic *port, struct nic_frame *frames, uint32_t count, uint32_t count_max)
{
    struct sim *sim = port->sim;
    if (!is_flooded(sim, port)) {
        return count;
    }
    struct sim_node *node = &sim->nodes[flood.number];
    node->frozen_until_ns = sim->now_ns + sim->swarm.heartbeat_ns / POLLS_PER_HEARTBEAT;
    sim->totals->covers.sheddings += node_clock_ns(sim, node) < node->replica->shedding.until_ns;
    for (; count < count_max; count++) {
        frames[count] = (struct nic_frame){
            .data = flood.data, .bytes = flood.bytes, .from = link_address(SIM_UNKNOWN_SENDER)};
    }
    return count;
}

static void begin(struct sim *sim)
{
    (void)sim;
    const struct wire_frame frame = {.header = {.kind = WIRE_STATUS, .cluster = ~SIM_CLUSTER}};
    flood.until_ns = 0;
    flood.bytes = wire_encode(&frame, flood.data);
}

static void fill_port(struct sim *sim, uint32_t number)
{
    SIM_TRACE(sim, "node %u: clients flood its port", number + 1);
    flood.number = number;
    flood.until_ns =
        sim->now_ns + prng_between(&sim->random_chaos, 3, 12) * sim->swarm.heartbeat_ns;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        uint64_t *until_ns = &sim->partitioned_until_ns[i][number];
        *until_ns = *until_ns > flood.until_ns ? *until_ns : flood.until_ns;
    }
    node_wake(sim, number);
}

static void act(struct sim *sim)
{
    const uint32_t number = faults_choose_victim(sim);
    if (sim->nodes[number].state != SIM_UP) {
        return;
    }
    if (prng_below(&sim->random_chaos, 3) > 0) {
        fill_port(sim, number);
    } else {
        scripted_abandon(sim, number, ABANDONED_REQUESTS);
    }
}

const struct sim_fault flood_fault = {
    .flag = "--flood",
    .help = "clients keep a node's port full, or use up its room for requests",
    .percent = 15,
    .weight_min = 2,
    .weight_max = 8,
    .begin = begin,
    .act = act,
    .states = (const char *const[]){"sheddings", "requests_shed", nullptr},
};
