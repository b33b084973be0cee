/* query.c: see query.h. */
#include "engine/tools/cluster/query.h"

#include "engine/base/clock.h"
#include "engine/base/level.h"
#include "engine/config/host_watch.h"
#include "engine/keys/port_keys.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/create_log.h"
#include "net/udp/nic_socket.h"

#include <errno.h>
#include <poll.h>
#include <string.h>

#define QUERY_NS_PER_MS 1000000u
#define DENIED_STEP_NS  (86400ull * CLOCK_NS_PER_S) /* How fast time passes after a denial. */

/* reply_kind() relies on this. */
_Static_assert(WIRE_STATUS_REPLY == WIRE_STATUS + 1, "a reply is the kind after its request");
_Static_assert(WIRE_TRANSFER_REPLY == WIRE_TRANSFER + 1, "the same");
_Static_assert(WIRE_STATS_REPLY == WIRE_STATS + 1, "the same");
_Static_assert(WIRE_UPGRADE_REPLY == WIRE_UPGRADE + 1, "the same");
_Static_assert(WIRE_SESSIONS_REPLY == WIRE_SESSIONS + 1, "the same");
_Static_assert(WIRE_TRIM_REPLY == WIRE_TRIM + 1, "the same");
_Static_assert(WIRE_MEMBERS_REPLY == WIRE_MEMBERS + 1, "the same");
_Static_assert(WIRE_CHANGE_REPLY == WIRE_CHANGE + 1, "the same");
_Static_assert(WIRE_POSITION_REPLY == WIRE_POSITION + 1, "the same");
_Static_assert(WIRE_PATH_REPLY == WIRE_PATH + 1, "the same");

int query_open(struct query *query, const struct config *config, struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= NODES_MAX);
    *query = (struct query){.config = config, .id = random_id(), .clock_ns = clock_now_ns()};
    log_identity_init(&query->log, query_all_nodes(config));
    struct nic_address peers[NODES_MAX];
    for (uint32_t i = 0; i < config->node_count; i++) {
        peers[i] = config->nodes[i].address;
    }
    if (mem_open(&query->mem, nic_socket_memory_bytes(0) + PAGE_BYTES) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to ask the nodes");
        return -ENOMEM;
    }
    struct nic_socket_config socket = {
        .peers = peers,
        .peer_count = config->node_count,
        .frame_bytes_min = WIRE_HEAD_BYTES_MAX,
    };
    int result = command_net_is_socket() ? nic_socket_open(&query->nic, &query->mem, &socket, fault)
                                         : command_net_open(&query->nic, config, fault);
    if (result != 0) {
        mem_close(&query->mem);
        return result;
    }
    const struct port_owner owner = {.cluster = config->cluster};
    query->key_stamp = key_file_stamp(key_file_path(config));
    result = port_keys_load(&query->nic, key_file_path(config), owner, fault);
    if (result != 0) {
        query_close(query);
    }
    return result;
}

void query_close(struct query *query)
{
    ASSERT(query->nic != NULL);
    nic_close(query->nic);
    mem_close(&query->mem);
    query->nic = NULL;
}

int query_follow(struct query *query, struct config *config, struct fault *fault)
{
    ASSERT(config == query->config);
    query->followed = config;
    return host_watch_follow(config, fault);
}

/* Use the addresses that the host watch has found since the last round. */
static void update_addresses(const struct query *query)
{
    for (uint32_t i = 0; query->followed != NULL && i < query->followed->node_count; i++) {
        struct nic_address address;
        struct config_node *node = &query->followed->nodes[i];
        /* A member that the file lacks may have replaced a node with a host name. */
        if (host_watch_collect(host_watch_of_client(), i, &address) && node->given != 0) {
            node->address = address;
            node->is_learned = false;
            node->spare = (struct nic_address){0};
        }
    }
}

/* One request to some nodes, and where its replies go. */
struct query_round {
    struct wire_frame request; /* Its kind and fixed part; send_requests() adds the rest. */
    raft_set pending;          /* Nodes that have not replied yet. */
    void (*store)(const struct wire_frame *reply, void *answer);
    void *answers;       /* In the order of the configuration's nodes, ... */
    size_t answer_bytes; /* ... or with 0 a single one. */
};

