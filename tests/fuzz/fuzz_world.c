/* fuzz_world.c: see fuzz_world.h.
 */
#include "tests/fuzz/fuzz_world.h"

#include "engine/base/mem_gaps.h"
#include "engine/raft/raft.h"
#include "storage/disks/disk_memory.h"
#include "storage/layout/format.h"
#include "tests/support/loop_nic.h"
#include "tests/support/settings.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t DISK_BYTES = 3ull << 20;
constexpr uint64_t PEER_DISK_BYTES = 16ull << 20;
constexpr uint32_t FRAME_MAX = 1472;
constexpr uint32_t STEPS_MAX = 20000;
constexpr uint32_t KIND_AT = 6; /* Of `kind` in the frame header: docs/reference/wire.md. */
constexpr uint32_t FROM_AT = 8; /* Of `from` in the frame header. */
constexpr uint32_t TO_AT = 9;   /* Of `to` in the frame header. */
constexpr uint32_t TO_INCARNATION_AT = 48; /* Of `to_incarnation` in the frame header. */
constexpr uint32_t PORT = 7000;
constexpr uint64_t RETENTION_BYTES = 3ull * SEGMENT_BYTES_MIN;
/* Limit of frames to one peer in a poll: one drain, and a reply to each received frame. */
constexpr uint32_t PEER_FRAMES_MAX = STREAM_FRAGMENTS_PER_DRAIN + 16u;
/* A repeated request gets one reply for each run that holds its records. */
constexpr uint32_t ANSWERS_MAX = SESSION_RUNS_MAX + 1u;

/* The cluster that brings node 2 into its state. Port 3 belongs to client 0. */
struct cluster {
    struct loop_net net;
    struct mem disks;
    struct mem mems[FUZZ_NODES + 1];
    struct replica *replicas[FUZZ_NODES + 1];
    struct fuzz_world *world;
    uint64_t now_ns;
    uint64_t peers_ns; /* Time of the peers. Frozen, they do not campaign. */
    bool frozen;
};

static struct checkpoint checkpoints[FUZZ_STAGE_COUNT];

struct nic_address fuzz_node_address(uint8_t node)
{
    return (struct nic_address){.ip = IP_V4(0x0a000000u + node), .port = PORT};
}

struct nic_address fuzz_client_address(uint32_t client)
{
    return fuzz_node_address((uint8_t)(FUZZ_NODES + 1 + client));
}

struct fuzz_entry fuzz_world_entry(const struct fuzz_world *world, uint64_t index)
{
    const struct fuzz_entry *entry = &world->entries[index % FUZZ_ENTRIES_MAX];
    return entry->index == index ? *entry : (struct fuzz_entry){0};
}

void fuzz_world_add_entry(struct fuzz_world *world, const struct fuzz_entry *entry)
{
    world->entries[entry->index % FUZZ_ENTRIES_MAX] = *entry;
}

/* Check that committed entries are applied in order and once. Note the first segment boundary. */
static void on_apply(void *context, uint8_t node, const uint8_t *entry)
{
    struct fuzz_world *world = context;
    const struct entry_header *header = entry_header_of(entry);
    ASSERT(node == FUZZ_SELF);
    ASSERT(header->index == world->applied_index + 1);
    world->applied_index = header->index;
    uint64_t end = header->position + (uint64_t)header->pages * PAGE_BYTES;
    if (world->boundary.position == 0 && end >= SEGMENT_BYTES_MIN) {
        world->boundary = (struct log_start){
            .position = end,
            .last = {.term = header->term, .index = header->index},
            .offset = header->first_offset + header->record_count,
        };
    }
}

/* ---- The network of node 2. ---- */

/* Returns FUZZ_CLIENTS if the address is not a client's. */
static uint32_t client_of(struct nic_address address)
{
    uint32_t client = 0;
    while (client < FUZZ_CLIENTS && !nic_address_equal(address, fuzz_client_address(client))) {
        client++;
    }
    return client;
}

