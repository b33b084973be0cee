/* window.h: the congestion window: how much a sender may have in flight, and how fast it may send.
 *
 * Writers, the leader's streams and readers all use it. docs/internals/flow-control.md draws its
 * states. A *round* lasts until something is answered that was sent after the round began. A window
 * that has limited its sender grows with each round. It shrinks for heavy loss, for a queue, for a
 * refusal and for a timeout, but never again for what was sent before it shrank.
 *
 * Must not know what the frames carry, or how the owner finds the lost ones.
 */
#ifndef ENGINE_BASE_FLOW_WINDOW_H
#define ENGINE_BASE_FLOW_WINDOW_H

#include "engine/base/assert.h"
#include "engine/base/flow/pacer.h"
#include "engine/base/limits.h"

#include <stdint.h>

enum window_state {
    WINDOW_SLOW_START, /* It doubles in a round. */
    WINDOW_AVOIDANCE,  /* It has shrunk, and grows by an eighth in a round. */
    WINDOW_PACED,      /* After heavy loss, the sender spreads it over a round trip. */
    WINDOW_THROTTLED, /* Even the smallest window loses much, so it is spread over a longer time. */
};

struct window_limits {
    uint32_t bytes_min;
    uint32_t bytes_first;
    uint32_t bytes_max;
};

struct window_round {
    uint64_t begun_ns;
    uint64_t min_rtt_ns;
    uint64_t paced_bytes;
    bool is_limited; /* The window or the pacer has held the sender back. */
};

/* What the latest heavy loss has changed, until the end of its round. */
struct window_undo {
    uint32_t excess_frames; /* If so many arrive late, the loss was not heavy; 0: it is final. */
    uint32_t bytes;
    enum window_state state;
};

struct window {
    struct window_limits limits;
    enum window_state state;
    uint32_t bytes;
    uint32_t clean_rounds; /* Since it last shrank, or lost any frame while throttled. */
    uint64_t shrunk_ns;
    uint64_t rtt_bound_ns; /* See window_bound_rtt(); UINT64_MAX: there is none. */
    uint64_t min_rtt_ns;   /* The round trip without a queue; UINT64_MAX: not known. */
    uint64_t period_ns;    /* Over which the pacer spreads a window; 0: not known. */
    uint64_t sent_frames;  /* Recently, ... */
    uint64_t lost_frames;  /* ... and how many of them are lost. */
    bool has_grown_paced;  /* Since pacing began, so frames of the present size can arrive. */
    struct window_round round;
    struct window_undo undo;
    struct pacer pacer;
};

void window_init(struct window *window, struct window_limits limits);

/* ---- What the owner reports. ---- */

/* The window holds something back. */
static inline void window_note_limited(struct window *window)
{
    window->round.is_limited = true;
}

/* What was sent at `sent_ns` has been answered. */
void window_answered(struct window *window, uint64_t sent_ns, uint64_t now_ns);

/* The path's round trip is at most this long. An owner reports this if its answers wait for
 * commits, because an outage or a stalled disk must not set the pace. */
void window_bound_rtt(struct window *window, uint64_t rtt_ns);

/* The answers of this round have waited in a queue that a smaller window would not shorten. */
static inline void window_excuse_delay(struct window *window)
{
    window->min_rtt_ns = UINT64_MAX;
}

/* This many frames of `sent_ns` are lost. Returns whether the window has shrunk. */
bool window_lost(struct window *window, uint32_t frames, uint64_t sent_ns, uint64_t now_ns);

/* This many frames that were passed to window_lost() have arrived after all. */
void window_found(struct window *window, uint32_t frames);

/* What was sent at `sent_ns` was refused as busy. */
void window_refused(struct window *window, uint64_t sent_ns, uint64_t now_ns);

/* What was first sent at `sent_ns` has timed out repeatedly. The cause may be a pause, so the
 * window returns quickly. */
void window_timed_out(struct window *window, uint64_t sent_ns, uint64_t now_ns);

/* ---- What the owner asks. ---- */

static inline uint64_t window_min_rtt_ns(const struct window *window)
{
    return window->min_rtt_ns;
}

static inline bool window_is_paced(const struct window *window)
{
    return UNLIKELY(window->state >= WINDOW_PACED);
}

/* How many losses of one frame in a row the congestion explains. Only further ones suggest that the
 * frame is too large for the path. */
static inline uint32_t window_losses_explained(const struct window *window)
{
    return window_is_paced(window) && window->has_grown_paced ? PATH_LOSSES_MAX : 0;
}

/* The owner sends larger frames from now on, so the growth so far does not show that they arrive.
 */
static inline void window_note_larger_frames(struct window *window)
{
    window->has_grown_paced = false;
}

/* ---- Sending. ---- */

uint32_t window_paced_frames(struct window *window, uint32_t frame_bytes, uint64_t now_ns);
void window_charge(struct window *window, uint32_t bytes);

/* How many frames the pacer allows now. Call it only with something to send. */
static inline uint32_t window_burst(struct window *window, uint32_t frame_bytes, uint64_t now_ns)
{
    return window_is_paced(window) ? window_paced_frames(window, frame_bytes, now_ns) : UINT32_MAX;
}

/* When the pacer allows further frames. */
static inline uint64_t window_due_ns(const struct window *window)
{
    return window_is_paced(window) ? window->pacer.due_ns : 0;
}

/* These frames have left, for the first time or again. */
static inline void window_sent(struct window *window, uint32_t frames, uint32_t frame_bytes)
{
    window->sent_frames += frames;
    if (window_is_paced(window)) {
        window_charge(window, frames * frame_bytes);
    }
}

#endif
