/* library.c: the life of the program on the library. See library.h. */
#include "tests/sim/library/library.h"

#include "engine/base/clock.h"
#include "engine/client/thole_internal.h"

#include <inttypes.h>
#include <string.h>

#define PRNG_STREAM   62u /* Of a seed's 64. */
#define TURN          0u  /* The `life` of an event that is no poll. */
#define CROWD_READERS 100u
#define CROWD_FRAMES  3000u /* More would use up the events of the faults. */
#define REST_POLLS    20u   /* A crowd is idle for this long before it must make progress. */

/* The program must make progress within all of these together. */
#define GOAL_POLLS     200u
#define GOAL_ELECTIONS 200u
#define GOAL_EXTRA_NS  (3ull * NS_PER_SEC)

static struct library library;

static void enter(void)
{
    library.now_ns = program_now_ns(library.sim, library.program);
    process_set_running(true);
}

/* ---- Start and stop. ---- */

static void stop(struct sim *sim)
{
    bool closes = library.client != NULL && library_draw(&library, 2) == 0;
    if (closes) {
        thole_close(library.client);
    }
    sim->totals->covers.library_killed += library.client != NULL && !closes;
    if (process_kill() > 0 && closes) {
        sim_violation(sim, "thole_close() does not free all memory");
    }
    memset((uint8_t *)&library + offsetof(struct library, client), 0,
           sizeof library - offsetof(struct library, client));
}

static void start(struct sim *sim)
{
    struct sim_program *program = library.program;
    struct client_config file = {0};
    struct thole_settings settings;
    stop(sim);
    program_open_port(sim, program);
    program->nic.nic.rx_buffer_bytes = sim->swarm.rx_frames * FRAME_BYTES_USUAL;
    program_list_members(sim, &file);
    identity_start(sim, program, &file);
    appends_configure(&library, &settings);
    library.group_count =
        !sim->calm && library_draw(&library, 16) == 0 ? 2 : (uint32_t)library_draw(&library, 2);
    struct thole_port port = {&program->nic.nic, SIM_CLUSTER, SIM_GROUP, file.node_count};
    memcpy(port.nodes, file.nodes, sizeof port.nodes);
    const struct thole_setup setup = {
        .port = &port, .seed = prng_next(&library.prng) | 1, .by_key.count = library.group_count};
    struct fault fault;
    enter();
    if (thole_open_with(&settings, &setup, &library.client, &fault) != 0) {
        sim_violation(sim, "%s", fault.text);
    }
    program->client = thole_core(library.client);
    writing_attach(program, library.client->writer);
    program->writing.goal = library.has_goals ? 0 : SIM_NEVER;
    appends_start(&library);
}

static void plan_turn(struct sim *sim)
{
    uint64_t unit_ns = sim->swarm.election_min_ns;
    unit_ns = unit_ns > library.gap_real_ns ? unit_ns : library.gap_real_ns;
    uint64_t gap_ns = 1 + library_draw(&library, 2 * unit_ns >> library_draw(&library, 6));
    queue_push(&sim->queue, &(struct sim_event){
                                .at_ns = sim->now_ns + gap_ns, .kind = SIM_LIBRARY, .life = TURN});
}

static void begin(struct sim *sim)
{
    library = (struct library){.sim = sim, .program = &sim->programs[SIM_LIBRARY_PROGRAM]};
    prng_init(&library.prng, sim->seed * 64 + PRNG_STREAM);
    polls_choose_pace(&library);
    /* A prompt program looks at all readers for each frame, so its crowds are small and rare. */
    uint64_t crowd =
        library.gap_ns == 0 ? 1 + library_draw(&library, 64) : library_draw(&library, 24);
    /* The largest crowd costs as much as thirty usual seeds, so it is rarer without the flag. */
    uint64_t largest_every = (sim->forced & 1ull << FAULT_LIBRARY) != 0 ? 4 : 16;
    uint32_t large_count = sim->seed % largest_every == 0 ? LIBRARY_READERS_MAX : 4 * CROWD_READERS;
    library.reader_count = crowd == 0  ? large_count
                           : crowd < 5 ? CROWD_READERS
                                       : LIBRARY_READERS_FEW;
    program_begin(sim, SIM_LIBRARY_PROGRAM);
    process_set_clock(&library.now_ns);
    start(sim);
    process_set_running(false);
    polls_plan(&library, 0);
    plan_turn(sim);
}

