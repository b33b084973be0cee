/* thole_request.c: begins, advances and cancels the requests of the public library. */
#include "engine/client/thole_request.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

#include <errno.h>

static int (*const steps[])(struct thole_request *) = {
    [THOLE_GET_STATUS] = request_status,
    [THOLE_GET_GROUP_COUNT] = request_group_count,
    [THOLE_GET_POSITION] = request_position,
    [THOLE_SET_POSITION] = request_position,
    [THOLE_REWIND_POSITION] = request_position,
    [THOLE_FORGET_POSITION] = request_position,
    [THOLE_CONNECT] = request_connect,
    [THOLE_END_SESSION] = request_end_session,
    [THOLE_LOCK] = request_lock,
    [THOLE_UNLOCK] = request_unlock,
    [THOLE_TRIM] = request_trim,
    [THOLE_FORCE_TRIM] = request_trim,
    [THOLE_TRIM_UP_TO_READERS] = request_trim,
    [THOLE_FLUSH] = request_flush,
};

/* Whether the verb may refer to the client's records, or takes its session from them. */
static bool follows_records(enum thole_verb verb)
{
    return steps[verb] == request_position || steps[verb] == request_trim || verb == THOLE_LOCK ||
           verb == THOLE_END_SESSION;
}

/* Whether the verb says that older records are no longer needed. The client's own records may be
 * the reason: a snapshot, or the results of what it has read. */
static bool releases_records(enum thole_verb verb)
{
    return steps[verb] == request_trim || verb == THOLE_SET_POSITION ||
           verb == THOLE_FORGET_POSITION;
}

/* The time limit of THOLE_LOCK is only for the wait for a holder. */
static int await_own_records(struct thole_request *request)
{
    if (request->query.verb == THOLE_LOCK || !wait_limit_is_over(&request->limit, 0)) {
        return -EINPROGRESS;
    }
    (void)thole_explain_wait(request->client, request->limit.limit_ns);
    return -ETIMEDOUT;
}

static int advance(struct thole_request *request)
{
    struct thole *client = request->client;
    if (thole_early_ended(client) < request->early_count) {
        return await_own_records(request);
    }
    if (request->early_count != 0 && releases_records(request->query.verb) &&
        writer_early_has_failed(client->writer)) {
        return thole_fail(client, -EIO,
                          "the request was not sent, because replicated records of this client may "
                          "be lost or at other offsets: call thole_flush() to learn which, and "
                          "continue with thole_reopen()");
    }
    request->early_count = 0; /* The failure of a later record does not end the request. */
    switch (request->ask.state) {
    case ASK_PENDING:
        return -EINPROGRESS;
    case ASK_DENIED:
        return thole_fail_denied(client);
    case ASK_TIMED_OUT:
        thole_fail_unavailable(client, &(struct unavailable){.waited_ns = request->limit.limit_ns,
                                                             .any_reply = request->ask.has_reply});
        return -ETIMEDOUT;
    case ASK_IDLE:
    case ASK_ANSWERED:
        break;
    }
    return steps[request->query.verb](request);
}

static void finish(struct thole_request *request, int result)
{
    request->result = result;
    request->fault = request->client->fault;
    ask_cancel(&request->ask);
    survey_cancel(&request->survey);
    if (request->query.verb == THOLE_CONNECT) {
        thole_cancel_open(request->client);
    }
}

static uint32_t step(struct thole_request *request, uint64_t now_ns)
{
    if (request->begun_ns == 0) {
        uint64_t timeout_ns = request->query.timeout_ns;
        request->begun_ns = now_ns;
        if (timeout_ns == 0) {
            timeout_ns =
                request->query.verb == THOLE_FLUSH ? UINT64_MAX : request->client->timeout_ns;
        }
        wait_limit_begin(&request->limit, timeout_ns, now_ns);
    }
    wait_limit_poll(&request->limit, now_ns);
    enum request_phase before = request->phase;
    int result = advance(request);
    if (result == -EINPROGRESS) {
        return request->phase != before;
    }
    finish(request, result);
    request->client->event_count++;
    return 1;
}