/* Node 2 may send a client only as many frames as its requests allow. */
static void check_client_frame(struct fuzz_world *world, struct nic_address to)
{
    uint32_t client = client_of(to);
    ASSERT(client < FUZZ_CLIENTS);
    ASSERT(world->replies_allowed[client] > 0);
    world->replies_allowed[client]--;
}

/* Note what node 2 promises with a vote or an acknowledgement. */
static void check_promise(struct fuzz_world *world, const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_ACK && frame->ack.durable_index > world->acked_index) {
        world->acked_index = frame->ack.durable_index;
    }
    bool is_vote = frame->header.kind == WIRE_VOTE_REPLY && frame->message.vote_reply.granted;
    if ((is_vote || frame->header.kind == WIRE_ACK) && frame->header.term > world->promised_term) {
        world->promised_term = frame->header.term;
        world->promised_vote = RAFT_NO_NODE;
    }
    if (is_vote && frame->header.term == world->promised_term) {
        ASSERT(world->promised_vote == RAFT_NO_NODE || world->promised_vote == frame->header.to);
        world->promised_vote = frame->header.to;
    }
}

static void check_frame(struct fuzz_world *world, const struct nic_send *send)
{
    uint8_t bytes[FRAME_BYTES_MAX];
    ASSERT(send->head_bytes + send->body_bytes <= world->nic.frame_bytes_max);
    memcpy(bytes, send->head, send->head_bytes);
    if (send->body_bytes > 0) {
        memcpy(bytes + send->head_bytes, send->body, send->body_bytes);
    }
    uint64_t incarnation;
    memcpy(&incarnation, bytes + TO_INCARNATION_AT, sizeof incarnation);
    uint8_t node = 0;
    for (uint8_t id = 1; id <= FUZZ_NODES; id++) {
        node = nic_address_equal(send->to, fuzz_node_address(id)) ? id : node;
    }
    /* A node with an empty log queries the others as a client does, and they reply as to a client.
     */
    bool answers = bytes[KIND_AT] == WIRE_STATUS_REPLY || bytes[KIND_AT] == WIRE_STATS_REPLY;
    /* An unknown sender is asked for the members under the id that it has claimed. */
    uint8_t addressee = bytes[KIND_AT] == WIRE_MEMBERS && bytes[TO_AT] != 0 ? bytes[TO_AT] : node;
    const struct wire_self receiver = {
        .cluster = FUZZ_CLUSTER,
        .incarnation = incarnation,
        .node = answers ? 0 : addressee,
        .peers = 1u << FUZZ_SELF,
    };
    struct wire_counters counters = {0};
    struct wire_frame frame;
    enum wire_reason reason =
        wire_decode(&receiver, bytes, send->head_bytes + send->body_bytes, &frame, &counters);
    ASSERT(reason == WIRE_DROP_ok);
    ASSERT(node != FUZZ_SELF);
    frame.payload = nullptr;
    ASSERT(frame.header.kind < FUZZ_KINDS_MAX);
    world->sent[node][frame.header.kind] = frame;
    if (world->cluster_nic != nullptr) {
        return;
    }
    if (addressee != node) {
        ASSERT(world->queries_allowed[addressee] > 0);
        world->queries_allowed[addressee]--;
    } else if (node == 0) {
        check_client_frame(world, send->to);
    } else {
        world->sent_to_peers++;
        check_promise(world, &frame);
    }
}

static uint32_t tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct fuzz_world *world = (struct fuzz_world *)(void *)nic;
    for (uint32_t i = 0; i < count; i++) {
        check_frame(world, &sends[i]);
    }
    return world->cluster_nic != nullptr ? nic_tx_burst(world->cluster_nic, sends, count) : count;
}

static uint32_t rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct fuzz_world *world = (struct fuzz_world *)(void *)nic;
    if (world->cluster_nic != nullptr) {
        return nic_rx_burst(world->cluster_nic, frames, frames_max);
    }
    uint32_t count = world->frame_count < frames_max ? world->frame_count : frames_max;
    for (uint32_t i = 0; i < count; i++) {
        const struct fuzz_frame *frame = &world->frames[i];
        frames[i] = (struct nic_frame){
            .data = frame->data, .bytes = frame->bytes, .from = frame->from, .owner = frame->data};
    }
    return count;
}

