/* wire_member_fields.c: see wire_member_fields.h. */
#include "tests/cli/wire_member_fields.h"

#include "tests/cli/wire_fields.h"

#include <string.h>

static void put_host(const char *name, struct ip_address host)
{
    char text[IP_TEXT_BYTES];
    put_text(name, text, (uint32_t)strlen(ip_text(host, text)));
}

static void put_address(const struct wire_frame *frame)
{
    char text[MEMBER_ADDRESS_BYTES];
    wire_address_text(frame, text);
    if (text[0] != '\0') {
        put_bytes("address", text, (uint32_t)strlen(text));
    }
}

static void put_members_reply(const struct wire_frame *frame)
{
    const struct wire_members_reply *reply = &frame->members_reply;
    put("members_reply.index", reply->index);
    put("members_reply.log_id", reply->log_id);
    put("members_reply.voters", reply->voters);
    put("members_reply.outgoing", reply->outgoing);
    put("members_reply.learners", reply->learners);
    put("members_reply.level", reply->level);
    put("members_reply.count", reply->count);
    put("members_reply.leader", reply->leader);
    put("members_reply.flags", (reply->bootstrapped ? 1u : 0) | (reply->committed ? 2u : 0) |
                                   (reply->empty ? 4u : 0) | (reply->has_ipv6 ? 8u : 0));
    put("members_reply.flags.bootstrapped", reply->bootstrapped);
    put("members_reply.flags.committed", reply->committed);
    put("members_reply.flags.empty", reply->empty);
    put("members_reply.flags.has_ipv6", reply->has_ipv6);
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct wire_member member = wire_member_at(frame, i);
        put("member.store", member.store);
        put_host("member.ipv4", ip_from_v4(ip_to_v4(member.address.ip)));
        put("member.port", member.address.port);
        put("member.id", member.id);
        put("member.is_working", member.is_working);
        put("member.missing_entries", member.missing_entries);
        put("member.missing_bytes", member.missing_bytes);
        if (reply->has_ipv6) {
            put_host("member.ipv6", ip_is_v6(member.address.ip) ? member.address.ip : IP_V6_ANY);
        }
    }
    put_address(frame);
}

static void put_change(const struct wire_frame *frame)
{
    const struct wire_change *change = &frame->change;
    put("change.base_index", change->base_index);
    put("change.store", change->what.store);
    put_host("change.ipv4", ip_from_v4(ip_to_v4(change->address.ip)));
    put("change.port", change->address.port);
    put("change.kind", change->what.kind);
    put("change.node", change->what.node);
    put("change.old", change->what.old);
    if (ip_is_v6(change->address.ip)) {
        put_host("change.ipv6", change->address.ip);
    }
    put_address(frame);
}

static void put_position_reply(const struct wire_frame *frame)
{
    const struct wire_position_reply *reply = &frame->position_reply;
    put("position_reply.outcome", reply->outcome);
    put("position_reply.leader", reply->leader);
    put("position_reply.count", reply->count);
    put("position_reply.has_more", reply->has_more);
    put("position_reply.start_offset", reply->start_offset);
    put("position_reply.threatened_offset", reply->threatened_offset);
    put("position_reply.end_offset", reply->end_offset);
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct reader_position reader = wire_reader_at(frame, i);
        put("reader.offset", reader.offset);
        put_bytes("reader.name", reader.name, READER_NAME_MAX);
    }
}

void put_member_frame(const struct wire_frame *frame)
{
    switch (frame->header.kind) {
    case WIRE_MEMBERS:
        put("members.address_of", frame->members.address_of);
        put("members.joiner", frame->members.joiner);
        put("members.wants_ipv6", frame->members.wants_ipv6);
        return;
    case WIRE_MEMBERS_REPLY:
        put_members_reply(frame);
        return;
    case WIRE_CHANGE:
        put_change(frame);
        return;
    case WIRE_CHANGE_REPLY:
        put("change_reply.outcome", frame->change_reply.outcome);
        put("change_reply.nodes", frame->change_reply.nodes);
        return;
    case WIRE_POSITION:
        put("position.action", frame->position.action);
        put("position.reader.offset", frame->position.reader.offset);
        put_bytes("position.reader.name", frame->position.reader.name, READER_NAME_MAX);
        return;
    case WIRE_POSITION_REPLY:
        put_position_reply(frame);
        return;
    default:
        ASSERT(false);
    }
}
