/* http.c: see http.h. */
#define _GNU_SOURCE /* NI_MAXHOST */
#include "engine/tools/metrics/http.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"
#include "engine/identity/node_mark.h"

#include <dlfcn.h>
#include <errno.h>
#include <microhttpd.h>
#include <netdb.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LIBRARY "libmicrohttpd.so.12"
constexpr uint32_t CONNECTIONS_MAX = 256;
constexpr uint32_t IDLE_S = 20; /* Then a connection is closed. A scraper opens another one. */
constexpr uint32_t BIND_AGAIN_NS = 50'000'000;
constexpr uint64_t BIND_ATTEMPTS = 3 * NODE_MARK_LOOK_NS / BIND_AGAIN_NS;
#define PORT_BYTES sizeof "65535"

/* The compiler checks each pointer against the declaration in microhttpd.h. */
#define FIND(library, name) (__extension__(typeof(&(name))) dlsym(library, #name))

struct server {
    const struct http_page *page;
    struct fault *fault;
    typeof(&MHD_start_daemon) start;
    typeof(&MHD_run_wait) run;
    typeof(&MHD_stop_daemon) stop;
    typeof(&MHD_create_response_from_buffer) create_response;
    typeof(&MHD_add_response_header) add_header;
    typeof(&MHD_queue_response) queue_response;
    typeof(&MHD_destroy_response) destroy_response;
};

/* Returns false with the fault set. */
static bool load_library(struct server *server)
{
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (library != nullptr) {
        server->start = FIND(library, MHD_start_daemon);
        server->run = FIND(library, MHD_run_wait);
        server->stop = FIND(library, MHD_stop_daemon);
        server->create_response = FIND(library, MHD_create_response_from_buffer);
        server->add_header = FIND(library, MHD_add_response_header);
        server->queue_response = FIND(library, MHD_queue_response);
        server->destroy_response = FIND(library, MHD_destroy_response);
    }
    if (server->run == nullptr) { /* It is the newest of these functions. */
        fault_set(server->fault, FAULT_ENVIRONMENT,
                  "--listen needs " LIBRARY " of version 0.9.73 or later. Install it with");
        fault_remedy(server->fault, "apt install libmicrohttpd12");
        return false;
    }
    return true;
}

/* ---- The socket. ---- */

int http_read_address(const struct option_row *row,
                      const char *text,
                      void *member,
                      struct fault *fault)
{
    (void)row;
    struct http_address *address = member;
    const char *host = text + strspn(text, " \t");
    const char *colon = strrchr(host, ':');
    size_t bytes = colon == nullptr ? 0 : (size_t)(colon - host);
    bool has_brackets = bytes >= 2 && host[0] == '[' && host[bytes - 1] == ']';
    uint64_t port = 0;
    if (colon == nullptr || !units_parse_number(colon + 1, 0, UINT16_MAX, &port) ||
        bytes >= sizeof address->host || (!has_brackets && strcspn(host, ":/") != bytes)) {
        return option_refuse(fault, "is not an address: write 127.0.0.1:9701, [::1]:9701, "
                                    "HOST:9701, or :9701 for all addresses");
    }
    *address = (struct http_address){.port = (uint16_t)port};
    memcpy(address->host, host + has_brackets, has_brackets ? bytes - 2 : bytes);
    return 0;
}

