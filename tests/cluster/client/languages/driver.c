/* driver.c: the driver of test_language_table.py for C.
 *
 * It is an event loop, which keeps one unfinished call for each caller. It has no rule of its own:
 * libthole gives every verdict.
 */
#define _DEFAULT_SOURCE /* clock_gettime() */
#include <thole.h>

#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t CALLERS_MAX = 16;
constexpr uint32_t RECORDS_MAX = 4096;
constexpr uint32_t LINE_BYTES = 1024;
constexpr uint64_t LEASE_NS = 60'000'000'000;
constexpr int TICK_MS = 5; /* The loop checks its deadlines this often. */

struct caller {
    char name[LINE_BYTES];
    char verb[LINE_BYTES]; /* Of its unfinished call; "": it has none. */
    uint64_t deadline_ms;
    uint64_t tag; /* Of its `append`. */
    uint64_t tenure;
    struct thole_request *request;
    struct thole_reader *tail;
};

struct record {
    uint64_t keeper; /* The caller that has sent it, until its `wait`. */
    uint64_t deadline_ms;
    bool is_done;
    bool has_failed;
};

static struct thole *client;
static struct caller callers[CALLERS_MAX]; /* By number, from 1. */
static struct record records[RECORDS_MAX]; /* By tag, from 1. */
static uint64_t last_tag;

static uint64_t now_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1'000'000;
}

static uint64_t number_of(const struct caller *caller)
{
    return (uint64_t)(caller - callers);
}

static bool is(const struct caller *caller, const char *verb)
{
    return strcmp(caller->verb, verb) == 0;
}

static struct thole_health get_health(void)
{
    struct thole_health health = {.size = sizeof health};
    if (thole_get_health(client, &health) != 0) {
        errx(1, "%s", thole_error_text(client));
    }
    return health;
}

/* End the call. `result` is 0 or -errno, and -EINPROGRESS if its deadline has passed. */
static void answer(struct caller *caller, int result, const char *values)
{
    const char *word = result == 0 ? "ok" : "failed";
    if (result == -EINPROGRESS) {
        word = get_health().is_cut_off ? "cut_off" : "timeout";
    }
    printf("%s %s %s\n", caller->name, word, result == 0 ? values : thole_error_text(client));
    (void)fflush(stdout);
    thole_request_close(caller->request);
    caller->request = nullptr;
    caller->verb[0] = '\0';
}

static int take_verdict(const struct caller *caller, bool is_closing)
{
    struct thole_loss loss = {.size = sizeof loss, .caller = number_of(caller)};
    int result = thole_get_losses(client, &loss, is_closing);
    thole_release_losses(client, loss.caller, loss.mark);
    return result;
}

/* ---- The start of a call. ---- */

static int offer(struct caller *caller, const char *data)
{
    if (++last_tag == RECORDS_MAX) {
        errx(1, "too many records");
    }
    caller->tag = last_tag;
    thole_set_caller(client, number_of(caller),
                     is(caller, "lock_append") ? caller->tenure : thole_tenure(client));
    int result = thole_append(client, data, strlen(data), last_tag);
    if (result == 0 && is(caller, "send")) {
        records[last_tag] = (struct record){number_of(caller), caller->deadline_ms};
    }
    return result;
}

static int request(struct caller *caller, enum thole_verb verb, const char *name)
{
    const struct thole_query query = {.size = sizeof query,
                                      .verb = verb,
                                      .name = name,
                                      .value = name != nullptr       ? LEASE_NS
                                               : is(caller, "close") ? THOLE_SKIP_CANCELLED
                                                                     : 0};
    return thole_request_begin(client, &query, &caller->request);
}

static void begin(struct caller *caller, const char *word)
{
    int result = 0;
    if (is(caller, "send") || is(caller, "append") || is(caller, "lock_append")) {
        result = offer(caller, word);
    } else if (is(caller, "flush") || is(caller, "close")) {
        result = request(caller, THOLE_FLUSH, nullptr);
    } else if (is(caller, "lock")) {
        result = request(caller, THOLE_LOCK, word);
    } else if (is(caller, "unlock")) {
        result = request(caller, THOLE_UNLOCK, nullptr);
    } else if (is(caller, "next") && caller->tail == nullptr) {
        const struct thole_range range = {.size = sizeof range, .follow = true};
        result = thole_reader_open(client, &range, &caller->tail);
    }
    if (result != 0) {
        answer(caller, result, "");
    }
}

/* Returns false at the end of stdin. */
static bool read_call(void)
{
    char line[LINE_BYTES];
    if (fgets(line, sizeof line, stdin) == nullptr) {
        return false;
    }
    char *rest = line;
    const char *name = strsep(&rest, " ");
    uint64_t ms = strtoull(strsep(&rest, " "), nullptr, 10);
    struct caller *caller = &callers[1];
    while (caller->name[0] != '\0' && strcmp(caller->name, name) != 0) {
        if (++caller == callers + CALLERS_MAX) {
            errx(1, "too many callers");
        }
    }
    (void)snprintf(caller->name, sizeof caller->name, "%s", name);
    (void)snprintf(caller->verb, sizeof caller->verb, "%s", strsep(&rest, " \n"));
    caller->deadline_ms = ms > 0 ? now_ms() + ms : UINT64_MAX;
    begin(caller, strsep(&rest, "\n"));
    return true;
}

