/* session_model.c: see session_model.h. */
#include "tests/support/requests/session_model.h"

#include "engine/base/level.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t FIRST_SESSION = 100; /* An id is this plus the place of the registration. */

/* The leader has no pending replies or requests, and a new admission number. */
static void begin_term(struct session_model *model)
{
    model->answer_count = 0;
    staging_reset(&model->staging);
    model->admission = wire_first_admission(model->nodes.term);
    model->admission_is_spent = false;
}

struct session_model *session_model_open(uint64_t seed)
{
    struct session_model *model = calloc(1, sizeof *model);
    ASSERT(model != nullptr);
    model_nodes_open(&model->nodes, seed);
    const int result = mem_open_untouched(&model->mem, staging_memory_bytes());
    ASSERT(result == 0);
    staging_init(&model->staging, &model->mem);
    begin_term(model);
    model->names_max = SESSION_MODEL_MAX;
    model->commits_at_once = true;
    model->offsets_kept = UINT64_MAX;
    return model;
}

void session_model_close(struct session_model *model)
{
    model_nodes_close(&model->nodes);
    mem_close(&model->mem);
    for (uint32_t i = 0; i < model->log_count; i++) {
        free(model->log[i].payload);
    }
    for (uint32_t i = 0; i < SESSION_MODEL_MAX; i++) {
        free(model->sessions[i].places);
    }
    free(model);
}

/* ---- The log, and the sessions that follow from it. ---- */

static struct model_session *session_by_id(struct session_model *model, uint64_t id)
{
    for (uint32_t i = 0; i < model->session_count; i++) {
        if (model->sessions[i].id == id && !model->sessions[i].gone) {
            return &model->sessions[i];
        }
    }
    return nullptr;
}

static struct model_session *
session_by_name(struct session_model *model, const struct wire_open *open, uint64_t owner)
{
    for (uint32_t i = 0; i < model->session_count; i++) {
        struct model_session *session = &model->sessions[i];
        bool same = session->name_bytes == open->name_bytes &&
                    memcmp(session->name, open->name, open->name_bytes) == 0;
        if (!session->gone && same && (open->name_bytes > 0 || session->owner == owner)) {
            return session;
        }
    }
    return nullptr;
}

static struct model_session *session_make(struct session_model *model,
                                          const struct model_entry *entry)
{
    ASSERT(model->session_count < SESSION_MODEL_MAX);
    struct model_session *session = &model->sessions[model->session_count++];
    uint32_t *places = session->places;
    *session = (struct model_session){.id = entry->session, .next = 1, .places = places};
    if (places == nullptr) {
        session->places = calloc(SESSION_MODEL_LOG, sizeof *places);
        ASSERT(session->places != nullptr);
    }
    memcpy(session->name, entry->name, entry->name_bytes);
    session->name_bytes = entry->name_bytes;
    return session;
}

static void apply(struct session_model *model, uint32_t place)
{
    const struct model_entry *entry = &model->log[place];
    struct model_session *session = session_by_id(model, entry->session);
    switch (entry->kind) {
    case RECORD_APPEND:
        model->next_offset++;
        if (session == nullptr) {
            return;
        }
        break;
    case RECORD_REFUSED:
        break;
    case RECORD_REGISTER:
        session = session == nullptr ? session_make(model, entry) : session;
        session->owner = entry->owner;
        session->epoch = entry->epoch;
        return;
    default:
        ASSERT(entry->kind == MODEL_EXPIRE);
        session->gone = true;
        return;
    }
    ASSERT(session != nullptr);
    ASSERT(entry->sequence == session->next);
    session->places[session->next++] = place;
}

static struct model_entry *push(struct session_model *model, uint8_t kind)
{
    ASSERT(model->log_count < SESSION_MODEL_LOG);
    struct model_entry *entry = &model->log[model->log_count++];
    *entry = (struct model_entry){.kind = kind, .offset = model->next_offset};
    return entry;
}

static void truncate_log(struct session_model *model, uint32_t log_count)
{
    ASSERT(log_count >= model->committed);
    while (model->log_count > log_count) {
        free(model->log[--model->log_count].payload);
    }
    model->session_count = 0;
    model->next_offset = 0;
    for (uint32_t i = 0; i < log_count; i++) {
        apply(model, i);
    }
}

