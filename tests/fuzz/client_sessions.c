/* client_sessions.c: how the nodes of client_nodes.h open sessions and append their records. */
#include "tests/fuzz/client_nodes_internal.h"

#include "engine/base/level.h"
#include "engine/base/restore_mark.h"

#include <string.h>

constexpr uint32_t DATA_BYTES = 1 << 20;
constexpr uint32_t RUNS_MAX = 1024;
constexpr uint64_t OTHER_CLIENT = 7;

/* The outcome of one request. */
struct run {
    struct wire_reply reply;
    uint32_t number; /* Among those of its session. */
};

/* These are too large to clear for each input. */
static struct run runs[RUNS_MAX];
static uint8_t data[DATA_BYTES];
static uint8_t slot_bytes[SLOTS][NODES_REQUEST_BYTES_MAX];

/* ---- Sessions. ---- */

static struct model_session *session_with_id(uint64_t id)
{
    const uint64_t at = id - RESTORE_MARK_ID - 1;
    return at < SESSIONS && cluster.sessions[at].listed.session != 0 ? &cluster.sessions[at]
                                                                     : nullptr;
}

/* Returns nullptr if there is no such session, and no room for it. A new one has epoch 0. */
static struct model_session *session_with_name(const struct wire_open *open, uint64_t owner)
{
    for (uint32_t i = 0; i < cluster.session_count; i++) {
        struct model_session *session = &cluster.sessions[i];
        if (session->listed.session != 0 &&
            memcmp(session->listed.name, open->name, SESSION_NAME_MAX) == 0 &&
            (open->name_bytes > 0 || session->owner == owner)) {
            return session;
        }
    }
    return cluster.session_count < SESSIONS ? &cluster.sessions[cluster.session_count] : nullptr;
}

static void begin_epoch(struct model_session *session, const struct wire_open *open, uint64_t owner)
{
    if (session->listed.epoch++ == 0) {
        session->listed.session = RESTORE_MARK_ID + ++cluster.session_count;
        session->listed.next_sequence = 1;
        session->listed.name_bytes = open->name_bytes;
        memcpy(session->listed.name, open->name, SESSION_NAME_MAX);
    }
    session->owner = owner;
    session->fenced_sequence = session->listed.next_sequence;
}

static struct wire_open_reply describe(const struct model_session *session)
{
    return (struct wire_open_reply){session->listed.session, session->listed.next_sequence,
                                    session->listed.epoch, WIRE_OK};
}

static struct wire_open_reply open_session(const struct wire_open *open, uint64_t owner)
{
    struct model_session *session = session_with_name(open, owner);
    const uint32_t epoch = session != nullptr ? session->listed.epoch : 0;
    if (epoch == 0 || session->owner != owner) {
        if (open->epoch != epoch) {
            return (struct wire_open_reply){.epoch = epoch, .status = WIRE_FENCED};
        }
        if (session == nullptr || has_trouble(TROUBLE_FULL)) {
            return (struct wire_open_reply){.status = WIRE_FULL};
        }
        begin_epoch(session, open, owner);
    }
    return describe(session);
}

static struct wire_open_reply end_session(uint64_t id)
{
    struct model_session *session = session_with_id(id);
    if (session == nullptr) {
        return (struct wire_open_reply){.status = WIRE_FENCED};
    }
    const struct wire_open_reply reply = describe(session);
    session->listed.session = 0;
    return reply;
}

void receive_open_or_end(const struct wire_frame *request)
{
    struct wire_open_reply reply = {.status = (uint8_t)readiness(request)};
    if (reply.status == WIRE_OK) {
        reply = request->header.kind == WIRE_OPEN
                    ? open_session(&request->open, request->header.from_store)
                    : end_session(request->end.session);
    }
    reply.leader = cluster.leader;
    answer(request, WIRE_OPEN_REPLY, (struct wire_frame){.open_reply = reply});
}

void receive_sessions(const struct wire_frame *request)
{
    struct wire_session page[2]; /* Short, so that a list has several. */
    struct wire_sessions_reply reply = {.leader = cluster.leader};
    if (request->header.to == cluster.leader) {
        reply = (struct wire_sessions_reply){cluster.session_count, SESSIONS, LEVEL_NEWEST,
                                             cluster.leader, true};
        for (uint32_t i = 0; i < cluster.session_count && reply.count < 2; i++) {
            const struct wire_session *listed = &cluster.sessions[i].listed;
            if (listed->session > request->sessions.after && listed->name_bytes > 0) {
                page[reply.count++] = *listed;
            }
        }
    }
    answer(request, WIRE_SESSIONS_REPLY,
           (struct wire_frame){.sessions_reply = reply,
                               .payload = (const uint8_t *)page,
                               .payload_bytes = reply.count * (uint32_t)sizeof page[0]});
}

