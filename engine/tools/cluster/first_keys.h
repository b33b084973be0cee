/* first_keys.h: the default key file of a cluster that has none yet.
 *
 * Invariant: only a new cluster on loopback gets one without being asked. Several machines would
 * each draw another key, and the running nodes and clients of a stored cluster would not know it.
 */
#ifndef ENGINE_TOOLS_CLUSTER_FIRST_KEYS_H
#define ENGINE_TOOLS_CLUSTER_FIRST_KEYS_H

#include "engine/config/config.h"

#define FIRST_KEYS_HELP                                                                            \
    "A new cluster on loopback that names no keys also gets the key file " CONFIG_KEYS_DEFAULT     \
    " beside its configuration."

/* Whether all nodes have an address of loopback, and listen only there. */
bool first_keys_is_on_loopback(const struct config *file);

/* Whether first_keys_create() would create the file. `file` has all groups, also below. */
bool first_keys_are_due(const struct config *file);

/* Create the file if it is due, and say so. Call this before the first log is
 * created. A failure is only reported, because no node starts then. */
void first_keys_create(const struct config *file);

/* Refuse a node that has neither a key file nor `none`, and name both ways on. Returns 0, or -errno
 * with the fault set. */
MUST_USE int first_keys_check(const struct config *file, struct fault *fault);

/* For a command that has created logs: say what their nodes still need, if they lack keys. */
void first_keys_advise(const struct config *file);

#endif