void session_model_append(struct session_model *model)
{
    (void)push(model, RECORD_APPEND);
    apply(model, model->log_count - 1);
    model->committed += model->commits_at_once;
}

void session_model_expire(struct session_model *model, uint64_t session)
{
    push(model, MODEL_EXPIRE)->session = session;
    apply(model, model->log_count - 1);
    session_model_commit(model, model->log_count);
}

const struct model_entry *session_model_record(const struct session_model *model, uint64_t offset)
{
    for (uint32_t i = 0; i < model->log_count; i++) {
        if (model->log[i].kind == RECORD_APPEND && model->log[i].offset == offset) {
            return &model->log[i];
        }
    }
    return nullptr;
}

/* ---- Answers. ---- */

static void queue_answer(struct session_model *model, struct model_answer *answer, uint32_t place)
{
    ASSERT(model->answer_count < SESSION_MODEL_ANSWERS);
    answer->place = place;
    model->answers[model->answer_count++] = *answer;
}

static void send_due_answers(struct session_model *model)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < model->answer_count; i++) {
        struct model_answer *answer = &model->answers[i];
        if (answer->place <= model->committed) {
            model_nodes_send(&model->nodes, answer->to, &answer->frame);
        } else {
            model->answers[kept++] = *answer;
        }
    }
    model->answer_count = kept;
}

void session_model_commit(struct session_model *model, uint32_t count)
{
    uint32_t left = model->log_count - model->committed;
    model->committed += count < left ? count : left;
    send_due_answers(model);
}

void session_model_elect(struct session_model *model, uint8_t leader, uint32_t log_count)
{
    truncate_log(model, log_count);
    model_nodes_elect(&model->nodes, leader);
    begin_term(model);
}

void session_model_format(struct session_model *model)
{
    model_nodes_format(&model->nodes);
    model->committed = 0;
    truncate_log(model, 0);
    begin_term(model);
}

/* ---- Sessions. ---- */

static struct model_answer answer_to(const struct session_model *model,
                                     const struct model_request *request,
                                     enum wire_kind kind)
{
    return (struct model_answer){.to = request->from,
                                 .frame = model_nodes_reply(&model->nodes, request, kind)};
}

static uint32_t name_count(const struct session_model *model)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < model->session_count; i++) {
        count += !model->sessions[i].gone && model->sessions[i].name_bytes > 0;
    }
    return count;
}

/* Reply with the number of names, but without the names. */
static void receive_sessions(struct session_model *model, const struct model_request *request)
{
    ASSERT(request->frame.sessions.after == WIRE_SESSIONS_NONE);
    struct model_answer answer = answer_to(model, request, WIRE_SESSIONS_REPLY);
    struct wire_sessions_reply *reply = &answer.frame.sessions_reply;
    reply->leader = model_nodes_hint(&model->nodes, request->node);
    if (request->node == model->nodes.leader) {
        reply->leads = true;
        reply->level = LEVEL_NEWEST;
        reply->named = name_count(model);
        reply->max = model->names_max;
    }
    queue_answer(model, &answer, 0);
}

static void receive_open(struct session_model *model, const struct model_request *request)
{
    const struct wire_open *open = &request->frame.open;
    const uint64_t owner = request->frame.header.from_store;
    const bool leads = request->node == model->nodes.leader;
    struct model_answer answer = answer_to(model, request, WIRE_OPEN_REPLY);
    struct wire_open_reply *reply = &answer.frame.open_reply;
    reply->leader = model_nodes_hint(&model->nodes, request->node);
    model->opens++;
    if (!leads || prng_chance(&model->nodes.prng, model->busy_ppm)) {
        reply->status = leads ? WIRE_BUSY : WIRE_NOT_LEADER;
        queue_answer(model, &answer, 0);
        return;
    }
    struct model_session *session = session_by_name(model, open, owner);
    uint32_t epoch = session == nullptr ? 0 : session->epoch;
    if ((session == nullptr || session->owner != owner) && open->epoch != epoch) {
        reply->status = WIRE_FENCED;
        reply->epoch = epoch;
        queue_answer(model, &answer, model->log_count);
        return;
    }
    if (session == nullptr || session->owner != owner) {
        bool is_new = session == nullptr && open->name_bytes > 0;
        if (model->full || (is_new && name_count(model) >= model->names_max)) {
            reply->status = WIRE_FULL;
            queue_answer(model, &answer, 0);
            return;
        }
        uint64_t id = session == nullptr ? FIRST_SESSION + model->log_count : session->id;
        struct model_entry *entry = push(model, RECORD_REGISTER);
        entry->session = id;
        entry->owner = owner;
        entry->epoch = epoch + 1;
        entry->name_bytes = open->name_bytes;
        memcpy(entry->name, open->name, open->name_bytes);
        apply(model, model->log_count - 1);
        session = session_by_id(model, id);
    }
    reply->session = session->id;
    reply->epoch = session->epoch;
    reply->next_sequence = session->next;
    queue_answer(model, &answer, model->log_count);
}

