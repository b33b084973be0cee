/* cluster_model.c: see cluster_model.h.
 *
 * Each record has an entry of its own, whose index is the record's offset plus one.
 */
#include "tests/support/client/cluster_model.h"

#include "engine/base/min_max.h"

#include <stdlib.h>
#include <string.h>

constexpr uint64_t LOG_BYTES = 4 << 20; /* The whole log stays in memory. */

static void start_nodes(struct cluster_model *model)
{
    const uint64_t bytes = log_memory_bytes(LOG_BYTES) + MODEL_NODES * reader_memory_bytes();
    const int result = mem_open_untouched(&model->mem, bytes + 16 * PAGE_BYTES);
    ASSERT(result == 0);
    log_init(&model->log, &model->mem, LOG_BYTES);
    log_begin(&model->log, &(struct log_start){}, (struct log_disk){.ring_bytes = LOG_BYTES});
    for (uint32_t i = 0; i < MODEL_NODES; i++) {
        reader_init(&model->readers[i].reader, &model->mem, prng_next(&model->nodes.prng));
        model->readers[i].outbox.nic = &model->nodes.net.ports[i].nic;
    }
}

struct cluster_model *model_open(uint64_t seed)
{
    struct cluster_model *model = calloc(1, sizeof *model);
    ASSERT(model != nullptr);
    model_nodes_open(&model->nodes, seed);
    start_nodes(model);
    return model;
}

void model_close(struct cluster_model *model)
{
    model_nodes_close(&model->nodes);
    mem_close(&model->mem);
    free(model);
}

void model_format(struct cluster_model *model)
{
    model_nodes_format(&model->nodes);
    mem_close(&model->mem);
    start_nodes(model);
}

/* ---- The log. ---- */

uint8_t model_byte(uint64_t offset, uint32_t at)
{
    return (uint8_t)(offset * 31 + at + (at >> 8) * 7);
}

uint64_t model_time_ns(uint64_t offset)
{
    return 1'800'000'000'000'000'000 + offset * 1000;
}

uint32_t model_record_bytes(const struct cluster_model *model, uint64_t offset)
{
    struct record_header record;
    entry_body_read(log_bytes(&model->log, offset + 1), 0, &record, sizeof record);
    return record.bytes;
}

void model_append(struct cluster_model *model, uint32_t bytes)
{
    static uint8_t body[ENTRY_BYTES_MAX];
    struct log *log = &model->log;
    const uint64_t offset = log->next_offset;
    const struct record_header record = {
        .bytes = bytes, .session = MODEL_SESSION, .sequence = offset + 1};
    const struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .cluster = MODEL_CLUSTER,
        .term = MODEL_TERM,
        .index = offset + 1,
        .previous_term = log->last.term,
        .position = log->end_position,
        .first_offset = offset,
        .body_bytes = record_body_bytes(bytes),
        .record_count = 1,
        .session_record_count = 1,
        .time_ns = model_time_ns(offset),
    };
    memset(body, 0, header.body_bytes);
    memcpy(body, &record, sizeof record);
    for (uint32_t at = 0; at < bytes; at++) {
        body[sizeof record + at] = model_byte(offset, at);
    }
    const uint32_t entry_bytes = entry_pages(header.body_bytes) * PAGE_BYTES;
    uint8_t *slot = log_reserve(log, log->end_position, entry_bytes, 0);
    ASSERT(slot != nullptr);
    entry_body_write(slot, 0, body, header.body_bytes);
    entry_seal(slot, &header);
    log_append(log, entry_header_of(slot), true);
}

/* Where the entry with this record begins, or the end of the log. */
static uint64_t position_of(const struct log *log, uint64_t offset)
{
    const struct log_entry *entry = log_entry(log, offset + 1);
    return entry != nullptr ? entry->position : log->end_position;
}

void model_trim(struct cluster_model *model, uint64_t offset)
{
    const struct log_start start = {.position = position_of(&model->log, offset),
                                    .last = {.term = MODEL_TERM, .index = offset},
                                    .offset = offset};
    log_trim(&model->log, &start);
}

/* ---- The nodes. ---- */

/* What a node knows, if it lags behind the committed records by `lag`. */
static struct replica_context context_of(struct cluster_model *model, uint8_t node, uint64_t lag)
{
    const struct log *log = &model->log;
    const uint64_t missing = model->nodes.has_new_disk[node] ? UINT64_MAX : model->lost_count + lag;
    const uint64_t committed = log->next_offset - min_u64(missing, log->next_offset);
    return (struct replica_context){
        .now_ns = model->now_ns,
        .log = &model->log,
        .outbox = &model->readers[node - 1].outbox,
        .counters = &model->counters,
        .header = model_nodes_header(&model->nodes, node),
        .start = log->start,
        .committed_offset = committed,
        .commit_position = position_of(log, committed),
        .durable_position = log->end_position,
        .leader = model_nodes_hint(&model->nodes, node),
    };
}

/* Like pending_reads_request(), with a leader that is confirmed at once. */
static void receive_read(struct cluster_model *model, const struct model_request *request)
{
    const uint8_t node = request->node;
    const struct read_request read = {request->frame.read,
                                      read_client_of(&request->frame, request->from)};
    const bool is_linearizable = read.read.linearizable;
    /* A node that answers a linearizable read knows all committed records. */
    const struct replica_context context =
        context_of(model, node, is_linearizable ? 0 : model->lag[node]);
    model->linearizable_reads += is_linearizable;
    if (is_linearizable && node != model->nodes.leader) {
        reader_refuse(&context, &read, WIRE_NOT_LEADER);
    } else if (model->nodes.has_new_disk[node]) {
        reader_refuse(&context, &read, WIRE_BUSY);
    } else {
        reader_request(&model->readers[node - 1].reader, &context, &read);
    }
}

static void receive(void *cluster, const struct model_request *request)
{
    struct cluster_model *model = cluster;
    const uint8_t node = request->node;
    model->read_requests++;
    if (request->frame.header.kind == WIRE_READ) {
        receive_read(model, request);
        return;
    }
    ASSERT(request->frame.header.kind == WIRE_READ_RANGE);
    const struct replica_context context = context_of(model, node, model->lag[node]);
    reader_range(&model->readers[node - 1].reader, &context, &request->frame, request->from,
                 !model->nodes.has_new_disk[node]);
}

void model_step(struct cluster_model *model, uint64_t now_ns)
{
    model->now_ns = now_ns;
    model_nodes_poll(&model->nodes, receive, model);
    for (uint8_t node = 1; node <= MODEL_NODES; node++) {
        if (!model->nodes.dead[node]) {
            const struct replica_context context = context_of(model, node, model->lag[node]);
            (void)reader_serve(&model->readers[node - 1].reader, &context);
            (void)outbox_flush(context.outbox);
        }
    }
}
