/* network.c: when a frame of a timed run arrives, and whether it does.
 *
 * A frame waits in the transmit ring of its sender, passes the bottleneck of that host, travels,
 * and passes the bottleneck of its receiver. So the flows of one host share its bottleneck in each
 * direction. Each flow may also have a cap of its own, and jitter lets its frames overtake each
 * other.
 */
#include "tests/sim/sim.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

constexpr uint32_t FLOW_QUEUE_FRAMES = 512;

static uint64_t sending_ns(uint64_t frame_bytes, uint64_t bits_per_s)
{
    return (frame_bytes + SIM_PACKET_OVERHEAD_BYTES) * 8 * NS_PER_SEC / bits_per_s;
}

static uint64_t link_bits_per_s(const struct sim_nic *port)
{
    const struct sim_hardware *hardware = &port->sim->swarm.hardware;
    bool is_slow = port->endpoint < SIM_NODES_MAX &&
                   set_has(hardware->slow_links, (uint8_t)(port->endpoint + 1));
    return hardware->link_bits_per_s / (is_slow ? 1000 : 1);
}

static uint64_t cost_ns(const struct sim_bottleneck *neck, uint64_t frame_bytes)
{
    return neck->packets_per_s != 0 ? NS_PER_SEC / neck->packets_per_s
                                    : sending_ns(frame_bytes, neck->bits_per_s);
}

/* When a frame that comes at `at_ns` leaves a bottleneck; SIM_NEVER: it is dropped. */
static uint64_t
pass(const struct sim_bottleneck *neck, uint64_t *free_ns, uint64_t frame_bytes, uint64_t at_ns)
{
    if (neck->frames == 0) {
        return at_ns;
    }
    uint64_t end_ns = max_u64(*free_ns, at_ns) + cost_ns(neck, frame_bytes);
    if (end_ns > at_ns + neck->frames * cost_ns(neck, FRAME_BYTES_USUAL)) {
        return SIM_NEVER;
    }
    *free_ns = end_ns;
    return neck->polices ? at_ns : end_ns;
}

/* The ring is measured in the time of full frames, so it holds more of short ones. */
bool network_ring_is_full(const struct sim_nic *port)
{
    const struct sim_hardware *hardware = &port->sim->swarm.hardware;
    uint64_t ring_ns = hardware->ring_frames * sending_ns(FRAME_BYTES_USUAL, link_bits_per_s(port));
    return ring_ns != 0 &&
           port->link_free_ns >= port->sim->now_ns + hardware->iteration_ns + ring_ns;
}

static uint64_t travel_ns(const struct sim_swarm *swarm, uint32_t from, uint32_t to)
{
    const struct sim_hardware *hardware = &swarm->hardware;
    if (from >= SIM_NODES_MAX || to >= SIM_NODES_MAX) {
        return swarm->delay_min_ns + hardware->client_ns;
    }
    return swarm->delay_min_ns + hardware->zone_ns + hardware->far_ns[from] + hardware->far_ns[to];
}

/* As pass(), for the cap of one flow. */
static uint64_t pass_flow(struct sim_nic *port, uint32_t to, uint32_t frame_bytes, uint64_t at_ns)
{
    const struct sim_bottleneck cap = {.bits_per_s = port->sim->swarm.hardware.flow_bits_per_s,
                                       .frames = FLOW_QUEUE_FRAMES};
    if (cap.bits_per_s == 0 || at_ns == SIM_NEVER) {
        return at_ns;
    }
    uint64_t *free_ns = to < SIM_NODES_MAX
                            ? &port->to_node_free_ns[to]
                            : &application_nic(to)->from_node_free_ns[port->endpoint];
    return pass(&cap, free_ns, frame_bytes, at_ns);
}

uint64_t network_send(struct sim_nic *port, uint32_t to, uint32_t frame_bytes)
{
    struct sim *sim = port->sim;
    const struct sim_hardware *hardware = &sim->swarm.hardware;
    port->sent_bytes += frame_bytes + SIM_PACKET_OVERHEAD_BYTES;
    port->link_free_ns = max_u64(port->link_free_ns, sim->now_ns + hardware->iteration_ns) +
                         sending_ns(frame_bytes, link_bits_per_s(port));
    uint64_t at_ns =
        pass(&hardware->bottleneck, &port->outward_free_ns, frame_bytes, port->link_free_ns);
    at_ns = pass_flow(port, to, frame_bytes, at_ns);
    bool joins_nodes = port->endpoint < SIM_NODES_MAX && to < SIM_NODES_MAX;
    bool is_cut = hardware->cuts_nodes && joins_nodes && frame_bytes > hardware->spared_bytes;
    if (at_ns == SIM_NEVER || is_cut || sim_happens(&sim->random_net, sim->swarm.loss_ppm)) {
        return SIM_NEVER;
    }
    uint64_t jitter_ns = joins_nodes ? hardware->node_jitter_ns : hardware->client_jitter_ns;
    at_ns += jitter_ns == 0 ? 0 : prng_below(&sim->random_net, jitter_ns);
    return at_ns + travel_ns(&sim->swarm, port->endpoint, to);
}

uint64_t network_receive(struct sim *sim, struct sim_nic *port, uint32_t frame_bytes)
{
    return pass(&sim->swarm.hardware.bottleneck, &port->inward_free_ns, frame_bytes, sim->now_ns);
}
