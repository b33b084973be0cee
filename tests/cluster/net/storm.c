/* storm.c: sends invalid and forged datagrams to the nodes of a test cluster, as fast as one thread
 * can.
 *
 * storm --to A:P[,A:P..] --cluster HEX --kinds K[,K..] --seed N [--from A] [--bytes-max N]
 *       [--count N | --seconds S] [--listen S]
 *
 * The kinds:
 *     random   random bytes of any length
 *     tiny     the first bytes of a valid frame, shorter than a header
 *     long     a correct magic number and random bytes, of the largest length
 *     cluster  valid frames of every kind, of another cluster
 *     crc      valid frames of a client, but with a wrong checksum
 *     forged   valid frames that claim to come from a node of the cluster
 *
 * The seed determines a pool of datagrams, which is created first and then sent again and again.
 * Replies to the sender's port are counted, also for `--listen` seconds after the last datagram.
 * Prints {"sent": N, "unsent": N, "replies": N, "refusals": N, "seconds": S}. The refusals are
 * those replies by which a node asks for a key. SIGTERM ends the sending.
 */
#define _GNU_SOURCE /* sendmmsg */
#include "tests/support/frames.h"

#include "engine/base/time/units.h"
#include "engine/wire/seal_frames.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t POOL_FRAMES = 2048;
constexpr uint32_t BURST = 64;
constexpr uint32_t TARGETS_MAX = 8;
constexpr uint32_t NODES = 3;
constexpr uint32_t BYTES_USUAL = 1472;
constexpr int BUFFER_BYTES = 4 << 20;

enum kind { KIND_RANDOM, KIND_TINY, KIND_LONG, KIND_CLUSTER, KIND_CRC, KIND_FORGED, KIND_COUNT };
static const char *const kind_names[] = {"random", "tiny", "long", "cluster", "crc", "forged"};

struct options {
    struct sockaddr_in from;
    struct sockaddr_in to[TARGETS_MAX];
    uint32_t to_count;
    enum kind kinds[KIND_COUNT];
    uint32_t kind_count;
    uint64_t cluster;
    uint64_t seed;
    uint64_t count;
    uint32_t bytes_max;
    double seconds;
    double listen;
};

struct datagram {
    uint32_t bytes;
    uint8_t data[FRAME_BYTES_MAX];
};

static struct datagram pool[POOL_FRAMES];
static volatile sig_atomic_t stopped;

static void stop(int signal_number)
{
    (void)signal_number;
    stopped = 1;
}

static uint64_t now_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_SEC + (uint64_t)now.tv_nsec;
}

static void bytes_random(struct prng *prng, uint8_t *bytes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        bytes[i] = (uint8_t)prng_next(prng);
    }
}

/* Create a valid frame of at most `bytes_max`. `number` is the index of its target. */
static uint32_t frame_create(struct prng *prng,
                             const struct options *options,
                             enum kind kind,
                             uint32_t number,
                             uint8_t *bytes)
{
    static uint8_t payload[FRAME_BYTES_MAX];
    struct wire_frame frame;
    uint32_t frame_bytes;
    do {
        bool from_client;
        do {
            frame_random(prng, frame_kinds[prng_below(prng, frame_kind_count)], &frame, payload);
            from_client = frame.header.from == 0;
        } while ((kind == KIND_CRC && !from_client) ||
                 (kind == KIND_FORGED && frame.header.kind >= WIRE_REQUEST));
        frame.header.cluster = kind == KIND_CLUSTER ? options->cluster ^ 1 : options->cluster;
        frame.header.group = 0;
        frame.header.to_incarnation = 0;
        frame.header.to = from_client ? 0 : (uint8_t)(number + 1);
        if (kind == KIND_FORGED) {
            frame.header.from = (uint8_t)((number + prng_between(prng, 1, NODES - 1)) % NODES + 1);
        }
        bool message = frame.header.kind <= WIRE_APPEND || frame.header.kind == WIRE_TIMEOUT_NOW;
        if (message) {
            frame.message.to = frame.header.to;
            frame.message.from = frame.header.from;
        }
        frame_bytes = frame_write(&frame, bytes);
    } while (frame_bytes > options->bytes_max);
    return frame_bytes;
}

