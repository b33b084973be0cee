/* neighbours.c: see neighbours.h. */
#include "net/ethernet/neighbours.h"

constexpr uint32_t NEIGHBOUR_SETS = NEIGHBOURS_MAX / NEIGHBOUR_WAYS;

static_assert(NEIGHBOURS_MAX % NEIGHBOUR_WAYS == 0, "all sets are full size");
static_assert((NEIGHBOUR_SETS & (NEIGHBOUR_SETS - 1)) == 0, "a mask selects the set");

uint32_t neighbour_list_find(const struct neighbour_list *list, uint32_t ipv4)
{
    uint32_t place = 0;
    while (place < list->count && list->entries[place].ipv4 != ipv4) {
        place++;
    }
    return place;
}

void neighbours_init(struct neighbours *neighbours, uint64_t fresh_ns)
{
    ASSERT(fresh_ns > 0);
    ASSERT(fresh_ns <= UINT64_MAX / 4);
    memset(neighbours, 0, sizeof(*neighbours));
    neighbours->fresh_ns = fresh_ns;
}

/* Multiplicative hashing (Knuth) spreads adjacent addresses over different sets. */
static struct neighbour *set_find(struct neighbours *neighbours, uint32_t ipv4)
{
    uint32_t set = ipv4 * 0x9e3779b1u >> 16 & (NEIGHBOUR_SETS - 1);
    return &neighbours->entries[set * NEIGHBOUR_WAYS];
}

static struct neighbour *entry_find(struct neighbours *neighbours, uint32_t ipv4)
{
    ASSERT(ipv4 != 0);
    struct neighbour *set = set_find(neighbours, ipv4);
    for (uint32_t i = 0; i < NEIGHBOUR_WAYS; i++) {
        if (set[i].ipv4 == ipv4) {
            return &set[i];
        }
    }
    return nullptr;
}

static bool
is_valid(const struct neighbours *neighbours, const struct neighbour *entry, uint64_t now_ns)
{
    return entry->ipv4 != 0 && entry->resolved &&
           now_ns - entry->seen_ns < 2 * neighbours->fresh_ns;
}

enum worth { WORTH_UNRESOLVED, WORTH_RESOLVED, WORTH_ROUTER };

/* A router that is still in use is valid, or has just been requested. */
static enum worth
worth_of(const struct neighbours *neighbours, const struct neighbour *entry, uint64_t now_ns)
{
    if (entry->is_router && (is_valid(neighbours, entry, now_ns) ||
                             now_ns - entry->requested_ns < neighbours->fresh_ns)) {
        return WORTH_ROUTER;
    }
    return entry->resolved ? WORTH_RESOLVED : WORTH_UNRESOLVED;
}

/* The entry for a new address: a free one, else the oldest among those of the least worth. */
static struct neighbour *
entry_to_replace(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns)
{
    struct neighbour *set = set_find(neighbours, ipv4);
    struct neighbour *worst = &set[0];
    for (uint32_t i = 0; i < NEIGHBOUR_WAYS; i++) {
        if (set[i].ipv4 == 0) {
            return &set[i];
        }
        enum worth worth = worth_of(neighbours, &set[i], now_ns);
        enum worth least = worth_of(neighbours, worst, now_ns);
        bool worse = worth == least ? set[i].seen_ns < worst->seen_ns : worth < least;
        worst = worse ? &set[i] : worst;
    }
    return worst;
}

/* Add an unresolved entry. nullptr: that would evict a valid neighbour, which a lookup must not. */
static struct neighbour *entry_add(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns)
{
    struct neighbour *replaced = entry_to_replace(neighbours, ipv4, now_ns);
    if (is_valid(neighbours, replaced, now_ns)) {
        return nullptr;
    }
    *replaced = (struct neighbour){.ipv4 = ipv4, .seen_ns = now_ns};
    return replaced;
}

const struct mac *neighbours_peek(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns)
{
    const struct neighbour *entry = entry_find(neighbours, ipv4);
    return entry != nullptr && is_valid(neighbours, entry, now_ns) ? &entry->mac : nullptr;
}

