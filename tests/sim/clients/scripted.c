/* scripted.c: clients that build their own frames, for what the shipped client does not offer:
 * appends without a session, each sent once, single reads that aim at a deposed leader, and
 * commands of an operator. Their events also give the programs (program.c) their turns.
 */
#include "tests/sim/sim.h"

#include <string.h>

#define TO_INCARNATION_OFFSET                                                                      \
    48u /* Of `to_incarnation` in the frame header: docs/reference/wire.md. */

/* ---- Frames. ---- */

static struct sim_route route_to(const struct sim *sim, uint32_t number, uint32_t target)
{
    return (struct sim_route){
        .from = sim->swarm.node_count + number,
        .target = target,
        .frame_bytes = sim->swarm.frame_bytes_max,
    };
}

static void
header_fill(struct sim *sim, uint32_t number, uint32_t incarnation, struct wire_frame *frame)
{
    frame->header.group = SIM_GROUP;
    frame->header.cluster = SIM_CLUSTER;
    frame->header.from_store = sim->ledger.incarnations[incarnation].owner;
    frame->header.from_incarnation = frame->header.from_store;
    frame->header.token = ++sim->clients[number].token;
}

void scripted_send(struct sim *sim,
                   uint32_t number,
                   uint32_t incarnation,
                   struct wire_frame *frame,
                   uint32_t target)
{
    const struct sim_route route = route_to(sim, number, target);
    header_fill(sim, number, incarnation, frame);
    route_frame(sim, &route, frame);
}

/* How many of `count` records fit one request: one frame of them, or one record of any length. */
static uint32_t records_fit(const struct sim *sim, uint64_t first, uint32_t count)
{
    uint32_t room = wire_request_bytes(sim->swarm.frame_bytes_max);
    uint32_t bytes = record_body_bytes(record_bytes(sim, first));
    uint32_t fit = 1;
    while (fit < count) {
        bytes += record_body_bytes(record_bytes(sim, first + fit));
        if (bytes > room) {
            break;
        }
        fit++;
    }
    return fit;
}

/* Append the client's next records without a session. A record's number is its payload too. */
static void
plain_request(struct sim *sim, uint32_t number, struct wire_request request, uint32_t target)
{
    struct sim_client *client = &sim->clients[number];
    request.first_sequence = client->next_sequence;
    client->next_sequence += request.record_count;
    for (uint32_t i = 0; i < request.record_count; i++) {
        ledger_send(sim, &(struct sim_sending){
                             .sequence = request.first_sequence + i,
                             .payload = request.first_sequence + i,
                             .expected_offset = request.expected_offset + i,
                             .conditional = request.conditional,
                         });
    }
    struct wire_frame frame = {.header = {.kind = WIRE_REQUEST}, .request = request};
    const struct sim_route route = route_to(sim, number, target);
    header_fill(sim, number, client->plain, &frame);
    route_request(sim, &route, &frame, request.first_sequence);
}

/* ---- Load. ---- */

/* A node that leads although a leader of a later term has committed since; SIM_NODES_MAX: none. */
static uint32_t deposed_leader(const struct sim *sim)
{
    uint32_t number = 0;
    while (number < sim->swarm.node_count &&
           !(sim->nodes[number].state == SIM_UP && sim->nodes[number].leads &&
             sim->nodes[number].term < sim->commit_term)) {
        number++;
    }
    return number < sim->swarm.node_count ? number : SIM_NODES_MAX;
}

/* Clients send more often while a deposed leader does not know of its successor. */
static uint64_t gap_ns(struct sim *sim)
{
    uint64_t mean_ns = sim->swarm.request_gap_ns;
    bool haste = deposed_leader(sim) < SIM_NODES_MAX;
    return prng_between(&sim->random_client, 1, haste ? mean_ns / 4 + 1 : 2 * mean_ns);
}

static void act_plan(struct sim *sim, uint32_t number)
{
    queue_push(&sim->queue, &(struct sim_event){.at_ns = sim->now_ns + gap_ns(sim),
                                                .kind = SIM_CLIENT,
                                                .target = number});
}

