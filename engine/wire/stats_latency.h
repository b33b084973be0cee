/* stats_latency.h: a histogram as the items of a STATS_REPLY.
 *
 * Its buckets do not fit among the counters, so each histogram is a list of items of its own, which
 * a STATS names by its number. Pure: counts come in, bytes go out.
 */
#ifndef ENGINE_WIRE_STATS_LATENCY_H
#define ENGINE_WIRE_STATS_LATENCY_H

#include "engine/base/latency.h"
#include "engine/wire/wire.h"

/* The numbers of the histograms that monitoring reads. */
constexpr uint32_t STATS_LATENCY_COMMIT = 7;
constexpr uint32_t STATS_LATENCY_DISK_WRITE = 8;
constexpr uint32_t STATS_LATENCY_ITERATION = 9;

/* The items: the fact `name`, the counter `sum_ns`, then the counter `below.NS` of each bucket. */
constexpr uint32_t STATS_LATENCY_FIRST_BUCKET = 2;
constexpr uint32_t STATS_LATENCY_ITEMS = STATS_LATENCY_FIRST_BUCKET + LATENCY_BUCKETS;

static_assert(STATS_LATENCY_ITEMS <= STATS_ITEMS_MAX, "a histogram is one list");

/* Write the items from number `first` on, as many as fit, and describe them in `reply`. Returns the
 * number of bytes written. */
uint32_t stats_write_latency(const char *name,
                             const struct latency *latency,
                             uint32_t first,
                             uint8_t out[STATS_BYTES_MAX],
                             struct wire_stats_reply *reply);

/* Collects the pages of one histogram, as struct report does for the other lists. */
struct stats_histogram {
    bool is_complete;
    uint64_t store;
    uint64_t incarnation;
    struct latency latency;
    struct wire_stats next;
};

void stats_histogram_begin(struct stats_histogram *histogram, uint8_t number);

/* The next page of an incomplete histogram. */
struct wire_stats stats_histogram_request(const struct stats_histogram *histogram);

/* Add a decoded STATS_REPLY that answers the latest request. If the node has restarted, the
 * histogram begins again. */
void stats_histogram_receive(struct stats_histogram *histogram, const struct wire_frame *reply);

#endif
