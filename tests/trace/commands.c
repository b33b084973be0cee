/* commands.c: the commands of a script.
 *
 * IDS is a list like 1,2,3. KIND is pre-vote, vote, append, a -reply of these, entry or
 * timeout-now.
 *
 *   nodes N [voters=IDS] [outgoing=IDS] [outside=IDS]
 *                                            empty disks; the other nodes are learners
 *   log ID TERM... [term=TERM]               replace the log on the disk of a stopped node
 *   bound ID TERM INDEX                      set the vote threshold on that disk
 *   start [IDS] [voters=IDS]                 start nodes, with these voters in their files
 *   crash ID [written=INDEX] [state] [cut]   the options name writes that have reached the disk
 *   timeout ID                               wait for the node's deadline; only it ticks
 *   elapse NS [IDS]                          time passes, then the nodes tick
 *   pass NS IDS                              elapse and settle at every heartbeat interval;
 *                                            packets from these nodes to others are lost
 *   disk ID [state] [log=INDEX] [cut]        complete writes
 *   late ID EPOCH INDEX                      complete a log write of an older epoch
 *   deliver|drop|double [from=IDS] [to=IDS] [kind=KIND] [count=N]      packets, oldest first
 *   settle [IDS]                             deliver all packets between these nodes, and
 *                                            complete all their writes
 *   propose ID [count=N]                     propose client entries
 *   configure ID voters=IDS [outgoing=IDS]   propose a configuration
 *   transfer ID [TO]                         transfer leadership to TO, or to the best voter
 *   resend ID                                stream again what is not acknowledged
 *   read ID                                  a linearizable read
 *   reads ID                                 print the state of each read
 *   unhealthy|healthy ID                     the disk stalls, or works again
 *   time-lost ID                             the node did not run since its last event
 *   state | messages | progress ID | counters ID
 *
 * member_commands.c has those for changes of the members and for snapshots.
 */
#include "tests/trace/trace.h"

#include "engine/raft/quorum.h"
#include "tests/trace/words.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t SETTLE_ROUNDS = 1000;

static bool quiet; /* Print only commits, truncations and the end of a joint configuration. */

static const char *const kind_names[] = {"pre-vote", "pre-vote-reply", "vote",       "vote-reply",
                                         "append",   "append-reply",   "timeout-now"};
static const char *const role_names[] = {"follower", "pre-candidate", "candidate", "leader"};
static const char *const create_names[] = {"no-op", "first configuration",
                                           "end of the joint configuration"};
static const char *const result_names[] = {"refused", "taken", "known", "wait"};

static const char *packet_kind(const struct cluster_packet *packet)
{
    return packet->is_entry ? "entry" : kind_names[packet->message.kind];
}

static void print_rolled_back(raft_set rolled_back)
{
    const char *before = " regressed ";

    for (raft_set rest = rolled_back; rest != 0; rest &= rest - 1) {
        trace_print("%s%u", before, set_first(rest));
        before = ",";
    }
}

static void print_message(const struct raft_message *m)
{
    trace_print("%u -> %u %s term %" PRIu64 " token %u", m->from, m->to, kind_names[m->kind],
                m->term, (uint32_t)m->token);
    switch (m->kind) {
    case RAFT_PRE_VOTE:
    case RAFT_VOTE:
        trace_print(" last (%" PRIu64 ",%" PRIu64 ")%s\n", m->vote.last.term, m->vote.last.index,
                    m->vote.transfer ? " transfer" : "");
        break;
    case RAFT_TIMEOUT_NOW:
        trace_print(" last (%" PRIu64 ",%" PRIu64 ")\n", m->timeout_now.last.term,
                    m->timeout_now.last.index);
        break;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
        trace_print(" %s", m->vote_reply.granted ? "granted" : "refused");
        print_rolled_back(m->vote_reply.rolled_back);
        trace_print("\n");
        break;
    case RAFT_APPEND:
        trace_print(" stream %u prev (%" PRIu64 ",%" PRIu64 ") commit %" PRIu64,
                    m->append.stream_number, m->append.prev.term, m->append.prev.index,
                    m->append.commit_index);
        print_rolled_back(m->append.rolled_back);
        trace_print("\n");
        break;
    case RAFT_APPEND_REPLY:
        trace_print(" stream %u", m->append_reply.stream_number);
        if (m->append_reply.matched) {
            trace_print(" matched");
        } else {
            trace_print(" hint (%" PRIu64 ",%" PRIu64 ")", m->append_reply.hint.term,
                        m->append_reply.hint.index);
        }
        trace_print(" verified %" PRIu64 " durable %" PRIu64 "\n", m->append_reply.verified_index,
                    m->append_reply.durable_index);
        break;
    }
}

