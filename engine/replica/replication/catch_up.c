/* catch_up.c: finds the entries that a follower needs, and paces those that are committed already.
 *
 * A follower that has fallen behind gets as many bytes as the log grows by, and catchup_bytes_per_s
 * more. So commits lose only a known share of the leader's link and disk. If link or disk cannot
 * provide that share, a voter's *deficit* grows, and writers give way. Entries that the leader no
 * longer has in memory are read from its disk, and checked like entries from the network.
 */
#include "engine/replica/replication/stream_out_internal.h"

#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

/* The log grows by up to a pipeline at once. */
#define GROWTH_BYTES_MAX (UNCOMMITTED_CLIENT_MAX * ENTRY_BYTES_MAX)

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

/* Whether a voter could accept more: half of its credit is unused, and the leader can read its own
 * log. */
static bool is_hungry(const struct stream_out *out, const struct replica_context *context)
{
    return !out->is_learner && context->now_ns >= out->fetch.retry_ns &&
           out->latest.position + context->log->ring_bytes / 2 < out->credit_position;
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

/* While the path is the limit, the deficit falls as fast as it otherwise rises. It must not vanish
 * at once: a stream that reaches the entries in memory fills its window for a moment. If that
 * cleared the deficit, writers would speed up and push those entries out of memory again. */
static void reduce_deficit(struct catch_up_pace *pace, uint64_t grown_bytes)
{
    pace->deficit_bytes -= min_u64(2 * grown_bytes, pace->deficit_bytes);
}

void catch_up_wait_for_path(struct stream_out *out, const struct replica_context *context)
{
    reduce_deficit(&out->pace, count_growth(&out->pace, context));
    stream_hold(out, STREAM_LIMIT_PATH, context->now_ns);
}

bool catch_up_allows(struct stream_out *out, const struct replica_context *context)
{
    struct catch_up_pace *pace = &out->pace;
    uint64_t grown_bytes = count_growth(pace, context);
    bool waits = pace->growth_bytes < pace->entry_bytes && context->now_ns < pace->due_ns &&
                 !is_unlimited(out, context);
    if (waits || !is_hungry(out, context)) {
        pace->deficit_bytes = 0;
    } else if (out->holds.limit != STREAM_LIMIT_LEADER) {
        reduce_deficit(pace, grown_bytes);
    } else {
        pace->deficit_bytes = min_u64(pace->deficit_bytes + 2 * grown_bytes,
                                      CATCHUP_DEFICIT_BYTES + GROWTH_BYTES_MAX);
    }
    if (waits) {
        out->fetch.has_waited = true;
        out->resume_ns = pace->due_ns;
        /* The rate does not count as a limit, because the lag shrinks at that rate. */
        stream_hold(out, STREAM_LIMIT_NONE, context->now_ns);
    }
    return !waits;
}

void catch_up_charge(struct stream_out *out, const struct replica_context *context, uint32_t bytes)
{
    struct catch_up_pace *pace = &out->pace;
    uint64_t grown_bytes = min_u64(bytes, pace->growth_bytes);
    pace->growth_bytes -= grown_bytes;
    pace->deficit_bytes -= min_u64(bytes, pace->deficit_bytes);
    if (!is_unlimited(out, context)) {
        uint64_t burst_ns = CATCHUP_BURST_BYTES * NS_PER_SEC / context->catchup_bytes_per_s;
        burst_ns = max_u64(burst_ns, CATCHUP_BURST_NS);
        uint64_t from_ns = context->now_ns > burst_ns ? context->now_ns - burst_ns : 0;
        from_ns = max_u64(pace->due_ns, from_ns);
        pace->due_ns = from_ns + (bytes - grown_bytes) * NS_PER_SEC / context->catchup_bytes_per_s;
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

/* The leader's own writes may wait behind a read. So reads are short, unless they are what limits
 * the stream. */
uint32_t stream_out_fetch_bytes(const struct stream_out *out)
{
    ASSERT(out->fetch.state == FETCH_WANTED);
    if (out->fetch.repair_bytes != 0) {
        return out->fetch.repair_bytes;
    }
    return out->fetch.has_waited ? STREAM_FETCH_BYTES / 2 : STREAM_FETCH_BYTES;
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

/* End a fetch because the bytes at `offset` of the buffer are not the expected entry. Returns NULL.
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
    return NULL;
}

/* Find the wanted entry in the buffer. If it is not complete there, return NULL and request a read
 * that begins where the last complete entry in the buffer ends, or later: the buffer may be left
 * over from an earlier catch-up, far below the wanted entry. */
static const uint8_t *find_fetched(struct stream_fetch *fetch,
                                   const struct replica_context *context)
{
    uint32_t offset = 0;
    while (offset + PAGE_BYTES <= fetch->bytes) {
        const struct entry_header *header = entry_header_of(fetch->buffer + offset);
        uint64_t term = raft_entry_term(context->raft, header->index);
        bool is_valid = entry_header_check(header, context->header.cluster) == NULL &&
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
            bool is_intact = entry_check(fetch->buffer + offset, context->header.cluster) == NULL;
            return is_intact ? fetch->buffer + offset : fail_fetch(fetch, context, offset);
        }
        offset += entry_bytes;
    }
    uint64_t indexed = log_find_index(context->log, fetch->want_index).position;
    fetch->position += offset;
    fetch->position = max_u64(indexed, fetch->position);
    fetch->state = FETCH_WANTED;
    return NULL;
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

/* Choose where the read begins. The log's index is coarse, but the stream knows the exact positions
 * of the entries in flight and of the next entry. */
static void aim_fetch(struct stream_out *out, uint64_t index)
{
    const struct stream_sent *sent = stream_sent_at(out, index);
    struct stream_fetch *fetch = &out->fetch;
    fetch->repair_bytes = 0;
    if (sent->index == index && sent->position != 0) {
        fetch->position = sent->position;
        fetch->repair_bytes = index < out->next_index ? ENTRY_BYTES_MAX : 0;
    } else if (out->latest.id.index != 0 && index == out->latest.id.index + 1) {
        fetch->position = latest_end(out);
    }
}

/* Whether the buffer begins with a valid entry header. It does not if the disk could not read the
 * first page. */
static bool begins_with_entry(const struct stream_fetch *fetch,
                              const struct replica_context *context)
{
    const struct entry_header *header = entry_header_of(fetch->buffer);
    return entry_header_check(header, context->header.cluster) == NULL &&
           header->position == fetch->position;
}

const uint8_t *
catch_up_entry(struct stream_out *out, const struct replica_context *context, uint64_t index)
{
    const uint8_t *bytes = log_bytes(context->log, index);
    if (bytes != NULL) {
        return bytes;
    }
    struct stream_fetch *fetch = &out->fetch;
    bool is_waiting = fetch->state == FETCH_NONE && context->now_ns < fetch->retry_ns;
    if (index <= context->log->start.last.index || fetch->state == FETCH_READING || is_waiting) {
        return NULL;
    }
    if (fetch->state == FETCH_READY && !begins_with_entry(fetch, context)) {
        return fail_fetch(fetch, context, 0);
    }
    /* If the buffer begins at or before the entry, find_fetched() searches from there on. If a read
     * for the entry is wanted already, its position stays. Otherwise look up where to read. */
    bool can_continue =
        fetch->state == FETCH_READY && index >= entry_header_of(fetch->buffer)->index;
    if (!can_continue && (fetch->state != FETCH_WANTED || fetch->want_index != index)) {
        fetch->position = log_find_index(context->log, index).position;
        fetch->state = FETCH_WANTED;
    }
    fetch->want_index = index;
    bytes = fetch->state == FETCH_READY ? find_fetched(fetch, context) : NULL;
    if (fetch->state == FETCH_WANTED) {
        aim_fetch(out, index);
    }
    return bytes;
}
