/* channels.c: the table of channels, found by their number or by their address.
 *
 * Peers and clients have separate slots, so a client never displaces a peer. A channel that is
 * proven and in use is displaced only by newer ones that the same address has proven.
 */
#include "engine/seal/internal.h"

/* The head of a cached cipher, the round keys of AES, and the first powers of the hash key. */
constexpr size_t CIPHER_HOT_BYTES = 7 * LINE_BYTES;

static uint32_t slot_of(const struct seal *seal, const struct channel *channel)
{
    return (uint32_t)(channel - seal->channels);
}

static uint32_t *bucket_of(struct seal *seal, struct nic_address address)
{
    uint64_t hash = nic_address_hash(address, seal->hash_factor);
    return &seal->buckets[hash * seal->slot_count >> 32];
}

static bool has_expired(const struct seal *seal, const struct channel *channel)
{
    return seal->now_ns - channel->made_ns >= seal->config.renew_ns + seal->config.renew_ns / 2;
}

bool channel_is_old(const struct seal *seal, const struct channel *channel)
{
    return seal->now_ns - channel->made_ns >= seal->config.renew_ns ||
           channel->tx_counter >= seal->config.renew_frames ||
           channel->window.highest >= seal->config.renew_frames ||
           (channel->is_initiator && channel->key != seal->keys.own);
}

void channel_note_heard(struct seal *seal, struct channel *channel)
{
    channel->heard_ns = seal->now_ns;
    channel->heard_order = ++seal->state->order;
}

struct channel *
channel_next(struct seal *seal, struct nic_address address, const struct channel *after)
{
    uint32_t next = after == nullptr ? *bucket_of(seal, address) : after->next;
    while (next != 0 && !nic_address_equal(seal->channels[next - 1].address, address)) {
        next = seal->channels[next - 1].next;
    }
    return next == 0 ? nullptr : &seal->channels[next - 1];
}

struct channel *channel_find(struct seal *seal, uint32_t number, struct nic_address address)
{
    if (number % CHANNEL_SLOTS_MAX >= seal->slot_count) {
        return nullptr;
    }
    struct channel *channel = &seal->channels[number % CHANNEL_SLOTS_MAX];
    bool is_found = channel->state > CHANNEL_PLAIN && channel->number == number &&
                    nic_address_equal(channel->address, address) && !has_expired(seal, channel);
    return is_found ? channel : nullptr;
}

/* An address may have sent as a peer, as a client and in plain. A reply takes the form in which the
 * address was heard last. Within a form the newest channel is used. */
struct channel *channel_choose(struct seal *seal, struct nic_address address, bool is_reply)
{
    struct channel *newest[2] = {nullptr, nullptr}; /* By is_peer. */
    struct channel *heard = nullptr;
    for (struct channel *channel = nullptr;
         (channel = channel_next(seal, address, channel)) != nullptr;) {
        bool is_usable = channel->state == CHANNEL_PROVEN &&
                         channel->tx_counter < SEAL_END_FACTOR * seal->config.renew_frames;
        if ((!is_usable && channel->state != CHANNEL_PLAIN) || has_expired(seal, channel)) {
            continue;
        }
        struct channel **best = &newest[channel->is_peer];
        if (is_usable && (*best == nullptr || channel->made_order > (*best)->made_order)) {
            *best = channel;
        }
        if (heard == nullptr || channel->heard_order > heard->heard_order) {
            heard = channel;
        }
    }
    if (!is_reply || heard == nullptr) {
        return newest[true];
    }
    return heard->state == CHANNEL_PLAIN ? heard : newest[heard->is_peer];
}

bool channels_share_node(const struct channel *one, const struct channel *other)
{
    static const struct instance_id none;
    return one != nullptr && other != nullptr && one->is_peer && other->is_peer &&
           memcmp(&one->instance, &other->instance, sizeof none) == 0 &&
           memcmp(&one->instance, &none, sizeof none) != 0;
}

/* A node that listens on several addresses sends in its newest channel, and from the address at
 * which it has received last. */
struct channel *
channel_find_elsewhere(struct seal *seal, uint32_t number, struct nic_address address)
{
    uint32_t slot = number % CHANNEL_SLOTS_MAX;
    if (slot >= seal->peer_slots || seal->channels[slot].state != CHANNEL_PROVEN) {
        return nullptr;
    }
    struct channel *channel = channel_find(seal, number, seal->channels[slot].address);
    return channels_share_node(channel, channel_choose(seal, address, false)) ? channel : nullptr;
}

bool seal_is_same_node(struct nic *nic, struct nic_address one, struct nic_address other)
{
    return seal_is_layer(nic) && channels_share_node(channel_choose(to_seal(nic), one, false),
                                                     channel_choose(to_seal(nic), other, false));
}

void channel_end(struct seal *seal, struct channel *channel)
{
    ASSERT(channel->state != CHANNEL_FREE);
    uint32_t *from = bucket_of(seal, channel->address);
    while (*from != slot_of(seal, channel) + 1) {
        ASSERT(*from != 0);
        from = &seal->channels[*from - 1].next;
    }
    *from = channel->next;
    seal->state->proven_count -= channel->state == CHANNEL_PROVEN;
    struct cached_cipher *cached = seal->state->ciphers[slot_of(seal, channel) % SEAL_CIPHERS];
    for (uint32_t i = 0; i < DIRECTION_COUNT; i++) {
        if (cached[i].channel == channel) {
            seal->sodium.wipe(&cached[i], sizeof cached[i]);
        }
    }
    seal->sodium.wipe(channel, sizeof *channel);
}

