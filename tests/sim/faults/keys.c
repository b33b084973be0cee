/* keys.c: every host has a key, and every frame crosses the network sealed.
 *
 * The shipped layer stands between the checks of link.c, which read plain frames, and the network.
 * The nodes have workers for their handshakes, and clients have none.
 * Channels are short, and hosts differ in encryption and AES instructions. A forger
 * without a key repeats, changes and invents frames, also from the addresses of other hosts.
 *
 * Invariants: no key and nonce are used twice. A layer accepts only what the layer at the sender's
 * address has sent to it, and only once. The forger gets no more bytes than it sent.
 */
#include "tests/sim/sim.h"

#include "engine/base/siphash.h"
#include "engine/seal/crypto.h"
#include "engine/seal/internal.h"
#include "engine/wire/seal_frames.h"
#include "tests/sim/library/process.h"
#include "tests/support/frames.h"

constexpr uint32_t STRAY_HOST = SIM_ENDPOINTS_MAX;
constexpr uint32_t HOSTS_MAX = SIM_ENDPOINTS_MAX + 1u;
constexpr uint32_t DIGESTS_MAX = 1u << 23; /* Of one seed. */
constexpr uint32_t RECORDED_MAX = 64;
constexpr uint32_t WORKER_NS = 200'000;
/* Of the frames that a node sends: it changes to the other node key. */
constexpr uint32_t ROTATION_PPM = 300;

enum { NODE_KEY, OTHER_NODE_KEY, ADMIN_KEY, WRITER_KEY, KEY_COUNT };
enum digest_kind { USED_NONCE, SENT_FRAME, ACCEPTED_FRAME };

struct host {
    struct nic port; /* First member. */
    struct nic *layer;
    struct sodium sodium;
    struct seal_keys keys;
    const struct sim_frame *arrived;
    uint64_t wake_ns;
    uint64_t compute_ns; /* When its worker runs next. */
    uint32_t endpoint;
};

/* libsodium's functions have no context, so this is not a part of struct sim. */
static struct {
    struct sim *sim;
    struct prng prng;
    struct sodium sodium;
    struct seal_key keys[KEY_COUNT];
    uint32_t renew_frames;
    uint64_t renew_ns;
    uint32_t forger_ppm;
    uint32_t recorded_count;
    uint64_t forger_credit_bytes;
    uint32_t digest_count;
    uint32_t used_slots[DIGESTS_MAX / 2];
    uint64_t digests[DIGESTS_MAX];
    struct sim_frame recorded[RECORDED_MAX];
    struct host hosts[HOSTS_MAX];
} world;

/* ---- What has happened in this seed. ---- */

/* Returns whether the set had these bytes, and adds them if `adds`. */
static bool
digest_has(enum digest_kind kind, uint64_t context, const void *bytes, uint32_t count, bool adds)
{
    uint64_t digest = siphash((struct siphash_key){{kind, context}}, bytes, count) | 1;
    uint32_t slot = (uint32_t)(digest >> 32) % DIGESTS_MAX;
    while (world.digests[slot] != 0 && world.digests[slot] != digest) {
        slot = (slot + 1) % DIGESTS_MAX;
    }
    bool had = world.digests[slot] != 0;
    if (!had && adds) {
        ASSERT(world.digest_count < DIGESTS_MAX / 2);
        world.used_slots[world.digest_count++] = slot;
        world.digests[slot] = digest;
    }
    return had;
}

/* An expanded key of AES-256 begins with the key itself. */
static void nonce_use(const void *key, const uint8_t *nonce)
{
    uint64_t counter = 0;
    memcpy(&counter, nonce + 4, sizeof counter);
    if (digest_has(USED_NONCE, counter, key, CRYPTO_KEY_BYTES, true)) {
        sim_violation(world.sim, "a key and a nonce are used twice");
    }
}

