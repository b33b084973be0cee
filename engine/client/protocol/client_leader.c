/* client_leader.c: the nodes of a client, and which of them it presumes to lead. */
#include "engine/client/protocol/client_internal.h"

uint8_t client_leader(const struct client *client)
{
    return client->config.nodes[client->leader_slot].id;
}

uint8_t client_named_leader(const struct client *client)
{
    return client_lacks_leader(client) ? 0 : client->named_leader;
}

static void set_leader(struct client *client, uint32_t slot)
{
    ASSERT(slot < client->config.node_count);
    client->counters.leader_changes += slot != client->leader_slot;
    client->leader_slot = slot;
}

/* The slot of the first member with a current claim, searching in a circle from `first`. If there
 * is none, the slot at which the search began. */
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

/* The members take turns, so that the client tries all of them. */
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
    if (from != client_leader(client)) {
        return false;
    }
    client->named_leader = hint;
    if (hint == from) {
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
        client_choose_next_leader(client, now_ns);
    }
}

/* ---- Successors. If a leader has stopped cleanly, or has failed while the client was idle,
 * another node leads already. The client can find that node without waiting for timeouts. ---- */

/* A voter that does not lead yet answers again when it does, so one request to each suffices. */
static void ask_voters(struct client *client, raft_set except)
{
    raft_set others = client->members.retired | client->members.learners | except;
    for (uint32_t slot = 0; slot < client->config.node_count; slot++) {
        if (!set_has(others, client->config.nodes[slot].id)) {
            client_request_status(client, slot);
        }
    }
    client_flush(client);
}

void client_doubt_leader(struct client *client, uint64_t now_ns)
{
    if (client->config.watches_log && now_ns >= client->news.request_ns) {
        client->news.request_ns = client_repeat_ns(client, now_ns, MEMBERS_DOUBT_NS);
        ask_voters(client, 0);
    }
}

/* A leader that hands over is busy too, and may be gone when the client's backoff ends. The voters
 * remember a request for longer than BACKOFF_MAX_NS, so an overload causes few of them. */
void client_note_busy(struct client *client, uint8_t node, uint64_t now_ns)
{
    struct leader_news *news = &client->news;
    bool has_asked = node == news->busy_leader && now_ns - news->busy_ns < BACKOFF_MAX_NS;
    if (client->config.watches_log && node == client_leader(client) && !has_asked) {
        news->busy_leader = node;
        news->busy_ns = now_ns;
        ask_voters(client, set_of(node));
    }
}

bool client_note_role(struct client *client, uint8_t node, bool leads)
{
    raft_set *followers = &client->news.followers;
    bool has_begun = leads && set_has(*followers, node);
    *followers = leads ? *followers & ~set_of(node) : *followers | set_of(node);
    if (!leads && node == client->named_leader) {
        client->named_leader = 0;
    }
    return has_begun;
}

/* A client that has just heard the leader asks the voters only with its last probe, so that jitter
 * causes few frames. */
void client_note_probe(struct client *client, struct probes *probes, uint64_t now_ns)
{
    probes_sent(probes, now_ns);
    bool was_quiet = now_ns - client->claims.heard_ns[client->leader_slot] >= MEMBERS_DOUBT_NS;
    if (was_quiet || probes->left == 0) {
        client_doubt_leader(client, now_ns);
    }
    client_flush(client);
}

void client_leader_receive(struct client *client, const struct wire_frame *frame)
{
    struct leader_news *news = &client->news;
    if (news->log != client_log_number(client)) {
        *news = (struct leader_news){.log = client_log_number(client),
                                     .is_awaited = news->is_awaited,
                                     .followers = news->followers};
    }
    bool leads = frame->status_reply.role == WIRE_LEADER;
    bool has_begun = client_note_role(client, frame->header.from, leads);
    if (client->config.watches_log && leads && frame->status_reply.term > news->term &&
        client_has_node(client, frame->header.from)) {
        news->is_awaited |= has_begun;
        news->successor = frame->header.from;
        news->successor_term = frame->status_reply.term;
        client_follow_successor(client);
    }
}

void client_follow_successor(struct client *client)
{
    struct leader_news *news = &client->news;
    if (news->successor_term == 0 || news->log != client_log_number(client)) {
        return;
    }
    enum log_relation relation = log_identity_relation(&client->log, news->successor);
    if (relation == LOG_CURRENT) {
        news->is_awaited |= client->claims.leaderless_rounds > 0;
        client->counters.successors += news->successor != client_leader(client) || news->is_awaited;
        news->is_awaited = false;
        client_set_leader(client, news->successor);
        client->named_leader = news->successor;
        news->term = news->successor_term;
    }
    news->successor_term = relation == LOG_UNKNOWN ? news->successor_term : 0;
}