/* Returns the socket, or -errno. One for all addresses of IPv6 accepts IPv4 too. */
static int listen_at(const struct addrinfo *at)
{
    const int on = 1;
    const int off = 0;
    int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return -errno;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (at->ai_family == AF_INET6) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (bind(fd, at->ai_addr, at->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0) {
        int error = errno;
        (void)close(fd);
        return -error;
    }
    return fd;
}

/* The same, but ask for a port that is in use: it may be that of a node's lifeline. */
static int claim_and_listen(const struct addrinfo *at, uint16_t port)
{
    int fd = listen_at(at);
    int mark = fd == -EADDRINUSE ? node_mark_want_port(port) : -1;
    if (mark < 0) {
        return fd;
    }
    for (uint32_t i = 0; i < BIND_ATTEMPTS && fd == -EADDRINUSE; i++) {
        clock_sleep_ns(BIND_AGAIN_NS);
        fd = listen_at(at);
    }
    (void)close(mark);
    return fd;
}

/* Returns the socket; -errno; or -EAFNOSUPPORT if the host or the machine lacks this family. */
static int listen_in(const struct http_address *address, int family)
{
    char port[PORT_BYTES];
    struct addrinfo *found = nullptr;
    const struct addrinfo hints = {
        .ai_flags = AI_PASSIVE | AI_NUMERICSERV, .ai_family = family, .ai_socktype = SOCK_STREAM};
    (void)snprintf(port, sizeof port, "%u", address->port);
    if (getaddrinfo(address->host[0] == '\0' ? nullptr : address->host, port, &hints, &found) !=
        0) {
        return -EAFNOSUPPORT;
    }
    int fd = claim_and_listen(found, address->port);
    freeaddrinfo(found);
    return fd;
}

/* Returns the socket, or -errno. A name stands for its IPv4 address, if it has one.
 */
static int open_socket(const struct http_address *address, struct fault *fault)
{
    bool is_any = address->host[0] == '\0';
    int fd = listen_in(address, is_any ? AF_INET6 : AF_INET);
    fd = fd == -EAFNOSUPPORT ? listen_in(address, is_any ? AF_INET : AF_INET6) : fd;
    if (fd >= 0) {
        return fd;
    }
    bool may_appear = fd == -EAFNOSUPPORT || fd == -EADDRNOTAVAIL;
    fault_set(fault, may_appear ? FAULT_UNAVAILABLE : FAULT_ENVIRONMENT,
              "cannot listen on port %u of %s: %s. Give --listen %s", address->port,
              is_any ? "this machine" : address->host,
              fd == -EAFNOSUPPORT ? "the host is not found" : strerror(-fd),
              may_appear ? "an address of this machine" : "another port");
    return fd;
}

static void print_url(int fd, const char *path)
{
    struct sockaddr_storage bound = {0};
    socklen_t bytes = sizeof bound;
    char host[NI_MAXHOST] = "";
    char port[PORT_BYTES] = "";
    (void)getsockname(fd, (struct sockaddr *)&bound, &bytes);
    (void)getnameinfo((struct sockaddr *)&bound, bytes, host, sizeof host, port, sizeof port,
                      NI_NUMERICHOST | NI_NUMERICSERV);
    bool is_ipv6 = bound.ss_family == AF_INET6;
    (void)fprintf(stderr, "serving http://%s%s%s:%s%s\n", is_ipv6 ? "[" : "", host,
                  is_ipv6 ? "]" : "", port, path);
}

/* ---- Requests. ---- */

static enum MHD_Result respond(const struct server *server,
                               struct MHD_Connection *connection,
                               unsigned status,
                               struct http_text text)
{
    struct MHD_Response *response =
        server->create_response(text.bytes, text.data, MHD_RESPMEM_MUST_COPY);
    if (response == nullptr) {
        return MHD_NO;
    }
    (void)server->add_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, server->page->content_type);
    (void)server->add_header(response, MHD_HTTP_HEADER_ALLOW, "GET, HEAD");
    enum MHD_Result result = server->queue_response(connection, status, response);
    server->destroy_response(response);
    return result;
}

/* The library calls this after the headers, for each part of a body, and at the request's end. It
 * keeps the connection open only after a response from the last call. */
/* NOLINTNEXTLINE(readability-function-size): the library determines the parameters. */
static enum MHD_Result handle(void *context,
                              struct MHD_Connection *connection,
                              const char *path,
                              const char *method,
                              const char *version,
                              const char *body,
                              size_t *body_bytes,
                              void **request)
{
    (void)version;
    (void)body;
    const struct server *server = context;
    const struct http_page *page = server->page;
    bool reads = strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
    if (!reads || strcmp(path, page->path) != 0) {
        char hint[64];
        (void)snprintf(hint, sizeof hint, "This server answers only GET %s\n", page->path);
        return respond(server, connection, reads ? MHD_HTTP_NOT_FOUND : MHD_HTTP_METHOD_NOT_ALLOWED,
                       (struct http_text){hint, strlen(hint)});
    }
    if (*request == nullptr || *body_bytes != 0) {
        *request = context;
        *body_bytes = 0;
        return MHD_YES;
    }
    struct http_text text = page->get(page->context, server->fault);
    return server->fault->code != 0 ? MHD_NO : respond(server, connection, MHD_HTTP_OK, text);
}

int http_serve(const struct http_address *address,
               const struct http_page *page,
               struct fault *fault)
{
    struct server server = {.page = page, .fault = fault};
    int fd = load_library(&server) ? open_socket(address, fault) : -ENOENT;
    if (fd < 0) {
        return fault_errno(fault);
    }
    struct MHD_Daemon *daemon =
        server.start(MHD_USE_EPOLL, 0, nullptr, nullptr, handle, &server, MHD_OPTION_LISTEN_SOCKET,
                     fd, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX,
                     MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S, MHD_OPTION_END);
    if (daemon == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "libmicrohttpd cannot start: %s",
                         strerror(errno));
    }
    print_url(fd, page->path);
    while (fault->code == 0) {
        if (server.run(daemon, page->work(page->context) ? 0 : -1) != MHD_YES) {
            fault_set(fault, FAULT_INTERNAL, "libmicrohttpd has failed: %s", strerror(errno));
        }
    }
    server.stop(daemon);
    return fault_errno(fault);
}
