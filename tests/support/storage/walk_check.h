/* walk_check.h: compares a walk over a log with what recovery found. */
#ifndef TESTS_SUPPORT_STORAGE_WALK_CHECK_H
#define TESTS_SUPPORT_STORAGE_WALK_CHECK_H

#include "storage/wal/walk.h"

/* Check that the items cover the log without a gap up to the end of the window, that prefix and bad
 * pages are those of recovery, and that missing durable entries are shown as damage. Returns
 * nullptr, or what is wrong. */
const char *walk_check(struct disk *disk, const struct recovery *found, uint8_t *buffer);

#endif
