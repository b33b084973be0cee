/* thole.c: the public library: appends, sessions, outcomes and waiting.
 *
 * All outcomes go through a ring. Callbacks run after all parts were polled, so they find a
 * consistent client and may append.
 */
#define _GNU_SOURCE /* ppoll() */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define NS_PER_S 1000000000u

_Static_assert(THOLE_RECORD_BYTES_MAX == RECORD_BYTES_MAX, "the header says what the log takes");
_Static_assert(THOLE_SESSION_NAME_MAX == SESSION_NAME_MAX, "the header says what a session takes");
_Static_assert(THOLE_BATCH_RECORDS_MAX == REQUEST_RECORDS_MAX, "a batch is one request");
_Static_assert(THOLE_BATCH_BYTES_MAX == REQUEST_BYTES_MAX, "a batch is one request");
_Static_assert(THOLE_BATCH_HEADER_BYTES == RECORD_HEADER_BYTES, "a record counts with its header");

int thole_fail(struct thole *client, int code, const char *format, ...)
{
    ASSERT(code < 0);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(client->fault.text, sizeof client->fault.text, format, arguments);
    va_end(arguments);
    client->fault.code = FAULT_FAILED;
    return code;
}

void thole_fail_unavailable(struct thole *client, const struct unavailable *unavailable)
{
    struct unavailable all = *unavailable;
    all.log = client_log(client->core);
    all.has_key = seal_is_layer(client->nic);
    all.any_reply |=
        all.node == 0 && client_ready_ns(client->core) != 0 && log_identity_answering(all.log) != 0;
    unavailable_explain(&client->config, client->path[0] == '\0' ? NULL : client->path, &all,
                        &client->fault);
}

/* The same after the writer has waited for this time. */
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

/* ---- Outcomes ---- */

