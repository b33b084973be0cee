/* group_logs.h: the logs of a node's groups on this machine. Only reads, and takes no lock. */
#ifndef ENGINE_TOOLS_CLUSTER_GROUP_LOGS_H
#define ENGINE_TOOLS_CLUSTER_GROUP_LOGS_H

#include "engine/config/config.h"

/* Write the folder or device of a group into `out`. Returns false if its name is too long. */
MUST_USE bool group_logs_data(const char *data, uint32_t group, char out[CONFIG_PATH_BYTES]);

/* Get the current group's configuration from the file at `path`, and a node that keeps its log on
 * disk. nullptr: the fault is set. */
const struct config_node *
group_logs_node(const char *path, uint32_t id, struct config *config, struct fault *fault);

/* Whether the node has its log, with the configuration of one group. */
bool group_logs_has(const struct config *group, uint8_t node);

/* Refuse a log of one group in the place of another, and a log of a group that the file lacks.
 * `file` has all groups. Returns 0 or -errno. */
MUST_USE int group_logs_check(const struct config *file, uint8_t node, struct fault *fault);

/* The same for the places of the groups whose bits are set. It reads no other log. */
MUST_USE int group_logs_check_places(const struct config *file,
                                     uint8_t node,
                                     uint64_t places,
                                     struct fault *fault);

/* The same without a file: refuse logs in DATA that are not the groups of one cluster, in their
 * order. Returns 0 or -errno. */
MUST_USE int group_logs_check_order(const char *data, struct fault *fault);

/* Whether DATA has a log in the place of a group; and its cluster id, or 0 if none can be read. */
bool group_logs_exists(const char *data, uint32_t group);
uint64_t group_logs_cluster(const char *data, uint32_t group);

/* Whether DATA has a log in the place of any group. A file counts even if it cannot be read. */
bool group_logs_has_any(const char *data);

/* How many groups DATA holds logs for: one more than the last of them, and at least 1. */
uint32_t group_logs_count(const char *data);

/* The same, but a group's folder or link counts without a log too: its disk may be lost. */
uint32_t group_logs_count_places(const char *data);

/* Returns `data`, or during groups_each() the folder or device of its group. */
const char *group_logs_enter(const char *data);

#endif
