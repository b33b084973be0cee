/* membership.c: the configuration in force, the one before it, and the stores of the members.
 *
 * A configuration is in force from the moment its entry is appended until the entry is truncated
 * (section 4.1, rule I1). The core keeps the last two. That is enough, because a leader proposes
 * the next one only when the last one is committed (rule I2): then that one cannot be truncated.
 *
 * The first entry of a cluster names the store id of every member. Before that a member may have
 * any store, and a candidate or leader accepts only the first one that answers it.
 */
#include "engine/raft/internal.h"

#include "engine/base/min_max.h"

static raft_set membership_set(const struct raft_configuration *configuration)
{
    raft_set members = 0;

    ASSERT(configuration->member_count <= NODES_MAX);
    for (uint32_t i = 0; i < configuration->member_count; i++) {
        ASSERT(i == 0 || configuration->members[i].id > configuration->members[i - 1].id);
        members |= set_of(configuration->members[i].id);
    }
    return members;
}

static void membership_check(const struct raft_configuration *configuration)
{
    raft_set members = membership_set(configuration);

    ASSERT((configuration->voters & ~members) == 0);
    ASSERT((configuration->outgoing & ~members) == 0);
    ASSERT((configuration->learners & ~members) == 0);
    ASSERT((configuration->voters & configuration->learners) == 0);
    ASSERT((configuration->voters == 0) == (configuration->member_count == 0));
    ASSERT(set_count(configuration->voters) <= VOTERS_MAX);
    ASSERT(set_count(configuration->outgoing) <= VOTERS_MAX);
}

/* Forget what a leader knows of a node: its id may come back with another log. The stream and the
 * tokens continue, so that no reply from before counts (rule C6). */
void membership_forget(struct raft *r, uint8_t id)
{
    struct peer *peer = &r->peers[id];

    ASSERT(r->role == RAFT_LEADER);
    peer->pinned_store = 0;
    peer->heard_token = peer->sent_token;
    peer->has_threshold = false;
    peer->acked = (struct entry_id){0, 0};
    r->rolled_back &= ~set_of(id);
    r->readmitting &= ~set_of(id);
    r->transfers_failed &= ~set_of(id);
}

/* Update what depends on the configuration in force. A leader begins to probe new members. */
static void membership_refresh(struct raft *r)
{
    raft_set members = membership_set(&r->configuration) & ~set_of(r->config.self);
    raft_set added = members & ~r->members;
    raft_set removed = r->members & ~members;

    r->members = members;
    r->append_due &= r->members;
    if (r->role != RAFT_LEADER) {
        return;
    }
    for (raft_set rest = added | removed; rest != 0; rest &= rest - 1) {
        membership_forget(r, set_first(rest));
    }
    for (raft_set rest = added; rest != 0; rest &= rest - 1) {
        progress_probe(r, set_first(rest), r->terms.last_index);
        r->heard_ns[set_first(rest)] = r->now_ns;
    }
}

void membership_init(struct raft *r, const struct raft_recovered *recovered)
{
    const struct raft_configuration *latest = &recovered->configuration;

    membership_check(latest);
    membership_check(&recovered->configuration_before);
    ASSERT(latest->index <= recovered->last.index);
    r->configuration = *latest;
    r->configuration_before = recovered->configuration_before;
    if (r->configuration_before.member_count == 0 && latest->index == 1) {
        r->configuration_before = *latest; /* The file's: the same nodes, without store ids. */
        r->configuration_before.index = 0;
        for (uint32_t i = 0; i < NODES_MAX; i++) {
            r->configuration_before.members[i].store = 0;
        }
    }
    membership_refresh(r);
}

void membership_append(struct raft *r,
                       const struct raft_configuration *configuration,
                       uint64_t index)
{
    membership_check(configuration);
    ASSERT(configuration->voters != 0);
    ASSERT(index > r->configuration.index);
    r->configuration_before = r->configuration;
    r->configuration = *configuration;
    r->configuration.index = index;
    membership_refresh(r);
}

