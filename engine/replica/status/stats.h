/* stats.h: a report as the pages of a STATS_REPLY. Pure: values come in, bytes go out. */
#ifndef ENGINE_REPLICA_STATUS_STATS_H
#define ENGINE_REPLICA_STATUS_STATS_H

#include "engine/replica/replica.h"

/* Write the present items of STATS_LIST_MAIN or STATS_LIST_EXTRA from number `request.first` on, as
 * many as fit, and describe them in `reply`. `host` supplies the current numbers of its items.
 * Returns the number of bytes. */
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

#endif