/* NOLINTBEGIN(readability-function-size): libsodium chose the parameters. */
/* clang-format off */
static int aes_seal(uint8_t *out, uint8_t *tag, unsigned long long *tag_bytes, const uint8_t *in,
                    unsigned long long in_bytes, const uint8_t *data, unsigned long long data_bytes,
                    const uint8_t *unused, const uint8_t *nonce,
                    const struct crypto_aead_aes256gcm_state_ *key)
{
    nonce_use(key, nonce);
    return world.sodium.aes_seal(out, tag, tag_bytes, in, in_bytes, data, data_bytes, unused, nonce,
                                 key);
}

static int chacha_seal(uint8_t *out, uint8_t *tag, unsigned long long *tag_bytes, const uint8_t *in,
                       unsigned long long in_bytes, const uint8_t *data,
                       unsigned long long data_bytes, const uint8_t *unused, const uint8_t *nonce,
                       const uint8_t *key)
{
    nonce_use(key, nonce);
    world.sim->totals->covers.sealed_by_chacha++;
    return world.sodium.chacha_seal(out, tag, tag_bytes, in, in_bytes, data, data_bytes, unused,
                                    nonce, key);
}
/* clang-format on */
/* NOLINTEND(readability-function-size) */

static bool frame_has(enum digest_kind kind, const struct sim_frame *frame, bool adds)
{
    return digest_has(kind, (uint64_t)frame->from << 8 | frame->to, frame->data, frame->bytes,
                      adds);
}

/* ---- The forger. ---- */

static uint64_t draw(uint64_t bound)
{
    return prng_below(&world.prng, bound);
}

static void fill_random(void *context, uint8_t *out, uint32_t bytes)
{
    (void)context;
    for (uint32_t i = 0; i < bytes; i++) {
        out[i] = (uint8_t)prng_next(&world.prng);
    }
}

static void forge_refusal(struct sim *sim, const struct sim_frame *frame)
{
    struct refused_layout refused = {.cause = (uint8_t)draw(WIRE_REFUSED_SUITE + 2)};
    memcpy(&refused.prefix, frame->data, sizeof refused.prefix);
    refused.prefix.kind = WIRE_REFUSED;
    refused.prefix.form = WIRE_PLAIN;
    refused.prefix.frame_bytes = sizeof refused;
    link_inject(sim, frame->to, frame->from, (const uint8_t *)&refused, sizeof refused);
}

/* It sees `frame` leave. It repeats only frames that have arrived: others would merely be late. */
static void forge(struct sim *sim, const struct sim_frame *frame)
{
    static uint8_t bytes[FRAME_BYTES_MAX];
    struct sim_cover_counters *covers = &sim->totals->covers;
    uint32_t from = draw(4) == 0 ? SIM_UNKNOWN_SENDER : frame->from;
    uint64_t choice = draw(6);
    memcpy(bytes, frame->data, frame->bytes);
    if (choice == 0) {
        covers->forged_refusals++;
        forge_refusal(sim, frame);
    } else if (choice == 1) {
        covers->forged_changes++;
        bytes[draw(frame->bytes)] ^= (uint8_t)(1u << draw(8));
        link_inject(sim, from, frame->to, bytes, frame->bytes);
    } else if (choice == 2) { /* The right channel and any counter, or a plain frame. */
        covers->forged_inventions++;
        uint32_t kept_bytes = draw(2) == 0 ? offsetof(struct prefix_layout, counter) : frame->bytes;
        fill_random(nullptr, bytes + kept_bytes, frame->bytes - kept_bytes);
        memcpy(bytes + offsetof(struct prefix_layout, cluster), &(uint64_t){SIM_CLUSTER}, 8);
        if (kept_bytes == frame->bytes) {
            bytes[offsetof(struct prefix_layout, form)] = WIRE_PLAIN;
            memset(bytes + offsetof(struct prefix_layout, counter), 0, sizeof(uint32_t));
            memset(bytes + WIRE_TAG_OFFSET, 0, WIRE_TAG_BYTES);
            frame_reseal(bytes, frame->bytes);
        }
        link_inject(sim, from, frame->to, bytes, frame->bytes);
    } else if (world.recorded_count > 0) {
        covers->forged_repeats++;
        const struct sim_frame *old = &world.recorded[draw(world.recorded_count)];
        bool is_reflected = draw(8) == 0;
        from = from == SIM_UNKNOWN_SENDER ? from : is_reflected ? old->to : old->from;
        link_inject(sim, from, is_reflected ? old->from : old->to, old->data, old->bytes);
    }
}

