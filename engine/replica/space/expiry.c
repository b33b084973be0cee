/* expiry.c: the retention by age.
 *
 * A segment expires when the retention clock (engine/log/log_time.h) has passed the time of an
 * entry after its records by the age. The leader then trims as for an operator, so an age never
 * makes room by deleting younger records, and does not wait for members that are down.
 *
 * After a step of years the retention clock would need years to catch up. So records also expire
 * when this node has had them for the whole age by its monotonic clock.
 *
 * Only a complete segment can be trimmed. So the leader fills the last one with no-ops when its
 * first record may be half of the age old. That record is then gone after one and a half ages.
 * If the members' segments differ in size, the leader fills the largest.
 */
#include "engine/replica/space/space_internal.h"

#include "engine/base/min_max.h"

/* While records wait to expire, a change of leader sets the retention clock back by at most this
 * part of the age, and at most by this time. The time does not apply to a full log, whose
 * reserve has room for only a few no-ops. */
constexpr uint32_t UNSTORED_SHARE = 8;
constexpr uint64_t UNSTORED_NS_MAX = 3'600'000'000'000;

/* No-ops must leave room for records. So a peer's larger segment is filled only up to these parts
 * of the retention and of the smallest log. */
constexpr uint32_t FILL_RETENTION_SHARE = 2;
constexpr uint32_t FILL_RING_SHARE = 3;

/* ---- What is old. ---- */

static void add_mark(struct replica *r)
{
    struct expiry *expiry = &r->space->expiry;
    if (expiry->mark_count == 0 || r->context.now_ns >= expiry->mark_due_ns) {
        expiry->mark_due_ns = r->context.now_ns + expiry->age_ns / EXPIRY_MARKS_PER_AGE;
        expiry->marks[expiry->mark_count++ % EXPIRY_MARKS_MAX] = (struct expiry_mark){
            .position = r->context.commit_position,
            .offset = r->context.committed_offset,
            .at_ns = r->context.now_ns,
        };
    }
}

/* The newest mark that is at least so old; zero if there is none. */
static struct expiry_mark aged_mark(const struct replica *r, uint64_t age_ns)
{
    const struct expiry *expiry = &r->space->expiry;
    for (uint64_t back = 1; back <= expiry->mark_count && back <= EXPIRY_MARKS_MAX; back++) {
        struct expiry_mark mark = expiry->marks[(expiry->mark_count - back) % EXPIRY_MARKS_MAX];
        if (r->context.now_ns - mark.at_ns >= age_ns) {
            return mark;
        }
    }
    return (struct expiry_mark){0};
}

static uint64_t wall_ns(const struct replica *r)
{
    return log_time_at(r->context.time.offset_ns, r->context.now_ns);
}

/* The last indexed entry that is at least so old at the time `now_ns`; zero if there is none. */
static struct log_cursor aged_entry(const struct replica *r, uint64_t now_ns, uint64_t age_ns)
{
    if (!replica_context_has_time(&r->context) || now_ns <= age_ns) {
        return (struct log_cursor){0};
    }
    const struct log_cursor last = log_find_time(&r->log, now_ns - age_ns);
    return last.time_ns != 0 ? last : (struct log_cursor){0};
}

uint64_t replica_aged_position(const struct replica *r, uint64_t age_ns)
{
    if (age_ns == 0) {
        return 0;
    }
    const struct expiry_mark mark = aged_mark(r, age_ns);
    uint64_t retention_ns = r->context.time.retention_ns;
    uint64_t now_ns = min_u64(retention_ns, wall_ns(r));
    const struct log_cursor entry = aged_entry(r, now_ns, age_ns);
    uint64_t position = max_u64(entry.position, mark.position);
    uint64_t offset = max_u64(entry.first_offset, mark.offset);
    /* Young entries without records do not keep old records. They expire early only with records,
     * because otherwise the sessions that one trim restates would cause the next one. */
    const struct log_start start = replicated_boundary_before(&r->replicated, offset);
    bool trims_records = start.offset > r->replicated.wanted_start.offset;
    return trims_records && start.position > position ? start.position : position;
}

static void request_trim(struct replica *r)
{
    uint64_t limit = replica_aged_position(r, r->space->expiry.age_ns);
    limit = min_u64(limit, r->context.commit_position);
    limit = min_u64(limit, replica_hold_position(r));
    struct log_start start;
    if (!r->space->hold.blocks && replicated_boundary_below(&r->replicated, limit, &start)) {
        replica_request_retention_trim(r, &start);
    }
}

/* ---- No-ops. ---- */

/* Whether the record at `offset` may be half of the age old. If the index has no time before it, as
 * at the beginning of a log, a restart would forget its age. Then the first mark is enough. */
