/* bootstrap.c: the first start of a cluster, until its first entry is committed.
 *
 * Before that entry exists, each node knows the members only from its own configuration file. A
 * node with an empty log therefore queries its peers for the voters that they know (STATUS), and a
 * leader creates the first entry only when all lists are equal. Safety does not depend on this: a
 * follower refuses a first entry with other voters (membership_accepts_first()). The queries keep
 * the logs empty until the files are right, and find the reason.
 *
 * A voter that is down would block a new cluster. If its log can be read and was never opened, the
 * cluster begins without it (replica_unused()).
 *
 * That voter joins late. It knows no store ids, so together with a voter whose disk was replaced
 * since it could be a majority of empty logs. Therefore a node with an empty log does not lead
 * while a voter with a log that is not empty replies. If that voter has a leader, the node may
 * campaign in vain: this shows its new address to a leader that has a wrong one.
 *
 * A cluster of one has no peer to query. If nodes that it does not know send to it as to a member,
 * their clients expect more than one disk, so it accepts no appends. From LEVEL_MEMBERS on that
 * holds only before its first record: later such nodes are waiting to be added (discovery.c).
 */
#include "engine/replica/internal.h"

#include <errno.h>

static raft_set own_voters(const struct replica *r)
{
    const struct raft_configuration *configuration = raft_configuration(r->raft);
    return configuration->voters | configuration->outgoing;
}

bool replica_joins_late(const struct replica *r)
{
    return UNLIKELY(r->bootstrap.leaderless != 0) && raft_last(r->raft).index == 0;
}

bool replica_voters_agree(const struct replica *r)
{
    if (r->bootstrap.started != 0 || own_voters(r) == 0) {
        return false;
    }
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        if (r->bootstrap.voters[r->outs[i].peer] != own_voters(r)) {
            return false;
        }
    }
    return true;
}

static bool needs_replies(const struct replica *r)
{
    return UNLIKELY(raft_last(r->raft).index == 0) && !raft_is_joining(r->raft) &&
           !replica_voters_agree(r);
}

uint64_t replica_bootstrap_deadline_ns(const struct replica *r)
{
    return needs_replies(r) ? r->bootstrap.query_ns : UINT64_MAX;
}

/* Note since when this node leads. What was found about unopened logs applies to one term of
 * leadership. */
static void watch_leadership(struct replica *r)
{
    struct bootstrap *bootstrap = &r->bootstrap;
    if (!raft_is_leader(r->raft)) {
        bootstrap->leading_ns = 0;
    } else if (bootstrap->leading_ns == 0) {
        bootstrap->leading_ns = r->context.now_ns;
    }
    for (uint32_t i = 0; bootstrap->leading_ns == 0 && i < r->context.peer_count; i++) {
        bool unopened = set_has(bootstrap->unopened, r->outs[i].peer);
        bootstrap->voters[r->outs[i].peer] = unopened ? 0 : bootstrap->voters[r->outs[i].peer];
    }
    bootstrap->unopened = bootstrap->leading_ns == 0 ? 0 : bootstrap->unopened;
}

raft_set replica_missing(const struct replica *r)
{
    const struct bootstrap *bootstrap = &r->bootstrap;
    if (LIKELY(bootstrap->leading_ns == 0) || !r->opened || raft_bootstrapped(r->raft) ||
        r->context.now_ns - bootstrap->leading_ns < BOOTSTRAP_PATIENCE_NS) {
        return 0;
    }
    raft_set missing =
        raft_silent_members(r->raft, 2 * r->config.election_max_ns) & ~bootstrap->unopened;
    for (uint32_t i = 0; raft_last(r->raft).index == 0 && i < r->context.peer_count; i++) {
        missing &= bootstrap->voters[r->outs[i].peer] == 0 ? ~0ull : ~set_of(r->outs[i].peer);
    }
    return missing;
}

void replica_unused(struct replica *r, uint8_t node, uint64_t store)
{
    if (!set_has(replica_missing(r), node)) {
        return; /* It has replied meanwhile. */
    }
    replica_short_polls_end(r);
    struct raft_event event = {
        .kind = RAFT_EVENT_NEW_LOG,
        .new_log = {.node = node, .store = store},
    };
    if (replica_step(r, &event) != RAFT_ACCEPTED) {
        return; /* The voter has reported another store id before. */
    }
    r->bootstrap.voters[node] = own_voters(r);
    r->bootstrap.unopened |= set_of(node);
}

/* Voters with started logs that are silent now must reply again. */
static void expire_started(struct replica *r)
{
    struct bootstrap *bootstrap = &r->bootstrap;
    if (bootstrap->started == 0 ||
        r->context.now_ns - bootstrap->started_ns <= 2 * r->config.election_max_ns) {
        return;
    }
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        bool started = set_has(bootstrap->started, r->outs[i].peer);
        bootstrap->voters[r->outs[i].peer] = started ? 0 : bootstrap->voters[r->outs[i].peer];
    }
    bootstrap->started = 0;
    bootstrap->leaderless = 0;
}

