/* options_value.c: see options_value.h. */
#define _GNU_SOURCE /* CPU_SETSIZE */
#include "bench/options/options_value.h"

#include "bench/load/load.h"
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"

#include <inttypes.h>
#include <sched.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#define WORD_BYTES 32u /* Of a keyword. */

int options_refuse(struct fault *fault, const char *format, ...)
{
    char text[FAULT_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    fault_set(fault, FAULT_USAGE, "%s", text);
    return FAULT_USAGE;
}

bool options_is_word(const char *value, const char *word)
{
    char plain[WORD_BYTES];
    return ascii_text(value, plain, sizeof(plain)) && strcasecmp(plain, word) == 0;
}

int options_read_number(
    const struct flag *flag, uint64_t min, uint64_t max, uint64_t *out, struct fault *fault)
{
    if (!units_parse_number(flag->value, min, max, out)) {
        return options_refuse(fault, "--%s: `%.64s` is not a number from %" PRIu64 " to %" PRIu64,
                              flag->name, flag->value, min, max);
    }
    return 0;
}

int options_read_count(
    const struct flag *flag, uint32_t min, uint32_t max, uint32_t *count, struct fault *fault)
{
    uint64_t number = *count;
    int code = options_read_number(flag, min, max, &number, fault);
    *count = (uint32_t)number;
    return code;
}

int options_read_cpus(const char *value, int *cpus, uint32_t *count, struct fault *fault)
{
    if (!units_parse_numbers(value, CPU_SETSIZE - 1, cpus, OPTIONS_CPUS_MAX, count)) {
        return options_refuse(fault, "--cpu: `%.64s` is not a list of up to %u CPUs such as 0,1",
                              value, OPTIONS_CPUS_MAX);
    }
    return 0;
}

int options_read_rate(const struct flag *flag, uint64_t *per_s, struct fault *fault)
{
    if (!units_parse_rate(flag->value, per_s) || *per_s == 0) {
        return options_refuse(fault, "--%s: `%.64s` is not a rate: %s", flag->name, flag->value,
                              UNITS_RATE_FORM);
    }
    if (*per_s != UNITS_RATE_MAX && (double)*per_s > LOAD_RATE_MAX) {
        return options_refuse(fault, "--%s: `%.64s` is above the highest rate, %.0fM", flag->name,
                              flag->value, LOAD_RATE_MAX / 1e6);
    }
    return 0;
}

int options_read_bytes(const struct flag *flag, uint64_t *bytes, struct fault *fault)
{
    if (!units_parse_size(flag->value, bytes)) {
        return options_refuse(fault, "--%s: `%.64s` is not a size: %s", flag->name, flag->value,
                              UNITS_SIZE_FORM);
    }
    return 0;
}

int options_read_record_size(const struct flag *flag, uint32_t *bytes, struct fault *fault)
{
    uint64_t number = 0;
    if (options_read_bytes(flag, &number, fault) != 0) {
        return fault->code;
    }
    if (number > RECORD_BYTES_MAX) {
        return options_refuse(fault, "--%s: a record has at most %u bytes", flag->name,
                              RECORD_BYTES_MAX);
    }
    *bytes = (uint32_t)number;
    return 0;
}

int options_read_time(const struct flag *flag, uint64_t *time_ns, struct fault *fault)
{
    if (!units_parse_duration(flag->value, time_ns)) {
        return options_refuse(fault, "--%s: `%.64s` is not a time: %s", flag->name, flag->value,
                              UNITS_DURATION_FORM);
    }
    return 0;
}

int options_read_choice(const struct flag *flag,
                        const char *first,
                        const char *second,
                        bool *is_second,
                        struct fault *fault)
{
    *is_second = options_is_word(flag->value, second);
    if (!*is_second && !options_is_word(flag->value, first)) {
        return options_refuse(fault, "--%s: `%.64s` is neither %s nor %s", flag->name, flag->value,
                              first, second);
    }
    return 0;
}

int options_read_idle(const char *value, enum idle_mode *mode, struct fault *fault)
{
    char word[WORD_BYTES];
    bool plain = ascii_text(value, word, sizeof(word));
    for (char *c = word; plain && *c != '\0'; c++) {
        *c = *c >= 'A' && *c <= 'Z' ? (char)(*c - 'A' + 'a') : *c;
    }
    if (!plain || !idle_mode_parse(word, mode)) {
        return options_refuse(fault, "--idle: `%.64s` is not auto, spin, yield, block or sleep",
                              value);
    }
    return 0;
}
