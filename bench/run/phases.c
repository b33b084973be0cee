/* phases.c: see phases.h. */
#include "bench/run/phases.h"

#include "engine/base/text/units.h"
#include "engine/node/poll_loop.h"

#include <stdio.h>

/* Each of the two floors takes a quarter of the load's duration, within these limits. */
#define FLOOR_SHARE  4u
#define FLOOR_MIN_NS 250000000ull
#define FLOOR_MAX_NS 2500000000ull

#define TIMETABLE_GAP_NS 250000000ull /* After a phase, for its last answers and the verifier. */

int phases_open(struct phases *phases, const struct phases_config *config, struct fault *fault)
{
    phases->config = *config;
    ticker_start(&phases->ticker); /* First, so that its thread is not pinned. */
    if (config->team != NULL && config->team->thread_count > 1) {
        (void)snprintf(phases->ticker.label, sizeof(phases->ticker.label), "group %2u, ",
                       config->group);
    }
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
    port_set_init(&phases->ports, config->nic);
    floor_run_init(&phases->floor, &phases->mem, &config->load, config->record_bytes,
                   &phases->ports);
    driver_init(&phases->driver, &phases->mem, &config->driver);
    return 0;
}

void phases_close(struct phases *phases)
{
    ticker_stop(&phases->ticker);
    driver_stop(&phases->driver);
    floor_run_close(&phases->floor);
    port_set_close(&phases->ports);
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
    phases->began_s = (double)team_date_ns() / 1e9;
    int code = driver_run(&phases->driver, &plan, ticker, fault);
    cost_meter_stop(&phases->meter);
    ticker_stop(&phases->ticker);
    return code != 0 ? code : system->after_load(system->context, true, fault);
}

static uint64_t floor_length_ns(const struct phases *phases)
{
    uint64_t length_ns = phases->config.load.duration_ns / FLOOR_SHARE;
    length_ns = length_ns < FLOOR_MIN_NS ? FLOOR_MIN_NS : length_ns;
    return length_ns > FLOOR_MAX_NS ? FLOOR_MAX_NS : length_ns;
}

static void measure_floor(struct phases *phases, const struct phases_system *system)
{
    floor_run_measure(&phases->floor, &phases->driver, floor_length_ns(phases),
                      system->write_pages(system->context));
}

/* When each phase begins, from the start of the measured load, if the run has a start time. It
 * depends only on the flags, so all generators have the same. */
struct timetable {
    int64_t first_half_ns;
    int64_t floor_ns;
    int64_t second_half_ns;
    int64_t last_floor_ns;
};

static struct timetable timetable_of(const struct phases *phases)
{
    int64_t half_ns = (int64_t)(phases->config.warmup_ns / 2 + TIMETABLE_GAP_NS);
    uint64_t floor_ns = floor_length_ns(phases);
    struct timetable table = {
        .second_half_ns = -half_ns,
        .last_floor_ns = (int64_t)(phases->config.load.duration_ns + 2 * TIMETABLE_GAP_NS),
    };
    table.floor_ns = -half_ns - (int64_t)(floor_ns + floor_ns / 4 + TIMETABLE_GAP_NS);
    table.first_half_ns = table.floor_ns - half_ns;
    return table;
}

static int refuse_late_start(uint64_t late_ns, struct fault *fault)
{
    char late[UNITS_TEXT_BYTES];
    return fault_set(fault, FAULT_FAILED,
                     "--start-at is %s too early for the warm-up and the floor before it: give "
                     "all generators a later time",
                     units_format_duration(late_ns, late));
}

int phases_run(struct phases *phases,
               const struct phases_system *system,
               pid_t replicas,
               struct fault *fault)
{
    struct team *team = phases->config.team;
    struct timetable at = timetable_of(phases);
    bool is_timed = team != NULL && team->start_date_ns != 0;
    bool has_halves = floor_run_exists(&phases->floor) || is_timed;
    uint64_t first_ns = has_halves ? phases->config.warmup_ns / 2 : 0;
    mem_seal(&phases->mem);
    if (driver_start(&phases->driver, replicas, fault) != 0) {
        return fault->code;
    }
    uint64_t late_ns = team_meet(team, at.first_half_ns);
    if (late_ns > 0) {
        return refuse_late_start(late_ns, fault);
    }
    if (warm_up(phases, system, first_ns, fault) != 0) {
        return fault->code;
    }
    (void)team_meet(team, at.floor_ns);
    measure_floor(phases, system);
    (void)team_meet(team, at.second_half_ns);
    if (warm_up(phases, system, phases->config.warmup_ns - first_ns, fault) != 0) {
        return fault->code;
    }
    (void)team_meet(team, 0);
    if (measure(phases, system, fault) != 0) {
        return fault->code;
    }
    (void)team_meet(team, floor_run_exists(&phases->floor) ? at.last_floor_ns : 0);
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
