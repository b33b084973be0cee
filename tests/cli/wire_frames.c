/* wire_frames.c: writes valid frames of every kind to a capture file, and their fields to a JSON
 * file, for the test of the Wireshark dissector.
 *
 *     wire_frames SEED COUNT FILE.pcap FILE.json            COUNT frames of each kind
 *     wire_frames SEED COUNT FILE.pcap FILE.json --broken   the same, each one damaged
 *
 * Each line of the JSON file is one frame: the names of the dissector's fields with the values that
 * wire_encode() got, and records, items and entries in the order of their bytes. The same seed
 * gives the same frames.
 */
#include "engine/base/portion.h"
#include "net/ethernet/headers.h"
#include "tests/cli/wire_client_fields.h"
#include "tests/cli/wire_fields.h"
#include "tests/support/frames.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t PCAP_MAGIC_NS = 0xa1b23c4d;
constexpr uint32_t PCAP_ETHERNET = 1;
constexpr uint32_t PACKET_BYTES = HEADERS_BYTES + FRAME_BYTES_MAX;

struct pcap_head {
    uint32_t magic;
    uint16_t major;
    uint16_t minor;
    uint32_t zone;
    uint32_t figures;
    uint32_t snap_bytes;
    uint32_t link;
};

struct pcap_packet {
    uint32_t seconds;
    uint32_t nanoseconds;
    uint32_t captured_bytes;
    uint32_t whole_bytes;
};

static void put_header(const struct wire_frame *frame, uint32_t frame_bytes)
{
    const struct wire_header *header = &frame->header;
    put("magic", WIRE_MAGIC);
    put("version", WIRE_VERSION);
    put("kind", header->kind);
    put("from", header->from);
    put("to", header->to);
    put("group", header->group);
    put("frame_bytes", frame_bytes);
    put("counter", 0);
    put("cluster", header->cluster);
    put("from_store", header->from_store);
    put("from_incarnation", header->from_incarnation);
    put("to_incarnation", header->to_incarnation);
    put("term", header->term);
    put("token", header->token);
    put_bytes("tag", (const uint8_t[WIRE_TAG_BYTES]){0}, WIRE_TAG_BYTES);
}

static void put_entry(const struct wire_entry *entry)
{
    put("entry.stream_number", entry->stream_number);
    put("entry.fragment_bytes", entry->fragment_bytes);
    put("entry.pages", entry->pages);
    put("entry.used_bytes", entry->used_bytes);
    put("entry.offset", entry->offset);
    put("entry.term", entry->id.term);
    put("entry.index", entry->id.index);
    put("entry.previous_term", entry->previous_term);
    put("entry.position", entry->position);
    put("entry.commit_index", entry->commit_index);
    put("entry.last_mark.position", entry->last_mark.position);
    put("entry.last_mark.term_low", entry->last_mark.term_low);
    put("entry.last_mark.crc", entry->last_mark.crc);
}

static void put_ack(const struct wire_ack *ack, uint64_t clock_ns)
{
    put("ack.stream_number", ack->stream_number);
    put("ack.flags", (ack->matched ? 1u : 0) | (ack->bootstrapped ? 2u : 0) |
                         (ack->has_missing ? 4u : 0) | (clock_ns != 0 ? 8u : 0) |
                         (ack->wants_commits ? 16u : 0) | (ack->echo != 0 ? 32u : 0));
    put("ack.flags.echo", ack->echo != 0);
    put("ack.flags.clock", clock_ns != 0);
    put("ack.flags.matched", ack->matched);
    put("ack.flags.bootstrapped", ack->bootstrapped);
    put("ack.flags.missing", ack->has_missing);
    put("ack.flags.wants_commits", ack->wants_commits);
    if (ack->gap_count > 0) {
        put("gap.distance", wire_gap_at(ack, 0).distance);
        put("gap.count", wire_gap_at(ack, 0).count);
        put("gap.bitmap", wire_gap_at(ack, 0).bitmap);
    }
    put("ack.probe", ack->probe);
    put("ack.frame_bytes", ack->frame_bytes);
    put("ack.hint_term", ack->hint.term);
    put(ack->echo != 0 ? "ack.echo" : "ack.hint_index", ack->echo | ack->hint.index);
    put("ack.verified_index", ack->verified_index);
    put("ack.durable_index", ack->durable_index);
    put("ack.received_index", ack->received_index);
    put("ack.credit_position", ack->credit_position);
    put("ack.space_position", ack->space_position);
    put("ack.missing_index", ack->missing_index);
    put(clock_ns != 0 ? "ack.clock_ns" : "ack.missing_bitmap", clock_ns | ack->missing_bitmap);
    put("ack.threshold_term", ack->threshold.term);
    put("ack.threshold_index", ack->threshold.index);
}