static enum thole_reason stop_reason(enum writer_state state)
{
    switch (state) {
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

static enum thole_reason failure_reason(const struct thole *client, enum wire_status status)
{
    switch (status) {
    case WIRE_OK: /* No node has refused the record: the writer has given up. */
        return stop_reason(writer_state(client->writer));
    case WIRE_BUSY:
    case WIRE_NOT_LEADER:
    case WIRE_TRIMMED:
        return writer_state(client->writer) == WRITER_DENIED ? THOLE_DENIED : THOLE_TIMED_OUT;
    case WIRE_FULL:
        return THOLE_FULL;
    case WIRE_GAP:
        return THOLE_GAP;
    case WIRE_CONDITION:
        return THOLE_CONDITION;
    case WIRE_FENCED:
        return THOLE_FENCED;
    case WIRE_NO_SESSION:
    case WIRE_FORGOTTEN:
        return THOLE_EXPIRED;
    case WIRE_STATUS_COUNT:
        break;
    }
    ASSERT(false);
    return THOLE_NONE;
}

static enum thole_outcome outcome_of(enum writer_result result)
{
    switch (result) {
    case WRITER_COMMITTED:
        return THOLE_COMMITTED;
    case WRITER_REJECTED:
    case WRITER_UNSENT:
        return THOLE_REFUSED;
    case WRITER_UNKNOWN:
        return THOLE_UNKNOWN;
    }
    ASSERT(false);
    return THOLE_UNKNOWN;
}

static void receive_outcome(void *context, const struct writer_outcome *outcome)
{
    struct thole *client = context;
    ASSERT(outcome->first_number == client->done_tail);
    enum thole_outcome kind = outcome_of(outcome->result);
    for (uint32_t i = 0; i < outcome->count; i++) {
        ASSERT(client->done_tail - client->done_head <= client->mask);
        uint64_t slot = client->done_tail++ & client->mask;
        client->done[slot] = (struct thole_completion){
            .tag = client->tags[slot],
            .sequence = outcome->first_sequence == 0 ? 0 : outcome->first_sequence + i,
            .offset = kind != THOLE_COMMITTED ? 0
                      : outcome->offset_known ? outcome->first_offset + i
                                              : THOLE_NO_OFFSET,
            .detail = kind == THOLE_COMMITTED ? 0 : outcome->detail,
            .outcome = kind,
            .reason =
                kind == THOLE_COMMITTED ? THOLE_NONE : failure_reason(client, outcome->status),
        };
    }
    client->event_count += outcome->count;
}

static void run_callbacks(struct thole *client)
{
    if (client->on_completion == NULL) {
        return;
    }
    client->in_callback = true;
    while (client->done_head < client->done_tail) {
        struct thole_completion completion = client->done[client->done_head++ & client->mask];
        client->on_completion(client->context, &completion);
    }
    client->in_callback = false;
}

/* ---- Waiting ---- */

uint32_t thole_step(struct thole *client, uint64_t now_ns)
{
    uint32_t work = writer_poll(client->writer, now_ns, receive_outcome, client);
    work += thole_reader_step(client, now_ns);
    work += survey_poll(&client->survey, now_ns);
    work += thole_lock_step(client);
    work += thole_keys_step(client, now_ns);
    run_callbacks(client);
    return work;
}

uint64_t thole_deadline_ns(const struct thole *client)
{
    uint64_t writer_ns = writer_deadline_ns(client->writer);
    uint64_t reader_ns = thole_reader_deadline_ns(client);
    uint64_t survey_ns = survey_deadline_ns(&client->survey);
    uint64_t lock_ns = lock_deadline_ns(&client->lock);
    uint64_t earlier_ns = writer_ns < reader_ns ? writer_ns : reader_ns;
    uint64_t seal_ns = seal_deadline_ns(client->nic);
    earlier_ns = earlier_ns < seal_ns ? earlier_ns : seal_ns;
    earlier_ns = earlier_ns < lock_ns ? earlier_ns : lock_ns;
    return earlier_ns < survey_ns ? earlier_ns : survey_ns;
}

/* The timeout for poll(2): rounded up, so that it does not end too early; -1: none. */
static int wait_ms(uint64_t now_ns, uint64_t until_ns)
{
    if (until_ns == UINT64_MAX) {
        return -1;
    }
    uint64_t left_ns = until_ns > now_ns ? until_ns - now_ns : 0;
    uint64_t left_ms = left_ns / THOLE_NS_PER_MS + (left_ns % THOLE_NS_PER_MS != 0);
    return left_ms > INT_MAX ? INT_MAX : (int)left_ms;
}

int thole_wait(struct thole *client, const struct pollfd *others, uint32_t count, uint64_t until_ns)
{
    ASSERT(count <= THOLE_WAIT_OTHERS_MAX);
    struct pollfd wanted[1 + THOLE_WAIT_OTHERS_MAX] = {
        {.fd = nic_wait_fd(client->nic), .events = POLLIN}};
    uint64_t due_ns = thole_deadline_ns(client);
    uint64_t now_ns = clock_now_ns();
    until_ns = due_ns < until_ns ? due_ns : until_ns;
    if (wanted[0].fd < 0 || until_ns <= now_ns) {
        return 0;
    }
    for (uint32_t i = 0; i < count; i++) {
        wanted[1 + i] = others[i];
    }
    uint64_t left_ns = until_ns - now_ns;
    struct timespec left = {.tv_sec = (time_t)(left_ns / NS_PER_S),
                            .tv_nsec = (long)(left_ns % NS_PER_S)};
    if (ppoll(wanted, 1 + count, until_ns == UINT64_MAX ? NULL : &left, NULL) < 0) {
        return thole_fail(client, -EINTR, "a signal ended the wait");
    }
    return 0;
}

int thole_run(struct thole *client, thole_finished finished, int timeout_ms)
{
    ASSERT(!client->in_callback);
    uint64_t events_before = client->event_count;
    uint64_t now_ns = clock_now_ns();
    uint64_t end_ns = timeout_ms < 0 ? UINT64_MAX : now_ns + (uint64_t)timeout_ms * THOLE_NS_PER_MS;
    for (;;) {
        uint32_t work = thole_step(client, now_ns);
        if (finished(client, events_before)) {
            return 0;
        }
        if (now_ns >= end_ns) {
            return -ETIMEDOUT;
        }
        if (work == 0 && !thole_look_up_hosts(client) && thole_wait(client, NULL, 0, end_ns) != 0) {
            return -EINTR;
        }
        now_ns = clock_now_ns();
    }
}

int thole_run_waiting(struct thole *client, thole_finished finished, int timeout_ms)
{
    if (timeout_ms <= 0) {
        return thole_run(client, finished, timeout_ms);
    }
    struct wait_limit limit;
    wait_limit_begin(&limit, (uint64_t)timeout_ms * THOLE_NS_PER_MS, clock_now_ns());
    int result = 0;
    do {
        uint64_t until_ns = wait_limit_deadline_ns(&limit, 0);
        result = thole_run(client, finished, wait_ms(limit.polled_ns, until_ns));
        wait_limit_poll(&limit, clock_now_ns());
    } while (result == -ETIMEDOUT && !wait_limit_is_over(&limit, 0));
    return result;
}

static bool poll_finished(const struct thole *client, uint64_t events_before)
{
    bool idle = writer_pending(client->writer) == 0 && !thole_reader_is_active(client) &&
                !lock_is_active(&client->lock);
    return client->event_count > events_before || client->done_head < client->done_tail || idle;
}

int thole_poll(struct thole *client, int timeout_ms)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must not call thole_poll()");
    }
    uint64_t events_before = client->event_count;
    int result = thole_run(client, poll_finished, timeout_ms);
    uint64_t events = client->event_count - events_before;
    uint64_t waiting = client->done_tail - client->done_head;
    if (events == 0 && waiting == 0) {
        return result == -EINTR ? -EINTR : 0;
    }
    uint64_t sum = events > waiting ? events : waiting;
    return sum > INT_MAX ? INT_MAX : (int)sum;
}

