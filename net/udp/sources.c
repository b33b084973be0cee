/* sources.c: see sources.h. Each set is in the order of use, with the latest sender first. */
#include "net/udp/sources.h"

static uint32_t set_number(struct nic_address remote)
{
    uint64_t hash = nic_address_hash(remote, NIC_HASH_FACTOR);
    return (uint32_t)(hash * SOURCES_SETS >> 32);
}

/* The place of `remote` in its set, or else the last place. */
static uint32_t find_way(const struct source *set, struct nic_address remote)
{
    uint32_t way = 0;
    while (way < SOURCES_WAYS - 1 && !nic_address_equal(set[way].remote, remote)) {
        way++;
    }
    return way;
}

void sources_set(struct sources *sources, struct nic_address remote, struct ip_address local)
{
    struct source *set = sources->sets[set_number(remote)];
    memmove(set + 1, set, find_way(set, remote) * sizeof *set);
    set[0] = (struct source){remote, local};
}

struct ip_address sources_get(const struct sources *sources, struct nic_address remote)
{
    const struct source *set = sources->sets[set_number(remote)];
    const struct source *found = &set[find_way(set, remote)];
    return nic_address_equal(found->remote, remote) ? found->local : sources->usual;
}
