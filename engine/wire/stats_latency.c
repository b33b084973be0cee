/* stats_latency.c: see stats_latency.h. */
#include "engine/wire/stats_latency.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SUM_NAME      "sum_ns"
#define BUCKET_PREFIX "below."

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
            item.name = SUM_NAME;
            item.value = latency->sum_ns & INT64_MAX;
        } else {
            uint32_t bucket = number - STATS_LATENCY_FIRST_BUCKET;
            (void)snprintf(bucket_name, sizeof bucket_name, BUCKET_PREFIX "%" PRIu64,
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

void stats_histogram_begin(struct stats_histogram *histogram, uint8_t number)
{
    *histogram = (struct stats_histogram){.next.histogram = number};
}

struct wire_stats stats_histogram_request(const struct stats_histogram *histogram)
{
    return histogram->next;
}

void stats_histogram_receive(struct stats_histogram *histogram, const struct wire_frame *reply)
{
    ASSERT(reply->header.kind == WIRE_STATS_REPLY);
    const struct wire_stats_reply *page = &reply->stats_reply;
    if (histogram->is_complete || page->first != histogram->next.first) {
        return;
    }
    if (page->first != 0 && (reply->header.from_store != histogram->store ||
                             reply->header.from_incarnation != histogram->incarnation)) {
        stats_histogram_begin(histogram, histogram->next.histogram);
        return;
    }
    histogram->store = reply->header.from_store;
    histogram->incarnation = reply->header.from_incarnation;
    struct wire_item item;
    for (uint32_t at = 0; wire_item_next(reply->payload, reply->payload_bytes, &at, &item);) {
        char name[STATS_NAME_MAX + 1] = "";
        memcpy(name, item.name, item.name_bytes);
        if (strcmp(name, SUM_NAME) == 0) {
            histogram->latency.sum_ns = item.value;
        } else if (strncmp(name, BUCKET_PREFIX, strlen(BUCKET_PREFIX)) == 0) {
            uint64_t end_ns = strtoull(name + strlen(BUCKET_PREFIX), nullptr, 10);
            histogram->latency.counts[latency_bucket(end_ns - 1)] += item.value;
        }
    }
    histogram->next.first += page->count;
    histogram->is_complete = histogram->next.first >= page->total;
}
