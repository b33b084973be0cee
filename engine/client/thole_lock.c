/* thole_lock.c: the lock of the public library, by lock.h. */
#include "engine/client/thole_request.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <string.h>

static_assert(THOLE_LOCK_NAME_MAX == LOCK_NAME_MAX, "both session names fit");

static const char *name_of(const struct lock *lock)
{
    return lock->lock_name + strlen(LOCK_PREFIX);
}

/* Explain why the client does not hold the lock. Returns a negative errno. */
static int fail_not_held(struct thole *client)
{
    const struct lock *lock = &client->lock;
    const char *name = name_of(lock);
    if (lock->end == LOCK_END_FULL && thole_stopped_at_hold(client)) {
        char cause[FAULT_TEXT_BYTES];
        thole_explain_hold(client, cause, sizeof cause);
        return thole_fail(client, -ENOSPC, "lock `%s`: %s", name, cause);
    }
    if ((lock->end == LOCK_END_APPEND || lock->end == LOCK_END_FULL) &&
        thole_stopped_at_large(client)) {
        char cause[FAULT_TEXT_BYTES];
        thole_explain_large(client, cause, sizeof cause);
        return thole_fail(client, lock->end == LOCK_END_FULL ? -ENOSPC : -ENOLCK,
                          "lock `%s` is lost: %s", name, cause);
    }
    switch (lock->end) {
    case LOCK_END_RELEASED:
        break;
    case LOCK_END_EXPIRED:
        return thole_fail(client, -ENOLCK,
                          "lock `%s` is lost: its lease was not renewed in time, because the "
                          "program paused or the cluster did not answer",
                          name);
    case LOCK_END_FENCED:
        return thole_fail(client, -ENOLCK,
                          "lock `%s` is lost: another client has broken it, its session has ended, "
                          "or the cluster was formatted anew",
                          name);
    case LOCK_END_COPIED:
        return thole_fail(
            client, -ENOLCK,
            "lock `%s` has stayed with the parent of this process: call thole_lock() after fork()",
            name);
    case LOCK_END_APPEND:
        return thole_fail(client, -ENOLCK, "lock `%s` is lost: an append timed out", name);
    case LOCK_END_FULL:
        return thole_fail(client, -ENOSPC,
                          "lock `%s`: the log is full, or the cluster remembers no further session "
                          "name. See `thole check` and `thole sessions`",
                          name);
    case LOCK_END_UNANSWERED:
        thole_fail_unavailable(client, &(struct unavailable){.waited_ns = client->timeout_ns,
                                                             .any_reply = lock->swap.any_reply});
        return -ETIMEDOUT;
    case LOCK_END_REVOKED: {
        struct fault denial = {0};
        (void)thole_was_denied(client, &denial);
        return thole_fail(client, -ENOLCK, "lock `%s` is lost: %s", name, denial.text);
    }
    case LOCK_END_DENIED:
        return thole_fail_denied(client);
    case LOCK_END_TOO_SLOW:
        return thole_fail(client, -ETIMEDOUT,
                          "lock `%s`: each attempt to acquire it took more than half of the lease. "
                          "Use a longer lease",
                          name);
    case LOCK_END_NO_EPOCHS:
        return thole_fail(client, -ENOSPC, "lock `%s` has used up its epochs: use another name",
                          name);
    }
    return thole_fail(client, -ENOLCK, "the client holds no lock: call thole_lock() first");
}

uint32_t thole_lock_step(struct thole *client)
{
    struct lock *lock = &client->lock;
    if (!lock_is_active(lock)) {
        return 0;
    }
    enum lock_state before = lock->state;
    uint32_t work = lock_poll(lock, clock_now_ns());
    client->event_count += lock->state != before;
    client->callers.acquisition_count += lock->state == LOCK_HELD && before != LOCK_HELD;
    return work;
}

/* Start to wait for the lock, unless the client waits for it or holds it already. */
static int begin(struct thole *client, const char *name, uint64_t lease_ns)
{
    thole_check_fork(client);
    struct lock *lock = &client->lock;
    lease_ns = lease_ns == 0 ? THOLE_LEASE_DEFAULT_NS : lease_ns;
    if (name == nullptr || name[0] == '\0' || strlen(name) > THOLE_LOCK_NAME_MAX) {
        return thole_fail(client, -EINVAL, "the name of a lock has 1 to %u bytes",
                          THOLE_LOCK_NAME_MAX);
    }
    if (lease_ns < THOLE_LEASE_MIN_NS || lease_ns > THOLE_LEASE_MAX_NS) {
        return thole_fail(client, -EINVAL, "a lease lasts from 100 ms to 24 hours");
    }
    if (client->has_session_name) {
        return thole_fail(client, -EINVAL,
                          "a lock has its own session: open the client without settings.session");
    }
    if (lock_is_active(lock)) {
        bool continues = lock->state != LOCK_RELEASING && strcmp(name, name_of(lock)) == 0 &&
                         lease_ns == lock->config.lease_ns;
        if (continues) {
            return 0;
        }
        return thole_fail(client, -EBUSY,
                          "the client still uses lock `%s`: call thole_unlock() first",
                          name_of(lock));
    }
    if (writer_pending(client->writer) > 0) {
        return thole_fail(client, -EBUSY, "some records have no outcome: call thole_flush() first");
    }
    if (writer_state(client->writer) == WRITER_UNCONFIRMED) { /* A lock would reopen the writer. */
        (void)thole_fail_stopped(client);
        return -EIO;
    }
    const struct lock_config config = {
        .client = client->core,
        .writer = client->writer,
        .lease_ns = lease_ns,
        .timeout_ns = client->timeout_ns,
        .seed = thole_random(client),
    };
    client->checks_appends = true;
    client->callers.is_numbered = false;
    lock_acquire(lock, &config, name, clock_now_ns());
    return 0;
}

