/* stats_latency.c: see stats_latency.h. */
#include "engine/wire/stats_latency.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

uint32_t stats_write_latency(const char *name,
                             const struct latency *latency,
                             uint32_t first,
                             uint8_t out[STATS_BYTES_MAX],
                             struct wire_stats_reply *reply)
{
    uint32_t at = 0;
    uint32_t number = first;
    for (; number < STATS_LATENCY_ITEMS; number++) {
        char bucket_name[STATS_NAME_MAX + 1];
        struct wire_item item = {.name = bucket_name, .kind = WIRE_ITEM_COUNTER};
        if (number == 0) {
            item = (struct wire_item){.name = "name",
                                      .text = name,
                                      .text_bytes = (uint32_t)strlen(name),
                                      .kind = WIRE_ITEM_FACT};
        } else if (number < STATS_LATENCY_FIRST_BUCKET) {
            item.name = "sum_ns";
            item.value = latency->sum_ns & INT64_MAX;
        } else {
            uint32_t bucket = number - STATS_LATENCY_FIRST_BUCKET;
            (void)snprintf(bucket_name, sizeof bucket_name, "below.%" PRIu64,
                           latency_bucket_ns(bucket + 1));
            item.value = latency->counts[bucket];
        }
        item.name_bytes = (uint32_t)strlen(item.name);
        uint32_t bytes = wire_item_write(&item, out + at, STATS_BYTES_MAX - at);
        if (bytes == 0) {
            break;
        }
        at += bytes;
    }
    *reply = (struct wire_stats_reply){.total = STATS_LATENCY_ITEMS,
                                       .first = (uint16_t)first,
                                       .count = (uint16_t)(number - first)};
    return at;
}
