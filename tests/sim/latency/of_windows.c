/* of_windows.c: events in which one writer keeps more and more records in flight. */
#include "tests/sim/latency/latency.h"

#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "engine/base/time/units.h"

/* With their headers such records fill one entry. A second entry takes a flush of its own. */
constexpr uint32_t IN_FLIGHT_BYTES_MAX = 58 * 1024;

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
    const struct {
        const char *what;
        uint32_t record_bytes;
    } loads[] = {{"64 B: the lowest rate, in % of the best with fewer in flight", 64},
                 {"the same with 256 B", 256},
                 {"the same with 1 KiB", 1024},
                 {"the same with 4 KiB", 4096}};
    for (uint32_t i = 0; i < sizeof loads / sizeof loads[0]; i++) {
        const uint32_t count_max = IN_FLIGHT_BYTES_MAX / record_body_bytes(loads[i].record_bytes);
        uint64_t best = 1;
        uint64_t lowest_percent = 100;
        for (uint32_t count = 1; count <= count_max; count += count / 8 + 1) {
            const uint64_t rate = measure_rate(sim, loads[i].record_bytes, count);
            best = max_u64(rate, best);
            lowest_percent = min_u64(100 * rate / best, lowest_percent);
        }
        latency_expect_min(sim, loads[i].what, lowest_percent, 95);
    }
}

const struct latency_event latency_events_of_windows[] = {
    {"window_follows_the_records_in_flight", in_flight_rises, prepare_flushes},
    {},
};
