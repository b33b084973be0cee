/* catch_up.c: finds the entries that a follower needs, and paces those that are committed already.
 *
 * A follower that has fallen behind gets as many bytes as the log grows by, and catchup_bytes_per_s
 * more. So commits lose only a known share of the leader's link and disk. That gain falls while it
 * makes commits queue. If a voter does not gain at all, its *deficit* grows, and writers give way.
 * Entries that the leader no longer has in memory are read from its disk, and checked like entries
 * from the network.
 */
#include "engine/replica/replication/stream_out_internal.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

#include <string.h>

/* The log grows by up to a pipeline at once. */
constexpr uint32_t GROWTH_BYTES_MAX = UNCOMMITTED_CLIENT_MAX * ENTRY_BYTES_MAX;

/* A voter gains if it gets the growth of the log, and 1/GAIN_PARTS more. */
constexpr uint32_t GAIN_PARTS = 16;
/* With priority it claims this part. Writers keep two fifths of a disk. */
constexpr uint32_t PRIORITY_GAIN_PARTS = 2;

/* A priority ends when the log has grown by this much, and writers have not had to give way. */
constexpr uint32_t PRIORITY_BYTES = 4u * CATCHUP_DEFICIT_BYTES;

/* While the stream and commits share a queue, 1/QUEUED_PARTS of the rate applies. A delay below
 * QUEUE_MIN_NS may come from a scheduler. The path may also have become slower, so base_ns then
 * doubles in about BASE_RISE_BYTES. */
constexpr uint32_t QUEUED_PARTS = 16;
constexpr uint64_t QUEUE_MIN_NS = NS_PER_MS;
constexpr uint32_t BASE_RISE_BYTES = 64u * 1024u * 1024u;

/* Whether the next entry is exempt from the rate limit. That holds if appends wait for this
 * follower or give way to it. It also holds if the leader has nothing to commit, but only while
 * little is in flight: a new record may arrive at any time, and must not find a long queue on the
 * link. */
static bool is_unlimited(const struct stream_out *out, const struct replica_context *context)
{
    uint64_t in_flight = out->next_index - 1 - out->received_index;
    return (context->commits_wait && !out->is_learner) ||
           out->pace.deficit_bytes > CATCHUP_DEFICIT_BYTES / 2 ||
           raft_transfer_target(context->raft) == out->peer ||
           (context->has_spare_disk && in_flight * out->pace.entry_bytes < STREAM_FETCH_BYTES);
}

/* Whether the peer is a voter, and the leader can read its own log. */
static bool may_have_deficit(const struct stream_out *out, const struct replica_context *context)
{
    return !out->is_learner && context->now_ns >= out->fetch.retry_ns;
}

/* Whether the follower could accept more: half of its credit is unused. */
static bool is_hungry(const struct stream_out *out, const struct replica_context *context)
{
    return out->latest.position + context->log->ring_bytes / 2 < out->credit_position;
}

/* Returns what the log has grown by since the last call. */
static uint64_t count_growth(struct catch_up_pace *pace, const struct replica_context *context)
{
    ASSERT(pace->log_position <= context->log->end_position);
    uint64_t grown_bytes = context->log->end_position - pace->log_position;
    pace->growth_bytes = min_u64(pace->growth_bytes + grown_bytes, GROWTH_BYTES_MAX);
    pace->log_position = context->log->end_position;
    return grown_bytes;
}

/* Writers that must give way are slow until the catch-up ends. So it should then end soon, and the
 * stream gets *priority*: it claims a larger gain. */
static void raise_deficit(struct stream_out *out, uint64_t grown_bytes)
{
    struct catch_up_pace *pace = &out->pace;
    if (stream_out_loses_ground(out)) {
        pace->priority_position = pace->log_position + PRIORITY_BYTES;
    }
    uint64_t gain_bytes =
        grown_bytes / (stream_out_has_priority(out) ? PRIORITY_GAIN_PARTS : GAIN_PARTS);
    pace->deficit_bytes = min_u64(pace->deficit_bytes + grown_bytes + gain_bytes,
                                  CATCHUP_DEFICIT_BYTES + 2 * GROWTH_BYTES_MAX);
}

/* The log has grown while the stream waited for its path or its follower, so the deficit falls.
 * But a stream that mostly waits for the leader also fills its window for moments, after each read
 * and whenever writers give way. If those cleared the deficit, the voter would never gain. */
