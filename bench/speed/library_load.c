/* library_load.c: the loads of bench/figures and bench/bypass.
 *
 * Its clients use thole.h alone, in one event loop. They have the default settings, but touch their
 * memory unless the first argument is --untouched. It prints one JSON object for each load. After a
 * closed loop it reads the records back, and fails if they differ.
 */
#include "bench/speed/read_back.h"
#include "engine/base/clock.h"
#include "engine/base/histogram.h"
#include "engine/base/min_max.h"
#include "engine/client/thole.h"
#include "engine/node/polling_thread.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

constexpr uint32_t CLIENTS_MAX = 1024;
constexpr int CONNECT_MS = 10000;
constexpr int WAIT_MS = 100;
constexpr uint32_t WARM_UP_SHARE = 4; /* The warm-up takes this part of a load's length. */
constexpr uint32_t TAIL_BYTES = 256;
/* A reader keeps up if it has all so soon after the load. */
constexpr uint32_t GRACE_NS = 100'000'000;

/* The shortest round over all tailing readers. A round looks at each of them, so one round for each
 * datagram would take the CPU time that the nodes need. */
constexpr uint32_t TAIL_ROUND_NS = 1'000'000;

static const char usage[] =
    "usage: library-load CLUSTER.INI MILLISECONDS write WRITERS BYTES RECORDS\n"
    "       library-load CLUSTER.INI MILLISECONDS read LAST RECORDS\n"
    "       library-load CLUSTER.INI MILLISECONDS tail READERS RATE\n"
    "       library-load CLUSTER.INI MILLISECONDS wait|poll|yield PIDS [BYTES OUTSTANDING]...\n";

struct member {
    struct thole *client;
    struct thole_reader *reader; /* nullptr: it does not read, or its range has ended. */
    uint64_t records;            /* Committed or read. */
    uint64_t bytes;              /* Read. */
    struct read_back *sent;      /* nullptr: its records are not verified. */
};

static struct member members[CLIENTS_MAX];
static struct pollfd sockets[CLIENTS_MAX];
static uint32_t member_count;
static bool touches_memory = true;
static uint8_t payload[THOLE_LARGE_RECORD_BYTES_MAX];

static void close_members(void)
{
    for (uint32_t i = 0; i < member_count; i++) {
        thole_close(members[i].client);
    }
}

[[noreturn]] static void fail(const char *text)
{
    fprintf(stderr, "library-load: %s\n", text);
    exit(1);
}

static void check(const struct member *member, int result)
{
    if (result < 0 && result != -EAGAIN && result != -EINPROGRESS) {
        fail(thole_error_text(member->client));
    }
}

static void count_completion(void *context, const struct thole_completion *completion)
{
    if (completion->outcome != THOLE_COMMITTED) {
        fail(thole_reason_name(completion->reason));
    }
    struct member *member = context;
    member->records++;
    if (member->sent != nullptr) {
        read_back_committed(member->sent, completion);
    }
}

static struct member *add_member(const char *path)
{
    if (member_count == CLIENTS_MAX) {
        fail("too many clients");
    }
    struct member *member = &members[member_count];
    struct thole_settings settings = {.size = sizeof settings,
                                      .config_path = path,
                                      .on_completion = count_completion,
                                      .context = member,
                                      .touch_memory = touches_memory};
    struct thole_error error;
    member->client = thole_client_open(&settings, &error);
    if (member->client == nullptr) {
        fail(error.text);
    }
    sockets[member_count++] = (struct pollfd){.fd = thole_fd(member->client), .events = POLLIN};
    return member;
}

static struct member *add_writer(const char *path)
{
    struct member *member = add_member(path);
    check(member, thole_connect(member->client, CONNECT_MS));
    return member;
}

static struct member *add_reader(const char *path, struct thole_range range)
{
    struct member *member = add_member(path);
    range.size = sizeof range;
    range.large = true;
    check(member, thole_reader_open(member->client, &range, &member->reader));
    return member;
}

