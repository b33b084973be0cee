/* member_frames.c: encodes and decodes MEMBERS, CHANGE and their replies. See admin_frames.h.
 *
 * Wrong bytes in a received frame are reported, never asserted.
 */
#include "engine/base/text/ascii.h"
#include "engine/raft/quorum.h"
#include "engine/wire/layout.h"

#include <string.h>

static_assert(WIRE_HEADER_BYTES + sizeof(struct members_reply_layout) + WIRE_MEMBERS_BYTES_MAX <=
                  ENTRY_FRAME_BYTES_MIN,
              "every port accepts a list of members");

static struct member_layout member_as_sent(const struct wire_frame *reply, uint32_t at)
{
    struct member_layout member;
    ASSERT(at < reply->members_reply.count);
    memcpy(&member, reply->payload + at * sizeof member, sizeof member);
    return member;
}

static struct ip_address ipv6_at(const struct wire_frame *frame, size_t offset)
{
    struct ipv6 address;
    memcpy(&address, frame->payload + offset, sizeof address);
    return ip_from_v6(address);
}

static bool is_ipv6_host(struct ip_address ip)
{
    return ip_is_v6(ip) && ip_is_host(ip);
}

/* IP_V6_ANY: the member has none. */
static struct ip_address member_ipv6(const struct wire_frame *reply, uint32_t at)
{
    size_t first = reply->members_reply.count * sizeof(struct member_layout);
    return reply->members_reply.has_ipv6 ? ipv6_at(reply, first + at * sizeof(struct ipv6))
                                         : IP_V6_ANY;
}

struct wire_member wire_member_at(const struct wire_frame *reply, uint32_t at)
{
    const struct member_layout sent = member_as_sent(reply, at);
    const struct ip_address ip = sent.ipv4 != 0 ? ip_from_v4(sent.ipv4) : member_ipv6(reply, at);
    return (struct wire_member){
        .store = sent.store,
        .address = ip_is_host(ip) ? (struct nic_address){ip, sent.port} : (struct nic_address){},
        .id = sent.id,
        .is_working = sent.is_working != 0,
        .missing_entries = sent.missing_entries,
        .missing_bytes = sent.missing_bytes,
    };
}

static void set_payload(struct wire_frame *frame, uint8_t *payload, size_t at, const char *text)
{
    size_t bytes = strlen(text);
    ASSERT(bytes < MEMBER_ADDRESS_BYTES);
    memcpy(payload + at, text, bytes + 1);
    frame->payload = payload;
    frame->payload_bytes = (uint32_t)(at + bytes);
}

void wire_members_write(struct wire_frame *reply,
                        const struct wire_member *members,
                        const char *text,
                        bool wants_ipv6,
                        uint8_t payload[WIRE_MEMBERS_BYTES_MAX])
{
    struct ipv6 addresses[NODES_MAX] = {0};
    size_t count = reply->members_reply.count;
    bool has_ipv6 = false;
    ASSERT(count <= NODES_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct wire_member *member = &members[i];
        const struct ip_address ip = member->address.ip;
        const struct member_layout sent = {
            .store = member->store,
            .ipv4 = ip_to_v4(ip),
            .port = wants_ipv6 || !ip_is_v6(ip) ? member->address.port : 0,
            .id = member->id,
            .is_working = member->is_working,
            .missing_entries = member->missing_entries,
            .missing_bytes = member->missing_bytes,
        };
        memcpy(payload + i * sizeof sent, &sent, sizeof sent);
        if (wants_ipv6 && ip_is_v6(ip)) {
            addresses[i] = ip_to_v6(ip);
            has_ipv6 = true;
        }
    }
    size_t list_bytes = count * sizeof(struct member_layout);
    size_t ipv6_bytes = has_ipv6 ? count * sizeof *addresses : 0;
    memcpy(payload + list_bytes, addresses, ipv6_bytes);
    reply->members_reply.has_ipv6 = has_ipv6;
    set_payload(reply, payload, list_bytes + ipv6_bytes, text);
}

void wire_change_write(struct wire_frame *frame,
                       const char *text,
                       uint8_t payload[WIRE_ADDRESS_BYTES_MAX])
{
    const struct nic_address address = frame->change.address;
    const struct ipv6 ipv6 = ip_to_v6(address.ip);
    memcpy(payload, &ipv6, sizeof ipv6);
    set_payload(frame, payload, ip_is_v6(address.ip) ? sizeof ipv6 : 0,
                address.port != 0 ? text : "");
}

