/* addresses.c: the IP addresses of the simulated hosts. A quarter of the runs have only IPv6. */
#include "tests/sim/sim.h"

#include <string.h>

#define IPV4_BASE 0x0a000001u

static bool has_ipv6;
static uint32_t aliases[SIM_ENDPOINTS_MAX];

/* The addresses are as long as one can be, and differ in neither their first nor their last word.
 */
static void name_hosts(void)
{
    ipv6_reset((struct siphash_key){{1, 2}});
    for (uint32_t endpoint = 0; endpoint < SIM_ENDPOINTS_MAX; endpoint++) {
        uint8_t bytes[sizeof(struct ipv6)];
        struct ipv6 address;
        memset(bytes, 0xfd, sizeof bytes);
        bytes[7] = (uint8_t)endpoint;
        memcpy(&address, bytes, sizeof address);
        aliases[endpoint] = ipv6_name(address);
    }
}

void addresses_begin(struct sim *sim, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, ~seed);
    has_ipv6 = !sim->swarm.is_timed && prng_below(&prng, 4) == 0;
    if (has_ipv6 && aliases[0] == 0) {
        name_hosts();
    }
    SIM_TRACE(sim, "the hosts have %s", nic_family_name(link_address(0).ipv4));
}

struct nic_address link_address(uint32_t endpoint)
{
    return (struct nic_address){has_ipv6 ? aliases[endpoint] : IPV4_BASE + endpoint, SIM_PORT};
}

uint32_t link_endpoint(struct nic_address address)
{
    if (!has_ipv6) {
        return address.ipv4 - IPV4_BASE;
    }
    uint32_t endpoint = 0;
    while (endpoint < SIM_ENDPOINTS_MAX && aliases[endpoint] != address.ipv4) {
        endpoint++;
    }
    return endpoint;
}