static void record(const struct sim_frame *frame)
{
    if (!frame->copy && draw(link_frame_kind(frame) == WIRE_HELLO ? 2 : 32) == 0) {
        uint64_t at =
            world.recorded_count < RECORDED_MAX ? world.recorded_count++ : draw(RECORDED_MAX);
        memcpy(&world.recorded[at], frame, offsetof(struct sim_frame, data) + frame->bytes);
    }
}

/* ---- The port below a layer. ---- */

static uint32_t rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    (void)frames_max;
    struct host *host = (struct host *)(void *)nic;
    const struct sim_frame *frame = host->arrived;
    host->arrived = nullptr;
    if (frame != nullptr) {
        frames[0] = (struct nic_frame){.data = frame->data,
                                       .bytes = frame->bytes,
                                       .from = {link_address(frame->from).ip, frame->from_port}};
    }
    return frame != nullptr;
}

static void rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)nic;
    (void)frames;
    (void)count;
}

static uint32_t tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct host *host = (struct host *)(void *)nic;
    struct sim *sim = world.sim;
    for (uint32_t i = 0; i < count; i++) {
        struct sim_frame *frame =
            link_route(sim, host->endpoint, host == &world.hosts[STRAY_HOST], &sends[i]);
        if (frame == nullptr) {
            continue;
        }
        if (frame->to == SIM_UNKNOWN_SENDER) {
            if (frame->bytes > world.forger_credit_bytes) {
                sim_violation(sim, "the forger gets more bytes than it has sent");
            }
            world.forger_credit_bytes -= frame->bytes;
        }
        (void)frame_has(SENT_FRAME, frame, true);
        if (!sim->calm && sim_happens(&world.prng, world.forger_ppm)) {
            forge(sim, frame);
        }
        link_carry(sim, frame, false); /* The layer must drop a duplicate of any request. */
    }
    return count;
}

static const struct nic_ops ops = {
    .rx_burst = rx_burst, .rx_release = rx_release, .tx_burst = tx_burst};

/* ---- The layers. ---- */

static uint64_t now_ns(void *context)
{
    return ((const struct sim *)context)->now_ns;
}

/* A worker usually runs soon, but its thread may wait for a CPU. */
static void wake_worker(void *context)
{
    struct host *host = context;
    if (host->compute_ns == SIM_NEVER) {
        uint64_t longest_ns = draw(16) == 0 ? world.sim->swarm.election_min_ns / 8 : WORKER_NS;
        host->compute_ns = world.sim->now_ns + draw(longest_ns);
    }
}

static void host_close(struct host *host)
{
    if (host->layer != nullptr) {
        const struct seal_counters *counters = seal_counters(host->layer);
        struct sim_cover_counters *covers = &world.sim->totals->covers;
        covers->handshakes += counters->hellos_answered;
        covers->replays_dropped += counters->rx_replayed;
        covers->wrong_tags += counters->rx_wrong_tag;
        covers->held_frames += counters->tx_held;
        (void)seal_unwrap(host->layer);
        host->layer = nullptr;
    }
}