static void
excuse_growth(struct stream_out *out, const struct replica_context *context, uint64_t grown_bytes)
{
    const uint64_t *held_ns = out->holds.held_ns;
    bool lags =
        out->latest.position < context->log->resident_position || stream_out_has_priority(out);
    if (lags && may_have_deficit(out, context) &&
        held_ns[STREAM_LIMIT_LEADER] >
            held_ns[STREAM_LIMIT_PATH] + held_ns[STREAM_LIMIT_FOLLOWER]) {
        raise_deficit(out, grown_bytes);
    } else {
        out->pace.deficit_bytes -= min_u64(2 * grown_bytes, out->pace.deficit_bytes);
    }
}

void catch_up_wait_for_path(struct stream_out *out, const struct replica_context *context)
{
    stream_hold(out, STREAM_LIMIT_PATH, context->now_ns);
    excuse_growth(out, context, count_growth(&out->pace, context));
}

bool catch_up_allows(struct stream_out *out, const struct replica_context *context)
{
    struct catch_up_pace *pace = &out->pace;
    uint64_t grown_bytes = count_growth(pace, context);
    bool waits = pace->growth_bytes < pace->entry_bytes && context->now_ns < pace->due_ns &&
                 !is_unlimited(out, context);
    if (waits || !may_have_deficit(out, context)) {
        pace->deficit_bytes = 0;
    } else if (out->holds.limit != STREAM_LIMIT_LEADER || !is_hungry(out, context)) {
        excuse_growth(out, context, grown_bytes);
    } else {
        raise_deficit(out, grown_bytes);
    }
    if (waits) {
        out->fetch.has_waited = true;
        out->resume_ns = pace->due_ns;
        /* The rate does not count as a limit, because the lag shrinks at that rate. */
        stream_hold(out, STREAM_LIMIT_NONE, context->now_ns);
    }
    return !waits;
}

/* The time since an entry was sent; 0 if it was not, or was sent twice. */
static uint64_t age_ns(struct stream_out *out, uint64_t index, uint64_t now_ns)
{
    const struct stream_sent *sent = stream_sent_at(out, index);
    return index != 0 && sent->index == index && sent->repeated == 0 ? now_ns - sent->sent_ns : 0;
}

/* Measure the stream's delay, and return how fast the follower may gain. The window alone would
 * fill the queue of the leader's link, in which commits wait too. */
static uint64_t choose_rate(struct stream_out *out, const struct replica_context *context)
{
    struct catch_up_pace *pace = &out->pace;
    const uint64_t took_ns = age_ns(out, out->received_index, context->now_ns);
    if (took_ns != 0 && (pace->base_ns == 0 || took_ns < pace->base_ns)) {
        pace->base_ns = took_ns;
    }
    const uint64_t shared_ns =
        min_u64(age_ns(out, out->received_index + 1, context->now_ns), context->commit_ns);
    if (pace->base_ns == 0 || shared_ns <= pace->base_ns + QUEUE_MIN_NS) {
        return context->catchup_bytes_per_s;
    }
    pace->base_ns += pace->base_ns * pace->entry_bytes / BASE_RISE_BYTES;
    return context->catchup_bytes_per_s / QUEUED_PARTS;
}

void catch_up_charge(struct stream_out *out, const struct replica_context *context, uint32_t bytes)
{
    struct catch_up_pace *pace = &out->pace;
    uint64_t grown_bytes = min_u64(bytes, pace->growth_bytes);
    context->counters->catchup_yields += stream_out_loses_ground(out);
    pace->growth_bytes -= grown_bytes;
    pace->deficit_bytes -= min_u64(bytes, pace->deficit_bytes);
    if (!is_unlimited(out, context)) {
        uint64_t burst_ns = CATCHUP_BURST_BYTES * NS_PER_SEC / context->catchup_bytes_per_s;
        burst_ns = max_u64(burst_ns, CATCHUP_BURST_NS);
        uint64_t from_ns = context->now_ns > burst_ns ? context->now_ns - burst_ns : 0;
        from_ns = max_u64(pace->due_ns, from_ns);
        pace->due_ns = from_ns + (bytes - grown_bytes) * NS_PER_SEC / choose_rate(out, context);
    }
    pace->entry_bytes = bytes;
}

