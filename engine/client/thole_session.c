/* thole_session.c: the public library opens a session, and explains why one has stopped. */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"

#include <errno.h>

_Static_assert(THOLE_SESSION_NAME_MAX == SESSION_NAME_MAX, "the header says what a session takes");

enum thole_reason thole_stop_reason(const struct thole *client)
{
    switch (writer_state(client->writer)) {
    case WRITER_IDLE:
    case WRITER_OPENING:
    case WRITER_OPEN:
        return THOLE_NONE;
    case WRITER_FENCED:
        return THOLE_FENCED;
    case WRITER_EXPIRED:
        return THOLE_EXPIRED;
    case WRITER_FULL:
        return THOLE_FULL;
    case WRITER_GAP:
        return THOLE_GAP;
    case WRITER_REFUSED:
        return THOLE_CONDITION;
    case WRITER_TIMED_OUT:
        return THOLE_TIMED_OUT;
    case WRITER_UNSUPPORTED:
        return THOLE_UNSUPPORTED;
    case WRITER_DENIED:
        return THOLE_DENIED;
    }
    ASSERT(false);
    return THOLE_NONE;
}

/* Explain why the writer got no answer in this time. */
static void fail_writer_unavailable(struct thole *client, uint64_t waited_ns)
{
    struct unavailable unavailable = {
        .waited_ns = waited_ns,
        .unknown_leader = writer_unknown_leader(client->writer),
        .any_reply = writer_got_reply(client->writer),
        .is_open_busy = writer_open_is_busy(client->writer),
    };
    thole_fail_unavailable(client, &unavailable);
}

int thole_fail_stopped(struct thole *client)
{
    struct thole_session session;
    thole_session(client, &session);
    if (session.stopped == THOLE_DENIED) {
        (void)thole_fail_denied(client);
        return -ESHUTDOWN;
    }
    if (session.stopped == THOLE_TIMED_OUT) {
        char limit[UNITS_TEXT_BYTES];
        units_format_duration(client->timeout_ns, limit);
        return thole_fail(client, -ESHUTDOWN,
                          "the session has stopped, because an earlier request got no answer "
                          "within %s. Continue with thole_reopen() when every append has its "
                          "outcome. `thole status` shows whether the cluster is available",
                          limit);
    }
    if (session.stopped == THOLE_UNSUPPORTED) {
        return thole_fail(client, -ESHUTDOWN,
                          "node %u has a version before 0.3.0, and cannot append a batch. Install "
                          "this version on all nodes. Then continue with thole_reopen()",
                          client_leader(client->core));
    }
    if (writer_log_changed(client->writer)) {
        return thole_fail(client, -ESHUTDOWN,
                          "this is another log: the cluster was formatted anew since the session "
                          "was opened, and does not know the session. When every append has its "
                          "outcome, thole_reopen() starts a session in the new log");
    }
    if (writer_names_max(client->writer) != 0) {
        return thole_fail(
            client, -ESHUTDOWN,
            "the session cannot be opened: its name is new, and the cluster remembers "
            "its maximum of %u session names. `thole sessions` lists them, and "
            "`thole sessions --end NAME` ends one that is no longer used. Then "
            "continue with thole_reopen()",
            writer_names_max(client->writer));
    }
    return thole_fail(client, -ESHUTDOWN,
                      "the session has stopped: %s. Continue with thole_reopen() when every "
                      "append has its outcome",
                      thole_reason_name(session.stopped));
}

int thole_fail_just_stopped(struct thole *client)
{
    if (writer_state(client->writer) != WRITER_TIMED_OUT) {
        return thole_fail_stopped(client);
    }
    fail_writer_unavailable(client, client->timeout_ns);
    return -ESHUTDOWN;
}

void thole_session(const struct thole *client, struct thole_session *session)
{
    *session = (struct thole_session){
        .id = writer_session(client->writer),
        .next = writer_next_sequence(client->writer),
        .epoch = writer_epoch(client->writer),
        .stopped = thole_stop_reason(client),
    };
}

static int fail_uses_lock(struct thole *client)
{
    return thole_fail(client, -EINVAL, "only thole_lock() opens the session of this client");
}

static bool connect_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return writer_state(client->writer) == WRITER_OPEN || writer_is_stopped(client->writer);
}

int thole_connect(struct thole *client, int timeout_ms)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must not call thole_connect()");
    }
    if (client->lock.state != LOCK_UNUSED) {
        return fail_uses_lock(client);
    }
    if (writer_is_stopped(client->writer)) {
        return thole_fail_stopped(client);
    }
    if (writer_state(client->writer) == WRITER_IDLE) {
        writer_open(client->writer, clock_now_ns());
    }
    int result = thole_run_waiting(client, connect_finished, timeout_ms);
    if (result == 0 && writer_is_stopped(client->writer)) {
        return writer_state(client->writer) == WRITER_DENIED ? thole_fail_denied(client)
                                                             : thole_fail_just_stopped(client);
    }
    if (result == -ETIMEDOUT) {
        fail_writer_unavailable(client, (uint64_t)timeout_ms * THOLE_NS_PER_MS);
    }
    return result;
}

int thole_set_first(struct thole *client, uint64_t sequence)
{
    if (client->lock.state != LOCK_UNUSED) {
        return fail_uses_lock(client);
    }
    if (sequence == 0) {
        return thole_fail(client, -EINVAL, "sequence numbers start at 1");
    }
    if (writer_state(client->writer) != WRITER_IDLE) {
        return thole_fail(client, -EBUSY, "the session is open already, or being opened");
    }
    writer_set_first(client->writer, sequence);
    return 0;
}

int thole_reopen(struct thole *client)
{
    if (client->lock.state != LOCK_UNUSED) {
        return fail_uses_lock(client);
    }
    if (client->done_head != writer_accepted(client->writer)) {
        return thole_fail(client, -EBUSY,
                          "some records have no outcome, or one that was not received yet: call "
                          "thole_flush() and receive the outcomes first");
    }
    if (!client->in_callback) { /* It may run within thole_poll(client, 0). */
        client->lookup_ns = 0;
        (void)thole_look_up_hosts(client);
    }
    client_accept_outdated(client->core);
    writer_reopen(client->writer, thole_random(client));
    return 0;
}
