/* client_leader.c: the nodes of a client, and which of them it presumes to lead. */
#include "engine/client/protocol/client_internal.h"

uint8_t client_leader(const struct client *client)
{
    return client->config.nodes[client->leader_slot].id;
}

static void set_leader(struct client *client, uint32_t slot)
{
    ASSERT(slot < client->config.node_count);
    client->counters.leader_changes += slot != client->leader_slot;
    client->leader_slot = slot;
}

/* The first member from this slot on that may lead; else the node there. */
static uint32_t find_member(const struct client *client, uint32_t first)
{
    uint32_t count = client->config.node_count;
    raft_set current = client->config.watches_log ? client->log.current : UINT64_MAX;
    ASSERT(count > 0);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t slot = (first + i) % count;
        if (set_has(current & ~client->members.retired, client->config.nodes[slot].id)) {
            return slot;
        }
    }
    return first % count;
}

/* The next member in turn, so that a client tries all of them. */
void client_choose_next_leader(struct client *client, uint64_t now_ns)
{
    set_leader(client, find_member(client, client->leader_slot + 1));
    client_search(client, now_ns);
}

uint32_t client_slot(const struct client *client, uint8_t node)
{
    uint32_t slot = 0;
    while (slot < client->config.node_count && client->config.nodes[slot].id != node) {
        slot++;
    }
    return slot;
}

bool client_has_node(const struct client *client, uint8_t node)
{
    return client_slot(client, node) < client->config.node_count;
}

struct nic_address client_address(const struct client *client, uint8_t node)
{
    ASSERT(client_has_node(client, node));
    return client->config.nodes[client_slot(client, node)].address;
}

void client_set_leader(struct client *client, uint8_t node)
{
    uint32_t slot = client_slot(client, node);
    ASSERT(slot < client->config.node_count);
    set_leader(client, slot);
}

bool client_follow_hint(struct client *client, uint8_t from, uint8_t hint, uint64_t now_ns)
{
    if (from != client_leader(client) || hint == from) {
        return false;
    }
    uint32_t slot = client_slot(client, hint);
    if (slot < client->config.node_count) {
        set_leader(client, slot);
        return true;
    }
    client_choose_next_leader(client, now_ns);
    return false;
}

void client_leader_timed_out(struct client *client, uint8_t node, uint64_t now_ns)
{
    if (node == client_leader(client)) {
        client_recheck_version(client, node);
        client_choose_next_leader(client, now_ns);
    }
}
