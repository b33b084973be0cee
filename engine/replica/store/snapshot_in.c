/* snapshot_in.c: a follower collects the parts of a snapshot, and replaces its log with it.
 *
 * Every node has the same bytes for the snapshot at one position. So the parts may arrive in any
 * order and from successive leaders (rule K5). The core decides whether the snapshot replaces the
 * log. The disk changes first, and the core and the log in memory follow in one step.
 */
#include "engine/base/crc.h"
#include "engine/replica/store/store_internal.h"

#include <string.h>

static bool is_same(const struct wire_snapshot *a, const struct wire_snapshot *b)
{
    return entry_id_compare(a->last, b->last) == 0 && a->position == b->position &&
           a->start_offset == b->start_offset && a->crc == b->crc && a->bytes == b->bytes;
}

static void begin_collecting(struct snapshot_in *in, const struct wire_snapshot *part)
{
    in->first = *part;
    in->missing = (1ull << wire_snapshot_parts(part)) - 1;
    in->snapshot->start = (struct log_start){
        .position = part->position, .last = part->last, .offset = part->start_offset};
    in->snapshot->incomplete = part->incomplete;
    in->snapshot->byte_count = part->bytes;
    in->decoded.last = part->last;
}

void replica_snapshot_receive(struct replica *r, const struct wire_frame *frame)
{
    struct snapshot_in *in = &r->store->snapshot_in;
    struct wal_snapshot *snapshot = in->snapshot;
    const struct wire_snapshot *part = &frame->snapshot;
    if (frame->header.from != raft_leader(r->raft) || frame->header.term != raft_term(r->raft)) {
        r->counters.fragments_refused++;
        return;
    }
    if (in->state != SNAPSHOT_IN_COLLECTING) {
        r->counters.fragments_known++;
        return;
    }
    if (in->missing == 0 || !is_same(&in->first, part)) {
        begin_collecting(in, part);
    }
    memcpy(snapshot->bytes + part->part * SNAPSHOT_PART_BYTES, frame->payload,
           frame->payload_bytes);
    in->missing &= ~(1ull << part->part);
    if (in->missing != 0) {
        return;
    }
    if (crc32c(0, snapshot->bytes, snapshot->byte_count) == part->crc &&
        replicated_check_snapshot(snapshot->bytes, snapshot->byte_count, &in->decoded)) {
        in->state = SNAPSHOT_IN_COMPLETE;
    } else {
        r->counters.entries_unfit++;
    }
}

/* Whether the snapshot has more entries than are applied here, but fewer bytes or records, or
 * older members. Only a leader on an old disk sends such a snapshot. */
static bool contradicts_log(const struct replica *r, const struct snapshot_in *in)
{
    const struct log_start *start = &in->snapshot->start;
    uint64_t index = in->decoded.configuration.index; /* 0 below LEVEL_MEMBERS. */
    uint64_t kept_index = replica_kept_members(r)->committed_index;
    bool has_older_members = index != 0 && index < kept_index && kept_index <= start->last.index;
    return start->last.index > r->replicated.applied_index &&
           (start->position <= r->context.commit_position ||
            start->offset < r->context.committed_offset || has_older_members);
}

void replica_snapshot_install(struct replica *r)
{
    struct snapshot_in *in = &r->store->snapshot_in;
    if (LIKELY(in->state != SNAPSHOT_IN_COMPLETE) || r->context.stopping || !wal_is_idle(r->wal)) {
        return;
    }
    if (contradicts_log(r, in)) {
        r->counters.entries_unfit++;
        in->state = SNAPSHOT_IN_COLLECTING;
        return;
    }
    struct raft_event event = {.kind = RAFT_EVENT_SNAPSHOT, .snapshot = &in->decoded};
    switch (replica_step(r, &event)) {
    case RAFT_ACCEPTED:
        wal_install(r->wal, in->snapshot);
        wal_set_feature_level(r->wal, configuration_level(&in->decoded.configuration));
        in->state = SNAPSHOT_IN_WRITING;
        return;
    case RAFT_KNOWN:
    case RAFT_REFUSED:
        in->state = SNAPSHOT_IN_COLLECTING;
        return;
    case RAFT_WAIT:
        return;
    }
}

[[gnu::cold, gnu::noinline]] static void finish_install(struct replica *r)
{
    struct snapshot_in *in = &r->store->snapshot_in;
    replica_notify(
        r, (struct raft_event){.kind = RAFT_EVENT_SNAPSHOT_DURABLE, .snapshot = &in->decoded});
    replica_log_replace(r, in->snapshot);
    stream_in_discard(&r->in);
    in->state = SNAPSHOT_IN_COLLECTING;
    r->counters.snapshots_installed++;
}

void replica_snapshot_follow(struct replica *r)
{
    if (r->store->snapshot_in.state == SNAPSHOT_IN_WRITING &&
        wal_epoch(r->wal) != raft_epoch(r->raft)) {
        finish_install(r);
    }
}
