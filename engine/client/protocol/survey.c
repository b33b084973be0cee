/* survey.c: see survey.h. */
#include "engine/client/protocol/survey.h"

#include "engine/base/min_max.h"
#include "engine/client/protocol/client_internal.h"

void survey_begin(struct survey *survey, struct survey_config config)
{
    ASSERT(config.timeout_ns <= INT64_MAX);
    survey_cancel(survey);
    *survey = (struct survey){.is_active = true, .config = config};
}

void survey_cancel(struct survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        ask_cancel(&survey->answers[i].ask);
    }
    survey->is_active = false;
}

/* ---- Answers. ---- */

static uint32_t slot_of(const struct survey *survey, uint8_t node)
{
    uint32_t slot = 0;
    while (slot < survey->count && survey->answers[slot].ask.target.node.id != node) {
        slot++;
    }
    return slot;
}

const struct survey_answer *survey_answer_of(const struct survey *survey, uint8_t node)
{
    static const struct survey_answer none;
    uint32_t slot = slot_of(survey, node);
    return slot < survey->count ? &survey->answers[slot] : &none;
}

static bool has_claim(const struct client *client, struct log_sender sender)
{
    const struct log_claim *claim = &client->log.claims[sender.node];
    return claim->store == sender.store && claim->incarnation == sender.incarnation;
}

enum log_relation survey_relation(const struct survey *survey, const struct survey_answer *answer)
{
    const struct client *client = survey->config.client;
    return has_claim(client, answer->sender)
               ? log_identity_relation(&client->log, answer->sender.node)
               : LOG_UNKNOWN;
}

static enum ask_progress receive_status(struct ask *ask, const struct wire_frame *reply)
{
    struct survey_answer *answer = ask->answer;
    answer->sender = log_sender_of(&reply->header);
    answer->status = reply->status_reply;
    return ASK_COMPLETE;
}

/* ---- Requests. ---- */

/* Let the survey wait `by_ns` from now for missing answers, within SURVEY_EXTRA_NS. */
static void prolong(struct survey *survey, uint64_t by_ns)
{
    uint64_t most_ns = survey->config.timeout_ns + SURVEY_EXTRA_NS;
    uint64_t end_ns = survey->clock.waited_ns + by_ns;
    end_ns = min_u64(end_ns, most_ns);
    survey->end_ns = max_u64(end_ns, survey->end_ns);
}

static bool is_wanted(const struct survey *survey, uint8_t node)
{
    const struct client *client = survey->config.client;
    return client_is_member(client, node) ||
           (survey->config.asks_outsiders && set_has(client->log.listed, node));
}

/* Ask the nodes that were not asked at their present addresses. Returns how many. */
static uint32_t ask_new_nodes(struct survey *survey, uint64_t now_ns)
{
    struct client *client = survey->config.client;
    raft_set asked = 0;
    for (uint32_t i = 0; i < client->config.node_count; i++) {
        const struct client_node node = client->config.nodes[i];
        uint32_t slot = slot_of(survey, node.id);
        if (slot == SURVEY_NODES_MAX || !is_wanted(survey, node.id)) {
            continue;
        }
        struct survey_answer *answer = &survey->answers[slot];
        if (slot == survey->count ||
            !nic_address_equal(answer->ask.target.node.address, node.address)) {
            survey->count += slot == survey->count;
            ask_cancel(&answer->ask);
            *answer = (struct survey_answer){0};
            ask_begin(&answer->ask, (struct ask_target){client, node, UINT64_MAX},
                      &(struct wire_frame){.header.kind = WIRE_STATUS}, receive_status, answer);
            asked |= set_of(node.id);
        }
    }
    if (asked != 0) {
        survey->claimed &= ~asked;
        client_renew_claims(client, asked, now_ns);
        prolong(survey, survey->config.timeout_ns);
    }
    if ((client->log.elsewhere & ~survey->elsewhere) != 0) {
        survey->elsewhere |= client->log.elsewhere;
        prolong(survey, survey->config.timeout_ns + MEMBERS_SEARCH_NS);
    }
    return set_count(asked);
}

