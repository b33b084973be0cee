/* listener.c: see listener.h. */
#define _GNU_SOURCE /* accept4() */
#include "engine/node/lifeline/listener.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/identity/node_mark.h"
#include "engine/node/lifeline/tcp.h"
#include "engine/os/file.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

constexpr int BACKLOG = 128;
#define STATE_LISTEN "0A" /* In the tables of /proc/net. */

/* The kernel may still be closing the descriptors of the node's previous process. */
constexpr uint32_t PREDECESSOR_LOOKS = 10;
constexpr uint32_t PREDECESSOR_LOOK_NS = 25'000'000;

static int find_fd_min(void)
{
    struct folder folder;
    uint64_t highest = 0;
    folder_open(&folder, "/proc/self/fd");
    while (folder_next(&folder)) {
        highest = max_u64(strtoull(folder.name, nullptr, 10), highest);
    }
    folder_close(&folder);
    return (int)highest;
}

/* Returns the socket's new descriptor. At the limit of descriptors it keeps its low one. */
static int move_up(const struct lifeline_listener *listener, int fd)
{
    int moved =
        fd >= 0 && fd < listener->fd_min ? fcntl(fd, F_DUPFD_CLOEXEC, listener->fd_min) : -1;
    if (moved < 0) {
        return fd;
    }
    tcp_close(fd);
    return moved;
}

static int listen_at(struct nic_address address)
{
    int fd = tcp_open(address);
    if (fd >= 0 && listen(fd, BACKLOG) != 0) {
        int error = errno;
        (void)close(fd);
        return -error;
    }
    return fd;
}

/* Whether a table of /proc/net has a listener that keeps others from this address. A row shows the
 * address as words in memory order, of which the last is zero, or that of IPv4 or IPv6. */
static bool table_has_listener(const char *table, struct nic_address address)
{
    char own[48];
    char any[16];
    if (ip_is_v6(address.ip)) {
        const struct ipv6 ipv6 = ip_to_v6(address.ip);
        uint32_t words[4];
        memcpy(words, &ipv6, sizeof words);
        (void)snprintf(own, sizeof own, "%08X%08X%08X%08X:%04X ", words[0], words[1], words[2],
                       words[3], address.port);
    } else {
        (void)snprintf(own, sizeof own, "%08X:%04X ", htonl(ip_to_v4(address.ip)), address.port);
    }
    (void)snprintf(any, sizeof any, "00000000:%04X ", address.port);
    const char *wanted = !ip_is_any(address.ip) ? own : strchr(own, ':');
    struct file_lines lines;
    bool found = false;
    file_lines_open(&lines, "/proc/self/net/%s", table);
    /* Listeners come first, before a machine's many connections. */
    while (!found && file_lines_next(&lines) &&
           (lines.count == 1 || strstr(lines.line, ":0000 " STATE_LISTEN " ") != nullptr)) {
        found = strstr(lines.line, wanted) != nullptr || strstr(lines.line, any) != nullptr;
    }
    file_lines_close(&lines);
    return found;
}

/* The port may also be in use as the source of a connection, which says nothing about its future.
 * A connection to the port would tell the two apart too, but would disturb the program there. */
static bool has_other_listener(struct nic_address address)
{
    int fd = tcp_open(address); /* The tables do not show whether IPv6 accepts IPv4 too. */
    tcp_close(fd);
    return fd == -EADDRINUSE &&
           (table_has_listener("tcp", address) || table_has_listener("tcp6", address));
}

void listener_renew(struct lifeline_listener *listener, bool is_needed)
{
    listener->rests = false;
    listener->had_port = is_needed && (listener->had_port || listener->fd >= 0);
    if (!is_needed || listener->is_ceded || node_mark_port_is_wanted(listener->address.port)) {
        tcp_close(atomic_exchange(&listener->fd, -EADDRINUSE));
    } else if (listener->fd < 0) {
        listener->fd = move_up(listener, listen_at(listener->address));
        listener->is_ceded = listener->fd == -EADDRINUSE && !listener->had_port &&
                             has_other_listener(listener->address);
    }
}

void listener_open(struct lifeline_listener *listener,
                   struct nic_address address,
                   uint64_t greeting)
{
    *listener = (struct lifeline_listener){
        .address = address, .greeting = greeting, .fd = -EBADF, .fd_min = find_fd_min()};
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        listener->connections[i].fd = -1;
    }
    listener->is_ceded = has_other_listener(address);
    for (uint32_t i = 0; i < PREDECESSOR_LOOKS && listener->is_ceded; i++) {
        clock_sleep_ns(PREDECESSOR_LOOK_NS);
        listener->is_ceded = has_other_listener(address);
    }
}

void listener_close(struct lifeline_listener *listener)
{
    tcp_close(atomic_exchange(&listener->fd, -EBADF));
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        tcp_close(atomic_exchange(&listener->connections[i].fd, -1));
    }
}

void listener_cut(const struct lifeline_listener *listener)
{
    (void)shutdown(listener->fd, SHUT_RDWR);
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        (void)shutdown(listener->connections[i].fd, SHUT_RDWR);
    }
}

/* The connections of a host, less the members that run there. */
static int count_surplus(const struct lifeline_listener *listener, struct ip_address ip)
{
    int surplus = 0;
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        surplus += ip_equal(listener->connections[i].ip, ip);
    }
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        surplus -= ip_equal(listener->members[i], ip);
    }
    return surplus;
}

/* A free slot, or else the oldest connection of the host with the largest surplus. */
static struct listener_connection *choose_slot(struct lifeline_listener *listener)
{
    struct listener_connection *chosen = nullptr;
    int most = 0;
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        struct listener_connection *slot = &listener->connections[i];
        if (slot->fd < 0) {
            return slot;
        }
        int surplus = count_surplus(listener, slot->ip);
        if (chosen == nullptr || surplus > most ||
            (surplus == most && slot->number < chosen->number)) {
            chosen = slot;
            most = surplus;
        }
    }
    return chosen;
}

static void accept_one(struct lifeline_listener *listener)
{
    union kernel_address from = {.v6 = {0}};
    socklen_t bytes = sizeof from;
    int fd = accept4(listener->fd, &from.any, &bytes, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        listener->rests = errno != EAGAIN && errno != ECONNABORTED;
        return;
    }
    fd = move_up(listener, fd);
    struct listener_connection *slot = choose_slot(listener);
    tcp_close(atomic_exchange(&slot->fd, fd));
    slot->ip = kernel_address_get(&from).ip;
    slot->number = ++listener->accepted_count;
    /* If this fails, the follower connects again. */
    (void)send(fd, &listener->greeting, sizeof listener->greeting, MSG_NOSIGNAL);
}

void listener_fill(const struct lifeline_listener *listener, struct pollfd fds[LISTENER_FDS])
{
    fds[0] = (struct pollfd){.fd = listener->rests ? -1 : listener->fd, .events = POLLIN};
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        fds[1 + i] = (struct pollfd){.fd = listener->connections[i].fd, .events = POLLIN};
    }
}

/* A member sends nothing. So a readable connection has ended, or is that of another program. */
void listener_step(struct lifeline_listener *listener, const struct pollfd fds[LISTENER_FDS])
{
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        if (fds[1 + i].revents != 0) {
            tcp_close(atomic_exchange(&listener->connections[i].fd, -1));
        }
    }
    if (fds[0].revents != 0) {
        accept_one(listener);
    }
}
