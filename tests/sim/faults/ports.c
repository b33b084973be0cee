/* ports.c: the port of a node or program refuses the rest of a burst, and stays full for a while.
 *
 * A node then keeps its frames in a backlog, and a writer continues its request later. The node
 * goes on meanwhile, so the checks get its frames when they enter the backlog, not when they leave.
 */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"

/* A burst of several frames is refused so much more often. */
constexpr uint32_t LONG_BURST_FACTOR = 4;

typeof(port_backlog_put) real_put __asm__("__real_port_backlog_put");
typeof(port_backlog_put) checked_put __asm__("__wrap_port_backlog_put");

void checked_put(struct port_backlog *backlog, struct nic *nic, const struct nic_send *send)
{
    link_check_kept(nic, send);
    real_put(backlog, nic, send);
}

bool ports_has_kept(const struct sim_node *node, const struct nic_send *send)
{
    return (uintptr_t)send->head - (uintptr_t)node->replica->outbox.backlog.bytes < BACKLOG_BYTES;
}

uint32_t ports_accept(struct sim_nic *port, uint32_t count)
{
    struct sim *sim = port->sim;
    struct prng *prng = &sim->random_net;
    const struct sim_swarm *swarm = &sim->swarm;
    const uint32_t ppm =
        port->endpoint < swarm->node_count ? swarm->node_refusal_ppm : swarm->client_refusal_ppm;
    if (sim->calm || port == &sim->stray.nic || count == 0) {
        return count;
    }
    if (sim->now_ns < port->full_until_ns) {
        return 0;
    }
    if (!sim_happens(prng, count > 1 ? ppm * LONG_BURST_FACTOR : ppm)) {
        return count;
    }
    const uint64_t longest_ns = 2 * swarm->election_max_ns >> prng_below(prng, 10);
    port->full_until_ns = sim->now_ns + prng_below(prng, longest_ns);
    sim->totals->covers.bursts_refused++;
    SIM_TRACE(sim, "the port of %u is full", port->endpoint + 1);
    return (uint32_t)prng_below(prng, count);
}

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    swarm->node_refusal_ppm = 20000u >> prng_below(prng, 6);
    swarm->client_refusal_ppm = 100000u >> prng_below(prng, 6);
}

const struct sim_fault ports_fault = {
    .flag = "--ports",
    .help = "the ports of nodes and programs are full for a while, and refuse frames",
    .percent = 35,
    .prepare = prepare,
    .states =
        (const char *const[]){"bursts_refused", "frames_kept", "requests_interrupted", nullptr},
};