/* ---- Its end. These return 0, -errno, or -EINPROGRESS while the call goes on. ---- */

static int receive(uint64_t tag)
{
    if (!records[tag].is_done) {
        return -EINPROGRESS;
    }
    thole_notice(client, tag);
    records[tag].keeper = 0;
    return records[tag].has_failed ? -EIO : 0;
}

static int receive_all(const struct caller *caller)
{
    for (uint64_t tag = 1; tag <= last_tag; tag++) {
        if (records[tag].keeper == number_of(caller) && !records[tag].is_done) {
            return -EINPROGRESS;
        }
    }
    int result = 0;
    for (uint64_t tag = 1; tag <= last_tag; tag++) {
        if (records[tag].keeper == number_of(caller) && receive(tag) != 0) {
            result = -EIO;
        }
    }
    return result;
}

static int check_request(struct caller *caller, char values[LINE_BYTES])
{
    struct thole_answer found = {.size = sizeof found};
    int result = thole_request_wait(caller->request, &found, THOLE_NO_POLL);
    if (result == 0 && is(caller, "lock")) {
        caller->tenure = thole_tenure(client);
        (void)snprintf(values, LINE_BYTES, "%" PRIu64, found.value);
    } else if (result == 0 && !is(caller, "unlock")) {
        result = take_verdict(caller, is(caller, "close"));
    }
    return result;
}

static int check_tail(struct caller *caller, char values[LINE_BYTES])
{
    const struct thole_item *item = nullptr;
    int result = thole_reader_next(caller->tail, &item, THOLE_NO_POLL);
    if (result == 1) {
        (void)snprintf(values, LINE_BYTES, "%.*s", (int)item->bytes, (const char *)item->data);
        return 0;
    }
    return result == 0 ? -ENODATA : result;
}

static int check(struct caller *caller, char values[LINE_BYTES])
{
    if (caller->request != nullptr) {
        return check_request(caller, values);
    }
    if (is(caller, "health")) {
        const struct thole_health now = get_health();
        (void)snprintf(values, LINE_BYTES, "%u %" PRId64 " %" PRIu64 " %" PRIu64 " %" PRId64,
                       now.leader,
                       now.silent_ns == THOLE_NEVER ? -1 : (int64_t)(now.silent_ns / 1'000'000),
                       now.queued_bytes, now.retransmissions, (int64_t)now.log_end);
        return 0;
    }
    return is(caller, "send")     ? 0
           : is(caller, "reopen") ? thole_reopen(client)
           : is(caller, "abort")  ? take_verdict(caller, true)
           : is(caller, "next")   ? check_tail(caller, values)
           : is(caller, "wait")   ? receive_all(caller)
                                  : receive(caller->tag);
}

static void step(struct caller *caller)
{
    char values[LINE_BYTES] = "";
    int result = check(caller, values);
    if (result == -EINPROGRESS && now_ms() < caller->deadline_ms) {
        return;
    }
    if (result == -EINPROGRESS && (is(caller, "append") || is(caller, "lock_append"))) {
        (void)thole_cancel(client, caller->tag);
    }
    answer(caller, result, values);
}

/* ---- Records. ---- */

static void complete(void *, const struct thole_completion *completion)
{
    records[completion->tag].is_done = true;
    records[completion->tag].has_failed |= completion->outcome != THOLE_COMMITTED;
}

static void expire(uint64_t tag)
{
    struct record *record = &records[tag];
    if (record->keeper == 0 || record->is_done || now_ms() < record->deadline_ms) {
        return;
    }
    const struct thole_loss loss = {.size = sizeof loss,
                                    .caller = record->keeper,
                                    .tag = tag,
                                    .outcome = thole_cancel(client, tag),
                                    .code = ETIMEDOUT};
    if (thole_add_loss(client, &loss, "the deadline has passed") != 0) {
        errx(1, "%s", thole_error_text(client));
    }
    record->is_done = record->has_failed = true;
}

int main(int argc, char **argv)
{
    const struct thole_settings settings = {
        .size = sizeof settings, .config_path = argv[argc - 1], .on_completion = complete};
    struct thole_error error;
    client = thole_client_open(&settings, &error);
    if (client == nullptr) {
        errx(1, "%s", error.text);
    }
    (void)setvbuf(stdin, nullptr, _IONBF, 0); /* poll() does not see a buffer. */
    puts("ready");
    (void)fflush(stdout);
    while (true) {
        struct pollfd waits[] = {{STDIN_FILENO, POLLIN}, {thole_fd(client), POLLIN}};
        (void)poll(waits, 2, thole_timeout_ms(client) == 0 ? 0 : TICK_MS);
        if (waits[0].revents != 0 && !read_call()) {
            thole_close(client);
            return 0;
        }
        (void)thole_look_up_hosts(client);
        (void)thole_poll(client, 0);
        for (uint64_t tag = 1; tag <= last_tag; tag++) {
            expire(tag);
        }
        for (struct caller *caller = callers; caller < callers + CALLERS_MAX; caller++) {
            if (!is(caller, "")) {
                step(caller);
            }
        }
    }
}
