/* repair.c: see repair.h. */
#include "engine/replica/repair/repair.h"

#include "engine/base/time/units.h"
#include "engine/replica/repair/comparison.h"

#include <errno.h>

uint64_t repair_memory_bytes(void)
{
    return requester_memory_bytes() + (1ull + REPAIR_READS) * ENTRY_BYTES_MAX + 2ull * PAGE_BYTES;
}

void repair_init(struct repair *repair, struct mem *mem)
{
    *repair = (struct repair){0};
    requester_init(&repair->requester, mem);
    repair->answer = mem_alloc(mem, "repair reply", 1, ENTRY_BYTES_MAX, PAGE_BYTES);
    uint8_t *buffers = mem_alloc(mem, "repair reads", REPAIR_READS, ENTRY_BYTES_MAX, PAGE_BYTES);
    for (uint32_t i = 0; i < REPAIR_READS; i++) {
        repair->jobs[i].buffer = buffers + (uint64_t)i * ENTRY_BYTES_MAX;
    }
}

/* ---- Requests of this node ---- */

/* Request the next entry that the repair of the log needs, if there is one. */
static void request_next(struct repair *repair)
{
    repair->trimmed_by = 0;
    requester_want(&repair->requester, repair->log_repair.state == LOG_REPAIR_WANTS
                                           ? &repair->log_repair.want
                                           : nullptr);
}

int repair_begin(struct repair *repair, const struct log_repair_config *config, struct fault *fault)
{
    ASSERT(!repair->active);
    int result = log_repair_begin(&repair->log_repair, config, fault);
    if (result != 0) {
        return result;
    }
    repair->active = true;
    request_next(repair);
    return 0;
}

uint64_t repair_deadline_ns(const struct repair *repair)
{
    ASSERT(repair->active);
    return requester_deadline_ns(&repair->requester);
}

uint32_t repair_send_requests(struct repair *repair, const struct replica_context *context)
{
    ASSERT(repair->active);
    return requester_send(&repair->requester, context);
}

int repair_receive(struct repair *repair,
                   const struct replica_context *context,
                   const struct wire_frame *frame,
                   struct fault *fault)
{
    uint8_t *entry = requester_receive(&repair->requester, context, frame);
    if (entry == nullptr) {
        return 0;
    }
    uint64_t restored_before = repair->log_repair.entries_restored;
    int result = log_repair_write(&repair->log_repair, entry, fault);
    /* The entry begins below the start of the log, so no leader created it. */
    if (result == -EINVAL) {
        context->counters->fragments_refused++;
        requester_discard(&repair->requester);
        return 0;
    }
    context->counters->entries_mended += repair->log_repair.entries_restored - restored_before;
    request_next(repair);
    return result;
}

/* Whether a snapshot may replace this log. Its intact entries are dropped too, so a majority of the
 * voters must have them, or the only other one. */
static bool is_replaceable(const struct repair *repair, const struct replica_context *context)
{
    uint32_t voters = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < context->peer_count; i++) {
        const struct replica_peer *peer = &context->peers[i];
        voters += !peer->is_learner;
        count += !peer->is_learner && (repair->trimmed_by >> peer->id & 1) != 0;
    }
    return 2 * count > voters + 1 || (count == voters && count > 0);
}

void repair_refused(struct repair *repair,
                    const struct replica_context *context,
                    const struct wire_frame *frame)
{
    ASSERT(repair->active);
    const struct wire_repair_reply *reply = &frame->repair_reply;
    const struct entry_id last = {.term = reply->last.term, .index = reply->last.index};
    const struct log_repair *log_repair = &repair->log_repair;
    bool is_wanted = log_repair->state == LOG_REPAIR_WANTS &&
                     reply->id.term == log_repair->want.id.term &&
                     reply->id.index == log_repair->want.id.index;
    /* A log that ends at the vote threshold or above has every entry that was committed with this
     * node's acknowledgement. If it lacks the wanted entry, this node may drop that entry, too
     * (docs/internals/storage.md, "Repair"). */
    bool has_all = is_wanted && entry_id_compare(last, log_repair->found.vote_threshold) >= 0;
    if (has_all && reply->what == WIRE_REPAIR_TRIMMED) {
        repair->trimmed_by |= 1ull << frame->header.from;
    }
    if (has_all && (reply->what == WIRE_REPAIR_ABSENT || is_replaceable(repair, context))) {
        context->counters->mends_given_up++;
        log_repair_give_up(&repair->log_repair);
        request_next(repair);
        return;
    }
    requester_refused(&repair->requester, context, frame);
}

