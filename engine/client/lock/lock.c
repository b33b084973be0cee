/* lock.c: see lock.h. An active lock always has one request, in flight or due later.
 *
 *     contender   READ_LEASE, READ_LOCK, and again; CREATE_LEASE once for a new name
 *                 the lock is free:              ACQUIRE, PUBLISH
 *                 no change for a moment:        TRY_CLASS, until the holder's lease is known
 *                 no change for a whole lease:   END_LEASE, FREE
 *     holder      RENEW, CHECK_OWNER, and again; CHECK_OWNER and FREE at the end
 */
#include "engine/client/lock/lock.h"

#include "engine/base/min_max.h"
#include "engine/client/lock/lease_owner.h"

#include <stdio.h>
#include <string.h>

/* Limits the load of contenders that poll for a release. It delays no append. */
constexpr uint32_t LOCK_READ_EVERY_NS = 50'000'000;
constexpr uint32_t LOCK_RENEWALS = 4; /* In the time of one lease. */
/* A contender waits 1/8 of a lease longer: clock rates differ. */
constexpr uint32_t LOCK_MARGIN_PARTS = 8;
constexpr uint32_t LOCK_SLOW_MAX = 8;

static void finish(struct lock *lock, enum lock_end end)
{
    lock->state = LOCK_IDLE;
    lock->end = end;
}

static void request(struct lock *lock, enum lock_step step, uint64_t due_ns)
{
    struct epoch_swap *swap = &lock->swap;
    lock->step = step;
    *swap = (struct epoch_swap){
        .name = lock->lock_name,
        .expected = EPOCH_READ,
        .owner = prng_next(&lock->prng) | 1,
        .due_ns = due_ns,
        .trip = swap->trip,
        .is_urgent = lock->state == LOCK_HELD,
    };
    switch (step) {
    case LOCK_STEP_READ_LOCK:
        break;
    case LOCK_STEP_CHECK_OWNER:
        swap->owner = lock->owner;
        break;
    case LOCK_STEP_ACQUIRE:
    case LOCK_STEP_FREE:
        swap->expected = lock->lock_epoch;
        break;
    case LOCK_STEP_READ_LEASE:
        swap->name = lock->lease_name;
        break;
    case LOCK_STEP_TRY_CLASS:
        swap->name = lock->lease_name;
        swap->owner = lease_owner(
            (struct lease_renewal){lock->lock_epoch, lock->lease_epoch, lock->next_class});
        break;
    case LOCK_STEP_CREATE_LEASE:
    case LOCK_STEP_END_LEASE:
        swap->name = lock->lease_name;
        swap->expected = lock->lease_epoch;
        break;
    case LOCK_STEP_PUBLISH:
    case LOCK_STEP_RENEW:
        swap->name = lock->lease_name;
        swap->expected = lock->lease_epoch;
        swap->owner = lease_owner((struct lease_renewal){lock->lock_epoch, lock->lease_epoch + 1,
                                                         lease_class_of(lock->config.lease_ns)});
        break;
    }
    if (step == LOCK_STEP_RENEW || step == LOCK_STEP_CHECK_OWNER || step == LOCK_STEP_FREE) {
        swap->known_epoch = step == LOCK_STEP_RENEW ? lock->lease_epoch : lock->lock_epoch;
        swap->known_in = lock->swapped_in;
    }
}

static void request_renewal(struct lock *lock)
{
    request(lock, LOCK_STEP_RENEW, lock->renewed_ns + lock->config.lease_ns / LOCK_RENEWALS);
}

/* ---- Replies ---- */

static void receive_reply(void *context, const struct wire_frame *frame, uint64_t now_ns)
{
    struct lock *lock = context;
    epoch_swap_receive(&lock->swap, lock->config.client, frame, now_ns);
}

static void restart_wait(struct lock *lock, uint64_t now_ns)
{
    lock->changed_ns = now_ns;
    lock->next_class = 0;
    lock->repeats_search = false;
    lock->lease_session = lock->holder_lease_ns == 0 ? 0 : lock->lease_session;
}

/* Store an epoch that a contender has read. Any change restarts its wait. */
static void observe(struct lock *lock, uint32_t *epoch, uint64_t now_ns)
{
    if (*epoch != lock->swap.reply.epoch) {
        lock->holder_is_alive = lock->holder_is_alive || (lock->has_read && *epoch != 0);
        lock->holder_lease_ns = epoch == &lock->lock_epoch ? 0 : lock->holder_lease_ns;
        *epoch = lock->swap.reply.epoch;
        restart_wait(lock, now_ns);
    }
}

