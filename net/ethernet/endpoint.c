/* endpoint.c: see endpoint.h. */
#include "net/ethernet/endpoint.h"

#include "engine/base/min_max.h"
#include "net/bytes.h"
#include "net/ethernet/arp.h"
#include "net/ethernet/icmp.h"

void endpoint_init(struct endpoint *endpoint,
                   const struct headers_end *self,
                   uint64_t fresh_ns,
                   struct nic_counters *counters)
{
    ASSERT(mac_is_unicast(&self->mac));
    ASSERT(ip_to_v4(self->address.ip) != 0);
    endpoint->self = *self;
    endpoint->counters = counters;
    endpoint->accept = (struct nic_accept){0};
    endpoint->gateway = (struct endpoint_gateway){0};
    endpoint->statics = nullptr;
    endpoint->only_learns = false;
    endpoint->arp = (struct endpoint_answers){0};
    endpoint->echoes = (struct endpoint_answers){0};
    neighbours_init(&endpoint->neighbours, fresh_ns == 0 ? NEIGHBOUR_FRESH_NS : fresh_ns);
}

/* Whether the limit allows one more reply. If not, the request is counted. */
static bool
answer_allowed(struct endpoint *endpoint, struct endpoint_answers *answers, uint64_t now_ns)
{
    if (now_ns - answers->since_ns >= ENDPOINT_ANSWERS_NS) {
        *answers = (struct endpoint_answers){.since_ns = now_ns};
    }
    if (answers->count == ENDPOINT_ANSWERS_MAX) {
        endpoint->counters->rx_unanswered++;
        return false;
    }
    answers->count++;
    return true;
}

static void change_count(struct nic_counters *counters, enum neighbour_change change)
{
    counters->neighbours_moved += change == NEIGHBOUR_MOVED;
    counters->neighbours_evicted += change == NEIGHBOUR_EVICTED;
}

/* Whether a packet to this address goes to the gateway. */
static bool needs_gateway(const struct endpoint *endpoint, uint32_t ipv4)
{
    const struct endpoint_gateway *gateway = &endpoint->gateway;
    return gateway->ipv4 != 0 &&
           ((ipv4 ^ ip_v4_number(endpoint->self.address.ip)) & gateway->mask) != 0;
}

/* As in RFC 826, a packet for this address teaches its sender's MAC address, and any other
 * packet only refreshes a known one. A sender that uses this address itself is counted and never
 * learnt. */
static enum endpoint_verdict
arp_receive(struct endpoint *endpoint, uint8_t *packet, uint32_t *packet_bytes, uint64_t now_ns)
{
    struct nic_counters *counters = endpoint->counters;
    const struct headers_end *self = &endpoint->self;
    struct arp_packet found;
    if (!arp_read(packet, *packet_bytes, &found)) {
        counters->rx_arp_bad++;
        return ENDPOINT_DROPPED;
    }
    if (mac_equal(&found.sender_mac, &self->mac)) {
        counters->rx_not_mine++; /* Our own packet: the segment sent it back. */
        return ENDPOINT_DROPPED;
    }
    counters->rx_arp++;
    uint32_t own = ip_to_v4(self->address.ip);
    if (found.sender_ipv4 == own) {
        counters->rx_arp_conflicts++;
        return ENDPOINT_DROPPED;
    }
    if (found.sender_ipv4 != 0) {
        change_count(counters, found.target_ipv4 == own
                                   ? neighbours_learn(&endpoint->neighbours, found.sender_ipv4,
                                                      &found.sender_mac, now_ns)
                                   : neighbours_refresh(&endpoint->neighbours, found.sender_ipv4,
                                                        &found.sender_mac, now_ns));
    }
    if (!found.is_request || found.target_ipv4 != own || endpoint->only_learns) {
        return ENDPOINT_DROPPED;
    }
    if (!answer_allowed(endpoint, &endpoint->arp, now_ns)) {
        return ENDPOINT_DROPPED;
    }
    arp_build_reply(packet, &self->mac, own, &found);
    *packet_bytes = ETHERNET_PACKET_MIN;
    counters->tx_arp++;
    return ENDPOINT_REPLY;
}

/* Reply to a packet whose protocol is ICMP, if it is an echo request. */
static enum endpoint_verdict
icmp_receive(struct endpoint *endpoint, uint8_t *packet, uint32_t *packet_bytes, uint64_t now_ns)
{
    uint32_t ipv4_bytes = bytes_load16(packet + OFFSET_IPV4_BYTES);
    ASSERT(ETHERNET_BYTES + ipv4_bytes <= *packet_bytes);
    if (bytes_load32(packet + OFFSET_IPV4_TO) != ip_v4_number(endpoint->self.address.ip)) {
        endpoint->counters->rx_not_mine++;
        return ENDPOINT_DROPPED;
    }
    uint32_t reply_bytes = icmp_build_reply(packet, ipv4_bytes, &endpoint->self);
    if (reply_bytes == 0) {
        endpoint->counters->rx_echoes_bad++;
        return ENDPOINT_DROPPED;
    }
    endpoint->counters->rx_echoes++;
    if (!answer_allowed(endpoint, &endpoint->echoes, now_ns)) {
        return ENDPOINT_DROPPED;
    }
    *packet_bytes = max_u32(reply_bytes, ETHERNET_PACKET_MIN);
    if (reply_bytes < ETHERNET_PACKET_MIN) {
        memset(packet + reply_bytes, 0, ETHERNET_PACKET_MIN - reply_bytes);
    }
    return ENDPOINT_REPLY;
}

