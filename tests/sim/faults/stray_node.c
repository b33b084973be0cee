/* stray_node.c: runs the stray node (stray_node.h), and checks what it and the members may do to
 * each other.
 *
 * Its log is no part of the ledger. If it leads, it gets records that no client of the cluster has
 * sent, so that any use of its log shows.
 */
#include "tests/sim/sim.h"

#include "engine/raft/quorum.h"

#include <string.h>

/* A node drops the reply to a question that was long on its way. */
constexpr uint32_t SIGNS_MAX = 3;
constexpr uint32_t AGAIN_NS = 5000;
constexpr uint32_t RECORD_POLLS = 8;  /* A leader gets a record in one of this many polls ... */
constexpr uint32_t RECORDS_MAX = 200; /* ... until it has this many. */

alignas(PAGE_BYTES) static uint8_t page_buffer[PAGE_BYTES];

/* ---- Its disk. ---- */

static uint32_t plain_submit(struct disk *base, const struct disk_io *ios, uint32_t count)
{
    struct sim_plain_disk *disk = (struct sim_plain_disk *)(void *)base;
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *stored = disk->image + ios[i].offset;
        bool reads = ios[i].op == DISK_READ;
        memcpy(reads ? ios[i].buffer : stored, reads ? stored : ios[i].buffer, ios[i].bytes);
        disk->done[disk->done_count++] = (struct disk_done){.cookie = ios[i].cookie};
    }
    return count;
}

static uint32_t plain_poll(struct disk *base, struct disk_done *done, uint32_t done_max)
{
    struct sim_plain_disk *disk = (struct sim_plain_disk *)(void *)base;
    uint32_t count = disk->done_count < done_max ? disk->done_count : done_max;
    memcpy(done, disk->done, count * sizeof done[0]);
    disk->done_count -= count;
    memmove(disk->done, disk->done + count, disk->done_count * sizeof done[0]);
    return count;
}

static int plain_no_fd(const struct disk *disk)
{
    (void)disk;
    return -1;
}

static const struct disk_ops plain_ops = {
    .submit = plain_submit, .poll = plain_poll, .wait_fd = plain_no_fd};

void stray_node_copy(struct sim *sim, uint32_t number, enum sim_stray_kind kind)
{
    struct sim_stray_node *stray = &sim->stray;
    const struct sim_node *node = &sim->nodes[number];
    ASSERT(stray->state != SIM_STRAY_RUNS);
    SIM_TRACE(sim, "stray node: the disk of node %u is copied, kind %d", number + 1, (int)kind);
    stray->state = SIM_STRAY_OFF;
    stray->kind = kind;
    stray->number = number;
    stray->configuration = node->configuration;
    stray->store = node->store;
    stray->highest_index = 0;
    for (uint32_t i = 0; i < sim->members.count; i++) {
        uint64_t index = sim->members.created[i].core.index;
        stray->highest_index = index > stray->highest_index ? index : stray->highest_index;
    }
    stray->disk.disk =
        (struct disk){.ops = &plain_ops, .bytes = node->disk.disk.bytes, .durable = true};
    stray->disk.done_count = 0;
    memcpy(stray->listed_ports, node->listed_ports, sizeof stray->listed_ports);
    memcpy(stray->disk.image, node->disk.image, node->disk.disk.bytes);
}

void stray_node_format(struct sim *sim)
{
    struct sim_stray_node *stray = &sim->stray;
    stray->store = prng_next(&sim->random_mode) | 1;
    const struct format_config config = node_format_config(sim, stray->number, stray->store);
    struct geometry geometry;
    struct fault fault = {0};
    memset(stray->disk.image, 0, stray->disk.disk.bytes);
    int result = storage_format(&stray->disk.disk, &config, page_buffer, &geometry, &fault);
    ASSERT(result == 0);
}

/* ---- Its life. ---- */

struct nic_address stray_node_address(const struct sim *sim)
{
    const struct sim_stray_node *stray = &sim->stray;
    return (struct nic_address){link_address(stray->number).ip, stray->listed_ports[stray->number]};
}

