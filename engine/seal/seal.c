/* seal.c: opens and closes the layer, and replaces its keys. See seal.h. */
#define _DEFAULT_SOURCE /* getrandom(), madvise() */
#include "engine/seal/internal.h"

#include "engine/base/clock.h"
#include "engine/base/mem_gaps.h"

#include <errno.h>
#include <sys/random.h>
#include <unistd.h>

constexpr uint32_t ALIGNMENT_BYTES = 6u * LINE_BYTES; /* Lost between the parts of one region. */

static_assert(KEY_SECRET_BYTES == CRYPTO_KEY_BYTES, "a secret is Noise's psk");
static_assert(SEAL_RENEW_FRAMES <= UINT32_MAX / SEAL_END_FACTOR, "a counter never wraps");
static_assert(SEAL_RENEW_FRAMES <= 350000000000 / FRAME_BYTES_MAX,
              "libsodium advises at most 350 GB for a key of AES-GCM");
static_assert(SEAL_RENEW_FRAMES >= (1u << 26) / SEAL_END_FACTOR,
              "a client of 0.9.0 begins to renew only after 2^25 replies");

static const struct seal *to_const_seal(const struct nic *nic)
{
    ASSERT(seal_is_layer(nic));
    return (const struct seal *)(const void *)nic;
}

void seal_begin_burst(struct seal *seal)
{
    if (UNLIKELY(seal->process != 0) && seal->process != getpid()) {
        mem_forget_gaps(seal->state_mem.base, seal->state_mem.bytes);
        seal->sodium.wipe(seal->state_mem.base, seal->state_mem.bytes);
        seal->process = getpid();
    }
    seal->now_ns = seal->config.environment.now_ns(seal->config.environment.context);
    channels_sweep(seal);
}

/* ---- Keys ---- */

/* The place of the same secret in `keys`, or keys->count. */
static uint32_t place_of(const struct seal_key *key, const struct seal_keys *keys)
{
    uint32_t at = 0;
    while (at < keys->count && memcmp(keys->keys[at].secret, key->secret, KEY_SECRET_BYTES) != 0) {
        at++;
    }
    return at;
}

/* A secret keeps the time of its last use, and with the same role also its channels. */
static void keep_channels(struct seal *seal, const struct seal_keys *keys)
{
    uint32_t places[KEYS_MAX] = {0};
    uint64_t used_ns[KEYS_MAX + 1] = {0};
    for (uint32_t i = 0; i < seal->keys.count; i++) {
        uint32_t place = place_of(&seal->keys.keys[i], keys);
        bool is_kept = place < keys->count && keys->keys[place].role == seal->keys.keys[i].role;
        places[i] = is_kept ? place : keys->count;
        used_ns[place] = seal->key_used_ns[i];
    }
    memcpy(seal->key_used_ns, used_ns, sizeof seal->key_used_ns);
    for (uint32_t i = 0; i < seal->state->used_slots; i++) {
        struct channel *channel = &seal->channels[i];
        bool is_plain = channel->state == CHANNEL_PLAIN;
        if (channel->state == CHANNEL_FREE || (is_plain && keys->plain_role != NIC_ROLE_NONE)) {
            continue;
        }
        if (is_plain || places[channel->key] == keys->count) {
            channel_end(seal, channel);
        } else {
            channel->key = places[channel->key];
        }
    }
}