/* ---- Requests of other nodes ---- */

static struct wire_frame answer_frame(const struct replica_context *context,
                                      enum wire_kind kind,
                                      const struct repair_request *request)
{
    struct wire_frame frame = {.header =
                                   replica_context_header(context, kind, request->header.from)};
    frame.header.to_incarnation = request->header.from_incarnation;
    frame.header.token = request->header.token;
    return frame;
}

/* Whether this log has no damage and no missing end. */
static bool log_is_intact(const struct replica_context *context)
{
    return !context->repairing && raft_vote_threshold(context->raft).index == 0;
}

static void send_result(const struct replica_context *context,
                        const struct repair_request *request,
                        const struct wanted_entry *want,
                        enum wire_repair_result reason)
{
    struct wire_frame frame = answer_frame(context, WIRE_REPAIR_REPLY, request);
    frame.repair_reply = (struct wire_repair_reply){
        .what = reason,
        .id = {.term = want->id.term, .index = want->id.index},
    };
    if (log_is_intact(context)) {
        frame.repair_reply.last =
            (struct entry_id){.term = context->log->last.term, .index = context->log->last.index};
    }
    outbox_put(context->outbox, request->address, &frame);
    context->counters->mend_denials += reason == WIRE_REPAIR_ABSENT;
}

/* Queue all fragments of an entry, whose bytes must not change until the outbox is flushed. */
static void send_entry(const struct replica_context *context,
                       const struct repair_request *request,
                       const uint8_t *entry)
{
    struct wire_frame frame = answer_frame(context, WIRE_REPAIR_ENTRY, request);
    frame.goes_alone = true; /* A request does not say whether an earlier answer was lost. */
    /* Every node and path accepts the smallest frames. Only a stream finds out whether larger ones
     * arrive. */
    frame.entry = reassembly_describe(entry, wire_fragment_bytes(ENTRY_FRAME_BYTES_MIN));
    uint32_t used = frame.entry.used_bytes - NODE_HEADER_BYTES;
    for (uint32_t offset = 0; offset < used;) {
        offset = reassembly_fragment(&frame, entry, offset);
        outbox_put(context->outbox, request->address, &frame);
        context->counters->fragments_sent++;
    }
    context->counters->mend_answers++;
}

static struct comparison comparison_of(const struct repair_request *request,
                                       const struct wanted_entry *want)
{
    return (struct comparison){*want, (uint32_t)request->header.token};
}

/* Answer without reading the disk, if possible. Returns false if it is not. */
static bool answer_from_memory(const struct replica_context *context,
                               const struct repair_request *request,
                               const struct wanted_entry *want)
{
    const struct log *log = context->log;
    if (want->id.index <= log->start.last.index) {
        send_result(context, request, want, WIRE_REPAIR_TRIMMED);
        return true;
    }
    if (want->id.index > log->last.index) {
        send_result(context, request, want,
                    log_is_intact(context) ? WIRE_REPAIR_ABSENT : WIRE_REPAIR_FAULTY);
        return true;
    }
    uint64_t term = raft_entry_term(context->raft, want->id.index);
    if (term != 0 && term != want->id.term) {
        send_result(context, request, want, WIRE_REPAIR_ABSENT);
        return true;
    }
    if (wire_is_comparison(&request->header)) {
        const struct comparison peer = comparison_of(request, want);
        enum wire_repair_result result = comparison_by_memory(context, &peer);
        if (result != WIRE_REPAIR_FAULTY) {
            send_result(context, request, want, result);
        }
        return result != WIRE_REPAIR_FAULTY;
    }
    const uint8_t *bytes = log_bytes(log, want->id.index);
    if (bytes == nullptr) {
        return false;
    }
    send_entry(context, request, bytes);
    return true;
}