static void put_message(const struct wire_frame *frame)
{
    const struct raft_message *message = &frame->message;
    switch (message->kind) {
    case RAFT_PRE_VOTE:
    case RAFT_VOTE:
        put("vote.last_term", message->vote.last.term);
        put("vote.last_index", message->vote.last.index);
        put("vote.transfer", message->vote.transfer);
        return;
    case RAFT_PRE_VOTE_REPLY:
    case RAFT_VOTE_REPLY:
        put("vote_reply.granted", message->vote_reply.granted);
        put("vote_reply.clock_us", frame->clock_ns / 1000);
        put("vote_reply.rolled_back", message->vote_reply.rolled_back);
        put("vote_reply.rolled_back_term", message->vote_reply.rolled_back_term);
        put("vote_reply.rolled_back_token", message->vote_reply.rolled_back_token);
        return;
    case RAFT_APPEND:
        put("append.stream_number", message->append.stream_number);
        put("append.heard_incarnation", message->append.heard_incarnation);
        put("append.prev_term", message->append.prev.term);
        put("append.prev_index", message->append.prev.index);
        put("append.commit_index", message->append.commit_index);
        put("append.rolled_back", message->append.rolled_back);
        return;
    case RAFT_TIMEOUT_NOW:
        put("timeout_now.last_term", message->timeout_now.last.term);
        put("timeout_now.last_index", message->timeout_now.last.index);
        return;
    case RAFT_APPEND_REPLY:
        break;
    }
    ASSERT(false);
}

static void put_probe(const struct wire_probe *probe)
{
    put("probe.stream_number", probe->stream_number);
    put("probe.number", probe->number);
}

static void put_repair(const struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_REPAIR_REQUEST) {
        put("repair_request.term", frame->repair_request.id.term);
        put("repair_request.index", frame->repair_request.id.index);
        put("repair_request.end_position", frame->repair_request.end_position);
        return;
    }
    put("repair_reply.what", frame->repair_reply.what);
    put("repair_reply.term", frame->repair_reply.id.term);
    put("repair_reply.index", frame->repair_reply.id.index);
    put("repair_reply.last_term", frame->repair_reply.last.term);
    put("repair_reply.last_index", frame->repair_reply.last.index);
}

static void put_snapshot(const struct wire_snapshot *snapshot)
{
    put("snapshot.last_term", snapshot->last.term);
    put("snapshot.last_index", snapshot->last.index);
    put("snapshot.position", snapshot->position);
    put("snapshot.start_offset", snapshot->start_offset);
    put("snapshot.crc", snapshot->crc);
    put("snapshot.bytes", snapshot->bytes);
    put("snapshot.piece", snapshot->part);
    put("snapshot.incomplete", snapshot->incomplete);
}

/* The fixed part of the frame, by kind. */
static void put_fixed(const struct wire_frame *frame)
{
    switch (frame->header.kind) {
    case WIRE_PRE_VOTE:
    case WIRE_PRE_VOTE_REPLY:
    case WIRE_VOTE:
    case WIRE_VOTE_REPLY:
    case WIRE_APPEND:
    case WIRE_TIMEOUT_NOW:
        put_message(frame);
        return;
    case WIRE_ENTRY:
    case WIRE_REPAIR_ENTRY:
        put_entry(&frame->entry);
        return;
    case WIRE_REPAIR_REQUEST:
    case WIRE_REPAIR_REPLY:
        put_repair(frame);
        return;
    case WIRE_SNAPSHOT:
        put_snapshot(&frame->snapshot);
        return;
    case WIRE_ACK:
        put_ack(&frame->ack, frame->clock_ns);
        return;
    case WIRE_PROBE:
        put_probe(&frame->probe);
        return;
    default:
        put_client_fixed(frame);
    }
}