static bool flush_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    return writer_pending(client->writer) == 0;
}

int thole_flush(struct thole *client)
{
    if (client->in_callback) {
        return thole_fail(client, -EBUSY, "a callback must not call thole_flush()");
    }
    return thole_run(client, flush_finished, -1);
}

uint32_t thole_next(struct thole *client, struct thole_completion *completions, uint32_t count)
{
    uint32_t taken = 0;
    while (taken < count && client->done_head < client->done_tail) {
        completions[taken++] = client->done[client->done_head++ & client->mask];
    }
    return taken;
}

uint32_t thole_peek(const struct thole *client,
                    struct thole_completion *completions,
                    uint32_t count,
                    uint64_t *end)
{
    uint64_t number = client->done_head;
    uint32_t copied = 0;
    while (copied < count && number < client->done_tail) {
        completions[copied++] = client->done[number++ & client->mask];
    }
    *end = number;
    return copied;
}

void thole_release(struct thole *client, uint64_t end)
{
    uint64_t last = end < client->done_tail ? end : client->done_tail;
    client->done_head = last > client->done_head ? last : client->done_head;
}

uint32_t thole_pending(const struct thole *client)
{
    return writer_pending(client->writer);
}

int thole_fd(const struct thole *client)
{
    return nic_wait_fd(client->nic);
}

int thole_timeout_ms(const struct thole *client)
{
    return wait_ms(clock_now_ns(), thole_deadline_ns(client));
}

int thole_fetch_timeout_ms(const struct thole *client)
{
    uint64_t due_ns = thole_deadline_ns(client);
    uint64_t fetch_ns = client->reader.paused_due_ns;
    return wait_ms(clock_now_ns(), fetch_ns < due_ns ? fetch_ns : due_ns);
}

struct client *thole_core(const struct thole *client)
{
    return client->core;
}

const struct writer *thole_writer(const struct thole *client)
{
    return client->writer;
}

const struct mem *thole_memory(const struct thole *client)
{
    return &client->mem;
}

const struct config *thole_config(const struct thole *client)
{
    return &client->config;
}

/* ---- Appends ---- */

/* Fail because the session has stopped, and say why and how to continue. The cluster may have
 * returned since a timeout, so the text does not say what was wrong with it. */
static int fail_stopped(struct thole *client)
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

/* The same if the session has stopped just now, so that the cause of a timeout still holds. */
static int fail_just_stopped(struct thole *client)
{
    if (writer_state(client->writer) != WRITER_TIMED_OUT) {
        return fail_stopped(client);
    }
    fail_writer_unavailable(client, client->timeout_ns);
    return -ESHUTDOWN;
}

