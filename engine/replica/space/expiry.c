/* expiry.c: the retention by age.
 *
 * A segment expires when the retention clock (engine/log/log_time.h) has passed the time of a later
 * entry by the age. The leader then trims as for an operator, so an age never makes room by
 * deleting younger records, and does not wait for members that are down.
 *
 * After a step of years the retention clock would need years to catch up. So entries also expire
 * when this node has had them for the whole age by its monotonic clock.
 */
#include "engine/replica/space/space_internal.h"

/* While a segment waits to expire, a change of leader sets the retention clock back by at most this
 * part of the age, and at most by this time. The time does not apply to a full log, whose
 * reserve has room for only a few no-ops. */
#define UNSTORED_SHARE  8u
#define UNSTORED_NS_MAX 3600000000000ull

uint64_t replica_aged_position(const struct replica *r, uint64_t age_ns)
{
    const struct log_time *time = &r->context.time;
    uint64_t wall_ns = log_time_at(time->offset_ns, r->context.now_ns);
    uint64_t now_ns = time->retention_ns < wall_ns ? time->retention_ns : wall_ns;
    if (age_ns == 0 || !replica_context_has_time(&r->context) || now_ns <= age_ns) {
        return 0;
    }
    const struct log_cursor last = log_find_time(&r->log, now_ns - age_ns);
    return last.time_ns != 0 ? last.position : 0;
}

static void move_marks(struct replica *r)
{
    struct expiry *expiry = &r->space->expiry;
    uint64_t age_ns = replica_age_in_force(r);
    if (age_ns != expiry->age_ns || r->context.now_ns - expiry->mark_ns >= age_ns) {
        expiry->old_position = age_ns == expiry->age_ns ? expiry->mark_position : 0;
        expiry->age_ns = age_ns;
        expiry->mark_position = r->context.commit_position;
        expiry->mark_ns = r->context.now_ns;
    }
}

void replica_expire(struct replica *r)
{
    struct expiry *expiry = &r->space->expiry;
    if (LIKELY(r->context.now_ns < expiry->due_ns)) {
        return;
    }
    expiry->due_ns = r->context.now_ns + r->config.heartbeat_ns;
    move_marks(r);
    if (expiry->age_ns == 0 || !raft_is_leader(r->raft)) {
        return;
    }
    uint64_t limit = replica_aged_position(r, expiry->age_ns);
    limit = limit > expiry->old_position ? limit : expiry->old_position;
    limit = limit < r->context.commit_position ? limit : r->context.commit_position;
    struct trim_request *request = &r->space->trim_request;
    struct log_start start;
    if (!replicated_boundary_below(&r->replicated, limit, &start)) {
        return;
    }
    if (start.position > request->start.position) {
        *request = (struct trim_request){.before = start.offset, .start = start};
    }
    request->until_ns = r->context.now_ns + TRIM_REQUEST_NS;
}

bool replica_expiry_needs_entry(const struct replica *r)
{
    uint64_t unstored_ns = r->space->expiry.age_ns / UNSTORED_SHARE;
    if (unstored_ns > UNSTORED_NS_MAX && batcher_has_space(&r->batcher, &r->context)) {
        unstored_ns = UNSTORED_NS_MAX;
    }
    struct log_start last;
    return unstored_ns != 0 && replica_context_has_time(&r->context) &&
           r->context.time.retention_ns >= r->log.last_time_ns + unstored_ns &&
           r->context.commit_position == r->log.end_position &&
           replicated_boundary_below(&r->replicated, r->log.end_position, &last) &&
           last.offset > r->replicated.wanted_start.offset;
}
