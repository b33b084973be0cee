/* units.c: see units.h. */
#include "engine/base/text/units.h"

#include "engine/base/text/ascii.h"

#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t FRACTION_DIGITS_MAX = 9; /* Further digits are ignored. */
constexpr uint32_t VALUE_BYTES = 64;        /* The longest accepted text of one value. */
/* A plural is longer: "hrs" is one of "hr", but "ms" not of "m". */
constexpr uint32_t PLURAL_BYTES_MIN = 2;

__extension__ typedef unsigned __int128 uint128;

struct unit {
    const char *names; /* Separated by spaces. The first one is used for output. */
    uint64_t scale;
};

static const struct unit duration_units[] = {
    {"ns nsec nanosecond", 1},        {"us usec microsecond", 1000},
    {"ms msec millisecond", 1000000}, {"s sec second", 1000000000ull},
    {"min m minute", 60000000000ull}, {"h hr hour", 3600000000000ull},
    {"d day", 86400000000000ull},     {"w week", 604800000000000ull},
};
static const struct unit size_units[] = {
    {"B byte", 1},
    {"KiB KB K Ki kilobyte", 1ull << 10},
    {"MiB MB M Mi megabyte", 1ull << 20},
    {"GiB GB G Gi gigabyte", 1ull << 30},
    {"TiB TB T Ti terabyte", 1ull << 40},
};
static const struct unit rate_units[] = {{"", 1}, {"k", 1000}, {"M", 1000000}, {"G", 1000000000}};
static const struct unit percent_units[] = {{"%", 10000}};

/* The units of one kind, in ascending order. */
struct units {
    const struct unit *list;
    uint32_t count;
    uint64_t bare; /* The scale of a number without a unit; 0: a unit is required. */
};

static const struct units durations = {duration_units,
                                       sizeof duration_units / sizeof duration_units[0], 0};
static const struct units sizes = {size_units, sizeof size_units / sizeof size_units[0], 1};
static const struct units rates = {rate_units, sizeof rate_units / sizeof rate_units[0], 1};
static const struct units percents = {percent_units, 1, 10000};
static const struct units no_units = {nullptr, 0, 1};

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static char lower(char c)
{
    return c >= 'A' && c <= 'Z' ? (char)(c - 'A' + 'a') : c;
}

static void skip_spaces(const char **text)
{
    *text += strspn(*text, " ");
}

/* Compare without letter case. strncasecmp() would depend on the locale of the program. */
static bool is_same(const char *a, uint32_t a_bytes, const char *b, uint32_t b_bytes)
{
    bool same = a_bytes == b_bytes;
    for (uint32_t i = 0; same && i < a_bytes; i++) {
        same = lower(a[i]) == lower(b[i]);
    }
    return same;
}

/* Whether `word` is a name of the unit, or its plural. */
static bool has_name(const struct unit *unit, const char *word, uint32_t word_bytes)
{
    ASSERT(word_bytes > 0);
    bool plural = word_bytes > PLURAL_BYTES_MIN && lower(word[word_bytes - 1]) == 's';
    for (const char *name = unit->names; *name != '\0';) {
        uint32_t name_bytes = (uint32_t)strcspn(name, " ");
        if (is_same(word, word_bytes, name, name_bytes) ||
            (plural && is_same(word, word_bytes - 1, name, name_bytes))) {
            return true;
        }
        name += name_bytes;
        name += *name == ' ';
    }
    return false;
}

/* whole + fraction / fraction_scale. */
struct decimal {
    uint64_t whole;
    uint64_t fraction;
    uint64_t fraction_scale;
};

/* Callers use the two largest numbers for "none" and "the end". */
constexpr uint64_t WHOLE_MAX = UINT64_MAX - 2;

/* Parse a number at *text, and advance *text behind it. */
static bool parse_decimal(const char **text, struct decimal *decimal)
{
    const char *c = *text;
    *decimal = (struct decimal){.fraction_scale = 1};
    for (; is_digit(*c); c++) {
        if (ckd_mul(&decimal->whole, decimal->whole, 10) ||
            ckd_add(&decimal->whole, decimal->whole, *c - '0') || decimal->whole > WHOLE_MAX) {
            return false;
        }
    }
    bool has_digits = c > *text;
    if (*c == '.') {
        const char *first = ++c;
        for (; is_digit(*c); c++) {
            if ((uint32_t)(c - first) < FRACTION_DIGITS_MAX) {
                decimal->fraction = decimal->fraction * 10 + (uint64_t)(*c - '0');
                decimal->fraction_scale *= 10;
            }
        }
        has_digits = c > first;
    }
    *text = c;
    return has_digits;
}

/* Convert to the smallest unit. Returns false if the value exceeds 64 bits, is below one of the
 * smallest unit, or is a fraction of that unit. */