static void *answer_at(const struct query_round *round, uint32_t i)
{
    return (char *)round->answers + i * round->answer_bytes;
}

static uint8_t reply_kind(const struct query_round *round)
{
    uint8_t kind = round->request.header.kind;
    return kind == WIRE_END ? WIRE_OPEN_REPLY : (uint8_t)(kind + 1);
}

static void copy_frame(const struct wire_frame *frame, void *answer)
{
    *(struct wire_frame *)answer = *frame;
}

static void copy_status(const struct wire_frame *frame, void *answer)
{
    struct query_answer *node = answer;
    node->reachable = true;
    node->status = frame->status_reply;
    node->store = frame->header.from_store;
    node->incarnation = frame->header.from_incarnation;
}

static void copy_sessions(const struct wire_frame *frame, void *answer)
{
    struct query_sessions *sessions = answer;
    sessions->reply = frame->sessions_reply;
    for (uint32_t i = 0; i < frame->sessions_reply.count; i++) {
        sessions->list[i] = wire_session_at(frame, i);
    }
}

static void copy_members(const struct wire_frame *frame, void *answer)
{
    struct query_members *members = answer;
    members->from = frame->header.from;
    members->sender = log_sender_of(&frame->header);
    members->reply = frame->members_reply;
    for (uint32_t i = 0; i < frame->members_reply.count; i++) {
        members->list[i] = wire_member_at(frame, i);
    }
    wire_address_text(frame, members->address);
}

/* A further page begins with the last reader of the one before. */
static void append_positions(const struct wire_frame *frame, void *answer)
{
    struct query_positions *positions = answer;
    positions->reply = frame->position_reply;
    for (uint32_t i = 0; i < frame->position_reply.count && positions->count < READERS_MAX; i++) {
        const struct reader_position reader = wire_reader_at(frame, i);
        if (positions->count == 0 ||
            reader_compare(&positions->readers[positions->count - 1], &reader) < 0) {
            positions->readers[positions->count++] = reader;
        }
    }
}

/* Append the items of a reply, unless they do not continue those that have arrived. */
static void append_items(const struct wire_frame *frame, void *answer)
{
    struct query_stats *stats = answer;
    bool continues = frame->stats_reply.first == stats->count && frame->stats_reply.count > 0;
    bool is_first = stats->count == 0;
    if (!continues || (!is_first && (frame->header.from_incarnation != stats->incarnation ||
                                     frame->stats_reply.total != stats->total))) {
        return;
    }
    stats->incarnation = frame->header.from_incarnation;
    stats->total = frame->stats_reply.total;
    uint32_t at = 0;
    for (uint32_t i = 0; i < frame->stats_reply.count; i++) {
        struct wire_item item;
        bool sound = wire_item_next(frame->payload, frame->payload_bytes, &at, &item);
        ASSERT(sound);
        ASSERT(stats->count < STATS_ITEMS_MAX);
        struct query_item *out = &stats->items[stats->count++];
        *out = (struct query_item){.value = item.value, .kind = item.kind};
        memcpy(out->name, item.name, item.name_bytes);
        memcpy(out->text, item.text, item.text_bytes);
    }
}

/* Send the request to all nodes that have not replied yet. */
static void send_requests(struct query *query, const struct query_round *round)
{
    struct nic_send sends[NODES_MAX];
    uint8_t heads[NODES_MAX][WIRE_HEAD_BYTES_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < query->config->node_count; i++) {
        uint8_t id = query->config->nodes[i].id;
        if (!set_has(round->pending, id)) {
            continue;
        }
        struct wire_frame frame = round->request;
        frame.header.to = id;
        frame.header.cluster = query->config->cluster;
        frame.header.from_store = query->id;
        frame.header.from_incarnation = query->id;
        frame.header.token = query->token;
        if (frame.header.kind == WIRE_STATS) { /* Each node goes on after its last page. */
            frame.stats.first = (uint16_t)((struct query_stats *)answer_at(round, i))->count;
        } else if (frame.header.kind == WIRE_MEMBERS && round->answer_bytes != 0) {
            frame.members.address_of = id;
        }
        sends[count] = (struct nic_send){
            .to = query->config->nodes[i].address,
            .head = heads[count],
            .body = frame.payload_bytes == 0 ? NULL : frame.payload,
            .head_bytes = wire_encode(&frame, heads[count]),
            .body_bytes = frame.payload_bytes,
            .goes_alone = true,
        };
        count++;
    }
    (void)nic_tx_burst(query->nic, sends, count);
}

