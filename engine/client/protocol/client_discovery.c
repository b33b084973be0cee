/* client_discovery.c: asks the nodes for their claims, and applies the rule of log_identity.h to
 * what a client sends and receives. */
#include "engine/client/protocol/client_internal.h"

#include "engine/base/min_max.h"

/* A busy leader answers slowly. So many round trips of the writer pass between two refreshes. */
#define REFRESH_TRIPS 32u

/* A node seldom returns as version 0.1.0. So a slow search asks for that in one of so many rounds.
 */
#define VERSION_ROUNDS 4u

uint32_t client_log_number(const struct client *client)
{
    return client->config.watches_log ? client->log.number : 1;
}

const struct log_identity *client_log(const struct client *client)
{
    return &client->log;
}

void client_accept_outdated(struct client *client)
{
    log_identity_accept_outdated(&client->log);
}

bool client_has_conflict(const struct client *client)
{
    return UNLIKELY(client->log.number == 0) && log_identity_has_conflict(&client->log);
}

bool client_is_unanswered(const struct client *client)
{
    return client->claims.silent_rounds > MEMBERS_SILENT_ROUNDS;
}

/* ---- Requests. ---- */

void client_follow_pace(struct client *client, const struct pace *pace)
{
    client->pace = pace;
}

uint64_t client_repeat_ns(const struct client *client, uint64_t now_ns, uint64_t usual_ns)
{
    struct backoff backoff = client->claims.backoff;
    backoff.min_ns = client->pace != NULL ? pace_delay_ns(client->pace, now_ns) : 0;
    return backoff_due_ns(&backoff, now_ns, usual_ns);
}

static bool searches_slowly(const struct client *client, uint64_t now_ns)
{
    return backoff_waited_ns(&client->claims.backoff, now_ns) >
           (uint64_t)BACKOFF_PARTS * MEMBERS_SEARCH_NS;
}

struct probes client_begin_probes(const struct client *client, uint64_t now_ns)
{
    return searches_slowly(client, now_ns) ? (struct probes){0} : probes_begin(now_ns);
}

void client_reset_search_backoff(struct client *client)
{
    struct claim_requests *claims = &client->claims;
    backoff_end(&claims->backoff);
    claims->search_ns = claims->search_ns == 0 ? 0 : claims->round_ns + MEMBERS_SEARCH_NS;
}

void client_request_status(struct client *client, uint32_t slot)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_STATUS, .token = client->claims.token + CLAIM_TOKEN}};
    client_queue(client, &frame, slot);
}

/* A node that does not answer MEMBERS may run version 0.1.0, which only STATS can show. */
void client_request_claim(struct client *client, uint32_t slot, uint64_t now_ns)
{
    const struct client_node node = client->config.nodes[slot];
    const struct node_version *version = &client->versions[slot];
    if (version->lacks_members) {
        client_request_status(client, slot);
    } else if (client->config.asks_version_first && !version->is_known &&
               !set_has(client->claims.pending, node.id)) {
        client_request_version(client, slot, now_ns);
    } else {
        client_request_members(client, node, CLAIM_TOKEN);
        bool is_due = !searches_slowly(client, now_ns) || version->store == 0 ||
                      client->claims.round_count % VERSION_ROUNDS == 0;
        if (is_due && (!version->is_known || set_has(client->claims.pending, node.id))) {
            client_request_version(client, slot, now_ns);
        }
    }
    client->claims.pending |= set_of(node.id);
}

void client_search(struct client *client, uint64_t now_ns)
{
    struct claim_requests *claims = &client->claims;
    if (!client->config.watches_log || now_ns < claims->search_ns) {
        return;
    }
    /* A new round may end the wait for a node whose reply is still in the port. */
    if (claims->is_receiving && log_identity_is_deciding(&client->log)) {
        claims->is_deferred = true;
        return;
    }
    uint64_t waited_ns = claims->search_ns == 0 ? 0 : now_ns - claims->round_ns;
    if (waited_ns > IDENTITY_PATIENCE_NS && client_has_conflict(client)) {
        log_identity_init(&client->log, client->log.listed); /* It may have ended meanwhile. */
    }
    log_identity_waited(&client->log, waited_ns);
    claims->round_ns = now_ns;
    backoff_fail(&claims->backoff, now_ns);
    claims->search_ns = client_repeat_ns(client, now_ns, MEMBERS_SEARCH_NS);
    claims->silent_rounds += !client_is_unanswered(client);
    claims->round_count++;
    claims->inquired = 0;
    claims->probes = client_begin_probes(client, now_ns);
    claims->is_timed = true;
    for (uint32_t slot = 0; slot < client->config.node_count; slot++) {
        client_request_claim(client, slot, now_ns);
    }
    client_members_probe(client);
    client_flush(client);
}