uint32_t thole_requests_step(struct thole *client, uint64_t now_ns)
{
    uint32_t work = 0;
    for (struct thole_request *request = client->requests; request != nullptr;
         request = request->next) {
        work += request->result == -EINPROGRESS ? step(request, now_ns) : 0;
    }
    for (; client->next_flush != nullptr && step(client->next_flush, now_ns) > 0; work++) {
        client->next_flush = client->next_flush->next;
    }
    return work;
}

uint64_t thole_requests_deadline_ns(const struct thole *client)
{
    uint64_t due_ns = UINT64_MAX;
    if (UNLIKELY(client->next_flush != nullptr)) {
        due_ns =
            client->next_flush->begun_ns == 0 ? 0 : request_flush_deadline_ns(client->next_flush);
    }
    for (const struct thole_request *request = client->requests; request != nullptr;
         request = request->next) {
        if (request->result == -EINPROGRESS) {
            uint64_t limit_ns =
                request->begun_ns == 0 ? 0 : wait_limit_deadline_ns(&request->limit, 0);
            uint64_t own_ns = request->query.verb == THOLE_FLUSH
                                  ? request_flush_deadline_ns(request)
                                  : survey_deadline_ns(&request->survey);
            due_ns = min_u64(limit_ns, due_ns);
            due_ns = min_u64(own_ns, due_ns);
        }
    }
    return due_ns;
}

bool thole_requests_wait(const struct thole *client)
{
    const struct thole_request *request = client->requests;
    while (request != nullptr && request->result != -EINPROGRESS) {
        request = request->next;
    }
    return request != nullptr || client->next_flush != nullptr;
}

/* ---- The calls of the program ---- */

/* `request` is zeroed. It becomes the last of the list, so requests begin in their order. */
static int
begin(struct thole *client, const struct thole_query *query, struct thole_request *request)
{
    thole_check_fork(client);
    struct thole_query *known = &request->query;
    int result = thole_struct_in("query", query, known, offsetof(struct thole_query, reserved),
                                 &client->fault);
    if (result != 0) {
        return result;
    }
    if (known->verb == 0 || (size_t)known->verb >= sizeof steps / sizeof steps[0]) {
        (void)thole_fail(client, -EINVAL, "query.verb is %d, which libthole %s does not know",
                         (int)known->verb, thole_version());
        return -EINVAL;
    }
    if (known->name != nullptr) {
        memcpy(request->name, known->name, strnlen(known->name, sizeof request->name - 1));
    }
    request->client = client;
    request->early_count = follows_records(known->verb) ? thole_early_count(client) : 0;
    request->result = -EINPROGRESS;
    struct thole_request **link = &client->requests;
    while (*link != nullptr) {
        link = &(*link)->next;
    }
    *link = request;
    request->flush.end = writer_accepted(client->writer);
    return 0;
}

static void end(struct thole_request *request)
{
    struct thole *client = request->client;
    bool is_pending = request->result == -EINPROGRESS;
    bool drops_lock = request->query.verb == THOLE_LOCK && request->phase == PHASE_ACTING &&
                      (is_pending || (request->result == 0 && !request->was_collected));
    if (drops_lock || (is_pending && request->query.verb == THOLE_UNLOCK)) {
        lock_release(&client->lock, clock_now_ns());
    }
    if (is_pending) {
        finish(request, -ECANCELED);
    }
    struct thole_request **link = &client->requests;
    while (*link != request) {
        link = &(*link)->next;
    }
    *link = request->next;
}

static bool is_plain_flush(const struct thole_query *query)
{
    return query->verb == THOLE_FLUSH && query->timeout_ns == 0 && query->value == 0;
}

/* Thousands of callers may flush at once. Their requests end in their order, so they have a list of
 * their own, of which a step looks only at the oldest unfinished one. Equal ones are one request.
 */
