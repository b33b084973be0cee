/* long_iterations.c: the iterations of replicas with the most sessions that a cluster allows.
 *
 * long_iterations time RUNS         prints the longest iterations of each phase, as JSON
 * long_iterations count NUMBER...   prints the instructions of these iterations, in their order
 *
 * Every run has the same iterations. Their time is the thread's CPU time without that of the disk.
 * The shortest time of all runs counts, so interrupts do not.
 *
 * The trap flag of x86-64 counts the instructions. Callgrind would slow down the whole run.
 */
#include "engine/base/portion.h"
#include "tests/support/cmocka.h"
#include "tests/unit/replica/crowd.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

constexpr uint32_t LISTED = 3; /* Iterations of each phase. */
constexpr uint32_t ITERATIONS_MAX = 1u << 20;
constexpr uint32_t CLIENTS = SESSIONS_MAX + SESSIONS_UNNAMED_MAX;
constexpr uint64_t TRAP_FLAG = 0x100;
constexpr uint32_t BURST = 16;
constexpr uint32_t DISK_BYTES = 192u << 20;

enum phase {
    SETUP,
    LONG_RECORDS,
    CHECKPOINTS,
    RESTATING,
    LISTING,
    ELECTION,
    REPLACING,
    LARGE_RECORD,
    EMPTY_RECORDS,
    SEEKS,
    PHASES
};

static const char *const phase_names[PHASES] = {
    [LONG_RECORDS] = "records of 60,000 bytes",
    [CHECKPOINTS] = "checkpoints",
    [RESTATING] = "restating",
    [LISTING] = "listing names",
    [ELECTION] = "election and truncation",
    [REPLACING] = "replacing idle sessions",
    [LARGE_RECORD] = "a record of 1.5 MiB",
    [EMPTY_RECORDS] = "16,384 empty records",
    [SEEKS] = "seeks into both",
};

static struct iteration {
    uint32_t shortest_ns; /* 0: not measured yet. */
    enum phase phase;
    bool is_counted;
} iterations[ITERATIONS_MAX];
static uint32_t iteration_count;
static enum phase phase;
static bool is_timed;
static bool is_counting;
static volatile sig_atomic_t instruction_count;
static uint64_t disk_ns;
static const struct disk_ops *memory_ops;

static uint64_t cpu_ns(void)
{
    if (!is_timed || phase == SETUP) {
        return 0;
    }
    struct timespec now;
    assert_int_equal(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now), 0);
    return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec;
}

static void count_instruction(int number)
{
    (void)number;
    instruction_count++;
}

/* With the flag, each instruction raises SIGTRAP. */
[[gnu::noinline]] static void set_trap_flag(bool is_set)
{
    __builtin_ia32_writeeflags_u64((__builtin_ia32_readeflags_u64() & ~TRAP_FLAG) |
                                   (is_set ? TRAP_FLAG : 0));
}

static void counted_poll(struct replica *replica, uint64_t now_ns)
{
    instruction_count = 0;
    is_counting = true;
    set_trap_flag(true);
    (void)replica_poll(replica, now_ns);
    set_trap_flag(false);
    is_counting = false;
    printf("%d\n", instruction_count);
}

/* A real disk copies the bytes itself. */
static uint32_t timed_submit(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    uint64_t begin_ns = cpu_ns();
    set_trap_flag(false);
    uint32_t submitted = memory_ops->submit(disk, ios, count);
    set_trap_flag(is_counting);
    disk_ns += cpu_ns() - begin_ns;
    return submitted;
}

static void timed_poll(struct replica *replica, uint64_t now_ns)
{
    if (phase == SETUP) {
        (void)replica_poll(replica, now_ns);
        return;
    }
    assert_true(iteration_count < ITERATIONS_MAX);
    struct iteration *iteration = &iterations[iteration_count++];
    if (iteration->is_counted) {
        counted_poll(replica, now_ns);
        return;
    }
    disk_ns = 0;
    uint64_t begin_ns = cpu_ns();
    (void)replica_poll(replica, now_ns);
    uint32_t time_ns = (uint32_t)(cpu_ns() - begin_ns - disk_ns);
    assert_true(iteration->shortest_ns == 0 || iteration->phase == phase);
    if (iteration->shortest_ns == 0 || time_ns < iteration->shortest_ns) {
        *iteration = (struct iteration){.shortest_ns = time_ns, .phase = phase};
    }
}

static const struct replica_counters *leader_counters(const struct crowd *crowd)
{
    return replica_counters(crowd->replicas[crowd->leader]);
}

static struct crowd *open_timed(void)
{
    static struct disk_ops ops;
    struct crowd *crowd = crowd_open(&(struct crowd_config){.node_count = CROWD_NODES_MAX,
                                                            .disk_bytes = DISK_BYTES,
                                                            .segment_bytes = 1u << 20,
                                                            .retention_bytes = DISK_BYTES / 2,
                                                            .checkpoint_every_bytes = 70u << 20,
                                                            .burst = BURST,
                                                            .poll = timed_poll});
    memory_ops = crowd->disks[0]->ops;
    ops = *memory_ops;
    ops.submit = timed_submit;
    for (uint32_t i = 0; i < CROWD_NODES_MAX; i++) {
        crowd->disks[i]->ops = &ops;
    }
    return crowd;
}

/* Every session gets all its runs, because the records of others lie between its own. */
static void fill_sessions(struct crowd *crowd)
{
    for (uint32_t i = 0; i < CLIENTS; i++) {
        crowd_open_session(crowd, i, i < SESSIONS_MAX);
    }
    crowd_settle(crowd);
    for (uint32_t i = 0; i < SESSION_RUNS_MAX * CLIENTS; i++) {
        crowd_append(crowd, i % CLIENTS);
    }
    crowd_settle(crowd);
}

