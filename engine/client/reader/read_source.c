/* read_source.c: see read_source.h. */
#include "engine/client/reader/read_source.h"

/* The records so far show how large the others are. */
static bool lacks_much(const struct read_source *source, uint64_t record_count)
{
    uint64_t record_bytes = source->bytes / (source->record_count + 1);
    return record_count >= SOURCE_OLD_BYTES / (record_bytes + 1);
}

bool read_source_choose(struct read_source *source,
                        struct client *client,
                        uint64_t record_count,
                        uint64_t now_ns)
{
    ASSERT(source->node == 0);
    bool is_tried = source->bytes >= SOURCE_TRIAL_BYTES;
    if (source->rates.is_sample ||
        (!is_tried && (source->bytes > 0 || record_count < source->old_records))) {
        return false;
    }
    if (now_ns >= source->avoided_until_ns) {
        source->avoided = 0;
    }
    if (!is_tried || lacks_much(source, record_count)) {
        source->node = client_spare_node(client, source->avoided | source->rates.slow);
    }
    source->record_count = 0;
    source->bytes = 0;
    source->stalled_ns = 0;
    return source->node != 0;
}

bool read_source_compare(struct read_source *source,
                         const struct read_stream *stream,
                         uint64_t record_count)
{
    struct read_rates *rates = &source->rates;
    if (stream->is_at_log_end) { /* There the writers set the rate. */
        rates->current = (struct read_measurement){0};
        return false;
    }
    if (!read_rates_judge(rates, stream->node, record_count)) {
        return false;
    }
    uint8_t before = source->node;
    uint8_t untried = client_spare_node(stream->client, source->avoided | rates->measured);
    rates->is_sample = rates->wants_samples &&
                       (untried != 0 || !set_has(rates->measured, client_leader(stream->client)));
    source->node = rates->is_sample
                       ? untried
                       : client_spare_node(stream->client, source->avoided | rates->slow);
    source->stalled_ns = 0;
    return source->node != before;
}

void read_source_end_sample(struct read_source *source, const struct client *client)
{
    struct read_rates *rates = &source->rates;
    if (rates->is_sample) {
        rates->is_sample = false;
        rates->measured |= set_of(client_leader(client));
        rates->bytes_per_s[client_leader(client)] = 0;
        source->node = client_spare_node(client, source->avoided | rates->slow);
    }
}

bool read_source_is_spent(struct read_source *source,
                          const struct read_stream *stream,
                          uint64_t now_ns)
{
    ASSERT(source->node == stream->node);
    source->stalled_ns = source->stalled_ns == 0 ? now_ns : source->stalled_ns;
    return now_ns - source->stalled_ns >=
               2 * round_trip_patience_ns(&stream->control.trip, SOURCE_STALL_NS / 2) ||
           (stream->asks > 1 &&
            now_ns - stream->asked_ns >=
                round_trip_patience_ns(&stream->control.trip, SOURCE_SILENCE_NS)) ||
           (stream->is_at_log_end && stream->buffer.count == 0);
}

void read_source_leave(struct read_source *source,
                       struct client *client,
                       bool has_served,
                       uint64_t now_ns)
{
    ASSERT(source->node != 0);
    if (!has_served) {
        source->avoided |= set_of(source->node);
        source->avoided_until_ns = now_ns + SOURCE_AVOID_NS;
        source->rates.measured &= ~set_of(source->node);
        client_doubt_node(client, source->node);
    }
    source->node = 0;
    source->rates.is_sample = false;
    source->record_count = 0;
    source->bytes = 0;
}