void client_renew_claims(struct client *client, raft_set nodes, uint64_t now_ns)
{
    client_reset_search_backoff(client);
    client_search(client, now_ns);
    nodes &= client->config.watches_log ? ~client->claims.pending : 0;
    for (; nodes != 0; nodes &= nodes - 1) {
        client_request_claim(client, client_slot(client, set_first(nodes)), now_ns);
    }
    client_flush(client);
}

/* The claim of this node is missing, or may be out of date. */
static void inquire(struct client *client, uint32_t slot, uint64_t now_ns)
{
    raft_set node = set_of(client->config.nodes[slot].id);
    raft_set under_way =
        now_ns - client->claims.round_ns < MEMBERS_SEARCH_NS ? client->claims.pending : 0;
    if (now_ns >= client->claims.search_ns) {
        client_search(client, now_ns);
    } else if (((client->claims.inquired | under_way) & node) == 0) {
        client->claims.inquired |= node;
        client_request_claim(client, slot, now_ns);
        client_flush(client);
    }
}

void client_doubt_node(struct client *client, uint8_t node, uint64_t now_ns)
{
    client_request_claim(client, client_slot(client, node), now_ns);
    client_flush(client);
}

void client_refresh(struct client *client, uint64_t now_ns)
{
    struct claim_requests *claims = &client->claims;
    if (LIKELY(now_ns < claims->refresh_ns) || !client->config.watches_log) {
        return;
    }
    uint64_t usual_ns = client->pace != NULL ? REFRESH_TRIPS * client->pace->trip.smoothed_ns : 0;
    usual_ns = max_u64(usual_ns, MEMBERS_REFRESH_NS);
    claims->refresh_ns = client_repeat_ns(client, now_ns, min_u64(usual_ns, BACKOFF_MAX_NS));
    /* A client that sends no request would never replace a leader that is silent or removed. One
     * that reads from a chosen node would never find it at a new address. */
    uint8_t leader = client_leader(client);
    bool may_have_moved = (client->log.elsewhere & ~client->members.retired) != 0;
    if (may_have_moved || client_ready_ns(client) != 0 || set_has(claims->pending, leader) ||
        client->log.claims[leader].leader == 0 || !client_is_member(client, leader)) {
        client_search(client, now_ns);
    } else {
        client_request_claim(client, client->leader_slot, now_ns);
        client_flush(client);
    }
}

/* ---- The presumed leader. ---- */

/* When to repeat the request for the presumed leader's claim within a round. */
static uint64_t claim_probe_ns(const struct client *client)
{
    const struct claim_requests *claims = &client->claims;
    return set_has(claims->pending, client_leader(client))
               ? probes_due_ns(&claims->probes, &claims->trip)
               : UINT64_MAX;
}

bool client_is_held(const struct client *client)
{
    return client->is_held;
}

bool client_defers(const struct client *client, uint64_t begun_ns)
{
    return begun_ns > client->covered_ns;
}

uint64_t client_ready_ns(const struct client *client)
{
    if (UNLIKELY(client->is_held)) {
        return UINT64_MAX;
    }
    if (LIKELY(set_has(client->log.current, client_leader(client))) ||
        !client->config.watches_log) {
        return 0;
    }
    uint64_t probe_ns = claim_probe_ns(client);
    uint64_t search_ns = client->claims.search_ns == 0 ? 1 : client->claims.search_ns;
    return min_u64(probe_ns, search_ns);
}

bool client_await_leader(struct client *client, uint64_t now_ns)
{
    if (LIKELY(client_ready_ns(client) == 0)) {
        return true;
    }
    if (client->is_held) {
        return false;
    }
    bool is_round_over = now_ns >= client->claims.search_ns;
    inquire(client, client->leader_slot, now_ns);
    if (is_round_over) {
        client_choose_next_leader(client, now_ns);
    } else if (now_ns >= claim_probe_ns(client)) {
        probes_sent(&client->claims.probes, now_ns);
        client_request_claim(client, client->leader_slot, now_ns);
        client_flush(client);
    }
    return client_ready_ns(client) == 0;
}

