/* busy_poll.h: whether a client that waits for a reply polls before it sleeps.
 *
 * Waking a thread takes about as long as a commit in memory. Polling saves that time, but it pays
 * only if the reply comes soon and no other thread needs the CPU. So a client polls only after
 * several short waits, and backs off exponentially after each attempt that did not pay.
 *
 * The functions are pure: the caller passes all times. A zeroed struct busy_poll is ready for use.
 * Must not know how a client polls or sleeps.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_BUSY_POLL_H
#define ENGINE_CLIENT_PROTOCOL_BUSY_POLL_H

#include <stdint.h>

constexpr uint32_t BUSY_POLL_NS = 100'000; /* A client polls at most this long in one wait. */
/* Polling begins after this many shorter waits in a row. */
constexpr uint32_t BUSY_POLL_SHORT_WAITS = 8;

/* A failed attempt doubles the backoff, and BUSY_POLL_HITS hits in a row halve it. Another thread
 * may keep the CPU for a whole time slice, so the backoff is then a multiple of the wait. */
constexpr uint32_t BUSY_POLL_PREEMPTED_FACTOR = 64;
constexpr uint32_t BUSY_POLL_BACKOFF_MIN_NS = 250'000;
constexpr uint32_t BUSY_POLL_BACKOFF_MAX_NS = 256'000'000;
constexpr uint32_t BUSY_POLL_HITS = 64;

enum busy_poll_result {
    BUSY_POLL_UNTRIED,   /* The client slept at once. */
    BUSY_POLL_HIT,       /* A frame arrived while the client polled. */
    BUSY_POLL_MISS,      /* No frame arrived within BUSY_POLL_NS. */
    BUSY_POLL_PREEMPTED, /* Another thread needed the CPU. */
};

struct busy_poll_wait {
    enum busy_poll_result result;
    uint64_t begin_ns;
    uint64_t end_ns; /* After the sleep, if there was one. */
};

struct busy_poll {
    uint32_t short_count; /* Short waits in a row, up to BUSY_POLL_SHORT_WAITS. */
    uint32_t hit_count;   /* Hits since the last change of `backoff_ns`. */
    uint64_t backoff_ns;  /* The next failed attempt doubles it. */
    uint64_t resume_ns;   /* The end of the current backoff. */
};

/* Whether to poll in a wait that begins now. */
static inline bool busy_poll_pays(const struct busy_poll *busy, uint64_t now_ns)
{
    return busy->short_count == BUSY_POLL_SHORT_WAITS && now_ns >= busy->resume_ns;
}

/* Call this after each wait for a reply. */
void busy_poll_add(struct busy_poll *busy, struct busy_poll_wait wait);

#endif