void neighbours_keep_router(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns)
{
    struct neighbour *entry = entry_find(neighbours, ipv4);
    if (UNLIKELY(entry == nullptr)) {
        entry = entry_to_replace(neighbours, ipv4, now_ns);
        *entry = (struct neighbour){.ipv4 = ipv4, .seen_ns = now_ns};
        entry->requested_ns = now_ns - NEIGHBOUR_REQUEST_NS; /* A request is due. */
    }
    entry->is_router = true;
}

uint32_t *neighbours_hop(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns)
{
    struct neighbour *entry = entry_find(neighbours, ipv4);
    entry = entry != nullptr ? entry : entry_add(neighbours, ipv4, now_ns);
    return entry != nullptr ? &entry->hop_ipv4 : nullptr;
}

void neighbours_forget_hops(struct neighbours *neighbours)
{
    for (uint32_t i = 0; i < NEIGHBOURS_MAX; i++) {
        neighbours->entries[i].hop_ipv4 = 0;
    }
}

uint64_t neighbours_unanswered_ns(struct neighbours *neighbours, uint32_t ipv4)
{
    const struct neighbour *entry = entry_find(neighbours, ipv4);
    bool is_unanswered = entry != nullptr && mac_equal(&entry->mac, &(struct mac){{0}}) &&
                         entry->requested_ns > entry->seen_ns;
    return is_unanswered ? entry->requested_ns - entry->seen_ns : 0;
}

enum neighbour_lookup
neighbours_find(struct neighbours *neighbours, uint32_t ipv4, uint64_t now_ns, struct mac *mac)
{
    struct neighbour *entry = entry_find(neighbours, ipv4);
    if (entry == nullptr) {
        entry = entry_add(neighbours, ipv4, now_ns);
        if (entry != nullptr) {
            entry->requested_ns = now_ns;
        }
        return NEIGHBOUR_UNKNOWN;
    }
    bool may_request = now_ns - entry->requested_ns >= NEIGHBOUR_REQUEST_NS;
    if (is_valid(neighbours, entry, now_ns)) {
        *mac = entry->mac;
        if (now_ns - entry->seen_ns < neighbours->fresh_ns || !may_request) {
            return NEIGHBOUR_KNOWN;
        }
        entry->requested_ns = now_ns;
        return NEIGHBOUR_AGEING;
    }
    entry->resolved = false;
    if (!may_request) {
        return NEIGHBOUR_PENDING;
    }
    entry->requested_ns = now_ns;
    return NEIGHBOUR_UNKNOWN;
}

static enum neighbour_change
entry_update(struct neighbour *entry, const struct mac *mac, uint64_t now_ns)
{
    enum neighbour_change change = NEIGHBOUR_SAME;
    if (UNLIKELY(!entry->resolved)) {
        change = NEIGHBOUR_NEW;
    } else if (UNLIKELY(!mac_equal(&entry->mac, mac))) {
        change = NEIGHBOUR_MOVED;
    }
    entry->mac = *mac;
    entry->resolved = true;
    entry->seen_ns = now_ns;
    return change;
}

enum neighbour_change neighbours_learn(struct neighbours *neighbours,
                                       uint32_t ipv4,
                                       const struct mac *mac,
                                       uint64_t now_ns)
{
    ASSERT(mac_is_unicast(mac));
    struct neighbour *entry = entry_find(neighbours, ipv4);
    if (LIKELY(entry != nullptr)) {
        return entry_update(entry, mac, now_ns);
    }
    entry = entry_to_replace(neighbours, ipv4, now_ns);
    bool evicted = is_valid(neighbours, entry, now_ns);
    *entry = (struct neighbour){.ipv4 = ipv4};
    (void)entry_update(entry, mac, now_ns);
    return evicted ? NEIGHBOUR_EVICTED : NEIGHBOUR_NEW;
}

enum neighbour_change neighbours_refresh(struct neighbours *neighbours,
                                         uint32_t ipv4,
                                         const struct mac *mac,
                                         uint64_t now_ns)
{
    ASSERT(mac_is_unicast(mac));
    struct neighbour *entry = entry_find(neighbours, ipv4);
    return entry == nullptr ? NEIGHBOUR_SAME : entry_update(entry, mac, now_ns);
}
