/* feature_level.c: choose the cluster's first feature level (engine/base/level.h), and raise it.
 *
 * The first entry of a log names the newest level that every voter knows. A voter that never ran
 * counts as one that knows only LEVEL_FIRST. Later only an operator raises the level (UPGRADE), by
 * a configuration with the same members, or without one that cannot be upgraded. So neither a
 * restart nor a new program version raises it, and until then every node can go back to an older
 * version.
 *
 * Nodes report the newest level that they know in STATS; older versions report none. A report is
 * valid for a limited time and for one incarnation, because a node may restart with another
 * version.
 */
#include "engine/replica/internal.h"

#include <string.h>

uint32_t replica_level_newest(const struct replica *r)
{
    return r->config.level_newest == 0 ? LEVEL_NEWEST : r->config.level_newest;
}

static bool has_replied(const struct replica *r, uint8_t peer, uint64_t within_ns)
{
    const struct levels *levels = &r->levels;
    uint64_t replied_ns = levels->replied_ns[peer];
    return replied_ns != 0 && r->context.now_ns - replied_ns <= within_ns &&
           levels->incarnations[peer] >= r->peer_incarnations[peer];
}

/* The newest level that a peer knows; 0: no valid report. */
static uint32_t known_by(const struct replica *r, uint8_t peer)
{
    return has_replied(r, peer, 2 * r->config.election_max_ns) ? r->levels.known[peer] : 0;
}

/* Reports are renewed when half of the time for which they are valid has passed. */
static bool needs_replies(const struct replica *r)
{
    bool first = raft_last(r->raft).index == 0 && replica_level_newest(r) > LEVEL_FIRST &&
                 !raft_is_joining(r->raft);
    bool stale = false;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        stale = stale || !has_replied(r, r->outs[i].peer, r->config.election_max_ns);
    }
    return stale && (first || r->context.now_ns < r->levels.wanted_ns);
}

uint64_t replica_level_deadline_ns(const struct replica *r)
{
    bool idle = raft_bootstrapped(r->raft) && r->context.now_ns >= r->levels.wanted_ns;
    return LIKELY(idle) || !needs_replies(r) ? UINT64_MAX : r->levels.query_ns;
}

uint32_t replica_level_query(struct replica *r)
{
    if (r->context.now_ns < replica_level_deadline_ns(r)) {
        return 0;
    }
    uint32_t count = 0;
    r->levels.query_ns = r->context.now_ns + r->config.heartbeat_ns;
    replica_query_begin(r);
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        if (!has_replied(r, r->outs[i].peer, r->config.election_max_ns)) {
            replica_query(r, i, WIRE_STATS);
            count++;
        }
    }
    return count;
}

void replica_level_receive(struct replica *r, const struct wire_frame *stats)
{
    ASSERT(stats->header.kind == WIRE_STATS_REPLY);
    struct wire_item item;
    uint32_t known = LEVEL_FIRST;
    if (wire_item_find(stats->payload, stats->payload_bytes, LEVEL_KNOWN_FACT, &item) &&
        item.value > known) {
        known = item.value < UINT32_MAX ? (uint32_t)item.value : UINT32_MAX;
    }
    uint8_t peer = stats->header.from;
    r->levels.known[peer] = known;
    r->levels.retention_bytes[peer] = replica_fact_value(stats, REPLICA_RETENTION_FACT);
    r->levels.replied_ns[peer] = r->context.now_ns;
    r->levels.incarnations[peer] = stats->header.from_incarnation;
    r->levels.unfit &= ~set_of(peer);
    r->levels.unfit |= replica_fact_value(stats, FITNESS_FACT) != FITNESS_FIT ? set_of(peer) : 0;
}

raft_set replica_require_reports(struct replica *r, raft_set peers)
{
    raft_set reported = 0;
    for (raft_set rest = peers; rest != 0; rest &= rest - 1) {
        uint8_t peer = set_first(rest);
        reported |= has_replied(r, peer, r->config.election_max_ns) ? set_of(peer) : 0;
    }
    r->levels.wanted_ns = r->context.now_ns + 2 * r->config.election_max_ns;
    return reported;
}

uint32_t replica_level_first(const struct replica *r)
{
    uint32_t level = replica_level_newest(r);
    bool all_known = true;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        bool unopened = set_has(r->bootstrap.unopened, r->outs[i].peer);
        uint32_t known = unopened ? LEVEL_FIRST : known_by(r, r->outs[i].peer);
        all_known = all_known && known != 0;
        level = known != 0 && known < level ? known : level;
    }
    return all_known || level == LEVEL_FIRST ? level : 0;
}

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
            uint32_t known = known_by(r, id);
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
static bool retention_is_open(const struct replica *r, uint32_t level, uint8_t removed)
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
        reply.outcome = WIRE_UPGRADE_UNDER_WAY;
    } else if (unready.older != 0) {
        reply.outcome = WIRE_UPGRADE_OLDER;
        reply.nodes = unready.older;
    } else if (unready.silent != 0) {
        reply.outcome = WIRE_UPGRADE_ASKING;
        reply.nodes = unready.silent;
        r->levels.wanted_ns = r->context.now_ns + 2 * r->config.election_max_ns;
    } else if (!has_room(r)) { /* With a retention there will be room soon. */
        reply.outcome = r->config.retention_bytes == 0 ? WIRE_UPGRADE_FULL : WIRE_UPGRADE_BUSY;
    } else if (!raft_accepts_configurations(r->raft) || !keeps_quorum(r, request.remove) ||
               retention_is_open(r, reply.wanted, request.remove)) {
        /* Older commands know no outcome for retentions that differ. The command asks the nodes. */
        reply.outcome = WIRE_UPGRADE_BUSY;
    } else if (request.level == 0) {
        reply.outcome = WIRE_UPGRADE_POSSIBLE;
    } else {
        reply.outcome = WIRE_UPGRADE_UNDER_WAY;
        r->levels.raise = request;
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
    const struct wire_upgrade request = r->levels.raise;
    const struct unready unready = unready_for(r, request.level, request.remove);
    const struct raft_configuration *current = raft_configuration(r->raft);
    if ((unready.older | unready.silent) != 0 || configuration_level(current) >= request.level ||
        retention_is_open(r, request.level, request.remove)) {
        r->levels.raise.level = 0; /* It is done, or the operator must repeat the request. */
        return false;
    }
    *configuration = *current;
    configuration->level = request.level;
    if (request.remove != RAFT_NO_NODE) {
        configuration_remove(configuration, request.remove); /* A single change (rule I3). */
    }
    return raft_accepts_configurations(r->raft) && has_room(r);
}