void scripted_begin(struct sim *sim, uint32_t number)
{
    struct sim_client *client = &sim->clients[number];
    client->target = (uint32_t)prng_below(&sim->random_client, sim->swarm.node_count);
    client->plain = ledger_add_incarnation(sim, sim->swarm.node_count + number, nullptr, 0);
    memset(client->reads, 0, sizeof client->reads);
    client->next_sequence = (uint64_t)(number + 1) << SIM_NUMBER_SHIFT;
    client->token = 0;
    client->heard_ns = sim->now_ns;
    program_begin(sim, number);
    act_plan(sim, number);
}

/* Append without a session; no request is repeated. */
static void plain_send(struct sim *sim, uint32_t number, uint32_t count, uint32_t target)
{
    struct wire_request request = {
        .record_count = records_fit(sim, sim->clients[number].next_sequence, count),
        .conditional = sim_happens(&sim->random_client, sim->swarm.condition_ppm),
    };
    if (request.conditional) {
        request.expected_offset = sim->offset_end + prng_below(&sim->random_client, 2);
    }
    plain_request(sim, number, request, target);
}

/* Linearizable reads go to a deposed leader that does not know of its successor; if there is none,
 * half of them go to a leader. */
static uint32_t read_target(struct sim *sim, bool linearizable)
{
    uint32_t count = sim->swarm.node_count;
    uint32_t deposed = deposed_leader(sim);
    uint32_t target = (uint32_t)prng_below(&sim->random_client, count);
    if (!linearizable) {
        return target;
    }
    if (deposed < SIM_NODES_MAX) {
        sim->totals->covers.reads_of_deposed++;
        return deposed;
    }
    if (prng_below(&sim->random_client, 2) == 0) {
        for (uint32_t i = 0; i < count && !sim->nodes[target].leads; i++) {
            target = (target + 1) % count;
        }
    }
    return target;
}

static void read_send_to(struct sim *sim, uint32_t number, struct wire_read read, uint32_t target)
{
    struct sim_client *client = &sim->clients[number];
    struct wire_frame frame = {.header = {.kind = WIRE_READ}, .read = read};
    scripted_send(sim, number, client->plain, &frame, target);
    client->reads[client->token % SIM_READS_MAX] = (struct sim_read){
        .token = client->token,
        .floor = sim->offset_end,
        .early_count = early_reply_count(),
        .linearizable = read.linearizable,
    };
}

static void read_send(struct sim *sim, uint32_t number)
{
    struct wire_read read = {.offset = prng_below(&sim->random_client, sim->offset_end + 2)};
    read.linearizable = prng_below(&sim->random_client, 2) == 0;
    read.waits = prng_below(&sim->random_client, 2) == 0;
    read_send_to(sim, number, read, read_target(sim, read.linearizable));
}

void scripted_read_linearizably(struct sim *sim, uint32_t target)
{
    read_send_to(sim, 0, (struct wire_read){.offset = sim->offset_end, .linearizable = true},
                 target);
}

void scripted_read(struct sim *sim, uint32_t target, uint64_t offset)
{
    struct wire_frame frame = {.header.kind = WIRE_READ, .read.offset = offset};
    scripted_send(sim, 0, sim->clients[0].plain, &frame, target);
}

void operator_send_to_all(struct sim *sim, struct wire_frame frame)
{
    scripted_send(sim, 0, sim->clients[0].plain, &frame, sim->swarm.node_count);
}

void operator_stop_node(struct sim *sim, uint32_t number)
{
    SIM_TRACE(sim, "node %u is stopped", number + 1);
    sim->nodes[number].stops = true;
    replica_stop(sim->nodes[number].replica);
    replica_check_invariants(sim->nodes[number].replica);
    node_wake(sim, number);
}

static void node_transfer(struct sim *sim, uint32_t number, uint8_t to)
{
    enum raft_transfer outcome = replica_transfer(sim->nodes[number].replica, to);
    replica_check_invariants(sim->nodes[number].replica);
    SIM_TRACE(sim, "node %u is asked to transfer leadership to node %u: %d", number + 1, to,
              (int)outcome);
    node_wake(sim, number);
}