static void print_packet(const struct cluster_packet *packet)
{
    if (!packet->is_entry) {
        print_message(&packet->message);
        return;
    }
    trace_print("%u -> %u entry term %" PRIu64 " (%" PRIu64 ",%" PRIu64 ") after term %" PRIu64
                " commit %" PRIu64 "%s\n",
                packet->from, packet->to, packet->entry.term, packet->entry.id.term,
                packet->entry.id.index, packet->entry.previous_term, packet->entry.commit_index,
                packet->entry.configuration != 0 ? " configuration" : "");
}

static void on_effect(struct cluster *c, uint8_t id, const struct raft_effect *effect)
{
    (void)c;
    bool leaves =
        effect->kind == RAFT_EFFECT_CREATE_ENTRY && effect->create.what == RAFT_CREATE_LEAVE_JOINT;
    if (quiet && !leaves && effect->kind != RAFT_EFFECT_COMMIT &&
        effect->kind != RAFT_EFFECT_TRUNCATE_LOG) {
        return;
    }
    switch (effect->kind) {
    case RAFT_EFFECT_SEND:
        print_message(&effect->send);
        break;
    case RAFT_EFFECT_WRITE_STATE:
        trace_print("%u writes state: term %" PRIu64 " vote %u entry_term %" PRIu64 "%s\n", id,
                    effect->write_state.term, effect->write_state.vote,
                    effect->write_state.entry_term,
                    effect->write_state.bootstrapped ? " bootstrapped" : "");
        break;
    case RAFT_EFFECT_WRITE_LOG:
        trace_print("%u writes log: %" PRIu64 " to %" PRIu64 " epoch %" PRIu64 "\n", id,
                    effect->write_log.first_index, effect->write_log.last_index,
                    effect->write_log.epoch);
        break;
    case RAFT_EFFECT_TRUNCATE_LOG:
        trace_print("%u cuts log: after (%" PRIu64 ",%" PRIu64 ") epoch %" PRIu64 "\n", id,
                    effect->truncate_log.keep.term, effect->truncate_log.keep.index,
                    effect->truncate_log.epoch);
        break;
    case RAFT_EFFECT_COMMIT:
        trace_print("%u commits %" PRIu64 "\n", id, effect->commit.index);
        break;
    case RAFT_EFFECT_CREATE_ENTRY:
        trace_print("%u makes %s\n", id, create_names[effect->create.what]);
        break;
    }
}

static void run_nodes(void)
{
    uint64_t count = word_number(1);
    const char *voters = option("voters");

    if (count < 1 || count >= CLUSTER_NODES_MAX) {
        trace_stop("nodes", "1 to 7");
    }
    cluster_fini(&cluster);
    cluster.node_count = (uint8_t)count;
    cluster_init(&cluster, (uint8_t)count, voters != nullptr ? node_list(voters) : all_nodes());
    if (option("outgoing") != nullptr) {
        cluster.first.outgoing = node_list(option("outgoing"));
        cluster.first.learners &= ~cluster.first.outgoing;
    }
    for (raft_set rest = node_list(option("outside")); rest != 0; rest &= rest - 1) {
        configuration_remove(&cluster.first, set_first(rest));
    }
    cluster.on_effect = on_effect;
}

static void run_log(void)
{
    uint64_t terms[WORDS_MAX];

    uint32_t count = 0;

    for (uint32_t i = 2; i < word_count; i++) {
        if (strchr(words[i], '=') == nullptr) {
            terms[count++] = word_number(i);
        }
    }
    cluster_set_log(&cluster, word_node(1), terms, count);
    if (option("term") != nullptr) {
        cluster.nodes[word_node(1)].disk.hard.term = number(option("term"));
    }
}

static void run_bound(void)
{
    cluster.nodes[word_node(1)].disk.hard.vote_threshold =
        (struct entry_id){word_number(2), word_number(3)};
}

