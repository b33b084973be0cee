/* generator.c: see generator.h. */
#define _GNU_SOURCE /* strptime(), timegm() */
#include "bench/options/generator.h"

#include "engine/base/time/units.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

constexpr uint32_t TEXT_BYTES = 64;
constexpr double SECONDS_MAX = 1e10;
constexpr uint64_t START_WAIT_NS = NS_PER_SEC * 24 * 3600;

int generator_read_number(const struct option_row *row,
                          const char *text,
                          void *member,
                          struct fault *fault)
{
    struct result_generator *generator = member;
    char first[TEXT_BYTES];
    const char *slash = strchr(text, '/');
    uint64_t number = 0;
    uint64_t count = 0;
    (void)row;
    (void)snprintf(first, sizeof(first), "%.*s", (int)strcspn(text, "/"), text);
    if (slash == nullptr || !units_parse_number(slash + 1, 1, GENERATORS_MAX, &count) ||
        !units_parse_number(first, 1, count, &number)) {
        return option_refuse(fault, "is not I/N, such as 2/3 for the second of three (up to %u)",
                             GENERATORS_MAX);
    }
    generator->number = (uint32_t)number;
    generator->count = (uint32_t)count;
    return 0;
}

/* Returns the seconds since 1970, or 0 for text of another form. */
static double parse_date(const char *text)
{
    static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S%z", "%Y-%m-%d %H:%M:%S%z", "%H:%M:%S",
                                        "%H:%M"};
    time_t now = time(nullptr);
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        struct tm date = {0};
        (void)localtime_r(&now, &date);
        date.tm_sec = 0;
        const char *end = strptime(text, forms[i], &date);
        if (end != nullptr && *end == '\0') {
            long zone_s = date.tm_gmtoff; /* Of the text, or else the local one. */
            return (double)(timegm(&date) - zone_s);
        }
    }
    char *end = nullptr;
    double seconds = strtod(text + (text[0] == '@'), &end);
    return *end == '\0' ? seconds : 0;
}

int generator_read_start(const struct option_row *row,
                         const char *text,
                         void *member,
                         struct fault *fault)
{
    char plain[TEXT_BYTES];
    (void)row;
    int length = snprintf(plain, sizeof(plain), "%s", text + strspn(text, " \t"));
    for (size_t i = strlen(plain); i-- > 0;) {
        bool is_trailing = plain[i + 1] == '\0' && isspace((unsigned char)plain[i]) != 0;
        int upper = plain[i] == 't' ? 'T' : plain[i] == 'z' ? 'Z' : plain[i];
        plain[i] = (char)(is_trailing ? 0 : upper);
    }
    double seconds = length < (int)sizeof(plain) ? parse_date(plain) : 0;
    if (!(seconds >= 1 && seconds < SECONDS_MAX)) {
        return option_refuse(fault, "is no time such as 14:05:00, 2026-12-28T14:05:00Z, or the "
                                    "seconds since 1970");
    }
    *(uint64_t *)member = (uint64_t)(seconds * 1e3 + 0.5) * 1000000u;
    return 0;
}

int generator_check(const struct options *options, struct fault *fault)
{
    const struct flags *flags = &options->flags;
    const struct result_generator *generator = &options->generator;
    uint64_t now_ns = clock_wall_ns();
    uint64_t start_ns = generator->start_date_ns;
    if (generator->number > 0 && (start_ns == 0 || options->config_path == nullptr)) {
        return flags_refuse(flags, "generator", nullptr, fault,
                            "--generator needs -c FILE and --start-at WHEN, both the same for all "
                            "generators");
    }
    if (start_ns != 0 && options->target != nullptr) {
        return flags_refuse(flags, "start-at", "target", fault,
                            "--start-at is for thole, not for another --target: leave it out");
    }
    if (start_ns != 0 && (start_ns < now_ns || start_ns - now_ns > START_WAIT_NS)) {
        char span[UNITS_TEXT_BYTES];
        bool is_past = start_ns < now_ns;
        return flags_refuse(
            flags, "start-at", nullptr, fault,
            "--start-at is %s %s by this machine's clock: give a time within the next 24 hours",
            units_format_duration(is_past ? now_ns - start_ns : start_ns - now_ns, span),
            is_past ? "ago" : "from now");
    }
    return 0;
}