/* ---- Decisions about complete requests. ---- */

/* Reply to the records of a request by what the log contains: one reply for each run of
 * records with the same result, or several ones with splits_replies. Records below `new_sequence`
 * are repeated. */
static void answer_records(struct session_model *model,
                           struct model_answer *answer,
                           const struct model_session *session,
                           const struct wire_request *request,
                           uint64_t new_sequence)
{
    uint64_t first = request->first_sequence;
    const uint64_t end = first + request->record_count;
    while (first < end) {
        struct wire_reply *reply = &answer->frame.reply;
        uint32_t place = session->places[first];
        const struct model_entry *entry = &model->log[place];
        bool forgotten = session->next - first > model->offsets_kept;
        *reply = (struct wire_reply){
            .session = session->id,
            .first_sequence = first,
            .record_count = 1,
            .status = entry->kind == RECORD_REFUSED ? WIRE_CONDITION
                      : forgotten                   ? WIRE_FORGOTTEN
                                                    : WIRE_OK,
            .leader = model->nodes.leader,
        };
        if (reply->status == WIRE_CONDITION) {
            reply->detail = entry->offset;
        } else if (reply->status == WIRE_OK) {
            reply->first_offset = entry->offset;
            reply->detail = request->wants_next && first < new_sequence ? new_sequence : 0;
        }
        while (++first < end &&
               !(model->splits_replies && prng_chance(&model->nodes.prng, 50000))) {
            const struct model_entry *next = &model->log[session->places[first]];
            bool follows = next->kind == entry->kind && first != new_sequence &&
                           (session->next - first > model->offsets_kept) == forgotten &&
                           (entry->kind == RECORD_REFUSED
                                ? next->offset == entry->offset
                                : next->offset == entry->offset + reply->record_count);
            if (!follows) {
                break;
            }
            reply->record_count++;
        }
        queue_answer(model, answer, session->places[first - 1] + 1);
    }
}

/* A repeated number must have the same bytes. */
static void check_repeated(const struct model_entry *old,
                           const struct record_header *header,
                           const uint8_t *payload)
{
    bool refused = old->kind == RECORD_REFUSED;
    ASSERT(refused || old->bytes == header->bytes);
    ASSERT(refused || memcmp(old->payload, payload, header->bytes) == 0);
}

static void append_record(struct session_model *model,
                          struct model_entry *entry,
                          const struct record_header *header,
                          const uint8_t *payload)
{
    entry->sequence = header->sequence;
    entry->bytes = header->bytes;
    if (entry->kind == RECORD_APPEND) {
        entry->payload = malloc(header->bytes + 1);
        ASSERT(entry->payload != nullptr);
        memcpy(entry->payload, payload, header->bytes);
    }
    apply(model, model->log_count - 1);
}

/* Append or refuse the records with new numbers, and check the repeated ones. */
static void append_records(struct session_model *model,
                           const struct model_session *session,
                           const struct wire_request *request,
                           const uint8_t *records)
{
    bool refused = false;
    bool decided = false;
    uint32_t at = 0;
    uint64_t id = session->id;
    for (uint32_t i = 0; i < request->record_count; i++) {
        struct record_header header;
        memcpy(&header, records + at, sizeof header);
        const uint8_t *payload = records + at + sizeof header;
        at += record_body_bytes(header.bytes);
        if (header.sequence < session->next) {
            check_repeated(&model->log[session->places[header.sequence]], &header, payload);
            continue;
        }
        if (!decided) {
            refused = request->conditional && request->expected_offset != model->next_offset;
            decided = true;
        }
        struct model_entry *entry = push(model, refused ? RECORD_REFUSED : RECORD_APPEND);
        entry->session = id;
        entry->epoch = request->epoch;
        append_record(model, entry, &header, payload);
    }
}

