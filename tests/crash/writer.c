/* writer.c: appends records, and notes when each was acknowledged by the recorder's clock.
 *
 * writer --config FILE --clock FILE --acks FILE --seed N --records N [--early]
 *
 * Sends bursts of 1 to 12 records of any length until N records are acknowledged. Some bursts are
 * followed by a pause in which a node writes a watermark page. The clock is read after an
 * acknowledgement has arrived, so its value may be late but never early. While a node is down the
 * log can be full: records are then refused, and others are sent. Any other refusal ends the
 * program with 1. With --early a record counts as acknowledged when the next flush has returned.
 */
#include "engine/base/time/units.h"
#include "engine/client/thole.h"
#include "tests/crash/journal.h"
#include "tests/crash/payload.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t BURST_MAX = 12;
constexpr uint32_t PENDING_MAX = 64;
constexpr uint32_t UNFLUSHED_MAX = 4u * PENDING_MAX;
constexpr uint32_t WAIT_ALL_ONE_IN = 6; /* How often it waits for all records. */
constexpr uint32_t PAUSE_PERCENT = 20;
constexpr uint32_t PAUSE_US_MIN = 1500;
constexpr uint32_t PAUSE_US_MAX = 4000;
constexpr int FULL_PAUSE_MS = 20;

static const _Atomic uint64_t *event_clock;
static FILE *acks;
static uint64_t acked;
static struct thole_settings settings = {.size = sizeof settings};
static struct journal_ack unflushed[UNFLUSHED_MAX];
static uint32_t unflushed_count;

[[noreturn]] static void die(const char *what, const char *why)
{
    fprintf(stderr, "writer: %s: %s\n", what, why);
    exit(1);
}

static void write_acks(void)
{
    for (uint32_t i = 0; i < unflushed_count; i++) {
        unflushed[i].clock = atomic_load(event_clock);
    }
    if (fwrite(unflushed, sizeof *unflushed, unflushed_count, acks) != unflushed_count ||
        fflush(acks) != 0) {
        die("cannot write an acknowledgement down", "the file");
    }
    unflushed_count = 0;
}

static void flush(struct thole *client)
{
    if (thole_flush(client) != 0) {
        die("flush", thole_error_text(client));
    }
    write_acks();
}

static void record_outcome(void *context, const struct thole_completion *done)
{
    (void)context;
    if (done->outcome == THOLE_REFUSED && done->reason == THOLE_FULL) {
        return;
    }
    if (done->reason != THOLE_NONE) {
        die(thole_outcome_name(done->outcome), thole_reason_name(done->reason));
    }
    unflushed[unflushed_count++] = (struct journal_ack){done->tag, done->offset};
    if (settings.ack == THOLE_ACK_DURABLE) {
        write_acks();
    }
    acked++;
}

static void clock_open(const char *path)
{
    int fd = open(path, O_RDONLY);
    void *page = MAP_FAILED;
    if (fd >= 0) {
        page = mmap(nullptr, JOURNAL_CLOCK_BYTES, PROT_READ, MAP_SHARED, fd, 0);
        (void)close(fd);
    }
    if (page == MAP_FAILED) {
        die("cannot map the clock", path);
    }
    event_clock = page;
}

static void pause_sometimes(struct prng *prng)
{
    if (prng_below(prng, 100) < PAUSE_PERCENT) {
        const struct timespec pause = {
            .tv_nsec = (long)prng_between(prng, PAUSE_US_MIN, PAUSE_US_MAX) * (long)NS_PER_US};
        (void)nanosleep(&pause, nullptr);
    }
}

/* The session stops when the log is full. Continue it in a new epoch. */
static void session_reopen(struct thole *client)
{
    flush(client);
    if (thole_reopen(client) != 0) {
        die("reopen", thole_error_text(client));
    }
    const struct timespec pause = {.tv_nsec = FULL_PAUSE_MS * NS_PER_MS};
    (void)nanosleep(&pause, nullptr);
}

/* Wait until at most `pending_max` records are pending. */
static void wait_pending(struct thole *client, uint32_t pending_max)
{
    while (thole_pending(client) > pending_max) {
        if (thole_poll(client, -1) < 0) {
            die("poll", thole_error_text(client));
        }
    }
}

static void append_records(struct thole *client, uint64_t seed, uint64_t records)
{
    static uint64_t words[PAYLOAD_BYTES_MAX / PAYLOAD_WORD_BYTES + 1];
    struct prng prng;
    prng_init(&prng, seed);
    uint64_t sequence = 1;
    while (acked < records) {
        uint64_t end = sequence + prng_between(&prng, 1, BURST_MAX);
        for (; sequence < end && acked + thole_pending(client) < records; sequence++) {
            uint32_t bytes = payload_make(seed, sequence, words);
            int result = thole_append(client, words, bytes, sequence);
            if (result == -ESHUTDOWN) {
                session_reopen(client);
            } else if (result != 0) {
                die("append", thole_error_text(client));
            }
        }
        bool all =
            acked + thole_pending(client) == records || prng_below(&prng, WAIT_ALL_ONE_IN) == 0;
        wait_pending(client, all ? 0 : PENDING_MAX);
        if (all || unflushed_count > UNFLUSHED_MAX / 2) {
            flush(client);
        }
        pause_sometimes(&prng);
    }
}

int main(int argc, char **argv)
{
    static const struct option options[] = {
        {"config", required_argument, nullptr, 'c'},
        {"clock", required_argument, nullptr, 'k'},
        {"acks", required_argument, nullptr, 'a'},
        {"seed", required_argument, nullptr, 's'},
        {"records", required_argument, nullptr, 'n'},
        {"early", no_argument, nullptr, 'e'},
        {nullptr, 0, nullptr, 0},
    };
    settings.on_completion = record_outcome;
    uint64_t seed = 1;
    uint64_t records = 0;
    for (int c = 0; (c = getopt_long(argc, argv, "", options, nullptr)) != -1;) {
        switch (c) {
        case 'c':
            settings.config_path = optarg;
            break;
        case 'e':
            settings.ack = THOLE_ACK_EARLY;
            break;
        case 'k':
            clock_open(optarg);
            break;
        case 'a':
            acks = fopen(optarg, "wb");
            break;
        case 's':
            seed = strtoull(optarg, nullptr, 10);
            break;
        case 'n':
            records = strtoull(optarg, nullptr, 10);
            break;
        default:
            return 2;
        }
    }
    if (acks == nullptr || event_clock == nullptr || records == 0) {
        fprintf(stderr, "writer: --config, --clock, --acks and --records are needed\n");
        return 2;
    }
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    if (client == nullptr) {
        die("open", error.text);
    }
    append_records(client, seed, records);
    struct thole_early early = {.size = sizeof early};
    if (thole_get_early(client, &early) != 0 ||
        (early.replicated > 0) != (settings.ack == THOLE_ACK_EARLY)) {
        die("early outcomes", "their number contradicts the setting");
    }
    thole_close(client);
    return 0;
}