static int begin_flush(struct thole *client, struct thole_request **request)
{
    thole_check_fork(client);
    struct thole_request *newest = client->callers.newest_flush;
    const uint64_t end = writer_accepted(client->writer);
    if (newest != nullptr && newest->result == -EINPROGRESS && newest->flush.end == end) {
        newest->flush.holder_count++;
        *request = newest;
        return 0;
    }
    struct mem mem;
    if (mem_open_untouched(&mem, sizeof **request) != 0) {
        return thole_fail(client, -ENOMEM, "no memory for a request");
    }
    struct thole_request *begun = mem_alloc(&mem, "request", 1, sizeof *begun, 64);
    begun->client = client;
    begun->mem = mem;
    begun->query.verb = THOLE_FLUSH;
    begun->result = -EINPROGRESS;
    begun->flush = (struct flush_wait){.end = end, .holder_count = 1, .previous = newest};
    if (newest != nullptr) {
        newest->next = begun;
    }
    client->callers.newest_flush = begun;
    client->next_flush = client->next_flush != nullptr ? client->next_flush : begun;
    *request = begun;
    return 0;
}

static void close_flush(struct thole_request *request)
{
    struct thole *client = request->client;
    if (--request->flush.holder_count > 0) {
        return;
    }
    if (client->next_flush == request) {
        client->next_flush = request->next;
    }
    if (request->flush.previous != nullptr) {
        request->flush.previous->next = request->next;
    }
    if (request->next != nullptr) {
        request->next->flush.previous = request->flush.previous;
    } else {
        client->callers.newest_flush = request->flush.previous;
    }
    struct mem mem = request->mem;
    mem_close(&mem);
}

int thole_request_begin(struct thole *client,
                        const struct thole_query *query,
                        struct thole_request **request)
{
    struct mem mem;
    struct thole_query known;
    *request = nullptr;
    if (thole_struct_in("query", query, &known, offsetof(struct thole_query, reserved),
                        &client->fault) == 0 &&
        is_plain_flush(&known)) {
        return begin_flush(client, request);
    }
    if (mem_open(&mem, sizeof **request) != 0) {
        return thole_fail(client, -ENOMEM, "no memory for a request");
    }
    struct thole_request *begun = mem_alloc(&mem, "request", 1, sizeof *begun, 64);
    int result = begin(client, query, begun);
    if (result != 0) {
        mem_close(&mem);
        return result;
    }
    begun->mem = mem;
    *request = begun;
    return 0;
}

static bool request_finished(const struct thole *client, uint64_t events_before)
{
    (void)events_before;
    const struct thole_request *request = client->awaited;
    return request->result != -EINPROGRESS || request_flush_is_needless(request);
}

int thole_request_wait(struct thole_request *request, struct thole_answer *answer, int timeout_ms)
{
    struct thole *client = request->client;
    int result = thole_run_for(client, request_finished, request, timeout_ms);
    if (result == 0 && request->result != 0 && request->result != -EINPROGRESS) {
        client->fault = request->fault;
        return request->result;
    }
    if (result == 0 && answer != nullptr) {
        result =
            thole_struct_out("answer", answer, &request->answer, sizeof *answer, &client->fault);
    }
    request->was_collected |= result == 0;
    return result;
}

static void abandon(struct thole *client, struct thole_request *first)
{
    for (struct thole_request *request = first; request != nullptr; request = request->next) {
        if (request->result == -EINPROGRESS) {
            finish(request, thole_fail(client, -ECANCELED,
                                       "the request has stayed with the parent of this process"));
            client->event_count++;
        }
    }
}

void thole_requests_abandon(struct thole *client)
{
    abandon(client, client->requests);
    abandon(client, client->next_flush);
    client->next_flush = nullptr;
}

void thole_request_close(struct thole_request *request)
{
    if (request != nullptr && request->flush.holder_count > 0) {
        close_flush(request);
    } else if (request != nullptr) {
        struct mem mem = request->mem;
        end(request);
        mem_close(&mem);
    }
}

int thole_ask(struct thole *client, const struct thole_query *query, struct thole_answer *answer)
{
    if (client->in_callback) {
        return thole_fail_in_callback(client, "wait for a request");
    }
    struct thole_request request = {0};
    int result = begin(client, query, &request);
    if (result == 0) {
        result = thole_request_wait(&request, answer, -1);
        end(&request);
    }
    return result;
}
