/* lab_keys.h: the keys of a lab's cluster.
 *
 * Unless THOLE_KEYS is set, the lab draws a key into DIR/cluster.keys. It never replaces or deletes
 * a key file that it did not draw.
 */
#ifndef ENGINE_TOOLS_LAB_LAB_KEYS_H
#define ENGINE_TOOLS_LAB_LAB_KEYS_H

#include "engine/config/config.h"
#include "engine/tools/lab/lab.h"

constexpr uint32_t LAB_KEYS_VALUE_BYTES = PATH_MAX + 2;

/* Write the value of `keys` for a new cluster.ini. It has what THOLE_KEYS says, so that later
 * commands need no variable. Returns 0, or -errno with the fault set. */
MUST_USE int lab_keys_choose(char value[LAB_KEYS_VALUE_BYTES], struct fault *fault);

/* Draw the key if the nodes use DIR/cluster.keys and that is missing, as in a lab of 0.9.0. Returns
 * 0, or -errno with the fault set. */
MUST_USE int lab_keys_draw(const struct lab *lab, const struct config *config, struct fault *fault);

/* Whether a lab has drawn DIR/cluster.keys. `path` gets that name. */
bool lab_keys_are_drawn(const struct lab *lab, char path[PATH_MAX]);

#endif
