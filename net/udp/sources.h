/* sources.h: chooses the source address for a port that receives on all addresses of its machine.
 *
 * The kernel would choose by the route. But peers, firewalls and NATs expect a reply from the
 * address to which they have sent. So the table keeps that address for each recent sender.
 *
 * Must not know sockets, clocks or the content of frames.
 */
#ifndef NET_UDP_SOURCES_H
#define NET_UDP_SOURCES_H

#include "net/nic.h"

constexpr uint32_t SOURCES_WAYS = 8;
constexpr uint32_t SOURCES_SETS = SEAL_CLIENTS / SOURCES_WAYS;

struct source {
    struct nic_address remote;
    struct ip_address local;
};

/* The sets are all zero at first. A full set forgets the sender that was silent for longest. */
struct sources {
    struct ip_address usual; /* For a destination that is not in the table. */
    struct source sets[SOURCES_SETS][SOURCES_WAYS];
};

/* From now on, frames to `remote` leave from `local`. IP_NONE: the kernel chooses. */
void sources_set(struct sources *sources, struct nic_address remote, struct ip_address local);

struct ip_address sources_get(const struct sources *sources, struct nic_address remote);

#endif