static void rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    struct fuzz_world *world = (struct fuzz_world *)(void *)nic;
    if (world->cluster_nic != nullptr) {
        nic_rx_release(world->cluster_nic, frames, count);
        return;
    }
    ASSERT(count <= world->frame_count);
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(frames[i].owner == world->frames[i].data);
        free(world->frames[i].data);
    }
    world->frame_count -= count;
    memmove(world->frames, world->frames + count, world->frame_count * sizeof world->frames[0]);
}

static int wait_fd(const struct nic *nic)
{
    (void)nic;
    return -1;
}

static void close_nic(struct nic *nic)
{
    (void)nic;
}

static const struct nic_ops ops = {.rx_burst = rx_burst,
                                   .rx_release = rx_release,
                                   .tx_burst = tx_burst,
                                   .wait_fd = wait_fd,
                                   .close = close_nic};

/* ---- The cluster. ---- */

static int64_t wall_offset_ns(void *context)
{
    (void)context;
    return INT64_C(1800000000000000000);
}

static struct replica_config config_of(uint8_t node, uint32_t node_count)
{
    struct replica_config config = {.cluster = FUZZ_CLUSTER,
                                    .self = node,
                                    .node_count = node_count,
                                    .election_min_ns = 150 * FUZZ_MS,
                                    .election_max_ns = 300 * FUZZ_MS,
                                    .heartbeat_ns = 15 * FUZZ_MS,
                                    .catchup_bytes_per_s = CATCHUP_BYTES_PER_S,
                                    .scrub_bytes_per_s = SCRUB_BYTES_PER_S,
                                    .scrub_every_ns = 100000000,
                                    .disk_stall_ns = 1000 * FUZZ_MS,
                                    .log_memory_bytes = LOG_MEMORY_MIN,
                                    .retention_bytes = RETENTION_BYTES,
                                    .wall_clock = {wall_offset_ns},
                                    .seed = 5};
    for (uint32_t i = 0; i < node_count; i++) {
        uint8_t id = node_count == 1 ? node : (uint8_t)(i + 1);
        config.nodes[i] = (struct replica_node){.id = id, .address = fuzz_node_address(id)};
    }
    return config;
}

static struct replica *replica_start(
    struct mem *mem, uint8_t node, uint32_t node_count, struct nic *nic, struct disk *disk)
{
    static alignas(PAGE_BYTES) uint8_t page[PAGE_BYTES];
    const struct replica_config config = config_of(node, node_count);
    const struct format_config format = {.cluster = FUZZ_CLUSTER,
                                         .store = 1000u + node,
                                         .node = node,
                                         .segment_bytes = SEGMENT_BYTES_MIN};
    struct geometry geometry;
    struct fault fault = {0};
    int result = storage_format(disk, &format, page, &geometry, &fault);
    ASSERT(result == 0);
    struct replica *replica = replica_create(mem, &config, nic, disk);
    mem_freeze(mem);
    result = replica_open(replica, 0, &fault);
    ASSERT(result == 0);
    return replica;
}

static void cluster_step(struct cluster *cluster, uint32_t steps)
{
    for (uint32_t i = 0; i < steps; i++) {
        cluster->now_ns += FUZZ_MS;
        cluster->peers_ns = cluster->frozen ? cluster->peers_ns : cluster->now_ns;
        for (uint8_t node = 1; node <= FUZZ_NODES; node++) {
            if (cluster->replicas[node] != nullptr) {
                (void)replica_poll(cluster->replicas[node],
                                   node == FUZZ_SELF ? cluster->now_ns : cluster->peers_ns);
            }
        }
    }
}

static struct replica_status status_of(const struct cluster *cluster, uint8_t node)
{
    struct replica_status status = {0};
    if (cluster->replicas[node] != nullptr) {
        replica_status(cluster->replicas[node], &status);
    }
    return status;
}