/* A contender has read both epochs. */
static void contend(struct lock *lock, uint64_t now_ns)
{
    bool is_known = lock->holder_lease_ns != 0;
    uint64_t lease_ns = is_known ? lock->holder_lease_ns : lock->config.lease_ns;
    uint64_t silent_ns = now_ns - lock->changed_ns;
    if (lock->lock_epoch % 2 == 0) {
        lock->holder_is_alive = false;
        request(lock, LOCK_STEP_ACQUIRE, now_ns);
    } else if (!is_known && lock->next_class < LEASE_CLASSES) {
        /* No lease ends before the shortest one, and most locks are released sooner. */
        bool is_due = silent_ns >= lease_class_ns(0);
        request(lock, is_due ? LOCK_STEP_TRY_CLASS : LOCK_STEP_READ_LEASE,
                is_due ? now_ns : now_ns + LOCK_READ_EVERY_NS);
    } else if (silent_ns < lease_ns + lease_ns / LOCK_MARGIN_PARTS) {
        request(lock, LOCK_STEP_READ_LEASE, now_ns + LOCK_READ_EVERY_NS);
    } else if (!is_known && lock->changed_ns < lock->begun_ns && !lock->repeats_search) {
        /* An earlier attempt may have ruled out the classes for another holder. */
        lock->repeats_search = true;
        lock->next_class = 0;
        request(lock, LOCK_STEP_TRY_CLASS, now_ns);
    } else {
        lock->holder_is_alive = false;
        request(lock, LOCK_STEP_END_LEASE, now_ns);
    }
}

/* The cluster has said whether the lease is of the class that the contender tried. */
static void class_tried(struct lock *lock, bool is_right, uint64_t now_ns)
{
    if (lock->swap.reply.epoch != lock->lease_epoch) {
        observe(lock, &lock->lease_epoch, now_ns);
    } else if (is_right) {
        if (lock->changed_ns < lock->begun_ns && lock->swap.reply.session != lock->lease_session) {
            lock->changed_ns = now_ns; /* The earlier attempt may have watched another holder. */
        }
        lock->holder_lease_ns = lease_class_ns(lock->next_class);
        lock->lease_session = lock->swap.reply.session;
    } else if (lock->lease_session != 0) { /* The lease of the earlier attempt is gone. */
        restart_wait(lock, now_ns);
    } else if (++lock->next_class < LEASE_CLASSES) {
        request(lock, LOCK_STEP_TRY_CLASS, now_ns);
        return;
    }
    request(lock, LOCK_STEP_READ_LOCK, now_ns);
}

/* The cluster has given the lock to this client. */
static void acquired(struct lock *lock, uint64_t now_ns)
{
    lock->acquisition = lock->swap;
    lock->lock_epoch = lock->swap.reply.epoch;
    request(lock, lock->state == LOCK_RELEASING ? LOCK_STEP_FREE : LOCK_STEP_PUBLISH, now_ns);
}

/* The cluster has answered the first renewal. */
static void published(struct lock *lock, bool ok, uint64_t now_ns)
{
    const struct epoch_swap *swap = &lock->swap;
    bool is_slow = now_ns - swap->first_sent_ns > lock->config.lease_ns / 2;
    if (!ok || is_slow || lock->state == LOCK_RELEASING) {
        lock->slow_count += is_slow;
        request(lock, LOCK_STEP_FREE, now_ns);
        return;
    }
    lock->state = LOCK_HELD;
    lock->owner = lock->acquisition.owner;
    lock->lease_epoch = swap->reply.epoch;
    lock->renewed_ns = swap->first_sent_ns;
    const uint64_t trip_ns =
        swap->trip.smoothed_ns != 0 ? swap->trip.smoothed_ns : now_ns - swap->first_sent_ns;
    writer_adopt(lock->config.writer, lock->lock_name, lock->owner, &lock->acquisition.reply,
                 trip_ns);
    request_renewal(lock);
}

/* The client has freed the lock, or has failed to acquire it. */
static void start_over(struct lock *lock, uint64_t now_ns)
{
    if (lock->state == LOCK_RELEASING) {
        finish(lock, lock->end);
    } else if (lock->slow_count == LOCK_SLOW_MAX) {
        finish(lock, LOCK_END_TOO_SLOW);
    } else {
        request(lock, LOCK_STEP_READ_LEASE, now_ns);
    }
}

/* The cluster has said whether this client owns the epoch that it acquired. */
static void owner_checked(struct lock *lock, bool is_owner, uint64_t now_ns)
{
    if (!is_owner) {
        finish(lock, lock->end == LOCK_END_RELEASED ? LOCK_END_FENCED : lock->end);
    } else if (lock->state == LOCK_RELEASING) {
        request(lock, LOCK_STEP_FREE, now_ns);
    } else {
        request_renewal(lock);
    }
}

