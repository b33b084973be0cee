/* restored_log.h: the log id of a restored or recovered log says when the restore began.
 *
 *     time (36 bits, in units of 67 ms)    random (12 bits)    RESTORED_LOG_TAG (16 bits)
 *
 * A restored log that has no record of its own looks like an outdated copy of the log that it
 * replaces. Pieces and backups name their log, so its id orders them, also after a download. Other
 * log ids are random, as are those that versions up to 0.9.0 restore.
 */
#ifndef ENGINE_TOOLS_COMMON_RESTORED_LOG_H
#define ENGINE_TOOLS_COMMON_RESTORED_LOG_H

#include <stdint.h>

constexpr uint16_t RESTORED_LOG_TAG = 0x7e57;
constexpr uint64_t RESTORED_LOG_RANDOM_MASK = 0xfff0000;
constexpr uint32_t RESTORED_LOG_TIME_SHIFT = 28;
constexpr uint32_t RESTORED_LOG_UNIT_SHIFT = 26;

static inline uint64_t restored_log_id(uint64_t now_ns, uint64_t random)
{
    return now_ns >> RESTORED_LOG_UNIT_SHIFT << RESTORED_LOG_TIME_SHIFT |
           (random & RESTORED_LOG_RANDOM_MASK) | RESTORED_LOG_TAG;
}

/* When the restore of this log began; 0: the id is of no restore. */
static inline uint64_t restored_log_time_ns(uint64_t log_id)
{
    return (uint16_t)log_id == RESTORED_LOG_TAG
               ? log_id >> RESTORED_LOG_TIME_SHIFT << RESTORED_LOG_UNIT_SHIFT
               : 0;
}

#endif