void fuzz_transfer_leadership(struct replica *replica, uint8_t to)
{
    enum raft_transfer outcome = replica_transfer(replica, to);
    ASSERT(outcome <= RAFT_TRANSFER_NO_VOTER_HEARD);
}

/* Run until this node leads and accepts appends. */
static void cluster_make_leader(struct cluster *cluster, uint8_t node)
{
    for (uint32_t i = 0; i < STEPS_MAX; i++) {
        cluster_step(cluster, 1);
        for (uint8_t id = 1; id <= FUZZ_NODES; id++) {
            struct replica_status status = status_of(cluster, id);
            if (!status.accepts_proposals || status.commit_index < status.last_index) {
                continue;
            }
            if (id == node) {
                return;
            }
            fuzz_transfer_leadership(cluster->replicas[id], node);
        }
    }
    ASSERT(false);
}

static void client_frame_send(struct cluster *cluster, uint8_t node, struct wire_frame *frame)
{
    frame->header.to = node;
    frame->header.cluster = FUZZ_CLUSTER;
    frame->header.from_store = FUZZ_CLIENT_ID;
    frame->header.from_incarnation = FUZZ_CLIENT_ID;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {.to = fuzz_node_address(node),
                                  .head = head,
                                  .head_bytes = wire_encode(frame, head),
                                  .body = frame->payload,
                                  .body_bytes = frame->payload_bytes};
    (void)nic_tx_burst(&cluster->net.ports[FUZZ_NODES].nic, &send, 1);
}

static void client_request_send(struct cluster *cluster, uint8_t node, struct wire_frame *frame)
{
    frame->header.token = 1000u + cluster->now_ns / FUZZ_MS;
    client_frame_send(cluster, node, frame);
    cluster_step(cluster, 5);
}

/* The newest reply to client 0. */
static struct wire_frame client_reply_receive(struct cluster *cluster)
{
    struct nic *nic = &cluster->net.ports[FUZZ_NODES].nic;
    struct nic_frame frames[RX_BURST_MAX];
    const struct wire_self self = {.cluster = FUZZ_CLUSTER, .incarnation = FUZZ_CLIENT_ID};
    struct wire_counters counters = {0};
    struct wire_frame frame = {0};
    uint32_t count = nic_rx_burst(nic, frames, RX_BURST_MAX);
    ASSERT(count > 0);
    enum wire_reason reason =
        wire_decode(&self, frames[count - 1].data, frames[count - 1].bytes, &frame, &counters);
    ASSERT(reason == WIRE_DROP_ok);
    nic_rx_release(nic, frames, count);
    return frame;
}

/* Open a session and append some records with it and some without. */
static void cluster_add_records(struct cluster *cluster, uint8_t leader)
{
    struct fuzz_world *world = cluster->world;
    struct wire_frame open = {.header = {.kind = WIRE_OPEN},
                              .open = {.name_bytes = 4, .name = "fuzz"}};
    client_request_send(cluster, leader, &open);
    struct wire_frame opened = client_reply_receive(cluster);
    ASSERT(opened.header.kind == WIRE_OPEN_REPLY);
    ASSERT(opened.open_reply.status == WIRE_OK);
    world->session = opened.open_reply.session;
    world->epoch = opened.open_reply.epoch;
    world->next_sequence = opened.open_reply.next_sequence;
    for (uint32_t i = 0; i < 6; i++) {
        bool with_session = i % 2 == 0;
        struct {
            struct record_header header;
            uint8_t bytes[16];
        } record = {.header = {.bytes = 13,
                               .session = with_session ? world->session : 0,
                               .sequence = with_session ? world->next_sequence++ : i}};
        struct wire_frame request = {.header = {.kind = WIRE_REQUEST},
                                     .request = {.session = record.header.session,
                                                 .epoch = with_session ? world->epoch : 0,
                                                 .first_sequence = record.header.sequence,
                                                 .record_count = 1,
                                                 .request_bytes = sizeof record},
                                     .payload = (const uint8_t *)&record,
                                     .payload_bytes = sizeof record};
        client_request_send(cluster, leader, &request);
        ASSERT(client_reply_receive(cluster).reply.status == WIRE_OK);
    }
}