/* Read the pages below the end of the entry. log_repair_find() finds where it begins. */
static void answer_from_disk(struct repair *repair,
                             const struct replica_context *context,
                             const struct repair_request *request,
                             const struct wanted_entry *want)
{
    uint64_t start = context->log->start.position;
    if (want->end_position <= start || want->end_position > context->durable_position) {
        send_result(context, request, want, WIRE_REPAIR_FAULTY);
        return;
    }
    for (uint32_t i = 0; i < REPAIR_READS; i++) {
        struct repair_job *job = &repair->jobs[i];
        if (job->state == REPAIR_FREE) {
            uint64_t available_bytes = want->end_position - start;
            job->bytes =
                available_bytes < ENTRY_BYTES_MAX ? (uint32_t)available_bytes : ENTRY_BYTES_MAX;
            job->position = want->end_position - job->bytes;
            job->request = *request;
            job->want = *want;
            job->state = REPAIR_WANTED;
            return;
        }
    }
    context->counters->mend_dropped++;
}

void repair_answer(struct repair *repair,
                   const struct replica_context *context,
                   const struct wire_frame *frame,
                   struct nic_address from)
{
    const struct repair_request request = {frame->header, from};
    const struct wanted_entry want = {
        .id = {.term = frame->repair_request.id.term, .index = frame->repair_request.id.index},
        .end_position = frame->repair_request.end_position,
    };
    bool may_send_entry = repair->active || !wire_is_comparison(&frame->header);
    /* A node without a term has no entries, and peers reject frames of term 0. */
    if (replica_context_term(context) == 0 ||
        (may_send_entry && repair->answered == REPAIR_ANSWERS_MAX)) {
        context->counters->mend_dropped++;
        return;
    }
    repair->answered += may_send_entry;
    if (!repair->active) {
        if (!answer_from_memory(context, &request, &want)) {
            answer_from_disk(repair, context, &request, &want);
        }
        return;
    }
    /* The outbox may still use the buffer for the previous answer. */
    (void)outbox_flush(context->outbox);
    if (log_repair_read(&repair->log_repair, &want, repair->answer)) {
        send_entry(context, &request, repair->answer);
        context->counters->mend_answers_faulty++;
    } else {
        send_result(context, &request, &want, WIRE_REPAIR_FAULTY);
    }
}

uint32_t repair_serve(struct repair *repair, const struct replica_context *context)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < REPAIR_READS; i++) {
        struct repair_job *job = &repair->jobs[i];
        if (job->state != REPAIR_READY || repair->answered == REPAIR_ANSWERS_MAX) {
            continue;
        }
        repair->answered++;
        const uint8_t *entry =
            log_repair_find(&job->want, context->header.cluster, job->buffer, job->bytes);
        if (wire_is_comparison(&job->request.header)) {
            const struct comparison peer = comparison_of(&job->request, &job->want);
            send_result(context, &job->request, &job->want,
                        comparison_by_pages(context, &peer, job->buffer, job->bytes));
        } else if (entry != nullptr) {
            send_entry(context, &job->request, entry);
        } else {
            damaged_ranges_note(context->damaged_ranges, job->want.end_position - PAGE_BYTES);
            send_result(context, &job->request, &job->want, WIRE_REPAIR_FAULTY);
        }
        job->state = REPAIR_FREE;
        count++;
    }
    return count;
}

uint64_t repair_read_deadline_ns(const struct repair *repair)
{
    bool any_wanted = false;
    for (uint32_t i = 0; i < REPAIR_READS; i++) {
        any_wanted = any_wanted || repair->jobs[i].state == REPAIR_WANTED;
    }
    return any_wanted ? repair->read_due_ns : UINT64_MAX;
}

bool repair_may_read(const struct repair *repair, const struct replica_context *context)
{
    return context->now_ns >= repair->read_due_ns;
}

void repair_reading(struct repair *repair,
                    const struct replica_context *context,
                    struct repair_job *job)
{
    ASSERT(job->state == REPAIR_WANTED);
    job->state = REPAIR_READING;
    repair->read_due_ns = context->now_ns + job->bytes * NS_PER_SEC / context->catchup_bytes_per_s;
    context->counters->disk_fetches++;
}
