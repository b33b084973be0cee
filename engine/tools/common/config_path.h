/* config_path.h: writes a path as the value of a key of the configuration. */
#ifndef ENGINE_TOOLS_COMMON_CONFIG_PATH_H
#define ENGINE_TOOLS_COMMON_CONFIG_PATH_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <limits.h>
#include <stdint.h>

/* Make a path absolute, for a file in another folder. Returns 0, or -errno with the fault set. */
MUST_USE int config_path_absolute(const char *given, char path[PATH_MAX], struct fault *fault);

/* Write `path` into `text`, in quotes if it needs them. False: it has a control character, or no
 * quotes make the parser return the same path. */
MUST_USE bool config_path_quote(const char *path, char *text, uint32_t text_bytes);

#endif