/* ---- Appends. ---- */

static void answer_request(const struct wire_frame *request, struct wire_reply reply)
{
    reply.session = request->request.session;
    reply.leader = cluster.leader;
    if (reply.record_count == 0) {
        reply.first_sequence = request->request.first_sequence;
        reply.record_count = request->request.record_count;
    }
    answer(request, WIRE_REPLY, (struct wire_frame){.reply = reply});
}

/* Answer a request whose numbers are used, with one reply for each run. */
static void repeat_outcomes(const struct wire_frame *request, const struct model_session *session)
{
    const struct wire_request *head = &request->request;
    for (uint32_t i = 0; i < cluster.run_count; i++) {
        struct wire_reply reply = runs[i].reply;
        const uint64_t first = max_u64(reply.first_sequence, head->first_sequence);
        const uint64_t end = min_u64(reply.first_sequence + reply.record_count,
                                     head->first_sequence + head->record_count);
        if (reply.session != head->session || first >= end) {
            continue;
        }
        if (session->run_count - runs[i].number > SESSION_RUNS_MAX) {
            reply = (struct wire_reply){.status = WIRE_FORGOTTEN};
        } else if (reply.status == WIRE_OK) {
            reply.first_offset += first - reply.first_sequence;
            reply.detail = session->listed.next_sequence;
        }
        reply.first_sequence = first;
        reply.record_count = (uint32_t)(end - first);
        answer_request(request, reply);
    }
}

static void add_record(struct nodes_record record)
{
    record.time_ns = cluster.port->now_ns;
    records[cluster.end++] = record;
}

static void store_records(const struct wire_request *head, const uint8_t *bytes)
{
    const uint8_t *stored = memcpy(data + cluster.data_bytes, bytes, head->request_bytes);
    uint32_t at = 0;
    for (uint32_t i = 0; i < head->record_count; i++) {
        struct record_header header;
        memcpy(&header, stored + at, sizeof header);
        ASSERT(header.session == head->session && header.sequence == head->first_sequence + i);
        ASSERT(header.continues == 0 || i + 1 < head->record_count);
        add_record((struct nodes_record){header.session, header.sequence,
                                         .data = stored + at + sizeof header, .bytes = header.bytes,
                                         .continues = header.continues});
        at += record_body_bytes(header.bytes);
    }
    ASSERT(at == head->request_bytes);
    cluster.data_bytes += at;
}

/* Decide on a complete request that has the next numbers of its session. */
static void
decide(const struct wire_frame *request, const uint8_t *bytes, struct model_session *session)
{
    const struct wire_request *head = &request->request;
    if (request->header.term != cluster.admission) {
        answer_request(request,
                       (struct wire_reply){.status = WIRE_BUSY, .detail = cluster.admission});
        return;
    }
    if (has_trouble(TROUBLE_FULL) || cluster.run_count == RUNS_MAX ||
        head->record_count > RECORDS_MAX - cluster.end ||
        head->request_bytes > DATA_BYTES - cluster.data_bytes) {
        answer_request(request,
                       (struct wire_reply){.status = WIRE_FULL, .detail = cluster.admission++});
        return;
    }
    struct wire_reply reply = {head->session, head->first_sequence,
                               .record_count = head->record_count};
    if (head->conditional && head->expected_offset != cluster.end) {
        reply.status = WIRE_CONDITION;
        reply.detail = cluster.end;
    } else {
        reply.first_offset = cluster.end;
        store_records(head, bytes);
        session->listed.end_offset = cluster.end;
    }
    session->listed.next_sequence += head->record_count;
    runs[cluster.run_count++] = (struct run){reply, session->run_count++};
    if (head->early && reply.status == WIRE_OK) {
        struct wire_reply early = reply;
        early.early = true;
        answer_request(request, early);
    }
    answer_request(request, reply);
}

/* The complete request of the session's present epoch that begins with this number, or nullptr. */
static struct slot *find_held(const struct model_session *session, uint64_t sequence)
{
    for (struct slot *slot = cluster.slots; slot < cluster.slots + SLOTS; slot++) {
        const struct wire_request *head = &slot->last.request;
        if (head->session == session->listed.session && head->epoch == session->listed.epoch &&
            head->first_sequence == sequence && slot->received_bytes == head->request_bytes) {
            return slot;
        }
    }
    return nullptr;
}

