/* locks.c: the program on the library contends for the lock of clients/program_lock.c, by requests
 * and by calls that wait.
 *
 * It holds the lock only while it wants to, in an epoch that the log has given to it, and no other
 * program's lease lasts meanwhile. It loses the lock only with a cause. A confirmed release has
 * ended its epoch.
 */
#include "tests/sim/library/library.h"

#include "engine/base/time/units.h"
#include "engine/client/thole_internal.h"

#include <errno.h>

constexpr uint64_t LEASE_MAX_NS = 4u * THOLE_LEASE_MIN_NS;
constexpr uint32_t SLOW_LEASES = 4; /* The time after which an acquisition may count as too slow. */

/* A clock that skips time would break the leases of others, and a herd could end the sessions. */
void locks_configure(struct library *library)
{
    const struct sim_swarm *swarm = &library->sim->swarm;
    library->program->locking.is_used = false;
    if (library->gap_ns == 0 && swarm->herd_ppm == 0 &&
        library_happens(library, swarm->library.lock_ppm)) {
        library->lock.lease_ns = prng_between(&library->prng, THOLE_LEASE_MIN_NS, LEASE_MAX_NS);
    }
}

void locks_note_id(struct library *library)
{
    library->program->locking.is_used = library->client->lock.state != LOCK_UNUSED;
    locking_note_id(library->sim, library->program);
}

/* ---- The holder. ---- */

static bool owns_epoch(const struct library *library)
{
    const struct thole_session *held = &library->lock.held;
    const struct sim_stream *stream = ledger_session(library->sim, held->id);
    return stream != nullptr && !stream->ended && stream->epoch == held->epoch;
}

/* A full log refuses a renewal. */
static bool may_have_lost(const struct library *library)
{
    struct thole_session session;
    thole_session(library->client, &session);
    return library->now_ns >= library->lock.until_ns || session.stopped != THOLE_NONE ||
           !owns_epoch(library) || library->client->lock.swap.reply.status == WIRE_FULL;
}

static void check_holder(struct library *library, uint64_t left_ns)
{
    struct sim *sim = library->sim;
    struct library_lock *lock = &library->lock;
    sim->totals->covers.library_locks += lock->held.id == 0;
    thole_session(library->client, &lock->held);
    lock->until_ns = library->now_ns + left_ns;
    lock->is_lost = false;
    const char name[] = LOCK_PREFIX SIM_LOCK_NAME;
    if (lock->plan == LIBRARY_LOCK_UNWANTED || left_ns > lock->lease_ns ||
        !queries_owns_session(library) || lock->held.epoch % 2 == 0 ||
        !ledger_name_is(ledger_session(sim, lock->held.id), (const uint8_t *)name,
                        sizeof name - 1)) {
        sim_violation(sim, "the library holds a lock that it must not have");
    }
    if (lock->plan == LIBRARY_LOCK_WANTED) {
        locking_check_holder(sim, library->program, left_ns);
    }
}

void locks_check(struct library *library)
{
    struct library_lock *lock = &library->lock;
    const int left_ms = lock->lease_ns != 0 ? thole_lock_left_ms(library->client) : -ENOLCK;
    if (left_ms >= 0) {
        check_holder(library, (uint64_t)left_ms * NS_PER_MS);
    } else if (lock->plan == LIBRARY_LOCK_WANTED && lock->held.id != 0 && !lock->is_lost) {
        if (!may_have_lost(library)) {
            sim_violation(library->sim, "the library loses its lock without a cause");
        }
        lock->is_lost = true;
        library->met_full_log |= library->has_goals && library->client->lock.end == LOCK_END_FULL;
        library->sim->totals->covers.library_locks_lost++;
    }
}

/* The lease of the parent continues. */
void locks_check_child(struct library *library)
{
    struct library_lock *lock = &library->lock;
    if (thole_lock_left_ms(library->client) != -ENOLCK) {
        sim_violation(library->sim, "a child of fork() has the lock of its parent");
    }
    thole_request_close(lock->request);
    *lock = (struct library_lock){.lease_ns = lock->lease_ns};
}

/* ---- Results. ---- */

