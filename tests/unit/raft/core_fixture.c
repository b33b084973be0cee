/* core_fixture.c: see core_fixture.h. */
#include "tests/unit/raft/core_fixture.h"

#include <stdlib.h>
#include <string.h>

struct core core;

void core_prepare_empty(uint8_t voter_count)
{
    struct raft_configuration *configuration = &core.recovered.configuration;

    free(core.raft);
    memset(&core, 0, sizeof core);
    core.now_ns = 1000;
    core.config = (struct raft_config){.self = SELF,
                                       .store = 100 + SELF,
                                       .incarnation = 1,
                                       .election_min_ns = ELECTION_MIN_NS,
                                       .election_max_ns = ELECTION_MAX_NS,
                                       .heartbeat_ns = HEARTBEAT_NS,
                                       .seed = 7};
    for (uint8_t node = 1; node <= voter_count; node++) {
        configuration->voters |= set_of(node);
        configuration->members[configuration->member_count++].id = node;
    }
    core.raft = aligned_alloc(64, raft_size_bytes());
    assert_non_null(core.raft);
}

void core_prepare_log(uint8_t voter_count, const uint64_t *terms, uint32_t count)
{
    struct raft_recovered *recovered = &core.recovered;

    core_prepare_empty(voter_count);
    recovered->hard.bootstrapped = true;
    recovered->epoch = 1;
    recovered->configuration.index = 1;
    for (uint32_t i = 0; i < voter_count; i++) {
        recovered->configuration.members[i].store = 101 + i;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (i == 0 || terms[i] != terms[i - 1]) {
            core.runs[recovered->run_count++] = (struct raft_term_run){terms[i], i + 1};
        }
        recovered->last = id(terms[i], i + 1);
    }
    recovered->hard.term = recovered->last.term;
    recovered->hard.entry_term = recovered->last.term;
    recovered->runs = core.runs;
}

void core_prepare(uint8_t voter_count)
{
    static const uint64_t terms[] = {1, 1, 2};

    core_prepare_log(voter_count, terms, 3);
}

void core_start(void)
{
    raft_init(core.raft, &core.config, &core.recovered, core.now_ns);
}

static int core_start_nodes(uint8_t voter_count)
{
    core_prepare(voter_count);
    core_start();
    return 0;
}

int core_one_node(void **state)
{
    (void)state;
    return core_start_nodes(1);
}

int core_three_nodes(void **state)
{
    (void)state;
    return core_start_nodes(3);
}

int core_five_nodes(void **state)
{
    (void)state;
    return core_start_nodes(5);
}

int core_joint_nodes(void **state)
{
    (void)state;
    core_prepare(5);
    core.recovered.configuration.voters = set_of(1) | set_of(2) | set_of(3);
    core.recovered.configuration.outgoing = set_of(1) | set_of(4) | set_of(5);
    core_start();
    return 0;
}

int core_three_new_nodes(void **state)
{
    (void)state;
    core_prepare_empty(3);
    core_start();
    return 0;
}

int core_teardown(void **state)
{
    (void)state;
    free(core.raft);
    core.raft = nullptr;
    return 0;
}

enum raft_result core_step(const struct raft_event *event)
{
    return raft_step(core.raft, event);
}