bool client_heard_leader(const struct client *client, uint64_t now_ns)
{
    return !client->config.watches_log ||
           now_ns - client->claims.heard_ns[client->leader_slot] <= IDENTITY_WINDOW_NS;
}

uint64_t client_heard_ns(const struct client *client)
{
    uint64_t heard_ns = 0;
    for (uint32_t slot = 0; slot < client->config.node_count; slot++) {
        if (set_has(client->log.current, client->config.nodes[slot].id)) {
            heard_ns = max_u64(client->claims.heard_ns[slot], heard_ns);
        }
    }
    return heard_ns;
}

void client_request_leader_status(struct client *client)
{
    client_request_status(client, client->leader_slot);
    client_flush(client);
}

/* ---- Replies. ---- */

/* A search has found a node that leads. Its STATUS shows whether it does so in a newer term, and
 * then ends the waits of writer and readers. */
static void note_leading(struct client *client, uint32_t slot)
{
    struct claim_requests *claims = &client->claims;
    client->news.is_awaited = backoff_waited_ns(&claims->backoff, claims->round_ns) > 0;
    if ((client->news.is_awaited || slot != client->leader_slot) &&
        !client->versions[slot].lacks_members) {
        client_request_status(client, slot);
        client_flush(client);
    }
    client_reset_search_backoff(client);
}

void client_note_claim(struct client *client, uint32_t slot, uint64_t now_ns)
{
    uint8_t node = client->config.nodes[slot].id;
    client->claims.pending &= ~set_of(node);
    client->claims.heard_ns[slot] = now_ns;
    if (client->claims.is_timed) {
        client->claims.is_timed = false;
        round_trip_add(&client->claims.trip, now_ns - client->claims.round_ns);
    }
    client_follow_successor(client);
    if (client->claims.backoff.since_ns != 0 && client->log.claims[node].leader == node &&
        set_has(client->log.current, node)) {
        note_leading(client, slot);
    } else if (log_identity_is_deciding(&client->log)) {
        client_reset_search_backoff(client); /* The decision counts rounds. */
    }
    if (log_identity_standing(&client->log, node) != LOG_OTHER) {
        client->claims.silent_rounds = 0;
    } else if (slot == client->leader_slot) {
        client_search(client, now_ns); /* The others may serve that log, too. */
    }
}

/* Whether another store has the sender's id among the members. */
static bool is_replaced(const struct client *client, struct log_sender sender)
{
    uint64_t store = client->log.stores[sender.node];
    return store != sender.store && store != 0;
}

enum log_standing
client_identify_log(struct client *client, const struct wire_frame *frame, uint64_t now_ns)
{
    if (!client->config.watches_log) {
        return LOG_CURRENT;
    }
    uint32_t slot = client_slot(client, frame->header.from);
    if (UNLIKELY(slot == client->config.node_count)) {
        return LOG_UNKNOWN;
    }
    const struct log_sender sender = log_sender_of(&frame->header);
    if (UNLIKELY(client->versions[slot].lacks_members)) {
        if (frame->header.kind == WIRE_STATS_REPLY) {
            client_request_status(client, slot);
            client_flush(client);
        } else if (frame->header.kind == WIRE_STATUS_REPLY) {
            log_identity_status(&client->log, sender, &frame->status_reply);
            client_note_claim(client, slot, now_ns);
        }
    } else if (UNLIKELY(frame->header.kind == WIRE_STATS_REPLY) &&
               client->config.asks_version_first && set_has(client->claims.pending, sender.node)) {
        client_request_members(client, client->config.nodes[slot], CLAIM_TOKEN);
        client_flush(client);
    }
    enum log_standing standing = log_identity_check(&client->log, sender);
    if (UNLIKELY(is_replaced(client, sender)) && standing != LOG_OTHER) {
        client_search(client, now_ns); /* The member may run at another address. */
        return LOG_UNKNOWN;
    }
    if (LIKELY(standing == LOG_CURRENT)) {
        client->claims.heard_ns[slot] = now_ns;
    } else if (frame->header.kind != WIRE_STATS_REPLY) {
        inquire(client, slot, now_ns);
    }
    return standing;
}
