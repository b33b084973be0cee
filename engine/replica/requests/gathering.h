/* gathering.h: finds out for the commit gate whether its clients wait for their answers, and how
 * long one entry should wait for them.
 *
 * A commit answers some records, and begins a *round*. Waiting clients send as many records again
 * soon after it, and then nothing until the next commit. An open loop may send as many, but it goes
 * on all the time. The records of a round count alike whichever client has sent them, so threads
 * that share a client count too.
 *
 * Must not know entries, sessions or peers.
 */
#ifndef ENGINE_REPLICA_REQUESTS_GATHERING_H
#define ENGINE_REPLICA_REQUESTS_GATHERING_H

#include <stdint.h>

/* The trust rises by one with each round of waiting clients. The gate gathers from this value on.
 */
constexpr uint32_t GATHERING_TRUST_NEEDED = 10;

/* All zero at the beginning. */
struct gathering {
    uint32_t trust;
    uint32_t pending_count;  /* The records that are not committed yet. */
    uint32_t request_count;  /* Since there were none of them. */
    uint32_t answered_count; /* The records that the commits of this round have answered, ... */
    uint32_t awaited_count;  /* ... less those that have come back in time. */
    uint32_t other_count;    /* The further records of this round. */
    uint32_t split_count;    /* The rounds since the last trial in which records took turns. */
    uint32_t trial_delay;    /* The next trial needs this many more of them than the first. */
    uint64_t committed_ns;   /* When the latest commit was. */
    uint64_t returned_ns;    /* When the latest record came back; committed_ns if none has. */
    uint64_t due_ns;         /* A later record has not come back in time. */
    uint64_t turn_ns;        /* The mean time of a commit, without its wait for earlier ones. */
    uint64_t commit_ns;      /* The same with that wait. */
    uint64_t write_ns;       /* The mean time of a write to the leader's disk. */
};

struct gathering_commit {
    uint64_t now_ns;
    uint64_t sealed_ns;
    uint32_t record_count; /* At least 1. */
};

static inline bool gathering_is_on(const struct gathering *gathering)
{
    return gathering->trust >= GATHERING_TRUST_NEEDED;
}

/* Until when an entry that was opened at `opened_ns` waits for the answered clients; 0: all have
 * come back. */
uint64_t gathering_due_ns(const struct gathering *gathering, uint64_t opened_ns);

void gathering_note_records(struct gathering *gathering, uint32_t count, uint64_t now_ns);
void gathering_note_write(struct gathering *gathering, uint64_t write_ns);
void gathering_note_commit(struct gathering *gathering, const struct gathering_commit *commit);

#endif
