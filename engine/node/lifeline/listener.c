/* listener.c: see listener.h. */
#define _GNU_SOURCE /* accept4() */
#include "engine/node/lifeline/listener.h"

#include "engine/identity/node_mark.h"
#include "engine/node/lifeline/tcp.h"

#define BACKLOG 128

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

void listener_renew(struct lifeline_listener *listener)
{
    listener->rests = false;
    if (node_mark_port_is_wanted(listener->address.port)) {
        tcp_close(atomic_exchange(&listener->fd, -EADDRINUSE));
    } else if (listener->fd < 0) {
        listener->fd = listen_at(listener->address);
    }
}

void listener_open(struct lifeline_listener *listener,
                   struct nic_address address,
                   uint64_t greeting)
{
    *listener = (struct lifeline_listener){.address = address, .greeting = greeting, .fd = -EBADF};
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        listener->connections[i].fd = -1;
    }
    listener_renew(listener);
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
static int count_surplus(const struct lifeline_listener *listener, uint32_t ipv4)
{
    int surplus = 0;
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        surplus += listener->connections[i].ipv4 == ipv4;
    }
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        surplus -= listener->members[i] == ipv4;
    }
    return surplus;
}

/* A free slot, or else the oldest connection of the host with the largest surplus. */
static struct listener_connection *choose_slot(struct lifeline_listener *listener)
{
    struct listener_connection *chosen = NULL;
    int most = 0;
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        struct listener_connection *slot = &listener->connections[i];
        if (slot->fd < 0) {
            return slot;
        }
        int surplus = count_surplus(listener, slot->ipv4);
        if (chosen == NULL || surplus > most ||
            (surplus == most && slot->number < chosen->number)) {
            chosen = slot;
            most = surplus;
        }
    }
    return chosen;
}

static void accept_one(struct lifeline_listener *listener)
{
    struct sockaddr_in from = {0};
    socklen_t bytes = sizeof from;
    int fd = accept4(listener->fd, (struct sockaddr *)&from, &bytes, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        listener->rests = errno != EAGAIN && errno != ECONNABORTED;
        return;
    }
    struct listener_connection *slot = choose_slot(listener);
    tcp_close(atomic_exchange(&slot->fd, fd));
    slot->ipv4 = ntohl(from.sin_addr.s_addr);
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