/* Whether the session is the sender's, and lacks records of the request. Otherwise the head of the
 * request suffices for the reply. */
static bool has_new_records(const struct model_session *session,
                            const struct client_request *request)
{
    const struct wire_request *head = &request->head;
    return session != nullptr && session->epoch == head->epoch &&
           session->owner == request->client &&
           head->first_sequence + head->record_count > session->next;
}

/* A frame from the leader to the sender of a request. */
static struct model_answer leader_answer(const struct session_model *model,
                                         const struct client_request *request,
                                         enum wire_kind kind)
{
    const struct model_request asked = {
        .node = model->nodes.leader,
        .from = request->address,
        .frame.header = {.from_incarnation = request->client_incarnation, .token = request->token}};
    return answer_to(model, &asked, kind);
}

static struct wire_reply
refusal_of(const struct wire_request *head, enum wire_status status, uint8_t leader)
{
    return (struct wire_reply){.session = head->session,
                               .first_sequence = head->first_sequence,
                               .record_count = head->record_count,
                               .status = (uint8_t)status,
                               .leader = leader};
}

/* A refusal that describes the log waits for its commit. */
static void refuse(struct session_model *model,
                   const struct client_request *request,
                   enum wire_status status,
                   uint64_t detail)
{
    struct model_answer answer = leader_answer(model, request, WIRE_REPLY);
    answer.frame.reply = refusal_of(&request->head, status, model->nodes.leader);
    answer.frame.reply.detail = detail;
    const bool is_final = status == WIRE_FENCED || status == WIRE_NO_SESSION;
    queue_answer(model, &answer, is_final ? model->log_count : 0);
}

/* After WIRE_FULL the admission number rises, so that no late copy of that request is accepted. */
static enum wire_status admit(struct session_model *model, const struct client_request *request)
{
    ASSERT(request->admission != 0);
    if (model->full) {
        model->admission_is_spent = true;
        return WIRE_FULL;
    }
    model->admission += model->admission_is_spent;
    model->admission_is_spent = false;
    return request->admission == model->admission ? WIRE_OK : WIRE_BUSY;
}

/* `records` may be nullptr unless the request has the next record of its session. */
static void
decide(struct session_model *model, const struct client_request *request, const uint8_t *records)
{
    const struct wire_request *head = &request->head;
    const struct model_session *session = session_by_id(model, head->session);
    const bool is_new = has_new_records(session, request);
    model->requests++;
    if (session == nullptr) {
        /* A later leader may have registered a session beyond the end of this log. */
        const bool is_ahead = head->session >= FIRST_SESSION + model->log_count;
        refuse(model, request, is_ahead ? WIRE_BUSY : WIRE_NO_SESSION, 0);
        return;
    }
    if (head->epoch != session->epoch) {
        ASSERT(head->epoch < session->epoch);
        refuse(model, request, WIRE_FENCED, session->next);
        return;
    }
    if (request->client != session->owner) {
        refuse(model, request, WIRE_NO_SESSION, 0);
        return;
    }
    if (model->busy_count > 0 || (is_new && prng_chance(&model->nodes.prng, model->busy_ppm))) {
        model->busy_count -= model->busy_count > 0;
        refuse(model, request, WIRE_BUSY, 0);
        return;
    }
    const enum wire_status status = is_new ? admit(model, request) : WIRE_OK;
    if (status != WIRE_OK) {
        refuse(model, request, status, model->admission);
        return;
    }
    const uint64_t new_sequence = session->next;
    if (records != nullptr) {
        append_records(model, session, head, records);
    }
    struct model_answer answer = leader_answer(model, request, WIRE_REPLY);
    answer_records(model, &answer, session, head, new_sequence);
}

/* ---- The frames of requests. ---- */

