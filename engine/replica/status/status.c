/* status.c: what a replica reports about itself to its caller. */
#include "engine/replica/status/status_internal.h"

static void status_during_repair(const struct replica *r, struct replica_status *status)
{
    const struct recovery *found = &r->repair.log_repair.found;
    *status = (struct replica_status){
        .id = r->config.self,
        .role = RAFT_FOLLOWER,
        .leader = RAFT_NO_NODE,
        .term = found->hard.term,
        .durable_index = found->last.index,
        .last_index = found->last.index,
        .epoch = found->epoch,
        .incarnation = r->repair.log_repair.incarnation,
        .store = found->store,
        .log_start_offset = found->start.offset,
        .log_end_offset = found->start.offset,
        .log_start_position = found->start.position,
        .log_durable_position = found->end_position,
        .commit_position = found->start.position,
        .durable = r->disk->durable,
        .is_diverged = replica_is_diverged(r),
        .failed = r->failed,
    };
}

void replica_status(const struct replica *r, struct replica_status *status)
{
    if (r->repair.active) {
        status_during_repair(r, status);
        return;
    }
    struct wal_durable durable = wal_durable(r->wal);
    *status = (struct replica_status){
        .id = r->config.self,
        .role = raft_role(r->raft),
        .leader = raft_leader(r->raft),
        .term = raft_term(r->raft),
        .commit_index = raft_commit_index(r->raft),
        .durable_index = durable.index,
        .last_index = raft_last(r->raft).index,
        .epoch = wal_epoch(r->wal),
        .incarnation = wal_incarnation(r->wal),
        .store = wal_store_id(r->wal),
        .log_start_offset = r->log.start.offset,
        .log_end_offset = r->context.committed_offset,
        .log_start_position = r->log.start.position,
        .log_durable_position = durable.position,
        .commit_position = r->context.commit_position,
        .durable = r->disk->durable,
        .accepts_proposals = raft_accepts_proposals(r->raft),
        .is_waiting = replica_is_waiting(r),
        .is_removed = raft_is_removed(r->raft),
        .is_superseded = replica_is_superseded(r),
        .is_diverged = replica_is_diverged(r),
        .level = replicated_level(&r->replicated),
        .vote_threshold = raft_vote_threshold(r->raft),
        .failed = r->failed,
    };
}

const struct recovery *replica_found(const struct replica *r)
{
    return &r->found;
}

const struct fault *replica_fault(const struct replica *r)
{
    return r->fault.code != 0 ? &r->fault : nullptr;
}

raft_set replica_low_mtu_peers(const struct replica *r)
{
    raft_set low_mtu_peers = 0;
    for (uint32_t i = 0; i < r->context.peer_count && raft_is_leader(r->raft); i++) {
        low_mtu_peers |= stream_out_has_low_mtu(&r->outs[i]) ? set_of(r->outs[i].peer) : 0;
    }
    return low_mtu_peers;
}

const struct replica_counters *replica_counters(const struct replica *r)
{
    return &r->counters;
}

const struct raft *replica_raft(const struct replica *r)
{
    return r->raft;
}

void replica_sessions(const struct replica *r, struct replica_sessions *sessions)
{
    *sessions = (struct replica_sessions){
        .applied_index = r->replicated.applied_index,
        .invalid_notes = r->replicated.sessions.invalid_notes,
        .tails_rebuilt = r->replicated.sessions.tails_rebuilt,
        .reserve_bytes = sessions_reserve_bytes(&r->replicated.sessions),
        .count = session_table_count(r->replicated.sessions.committed),
    };
}

uint32_t replica_sessions_encode(const struct replica *r, uint8_t *bytes)
{
    static_assert(SESSIONS_BYTES_MAX == REPLICA_SESSIONS_BYTES_MAX, "the table fits");
    return sessions_encode(&r->replicated.sessions, bytes);
}

uint8_t replica_leader(const struct replica *r)
{
    return r->context.leader;
}