bool stray_node_is_at(const struct sim *sim, struct nic_address address)
{
    return sim->stray.state == SIM_STRAY_RUNS &&
           nic_address_equal(stray_node_address(sim), address);
}

/* A learner that did not run when it was added has no store id until its promotion. */
bool stray_node_passes_for(const struct sim *sim, uint32_t number)
{
    const struct raft_configuration *applied = &sim->members.applied.core;
    const uint32_t slot = configuration_slot(applied, (uint8_t)(number + 1));
    return sim->stray.state == SIM_STRAY_RUNS && sim->stray.number == number &&
           slot < applied->member_count && applied->members[slot].store == 0;
}

void stray_node_start(struct sim *sim, uint64_t isolated_ns)
{
    struct sim_stray_node *stray = &sim->stray;
    struct replica_config config;
    struct fault fault = {0};
    ASSERT(stray->state == SIM_STRAY_OFF);
    SIM_TRACE(sim, "stray node: starts as node %u, kind %d", stray->number + 1, (int)stray->kind);
    stray->state = SIM_STRAY_RUNS;
    stray->wake_ns = sim->now_ns;
    stray->isolated_until_ns = sim->now_ns + isolated_ns;
    stray->next_sequence = 0;
    stray->has_led = false;
    stray->signs = 0;
    sim_memory_clear(stray->memory, stray->mem.used_bytes);
    mem_init(&stray->mem, stray->memory, SIM_MEMORY_BYTES);
    link_open(sim, &stray->nic, stray->number, sim->swarm.frame_bytes[stray->number]);
    stray->nic.nic.self = stray_node_address(sim);
    node_configure(sim, stray->number, stray->listed_ports, &config);
    config.wall_clock = clocks_of_stray();
    stray->replica = replica_create(&stray->mem, &config, &stray->nic.nic, &stray->disk.disk);
    if (replica_open(stray->replica, sim->now_ns, &fault) != 0) {
        sim_violation(sim, "the stray node refuses to start: %s", fault.text);
    }
    for (uint32_t i = 0; i < SIM_PROGRAMS_MAX; i++) {
        sim->programs[i].knowledge.has_stray_claim = false;
        sim->programs[i].knowledge.knows_later_voters = 0;
    }
}

void stray_node_correct_file(struct sim *sim)
{
    struct sim_stray_node *stray = &sim->stray;
    link_drop(sim, &stray->nic);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        stray->listed_ports[i] = i == stray->number ? stray->listed_ports[i] : sim->nodes[i].port;
    }
    stray->state = SIM_STRAY_OFF;
    stray->disk.disk.in_flight = 0;
    stray->disk.done_count = 0;
    stray_node_start(sim, 0);
}

void stray_node_stop(struct sim *sim)
{
    struct sim_stray_node *stray = &sim->stray;
    if (stray->state == SIM_STRAY_RUNS) {
        SIM_TRACE(sim, "stray node: stops");
        link_drop(sim, &stray->nic);
    }
    stray->state = SIM_NO_STRAY;
    stray->wake_ns = SIM_NEVER;
}

bool stray_node_could_found(const struct sim *sim)
{
    const struct sim_stray_node *stray = &sim->stray;
    for (uint32_t i = 0; i < sim->swarm.founder_count; i++) {
        if (i != stray->number && sim->nodes[i].disk.superblock.bootstrapped) {
            return false;
        }
    }
    return stray->kind == SIM_NEW_LOG && sim->swarm.founder_count > 1;
}

