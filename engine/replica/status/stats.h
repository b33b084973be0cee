/* stats.h: the items of a STATS_REPLY: facts about a node, and all counters of its port, codec,
 * replica, capture and keys.
 *
 * An item of a counter is named after it, with the prefix `port.`, `frames.`, `replica.`,
 * `capture.` or `seal.`; docs/reference/counters.md explains each. Pure: counters come in, bytes go
 * out.
 */
#ifndef ENGINE_REPLICA_STATUS_STATS_H
#define ENGINE_REPLICA_STATUS_STATS_H

#include "engine/context/replica_counters.h"
#include "engine/replica/replica.h"
#include "engine/wire/wire.h"
#include "net/nic.h"

/* Facts that a replica reports in STATS before its counters. */
#define REPLICA_FACTS_MAX (26u + NODES_MAX + REPLICA_PORT_FACTS_MAX)

struct stats_sources {
    const struct wire_item *facts; /* May be none. */
    uint32_t fact_count;
    const struct nic *nic;
    const struct wire_counters *wire;
    const struct replica_counters *replica;
    struct replica_more_items more; /* They come last. May be none. */
};

/* Write the items from number `first` on to `out`, as many as fit into `room` bytes, and describe
 * them in `reply`. Returns the number of bytes. The numbers stay the same while the sources do. */
uint32_t stats_write(const struct stats_sources *sources,
                     uint32_t first,
                     uint8_t *out,
                     uint32_t room,
                     struct wire_stats_reply *reply);

#endif