void wire_members_configuration(const struct wire_frame *reply,
                                struct raft_configuration *configuration)
{
    const struct wire_members_reply *members = &reply->members_reply;
    ASSERT(members->count <= NODES_MAX);
    *configuration = (struct raft_configuration){
        .index = members->index,
        .voters = members->voters,
        .outgoing = members->outgoing,
        .learners = members->learners,
        .level = members->level,
        .member_count = members->count,
    };
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member_layout member = member_as_sent(reply, i);
        configuration->members[i] = (struct raft_member){member.id, member.store};
    }
}

/* Where the address as typed begins in the payload. */
static uint32_t text_offset(const struct wire_frame *frame)
{
    const uint32_t ipv6_bytes = sizeof(struct ipv6);
    if (frame->header.kind == WIRE_CHANGE) {
        return ip_is_v6(frame->change.address.ip) ? ipv6_bytes : 0;
    }
    return frame->members_reply.count * ((uint32_t)sizeof(struct member_layout) +
                                         (frame->members_reply.has_ipv6 ? ipv6_bytes : 0));
}

void wire_address_text(const struct wire_frame *frame, char text[MEMBER_ADDRESS_BYTES])
{
    uint32_t bytes = frame->payload_bytes - text_offset(frame);
    ASSERT(bytes < MEMBER_ADDRESS_BYTES);
    memcpy(text, frame->payload + text_offset(frame), bytes);
    text[bytes] = '\0';
}

static bool text_is_valid(const struct wire_frame *frame)
{
    uint32_t at = text_offset(frame);
    return frame->payload_bytes >= at && frame->payload_bytes - at < MEMBER_ADDRESS_BYTES &&
           ascii_is_word(frame->payload + at, frame->payload_bytes - at);
}

static enum wire_reason members_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct members_layout *fixed = &head->members;
    out->members = (struct wire_members){.address_of = fixed->address_of,
                                         .joiner = fixed->joiner,
                                         .wants_ipv6 = fixed->wants_ipv6 != 0};
    return (fixed->address_of | fixed->joiner) <= NODE_ID_MAX && fixed->wants_ipv6 <= 1 &&
                   wire_all_zero(fixed->reserved, sizeof fixed->reserved)
               ? WIRE_DROP_ok
               : WIRE_DROP_bad_field;
}

static bool members_are_valid(const struct wire_frame *reply)
{
    struct raft_configuration configuration;
    for (uint32_t i = 0; i < reply->members_reply.count; i++) {
        const struct member_layout member = member_as_sent(reply, i);
        const struct ip_address ipv6 = member_ipv6(reply, i);
        bool is_addressed = ip_equal(ipv6, IP_V6_ANY)
                                ? (member.ipv4 == 0) == (member.port == 0)
                                : is_ipv6_host(ipv6) && member.ipv4 == 0 && member.port != 0;
        if (member.is_working > 1 || !is_addressed ||
            (member.missing_entries | member.missing_bytes) >= NUMBER_LIMIT) {
            return false;
        }
    }
    wire_members_configuration(reply, &configuration);
    return configuration.member_count == 0 ? configuration_members(&configuration) == 0
                                           : configuration_is_valid(&configuration);
}

static enum wire_reason members_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct members_reply_layout *fixed = &head->members_reply;
    if (fixed->count > NODES_MAX || fixed->leader > NODE_ID_MAX || fixed->reserved != 0 ||
        fixed->flags >
            (MEMBERS_BOOTSTRAPPED | MEMBERS_COMMITTED | MEMBERS_EMPTY | MEMBERS_HAS_IPV6) ||
        fixed->index >= NUMBER_LIMIT) {
        return WIRE_DROP_bad_field;
    }
    out->members_reply = (struct wire_members_reply){
        .index = fixed->index,
        .log_id = fixed->log_id,
        .voters = fixed->voters,
        .outgoing = fixed->outgoing,
        .learners = fixed->learners,
        .level = fixed->level,
        .count = fixed->count,
        .leader = fixed->leader,
        .bootstrapped = (fixed->flags & MEMBERS_BOOTSTRAPPED) != 0,
        .committed = (fixed->flags & MEMBERS_COMMITTED) != 0,
        .empty = (fixed->flags & MEMBERS_EMPTY) != 0,
        .has_ipv6 = (fixed->flags & MEMBERS_HAS_IPV6) != 0,
    };
    return text_is_valid(out) && members_are_valid(out) ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

