/* connector.c: see connector.h. */
#include "engine/node/lifeline/connector.h"

#include "engine/base/min_max.h"
#include "engine/node/lifeline/tcp.h"

constexpr uint32_t BURST_ATTEMPTS_MAX = 16;     /* Within CONNECTOR_RETRY_NS. */
constexpr uint32_t PATIENCE_MIN_NS = 2'000'000; /* Beside two round trips. */

void connector_init(struct lifeline_connector *connector, struct ip_address own)
{
    *connector = (struct lifeline_connector){.own = own, .fd = -1, .due_ns = UINT64_MAX};
}

void connector_follow(struct lifeline_connector *connector,
                      struct nic_address to,
                      uint64_t greeting)
{
    if (connector->is_greeted && nic_address_equal(to, connector->to) &&
        greeting == connector->greeting) {
        return;
    }
    tcp_close(connector->fd);
    connector_init(connector, connector->own);
    connector->to = to;
    connector->greeting = greeting;
    connector->due_ns = to.port != 0 ? 0 : UINT64_MAX;
}

/* Whether a program has accepted the attempt that ends with this errno. */
static bool was_accepted(const struct lifeline_connector *connector, int error)
{
    union kernel_address peer;
    return error == 0 || error == EPROTO || error == ECONNRESET ||
           getpeername(connector->fd, &peer.any, &(socklen_t){sizeof peer}) == 0;
}

/* The connection or the attempt has ended with this errno, or in order with 0. Returns whether that
 * is evidence. A dying process may close its listener last, which then resets or drops a new
 * connection. So the connector repeats that attempt at once. */
static bool end(struct lifeline_connector *connector, int error, uint64_t now_ns)
{
    bool is_evidence = connector->is_closed && error == ECONNREFUSED;
    bool is_undecided =
        connector->is_closed && !is_evidence && connector->patience_ns < CONNECTOR_RETRY_NS;
    bool repeats =
        (connector->is_greeted || is_undecided) && connector->burst_count < BURST_ATTEMPTS_MAX;
    if (!repeats && !connector->is_greeted && was_accepted(connector, error)) {
        connector->pause_ns =
            min_u64(2 * max_u64(connector->pause_ns, CONNECTOR_RETRY_NS), CONNECTOR_PAUSE_MAX_NS);
    }
    uint64_t retry_ns =
        max_u64(connector->attempt_ns + CONNECTOR_RETRY_NS, now_ns + connector->pause_ns);
    connector->is_closed = repeats && (is_undecided || error == 0);
    connector->is_greeted = false;
    connector->has_failed = !repeats;
    connector->due_ns = repeats ? now_ns : retry_ns;
    tcp_close(connector->fd);
    connector->fd = -1;
    return is_evidence;
}

static bool attempt(struct lifeline_connector *connector, uint64_t now_ns)
{
    connector->burst_ns = connector->burst_count++ == 0 ? now_ns : connector->burst_ns;
    connector->attempt_ns = now_ns;
    connector->due_ns =
        now_ns + (connector->is_closed ? connector->patience_ns : CONNECTOR_RETRY_NS);
    connector->patience_ns = min_u64(2 * connector->patience_ns, CONNECTOR_RETRY_NS);
    const struct ip_address to = connector->to.ip;
    const struct ip_address own =
        ip_same_family(connector->own, to) ? connector->own : ip_any_like(to);
    connector->fd = tcp_open((struct nic_address){.ip = own});
    if (connector->fd < 0) {
        return end(connector, -connector->fd, now_ns);
    }
    if (kernel_connect(connector->fd, connector->to) != 0 && errno != EINPROGRESS) {
        return end(connector, errno, now_ns);
    }
    return false;
}

bool connector_step(struct lifeline_connector *connector, uint64_t now_ns)
{
    if (now_ns - connector->burst_ns >= CONNECTOR_RETRY_NS) {
        connector->burst_count = 0;
    }
    if (connector->fd < 0) {
        return now_ns >= connector->due_ns && attempt(connector, now_ns);
    }
    uint64_t greeting = 0;
    ssize_t bytes = recv(connector->fd, &greeting, sizeof greeting, 0);
    if (bytes < 0 && errno == EAGAIN) {
        return now_ns >= connector->due_ns && end(connector, ETIMEDOUT, now_ns);
    }
    if (bytes <= 0) {
        return end(connector, bytes == 0 ? 0 : errno, now_ns);
    }
    if (connector->is_greeted || greeting != connector->greeting) {
        return end(connector, EPROTO, now_ns);
    }
    connector->is_greeted = true;
    connector->is_closed = false;
    connector->has_failed = false;
    connector->pause_ns = 0;
    connector->due_ns = UINT64_MAX;
    /* The greeting took two round trips, or waited for a pause of the node. */
    connector->patience_ns =
        min_u64(PATIENCE_MIN_NS + now_ns - connector->attempt_ns, CONNECTOR_RETRY_NS / 8);
    return false;
}