/* Count the records that the member's reader has received. */
static void count_records(struct member *member)
{
    const struct thole_item *record = nullptr;
    int result = 0;
    while ((result = thole_reader_next(member->reader, &record, THOLE_NO_POLL)) == 1) {
        member->records++;
        member->bytes += record->bytes;
    }
    check(member, result);
    if (result == 0) {
        thole_reader_close(member->reader);
        member->reader = nullptr;
    }
}

static void poll_member(struct member *member, int timeout_ms)
{
    check(member, thole_poll(member->client, timeout_ms));
    if (member->reader != nullptr) {
        count_records(member);
    }
}

/* Wait for at most a millisecond, and poll the clients that have work. */
static void poll_members(void)
{
    int wait_ms = 1;
    for (uint32_t i = 0; i < member_count; i++) {
        wait_ms = thole_timeout_ms(members[i].client) == 0 ? 0 : wait_ms;
    }
    (void)poll(sockets, member_count, wait_ms);
    for (uint32_t i = 0; i < member_count; i++) {
        if (sockets[i].revents != 0 || thole_timeout_ms(members[i].client) == 0) {
            poll_member(&members[i], 0);
            sockets[i].revents |= POLLIN; /* This poll may have outcomes too. */
        }
    }
}

/* Append until the member has this many records, or its client is full. */
static void append_until(struct member *member, uint64_t count, size_t bytes)
{
    int result = 0;
    while (result == 0 && member->records + thole_pending(member->client) < count) {
        result = member->sent != nullptr ? read_back_append(member->sent, member->client)
                                         : thole_append(member->client, payload, bytes, 0);
        check(member, result);
    }
}

static void print_rate(uint64_t bytes, uint64_t begin_ns)
{
    printf("{\"bytes\": %" PRIu64 ", \"ns\": %" PRIu64 "}\n", bytes, clock_now_ns() - begin_ns);
}

/* Each writer keeps its client full, until it has `count` records committed or the time is over. */
static void
run_writers(const char *path, uint64_t length_ns, uint64_t writers, size_t bytes, uint64_t count)
{
    for (uint64_t i = 0; i < writers; i++) {
        (void)add_writer(path);
    }
    for (uint32_t i = 0; i < member_count; i++) {
        append_until(&members[i], count, bytes);
    }
    uint64_t begin_ns = clock_now_ns();
    uint64_t committed = 0;
    while (committed < writers * count && clock_now_ns() - begin_ns < length_ns) {
        poll_members();
        committed = 0;
        for (uint32_t i = 0; i < member_count; i++) {
            committed += members[i].records;
            if (sockets[i].revents != 0) {
                append_until(&members[i], count, bytes);
            }
        }
    }
    print_rate(committed * bytes, begin_ns);
}

/* Read `count` of the `last` records of the log. */
static void run_reader(const char *path, uint64_t length_ns, uint64_t last, uint64_t count)
{
    struct member *reader =
        add_reader(path, (struct thole_range){.from = THOLE_END, .last = last, .count = count});
    uint64_t begin_ns = clock_now_ns();
    while (reader->reader != nullptr && clock_now_ns() - begin_ns < length_ns) {
        poll_member(reader, 1);
    }
    print_rate(reader->bytes, begin_ns);
}

static uint64_t readers_with(uint64_t records)
{
    uint64_t count = 0;
    for (uint32_t i = 1; i < member_count; i++) {
        count += members[i].records == records;
    }
    return count;
}

static void sleep_until(uint64_t end_ns)
{
    uint64_t now_ns = clock_now_ns();
    if (now_ns < end_ns) {
        (void)nanosleep(&(struct timespec){.tv_nsec = (long)(end_ns - now_ns)}, nullptr);
    }
}