static void datagram_create(struct prng *prng,
                            const struct options *options,
                            enum kind kind,
                            uint32_t number,
                            struct datagram *datagram)
{
    static const uint32_t magic = WIRE_MAGIC;
    uint8_t *data = datagram->data;
    switch (kind) {
    case KIND_RANDOM:
        datagram->bytes = (uint32_t)prng_between(prng, 1, options->bytes_max);
        bytes_random(prng, data, datagram->bytes);
        return;
    case KIND_TINY:
        (void)frame_create(prng, options, KIND_CRC, number, data);
        datagram->bytes = (uint32_t)prng_below(prng, WIRE_HEADER_BYTES);
        return;
    case KIND_LONG:
        datagram->bytes = options->bytes_max;
        bytes_random(prng, data, datagram->bytes);
        memcpy(data, &magic, sizeof magic);
        return;
    case KIND_CLUSTER:
    case KIND_FORGED:
        datagram->bytes = frame_create(prng, options, kind, number, data);
        return;
    case KIND_CRC:
        datagram->bytes = frame_create(prng, options, kind, number, data);
        data[16] ^= (uint8_t)prng_between(prng, 1, 255); /* Its checksum. */
        return;
    case KIND_COUNT:
        break;
    }
    abort();
}

/* ---- The command line. ---- */

static bool address_parse(const char *text, struct sockaddr_in *address)
{
    char host[32];
    const char *colon = strchr(text, ':');
    size_t host_bytes = colon == nullptr ? strlen(text) : (size_t)(colon - text);
    if (host_bytes >= sizeof host) {
        return false;
    }
    memcpy(host, text, host_bytes);
    host[host_bytes] = '\0';
    *address = (struct sockaddr_in){
        .sin_family = AF_INET,
        .sin_port = htons(colon == nullptr ? 0 : (uint16_t)strtoul(colon + 1, nullptr, 10)),
    };
    return inet_pton(AF_INET, host, &address->sin_addr) == 1;
}

static bool targets_parse(char *text, struct options *options)
{
    char *rest = nullptr;
    for (char *word = strtok_r(text, ",", &rest); word != nullptr;
         word = strtok_r(nullptr, ",", &rest)) {
        if (options->to_count == TARGETS_MAX ||
            !address_parse(word, &options->to[options->to_count++])) {
            return false;
        }
    }
    return options->to_count > 0;
}

static bool kinds_parse(char *text, struct options *options)
{
    char *rest = nullptr;
    for (char *word = strtok_r(text, ",", &rest); word != nullptr;
         word = strtok_r(nullptr, ",", &rest)) {
        uint32_t kind = 0;
        while (kind < KIND_COUNT && strcmp(word, kind_names[kind]) != 0) {
            kind++;
        }
        if (kind == KIND_COUNT || options->kind_count == KIND_COUNT) {
            return false;
        }
        options->kinds[options->kind_count++] = (enum kind)kind;
    }
    return options->kind_count > 0;
}

static bool option_parse(const char *name, char *value, struct options *options)
{
    if (strcmp(name, "--to") == 0) {
        return targets_parse(value, options);
    }
    if (strcmp(name, "--kinds") == 0) {
        return kinds_parse(value, options);
    }
    if (strcmp(name, "--from") == 0) {
        return address_parse(value, &options->from);
    }
    if (strcmp(name, "--cluster") == 0) {
        options->cluster = strtoull(value, nullptr, 16);
    } else if (strcmp(name, "--seed") == 0) {
        options->seed = strtoull(value, nullptr, 10);
    } else if (strcmp(name, "--count") == 0) {
        options->count = strtoull(value, nullptr, 10);
    } else if (strcmp(name, "--seconds") == 0) {
        options->seconds = strtod(value, nullptr);
    } else if (strcmp(name, "--listen") == 0) {
        options->listen = strtod(value, nullptr);
    } else if (strcmp(name, "--bytes-max") == 0) {
        options->bytes_max = (uint32_t)strtoul(value, nullptr, 10);
    } else {
        return false;
    }
    return options->bytes_max >= FRAME_BYTES_MIN && options->bytes_max <= FRAME_BYTES_MAX;
}