/* Append small records of scattered sessions until a counter of the leader has this value. */
static void append_until(struct crowd *crowd, const uint64_t *counter, uint64_t value)
{
    for (uint32_t i = 0; *counter < value; i++) {
        crowd_append(crowd, i * 7919 % CLIENTS);
        crowd_settle(crowd);
    }
}

/* The leader loses its place, and with it the records that it has accepted last. */
static void depose_leader(struct crowd *crowd)
{
    uint32_t old = crowd->leader;
    crowd->apart = old;
    for (uint32_t i = 0; i < BURST - 1; i++) {
        crowd_append(crowd, i);
    }
    crowd->unanswered_count = 0;
    crowd_elect(crowd);
    crowd_wait_ns(crowd, 1000000000);
    crowd->apart = CROWD_NODES_MAX;
    crowd_wait_ns(crowd, 100000000);
    struct replica_sessions sessions;
    replica_sessions(crowd->replicas[old], &sessions);
    assert_true(sessions.tails_rebuilt > 0);
}

/* The seeks read the disk, and end at the last slices of a portion. */
static void run_large_phases(struct crowd *crowd)
{
    phase = LARGE_RECORD;
    crowd_append_large(crowd, 1, LARGE_RECORD_BYTES_MAX);
    const uint64_t offset = crowd->offset;
    phase = EMPTY_RECORDS;
    crowd_append_large(crowd, LARGE_BATCH_RECORDS_MAX, 0);
    phase = SETUP;
    for (uint32_t i = 0; i < 3; i++) {
        crowd_append_large(crowd, 1, LARGE_RECORD_BYTES_MAX);
    }
    phase = SEEKS;
    for (uint32_t i = 0; i < 2; i++) { /* The second ones find all blocks in the cache. */
        crowd_read(crowd, offset, LARGE_RECORD_BYTES_MAX - 20000 - i * RECORD_BYTES_MAX);
        crowd_read(crowd,
                   offset +
                       (6 - i) * (RECORD_BYTES_MAX - sizeof(struct portion)) / RECORD_HEADER_BYTES -
                       10,
                   0);
    }
}

static void run_phases(void)
{
    iteration_count = 0;
    phase = SETUP;
    struct crowd *crowd = open_timed();
    fill_sessions(crowd);
    phase = LONG_RECORDS;
    for (uint32_t i = 0; i < 16; i++) {
        crowd_append_bytes(crowd, RECORD_BYTES_MAX);
    }
    assert_int_equal(leader_counters(crowd)->checkpoints, 0);
    phase = CHECKPOINTS;
    append_until(crowd, &leader_counters(crowd)->checkpoints, 1);
    phase = RESTATING;
    append_until(crowd, &leader_counters(crowd)->sessions_restated, CLIENTS);
    phase = LISTING;
    crowd_list_sessions(crowd);
    phase = ELECTION;
    depose_leader(crowd);
    phase = SETUP;
    crowd_wait_ns(crowd, SESSION_IDLE_NS);
    phase = REPLACING;
    for (uint32_t i = CLIENTS; i < CROWD_CLIENTS_MAX; i++) {
        crowd_open_session(crowd, i, false);
    }
    crowd_settle(crowd);
    assert_true(leader_counters(crowd)->sessions_ended >= CROWD_CLIENTS_MAX - CLIENTS);
    run_large_phases(crowd);
    crowd_close(crowd);
}

/* Remove the longest iteration from a phase. Returns nullptr if the phase has none left. */
static const struct iteration *take_longest(enum phase from)
{
    struct iteration *longest = nullptr;
    for (struct iteration *at = iterations; at < iterations + iteration_count; at++) {
        if (at->phase == from && (longest == nullptr || at->shortest_ns > longest->shortest_ns)) {
            longest = at;
        }
    }
    if (longest != nullptr) {
        longest->phase = SETUP;
    }
    return longest;
}

static void print_longest(void)
{
    for (enum phase listed = LONG_RECORDS; listed < PHASES; listed++) {
        const struct iteration *at = take_longest(listed);
        assert_non_null(at);
        printf("%s\"%s\": {\"longest_ns\": %u, \"numbers\": [%td",
               listed == LONG_RECORDS ? "{" : ",\n", phase_names[listed], at->shortest_ns,
               at - iterations);
        for (uint32_t i = 1; i < LISTED && (at = take_longest(listed)) != nullptr; i++) {
            printf(", %td", at - iterations);
        }
        printf("]}");
    }
    puts("}");
}

int main(int argc, char **argv)
{
    is_timed = argc == 3 && strcmp(argv[1], "time") == 0;
    if (is_timed) {
        for (uint64_t runs = strtoull(argv[2], nullptr, 10); runs > 0; runs--) {
            run_phases();
        }
        print_longest();
        return 0;
    }
    if (argc < 3 || strcmp(argv[1], "count") != 0) {
        fputs("usage: long_iterations time RUNS | count NUMBER...\n", stderr);
        return 2;
    }
    const struct sigaction on_trap = {.sa_handler = count_instruction};
    assert_int_equal(sigaction(SIGTRAP, &on_trap, nullptr), 0);
    for (int i = 2; i < argc; i++) {
        uint64_t number = strtoull(argv[i], nullptr, 10);
        assert_true(number < ITERATIONS_MAX);
        iterations[number].is_counted = true;
    }
    run_phases();
    return 0;
}
