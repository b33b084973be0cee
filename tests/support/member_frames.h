/* member_frames.h: random contents of MEMBERS, CHANGE, POSITION and their replies, for frames.c. */
#ifndef TESTS_SUPPORT_MEMBER_FRAMES_H
#define TESTS_SUPPORT_MEMBER_FRAMES_H

#include "engine/base/level.h"
#include "engine/base/prng.h"
#include "engine/raft/quorum.h"
#include "engine/wire/wire.h"

#include <string.h>

/* A number below 2^62, often a small one. */
static inline uint64_t member_frames_number(struct prng *prng)
{
    uint64_t bits = prng_between(prng, 2, 63);
    return prng_next(prng) >> bits;
}

static inline struct nic_address member_frames_address(struct prng *prng)
{
    uint32_t ipv4 = (uint32_t)prng_between(prng, 0x7f000001, 0x7f0000fe);
    return (struct nic_address){IP_V4(ipv4), (uint16_t)prng_between(prng, 1, UINT16_MAX)};
}

/* Append an address as typed to the payload. */
static inline void member_frames_text(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    for (uint64_t left = prng_between(prng, 1, MEMBER_ADDRESS_BYTES - 1); left > 0; left--) {
        payload[frame->payload_bytes++] = (uint8_t)prng_between(prng, '!', '~');
    }
}

/* Append an IPv6 address to the payload. */
static inline void member_frames_ipv6(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    const struct ipv6 address = {{prng_next(prng) << 8 | 0xfd, prng_next(prng)}};
    memcpy(payload + frame->payload_bytes, &address, sizeof address);
    frame->payload_bytes += (uint32_t)sizeof address;
}

/* Give IPv6 addresses to the members in the payload that have a port. */
static inline void
member_frames_use_ipv6(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    frame->members_reply.has_ipv6 = true;
    for (uint32_t i = 0; i < frame->members_reply.count; i++) {
        struct member_layout member;
        memcpy(&member, payload + i * sizeof member, sizeof member);
        member.ipv4 = 0;
        memcpy(payload + i * sizeof member, &member, sizeof member);
        member_frames_ipv6(prng, frame, payload);
        if (member.port == 0) {
            memset(payload + frame->payload_bytes - sizeof(struct ipv6), 0, sizeof(struct ipv6));
        }
    }
}

static inline struct member_layout member_frames_member(struct prng *prng, uint8_t id)
{
    struct member_layout member = {.store = prng_next(prng), .id = id};
    if (prng_chance(prng, 800000)) {
        const struct nic_address address = member_frames_address(prng);
        member.ipv4 = ip_to_v4(address.ip);
        member.port = address.port;
    }
    member.is_working = (uint8_t)prng_below(prng, 2);
    member.missing_entries = member_frames_number(prng);
    member.missing_bytes = member_frames_number(prng);
    return member;
}

static inline void member_frames_list(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    struct wire_members_reply *reply = &frame->members_reply;
    bool is_joint = prng_chance(prng, 300000);
    uint8_t id = 0;
    reply->index = member_frames_number(prng);
    reply->log_id = prng_next(prng);
    reply->level = (uint32_t)prng_below(prng, LEVEL_NEWEST + 1);
    reply->count = (uint8_t)prng_below(prng, NODES_MAX + 1);
    reply->leader = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
    reply->bootstrapped = prng_chance(prng, 800000);
    reply->committed = prng_chance(prng, 500000);
    reply->empty = prng_chance(prng, 200000);
    for (uint32_t i = 0; i < reply->count; i++) {
        id = (uint8_t)(id + (prng_chance(prng, 700000) ? 1 : 3));
        const struct member_layout member = member_frames_member(prng, id);
        bool votes = i == 0 || (i < VOTERS_MAX && prng_chance(prng, 700000));
        bool is_outgoing = is_joint && i < VOTERS_MAX && prng_chance(prng, 700000);
        reply->voters |= votes ? set_of(id) : 0;
        reply->outgoing |= is_outgoing ? set_of(id) : 0;
        reply->learners |= votes || is_outgoing ? 0 : set_of(id);
        memcpy(payload + frame->payload_bytes, &member, sizeof member);
        frame->payload_bytes += (uint32_t)sizeof member;
    }
    if (prng_chance(prng, 300000)) {
        member_frames_use_ipv6(prng, frame, payload);
    }
    if (prng_chance(prng, 500000)) {
        member_frames_text(prng, frame, payload);
    }
}