static bool has_common_cause(struct library *library, int result)
{
    const struct library_lock *lock = &library->lock;
    const uint64_t timeout_ns = library->program->writing.timeout_ns;
    switch (result) {
    case -ETIMEDOUT:
        return library_may_time_out(library, lock->wanted_ns, timeout_ns) ||
               library_may_time_out(library, lock->wanted_ns, SLOW_LEASES * lock->lease_ns);
    case -ENOSPC:
        library->met_full_log |= library->has_goals;
        return true;
    case -EACCES:
        return library_may_be_denied(library);
    default:
        return false;
    }
}

/* Only the epochs in the log can show that a holder is alive. */
static bool has_seen_holder(const struct sim *sim)
{
    const char name[] = LOCK_PREFIX SIM_LOCK_NAME;
    for (uint32_t i = 0; i < sim->ledger.stream_count; i++) {
        if (ledger_name_is(&sim->ledger.streams[i], (const uint8_t *)name, sizeof name - 1)) {
            return true;
        }
    }
    return false;
}

static void check_lock_result(struct library *library, int result, bool has_timed_out)
{
    struct library_lock *lock = &library->lock;
    const bool is_true = result == 0              ? lock->held.id != 0
                         : result == -EAGAIN      ? has_timed_out && has_seen_holder(library->sim)
                         : result == -EINPROGRESS ? has_timed_out
                         : result == -ENOLCK      ? lock->is_lost
                         : result == -EIO
                             ? writer_state(library->program->writing.writer) == WRITER_UNCONFIRMED
                             : has_common_cause(library, result);
    if (!is_true) {
        sim_violation(library->sim, "the library's lock has the result %d without a cause: %s",
                      result, thole_error_text(library->client));
    }
    library->sim->totals->covers.library_locks_refused += result == -EAGAIN;
}

static void check_unlock_result(struct library *library, int result)
{
    struct library_lock *lock = &library->lock;
    const bool is_true =
        result == 0         ? !lock->is_lost && !owns_epoch(library) && library_is_flushed(library)
        : result == -ENOLCK ? lock->is_lost || may_have_lost(library)
                            : has_common_cause(library, result) ||
                                  (result == -ETIMEDOUT && lock->timeout_ns != 0 &&
                                   library->now_ns - lock->asked_ns >= lock->timeout_ns);
    if (!is_true) {
        sim_violation(library->sim, "the library's release has the result %d without a cause",
                      result);
    }
    library->sim->totals->covers.library_unlocks += result == 0 && lock->held.id != 0;
    lock->plan = LIBRARY_LOCK_UNWANTED;
}

/* ---- Plans. ---- */

static void want(struct library *library)
{
    struct library_lock *lock = &library->lock;
    if (lock->plan != LIBRARY_LOCK_WANTED || lock->is_lost) {
        *lock = (struct library_lock){lock->lease_ns, LIBRARY_LOCK_WANTED,
                                      .wanted_ns = library->now_ns};
    }
}

/* From now on the program does not rely on its lease. */
static void leave(struct library *library, enum library_lock_plan plan)
{
    locking_note_release(library->sim, library->program);
    library->lock.plan = plan;
    library->lock.timeout_ns = 0;
}

/* The checks of a writer that stops need to see it before a lock reopens it. */
static bool may_contend(const struct library *library)
{
    const struct library_lock *lock = &library->lock;
    return library_is_flushed(library) && (lock->plan == LIBRARY_LOCK_UNWANTED || lock->is_lost) &&
           lock->plan != LIBRARY_LOCK_LEAVING;
}

bool locks_allow_append(const struct library *library)
{
    return library->lock.request == nullptr && library->lock.plan != LIBRARY_LOCK_LEAVING;
}

static void begin_request(struct library *library, enum thole_verb verb)
{
    struct library_lock *lock = &library->lock;
    if (verb == THOLE_LOCK) {
        want(library);
    } else {
        leave(library, LIBRARY_LOCK_LEAVING);
    }
    lock->asked_ns = library->now_ns;
    lock->timeout_ns =
        library_happens(library, 500000) ? 1 + library_draw(library, LEASE_MAX_NS) : 0;
    const struct thole_query query = {sizeof query, SIM_LOCK_NAME, lock->lease_ns, lock->timeout_ns,
                                      verb};
    if (thole_request_begin(library->client, &query, &lock->request) != 0) {
        sim_violation(library->sim, "%s", thole_error_text(library->client));
    }
    library_wake(library->sim);
}

