/* feature_level.c: raise the cluster's feature level (engine/base/level.h).
 *
 * The first entry of a log names the newest level that every voter knows. A voter that never ran
 * has the level of the program that formatted its log. Later only an operator raises the level
 * (UPGRADE), by a configuration with the same members, or without one that cannot be upgraded. So
 * neither a restart nor a new program version raises it, and until then every node can go back to
 * an older version. members/reports.c knows the levels of the peers.
 */
#include "engine/replica/proposals/proposals_internal.h"

/* Members that do not know a level, and members without a valid report. */
struct unready {
    raft_set older;
    raft_set silent;
};

static struct unready unready_for(const struct replica *r, uint32_t level, uint8_t removed)
{
    struct unready unready = {0};
    const struct raft_configuration *configuration = raft_configuration(r->raft);
    if (replica_level_newest(r) < level) {
        unready.older = set_of(r->config.self);
    }
    for (uint32_t i = 0; i < configuration->member_count; i++) {
        uint8_t id = configuration->members[i].id;
        if (id != r->config.self && id != removed) {
            uint32_t known = replica_peer_level(r, id);
            unready.silent |= known == 0 ? set_of(id) : 0;
            unready.older |= known != 0 && known < level ? set_of(id) : 0;
        }
    }
    return unready;
}

/* Whether clients can still append at a level that reserves room for restating the sessions.
 * Otherwise that reserve leaves too little room for the entries of new leaders. */
static bool has_room(struct replica *r)
{
    replica_update_limits(r);
    uint64_t reserve_bytes = LOG_RESERVE_BYTES + sessions_restated_bytes(&r->replicated.sessions);
    return r->log.end_position + ENTRY_BYTES_MAX + reserve_bytes <=
           r->batcher.limits.space_position;
}

/* The log gets the retention with this level, so the voters must agree on it. */
static bool retentions_differ(const struct replica *r, uint32_t level, uint8_t removed)
{
    raft_set voters = raft_configuration(r->raft)->voters & ~(1ull << removed);
    return level >= LEVEL_RETENTION && !replica_retentions_are_equal(r, voters);
}

/* Why the entry that raises the level cannot remove this node; POSSIBLE: it can, or has done so.
 * Two voters must remain; afterwards `thole member remove` can go further. */
static enum wire_upgrade_outcome
check_removal(const struct replica *r, uint32_t level, uint8_t node)
{
    const struct raft_configuration *last = raft_configuration(r->raft);
    if (node == RAFT_NO_NODE) {
        return WIRE_UPGRADE_POSSIBLE;
    }
    if (configuration_level(last) >= level) {
        return set_has(last->voters, node) ? WIRE_UPGRADE_TOO_LATE : WIRE_UPGRADE_POSSIBLE;
    }
    if (!set_has(last->voters, node) || node == r->config.self) {
        return WIRE_UPGRADE_NO_FOLLOWER;
    }
    return set_count(last->voters) <= 2 ? WIRE_UPGRADE_TOO_FEW : WIRE_UPGRADE_POSSIBLE;
}

/* Whether the voters that remain without `node` have a quorum that has caught up (rule I14). */
static bool keeps_quorum(const struct replica *r, uint8_t node)
{
    return node == RAFT_NO_NODE ||
           quorum_majority(raft_configuration(r->raft)->voters & ~set_of(node),
                           raft_current_members(r->raft));
}

static bool must_wait(const struct replica *r, uint32_t level, uint8_t removed)
{
    return !raft_accepts_configurations(r->raft) || !keeps_quorum(r, removed) ||
           retentions_differ(r, level, removed);
}

static struct wire_upgrade_reply upgrade(struct replica *r, struct wire_upgrade request)
{
    struct wire_upgrade_reply reply = {
        .outcome = WIRE_UPGRADE_DONE,
        .leader = raft_leader(r->raft),
        .level = replicated_level(&r->replicated),
        .wanted = request.level == 0 ? replica_level_newest(r) : request.level,
    };
    const struct unready unready = unready_for(r, reply.wanted, request.remove);
    enum wire_upgrade_outcome removal = check_removal(r, reply.wanted, request.remove);
    if (!raft_is_leader(r->raft)) {
        reply.outcome = WIRE_UPGRADE_NOT_LEADER;
    } else if (removal != WIRE_UPGRADE_POSSIBLE) {
        reply.outcome = (uint8_t)removal;
    } else if (reply.level >= reply.wanted) {
        reply.outcome = WIRE_UPGRADE_DONE;
    } else if (replicated_last_level(&r->replicated) >= reply.wanted) {
        reply.outcome = WIRE_UPGRADE_IN_PROGRESS;
    } else if (unready.older != 0) {
        reply.outcome = WIRE_UPGRADE_OLDER;
        reply.nodes = unready.older;
    } else if (unready.silent != 0) {
        reply.outcome = WIRE_UPGRADE_ASKING;
        reply.nodes = unready.silent;
        (void)replica_require_reports(r, unready.silent);
    } else if (!has_room(r)) { /* With a retention there will be room soon. */
        reply.outcome = r->config.retention_bytes == 0 ? WIRE_UPGRADE_FULL : WIRE_UPGRADE_BUSY;
    } else if (must_wait(r, reply.wanted, request.remove)) {
        /* Older commands know no outcome for retentions that differ. The command asks the nodes. */
        reply.outcome = WIRE_UPGRADE_BUSY;
    } else if (request.level == 0) {
        reply.outcome = WIRE_UPGRADE_POSSIBLE;
    } else {
        reply.outcome = WIRE_UPGRADE_IN_PROGRESS;
        r->proposals->raise = request;
    }
    return reply;
}

void replica_answer_upgrade(struct replica *r,
                            const struct wire_frame *frame,
                            struct nic_address from)
{
    ASSERT(frame->header.kind == WIRE_UPGRADE);
    struct wire_frame reply = replica_reply(r, frame, WIRE_UPGRADE_REPLY);
    reply.upgrade_reply = upgrade(r, frame->upgrade);
    outbox_put(&r->outbox, from, &reply);
}

bool replica_level_raise(struct replica *r, struct raft_configuration *configuration)
{
    const struct wire_upgrade request = r->proposals->raise;
    const struct unready unready = unready_for(r, request.level, request.remove);
    const struct raft_configuration *current = raft_configuration(r->raft);
    /* A change of the members may have overtaken the request. */
    const bool is_overtaken =
        current->outgoing != 0 || !keeps_quorum(r, request.remove) ||
        check_removal(r, request.level, request.remove) != WIRE_UPGRADE_POSSIBLE;
    if ((unready.older | unready.silent) != 0 || configuration_level(current) >= request.level ||
        retentions_differ(r, request.level, request.remove) || is_overtaken) {
        r->proposals->raise.level = 0; /* It is done, or the operator must repeat the request. */
        return false;
    }
    *configuration = *current;
    configuration->level = request.level;
    if (request.remove != RAFT_NO_NODE) {
        configuration_remove(configuration, request.remove); /* A single change (rule I3). */
    }
    return raft_accepts_configurations(r->raft) && has_room(r);
}
