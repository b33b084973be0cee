/* stats.h: a report as the pages of a STATS_REPLY. Pure: values come in, bytes go out. */
#ifndef ENGINE_REPLICA_STATUS_STATS_H
#define ENGINE_REPLICA_STATUS_STATS_H

#include "engine/replica/replica.h"

/* Whether the rows of engine/base/report/table.h make up this list. */
static inline bool stats_is_of_table(uint8_t list)
{
    return list == STATS_LIST_MAIN || list == STATS_LIST_EXTRA || list == STATS_LIST_RARE;
}

/* Write the present items of such a list from number `request.first` on, as many as fit, and
 * describe them in `reply`. `host` supplies the current numbers of its items. Returns the number of
 * bytes. */
uint32_t stats_write(const struct report *report,
                     const struct replica_host *host,
                     struct wire_stats request,
                     uint8_t out[STATS_BYTES_MAX],
                     struct wire_stats_reply *reply);

/* The same for STATS_LIST_KEYS, of a port with keys. `wall_ns` is the time of its latest burst. */
uint32_t stats_write_keys(const struct nic *nic,
                          uint64_t wall_ns,
                          struct wire_stats request,
                          uint8_t out[STATS_BYTES_MAX],
                          struct wire_stats_reply *reply);

struct follower_facts {
    uint32_t count;
    uint8_t nodes[PEERS_MAX];
    uint64_t values[PEERS_MAX][FOLLOWER_ITEMS]; /* 0: unknown, so the item is absent. */
};

/* The same for STATS_LIST_FOLLOWERS. */
uint32_t stats_write_followers(const struct follower_facts *facts,
                               struct wire_stats request,
                               uint8_t out[STATS_BYTES_MAX],
                               struct wire_stats_reply *reply);

#endif