/* ---- Entries. The leader's whole entry is built, and one fragment of it is sent. ---- */

static void put_entry_header(const struct entry_header *header)
{
    put("entry_header.magic", header->magic);
    put("entry_header.version", header->version);
    put("entry_header.kind", header->kind);
    put("entry_header.pages", header->pages);
    put("entry_header.cluster", header->cluster);
    put("entry_header.term", header->term);
    put("entry_header.index", header->index);
    put("entry_header.previous_term", header->previous_term);
    put("entry_header.position", header->position);
    put("entry_header.first_offset", header->first_offset);
    put("entry_header.leader_time_ns", header->leader_time_ns);
    put("entry_header.body_bytes", header->body_bytes);
    put("entry_header.record_count", header->record_count);
    put("entry_header.commit_index", header->commit_index);
    put("entry_header.session_record_count", header->session_record_count);
    put("entry_header.is_joined", header->is_joined);
    put("entry_header.time_ns", header->time_ns);
    put("entry_header.crc", header->crc);
}

/* Make the records that follow the slices of a portion. Returns where they begin. */
static uint32_t write_portion(uint8_t *entry, const struct entry_header *header)
{
    const struct record_header record = {.bytes = header->body_bytes - RECORD_HEADER_BYTES,
                                         .kind = RECORD_PORTION};
    const struct portion portion = {
        header->position / 2, header->first_offset / 2, {1, 8}, {2, 16}, 3, 0};
    entry_body_write(entry, 0, &record, sizeof record);
    entry_body_write(entry, sizeof record, &portion, sizeof portion);
    return PORTION_SLICES_OFFSET;
}

static void put_portion(const uint8_t *entry)
{
    const struct portion *portion = portion_of(entry);
    put("record.bytes", entry_header_of(entry)->body_bytes - RECORD_HEADER_BYTES);
    put("record.kind", RECORD_PORTION);
    put("record.continues", 0);
    put("record.session", 0);
    put("record.sequence", 0);
    put("piece.first_position", portion->first_position);
    put("piece.first_offset", portion->first_offset);
    put("piece.number", portion->begin.number);
    put("piece.skip", portion->begin.skip);
    put("piece.end_number", portion->end.number);
    put("piece.end_skip", portion->end.skip);
    put("piece.count", portion->count);
}

/* Build the entry of which `frame` is a fragment, and point the frame to that part. All records but
 * the last have the same length. */
static void entry_fill(struct prng *prng, struct wire_frame *frame, uint8_t *entry)
{
    struct wire_entry *fixed = &frame->entry;
    uint32_t body_bytes = 0;
    while (entry_used_bytes(body_bytes) < fixed->used_bytes) {
        body_bytes++;
    }
    body_bytes = (body_bytes + 7) / 8 *
                 8; /* This stays within the last page, because full pages hold a multiple of 8. */
    struct entry_header header = {
        .kind = ENTRY_CLIENT,
        .cluster = frame->header.cluster,
        .term = fixed->id.term,
        .index = fixed->id.index,
        .previous_term = fixed->previous_term,
        .position = fixed->position,
        .first_offset = prng_next(prng) >> 1,
        .leader_time_ns = prng_next(prng) >> 1,
        .time_ns = fixed->position + 1,
        .commit_index = fixed->id.index - 1,
        .body_bytes = body_bytes,
        .is_joined = body_bytes > 2 * PORTION_SLICES_OFFSET && prng_chance(prng, 500000),
    };
    memset(entry, 0, ENTRY_BYTES_MAX);
    uint32_t record_bytes = (uint32_t)prng_between(prng, 0, 20) * 8;
    uint32_t at = header.is_joined ? write_portion(entry, &header) : 0;
    while (body_bytes - at >= RECORD_HEADER_BYTES) {
        uint32_t rest = body_bytes - at - RECORD_HEADER_BYTES;
        bool is_last = rest < record_bytes + RECORD_HEADER_BYTES;
        struct record_header record = {
            .bytes = is_last ? rest : record_bytes,
            .session = header.record_count + 1,
            .sequence = prng_next(prng) >> 1,
        };
        entry_body_write(entry, at, &record, sizeof record);
        at += record_body_bytes(record.bytes);
        header.record_count++;
    }
    header.session_record_count = header.record_count < ENTRY_SESSION_RECORDS_MAX
                                      ? (uint16_t)header.record_count
                                      : ENTRY_SESSION_RECORDS_MAX;
    entry_seal(entry, &header);
    ASSERT(entry_header_of(entry)->pages == fixed->pages);
    fixed->used_bytes = entry_used_bytes(body_bytes);
    fixed->last_mark = page_mark_of(entry + (fixed->pages - 1u) * PAGE_BYTES);
    uint32_t rest_bytes = fixed->used_bytes - NODE_HEADER_BYTES - fixed->offset;
    frame->payload_bytes = rest_bytes < fixed->fragment_bytes ? rest_bytes : fixed->fragment_bytes;
    frame->payload = entry + NODE_HEADER_BYTES + fixed->offset;
}

