/* unknown_sender.c: a host that is neither node nor client, and the limit on what nodes send to
 * anyone.
 *
 * In a quarter of the seeds it records frames and sends, from its own address, random bytes, frames
 * of another cluster, recorded frames of nodes, the same with changed fields and a correct
 * checksum, and recorded requests of clients. Nodes must answer those requests, because they are
 * valid in every byte. It has its own random numbers, so the other seeds do not depend on it.
 *
 * The limit: a node sends a host that is no peer no more frames than that host's valid requests
 * allow, and sends a peer at most PEER_FRAMES_PER_POLL frames in one poll.
 */
#include "tests/sim/sim.h"

#include "tests/support/frames.h"

#include <string.h>

constexpr uint32_t KIND_OFFSET = 6;
constexpr uint32_t FROM_OFFSET = 8;
constexpr uint32_t CLUSTER_OFFSET = 24;
constexpr uint32_t TERM_OFFSET = 56;
constexpr uint32_t SESSION_OFFSET = WIRE_HEADER_BYTES; /* Of a REQUEST. */
constexpr uint32_t GARBAGE_MAX = 2000;
constexpr uint32_t STREAM_NOTICES_MAX = 2; /* Frames without records for one READ_RANGE. */

void unknown_sender_begin(struct sim *sim)
{
    struct sim_unknown_sender *sender = &sim->unknown_sender;
    struct prng *prng = &sim->random_unknown_sender;
    bool active = prng_below(prng, 4) == 0;
    sender->ppm = active ? (uint32_t)prng_between(prng, 1000, 200000) : 0;
    sender->captured_count = 0;
    memset(sender->answers_allowed, 0, sizeof sender->answers_allowed);
}

/* ---- Limits on what nodes send. ---- */

/* The most frames that one valid request allows in return. Only the program that received a proof
 * gets a stream for it. */
static uint32_t answers_max(const struct wire_frame *request, uint32_t from)
{
    if (request->header.kind == WIRE_READ_RANGE && from != SIM_UNKNOWN_SENDER) {
        return request->read_range.proof == 0 ? 1 : request->read_range.window + STREAM_NOTICES_MAX;
    }
    if (request->header.kind == WIRE_STATUS || request->header.kind == WIRE_MEMBERS) {
        return 2; /* A new leader answers again. */
    }
    if (request->header.kind == WIRE_OPEN || request->header.kind == WIRE_END) {
        return 2; /* A refusal may name an archiver. */
    }
    return request->header.kind == WIRE_REQUEST ? REQUEST_ANSWERS_MAX : 1;
}

void answers_allowed_raise(struct sim *sim,
                           const struct sim_frame *frame,
                           enum wire_reason reason,
                           const struct wire_frame *decoded)
{
    uint32_t *allowed = &sim->unknown_sender.answers_allowed[frame->to][frame->from];
    *allowed += reason == WIRE_DROP_ok ? answers_max(decoded, frame->from) : 0;
    *allowed += reason == WIRE_DROP_ok && decoded->header.kind == WIRE_MEMBERS &&
                sim->swarm.founding_delay_ns != 0;  /* A founder asks in return. */
    *allowed += reason == WIRE_DROP_unknown_sender; /* The node may ask it for the members. */
}

void answers_allowed_reset(struct sim *sim, uint32_t node)
{
    memset(sim->unknown_sender.answers_allowed[node], 0,
           sizeof sim->unknown_sender.answers_allowed[node]);
}

void answers_allowed_check(struct sim *sim, uint32_t node, uint32_t to)
{
    uint32_t *sent = sim->nodes[node].sent_now;
    if (to < sim->swarm.node_count) {
        if (++sent[to] > PEER_FRAMES_PER_POLL) {
            sim_violation(sim, "node %u sends more than %u frames to node %u in one poll", node + 1,
                          PEER_FRAMES_PER_POLL, to + 1);
        }
        return;
    }
    if (sim->unknown_sender.answers_allowed[node][to] == 0) {
        sim_violation(sim, "node %u sends to %u, which has no valid request left to answer",
                      node + 1, to + 1);
    }
    sim->unknown_sender.answers_allowed[node][to]--;
    sim->totals->covers.stranger_answers += to == SIM_UNKNOWN_SENDER;
}

/* ---- What the unknown sender sends. ---- */

/* Whether a client's frame may arrive twice. A request without a session may not: it would rightly
 * append its records again. */
