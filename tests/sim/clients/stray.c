/* stray.c: frames that no correct client sends, and which nodes must survive: requests of a
 * program's previous incarnation, repeats of answered requests, requests to all nodes at once, and
 * herds of sessions that are opened and never used.
 *
 * Apart from the herds they are copies of what the shipped writer has sent. Some copies are plain
 * requests, which a client of version 0.9.0 sends until it knows its leader's version.
 */
#include "tests/sim/sim.h"

#include <stdio.h>

constexpr uint32_t HERD_MAX = 2u * SESSIONS_FIRST_MAX;
constexpr uint32_t HERD_TURN_MAX = 24; /* Clients of a herd that open their sessions at once. */

static void remembered_send(struct sim *sim,
                            const struct sim_program *program,
                            const struct sim_remembered *remembered,
                            uint32_t target)
{
    struct wire_frame frame = remembered->frame;
    const struct sim_route route = {
        .from = program->nic.endpoint,
        .target = target,
        .frame_bytes = remembered->frame_bytes,
    };
    sim->totals->covers.sent_to_all += target == sim->swarm.node_count;
    if (frame.header.kind == WIRE_REQUEST) {
        route_request(sim, &route, &frame, remembered->payload);
    } else {
        route_frame(sim, &route, &frame);
    }
}

/* A plain request has no admission number, so no refusal by a full log rules it out. Returns
 * false if the request cannot be plain, or if its program relies on such a refusal already. */
static bool allow_plain_copy(struct sim *sim, const struct sim_remembered *remembered)
{
    const struct wire_request *request = &remembered->frame.request;
    if (remembered->frame.header.kind != WIRE_REQUEST || request->large ||
        (request->record_count > 1 &&
         request->request_bytes > wire_request_bytes(remembered->frame_bytes))) {
        return false;
    }
    struct sim_stream *stream = ledger_session(sim, request->session);
    for (uint32_t i = 0; i < request->record_count; i++) {
        const struct sim_record *record = ledger_record(sim, stream, request->first_sequence + i);
        if (record->batch_rest > 0 || record->reply == SIM_REPLY_REFUSED) {
            return false;
        }
    }
    for (uint32_t i = 0; i < request->record_count; i++) {
        ledger_record(sim, stream, request->first_sequence + i)->has_plain_copy = true;
    }
    return true;
}

/* The first scripted client sends it, because a program expects no replies to plain requests. */
static void send_plain_copy(struct sim *sim,
                            const struct sim_program *program,
                            const struct sim_remembered *remembered)
{
    struct wire_frame frame = remembered->frame;
    const struct sim_route route = {.from = sim->swarm.node_count,
                                    .target = client_leader(program->client) - 1u,
                                    .frame_bytes = remembered->frame_bytes};
    const struct wire_request *sent = &remembered->frame.request;
    frame.header.term = 0;
    frame.successor_count = 0;
    frame.request = (struct wire_request){.session = sent->session,
                                          .first_sequence = sent->first_sequence,
                                          .expected_offset = sent->expected_offset,
                                          .epoch = sent->epoch,
                                          .record_count = sent->record_count,
                                          .conditional = sent->conditional};
    sim->totals->covers.sent_plain++;
    route_request(sim, &route, &frame, remembered->payload);
}

void stray_remember(struct sim *sim,
                    struct sim_program *program,
                    const struct wire_frame *frame,
                    uint64_t payload)
{
    struct sim_history *history = &program->history;
    struct sim_remembered *remembered = &history->frames[history->count++ % SIM_REMEMBERED_MAX];
    *remembered = (struct sim_remembered){.frame = *frame, .payload = payload};
    bool is_fragment =
        frame->header.kind == WIRE_REQUEST && frame->payload_bytes < frame->request.request_bytes;
    remembered->frame_bytes = is_fragment ? wire_head_bytes(WIRE_REQUEST) + frame->payload_bytes
                                          : program->nic.nic.frame_bytes_max;
    remembered->frame.header.to = 0;
    remembered->frame.payload = nullptr;
    remembered->frame.payload_bytes = 0;
    if (!sim->calm && sim_happens(&sim->random_client, sim->swarm.broadcast_ppm)) {
        if (prng_below(&sim->random_client, 2) == 0 && allow_plain_copy(sim, remembered)) {
            send_plain_copy(sim, program, remembered);
        } else {
            remembered_send(sim, program, remembered, sim->swarm.node_count);
        }
    }
}

