/* of_large.c: events with records and batches of 1 MiB. Rates and tails are held against those with
 * the longest records that fit one entry, in the same run. */
#include "tests/sim/latency/latency.h"

#include "engine/base/time/units.h"

constexpr uint32_t LARGE_BYTES = 1u << 20;
constexpr uint32_t MANY_WRITERS = 48;

/* One late commit delays about ten small records. So a p99.9 needs more than 10,000 of them, or
 * that commit alone decides it. */
constexpr uint64_t TAIL_NS = 500 * NS_PER_MS;

static struct crowd
start(struct sim *sim, uint32_t count, enum application_kind kind, uint32_t bytes)
{
    return crowd_start(sim, count, (struct application_config){.kind = kind, .record_bytes = bytes},
                       0);
}

static void measure(struct sim *sim, uint64_t duration_ns)
{
    latency_begin(sim);
    latency_run(sim, duration_ns);
}

static void large_records_commit(struct sim *sim)
{
    struct crowd one = start(sim, 1, APPLICATION_WRITER, LARGE_BYTES);
    measure(sim, 20 * NS_PER_MS);
    latency_expect_ns(sim, "p50 of 1 MiB", histogram_percentile(one.latency, 50), 1400 * NS_PER_US);
    latency_expect_ns(sim, "the longest iteration", sim->iteration_max_ns, 50 * NS_PER_US);
    sim->swarm.loss_ppm = 10000;
    measure(sim, 100 * NS_PER_MS);
    latency_expect_ns(sim, "the longest with 1 % loss", one.latency->max, 3 * NS_PER_MS);
    sim->swarm.loss_ppm = 0;
    crowd_stop(one);
    const struct application_config config = {
        .kind = APPLICATION_WRITER, .record_bytes = 100, .batch_records = 10000};
    const struct application *batches = application_start(sim, &config);
    measure(sim, 10 * NS_PER_MS);
    latency_expect_ns(sim, "p50 of 10,000 records", histogram_percentile(batches->latency, 50),
                      1700 * NS_PER_US);
}

struct rates {
    uint64_t written_bytes;
    uint64_t read_bytes;
};

/* The writer replaces all that the retention keeps. */
static struct rates measure_rates(struct sim *sim, uint32_t bytes)
{
    struct crowd writer = start(sim, 1, APPLICATION_BULK, bytes);
    measure(sim, 100 * NS_PER_MS);
    struct rates rates = {.written_bytes = writer.latency->count * bytes};
    crowd_stop(writer);
    latency_run(sim, 10 * NS_PER_MS);
    struct application *reader = application_start(
        sim, &(struct application_config){.kind = APPLICATION_REPLAYER, .reads_large = true});
    measure(sim, 50 * NS_PER_MS);
    rates.read_bytes = reader->count * bytes;
    application_stop(reader);
    return rates;
}

static void large_records_stream(struct sim *sim)
{
    const struct rates usual = measure_rates(sim, RECORD_BYTES_MAX);
    const struct rates large = measure_rates(sim, LARGE_BYTES);
    latency_expect_min(sim, "MB/s of the writer", large.written_bytes / 100000,
                       usual.written_bytes / 100000 * 9 / 10);
    latency_expect_min(sim, "MB/s of the reader", large.read_bytes / 50000,
                       usual.read_bytes / 50000 * 8 / 10);
    latency_expect_ns(sim, "the longest iteration", sim->iteration_max_ns, 50 * NS_PER_US);
}

static void large_records_beside_small_ones(struct sim *sim)
{
    const struct application *small = latency_writer(sim);
    struct crowd bulk = start(sim, 4, APPLICATION_BULK, RECORD_BYTES_MAX);
    measure(sim, TAIL_NS);
    uint64_t usual_ns = latency_tail_ns(small);
    crowd_stop(bulk);
    (void)start(sim, 4, APPLICATION_BULK, LARGE_BYTES);
    measure(sim, TAIL_NS);
    latency_expect_ns(sim, "p99.9 of the small writer", latency_tail_ns(small), usual_ns * 11 / 10);
    latency_expect_ns(sim, "the longest iteration", sim->iteration_max_ns, 50 * NS_PER_US);
}

static void large_writers_take_turns(struct sim *sim)
{
    struct crowd crowd = start(sim, MANY_WRITERS, APPLICATION_WRITER, LARGE_BYTES);
    measure(sim, 200 * NS_PER_MS);
    uint64_t fewest = UINT64_MAX;
    for (uint32_t i = 0; i < crowd.count; i++) {
        fewest = crowd.writers[i].count < fewest ? crowd.writers[i].count : fewest;
    }
    latency_expect_min(sim, "the fewest records of a writer", fewest, 4);
    crowd_stop(crowd);
    struct crowd next = start(sim, 1, APPLICATION_WRITER, LARGE_BYTES);
    uint64_t stopped_ns = sim->now_ns;
    while (next.latency->count == 0 && sim->now_ns - stopped_ns < 1000 * NS_PER_MS) {
        latency_run(sim, NS_PER_MS);
    }
    latency_expect_ns(sim, "a record behind 48 dead writers", sim->now_ns - stopped_ns,
                      400 * NS_PER_MS);
}

const struct latency_event latency_events_of_large[] = {
    {"large_records_commit", large_records_commit},
    {"large_records_stream", large_records_stream},
    {"large_records_beside_small_ones", large_records_beside_small_ones},
    {"large_writers_take_turns", large_writers_take_turns},
    {0},
};
