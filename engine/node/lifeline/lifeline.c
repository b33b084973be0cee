/* lifeline.c: see lifeline.h. */
#define _GNU_SOURCE /* pthread_setname_np() */
#include "engine/node/lifeline/lifeline.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/siphash.h"
#include "engine/identity/node_mark.h"
#include "engine/node/lifeline/tcp.h"
#include "engine/replica/members/peer_address.h"

#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>

enum { FD_WAKE, FD_CONNECTOR, FD_LISTENER, FD_COUNT = FD_LISTENER + LISTENER_FDS };

/* Also the loop's descriptor, and a connection that has no slot yet. */
constexpr int DESCRIPTORS_MAX = FD_COUNT + 2;

/* It distinguishes the node from other programs on its port, and does not reveal the cluster id. */
static uint64_t greeting_of(const struct lifeline *line, uint8_t node)
{
    return siphash((struct siphash_key){{line->config.cluster->cluster}}, &node, sizeof node);
}

static bool is_named(const struct lifeline *line)
{
    return ip_is_set(line->config.self->lifeline.ip);
}

static const char *cause_of(const struct lifeline *line, int error)
{
    if (line->listener.is_ceded) {
        return "another program has listened there, and keeps the port until this node restarts";
    }
    return error == -EADDRNOTAVAIL && is_named(line)
               ? "`lifeline` must name an address of this machine's kernel"
               : strerror(-error);
}

/* `error` is the negative errno for which the node does not listen, or 0. */
static void report(struct lifeline *line, int error)
{
    line->state = error != 0                   ? LIFELINE_NO_LISTENER
                  : line->connector.has_failed ? LIFELINE_NO_CONNECTION
                                               : LIFELINE_WORKS;
    const struct nic_address own = line->listener.address;
    bool is_ceded = line->listener.is_ceded;
    char text[IP_TEXT_BYTES];
    if (error != 0 && (error != line->printed_error || is_ceded != line->printed_ceded)) {
        fprintf(line->config.out,
                "node %u does not listen on TCP port %u of %s: %s. If it crashes as the leader, "
                "the others wait for the election timeout\n",
                line->config.self->id, own.port, ip_text(own.ip, text), cause_of(line, error));
    } else if (error != line->printed_error && line->listener.fd >= 0) {
        fprintf(line->config.out, "node %u now listens on TCP port %u\n", line->config.self->id,
                own.port);
    }
    line->printed_error = error;
    line->printed_ceded = is_ceded;
}

/* ---- The thread. ---- */

static void await_work(const struct lifeline *line, struct pollfd fds[FD_COUNT], uint64_t until_ns)
{
    uint64_t wait_ns = until_ns - min_u64(clock_now_ns(), until_ns);
    fds[FD_WAKE] = (struct pollfd){.fd = line->thread_fd, .events = POLLIN};
    fds[FD_CONNECTOR] = (struct pollfd){.fd = line->connector.fd, .events = POLLIN};
    listener_fill(&line->listener, &fds[FD_LISTENER]);
    (void)poll(fds, FD_COUNT, (int)((wait_ns + NS_PER_MS - 1) / NS_PER_MS));
}

/* Returns the node to watch. */
static uint8_t take_orders(struct lifeline *line)
{
    (void)pthread_mutex_lock(&line->lock);
    const struct lifeline_target target = line->orders.target;
    memcpy(line->listener.members, line->orders.members, sizeof line->listener.members);
    (void)pthread_mutex_unlock(&line->lock);
    /* Between a management network and that of the frames, the kernel knows the way. */
    line->connector.own = target.is_named == is_named(line) ? line->listener.address.ip : IP_NONE;
    connector_follow(&line->connector, target.address, greeting_of(line, target.node));
    return target.node;
}

static void *run(void *context)
{
    struct lifeline *line = context;
    uint8_t watched = RAFT_NO_NODE;
    bool is_needed = false;
    uint64_t renew_ns = clock_now_ns() + NODE_MARK_LOOK_NS;
    while (line->runs) {
        struct pollfd fds[FD_COUNT];
        report(line, is_needed && line->listener.fd < 0 ? line->listener.fd : 0);
        await_work(line, fds, min_u64(renew_ns, line->connector.due_ns));
        uint64_t now_ns = clock_now_ns();
        if (fds[FD_WAKE].revents != 0) {
            (void)eventfd_read(line->thread_fd, &(eventfd_t){0});
            watched = take_orders(line);
        }
        /* The loop reads its descriptor once for each evidence that it finds. */
        if (connector_step(&line->connector, now_ns) &&
            atomic_exchange(&line->gone, watched) == RAFT_NO_NODE) {
            (void)eventfd_write(line->loop_fd, 1);
        }
        listener_step(&line->listener, &fds[FD_LISTENER]);
        if (now_ns >= renew_ns || is_needed != line->is_needed) {
            is_needed = line->is_needed;
            renew_ns = now_ns + NODE_MARK_LOOK_NS;
            listener_renew(&line->listener, is_needed);
        }
    }
    return nullptr;
}

/* ---- The poll loop. ---- */

