/* units.h: parses and formats durations, sizes and rates as people write them.
 *
 *     duration   20us  1.5 ms  10s  2min  1h 30min    ns, us, ms, s, min or m, h, d, w; a bare 0
 *     range      150ms-300ms  150-300 ms              two durations, the first not above the second
 *     size       64KiB  256M  256 MB  1.5GiB  4096    K, M, G, T, also with B or iB: powers of 1024
 *     rate       50k  1.5M  20000  50k/s  max         k, M, G: powers of 1000
 *     percent    5  0.5  100  5%                      of a whole, down to a ten-thousandth
 *     number     0  42                                decimal digits only
 *
 * K, KB and KiB are all 1024 bytes, as in PostgreSQL, systemd and fio, because logs, segments and
 * pages are counted in powers of two. Letter case and spaces do not matter, except that a capital M
 * is not accepted as minutes, because it means months elsewhere. Words such as `seconds` are
 * accepted too, and so are the equivalents of ASCII characters (ascii.h). Fractions of a byte or
 * nanosecond are dropped. A parser refuses text that it does not understand completely, signs,
 * exponents, and values that exceed 64 bits.
 */
#ifndef ENGINE_BASE_TEXT_UNITS_H
#define ENGINE_BASE_TEXT_UNITS_H

#include "engine/base/assert.h"

#include <stdint.h>

constexpr uint64_t UNITS_RATE_MAX = UINT64_MAX; /* "max" */
constexpr uint32_t UNITS_TEXT_BYTES = 32;

/* What each parser accepts, for messages. */
#define UNITS_DURATION_FORM "a number with ns, us, ms, s, min or h, e.g. 15ms"
#define UNITS_RANGE_FORM    "two durations, the shorter one first, e.g. 150ms-300ms"
#define UNITS_SIZE_FORM     "a number with KiB, MiB, GiB or TiB, or bytes, e.g. 256MiB"
#define UNITS_PERCENT_FORM  "a number from 0 to 100, with a point if need be, e.g. 0.5"
#define UNITS_RATE_FORM     "a number, with k, M or G if need be, or max, e.g. 50k"

/* These return false, and leave the results unchanged, if the text is not accepted. */
MUST_USE bool units_parse_duration(const char *text, uint64_t *ns);
MUST_USE bool units_parse_range(const char *text, uint64_t *min_ns, uint64_t *max_ns);
MUST_USE bool units_parse_size(const char *text, uint64_t *bytes);
MUST_USE bool units_parse_rate(const char *text, uint64_t *per_s);

/* Bytes a second: "64MiB", "64 MB/s". `Mb/s` and similar ones are refused, because they mean bits
 * elsewhere. */
MUST_USE bool units_parse_size_rate(const char *text, uint64_t *bytes_per_s);

/* A percentage up to 100, converted to parts per million. */
MUST_USE bool units_parse_percent(const char *text, uint64_t *ppm);

/* A whole number from `min` to `max`. */
MUST_USE bool units_parse_number(const char *text, uint64_t min, uint64_t max, uint64_t *number);

/* At most `count_max` numbers from 0 to `max`, as numbers and ranges between commas: "0,2-5". */
MUST_USE bool units_parse_numbers(
    const char *text, uint64_t max, int *numbers, uint32_t count_max, uint32_t *count);

/* Write into `text`, of UNITS_TEXT_BYTES, and return it. About three digits, such as 842 ns, 12.3
 * us, 256 MiB, 1.50 GiB, 200 k or max. */
const char *units_format_duration(uint64_t ns, char *text);
const char *units_format_size(uint64_t bytes, char *text);
const char *units_format_rate(uint64_t per_s, char *text);

/* The same without rounding, so that a parser returns the same value: 150ms, 1536MiB, 0. */
const char *units_exact_duration(uint64_t ns, char *text);
const char *units_exact_size(uint64_t bytes, char *text);

#endif