void keys_open(struct sim *sim, uint32_t endpoint, bool is_stray)
{
    struct host *host = &world.hosts[is_stray ? STRAY_HOST : endpoint];
    bool is_node = endpoint < sim->swarm.node_count;
    host_close(host);
    host->port = (struct nic){.ops = &ops, .frame_bytes_max = FRAME_BYTES_MAX};
    host->endpoint = endpoint;
    host->arrived = nullptr;
    host->wake_ns = SIM_NEVER;
    host->sodium = world.sodium;
    host->sodium.has_aes &= draw(8) != 0;
    host->sodium.bulk = (struct bulk_aes){0}; /* So the next two see every nonce. */
    host->sodium.aes_seal = aes_seal;
    host->sodium.chacha_seal = chacha_seal;
    host->keys.count = KEY_COUNT;
    bool is_admin = endpoint < SIM_FIRST_PROGRAM || endpoint == SIM_LIBRARY_ENDPOINT;
    host->keys.own = is_node ? NODE_KEY : is_admin ? ADMIN_KEY : WRITER_KEY;
    host->keys.encrypts = draw(4) == 0;
    memcpy(host->keys.keys, world.keys, sizeof world.keys);
    struct seal_config config = {
        .keys = &host->keys,
        .cluster = SIM_CLUSTER,
        .node = is_node ? (uint8_t)(endpoint + 1) : 0,
        .destinations_max = SIM_NODES_MAX + 1,
        .clients_max = 2 * SIM_PROGRAMS_MAX * (2 * SEAL_ADDRESS_CHANNELS + 1),
        .renew_frames = world.renew_frames,
        .renew_ns = world.renew_ns,
        .environment = {now_ns, fill_random, sim, &host->sodium},
    };
    struct fault fault;
    struct nic *layer = &host->port;
    const bool process_runs = process_is_running();
    process_set_running(false); /* The layer must outlive the library's process. */
    int result = seal_open(&layer, &config, &fault);
    process_set_running(process_runs);
    ASSERT(result == 0);
    host->layer = layer;
    host->compute_ns = SIM_NEVER;
    if (is_node) {
        seal_set_worker(layer, (struct seal_worker){wake_worker, host});
    }
}

static bool is_running(const struct sim *sim, const struct host *host)
{
    if (host->layer == nullptr || host == &world.hosts[STRAY_HOST]) {
        return host->layer != nullptr && sim->stray.state == SIM_STRAY_RUNS;
    }
    return host->endpoint >= sim->swarm.node_count || sim->nodes[host->endpoint].state == SIM_UP ||
           sim->nodes[host->endpoint].state == SIM_REPAIRING;
}

static void plan_poll(struct sim *sim, struct host *host)
{
    uint64_t due_ns = seal_deadline_ns(host->layer);
    if (due_ns < host->wake_ns) {
        host->wake_ns = due_ns > sim->now_ns ? due_ns : sim->now_ns + 1;
        queue_push(&sim->queue, &(struct sim_event){.at_ns = host->wake_ns,
                                                    .kind = SIM_LAYER,
                                                    .target = (uint32_t)(host - world.hosts)});
    }
}

void keys_poll(struct sim *sim, uint32_t target)
{
    struct host *host = &world.hosts[target];
    struct nic_frame none;
    if (is_running(sim, host) && host->wake_ns <= sim->now_ns) {
        host->wake_ns = SIM_NEVER;
        if (host->compute_ns <= sim->now_ns) { /* A layer polls while it waits for its worker. */
            host->compute_ns = SIM_NEVER;
            seal_compute(host->layer);
        }
        uint32_t count = nic_rx_burst(host->layer, &none, 1);
        ASSERT(count == 0);
        plan_poll(sim, host);
    }
}

void keys_send(struct sim *sim, const struct sim_frame *frame, struct nic_address to)
{
    struct host *host = &world.hosts[frame->from_stray ? STRAY_HOST : frame->from];
    if (host->layer == nullptr) { /* A scripted client never restarts. */
        keys_open(sim, frame->from, false);
    }
    if (host->keys.own <= OTHER_NODE_KEY && sim_happens(&world.prng, ROTATION_PPM)) {
        sim->totals->covers.keys_rotated++;
        host->keys.own = host->keys.own == NODE_KEY ? OTHER_NODE_KEY : NODE_KEY;
        seal_set_keys(host->layer, &host->keys);
    }
    uint32_t head_bytes = wire_head_bytes((enum wire_kind)link_frame_kind(frame));
    struct nic_send send = {.to = to,
                            .head = frame->data,
                            .body = frame->bytes > head_bytes ? frame->data + head_bytes : nullptr,
                            .head_bytes = head_bytes,
                            .body_bytes = frame->bytes - head_bytes};
    (void)nic_tx_burst(host->layer, &send, 1);
    plan_poll(sim, host);
}

