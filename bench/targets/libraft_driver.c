/* libraft_driver.c: the program thole-libraft: libraft behind the line protocol
 * (docs/reference/line-protocol.md).
 *
 * libraft is a library, so it needs a server around it. This process is the leader, and forks the
 * followers, which end with it. The records of one read become one entry, as in thole.
 */
#define _DEFAULT_SOURCE /* libuv needs it. */
#include "bench/ports/free_ports.h"
#include "bench/targets/libraft_node.h"
#include "bench/targets/line_driver.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER_BYTES   48u /* "ok FIRST COUNT", the line's end, and a NUL. */
#define READY_CHECK_MS 5u
#define USAGE          "this is a driver for `thole bench run --target libraft`, which starts it"

/* An entry in flight. The protocol numbers records consecutively. */
struct batch {
    struct raft_apply request;
    uint64_t first_sequence;
    uint64_t record_count;
};

struct output {
    uv_write_t request;
    char text[ANSWER_BYTES];
};

static struct {
    struct libraft_cluster cluster;
    struct libraft_node node;
    uint32_t record_bytes;
    pid_t pids[VOTERS_MAX];
    uv_pipe_t requests;
    uv_pipe_t answers;
    uv_timer_t ready_check;
    struct line_input input;
} driver;

static void check(int error, const char *what)
{
    if (error < 0) {
        libraft_fail(what, uv_strerror(error));
    }
}

static void *require(void *memory)
{
    if (memory == NULL) {
        libraft_fail("malloc", "no memory");
    }
    return memory;
}

static _Noreturn void finish(void)
{
    for (uint32_t i = 1; i < driver.cluster.node_count; i++) {
        (void)kill(driver.pids[i], SIGKILL);
        (void)waitpid(driver.pids[i], NULL, 0);
    }
    _exit(EXIT_SUCCESS); /* exit() would wait for libuv's threads. */
}

/* ---- Answers. ---- */

static void output_written(uv_write_t *request, int status)
{
    free(request->data);
    check(status, "stdout");
}

static void output_send(struct output *output, size_t bytes)
{
    uv_buf_t buffer = {.base = output->text, .len = bytes};
    output->request.data = output;
    check(uv_write(&output->request, (uv_stream_t *)&driver.answers, &buffer, 1, output_written),
          "stdout");
}

static void answer_batch(struct raft_apply *request, int status, void *result)
{
    (void)result;
    struct batch *batch = request->data;
    if (status != 0) {
        libraft_fail("an entry was not committed", raft_strerror(status));
    }
    struct output *output = require(malloc(sizeof(*output)));
    int bytes = snprintf(output->text, ANSWER_BYTES, "ok %" PRIu64 " %" PRIu64 "\n",
                         batch->first_sequence, batch->record_count);
    output_send(output, (size_t)bytes);
    free(batch);
}

static void answer_count(void)
{
    struct output *output = require(malloc(sizeof(*output)));
    int bytes =
        snprintf(output->text, ANSWER_BYTES, "count %" PRIu64 "\n", driver.node.record_count);
    output_send(output, (size_t)bytes);
}

/* ---- Requests. ---- */

/* Propose this batch and the further complete ones as one entry. No `count` is among them, because
 * that comes only while nothing is in flight. */
static void propose(struct line_request *request)
{
    struct batch *batch = require(malloc(sizeof(*batch)));
    *batch = (struct batch){.request.data = batch, .first_sequence = request->first_sequence};
    /* libraft requires a multiple of 8 bytes, and takes the memory over. */
    size_t input_bytes = (size_t)(driver.input.bytes + driver.input.tail - request->records);
    size_t used = sizeof(batch->record_count);
    uint8_t *bytes = require(raft_malloc(used + input_bytes + 8));
    do {
        size_t more = (size_t)request->record_count * driver.record_bytes;
        memcpy(bytes + used, request->records, more);
        used += more;
        batch->record_count += request->record_count;
    } while (line_input_next(&driver.input, driver.record_bytes, request));
    memcpy(bytes, &batch->record_count, sizeof(batch->record_count));
    memset(bytes + used, 0, 8);
    struct raft_buffer entry = {.base = bytes, .len = (used + 7) / 8 * 8};
    if (raft_apply(&driver.node.raft, &batch->request, &entry, 1, answer_batch) != 0) {
        libraft_fail("raft_apply", raft_errmsg(&driver.node.raft));
    }
}