static bool may_be_half_aged(const struct replica *r, uint64_t offset)
{
    uint64_t age_ns = r->space->expiry.age_ns;
    const struct log_cursor before = log_find_offset(&r->log, offset);
    const struct log_cursor aged = aged_entry(r, wall_ns(r), age_ns / 2);
    uint64_t wait_ns = age_ns / (before.time_ns != 0 ? 2 : EXPIRY_MARKS_PER_AGE);
    return aged.index >= before.index || aged_mark(r, wait_ns).offset > offset;
}

/* The largest segment of any member, as far as the two shares allow. Sizes are powers of two. */
static uint64_t segment_to_fill(const struct replica *r)
{
    uint64_t largest = replica_largest_peer_segment(r);
    uint64_t bytes = r->replicated.segment_bytes;
    while (2 * bytes <= largest &&
           2 * bytes <= r->batcher.limits.member_ring_bytes / FILL_RING_SHARE &&
           (!replica_trims(r) || 2 * bytes <= r->space->retention_bytes / FILL_RETENTION_SHARE)) {
        bytes *= 2;
    }
    return bytes;
}

/* No-ops up to `position` must neither leave clients less than a segment, nor cause a trim by size.
 * Otherwise they wait until the earlier segments have expired. */
static bool has_room_to_fill(const struct replica *r, uint64_t position, bool has_earlier)
{
    const struct batcher_limits *limits = &r->batcher.limits;
    uint64_t needed = position + PAGE_BYTES + ENTRY_BYTES_MAX + limits->reserve_bytes;
    if (!has_earlier) {
        return needed <= limits->space_position;
    }
    uint64_t kept_bytes = position - r->replicated.wanted_start.position;
    return needed + segment_to_fill(r) <= limits->space_position &&
           (!replica_trims(r) || kept_bytes <= r->space->retention_bytes);
}

/* Where the log must end so that its last records can expire; 0: that can wait. The last no-op
 * begins a segment and a stride of the index, which keeps its time across restarts. */
static uint64_t filled_position(const struct replica *r)
{
    uint64_t segment_bytes = segment_to_fill(r);
    uint64_t bytes = max_u64(r->log.stride_bytes, segment_bytes);
    uint64_t begin = r->log.end_position / bytes * bytes;
    struct log_start first = r->replicated.wanted_start;
    uint64_t latest = begin + r->replicated.segment_bytes - 1; /* A batch delays the boundary. */
    bool has_earlier = replicated_boundary_below(&r->replicated, latest, &first);
    /* If this log begins inside a peer's segment, that peer still has what was trimmed here. */
    bool peer_keeps_more = first.position % segment_bytes >= r->replicated.segment_bytes;
    bool has_records = first.offset < r->log.next_offset;
    bool is_due = has_records ? may_be_half_aged(r, first.offset) : peer_keeps_more;
    uint64_t end = begin + bytes;
    return is_due && has_room_to_fill(r, end, has_earlier) ? end + PAGE_BYTES : 0;
}

static bool must_store_clock(const struct replica *r)
{
    uint64_t unstored_ns = r->space->expiry.age_ns / UNSTORED_SHARE;
    if (unstored_ns > UNSTORED_NS_MAX && batcher_has_space(&r->batcher, &r->context)) {
        unstored_ns = UNSTORED_NS_MAX;
    }
    return r->context.time.retention_ns >= r->log.last_time_ns + unstored_ns &&
           r->context.commit_position == r->log.end_position &&
           r->log.next_offset > r->replicated.wanted_start.offset;
}

static void request_noops(struct replica *r)
{
    /* While a hold keeps expired records, a filled segment would only waste room. */
    uint64_t position = replica_hold_waited_ns(r) == 0 ? filled_position(r) : 0;
    r->space->expiry.noops_position =
        position == 0 && must_store_clock(r) ? r->log.end_position + PAGE_BYTES : position;
}

bool replica_expiry_needs_entry(const struct replica *r)
{
    return UNLIKELY(r->log.end_position < r->space->expiry.noops_position) &&
           !r->batcher.cutting.is_joined && replica_has_room_for_clock(r);
}

bool replica_expire(struct replica *r)
{
    struct expiry *expiry = &r->space->expiry;
    if (LIKELY(r->context.now_ns < expiry->due_ns)) {
        return false;
    }
    uint64_t age_ns = replica_age_in_force(r);
    expiry->due_ns = r->context.now_ns + r->config.heartbeat_ns;
    expiry->mark_count = age_ns == expiry->age_ns ? expiry->mark_count : 0;
    expiry->age_ns = age_ns;
    expiry->noops_position = 0;
    if (age_ns == 0) {
        return true;
    }
    add_mark(r);
    if (raft_is_leader(r->raft)) {
        request_trim(r);
        if (replica_context_has_time(&r->context) && !r->batcher.cutting.is_joined) {
            request_noops(r);
        }
    }
    return true;
}
