/* wire_client_fields.c: see wire_client_fields.h. */
#include "tests/cli/wire_client_fields.h"

#include "tests/cli/wire_fields.h"
#include "tests/cli/wire_member_fields.h"

#include <string.h>

void put_records(const uint8_t *records, uint32_t bytes, uint32_t count)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < count && at < bytes; i++) {
        struct record_header record;
        memcpy(&record, records + at, sizeof record);
        put("record.bytes", record.bytes);
        put("record.kind", record.kind);
        put("record.continues", record.continues);
        put("record.session", record.session);
        put("record.sequence", record.sequence);
        if (wire_time_bytes(&record) != 0) {
            uint64_t time_ns;
            memcpy(&time_ns, records + at + sizeof record, sizeof time_ns);
            put("record.has_time", 1);
            put("record.time_ns", time_ns);
            at += sizeof time_ns;
        }
        if (record.bytes > 0) {
            put_bytes("record.payload", records + at + sizeof record, record.bytes);
        }
        at += record_body_bytes(record.bytes);
    }
}

static void put_items(const struct wire_frame *frame)
{
    uint32_t at = 0;
    struct wire_item item;
    while (wire_item_next(frame->payload, frame->payload_bytes, &at, &item)) {
        put("item.value", item.value);
        put("item.kind", item.kind);
        put("item.name_bytes", item.name_bytes);
        put("item.text_bytes", item.text_bytes);
        put_text("item.name", item.name, item.name_bytes);
        if (item.text_bytes > 0) {
            put_bytes("item.text", item.text, item.text_bytes);
        }
    }
}

static void put_request(const struct wire_frame *frame)
{
    const struct wire_request *request = &frame->request;
    put("request.session", request->session);
    put("request.first_sequence", request->first_sequence);
    put("request.expected_offset", request->conditional ? request->expected_offset : UINT64_MAX);
    put("request.epoch", request->epoch);
    put("request.record_count", request->record_count);
    put("request.request_bytes", request->request_bytes);
    put("request.offset", request->offset & UINT16_MAX);
    put("request.offset_high", request->offset >> 16);
    put("request.flags", (request->pipelined ? 1u : 0) | (request->asks ? 2u : 0) |
                             (request->wants_next ? 4u : 0) | (request->large ? 8u : 0) |
                             (request->early ? 16u : 0));
    put("request.flags.early", request->early);
    put("request.flags.large", request->large);
    put("request.flags.pipelined", request->pipelined);
    put("request.flags.asks", request->asks);
    put("request.flags.wants_next", request->wants_next);
    if (request->offset == 0 && request->request_bytes == frame->payload_bytes) {
        put_records(frame->payload, frame->payload_bytes, request->record_count);
    }
}

static void put_reply(const struct wire_reply *reply)
{
    put("reply.session", reply->session);
    put("reply.first_sequence", reply->first_sequence);
    put("reply.first_offset", reply->first_offset);
    put("reply.detail", reply->detail);
    put("reply.record_count", reply->record_count);
    put("reply.status", reply->status);
    put("reply.leader", reply->leader);
    put("reply.early", reply->early);
}

static void put_read(const struct wire_read *read)
{
    put("read.offset", read->offset);
    put("read.skip", read->skip);
    put("read.flags",
        (read->linearizable ? 1u : 0) | (read->waits ? 2u : 0) | (read->by_time ? 4u : 0));
    put("read.flags.by_time", read->by_time);
    put("read.flags.linearizable", read->linearizable);
    put("read.flags.waits", read->waits);
    put("read.frame_bytes", read->frame_bytes);
}

static void put_read_reply(const struct wire_frame *frame)
{
    const struct wire_read_reply *reply = &frame->read_reply;
    put("read_reply.offset", reply->offset);
    put("read_reply.start_offset", reply->start_offset);
    put("read_reply.committed_offset", reply->committed_offset);
    put("read_reply.skip", reply->skip);
    put("read_reply.record_count", reply->record_count);
    put("read_reply.status", reply->status);
    put("read_reply.leader", reply->leader);
    put("read_reply.flags", (reply->partial ? 1u : 0) | (reply->streamed ? 2u : 0));
    put("read_reply.flags.partial", reply->partial);
    put("read_reply.flags.streamed", reply->streamed);
    put("read_reply.number", reply->number);
    put("read_reply.term", reply->term);
    put_records(frame->payload, frame->payload_bytes, reply->record_count);
}

