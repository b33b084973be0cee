/* log_size.h: checks that `size`, `segment` and `retention` of a configuration fit each other. */
#ifndef ENGINE_CONFIG_LOG_SIZE_H
#define ENGINE_CONFIG_LOG_SIZE_H

#include "engine/base/fault.h"
#include "engine/config/config.h"

/* If the file has no `segment`, choose one that fits `size`, `retention` and `retention_age`: the
 * default, if it does. */
void config_segment_choose(struct config *config);

/* Returns 0 if all values fit. Otherwise it returns -EINVAL, and sets the fault and the key with
 * the wrong value. */
MUST_USE int
config_log_size_check(const struct config *config, enum config_key *wrong, struct fault *fault);

/* A `size` in whole MiB with which a log has room for `bytes` of entries and for further appends,
 * if the other keys stay. 0: there is none, because `segment` is too small. */
uint64_t config_size_for(const struct config *config, uint64_t bytes);

#endif