static bool lock_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return client->lock.state != LOCK_WAITING && client->lock.state != LOCK_RELEASING;
}

int thole_lock(struct thole *client, const char *name, uint64_t lease_ns, int timeout_ms)
{
    const struct lock *lock = &client->lock;
    if (client->in_callback) {
        return thole_fail_in_callback(client, "call thole_lock()");
    }
    int result = thole_await_early(client, timeout_ms);
    result = result != 0 ? result : begin(client, name, lease_ns);
    if (result == 0) {
        result = thole_run(client, lock_finished, timeout_ms);
    }
    if (result == -ETIMEDOUT && client_lacks_leader(client->core)) {
        (void)thole_explain_wait(client, (uint64_t)timeout_ms * NS_PER_MS);
        return -EINPROGRESS; /* What it has seen of a holder is out of date. */
    }
    if (result == -ETIMEDOUT && lock->holder_is_alive) {
        return thole_fail(client, -EAGAIN, "another client holds lock `%s`", name);
    }
    if (result == -ETIMEDOUT) {
        return thole_fail(client, -EINPROGRESS, "lock `%s` is not acquired yet", name);
    }
    return result != 0 || lock->state == LOCK_HELD ? result : fail_not_held(client);
}

/* Inside thole_append() it would take registers from programs that have no lock. */
[[gnu::noinline]] int thole_lock_left_ms(struct thole *client)
{
    thole_check_fork(client);
    uint64_t left_ns = lock_check(&client->lock, clock_now_ns());
    if (left_ns == 0) {
        (void)fail_not_held(client);
        return -ENOLCK;
    }
    return (int)(left_ns / NS_PER_MS);
}

uint64_t thole_tenure(const struct thole *client)
{
    return 1 + client->callers.acquisition_count;
}

int thole_unlock(struct thole *client)
{
    if (client->in_callback) {
        return thole_fail_in_callback(client, "call thole_unlock()");
    }
    int result = thole_await_records(client);
    if (result == 0) {
        lock_release(&client->lock, clock_now_ns());
        result = thole_run(client, lock_finished, -1);
    }
    return result != 0 || client->lock.end == LOCK_END_RELEASED ? result : fail_not_held(client);
}

int request_lock(struct thole_request *request)
{
    struct thole *client = request->client;
    struct lock *lock = &client->lock;
    const uint64_t now_ns = request->limit.polled_ns;
    if (request->phase == PHASE_NEW) {
        if (lock->state == LOCK_RELEASING) {
            return -EINPROGRESS;
        }
        /* Only a request that acquires the lock gives it up again. */
        request->phase = lock->state == LOCK_HELD ? PHASE_LOOKING : PHASE_ACTING;
        int result = begin(client, request->name, request->query.value);
        if (result != 0) {
            return result;
        }
    }
    if (lock_finished(client, 0)) {
        request->answer.value = writer_epoch(client->writer);
        return lock->state == LOCK_HELD ? 0 : fail_not_held(client);
    }
    uint64_t wait_ns = request->query.timeout_ns;
    if (lock->holder_is_alive && wait_ns != 0 && now_ns - request->begun_ns >= wait_ns) {
        lock_release(lock, now_ns);
        if (client_lacks_leader(client->core)) {
            (void)thole_explain_wait(client, wait_ns);
            return -ETIMEDOUT;
        }
        return thole_fail(client, -EAGAIN, "another client holds lock `%s`", request->name);
    }
    return -EINPROGRESS;
}

int request_unlock(struct thole_request *request)
{
    struct thole *client = request->client;
    if (request->phase == PHASE_NEW && writer_pending(client->writer) == 0) {
        request->phase = PHASE_ACTING;
        lock_release(&client->lock, request->limit.polled_ns);
    }
    if (request->phase == PHASE_ACTING && lock_finished(client, 0)) {
        return client->lock.end == LOCK_END_RELEASED ? 0 : fail_not_held(client);
    }
    if (request->query.timeout_ns != 0 && wait_limit_is_over(&request->limit, 0)) {
        lock_release(&client->lock, request->limit.polled_ns);
        return thole_fail(client, -ETIMEDOUT, "the release of lock `%s` is not confirmed yet",
                          name_of(&client->lock));
    }
    return -EINPROGRESS;
}
