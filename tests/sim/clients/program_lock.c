/* program_lock.c: programs that contend for one lock with the shipped code, each with its own
 * lease, and append while they hold it. Some limit each attempt to less than a lease.
 *
 * The invariant: while a holder may believe that its lease lasts, no other program acquires the
 * lock. That includes holders that are frozen, killed or cut off.
 */
#include "tests/sim/sim.h"

constexpr uint32_t SHORT_LEASE_NS = 100'000'000;
/* Its holder renews less often than a short one lasts. */
constexpr uint32_t LONG_LEASE_NS = 1'200'000'000;
constexpr uint32_t SHORT_TURNS = 20; /* A holder releases the lock in one of this many turns. */
constexpr uint32_t LONG_TURNS = 1000;

/* A contender must watch a dead holder for a whole lease. It cannot if each pause of a node ends
 * its attempt, and quotas outlast the faults. */
static uint64_t timeout_ns(const struct sim *sim, const struct sim_program *program)
{
    uint64_t least_ns = program->writing.timeout_ns;
    for (uint32_t i = 0; sim->calm && i < sim->swarm.node_count; i++) {
        uint64_t period_ns = sim->swarm.quotas[i].period_ns;
        least_ns = 2 * period_ns > least_ns ? 2 * period_ns : least_ns;
    }
    return least_ns;
}

void locking_start(struct sim *sim, struct sim_program *program)
{
    struct sim_locking *locking = &program->locking;
    struct prng *prng = &sim->random_client;
    bool is_used = !program->is_patient && sim_happens(prng, sim->swarm.lock_ppm);
    *locking = (struct sim_locking){.is_used = is_used};
    if (locking->is_used) {
        locking->lease_ns = prng_below(prng, 2) == 0
                                ? SHORT_LEASE_NS
                                : prng_between(prng, SHORT_LEASE_NS, LONG_LEASE_NS);
        locking->turns = prng_below(prng, 2) == 0 ? SHORT_TURNS : LONG_TURNS;
        locking->attempt_ns = prng_below(prng, 2) == 0 ? 0 : prng_between(prng, 1, SHORT_LEASE_NS);
    }
}

/* The lock gives the client a new id for each wait, and for each time that it is held. */
void locking_note_id(struct sim *sim, struct sim_program *program)
{
    uint64_t id = client_id(program->client);
    if (program->locking.is_used && id != sim->ledger.incarnations[program->incarnation].owner) {
        program->incarnation = ledger_add_contender(sim, program->nic.endpoint, id);
        program->writing.sent_session = 0;
        program->writing.reopen_ns = 0;
        stray_retire(program);
    }
}

void locking_note_release(struct sim *sim, const struct sim_program *program)
{
    if (sim->lock_holder.incarnation == program->incarnation) {
        sim->lock_holder.until_ns = 0;
    }
}

static void release(struct sim *sim, struct sim_program *program)
{
    locking_note_release(sim, program);
    lock_release(&program->locking.lock, sim->now_ns);
    program_wake(sim, program);
}

static void acquire(struct sim *sim, struct sim_program *program)
{
    /* A lease that is shorter than two commits cannot be had, and quotas outlast the faults. */
    if (sim->calm && quota_slowdown(&sim->swarm) > 1 && program->locking.lock.slow_count > 0) {
        program->locking.lease_ns = min_u64(2 * program->locking.lease_ns, LONG_LEASE_NS);
    }
    const struct lock_config config = {
        .client = program->client,
        .writer = program->writing.writer,
        .lease_ns = program->locking.lease_ns,
        .timeout_ns = timeout_ns(sim, program),
        .seed = prng_next(&sim->random_client),
    };
    lock_acquire(&program->locking.lock, &config, SIM_LOCK_NAME, sim->now_ns);
    locking_note_id(sim, program);
    program_wake(sim, program);
}

/* After the faults an attempt ends only in a pause between two reads, so that it makes progress on
 * a slow network too. */
static bool gives_up(const struct sim *sim, const struct sim_locking *locking)
{
    const struct lock *lock = &locking->lock;
    bool pauses = lock->swap.first_sent_ns == 0 && lock->swap.due_ns > sim->now_ns;
    return lock->state == LOCK_WAITING && locking->attempt_ns != 0 &&
           sim->now_ns - lock->begun_ns >= locking->attempt_ns && (pauses || !sim->calm);
}

bool locking_allows_append(struct sim *sim, struct sim_program *program)
{
    struct lock *lock = &program->locking.lock;
    bool is_flushed = writer_pending(program->writing.writer) == 0;
    bool is_held = lock_check(lock, sim->now_ns) > 0;
    bool wants = !sim->calm || program->writing.goal != SIM_NEVER;
    bool is_done =
        !wants || (!sim->calm && prng_below(&sim->random_client, program->locking.turns) == 0);
    if (is_flushed && is_done && (lock->state == LOCK_WAITING ? !wants : lock->owner != 0)) {
        release(sim, program);
        return false;
    }
    if (gives_up(sim, &program->locking)) {
        release(sim, program);
        return false;
    }
    if (is_flushed && wants && !lock_is_active(lock)) {
        acquire(sim, program);
    }
    return is_held && wants;
}

void locking_check_holder(struct sim *sim, const struct sim_program *program, uint64_t left_ns)
{
    struct sim_lock_holder *holder = &sim->lock_holder;
    if (left_ns == 0) {
        return;
    }
    if (holder->incarnation != program->incarnation) {
        if (holder->until_ns > sim->now_ns) {
            sim_violation(sim, "program %u acquires the lock %lu us before another lease ends",
                          program->number, (holder->until_ns - sim->now_ns) / 1000);
        }
        sim->totals->covers.locks_acquired++;
        sim->totals->covers.locks_broken += holder->until_ns != 0;
    }
    *holder = (struct sim_lock_holder){program->incarnation, sim->now_ns + left_ns};
}

uint32_t locking_poll(struct sim *sim, struct sim_program *program)
{
    struct lock *lock = &program->locking.lock;
    if (!lock_is_active(lock)) {
        return 0;
    }
    bool ends_lease = lock->step == LOCK_STEP_END_LEASE && lock->changed_ns < lock->begun_ns;
    uint32_t work = lock_poll(lock, sim->now_ns);
    sim->totals->covers.locks_broken_on_retry += ends_lease && lock->step == LOCK_STEP_FREE;
    locking_note_id(sim, program);
    if (!identity_is_misled(sim, program)) {
        locking_check_holder(sim, program, lock_check(lock, sim->now_ns));
    }
    if (lock->state == LOCK_IDLE && lock->end == LOCK_END_FULL) {
        program->writing.goal = SIM_NEVER; /* Only an operator can make room. */
    }
    return work;
}

/* A herd could evict the sessions of the lock, which ends it. */
static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    (void)prng;
    swarm->lock_ppm = 700000;
    swarm->herd_ppm = 0;
    swarm->client_count += swarm->client_count == 1;
}

const struct sim_fault lock_fault = {
    .flag = "--lock",
    .help = "programs contend for a lock, each with its own lease",
    .percent = 20,
    .prepare = prepare,
    .states =
        (const char *const[]){"locks_acquired", "locks_broken", "locks_broken_on_retry", nullptr},
};