/* Append records of the largest size until one more would exceed the retention. */
static void cluster_fill_log(struct cluster *cluster, uint8_t leader)
{
    static struct {
        struct record_header header;
        uint8_t bytes[RECORD_BYTES_MAX];
    } record = {.header = {.bytes = RECORD_BYTES_MAX}};
    while (status_of(cluster, leader).commit_position + 2 * ENTRY_BYTES_MAX < RETENTION_BYTES) {
        struct wire_frame request = {.header = {.kind = WIRE_REQUEST},
                                     .request = {.first_sequence = ++record.header.sequence,
                                                 .record_count = 1,
                                                 .request_bytes = sizeof record}};
        uint64_t token = 1000000u + record.header.sequence;
        for (uint32_t at = 0; at < sizeof record; at += request.payload_bytes) {
            uint32_t part = wire_request_bytes(FRAME_MAX);
            uint32_t rest = (uint32_t)sizeof record - at;
            request.header.token = token;
            request.request.offset = at;
            request.payload = (const uint8_t *)&record + at;
            request.payload_bytes = rest < part ? rest : part;
            client_frame_send(cluster, leader, &request);
        }
        cluster_step(cluster, 10);
        ASSERT(client_reply_receive(cluster).reply.status == WIRE_OK);
    }
}

/* Run until node 2 has sent this kind of frame to node 1. */
static void cluster_step_until_sent(struct cluster *cluster, enum wire_kind kind)
{
    for (uint32_t i = 0; i < STEPS_MAX && cluster->world->sent[1][kind].header.kind == 0; i++) {
        cluster_step(cluster, 1);
    }
    ASSERT(cluster->world->sent[1][kind].header.kind == kind);
}

static void cluster_run(struct cluster *cluster, enum fuzz_stage number)
{
    switch (number) {
    case FUZZ_FRESH:
        cluster_step(cluster, 1);
        break;
    case FUZZ_FOLLOWER:
        cluster_make_leader(cluster, 1);
        cluster_add_records(cluster, 1);
        cluster_fill_log(cluster, 1);
        cluster_step(cluster, 40);
        break;
    case FUZZ_CANDIDATE:
        cluster_make_leader(cluster, 1);
        cluster_add_records(cluster, 1);
        cluster_step(cluster, 40);
        fuzz_transfer_leadership(cluster->replicas[1], FUZZ_SELF);
        memset(cluster->world->sent, 0, sizeof cluster->world->sent);
        cluster_step_until_sent(cluster, WIRE_VOTE);
        break;
    case FUZZ_LEADER:
        cluster_make_leader(cluster, 2);
        cluster_add_records(cluster, 2);
        cluster_fill_log(cluster, 2);
        cluster_step(cluster, 40);
        break;
    case FUZZ_BOOTSTRAPPER:
        cluster->frozen = true;
        cluster_step_until_sent(cluster, WIRE_APPEND);
        break;
    case FUZZ_ALONE:
        cluster_make_leader(cluster, 2);
        cluster_add_records(cluster, 2);
        break;
    case FUZZ_STAGE_COUNT:
        ASSERT(false);
    }
}

/* Note the identities of all nodes, and the last entry of node 2. */
static void world_note_state(struct cluster *cluster)
{
    struct fuzz_world *world = cluster->world;
    for (uint8_t node = 1; node <= FUZZ_NODES; node++) {
        struct replica_status status = status_of(cluster, node);
        world->incarnations[node] = status.incarnation == 0 ? 2 : status.incarnation;
        world->stores[node] = 1000u + node;
    }
    world->status = status_of(cluster, FUZZ_SELF);
    const struct raft *raft = replica_raft(world->replica);
    const struct fuzz_entry last = {.index = raft_last(raft).index,
                                    .term = raft_last(raft).term,
                                    .end_position = world->status.log_durable_position,
                                    .end_offset = world->status.log_end_offset};
    fuzz_world_add_entry(world, &last);
    world->now_ns = cluster->now_ns;
}