/* Decide about the complete requests, unless their sessions lack earlier ones. */
static void release_requests(struct session_model *model)
{
    struct staging *staging = &model->staging;
    const struct staging_request *staged;
    while ((staged = staging_next(staging)) != nullptr) {
        const struct client_request *request = &staged->request;
        const struct model_session *session = session_by_id(model, request->head.session);
        if (has_new_records(session, request) && request->head.first_sequence > session->next) {
            staging_defer_next(staging);
            continue;
        }
        staging_serve_next(staging);
        decide(model, request, staged->bytes);
        staging_resume(staging, request, model->now_ns);
    }
}

/* Report missing frames if the frame asks, and correct such a report if the frame `completes` its
 * request. */
static void send_receipt(struct session_model *model,
                         struct staging_request *staged,
                         const struct client_request *request,
                         bool completes)
{
    const struct wire_request *head = &request->head;
    const uint64_t next_sequence = session_by_id(model, head->session)->next;
    struct wire_receipt receipt = {
        .session = head->session,
        .received_sequence = staging_received_end(&model->staging, request, next_sequence)};
    const bool was_reported =
        head->asks ? staging_was_overtaken(&model->staging, request) : staged->has_receipt;
    if (head->asks && receipt.received_sequence < head->first_sequence + head->record_count) {
        staged->has_receipt = true;
        receipt.arrived = staged->arrived;
        receipt.has_last = staged->last_bytes > 0;
    } else if (completes && was_reported && head->wants_next) {
        receipt.arrived = UINT64_MAX;
        receipt.has_last = true;
        receipt.asked_end = head->asks ? 0 : head->request_bytes;
    } else {
        return;
    }
    struct model_answer answer = leader_answer(model, request, WIRE_RECEIPT);
    answer.frame.receipt = receipt;
    queue_answer(model, &answer, 0);
    model->receipts++;
}

static void stage(struct session_model *model,
                  const struct client_request *request,
                  const struct wire_frame *frame)
{
    struct staging *staging = &model->staging;
    struct staging_request *staged = staging_find(staging, request);
    if (staged == nullptr) {
        const uint64_t next_sequence = session_by_id(model, request->head.session)->next;
        staged = staging_begin(staging, request, request->head.first_sequence > next_sequence,
                               model->now_ns);
        ASSERT(staged != nullptr);
    }
    ASSERT(staging_has_head(staged, &request->head));
    const bool completes = staging_put(staging, staged, frame, model->now_ns);
    if (completes) {
        ASSERT(staging_check(staging, staged));
        staging_make_ready(staging, staged);
    }
    send_receipt(model, staged, request, completes);
    release_requests(model);
}

/* Of the frames of a request that is not staged, only the one that asks gets a reply. */
static void receive_request(struct session_model *model, const struct model_request *received)
{
    const struct wire_frame *frame = &received->frame;
    const struct client_request request = {
        .head = frame->request,
        .client = frame->header.from_store,
        .client_incarnation = frame->header.from_incarnation,
        .token = frame->header.token,
        .admission = frame->header.term,
        .address = received->from,
    };
    ASSERT(request.head.pipelined && !request.head.large);
    if (received->node != model->nodes.leader) {
        if (request.head.asks) {
            struct model_answer answer = answer_to(model, received, WIRE_REPLY);
            answer.frame.reply = refusal_of(&request.head, WIRE_NOT_LEADER,
                                            model_nodes_hint(&model->nodes, received->node));
            queue_answer(model, &answer, 0);
            model->requests++;
        }
    } else if (has_new_records(session_by_id(model, request.head.session), &request)) {
        stage(model, &request, frame);
    } else if (request.head.asks) {
        const bool is_whole = frame->payload_bytes == request.head.request_bytes;
        decide(model, &request, is_whole ? frame->payload : nullptr);
    }
}

static void receive(void *context, const struct model_request *request)
{
    if (request->frame.header.kind == WIRE_OPEN) {
        receive_open(context, request);
    } else if (request->frame.header.kind == WIRE_SESSIONS) {
        receive_sessions(context, request);
    } else {
        ASSERT(request->frame.header.kind == WIRE_REQUEST);
        receive_request(context, request);
    }
}

void session_model_step(struct session_model *model, uint64_t now_ns)
{
    model->now_ns = now_ns;
    model_nodes_poll(&model->nodes, receive, model);
    session_model_commit(model, model->commits_at_once ? model->log_count : 0);
}
