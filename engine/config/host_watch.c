/* host_watch.c: see host_watch.h. */
#define _GNU_SOURCE /* sem_clockwait() */
#include "engine/config/host_watch.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/config/host_names.h"

#include <errno.h>
#include <netdb.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

constexpr uint64_t SELDOM_NS = 10'000'000'000;
constexpr uint64_t OFTEN_FIRST_NS = 100'000'000; /* No host is looked up more often than this. */
constexpr uint64_t OFTEN_LAST_NS = 2'000'000'000;

/* When a host is looked up. The poll loop writes the atomic members, and the thread the others. */
struct schedule {
    _Atomic enum host_watch_rate rate;
    atomic_bool has_risen; /* The rate. */
    uint64_t looked_ns;    /* When the last lookup ended. */
    uint64_t pause_ns;     /* From HOST_WATCH_OFTEN on. It doubles with each lookup. */
};

struct watched_host {
    bool watched;
    uint16_t port;
    char name[CONFIG_HOST_BYTES];
    struct ip_address known; /* The newest address. Only the thread changes it, under the lock. */
    atomic_bool is_new;      /* The poll loop has not collected it. */
    struct schedule schedule;
};

struct member_host {
    char name[CONFIG_HOST_BYTES]; /* "": none. */
    struct schedule schedule;     /* The lock does not protect it. */
    struct ip_address ip;         /* IP_NONE: not found yet. */
    bool has_result; /* The host was found, or the system has said that there is none. */
};

/* It is never freed, because its thread may still resolve a name when the node stops. */
struct host_watch {
    struct watched_host hosts[NODES_MAX];
    struct ip_address family; /* See config_host_family(). */
    bool may_take_ipv4;       /* It is that of a client whose file has only host names. */
    bool active;              /* The thread runs. */
    sem_t wake;               /* A rate has risen, or a member has a new host. */
    uint64_t hurry_count;     /* Only the poll loop uses it. */
    pthread_mutex_t lock;
    struct member_host members[NODE_ID_MAX + 1];
};

static struct host_watch client_watch = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* UINT64_MAX: never. A host is looked up at least at the rate `least`. */
static uint64_t find_due_ns(struct schedule *schedule, enum host_watch_rate least)
{
    if (atomic_exchange(&schedule->has_risen, false) || schedule->pause_ns == 0) {
        schedule->pause_ns = OFTEN_FIRST_NS;
    }
    enum host_watch_rate rate = atomic_load(&schedule->rate);
    rate = rate > least ? rate : least;
    if (rate == HOST_WATCH_NEVER) {
        return UINT64_MAX;
    }
    return schedule->looked_ns + (rate == HOST_WATCH_SELDOM ? SELDOM_NS : schedule->pause_ns);
}

static void note_lookup(struct schedule *schedule)
{
    schedule->looked_ns = clock_now_ns();
    schedule->pause_ns = min_u64(2 * schedule->pause_ns, OFTEN_LAST_NS);
}

static bool hosts_have_ipv4(const struct host_watch *watch)
{
    const char *names[NODES_MAX];
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        names[i] = watch->hosts[i].name;
    }
    return config_hosts_have_ipv4(names);
}

/* Look the host up if that is due. Returns when to call this again, like the next function. */
static uint64_t resolve_listed(struct host_watch *watch, struct watched_host *host)
{
    uint64_t due_ns = find_due_ns(&host->schedule, HOST_WATCH_NEVER);
    if (due_ns > clock_now_ns()) {
        return due_ns;
    }
    struct ip_address ip = {};
    struct ip_address known = ip_is_set(host->known) ? host->known : watch->family;
    if (watch->may_take_ipv4 && ip_is_v6(known) && hosts_have_ipv4(watch)) {
        known = HOST_ANY_IPV4;
    }
    if (config_host_resolve(host->name, known, &ip) == 0 && !ip_equal(ip, host->known)) {
        (void)pthread_mutex_lock(&watch->lock);
        host->known = ip;
        host->is_new = true;
        (void)pthread_mutex_unlock(&watch->lock);
    }
    note_lookup(&host->schedule);
    return 0;
}

static uint64_t resolve_member(struct host_watch *watch, struct member_host *host)
{
    char name[CONFIG_HOST_BYTES];
    (void)pthread_mutex_lock(&watch->lock);
    memcpy(name, host->name, sizeof name);
    const struct ip_address known = host->ip;
    (void)pthread_mutex_unlock(&watch->lock);
    if (name[0] == '\0') {
        return UINT64_MAX;
    }
    uint64_t due_ns =
        find_due_ns(&host->schedule, ip_is_set(known) ? HOST_WATCH_NEVER : HOST_WATCH_OFTEN);
    if (due_ns > clock_now_ns()) {
        return due_ns;
    }
    struct ip_address ip = {};
    int error = config_host_resolve(name, ip_is_set(known) ? known : watch->family, &ip);
    (void)pthread_mutex_lock(&watch->lock);
    if (error != EAI_AGAIN && strcmp(host->name, name) == 0) {
        host->ip = error == 0 ? ip : host->ip;
        host->has_result = true;
    }
    (void)pthread_mutex_unlock(&watch->lock);
    note_lookup(&host->schedule);
    return 0;
}

static void *watch_run(void *argument)
{
    struct host_watch *watch = argument;
    for (;;) {
        uint64_t next_ns = clock_now_ns() + SELDOM_NS;
        for (uint32_t node = 1; node <= NODE_ID_MAX; node++) {
            next_ns = min_u64(next_ns, resolve_member(watch, &watch->members[node]));
        }
        for (uint32_t i = 0; i < NODES_MAX; i++) {
            next_ns = min_u64(next_ns, resolve_listed(watch, &watch->hosts[i]));
        }
        const struct timespec until = {(time_t)(next_ns / NS_PER_SEC),
                                       (long)(next_ns % NS_PER_SEC)};
        (void)sem_clockwait(&watch->wake, CLOCK_MONOTONIC, &until);
    }
    return nullptr;
}