/* Start node 2 in the memory of a checkpoint. */
static struct fuzz_world *world_allocate(struct checkpoint *checkpoint, uint8_t node_count)
{
    const struct replica_config config = config_of(FUZZ_SELF, node_count);
    uint64_t head_bytes = (sizeof(struct fuzz_world) + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    uint64_t disk_bytes = disk_model_memory_bytes(DISK_BYTES);
    uint64_t mem_bytes = replica_memory_bytes(&config) + MEM_GAPS_BYTES;
    checkpoint_allocate(checkpoint, head_bytes + disk_bytes + mem_bytes);
    struct fuzz_world *world = (struct fuzz_world *)(void *)checkpoint->base;
    disk_model_init(&world->disk, DISK_BYTES, checkpoint->base + head_bytes);
    mem_init(&world->mem, checkpoint->base + head_bytes + disk_bytes, mem_bytes);
    world->nic = (struct nic){
        .ops = &ops, .self = fuzz_node_address(FUZZ_SELF), .frame_bytes_max = FRAME_MAX};
    world->replica =
        replica_start(&world->mem, FUZZ_SELF, node_count, &world->nic, &world->disk.disk);
    replica_on_apply(world->replica, on_apply, world);
    return world;
}

static void peer_start(struct cluster *cluster, uint8_t node)
{
    const struct replica_config config = config_of(node, FUZZ_NODES);
    int result = mem_open_huge(&cluster->mems[node], replica_memory_bytes(&config));
    ASSERT(result == 0);
    cluster->replicas[node] =
        replica_start(&cluster->mems[node], node, FUZZ_NODES, &cluster->net.ports[node - 1].nic,
                      disk_memory_open(&cluster->disks, PEER_DISK_BYTES));
}

static void world_create(enum fuzz_stage number)
{
    bool alone = number == FUZZ_ALONE;
    struct cluster cluster = {.world =
                                  world_allocate(&checkpoints[number], alone ? 1 : FUZZ_NODES)};
    loop_net_open(&cluster.net, FUZZ_NODES + 1, FRAME_MAX);
    cluster.world->cluster_nic = &cluster.net.ports[FUZZ_SELF - 1].nic;
    cluster.replicas[FUZZ_SELF] = cluster.world->replica;
    int result =
        mem_open_huge(&cluster.disks, 2 * (disk_memory_memory_bytes(PEER_DISK_BYTES) + PAGE_BYTES));
    ASSERT(result == 0);
    if (!alone) {
        peer_start(&cluster, 1);
        peer_start(&cluster, 3);
    }
    cluster_run(&cluster, number);
    world_note_state(&cluster);
    cluster.world->cluster_nic = nullptr;
    checkpoint_save(&checkpoints[number]);
    mem_close(&cluster.disks);
    mem_close(&cluster.mems[1]);
    mem_close(&cluster.mems[3]);
    loop_net_close(&cluster.net);
}

void fuzz_worlds_open(void)
{
    for (int stage = 0; stage < FUZZ_STAGE_COUNT; stage++) {
        world_create((enum fuzz_stage)stage);
    }
}

struct fuzz_world *fuzz_world_restore(enum fuzz_stage stage)
{
    ASSERT(stage < FUZZ_STAGE_COUNT);
    checkpoint_restore(&checkpoints[stage]);
    return (struct fuzz_world *)(void *)checkpoints[stage].base;
}

/* ---- Under the fuzzer. ---- */

/* A valid request allows replies to its client. */
static void replies_allow(struct fuzz_world *world,
                          struct nic_address from,
                          const uint8_t *data,
                          uint32_t bytes)
{
    const struct wire_self self = {.cluster = FUZZ_CLUSTER,
                                   .incarnation = world->status.incarnation,
                                   .node = FUZZ_SELF,
                                   .peers = 1u << 1 | 1u << 3};
    struct wire_counters counters = {0};
    struct wire_frame frame;
    if (wire_decode(&self, data, bytes, &frame, &counters) != WIRE_DROP_ok ||
        frame.header.from != 0) {
        return;
    }
    uint32_t client = client_of(from);
    if (client < FUZZ_CLIENTS) {
        world->replies_allowed[client] += frame.header.kind == WIRE_REQUEST ? ANSWERS_MAX : 1;
        /* A new leader answers these again. */
        world->replies_allowed[client] +=
            frame.header.kind == WIRE_STATUS || frame.header.kind == WIRE_MEMBERS;
        if (frame.header.kind == WIRE_READ_RANGE && frame.read_range.proof != 0) {
            /* With a proof a client decides itself how many frames it gets. */
            world->replies_allowed[client] = INT32_MAX;
        }
    }
}

bool fuzz_world_deliver(struct fuzz_world *world,
                        struct nic_address from,
                        const uint8_t *data,
                        uint32_t bytes)
{
    if (world->frame_count == RX_BURST_MAX) {
        return false;
    }
    uint8_t *copy = malloc(bytes == 0 ? 1 : bytes);
    ASSERT(copy != nullptr);
    memcpy(copy, data, bytes);
    replies_allow(world, from, data, bytes);
    world->queries_allowed[bytes > FROM_AT ? data[FROM_AT] : 0]++;
    world->frames[world->frame_count++] =
        (struct fuzz_frame){.data = copy, .bytes = bytes, .from = from};
    return true;
}

void fuzz_world_poll(struct fuzz_world *world)
{
    uint32_t received = world->frame_count;
    world->sent_to_peers = 0;
    (void)replica_poll(world->replica, world->now_ns);
    struct replica_status now;
    replica_status(world->replica, &now);
    ASSERT(now.failed != 0 || world->frame_count == 0);
    ASSERT(now.term >= world->status.term);
    ASSERT(now.term - world->status.term <= received * TERM_JUMP_MAX + 2);
    ASSERT(now.commit_index >= world->status.commit_index);
    ASSERT(now.commit_index <= now.last_index);
    ASSERT(now.log_end_offset >= world->status.log_end_offset);
    ASSERT(now.log_start_offset >= world->status.log_start_offset);
    ASSERT(now.log_start_offset <= now.log_end_offset);
    ASSERT(now.incarnation == world->status.incarnation);
    ASSERT(world->sent_to_peers <= 2 * PEER_FRAMES_MAX + received);
    if (now.epoch != world->status.epoch && world->acked_index > world->status.commit_index) {
        world->acked_index = world->status.commit_index; /* The log was truncated: entries above the
                                                            commit index may be gone. */
    }
    world->status = now;
}

static void check_promises(struct fuzz_world *world)
{
    static alignas(PAGE_BYTES) uint8_t buffer[RECOVER_BUFFER_BYTES];
    struct prng prng;
    prng_init(&prng, world->now_ns);
    disk_model_crash(&world->disk, &prng, 0);
    const struct recover_config config = {
        .cluster = FUZZ_CLUSTER, .node = FUZZ_SELF, .buffer = buffer};
    struct recovery found;
    struct fault fault = {0};
    int result = recover(&world->disk.disk, &config, &found, &fault);
    ASSERT(result == 0);
    ASSERT(found.kind == RECOVER_CLEAN || found.kind == RECOVER_TORN);
    ASSERT(found.last.index >= world->acked_index);
    ASSERT(found.hard.term >= world->promised_term);
    ASSERT(found.hard.term > world->promised_term || world->promised_vote == RAFT_NO_NODE ||
           found.hard.vote == world->promised_vote);
}

void fuzz_world_end(struct fuzz_world *world, bool crash)
{
    for (uint32_t i = 0; i < world->frame_count; i++) {
        free(world->frames[i].data);
    }
    world->frame_count = 0;
    if (crash && (world->acked_index > 0 || world->promised_term > 0)) {
        check_promises(world);
    }
}
