/* window.h: how much a sender may have in flight, and how fast it may send that.
 *
 * Writers, the leader's streams and readers all use it (docs/internals/flow-control.md). A *round*
 * lasts until something is answered that was sent after the round began. A window that has limited
 * its sender grows with each round. It shrinks for heavy loss, for a queue, for a refusal and for a
 * timeout, but as in RFC 9002 never again for what was sent before it shrank.
 *
 * After heavy loss the sender is *paced*: it spreads a window over a round trip. If even the
 * smallest window loses much, it is spread over a longer time.
 *
 * Must not know what the frames carry, or how the owner finds the lost ones.
 */
#ifndef ENGINE_BASE_TIME_WINDOW_H
#define ENGINE_BASE_TIME_WINDOW_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <stdbool.h>
#include <stdint.h>

struct window_limits {
    uint32_t bytes_min;
    uint32_t bytes_first;
    uint32_t bytes_max;
};

struct window {
    struct window_limits limits;
    uint32_t bytes;
    uint32_t doubling_bytes; /* Below this size it doubles in a round. */
    uint32_t growths;        /* Since it last shrank. */
    bool was_full;           /* The owner sets it when the window holds something back. */
    uint64_t base_ns;        /* The round trip without a queue; UINT64_MAX: not known. */
    uint64_t shortest_ns;    /* The shortest round trip of this round. */
    uint64_t round_ns;       /* When this round began. */
    uint64_t shrunk_ns;
    uint64_t queued_ns;    /* The round trip when a queue began to shrink the full window, ... */
    uint32_t queued_bytes; /* ... and its size then; 0: there is no queue. */
    uint32_t long_ns;      /* The round trip of the last round, if it was unusually long; else 0. */

    /* The recent frames. */
    uint64_t sent_frames;
    uint64_t lost_frames;

    uint32_t paced_rounds; /* That are left; 0: the sender is not paced. */
    bool has_passed;       /* A round has passed without heavy loss since the pace began. */
    bool waits;            /* The pace has held the sender back. */
    uint64_t trip_ns;      /* Over which the pace spreads a window, ... */
    uint64_t stretch_ns;   /* ... unless this is longer. */
    uint64_t relaxed_ns;   /* When the stretch last changed. */
    uint64_t paced_ns;     /* The bytes so far have used up the pace until then. */
    uint64_t paced_bytes;  /* That have left since the window last shrank. */
    uint64_t round_bytes;  /* That have left at the pace in this round. */
    uint64_t missed_ns;    /* By how much the sender has last missed its time, ... */
    uint64_t late_ns; /* ... and the lesser of the last two times, so that one pause is no habit. */
};

void window_init(struct window *window, struct window_limits limits);

/* The losses so far had another cause than congestion. Begin again with a small window. */
void window_restart(struct window *window, uint64_t now_ns);

/* What was sent at `sent_ns` has been answered. */
void window_answered(struct window *window, uint64_t sent_ns, uint64_t now_ns);

/* Give a new window an estimate of the round trip, before an answer that may include an outage. */
static inline void window_assume_trip(struct window *window, uint64_t trip_ns)
{
    window->trip_ns = window->trip_ns != 0 ? window->trip_ns : trip_ns;
}

/* The time of the next answer includes a timeout, so it does not show a longer path. */
static inline void window_doubt_trip(struct window *window)
{
    window->long_ns = 0;
}

/* The answers of this round have waited in a queue that a smaller window would not shorten. */
static inline void window_excuse_delay(struct window *window)
{
    window->base_ns = UINT64_MAX;
}

/* This many frames of `sent_ns` are lost. Returns whether the window has shrunk. */
bool window_lost(struct window *window, uint32_t frames, uint64_t sent_ns, uint64_t now_ns);

/* A frame that counted as lost has arrived late. */
void window_found(struct window *window);

/* What was sent at `sent_ns` was refused as busy. */
void window_refused(struct window *window, uint64_t sent_ns, uint64_t now_ns);

/* What was first sent at `sent_ns` has timed out repeatedly. The cause may be a pause, so the
 * window returns quickly. */
void window_timed_out(struct window *window, uint64_t sent_ns, uint64_t now_ns);

static inline bool window_is_paced(const struct window *window)
{
    return UNLIKELY(window->paced_rounds != 0);
}

/* How many losses of one frame in a row the congestion explains. Only further ones suggest that the
 * frame is too large for the path. */
static inline uint32_t window_losses_explained(const struct window *window)
{
    return window_is_paced(window) && window->has_passed ? PATH_LOSSES_MAX : 0;
}

uint32_t window_paced_frames(struct window *window, uint32_t frame_bytes, uint64_t now_ns);
void window_charge(struct window *window, uint32_t bytes);

/* How many frames the pace allows now. Call it only with something to send. */
static inline uint32_t window_burst(struct window *window, uint32_t frame_bytes, uint64_t now_ns)
{
    return window_is_paced(window) ? window_paced_frames(window, frame_bytes, now_ns) : UINT32_MAX;
}

/* When the pace allows further frames. */
static inline uint64_t window_due_ns(const struct window *window)
{
    return window_is_paced(window) ? window->paced_ns : 0;
}

/* These frames have left, for the first time or again. */
static inline void window_sent(struct window *window, uint32_t frames, uint32_t frame_bytes)
{
    window->sent_frames += frames;
    if (window_is_paced(window)) {
        window_charge(window, frames * frame_bytes);
    }
}

/* A full port has refused the last of these frames. */
void window_take_back(struct window *window, uint32_t frames, uint32_t frame_bytes);

#endif
