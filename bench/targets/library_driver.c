/* library_driver.c: two drivers of the line protocol, which show what that protocol costs.
 *
 * With the path of a configuration the program appends to that running cluster through thole.h.
 * Without an argument it is the *empty driver*, which acknowledges each batch at once.
 */
#include "bench/targets/line_driver.h"
#include "engine/client/thole.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

constexpr int CONNECT_MS = 10000;

static struct {
    struct line_start start;
    struct thole *client; /* nullptr: the driver is empty. */
    uint64_t committed;
    struct line_answers answers;
    struct line_input input;
} driver;

static void check(int result, const char *what)
{
    if (result < 0) {
        line_fail(what, result == -EAGAIN ? "the client's memory is full: lower --outstanding"
                                          : thole_error_text(driver.client));
    }
}

static void acknowledge(uint64_t first_sequence, uint32_t count)
{
    driver.committed += count;
    line_answers_add(&driver.answers, (struct line_answers){first_sequence, count, true});
}

static void complete(void *context, const struct thole_completion *completion)
{
    (void)context;
    if (completion->outcome != THOLE_COMMITTED) {
        line_fail("a record was not committed", thole_reason_name(completion->reason));
    }
    acknowledge(completion->tag, 1);
}

static void open_client(const char *path)
{
    const struct thole_settings settings = {
        .size = sizeof settings, .config_path = path, .on_completion = complete, .touch_memory = 1};
    struct thole_error error;
    driver.client = thole_client_open(&settings, &error);
    if (driver.client == nullptr) {
        line_fail("open", error.text);
    }
    check(thole_connect(driver.client, CONNECT_MS), "connect");
}

static void serve(const struct line_request *request)
{
    const size_t bytes = driver.start.record_bytes;
    if (request->is_count) {
        printf("count %" PRIu64 "\n", driver.committed);
    } else if (driver.client == nullptr) {
        acknowledge(request->first_sequence, request->record_count);
    } else {
        for (uint32_t i = 0; i < request->record_count; i++) {
            check(thole_append(driver.client, request->records + i * bytes, bytes,
                               request->first_sequence + i),
                  "append");
        }
    }
}

static void poll_until_input(void)
{
    struct pollfd ready[] = {{.fd = STDIN_FILENO, .events = POLLIN},
                             {.fd = thole_fd(driver.client), .events = POLLIN}};
    while (ready[0].revents == 0) {
        check(thole_poll(driver.client, 0), "poll");
        line_answers_flush(&driver.answers);
        (void)poll(ready, 2, thole_timeout_ms(driver.client));
    }
}

int main(int argc, char **argv)
{
    if (argc > 2 || !line_read_start(&driver.start)) {
        line_fail("usage", "thole bench run --target 'exec:library-driver [CLUSTER.INI]'");
    }
    if (argc == 2) {
        open_client(argv[1]);
    }
    printf("batches\nready %s\n", argc == 2 ? "libthole" : "empty");
    (void)fflush(stdout);
    while (line_input_read(&driver.input)) {
        struct line_request request;
        while (line_input_next(&driver.input, driver.start.record_bytes, &request)) {
            serve(&request);
        }
        line_answers_flush(&driver.answers);
        if (driver.client != nullptr) {
            poll_until_input();
        }
    }
    thole_close(driver.client);
    return 0;
}
