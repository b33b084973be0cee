/* read_rates.c: see read_rates.h. */
#include "engine/client/reader/read_rates.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

void read_rates_note_poll(struct read_rates *rates, uint64_t now_ns)
{
    struct read_measurement *current = &rates->current;
    if (current->poll_count++ == 0) {
        current->first_ns = now_ns;
    } else if (now_ns - current->last_ns > current->longest_gap_ns) {
        current->longest_gap_ns = now_ns - current->last_ns;
    }
    current->last_ns = now_ns;
}

/* A node that was too slow stays so when the rest has become short. */
static void compare_nodes(struct read_rates *rates, uint64_t rest_bytes)
{
    uint64_t best = 0;
    for (raft_set rest = rates->measured; rest != 0; rest &= rest - 1) {
        uint64_t rate = rates->bytes_per_s[set_first(rest)];
        best = max_u64(rate, best);
    }
    for (raft_set rest = rates->measured; rest != 0; rest &= rest - 1) {
        uint64_t rate = rates->bytes_per_s[set_first(rest)];
        if (rate >= best / SOURCE_SLOW_FACTOR) {
            rates->slow &= ~set_of(set_first(rest));
        } else if (rest_bytes / SOURCE_LONG_SECONDS >= rate) {
            rates->slow |= set_of(set_first(rest));
        }
    }
    rates->wants_samples = rest_bytes / SOURCE_LONG_SECONDS >= best;
}

bool read_rates_judge(struct read_rates *rates, uint8_t node, uint64_t record_count)
{
    const struct read_measurement done = rates->current;
    uint64_t length_ns = done.last_ns - done.first_ns - done.longest_gap_ns;
    bool is_long = length_ns >= SOURCE_MEASURE_NS && done.poll_count >= SOURCE_MEASURE_POLLS;
    if (!is_long && !(rates->is_sample && done.bytes >= SOURCE_OLD_BYTES && length_ns > 0)) {
        return false;
    }
    if (++rates->measurement_count > SOURCE_MEASUREMENTS_MAX) {
        *rates = (struct read_rates){0};
    }
    rates->current = (struct read_measurement){0};
    rates->is_sample = false;
    rates->measured |= set_of(node);
    rates->bytes_per_s[node] = (uint64_t)((double)done.bytes * NS_PER_SEC / (double)length_ns);
    uint64_t rest_bytes =
        min_u64(record_count, UINT32_MAX) * (done.bytes / (done.record_count + 1));
    compare_nodes(rates, rest_bytes);
    return rest_bytes >= SOURCE_OLD_BYTES;
}
