/* round_trip.h: estimates how long a reply takes, as TCP does (RFC 6298). It begins with all
 * members zero. */
#ifndef ENGINE_CLIENT_PROTOCOL_ROUND_TRIP_H
#define ENGINE_CLIENT_PROTOCOL_ROUND_TRIP_H

#include <stdint.h>

struct round_trip {
    uint64_t smoothed_ns; /* 0: not measured yet. */
    uint64_t spread_ns;   /* The mean deviation. */
    uint32_t backoff;     /* How often the timeout was doubled. */
};

/* Add the time of a request that was sent once. That ends the backoff: until then a longer timeout
 * lets a round trip that has grown be measured. */
void round_trip_add(struct round_trip *trip, uint64_t took_ns);

/* When a reply is overdue: from `min_ns` to CLIENT_RETRY_MAX_NS. */
uint64_t round_trip_timeout_ns(const struct round_trip *trip, uint64_t min_ns);

/* Double the timeout. */
void round_trip_back_off(struct round_trip *trip);

#endif
