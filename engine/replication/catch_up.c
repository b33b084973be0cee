/* catch_up.c: finds the entries that a follower needs. Those that the leader no longer has in
 * memory are read from the leader's disk at a limited rate, and checked like entries from the
 * network.
 */
#include "engine/replication/stream_out_internal.h"

#define NS_PER_S 1000000000ull

static bool is_unlimited(const struct stream_out *out, const struct replica_context *context)
{
    return context->has_spare_disk || (context->commits_wait && !out->is_learner);
}

bool stream_out_may_fetch(const struct stream_out *out, const struct replica_context *context)
{
    ASSERT(out->fetch.state == FETCH_WANTED);
    return is_unlimited(out, context) || context->now_ns >= out->fetch.due_ns;
}

void stream_out_fetch_started(struct stream_out *out, const struct replica_context *context)
{
    struct stream_fetch *fetch = &out->fetch;
    ASSERT(fetch->state == FETCH_WANTED);
    ASSERT(fetch->bytes > 0);
    ASSERT(fetch->bytes <= STREAM_FETCH_BYTES);
    uint64_t burst_ns = context->now_ns < CATCHUP_BURST_NS ? context->now_ns : CATCHUP_BURST_NS;
    uint64_t from_ns = context->now_ns - burst_ns;
    from_ns = fetch->due_ns > from_ns ? fetch->due_ns : from_ns;
    if (!is_unlimited(out, context)) {
        fetch->due_ns = from_ns + fetch->bytes * NS_PER_S / context->catchup_bytes_per_s;
    }
    fetch->state = FETCH_READING;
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
    fetch->position = indexed > fetch->position ? indexed : fetch->position;
    fetch->state = FETCH_WANTED;
    return NULL;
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
    return fetch->state == FETCH_READY ? find_fetched(fetch, context) : NULL;
}