static void note_refusing(struct query *query, struct nic_address address)
{
    for (uint32_t i = 0; i < query->config->node_count; i++) {
        const struct config_node *node = &query->config->nodes[i];
        query->refusing |= nic_address_equal(node->address, address) ? set_of(node->id) : 0;
    }
}

/* Receive one burst. Accept one reply of this round from each node, and drop all other frames. */
static void receive_replies(struct query *query, struct query_round *round)
{
    struct wire_self self = {.cluster = query->config->cluster, .incarnation = query->id};
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(query->nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct wire_frame frame;
        enum wire_reason reason = wire_receive(&self, &frames[i], &frame, &query->counters);
        if (reason == WIRE_DROP_key_required) {
            note_refusing(query, frames[i].from);
        }
        if (reason != WIRE_DROP_ok || frame.header.kind != reply_kind(round) ||
            frame.header.token != query->token) {
            continue;
        }
        uint32_t sender = query_index_of(query->config, frame.header.from);
        if (sender < query->config->node_count && set_has(round->pending, frame.header.from)) {
            round->pending &= ~set_of(frame.header.from);
            round->store(&frame, answer_at(round, sender));
        }
    }
    nic_rx_release(query->nic, frames, count);
}

uint64_t query_waited_ns(struct query *query)
{
    uint64_t now_ns = clock_now_ns();
    uint64_t gap_ns = now_ns - query->clock_ns;
    query->clock_ns = now_ns;
    query->waited_ns += gap_ns > QUERY_ABSENCE_NS ? QUERY_RESEND_NS : gap_ns;
    query->waited_ns += query->denied.code != 0 ? DENIED_STEP_NS : 0;
    return query->waited_ns;
}

/* Whether the cluster as a whole refuses the round, if its nodes do. A single node may only be late
 * in reading its key file, but a request that changes something goes to the leader alone. */
static bool may_be_denied(const struct query *query, const struct query_round *round)
{
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct wire_frame request = round->request;
    return round->pending == query_all_nodes(query->config) ||
           wire_role_of(head, wire_encode(&request, head)) > NIC_ROLE_READER;
}

/* Returns whether a node has refused a frame since the last call. */
static bool receive_refusal(struct query *query, uint64_t now_ns)
{
    if (!denial_poll(&query->denial, query->nic, &query->counters, now_ns)) {
        return false;
    }
    if (query->denial.refusal.cause == SEAL_UNKNOWN_KEY) {
        note_refusing(query, query->denial.refusal.node);
    }
    const struct port_owner owner = {.cluster = query->config->cluster};
    if (port_keys_reload(&query->nic, key_file_path(query->config), owner, &query->key_stamp)) {
        denial_clear(&query->denial);
    }
    return true;
}

/* After a refusal of a round without any reply. Returns until when the round goes on, so that the
 * refusals can last for a second; 0 if they have. */
static uint64_t follow_refusal(struct query *query, uint64_t now_ns, uint64_t end_ns)
{
    if (denial_is_final(&query->denial)) {
        denial_explain(&query->denial, key_file_path(query->config), &query->denied);
        return 0;
    }
    return end_ns > now_ns + QUERY_TIMEOUT_NS ? end_ns : now_ns + QUERY_TIMEOUT_NS;
}