static bool scale_decimal(const struct decimal *decimal, uint64_t scale, uint64_t *value)
{
    uint128 parts = (uint128)decimal->fraction * scale / decimal->fraction_scale;
    uint128 all = (uint128)decimal->whole * scale + parts;
    bool too_small = all == 0 && decimal->fraction > 0;
    bool is_fraction = scale == 1 && decimal->fraction > 0;
    *value = (uint64_t)all;
    return all <= UINT64_MAX && !too_small && !is_fraction;
}

/* Parse a number and its unit, and advance *text behind them. Sets the unit's *scale. */
static bool
next_quantity(const char **text, const struct units *units, uint64_t *value, uint64_t *scale)
{
    struct decimal decimal;
    skip_spaces(text);
    if (!parse_decimal(text, &decimal)) {
        return false;
    }
    skip_spaces(text);
    const char *word = *text;
    while (is_letter(**text) || **text == '%') {
        (*text)++;
    }
    uint32_t word_bytes = (uint32_t)(*text - word);
    *scale = word_bytes == 0 ? units->bare : 0;
    for (uint32_t i = 0; i < units->count && word_bytes > 0 && *scale == 0; i++) {
        *scale = has_name(&units->list[i], word, word_bytes) ? units->list[i].scale : 0;
    }
    skip_spaces(text);
    return *scale != 0 && scale_decimal(&decimal, *scale, value);
}

/* Parse a text that consists of one quantity. */
static bool parse_quantity(const char *text, const struct units *units, uint64_t *value)
{
    char plain[VALUE_BYTES];
    const char *at = plain;
    uint64_t found = 0;
    uint64_t scale = 0;
    if (!ascii_text(text, plain, sizeof plain) || !next_quantity(&at, units, &found, &scale) ||
        *at != '\0') {
        return false;
    }
    *value = found;
    return true;
}

/* Parse one or more quantities, with the larger units first: "1h 30min". */
static bool parse_plain_duration(const char *text, uint64_t *ns)
{
    uint64_t sum = 0;
    uint64_t scale_before = UINT64_MAX;
    if (strcmp(text, "0") == 0) {
        *ns = 0;
        return true;
    }
    while (*text != '\0') {
        uint64_t part = 0;
        uint64_t scale = 0;
        const char *from = text;
        if (!next_quantity(&text, &durations, &part, &scale) || scale >= scale_before ||
            ckd_add(&sum, sum, part)) {
            return false;
        }
        while (from < text && !is_letter(*from)) {
            from++;
        }
        if (*from == 'M' && !is_letter(from[1])) {
            return false; /* It means months elsewhere. */
        }
        scale_before = scale;
    }
    if (scale_before == UINT64_MAX) {
        return false; /* An empty text. */
    }
    *ns = sum;
    return true;
}

bool units_parse_duration(const char *text, uint64_t *ns)
{
    ASSERT(text != nullptr);
    char plain[VALUE_BYTES];
    return ascii_text(text, plain, sizeof plain) && parse_plain_duration(plain, ns);
}

/* End `text` behind the first duration of a range, and return the second one, or nullptr. */
static char *split_range(char *text)
{
    static const char *const between[] = {"-", "..", " to "};
    for (uint32_t i = 0; i < sizeof between / sizeof between[0]; i++) {
        char *found = strstr(text, between[i]);
        if (found != nullptr) {
            *found = '\0';
            return found + strlen(between[i]);
        }
    }
    return nullptr;
}

bool units_parse_range(const char *text, uint64_t *min_ns, uint64_t *max_ns)
{
    ASSERT(text != nullptr);
    char plain[VALUE_BYTES];
    char shorter[2 * VALUE_BYTES];
    uint64_t low = 0;
    uint64_t high = 0;
    char *second = ascii_text(text, plain, sizeof plain) ? split_range(plain) : nullptr;
    if (second == nullptr) {
        return false;
    }
    /* In "150-300ms" the second unit is also that of the first number. */
    bool has_unit = plain[strspn(plain, " .0123456789")] != '\0';
    const char *unit = has_unit ? "" : second + strspn(second, " .0123456789");
    (void)snprintf(shorter, sizeof shorter, "%s%s", plain, unit);
    if (!parse_plain_duration(shorter, &low) || !parse_plain_duration(second, &high) ||
        low > high) {
        return false;
    }
    *min_ns = low;
    *max_ns = high;
    return true;
}

bool units_parse_size(const char *text, uint64_t *bytes)
{
    ASSERT(text != nullptr);
    return parse_quantity(text, &sizes, bytes);
}

/* Remove "/s" from the end of a text. Returns false if the text does not end with it. */
static bool strip_per_second(char *plain)
{
    size_t count = strlen(plain);
    if (count < 2 || lower(plain[count - 1]) != 's' || plain[count - 2] != '/') {
        return false;
    }
    plain[count - 2] = '\0';
    return true;
}

bool units_parse_size_rate(const char *text, uint64_t *bytes_per_s)
{
    ASSERT(text != nullptr);
    char plain[VALUE_BYTES];
    if (!ascii_text(text, plain, sizeof plain)) {
        return false;
    }
    size_t count = strip_per_second(plain) ? strlen(plain) : 0;
    bool bits =
        count >= 2 && plain[count - 1] == 'b' && strchr("KMGT", plain[count - 2]) != nullptr;
    return !bits && units_parse_size(plain, bytes_per_s);
}

