/* window.c: see window.h. */
#include "engine/base/time/window.h"

#include "engine/base/limits.h"
#include "engine/base/min_max.h"

/* Loss is heavy from HEAVY_LOSSES frames on, if these are more than one of LOSS_SHARE. Less may be
 * random, and a smaller window would not avoid it. At least RECENT_FRAMES count as recent. */
#define HEAVY_LOSSES  8u
#define LOSS_SHARE    20u
#define RECENT_FRAMES 128u

/* A paced sender that loses more than this is far too fast. */
#define OVERRUN_PERCENT 40u

/* A round trip shows a queue if it exceeds this multiple of the base by WINDOW_QUEUE_NS. A disk
 * needs several writes in flight for its rate, and these wait for each other. On a long path twice
 * the base and LONG_QUEUE_NS suffice. */
#define BASE_FACTOR   4u
#define LONG_QUEUE_NS 50000000u

/* A long round trip may be a slow disk, so it alone leaves a sender this many bytes. */
#define DELAYED_BYTES_MIN (16u * 1024u)

/* A window grows by this part in a round. After GROWTHS_TO_DOUBLE such rounds it is far above the
 * size at which it shrank, so the path has changed, and it doubles again. */
#define GROWTH_PARTS      8u
#define GROWTHS_TO_DOUBLE 12u
#define ROUND_GROWTHS_MAX 8u

/* A stretch fades by a few RELAX_PARTS of the time that passes. During a request of many windows no
 * answer can shorten it, so a long stretch then decays with the time constant RELAX_NS. */
#define RELAX_PARTS 256u
#define RELAX_NS    2000000000u

/* The pace lasts for this many rounds after heavy loss. Frames then leave in bursts of at most this
 * size, or of a quarter of the window. */
#define PACED_ROUNDS    128u
#define BURST_BYTES_MAX (16u * 1024u)

static void resize(struct window *window, uint64_t bytes)
{
    window->bytes =
        (uint32_t)min_u64(max_u64(bytes, window->limits.bytes_min), window->limits.bytes_max);
}

void window_init(struct window *window, struct window_limits limits)
{
    ASSERT(limits.bytes_min > 0);
    ASSERT(limits.bytes_min <= limits.bytes_max);
    *window = (struct window){.limits = limits,
                              .doubling_bytes = UINT32_MAX,
                              .base_ns = UINT64_MAX,
                              .missed_ns = UINT64_MAX,
                              .shortest_ns = UINT64_MAX};
    resize(window, limits.bytes_first);
}

void window_restart(struct window *window, uint64_t now_ns)
{
    uint32_t bytes = max_u32(window->bytes, DELAYED_BYTES_MIN);
    window_init(window, window->limits);
    resize(window, bytes);
    window->shrunk_ns = now_ns;
}

static void begin_round(struct window *window, uint64_t now_ns)
{
    window->round_ns = now_ns;
    window->shortest_ns = UINT64_MAX;
    window->was_full = false;
    window->round_bytes = 0;
}

/* ---- Shrinking. ---- */

static void shrink(struct window *window, uint32_t bytes, uint64_t now_ns)
{
    resize(window, bytes);
    window->doubling_bytes = 0;
    window->growths = 0;
    window->shrunk_ns = now_ns;
    window->sent_frames = 0;
    window->lost_frames = 0;
    window->paced_bytes = 0;
    begin_round(window, now_ns);
}

static bool loses_much(const struct window *window)
{
    return window->lost_frames > window->sent_frames / LOSS_SHARE;
}

static uint64_t period_ns(const struct window *window)
{
    return max_u64(window->trip_ns, window->stretch_ns);
}

/* A policer is empty at each heavy loss, so what has passed between two of them shows its rate.
 * Send a little less, so that it has capacity for other senders too. Rates are times per smallest
 * window. */
static void match_rate(struct window *window, uint64_t now_ns)
{
    const uint64_t least = window->limits.bytes_min;
    uint64_t lost_bytes = min_u64(window->lost_frames * FRAME_BYTES_USUAL, window->paced_bytes);
    uint64_t passed_ns =
        (now_ns - window->shrunk_ns) * least / (window->paced_bytes - lost_bytes + 1);
    uint64_t present_ns = period_ns(window) * least / window->bytes + 1;
    uint64_t wanted_ns = min_u64(passed_ns * 3 / 2, present_ns * (window->growths == 0 ? 8 : 4));
    wanted_ns = max_u64(wanted_ns, present_ns * 4 / 3);
    shrink(window, (uint32_t)(window->trip_ns * least / wanted_ns), now_ns);
    window->stretch_ns = wanted_ns > window->trip_ns ? min_u64(wanted_ns, BACKOFF_MAX_NS) : 0;
    window->relaxed_ns = now_ns;
}