static void run_start(void)
{
    const struct raft_configuration shared = cluster.first;
    const char *voters = option("voters");

    if (voters != nullptr) {
        cluster.first = (struct raft_configuration){.voters = node_list(voters)};
        for (raft_set rest = cluster.first.voters; rest != 0; rest &= rest - 1) {
            cluster.first.members[cluster.first.member_count++].id = set_first(rest);
        }
    }
    for (raft_set rest = word_nodes(1); rest != 0; rest &= rest - 1) {
        cluster_start(&cluster, set_first(rest));
    }
    cluster.first = shared;
}

static void run_crash(void)
{
    uint8_t id = word_node(1);
    const char *written = option("written");

    cluster_crash(&cluster, id,
                  written != nullptr ? number(written) : cluster.nodes[id].disk.durable_index,
                  flag("state"), flag("cut"));
}

static void run_timeout(void)
{
    uint8_t id = word_node(1);
    uint64_t deadline_ns = raft_deadline_ns(cluster.nodes[id].raft);

    cluster.now_ns = deadline_ns > cluster.now_ns ? deadline_ns : cluster.now_ns;
    cluster_event(&cluster, id, RAFT_EVENT_TICK);
}

static void run_elapse(void)
{
    cluster.now_ns += word_number(1);
    for (raft_set rest = word_nodes(2); rest != 0; rest &= rest - 1) {
        if (cluster.nodes[set_first(rest)].up) {
            cluster_event(&cluster, set_first(rest), RAFT_EVENT_TICK);
        }
    }
}

static void run_disk(void)
{
    uint8_t id = word_node(1);

    if (flag("state")) {
        cluster_state_durable(&cluster, id);
    }
    if (option("log") != nullptr) {
        cluster_log_durable(&cluster, id, cluster.nodes[id].disk.epoch, number(option("log")));
    }
    if (flag("cut")) {
        cluster_truncate_durable(&cluster, id);
    }
}

static bool packet_chosen(const struct cluster_packet *packet)
{
    const char *kind = option("kind");

    return (option("from") == nullptr || set_has(node_list(option("from")), packet->from)) &&
           (option("to") == nullptr || set_has(node_list(option("to")), packet->to)) &&
           (kind == nullptr || strcmp(kind, packet_kind(packet)) == 0);
}

static void deliver(uint32_t at)
{
    bool is_entry = cluster.packets[at].is_entry;
    uint8_t to = cluster.packets[at].to;
    struct entry_id id = cluster.packets[at].entry.id;
    enum raft_result result = cluster_deliver(&cluster, at);

    if (is_entry && !quiet) {
        trace_print("%u: (%" PRIu64 ",%" PRIu64 ") %s\n", to, id.term, id.index,
                    result_names[result]);
    }
}

/* Handles only packets that are there now, not those that they cause. */
static void run_network(void)
{
    uint32_t left = cluster.packet_count;
    uint64_t count = option("count") != nullptr ? number(option("count")) : UINT64_MAX;
    bool drop = strcmp(words[0], "drop") == 0;
    bool twice = strcmp(words[0], "double") == 0;

    for (uint32_t at = 0; left > 0 && count > 0; left--) {
        if (!packet_chosen(&cluster.packets[at])) {
            at++;
            continue;
        }
        count--;
        if (drop) {
            cluster_remove(&cluster, at);
        } else if (twice) {
            cluster.packets[cluster.packet_count++] = cluster.packets[at++];
        } else {
            deliver(at);
        }
    }
}

static bool settle_disk(uint8_t id)
{
    struct cluster_disk *disk = &cluster.nodes[id].disk;

    if (disk->state_pending) {
        cluster_state_durable(&cluster, id);
    } else if (disk->truncate_pending) {
        cluster_truncate_durable(&cluster, id);
    } else if (disk->written_index > disk->durable_index) {
        cluster_log_durable(&cluster, id, disk->epoch, disk->written_index);
    } else {
        return false;
    }
    return true;
}

static bool settle_packet(raft_set nodes)
{
    for (uint32_t at = 0; at < cluster.packet_count; at++) {
        if (set_has(nodes, cluster.packets[at].from) && set_has(nodes, cluster.packets[at].to)) {
            deliver(at);
            return true;
        }
    }
    return false;
}

