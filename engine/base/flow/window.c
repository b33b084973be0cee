/* window.c: see window.h. */
#include "engine/base/flow/window.h"

#include "engine/base/limits.h"
#include "engine/base/min_max.h"

/* Loss is heavy from HEAVY_LOSSES frames on, if these are more than one of LOSS_SHARE. Less may be
 * random, and a smaller window would not avoid it. At least RECENT_FRAMES count as recent. */
constexpr uint32_t HEAVY_LOSSES = 8;
constexpr uint32_t LOSS_SHARE = 20;
constexpr uint32_t RECENT_FRAMES = 128;

/* A paced sender that loses more than this is far too fast, and divides its rate. */
constexpr uint32_t OVERRUN_PERCENT = 40;
constexpr uint32_t OVERRUN_DIVISOR = 8;

/* Only answers speed a paced sender up, so its slowest rate must bring them soon. It sends a window
 * in PERIOD_MAX_NS, which is the largest request in 0.7 s, or on a long path in PERIOD_MAX_RTTS. */
constexpr uint32_t PERIOD_MAX_NS = 50'000'000;
constexpr uint32_t PERIOD_MAX_RTTS = 4;
constexpr uint32_t PERIOD_GROWTH = 4; /* The most that one round multiplies it by. */
/* After this many rounds without any loss, each further one doubles a throttled rate. */
constexpr uint32_t THROTTLED_ROUNDS = 8;

/* A round trip shows a queue if it exceeds this multiple of the minimum by WINDOW_QUEUE_NS. A disk
 * needs several writes in flight for its rate, and these wait for each other. On a long path twice
 * the minimum and LONG_QUEUE_NS suffice. */
constexpr uint32_t QUEUE_FACTOR = 4;
constexpr uint32_t LONG_QUEUE_NS = 50'000'000;

/* A long round trip may be a slow disk, so it alone leaves a sender this many bytes. */
constexpr uint32_t DELAYED_BYTES_MIN = 16u * 1024u;

/* After it has shrunk, a window grows by this part in a round. After CAUTIOUS_ROUNDS it is far
 * above the size at which it shrank, so the path has changed, and it grows faster. */
constexpr uint32_t GROWTH_PARTS = 8;
constexpr uint32_t CAUTIOUS_ROUNDS = 12;
/* One answer to a long request counts as at most this many rounds. */
constexpr uint32_t ANSWER_ROUNDS_MAX = 16;

/* Pacing lasts for this many clean rounds. Frames then leave in bursts of at most this size, or of
 * a quarter of the window. */
constexpr uint32_t PACED_ROUNDS = 128;
constexpr uint32_t BURST_BYTES_MAX = 16u * 1024u;

static void resize(struct window *window, uint64_t bytes)
{
    window->bytes =
        (uint32_t)min_u64(max_u64(bytes, window->limits.bytes_min), window->limits.bytes_max);
}

static void begin_round(struct window *window, uint64_t now_ns)
{
    window->round = (struct window_round){.begun_ns = now_ns, .min_rtt_ns = UINT64_MAX};
    window->undo.excess_frames = 0;
}

void window_init(struct window *window, struct window_limits limits)
{
    ASSERT(limits.bytes_min >= OVERRUN_DIVISOR);
    ASSERT(limits.bytes_min <= limits.bytes_max);
    *window = (struct window){.limits = limits,
                              .rtt_bound_ns = UINT64_MAX,
                              .min_rtt_ns = UINT64_MAX,
                              .pacer = pacer_begin()};
    resize(window, limits.bytes_first);
    begin_round(window, 0);
}

static void set_period(struct window *window, uint64_t period_ns)
{
    const uint64_t rtt_ns = min_u64(window->min_rtt_ns, window->rtt_bound_ns);
    const uint64_t long_ns = PERIOD_MAX_RTTS * min_u64(rtt_ns, ROUND_TRIP_MAX_NS / PERIOD_MAX_RTTS);
    window->period_ns = min_u64(period_ns, max_u64(PERIOD_MAX_NS, long_ns));
}

static bool is_cautious(const struct window *window)
{
    return window->state != WINDOW_SLOW_START && window->clean_rounds <= CAUTIOUS_ROUNDS;
}

/* ---- Shrinking. ---- */