/* An empty record without a session, from a client outside of the simulation. */
static void append_record(struct sim *sim)
{
    struct sim_stray_node *stray = &sim->stray;
    const struct record_header record = {.sequence = ++stray->next_sequence};
    struct wire_frame frame = {
        .header = {.kind = WIRE_REQUEST,
                   .group = SIM_GROUP,
                   .cluster = SIM_CLUSTER,
                   .from_store = 1,
                   .from_incarnation = 1},
        .request = {.first_sequence = record.sequence,
                    .record_count = 1,
                    .request_bytes = sizeof record},
        .payload = (const uint8_t *)&record,
        .payload_bytes = sizeof record,
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {.to = stray_node_address(sim),
                                  .head = head,
                                  .body = frame.payload,
                                  .head_bytes = wire_encode(&frame, head),
                                  .body_bytes = frame.payload_bytes};
    link_send(sim, SIM_UNKNOWN_SENDER, stray->number, &send, true);
}

void stray_node_poll(struct sim *sim)
{
    struct sim_stray_node *stray = &sim->stray;
    struct replica_status status;
    uint32_t signs = stray->signs;
    uint32_t work = replica_poll(stray->replica, sim->now_ns);
    replica_check_invariants(stray->replica);
    replica_status(stray->replica, &status);
    if (signs >= SIGNS_MAX && status.role == RAFT_LEADER) {
        sim_violation(sim, "the old disk of node %u leads although it knows of later voters",
                      stray->number + 1);
    }
    sim->totals->covers.strays_led += status.role == RAFT_LEADER && !stray->has_led;
    sim->totals->covers.strays_superseded += status.is_superseded && signs == 0 && stray->signs > 0;
    uint64_t own_index = raft_configuration(replica_raft(stray->replica))->index;
    for (uint32_t i = 0; i < SIM_PROGRAMS_MAX && own_index > stray->highest_index; i++) {
        sim->programs[i].knowledge.knows_later_voters = 0; /* Those may not be later any more. */
    }
    stray->highest_index = own_index > stray->highest_index ? own_index : stray->highest_index;
    stray->has_led = stray->has_led || status.role == RAFT_LEADER;
    if (status.accepts_proposals && stray->next_sequence < RECORDS_MAX &&
        prng_below(&sim->random_mode, RECORD_POLLS) == 0) {
        append_record(sim);
    }
    uint64_t deadline_ns = replica_deadline_ns(stray->replica);
    bool is_due = work > 0 || deadline_ns <= sim->now_ns || stray->disk.done_count > 0;
    stray->wake_ns = is_due ? sim->now_ns + AGAIN_NS : deadline_ns;
}

/* ---- Its frames. ---- */

bool stray_node_is_outdated_by(const struct sim *sim, const struct wire_members_reply *reply)
{
    const struct sim_stray_node *stray = &sim->stray;
    return stray->kind == SIM_OLD_FOUNDER && reply->bootstrapped && !reply->empty &&
           reply->committed && reply->index > stray->highest_index;
}

void stray_node_received(struct sim *sim, const struct sim_frame *frame)
{
    struct replica_status status;
    struct wire_frame decoded;
    replica_status(sim->stray.replica, &status);
    if (frame->from < sim->swarm.node_count && !frame->copy &&
        link_decode_reply(frame, status.incarnation, &decoded) &&
        decoded.header.kind == WIRE_MEMBERS_REPLY &&
        sim->now_ns - frame->sent_ns < sim->swarm.election_min_ns / 4) {
        const struct wire_members_reply *reply = &decoded.members_reply;
        bool is_ambiguous = set_count(reply->voters | reply->outgoing) == 1 &&
                            reply->voters != sim->stray.configuration.voters;
        sim->stray.signs += stray_node_is_outdated_by(sim, reply) && !is_ambiguous;
    }
}

void stray_node_check_frame(struct sim *sim, const struct sim_frame *frame)
{
    struct sim_stray_node *stray = &sim->stray;
    uint8_t kind = link_frame_kind(frame);
    if (frame->from_stray && stray->kind == SIM_OLD_FOUNDER && kind == WIRE_ACK) {
        sim_violation(sim, "the old disk of node %u was the only voter, and follows node %u",
                      stray->number + 1, frame->to + 1u);
    }
    bool is_of_raft = kind <= WIRE_TIMEOUT_NOW || kind == WIRE_ACK || kind == WIRE_ENTRY;
    if (frame->to_stray && frame->stray_kind == SIM_TEST_BED &&
        frame->from < sim->swarm.node_count && is_of_raft) {
        sim_violation(sim, "node %u takes the copy of node %u for the member", frame->from + 1u,
                      stray->number + 1);
    }
}