/* Every reader first receives one record, so that all follow the log when the load begins. */
static void run_tails(const char *path, uint64_t length_ns, uint64_t readers, uint64_t rate_per_s)
{
    struct member *writer = add_writer(path);
    append_until(writer, 1, TAIL_BYTES);
    check(writer, thole_flush(writer->client));
    for (uint64_t i = 0; i < readers; i++) {
        const struct member *reader =
            add_reader(path, (struct thole_range){.from = THOLE_END, .last = 1, .follow = true});
        while (reader->records == 0) {
            poll_members();
        }
    }
    uint64_t total = 1 + rate_per_s * length_ns / NS_PER_SEC;
    uint64_t begin_ns = clock_now_ns();
    uint64_t late_ns = 0;
    while (late_ns < GRACE_NS && readers_with(total) < readers) {
        uint64_t elapsed_ns = clock_now_ns() - begin_ns;
        uint64_t due = 1 + rate_per_s * elapsed_ns / NS_PER_SEC;
        append_until(writer, min_u64(due, total), TAIL_BYTES);
        poll_members();
        sleep_until(begin_ns + elapsed_ns + TAIL_ROUND_NS);
        late_ns = elapsed_ns > length_ns ? elapsed_ns - length_ns : 0;
    }
    printf("{\"kept_up\": %" PRIu64 ", \"late_ns\": %" PRIu64 "}\n", readers_with(total), late_ns);
}

/* ---- A closed loop of one writer ---- */

/* A poller that never yields can keep the kernel from completing a write for milliseconds. */
constexpr uint32_t POLLS_PER_YIELD = 64;
constexpr uint32_t PIDS_MAX = 8;

struct closed_loop {
    struct member *writer;
    int timeout_ms;                  /* Of thole_poll(). */
    bool shares_cpu;                 /* It yields after each poll without an outcome. */
    clockid_t node_clocks[PIDS_MAX]; /* The CPU time of the nodes' processes, and of a switch. */
    uint32_t node_count;
    size_t bytes;
    uint64_t outstanding;
    struct histogram latency; /* Only with one outstanding record. */
    struct read_back sent;
};

static uint64_t cpu_time_ns(clockid_t clock)
{
    struct timespec time;
    if (clock_gettime(clock, &time) != 0) {
        fail("the node has ended");
    }
    return (uint64_t)time.tv_sec * NS_PER_SEC + (uint64_t)time.tv_nsec;
}

static uint64_t nodes_cpu_time_ns(const struct closed_loop *loop)
{
    uint64_t sum_ns = 0;
    for (uint32_t i = 0; i < loop->node_count; i++) {
        sum_ns += cpu_time_ns(loop->node_clocks[i]);
    }
    return sum_ns;
}

static void wait_for_commit(const struct closed_loop *loop)
{
    uint64_t before = loop->writer->records;
    for (uint64_t polls = 1; loop->writer->records == before; polls++) {
        if (loop->shares_cpu ? polls > 1 : polls % POLLS_PER_YIELD == 0) {
            (void)sched_yield();
        }
        check(loop->writer, thole_poll(loop->writer->client, loop->timeout_ms));
    }
}

/* Returns the time until the last record was committed. */
static uint64_t keep_outstanding(struct closed_loop *loop, uint64_t length_ns)
{
    histogram_reset(&loop->latency);
    loop->writer->records = 0;
    uint64_t begin_ns = clock_now_ns();
    for (uint64_t now_ns = begin_ns; now_ns - begin_ns < length_ns;) {
        uint64_t sent_ns = now_ns;
        append_until(loop->writer, loop->writer->records + loop->outstanding, loop->bytes);
        wait_for_commit(loop);
        now_ns = clock_now_ns();
        histogram_record(&loop->latency, now_ns - sent_ns);
    }
    while (thole_pending(loop->writer->client) > 0) {
        wait_for_commit(loop);
    }
    return clock_now_ns() - begin_ns;
}

