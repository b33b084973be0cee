/* connection.c: see connection.h. */
#include "bench/peer_clients/connection.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

void byte_buffer_append(struct byte_buffer *buffer, const void *data, size_t bytes)
{
    if (bytes == 0) {
        return;
    }
    if (buffer->capacity_bytes - buffer->used_bytes < bytes) {
        buffer->capacity_bytes = 2 * (buffer->used_bytes + bytes);
        uint8_t *larger = realloc(buffer->data, buffer->capacity_bytes);
        ASSERT(larger != nullptr);
        buffer->data = larger;
    }
    memcpy(buffer->data + buffer->used_bytes, data, bytes);
    buffer->used_bytes += bytes;
}

void byte_buffer_consume(struct byte_buffer *buffer, size_t bytes)
{
    ASSERT(bytes <= buffer->used_bytes);
    buffer->used_bytes -= bytes;
    if (buffer->used_bytes > 0) {
        memmove(buffer->data, buffer->data + bytes, buffer->used_bytes);
    }
}

void byte_buffer_fini(struct byte_buffer *buffer)
{
    free(buffer->data);
    *buffer = (struct byte_buffer){0};
}

static int fail(const struct connection *connection, const char *why, struct fault *fault)
{
    return fault_set(fault, FAULT_FAILED, "the connection to 127.0.0.1:%u failed: %s",
                     connection->port, why);
}

int connection_open(struct connection *connection, uint16_t port, int epoll, struct fault *fault)
{
    *connection = (struct connection){.epoll = epoll, .port = port};
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
    int on = 1;
    /* On loopback, connect() is answered at once. All later calls pass MSG_DONTWAIT. */
    connection->socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    connection->open = connection->socket >= 0;
    if (connection->open &&
        setsockopt(connection->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0 &&
        connect(connection->socket, (const struct sockaddr *)&address, sizeof address) == 0 &&
        epoll_ctl(epoll, EPOLL_CTL_ADD, connection->socket, &event) == 0) {
        return 0;
    }
    int error = errno;
    fault_set(fault, FAULT_ENVIRONMENT, "cannot connect to 127.0.0.1:%u: %s%s", port,
              strerror(error), error == EMFILE ? ". Raise the limit with `ulimit -n`" : "");
    connection_close(connection);
    return -error;
}

int connection_flush(struct connection *connection, struct fault *fault)
{
    struct byte_buffer *output = &connection->output;
    if (output->used_bytes == 0) {
        return 0;
    }
    ssize_t bytes =
        send(connection->socket, output->data + connection->written_bytes,
             output->used_bytes - connection->written_bytes, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (bytes < 0 && errno != EAGAIN) {
        return fail(connection, strerror(errno), fault);
    }
    connection->written_bytes += bytes > 0 ? (size_t)bytes : 0;
    size_t rest_bytes = output->used_bytes - connection->written_bytes;
    /* A congested buffer may never become empty. Moving at the half copies each byte once. */
    if (rest_bytes <= connection->written_bytes) {
        byte_buffer_consume(output, connection->written_bytes);
        connection->written_bytes = 0;
    }
    if (connection->congested != (rest_bytes > 0)) {
        connection->congested = rest_bytes > 0;
        struct epoll_event event = {.events = connection->congested ? EPOLLIN | EPOLLOUT : EPOLLIN,
                                    .data.ptr = connection};
        if (epoll_ctl(connection->epoll, EPOLL_CTL_MOD, connection->socket, &event) != 0) {
            return fail(connection, strerror(errno), fault);
        }
    }
    return 0;
}

ssize_t
connection_receive(struct connection *connection, void *data, size_t bytes_max, struct fault *fault)
{
    ssize_t bytes = recv(connection->socket, data, bytes_max, MSG_DONTWAIT);
    if (bytes == 0) {
        return fail(connection, "the server closed it", fault);
    }
    if (bytes < 0) {
        return errno == EAGAIN ? 0 : fail(connection, strerror(errno), fault);
    }
    return bytes;
}

void connection_close(struct connection *connection)
{
    if (connection->open) {
        /* A forked process may have a copy of the socket, which would keep it in the set. */
        (void)epoll_ctl(connection->epoll, EPOLL_CTL_DEL, connection->socket, nullptr);
        (void)close(connection->socket);
    }
    byte_buffer_fini(&connection->output);
    *connection = (struct connection){0};
}
