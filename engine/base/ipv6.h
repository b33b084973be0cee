/* ipv6.h: the process's table of IPv6 addresses, which gives each one an *alias* of 32 bits.
 *
 * Aliases lie in IPv4's multicast range, which holds no address of a node or a client. So an alias
 * goes wherever an IPv4 address goes, and the path of an append handles eight bytes for an address
 * and its port. An alias means nothing to another process: frames and files get the 16 bytes.
 *
 * An alias is the number of a slot, and the count of that slot's uses. So two addresses in the
 * table never share one, and the alias of a forgotten address stands for nothing. It returns after
 * 4,095 uses of its slot, which takes about 200 million new addresses.
 *
 * The table forgets the address that was unused for longest, with two exceptions:
 *
 * - An address that is *held* stays. Code that keeps an alias for long must hold it.
 * - A sender never displaces an address that a file, a name server or a member has *named*, and
 *   cannot take the slots that are reserved for those.
 *
 * Any thread may call these functions. They take a lock only to change the table.
 */
#ifndef ENGINE_BASE_IPV6_H
#define ENGINE_BASE_IPV6_H

#include "engine/base/siphash.h"

#include <stdint.h>

#define IPV6_ANY        0xe0000000u /* The alias of `::`, ... */
#define IPV6_LOOPBACK   0xe0000001u /* ... and that of `::1`. They need no slot. */
#define IPV6_TEXT_BYTES 46u

#define IPV6_SETS       4096u
#define IPV6_WAYS       16u /* Slots of a set. */
#define IPV6_NAMED_WAYS 4u  /* Of those, the ones that no sender gets. */

struct ipv6 {
    uint64_t words[2]; /* The bytes in the order of the network. */
};

static inline bool ipv6_is_alias(uint32_t host)
{
    return host >> 28 == IPV6_ANY >> 28;
}

static inline bool ipv6_is_zero(struct ipv6 address)
{
    return (address.words[0] | address.words[1]) == 0;
}

/* Whether a node can have the address. It cannot have `::`, a multicast or link-local address, or
 * one that is mapped from IPv4. */
bool ipv6_is_unicast(struct ipv6 address);

/* The alias of an address from a file, a name server or a member; 0: its set is held entirely. */
uint32_t ipv6_name(struct ipv6 address);

/* The same for the sender of a datagram. */
uint32_t ipv6_meet(struct ipv6 address);

/* False: `host` is an IPv4 address, or the table has forgotten it. */
bool ipv6_find(uint32_t host, struct ipv6 *address);

/* Keep the address in the table until each hold is released. Both ignore an IPv4 address. */
void ipv6_hold(uint32_t host);
void ipv6_release(uint32_t host);

/* Hold `host` instead of `*held`, which is 0 at first. */
static inline void ipv6_hold_instead(uint32_t *held, uint32_t host)
{
    host = ipv6_is_alias(host) ? host : 0;
    if (*held != host) {
        ipv6_hold(host);
        ipv6_release(*held);
        *held = host;
    }
}

/* The form of RFC 5952, without brackets; "forgotten" for such an alias. */
const char *ipv6_text(uint32_t alias, char text[IPV6_TEXT_BYTES]);

/* Empty the table, and choose its sets by this key instead of a random one. Only for a test or a
 * simulation, while it has one thread and uses no alias. */
void ipv6_reset(struct siphash_key key);

#endif
