/* send_control.h: how fast a writer or a reader sends. That follows from round trips, losses and
 * refusals.
 *
 * While answers come, window.h limits the bytes in flight. Without them the sender repeats one
 * frame at the times of backoff.h. An answer that needed repeats leaves a *delay*, which is twice
 * the time that the answer took. Later repeats wait at least this long, and new requests are spaced
 * out. So each of many competing senders can send less than the smallest window per round trip. The
 * delay fades with each prompt answer, and with time. A sender with nothing in flight never waits.
 *
 * Must not know frames or sessions.
 */
#ifndef ENGINE_CLIENT_PROTOCOL_SEND_CONTROL_H
#define ENGINE_CLIENT_PROTOCOL_SEND_CONTROL_H

#include "engine/base/flow/backoff.h"
#include "engine/base/flow/reordering.h"
#include "engine/base/flow/round_trip.h"
#include "engine/base/flow/window.h"

#include <stdint.h>

struct send_control {
    struct round_trip trip;
    /* The shortest round trip of a request that was sent only once; UINT64_MAX: none yet. */
    uint64_t shortest_ns;
    uint64_t outlier_ns;    /* When a very long round trip last ended. */
    struct backoff backoff; /* backoff.min_ns is the delay. */
    uint64_t faded_ns;      /* When the delay last changed. */
    bool was_refused;       /* The delay comes from a refusal, and not only from silence. */
    bool has_restarted;
    struct window window;
    struct reordering reordering;
};

void send_control_init(struct send_control *control,
                       uint32_t bytes_min,
                       uint32_t bytes_max,
                       uint64_t seed);

/* Return to the initial window, because congestion did not cause the losses so far. */
void send_control_restart(struct send_control *control);

/* A request of this age has a reported loss. Give the window a bound of the path's round trip. */
void send_control_bound_rtt(struct send_control *control, uint64_t age_ns);

/* Note that the sender has made progress. `was_crowded`: the sender has waited for the same node
 * throughout, so the wait indicates load and sets the delay. */
void send_control_progress(struct send_control *control, bool was_crowded, uint64_t now_ns);

/* What is left of the delay at this time. */
uint64_t send_control_delay_ns(const struct send_control *control, uint64_t now_ns);

/* Let the delay fade by the time that has passed. Call this before a new request. */
void send_control_fade(struct send_control *control, uint64_t now_ns);

/* The minimum time between the previous request and the next, while `in_flight` requests are
 * unanswered. `is_full`: waiting cannot make the next request larger. */
uint64_t send_control_gap_ns(const struct send_control *control, uint64_t in_flight, bool is_full);

/* When the answer to a request sent at `sent_ns` is overdue. The timeout is at least `min_ns`. */
static inline uint64_t
send_control_overdue_ns(const struct send_control *control, uint64_t sent_ns, uint64_t min_ns)
{
    uint64_t usual_ns = round_trip_timeout_ns(&control->trip, min_ns);
    /* The backoff does not double a timeout of this length, so lengthen it here. */
    if (UNLIKELY(control->trip.smoothed_ns > BACKOFF_DOUBLING_NS)) {
        usual_ns += min_u64(backoff_waited_ns(&control->backoff, sent_ns) / 2, BACKOFF_MAX_NS);
    }
    return backoff_due_ns(&control->backoff, sent_ns, usual_ns);
}

#endif