/* The drawn ids include 0 and one above the last node, which must be refused. */
void operator_act(struct sim *sim)
{
    uint8_t to = (uint8_t)prng_below(&sim->random_client, sim->swarm.node_count + 2u);
    bool stop = prng_below(&sim->random_client, 6) == 0;
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (node->state != SIM_UP || sim->now_ns < node->frozen_until_ns) {
            continue;
        }
        if (stop && to == i + 1) {
            operator_stop_node(sim, i);
        } else if (!stop && node->leads && !replica_awaits_disk(node->replica)) {
            node_transfer(sim, i, to);
        }
    }
}

void scripted_act(struct sim *sim, uint32_t number)
{
    struct sim_client *client = &sim->clients[number];
    act_plan(sim, number);
    if (sim->now_ns > client->heard_ns + 2 * sim->swarm.election_max_ns ||
        !members_include(sim, client->target)) {
        client->target = (uint32_t)prng_below(&sim->random_client, sim->swarm.node_count);
        client->heard_ns = sim->now_ns;
    }
    if (sim->calm) {
        hold_act_calmly(sim);
        program_act_calmly(sim, number);
        return;
    }
    if (!ledger_has_room(sim, client->next_sequence)) {
        return;
    }
    if (sim_happens(&sim->random_client, sim->swarm.operator_ppm)) {
        operator_act(sim);
        return;
    }
    bool deposed = deposed_leader(sim) < SIM_NODES_MAX;
    if (sim_happens(&sim->random_client, sim->swarm.read_ppm) ||
        (deposed && prng_below(&sim->random_client, 2) == 0)) {
        read_send(sim, number);
        return;
    }
    uint32_t target = deposed ? sim_newest_leader(sim, client->target) : client->target;
    if (sim_happens(&sim->random_client, sim->swarm.plain_ppm) ||
        (deposed && prng_below(&sim->random_client, 2) == 0)) {
        uint32_t count = (uint32_t)prng_between(&sim->random_client, sim->swarm.records_min,
                                                sim->swarm.records_max);
        plain_send(sim, number, count, target);
        return;
    }
    program_act(sim, number);
}

void scripted_probe(struct sim *sim, uint32_t number, uint32_t target)
{
    plain_request(sim, number, (struct wire_request){.record_count = 1}, target);
}

void scripted_abandon(struct sim *sim, uint32_t target, uint32_t count)
{
    static uint8_t part[FRAME_BYTES_MAX];
    struct sim_client *client = &sim->clients[0];
    const uint32_t part_bytes = wire_request_bytes(ENTRY_FRAME_BYTES_MIN);
    for (uint32_t i = 0; i < count && ledger_has_room(sim, client->next_sequence); i++) {
        const struct record_header header = {.bytes = 2 * part_bytes,
                                             .sequence = client->next_sequence++};
        struct wire_frame frame = {.header.kind = WIRE_REQUEST,
                                   .request = {.first_sequence = header.sequence,
                                               .record_count = 1,
                                               .request_bytes = record_body_bytes(header.bytes)},
                                   .payload = part,
                                   .payload_bytes = part_bytes};
        memcpy(part, &header, sizeof header);
        ledger_send(sim,
                    &(struct sim_sending){.sequence = header.sequence, .payload = header.sequence});
        scripted_send(sim, 0, client->plain, &frame, target);
    }
}

/* The reply to a linearizable read must include everything that was committed before the client
 * sent it. */
static void linearizable_check(struct sim *sim,
                               uint32_t number,
                               uint64_t token,
                               const struct wire_read_reply *reply)
{
    const struct sim_read *read = &sim->clients[number].reads[token % SIM_READS_MAX];
    if (read->token != token || !read->linearizable) {
        return;
    }
    if (reply->status == WIRE_NOT_LEADER || reply->status == WIRE_BUSY) {
        sim->totals->covers.reads_refused++;
        return;
    }
    if (reply->committed_offset < early_floor(sim, read->early_count)) {
        sim_violation(sim, "a linearizable read misses a record that was answered early");
    }
    if (reply->committed_offset < read->floor) {
        sim_violation(sim,
                      "a linearizable read is stale: it knows of %lu records, and %lu were "
                      "committed before it was sent",
                      reply->committed_offset, read->floor);
    }
    sim->totals->covers.reads_confirmed++;
}