static inline void
member_frames_change(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    struct raft_change *what = &frame->change.what;
    what->kind = (enum raft_change_kind)prng_below(prng, RAFT_CHANGE_KIND_COUNT);
    what->node = (uint8_t)prng_between(prng, 1, NODE_ID_MAX);
    what->old = what->kind == RAFT_REPLACE ? (uint8_t)prng_between(prng, 1, NODE_ID_MAX) : 0;
    what->store = what->kind == RAFT_ADD ? member_frames_number(prng) : 0;
    /* No test has such a long log, so a running cluster keeps its members. */
    frame->change.base_index = member_frames_number(prng) | 1ull << 40;
    if (what->kind == RAFT_ADD || what->kind == RAFT_MOVE) {
        frame->change.address = member_frames_address(prng);
        if (prng_chance(prng, 300000)) {
            struct ipv6 address;
            member_frames_ipv6(prng, frame, payload);
            memcpy(&address, payload, sizeof address);
            frame->change.address.ip = ip_from_v6(address);
        }
        member_frames_text(prng, frame, payload);
    }
}

/* A reader whose name begins with the byte `first`. */
static inline struct reader_position member_frames_reader(struct prng *prng, uint8_t first)
{
    struct reader_position reader = {member_frames_number(prng) % CLIENT_OFFSET_MAX, {first}};
    for (uint64_t at = prng_below(prng, READER_NAME_MAX); at > 0; at--) {
        reader.name[at] = (uint8_t)prng_between(prng, 1, UINT8_MAX);
    }
    return reader;
}

static inline void member_frames_position(struct prng *prng, struct wire_position *position)
{
    position->action = (uint8_t)prng_below(prng, WIRE_POSITION_ACTION_COUNT);
    if (position->action != WIRE_POSITION_LIST || prng_chance(prng, 500000)) {
        position->reader = member_frames_reader(prng, 'r');
    }
    position->reader.offset = position->action == WIRE_POSITION_SET ? position->reader.offset : 0;
}

static inline void
member_frames_readers(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    struct wire_position_reply *reply = &frame->position_reply;
    reply->outcome = (uint8_t)prng_below(prng, WIRE_POSITION_OUTCOME_COUNT);
    reply->leader = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
    reply->count = (uint8_t)prng_below(prng, WIRE_READERS_MAX + 1);
    reply->has_more = reply->count > 0 && prng_chance(prng, 300000);
    reply->start_offset = member_frames_number(prng);
    reply->threatened_offset = member_frames_number(prng);
    reply->end_offset = member_frames_number(prng);
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct reader_position reader = member_frames_reader(prng, (uint8_t)('a' + i));
        memcpy(payload + frame->payload_bytes, &reader, sizeof reader);
        frame->payload_bytes += (uint32_t)sizeof reader;
    }
}

/* Fill in a frame whose header has one of the six kinds. */
static inline void
member_frames_random(struct prng *prng, struct wire_frame *frame, uint8_t *payload)
{
    switch (frame->header.kind) {
    case WIRE_MEMBERS:
        frame->members.address_of = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
        frame->members.joiner = (uint8_t)prng_below(prng, NODE_ID_MAX + 1);
        frame->members.wants_ipv6 = prng_chance(prng, 300000);
        return;
    case WIRE_MEMBERS_REPLY:
        member_frames_list(prng, frame, payload);
        return;
    case WIRE_CHANGE:
        member_frames_change(prng, frame, payload);
        return;
    case WIRE_CHANGE_REPLY:
        frame->change_reply.outcome = (uint8_t)prng_below(prng, WIRE_CHANGE_OUTCOME_COUNT);
        frame->change_reply.nodes = prng_next(prng) & ~1ull;
        return;
    case WIRE_POSITION:
        member_frames_position(prng, &frame->position);
        return;
    case WIRE_POSITION_REPLY:
        member_frames_readers(prng, frame, payload);
        return;
    default:
        ASSERT(false);
    }
}

#endif
