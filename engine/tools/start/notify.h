/* notify.h: reports the state of a node to the service manager, by the protocol of
 * sd_notify(3). Never blocks; without a manager it does nothing.
 */
#ifndef ENGINE_TOOLS_START_NOTIFY_H
#define ENGINE_TOOLS_START_NOTIFY_H

#include "engine/base/assert.h"

#include <stdint.h>

/* Whether a service manager has started this process. */
bool notify_is_service(void);

/* The node reads its log, or repairs it: extend the time limit of the start, and show the progress.
 * At most once a second; more frequent calls do nothing. */
void notify_reading(uint64_t read_bytes);
void notify_repairing(void);

/* The node serves, without the groups whose bits are set. Only a change is sent. Call this again
 * and again, because the manager's queue may be full. */
void notify_ready(uint64_t stopped_groups);

/* A group still works. Call this once a second, for a unit with WatchdogSec=. */
void notify_watchdog(void);

#endif