void stray_retire(struct sim_program *program)
{
    if (program->history.count > 0) {
        program->previous = program->history;
        program->history.count = 0;
    }
}

static void
history_repeat(struct sim *sim, struct sim_program *program, const struct sim_history *history)
{
    struct prng *prng = &sim->random_client;
    uint64_t held = history->count < SIM_REMEMBERED_MAX ? history->count : SIM_REMEMBERED_MAX;
    const struct sim_remembered *remembered = &history->frames[prng_below(prng, held)];
    if (prng_below(prng, 4) == 0 && allow_plain_copy(sim, remembered)) {
        send_plain_copy(sim, program, remembered);
        return;
    }
    bool to_all = sim_happens(prng, sim->swarm.broadcast_ppm);
    remembered_send(sim, program, remembered,
                    to_all ? sim->swarm.node_count : client_leader(program->client) - 1u);
}

static void
history_repeat_last(struct sim *sim, struct sim_program *program, const struct sim_history *history)
{
    uint64_t first =
        history->count > SESSION_REQUESTS_MAX ? history->count - SESSION_REQUESTS_MAX : 0;
    for (uint64_t i = first; i < history->count; i++) {
        remembered_send(sim, program, &history->frames[i % SIM_REMEMBERED_MAX],
                        sim->swarm.node_count);
    }
}

void stray_repeat_last(struct sim *sim, struct sim_program *program)
{
    history_repeat_last(sim, program, &program->previous);
    history_repeat_last(sim, program, &program->history);
}

/* The program appends nothing until the herd has passed, so its own session becomes the oldest. */
static void herd_send(struct sim *sim, struct sim_program *program)
{
    uint32_t endpoint = sim->swarm.node_count + program->number;
    uint64_t count = prng_between(&sim->random_client, 1, HERD_TURN_MAX);
    for (; count > 0 && program->herd_left > 0; count--, program->herd_left--) {
        struct wire_frame frame = {.header = {.kind = WIRE_OPEN}};
        if (sim->swarm.herd_named) {
            frame.open.name_bytes = (uint8_t)snprintf((char *)frame.open.name, SESSION_NAME_MAX,
                                                      "herd %u", sim->ledger.incarnation_count);
        }
        uint32_t incarnation =
            ledger_add_incarnation(sim, endpoint, frame.open.name, frame.open.name_bytes);
        ledger_open(sim, incarnation, 0);
        scripted_send(sim, program->number, incarnation, &frame,
                      client_leader(program->client) - 1u);
    }
}

bool stray_act(struct sim *sim, struct sim_program *program)
{
    struct prng *prng = &sim->random_client;
    if (program->herd_left > 0) {
        herd_send(sim, program);
    } else if (program->previous.count > 0 && sim_happens(prng, sim->swarm.previous_ppm)) {
        sim->totals->covers.late_writers++;
        history_repeat(sim, program, &program->previous);
    } else if (program->history.count > 0 && sim_happens(prng, sim->swarm.resend_ppm)) {
        sim->totals->covers.sent_again++;
        history_repeat(sim, program, &program->history);
    } else if (sim_happens(prng, sim->swarm.herd_ppm) &&
               sim->ledger.incarnation_count < SIM_INCARNATIONS_MAX / 4) {
        program->herd_left = (uint32_t)prng_between(prng, 1, HERD_MAX);
    } else {
        return false;
    }
    return true;
}
