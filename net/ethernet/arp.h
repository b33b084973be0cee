/* arp.h: ARP for IPv4 over Ethernet (RFC 826). Pure: builds and validates packets.
 *
 * The packets that it builds have ETHERNET_PACKET_MIN bytes, the last of them zero padding.
 */
#ifndef NET_ETHERNET_ARP_H
#define NET_ETHERNET_ARP_H

#include "net/ethernet/headers.h"

constexpr uint32_t ARP_REQUEST = 1;
constexpr uint32_t ARP_REPLY = 2;

constexpr uint32_t OFFSET_ARP_SENDER_IPV4 = 28;
constexpr uint32_t OFFSET_ARP_TARGET_IPV4 = 38;

struct arp_packet {
    bool is_request;
    struct mac sender_mac;
    uint32_t sender_ipv4; /* 0: a probe, whose sender has no address yet (RFC 5227). */
    uint32_t target_ipv4;
};

/* Read a packet whose ethertype is ARP. Returns false and leaves `found` as it is if the packet is
 * too short, concerns another protocol, or names a sender whose MAC address is not unicast. */
MUST_USE bool arp_read(const uint8_t *packet, uint32_t packet_bytes, struct arp_packet *found);

/* Build a broadcast request for the MAC address of `target_ipv4`. With the sender's own address as
 * the target it is an announcement; with a `sender_ipv4` of 0 it is a probe, from which receivers
 * learn nothing. */
void arp_build_request(uint8_t *out,
                       const struct mac *sender_mac,
                       uint32_t sender_ipv4,
                       uint32_t target_ipv4);

/* Build the reply to a request. `out` may be the buffer from which `request` was read. */
void arp_build_reply(uint8_t *out,
                     const struct mac *self_mac,
                     uint32_t self_ipv4,
                     const struct arp_packet *request);

#endif
