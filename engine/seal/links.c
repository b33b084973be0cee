/* links.c: the table of sessions, found by their number or by their address.
 *
 * Peers and clients have separate slots, so a client never displaces a peer. A session that is
 * proven and in use is displaced only by newer ones that the same address has proven.
 */
#include "engine/seal/internal.h"

static uint32_t slot_of(const struct seal *seal, const struct link *link)
{
    return (uint32_t)(link - seal->links);
}

/* The factor is random, so a sender cannot choose addresses that collide. */
static uint32_t *bucket_of(struct seal *seal, struct nic_address address)
{
    uint64_t hash = ((uint64_t)address.ipv4 << 16 | address.port) * seal->hash_factor >> 32;
    return &seal->buckets[hash * seal->slot_count >> 32];
}

static bool has_expired(const struct seal *seal, const struct link *link)
{
    return seal->now_ns - link->made_ns >= seal->config.renew_ns + seal->config.renew_ns / 2;
}

bool link_is_old(const struct seal *seal, const struct link *link)
{
    return seal->now_ns - link->made_ns >= seal->config.renew_ns ||
           link->tx_counter >= seal->config.renew_frames ||
           link->window.highest >= seal->config.renew_frames ||
           (link->is_initiator && link->key != seal->keys.own);
}

void link_note_heard(struct seal *seal, struct link *link)
{
    link->heard_ns = seal->now_ns;
    link->heard_order = ++seal->state->order;
}

struct link *link_next(struct seal *seal, struct nic_address address, const struct link *after)
{
    uint32_t next = after == NULL ? *bucket_of(seal, address) : after->next;
    while (next != 0 && !nic_address_equal(seal->links[next - 1].address, address)) {
        next = seal->links[next - 1].next;
    }
    return next == 0 ? NULL : &seal->links[next - 1];
}

struct link *link_find(struct seal *seal, uint32_t number, struct nic_address address)
{
    if (number % LINK_SLOTS_MAX >= seal->slot_count) {
        return NULL;
    }
    struct link *link = &seal->links[number % LINK_SLOTS_MAX];
    bool is_found = link->state > LINK_PLAIN && link->number == number &&
                    nic_address_equal(link->address, address) && !has_expired(seal, link);
    return is_found ? link : NULL;
}

/* An address may have sent as a peer, as a client and in plain. A reply takes the form in which the
 * address was heard last. Within a form the newest session is used. */
struct link *link_choose(struct seal *seal, struct nic_address address, bool is_reply)
{
    struct link *newest[2] = {NULL, NULL}; /* By is_peer. */
    struct link *heard = NULL;
    for (struct link *link = NULL; (link = link_next(seal, address, link)) != NULL;) {
        bool is_usable = link->state == LINK_PROVEN &&
                         link->tx_counter < SEAL_END_FACTOR * seal->config.renew_frames;
        if ((!is_usable && link->state != LINK_PLAIN) || has_expired(seal, link)) {
            continue;
        }
        struct link **best = &newest[link->is_peer];
        if (is_usable && (*best == NULL || link->made_order > (*best)->made_order)) {
            *best = link;
        }
        if (heard == NULL || link->heard_order > heard->heard_order) {
            heard = link;
        }
    }
    if (!is_reply || heard == NULL) {
        return newest[true];
    }
    return heard->state == LINK_PLAIN ? heard : newest[heard->is_peer];
}

bool links_share_node(const struct link *one, const struct link *other)
{
    static const struct instance_id none;
    return one != NULL && other != NULL && one->is_peer && other->is_peer &&
           memcmp(&one->instance, &other->instance, sizeof none) == 0 &&
           memcmp(&one->instance, &none, sizeof none) != 0;
}

/* A node that listens on several addresses sends in its newest session, and from the address at
 * which it has received last. */
struct link *link_find_elsewhere(struct seal *seal, uint32_t number, struct nic_address address)
{
    uint32_t slot = number % LINK_SLOTS_MAX;
    if (slot >= seal->peer_slots || seal->links[slot].state != LINK_PROVEN) {
        return NULL;
    }
    struct link *link = link_find(seal, number, seal->links[slot].address);
    return links_share_node(link, link_choose(seal, address, false)) ? link : NULL;
}

bool seal_is_same_node(struct nic *nic, struct nic_address one, struct nic_address other)
{
    return seal_is_layer(nic) && links_share_node(link_choose(to_seal(nic), one, false),
                                                  link_choose(to_seal(nic), other, false));
}