void seal_set_keys(struct nic *nic, const struct seal_keys *keys)
{
    static const uint8_t label[] = "thole key id";
    struct seal *seal = to_seal(nic);
    ASSERT(keys->count <= KEYS_MAX);
    ASSERT(keys->own < keys->count);
    ASSERT(seal->config.node == 0 || keys->keys[keys->own].role == NIC_ROLE_NODE);
    keep_channels(seal, keys);
    seal->sodium.wipe(seal->keys.keys, seal->keys.count * sizeof seal->keys.keys[0]);
    seal->keys.count = keys->count;
    seal->keys.own = keys->own;
    seal->keys.encrypts = keys->encrypts;
    seal->keys.is_outdated = keys->is_outdated;
    if (seal->config.node != 0) {
        seal->keys.sends_plain = keys->sends_plain;
        seal->keys.plain_role = keys->plain_role;
    }
    for (uint32_t i = 0; i < keys->count; i++) {
        uint8_t hash[CRYPTO_KEY_BYTES];
        ASSERT(keys->keys[i].role != NIC_ROLE_NONE);
        seal->keys.keys[i] = keys->keys[i];
        (void)seal->sodium.hmac(hash, label, sizeof label - 1, keys->keys[i].secret);
        memcpy(seal->key_ids[i], hash, WIRE_KEY_ID_BYTES);
    }
    seal_wipe_traces(seal);
    seal->refusal = (struct seal_refusal){0};
}

/* ---- What the layer reports ---- */

void seal_note_refusal(struct seal *seal, enum seal_cause cause, struct nic_address node)
{
    struct seal_refusal *refusal = &seal->refusal;
    if (refusal->cause == SEAL_ROLE_TOO_LOW && cause != SEAL_ROLE_TOO_LOW) {
        return; /* A proven cause outweighs an unauthenticated one. */
    }
    if (refusal->cause != cause) {
        *refusal = (struct seal_refusal){.cause = cause, .since_ns = seal->now_ns};
    }
    refusal->latest_ns = seal->now_ns;
    refusal->node = node;
}

struct seal_refusal seal_refusal(const struct nic *nic)
{
    return seal_is_layer(nic) ? to_const_seal(nic)->refusal : (struct seal_refusal){0};
}

uint64_t seal_deadline_ns(const struct nic *nic)
{
    uint64_t due_ns = seal_is_layer(nic) ? to_const_seal(nic)->state->due_ns : 0;
    return due_ns == 0 ? UINT64_MAX : due_ns;
}

const struct seal_counters *seal_counters(const struct nic *nic)
{
    return &to_const_seal(nic)->counters;
}

struct seal_facts seal_facts(const struct nic *nic)
{
    const struct seal *seal = to_const_seal(nic);
    struct seal_facts facts = {
        .memory_bytes = seal->mem.bytes + seal->state_mem.bytes,
        .key_count = seal->keys.count,
        .channel_count = seal->state->proven_count,
        .encrypts = seal->keys.encrypts,
        .sends_plain = seal->keys.sends_plain,
        .is_outdated = seal->keys.is_outdated,
        .plain_role = seal->keys.plain_role,
        .has_aes = seal->sodium.has_aes,
        .has_bulk_aes = seal->sodium.bulk.expand != nullptr,
        .plain_sender = seal->plain_sender,
    };
    for (uint32_t i = 0; i < seal->keys.count; i++) {
        uint64_t id = 0;
        memcpy(&id, seal->key_ids[i], sizeof id);
        facts.fingerprint += id * (2u * seal->keys.keys[i].role + 1u);
    }
    facts.fingerprint >>= 11;
    return facts;
}

struct seal_key_use seal_key_use(const struct nic *nic, uint32_t place)
{
    const struct seal *seal = to_const_seal(nic);
    ASSERT(place < seal->keys.count);
    return (struct seal_key_use){
        .name = seal->keys.keys[place].name,
        .role = seal->keys.keys[place].role,
        .was_used = seal->key_used_ns[place] != 0,
        .age_ns = seal->now_ns - seal->key_used_ns[place],
    };
}

/* ---- The port ---- */

static void seal_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)nic;
    (void)frames;
    (void)count;
}

static int seal_wait_fd(const struct nic *nic)
{
    return nic_wait_fd(nic->inner);
}

