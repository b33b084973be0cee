/* addresses.c: the IP addresses of the simulated hosts. A quarter of the runs have only IPv6.
 *
 * In half of the runs whose nodes move, clients also have host names for the nodes. Each answer
 * comes from one of two caches, and the second lags by one restart.
 */
#include "tests/sim/sim.h"

#include "engine/raft/quorum.h"
#include "engine/wire/layout.h"

#include <string.h>

constexpr uint32_t IPV4_BASE = 0x0a000001;

/* IPv6 addresses are as long as one can be, and differ in neither their first nor last word. */
constexpr uint32_t IPV6_WORD = 0xfdfdfdfd;
constexpr uint32_t IPV6_BASE = 0xfdfdfd00;

static bool has_ipv6;

static struct names {
    struct prng prng;
    uint32_t lookup_ppm; /* Of a client's polls; 0: the clients have no names. */
    uint16_t ports[SIM_NODES_MAX];
    uint16_t previous_ports[SIM_NODES_MAX];
} names;

void addresses_begin(struct sim *sim, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, ~seed);
    has_ipv6 = !sim->swarm.is_timed && prng_below(&prng, 4) == 0;
    SIM_TRACE(sim, "the hosts have %s", ip_family_name(link_address(0).ip));
    const bool has_names = sim_has(sim, FAULT_MEMBERS) && prng_below(&prng, 2) == 0;
    const uint32_t lookup_ppm = has_names ? 100000u >> prng_below(&prng, 8) : 0;
    names = (struct names){.prng = prng, .lookup_ppm = lookup_ppm};
}

/* A node that has not moved in this run had a lower port before it. */
static uint16_t find_previous_port(const struct sim *sim, uint32_t number)
{
    const uint16_t port = sim->nodes[number].port;
    if (names.ports[number] != port) {
        names.previous_ports[number] = names.ports[number] != 0 ? names.ports[number] : port - 1;
        names.ports[number] = port;
    }
    return names.previous_ports[number];
}

void addresses_look_up(struct sim *sim, const struct sim_program *program)
{
    if (names.lookup_ppm == 0 || sim->calm || program->knowledge.uses_test_bed ||
        !sim_happens(&names.prng, names.lookup_ppm)) {
        return;
    }
    const uint32_t number = (uint32_t)prng_below(&names.prng, sim->swarm.node_count);
    const uint8_t id = (uint8_t)(number + 1);
    if (set_has(program->knowledge.listed, id)) {
        struct nic_address address = node_address(sim, number);
        const uint16_t previous_port = find_previous_port(sim, number);
        const bool lags = prng_below(&names.prng, 2) == 0;
        address.port = lags ? previous_port : address.port;
        sim->totals->covers.names_lagged += lags;
        SIM_TRACE(sim, "program %u finds node %u at port %u", program->number, id, address.port);
        client_offer_address(program->client, id, address);
    }
}

/* A client can make nothing of a host name in the log, so the text may as well be missing. But only
 * a node with a real name would know whether it is a stray one. */
void addresses_hide_logged(const struct sim *sim, struct sim_frame *frame)
{
    if (names.lookup_ppm == 0 || sim->swarm.has_strays || frame->bytes < WIRE_HEADER_BYTES ||
        link_frame_kind(frame) != WIRE_MEMBERS_REPLY) {
        return;
    }
    uint64_t id = 0;
    struct wire_frame reply;
    memcpy(&id, frame->data + offsetof(struct header_layout, to_incarnation), sizeof id);
    if (link_decode_reply(frame, id, &reply)) {
        char text[MEMBER_ADDRESS_BYTES];
        uint8_t head[WIRE_HEAD_BYTES_MAX];
        wire_address_text(&reply, text);
        reply.payload_bytes -= (uint32_t)strlen(text);
        frame->bytes -= (uint32_t)strlen(text);
        memcpy(frame->data, head, wire_encode(&reply, head));
    }
}

struct nic_address link_address(uint32_t endpoint)
{
    const struct ip_address ipv6 = {{IPV6_WORD, IPV6_BASE + endpoint, IPV6_WORD, IPV6_WORD}};
    return (struct nic_address){has_ipv6 ? ipv6 : ip_from_v4(IPV4_BASE + endpoint), SIM_PORT};
}

uint32_t link_endpoint(struct nic_address address)
{
    uint32_t endpoint =
        has_ipv6 ? address.ip.words[1] - IPV6_BASE : ip_to_v4(address.ip) - IPV4_BASE;
    return ip_equal(address.ip, link_address(endpoint).ip) ? endpoint : SIM_ENDPOINTS_MAX;
}
