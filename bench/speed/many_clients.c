/* many_clients.c: the load of bench/bypass in which each client has one record in flight.
 *
 *     many-clients [--group G] [--probe COMMAND] [--kill PIDS] CLUSTER.INI MILLISECONDS
 *                  poll|yield|wait CLIENTS...
 *
 * One thread polls clients of thole.h in turn. With `yield` it shares its CPU with a node. With
 * `wait` it sleeps in an event loop instead. The numbers of clients ascend, and the program prints
 * one JSON object for each, after it has read the records back.
 *
 * A shell runs COMMAND before each warm-up and after each load, while no record is in flight. It
 * can read the nodes' counters. `probed_records` is the number of records between those two runs.
 *
 * With --kill it times a crowd instead, whose clients take memory only when they need it. They open
 * (`open_ns`), and all commit a first record at once (`connect_ns`). After the load it kills the
 * leader, and all commit another one (`return_ns`). PIDS are those of node 1, 2, ..., with commas.
 */
#define _DEFAULT_SOURCE /* kill() */
#include "bench/speed/read_back.h"
#include "engine/base/clock.h"
#include "engine/base/histogram.h"
#include "engine/base/min_max.h"
#include "engine/client/thole.h"
#include "engine/node/polling_thread.h"

#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>

constexpr uint32_t CLIENTS_MAX = 1000;
constexpr uint32_t RECORD_BYTES = 256;
constexpr uint32_t MEMORY_BYTES = 2u << 20;
constexpr uint32_t RECORDS_MAX = 64;
constexpr uint32_t WARM_UP_SHARE = 4; /* The warm-up takes this part of a load's length. */

/* A poller that never yields can keep the kernel from completing a write for milliseconds. */
constexpr uint32_t EMPTY_POLLS_PER_YIELD = 64;
constexpr uint32_t EMPTY_POLLS_BESIDE_NODE = 8;

constexpr int EVENTS_MAX = 64;

static const char usage[] = "usage: many-clients [--group G] [--probe COMMAND] [--kill PIDS] "
                            "CLUSTER.INI MILLISECONDS poll|yield|wait CLIENTS...";

struct writer {
    struct thole *client;
    uint64_t sent_ns; /* 0: it has no record in flight. */
    uint64_t due_ns;  /* In the event loop: when its timeout ends. */
};

struct load {
    struct writer writers[CLIENTS_MAX];
    uint32_t writer_count;
    uint32_t group;
    const char *probe; /* nullptr: none. */
    const char *pids;  /* nullptr: no node is killed. */
    uint32_t polls_per_yield;
    int epoll;       /* -1: the thread polls. */
    uint64_t end_ns; /* From then on no record is sent. */
    uint32_t pending_count;
    uint64_t due_ns; /* No writer has an earlier one. */
    struct histogram latency;
    uint64_t busy_ns; /* In polls that had an outcome, and in the appends after them. */
    struct read_back sent;
};

static void require(bool holds, const char *failure)
{
    if (!holds) {
        fprintf(stderr, "many-clients: %s\n", failure);
        exit(1);
    }
}

static void add_writer(struct load *load, const char *path)
{
    const struct thole_settings settings = {.size = sizeof settings,
                                            .config_path = path,
                                            .memory_bytes = MEMORY_BYTES,
                                            .records_max = RECORDS_MAX,
                                            .group = load->group,
                                            .touch_memory = load->pids == nullptr};
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    require(client != nullptr, error.text);
    struct writer *writer = &load->writers[load->writer_count++];
    writer->client = client;
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = writer};
    require(load->epoll < 0 || epoll_ctl(load->epoll, EPOLL_CTL_ADD, thole_fd(client), &event) == 0,
            "cannot add a client to the epoll set");
}

static void send_record(struct load *load, struct writer *writer, uint64_t now_ns)
{
    writer->sent_ns = now_ns;
    require(read_back_append(&load->sent, writer->client) == 0 &&
                thole_poll(writer->client, 0) >= 0,
            thole_error_text(writer->client));
}

static bool has_committed(struct load *load, const struct writer *writer)
{
    struct thole_completion outcome;
    if (thole_poll(writer->client, 0) == 0) {
        return false;
    }
    require(thole_next(writer->client, &outcome, 1) == 1 && outcome.outcome == THOLE_COMMITTED,
            thole_error_text(writer->client));
    read_back_committed(&load->sent, &outcome);
    return true;
}

