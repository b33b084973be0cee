/* fetch.c: see fetch.h.
 *
 * Invariant: `pieces` has the first pieces_bytes of the record at `offset`. The next read skips
 * them.
 */
#include "engine/client/fetch.h"

#include <inttypes.h>
#include <string.h>

_Static_assert(FETCH_PAUSE_MIN_NS <= FETCH_PAUSE_MAX_NS, "pauses grow");

uint64_t fetch_memory_bytes(void)
{
    return RECORD_BYTES_MAX + PAGE_BYTES;
}

void fetch_init(struct fetch *fetch,
                struct mem *mem,
                struct client *client,
                const struct fetch_config *config,
                uint64_t now_ns)
{
    ASSERT(config->receive != NULL);
    ASSERT(now_ns > 0);
    *fetch = (struct fetch){
        .client = client,
        .config = *config,
        .offset = CLIENT_OFFSET_MAX,
        .end = FETCH_NO_END,
        .view_only = true,
    };
    wait_limit_begin(&fetch->limit, config->timeout_ns == 0 ? UINT64_MAX : config->timeout_ns,
                     now_ns);
    fetch->pieces = mem_alloc(mem, "fetched record", 1, RECORD_BYTES_MAX, 64);
}

void fetch_range(struct fetch *fetch, uint64_t from, uint64_t end)
{
    ASSERT(from <= CLIENT_OFFSET_MAX);
    ASSERT(!fetch->read_pending);
    fetch->offset = from;
    fetch->end = end;
    fetch->view_only = false;
    fetch->ended = FETCH_ACTIVE;
    fetch->needs_proof = false;
    fetch->next_read_ns = 0;
    fetch->pause_ns = 0;
    fetch->pieces_bytes = 0;
}

void fetch_stop(struct fetch *fetch)
{
    ASSERT(!fetch->view_only);
    fetch->end = fetch->offset;
}

bool fetch_is_done(const struct fetch *fetch)
{
    if (fetch->ended != FETCH_ACTIVE) {
        return true;
    }
    return fetch->view_only ? fetch->view.known : fetch->offset >= fetch->end;
}

/* Read again after a pause, which doubles each time. It is counted from the last read, because a
 * node that follows the log delays its reply until a record is committed. */
static void retry_later(struct fetch *fetch)
{
    uint64_t pause_ns = fetch->pause_ns == 0 ? FETCH_PAUSE_MIN_NS : fetch->pause_ns * 2;
    fetch->pause_ns = pause_ns > FETCH_PAUSE_MAX_NS ? FETCH_PAUSE_MAX_NS : pause_ns;
    fetch->next_read_ns = fetch->read_sent_ns + fetch->pause_ns;
}

/* Whether the next read must be linearizable. */
static bool requires_proof(const struct fetch *fetch)
{
    return fetch->needs_proof || (fetch->view_only && fetch->config.linearizable);
}

bool fetch_reads_leader(const struct fetch *fetch)
{
    return fetch->config.node == 0 || requires_proof(fetch);
}

/* Deliver the record at `offset`, which is complete. `header` is that of its last piece. */
static void deliver(struct fetch *fetch,
                    uint64_t term,
                    const struct record_header *header,
                    const uint8_t *payload,
                    uint32_t bytes)
{
    ASSERT(fetch->offset < fetch->end);
    ASSERT(bytes <= RECORD_BYTES_MAX);
    struct fetch_record record = {
        .offset = fetch->offset,
        .term = term,
        .session = header->session,
        .sequence = header->sequence,
        .payload = payload,
        .bytes = bytes,
    };
    fetch->offset++;
    fetch->pieces_bytes = 0;
    fetch->config.receive(fetch->config.context, &record);
}

/* Deliver the first record of a reply, or store the piece of it. Returns false if it brings
 * nothing. */