/* The stretch fades with time. A longer one fades faster, so that senders on one link converge. */
static void relax(struct window *window, uint64_t now_ns)
{
    uint64_t doublings =
        64u - (uint32_t)__builtin_clzll(window->stretch_ns / (window->trip_ns + 1) + 1);
    uint64_t parts = doublings + 1;
    if (window->round_bytes > 2ull * window->bytes && window->lost_frames == 0) {
        parts = max_u64(window->stretch_ns * RELAX_PARTS / RELAX_NS, parts);
    }
    uint64_t faded_ns = (now_ns - window->relaxed_ns) * parts / RELAX_PARTS;
    window->stretch_ns -= min_u64(faded_ns, window->stretch_ns);
    window->relaxed_ns = now_ns;
}

bool window_lost(struct window *window, uint32_t frames, uint64_t sent_ns, uint64_t now_ns)
{
    if (sent_ns < window->shrunk_ns) {
        return false;
    }
    window->lost_frames += frames;
    if (window->lost_frames < HEAVY_LOSSES || !loses_much(window)) {
        return false;
    }
    if (window_is_paced(window) && window->trip_ns != 0 &&
        100 * window->lost_frames > OVERRUN_PERCENT * window->sent_frames) {
        match_rate(window, now_ns);
    } else {
        /* A window that has grown slowly is only a little too large. But a quarter of a small one
         * is less than it has lost, and the rest would still overflow the queue. */
        bool is_close = window->growths > 0 && window->doubling_bytes < window->bytes &&
                        window->bytes / 4 >= HEAVY_LOSSES * FRAME_BYTES_USUAL;
        shrink(window, window->bytes - window->bytes / (is_close ? 4 : 2), now_ns);
    }
    window->paced_rounds = PACED_ROUNDS;
    window->late_ns /= 2;
    return true;
}

void window_found(struct window *window)
{
    window->lost_frames -= window->lost_frames > 0;
}

void window_refused(struct window *window, uint64_t sent_ns, uint64_t now_ns)
{
    if (sent_ns >= window->shrunk_ns) {
        shrink(window, window->bytes / 2, now_ns);
    }
}

void window_timed_out(struct window *window, uint64_t sent_ns, uint64_t now_ns)
{
    if (sent_ns >= window->shrunk_ns) {
        window->doubling_bytes = max_u32(window->doubling_bytes, window->bytes);
        resize(window, window->bytes / 2);
        window->paced_bytes = 0;
        window->shrunk_ns = now_ns;
        begin_round(window, now_ns);
    }
}

/* ---- Rounds. ---- */

/* The shortest round trip of a round is that of the window before. Only the last one shows whether
 * the latest doubling has begun to fill a queue. */
static void grow(struct window *window, uint64_t last_ns)
{
    window->has_passed = window_is_paced(window);
    if (++window->growths > GROWTHS_TO_DOUBLE) {
        window->doubling_bytes = UINT32_MAX;
    }
    uint64_t bytes = window->bytes;
    bool doubles =
        bytes < window->doubling_bytes && last_ns <= 2 * window->base_ns + WINDOW_QUEUE_NS;
    if (window->stretch_ns > window->trip_ns && window_is_paced(window)) {
        window->stretch_ns -= doubles ? window->stretch_ns / 16 : 0;
        return;
    }
    window->stretch_ns = 0;
    if (window_is_paced(window)) {
        uint64_t more_bytes = bytes / GROWTH_PARTS * (doubles ? 2 : 1);
        resize(window, bytes + max_u64(more_bytes, window->limits.bytes_min / 4));
    } else if (doubles) {
        resize(window, min_u64(2 * bytes, window->doubling_bytes));
    } else {
        resize(window, bytes + max_u64(bytes / GROWTH_PARTS, window->limits.bytes_min));
    }
}

/* A paced request may be many windows long, and only its end is answered. Each window counts. */
static void grow_for_round(struct window *window, uint64_t last_ns)
{
    uint64_t counted_bytes = 0;
    uint32_t count = 0;
    do {
        counted_bytes += window->bytes;
        grow(window, last_ns);
    } while (++count < ROUND_GROWTHS_MAX &&
             counted_bytes + 2ull * window->bytes <= window->round_bytes);
}