enum endpoint_verdict endpoint_receive(struct endpoint *endpoint,
                                       uint8_t *packet,
                                       uint32_t *packet_bytes,
                                       uint64_t now_ns,
                                       struct headers_found *found)
{
    enum headers_verdict verdict =
        headers_check(packet, *packet_bytes, &endpoint->self, FRAME_BYTES_MAX, found);
    if (LIKELY(verdict == HEADERS_OK)) {
        if (!nic_accepts(&endpoint->accept, packet + HEADERS_BYTES, found->payload_bytes)) {
            endpoint->counters->rx_unwanted++;
            return ENDPOINT_DROPPED;
        }
        struct mac from;
        memcpy(from.bytes, packet + MAC_BYTES, MAC_BYTES);
        const uint32_t ipv4 = ip_v4_number(found->from.ip);
        if (LIKELY(mac_is_unicast(&from) && ipv4 != 0)) {
            if (!needs_gateway(endpoint, ipv4)) { /* Else `from` is a router's. */
                change_count(endpoint->counters,
                             neighbours_learn(&endpoint->neighbours, ipv4, &from, now_ns));
            }
            return ENDPOINT_FRAME;
        }
        verdict = HEADERS_NOT_MINE;
    }
    if (verdict == HEADERS_NOT_IPV4 && bytes_load16(packet + OFFSET_ETHERTYPE) == ETHERTYPE_ARP) {
        return arp_receive(endpoint, packet, packet_bytes, now_ns);
    }
    if (verdict == HEADERS_NOT_UDP && packet[OFFSET_IPV4_PROTOCOL] == PROTOCOL_ICMP) {
        return icmp_receive(endpoint, packet, packet_bytes, now_ns);
    }
    headers_count(endpoint->counters, verdict);
    return ENDPOINT_DROPPED;
}

[[gnu::noinline]] static uint32_t
hop_by_routes(struct endpoint *endpoint, uint32_t ipv4, uint64_t now_ns)
{
    uint32_t uncached = 0;
    uint32_t *hop = neighbours_hop(&endpoint->neighbours, ipv4, now_ns);
    hop = hop != nullptr ? hop : &uncached;
    if (UNLIKELY(*hop == 0)) {
        *hop = endpoint->gateway.find(endpoint->gateway.routes, ipv4);
    }
    return *hop;
}

static inline uint32_t next_hop(struct endpoint *endpoint, uint32_t ipv4, uint64_t now_ns)
{
    uint32_t gateway = endpoint->gateway.ipv4;
    if (gateway == 0) {
        return ipv4;
    }
    if (needs_gateway(endpoint, ipv4)) {
        return gateway;
    }
    return gateway == ENDPOINT_BY_ROUTES ? hop_by_routes(endpoint, ipv4, now_ns) : ipv4;
}

uint32_t
endpoint_silent_hop(struct endpoint *endpoint, uint32_t ipv4, uint64_t patience_ns, uint64_t now_ns)
{
    if (neighbours_peek(&endpoint->neighbours, ipv4, now_ns) != nullptr) {
        return 0;
    }
    uint32_t hop = next_hop(endpoint, ipv4, now_ns);
    return neighbours_unanswered_ns(&endpoint->neighbours, hop) >= patience_ns ? hop : 0;
}

/* A static neighbour counts as if it had answered a request at once. */
[[gnu::noinline]] static bool
learn_static(struct endpoint *endpoint, uint32_t ipv4, uint64_t now_ns, struct mac *mac)
{
    const struct neighbour_list *statics = endpoint->statics;
    uint32_t place = statics != nullptr ? neighbour_list_find(statics, ipv4) : 0;
    if (statics == nullptr || place == statics->count) {
        return false;
    }
    *mac = statics->entries[place].mac;
    change_count(endpoint->counters, neighbours_learn(&endpoint->neighbours, ipv4, mac, now_ns));
    return true;
}

bool endpoint_route(struct endpoint *endpoint,
                    struct nic_address to,
                    uint64_t now_ns,
                    struct mac *mac,
                    uint32_t *wanted_ipv4)
{
    *wanted_ipv4 = 0;
    const uint32_t ipv4 = ip_to_v4(to.ip);
    if (UNLIKELY(ipv4 == 0 || ipv4 == ip_v4_number(endpoint->self.address.ip))) {
        endpoint->counters->tx_unknown++;
        return false;
    }
    uint32_t hop = next_hop(endpoint, ipv4, now_ns);
    if (hop != ipv4) {
        neighbours_keep_router(&endpoint->neighbours, hop, now_ns);
    }
    enum neighbour_lookup lookup = neighbours_find(&endpoint->neighbours, hop, now_ns, mac);
    if (LIKELY(lookup == NEIGHBOUR_KNOWN) || learn_static(endpoint, hop, now_ns, mac)) {
        return true;
    }
    *wanted_ipv4 = lookup == NEIGHBOUR_PENDING ? 0 : hop;
    if (lookup == NEIGHBOUR_AGEING) {
        return true;
    }
    const struct mac *heard = neighbours_peek(&endpoint->neighbours, ipv4, now_ns);
    if (heard == nullptr) {
        endpoint->counters->tx_unresolved++;
        return false;
    }
    *mac = *heard;
    return true;
}

void endpoint_request(struct endpoint *endpoint,
                      uint32_t sender_ipv4,
                      uint32_t target_ipv4,
                      uint8_t *out)
{
    arp_build_request(out, &endpoint->self.mac, sender_ipv4, target_ipv4);
    endpoint->counters->tx_arp++;
}
