/* icmp.h: replies to ICMP echo requests (RFC 792), so that a node can be pinged. The endpoint
 * ignores every other ICMP message. Pure. */
#ifndef NET_ETHERNET_ICMP_H
#define NET_ETHERNET_ICMP_H

#include "net/ethernet/headers.h"

/* Turn an echo request into its reply, in place. headers_check() has validated the IPv4 header of
 * `packet`, whose protocol is ICMP; `ipv4_bytes` is the length in that header.
 *
 * Returns the bytes of the reply. Returns 0 and changes nothing if the packet is no valid echo
 * request to `self`, or comes from a group or goes to one: a broadcast ping would bring a reply of
 * every node.
 */
MUST_USE uint32_t icmp_build_reply(uint8_t *packet,
                                   uint32_t ipv4_bytes,
                                   const struct headers_end *self);

#endif
