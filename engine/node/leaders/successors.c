/* successors.c: see successors.h. */
#include "engine/node/leaders/successors.h"

/* For the report of a group whose disk blocks its thread, and again for a voter that lags. The
 * leader still serves meanwhile. */
constexpr uint32_t SUCCESSOR_WAIT_NS = 500'000'000;

static_assert(GROUPS_MAX <= 64, "a set of groups fits into 64 bits");

void successors_init(struct successors *all)
{
    *all = (struct successors){.awaited = 0};
    int result = pthread_mutex_init(&all->lock, nullptr);
    ASSERT(result == 0);
}

void successors_await(struct successors *all, uint32_t group)
{
    pthread_mutex_lock(&all->lock);
    all->awaited |= 1ull << group;
    pthread_mutex_unlock(&all->lock);
}

static void report(const struct succession *own, struct balance_group group)
{
    pthread_mutex_lock(&own->all->lock);
    own->all->groups[own->group] = group;
    own->all->awaited &= ~(1ull << own->group);
    pthread_mutex_unlock(&own->all->lock);
}

/* Returns RAFT_NO_NODE while reports are worth waiting for. */
static uint8_t choose(const struct succession *own, uint64_t now_ns)
{
    struct successors *all = own->all;
    uint8_t to = RAFT_NO_NODE;
    pthread_mutex_lock(&all->lock);
    if (all->awaited == 0 || now_ns >= own->due_ns) {
        (void)balance_leaders(all->groups, GROUPS_MAX);
        to = all->groups[own->group].leader;
        all->groups[own->group].candidates = 0;
    }
    pthread_mutex_unlock(&all->lock);
    return to;
}

bool succession_poll(struct succession *own, struct replica *replica, uint64_t now_ns)
{
    const struct raft *raft = replica_raft(replica);
    if (raft_transfer_check(raft, RAFT_NO_NODE) != RAFT_TRANSFER_OK) {
        /* It follows, its transfer has begun, or no voter can take over. */
        uint8_t next = raft_is_leader(raft) ? raft_transfer_target(raft) : raft_leader(raft);
        report(own, (struct balance_group){.leader = next});
        return true;
    }
    raft_set candidates = raft_transfer_candidates(raft);
    if (own->due_ns == 0) {
        report(own, (struct balance_group){.candidates = candidates});
        own->due_ns = now_ns + SUCCESSOR_WAIT_NS;
    }
    if (own->to == RAFT_NO_NODE) {
        own->to = choose(own, now_ns);
        if (own->to == RAFT_NO_NODE) {
            return false;
        }
        own->due_ns = now_ns + SUCCESSOR_WAIT_NS;
    }
    return now_ns >= own->due_ns || (candidates >> own->to & 1) == 0 ||
           replica_transfer(replica, own->to) != RAFT_TRANSFER_OK;
}
