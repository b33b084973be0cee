/* send_control.c: see send_control.h. */
#include "engine/client/protocol/send_control.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"

/* With SPACED_REQUESTS or more in flight, a request that is not full waits 1/SPACED_PARTS of a
 * round trip after the previous one. Otherwise single records would use up the session's requests,
 * and later records would wait for a commit. */
constexpr uint32_t SPACED_REQUESTS = SESSION_REQUESTS_MAX / 2;
constexpr uint32_t SPACED_PARTS = SESSION_REQUESTS_MAX - 2;

/* The delay shrinks by 1/FADE_ANSWER_PARTS with each prompt answer, and by 1/FADE_TIME_PARTS of the
 * time that passes. */
constexpr uint32_t FADE_ANSWER_PARTS = 8;
constexpr uint32_t FADE_TIME_PARTS = 4;

void send_control_init(struct send_control *control,
                       uint32_t bytes_min,
                       uint32_t bytes_max,
                       uint64_t seed)
{
    *control = (struct send_control){.shortest_ns = UINT64_MAX, .backoff.seed = seed};
    window_init(&control->window, (struct window_limits){bytes_min, WINDOW_FIRST_BYTES, bytes_max});
}

/* A policer drops large frames first, so a congested path may seem to shrink again and again.
 * Therefore a paced window does not restart a second time. */
void send_control_restart(struct send_control *control)
{
    if (control->has_restarted && window_is_paced(&control->window)) {
        return;
    }
    const struct window_limits limits = control->window.limits;
    *control = (struct send_control){.trip = control->trip,
                                     .shortest_ns = control->shortest_ns,
                                     .backoff.seed = control->backoff.seed,
                                     .has_restarted = true};
    window_init(&control->window, limits);
    if (control->shortest_ns != UINT64_MAX) {
        window_bound_rtt(&control->window, control->shortest_ns);
    }
}

/* The age may include a failover. If every request so far was repeated, there is no shortest round
 * trip, but the OPEN has given an estimate. */
void send_control_bound_rtt(struct send_control *control, uint64_t age_ns)
{
    const bool needs_estimate =
        control->shortest_ns == UINT64_MAX && control->trip.smoothed_ns != 0;
    const uint64_t rtt_ns = needs_estimate ? control->trip.smoothed_ns : control->shortest_ns;
    window_bound_rtt(&control->window, min_u64(age_ns, rtt_ns));
}

/* ---- The delay. ---- */

uint64_t send_control_delay_ns(const struct send_control *control, uint64_t now_ns)
{
    uint64_t lost_ns = (now_ns - control->faded_ns) / FADE_TIME_PARTS;
    return lost_ns < control->backoff.min_ns ? control->backoff.min_ns - lost_ns : 0;
}

void send_control_fade(struct send_control *control, uint64_t now_ns)
{
    control->backoff.min_ns = send_control_delay_ns(control, now_ns);
    control->faded_ns = now_ns;
}

void send_control_progress(struct send_control *control, bool was_crowded, uint64_t now_ns)
{
    struct backoff *backoff = &control->backoff;
    if (LIKELY((backoff->since_ns | backoff->min_ns) == 0)) {
        return;
    }
    send_control_fade(control, now_ns);
    backoff->min_ns -= backoff->min_ns / FADE_ANSWER_PARTS;
    uint64_t delay_ns = was_crowded ? 2 * backoff_waited_ns(backoff, now_ns) : 0;
    delay_ns = min_u64(delay_ns, BACKOFF_MAX_NS);
    backoff->min_ns = max_u64(delay_ns, backoff->min_ns);
    backoff_end(backoff);
}

/* A larger window indicates less congestion, so the delay counts less, and not at all above the
 * initial window. If the node was only silent, full requests are not spaced out, or the window
 * could never grow. */
uint64_t send_control_gap_ns(const struct send_control *control, uint64_t in_flight, bool is_full)
{
    const struct window *window = &control->window;
    bool is_spaced = window->bytes <= WINDOW_FIRST_BYTES && (!is_full || control->was_refused);
    uint64_t gap_ns =
        is_spaced ? control->backoff.min_ns * window->limits.bytes_min / window->bytes : 0;
    uint64_t part_ns =
        in_flight >= SPACED_REQUESTS && !is_full ? control->trip.smoothed_ns / SPACED_PARTS : 0;
    return max_u64(gap_ns, part_ns);
}