static void settle(raft_set nodes)
{
    bool moved = true;

    quiet = true;
    for (uint32_t round = 0; moved; round++) {
        if (round == SETTLE_ROUNDS) {
            trace_stop("settle", "does not come to rest");
        }
        moved = settle_packet(nodes);
        for (raft_set rest = nodes; rest != 0; rest &= rest - 1) {
            uint8_t id = set_first(rest);
            moved = (cluster.nodes[id].up && settle_disk(id)) || moved;
        }
    }
    quiet = false;
}

static void run_settle(void)
{
    settle(word_nodes(1));
}

static void run_pass(void)
{
    uint64_t end_ns = cluster.now_ns + word_number(1);
    raft_set nodes = word_nodes(2);

    quiet = true;
    while (cluster.now_ns < end_ns) {
        cluster.now_ns += cluster.heartbeat_ns;
        for (raft_set rest = nodes; rest != 0; rest &= rest - 1) {
            cluster_event(&cluster, set_first(rest), RAFT_EVENT_TICK);
        }
        settle(nodes);
        quiet = true;
        for (uint32_t i = cluster.packet_count; i > 0; i--) {
            if (set_has(nodes, cluster.packets[i - 1].from)) {
                cluster_remove(&cluster, i - 1);
            }
        }
    }
    quiet = false;
}

static void run_propose(void)
{
    uint64_t count = option("count") != nullptr ? number(option("count")) : 1;

    for (uint64_t i = 0; i < count; i++) {
        enum raft_result result = cluster_propose(&cluster, word_node(1), nullptr);
        if (result != RAFT_ACCEPTED) {
            trace_print("%s\n", result_names[result]);
        }
    }
}

static void run_configure(void)
{
    uint8_t id = word_node(1);
    struct raft_configuration changed = *raft_configuration(cluster.nodes[id].raft);

    if (option("voters") == nullptr) {
        trace_stop("configure", "needs voters=");
    }
    changed.voters = node_list(option("voters"));
    changed.outgoing = option("outgoing") != nullptr ? node_list(option("outgoing")) : 0;
    changed.learners = all_nodes() & ~(changed.voters | changed.outgoing);
    trace_print("%s\n", result_names[cluster_propose(&cluster, id, &changed)]);
}

static void run_state(void)
{
    for (uint8_t id = 1; id <= cluster.node_count; id++) {
        const struct raft *r = cluster.nodes[id].raft;
        if (!cluster.nodes[id].up) {
            trace_print("%u: down\n", id);
            continue;
        }
        trace_print(
            "%u: %s term %" PRIu64 " vote %u leader %u last (%" PRIu64 ",%" PRIu64
            ") commit %" PRIu64 " verified %" PRIu64 " durable %" PRIu64 " epoch %" PRIu64 "%s%s%s",
            id, role_names[raft_role(r)], raft_term(r), raft_vote(r), raft_leader(r),
            raft_last(r).term, raft_last(r).index, raft_commit_index(r), raft_verified_index(r),
            raft_durable_index(r), raft_epoch(r), raft_bootstrapped(r) ? "" : " newborn",
            raft_truncate_pending(r) ? " cutting" : "",
            raft_vote_threshold(r).index != 0 ? " bounded" : "");
        print_rolled_back(raft_rolled_back(r));
        trace_print("\n");
    }
}

static void run_messages(void)
{
    for (uint32_t i = 0; i < cluster.packet_count; i++) {
        print_packet(&cluster.packets[i]);
    }
}

static void run_progress(void)
{
    uint8_t id = word_node(1);

    for (uint8_t peer = 1; peer <= cluster.node_count; peer++) {
        struct raft_replication p = raft_replication(cluster.nodes[id].raft, peer);
        if (peer != id) {
            trace_print("%u: %s stream %u next %" PRIu64 " match %" PRIu64 "%s\n", peer,
                        p.active ? "replicate" : "probe", p.stream_number, p.next_index,
                        p.match_index, p.behind ? " behind" : "");
        }
    }
}

static void run_counters(void)
{
    const struct raft_counters *counters = raft_counters(cluster.nodes[word_node(1)].raft);
    uint64_t values[sizeof(*counters) / sizeof(uint64_t)];

    memcpy(values, counters, sizeof(values));
    for (uint32_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        if (values[i] != 0) {
            trace_print("%s %" PRIu64 "\n", raft_counter_names[i], values[i]);
        }
    }
}

static void run_late(void)
{
    cluster_log_durable(&cluster, word_node(1), word_number(2), word_number(3));
}