static void process_reply(struct lock *lock, uint64_t now_ns)
{
    const struct wire_open_reply reply = lock->swap.reply;
    bool ok = reply.status == WIRE_OK;
    if (reply.status == WIRE_FULL || reply.epoch == EPOCH_READ) {
        finish(lock, reply.status == WIRE_FULL ? LOCK_END_FULL : LOCK_END_NO_EPOCHS);
        return;
    }
    if (ok && lock->swap.expected != EPOCH_READ) {
        client_raise_term(lock->config.client, &lock->swapped_in);
    }
    switch (lock->step) {
    case LOCK_STEP_READ_LEASE:
    case LOCK_STEP_CREATE_LEASE: /* Now, so that no renewal fails for lack of a name. */
        observe(lock, &lock->lease_epoch, now_ns);
        request(lock, reply.epoch == 0 ? LOCK_STEP_CREATE_LEASE : LOCK_STEP_READ_LOCK, now_ns);
        return;
    case LOCK_STEP_READ_LOCK:
        observe(lock, &lock->lock_epoch, now_ns);
        lock->has_read = true;
        contend(lock, now_ns);
        return;
    case LOCK_STEP_TRY_CLASS:
        class_tried(lock, ok, now_ns);
        return;
    case LOCK_STEP_END_LEASE:
        if (ok) {
            lock->lease_epoch = reply.epoch;
            request(lock, LOCK_STEP_FREE, now_ns);
        } else {
            start_over(lock, now_ns);
        }
        return;
    case LOCK_STEP_FREE: /* If the swap failed, another client has freed that epoch. */
        start_over(lock, now_ns);
        return;
    case LOCK_STEP_ACQUIRE:
        if (ok) {
            acquired(lock, now_ns);
        } else {
            start_over(lock, now_ns);
        }
        return;
    case LOCK_STEP_PUBLISH:
        published(lock, ok, now_ns);
        return;
    case LOCK_STEP_RENEW: /* If the swap failed, the renewal stays due. */
        lock->lease_epoch = reply.epoch;
        lock->renewed_ns = ok ? lock->swap.first_sent_ns : lock->renewed_ns;
        lock->is_denied = false;
        request(lock, LOCK_STEP_CHECK_OWNER, now_ns);
        return;
    case LOCK_STEP_CHECK_OWNER:
        owner_checked(lock, ok, now_ns);
        return;
    }
}

/* Forget the epochs if the nodes serve another log now. Returns true if the log has changed. */
static bool check_log(struct lock *lock, uint64_t now_ns)
{
    uint32_t before = lock->log;
    lock->log = client_log_number(lock->config.client);
    if (before == 0 || before == lock->log) {
        return false;
    }
    lock->lock_epoch = 0;
    lock->lease_epoch = 0;
    lock->holder_lease_ns = 0;
    lock->changed_ns = now_ns;
    lock->holder_is_alive = false;
    if (lock->step == LOCK_STEP_ACQUIRE) { /* It may have succeeded, in either log. */
        epoch_swap_repeat(&lock->swap, lock->config.client, now_ns);
    } else if (lock->step == LOCK_STEP_RENEW || lock->step == LOCK_STEP_CHECK_OWNER) {
        owner_checked(lock, false, now_ns);
    } else {
        start_over(lock, now_ns);
    }
    return true;
}

/* The holder's lease counts as unknown until class_tried() has confirmed it. */
static void continue_wait(struct lock *lock, const struct lock *earlier)
{
    lock->lock_epoch = earlier->lock_epoch;
    lock->lease_epoch = earlier->lease_epoch;
    lock->log = earlier->log;
    lock->changed_ns = earlier->changed_ns;
    lock->lease_session = earlier->lease_session;
    lock->repeats_search = earlier->repeats_search;
    lock->next_class = earlier->holder_lease_ns == 0 ? earlier->next_class
                                                     : lease_class_of(earlier->holder_lease_ns);
}

/* ---- The interface ---- */

void lock_acquire(struct lock *lock,
                  const struct lock_config *config,
                  const char *name,
                  uint64_t now_ns)
{
    ASSERT(!lock_is_active(lock));
    ASSERT(writer_pending(config->writer) == 0);
    const struct lock earlier = *lock;
    *lock = (struct lock){
        .config = *config, .state = LOCK_WAITING, .begun_ns = now_ns, .changed_ns = now_ns};
    (void)snprintf(lock->lock_name, sizeof lock->lock_name, LOCK_PREFIX "%s", name);
    (void)snprintf(lock->lease_name, sizeof lock->lease_name, LOCK_LEASE_PREFIX "%s", name);
    if (earlier.acquisition.owner == 0 && strcmp(earlier.lock_name, lock->lock_name) == 0) {
        continue_wait(lock, &earlier);
    }
    prng_init(&lock->prng, config->seed);
    writer_reopen(config->writer, prng_next(&lock->prng) | 1); /* It leaves its session. */
    client_listen(config->client, WIRE_OPEN_REPLY, receive_reply, lock);
    request(lock, LOCK_STEP_READ_LEASE, now_ns);
}