void stream_hold(struct stream_out *out, enum stream_limit limit, uint64_t now_ns)
{
    struct stream_holds *holds = &out->holds;
    holds->held_ns[holds->limit] += min_u64(now_ns - holds->since_ns, STREAM_LIMIT_MEMORY_NS);
    if (holds->held_ns[holds->limit] > STREAM_LIMIT_MEMORY_NS) {
        for (uint32_t i = 0; i < STREAM_LIMIT_COUNT; i++) {
            holds->held_ns[i] /= 2;
        }
    }
    holds->limit = limit;
    holds->since_ns = now_ns;
}

enum stream_limit stream_out_limit(const struct stream_out *out)
{
    uint32_t longest = STREAM_LIMIT_NONE;
    for (uint32_t i = 0; i < STREAM_LIMIT_COUNT; i++) {
        longest = out->holds.held_ns[i] > out->holds.held_ns[longest] ? i : longest;
    }
    return out->active && out->holds.limit != STREAM_LIMIT_NONE ? longest : STREAM_LIMIT_NONE;
}

/* The leader's own writes may wait behind a read. So reads are short, and the replica reads ahead
 * if they limit the stream. */
uint32_t stream_out_fetch_bytes(const struct stream_out *out)
{
    ASSERT(out->fetch.state == FETCH_WANTED);
    if (out->fetch.repair_bytes != 0) {
        return out->fetch.repair_bytes;
    }
    return out->fetch.kept_bytes + READ_CHUNK_BYTES;
}

void stream_out_fetch_started(struct stream_out *out, const struct replica_context *context)
{
    struct stream_fetch *fetch = &out->fetch;
    ASSERT(fetch->state == FETCH_WANTED);
    ASSERT(fetch->bytes > 0);
    ASSERT(fetch->bytes <= STREAM_FETCH_BYTES);
    fetch->state = FETCH_READING;
    fetch->has_waited = false;
    context->counters->disk_fetches++;
}

/* End a fetch because the bytes at `offset` of the buffer are not the expected entry. Returns
 * nullptr.
 *
 * Either the log was truncated or trimmed during the read, or the disk is damaged. The scrubber
 * checks the page to find out. */
static const uint8_t *
fail_fetch(struct stream_fetch *fetch, const struct replica_context *context, uint32_t offset)
{
    damaged_ranges_note(context->damaged_ranges, fetch->position + offset);
    fetch->state = FETCH_NONE;
    fetch->retry_ns = context->now_ns + STREAM_POLL_MAX_NS;
    context->counters->fetches_failed++;
    return nullptr;
}

/* Find the wanted entry in the buffer. If it is not complete there, return nullptr and request a
 * read that begins where the last complete entry in the buffer ends, or later: the buffer may be
 * left over from an earlier catch-up, far below the wanted entry. */
static const uint8_t *find_fetched(struct stream_fetch *fetch,
                                   const struct replica_context *context)
{
    uint32_t offset = 0;
    while (offset + PAGE_BYTES <= fetch->bytes) {
        const struct entry_header *header = entry_header_of(fetch->buffer + offset);
        uint64_t term = raft_entry_term(context->raft, header->index);
        bool is_valid = entry_header_check(header, context->header.cluster) == nullptr &&
                        header->position == fetch->position + offset &&
                        (term == 0 || term == header->term);
        if (!is_valid || header->index > fetch->want_index) {
            return fail_fetch(fetch, context, offset);
        }
        uint32_t entry_bytes = (uint32_t)header->pages * PAGE_BYTES;
        if (offset + entry_bytes > fetch->bytes) {
            break;
        }
        if (header->index == fetch->want_index) {
            bool is_intact =
                entry_check(fetch->buffer + offset, context->header.cluster) == nullptr;
            return is_intact ? fetch->buffer + offset : fail_fetch(fetch, context, offset);
        }
        offset += entry_bytes;
    }
    uint64_t indexed = log_find_index(context->log, fetch->want_index).position;
    fetch->position += offset;
    fetch->position = max_u64(indexed, fetch->position);
    fetch->state = FETCH_WANTED;
    return nullptr;
}

static uint64_t latest_end(const struct stream_out *out)
{
    return out->latest.position + (uint64_t)out->latest.pages * PAGE_BYTES;
}