static enum wire_reason change_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct change_layout *fixed = &head->change;
    bool has_address = fixed->kind == RAFT_ADD || fixed->kind == RAFT_MOVE;
    if (fixed->kind >= RAFT_CHANGE_KIND_COUNT || fixed->node == 0 ||
        (fixed->node | fixed->old) > NODE_ID_MAX || fixed->base_index >= NUMBER_LIMIT ||
        !wire_all_zero(fixed->reserved, sizeof fixed->reserved)) {
        return WIRE_DROP_bad_field;
    }
    if ((fixed->old != 0) != (fixed->kind == RAFT_REPLACE) ||
        (fixed->store != 0 && fixed->kind != RAFT_ADD) || (fixed->ipv4 != 0 && !has_address) ||
        ip_is_group(ip_from_v4(fixed->ipv4)) || (fixed->port != 0) != has_address ||
        (out->payload_bytes != 0) != has_address) {
        return WIRE_DROP_bad_field;
    }
    out->change = (struct wire_change){
        .what = {.kind = fixed->kind,
                 .node = fixed->node,
                 .old = fixed->old,
                 .store = fixed->store},
        .base_index = fixed->base_index,
        .address = {IP_V4(fixed->ipv4), fixed->port},
    };
    if (has_address && fixed->ipv4 == 0) {
        if (out->payload_bytes <= sizeof(struct ipv6) || !is_ipv6_host(ipv6_at(out, 0))) {
            return WIRE_DROP_bad_field;
        }
        out->change.address.ip = ipv6_at(out, 0);
    }
    return text_is_valid(out) ? WIRE_DROP_ok : WIRE_DROP_bad_field;
}

static enum wire_reason change_reply_decode(const struct head_layout *head, struct wire_frame *out)
{
    const struct change_reply_layout *fixed = &head->change_reply;
    out->change_reply = (struct wire_change_reply){fixed->outcome, fixed->nodes};
    return fixed->outcome < WIRE_CHANGE_OUTCOME_COUNT && (fixed->nodes & 1) == 0 &&
                   wire_all_zero(fixed->reserved, sizeof fixed->reserved)
               ? WIRE_DROP_ok
               : WIRE_DROP_bad_field;
}

enum wire_reason wire_member_decode(const struct head_layout *head, struct wire_frame *out)
{
    switch (head->header.kind) {
    case WIRE_MEMBERS:
        return members_decode(head, out);
    case WIRE_MEMBERS_REPLY:
        return members_reply_decode(head, out);
    case WIRE_CHANGE:
        return change_decode(head, out);
    case WIRE_CHANGE_REPLY:
        return change_reply_decode(head, out);
    default:
        return WIRE_DROP_unknown_kind;
    }
}

static void members_reply_encode(const struct wire_members_reply *reply,
                                 struct members_reply_layout *fixed)
{
    fixed->index = reply->index;
    fixed->log_id = reply->log_id;
    fixed->voters = reply->voters;
    fixed->outgoing = reply->outgoing;
    fixed->learners = reply->learners;
    fixed->level = reply->level;
    fixed->count = reply->count;
    fixed->leader = reply->leader;
    fixed->flags =
        (uint8_t)((reply->bootstrapped ? MEMBERS_BOOTSTRAPPED : 0) |
                  (reply->committed ? MEMBERS_COMMITTED : 0) | (reply->empty ? MEMBERS_EMPTY : 0) |
                  (reply->has_ipv6 ? MEMBERS_HAS_IPV6 : 0));
}

static void change_encode(const struct wire_change *change, struct change_layout *fixed)
{
    fixed->base_index = change->base_index;
    fixed->store = change->what.store;
    fixed->ipv4 = ip_to_v4(change->address.ip); /* wire_change_write() writes IPv6. */
    fixed->port = change->address.port;
    fixed->kind = change->what.kind;
    fixed->node = change->what.node;
    fixed->old = change->what.old;
}

void wire_member_encode(const struct wire_frame *frame, struct head_layout *head)
{
    switch (head->header.kind) {
    case WIRE_MEMBERS:
        head->members.address_of = frame->members.address_of;
        head->members.joiner = frame->members.joiner;
        head->members.wants_ipv6 = frame->members.wants_ipv6;
        return;
    case WIRE_MEMBERS_REPLY:
        members_reply_encode(&frame->members_reply, &head->members_reply);
        return;
    case WIRE_CHANGE:
        change_encode(&frame->change, &head->change);
        return;
    case WIRE_CHANGE_REPLY:
        head->change_reply.outcome = frame->change_reply.outcome;
        head->change_reply.nodes = frame->change_reply.nodes;
        return;
    default:
        ASSERT(false);
    }
}
