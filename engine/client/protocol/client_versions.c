/* client_versions.c: finds out which nodes know MEMBERS and the frames of LEVEL_CLIENTS, and their
 * admission numbers.
 *
 * Every version answers STATS, so the question costs an older node no dropped frame. A node may
 * restart as another version, so an answer holds for one incarnation.
 */
#include "engine/client/protocol/client_internal.h"

#include "engine/base/level.h"

void client_request_version(struct client *client, uint32_t place, uint64_t now_ns)
{
    struct node_version *version = &client->versions[place];
    if (now_ns < version->request_ns) {
        return;
    }
    version->request_ns = now_ns + CLIENT_RETRY_FIRST_NS;
    struct wire_frame frame = {.header = {.kind = WIRE_STATS, .token = client->next_token++}};
    client_queue(client, &frame, place);
    client_flush(client);
}

bool client_node_is_current(const struct client *client, uint8_t node)
{
    uint32_t place = client_place(client, node);
    return place < client->config.node_count && client->versions[place].is_current;
}

bool client_negotiate(struct client *client, uint8_t node, uint64_t now_ns)
{
    uint32_t place = node == 0 ? client->leader_place : client_place(client, node);
    ASSERT(place < client->config.node_count);
    if (UNLIKELY(!client->versions[place].is_known) && client->config.negotiates) {
        client_request_version(client, place, now_ns);
    }
    return client->versions[place].is_current;
}

bool client_version_is_open(const struct client *client)
{
    return client->config.negotiates && !client->versions[client->leader_place].is_known;
}

uint64_t client_admission(const struct client *client)
{
    uint64_t admission = client->versions[client->leader_place].admission;
    return admission != 0 ? admission : 1;
}

bool client_lacks_admission(const struct client *client)
{
    const struct node_version *version = &client->versions[client->leader_place];
    return client_version_is_open(client) || (version->is_current && version->admission == 0);
}

static void note_admission(struct node_version *version, const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_STATUS_REPLY) {
        uint64_t first = wire_first_admission(frame->status_reply.term);
        version->admission = first > version->admission ? first : version->admission;
    } else if (frame->header.kind == WIRE_REPLY && frame->reply.detail != 0 &&
               (frame->reply.status == WIRE_BUSY || frame->reply.status == WIRE_FULL)) {
        version->admission = frame->reply.detail;
    }
}

void client_versions_receive(struct client *client, const struct wire_frame *frame)
{
    const struct wire_header *header = &frame->header;
    uint32_t place = client_place(client, header->from);
    if (place == client->config.node_count) {
        return;
    }
    struct node_version *version = &client->versions[place];
    bool is_same_store = header->from_store == version->store;
    /* A node on an old disk has a lower incarnation too, and stays busy until its number is used.
     */
    bool is_busy = header->kind == WIRE_REPLY && frame->reply.status == WIRE_BUSY;
    if (is_same_store && header->from_incarnation < version->incarnation && !is_busy &&
        !version->is_doubted) {
        return; /* A late frame. */
    }
    if (!is_same_store || header->from_incarnation != version->incarnation) {
        *version = (struct node_version){.store = header->from_store,
                                         .incarnation = header->from_incarnation,
                                         .request_ns = version->is_known ? 0 : version->request_ns};
    }
    note_admission(version, frame);
    if (header->kind == WIRE_STATS_REPLY) {
        struct wire_item item;
        bool has_level =
            wire_item_find(frame->payload, frame->payload_bytes, LEVEL_KNOWN_FACT, &item);
        uint64_t level = has_level ? item.value : LEVEL_FIRST;
        version->is_known = true;
        version->is_doubted = false;
        version->is_current = level >= LEVEL_CLIENTS && client->config.negotiates;
        version->lacks_members = level < LEVEL_MEMBERS;
    }
}

void client_doubt_version(struct client *client, uint8_t node)
{
    ASSERT(client_has_node(client, node));
    struct node_version *version = &client->versions[client_place(client, node)];
    version->is_known = false;
    version->is_doubted = true;
    version->request_ns = 0;
}