/* If half of the window meets the same delay, the disk or the path has become slower. */
static void drain_queue(struct window *window, uint64_t now_ns)
{
    bool has_halved = window->bytes <= window->queued_bytes / 2;
    if (has_halved && window->shortest_ns > window->queued_ns - window->queued_ns / 8) {
        window->base_ns = window->shortest_ns;
        window->doubling_bytes = window->queued_bytes;
        return;
    }
    if (window->was_full && (window->queued_bytes == 0 || has_halved ||
                             window->shortest_ns > window->queued_ns + window->queued_ns / 8)) {
        window->queued_bytes = window->bytes;
        window->queued_ns = window->shortest_ns;
    }
    shrink(window, window->bytes - window->bytes / 4, now_ns);
}

/* One pause must not slow the pace much, even if the pace only begins after it. Two long rounds in
 * a row show that the path has become longer. */
static void update_trip(struct window *window)
{
    if (LIKELY(window->shortest_ns <= 2 * window->trip_ns) || window->trip_ns == 0) {
        window->trip_ns = window->shortest_ns;
        window->long_ns = 0;
        return;
    }
    window->trip_ns = max_u64(2 * window->trip_ns, min_u64(window->shortest_ns, window->long_ns));
    window->long_ns = (uint32_t)min_u64(window->shortest_ns, UINT32_MAX);
}

static void end_round(struct window *window, uint64_t last_ns, uint64_t now_ns)
{
    /* With a small window the delay is not this sender's: the disk or the path is slower. */
    bool is_small = window->bytes <= max_u32(DELAYED_BYTES_MIN, window->limits.bytes_min);
    if (window->shortest_ns < window->base_ns || is_small) {
        window->base_ns = window->shortest_ns;
    }
    update_trip(window);
    if (window_is_paced(window)) {
        window->paced_rounds--;
    }
    bool shows_queue =
        window->shortest_ns > min_u64(BASE_FACTOR * window->base_ns + WINDOW_QUEUE_NS,
                                      2 * window->base_ns + LONG_QUEUE_NS);
    window->queued_bytes = shows_queue ? window->queued_bytes : 0;
    if (shows_queue) {
        drain_queue(window, now_ns);
    } else if (window->was_full && (window->lost_frames < 2 || !loses_much(window))) {
        grow_for_round(window, last_ns);
    }
    if (window->sent_frames > 2 * RECENT_FRAMES) {
        window->sent_frames /= 2;
        window->lost_frames /= 2;
    }
    begin_round(window, now_ns);
}

void window_answered(struct window *window, uint64_t sent_ns, uint64_t now_ns)
{
    ASSERT(sent_ns <= now_ns);
    window->shortest_ns = min_u64(now_ns - sent_ns, window->shortest_ns);
    if (sent_ns >= window->round_ns) {
        end_round(window, now_ns - sent_ns, now_ns);
    }
}

/* ---- The pace. ---- */

/* The pace is a quarter faster than the window needs, so that jitter wastes none of that. */
static uint64_t cost_ns(const struct window *window, uint32_t bytes)
{
    return min_u64(period_ns(window), ROUND_TRIP_MAX_NS) * 4 / 5 * bytes / window->bytes + 1;
}

/* A sender that cannot keep its times, such as a program that polls seldom, makes up for them. */
uint32_t window_paced_frames(struct window *window, uint32_t frame_bytes, uint64_t now_ns)
{
    if (now_ns < window->paced_ns) {
        window->waits = true;
        window->was_full = true;
        return 0;
    }
    if (window->waits) {
        window->late_ns = min_u64(now_ns - window->paced_ns, window->missed_ns);
        window->missed_ns = now_ns - window->paced_ns;
    }
    window->waits = false;
    relax(window, now_ns);
    window->paced_ns = now_ns - min_u64(now_ns - window->paced_ns, window->late_ns);
    uint64_t missed = (now_ns - window->paced_ns) / cost_ns(window, frame_bytes);
    /* A policer that others keep empty passes at most one frame of a burst. */
    bool is_stretched = window->stretch_ns > window->trip_ns;
    uint32_t burst =
        is_stretched ? 1 : min_u32(window->bytes / 4, BURST_BYTES_MAX) / frame_bytes + 1;
    return burst + (uint32_t)min_u64(missed, window->bytes / frame_bytes);
}

void window_charge(struct window *window, uint32_t bytes)
{
    window->paced_ns += cost_ns(window, bytes);
    window->paced_bytes += bytes;
    window->round_bytes += bytes;
}

void window_take_back(struct window *window, uint32_t frames, uint32_t frame_bytes)
{
    const uint32_t bytes = frames * frame_bytes;
    window->sent_frames -= min_u64(frames, window->sent_frames);
    if (window_is_paced(window)) {
        window->paced_ns -= min_u64(cost_ns(window, bytes), window->paced_ns);
        window->paced_bytes -= min_u64(bytes, window->paced_bytes);
    }
}