void link_end(struct seal *seal, struct link *link)
{
    ASSERT(link->state != LINK_FREE);
    uint32_t *from = bucket_of(seal, link->address);
    while (*from != slot_of(seal, link) + 1) {
        ASSERT(*from != 0);
        from = &seal->links[*from - 1].next;
    }
    *from = link->next;
    seal->state->proven_count -= link->state == LINK_PROVEN;
    struct cached_cipher *cached = seal->state->ciphers[slot_of(seal, link) % SEAL_CIPHERS];
    for (uint32_t i = 0; i < DIRECTION_COUNT; i++) {
        if (cached[i].link == link) {
            seal->sodium.wipe(&cached[i], sizeof cached[i]);
        }
    }
    seal->sodium.wipe(link, sizeof *link);
}

static bool is_evictable(const struct seal *seal, const struct link *link)
{
    return link->state == LINK_PLAIN || link->state == LINK_UNPROVEN ||
           seal->now_ns - link->heard_ns >= SEAL_IDLE_NS;
}

/* A free slot near the hand, or else the evictable one that has been silent for longest. */
static struct link *find_slot(struct seal *seal, bool is_peer)
{
    struct link *slots = is_peer ? seal->links : seal->links + seal->peer_slots;
    uint32_t count = is_peer ? seal->peer_slots : seal->slot_count - seal->peer_slots;
    uint32_t *hand = is_peer ? &seal->state->peer_hand : &seal->state->client_hand;
    struct link *victim = NULL;
    for (uint32_t i = 0; i < SEAL_EVICTION_STEPS && i < count; i++) {
        struct link *link = &slots[*hand];
        *hand = (*hand + 1) % count;
        if (link->state == LINK_FREE) {
            return link;
        }
        if (is_evictable(seal, link) &&
            (victim == NULL || link->heard_order < victim->heard_order)) {
            victim = link;
        }
    }
    if (victim != NULL) {
        seal->counters.sessions_evicted += victim->state == LINK_PROVEN;
        link_end(seal, victim);
    }
    return victim;
}

struct link *link_add(struct seal *seal, struct nic_address address, bool is_peer)
{
    struct link *link = find_slot(seal, is_peer);
    if (link != NULL) {
        uint32_t *bucket = bucket_of(seal, address);
        *link = (struct link){.state = LINK_PLAIN,
                              .address = address,
                              .next = *bucket,
                              .is_peer = is_peer,
                              .made_ns = seal->now_ns};
        *bucket = slot_of(seal, link) + 1;
        link_note_heard(seal, link);
    }
    return link;
}

void link_enter(struct seal *seal, struct link *link, enum link_state state)
{
    ASSERT(state > link->state);
    if (link->state == LINK_PLAIN) {
        uint16_t random = 0;
        seal_random(seal, &random, sizeof random);
        link->number = random * LINK_SLOTS_MAX + slot_of(seal, link);
    }
    if (link->state != LINK_UNPROVEN) { /* A late first frame does not make a session new. */
        link->made_order = ++seal->state->order;
    }
    link->state = state;
    seal->counters.sessions_made += state == LINK_PROVEN;
    seal->state->proven_count += state == LINK_PROVEN;
    struct link *oldest = NULL;
    uint32_t count = 0;
    for (struct link *other = NULL; (other = link_next(seal, link->address, other)) != NULL;) {
        if (other != link && other->state == state && other->is_peer == link->is_peer) {
            oldest = oldest == NULL || other->made_order < oldest->made_order ? other : oldest;
            count++;
        }
    }
    if (count >= SEAL_ADDRESS_SESSIONS) {
        link_end(seal, oldest);
    }
}

const struct cipher *
link_cipher(struct seal *seal, const struct link *link, enum direction direction)
{
    ASSERT(link->state >= LINK_UNPROVEN);
    struct cached_cipher *cached =
        &seal->state->ciphers[slot_of(seal, link) % SEAL_CIPHERS][direction];
    if (UNLIKELY(cached->link != link)) {
        /* With another suite the new key would overwrite only a part of the previous one. */
        if (cached->cipher.suite != link->suite) {
            seal->sodium.wipe(cached, sizeof *cached);
        }
        cached->link = link;
        cipher_init(&seal->sodium, &cached->cipher, link->suite,
                    direction == DIRECTION_TX ? link->tx_key : link->rx_key);
    }
    return &cached->cipher;
}

/* An expired session is unusable already. This removes its keys from memory. */
void links_sweep(struct seal *seal)
{
    struct seal_state *state = seal->state;
    if (LIKELY(seal->now_ns < state->sweep_ns)) {
        return;
    }
    state->sweep_ns = seal->now_ns + SEAL_SWEEP_NS;
    for (uint32_t i = 0; i < SEAL_SWEEP_STEPS; i++) {
        struct link *link = &seal->links[state->sweep_slot];
        state->sweep_slot = (state->sweep_slot + 1) % seal->slot_count;
        if (link->state != LINK_FREE && has_expired(seal, link)) {
            link_end(seal, link);
        }
    }
}
