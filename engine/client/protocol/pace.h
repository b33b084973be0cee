/* pace.h: how fast a writer or a reader sends. All of it follows from how long answers take.
 *
 * While answers come, a *window* limits the bytes in flight. Without them the sender repeats one
 * frame at the times of backoff.h. An answer that needed repeats leaves a *delay*, which is twice
 * the time that it took. Later repeats wait at least so long, and further requests keep a distance.
 * So a crowd can be slower than one smallest window in each round trip. The delay fades with each
 * prompt answer, and with time. A sender with nothing in flight never waits.
 *
 * A round lasts until something is answered that was sent after the round began. After each round
 * the window shrinks if round trips show a queue or more than a few percent of the frames are lost.
 * Otherwise it grows by an eighth if it limited the sender. Before the first shrink it doubles
 * instead, unless round trips begin to rise. Must not know frames or sessions.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_PACE_H
#define ENGINE_CLIENT_PROTOCOL_PACE_H

#include "engine/base/time/backoff.h"
#include "engine/base/time/round_trip.h"

#include <stdbool.h>
#include <stdint.h>

struct pace {
    struct round_trip trip;
    struct backoff backoff; /* Its min_ns is the delay. */
    uint64_t faded_ns;      /* When the delay last changed. */
    uint32_t window_bytes;
    uint32_t bytes_min;
    uint32_t bytes_max;
    bool doubles;
    bool was_full;        /* The owner sets it when the window holds something back. */
    uint32_t sent_frames; /* The owner counts these two. */
    uint32_t lost_frames;
    uint64_t base_ns;     /* The round trip without a queue; UINT64_MAX: not known. */
    uint64_t shortest_ns; /* The shortest round trip of this round. */
    uint64_t round_ns;    /* When this round began. */
    uint64_t shrunk_ns;
};

void pace_init(struct pace *pace, uint32_t bytes_min, uint32_t bytes_max, uint64_t seed);

/* Begin with the first window, because the losses so far were no congestion. */
void pace_restart(struct pace *pace);

/* What was sent at `sent_ns` has been answered. */
void pace_answered(struct pace *pace, uint64_t sent_ns, uint64_t now_ns);

/* What was sent at `sent_ns` was refused as busy, or has timed out. The window halves, unless it
 * has shrunk since then. */
void pace_congested(struct pace *pace, uint64_t sent_ns, uint64_t now_ns);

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
    return backoff_due_ns(&pace->backoff, sent_ns, round_trip_timeout_ns(&pace->trip, min_ns));
}

#endif