/* The headers, records and marks that are complete in the fragment. */
static void put_fragment(const struct wire_frame *frame, const uint8_t *entry)
{
    uint32_t first = NODE_HEADER_BYTES + frame->entry.offset;
    uint32_t last = first + frame->payload_bytes;
    put_bytes("payload", frame->payload, frame->payload_bytes);
    if (frame->entry.offset == 0 && frame->payload_bytes >= ENTRY_HEADER_BYTES) {
        const struct entry_header *header = entry_header_of(entry);
        put_entry_header(header);
        uint32_t at = ENTRY_BODY_OFFSET;
        if (header->is_joined) {
            put_portion(entry);
            at += PORTION_SLICES_OFFSET;
        }
        uint32_t end = ENTRY_BODY_OFFSET + header->body_bytes;
        end = end < PAGE_BYTES - PAGE_MARK_BYTES ? end : PAGE_BYTES - PAGE_MARK_BYTES;
        end = end < last ? end : last;
        uint32_t whole = at;
        while (whole + RECORD_HEADER_BYTES <= end) {
            struct record_header record;
            memcpy(&record, entry + whole, sizeof record);
            if (whole + record_body_bytes(record.bytes) > end) {
                break;
            }
            whole += record_body_bytes(record.bytes);
        }
        put_records(entry + at, whole - at, header->record_count);
    }
    for (uint32_t page = 0; page < frame->entry.pages; page++) {
        uint32_t at = page * PAGE_BYTES + PAGE_BYTES - PAGE_MARK_BYTES;
        if (at >= first && at + PAGE_MARK_BYTES <= last) {
            struct page_mark mark = page_mark_of(entry + page * PAGE_BYTES);
            put("mark.position", mark.position);
            put("mark.term_low", mark.term_low);
            put("mark.crc", mark.crc);
        }
    }
}

/* ---- Packets. ---- */

static void packet_write(FILE *out, const uint8_t *frame, uint32_t frame_bytes, uint32_t captured)
{
    static uint32_t number;
    uint8_t headers[HEADERS_BYTES];
    const struct headers_end from = {mac_from_ipv4(0x0a000001), {IP_V4(0x0a000001), 7001}};
    const struct headers_end to = {mac_from_ipv4(0x0a000002), {IP_V4(0x0a000002), 40000}};
    headers_build(headers, &from, &to, frame_bytes);
    const struct pcap_packet packet = {
        .seconds = number++,
        .captured_bytes = HEADERS_BYTES + captured,
        .whole_bytes = HEADERS_BYTES + frame_bytes,
    };
    bool whole = fwrite(&packet, sizeof packet, 1, out) == 1 &&
                 fwrite(headers, sizeof headers, 1, out) == 1 &&
                 fwrite(frame, 1, captured, out) == captured;
    ASSERT(whole);
}

/* Damage a frame: change bytes, shorten it, or capture only a part. Most frames get a correct
 * checksum, so that the dissector reads on. Returns the captured length. */
static uint32_t damage(struct prng *prng, uint8_t *frame, uint32_t *frame_bytes)
{
    uint32_t changes = (uint32_t)prng_below(prng, 5);
    for (uint32_t i = 0; i < changes; i++) {
        uint32_t at = (uint32_t)prng_between(prng, 6, *frame_bytes - 1);
        frame[at] = prng_chance(prng, 500000) ? 0xff : (uint8_t)prng_next(prng);
    }
    if (prng_chance(prng, 400000)) {
        *frame_bytes = (uint32_t)prng_between(prng, 1, *frame_bytes);
    }
    if (prng_chance(prng, 100000)) {
        frame[4] = (uint8_t)prng_next(prng); /* The version. */
    }
    if (prng_chance(prng, 700000)) {
        frame_reseal(frame, *frame_bytes);
    }
    return prng_chance(prng, 300000) ? (uint32_t)prng_between(prng, 1, *frame_bytes) : *frame_bytes;
}