static void run_resend(void)
{
    cluster_resend(&cluster, word_node(1));
}

static void run_unhealthy(void)
{
    cluster_event(&cluster, word_node(1), RAFT_EVENT_UNHEALTHY);
}

static void run_transfer(void)
{
    static const char *const answers[] = {"ok",          "not leader",  "too early",
                                          "in progress", "not a voter", "no voter heard"};
    uint8_t id = word_node(1);
    struct raft_event event = {.kind = RAFT_EVENT_TRANSFER, .now_ns = cluster.now_ns};

    event.transfer.to = word_count > 2 ? word_node(2) : RAFT_NO_NODE;
    enum raft_transfer answer = raft_transfer_check(cluster.nodes[id].raft, event.transfer.to);
    if (answer != RAFT_TRANSFER_OK) {
        trace_print("refused: %s\n", answers[answer]);
    }
    (void)!cluster_step(&cluster, id, &event);
}

static void run_read(void)
{
    uint8_t id = word_node(1);
    struct raft_event event = {.kind = RAFT_EVENT_READ, .now_ns = cluster.now_ns};

    uint64_t index = raft_commit_index(cluster.nodes[id].raft);
    if (cluster_step(&cluster, id, &event) == RAFT_ACCEPTED) {
        trace_print("ticket %" PRIu64 ", index %" PRIu64 "\n",
                    raft_read_ticket(cluster.nodes[id].raft), index);
    } else {
        trace_print("refused\n");
    }
}

static void run_reads(void)
{
    static const char *const states[] = {"pending", "confirmed", "lost"};
    const struct raft *r = cluster.nodes[word_node(1)].raft;

    for (uint64_t ticket = 1; ticket <= raft_read_ticket(r); ticket++) {
        trace_print("ticket %" PRIu64 " is %s\n", ticket, states[raft_read_state(r, ticket)]);
    }
}

static void run_healthy(void)
{
    cluster_event(&cluster, word_node(1), RAFT_EVENT_HEALTHY);
}

static void run_time_lost(void)
{
    cluster_event(&cluster, word_node(1), RAFT_EVENT_TIME_LOST);
}

static const struct {
    const char *name;
    void (*run)(void);
} commands[] = {
    {"nodes", run_nodes},         {"log", run_log},
    {"start", run_start},         {"crash", run_crash},
    {"bound", run_bound},         {"timeout", run_timeout},
    {"elapse", run_elapse},       {"pass", run_pass},
    {"disk", run_disk},           {"late", run_late},
    {"deliver", run_network},     {"drop", run_network},
    {"double", run_network},      {"settle", run_settle},
    {"propose", run_propose},     {"configure", run_configure},
    {"resend", run_resend},       {"unhealthy", run_unhealthy},
    {"healthy", run_healthy},     {"time-lost", run_time_lost},
    {"state", run_state},         {"messages", run_messages},
    {"progress", run_progress},   {"counters", run_counters},
    {"transfer", run_transfer},   {"read", run_read},
    {"reads", run_reads},         {"change", run_change},
    {"members", run_members},     {"format", run_format},
    {"report", run_report},       {"expire", run_expire},
    {"trim", run_trim},           {"snapshot", run_snapshot},
    {"installed", run_installed},
};

void commands_run(char *line)
{
    words_split(line);
    for (uint32_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        if (strcmp(commands[i].name, words[0]) == 0) {
            commands[i].run();
            return;
        }
    }
    trace_stop("no such command", words[0]);
}

/* Print the nodes whose role has changed. */
void commands_print_roles(enum raft_role *roles, uint64_t *terms)
{
    for (uint8_t id = 1; id <= cluster.node_count; id++) {
        if (!cluster.nodes[id].up) {
            roles[id] = RAFT_FOLLOWER;
            continue;
        }
        enum raft_role role = raft_role(cluster.nodes[id].raft);
        uint64_t term = raft_term(cluster.nodes[id].raft);
        if (role != roles[id] || (role != RAFT_FOLLOWER && term != terms[id])) {
            trace_print("%u is %s, term %" PRIu64 "\n", id, role_names[role], term);
        }
        roles[id] = role;
        terms[id] = term;
    }
}

void commands_check(void)
{
    cluster_check_logs(&cluster);
}

void commands_fini(void)
{
    cluster_fini(&cluster);
}