void lock_release(struct lock *lock, uint64_t now_ns)
{
    (void)lock_check(lock, now_ns);
    if (lock->state == LOCK_WAITING) {
        /* These requests must finish, or the lock could stay without a holder for a lease. */
        bool must_finish = lock->step == LOCK_STEP_ACQUIRE || lock->step == LOCK_STEP_PUBLISH ||
                           lock->step == LOCK_STEP_END_LEASE || lock->step == LOCK_STEP_FREE;
        lock->state = must_finish ? LOCK_RELEASING : LOCK_IDLE;
    } else if (lock->owner != 0 && lock->end != LOCK_END_FENCED) {
        request(lock, LOCK_STEP_CHECK_OWNER, now_ns);
        lock->owner = 0;
        lock->state = LOCK_RELEASING;
    }
}

uint64_t lock_check(struct lock *lock, uint64_t now_ns)
{
    if (lock->state != LOCK_HELD) {
        return 0;
    }
    enum writer_state writer = writer_state(lock->config.writer);
    uint64_t end_ns = lock->renewed_ns + lock->config.lease_ns;
    if (writer == WRITER_FENCED || writer == WRITER_EXPIRED || writer == WRITER_OVERTAKEN) {
        finish(lock, LOCK_END_FENCED);
    } else if (writer == WRITER_DENIED) {
        finish(lock, LOCK_END_REVOKED);
    } else if (writer != WRITER_OPEN) {
        finish(lock, writer == WRITER_FULL ? LOCK_END_FULL : LOCK_END_APPEND);
    } else if (now_ns >= end_ns) {
        finish(lock, lock->is_denied ? LOCK_END_REVOKED : LOCK_END_EXPIRED);
    }
    return lock->state == LOCK_HELD ? end_ns - now_ns : 0;
}

uint32_t lock_poll(struct lock *lock, uint64_t now_ns)
{
    (void)lock_check(lock, now_ns); /* First, so that a late reply renews nothing. */
    if (lock_is_active(lock) && check_log(lock, now_ns)) {
        return 1;
    }
    bool has_reply = lock_is_active(lock) && lock->swap.answered;
    if (has_reply) {
        process_reply(lock, now_ns);
    }
    if (!lock_is_active(lock)) {
        return has_reply;
    }
    if (lock->swap.first_sent_ns == 0) {
        wait_limit_begin(&lock->limit, lock->config.timeout_ns, now_ns);
    }
    wait_limit_poll(&lock->limit, now_ns);
    /* Only the lease limits how long a holder waits. */
    if (lock->state != LOCK_HELD &&
        (wait_limit_is_over(&lock->limit, 0) || client_has_conflict(lock->config.client))) {
        epoch_swap_abandon(&lock->swap, lock->config.client, now_ns);
        finish(lock, LOCK_END_UNANSWERED);
        return 1;
    }
    if (client_defers(lock->config.client, lock->begun_ns)) {
        return has_reply;
    }
    return has_reply + epoch_swap_poll(&lock->swap, lock->config.client, now_ns);
}

uint64_t lock_deadline_ns(const struct lock *lock)
{
    if (!lock_is_active(lock)) {
        return UINT64_MAX;
    }
    uint64_t end_ns = lock->state == LOCK_HELD ? lock->renewed_ns + lock->config.lease_ns
                                               : wait_limit_deadline_ns(&lock->limit, 0);
    uint64_t ready_ns = client_ready_ns(lock->config.client);
    uint64_t due_ns = epoch_swap_deadline_ns(&lock->swap, lock->config.client);
    due_ns = max_u64(due_ns, ready_ns);
    return due_ns < end_ns && !client_defers(lock->config.client, lock->begun_ns) ? due_ns : end_ns;
}

void lock_deny(struct lock *lock)
{
    if (lock->state == LOCK_HELD) {
        lock->is_denied = true;
    } else if (lock_is_active(lock)) {
        finish(lock, LOCK_END_DENIED);
    }
}

void lock_abandon(struct lock *lock)
{
    lock->owner = 0;
    if (lock_is_active(lock)) {
        finish(lock, LOCK_END_COPIED);
    }
}