/* Run until all nodes have replied or `timeout_ns` has passed. Returns whether all have replied. */
static bool query_round(struct query *query, uint64_t timeout_ns, struct query_round *round)
{
    if (query->denied.code != 0) {
        return false;
    }
    query->token++;
    update_addresses(query);
    denial_clear(&query->denial);
    query->refusing = 0;
    raft_set deniable = may_be_denied(query, round) ? round->pending : 0;
    uint64_t begin_ns = query_waited_ns(query);
    uint64_t end_ns = begin_ns + timeout_ns;
    uint64_t resend_ns = begin_ns;
    uint64_t now_ns = begin_ns;
    while (round->pending != 0 && now_ns < end_ns) {
        if (now_ns >= resend_ns) {
            send_requests(query, round);
            resend_ns = now_ns + QUERY_RESEND_NS;
        }
        uint64_t until_ns = resend_ns < end_ns ? resend_ns : end_ns;
        until_ns = port_keys_deadline_ns(query->nic, now_ns, until_ns);
        struct pollfd readable = {.fd = nic_wait_fd(query->nic), .events = POLLIN};
        (void)poll(&readable, 1, (int)((until_ns - now_ns) / QUERY_NS_PER_MS) + 1);
        receive_replies(query, round);
        now_ns = query_waited_ns(query);
        if (receive_refusal(query, now_ns) && deniable != 0 && round->pending == deniable) {
            end_ns = follow_refusal(query, now_ns, end_ns);
        }
    }
    return round->pending == 0;
}

raft_set query_status_again(struct query *query,
                            raft_set nodes,
                            uint64_t timeout_ns,
                            struct query_answer answers[NODES_MAX])
{
    struct query_round round = {
        {.header.kind = WIRE_STATUS}, nodes, copy_status, answers, sizeof *answers};
    (void)query_round(query, timeout_ns, &round);
    for (uint32_t i = 0; i < query->config->node_count; i++) {
        uint8_t id = query->config->nodes[i].id;
        if (set_has(nodes, id)) {
            answers[i].was_asked_with_key = seal_is_layer(query->nic);
            answers[i].refuses_key = set_has(round.pending & query->refusing, id);
        }
    }
    return nodes & ~round.pending;
}

void query_status(struct query *query, uint64_t timeout_ns, struct query_answer answers[NODES_MAX])
{
    memset(answers, 0, NODES_MAX * sizeof answers[0]);
    (void)query_status_again(query, query_all_nodes(query->config), timeout_ns, answers);
}

bool query_exchange(struct query *query,
                    uint8_t node,
                    uint64_t timeout_ns,
                    struct wire_frame *frame)
{
    struct query_round round = {*frame, set_of(node), copy_frame, frame};
    return query_round(query, timeout_ns, &round);
}

bool query_members(struct query *query,
                   uint8_t node,
                   uint8_t address_of,
                   uint64_t timeout_ns,
                   struct query_members *answer)
{
    const struct wire_frame request = {.header.kind = WIRE_MEMBERS,
                                       .members.address_of = address_of};
    struct query_round round = {request, set_of(node), copy_members, answer};
    return query_round(query, timeout_ns, &round);
}

void query_members_of(struct query *query,
                      raft_set nodes,
                      uint64_t timeout_ns,
                      struct query_members answers[NODES_MAX])
{
    memset(answers, 0, NODES_MAX * sizeof answers[0]);
    struct query_round round = {
        {.header.kind = WIRE_MEMBERS}, nodes, copy_members, answers, sizeof *answers};
    (void)query_round(query, timeout_ns, &round);
}

bool query_positions(struct query *query,
                     uint8_t node,
                     struct wire_position request,
                     uint64_t timeout_ns,
                     struct query_positions *answer)
{
    answer->count = 0;
    for (;;) {
        uint32_t count = answer->count;
        const struct wire_frame frame = {.header.kind = WIRE_POSITION, .position = request};
        struct query_round round = {frame, set_of(node), append_positions, answer};
        if (!query_round(query, timeout_ns, &round)) {
            return false;
        }
        if (!answer->reply.has_more || answer->count == count) {
            return true;
        }
        request = (struct wire_position){.action = WIRE_POSITION_LIST,
                                         .reader = answer->readers[answer->count - 1]};
        request.reader.offset = 0;
    }
}

struct query_late_readers
query_find_late(const struct query_positions *positions, uint64_t from, uint64_t end)
{
    struct query_late_readers late = {0};
    for (uint32_t i = 0; i < positions->count; i++) {
        const struct reader_position *reader = &positions->readers[i];
        if (reader->offset >= from && reader->offset < end &&
            (late.count++ == 0 || reader->offset < late.lowest.offset)) {
            late.lowest = *reader;
        }
    }
    return late;
}

bool query_sessions(struct query *query,
                    uint8_t node,
                    uint64_t after,
                    uint64_t timeout_ns,
                    struct query_sessions *answer)
{
    const struct wire_frame request = {.header.kind = WIRE_SESSIONS, .sessions.after = after};
    struct query_round round = {request, set_of(node), copy_sessions, answer};
    return query_round(query, timeout_ns, &round);
}