/* ---- The end. ---- */

struct progress {
    bool is_complete;
    bool is_denied;
    raft_set answered;
    raft_set awaited; /* Nodes that the survey still waits for. */
    raft_set refusing;
    raft_set doubtful; /* Nodes whose claims do not show that they have the newest members. */
};

static struct progress find_progress(const struct survey *survey)
{
    const struct client *client = survey->config.client;
    struct progress progress = {.is_complete = true};
    for (uint32_t i = 0; i < survey->count; i++) {
        const struct survey_answer *answer = &survey->answers[i];
        uint8_t node = answer->ask.target.node.id;
        enum log_relation relation = survey_relation(survey, answer);
        raft_set answered = answer->ask.state == ASK_ANSWERED ? set_of(node) : 0;
        bool is_sought = set_has(client->log.elsewhere, node) &&
                         !log_identity_names(&client->log, node, answer->sender.store);
        bool is_done =
            ((answered & survey->claimed) != 0 && !is_sought) || !is_wanted(survey, node);
        progress.is_complete &= is_done;
        progress.awaited |= is_done ? 0 : set_of(node);
        progress.is_denied |= answer->ask.state == ASK_DENIED;
        progress.answered |= answered;
        progress.refusing |= answer->ask.is_refused ? set_of(node) : 0;
        progress.doubtful |= relation == LOG_UNKNOWN || relation == LOG_OUTDATED ? answered : 0;
    }
    return progress;
}

static void allow_for_handshakes(struct survey *survey, raft_set nodes)
{
    for (; nodes != 0; nodes &= nodes - 1) {
        const struct ask_target *target = &survey_answer_of(survey, set_first(nodes))->ask.target;
        prolong(survey, ask_grace_ns(target->client, target->node, survey->config.timeout_ns));
    }
}

/* The nodes answer one after the other. So a leader may seem outdated because of a change that was
 * committed just then, and a list of members may have come before the choice of its log. */
static bool needs_recheck(const struct survey *survey, const struct progress *progress)
{
    const struct client *client = survey->config.client;
    return !survey->has_rechecked && client->log.number != 0 &&
           (progress->doubtful != 0 || client->members.log != client->log.number);
}

uint32_t survey_poll(struct survey *survey, uint64_t now_ns)
{
    if (LIKELY(!survey->is_active)) {
        return 0;
    }
    struct client *client = survey->config.client;
    if (survey->clock.polled_ns == 0) {
        wait_limit_begin(&survey->clock, ASK_TIMEOUT_NS, now_ns);
    }
    wait_limit_poll(&survey->clock, now_ns);
    uint32_t work = ask_new_nodes(survey, now_ns);
    survey->claimed |= ~client->claims.pending;
    client_search(client, now_ns);
    struct progress progress = find_progress(survey);
    /* Wait for the choice of a log. Also wait if nodes only refuse the key, because a key counts as
     * denied only after lasting refusals. */
    if (log_identity_is_deciding(&client->log) ||
        (progress.answered == 0 && progress.refusing != 0)) {
        progress.is_complete = false;
        prolong(survey, MEMBERS_SEARCH_NS);
    }
    if (survey->clock.waited_ns >= survey->end_ns) {
        allow_for_handshakes(survey, progress.awaited);
    }
    if (!progress.is_complete && !progress.is_denied && survey->clock.waited_ns < survey->end_ns) {
        return work;
    }
    if (needs_recheck(survey, &progress)) {
        survey->has_rechecked = true;
        survey->claimed &= ~progress.answered;
        client_renew_claims(client, progress.answered, now_ns);
        prolong(survey, MEMBERS_SEARCH_NS);
    } else {
        survey_cancel(survey);
    }
    return work + 1;
}

uint64_t survey_deadline_ns(const struct survey *survey)
{
    if (LIKELY(!survey->is_active)) {
        return UINT64_MAX;
    }
    const struct wait_limit *clock = &survey->clock;
    return clock->polled_ns == 0 ? 0 : wait_limit_deadline_ns(clock, clock->waited_ns);
}
