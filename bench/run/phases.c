/* phases.c: see phases.h. */
#include "bench/run/phases.h"

#include "engine/node/poll_loop.h"

#include <time.h>

/* Each of the two floors takes a quarter of the load's duration, within these limits. */
#define FLOOR_SHARE  4u
#define FLOOR_MIN_NS 250000000ull
#define FLOOR_MAX_NS 2500000000ull

int phases_open(struct phases *phases, const struct phases_config *config, struct fault *fault)
{
    phases->config = *config;
    ticker_start(&phases->ticker); /* First, so that its thread is not pinned. */
    if (config->driver.cpu >= 0 && poll_loop_pin(config->driver.cpu) != 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot run on CPU %d: it does not exist or is not allowed to this process; "
            "choose another with --cpu",
            config->driver.cpu);
    }
    uint64_t bytes = load_memory_bytes(&config->load) + floor_run_memory_bytes(&config->load) +
                     driver_memory_bytes() + BENCH_ALLOCATIONS_MAX * PAGE_BYTES +
                     config->more_bytes;
    if (mem_open(&phases->mem, bytes) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the client: lower --outstanding");
    }
    load_init(&phases->load, &phases->mem, &config->load);
    floor_run_init(&phases->floor, &phases->mem, &config->load, config->record_bytes, config->nic);
    driver_init(&phases->driver, &phases->mem, &config->driver);
    return 0;
}

void phases_close(struct phases *phases)
{
    ticker_stop(&phases->ticker);
    driver_stop(&phases->driver);
    floor_run_close(&phases->floor);
    if (phases->mem.base != NULL) {
        mem_close(&phases->mem);
    }
}

/* A warm-up drops the records that are still due at its end. */
static int warm_up(struct phases *phases,
                   const struct phases_system *system,
                   uint64_t length_ns,
                   struct fault *fault)
{
    struct load_plan plan = {&phases->load, system->sender, length_ns, 0};
    if (length_ns == 0) {
        return 0;
    }
    system->before_load(system->context, length_ns, false);
    if (driver_run(&phases->driver, &plan, NULL, fault) != 0) {
        return fault->code;
    }
    load_forget(&phases->load);
    return system->after_load(system->context, false, fault);
}

static double date_s(void)
{
    struct timespec date;
    int result = clock_gettime(CLOCK_REALTIME, &date);
    ASSERT(result == 0);
    return (double)date.tv_sec + (double)date.tv_nsec / 1e9;
}

static int measure(struct phases *phases, const struct phases_system *system, struct fault *fault)
{
    struct load_plan plan = {&phases->load, system->sender, phases->config.load.duration_ns,
                             SENDER_PATIENCE_NS};
    struct ticker *ticker = phases->ticker.started ? &phases->ticker : NULL;
    if (ticker != NULL) {
        ticker_follow(ticker, &phases->load);
    }
    system->before_load(system->context, plan.length_ns, true);
    cost_meter_resume(&phases->meter);
    phases->began_s = date_s();
    int code = driver_run(&phases->driver, &plan, ticker, fault);
    cost_meter_stop(&phases->meter);
    ticker_stop(&phases->ticker);
    return code != 0 ? code : system->after_load(system->context, true, fault);
}

static void measure_floor(struct phases *phases, const struct phases_system *system)
{
    uint64_t length_ns = phases->config.load.duration_ns / FLOOR_SHARE;
    length_ns = length_ns < FLOOR_MIN_NS ? FLOOR_MIN_NS : length_ns;
    length_ns = length_ns > FLOOR_MAX_NS ? FLOOR_MAX_NS : length_ns;
    floor_run_measure(&phases->floor, &phases->driver, length_ns,
                      system->write_pages(system->context));
}

int phases_run(struct phases *phases,
               const struct phases_system *system,
               pid_t replicas,
               struct fault *fault)
{
    uint64_t first_ns = floor_run_exists(&phases->floor) ? phases->config.warmup_ns / 2 : 0;
    mem_seal(&phases->mem);
    if (driver_start(&phases->driver, replicas, fault) != 0 ||
        warm_up(phases, system, first_ns, fault) != 0) {
        return fault->code;
    }
    measure_floor(phases, system);
    if (warm_up(phases, system, phases->config.warmup_ns - first_ns, fault) != 0 ||
        measure(phases, system, fault) != 0) {
        return fault->code;
    }
    measure_floor(phases, system);
    return 0;
}

void phases_result(struct phases *phases, struct result *result)
{
    result_take_load(result, &phases->load);
    result->began_s = phases->began_s;
    result->waits_known = phases->driver.watcher.knows_waits;
    floor_run_result(&phases->floor, result);
}