/* A wipe of all memory would first have to get the pages that a client has never touched. */
static void wipe_secrets(struct seal *seal)
{
    struct seal_state *state = seal->state;
    void (*wipe)(void *memory, size_t bytes) = seal->sodium.wipe;
    for (uint32_t i = 0; i < jobs_count(seal); i++) {
        wipe(&state->jobs.ring[(state->jobs.finished + i) % JOBS_MAX], sizeof(struct job));
    }
    wipe(state->ciphers, min_u32(state->used_slots, SEAL_CIPHERS) * sizeof state->ciphers[0]);
    wipe(seal->channels, state->used_slots * sizeof *seal->channels);
    wipe(seal->destinations, state->used_destinations * sizeof *seal->destinations);
    wipe(seal->keys.keys, seal->keys.count * sizeof seal->keys.keys[0]);
}

struct nic *seal_unwrap(struct nic *nic)
{
    struct seal *seal = to_seal(nic);
    struct nic *inner = nic->inner;
    struct sodium sodium = seal->sodium;
    struct mem regions[] = {seal->state_mem, seal->mem}; /* `seal` is in the second. */
    wipe_secrets(seal);
    for (size_t i = 0; i < sizeof regions / sizeof regions[0]; i++) {
        mem_close(&regions[i]);
    }
    crypto_unload(&sodium);
    return inner;
}

static void seal_close(struct nic *nic)
{
    nic_close(seal_unwrap(nic));
}

static const struct nic_ops seal_ops = {
    .rx_burst = seal_rx_burst,
    .rx_release = seal_rx_release,
    .tx_burst = seal_tx_burst,
    .wait_fd = seal_wait_fd,
    .close = seal_close,
};

/* ---- Opening ---- */

static uint64_t system_now_ns(void *context)
{
    (void)context;
    return clock_now_ns();
}

static void system_random(void *context, uint8_t *out, uint32_t bytes)
{
    (void)context;
    ssize_t got = 0;
    do { /* Only the wait for the kernel's first entropy can be interrupted. */
        got = getrandom(out, bytes, 0);
    } while (got < 0 && errno == EINTR);
    ASSERT(got == (ssize_t)bytes);
}

static struct seal_config with_defaults(struct seal_config config)
{
    struct seal_environment *environment = &config.environment;
    environment->now_ns = environment->now_ns != nullptr ? environment->now_ns : system_now_ns;
    environment->random = environment->random != nullptr ? environment->random : system_random;
    config.keys = nullptr;
    config.destinations_max =
        config.destinations_max != 0 ? config.destinations_max : SEAL_DESTINATIONS;
    config.clients_max = config.clients_max != 0 ? config.clients_max : SEAL_CLIENTS;
    config.clients_max = config.node != 0 ? config.clients_max : 0;
    config.renew_frames = config.renew_frames != 0 ? config.renew_frames : SEAL_RENEW_FRAMES;
    config.renew_ns = config.renew_ns != 0 ? config.renew_ns : SEAL_RENEW_NS;
    ASSERT(config.renew_frames <= SEAL_RENEW_FRAMES);
    ASSERT(config.renew_frames >= SEAL_HELD_FRAMES);
    return config;
}

uint64_t seal_clients_memory_bytes(void)
{
    return SEAL_CLIENTS * sizeof(struct channel);
}

static int open_region(const struct seal_config *config, struct mem *mem, uint64_t bytes)
{
    int result = config->is_untouched ? mem_open_untouched(mem, bytes) : mem_open(mem, bytes);
    return result != 0 ? result : mem_keep_secret(mem);
}