bool units_parse_rate(const char *text, uint64_t *per_s)
{
    ASSERT(text != nullptr);
    char plain[VALUE_BYTES];
    if (!ascii_text(text, plain, sizeof plain)) {
        return false;
    }
    if (is_same(plain, (uint32_t)strlen(plain), "max", 3)) {
        *per_s = UNITS_RATE_MAX;
        return true;
    }
    (void)strip_per_second(plain);
    return parse_quantity(plain, &rates, per_s);
}

bool units_parse_percent(const char *text, uint64_t *ppm)
{
    ASSERT(text != nullptr);
    uint64_t value = 0;
    if (!parse_quantity(text, &percents, &value) || value > 1000000) {
        return false;
    }
    *ppm = value;
    return true;
}

bool units_parse_number(const char *text, uint64_t min, uint64_t max, uint64_t *number)
{
    ASSERT(text != nullptr);
    ASSERT(min <= max);
    uint64_t parsed = 0;
    if (strchr(text, '.') != nullptr || !parse_quantity(text, &no_units, &parsed) || parsed < min ||
        parsed > max) {
        return false;
    }
    *number = parsed;
    return true;
}

/* Parse the first `bytes` of a text: "3", or "2-5". */
static bool parse_range(const char *text, size_t bytes, uint64_t max, uint64_t ends[2])
{
    char first[UNITS_TEXT_BYTES];
    (void)snprintf(first, sizeof(first), "%.*s", (int)bytes, text);
    char *dash = strchr(first, '-');
    if (dash != nullptr) {
        *dash = '\0';
    }
    return bytes < sizeof(first) && units_parse_number(first, 0, max, &ends[0]) &&
           units_parse_number(dash != nullptr ? dash + 1 : first, ends[0], max, &ends[1]);
}

bool units_parse_numbers(
    const char *text, uint64_t max, int *numbers, uint32_t count_max, uint32_t *count)
{
    ASSERT(max <= INT32_MAX);
    for (uint32_t found = 0; found < count_max; text++) {
        size_t bytes = strcspn(text, ",");
        uint64_t ends[2] = {0};
        if (!parse_range(text, bytes, max, ends) || ends[1] - ends[0] >= count_max - found) {
            return false;
        }
        for (uint64_t number = ends[0]; number <= ends[1]; number++) {
            numbers[found++] = (int)number;
        }
        text += bytes;
        if (*text == '\0') {
            *count = found;
            return true;
        }
    }
    return false;
}

/* Format in the largest unit that leaves a digit before the point. */
static const char *
format_scaled(uint64_t value, const struct unit *units, uint32_t unit_count, char *text)
{
    ASSERT(unit_count >= 1);
    const struct unit *unit = units;
    while (unit < &units[unit_count - 1] && value >= unit[1].scale) {
        unit++;
    }
    int name_bytes = (int)strcspn(unit->names, " ");
    double scaled = (double)value / (double)unit->scale;
    int digits = value % unit->scale == 0 || scaled >= 100 ? 0 : scaled < 10 ? 2 : 1;
    snprintf(text, UNITS_TEXT_BYTES, "%.*f%s%.*s", digits, scaled, name_bytes == 0 ? "" : " ",
             name_bytes, unit->names);
    return text;
}

/* Format in the largest unit that needs no fraction. */
static const char *
format_exact(uint64_t value, const struct unit *units, uint32_t unit_count, char *text)
{
    const struct unit *unit = &units[unit_count - 1];
    while (value % unit->scale != 0) { /* The smallest unit has the scale 1. */
        unit--;
    }
    snprintf(text, UNITS_TEXT_BYTES, "%llu%.*s", (unsigned long long)(value / unit->scale),
             value == 0 ? 0 : (int)strcspn(unit->names, " "), unit->names);
    return text;
}

const char *units_exact_duration(uint64_t ns, char *text)
{
    ASSERT(text != nullptr);
    return format_exact(ns, durations.list, durations.count - 2, text); /* Up to hours. */
}

const char *units_exact_size(uint64_t bytes, char *text)
{
    ASSERT(text != nullptr);
    return format_exact(bytes, sizes.list, sizes.count, text);
}

const char *units_format_duration(uint64_t ns, char *text)
{
    ASSERT(text != nullptr);
    return format_scaled(ns, durations.list, 4, text); /* Up to seconds. */
}

const char *units_format_size(uint64_t bytes, char *text)
{
    ASSERT(text != nullptr);
    return format_scaled(bytes, sizes.list, sizes.count, text);
}

const char *units_format_rate(uint64_t per_s, char *text)
{
    ASSERT(text != nullptr);
    if (per_s == UNITS_RATE_MAX) {
        snprintf(text, UNITS_TEXT_BYTES, "max");
        return text;
    }
    return format_scaled(per_s, rates.list, rates.count, text);
}
