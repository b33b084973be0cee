/* ipv6.c: see ipv6.h.
 *
 * A slot's alias is 0 while its address changes. So a reader needs no lock: the address is valid if
 * the alias is the same before and after reading it.
 */
#define _DEFAULT_SOURCE /* getrandom() */
#include "engine/base/ipv6.h"

#include "engine/base/assert.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/random.h>

#define SLOTS    (IPV6_SETS * IPV6_WAYS)
#define USES_MAX ((1u << 28) / SLOTS - 1) /* The count 0 is left to IPV6_ANY and IPV6_LOOPBACK. */

struct slot {
    _Atomic uint64_t words[2];
    _Atomic uint32_t alias;   /* 0: the slot is free. */
    _Atomic uint32_t used_at; /* The table's clock at the last use. */
    uint32_t hold_count;
    atomic_bool is_named;
};

/* A process without IPv6 touches none of these pages. */
static struct {
    struct siphash_key key; /* It is secret, so that no sender can choose its set. */
    _Atomic uint32_t clock; /* Counts the addresses that have entered. */
    struct slot slots[SLOTS];
} table;

static pthread_mutex_t table_lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_once_t table_once = PTHREAD_ONCE_INIT;

static void lock(void)
{
    (void)pthread_mutex_lock(&table_lock);
}

static void unlock(void)
{
    (void)pthread_mutex_unlock(&table_lock);
}

static void start(void)
{
    ssize_t bytes = getrandom(&table.key, sizeof table.key, 0);
    ASSERT(bytes == (ssize_t)sizeof table.key);
    int error = pthread_atfork(lock, unlock, unlock); /* A child must not inherit a taken lock. */
    ASSERT(error == 0);
}

static struct ipv6 loopback(void)
{
    struct ipv6 address;
    memcpy(&address, &(struct in6_addr)IN6ADDR_LOOPBACK_INIT, sizeof address);
    return address;
}

static bool is_equal(struct ipv6 a, struct ipv6 b)
{
    return a.words[0] == b.words[0] && a.words[1] == b.words[1];
}

bool ipv6_is_unicast(struct ipv6 address)
{
    struct in6_addr bytes;
    memcpy(&bytes, &address, sizeof bytes);
    return !ipv6_is_zero(address) && !IN6_IS_ADDR_MULTICAST(&bytes) &&
           !IN6_IS_ADDR_LINKLOCAL(&bytes) && !IN6_IS_ADDR_V4MAPPED(&bytes);
}

/* ---- Without the lock. ---- */

/* Returns the slot's alias, or 0. */
static uint32_t read_slot(struct slot *slot, struct ipv6 *address)
{
    uint32_t alias = slot->alias;
    *address = (struct ipv6){{slot->words[0], slot->words[1]}};
    return slot->alias == alias ? alias : 0;
}

/* It seldom writes, because the threads of all groups read the slot. */
static void note_use(struct slot *slot)
{
    uint32_t now = table.clock;
    if (slot->used_at != now) {
        slot->used_at = now;
    }
}

static uint32_t search(struct slot *set, struct ipv6 address)
{
    for (struct slot *slot = set + IPV6_WAYS; slot-- > set;) {
        struct ipv6 found;
        uint32_t alias = read_slot(slot, &found);
        if (alias != 0 && is_equal(found, address)) {
            note_use(slot);
            return alias;
        }
    }
    return 0;
}

bool ipv6_find(uint32_t host, struct ipv6 *address)
{
    if (host == IPV6_ANY || host == IPV6_LOOPBACK) {
        *address = host == IPV6_ANY ? (struct ipv6){{0}} : loopback();
        return true;
    }
    struct slot *slot = &table.slots[host % SLOTS];
    struct ipv6 found;
    if (!ipv6_is_alias(host) || read_slot(slot, &found) != host) {
        return false;
    }
    note_use(slot);
    *address = found;
    return true;
}

const char *ipv6_text(uint32_t alias, char text[IPV6_TEXT_BYTES])
{
    struct ipv6 address;
    if (!ipv6_find(alias, &address)) {
        return memcpy(text, "forgotten", sizeof "forgotten");
    }
    return inet_ntop(AF_INET6, &address, text, IPV6_TEXT_BYTES);
}

