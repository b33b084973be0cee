/* round_trip.h: estimates how long a reply takes, as TCP does (RFC 6298), and when to probe for one
 * that is late (RFC 8985).
 *
 * A *timeout* is long, because its owner concludes something from it: congestion, or a dead node. A
 * *probe* comes earlier and concludes nothing. It repeats one frame, in case that or its reply was
 * lost. Both structs begin with all members zero.
 */
#ifndef ENGINE_BASE_FLOW_ROUND_TRIP_H
#define ENGINE_BASE_FLOW_ROUND_TRIP_H

#include "engine/base/limits.h"
#include "engine/base/min_max.h"

#include <stdint.h>

struct round_trip {
    uint64_t smoothed_ns; /* 0: not measured yet. */
    uint64_t spread_ns;   /* The mean deviation. */
};

/* Add the time of a request that has not timed out.
 *
 * A request that was only probed usually counts, from its first copy on. So needless probes delay
 * the later ones, and a sender cannot probe every request of a path that has become slow. */
void round_trip_add(struct round_trip *trip, uint64_t took_ns);

/* On a lossy path the times of probed and repeated requests raise the estimate, which makes the
 * next ones longer still. An exact time that is far shorter replaces it. */
void round_trip_correct(struct round_trip *trip, uint64_t exact_ns);

/* Replace the estimate with the time of a request that has timed out. The peer may only have
 * paused, so a path of several seconds needs two such times. */
void round_trip_restart(struct round_trip *trip, uint64_t took_ns);

/* A wait that is `usual_ns` on a short path, and three round trips on a long one. */
static inline uint64_t round_trip_patience_ns(const struct round_trip *trip, uint64_t usual_ns)
{
    return max_u64(usual_ns, 3 * trip->smoothed_ns);
}

/* When a reply is overdue: from `min_ns` to the patience for CLIENT_RETRY_MAX_NS. */
uint64_t round_trip_timeout_ns(const struct round_trip *trip, uint64_t min_ns);

/* A request that its sender has given up. If its reply still comes, the timeout was too short for
 * the path, and no later request would succeed either. */
struct expired {
    uint64_t token;
    uint64_t sent_ns; /* 0: there is none. */
};

/* Remember a request, unless the reply to an earlier one may still come. */
static inline void expired_note(struct expired *expired, struct expired request)
{
    if (expired->sent_ns == 0 || request.sent_ns - expired->sent_ns > ROUND_TRIP_MAX_NS) {
        *expired = request;
    }
}

/* A reply has come too late. If it is that of the expired request, the estimate begins anew. */
static inline void
expired_answer(struct expired *expired, struct round_trip *trip, uint64_t token, uint64_t now_ns)
{
    if (expired->sent_ns != 0 && token == expired->token) {
        round_trip_restart(trip, now_ns - expired->sent_ns);
        expired->sent_ns = 0;
    }
}

/* The probes for one reply. */
struct probes {
    uint64_t from_ns; /* When the request or its last probe was sent. */
    uint32_t left;
};

static inline struct probes probes_begin(uint64_t now_ns)
{
    return (struct probes){now_ns, PROBES_MAX};
}

/* When the next probe is due; UINT64_MAX: none is. Each waits twice as long as the one before. */
static inline uint64_t probes_due_ns(const struct probes *probes, const struct round_trip *trip)
{
    if (probes->left == 0) {
        return UINT64_MAX;
    }
    uint64_t margin_ns = 4 * trip->spread_ns;
    uint64_t wait_ns = trip->smoothed_ns + max_u64(margin_ns, trip->smoothed_ns);
    wait_ns = wait_ns == 0 ? PROBE_FIRST_NS : wait_ns < PROBE_MIN_NS ? PROBE_MIN_NS : wait_ns;
    return probes->from_ns + (wait_ns << (PROBES_MAX - probes->left));
}

static inline void probes_sent(struct probes *probes, uint64_t now_ns)
{
    *probes = (struct probes){now_ns, probes->left - 1};
}

#endif