static void hurry(struct host_watch *watch, struct schedule *schedule)
{
    atomic_store(&schedule->has_risen, true);
    watch->hurry_count++;
    if (watch->active) {
        (void)sem_post(&watch->wake);
    }
}

static void set_rate(struct host_watch *watch, struct schedule *schedule, enum host_watch_rate rate)
{
    enum host_watch_rate before = atomic_load_explicit(&schedule->rate, memory_order_relaxed);
    if (rate != before) {
        atomic_store(&schedule->rate, rate);
    }
    if (rate > before) {
        hurry(watch, schedule);
    }
}

static int start_thread(struct host_watch *watch, struct fault *fault)
{
    pthread_t thread;
    pthread_attr_t detached;
    int error = sem_init(&watch->wake, 0, 0);
    ASSERT(error == 0);
    error = pthread_attr_init(&detached);
    ASSERT(error == 0);
    error = pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
    ASSERT(error == 0);
    error = pthread_create(&thread, &detached, watch_run, watch);
    (void)pthread_attr_destroy(&detached);
    watch->active = error == 0;
    if (error != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start a thread that resolves host names: %s",
                  strerror(error));
    }
    return -error;
}

/* False: the configuration has an IP address and no name. */
static bool add_host(const struct config_node *node, struct watched_host *host)
{
    if (node->host[0] == '\0') {
        return false;
    }
    host->watched = true;
    host->port = node->port;
    host->known = node->address.ip;
    host->schedule.looked_ns = clock_now_ns();
    memcpy(host->name, node->host, sizeof host->name);
    return true;
}

int host_watch_start(struct host_watch **started,
                     const struct config *config,
                     const struct config_node *self,
                     FILE *out,
                     struct fault *fault)
{
    int result = config_host_check_self(config, self, fault);
    if (result != 0) {
        return result;
    }
    struct host_watch *watch = calloc(1, sizeof *watch);
    if (watch == nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to watch the host names of the peers");
        return -ENOMEM;
    }
    result = pthread_mutex_init(&watch->lock, nullptr);
    ASSERT(result == 0);
    *started = watch;
    watch->family = config_host_family(config);
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct config_node *peer = &config->nodes[i];
        if (peer != self && add_host(peer, &watch->hosts[i]) && peer->address.port == 0) {
            struct fault missing;
            config_host_fault(config, peer, &missing);
            fprintf(out, "%s. It is looked up again\n", missing.text);
        }
    }
    return start_thread(watch, fault);
}

int host_watch_follow(const struct config *config, struct fault *fault)
{
    struct host_watch *watch = &client_watch;
    if (watch->active) {
        return 0; /* A command may connect more than once. */
    }
    watch->family = config_host_family(config);
    watch->may_take_ipv4 = config_has_only_hosts(config);
    bool has_hosts = false;
    for (uint32_t i = 0; i < config->node_count; i++) {
        if (add_host(&config->nodes[i], &watch->hosts[i])) {
            has_hosts = true;
            host_watch_set_rate(watch, i, HOST_WATCH_SELDOM);
        }
    }
    return has_hosts ? start_thread(watch, fault) : 0;
}

struct host_watch *host_watch_of_client(void)
{
    return &client_watch;
}

const char *host_watch_name(const struct host_watch *watch, uint32_t slot)
{
    return watch->hosts[slot].watched ? watch->hosts[slot].name : nullptr;
}

void host_watch_set_rate(struct host_watch *watch, uint32_t slot, enum host_watch_rate rate)
{
    if (watch->hosts[slot].watched) {
        set_rate(watch, &watch->hosts[slot].schedule, rate);
    }
}

uint64_t host_watch_hurry_count(const struct host_watch *watch)
{
    return watch->hurry_count;
}

bool host_watch_collect(struct host_watch *watch, uint32_t slot, struct nic_address *address)
{
    struct watched_host *host = &watch->hosts[slot];
    if (!host->is_new || pthread_mutex_trylock(&watch->lock) != 0) {
        return false;
    }
    *address = (struct nic_address){host->known, host->port};
    host->is_new = false;
    (void)pthread_mutex_unlock(&watch->lock);
    return true;
}

enum host_watch_result host_watch_member(struct host_watch *watch,
                                         uint8_t node,
                                         const char *text,
                                         enum host_watch_rate rate,
                                         struct nic_address *address)
{
    struct member_host *host = &watch->members[node];
    char name[CONFIG_HOST_BYTES] = "";
    bool is_host = config_host_parse(text, name, &address->port);
    if (pthread_mutex_trylock(&watch->lock) != 0) {
        return HOST_WATCH_PENDING;
    }
    bool is_new = strcmp(host->name, name) != 0;
    if (is_new) {
        memcpy(host->name, name, sizeof name);
        host->ip = IP_NONE;
        host->has_result = false;
    }
    address->ip = host->ip;
    bool has_result = host->has_result;
    (void)pthread_mutex_unlock(&watch->lock);
    set_rate(watch, &host->schedule, is_host ? rate : HOST_WATCH_NEVER);
    if (is_new && is_host) {
        hurry(watch, &host->schedule);
    }
    if (!has_result) {
        return HOST_WATCH_PENDING;
    }
    return ip_is_set(address->ip) ? HOST_WATCH_FOUND : HOST_WATCH_NOT_FOUND;
}