static void put_flow(const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_READ_PROOF) {
        put("read_proof.proof", frame->read_proof.proof);
        return;
    }
    if (frame->header.kind == WIRE_RECEIPT) {
        put("receipt.session", frame->receipt.session);
        put("receipt.received_sequence", frame->receipt.received_sequence);
        put("receipt.arrived", frame->receipt.arrived);
        put("receipt.has_last", frame->receipt.has_last);
        put("receipt.is_in_line", frame->receipt.is_in_line);
        put("receipt.first_missing", frame->receipt.first_missing);
        put("receipt.asked_end", frame->receipt.asked_end);
        return;
    }
    const struct wire_read_range *range = &frame->read_range;
    put("read_range.offset", range->offset);
    put("read_range.end", range->end);
    put("read_range.proof", range->proof);
    put("read_range.skip", range->skip);
    put("read_range.received", range->received);
    put("read_range.window", range->window);
    put("read_range.frame_bytes", range->frame_bytes);
    put("read_range.flags", (range->once ? 1u : 0) | (range->asks ? 2u : 0) |
                                (range->batches ? 4u : 0) | (range->large ? 8u : 0));
    put("read_range.flags.large", range->large);
    put("read_range.flags.once", range->once);
    put("read_range.flags.asks", range->asks);
    put("read_range.flags.batches", range->batches);
}

static void put_status_reply(const struct wire_status_reply *reply)
{
    put("status_reply.role", reply->role);
    put("status_reply.leader", reply->leader);
    put("status_reply.flags", (reply->durable ? 1u : 0) | (reply->bootstrapped ? 2u : 0) |
                                  (reply->accepts_proposals ? 4u : 0) | (reply->degraded ? 8u : 0) |
                                  (reply->slowed ? 16u : 0) | (reply->faulty ? 32u : 0) |
                                  (reply->posix ? 64u : 0) | (reply->has_threshold ? 128u : 0));
    put("status_reply.flags.durable", reply->durable);
    put("status_reply.flags.bootstrapped", reply->bootstrapped);
    put("status_reply.flags.accepts", reply->accepts_proposals);
    put("status_reply.flags.degraded", reply->degraded);
    put("status_reply.flags.slowed", reply->slowed);
    put("status_reply.flags.faulty", reply->faulty);
    put("status_reply.flags.posix", reply->posix);
    put("status_reply.flags.has_threshold", reply->has_threshold);
    put("status_reply.more",
        (reply->unrepaired ? 1u : 0) | (reply->full ? 2u : 0) | (reply->diverged ? 4u : 0));
    put("status_reply.more.unrepaired", reply->unrepaired);
    put("status_reply.more.full", reply->full);
    put("status_reply.more.diverged", reply->diverged);
    put("status_reply.smallest", reply->smallest);
    put("status_reply.term", reply->term);
    put("status_reply.commit_index", reply->commit_index);
    put("status_reply.durable_index", reply->durable_index);
    put("status_reply.start_offset", reply->start_offset);
    put("status_reply.end_offset", reply->end_offset);
    put("status_reply.voters", reply->voters);
    put("status_reply.waiting", reply->waiting);
    put("status_reply.strangers", reply->strangers);
    put("status_reply.behind", reply->behind);
    put("status_reply.frames_dropped", reply->frames_dropped);
    put("status_reply.rolled_back", reply->rolled_back);
}

static void put_open(const struct wire_open *open)
{
    put("open.epoch", open->epoch);
    put("open.name_bytes", open->name_bytes);
    put_bytes("open.name", open->name, SESSION_NAME_MAX);
}

static void put_open_reply(const struct wire_open_reply *reply)
{
    put("open_reply.session", reply->session);
    put("open_reply.next_sequence", reply->next_sequence);
    put("open_reply.epoch", reply->epoch);
    put("open_reply.status", reply->status);
    put("open_reply.leader", reply->leader);
}

static void put_transfer(const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_TRANSFER) {
        put("transfer.to", frame->transfer.to);
        return;
    }
    const struct wire_transfer_reply *reply = &frame->transfer_reply;
    put("transfer_reply.outcome", reply->outcome);
    put("transfer_reply.leader", reply->leader);
    put("transfer_reply.to", reply->to);
}