struct thole_completion thole_refusal(struct thole *client)
{
    struct writer_outcome refusal = writer_refusal(client->writer);
    (void)fail_just_stopped(client);
    return (struct thole_completion){.detail = refusal.detail,
                                     .outcome = outcome_of(refusal.result),
                                     .reason = failure_reason(client, refusal.status)};
}

/* A fast caller gets this error all the time, so the text is not formatted. */
static int fail_no_room(struct thole *client, const char *text)
{
    memcpy(client->fault.text, text, strlen(text) + 1);
    client->fault.code = FAULT_FAILED;
    return -EAGAIN;
}

static int check_batch_count(struct thole *client, size_t count)
{
    if (count > REQUEST_RECORDS_MAX) {
        return thole_fail(client, -EMSGSIZE, "a batch of %zu records: at most %u are allowed",
                          count, REQUEST_RECORDS_MAX);
    }
    if (count > client->records_max) {
        return thole_fail(client, -EMSGSIZE,
                          "a batch of %zu records: options.records_max allows only %u", count,
                          client->records_max);
    }
    return 0;
}

static int check_batch(struct thole *client, const struct thole_burst *batch)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        bytes += record_body_bytes(batch->records[i].bytes);
    }
    uint32_t bytes_max = writer_batch_bytes_max(client->writer);
    int result = check_batch_count(client, batch->count);
    if (result == 0 && bytes > bytes_max) {
        return thole_fail(client, -EMSGSIZE,
                          "a batch of %llu bytes: at most %u are allowed%s. Each record counts "
                          "with %u bytes more, rounded up to a multiple of 8",
                          (unsigned long long)bytes, bytes_max,
                          bytes_max < REQUEST_BYTES_MAX ? " with this options.memory_bytes" : "",
                          RECORD_HEADER_BYTES);
    }
    return result;
}

/* Pass the first `count` records to the writer. Returns how many it has accepted. */
static uint32_t
offer(struct writer *writer, uint64_t now_ns, const struct thole_burst *burst, uint32_t count)
{
    const uint64_t *offset = burst->expected_offset;
    if (burst->is_batch) {
        return writer_append_batch(writer, now_ns, burst->records, count, offset) ? count : 0;
    }
    return offset == NULL ? writer_append(writer, now_ns, burst->records, count)
                          : writer_append_expecting(writer, now_ns, burst->records, count, *offset);
}

int thole_append_burst(struct thole *client, uint64_t now_ns, const struct thole_burst *burst)
{
    ASSERT(burst->count > 0);
    if (burst->is_batch && check_batch(client, burst) != 0) {
        return -EMSGSIZE;
    }
    if (client->lock.state != LOCK_UNUSED && thole_lock_left_ms(client) < 0) {
        return -ENOLCK;
    }
    if (writer_is_stopped(client->writer)) {
        return fail_stopped(client);
    }
    uint64_t number = writer_accepted(client->writer);
    ASSERT(number >= client->done_tail);
    uint32_t room = client->records_max - (uint32_t)(number - client->done_head);
    if (room < (burst->is_batch ? burst->count : 1)) {
        return fail_no_room(client, "options.records_max allows no further records without an "
                                    "outcome, or with one that was not received yet");
    }
    uint32_t accepted =
        offer(client->writer, now_ns, burst, burst->count < room ? burst->count : room);
    if (accepted == 0) {
        return fail_no_room(client, "the memory for records without an outcome is full");
    }
    for (uint32_t i = 0; i < accepted; i++) {
        client->tags[(number + i) & client->mask] =
            burst->tags == NULL ? burst->tag : burst->tags[i];
    }
    return (int)accepted;
}

static int check_record(struct thole *client, const void *data, size_t bytes)
{
    if (bytes > RECORD_BYTES_MAX) {
        return thole_fail(client, -EMSGSIZE, "a record of %zu bytes: at most %u are allowed", bytes,
                          RECORD_BYTES_MAX);
    }
    if (data == NULL && bytes > 0) {
        return thole_fail(client, -EINVAL, "a record of %zu bytes, but `data` is NULL", bytes);
    }
    return 0;
}

static int fail_offset(struct thole *client, uint64_t offset)
{
    return thole_fail(client, -EINVAL, "no record has the offset %llu", (unsigned long long)offset);
}