/* Where a peer listens: by its own report, or else by this node's file. */
static struct lifeline_target
target_of(const struct lifeline *line, const struct replica *replica, uint8_t peer)
{
    const struct config *cluster = line->config.cluster;
    struct nic_address named;
    bool has_reported = replica_peer_lifeline(replica, peer, &named);
    for (uint32_t i = 0; i < cluster->node_count && !has_reported; i++) {
        named = cluster->nodes[i].id == peer ? config_lifeline_address(&cluster->nodes[i]) : named;
    }
    const struct nic_address address =
        named.port != 0 ? named : replica_peer_address(replica, peer);
    return (struct lifeline_target){address, peer, named.port != 0};
}

/* While the thread holds the lock, a change waits for the next exchange. */
static void give_orders(struct lifeline *line, const struct lifeline_orders *orders, bool wakes)
{
    const struct lifeline_target *given = &line->orders.target;
    bool is_same = nic_address_equal(orders->target.address, given->address) &&
                   orders->target.node == given->node &&
                   orders->target.is_named == given->is_named &&
                   memcmp(orders->members, line->orders.members, sizeof orders->members) == 0;
    if (!is_same && pthread_mutex_trylock(&line->lock) == 0) {
        line->orders = *orders;
        (void)pthread_mutex_unlock(&line->lock);
        wakes = true;
    }
    if (wakes) {
        (void)eventfd_write(line->thread_fd, 1);
    }
}

void lifeline_exchange(struct lifeline *line, struct replica *replica, uint64_t now_ns)
{
    uint8_t before = line->leader;
    line->leader = replica_leader(replica);
    if (!line->runs) {
        return;
    }
    if (line->gone != RAFT_NO_NODE && eventfd_read(line->loop_fd, &(eventfd_t){0}) == 0) {
        replica_note_gone(replica, atomic_exchange(&line->gone, RAFT_NO_NODE), now_ns);
    }
    const struct raft_configuration *members = raft_configuration(replica_raft(replica));
    bool is_needed = (uint32_t)__builtin_popcountll(members->voters) >= LIFELINE_VOTERS_MIN;
    if (is_needed != line->is_needed) {
        line->is_needed = is_needed;
        (void)eventfd_write(line->thread_fd, 1);
    }
    if (is_needed && line->leader == RAFT_NO_NODE) {
        return; /* The connection stays, because the same leader may be heard again. */
    }
    struct lifeline_orders orders = {};
    if (is_needed && line->leader != line->config.self->id) {
        orders.target = target_of(line, replica, line->leader);
        /* A cluster without the setting needs no query, unless a connection fails. */
        bool is_failing = line->state == LIFELINE_NO_CONNECTION;
        if ((is_failing && !line->was_failing) ||
            (line->leader != before && (is_named(line) || orders.target.is_named))) {
            replica_query_leader(replica, now_ns);
        }
        line->was_failing = is_failing;
    }
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        bool is_peer = i < members->member_count && members->members[i].id != line->config.self->id;
        if (is_peer) {
            orders.members[i] = target_of(line, replica, members->members[i].id).address.ip;
        }
    }
    give_orders(line, &orders, line->leader != before);
}

/* ---- Start and stop. ---- */

/* Connections must not use up the descriptors that the node needs for other work. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = min_u64(limit.rlim_cur + DESCRIPTORS_MAX, limit.rlim_max);
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static void close_descriptors(struct lifeline *line)
{
    listener_close(&line->listener);
    tcp_close(line->connector.fd);
    tcp_close(line->thread_fd);
    tcp_close(line->loop_fd);
}

void lifeline_describe(const struct config_node *self, struct report *report)
{
    char text[NIC_ADDRESS_BYTES];
    const struct nic_address named = config_lifeline_address(self);
    if (named.port != 0) {
        report_set_text(report, REPORT_lifeline_at, nic_address_text(named, text));
    }
}

int lifeline_start(struct lifeline *line, const struct lifeline_config *config)
{
    line->config = *config;
    line->lock = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
    if (!config->cluster->has_lifeline) {
        line->state = LIFELINE_OFF;
        return -1;
    }
    raise_descriptor_limit();
    int probe = tcp_open((struct nic_address){.ip = config->address.ip});
    tcp_close(probe);
    if (probe == -EADDRNOTAVAIL && !is_named(line)) {
        line->state = LIFELINE_OWN_ADDRESS;
        return -1;
    }
    const struct nic_address own =
        is_named(line) ? config_lifeline_address(config->self) : config->address;
    connector_init(&line->connector, own.ip);
    listener_open(&line->listener, own, greeting_of(line, config->self->id));
    line->thread_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    line->loop_fd = line->thread_fd < 0 ? -1 : eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    line->runs = true;
    int error = line->loop_fd < 0 ? errno : pthread_create(&line->thread, nullptr, run, line);
    if (error != 0) {
        line->runs = false;
        close_descriptors(line);
        report(line, -error);
        return -1;
    }
    (void)pthread_setname_np(line->thread, "thole-lifeline");
    return line->loop_fd;
}

void lifeline_stop(struct lifeline *line)
{
    if (atomic_exchange(&line->runs, false)) {
        (void)eventfd_write(line->thread_fd, 1);
        int result = pthread_join(line->thread, nullptr);
        ASSERT(result == 0);
        close_descriptors(line);
    }
}

void lifeline_cut(const struct lifeline *line)
{
    if (line->runs) {
        listener_cut(&line->listener);
    }
}