static void put_stats(const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_STATS) {
        put("stats.first", frame->stats.first);
        put("stats.histogram", frame->stats.histogram);
        return;
    }
    put("stats_reply.total", frame->stats_reply.total);
    put("stats_reply.first", frame->stats_reply.first);
    put("stats_reply.count", frame->stats_reply.count);
    put_items(frame);
}

static void put_upgrade(const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_UPGRADE) {
        put("upgrade.level", frame->upgrade.level);
        put("upgrade.remove", frame->upgrade.remove);
        return;
    }
    put("upgrade_reply.outcome", frame->upgrade_reply.outcome);
    put("upgrade_reply.leader", frame->upgrade_reply.leader);
    put("upgrade_reply.level", frame->upgrade_reply.level);
    put("upgrade_reply.wanted", frame->upgrade_reply.wanted);
    put("upgrade_reply.nodes", frame->upgrade_reply.nodes);
}

static void put_sessions(const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_SESSIONS) {
        put("sessions.after", frame->sessions.after);
        return;
    }
    if (frame->header.kind == WIRE_END || frame->header.kind == WIRE_LEAVE) {
        put("end.session", frame->end.session);
        return;
    }
    const struct wire_sessions_reply *reply = &frame->sessions_reply;
    put("sessions_reply.named", reply->named);
    put("sessions_reply.max", reply->max);
    put("sessions_reply.level", reply->level);
    put("sessions_reply.leader", reply->leader);
    put("sessions_reply.leads", reply->leads);
    put("sessions_reply.count", reply->count);
    for (uint32_t i = 0; i < reply->count; i++) {
        const struct wire_session session = wire_session_at(frame, i);
        put("session.session", session.session);
        put("session.next_sequence", session.next_sequence);
        put("session.end_offset", session.end_offset);
        put("session.epoch", session.epoch);
        put("session.name_bytes", session.name_bytes);
        put_bytes("session.name", session.name, SESSION_NAME_MAX);
    }
}

void put_client_fixed(const struct wire_frame *frame)
{
    switch (frame->header.kind) {
    case WIRE_REQUEST:
        put_request(frame);
        return;
    case WIRE_REPLY:
        put_reply(&frame->reply);
        return;
    case WIRE_READ:
        put_read(&frame->read);
        return;
    case WIRE_READ_REPLY:
        put_read_reply(frame);
        return;
    case WIRE_STATUS:
        return;
    case WIRE_STATUS_REPLY:
        put_status_reply(&frame->status_reply);
        return;
    case WIRE_OPEN:
        put_open(&frame->open);
        return;
    case WIRE_OPEN_REPLY:
        put_open_reply(&frame->open_reply);
        return;
    case WIRE_TRANSFER:
    case WIRE_TRANSFER_REPLY:
        put_transfer(frame);
        return;
    case WIRE_STATS:
    case WIRE_STATS_REPLY:
        put_stats(frame);
        return;
    case WIRE_UPGRADE:
    case WIRE_UPGRADE_REPLY:
        put_upgrade(frame);
        return;
    case WIRE_SESSIONS:
    case WIRE_SESSIONS_REPLY:
    case WIRE_END:
    case WIRE_LEAVE:
        put_sessions(frame);
        return;
    case WIRE_RECEIPT:
    case WIRE_READ_RANGE:
    case WIRE_READ_PROOF:
        put_flow(frame);
        return;
    case WIRE_PATH:
        put("path.begins", frame->path.begins);
        return;
    case WIRE_PATH_REPLY:
        put("path_reply.frame_bytes", frame->path_reply.frame_bytes);
        put("path_reply.testing", frame->path_reply.testing);
        put("path_reply.lossy", frame->path_reply.lossy);
        put("path_reply.narrow", frame->path_reply.narrow);
        return;
    case WIRE_TRIM:
        put("trim.before", frame->trim.before);
        return;
    case WIRE_TRIM_REPLY:
        put("trim_reply.outcome", frame->trim_reply.outcome);
        put("trim_reply.start_offset", frame->trim_reply.start_offset);
        put("trim_reply.end_offset", frame->trim_reply.end_offset);
        return;
    default:
        put_member_frame(frame);
    }
}