/* Unless the program has got the result 0 of THOLE_LOCK, it must then have no lock. */
static void close_request(struct library *library, bool keeps_lock)
{
    if (!keeps_lock) {
        leave(library, LIBRARY_LOCK_UNWANTED);
    }
    thole_request_close(library->lock.request);
    library->lock.request = nullptr;
    locks_check(library);
    library_wake(library->sim);
}

void locks_collect(struct library *library)
{
    struct library_lock *lock = &library->lock;
    struct thole_answer answer = {.size = sizeof answer};
    if (lock->request == nullptr) {
        return;
    }
    if (lock->plan == LIBRARY_LOCK_WANTED && lock->held.id != 0 &&
        library_happens(library, 60000)) {
        close_request(library, false); /* Before it has looked at the result. */
        return;
    }
    const int result = thole_request_wait(lock->request, &answer, THOLE_NO_POLL);
    if (result == -EINPROGRESS) {
        return;
    }
    if (lock->plan == LIBRARY_LOCK_LEAVING) {
        check_unlock_result(library, result);
    } else if (result == 0 && answer.value != lock->held.epoch) {
        sim_violation(library->sim, "the library's lock has another epoch than its answer");
    } else {
        check_lock_result(library, result,
                          lock->timeout_ns != 0 &&
                              library->now_ns - lock->asked_ns >= lock->timeout_ns);
    }
    close_request(library, result == 0 && lock->plan == LIBRARY_LOCK_WANTED);
}

void locks_act(struct library *library)
{
    const struct library_lock *lock = &library->lock;
    if (lock->request != nullptr) {
        if (library_draw(library, 16) == 0) {
            close_request(library, false);
        }
    } else if (may_contend(library) && library_draw(library, 4) > 0) {
        begin_request(library, THOLE_LOCK);
    } else if (lock->plan != LIBRARY_LOCK_UNWANTED && library_draw(library, 8) == 0) {
        begin_request(library, THOLE_UNLOCK);
    }
}

void locks_act_calmly(struct library *library, bool needs_lock)
{
    const struct library_lock *lock = &library->lock;
    const bool is_holder =
        lock->plan == LIBRARY_LOCK_WANTED && lock->held.id != 0 && !lock->is_lost;
    if (lock->request != nullptr) {
        if (!needs_lock && lock->plan == LIBRARY_LOCK_WANTED) {
            close_request(library, false);
        }
    } else if (needs_lock && library->program->locking.is_used && may_contend(library)) {
        begin_request(library, THOLE_LOCK);
    } else if (lock->plan != LIBRARY_LOCK_UNWANTED && !(needs_lock && is_holder)) {
        begin_request(library, THOLE_UNLOCK);
    }
}

/* ---- Calls that wait. ---- */

static void wait_for_lock(struct library *library)
{
    const int timeout_ms = waits_draw_timeout_ms(library);
    want(library);
    waits_begin(library);
    const int result =
        thole_lock(library->client, SIM_LOCK_NAME, library->lock.lease_ns, timeout_ms);
    if (!waits_end(library, result)) {
        return;
    }
    check_lock_result(library, result, waits_has_lasted(library, timeout_ms));
    if (result != 0 && result != -EAGAIN && result != -EINPROGRESS) {
        library->lock.plan = LIBRARY_LOCK_UNWANTED;
    }
}

static void wait_for_release(struct library *library)
{
    leave(library, LIBRARY_LOCK_LEAVING);
    waits_begin(library);
    const int result = thole_unlock(library->client);
    if (waits_end(library, result)) {
        check_unlock_result(library, result);
    }
}

void locks_wait(struct library *library)
{
    const struct library_lock *lock = &library->lock;
    const bool is_releasing = library->client->lock.state == LOCK_RELEASING;
    if (lock->request != nullptr) {
        return;
    }
    if (lock->plan == LIBRARY_LOCK_LEAVING ||
        (lock->plan == LIBRARY_LOCK_WANTED && library_draw(library, 4) == 0)) {
        wait_for_release(library);
    } else if (library_is_flushed(library) && !is_releasing) {
        wait_for_lock(library);
    }
}
