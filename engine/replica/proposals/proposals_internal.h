/* proposals_internal.h: the state behind proposals.h, and what its files offer each other. */
#ifndef ENGINE_REPLICA_PROPOSALS_PROPOSALS_INTERNAL_H
#define ENGINE_REPLICA_PROPOSALS_PROPOSALS_INTERNAL_H

#include "engine/replica/proposals/proposals.h"

/* No-ops leave room for a trim and a client entry. */
constexpr uint32_t UNCOMMITTED_NOOPS_MAX = 14;
static_assert(UNCOMMITTED_NOOPS_MAX + UNCOMMITTED_SPARE <= UNCOMMITTED_CLIENT_MAX);

/* A transfer of leadership that waits until its target is ready. */
struct transfer_request {
    uint64_t term;
    uint64_t token; /* The core's newest one at the first request. */
    uint64_t since_ns;
    uint64_t round_ns;     /* When the present round began, ... */
    uint64_t commit_index; /* ... and what was committed then. */
    uint64_t until_ns;     /* A repeated request extends it. */
    uint8_t to;            /* RAFT_NO_NODE: any voter. */
};

struct proposals_state {
    struct transfer_request transfer;
    uint64_t noop_term;       /* The no-op of this term is due, but had no room yet. */
    uint64_t unsettled_index; /* That no-op, if it does not name all changes as committed. */
    uint64_t trim_index;      /* The next trim waits until this entry is committed. */
    uint64_t readdress_ns;    /* When a leader next compares the addresses with its file. */
};

/* proposals.c */

/* Create an entry that does not come from clients, and propose it. nullptr: it has no room now.
 * `configuration` is that of a configuration entry, nullptr for other kinds. */
const uint8_t *replica_propose_entry(struct replica *r,
                                     const struct batcher_content *content,
                                     const struct raft_configuration *configuration);
/* Propose an entry after the accepted records. False: it has no room now. */
bool replica_propose_configuration(struct replica *r, struct configuration *configuration);
bool replica_propose_positions(struct replica *r, const struct positions *positions);
/* Propose the next trim, or the sessions that must be restated first. False: neither is due. */
bool replica_propose_trim(struct replica *r);

/* leadership.c */

bool replica_has_committed_in_term(const struct replica *r);
/* Whether the no-op of this leader's term has had no room yet. */
bool replica_noop_is_due(const struct replica *r);
/* Propose that no-op within the batcher's present limits. False: it has no room. */
bool replica_propose_noop(struct replica *r);

/* transfer.c: begin the requested transfer if its target is ready. */
void replica_poll_transfer(struct replica *r);

/* member_change.c */

/* Propose a configuration with these members and their addresses. False: it has no room now. */
bool replica_propose_members(struct replica *r, const struct raft_configuration *members);
/* Leader: propose the addresses of the configuration file if the members have moved there. */
bool replica_propose_addresses(struct replica *r);

/* feature_level.c */

/* Leader: raise a level below LEVEL_SERVED. False: that is not needed, or not possible yet. */
bool replica_propose_level(struct replica *r);

#endif
