/* program_identity.c: checks that a program uses the cluster's log wherever
 * docs/internals/log-identity.md promises that.
 *
 * The check notes which replies the port has given to the client, and shares no code with the
 * client's rule. A program that had no way to know is *misled*. Nothing more is checked of it, and
 * it is killed after its poll.
 */
#include "tests/sim/sim.h"

#include "engine/wire/layout.h"

/* The client asks at least so often before it takes a node for silent. One round may have begun
 * before the node's last reply. */
constexpr uint32_t SILENT_ROUNDS = IDENTITY_PATIENCE_NS / IDENTITY_WAIT_MAX_NS - 1u;
constexpr uint64_t SILENT_NS = (uint64_t)SILENT_ROUNDS * IDENTITY_WAIT_MAX_NS;

void identity_start(struct sim *sim, struct sim_program *program, struct client_config *config)
{
    struct sim_knowledge *knowledge = &program->knowledge;
    const struct sim_stray_node *stray = &sim->stray;
    *knowledge = (struct sim_knowledge){.first_incarnation = sim->ledger.incarnation_count,
                                        .started.at_ns = program_now_ns(sim, program)};
    knowledge->uses_test_bed = stray->state == SIM_STRAY_RUNS && stray->kind == SIM_TEST_BED &&
                               !sim->calm && prng_below(&sim->random_mode, 2) == 0;
    sim->totals->covers.test_bed_clients += knowledge->uses_test_bed;
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct client_node *node = &config->nodes[i];
        node->address.port = knowledge->uses_test_bed ? SIM_TEST_BED_PORT : node->address.port;
        knowledge->listed |= 1ull << node->id;
    }
}

/* A node of the cluster has named its log. */
static void note_member(struct sim *sim,
                        struct sim_program *program,
                        const struct wire_frame *frame,
                        uint16_t port)
{
    struct sim_knowledge *knowledge = &program->knowledge;
    const struct wire_members_reply *reply = &frame->members_reply;
    uint32_t number = frame->header.from - 1u;
    if (reply->count > 0 && reply->committed && reply->index > knowledge->list_index) {
        knowledge->list_index = reply->index;
        knowledge->list_members = reply->voters | reply->outgoing | reply->learners;
    }
    /* A node that was added again looks removed until it has caught up. */
    bool looks_removed = reply->index < knowledge->list_index &&
                         !set_has(knowledge->list_members, frame->header.from);
    if (reply->count > 0 && reply->bootstrapped && !reply->empty && members_include(sim, number) &&
        !looks_removed && frame->header.from_store == sim->nodes[number].store &&
        number != sim->stray.number) {
        knowledge->heard[number] =
            (struct sim_moment){program_now_ns(sim, program), knowledge->rounds};
        knowledge->heard_members |= 1ull << number;
    } else if (reply->count == 0 || reply->empty) {
        knowledge->heard_members &= ~(1ull << number); /* It has lost its log since. */
    }
    if (number == sim->stray.number) {
        knowledge->has_stray_claim = false;
        return;
    }
    /* At an address that the client does not use, the original of a test bed may answer. */
    bool proves = client_has_node(program->client, frame->header.from) &&
                  client_address(program->client, frame->header.from).port == port &&
                  sim->stray.state == SIM_STRAY_RUNS && stray_node_is_outdated_by(sim, reply);
    knowledge->knows_later_voters =
        (knowledge->knows_later_voters & ~(1ull << number)) | (uint64_t)proves << number;
}

static bool knows_stray_is_outdated(const struct sim_knowledge *knowledge)
{
    return knowledge->has_stray_claim && knowledge->knows_later_voters != 0;
}

static void mislead(struct sim *sim, struct sim_program *program)
{
    SIM_TRACE(sim, "program %u is misled by the stray node", program->number);
    sim->totals->covers.programs_misled += !program->knowledge.is_misled;
    program->knowledge.is_misled = true;
}

/* A client accepts a list of members also for an id that it had before. */
static bool decode(const struct sim *sim,
                   const struct sim_program *program,
                   const struct sim_frame *frame,
                   struct wire_frame *decoded)
{
    uint64_t id = client_id(program->client);
    if (link_frame_kind(frame) == WIRE_MEMBERS_REPLY && frame->bytes >= WIRE_HEADER_BYTES) {
        uint64_t named = 0;
        memcpy(&named, frame->data + offsetof(struct header_layout, to_incarnation), sizeof named);
        const struct sim_incarnation *known = ledger_incarnation(sim, named);
        bool is_own = known != nullptr &&
                      known - sim->ledger.incarnations >= program->knowledge.first_incarnation;
        id = is_own ? named : id;
    }
    return link_decode_reply(frame, id, decoded);
}