/* Returns nullptr without memory. */
static struct seal *allocate(const struct seal_config *config)
{
    uint32_t peer_slots = config->destinations_max * (2 * SEAL_ADDRESS_CHANNELS + 1);
    uint32_t slots = peer_slots + config->clients_max;
    ASSERT(slots <= CHANNEL_SLOTS_MAX);
    uint64_t buffers_bytes = (uint64_t)(RX_BURST_MAX + TX_BURST_MAX) * FRAME_BYTES_MAX;
    uint32_t peer_hellos = config->node != 0 ? SEAL_HELLOS_WAITING : 0;
    uint32_t client_hellos = max_u32(peer_hellos, min_u32(config->clients_max, CROWD_HELLOS));
    uint64_t state_bytes = sizeof(struct seal_state) +
                           (peer_hellos + client_hellos) * sizeof(struct waiting_hello) +
                           slots * (sizeof(struct channel) + sizeof(uint32_t)) +
                           config->destinations_max * sizeof(struct destination);
    struct mem mem;
    if (open_region(config, &mem, sizeof(struct seal) + buffers_bytes + ALIGNMENT_BYTES) != 0) {
        return nullptr;
    }
    struct seal *seal = mem_alloc(&mem, "layer", 1, sizeof *seal, LINE_BYTES);
    seal->rx_buffers = mem_alloc(&mem, "opened", RX_BURST_MAX, FRAME_BYTES_MAX, LINE_BYTES);
    seal->tx_buffers = mem_alloc(&mem, "sealed", TX_BURST_MAX, FRAME_BYTES_MAX, LINE_BYTES);
    seal->mem = mem;
    struct mem *state = &seal->state_mem;
    if (open_region(config, state, state_bytes + ALIGNMENT_BYTES) != 0) {
        mem_close(&mem);
        return nullptr;
    }
    seal->state = mem_alloc(state, "handshakes", 1, sizeof *seal->state, LINE_BYTES);
    seal->buckets = mem_alloc(state, "buckets", slots, sizeof *seal->buckets, LINE_BYTES);
    seal->channels = mem_alloc(state, "channels", slots, sizeof *seal->channels, LINE_BYTES);
    seal->destinations = mem_alloc(state, "destinations", config->destinations_max,
                                   sizeof *seal->destinations, LINE_BYTES);
    struct waiting_hello *waiting =
        mem_alloc(state, "hellos", peer_hellos + client_hellos, sizeof *waiting, LINE_BYTES);
    seal->hello_rings[true] = (struct hello_ring){waiting, peer_hellos};
    seal->hello_rings[false] = (struct hello_ring){waiting + peer_hellos, client_hellos};
    seal->peer_slots = peer_slots;
    seal->slot_count = slots;
    /* A child of fork() that went on in a channel would repeat the nonces of its parent. */
    seal->process = mem_wipe_on_fork(state) ? 0 : getpid();
    return seal;
}

int seal_open(struct nic **nic, const struct seal_config *config, struct fault *fault)
{
    struct nic *inner = *nic;
    ASSERT(!seal_is_layer(inner));
    struct sodium sodium;
    if (config->environment.sodium != nullptr) {
        sodium = *config->environment.sodium;
        sodium.library = nullptr; /* The caller unloads it. */
    } else if (crypto_load(&sodium, fault) != 0) {
        return -ENOTSUP;
    }
    struct seal_config complete = with_defaults(*config);
    struct seal *seal = allocate(&complete);
    if (seal == nullptr) {
        crypto_unload(&sodium);
        fault_set(fault, FAULT_ENVIRONMENT,
                  "no memory for the channels of the keys. Free some, or raise `ulimit -v`");
        return -ENOMEM;
    }
    seal->nic = (struct nic){
        .ops = &seal_ops,
        .self = inner->self,
        .frame_bytes_max = inner->frame_bytes_max,
        .rx_buffer_bytes = inner->rx_buffer_bytes,
        .link_is_down = inner->link_is_down,
        .inner = inner,
    };
    seal->config = complete;
    seal->sodium = sodium;
    seal_random(seal, &seal->hash_factor, sizeof seal->hash_factor);
    seal->hash_factor |= 1;
    if (config->node != 0) {
        seal_random(seal, &seal->instance, sizeof seal->instance);
    }
    seal_set_keys(&seal->nic, config->keys);
    *nic = &seal->nic;
    return 0;
}