void library_free(void)
{
    (void)process_kill();
    process_set_clock(NULL);
    library.client = NULL;
}

/* ---- The port. ---- */

void library_wake(struct sim *sim)
{
    if (library.gap_ns == 0) {
        polls_plan(&library, library_draw(&library, sim->swarm.poll_gap_ns + 1));
    }
}

void library_sent(struct sim *sim, const struct wire_frame *frame)
{
    uint8_t kind = frame->header.kind;
    if (library_has_wrong_groups(&library) && kind != WIRE_STATS && kind != WIRE_STATUS &&
        kind != WIRE_MEMBERS) {
        sim_violation(sim, "the library has a wrong number of groups, and sends kind %u", kind);
    }
    queries_sent(&library, frame);
}

/* ---- Turns. ---- */

static bool needs_records(void)
{
    return !library.met_full_log && (library.program->writing.goal != SIM_NEVER ||
                                     readers_waiting(&library, library.sim->offset_end) > 0);
}

static void act(struct sim *sim)
{
    uint64_t choice = library_draw(&library, 400);
    if (choice < (library_has_wrong_groups(&library) ? 20 : 2)) {
        start(sim);
    } else if (choice < 8) {
        program_disturb(sim, &library.prng, SIM_LIBRARY_ENDPOINT,
                        &library.program->frozen_until_ns);
    } else if (choice < 12 && library.crowd_frames < CROWD_FRAMES) {
        readers_open_crowd(&library);
    } else if (choice < 100) {
        readers_act(&library);
    } else if (choice < 180) {
        queries_act(&library);
    } else {
        appends_act(&library);
    }
}

/* It wakes the program only with new work: a needless poll would hide a missing deadline. */
static void take_turn(struct sim *sim)
{
    if (program_is_stranded(sim, library.program)) {
        start(sim);
    } else if (!sim->calm && ledger_has_room(sim, library.program->next_payload)) {
        act(sim);
        library_wake(sim);
    } else if (library.has_goals) {
        queries_pursue_goal(&library);
        if (needs_records()) {
            appends_pursue_goal(&library);
        }
    }
}

static void poll_once(struct sim *sim)
{
    library.program->wake_ns = SIM_NEVER;
    if (sim->now_ns < library.program->frozen_until_ns) {
        polls_plan(&library, 0);
        return;
    }
    if (library.has_crowd && !library.is_ending) {
        library.crowd_frames += library.program->nic.rx_count;
        if (library.crowd_frames >= CROWD_FRAMES) {
            readers_close_crowd(&library);
        }
    }
    polls_run(&library);
    if (library.program->knowledge.is_misled) {
        start(sim);
    }
    polls_plan_next(&library);
}

void library_handle(struct sim *sim, const struct sim_event *event)
{
    if (library.client == NULL) {
        return;
    }
    enter();
    if (event->life == library.life) {
        poll_once(sim);
    } else if (event->life == TURN) {
        plan_turn(sim);
        if (sim->now_ns >= library.program->frozen_until_ns) {
            take_turn(sim);
        }
    }
    process_set_running(false);
}

/* ---- Progress after the faults. ---- */