/* A file with more nodes than a cluster can have voters serves only to join a cluster. */
static void refuse_too_many(struct replica *r)
{
    if (own_voters(r) == 0 && r->bootstrap.served == 0 && r->discovery.reported_ns == 0 &&
        r->context.now_ns - r->bootstrap.opened_ns > BOOTSTRAP_PATIENCE_NS) {
        r->failed = -EINVAL;
        fault_set(&r->fault, FAULT_USAGE,
                  "the configuration lists %u nodes, and none that answers belongs to a cluster. A "
                  "new cluster begins with at most %u, which all vote: start it with a file of "
                  "these, and add the others with `thole member add`",
                  r->config.node_count, VOTERS_MAX);
    }
}

uint32_t replica_bootstrap_query(struct replica *r)
{
    struct bootstrap *bootstrap = &r->bootstrap;
    if (LIKELY(raft_bootstrapped(r->raft))) {
        return 0;
    }
    watch_leadership(r);
    expire_started(r);
    refuse_too_many(r);
    if (!needs_replies(r) || r->context.now_ns < bootstrap->query_ns) {
        return 0;
    }
    uint32_t count = 0;
    bootstrap->query_ns = r->context.now_ns + r->config.heartbeat_ns;
    replica_query_begin(r);
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        bool started = set_has(bootstrap->started, r->outs[i].peer);
        if (bootstrap->voters[r->outs[i].peer] != own_voters(r) || started || own_voters(r) == 0) {
            replica_query(r, i, WIRE_STATUS);
            count++;
        }
    }
    return count;
}

/* A log with other members is a dispute. This node does not wait for it. */
static void note_started(struct replica *r, uint8_t peer, const struct wire_status_reply *status)
{
    raft_set bit = set_of(peer);
    r->bootstrap.started &= ~bit;
    r->bootstrap.leaderless &= ~bit;
    if (status->voters == own_voters(r) && (status->bootstrapped || status->durable_index > 0)) {
        bool has_leader = status->leader != 0 && status->leader != r->config.self;
        r->bootstrap.started |= bit;
        r->bootstrap.leaderless |= has_leader ? 0 : bit;
        r->bootstrap.started_ns = r->context.now_ns;
    }
}

void replica_bootstrap_receive(struct replica *r,
                               uint8_t peer,
                               const struct wire_status_reply *status)
{
    r->bootstrap.voters[peer] = status->voters;
    r->bootstrap.served &= ~set_of(peer);
    note_started(r, peer, status);
    if (status->bootstrapped && raft_last(r->raft).index == 0) {
        r->bootstrap.served |= set_of(peer);
        replica_discover(r, peer, r->addresses[peer].current);
    }
}

void replica_note_outsider(struct replica *r, uint8_t node)
{
    r->bootstrap.outsiders = replica_outsiders(r) | set_of(node);
    r->bootstrap.outsider_ns = r->context.now_ns;
    replica_short_polls_end(r);
}

/* Where the members can change, nodes outside of them are normal: removed ones, and new ones. */
static bool expects_outsiders(const struct replica *r)
{
    if (!r->opened || replicated_last_level(&r->replicated) < LEVEL_MEMBERS) {
        return false;
    }
    const struct raft_configuration *configuration = raft_configuration(r->raft);
    return configuration->member_count > 1 || configuration->index > 1 || r->log.next_offset > 0;
}

raft_set replica_outsiders(const struct replica *r)
{
    uint64_t patience_ns = 2 * r->config.election_max_ns;
    bool heard = r->context.now_ns - r->bootstrap.outsider_ns <= patience_ns;
    return heard && !expects_outsiders(r) ? r->bootstrap.outsiders : 0;
}

bool replica_is_claimed(const struct replica *r)
{
    return UNLIKELY(r->bootstrap.outsiders != 0) && own_voters(r) == set_of(r->config.self) &&
           replica_outsiders(r) != 0;
}

void replica_dispute(const struct replica *r, struct replica_dispute *dispute)
{
    *dispute = (struct replica_dispute){0};
    if (r->repair.active) {
        return;
    }
    dispute->own = own_voters(r);
    if (replica_is_claimed(r)) {
        dispute->outsiders = replica_outsiders(r);
    }
    /* A cluster that has served may be one to join: that takes a moment to find out. */
    bool is_early = r->context.now_ns - r->bootstrap.opened_ns < r->config.election_max_ns;
    bool may_join = dispute->own == 0 || (is_early && r->bootstrap.served != 0);
    for (uint32_t i = 0; needs_replies(r) && !may_join && i < r->context.peer_count; i++) {
        raft_set listed = r->bootstrap.voters[r->outs[i].peer];
        if (listed != 0 && listed != dispute->own && dispute->peer == 0) {
            dispute->peer = r->outs[i].peer;
            dispute->listed = listed;
        }
    }
}