/* Give a random frame the fields of a large batch or a gap, if its kind has any. */
static void enlarge(struct prng *prng, struct wire_frame *frame)
{
    if (frame->header.kind == WIRE_REQUEST && frame->request.pipelined) {
        frame->header.term = wire_first_admission(1);
        frame->request.large = true;
        frame->request.request_bytes = LARGE_BATCH_BYTES_MAX;
        frame->request.offset = LARGE_BATCH_BYTES_MAX - frame->payload_bytes;
    } else if (frame->header.kind == WIRE_RECEIPT) {
        frame->receipt.is_in_line = prng_chance(prng, 500000);
        frame->receipt.asked_end = (uint32_t)prng_below(prng, LARGE_BATCH_BYTES_MAX);
        frame->receipt.first_missing = (uint16_t)(frame->receipt.asked_end / FRAGMENT_BYTES_MIN);
    } else if (frame->header.kind == WIRE_READ_RANGE) {
        frame->read_range.large = true;
    } else if (frame->header.kind == WIRE_ACK && frame->ack.echo != 0) {
        static const struct wire_gap gap = {3, 2, 0x105};
        frame->payload = frame->ack.gaps = (const uint8_t *)&gap;
        frame->payload_bytes = sizeof gap;
        frame->ack.gap_count = 1;
    }
}

static void frame_add(struct prng *prng, enum wire_kind kind, bool broken, FILE *pcap, FILE *json)
{
    static uint8_t payload[FRAME_BYTES_MAX];
    static uint8_t bytes[FRAME_BYTES_MAX];
    static alignas(8) uint8_t entry[ENTRY_BYTES_MAX];
    struct wire_frame frame;
    frame_random(prng, kind, &frame, payload);
    if (prng_chance(prng, 500000)) {
        enlarge(prng, &frame);
    }
    if ((kind == WIRE_ENTRY || kind == WIRE_REPAIR_ENTRY) && frame.payload_bytes > 0) {
        entry_fill(prng, &frame, entry);
    }
    uint32_t frame_bytes = frame_write(&frame, bytes);
    fields_begin(json);
    put_header(&frame, frame_bytes);
    put_fixed(&frame);
    if ((kind == WIRE_ENTRY || kind == WIRE_REPAIR_ENTRY) && frame.payload_bytes > 0) {
        put_fragment(&frame, entry);
    }
    fields_end();
    uint32_t captured = broken ? damage(prng, bytes, &frame_bytes) : frame_bytes;
    packet_write(pcap, bytes, frame_bytes, captured);
}

int main(int argc, char **argv)
{
    if (argc < 5) {
        fprintf(stderr, "usage: wire_frames SEED COUNT FILE.pcap FILE.json [--broken]\n");
        return 2;
    }
    struct prng prng;
    prng_init(&prng, strtoull(argv[1], nullptr, 10));
    uint64_t count = strtoull(argv[2], nullptr, 10);
    bool broken = argc > 5 && strcmp(argv[5], "--broken") == 0;
    FILE *pcap = fopen(argv[3], "wbe");
    FILE *json = fopen(argv[4], "wbe");
    const struct pcap_head head = {
        .magic = PCAP_MAGIC_NS,
        .major = 2,
        .minor = 4,
        .snap_bytes = PACKET_BYTES,
        .link = PCAP_ETHERNET,
    };
    if (pcap == nullptr || json == nullptr || fwrite(&head, sizeof head, 1, pcap) != 1) {
        perror("wire_frames");
        return 3;
    }
    for (uint32_t i = 0; i < frame_kind_count; i++) {
        for (uint64_t k = 0; k < count; k++) {
            frame_add(&prng, frame_kinds[i], broken, pcap, json);
        }
    }
    return fclose(pcap) == 0 && fclose(json) == 0 ? 0 : 3;
}
