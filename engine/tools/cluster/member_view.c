/* member_view.c: see member_view.h. */
#include "engine/tools/cluster/member_view.h"

#include "engine/base/level.h"

#include <errno.h>
#include <string.h>

#define VIEW_TIMEOUT_NS 200000000u /* For a node that has just answered. */
#define VIEW_ROUNDS_MAX 5u         /* A node that was learned may know newer members again. */

const struct wire_member *member_view_find(const struct query_members *view, uint8_t id)
{
    for (uint32_t i = 0; i < view->reply.count; i++) {
        if (view->list[i].id == id) {
            return &view->list[i];
        }
    }
    return NULL;
}

raft_set member_view_working(const struct query_members *view)
{
    raft_set working = 0;
    for (uint32_t i = 0; i < view->reply.count; i++) {
        working |= view->list[i].is_working ? set_of(view->list[i].id) : 0;
    }
    return working;
}

static bool knows_more(const struct query_answer *one, const struct query_answer *other)
{
    if (one->status.bootstrapped != other->status.bootstrapped) {
        return one->status.bootstrapped;
    }
    if (query_leads(one) != query_leads(other)) {
        return query_leads(one);
    }
    return one->status.term != other->status.term
               ? one->status.term > other->status.term
               : one->status.commit_index > other->status.commit_index;
}

/* Where the configuration has the node whose list counts; node_count: none answers. */
static uint32_t find_best(const struct query *query, const struct query_answer *answers)
{
    const struct config *config = query->config;
    uint32_t best = config->node_count;
    for (uint32_t i = 0; i < config->node_count; i++) {
        bool is_outdated = log_identity_standing(&query->log, config->nodes[i].id) == LOG_OUTDATED;
        if (answers[i].reachable && answers[i].stray == QUERY_NO_STRAY && !is_outdated &&
            (best == config->node_count || knows_more(&answers[i], &answers[best]))) {
            best = i;
        }
    }
    return best;
}

/* The files still decide while a single node has begun the log alone and has no other member yet,
 * because that may be a mistake in one of them. */
static bool is_decisive(const struct query_members *view)
{
    const struct wire_members_reply *reply = &view->reply;
    return view->from != 0 && reply->level >= LEVEL_MEMBERS && reply->bootstrapped &&
           (reply->count > 1 || reply->index > 1);
}

/* A member's slot in config->nodes. A new member gets a free one, or that of a node that is no
 * member. */
static uint32_t find_slot(struct config *config, const struct query_members *view, uint8_t id)
{
    uint32_t slot = config->node_count;
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (config->nodes[i].id == id) {
            return i;
        }
        if (config->node_count == NODES_MAX &&
            member_view_find(view, config->nodes[i].id) == NULL) {
            slot = i;
        }
    }
    ASSERT(slot < NODES_MAX);
    config->node_count += slot == config->node_count;
    config->nodes[slot] = (struct config_node){.id = id, .is_learned = true};
    memcpy(config->nodes[slot].spec, config->spec, sizeof config->spec);
    return slot;
}

/* Returns the members whose addresses are new. */
static raft_set
adopt_members(struct config *config, struct query_answer *answers, const struct query_members *view)
{
    raft_set changed = 0;
    for (uint32_t i = 0; i < view->reply.count; i++) {
        const struct wire_member *member = &view->list[i];
        uint32_t slot = find_slot(config, view, member->id);
        struct config_node *node = &config->nodes[slot];
        struct query_answer *answer = &answers[slot];
        bool is_there = node->address.port != 0 && answer->reachable &&
                        (member->store == 0 || member->store == answer->store);
        if (node->address.port == 0) {
            *answer = (struct query_answer){0};
        }
        if (!is_there && member->port != 0 &&
            !nic_address_equal(node->address, wire_member_address(member))) {
            node->spare = node->is_learned ? node->spare : node->address;
            node->address = wire_member_address(member);
            node->is_learned = !nic_address_equal(node->address, node->spare);
            *answer = (struct query_answer){.is_displaced = answer->stray == QUERY_OTHER_LOG};
            changed |= set_of(member->id);
        }
    }
    return changed;
}

static enum query_member role_of(const struct wire_members_reply *reply, uint8_t id)
{
    if (((reply->voters | reply->outgoing) >> id & 1) != 0) {
        return QUERY_VOTER;
    }
    return set_has(reply->learners, id) ? QUERY_LEARNER : QUERY_OUTSIDER;
}

void member_view_try_spares(struct config *config, const struct query_answer answers[NODES_MAX])
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct config_node *node = &config->nodes[i];
        const struct nic_address spare = node->spare;
        if (spare.port != 0 && (!answers[i].reachable || answers[i].is_displaced)) {
            node->spare = node->address;
            node->address = spare;
            node->is_learned = !node->is_learned;
        }
    }
}

void member_view_learn(struct query *query,
                       struct config *config,
                       uint64_t timeout_ns,
                       struct query_answer answers[NODES_MAX],
                       struct query_members *view)
{
    ASSERT(config == query->config);
    static struct query_members lists[NODES_MAX]; /* Large. */
    *view = (struct query_members){0};
    for (uint32_t round = 1;; round++) {
        query_log_choose(query, round == 1 ? timeout_ns : 0, answers, lists);
        uint32_t best = find_best(query, answers);
        if (best < config->node_count) {
            *view = lists[best];
        }
        if (round == VIEW_ROUNDS_MAX || !is_decisive(view) ||
            query_status_again(query, adopt_members(config, answers, view), timeout_ns, answers) ==
                0) {
            break;
        }
    }
    bool decides = is_decisive(view);
    for (uint32_t i = 0; i < config->node_count; i++) {
        answers[i].member = decides ? role_of(&view->reply, config->nodes[i].id) : QUERY_UNDECIDED;
    }
}

int member_view_keep_voters(struct config *config, struct fault *fault)
{
    static struct query_answer answers[NODES_MAX];
    struct query_members view;
    struct query query;
    int result = query_open(&query, config, fault);
    if (result != 0) {
        return result;
    }
    query_status(&query, VIEW_TIMEOUT_NS, answers);
    member_view_learn(&query, config, VIEW_TIMEOUT_NS, answers, &view);
    query_close(&query);
    if (query.denied.code != 0) {
        *fault = query.denied;
        return -EACCES;
    }
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (query_counts_as_voter(&answers[i])) {
            config->nodes[count++] = config->nodes[i];
        }
    }
    config->node_count = count;
    return 0;
}