void core_event(enum raft_event_kind kind)
{
    struct raft_event event = {.kind = kind, .now_ns = core.now_ns};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

void core_lose_time(uint64_t ns)
{
    core.now_ns += ns;
    struct raft_event event = {
        .kind = RAFT_EVENT_TIME_LOST, .now_ns = core.now_ns, .time_lost = {.lost_ns = ns}};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

void core_receive(const struct raft_message *m)
{
    struct raft_event event = {.kind = RAFT_EVENT_MESSAGE, .now_ns = core.now_ns, .message = m};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

enum raft_result core_entry(uint8_t from, struct entry_id id, uint64_t previous_term)
{
    struct raft_event event = {.kind = RAFT_EVENT_ENTRY, .now_ns = core.now_ns};

    event.entry.from = from;
    event.entry.term = raft_term(core.raft) > id.term ? raft_term(core.raft) : id.term;
    event.entry.id = id;
    event.entry.previous_term = previous_term;
    return core_step(&event);
}

enum raft_result core_propose(const struct raft_configuration *configuration)
{
    struct raft_event event = {.kind = RAFT_EVENT_PROPOSE, .now_ns = core.now_ns};

    event.propose.configuration = configuration;
    return core_step(&event);
}

void core_trim(struct entry_id start)
{
    struct raft_event event = {
        .kind = RAFT_EVENT_TRIMMED, .now_ns = core.now_ns, .trimmed = {.start = start}};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

void core_transfer(uint8_t to)
{
    struct raft_event event = {
        .kind = RAFT_EVENT_TRANSFER, .now_ns = core.now_ns, .transfer = {.to = to}};
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

void core_log_durable(uint64_t epoch, uint64_t index)
{
    struct raft_event event = {.kind = RAFT_EVENT_LOG_DURABLE, .now_ns = core.now_ns};

    event.log_durable.epoch = epoch;
    event.log_durable.index = index;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

void core_truncate_durable(uint64_t epoch)
{
    struct raft_event event = {.kind = RAFT_EVENT_TRUNCATE_DURABLE, .now_ns = core.now_ns};

    event.truncate_durable.epoch = epoch;
    assert_int_equal(core_step(&event), RAFT_ACCEPTED);
}

void core_elapse(uint64_t ns)
{
    core.now_ns += ns;
    core_event(RAFT_EVENT_TICK);
}

void core_time_out(void)
{
    uint64_t deadline_ns = raft_deadline_ns(core.raft);

    core.now_ns = deadline_ns > core.now_ns ? deadline_ns : core.now_ns;
    core_event(RAFT_EVENT_TICK);
}

static void core_drain_more(void)
{
    for (;;) {
        uint32_t room = EFFECTS_MAX - core.effect_count;
        uint32_t count = raft_drain(core.raft, &core.effects[core.effect_count], room);
        if (count == 0) {
            return;
        }
        core.effect_count += count;
        assert_true(core.effect_count < EFFECTS_MAX);
    }
}

void core_drain(void)
{
    core.effect_count = 0;
    core_drain_more();
}

const struct raft_effect *core_effect(enum raft_effect_kind kind)
{
    const struct raft_effect *found = nullptr;

    for (uint32_t i = 0; i < core.effect_count; i++) {
        if (core.effects[i].kind == kind) {
            found = &core.effects[i];
        }
    }
    return found;
}

const struct raft_message *core_sent(enum raft_message_kind kind, uint8_t to)
{
    const struct raft_message *found = nullptr;

    for (uint32_t i = 0; i < core.effect_count; i++) {
        const struct raft_effect *effect = &core.effects[i];
        if (effect->kind == RAFT_EFFECT_SEND && effect->send.kind == kind &&
            effect->send.to == to) {
            found = &effect->send;
        }
    }
    return found;
}

uint32_t core_count(enum raft_effect_kind kind)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < core.effect_count; i++) {
        count += core.effects[i].kind == kind;
    }
    return count;
}

static void core_complete(const struct raft_effect *effect)
{
    struct raft_event event = {.kind = RAFT_EVENT_STATE_DURABLE, .now_ns = core.now_ns};

    if (effect->kind == RAFT_EFFECT_WRITE_STATE) {
        event.state_durable = effect->write_state;
        assert_int_equal(core_step(&event), RAFT_ACCEPTED);
    } else if (effect->kind == RAFT_EFFECT_WRITE_LOG) {
        core_log_durable(effect->write_log.epoch, effect->write_log.last_index);
    } else if (effect->kind == RAFT_EFFECT_TRUNCATE_LOG) {
        core_truncate_durable(effect->truncate_log.epoch);
    }
}

void core_state_durable(void)
{
    const struct raft_effect *effect = core_effect(RAFT_EFFECT_WRITE_STATE);

    assert_non_null(effect);
    core_complete(effect);
}

void core_settle(void)
{
    core_drain();
    for (uint32_t i = 0; i < core.effect_count; i++) {
        core_complete(&core.effects[i]);
        core_drain_more();
    }
}

struct raft_message core_message(enum raft_message_kind kind, uint8_t from, uint64_t term)
{
    return (struct raft_message){.kind = kind,
                                 .from = from,
                                 .to = SELF,
                                 .from_store = 100u + from,
                                 .from_incarnation = 1,
                                 .term = term,
                                 .token = 1};
}

struct raft_message core_vote_request(uint8_t from, uint64_t term, struct entry_id last)
{
    struct raft_message m = core_message(RAFT_VOTE, from, term);

    m.vote.last = last;
    return m;
}

struct raft_message core_append(uint8_t from, struct entry_id prev)
{
    struct raft_message m = core_message(RAFT_APPEND, from, raft_term(core.raft));

    m.append.stream_number = 1;
    m.append.prev = prev;
    return m;
}

struct raft_message core_reply(const struct raft_message *request, bool granted)
{
    struct raft_message m = {.kind = RAFT_VOTE_REPLY,
                             .from = request->to,
                             .to = request->from,
                             .from_store = 100u + request->to,
                             .from_incarnation = 1,
                             .term = request->term,
                             .token = request->token};

    m.kind = request->kind == RAFT_PRE_VOTE ? RAFT_PRE_VOTE_REPLY : RAFT_VOTE_REPLY;
    m.vote_reply.granted = granted;
    return m;
}

struct raft_message
core_ack(const struct raft_message *append, bool matched, uint64_t durable_index)
{
    struct raft_message m = core_reply(append, false);

    m.kind = RAFT_APPEND_REPLY;
    m.append_reply.stream_number = append->append.stream_number;
    m.append_reply.matched = matched;
    m.append_reply.durable_index = durable_index;
    m.append_reply.verified_index = durable_index;
    if (matched && append->append.prev.index > durable_index) {
        m.append_reply.verified_index = append->append.prev.index;
    }
    return m;
}

void core_grant(enum raft_message_kind request, uint8_t from)
{
    const struct raft_message *sent = core_sent(request, from);
    assert_non_null(sent);
    struct raft_message reply = core_reply(sent, true);
    core_receive(&reply);
}

void core_answer(const struct raft_message *append, bool matched, uint64_t durable_index)
{
    struct raft_message ack = core_ack(append, matched, durable_index);
    core_receive(&ack);
}

void core_acknowledge(uint8_t from, uint64_t index)
{
    const struct raft_message *append = core_sent(RAFT_APPEND, from);
    assert_non_null(append);
    core_answer(append, true, index);
}

void core_follow(uint8_t leader, uint64_t term)
{
    struct raft_message append = core_append(leader, id(2, 3));
    append.term = term;
    core_receive(&append);
    core_settle();
    assert_int_equal(raft_leader(core.raft), leader);
    assert_int_equal(raft_term(core.raft), term);
}

void core_pre_campaign(void)
{
    core_time_out();
    core_settle();
}

static raft_set core_others(void)
{
    const struct raft_configuration *configuration = raft_configuration(core.raft);
    return (configuration->voters | configuration->outgoing) & ~set_of(SELF);
}

static void core_grant_all(enum raft_message_kind request)
{
    for (raft_set rest = core_others(); rest != 0; rest &= rest - 1) {
        core_grant(request, set_first(rest));
    }
}

void core_campaign(void)
{
    core_pre_campaign();
    core_grant_all(RAFT_PRE_VOTE);
    assert_int_equal(raft_role(core.raft), core_others() == 0 ? RAFT_LEADER : RAFT_CANDIDATE);
    core_settle();
}

void core_lead(void)
{
    core_campaign();
    core_grant_all(RAFT_VOTE);
    assert_true(raft_is_leader(core.raft));
    core_drain();
    const struct raft_effect *create = core_effect(RAFT_EFFECT_CREATE_ENTRY);
    if (create != nullptr) {
        struct raft_configuration first = create->create.configuration;
        bool is_first = create->create.what == RAFT_CREATE_FIRST_CONFIGURATION;
        assert_int_equal(core_propose(is_first ? &first : nullptr), RAFT_ACCEPTED);
        core_settle();
    }
}

void core_acks(uint64_t index)
{
    core_elapse(HEARTBEAT_NS);
    core_settle();
    for (raft_set rest = core_others(); rest != 0; rest &= rest - 1) {
        core_acknowledge(set_first(rest), index);
    }
    core_settle();
}

void core_lead_and_commit(void)
{
    core_lead();
    core_acks(4);
    assert_int_equal(raft_commit_index(core.raft), 4);
    core_drain();
}

struct raft_message core_heartbeat(uint8_t to)
{
    core_elapse(HEARTBEAT_NS);
    core_settle();
    const struct raft_message *append = core_sent(RAFT_APPEND, to);
    assert_non_null(append);
    return *append;
}
