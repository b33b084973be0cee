/* short_poll.c: an iteration that does only what a commit waits for.
 *
 * A full iteration also watches health, trims, serves readers and queries peers. These checks find
 * nothing almost every time, but cost more than the commit itself. So a short iteration leaves them
 * out while only requests, entries and ACKs arrive, the disk only appends, and no deadline has
 * come.
 *
 * Invariant: what a short iteration leaves out is delayed, never lost. A full one follows within
 * SHORT_POLLS_NS in a loop that polls, and within SHORT_POLLS_SLEEP_NS in a loop that sleeps. No
 * safety rule depends on that time.
 */
#include "engine/replica/internal.h"

static uint64_t earlier_ns(uint64_t a_ns, uint64_t b_ns)
{
    return a_ns < b_ns ? a_ns : b_ns;
}

/* Whether only entries keep the disk busy, and the last full iteration has seen everything else. */
static bool is_steady(const struct replica *r)
{
    return wal_only_appends(r->wal) && wal_update_count(r->wal) == r->reported_update_count;
}

static void plan(struct replica *r, uint64_t deadline_ns)
{
    struct short_polls *polls = &r->short_polls;
    polls->deadline_ns = deadline_ns;
    polls->until_ns = is_steady(r) ? earlier_ns(polls->until_ns, deadline_ns) : 0;
}

void replica_short_polls_begin(struct replica *r, uint32_t work, uint64_t deadline_ns)
{
    uint64_t now_ns = r->context.now_ns;
    /* Other work than commits may have more steps. A trim can be proposed only while no entry is
     * open, which under load is only in the iteration that has sealed one. */
    if (r->context.stopping || (work > 0 && !r->working) || batcher_is_open(&r->batcher)) {
        replica_short_polls_end(r);
        return;
    }
    r->short_polls.until_ns = now_ns + SHORT_POLLS_NS;
    r->short_polls.has_more = work > 0;
    plan(r, work > 0 ? earlier_ns(deadline_ns, now_ns + SHORT_POLLS_SLEEP_NS) : deadline_ns);
}

/* Move records and entries as far towards their commit as they can go. Returns the work done. */
static uint32_t advance(struct replica *r)
{
    replica_report_durable(r);
    uint32_t work = replica_propose_records(r);
    return work + replica_drain(r);
}

bool replica_short_poll(struct replica *r, uint32_t *work)
{
    struct short_polls *polls = &r->short_polls;
    uint64_t now_ns = r->context.now_ns;
    if (now_ns >= polls->until_ns) {
        return false;
    }
    *work += r->disk->in_flight > 0 ? replica_poll_disk(r) : 0;
    if (*work == 0 && !polls->has_more) {
        return true;
    }
    /* The ACKs of an idle cluster's heartbeats must not cost a wake-up for a full iteration. */
    bool is_idle = !r->working && now_ns - polls->worked_ns > SHORT_POLLS_SLEEP_NS;
    if (UNLIKELY(is_idle || wal_failed(r->wal) != 0 || raft_is_leader(r->raft) != r->was_leader)) {
        return false;
    }
    uint32_t done = advance(r);
    /* A fast disk has finished already. The ACK need not wait for another look at the port. */
    uint32_t completed = !r->was_leader && r->disk->in_flight > 0 ? replica_poll_disk(r) : 0;
    if (completed > 0 && wal_failed(r->wal) == 0) {
        done += advance(r);
    }
    *work += completed + done;
    /* A stream has stopped at its limit, or the end of the drain has caused further work. */
    polls->has_more = done >= STREAM_FRAGMENTS_PER_DRAIN || raft_needs_drain(r->raft) ||
                      wal_durable(r->wal).index != r->reported_durable.index;
    uint64_t deadline_ns = earlier_ns(polls->deadline_ns, now_ns + SHORT_POLLS_SLEEP_NS);
    plan(r, earlier_ns(deadline_ns, replica_commit_deadline_ns(r)));
    return true;
}
