/* wait_limit.h: a timeout that counts only the time in which a client waits for replies.
 *
 * All time counts while the client polls regularly. A late poll means that the client was absent:
 * it was stopped, a full pipe blocked it, or its program was busy. During an absence replies stay
 * in the socket, and the client cannot repeat lost requests. So an absence counts as one step at
 * most, which is the limit divided by WAIT_STEPS. It does not count at all if the caller has
 * received replies since the last absence, because processing them takes time.
 *
 * Therefore a limit passes after WAIT_STEPS polls at the earliest, and after WAIT_STEPS absences
 * without a reply at the latest. So a client that gets little CPU time still notices that a cluster
 * is gone.
 *
 * One limit serves many waits. Each wait has a mark: the time that was counted when it began.
 * Callers pass the real time.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_WAIT_LIMIT_H
#define ENGINE_CLIENT_PROTOCOL_WAIT_LIMIT_H

#include <stdint.h>

constexpr uint32_t WAIT_STEPS = 16;
constexpr uint32_t WAIT_STEP_MIN_NS = 4'000'000; /* Because poll(2) waits for whole milliseconds. */

struct wait_limit {
    uint64_t limit_ns;
    uint64_t polled_ns;   /* The real time of the last poll. */
    uint64_t waited_ns;   /* The counted time up to that poll. */
    bool absence_allowed; /* The next absence does not count. */
};

/* Start to count. A limit of UINT64_MAX never passes. */
void wait_limit_begin(struct wait_limit *limit, uint64_t limit_ns, uint64_t now_ns);

/* Call this whenever the client polls. */
void wait_limit_poll(struct wait_limit *limit, uint64_t now_ns);

/* Call this when the caller receives replies. It may then take any time to process them. */
void wait_limit_allow_absence(struct wait_limit *limit);

/* The mark for a wait that begins now. */
uint64_t wait_limit_mark(const struct wait_limit *limit, uint64_t now_ns);

/* Whether the wait with this mark had lasted for the whole limit at the last poll. */
bool wait_limit_is_over(const struct wait_limit *limit, uint64_t mark);

/* When to poll again at the latest, in real time, so that no time is lost as an absence. UINT64_MAX
 * if the wait is over. */
uint64_t wait_limit_deadline_ns(const struct wait_limit *limit, uint64_t mark);

#endif
