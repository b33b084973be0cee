/* phases.c: the course of the client thread of one group. See run.h. */
#include "bench/run/run.h"

#include "engine/base/min_max.h"
#include "engine/base/text/units.h"
#include "engine/node/poll_loop.h"
#include "engine/os/quota.h"

#include <stdio.h>

/* Each of the two floors takes a quarter of the load's duration, within these limits. */
constexpr uint32_t FLOOR_SHARE = 4;
constexpr uint64_t FLOOR_MIN_NS = 250'000'000;
constexpr uint64_t FLOOR_MAX_NS = 2'500'000'000;

/* After a phase, for its last answers and the verifier. */
constexpr uint64_t TIMETABLE_GAP_NS = 250'000'000;

int run_open_client(struct run *run, struct nic *nic, struct fault *fault)
{
    struct load_config load = options_load(&run->options);
    ticker_start(&run->ticker); /* First, so that its thread is not pinned. */
    if (run->groups->count > 1) {
        (void)snprintf(run->ticker.label, sizeof(run->ticker.label), "group %2u, ",
                       run->options.group);
    }
    if (run->placement.cpu >= 0 && poll_loop_pin(run->placement.cpu) != 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot run on CPU %d: it does not exist or is not allowed to this process; "
            "choose another with --cpu",
            run->placement.cpu);
    }
    uint64_t bytes = load_memory_bytes(&load) + floor_run_memory_bytes(&load) +
                     driver_memory_bytes() + BENCH_ALLOCATIONS_MAX * PAGE_BYTES + run->more_bytes;
    if (quota_memory_check(bytes, fault) != 0) {
        return fault_errno(fault);
    }
    if (mem_open(&run->mem, bytes) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for the client: lower --outstanding");
    }
    load_init(&run->load, &run->mem, &load);
    port_set_init(&run->ports, nic);
    floor_run_init(&run->floor, &run->mem, &load, run->options.size_bytes, &run->ports);
    driver_init(&run->driver, &run->mem, &run->placement);
    return 0;
}

/* Send one load, and verify it. A warm-up drops the records that are still due at its end. */
static int run_load(struct run *run, uint64_t length_ns, bool measured, struct fault *fault)
{
    const struct system *system = run->groups->system;
    struct load_plan plan = {&run->load, run->sender, length_ns, measured ? SENDER_PATIENCE_NS : 0};
    struct ticker *ticker = measured && run->ticker.started ? &run->ticker : nullptr;
    if (ticker != nullptr) {
        ticker_follow(ticker, &run->load);
    }
    system->before_load(run, measured);
    if (run->verifier != nullptr) {
        verifier_watch(run->verifier, length_ns);
    }
    if (measured && run->readers != nullptr) {
        readers_measure(run->readers, &run->load);
    }
    if (measured) {
        cost_meter_resume(&run->meter);
        run->result.began_s = (double)clock_wall_ns() / 1e9;
    }
    uint64_t unanswered = run->load.counts.unanswered;
    int code = driver_run(&run->driver, &plan, ticker, fault);
    if (run->readers != nullptr) { /* With the records that were in flight at an interruption. */
        readers_unanswered(run->readers, run->load.counts.unanswered - unanswered);
    }
    if (measured) {
        cost_meter_stop(&run->meter);
        ticker_stop(&run->ticker);
    }
    if (code == 0 && run->readers != nullptr) {
        code = readers_settle(run->readers, fault);
    }
    int later = system->after_load(run, measured, code == 0 ? fault : &(struct fault){0});
    if (run->verifier != nullptr) {
        verifier_read_all(run->verifier);
    }
    if (system->rest != nullptr) {
        system->rest(run, measured);
    }
    return code != 0 ? code : later;
}

static int warm_up(struct run *run, uint64_t length_ns, struct fault *fault)
{
    int result = length_ns > 0 ? run_load(run, length_ns, false, fault) : 0;
    load_forget(&run->load);
    return result;
}

static uint64_t floor_length_ns(const struct run *run)
{
    uint64_t length_ns = run->options.duration_ns / FLOOR_SHARE;
    length_ns = max_u64(length_ns, FLOOR_MIN_NS);
    return min_u64(length_ns, FLOOR_MAX_NS);
}

static void measure_floor(struct run *run)
{
    uint32_t pages = run->groups->system->write_pages(run);
    floor_run_measure(&run->floor, &run->driver, floor_length_ns(run), pages > 0 ? pages : 1);
}

/* When each phase begins, from the start of the measured load, if the run has a start time. It
 * depends only on the flags, so all generators have the same. */
struct timetable {
    int64_t first_half_ns;
    int64_t floor_ns;
    int64_t second_half_ns;
    int64_t last_floor_ns;
};

static struct timetable timetable_of(const struct run *run)
{
    int64_t half_ns = (int64_t)(run->options.warmup_ns / 2 + TIMETABLE_GAP_NS);
    uint64_t floor_ns = floor_length_ns(run);
    struct timetable table = {
        .second_half_ns = -half_ns,
        .last_floor_ns = (int64_t)(run->options.duration_ns + 2 * TIMETABLE_GAP_NS),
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

static int run_in_turn(struct run *run, struct fault *fault)
{
    struct team *team = &run->groups->team;
    struct timetable at = timetable_of(run);
    bool is_timed = team->start_date_ns != 0;
    bool has_halves = floor_run_exists(&run->floor) || is_timed;
    uint64_t first_ns = has_halves ? run->options.warmup_ns / 2 : 0;
    mem_freeze(&run->mem);
    if (driver_start(&run->driver, run->replicas_thread, fault) != 0) {
        return fault_errno(fault);
    }
    uint64_t late_ns = team_meet(team, at.first_half_ns);
    if (late_ns > 0) {
        return refuse_late_start(late_ns, fault);
    }
    if (warm_up(run, first_ns, fault) != 0) {
        return fault_errno(fault);
    }
    (void)team_meet(team, at.floor_ns);
    measure_floor(run);
    (void)team_meet(team, at.second_half_ns);
    if (warm_up(run, run->options.warmup_ns - first_ns, fault) != 0) {
        return fault_errno(fault);
    }
    (void)team_meet(team, 0);
    if (run_load(run, run->options.duration_ns, true, fault) != 0) {
        return fault_errno(fault);
    }
    (void)team_meet(team, floor_run_exists(&run->floor) ? at.last_floor_ns : 0);
    measure_floor(run);
    return 0;
}

int run_phases(struct run *run, struct fault *fault)
{
    struct result *result = &run->result;
    int error = run_in_turn(run, fault);
    if (result->began_s == 0) { /* The fault came before the measured load, which stays empty. */
        uint64_t now_ns = clock_now_ns();
        result->began_s = (double)clock_wall_ns() / 1e9;
        load_begin(&run->load, now_ns, run->options.duration_ns);
        load_stop(&run->load, now_ns);
        load_finish(&run->load, now_ns);
    }
    load_result(&run->load, result);
    result->waits_known = run->driver.watcher.knows_waits;
    floor_run_result(&run->floor, result);
    if (error != 0) {
        result_fail(result, fault);
    }
    return error;
}