static bool may_repeat(const struct sim_captured *captured)
{
    static const uint8_t no_session[8];
    return captured->data[KIND_OFFSET] == WIRE_READ || captured->data[KIND_OFFSET] == WIRE_OPEN ||
           captured->data[KIND_OFFSET] == WIRE_READ_RANGE ||
           (captured->data[KIND_OFFSET] == WIRE_REQUEST &&
            memcmp(captured->data + SESSION_OFFSET, no_session, sizeof no_session) != 0);
}

static uint32_t garbage_create(struct sim *sim, uint8_t *bytes)
{
    struct prng *prng = &sim->random_unknown_sender;
    uint32_t count = (uint32_t)prng_between(prng, 1, GARBAGE_MAX);
    for (uint32_t i = 0; i < count; i++) {
        bytes[i] = (uint8_t)prng_next(prng);
    }
    return count;
}

/* Change one to three 64-bit fields from the header's term on, often the term itself. */
static void fields_change(struct sim *sim, uint8_t *bytes, uint32_t count)
{
    struct prng *prng = &sim->random_unknown_sender;
    uint64_t changes = prng_between(prng, 1, 3);
    for (uint64_t i = 0; i < changes; i++) {
        uint32_t at = (uint32_t)prng_between(prng, TERM_OFFSET / 8, count / 8 - 1) * 8;
        at = prng_below(prng, 3) == 0 ? TERM_OFFSET : at;
        uint64_t word;
        memcpy(&word, bytes + at, sizeof word);
        word += prng_between(prng, 1, 1000);
        memcpy(bytes + at, &word, sizeof word);
    }
}

/* Write a recorded frame to `bytes`, changed according to `kind`. Returns its length, or 0 if this
 * frame must not be sent. */
static uint32_t
captured_create(struct sim *sim, const struct sim_captured *captured, uint64_t kind, uint8_t *bytes)
{
    struct sim_fault_counters *faults = &sim->totals->faults;
    bool from_node = captured->data[FROM_OFFSET] != 0;
    memcpy(bytes, captured->data, captured->bytes);
    if (kind == 0) {
        bytes[CLUSTER_OFFSET + prng_below(&sim->random_unknown_sender, 8)] ^= 1;
        frame_reseal(bytes, captured->bytes);
        faults->stranger_cluster++;
        return captured->bytes;
    }
    if (!from_node) {
        faults->stranger_question += may_repeat(captured);
        return may_repeat(captured) ? captured->bytes : 0;
    }
    /* A host that can forge a list of members can also change the members:
     * docs/internals/protocol.md. */
    kind = captured->data[KIND_OFFSET] == WIRE_MEMBERS_REPLY ? 1 : kind;
    faults->stranger_replay += kind == 1;
    faults->stranger_forgery += kind != 1;
    if (kind != 1) {
        fields_change(sim, bytes, captured->bytes);
        frame_reseal(bytes, captured->bytes);
    }
    return captured->bytes;
}

static void act(struct sim *sim)
{
    static uint8_t bytes[FRAME_BYTES_MAX];
    struct sim_unknown_sender *sender = &sim->unknown_sender;
    struct prng *prng = &sim->random_unknown_sender;
    uint32_t to = (uint32_t)prng_below(prng, sim->swarm.node_count);
    uint32_t count = 0;
    if (sender->captured_count == 0 || prng_below(prng, 5) == 0) {
        count = garbage_create(sim, bytes);
        sim->totals->faults.stranger_garbage++;
    } else {
        uint32_t held =
            sender->captured_count < SIM_CAPTURED_MAX ? sender->captured_count : SIM_CAPTURED_MAX;
        const struct sim_captured *captured = &sender->captured[prng_below(prng, held)];
        count = captured_create(sim, captured, prng_below(prng, 4), bytes);
        to = captured->to;
    }
    if (count > 0) {
        link_inject(sim, SIM_UNKNOWN_SENDER, to, bytes, count);
    }
}

void unknown_sender_overhear(struct sim *sim, const struct sim_frame *frame)
{
    struct sim_unknown_sender *sender = &sim->unknown_sender;
    struct prng *prng = &sim->random_unknown_sender;
    if (sim->calm || frame->to >= sim->swarm.node_count || frame->from == SIM_UNKNOWN_SENDER ||
        !sim_happens(prng, sender->ppm)) {
        return;
    }
    if (prng_below(prng, 2) == 0) {
        struct sim_captured *captured =
            &sender->captured[sender->captured_count++ % SIM_CAPTURED_MAX];
        captured->to = frame->to;
        captured->bytes = frame->bytes;
        memcpy(captured->data, frame->data, frame->bytes);
    }
    act(sim);
}