static void set_goals(struct sim *sim)
{
    struct sim_program *program = library.program;
    enter();
    if (library_has_wrong_groups(&library) || program->knowledge.uses_test_bed) {
        start(sim);
    }
    readers_open_crowd(&library);
    process_set_running(false);
    if (library.has_crowd) {
        sim_run_for(sim, REST_POLLS * library.gap_real_ns);
    }
    readers_set_goals(&library);
    program->writing.goal = program->writing.accepted;
    library.has_goals = true;
    library.needs_answer = true;
    library_wake(sim);
}

/* What has yet to make progress; NULL: nothing. */
static const char *find_waiting(void)
{
    bool has_request = library.needs_answer;
    for (uint32_t i = 0; i < LIBRARY_QUERIES_MAX; i++) {
        has_request |= library.queries[i].handle != NULL;
    }
    if (library.program->writing.goal != SIM_NEVER && !library.met_full_log) {
        return "its writer";
    }
    return readers_waiting(&library, 0) > 0    ? "a reader"
           : has_request                       ? "a request"
           : thole_pending(library.client) > 0 ? "an append"
                                               : NULL;
}

/* Returns whether the program has met its goals in time. */
static bool await_goals(struct sim *sim)
{
    /* Many readers take turns, and an older node sends one piece of a record for each turn. */
    uint64_t polls = GOAL_POLLS * (1ull + library.reader_count / CROWD_READERS);
    uint64_t until_ns = sim->now_ns + polls * library.gap_real_ns +
                        GOAL_ELECTIONS * sim->swarm.election_max_ns + GOAL_EXTRA_NS;
    uint64_t probe_ns = (sim->now_ns + until_ns) / 2;
    while (find_waiting() != NULL && sim->now_ns < until_ns) {
        /* A writer that repeats old sequence numbers gives the tails no new record. */
        if (sim->now_ns >= probe_ns && readers_waiting(&library, sim->offset_end) > 0) {
            scripted_probe(sim, 0, sim_newest_leader(sim, 0));
            probe_ns = sim->now_ns + sim->swarm.election_max_ns;
        }
        sim_run_for(sim, sim->swarm.heartbeat_ns);
    }
    return find_waiting() == NULL;
}

/* A node that holds a READ looks silent to a program whose clock skips that time. Returns false if
 * this cannot be why the program waits. */
static bool skip_less(void)
{
    uint64_t real_ns = library.gap_ns < 2ull * READ_HOLD_NS ? library.gap_ns : 2ull * READ_HOLD_NS;
    bool is_longer = real_ns > library.gap_real_ns;
    library.gap_real_ns = is_longer ? real_ns : library.gap_real_ns;
    return is_longer;
}

static void verify(struct sim *sim)
{
    if (!sim->is_live) {
        return;
    }
    library.is_ending = true;
    set_goals(sim);
    while (!await_goals(sim)) {
        if (!skip_less()) {
            sim_violation(sim,
                          "after all faults the library still waits for %s. It chose its group by "
                          "%s and polls every %" PRIu64 " us, and %u of %u readers wait",
                          find_waiting(), library.group_count != 0 ? "key" : "number",
                          library.gap_ns / 1000, readers_waiting(&library, 0),
                          library.reader_count);
        }
    }
    struct sim_cover_counters *covers = &sim->totals->covers;
    covers->library_slow_crowds += library.reader_count >= CROWD_READERS && library.gap_ns != 0;
    covers->library_seldom_by_key += library.group_count != 0 && library.gap_ns >= GROUPS_VALID_NS;
    library_free();
}

/* clang-format off */
static const char *const states[] = {
    "library_committed", "library_refused", "library_unknown", "library_withdrawn",
    "library_reopened", "library_killed", "library_read", "library_reads_ended",
    "library_reads_closed", "library_reads_timed_out", "library_answers", "library_cancelled",
    "library_slow_crowds", "library_seldom_by_key", NULL,
};
/* clang-format on */

const struct sim_fault library_fault = {
    .flag = "--library",
    .help = "a program on the public library has many readers, cancels, and polls seldom",
    .percent = 33,
    .begin = begin,
    .verify = verify,
    .states = states,
};