/* Poll a writer, and send its next record if it has an outcome. `*now_ns` advances from the start
 * of the turn to its end. A latency lasts from the start of the turn that sends a record to the
 * start of the turn that gets its outcome. */
static bool take_turn(struct load *load, struct writer *writer, uint64_t *now_ns)
{
    const uint64_t turn_ns = *now_ns;
    if (!has_committed(load, writer)) {
        *now_ns = clock_now_ns();
        return false;
    }
    histogram_record(&load->latency, turn_ns - writer->sent_ns);
    if (turn_ns < load->end_ns) {
        send_record(load, writer, turn_ns);
    } else {
        writer->sent_ns = 0;
        load->pending_count--;
    }
    *now_ns = clock_now_ns();
    load->busy_ns += *now_ns - turn_ns;
    return true;
}

static void poll_in_turn(struct load *load)
{
    uint64_t now_ns = clock_now_ns();
    for (uint32_t i = 0, empty_polls = 0; load->pending_count > 0;
         i = (i + 1) % load->writer_count) {
        if (load->writers[i].sent_ns != 0 && take_turn(load, &load->writers[i], &now_ns)) {
            empty_polls = 0;
        } else if (++empty_polls % load->polls_per_yield == 0) {
            (void)sched_yield();
            now_ns = clock_now_ns();
        }
    }
}

static void serve_event(struct load *load, struct writer *writer, uint64_t *now_ns)
{
    (void)take_turn(load, writer, now_ns);
    int64_t timeout_ns = thole_timeout_ns(writer->client);
    writer->due_ns = timeout_ns < 0 ? UINT64_MAX : *now_ns + (uint64_t)timeout_ns;
    load->due_ns = min_u64(writer->due_ns, load->due_ns);
}

static void serve_timeouts(struct load *load, uint64_t *now_ns)
{
    load->due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < load->writer_count; i++) {
        struct writer *writer = &load->writers[i];
        if (writer->due_ns <= *now_ns) {
            serve_event(load, writer, now_ns);
        }
        load->due_ns = min_u64(writer->due_ns, load->due_ns);
    }
}

static void run_event_loop(struct load *load)
{
    uint64_t now_ns = clock_now_ns();
    for (uint32_t i = 0; i < load->writer_count; i++) {
        serve_event(load, &load->writers[i], &now_ns);
    }
    while (load->pending_count > 0) {
        uint64_t wait_ns = min_u64(max_u64(load->due_ns, now_ns) - now_ns, NS_PER_SEC);
        struct epoll_event events[EVENTS_MAX];
        int count = epoll_wait(load->epoll, events, EVENTS_MAX,
                               (int)((wait_ns + NS_PER_MS - 1) / NS_PER_MS));
        now_ns = clock_now_ns();
        for (int i = 0; i < count; i++) {
            serve_event(load, events[i].data.ptr, &now_ns);
        }
        if (load->due_ns <= now_ns) {
            serve_timeouts(load, &now_ns);
        }
    }
}

/* Returns the time until the last record was committed. */
static uint64_t run_load(struct load *load, uint64_t length_ns)
{
    histogram_reset(&load->latency);
    const uint64_t begin_ns = clock_now_ns();
    for (uint32_t i = 0; i < load->writer_count; i++) {
        send_record(load, &load->writers[i], clock_now_ns());
    }
    load->end_ns = begin_ns + length_ns;
    load->busy_ns = clock_now_ns() - begin_ns;
    load->pending_count = load->writer_count;
    if (load->epoll >= 0) {
        run_event_loop(load);
    } else {
        poll_in_turn(load);
    }
    return clock_now_ns() - begin_ns;
}

static void run_probe(const struct load *load)
{
    if (load->probe != nullptr) {
        require(fflush(stdout) == 0 && system(load->probe) == 0, "the probe has failed");
    }
}

