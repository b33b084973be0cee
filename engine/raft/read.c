/* read.c: linearizable reads, which write nothing to the log (section 6.4, rules G1 to G4).
 *
 * A leader that has committed an entry of its own term knows all that is committed. It notes the
 * commit index when a read comes, and may answer the read once a quorum has confirmed the
 * leadership after that: by replies to heartbeats whose tokens are newer than the read. So a late
 * or repeated reply confirms no later read, and no clock and no lease is involved.
 *
 * Rounds of heartbeats are numbered, and a read's ticket is the number of the round that confirms
 * it. So any number of reads share a round, and the core stores nothing for each of them. One round
 * is in progress at a time. It begins as soon as a read waits for it, and the next heartbeats
 * repeat what is lost. All tickets are lost when the leadership ends or becomes uncertain: by a
 * transfer, or because the node did not run for a while.
 */
#include "engine/raft/internal.h"

static bool read_round_in_progress(const struct raft *r)
{
    return r->read_round > r->read_confirmed && r->read_round > r->read_lost;
}

/* Whether a quorum has answered the round in progress. The leader counts itself if it votes. */
static bool read_round_answered(const struct raft *r)
{
    raft_set heard = r->read_answered & ~r->rolled_back;
    return quorum_agrees(&r->configuration, heard | set_of(r->config.self));
}

static void read_begin_round(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    ASSERT(!read_round_in_progress(r));
    r->read_round++;
    r->read_token = r->token;
    r->read_answered = 0;
    r->append_due |= membership_other_voters(r);
    r->dirty = true;
    r->counters.read_rounds++;
}

/* Confirm the round in progress if a quorum has answered it, and begin the next one if a read waits
 * for it. A leader that is the only voter confirms each round at once. */
static void read_advance(struct raft *r)
{
    while (read_round_in_progress(r) && read_round_answered(r)) {
        r->read_confirmed = r->read_round;
        r->counters.read_rounds_confirmed++;
        if (r->read_ticket > r->read_round) {
            read_begin_round(r);
        }
    }
    ASSERT(r->read_ticket >= r->read_round);
    ASSERT(r->read_ticket - r->read_round <= 1);
}

/* Register a read. A round confirms it if none of its heartbeats was sent before the read came:
 * that is the round in progress as long as it has no token yet, and otherwise the next one. */
enum raft_result read_register(struct raft *r, bool only_leadership)
{
    bool is_ready = only_leadership
                        ? r->role == RAFT_LEADER && r->transfer_to == RAFT_NO_NODE
                        : raft_accepts_proposals(r) && r->commit_index >= r->term_first_index;
    if (!is_ready) {
        return RAFT_REFUSED;
    }
    if (!read_round_in_progress(r)) {
        read_begin_round(r);
    }
    r->read_ticket = r->read_token == r->token ? r->read_round : r->read_round + 1;
    read_advance(r);
    return RAFT_ACCEPTED;
}

/* A peer has answered a heartbeat of this term, with a newer token than in its earlier answers. */
void read_on_answer(struct raft *r, uint8_t from, uint64_t token)
{
    ASSERT(r->role == RAFT_LEADER);
    if (LIKELY(!read_round_in_progress(r)) || token <= r->read_token) {
        return;
    }
    r->read_answered |= set_of(from);
    read_advance(r);
}

/* No read that was registered so far will be confirmed (rule G3). */
void read_lose(struct raft *r)
{
    r->read_lost = r->read_ticket;
    r->read_round = r->read_ticket;
}

uint64_t raft_read_ticket(const struct raft *r)
{
    return r->read_ticket;
}

enum raft_read_state raft_read_state(const struct raft *r, uint64_t ticket)
{
    ASSERT(ticket >= 1);
    ASSERT(ticket <= r->read_ticket);
    if (ticket <= r->read_lost) {
        return RAFT_READ_LOST;
    }
    return ticket <= r->read_confirmed ? RAFT_READ_CONFIRMED : RAFT_READ_PENDING;
}
