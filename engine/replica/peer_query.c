/* peer_query.c: requests that a replica sends to other nodes as a client would.
 *
 * Nodes of every version answer STATUS and STATS. Such a reply must come from an address of the
 * peer that it names, and except at the first start from the store that the log has for it.
 * bootstrap.c, full_log.c, log_sizes.c and feature_level.c use these replies, and discovery.c those
 * to MEMBERS.
 */
#include "engine/replica/internal.h"

void replica_query_begin(struct replica *r)
{
    r->queries.token++;
    r->queries.timeout_ns = r->context.now_ns + r->config.election_max_ns;
}

void replica_query_at(struct replica *r, struct wire_frame *request, struct nic_address address)
{
    struct wire_header header = r->context.header;
    header.kind = request->header.kind;
    header.from = 0; /* A client. */
    header.to = request->header.to;
    header.token = r->queries.token;
    request->header = header;
    outbox_put(&r->outbox, address, request);
}

void replica_query(struct replica *r, uint32_t place, enum wire_kind kind)
{
    ASSERT(place < r->context.peer_count);
    const struct replica_peer *peer = &r->context.peers[place];
    struct wire_frame request = {.header = {.kind = (uint8_t)kind, .to = peer->id}};
    replica_query_at(r, &request, peer->address);
}

uint64_t replica_fact_value(const struct wire_frame *stats, const char *name)
{
    struct wire_item item;
    bool is_found = wire_item_find(stats->payload, stats->payload_bytes, name, &item);
    return is_found ? item.value : 0;
}

bool replica_query_receive(struct replica *r, const struct nic_frame *received)
{
    if (LIKELY(r->context.now_ns >= r->queries.timeout_ns) ||
        !wire_claims_client_reply(received->data, received->bytes)) {
        return false;
    }
    const struct wire_self client = {
        .cluster = r->self.cluster,
        .group = r->self.group,
        .incarnation = r->self.incarnation,
    };
    struct wire_counters ignored = {0}; /* replica_decode() counts frames that are no reply. */
    struct wire_frame frame;
    if (wire_decode(&client, received->data, received->bytes, &frame, &ignored) != WIRE_DROP_ok ||
        frame.header.token > r->queries.token) {
        return false;
    }
    if (frame.header.kind == WIRE_MEMBERS_REPLY) {
        replica_discovery_receive(r, &frame, received->from);
        return true;
    }
    if (!r->opened ||
        (frame.header.kind != WIRE_STATUS_REPLY && frame.header.kind != WIRE_STATS_REPLY)) {
        return false;
    }
    uint8_t peer = frame.header.from;
    if (replica_peer_place(r, peer) == r->context.peer_count ||
        !nic_address_equal(r->addresses[peer].current, received->from)) {
        return true;
    }
    const struct raft_member sender = {peer, frame.header.from_store};
    if (frame.header.kind == WIRE_STATUS_REPLY) {
        replica_bootstrap_receive(r, peer, &frame.status_reply);
    }
    if (!replica_knows(r, sender)) {
        return true;
    }
    if (frame.header.kind == WIRE_STATS_REPLY) {
        replica_level_receive(r, &frame);
        replica_sizes_receive(r, &frame);
    }
    replica_full_receive(r, &frame);
    return true;
}
