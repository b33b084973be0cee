/* pace.h: how fast a writer or a reader sends. All of it follows from how long answers take.
 *
 * While answers come, window.h limits the bytes in flight. Without them the sender repeats one
 * frame at the times of backoff.h. An answer that needed repeats leaves a *delay*, which is twice
 * the time that it took. Later repeats wait at least so long, and further requests keep a distance.
 * So a crowd can be slower than one smallest window in each round trip. The delay fades with each
 * prompt answer, and with time. A sender with nothing in flight never waits.
 *
 * Must not know frames or sessions.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_PACE_H
#define ENGINE_CLIENT_PROTOCOL_PACE_H

#include "engine/base/time/backoff.h"
#include "engine/base/time/round_trip.h"
#include "engine/base/time/window.h"

#include <stdbool.h>
#include <stdint.h>

struct pace {
    struct round_trip trip;
    uint64_t shortest_ns;   /* Of the requests that were sent once; UINT64_MAX: none. */
    uint64_t outlier_ns;    /* When a very long round trip last ended. */
    struct backoff backoff; /* Its min_ns is the delay. */
    uint64_t faded_ns;      /* When the delay last changed. */
    bool was_refused;       /* The delay is that of a busy node, and not only of a silent one. */
    bool has_restarted;
    struct window window;
};

void pace_init(struct pace *pace, uint32_t bytes_min, uint32_t bytes_max, uint64_t seed);

/* Begin with the first window, because the losses so far were no congestion. */
void pace_restart(struct pace *pace);

/* The sender has made progress. `was_crowded`: a wait for it was that for one and the same node. */
void pace_progress(struct pace *pace, bool was_crowded, uint64_t now_ns);

/* What is left of the delay at this time. */
uint64_t pace_delay_ns(const struct pace *pace, uint64_t now_ns);

/* Let the delay fade by the time that has passed. Call this before a new request. */
void pace_fade(struct pace *pace, uint64_t now_ns);

/* The least time between a request and the one before it, while `in_flight` have no answer.
 * `is_full`: waiting cannot make the request larger. */
uint64_t pace_gap_ns(const struct pace *pace, uint64_t in_flight, bool is_full);

/* When an answer to what was sent at `sent_ns` is overdue, which takes at least `min_ns`. */
static inline uint64_t pace_overdue_ns(const struct pace *pace, uint64_t sent_ns, uint64_t min_ns)
{
    uint64_t usual_ns = round_trip_timeout_ns(&pace->trip, min_ns);
    if (UNLIKELY(pace->trip.smoothed_ns >
                 BACKOFF_DOUBLING_NS)) { /* The backoff would not double it. */
        usual_ns += min_u64(backoff_waited_ns(&pace->backoff, sent_ns) / 2, BACKOFF_MAX_NS);
    }
    return backoff_due_ns(&pace->backoff, sent_ns, usual_ns);
}

#endif