static void measure_closed_loop(struct closed_loop *loop, uint64_t length_ns)
{
    (void)keep_outstanding(loop, length_ns / WARM_UP_SHARE);
    uint64_t client_ns = cpu_time_ns(CLOCK_PROCESS_CPUTIME_ID);
    uint64_t node_ns = nodes_cpu_time_ns(loop);
    uint64_t elapsed_ns = keep_outstanding(loop, length_ns);
    client_ns = cpu_time_ns(CLOCK_PROCESS_CPUTIME_ID) - client_ns;
    node_ns = nodes_cpu_time_ns(loop) - node_ns;
    const char *failure = read_back_verify(&loop->sent, loop->writer->client);
    if (failure != nullptr) {
        fail(failure);
    }
    printf("{\"records\": %" PRIu64 ", \"ns\": %" PRIu64 ", \"client_cpu_ns\": %" PRIu64
           ", \"node_cpu_ns\": %" PRIu64 ", \"verified_share\": %g",
           loop->writer->records, elapsed_ns, client_ns, node_ns,
           read_back_share(&loop->sent, loop->writer->records));
    if (loop->outstanding == 1) {
        printf(", \"p50_ns\": %" PRIu64 ", \"p99_ns\": %" PRIu64,
               histogram_percentile(&loop->latency, 50), histogram_percentile(&loop->latency, 99));
    }
    puts("}");
}

/* `words` are those of the command line from `wait`, `poll` or `yield` on. */
static void run_closed_loops(const char *path, uint64_t length_ns, char **words)
{
    static struct closed_loop loop; /* Large. */
    loop.timeout_ms = strcmp(words[0], "wait") == 0 ? WAIT_MS : 0;
    loop.shares_cpu = strcmp(words[0], "yield") == 0;
    if (loop.shares_cpu) {
        polling_thread_init(); /* With longer time slices than the nodes, each yield loses turns. */
    }
    for (char *pid = strtok(words[1], ","); pid != nullptr; pid = strtok(nullptr, ",")) {
        if (loop.node_count == PIDS_MAX ||
            clock_getcpuclockid((pid_t)strtol(pid, nullptr, 10),
                                &loop.node_clocks[loop.node_count++]) != 0) {
            fail("PIDS must be those of the nodes, with commas between them");
        }
    }
    loop.writer = add_member(path);
    loop.writer->sent = &loop.sent;
    for (char **load = words + 2; *load != nullptr; load += 2) {
        loop.bytes = strtoull(load[0], nullptr, 10);
        loop.outstanding = strtoull(load[1], nullptr, 10);
        if (loop.bytes < READ_BACK_BYTES_MIN || loop.outstanding == 0) {
            fail("BYTES must be at least 8, and OUTSTANDING at least 1");
        }
        read_back_begin(&loop.sent, loop.bytes);
        (void)keep_outstanding(&loop, 1); /* The first commit may wait for an election. */
        measure_closed_loop(&loop, length_ns);
    }
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], "--untouched") == 0) {
        touches_memory = false;
        argc--;
        argv++;
    }
    uint64_t numbers[7] = {0};
    for (int i = 2; i < argc && i < 7; i++) {
        numbers[i] = strtoull(argv[i], nullptr, 10);
    }
    uint64_t length_ns = numbers[2] * NS_PER_MS;
    if (argc == 7 && strcmp(argv[3], "write") == 0) {
        run_writers(argv[1], length_ns, numbers[4], numbers[5], numbers[6]);
    } else if (argc == 6 && strcmp(argv[3], "read") == 0) {
        run_reader(argv[1], length_ns, numbers[4], numbers[5]);
    } else if (argc == 6 && strcmp(argv[3], "tail") == 0) {
        run_tails(argv[1], length_ns, numbers[4], numbers[5]);
    } else if (argc >= 7 && argc % 2 == 1 &&
               (strcmp(argv[3], "wait") == 0 || strcmp(argv[3], "poll") == 0 ||
                strcmp(argv[3], "yield") == 0)) {
        run_closed_loops(argv[1], length_ns, argv + 3);
    } else {
        fputs(usage, stderr);
        return 2;
    }
    close_members();
    return 0;
}