static bool is_evictable(const struct seal *seal, const struct channel *channel)
{
    return channel->state == CHANNEL_PLAIN || channel->state == CHANNEL_UNPROVEN ||
           seal->now_ns - channel->heard_ns >= SEAL_IDLE_NS;
}

/* A free slot, or else the evictable one that has been silent for longest. A peer gets the first of
 * all, and a client one near the hand. */
static struct channel *find_slot(struct seal *seal, bool is_peer)
{
    struct channel *slots = is_peer ? seal->channels : seal->channels + seal->peer_slots;
    uint32_t count = is_peer ? seal->peer_slots : seal->slot_count - seal->peer_slots;
    uint32_t peer_hand = 0;
    uint32_t *hand = is_peer ? &peer_hand : &seal->state->client_hand;
    struct channel *victim = nullptr;
    for (uint32_t i = 0; (is_peer || i < SEAL_EVICTION_STEPS) && i < count; i++) {
        struct channel *channel = &slots[*hand];
        *hand = (*hand + 1) % count;
        if (channel->state == CHANNEL_FREE) {
            return channel;
        }
        if (is_evictable(seal, channel) &&
            (victim == nullptr || channel->heard_order < victim->heard_order)) {
            victim = channel;
        }
    }
    if (victim != nullptr) {
        seal->counters.sessions_evicted += victim->state == CHANNEL_PROVEN;
        channel_end(seal, victim);
    }
    return victim;
}

struct channel *channel_add(struct seal *seal, struct nic_address address, bool is_peer)
{
    struct channel *channel = find_slot(seal, is_peer);
    if (channel != nullptr) {
        uint32_t *bucket = bucket_of(seal, address);
        *channel = (struct channel){.state = CHANNEL_PLAIN,
                                    .address = address,
                                    .next = *bucket,
                                    .is_peer = is_peer,
                                    .made_ns = seal->now_ns};
        *bucket = slot_of(seal, channel) + 1;
        seal->state->used_slots = max_u32(seal->state->used_slots, *bucket);
        channel_note_heard(seal, channel);
    }
    return channel;
}

void channel_enter(struct seal *seal, struct channel *channel, enum channel_state state)
{
    ASSERT(state > channel->state);
    if (channel->state == CHANNEL_PLAIN) {
        uint16_t random = 0;
        seal_random(seal, &random, sizeof random);
        channel->number = random * CHANNEL_SLOTS_MAX + slot_of(seal, channel);
    }
    if (channel->state != CHANNEL_UNPROVEN) { /* A late first frame does not make a channel new. */
        channel->made_order = ++seal->state->order;
    }
    channel->state = state;
    seal->counters.sessions_made += state == CHANNEL_PROVEN;
    seal->state->proven_count += state == CHANNEL_PROVEN;
    struct channel *oldest = nullptr;
    uint32_t count = 0;
    for (struct channel *other = nullptr;
         (other = channel_next(seal, channel->address, other)) != nullptr;) {
        if (other != channel && other->state == state && other->is_peer == channel->is_peer) {
            oldest = oldest == nullptr || other->made_order < oldest->made_order ? other : oldest;
            count++;
        }
    }
    if (count >= SEAL_ADDRESS_CHANNELS) {
        channel_end(seal, oldest);
    }
}

const struct cipher *
channel_cipher(struct seal *seal, const struct channel *channel, enum direction direction)
{
    ASSERT(channel->state >= CHANNEL_UNPROVEN);
    struct cached_cipher *cached =
        &seal->state->ciphers[slot_of(seal, channel) % SEAL_CIPHERS][direction];
    if (UNLIKELY(cached->channel != channel)) {
        /* With another suite the new key would overwrite only a part of the previous one. */
        if (cached->cipher.suite != channel->suite) {
            seal->sodium.wipe(cached, sizeof *cached);
        }
        cached->channel = channel;
        cipher_init(&seal->sodium, &cached->cipher, channel->suite,
                    direction == DIRECTION_TX ? channel->tx_key : channel->rx_key);
    }
    return &cached->cipher;
}

static void prefetch(const void *start, size_t bytes)
{
#pragma GCC unroll 16
    for (size_t at = 0; at < bytes; at += LINE_BYTES) {
        __builtin_prefetch((const uint8_t *)start + at);
    }
}

/* Among many clients each of these lines misses the cache, one after the other. A client that gets
 * a reply will soon send again. A node's ciphers are few and stay in the cache. */
void channel_prefetch(const struct seal *seal, uint32_t number)
{
    uint32_t slot = number % CHANNEL_SLOTS_MAX;
    if (slot >= seal->slot_count) {
        return;
    }
    prefetch(&seal->channels[slot], offsetof(struct channel, hello));
    for (uint32_t i = 0; seal->config.node == 0 && i < DIRECTION_COUNT; i++) {
        const struct cached_cipher *cached = &seal->state->ciphers[slot % SEAL_CIPHERS][i];
        prefetch(cached, CIPHER_HOT_BYTES);
        __builtin_prefetch(&cached->cipher.suite);
    }
}

/* An expired channel is unusable already. This removes its keys from memory. */
void channels_sweep(struct seal *seal)
{
    struct seal_state *state = seal->state;
    if (LIKELY(seal->now_ns < state->sweep_ns)) {
        return;
    }
    state->sweep_ns = seal->now_ns + SEAL_SWEEP_NS;
    for (uint32_t i = 0; i < SEAL_SWEEP_STEPS && i < state->used_slots; i++) {
        struct channel *channel = &seal->channels[state->sweep_slot];
        state->sweep_slot = (state->sweep_slot + 1) % state->used_slots;
        if (channel->state != CHANNEL_FREE && has_expired(seal, channel)) {
            channel_end(seal, channel);
        }
    }
}