static void offer_input(uv_handle_t *handle, size_t suggested_bytes, uv_buf_t *buffer)
{
    (void)handle;
    (void)suggested_bytes;
    buffer->len = line_input_make_room(&driver.input);
    buffer->base = driver.input.bytes + driver.input.tail;
}

static void receive_input(uv_stream_t *stream, ssize_t bytes, const uv_buf_t *buffer)
{
    (void)stream;
    (void)buffer;
    if (bytes == UV_EOF) {
        finish();
    }
    check((int)bytes, "stdin");
    driver.input.tail += (size_t)bytes;
    struct line_request request;
    while (line_input_next(&driver.input, driver.record_bytes, &request)) {
        if (request.is_count) {
            answer_count();
        } else {
            propose(&request);
        }
    }
}

/* ---- Starting. ---- */

static void greet_if_ready(uv_timer_t *timer)
{
    if (!libraft_node_is_ready(&driver.node)) {
        for (uint32_t i = 1; i < driver.cluster.node_count; i++) {
            if (waitpid(driver.pids[i], NULL, WNOHANG) != 0) {
                libraft_fail("start", "a follower has ended");
            }
        }
        return;
    }
    check(uv_timer_stop(timer), "timer");
    for (uint32_t i = 0; i < driver.cluster.node_count; i++) {
        printf("server %ld\n", (long)driver.pids[i]);
    }
    printf("settings committed and applied at the leader; O_DSYNC, TCP_NODELAY, records that "
           "arrive together share an entry\n"
           "batches\nready libraft " LIBRAFT_VERSION "\n");
    (void)fflush(stdout);
    check(uv_pipe_init(&driver.node.loop, &driver.requests, 0), "stdin");
    check(uv_pipe_init(&driver.node.loop, &driver.answers, 0), "stdout");
    check(uv_pipe_open(&driver.requests, STDIN_FILENO), "stdin");
    check(uv_pipe_open(&driver.answers, STDOUT_FILENO), "stdout");
    check(uv_read_start((uv_stream_t *)&driver.requests, offer_input, receive_input), "stdin");
}

static void read_start(void)
{
    struct line_start start;
    if (!line_read_start(&start)) {
        libraft_fail("stdin", USAGE);
    }
    if (!start.durable) {
        libraft_fail("start", "libraft always flushes: leave out --durability memory");
    }
    driver.cluster.node_count = start.node_count;
    driver.cluster.folder = start.folder;
    driver.record_bytes = start.record_bytes;
}

static _Noreturn void follow(uint32_t id)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != driver.pids[0]) {
        libraft_fail("start", "the leader has ended");
    }
    /* The client's connection must close when the leader ends. */
    if (freopen("/dev/null", "r", stdin) == NULL || dup2(STDERR_FILENO, STDOUT_FILENO) < 0) {
        libraft_fail("/dev/null", strerror(errno));
    }
    libraft_node_start(&driver.node, &driver.cluster, id);
    (void)uv_run(&driver.node.loop, UV_RUN_DEFAULT);
    libraft_fail("follower", "its loop has ended");
}

int main(int argc, char **argv)
{
    struct fault fault = {0};
    if (argc > 1 || isatty(STDIN_FILENO)) {
        libraft_fail(argc > 1 ? argv[1] : "stdin", USAGE);
    }
    (void)signal(SIGPIPE, SIG_IGN);
    read_start();
    if (free_ports_find(SOCK_STREAM, driver.cluster.node_count, driver.cluster.ports, &fault) !=
        0) {
        libraft_fail("ports", fault.text);
    }
    driver.pids[0] = getpid();
    for (uint32_t i = 1; i < driver.cluster.node_count; i++) {
        driver.pids[i] = fork();
        if (driver.pids[i] < 0) {
            libraft_fail("fork", strerror(errno));
        }
        if (driver.pids[i] == 0) {
            follow(i + 1);
        }
    }
    libraft_node_start(&driver.node, &driver.cluster, 1);
    check(uv_timer_init(&driver.node.loop, &driver.ready_check), "timer");
    check(uv_timer_start(&driver.ready_check, greet_if_ready, 0, READY_CHECK_MS), "timer");
    (void)uv_run(&driver.node.loop, UV_RUN_DEFAULT);
    libraft_fail("leader", "its loop has ended");
}