const struct query_item *query_find_item(const struct query_stats *stats, const char *name)
{
    for (uint32_t i = 0; i < stats->count; i++) {
        if (strcmp(stats->items[i].name, name) == 0) {
            return &stats->items[i];
        }
    }
    return NULL;
}

uint64_t query_item_value(const struct query_stats *stats, const char *name, uint64_t otherwise)
{
    const struct query_item *item = query_find_item(stats, name);
    return item != NULL ? item->value : otherwise;
}

static void query_stats_page(struct query *query,
                             uint8_t histogram,
                             raft_set nodes,
                             uint64_t timeout_ns,
                             struct query_stats *answers)
{
    struct query_round round = {{.header.kind = WIRE_STATS, .stats.histogram = histogram},
                                nodes,
                                append_items,
                                answers,
                                sizeof *answers};
    (void)query_round(query, timeout_ns, &round);
}

static bool has_all_items(const struct query_stats *stats)
{
    return stats->count == stats->total;
}

/* Every version reports the facts of its replica and its port before the first counter. */
static bool has_all_facts(const struct query_stats *stats)
{
    return has_all_items(stats) || stats->items[stats->count - 1].kind != WIRE_ITEM_FACT;
}

static bool has_any_item(const struct query_stats *stats)
{
    return stats->count > 0;
}

struct wanted_items {
    uint8_t histogram; /* 0: the facts and counters. */
    bool (*is_complete)(const struct query_stats *stats);
};

/* Ask each node for further pages until its answer is complete. An incomplete one is discarded. */
static void query_stats_pages(struct query *query,
                              struct wanted_items wanted,
                              raft_set nodes,
                              uint64_t timeout_ns,
                              struct query_stats answers[NODES_MAX])
{
    memset(answers, 0, NODES_MAX * sizeof answers[0]);
    /* Every page brings at least one item. */
    for (uint32_t i = 0; i < STATS_ITEMS_MAX && nodes != 0; i++) {
        uint32_t before[NODES_MAX] = {0};
        for (uint32_t k = 0; k < query->config->node_count; k++) {
            before[k] = answers[k].count;
        }
        query_stats_page(query, wanted.histogram, nodes, timeout_ns, answers);
        for (uint32_t k = 0; k < query->config->node_count; k++) {
            answers[k].reachable = has_any_item(&answers[k]) && wanted.is_complete(&answers[k]);
            bool continues = answers[k].count > before[k] && !answers[k].reachable;
            nodes &= continues ? ~0ull : ~(set_of(query->config->nodes[k].id));
        }
    }
    for (uint32_t k = 0; k < query->config->node_count; k++) {
        answers[k].count = answers[k].reachable ? answers[k].count : 0;
    }
}

void query_stats_facts(struct query *query, raft_set nodes, struct query_stats answers[NODES_MAX])
{
    const struct wanted_items wanted = {0, has_all_facts};
    query_stats_pages(query, wanted, nodes, QUERY_TIMEOUT_NS, answers);
}

void query_levels_known(struct query *query, raft_set nodes, uint64_t levels[NODES_MAX])
{
    static struct query_stats stats[NODES_MAX]; /* Large. */
    const struct wanted_items wanted = {0, has_any_item};
    query_stats_pages(query, wanted, nodes, QUERY_TIMEOUT_NS, stats);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        levels[i] =
            stats[i].reachable ? query_item_value(&stats[i], LEVEL_KNOWN_FACT, LEVEL_FIRST) : 0;
    }
}

void query_stats(struct query *query,
                 raft_set nodes,
                 uint64_t timeout_ns,
                 struct query_stats answers[NODES_MAX])
{
    const struct wanted_items wanted = {0, has_all_items};
    query_stats_pages(query, wanted, nodes, timeout_ns, answers);
}

void query_histogram(struct query *query,
                     raft_set nodes,
                     uint8_t histogram,
                     struct query_stats answers[NODES_MAX])
{
    const struct wanted_items wanted = {histogram, has_all_items};
    query_stats_pages(query, wanted, nodes, QUERY_TIMEOUT_NS, answers);
}