/* A paced or throttled window keeps its state. Any other enters `state`. */
static void shrink(struct window *window, uint32_t bytes, enum window_state state, uint64_t now_ns)
{
    resize(window, bytes);
    window->state = window_is_paced(window) ? window->state : state;
    window->clean_rounds = 0;
    window->shrunk_ns = now_ns;
    begin_round(window, now_ns);
}

static void shrink_for_loss(struct window *window, uint64_t now_ns)
{
    /* A window that has grown slowly is only a little too large. But a quarter of a small one is
     * less than it has lost, and the rest would still overflow the queue. */
    bool is_close = is_cautious(window) && window->clean_rounds > 0 &&
                    window->bytes / 4 >= HEAVY_LOSSES * FRAME_BYTES_USUAL;
    uint32_t bytes = window->bytes - window->bytes / (is_close ? 4 : 2);
    /* A throttled rate only halves, so that it recovers in less time than it took to fall. */
    if (window->state == WINDOW_PACED &&
        100 * window->lost_frames > OVERRUN_PERCENT * window->sent_frames) {
        bytes = window->bytes / OVERRUN_DIVISOR;
        window->state = bytes < window->limits.bytes_min ? WINDOW_THROTTLED : WINDOW_PACED;
    }
    if (window->state == WINDOW_THROTTLED) {
        set_period(window, window->period_ns * window->limits.bytes_min / bytes);
    }
    shrink(window, bytes, WINDOW_PACED, now_ns);
    window->sent_frames = 0;
    window->lost_frames = 0;
}

bool window_lost(struct window *window, uint32_t frames, uint64_t sent_ns, uint64_t now_ns)
{
    if (frames == 0 || sent_ns < window->shrunk_ns) {
        window->undo.excess_frames += window->undo.excess_frames > 0 ? frames : 0;
        return false;
    }
    if (window->state == WINDOW_THROTTLED) {
        window->clean_rounds = 0;
        window->round.paced_bytes = 0;
    }
    window->lost_frames += frames;
    const uint64_t tolerated = max_u64(HEAVY_LOSSES - 1, window->sent_frames / LOSS_SHARE);
    if (window->lost_frames <= tolerated) {
        return false;
    }
    const struct window_undo undo = {(uint32_t)(window->lost_frames - tolerated), window->bytes,
                                     window->state};
    shrink_for_loss(window, now_ns);
    window->undo = undo;
    return true;
}

void window_found(struct window *window, uint32_t frames)
{
    struct window_undo *undo = &window->undo;
    const uint32_t recent = (uint32_t)min_u64(frames, window->lost_frames);
    const uint32_t earlier = min_u32(frames - recent, undo->excess_frames);
    window->lost_frames -= recent;
    undo->excess_frames -= earlier;
    if (earlier > 0 && undo->excess_frames == 0) {
        window->bytes = undo->bytes;
        window->state = undo->state;
    }
}

void window_refused(struct window *window, uint64_t sent_ns, uint64_t now_ns)
{
    if (sent_ns >= window->shrunk_ns) {
        shrink(window, window->bytes / 2, WINDOW_AVOIDANCE, now_ns);
    }
}

void window_timed_out(struct window *window, uint64_t sent_ns, uint64_t now_ns)
{
    if (sent_ns >= window->shrunk_ns) {
        shrink(window, window->bytes / 2, WINDOW_SLOW_START, now_ns);
    }
}

/* ---- Growing. ---- */

/* `rtt_ns` is the last round trip of the round. Only that one shows whether the latest growth has
 * begun to fill a queue, because the shortest one is that of the window before. */
static void grow(struct window *window, uint64_t rtt_ns)
{
    const uint64_t bytes = window->bytes;
    const bool is_slow = is_cautious(window) || rtt_ns > 2 * window->min_rtt_ns + WINDOW_QUEUE_NS;
    const uint64_t part_bytes = bytes / GROWTH_PARTS;
    window->has_grown_paced = window_is_paced(window);
    switch (window->state) {
    case WINDOW_SLOW_START:
    case WINDOW_AVOIDANCE:
        resize(window, bytes + (is_slow ? max_u64(part_bytes, window->limits.bytes_min) : bytes));
        break;
    case WINDOW_PACED:
        resize(window,
               bytes + max_u64(part_bytes * (is_slow ? 1 : 2), window->limits.bytes_min / 4));
        break;
    case WINDOW_THROTTLED:
        window->period_ns /= window->clean_rounds > THROTTLED_ROUNDS ? 2 : 1;
        window->state =
            window->period_ns > window->round.min_rtt_ns ? WINDOW_THROTTLED : WINDOW_PACED;
        break;
    }
}

