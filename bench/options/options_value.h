/* options_value.h: reads the value of one flag of the benchmark.
 *
 * A reader returns 0, or FAULT_USAGE with a fault that names the flag and the accepted form. It
 * must not know where the flag is from: the caller adds the line of a workload.
 */
#ifndef BENCH_OPTIONS_OPTIONS_VALUE_H
#define BENCH_OPTIONS_OPTIONS_VALUE_H

#include "bench/workloads/flags.h"
#include "engine/node/idle.h"

#define OPTIONS_CPUS_MAX 64u

/* Set `fault` to a usage error. Returns FAULT_USAGE. */
int options_refuse(struct fault *fault, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Whether `value` is this word, in any letter case and with blanks around it. */
bool options_is_word(const char *value, const char *word);

MUST_USE int options_read_number(
    const struct flag *flag, uint64_t min, uint64_t max, uint64_t *out, struct fault *fault);
MUST_USE int options_read_count(
    const struct flag *flag, uint32_t min, uint32_t max, uint32_t *count, struct fault *fault);
MUST_USE int options_read_bytes(const struct flag *flag, uint64_t *bytes, struct fault *fault);
MUST_USE int
options_read_record_size(const struct flag *flag, uint32_t *bytes, struct fault *fault);
MUST_USE int options_read_time(const struct flag *flag, uint64_t *time_ns, struct fault *fault);
MUST_USE int options_read_idle(const char *value, enum idle_mode *mode, struct fault *fault);
MUST_USE int options_read_cpus(const char *value, int *cpus, uint32_t *count, struct fault *fault);

/* `max` is UNITS_RATE_MAX. */
MUST_USE int options_read_rate(const struct flag *flag, uint64_t *per_s, struct fault *fault);

/* Read a value that is one of two words. */
MUST_USE int options_read_choice(const struct flag *flag,
                                 const char *first,
                                 const char *second,
                                 bool *is_second,
                                 struct fault *fault);

#endif
