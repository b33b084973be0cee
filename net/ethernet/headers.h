/* headers.h: the 42 bytes of Ethernet, IPv4 and UDP headers before a frame, for every Ethernet
 * port.
 *
 * A sent packet has no VLAN tag and no IPv4 options, has DF set, a TTL of 64 and the UDP checksum
 * 0. RFC 768 allows that checksum over IPv4, and frames carry a CRC-32C of their own. The receiver
 * ignores it too, because the kernel leaves partial checksums in packets that it sends over veth.
 * headers_check() is the only code that validates these headers. Sources: RFC 791, RFC 768.
 */
#ifndef NET_ETHERNET_HEADERS_H
#define NET_ETHERNET_HEADERS_H

#include "net/nic.h"

#include <string.h>

constexpr uint32_t HEADERS_BYTES = 42;
constexpr uint32_t HEADERS_IPV6_BYTES = 62;
constexpr uint32_t ETHERNET_BYTES = 14;
constexpr uint32_t IPV4_BYTES = 20;
constexpr uint32_t UDP_BYTES = 8;
constexpr uint32_t MAC_BYTES = 6;
/* Between the MAC addresses and the ethertype, if there is one. */
constexpr uint32_t VLAN_TAG_BYTES = 4;

/* Offsets within a packet. */
constexpr uint32_t OFFSET_ETHERTYPE = 12;
constexpr uint32_t OFFSET_IPV4 = 14;
constexpr uint32_t OFFSET_IPV4_BYTES = 16;
constexpr uint32_t OFFSET_IPV4_ID = 18;
constexpr uint32_t OFFSET_IPV4_FLAGS = 20;
constexpr uint32_t OFFSET_IPV4_TTL = 22;
constexpr uint32_t OFFSET_IPV4_PROTOCOL = 23;
constexpr uint32_t OFFSET_IPV4_CHECKSUM = 24;
constexpr uint32_t OFFSET_IPV4_FROM = 26;
constexpr uint32_t OFFSET_IPV4_TO = 30;
constexpr uint32_t OFFSET_UDP_FROM = 34;
constexpr uint32_t OFFSET_UDP_TO = 36;
constexpr uint32_t OFFSET_UDP_BYTES = 38;
constexpr uint32_t OFFSET_UDP_CHECKSUM = 40;

constexpr uint32_t ETHERTYPE_IPV4 = 0x0800;
constexpr uint32_t ETHERTYPE_ARP = 0x0806;
constexpr uint32_t ETHERTYPE_VLAN = 0x8100;
constexpr uint32_t VLAN_ID_MASK = 0xfff; /* The other bits of a tag are its priority. */
/* Version 4, and a header of five words: no options. */
constexpr uint32_t IPV4_VERSION_AND_IHL = 0x45;
/* The more-fragments flag and the fragment offset. */
constexpr uint32_t IPV4_FRAGMENT_MASK = 0x3fff;
constexpr uint32_t IPV4_FLAG_DF = 0x4000;
constexpr uint32_t IPV4_TTL = 64;
constexpr uint32_t PROTOCOL_ICMP = 1;
constexpr uint32_t PROTOCOL_UDP = 17;

/* The shortest Ethernet packet, without its frame check sequence. */
constexpr uint32_t ETHERNET_PACKET_MIN = 60;

struct mac {
    uint8_t bytes[MAC_BYTES];
};

extern const struct mac mac_broadcast;

static inline bool mac_equal(const struct mac *a, const struct mac *b)
{
    return memcmp(a->bytes, b->bytes, MAC_BYTES) == 0;
}

/* Whether one NIC can have this address: it is neither a group address nor zero. */
static inline bool mac_is_unicast(const struct mac *mac)
{
    static const struct mac zero;
    return (mac->bytes[0] & 1u) == 0 && !mac_equal(mac, &zero);
}

/* The locally administered address 02:00 and the four bytes of `ipv4`. */
struct mac mac_from_ipv4(uint32_t ipv4);

/* The sender or the receiver of a packet. */
struct headers_end {
    struct mac mac;
    struct nic_address address;
};

enum headers_verdict {
    HEADERS_OK,
    HEADERS_SHORT,    /* The packet ends within its headers, or before a length in them says. */
    HEADERS_NOT_IPV4, /* Another ethertype or IP version, or IPv4 options. */
    HEADERS_NOT_UDP,  /* Another protocol, or a UDP length that differs from the IPv4 payload's. */
    HEADERS_NOT_MINE, /* Another MAC address (except broadcast), IPv4 address or port. */
    HEADERS_CHECKSUM, /* Of the IPv4 header. */
    HEADERS_FRAGMENTED, /* An IP fragment: senders of frames set DF. */
    HEADERS_LONG,       /* More payload than the port's frame_bytes_max. */
};

/* The payload of a valid packet. Padding of Ethernet is not part of it. */
struct headers_found {
    struct nic_address from;
    uint32_t payload_bytes; /* From HEADERS_BYTES on. */
};

/* Write HEADERS_BYTES to `out`, for a payload of 1 to FRAME_BYTES_MAX bytes. */
void headers_build(uint8_t *out,
                   const struct headers_end *from,
                   const struct headers_end *to,
                   uint32_t payload_bytes);

/* Like headers_build(), with an IPv6 header and no UDP checksum. That suits only a capture. */
void headers_build_ipv6(uint8_t out[HEADERS_IPV6_BYTES],
                        const struct headers_end *from,
                        const struct headers_end *to,
                        uint32_t payload_bytes);

/* Write the checksum of the IPv4 header in `packet`. */
void headers_checksum_write(uint8_t *packet);

/* Validate a received packet for `self`, whose frame_bytes_max is `payload_bytes_max`. Sets `found`
 * only with HEADERS_OK. */
MUST_USE enum headers_verdict headers_check(const uint8_t *packet,
                                            uint32_t packet_bytes,
                                            const struct headers_end *self,
                                            uint32_t payload_bytes_max,
                                            struct headers_found *found);

/* Count a packet that was rejected with `verdict`, which is not HEADERS_OK. */
void headers_count(struct nic_counters *counters, enum headers_verdict verdict);

#endif