bool keys_receive(struct sim *sim, struct sim_frame *frame)
{
    struct host *host = &world.hosts[frame->to_stray ? STRAY_HOST : frame->to];
    if (!is_running(sim, host) || host->endpoint != frame->to) {
        return false;
    }
    world.forger_credit_bytes += frame->from == SIM_UNKNOWN_SENDER ? frame->bytes : 0;
    record(frame);
    host->arrived = frame;
    struct nic_frame opened;
    uint32_t count = nic_rx_burst(host->layer, &opened, 1);
    plan_poll(sim, host);
    if (count == 0) {
        return false;
    }
    if (!frame_has(SENT_FRAME, frame, false)) {
        sim_violation(sim, "%u accepts a frame that %u has not sent to it", frame->to + 1,
                      frame->from + 1);
    }
    if (frame_has(ACCEPTED_FRAME, frame, true)) {
        sim_violation(sim, "%u accepts a frame of %u twice", frame->to + 1, frame->from + 1);
    }
    memcpy(frame->data, opened.data, opened.bytes);
    frame_reseal(frame->data, frame->bytes); /* The checks of link.c want a CRC. */
    frame->role = opened.role;
    nic_rx_release(host->layer, &opened, 1);
    return true;
}

/* ---- The run. ---- */

void keys_begin(struct sim *sim)
{
    static const enum nic_role roles[] = {NIC_ROLE_NODE, NIC_ROLE_NODE, NIC_ROLE_ADMIN,
                                          NIC_ROLE_WRITER};
    struct fault fault;
    world.sim = sim;
    if (world.sodium.library == nullptr && crypto_load(&world.sodium, &fault) != 0) {
        sim_violation(sim, "%s", fault.text);
    }
    for (uint32_t i = 0; i < HOSTS_MAX; i++) {
        host_close(&world.hosts[i]);
    }
    while (world.digest_count > 0) {
        world.digests[world.used_slots[--world.digest_count]] = 0;
    }
    for (uint32_t i = 0; i < KEY_COUNT; i++) {
        world.keys[i].role = roles[i];
        fill_random(nullptr, world.keys[i].secret, KEY_SECRET_BYTES);
    }
    world.renew_frames = 256u << draw(6);
    world.renew_ns = (20 + draw(200)) * sim->swarm.election_max_ns;
    world.forger_ppm = 1000u << draw(7);
    world.recorded_count = 0;
    world.forger_credit_bytes = 0;
}

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    prng_init(&world.prng, prng_next(prng));
    swarm->has_keys = true;
}

/* A request is lost if it finds no channel, so a channel must outlast the longest pause between a
 * client's repeats. Real ones last ten minutes. */
static void settle(struct sim *sim)
{
    (void)sim;
    world.renew_ns = SEAL_RENEW_NS;
    for (uint32_t i = 0; i < HOSTS_MAX; i++) {
        if (world.hosts[i].layer != nullptr) {
            to_seal(world.hosts[i].layer)->config.renew_ns = SEAL_RENEW_NS;
        }
    }
}

/* clang-format off */
static const char *const states[] = {
    "handshakes", "sealed_by_chacha", "held_frames", "keys_rotated", "replays_dropped",
    "wrong_tags", "forged_refusals", "forged_changes", "forged_inventions", "forged_repeats",
    nullptr,
};
/* clang-format on */

const struct sim_fault keys_fault = {
    .flag = "--keys",
    .help = "frames are sealed, and a sender without a key forges them",
    .percent = 8,
    .prepare = prepare,
    .settle = settle,
    .states = states,
};
