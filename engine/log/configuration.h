/* configuration.h: the replicated configuration of a cluster, and its bytes in entries and
 * snapshots (docs/reference/disk-format.md).
 *
 * The core knows only ids, roles and store ids. This adds what it must not know: the addresses and
 * the retention.
 */
#ifndef ENGINE_LOG_CONFIGURATION_H
#define ENGINE_LOG_CONFIGURATION_H

#include "engine/base/assert.h"
#include "engine/base/level.h"
#include "engine/raft/raft.h"

#include <stdint.h>

/* Below LEVEL_MEMBERS there is only the fixed part. */
#define CONFIGURATION_FIXED_BYTES (32u + NODES_MAX * 16u)
#define CONFIGURATION_BYTES_MAX                                                                    \
    (CONFIGURATION_FIXED_BYTES + 32u + NODES_MAX * (2u + MEMBER_ADDRESS_BYTES))

struct configuration {
    struct raft_configuration core;
    /* Distinguishes the logs that had one cluster id: the store id of the first member in the log's
     * first entry. It stays when that member is removed. */
    uint64_t log_id;
    uint64_t retention_bytes;  /* From LEVEL_RETENTION on; 0: no limit. */
    uint64_t retention_age_ns; /* Likewise. */
    /* HOST:PORT as typed, by slot in core.members; "": none, as below LEVEL_MEMBERS. */
    char addresses[NODES_MAX][MEMBER_ADDRESS_BYTES];
};

/* The feature level that a configuration names. */
uint32_t configuration_level(const struct raft_configuration *configuration);

/* The address of a node; "": it is no member, or has none. */
const char *configuration_address(const struct configuration *configuration, uint8_t id);

/* `text` is shorter than MEMBER_ADDRESS_BYTES, and `id` is a member. */
void configuration_set_address(struct configuration *configuration, uint8_t id, const char *text);

/* Make `next` the successor of `last` with the members of `core`, who keep their addresses. The
 * retention stays, too. */
void configuration_derive(const struct configuration *last,
                          const struct raft_configuration *core,
                          struct configuration *next);

/* Returns the number of bytes. */
uint32_t configuration_encode(const struct configuration *configuration,
                              uint8_t bytes[CONFIGURATION_BYTES_MAX]);

/* Decode the configuration at the beginning of `bytes`. Returns its number of bytes, or 0 if no
 * correct leader creates it. */
MUST_USE uint32_t configuration_decode(const uint8_t *bytes,
                                       uint32_t count,
                                       struct configuration *configuration);

/* The same for the whole body of an entry, whose index the configuration gets. */
MUST_USE bool configuration_read(const uint8_t *entry, struct configuration *configuration);

#endif
