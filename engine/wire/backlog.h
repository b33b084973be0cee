/* backlog.h: the frames that a full port has refused, until it takes them.
 *
 * They keep their order, and later frames queue behind them. No port signals that it has room
 * again, so the owner offers them from time to time. Must not know what the frames carry.
 */
#ifndef ENGINE_WIRE_BACKLOG_H
#define ENGINE_WIRE_BACKLOG_H

#include "engine/base/min_max.h"
#include "net/nic.h"

#include <stdint.h>

/* When to try a full port again. It begins with zeros. */
struct port_retry {
    uint64_t wait_ns;
    uint64_t due_ns;
};

/* The port has taken something, or nothing. The wait approaches the time in which it sends a frame.
 */
static inline void port_retry_plan(struct port_retry *retry, bool has_taken, uint64_t now_ns)
{
    uint64_t wait_ns = has_taken ? retry->wait_ns / 2 : retry->wait_ns * 2;
    retry->wait_ns = min_u64(max_u64(wait_ns, FULL_PORT_MIN_NS), FULL_PORT_MAX_NS);
    retry->due_ns = now_ns + retry->wait_ns;
}

/* It begins with `bytes`, and zeros. */
struct port_backlog {
    uint8_t *bytes; /* BACKLOG_BYTES, aligned for pointers; nullptr: refused frames are dropped. */
    uint32_t head;  /* The frames are in [head, tail). Both are 0 if there are none. */
    uint32_t tail;
    bool is_stuck;     /* The latest port_backlog_poll() has left frames. */
    uint64_t moved_ns; /* Since when that is so, and the port has taken none. */
    struct port_retry retry;
};

/* Copy a frame to the end. If there is no room, it counts as dropped by the port. */
void port_backlog_put(struct port_backlog *backlog, struct nic *nic, const struct nic_send *send);

/* Offer the frames to the port if that is due. There must be some. */
void port_backlog_poll(struct port_backlog *backlog, struct nic *nic, uint64_t now_ns);

#endif