/* ---- With the lock. ---- */

static uint64_t age_of(const struct slot *slot)
{
    return slot->alias == 0 ? UINT64_MAX : (uint32_t)(table.clock - slot->used_at);
}

/* Of the slots from `first_way` on that have no hold; NULL: there is none. */
static struct slot *find_oldest(struct slot *set, uint32_t first_way, bool is_named)
{
    struct slot *oldest = NULL;
    for (struct slot *slot = set + first_way; slot < set + IPV6_WAYS; slot++) {
        if (slot->hold_count == 0 && slot->is_named == is_named &&
            (oldest == NULL || age_of(slot) >= age_of(oldest))) {
            oldest = slot;
        }
    }
    return oldest;
}

/* Before a set gets another name, the oldest one becomes an ordinary sender. */
static void limit_names(struct slot *set)
{
    uint32_t count = 0;
    for (uint32_t way = 0; way < IPV6_WAYS; way++) {
        count += set[way].is_named;
    }
    struct slot *oldest = NULL;
    for (; count >= IPV6_NAMED_WAYS && (oldest = find_oldest(set, 0, true)) != NULL; count--) {
        oldest->is_named = false;
    }
}

static uint32_t fill(struct slot *slot, struct ipv6 address)
{
    uint32_t uses = (slot->alias & ~IPV6_ANY) / SLOTS % USES_MAX + 1;
    uint32_t alias = IPV6_ANY + uses * SLOTS + (uint32_t)(slot - table.slots);
    slot->alias = 0;
    slot->words[0] = address.words[0];
    slot->words[1] = address.words[1];
    slot->used_at = ++table.clock;
    slot->alias = alias;
    return alias;
}

static uint32_t add(struct slot *set, struct ipv6 address, bool is_named)
{
    uint32_t alias = search(set, address); /* Another thread may have been faster. */
    if (is_named && (alias == 0 || !table.slots[alias % SLOTS].is_named)) {
        limit_names(set);
    }
    if (alias == 0) {
        struct slot *slot = find_oldest(set, is_named ? 0 : IPV6_NAMED_WAYS, false);
        alias = slot != NULL ? fill(slot, address) : 0;
    }
    if (alias != 0 && is_named) {
        table.slots[alias % SLOTS].is_named = true;
    }
    return alias;
}

static uint32_t enter(struct ipv6 address, bool is_named)
{
    if (ipv6_is_zero(address) || is_equal(address, loopback())) {
        return ipv6_is_zero(address) ? IPV6_ANY : IPV6_LOOPBACK;
    }
    (void)pthread_once(&table_once, start);
    uint64_t hash = siphash(table.key, &address, sizeof address);
    struct slot *set = &table.slots[hash % IPV6_SETS * IPV6_WAYS];
    uint32_t alias = search(set, address);
    if (alias == 0 || (is_named && !table.slots[alias % SLOTS].is_named)) {
        lock();
        alias = add(set, address, is_named);
        unlock();
    }
    return alias;
}

uint32_t ipv6_name(struct ipv6 address)
{
    return enter(address, true);
}

uint32_t ipv6_meet(struct ipv6 address)
{
    return enter(address, false);
}

/* An alias that was forgotten before its hold has no slot at its release either. */
static void count_hold(uint32_t host, bool adds)
{
    if (!ipv6_is_alias(host) || host == IPV6_ANY || host == IPV6_LOOPBACK) {
        return;
    }
    struct slot *slot = &table.slots[host % SLOTS];
    lock();
    if (slot->alias == host && (adds || slot->hold_count > 0)) {
        slot->hold_count = adds ? slot->hold_count + 1 : slot->hold_count - 1;
    }
    unlock();
}

void ipv6_hold(uint32_t host)
{
    count_hold(host, true);
}

void ipv6_release(uint32_t host)
{
    count_hold(host, false);
}

void ipv6_reset(struct siphash_key key)
{
    (void)pthread_once(&table_once, start);
    if (table.clock != 0) {
        memset(&table, 0, sizeof table);
    }
    table.key = key;
}
