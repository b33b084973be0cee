/* lock.h: a lock with a lease, built from the epochs of two named sessions (docs/coding/locks.md).
 *
 *     lock:NAME    even epoch: free; odd: held. The holder appends in that epoch.
 *     lease:NAME   the holder increments this epoch to renew its lease.
 *
 * Every change of the holder increments the epoch of lock:NAME, so the cluster refuses the appends
 * of all earlier holders. That does not depend on any clock.
 *
 * Clocks decide when a contender breaks the lock. The holder counts its lease from before it sent a
 * renewal, and never renews a lease that has ended. A contender counts from after it saw both
 * epochs. Its swap of lease:NAME then proves that no renewal was committed since.
 *
 * Each renewal also publishes the holder's lease (lease_owner.h), and a contender waits for that
 * lease. It uses its own only if none is published. So a client holds the lock only after its first
 * renewal, and gives the lock up if that swap fails: a contender may have begun to break it.
 *
 * A contender that gives up and tries again continues its wait. An operator may have ended the
 * sessions in between, and their epochs may have reached the same values again. So the contender
 * first checks that the same session still publishes the same lease. If it has found no lease, it
 * searches once more before it breaks the lock.
 *
 * The same epochs have other owners in another log. So a contender starts again when the log
 * changes, and a holder asks whether it still owns its epoch before it frees the lock. A request
 * does not name its log, so one that is in flight during the change can still free the new lock.
 *
 * The lock uses a client and its writer, and no clock or socket of its own.
 */
#ifndef ENGINE_CLIENT_LOCK_LOCK_H
#define ENGINE_CLIENT_LOCK_LOCK_H

#include "engine/client/lock/epoch_swap.h"
#include "engine/client/protocol/wait_limit.h"
#include "engine/client/writer/writer.h"

#define LOCK_PREFIX       "lock:"
#define LOCK_LEASE_PREFIX "lease:"
constexpr uint64_t LOCK_NAME_MAX = SESSION_NAME_MAX + 1u - sizeof LOCK_LEASE_PREFIX;

enum lock_state {
    LOCK_UNUSED, /* The client has never asked for a lock. */
    LOCK_IDLE,   /* It neither holds the lock nor waits for it. */
    LOCK_WAITING,
    LOCK_HELD,
    LOCK_RELEASING,
};

/* Why the lock is idle. */
enum lock_end {
    LOCK_END_RELEASED,
    LOCK_END_EXPIRED, /* The lease ended before a renewal was answered. */
    LOCK_END_FENCED,  /* The session has another owner, or does not exist any more. */
    LOCK_END_APPEND,  /* The writer has stopped for another reason. */
    LOCK_END_FULL,
    LOCK_END_UNANSWERED,
    LOCK_END_REVOKED, /* The nodes have denied the holder's renewals or appends. */
    LOCK_END_DENIED,
    LOCK_END_TOO_SLOW, /* Each acquisition used up more than half of the lease. */
    LOCK_END_NO_EPOCHS,
    LOCK_END_COPIED, /* lock_abandon() */
};

/* The request in flight. */
enum lock_step {
    LOCK_STEP_READ_LEASE,
    LOCK_STEP_CREATE_LEASE,
    LOCK_STEP_READ_LOCK,
    LOCK_STEP_TRY_CLASS,
    LOCK_STEP_END_LEASE,
    LOCK_STEP_FREE,
    LOCK_STEP_ACQUIRE,
    LOCK_STEP_PUBLISH, /* The first renewal. */
    LOCK_STEP_RENEW,
    LOCK_STEP_CHECK_OWNER,
};

struct lock_config {
    struct client *client;
    struct writer *writer; /* Without pending records. From now on only the lock opens it. */
    uint64_t lease_ns;
    uint64_t timeout_ns; /* Waiting time for each request. */
    uint64_t seed;       /* For the ids of owners; random. */
};

struct lock {
    struct lock_config config;
    char lock_name[SESSION_NAME_MAX + 1];
    char lease_name[SESSION_NAME_MAX + 1];
    enum lock_state state;
    enum lock_end end;
    enum lock_step step;
    struct epoch_swap swap;
    struct wait_limit limit;
    uint64_t begun_ns; /* Of lock_acquire(). */
    struct prng prng;
    uint32_t lock_epoch; /* The last ones that the client has seen. */
    uint32_t lease_epoch;
    uint32_t log; /* client_log_number() of the log that has these epochs; 0: not known yet. */
    struct client_term swapped_in; /* The last swap has committed in this term or a later one. */

    uint64_t changed_ns;      /* Of a contender: when it last saw an epoch change. */
    bool has_read;            /* It has read both epochs since lock_acquire(). */
    bool holder_is_alive;     /* It has then seen another client acquire or renew the lock. */
    uint32_t slow_count;      /* See LOCK_END_TOO_SLOW. */
    uint64_t holder_lease_ns; /* As published for lock_epoch; 0: not known. */
    uint64_t lease_session;   /* The id of the session that has published it; 0: not known. */
    uint32_t next_class;      /* The lower ones are not published in lease_epoch. */
    bool repeats_search;      /* It has found no class, and tries all of them once more. */

    struct epoch_swap acquisition; /* The successful ACQUIRE, until the lease is published. */

    uint64_t owner;      /* Of the epoch that this client acquired and has not released; 0: none. */
    uint64_t renewed_ns; /* When its lease began. */
    bool is_denied;      /* The nodes have denied the holder since then. */
};

/* Start to wait for the lock, or continue the last wait if that was for the same name and has
 * failed. `lock` is zeroed before the first call. `name` has 1 to LOCK_NAME_MAX bytes, and is
 * copied. */
void lock_acquire(struct lock *lock,
                  const struct lock_config *config,
                  const char *name,
                  uint64_t now_ns);

/* Start to release the lock, or stop waiting for it. The state becomes LOCK_IDLE when that is done.
 */
void lock_release(struct lock *lock, uint64_t now_ns);

/* Process the reply that client_poll() has received, and send what is due. The caller must read
 * `now_ns` after client_poll(), so that no reply counts as earlier than it was. Returns the amount
 * of work done. */
uint32_t lock_poll(struct lock *lock, uint64_t now_ns);

/* When to call lock_poll() at the latest if no frame arrives. UINT64_MAX: never. */
uint64_t lock_deadline_ns(const struct lock *lock);

/* The rest of the lease; 0: the lock is not held. Gives up a lock that turns out to be lost. */
uint64_t lock_check(struct lock *lock, uint64_t now_ns);

static inline bool lock_is_active(const struct lock *lock)
{
    return lock->state != LOCK_UNUSED && lock->state != LOCK_IDLE;
}

/* Stop to acquire or release the lock, because the nodes refuse the client's key. A holder keeps it
 * until its lease ends. */
void lock_deny(struct lock *lock);

/* In a copy of the client: leave the lock to the original, and neither renew nor release it. */
void lock_abandon(struct lock *lock);

#endif
