/* icmp.c: see icmp.h. */
#include "net/ethernet/icmp.h"

#include "net/bytes.h"

constexpr uint32_t OFFSET_ICMP = 34;
constexpr uint32_t CHECKSUM_AT = 2; /* Within the ICMP message. */
constexpr uint32_t ICMP_HEADER_BYTES = 8;
constexpr uint32_t ECHO_REQUEST = 0x0800; /* Type 8, code 0. */
constexpr uint32_t ECHO_REPLY = 0x0000;

uint32_t icmp_build_reply(uint8_t *packet, uint32_t ipv4_bytes, const struct headers_end *self)
{
    if (ipv4_bytes < IPV4_BYTES + ICMP_HEADER_BYTES) {
        return 0;
    }
    struct mac sender;
    memcpy(sender.bytes, packet + MAC_BYTES, MAC_BYTES);
    uint32_t icmp_bytes = ipv4_bytes - IPV4_BYTES;
    if (memcmp(packet, self->mac.bytes, MAC_BYTES) != 0 || !mac_is_unicast(&sender) ||
        bytes_load32(packet + OFFSET_IPV4_TO) != ip_to_v4(self->address.ip) ||
        bytes_load16(packet + OFFSET_ICMP) != ECHO_REQUEST ||
        bytes_sum(packet + OFFSET_ICMP, icmp_bytes) != UINT16_MAX) {
        return 0;
    }
    memcpy(packet, sender.bytes, MAC_BYTES);
    memcpy(packet + MAC_BYTES, self->mac.bytes, MAC_BYTES);
    bytes_store32(packet + OFFSET_IPV4_TO, bytes_load32(packet + OFFSET_IPV4_FROM));
    bytes_store32(packet + OFFSET_IPV4_FROM, ip_to_v4(self->address.ip));
    packet[OFFSET_IPV4_TTL] = IPV4_TTL;
    headers_checksum_write(packet);
    bytes_store16(packet + OFFSET_ICMP, ECHO_REPLY);
    bytes_checksum_write(packet + OFFSET_ICMP, icmp_bytes, CHECKSUM_AT);
    return ETHERNET_BYTES + ipv4_bytes;
}