void membership_truncate(struct raft *r, uint64_t keep_index)
{
    if (r->configuration.index <= keep_index) {
        return;
    }
    /* The configuration before the last one is committed, so it is never truncated. */
    ASSERT(r->configuration_before.index <= keep_index);
    ASSERT(r->configuration_before.member_count > 0 || keep_index == 0);
    r->configuration = r->configuration_before;
    membership_refresh(r);
}

/* The configuration of a snapshot replaces those of the log (rule I11). */
void membership_replace(struct raft *r, const struct raft_configuration *committed)
{
    membership_check(committed);
    ASSERT(committed->voters != 0);
    ASSERT(committed->index <= r->commit_index);
    r->configuration = *committed;
    r->configuration_before = (struct raft_configuration){0};
    membership_refresh(r);
}

/* The index of the newest configuration that is known to be committed. */
uint64_t membership_committed_index(const struct raft *r)
{
    return r->configuration.index <= r->commit_index ? r->configuration.index
                                                     : r->configuration_before.index;
}

raft_set membership_voters(const struct raft *r)
{
    return r->configuration.voters | r->configuration.outgoing;
}

raft_set membership_other_voters(const struct raft *r)
{
    return membership_voters(r) & r->members;
}

bool membership_votes(const struct raft *r, uint8_t id)
{
    return set_has(membership_voters(r), id);
}

/* A node that catches up passes old configurations, in which its id may belong to another log. */
static bool membership_is_own_voter(const struct raft *r,
                                    const struct raft_configuration *configuration)
{
    uint64_t store = configuration_store(configuration, r->config.self);

    return set_has(configuration->voters | configuration->outgoing, r->config.self) &&
           (store == 0 || store == r->config.store);
}

/* Whether the configurations allow this node to campaign. Until its removal is committed, its log
 * may be the only one that can win an election (section 4.2.2, rule I12). The first entry removes
 * no node: before it there is only the configuration file. */
bool membership_may_lead(const struct raft *r)
{
    if (r->removal == REMOVAL_PROVEN || raft_is_joining(r)) {
        return false;
    }
    return membership_is_own_voter(r, &r->configuration) ||
           (r->configuration.index > max_u64(r->commit_index, 1) &&
            membership_is_own_voter(r, &r->configuration_before));
}

void membership_pin(struct raft *r, uint8_t id, uint64_t store)
{
    if (LIKELY(r->peers[id].pinned_store != 0)) {
        return;
    }
    r->peers[id].pinned_store = store;
    r->dirty = true;
}

/* Whether the first configuration can name the store of every voter. */
bool membership_stores_known(const struct raft *r)
{
    for (raft_set rest = membership_other_voters(r); rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        if (r->peers[id].pinned_store == 0 && configuration_store(&r->configuration, id) == 0) {
            return false;
        }
    }
    return true;
}

/* Whether the first configuration of a cluster has the voters of this node's configuration file.
 * Else the node refuses it. As it commits only on all of its voters, nodes whose files differ
 * cannot begin a log (rule I13). A node that joins gets a first entry that is committed. */
bool membership_accepts_first(const struct raft *r, const struct raft_configuration *first)
{
    return r->configuration.member_count == 0 || raft_is_joining(r) ||
           (r->configuration.voters == first->voters && first->outgoing == 0);
}

void membership_build_first(const struct raft *r, struct raft_configuration *first)
{
    ASSERT(membership_stores_known(r));
    *first = r->configuration;
    first->index = 1;
    for (uint32_t i = 0; i < first->member_count; i++) {
        struct raft_member *member = &first->members[i];
        if (member->id == r->config.self) {
            member->store = r->config.store;
        } else if (member->store == 0) {
            member->store = r->peers[member->id].pinned_store;
        }
    }
}