static struct slot *stage(const struct wire_frame *request)
{
    const struct wire_request *head = &request->request;
    struct slot *slot = cluster.slots;
    while (slot < cluster.slots + SLOTS && slot->last.header.token != request->header.token) {
        slot++;
    }
    if (slot == cluster.slots + SLOTS) {
        slot = &cluster.slots[cluster.slot_count++ % SLOTS];
        *slot = (struct slot){};
    }
    bool *has_arrived = head->offset + request->payload_bytes == head->request_bytes
                            ? &slot->has_last
                            : &slot->arrived[head->offset / request->payload_bytes];
    slot->last = *request;
    slot->received_bytes += *has_arrived ? 0 : request->payload_bytes;
    *has_arrived = true;
    ASSERT(slot->received_bytes <= head->request_bytes);
    ASSERT(head->request_bytes <= NODES_REQUEST_BYTES_MAX);
    memcpy(slot_bytes[slot - cluster.slots] + head->offset, request->payload,
           request->payload_bytes);
    return slot;
}

static void send_receipt(const struct slot *slot, const struct model_session *session)
{
    const struct wire_request *head = &slot->last.request;
    struct wire_receipt receipt = {head->session, session->listed.next_sequence,
                                   .has_last = slot->has_last};
    for (const struct slot *held; (held = find_held(session, receipt.received_sequence));) {
        receipt.received_sequence += held->last.request.record_count;
    }
    while (head->large && slot->arrived[receipt.first_missing]) {
        receipt.first_missing++;
    }
    for (uint32_t i = 0; i < 64; i++) {
        receipt.arrived |= (uint64_t)slot->arrived[receipt.first_missing + i] << i;
    }
    receipt.asked_end = !head->asks   ? head->request_bytes
                        : head->large ? head->offset + slot->last.payload_bytes
                                      : 0;
    if (head->large || !head->asks || receipt.received_sequence <= head->first_sequence) {
        answer(&slot->last, WIRE_RECEIPT, (struct wire_frame){.receipt = receipt});
    }
}

static void receive_new_records(const struct wire_frame *request, struct model_session *session)
{
    const struct wire_request *head = &request->request;
    if (head->large && has_trouble(TROUBLE_NO_BUFFER)) {
        const struct wire_receipt receipt = {head->session, session->listed.next_sequence,
                                             .is_in_line = true,
                                             .asked_end = head->offset + request->payload_bytes};
        if (head->asks) {
            answer(request, WIRE_RECEIPT, (struct wire_frame){.receipt = receipt});
        }
        return;
    }
    const struct slot *slot = stage(request);
    if (head->asks || slot->received_bytes == head->request_bytes) {
        send_receipt(slot, session);
    }
    for (struct slot *held; (held = find_held(session, session->listed.next_sequence));) {
        decide(&held->last, slot_bytes[held - cluster.slots], session);
        *held = (struct slot){};
    }
}

void receive_request(const struct wire_frame *request)
{
    const struct wire_request *head = &request->request;
    struct model_session *session = session_with_id(head->session);
    struct wire_reply reply = {.status = (uint8_t)readiness(request)};
    ASSERT(head->pipelined && head->wants_next && request->header.term != 0);
    if (reply.status == WIRE_OK && session != nullptr && head->epoch < session->listed.epoch) {
        reply.status = WIRE_FENCED;
        reply.detail = head->epoch + 1 == session->listed.epoch ? session->fenced_sequence : 0;
    } else if (reply.status == WIRE_OK &&
               (session == nullptr || head->epoch != session->listed.epoch ||
                request->header.from_store != session->owner)) {
        reply.status = WIRE_NO_SESSION;
    }
    if (reply.status == WIRE_OK && head->first_sequence >= session->listed.next_sequence) {
        receive_new_records(request, session);
    } else if (head->asks && reply.status == WIRE_OK) {
        ASSERT(head->first_sequence + head->record_count <= session->listed.next_sequence ||
               nodes_may_contradict());
        repeat_outcomes(request, session);
    } else if (head->asks) {
        answer_request(request, reply);
    }
}

/* ---- Other clients. ---- */

void nodes_append_others(uint32_t count)
{
    for (count = min_u32(count, RECORDS_MAX - cluster.end); count > 0; count--) {
        add_record((struct nodes_record){.data = data});
    }
}

void nodes_take_session(const char *name)
{
    struct wire_open open = {.name_bytes = (uint8_t)strlen(name)};
    memcpy(open.name, name, open.name_bytes);
    struct model_session *session = session_with_name(&open, OTHER_CLIENT);
    if (session != nullptr) {
        begin_epoch(session, &open, OTHER_CLIENT);
    }
}
