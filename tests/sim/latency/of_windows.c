/* of_windows.c: events in which one writer keeps more and more records in flight. */
#include "tests/sim/latency/latency.h"

#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

/* With their headers such records fill one entry. A second entry takes a flush of its own. */
constexpr uint32_t ONE_ENTRY_BYTES = 58 * 1024;
constexpr uint32_t IN_FLIGHT_MAX = 4096;

static void prepare_flushes(struct sim_swarm *swarm)
{
    swarm->disk_flushes = true;
    swarm->hardware.flush_ns = 300 * NS_PER_US;
    swarm->hardware.client_ns = 10 * NS_PER_US;
}

/* The records that a new writer commits in 40 flushes, after as many to settle. */
static uint64_t measure_rate(struct sim *sim, uint32_t record_bytes, uint32_t in_flight)
{
    static struct histogram latency;
    const uint64_t duration_ns = 40 * sim->swarm.hardware.flush_ns;
    struct application *writer =
        application_start(sim, &(struct application_config){.kind = APPLICATION_BULK,
                                                            .record_bytes = record_bytes,
                                                            .pending_max = in_flight,
                                                            .latency = &latency});
    latency_run(sim, duration_ns);
    applications_begin();
    latency_run(sim, duration_ns);
    application_stop(writer);
    return writer->count;
}

static void in_flight_rises(struct sim *sim)
{
    static const uint32_t sizes[] = {64, 256, 1024, 4096};
    uint64_t lowest_percent[2] = {100, 100}; /* Of the best rate with fewer in flight. */
    for (uint32_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        uint64_t best = 1;
        for (uint32_t count = 1; count <= IN_FLIGHT_MAX;) {
            const uint64_t rate = measure_rate(sim, sizes[i], count);
            const uint32_t bytes = count * record_body_bytes(sizes[i]);
            const bool is_between = bytes > ONE_ENTRY_BYTES && bytes < 2 * ONE_ENTRY_BYTES;
            best = max_u64(rate, best);
            lowest_percent[is_between] = min_u64(100 * rate / best, lowest_percent[is_between]);
            count += count / (bytes < 2 * ONE_ENTRY_BYTES ? 8 : 2) + 1;
        }
    }
    latency_expect_min(sim, "the lowest rate, in % of the best with fewer in flight",
                       lowest_percent[false], 95);
    latency_expect_min(sim, "the same between one entry and two", lowest_percent[true], 75);
}

const struct latency_event latency_events_of_windows[] = {
    {"window_follows_the_records_in_flight", in_flight_rises, prepare_flushes},
    {},
};