void identity_received(struct sim *sim, struct sim_program *program, const struct sim_frame *frame)
{
    struct sim_knowledge *knowledge = &program->knowledge;
    struct wire_frame decoded;
    if (!sim->swarm.has_strays || !decode(sim, program, frame, &decoded)) {
        return;
    }
    uint8_t kind = decoded.header.kind;
    knowledge->answered |= 1ull << decoded.header.from;
    if (kind == WIRE_MEMBERS_REPLY && !frame->from_stray) {
        note_member(sim, program, &decoded, frame->from_port);
    } else if (kind == WIRE_MEMBERS_REPLY) {
        knowledge->has_stray_claim = true;
        sim->totals->covers.stray_claims++;
        /* The members of the cluster now look outdated, until the program reopens its client. */
        if (frame->stray_kind == SIM_OLD_FOUNDER && decoded.members_reply.committed &&
            decoded.members_reply.index > sim->members.applied.core.index) {
            mislead(sim, program);
        }
    } else if (frame->from_stray && frame->stray_kind == SIM_OLD_FOUNDER &&
               kind != WIRE_STATUS_REPLY && kind != WIRE_STATS_REPLY &&
               (!knows_stray_is_outdated(knowledge) || sim->stray.state != SIM_STRAY_RUNS)) {
        mislead(sim, program);
    }
}

void identity_sent(struct sim *sim,
                   struct sim_program *program,
                   struct nic_address to,
                   uint8_t kind)
{
    struct sim_knowledge *knowledge = &program->knowledge;
    bool is_to_stray = stray_node_is_at(sim, to);
    if (knowledge->uses_test_bed && to.port != SIM_TEST_BED_PORT) {
        sim_violation(sim, "program %u has the file of a test bed, and sends to the original",
                      program->number);
    }
    if (kind == WIRE_MEMBERS && !is_to_stray &&
        knowledge->asked_ns != program_now_ns(sim, program)) {
        knowledge->asked_ns = program_now_ns(sim, program);
        knowledge->rounds++;
    }
    if (is_to_stray && (kind == WIRE_OPEN || kind == WIRE_REQUEST) && !knowledge->is_misled &&
        knows_stray_is_outdated(knowledge)) {
        sim_violation(sim, "program %u knows of later voters, and sends to the old disk of node %u",
                      program->number, sim->stray.number + 1);
    }
}

/* Why the client must not use the log of one stray node; nullptr: it may. */
static const char *find_objection(const struct sim *sim, const struct sim_program *program)
{
    const struct sim_knowledge *knowledge = &program->knowledge;
    bool is_first = client_log_number(program->client) == 1;
    bool is_majority = __builtin_popcountll(knowledge->listed) == 1;
    struct sim_moment last = knowledge->started;
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        bool counts = (knowledge->heard_members >> i & 1) != 0;
        last = counts && knowledge->heard[i].at_ns > last.at_ns ? knowledge->heard[i] : last;
    }
    bool has_waited = knowledge->rounds - last.rounds >= SILENT_ROUNDS &&
                      program_now_ns(sim, program) - last.at_ns >= SILENT_NS;
    if (!is_first && !is_majority) {
        return "that is no majority of its file";
    }
    if (knowledge->heard_members != 0 && !has_waited) {
        return "a member answers";
    }
    bool waits = (knowledge->listed & ~knowledge->answered) != 0 && !has_waited;
    return is_first && waits ? "it has not waited for the other nodes" : nullptr;
}

bool identity_is_misled(struct sim *sim, struct sim_program *program)
{
    struct sim_knowledge *knowledge = &program->knowledge;
    uint64_t log_id = client_log(program->client)->log.log_id;
    if (log_id != 0 && sim->members.applied.log_id != 0 && log_id != sim->members.applied.log_id &&
        !knowledge->is_misled) {
        const char *objection = find_objection(sim, program);
        if (objection != nullptr) {
            sim_violation(sim, "program %u uses the log of a stray node, although %s",
                          program->number, objection);
        }
        mislead(sim, program);
    }
    return knowledge->is_misled || knowledge->uses_test_bed;
}