static void measure(struct load *load, uint64_t length_ns)
{
    read_back_begin(&load->sent, RECORD_BYTES);
    (void)run_load(load, 0); /* It opens the sessions. */
    run_probe(load);
    const uint64_t first_probed = load->sent.next;
    (void)run_load(load, length_ns / WARM_UP_SHARE);
    double elapsed_ns = (double)run_load(load, length_ns);
    run_probe(load);
    const char *failure = read_back_verify(&load->sent, load->writers[0].client);
    require(failure == nullptr, failure);
    printf("{\"clients\": %u, \"per_s\": %.1f, \"p50_ns\": %" PRIu64 ", \"p99_ns\": %" PRIu64
           ", \"busy_share\": %g, \"verified_share\": %g, \"probed_records\": %" PRIu64 "}\n",
           load->writer_count, (double)load->latency.count * 1e9 / elapsed_ns,
           histogram_percentile(&load->latency, 50), histogram_percentile(&load->latency, 99),
           (double)load->busy_ns / elapsed_ns, read_back_share(&load->sent, load->latency.count),
           load->sent.next - first_probed);
}

static void kill_leader(const struct load *load)
{
    struct thole *client = load->writers[0].client;
    const struct thole_query query = {.size = sizeof query, .verb = THOLE_GET_STATUS};
    struct thole_answer answer = {.size = sizeof answer};
    require(thole_ask(client, &query, &answer) == 0, thole_error_text(client));
    const uint8_t leader = answer.status.leader;
    const char *text = load->pids;
    for (uint32_t node = 1; node < leader && text != nullptr; node++) {
        text = strchr(text + 1, ',');
    }
    long pid = leader != 0 && text != nullptr ? strtol(text + (*text == ','), nullptr, 10) : 0;
    require(pid > 1 && pid <= INT32_MAX && kill((pid_t)pid, SIGKILL) == 0,
            "cannot kill the leader");
}

static void measure_crowd(struct load *load, uint64_t begin_ns, uint64_t length_ns)
{
    const uint64_t open_ns = clock_now_ns() - begin_ns;
    read_back_begin(&load->sent, RECORD_BYTES);
    const uint64_t connect_ns = run_load(load, 0);
    (void)run_load(load, length_ns);
    kill_leader(load);
    const uint64_t return_ns = run_load(load, 0);
    const char *failure = read_back_verify(&load->sent, load->writers[0].client);
    require(failure == nullptr, failure);
    printf("{\"clients\": %u, \"open_ns\": %" PRIu64 ", \"connect_ns\": %" PRIu64
           ", \"return_ns\": %" PRIu64 "}\n",
           load->writer_count, open_ns, connect_ns, return_ns);
}

/* If the hard limit is too low as well, opening a client says so. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

int main(int argc, char **argv)
{
    static struct load load; /* Large. */
    for (; argc > 2 && strncmp(argv[1], "--", 2) == 0; argc -= 2, argv += 2) {
        if (strcmp(argv[1], "--group") == 0) {
            load.group = (uint32_t)strtoul(argv[2], nullptr, 10);
        } else if (strcmp(argv[1], "--kill") == 0) {
            load.pids = argv[2];
        } else {
            require(strcmp(argv[1], "--probe") == 0, usage);
            load.probe = argv[2];
        }
    }
    require(argc == 5 || (argc > 5 && load.pids == nullptr), usage);
    const bool waits = strcmp(argv[3], "wait") == 0;
    load.epoll = waits ? epoll_create1(EPOLL_CLOEXEC) : -1;
    require(!waits || load.epoll >= 0, "cannot create an epoll set");
    load.polls_per_yield = EMPTY_POLLS_PER_YIELD;
    if (strcmp(argv[3], "yield") == 0) {
        load.polls_per_yield = EMPTY_POLLS_BESIDE_NODE;
        polling_thread_init(); /* With longer time slices than the nodes, each yield loses turns. */
    }
    raise_descriptor_limit();
    for (int i = 4; i < argc; i++) {
        uint64_t count = strtoull(argv[i], nullptr, 10);
        require(count > load.writer_count && count <= CLIENTS_MAX,
                "CLIENTS must ascend from 1 to 1000");
        const uint64_t length_ns = strtoull(argv[2], nullptr, 10) * NS_PER_MS;
        const uint64_t begin_ns = clock_now_ns();
        while (load.writer_count < count) {
            add_writer(&load, argv[1]);
        }
        if (load.pids != nullptr) {
            measure_crowd(&load, begin_ns, length_ns);
        } else {
            measure(&load, length_ns);
        }
    }
    for (uint32_t i = 0; i < load.writer_count; i++) {
        thole_close(load.writers[i].client);
    }
    return 0;
}
