/* fuzz_seal.c: an attacker controls the network between four layers of engine/seal/. It has a key
 * only for handshakes, in which it may say anything.
 *
 * The input is a list of steps of four bytes. No layer may accept as sealed a frame that is
 * changed, invented or repeated, or answer it with more bytes. A layer that encrypts, as all do at
 * first, seals no frame in another way. At the end frames must arrive again.
 */
#include "engine/seal/noise.h"
#include "engine/wire/seal_frames.h"
#include "tests/support/frames.h"
#include "tests/support/seal_world.h"

constexpr uint32_t STEP_BYTES = 4;
constexpr uint32_t STEPS_MAX = 256;
constexpr uint32_t RECORDED_MAX = 8;

/* Enough for a handshake and a frame, if both sides have a worker. */
constexpr uint32_t WORKER_ROUNDS = 4;

/* The saved inputs have these numbers. */
enum step {
    SEND,
    DELIVER,
    SETTLE,
    LOSE,
    CHANGE,
    REPEAT,
    INVENT,
    WAIT,
    RESTART,
    SET_KEYS,
    COMPUTE,
    SIGN_HELLO,
    SIGN_WELCOME,
    FLOOD,
    STEPS,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct seal_world world;
static struct datagram datagram;
static struct datagram recorded[RECORDED_MAX]; /* Handshakes, and frames that were accepted. */
static uint32_t recorded_count;
static bool has_flooded; /* A flood is slow, so an input has only one. */

static struct seal_host *host_at(struct nic_address address)
{
    return &world.hosts[(ip_to_v4(address.ip) - ip_to_v4(world.hosts[0].port.self.ip)) %
                        SEAL_WORLD_HOSTS];
}

static uint64_t refused_hello_count(const struct seal_host *host)
{
    const struct seal_counters *counters = seal_counters(host->layer);
    return counters->hellos_unknown_key + counters->hellos_busy;
}

/* No refusal is longer than the frame. The same burst may refuse a HELLO that has waited. */
static void deliver_forged(struct seal_host *host)
{
    uint32_t before = world.head;
    uint64_t hellos_before = refused_hello_count(host);
    uint32_t longer_count = 0;
    uint32_t count = seal_host_receive(host, &datagram);
    ASSERT(count == 0 || !host->accepted.was_sealed);
    ASSERT(count == 0 || host->accepted.role == host->keys.plain_role);
    for (uint32_t i = before; i != world.head; i++) {
        const struct datagram *sent = &world.sent[i % SEAL_WORLD_FRAMES];
        bool is_refusal = sent->data[offsetof(struct prefix_layout, kind)] == WIRE_REFUSED;
        longer_count += is_refusal && sent->bytes > datagram.bytes;
    }
    ASSERT(longer_count <= refused_hello_count(host) - hellos_before);
}

static void take_next(enum step step, const uint8_t *bytes)
{
    datagram = *seal_world_take(&world);
    struct seal_host *host = host_at(datagram.to);
    if (step == CHANGE) {
        datagram.data[(uint32_t)(bytes[1] | bytes[2] << 8) % datagram.bytes] ^= bytes[3] | 1;
        deliver_forged(host);
    } else if (step == DELIVER) {
        datagram.from.port = (uint16_t)(datagram.from.port + bytes[3] / 128); /* As by a NAT. */
        bool is_sealed = datagram.data[offsetof(struct prefix_layout, form)] != WIRE_PLAIN;
        if (seal_host_receive(host, &datagram) > 0 || !is_sealed) {
            recorded[recorded_count++ % RECORDED_MAX] = datagram;
        }
    }
}

/* A frame with a valid start, whose other bytes are the rest of the input. */
static void invent(struct seal_host *host, const uint8_t *bytes, size_t left)
{
    datagram.bytes = bytes[2];
    datagram.from = world.hosts[bytes[3] % SEAL_WORLD_HOSTS].port.self;
    memset(datagram.data, 0, UINT8_MAX);
    memcpy(datagram.data, bytes, left < datagram.bytes ? left : datagram.bytes);
    struct prefix_layout prefix;
    memcpy(&prefix, datagram.data, sizeof prefix);
    prefix.magic = WIRE_MAGIC;
    prefix.version = WIRE_VERSION;
    prefix.form %= 4;
    prefix.frame_bytes = datagram.bytes;
    prefix.cluster = SEAL_WORLD_CLUSTER;
    memcpy(datagram.data, &prefix, sizeof prefix);
    deliver_forged(host);
}

static int write_low_order_point(uint8_t *out, const uint8_t *secret)
{
    (void)secret;
    memset(out, 0, CRYPTO_KEY_BYTES);
    return 0;
}

/* Take a HELLO from the network. With its sender's key, either change one byte of it, or answer it
 * with the rest of the input as the grant. */
static void sign(enum step step, const uint8_t *bytes, size_t left)
{
    struct hello_layout hello;
    datagram = *seal_world_take(&world);
    memcpy(&hello, datagram.data, sizeof hello);
    if (hello.prefix.kind != WIRE_HELLO) {
        return;
    }
    struct seal_host *sender = host_at(datagram.from);
    struct sodium sodium = sender->sodium;
    sodium.x25519_base = (bytes[1] & 1) != 0 ? write_low_order_point : sodium.x25519_base;
    enum suite suite = (enum suite)hello.suite;
    sodium.has_aes |= suite == SUITE_AESGCM; /* The sender may have restarted without it. */
    ((uint8_t *)&hello)[bytes[2] % NOISE_PROLOGUE_BYTES] ^= step == SIGN_HELLO ? bytes[3] : 0;
    struct noise noise;
    noise_init(&sodium, &noise, suite, sender->keys.keys[0].secret, &hello);
    memset(noise.secret, bytes[1], sizeof noise.secret);
    if (step == SIGN_HELLO) {
        noise_write_first(&sodium, &noise, hello.message);
        memcpy(datagram.data, &hello, sizeof hello);
        recorded[recorded_count++ % RECORDED_MAX] = datagram;
        deliver_forged(host_at(datagram.to));
        return;
    }
    struct grant_layout grant = {};
    memcpy(&grant, bytes + 2, left - 2 < sizeof grant ? left - 2 : sizeof grant);
    struct welcome_layout welcome = {.prefix = hello.prefix};
    welcome.prefix.kind = WIRE_WELCOME;
    welcome.prefix.frame_bytes = sizeof welcome;
    welcome.prefix.from = 0;
    welcome.prefix.to = hello.prefix.from;
    bool is_written = noise_read_first(&sodium, &noise, hello.message) &&
                      noise_write_second(&sodium, &noise, &grant, sizeof grant, welcome.message);
    ASSERT(is_written);
    memcpy(datagram.data, &welcome, sizeof welcome);
    datagram.bytes = sizeof welcome;
    datagram.from = datagram.to;
    deliver_forged(sender);
}

/* Repeat a recorded frame `count` times, from one port after the other. */
static void repeat(struct seal_host *host, const uint8_t *bytes, uint32_t count)
{
    datagram = recorded[bytes[2] % recorded_count % RECORDED_MAX];
    datagram.from.port = (uint16_t)(datagram.from.port + bytes[3] / 16);
    for (uint32_t i = 0; i < count; i++, datagram.from.port++) {
        deliver_forged(host);
    }
}

/* The step COMPUTE does the work of a worker. */
static void ignore_wake(void *context)
{
    (void)context;
}

static void compute(struct seal_host *host)
{
    seal_compute(host->layer);
    ASSERT(seal_host_receive(host, nullptr) == 0);
}

static void set_keys(struct seal_host *host, const uint8_t *bytes)
{
    host->keys.encrypts = (bytes[2] & 1) != 0;
    if (host->config.node != 0) {
        host->keys.sends_plain = (bytes[2] & 2) != 0;
        host->keys.plain_role = (enum nic_role)(bytes[3] % (NIC_ROLE_NODE + 1));
        host->keys.count = NIC_ROLE_NODE - (bytes[2] >> 2) % NIC_ROLE_NODE;
    }
    seal_set_keys(host->layer, &host->keys);
}

static void run_step(const uint8_t *bytes, size_t left)
{
    struct seal_host *host = &world.hosts[bytes[1] % SEAL_WORLD_HOSTS];
    enum step step = (enum step)(bytes[0] % STEPS);
    if (step == SEND) {
        seal_world_frame(host, &world.hosts[bytes[2] % SEAL_WORLD_HOSTS],
                         frame_kinds[bytes[3] % frame_kind_count], &datagram);
        seal_host_send(host, &datagram);
    } else if (step == SETTLE) {
        seal_world_settle(&world);
    } else if (step <= CHANGE && world.head != world.tail) {
        take_next(step, bytes);
    } else if (step == REPEAT && recorded_count > 0) {
        repeat(host, bytes, 1);
    } else if (step == FLOOD && recorded_count > 0 && !has_flooded) {
        has_flooded = true;
        repeat(host, bytes, SEAL_HELLOS_WAITING + 4);
    } else if ((step == SIGN_HELLO || step == SIGN_WELCOME) && world.head != world.tail) {
        sign(step, bytes, left);
    } else if (step == COMPUTE) {
        compute(host);
    } else if (step == INVENT) {
        invent(host, bytes, left);
    } else if (step == WAIT) {
        world.now_ns += 1ull << bytes[2] % 41;
        ASSERT(seal_host_receive(host, nullptr) == 0);
    } else if (step == RESTART) {
        host->sodium.has_aes &= (bytes[2] & 1) == 0;
        host->sodium.bulk = (bytes[2] & 4) == 0 ? host->sodium.bulk : (struct bulk_aes){};
        host->config.renew_frames = SEAL_HELD_FRAMES << bytes[3] % 4;
        seal_host_restart(host);
        if ((bytes[2] & 2) != 0) {
            seal_set_worker(host->layer, (struct seal_worker){ignore_wake, nullptr});
        }
    } else if (step == SET_KEYS) {
        set_keys(host, bytes);
    }
}

/* Check the frames that were sent since the ring's head was at `first`. */
static void check_encryption(uint32_t first)
{
    for (uint32_t i = first; i != world.head; i++) {
        const struct datagram *sent = &world.sent[i % SEAL_WORLD_FRAMES];
        ASSERT(!host_at(sent->from)->keys.encrypts ||
               sent->data[offsetof(struct prefix_layout, form)] != WIRE_AUTHENTICATED);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    world.is_untouched = true;
    seal_world_open(&world, 1);
    recorded_count = 0;
    has_flooded = false;
    for (uint32_t i = 0; i < SEAL_WORLD_HOSTS; i++) {
        set_keys(&world.hosts[i], (const uint8_t[STEP_BYTES]){[2] = 1});
    }
    for (size_t at = 0; at + STEP_BYTES <= size && at < STEPS_MAX * STEP_BYTES; at += STEP_BYTES) {
        uint32_t first = world.head;
        run_step(data + at, size - at);
        check_encryption(first);
    }
    struct seal_host *node = &world.hosts[0];
    struct seal_host *client = &world.hosts[SEAL_WORLD_NODES];
    set_keys(node, (const uint8_t[STEP_BYTES]){0});
    world.tail = world.head;
    uint32_t before = node->accepted_count;
    for (uint32_t i = 0; i < 2 * SEAL_HELLOS_WAITING && node->accepted_count == before; i++) {
        world.now_ns += SEAL_IDLE_NS;
        seal_world_frame(client, node, WIRE_STATUS, &datagram);
        seal_host_send(client, &datagram);
        for (uint32_t round = 0; round < WORKER_ROUNDS; round++) {
            compute(client);
            compute(node);
            seal_world_settle(&world);
        }
    }
    ASSERT(node->accepted_count > before);
    seal_world_close(&world);
    return 0;
}
