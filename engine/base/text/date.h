/* date.h: parses points in time as people write them, and formats them.
 *
 *     relative   10min  -10min  2 hours ago  +5min  now
 *     day        2026-12-28  2026/12/28  20261228  28.12.2026  28 Dec 2026  Dec 28  today yesterday
 *     clock      14:30  14:30:05.25  2:30pm  9am  noon  midnight
 *     zone       Z  UTC  +02:00  -0500, or the abbreviation of the local one
 *     seconds    @1798468200.5
 *
 * Day, clock and zone combine, which covers ISO 8601, mail headers and the output of date(1). The
 * defaults are today, midnight and the local zone. 01/02/2026 is refused, because it is ambiguous.
 */
#ifndef ENGINE_BASE_TEXT_DATE_H
#define ENGINE_BASE_TEXT_DATE_H

#include "engine/base/assert.h"

#include <stdint.h>

constexpr uint32_t DATE_TEXT_BYTES = 40;

/* Set `time_ns` to 1 to TIME_NS_MAX. Returns nullptr, or the rest of a sentence that begins with
 * the text and says what is wrong. Both times count from 1970 UTC. */
MUST_USE const char *date_parse(const char *text, uint64_t now_ns, uint64_t *time_ns);

/* Write "2026-12-28T14:30:05.250000000Z", and return `text`. */
const char *date_format(uint64_t time_ns, char text[DATE_TEXT_BYTES]);

#endif
