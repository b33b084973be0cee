/* group.h: several Raft groups from one configuration.
 *
 * A group is an ordinary cluster, whose id, ports and logs follow from those in the file. Group 0
 * is the cluster that the file describes without `groups`. So nothing else in the engine, no frame
 * and no log knows of groups, and the checks that keep two clusters apart keep two groups apart.
 */
#ifndef ENGINE_CONFIG_GROUP_H
#define ENGINE_CONFIG_GROUP_H

#include "engine/config/config.h"

constexpr uint32_t GROUP_PORT_STEP = 100;

/* Derive the configuration of one group, which is below all->group_count. It has no `groups` key,
 * and its group_count is 1. `one` may be `all`.
 *
 *     cluster id   output number `group` of splitmix64, with the file's id as its seed
 *     UDP port     that of `address`, and of `listen`, + GROUP_PORT_STEP x group
 *     log          in the folder DATA/groupG; if DATA is a block device, on the device DATA.G
 */
void config_group(const struct config *all, uint32_t group, struct config *one);

/* The cluster id and the `data` of a group by these rules. False: the name is too long. */
uint64_t config_group_id(uint64_t cluster, uint32_t group);
MUST_USE bool
config_group_data(const char *data, bool is_device, uint32_t group, char out[CONFIG_PATH_BYTES]);

/* Check that every group gets an id, ports and logs of its own. config_parse() does this for a
 * file. Returns 0, or -EINVAL with the fault set. */
MUST_USE int config_check_group_count(const struct config *all, struct fault *fault);

/* Returns 0 if the file has this group, else -EINVAL with the fault set. */
MUST_USE int
config_check_group(const struct config *all, const char *path, uint32_t group, struct fault *fault);

/* The group of a key among `count` groups, at least one. The result for a key never changes. When
 * `count` rises, a key stays in its group or moves to a new one. */
uint32_t config_group_of_key(const void *key, uint64_t key_bytes, uint32_t count);

#endif
