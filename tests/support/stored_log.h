/* stored_log.h: start three replicas on the logs that an earlier release has left. */
#ifndef TESTS_SUPPORT_STORED_LOG_H
#define TESTS_SUPPORT_STORED_LOG_H

#include "tests/support/log_space.h"

struct stored_log {
    uint32_t level;
    raft_set voters;          /* 0: all nodes. */
    raft_set outgoing;        /* Not 0: the last configuration is a joint one from these voters. */
    uint64_t retention_bytes; /* In the configuration, from LEVEL_RETENTION on. */
    uint32_t name_count;      /* Named sessions, as open_names() names them. */
    uint32_t record_count;    /* Of LARGE_RECORD bytes, without a time. */
    /* Not 0: further records follow, until only this much of the ring is free. */
    uint64_t free_bytes;
};

/* The disks have SMALL_DISK_BYTES. Nodes outside of the configuration have empty logs. No node has
 * been polled yet, and no file has a retention. */
struct world *world_open_stored(struct stored_log stored);

#endif
