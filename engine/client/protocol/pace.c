/* pace.c: see pace.h. */
#include "engine/client/protocol/pace.h"

#include "engine/base/assert.h"
#include "engine/base/limits.h"
#include "engine/base/min_max.h"

/* The loss is judged after so many frames, or so many lost ones. One of LOSS_SHARE is too much. */
#define JUDGED_FRAMES 128u
#define JUDGED_LOSSES 8u
#define LOSS_SHARE    20u

/* A round trip shows a queue if it exceeds this multiple of the base by WINDOW_QUEUE_NS. A disk
 * needs several writes in flight for its rate, and these wait for each other. */
#define BASE_FACTOR 4u

/* Senders that share a link take each other's queue for the base. So a round trip this long always
 * shows a queue, which stays below the timeouts. */
#define TRIP_MAX_NS (CLIENT_RETRY_MAX_NS / 2)

/* A long round trip may be a slow disk, so it alone leaves a sender so many bytes. */
#define DELAYED_BYTES_MIN (16u * 1024u)

/* While so many requests are in flight, one that is not full follows the last after this part of a
 * round trip. Otherwise single records would use up the requests, and later ones would wait for a
 * commit. */
#define SPACED_REQUESTS (SESSION_REQUESTS_MAX / 2)
#define SPACED_PARTS    (SESSION_REQUESTS_MAX - 2)

/* The delay loses this part of itself with each prompt answer, and this part of the time that
 * passes. */
#define FADE_ANSWER_PARTS 8u
#define FADE_TIME_PARTS   4u

static void resize(struct pace *pace, uint64_t bytes)
{
    bytes = max_u64(bytes, pace->bytes_min);
    pace->window_bytes = bytes < pace->bytes_max ? (uint32_t)bytes : pace->bytes_max;
}

void pace_init(struct pace *pace, uint32_t bytes_min, uint32_t bytes_max, uint64_t seed)
{
    ASSERT(bytes_min > 0);
    ASSERT(bytes_min <= bytes_max);
    *pace = (struct pace){.backoff.seed = seed,
                          .bytes_min = bytes_min,
                          .bytes_max = bytes_max,
                          .doubles = true,
                          .base_ns = UINT64_MAX,
                          .shortest_ns = UINT64_MAX};
    resize(pace, WINDOW_FIRST_BYTES);
}

void pace_restart(struct pace *pace)
{
    struct round_trip trip = pace->trip;
    pace_init(pace, pace->bytes_min, pace->bytes_max, pace->backoff.seed);
    pace->trip = trip;
}

static void begin_round(struct pace *pace, uint64_t now_ns)
{
    pace->round_ns = now_ns;
    pace->shortest_ns = UINT64_MAX;
    pace->was_full = false;
}

static void shrink(struct pace *pace, uint64_t bytes, uint64_t now_ns)
{
    resize(pace, bytes);
    pace->doubles = false;
    pace->shrunk_ns = now_ns;
}

static bool judge_loss(struct pace *pace)
{
    if (pace->sent_frames < JUDGED_FRAMES && pace->lost_frames < JUDGED_LOSSES) {
        return false;
    }
    bool is_high = pace->lost_frames > pace->sent_frames / LOSS_SHARE;
    pace->sent_frames = 0;
    pace->lost_frames = 0;
    return is_high;
}

static bool shows_queue(const struct pace *pace)
{
    return pace->shortest_ns > BASE_FACTOR * pace->base_ns + WINDOW_QUEUE_NS ||
           pace->shortest_ns > TRIP_MAX_NS;
}

/* The shortest round trip of a round is that of the window before. Only the last one shows whether
 * the latest doubling has begun to fill a queue. */
static bool may_double(const struct pace *pace, uint64_t last_ns)
{
    return pace->doubles && last_ns <= 2 * pace->base_ns + WINDOW_QUEUE_NS;
}

static void end_round(struct pace *pace, uint64_t last_ns, uint64_t now_ns)
{
    /* With a small window the delay is not this sender's: the disk or the path is slower. */
    bool is_small =
        pace->window_bytes <= DELAYED_BYTES_MIN || pace->window_bytes == pace->bytes_min;
    if (pace->shortest_ns < pace->base_ns || is_small) {
        pace->base_ns = pace->shortest_ns;
    }
    uint32_t bytes = pace->window_bytes;
    if (judge_loss(pace)) {
        shrink(pace, bytes / 2, now_ns);
    } else if (!is_small && shows_queue(pace)) {
        shrink(pace, bytes - bytes / 4, now_ns);
    } else if (pace->was_full) {
        uint32_t step = may_double(pace, last_ns) ? bytes : bytes / 8;
        resize(pace, (uint64_t)bytes + max_u32(step, pace->bytes_min));
    }
    begin_round(pace, now_ns);
}

void pace_answered(struct pace *pace, uint64_t sent_ns, uint64_t now_ns)
{
    ASSERT(sent_ns <= now_ns);
    if (now_ns - sent_ns < pace->shortest_ns) {
        pace->shortest_ns = now_ns - sent_ns;
    }
    if (sent_ns >= pace->round_ns) {
        end_round(pace, now_ns - sent_ns, now_ns);
    }
}

void pace_congested(struct pace *pace, uint64_t sent_ns, uint64_t now_ns)
{
    if (sent_ns >= pace->shrunk_ns) {
        shrink(pace, pace->window_bytes / 2, now_ns);
        begin_round(pace, now_ns);
    }
}

/* ---- The delay. ---- */

uint64_t pace_delay_ns(const struct pace *pace, uint64_t now_ns)
{
    uint64_t lost_ns = (now_ns - pace->faded_ns) / FADE_TIME_PARTS;
    return lost_ns < pace->backoff.min_ns ? pace->backoff.min_ns - lost_ns : 0;
}

void pace_fade(struct pace *pace, uint64_t now_ns)
{
    pace->backoff.min_ns = pace_delay_ns(pace, now_ns);
    pace->faded_ns = now_ns;
}

void pace_progress(struct pace *pace, bool was_crowded, uint64_t now_ns)
{
    struct backoff *backoff = &pace->backoff;
    if (LIKELY((backoff->since_ns | backoff->min_ns) == 0)) {
        return;
    }
    pace_fade(pace, now_ns);
    backoff->min_ns -= backoff->min_ns / FADE_ANSWER_PARTS;
    uint64_t delay_ns = was_crowded ? 2 * backoff_waited_ns(backoff, now_ns) : 0;
    delay_ns = min_u64(delay_ns, BACKOFF_MAX_NS);
    backoff->min_ns = max_u64(delay_ns, backoff->min_ns);
    backoff_end(backoff);
}

/* A larger window shows less trouble, so the delay counts less, and not at all above the first
 * window. */
uint64_t pace_gap_ns(const struct pace *pace, uint64_t in_flight, bool is_full)
{
    uint64_t gap_ns = pace->window_bytes > WINDOW_FIRST_BYTES
                          ? 0
                          : pace->backoff.min_ns * pace->bytes_min / pace->window_bytes;
    uint64_t part_ns =
        in_flight >= SPACED_REQUESTS && !is_full ? pace->trip.smoothed_ns / SPACED_PARTS : 0;
    return max_u64(gap_ns, part_ns);
}