static bool deliver_first(struct fetch *fetch,
                          const struct wire_read_reply *reply,
                          const struct record_header *header,
                          const uint8_t *payload)
{
    uint32_t bytes = header->bytes;
    if (fetch->pieces_bytes == 0 && !reply->partial) {
        deliver(fetch, reply->term, header, payload, bytes);
        return true;
    }
    if (bytes > RECORD_BYTES_MAX - fetch->pieces_bytes) {
        return false;
    }
    memcpy(fetch->pieces + fetch->pieces_bytes, payload, bytes);
    fetch->pieces_bytes += bytes;
    if (!reply->partial) {
        deliver(fetch, reply->term, header, fetch->pieces, fetch->pieces_bytes);
        return true;
    }
    return bytes > 0;
}

/* Deliver the records of a reply. Returns false if it has none that continue the range. */
static bool deliver_records(struct fetch *fetch, const struct client_read_result *result)
{
    const struct wire_read_reply *reply = &result->reply;
    if (reply->offset != fetch->offset || reply->skip != fetch->pieces_bytes ||
        reply->record_count == 0) {
        return false;
    }
    uint32_t at = 0;
    for (uint32_t i = 0; i < reply->record_count && fetch->offset < fetch->end; i++) {
        struct record_header record;
        memcpy(&record, result->records + at, sizeof record);
        const uint8_t *payload = result->records + at + sizeof record;
        at += record_body_bytes(record.bytes);
        ASSERT(at <= result->records_bytes); /* The codec has validated them. */
        if (i > 0) {
            deliver(fetch, reply->term, &record, payload, record.bytes);
        } else if (!deliver_first(fetch, reply, &record, payload)) {
            return false;
        }
    }
    return true;
}

static void note_progress(struct fetch *fetch)
{
    fetch->progress_mark = fetch->limit.waited_ns;
    fetch->any_reply = false;
}

static void set_view(struct fetch *fetch, const struct client_read_result *result)
{
    uint64_t committed = result->reply.committed_offset;
    fetch->committed_max = committed > fetch->committed_max ? committed : fetch->committed_max;
    fetch->view = (struct fetch_view){
        .known = true,
        .node = result->node,
        .start_offset = result->reply.start_offset,
        .committed_offset = committed,
        .end_offset = committed,
    };
}

/* ---- The log, and its end. ---- */

/* Whether a reply is from the log that is read. A reply without committed records always counts. */
static bool is_from_log(struct fetch *fetch, const struct client_read_result *result)
{
    if (result->reply.committed_offset == 0) {
        return true;
    }
    if (result->log == 0) {
        retry_later(fetch);
        return false;
    }
    fetch->log = fetch->log == 0 ? result->log : fetch->log;
    if (fetch->log != result->log) {
        fetch->ended = FETCH_OTHER_LOG;
        return false;
    }
    return true;
}

/* Process a reply while `view` is not known. */
static void receive_view(struct fetch *fetch, const struct client_read_result *result)
{
    uint64_t end = result->reply.committed_offset;
    if (!requires_proof(fetch)) {
        set_view(fetch, result);
        fetch->needs_proof = end == 0 || end < fetch->config.expected_end;
        fetch->view.known = !fetch->needs_proof;
        fetch->next_read_ns = fetch->now_ns;
    } else if (!fetch->needs_proof || fetch->config.node == 0) {
        set_view(fetch, result);
        fetch->needs_proof = false;
    } else {
        /* The leader has confirmed the end of the log. The records come from the chosen node, whose
         * view is kept. If that node has no records yet although there are some, ask again. */
        fetch->view.known = fetch->view.committed_offset > 0 || end == 0;
        fetch->view.end_offset = end;
        fetch->needs_proof = false;
        retry_later(fetch);
    }
    if (fetch->view.known) {
        note_progress(fetch);
    }
}

/* Whether the leader's log still has all committed records that were seen before. A new leader may
 * not know yet that they are committed, so only a linearizable read proves that they are lost.
 * A reply without records may be from another log, so the leader's store must be of this one. */
static bool has_known_end(struct fetch *fetch, const struct client_read_result *result)
{
    uint64_t end = result->reply.committed_offset;
    bool is_same_log = result->store_is_known && fetch->log == client_log_number(fetch->client);
    bool proven = fetch->needs_proof && is_same_log;
    bool less = fetch->config.node == 0 && end < fetch->committed_max && end <= fetch->offset;
    fetch->needs_proof = less && !proven;
    if (less && proven) {
        set_view(fetch, result);
        fetch->ended = FETCH_ROLLED_BACK;
    }
    return !less;
}