static bool options_parse(int count, char **texts, struct options *options)
{
    *options = (struct options){
        .from = {.sin_family = AF_INET},
        .bytes_max = BYTES_USUAL,
        .count = UINT64_MAX,
        .seconds = 1e9,
    };
    for (int i = 1; i < count; i += 2) {
        if (i + 1 == count || !option_parse(texts[i], texts[i + 1], options)) {
            fprintf(stderr, "storm: bad or incomplete option `%s`\n", texts[i]);
            return false;
        }
    }
    return options->to_count > 0 && options->kind_count > 0;
}

/* ---- Sending and receiving. ---- */

struct tally {
    uint64_t sent;
    uint64_t unsent;
    uint64_t replies;
    uint64_t refusals;
};

/* Count the datagrams that have arrived at this port. */
static void count_replies(int fd, struct tally *tally)
{
    struct prefix_layout prefix;
    ssize_t bytes;
    while ((bytes = recv(fd, &prefix, sizeof prefix, MSG_DONTWAIT | MSG_TRUNC)) >= 0) {
        tally->replies++;
        tally->refusals += bytes == sizeof(struct refused_layout) && prefix.kind == WIRE_REFUSED;
    }
}

static void send_all(int fd, struct options *options, struct tally *tally)
{
    struct mmsghdr messages[BURST];
    struct iovec parts[BURST];
    uint64_t begin_ns = now_ns();
    uint64_t limit_ns = (uint64_t)(options->seconds * 1e9);
    uint64_t created = 0;
    while (stopped == 0 && created < options->count && now_ns() - begin_ns < limit_ns) {
        uint64_t left = options->count - created;
        uint32_t burst = left < BURST ? (uint32_t)left : BURST;
        for (uint32_t i = 0; i < burst; i++, created++) {
            struct datagram *datagram = &pool[created % POOL_FRAMES];
            parts[i] = (struct iovec){datagram->data, datagram->bytes};
            messages[i].msg_hdr = (struct msghdr){
                .msg_name = &options->to[created % options->to_count],
                .msg_namelen = sizeof options->to[0],
                .msg_iov = &parts[i],
                .msg_iovlen = 1,
            };
        }
        for (uint32_t at = 0; at < burst;) {
            int accepted = sendmmsg(fd, messages + at, burst - at, 0);
            tally->sent += accepted > 0 ? (uint32_t)accepted : 0;
            tally->unsent += accepted > 0 ? 0 : 1;
            at += accepted > 0 ? (uint32_t)accepted : 1;
        }
        count_replies(fd, tally);
    }
}

int main(int count, char **texts)
{
    struct options options;
    if (!options_parse(count, texts, &options)) {
        fprintf(stderr, "usage: see the head of tests/cluster/net/storm.c\n");
        return 2;
    }
    struct prng prng;
    prng_init(&prng, options.seed);
    for (uint32_t i = 0; i < POOL_FRAMES; i++) {
        enum kind kind = options.kinds[prng_below(&prng, options.kind_count)];
        datagram_create(&prng, &options, kind, i % options.to_count, &pool[i]);
    }
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    int bytes = BUFFER_BYTES;
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes) != 0 ||
        bind(fd, (const struct sockaddr *)&options.from, sizeof options.from) != 0) {
        perror("storm");
        return 1;
    }
    struct sigaction action = {.sa_handler = stop};
    (void)sigaction(SIGTERM, &action, nullptr);
    struct tally tally = {0};
    uint64_t begin_ns = now_ns();
    send_all(fd, &options, &tally);
    uint64_t end_ns = now_ns();
    uint64_t until_ns = end_ns + (uint64_t)(options.listen * 1e9);
    while (now_ns() < until_ns) {
        struct timespec delay = {.tv_nsec = 1000000};
        (void)nanosleep(&delay, nullptr);
        count_replies(fd, &tally);
    }
    printf("{\"sent\": %" PRIu64 ", \"unsent\": %" PRIu64 ", \"replies\": %" PRIu64
           ", \"refusals\": %" PRIu64 ", \"seconds\": %.3f}\n",
           tally.sent, tally.unsent, tally.replies, tally.refusals,
           (double)(end_ns - begin_ns) / 1e9);
    (void)close(fd);
    return 0;
}