bool catch_up_has_next(const struct stream_out *out)
{
    const struct stream_fetch *fetch = &out->fetch;
    uint64_t position = out->next_offset > 0 ? out->latest.position : latest_end(out);
    if (fetch->state != FETCH_READY || position < fetch->position ||
        position >= fetch->position + fetch->bytes) {
        return false;
    }
    const struct entry_header *header =
        entry_header_of(fetch->buffer + (position - fetch->position));
    return position + (uint64_t)header->pages * PAGE_BYTES <= fetch->position + fetch->bytes;
}

/* One read serves the gap at `index`, and the later gaps that fit the buffer. */
static uint32_t gaps_bytes(struct stream_out *out, uint64_t index)
{
    const uint64_t position = stream_sent_at(out, index)->position;
    uint32_t bytes = ENTRY_BYTES_MAX;
    while (++index < out->gap_end_index) {
        const struct stream_sent *sent = stream_sent_at(out, index);
        if (sent->position - position > STREAM_FETCH_BYTES - ENTRY_BYTES_MAX) {
            break;
        }
        bytes =
            sent->missing != 0 ? (uint32_t)(sent->position - position) + ENTRY_BYTES_MAX : bytes;
    }
    return bytes;
}

/* Choose where the read begins. The log's index is coarse, but the stream knows the exact positions
 * of the entries in flight and of the next entry. */
static void aim_fetch(struct stream_out *out, uint64_t index)
{
    const struct stream_sent *sent = stream_sent_at(out, index);
    struct stream_fetch *fetch = &out->fetch;
    fetch->repair_bytes = 0;
    if (sent->index == index && sent->position != 0) {
        fetch->position = sent->position;
        fetch->repair_bytes = index < out->next_index ? gaps_bytes(out, index) : 0;
    } else if (out->latest.id.index != 0 && index == out->latest.id.index + 1) {
        fetch->position = latest_end(out);
    }
}

/* The buffer may end within the entry that the next read begins with: do not read that part again.
 */
static void keep_tail(struct stream_fetch *fetch, const struct stream_fetch *before)
{
    const uint64_t offset = fetch->position - before->position;
    if (before->state == FETCH_READY && offset < before->bytes &&
        before->bytes - offset < ENTRY_BYTES_MAX) {
        fetch->kept_bytes = before->bytes - (uint32_t)offset;
        memmove(fetch->buffer, fetch->buffer + offset, fetch->kept_bytes);
    } else if (before->state != FETCH_WANTED || offset != 0) {
        fetch->kept_bytes = 0;
    }
}

/* Whether the buffer begins with a valid entry header. It does not if the disk could not read the
 * first page. */
static bool begins_with_entry(const struct stream_fetch *fetch,
                              const struct replica_context *context)
{
    const struct entry_header *header = entry_header_of(fetch->buffer);
    return entry_header_check(header, context->header.cluster) == nullptr &&
           header->position == fetch->position;
}

const uint8_t *
catch_up_entry(struct stream_out *out, const struct replica_context *context, uint64_t index)
{
    const uint8_t *bytes = log_bytes(context->log, index);
    if (bytes != nullptr) {
        return bytes;
    }
    struct stream_fetch *fetch = &out->fetch;
    bool is_waiting = fetch->state == FETCH_NONE && context->now_ns < fetch->retry_ns;
    if (index <= context->log->start.last.index || fetch->state == FETCH_READING || is_waiting) {
        return nullptr;
    }
    if (fetch->position < context->start.position) {
        fetch->state = FETCH_NONE; /* A trim has overtaken the fetch, so its bytes mean nothing. */
    }
    if (fetch->state == FETCH_READY && !begins_with_entry(fetch, context)) {
        return fail_fetch(fetch, context, 0);
    }
    const struct stream_fetch before = *fetch;
    /* If the buffer begins at or before the entry, find_fetched() searches from there on. If a read
     * for the entry is wanted already, its position stays. Otherwise look up where to read. */
    bool can_continue =
        fetch->state == FETCH_READY && index >= entry_header_of(fetch->buffer)->index;
    if (!can_continue && (fetch->state != FETCH_WANTED || fetch->want_index != index)) {
        fetch->position = log_find_index(context->log, index).position;
        fetch->state = FETCH_WANTED;
    }
    fetch->want_index = index;
    bytes = fetch->state == FETCH_READY ? find_fetched(fetch, context) : nullptr;
    if (fetch->state == FETCH_WANTED) {
        aim_fetch(out, index);
        keep_tail(fetch, &before);
    }
    return bytes;
}