void fetch_report_end(const struct fetch *fetch, struct fault *fault)
{
    if (fetch->ended == FETCH_OTHER_LOG) {
        fault_set(fault, FAULT_FAILED,
                  "this is another log: the cluster was formatted anew since the last record was "
                  "read. Offsets of the old log are not valid in it: read the new log from its "
                  "start");
        return;
    }
    ASSERT(fetch->ended == FETCH_ROLLED_BACK);
    fault_set(fault, FAULT_FAILED,
              "the log ends at offset %" PRIu64 ", but records up to offset %" PRIu64
              " were committed before: the nodes' disks have returned to older contents",
              fetch->view.end_offset, fetch->committed_max - 1);
}

static void receive_read(void *context, const struct client_read_result *result)
{
    struct fetch *fetch = context;
    ASSERT(fetch->read_pending);
    fetch->read_pending = false;
    if (result->outcome == CLIENT_UNANSWERED) {
        fetch->next_read_ns = fetch->now_ns; /* The timeout was a pause already. */
        return;
    }
    fetch->any_reply = true;
    uint8_t leader = result->reply.leader;
    fetch->unknown_leader = client_has_node(fetch->client, leader) ? 0 : leader;
    if (fetch_reads_leader(fetch) && leader != result->node) {
        retry_later(fetch);
        return;
    }
    enum wire_status status = (enum wire_status)result->reply.status;
    if (status != WIRE_OK && status != WIRE_TRIMMED) {
        retry_later(fetch);
        return;
    }
    if (!is_from_log(fetch, result)) {
        return;
    }
    if (fetch->view_only) {
        receive_view(fetch, result);
        return;
    }
    if (!has_known_end(fetch, result)) {
        retry_later(fetch);
        return;
    }
    if (!fetch->view.known || fetch->config.follows) {
        note_progress(fetch);
    }
    set_view(fetch, result);
    if (status == WIRE_TRIMMED) {
        fetch->ended = FETCH_TRIMMED;
    } else if (deliver_records(fetch, result)) {
        note_progress(fetch);
        fetch->pause_ns = 0;
        fetch->next_read_ns = fetch->now_ns;
    } else {
        retry_later(fetch);
    }
}

uint32_t fetch_poll(struct fetch *fetch, uint64_t now_ns)
{
    ASSERT(now_ns > 0);
    fetch->now_ns = now_ns;
    wait_limit_poll(&fetch->limit, now_ns);
    uint32_t work = client_poll(fetch->client, now_ns);
    if (fetch->log != 0 && fetch->log != client_log_number(fetch->client) &&
        !fetch_is_done(fetch)) {
        fetch->ended = FETCH_OTHER_LOG; /* The client knows it from other replies. */
    }
    if (fetch->read_pending || fetch_is_done(fetch) || now_ns < fetch->next_read_ns) {
        return work;
    }
    struct client_read read = {
        .node = requires_proof(fetch) ? 0 : fetch->config.node,
        .what = {.offset = fetch->offset,
                 .skip = fetch->pieces_bytes,
                 .linearizable = requires_proof(fetch),
                 .waits = !fetch->view_only},
        .done = receive_read,
        .context = fetch,
    };
    fetch->read_sent_ns = now_ns;
    fetch->read_pending = client_read(fetch->client, now_ns, &read);
    ASSERT(fetch->read_pending);
    return work + 1;
}

uint64_t fetch_deadline_ns(const struct fetch *fetch)
{
    uint64_t next_ns =
        fetch->read_pending ? client_deadline_ns(fetch->client) : fetch->next_read_ns;
    if (fetch_is_done(fetch)) {
        return fetch->read_pending ? next_ns : UINT64_MAX;
    }
    uint64_t limit_ns = wait_limit_deadline_ns(&fetch->limit, fetch->progress_mark);
    return next_ns < limit_ns ? next_ns : limit_ns;
}

bool fetch_has_timed_out(const struct fetch *fetch)
{
    return wait_limit_is_over(&fetch->limit, fetch->progress_mark);
}