/* The records of a reply must be the committed ones at those offsets; only the last may be
 * incomplete. */
static void read_check(struct sim *sim, const struct wire_frame *frame)
{
    const struct wire_read_reply *reply = &frame->read_reply;
    if (reply->committed_offset > sim->offset_end) {
        sim_violation(sim, "a read reports uncommitted records: %lu of %lu",
                      reply->committed_offset, sim->offset_end);
    }
    uint32_t at = 0;
    for (uint32_t i = 0; i < reply->record_count && reply->status == WIRE_OK; i++) {
        uint64_t offset = reply->offset + i;
        struct record_header header;
        if (offset >= sim->offset_end || frame->payload_bytes - at < sizeof header) {
            sim_violation(sim, "a read returns offset %lu of %lu", offset, sim->offset_end);
        }
        memcpy(&header, frame->payload + at, sizeof header);
        const struct sim_offset *known = &sim->offsets[offset];
        uint32_t bytes = record_bytes(sim, known->payload);
        bool part = i + 1 == reply->record_count && reply->partial;
        if (header.session != known->session || header.sequence != known->sequence ||
            (part ? header.bytes > bytes : header.bytes != bytes)) {
            sim_violation(sim, "a read returns a wrong record at offset %lu", offset);
        }
        uint32_t left = frame->payload_bytes - at - (uint32_t)sizeof header;
        if (header.bytes > left ||
            !record_is(sim, known->payload, frame->payload + at + sizeof header, header.bytes)) {
            sim_violation(sim, "a read returns wrong bytes at offset %lu", offset);
        }
        at += record_body_bytes(header.bytes);
    }
    sim->totals->covers.reads++;
}

void scripted_receive(struct sim *sim, uint32_t number, const struct sim_frame *frame)
{
    struct wire_self self = {.cluster = SIM_CLUSTER, .group = SIM_GROUP};
    struct wire_counters counters = {0};
    struct wire_frame decoded;
    /* Accept any incarnation: each client of a herd has its own. */
    if (frame->bytes >= WIRE_HEADER_BYTES) {
        memcpy(&self.incarnation, frame->data + TO_INCARNATION_OFFSET, sizeof self.incarnation);
    }
    if (wire_decode(&self, frame->data, frame->bytes, &decoded, &counters) != WIRE_DROP_ok) {
        return;
    }
    if (decoded.header.kind == WIRE_READ_REPLY) {
        read_check(sim, &decoded);
        linearizable_check(sim, number, decoded.header.token, &decoded.read_reply);
        return;
    }
    if (decoded.header.kind == WIRE_TRIM_REPLY) {
        sim->totals->covers.trims_requested += decoded.trim_reply.outcome == WIRE_TRIM_IN_PROGRESS;
        return;
    }
    if (decoded.header.kind == WIRE_CHANGE_REPLY || decoded.header.kind == WIRE_POSITION_REPLY) {
        sim->totals->covers.changes_refused += decoded.header.kind == WIRE_CHANGE_REPLY &&
                                               decoded.change_reply.outcome != RAFT_CHANGE_OK;
        sim->totals->covers.positions_listed +=
            decoded.header.kind == WIRE_POSITION_REPLY &&
            decoded.position_reply.outcome == WIRE_POSITION_DONE;
        return;
    }
    if (decoded.header.kind == WIRE_TRANSFER_REPLY) {
        return;
    }
    struct sim_client *client = &sim->clients[number];
    bool open = decoded.header.kind == WIRE_OPEN_REPLY;
    uint8_t status = open ? decoded.open_reply.status : decoded.reply.status;
    uint8_t leader = open ? decoded.open_reply.leader : decoded.reply.leader;
    if (frame->from == client->target) {
        client->heard_ns = sim->now_ns;
    }
    if (status == WIRE_NOT_LEADER && leader != 0 && leader <= sim->swarm.node_count) {
        client->target = leader - 1u;
    }
}