/* A paced request may be many windows long, and only its end is answered. Each window counts. */
static void end_clean_round(struct window *window, uint64_t rtt_ns)
{
    uint64_t counted_bytes = 0;
    uint32_t count = 0;
    do {
        counted_bytes += window->bytes;
        window->clean_rounds += window->clean_rounds < PACED_ROUNDS;
        if (window->round.is_limited) {
            grow(window, rtt_ns);
        }
    } while (++count < ANSWER_ROUNDS_MAX &&
             counted_bytes + 2ull * window->bytes <= window->round.paced_bytes);
    if (window->clean_rounds >= (window_is_paced(window) ? PACED_ROUNDS : CAUTIOUS_ROUNDS)) {
        window->state = WINDOW_SLOW_START;
    }
}

/* ---- Rounds. ---- */

void window_bound_rtt(struct window *window, uint64_t rtt_ns)
{
    window->rtt_bound_ns = min_u64(rtt_ns, window->rtt_bound_ns);
    set_period(window, window->period_ns != 0 ? window->period_ns : rtt_ns);
}

/* One pause must not slow the pacer much, even if pacing only begins after it. */
static uint64_t next_period_ns(const struct window *window)
{
    if (window->state == WINDOW_THROTTLED) {
        return window->period_ns;
    }
    const uint64_t rtt_ns = window->round.min_rtt_ns;
    return window->period_ns == 0 ? rtt_ns : min_u64(rtt_ns, PERIOD_GROWTH * window->period_ns);
}

static void end_round(struct window *window, uint64_t rtt_ns, uint64_t now_ns)
{
    const uint64_t shortest_ns = window->round.min_rtt_ns;
    /* With a small window the delay is not this sender's: the disk or the path is slower. */
    bool is_small = window->bytes <= max_u32(DELAYED_BYTES_MIN, window->limits.bytes_min);
    if (shortest_ns < window->min_rtt_ns || is_small) {
        window->min_rtt_ns = shortest_ns;
    }
    set_period(window, next_period_ns(window));
    if (shortest_ns > min_u64(QUEUE_FACTOR * window->min_rtt_ns + WINDOW_QUEUE_NS,
                              2 * window->min_rtt_ns + LONG_QUEUE_NS)) {
        shrink(window, window->bytes - window->bytes / 4, WINDOW_AVOIDANCE, now_ns);
    } else if (window->round.is_limited || window->state != WINDOW_SLOW_START) {
        end_clean_round(window, rtt_ns);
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
    window->round.min_rtt_ns = min_u64(now_ns - sent_ns, window->round.min_rtt_ns);
    if (sent_ns >= window->round.begun_ns) {
        end_round(window, now_ns - sent_ns, now_ns);
    }
}

/* ---- Pacing. ---- */

/* The rate is a quarter higher than the window needs, so that jitter wastes none of that. */
static uint64_t cost_ns(const struct window *window, uint32_t bytes)
{
    return window->period_ns * 4 / 5 * bytes / window->bytes + 1;
}

uint32_t window_paced_frames(struct window *window, uint32_t frame_bytes, uint64_t now_ns)
{
    const uint64_t due = pacer_due_frames(&window->pacer, cost_ns(window, frame_bytes), now_ns);
    if (due == 0) {
        window_note_limited(window);
        return 0;
    }
    /* A policer that others keep empty passes at most one frame of a burst. */
    uint32_t burst_bytes =
        window->state == WINDOW_THROTTLED ? 0 : min_u32(window->bytes / 4, BURST_BYTES_MAX);
    return (uint32_t)min_u64(due, window->bytes / frame_bytes + 1) + burst_bytes / frame_bytes;
}

void window_charge(struct window *window, uint32_t bytes)
{
    pacer_charge(&window->pacer, cost_ns(window, bytes));
    window->round.paced_bytes += bytes;
}
