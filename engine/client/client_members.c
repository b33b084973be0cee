/* client_members.c: a client learns the members and their addresses (MEMBERS).
 *
 * It asks all nodes at first, and whenever it looks for the leader. In between it asks the leader,
 * so that it still knows a member when all nodes of its file are gone. It changes the address of a
 * node only when that is silent at the old one and answers at the reported one.
 */
#include "engine/client/client_internal.h"

#include "engine/base/level.h"

bool client_is_member(const struct client *client, uint8_t node)
{
    return (client->members.retired >> node & 1) == 0;
}

uint32_t client_members(const struct client *client, struct client_node members[NODES_MAX])
{
    uint32_t count = 0;
    for (uint32_t place = 0; place < client->config.node_count && count < NODES_MAX; place++) {
        if (client_is_member(client, client->config.nodes[place].id)) {
            members[count++] = client->config.nodes[place];
        }
    }
    return count;
}

static void request_members(struct client *client, struct client_node node)
{
    struct known_members *members = &client->members;
    members->token = members->token == 0 ? client->next_token++ : members->token;
    struct wire_frame frame = {.header = {.kind = WIRE_MEMBERS, .token = members->token}};
    client_queue_at(client, &frame, node);
}

/* Whether the node at this place may have moved to its reported address. */
static bool may_have_moved(const struct client *client, uint32_t place)
{
    const struct known_members *members = &client->members;
    const struct client_node *node = &client->config.nodes[place];
    return members->reported[place].port != 0 &&
           !nic_address_equal(members->reported[place], node->address) &&
           !nic_address_equal(members->reported[place], members->own[place]);
}

void client_members_search(struct client *client, uint64_t now_ns)
{
    struct known_members *members = &client->members;
    if (!client->config.follows_members || now_ns < members->search_ns) {
        return;
    }
    members->search_ns = now_ns + MEMBERS_SEARCH_NS;
    if (members->is_contradicted && !members->is_confirmed) {
        members->index = 0; /* The list was truncated, and the leader may have moved since. */
    }
    members->is_contradicted = false;
    members->is_confirmed = false;
    for (uint32_t place = 0; place < client->config.node_count; place++) {
        const struct client_node node = client->config.nodes[place];
        request_members(client, node);
        if (may_have_moved(client, place) && (members->heard >> node.id & 1) == 0) {
            request_members(client, (struct client_node){node.id, members->reported[place]});
        }
    }
    members->heard = 0;
    client_flush(client);
}

void client_members_refresh(struct client *client, uint64_t now_ns)
{
    struct known_members *members = &client->members;
    if (!client->config.follows_members || LIKELY(now_ns < members->refresh_ns)) {
        return;
    }
    /* A client that sends no request would never replace a leader that is silent or removed. */
    uint8_t leader = client_leader(client);
    bool asks_all =
        members->token == 0 || members->pause_ns != 0 || !client_is_member(client, leader);
    uint64_t pause_ns = members->pause_ns == 0 ? MEMBERS_REFRESH_NS : 2 * members->pause_ns;
    members->pause_ns = pause_ns < MEMBERS_REFRESH_MAX_NS ? pause_ns : MEMBERS_REFRESH_MAX_NS;
    members->refresh_ns = now_ns + members->pause_ns;
    if (asks_all) {
        client_members_search(client, now_ns);
    } else {
        request_members(client, client->config.nodes[client->leader_place]);
        client_flush(client);
    }
}

static void accept_member(struct client *client, const struct wire_member *member)
{
    struct client_config *config = &client->config;
    uint32_t place = client_place(client, member->id);
    if (member->port == 0) {
        return;
    }
    if (place == config->node_count) {
        config->nodes[place] = (struct client_node){member->id, wire_member_address(member)};
        client->log.node_count = ++config->node_count;
    }
    client->members.reported[place] = wire_member_address(member);
}

/* An uncommitted configuration may be truncated, so the list of a leader may have a lower index. */
static bool is_newest(const struct known_members *members, const struct wire_frame *reply)
{
    const struct wire_members_reply *list = &reply->members_reply;
    return list->log_id != members->log_id || list->index >= members->index ||
           list->leader == reply->header.from;
}

/* The sender is the member with its id, and has answered from this address. */
static void
accept_sender(struct client *client, const struct wire_member *member, struct nic_address from)
{
    uint32_t place = client_place(client, member->id);
    struct client_node *node = &client->config.nodes[place];
    if (nic_address_equal(from, node->address)) {
        client->members.own[place] = wire_member_address(member);
        client->members.heard |= 1ull << member->id;
    } else if (may_have_moved(client, place) && (client->members.heard >> member->id & 1) == 0 &&
               nic_address_equal(from, client->members.reported[place])) {
        node->address = from;
        client->members.own[place] = from;
    }
}

void client_members_receive(struct client *client,
                            const struct wire_frame *reply,
                            struct nic_address from)
{
    struct known_members *members = &client->members;
    const struct wire_members_reply *list = &reply->members_reply;
    if (members->token == 0 || reply->header.token != members->token ||
        !client_has_node(client, reply->header.from)) {
        client->counters.replies_unasked++;
        return;
    }
    members->refresh_ns -= members->pause_ns > MEMBERS_REFRESH_NS ? members->pause_ns : 0;
    members->pause_ns = 0;
    if (list->count == 0 || !list->bootstrapped) {
        return;
    }
    if (!is_newest(members, reply)) {
        members->is_contradicted = members->is_contradicted || list->leader != 0;
        return;
    }
    members->is_confirmed = true;
    members->log_id = list->log_id;
    members->index = list->index;
    members->retired =
        list->level >= LEVEL_MEMBERS ? ~(list->voters | list->outgoing | list->learners) : 0;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct wire_member member = wire_member_at(reply, i);
        accept_member(client, &member);
        /* The log names the store of a learner only when it is promoted. */
        bool has_store = member.store == 0 || member.store == reply->header.from_store;
        if (member.id == reply->header.from && has_store) {
            accept_sender(client, &member, from);
        }
    }
}