static int append(struct thole *client,
                  const void *data,
                  size_t bytes,
                  const uint64_t *expected_offset,
                  uint64_t tag)
{
    int result = check_record(client, data, bytes);
    if (result != 0) {
        return result;
    }
    struct client_record record = {.payload = data, .bytes = (uint32_t)bytes};
    struct thole_burst burst = {
        .records = &record, .tag = tag, .count = 1, .expected_offset = expected_offset};
    result = thole_append_burst(client, clock_now_ns(), &burst);
    return result < 0 ? result : 0;
}

int thole_append(struct thole *client, const void *data, size_t bytes, uint64_t tag)
{
    return append(client, data, bytes, NULL, tag);
}

int thole_append_at(
    struct thole *client, const void *data, size_t bytes, uint64_t offset, uint64_t tag)
{
    return offset >= CLIENT_OFFSET_MAX ? fail_offset(client, offset)
                                       : append(client, data, bytes, &offset, tag);
}

int thole_append_batch(struct thole *client,
                       const struct thole_data *records,
                       size_t count,
                       uint64_t offset,
                       uint64_t tag)
{
    if (records == NULL || count == 0) {
        return thole_fail(client, -EINVAL, "a batch needs at least one record");
    }
    struct client_record checked[REQUEST_RECORDS_MAX];
    int result = check_batch_count(client, count);
    for (size_t i = 0; result == 0 && i < count; i++) {
        result = check_record(client, records[i].data, records[i].bytes);
        checked[i] = (struct client_record){records[i].data, (uint32_t)records[i].bytes};
    }
    if (result != 0) {
        return result;
    }
    if (offset != THOLE_ANY_OFFSET && offset > CLIENT_OFFSET_MAX - count) {
        return fail_offset(client, offset);
    }
    struct thole_burst burst = {.records = checked,
                                .tag = tag,
                                .count = (uint32_t)count,
                                .expected_offset = offset == THOLE_ANY_OFFSET ? NULL : &offset,
                                .is_batch = true};
    result = thole_append_burst(client, clock_now_ns(), &burst);
    return result < 0 ? result : 0;
}

/* ---- Sessions ---- */

void thole_session(const struct thole *client, struct thole_session *session)
{
    *session = (struct thole_session){
        .id = writer_session(client->writer),
        .next = writer_next_sequence(client->writer),
        .epoch = writer_epoch(client->writer),
        .stopped = stop_reason(writer_state(client->writer)),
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
        return fail_stopped(client);
    }
    if (writer_state(client->writer) == WRITER_IDLE) {
        writer_open(client->writer, clock_now_ns());
    }
    int result = thole_run_waiting(client, connect_finished, timeout_ms);
    if (result == 0 && writer_is_stopped(client->writer)) {
        return writer_state(client->writer) == WRITER_DENIED ? thole_fail_denied(client)
                                                             : fail_just_stopped(client);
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

/* ---- Texts ---- */

const char *thole_error_text(const struct thole *client)
{
    return client->fault.text;
}

const struct fault *thole_fault(const struct thole *client)
{
    return &client->fault;
}

const char *thole_outcome_name(enum thole_outcome outcome)
{
    static const char *const names[] = {"committed", "refused", "unknown"};
    return (uint32_t)outcome < sizeof names / sizeof names[0] ? names[outcome] : "?";
}

const char *thole_reason_name(enum thole_reason reason)
{
    static const char *const names[] = {
        [THOLE_NONE] = "none",
        [THOLE_TIMED_OUT] = "the time limit has passed",
        [THOLE_CONDITION] = "the expected offset was not the end of the log",
        [THOLE_FENCED] = "another client has opened the session",
        [THOLE_EXPIRED] = "the session has expired",
        [THOLE_FULL] = "the log is full, or the cluster remembers no further session name",
        [THOLE_GAP] = "the session lacks earlier records, or has only a part of a batch",
        [THOLE_UNSUPPORTED] = "a node is too old for batches",
        [THOLE_DENIED] = "the key is missing or unknown, or its role is too low",
    };
    return (uint32_t)reason < sizeof names / sizeof names[0] ? names[reason] : "?";
}

const char *thole_role_name(enum thole_role role)
{
    static const char *const names[] = {"follower", "candidate", "leader", "learner"};
    return (uint32_t)role < sizeof names / sizeof names[0] ? names[role] : "?";
}
