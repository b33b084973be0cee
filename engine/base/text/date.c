/* date.c: see date.h. */
#define _DEFAULT_SOURCE /* timegm() */
#include "engine/base/text/date.h"

#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/text/ascii.h"
#include "engine/base/text/units.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

constexpr uint32_t INPUT_BYTES = 80;
#define DIGITS     "0123456789"
#define NO_DATE    "is no time: give one such as 10min, yesterday, 14:30 or '2026-12-28 14:30 UTC'"
#define NO_DAY     "names a day or a time of day that does not exist"
#define AMBIGUOUS  "may begin with the day or the month: write YEAR-MONTH-DAY"
#define RANGE      "may be a range: give one time, or put a space before its zone"
#define NO_ZONE    "has an unknown word after its time of day: write a zone as UTC or as -08:00"
#define NUMBER     "is a bare number: write seconds since 1970 as @SECONDS"
#define PAST_LIMIT "is past the limit: times reach from 1970-01-01 to 2262-04-11"

/* What the text has said so far. */
struct date {
    const char *at; /* The rest of the text. */
    int year;       /* -1: not given, like the next three. */
    int month;
    int day;
    int hour;
    int minute;
    int second;
    uint64_t fraction_ns;
    bool is_relative; /* To today, by `days`. */
    int days;
    bool has_weekday;
    bool has_zone;
    int zone_s;
    int is_summer; /* As tm_isdst. */
    const char *error;
};

static bool has_day_part(const struct date *date)
{
    return date->day >= 0 || date->month >= 0 || date->year >= 0;
}

static bool skip(struct date *date, char c)
{
    bool is_there = *date->at == c;
    date->at += is_there;
    return is_there;
}

static bool read_digits(struct date *date, uint32_t least, uint32_t most, int *number)
{
    uint32_t count = 0;
    for (*number = 0; count < most && isdigit((unsigned char)*date->at); count++) {
        *number = *number * 10 + (*date->at++ - '0');
    }
    return count >= least;
}

static bool read_clock(struct date *date)
{
    if (date->hour >= 0 || !read_digits(date, 1, 2, &date->hour) ||
        (skip(date, ':') && !read_digits(date, 2, 2, &date->minute))) {
        return false;
    }
    if (!skip(date, ':')) {
        return true;
    }
    bool has_second = read_digits(date, 2, 2, &date->second);
    if (skip(date, '.') || skip(date, ',')) {
        for (uint64_t unit_ns = NS_PER_SEC / 10; isdigit((unsigned char)*date->at); unit_ns /= 10) {
            date->fraction_ns += (uint64_t)(*date->at++ - '0') * unit_ns;
        }
    }
    return has_second;
}

static bool read_zone(struct date *date)
{
    if (date->hour >= 0 && date->day < 0 && *date->at == '-' &&
        isdigit((unsigned char)date->at[-1])) {
        date->error = RANGE;
        return false;
    }
    int sign = *date->at++ == '-' ? -1 : 1;
    int hours = 0;
    int minutes = 0;
    bool is_valid = date->hour >= 0 && date->zone_s == 0 && read_digits(date, 1, 2, &hours);
    if (skip(date, ':') || isdigit((unsigned char)*date->at)) {
        is_valid = is_valid && read_digits(date, 2, 2, &minutes);
    }
    date->has_zone = true;
    date->zone_s = sign * (hours * 3600 + minutes * 60);
    return is_valid && hours < 24 && minutes < 60;
}

/* Three numbers with `mark` between them. */
static bool read_day(struct date *date, char mark, bool begins_with_year)
{
    if (has_day_part(date)) {
        return false;
    }
    if (begins_with_year) {
        return read_digits(date, 4, 9, &date->year) && skip(date, mark) &&
               read_digits(date, 1, 2, &date->month) && skip(date, mark) &&
               read_digits(date, 1, 2, &date->day);
    }
    date->error = mark == '.' ? NO_DATE : AMBIGUOUS;
    return mark == '.' && read_digits(date, 1, 2, &date->day) && skip(date, mark) &&
           read_digits(date, 1, 2, &date->month) && skip(date, mark) &&
           read_digits(date, 4, 9, &date->year);
}

static bool read_number(struct date *date)
{
    size_t count = strspn(date->at, DIGITS);
    const char *rest = date->at + count;
    const char *word = rest + strspn(rest, " ");
    if (*rest == ':' || strncasecmp(word, "am", 2) == 0 || strncasecmp(word, "pm", 2) == 0) {
        return read_clock(date);
    }
    if (*rest != '\0' && strchr("-/.", *rest) != nullptr && isdigit((unsigned char)rest[1])) {
        return read_day(date, *rest, count >= 4);
    }
    if (count == 8 && !has_day_part(date)) {
        return read_digits(date, 4, 4, &date->year) && read_digits(date, 2, 2, &date->month) &&
               read_digits(date, 2, 2, &date->day);
    }
    if (count > 9) {
        date->error = NUMBER;
        return false;
    }
    return count <= 2 ? date->day < 0 && read_digits(date, 1, 2, &date->day)
                      : date->year < 0 && read_digits(date, 4, 9, &date->year);
}

/* The place of a word among `names`, from 1; 0: none. Three letters of a name are enough. */
static int find_word(const char *word, size_t bytes, const char *names)
{
    for (int place = 1; *names != '\0'; place++) {
        size_t name_bytes = strcspn(names, " ");
        if ((bytes >= 3 || bytes == name_bytes) && strncasecmp(word, names, bytes) == 0) {
            return place;
        }
        names += name_bytes + (names[name_bytes] == ' ');
    }
    return 0;
}

static bool read_word(struct date *date)
{
    const char *word = date->at;
    while (isalpha((unsigned char)*date->at)) {
        date->at++;
    }
    size_t bytes = (size_t)(date->at - word);
    int month = find_word(
        word, bytes,
        "january february march april may june july august september october november december");
    int day = find_word(word, bytes, "yesterday today tomorrow");
    int half = find_word(word, bytes, "am pm");
    int named_hour = find_word(word, bytes, "midnight noon");
    if (month != 0 && date->month < 0) {
        date->month = month;
    } else if (day != 0 && !date->is_relative) {
        date->is_relative = true;
        date->days = day - 2;
    } else if (half != 0 && date->hour >= 1 && date->hour <= 12) {
        date->hour = date->hour % 12 + (half - 1) * 12;
    } else if (named_hour != 0 && date->hour < 0) {
        date->hour = (named_hour - 1) * 12;
    } else if (find_word(word, bytes, "z utc gmt") != 0) {
        date->has_zone = true;
    } else if (find_word(word, bytes, tzname[0]) != 0 || find_word(word, bytes, tzname[1]) != 0) {
        date->is_summer = find_word(word, bytes, tzname[0]) == 0;
    } else if (find_word(word, bytes, "monday tuesday wednesday thursday friday saturday sunday") !=
               0) {
        date->has_weekday = true;
    } else if (find_word(word, bytes, "t at st nd rd th") == 0) {
        date->error = date->hour >= 0 && half == 0 ? NO_ZONE : NO_DATE;
        return false;
    }
    return true;
}

static bool read_parts(struct date *date)
{
    for (; *date->at != '\0'; date->at += strspn(date->at, " ,.")) {
        unsigned char c = (unsigned char)*date->at;
        bool is_valid = isalpha(c)   ? read_word(date)
                        : isdigit(c) ? read_number(date)
                                     : (c == '+' || c == '-') && read_zone(date);
        if (!is_valid || (!isalpha(c) && isdigit((unsigned char)*date->at))) {
            return false;
        }
    }
    if (has_day_part(date) || date->has_weekday) {
        return date->day >= 0 && date->month >= 0 && !date->is_relative;
    }
    return date->is_relative || date->hour >= 0;
}

static long zone_s_at(time_t seconds)
{
    struct tm local = {0};
    (void)localtime_r(&seconds, &local);
    return local.tm_gmtoff;
}

/* A local time that occurs twice or never has the zone from before the change, as in Python
 * (PEP 495). mktime() may choose either. */
static time_t local_seconds(struct tm *parts)
{
    const time_t day_s = 86400;
    if (parts->tm_isdst >= 0) {
        return mktime(parts);
    }
    time_t clock_s = timegm(parts);
    long before_s = zone_s_at(clock_s - day_s);
    long found_s = zone_s_at(clock_s - before_s);
    return clock_s - (zone_s_at(clock_s - found_s) == found_s ? found_s : before_s);
}

static const char *resolve(const struct date *date, uint64_t now_ns, uint64_t *time_ns)
{
    time_t seconds = (time_t)(now_ns / NS_PER_SEC) + date->zone_s;
    struct tm today;
    (void)(date->has_zone ? gmtime_r(&seconds, &today) : localtime_r(&seconds, &today));
    struct tm parts = {
        .tm_year = date->year >= 0 ? date->year - 1900 : today.tm_year,
        .tm_mon = date->month >= 0 ? date->month - 1 : today.tm_mon,
        .tm_mday = date->day >= 0 ? date->day : today.tm_mday,
        .tm_hour = date->hour >= 0 ? date->hour : 0,
        .tm_min = date->minute,
        .tm_sec = date->second,
        .tm_isdst = date->is_summer,
    };
    struct tm normal = parts;
    (void)timegm(&normal);
    if (normal.tm_mon != parts.tm_mon || normal.tm_mday != parts.tm_mday || date->minute > 59 ||
        date->second > 59) {
        return NO_DAY;
    }
    parts.tm_mday += date->days;
    seconds = date->has_zone ? timegm(&parts) - date->zone_s : local_seconds(&parts);
    if (seconds < 0 && date->year == 1970) {
        seconds = 0; /* East of Greenwich the year begins earlier. */
    }
    if (seconds < 0 || (uint64_t)seconds > TIME_NS_MAX / NS_PER_SEC) {
        return PAST_LIMIT;
    }
    *time_ns = (uint64_t)seconds * NS_PER_SEC + date->fraction_ns;
    return nullptr;
}

/* Whether a text is a duration, but for the size of its first number. */
static bool is_long_duration(const char *text)
{
    size_t count = strspn(text, DIGITS);
    uint64_t ignored_ns;
    return count > 1 && text[count] != '\0' && units_parse_duration(text + count - 1, &ignored_ns);
}

/* Parse a distance from now, or from 1970. Sets UINT64_MAX if it leads too far. */
static bool parse_distance(const char *text, uint64_t now_ns, uint64_t *time_ns)
{
    char duration[INPUT_BYTES + 1];
    bool is_later = text[0] == '+' || text[0] == '@';
    size_t bytes = (size_t)snprintf(duration, sizeof duration, "%s%s",
                                    text + (is_later || text[0] == '-'), text[0] == '@' ? "s" : "");
    if (!is_later && bytes > 3 && strcasecmp(duration + bytes - 3, "ago") == 0) {
        duration[bytes - 3] = '\0';
    }
    uint64_t ns = 0;
    *time_ns = UINT64_MAX;
    if (strcasecmp(text, "now") != 0 && !units_parse_duration(duration, &ns)) {
        return is_long_duration(duration);
    }
    if (ns <= (is_later ? TIME_NS_MAX : now_ns)) {
        *time_ns = text[0] == '@' ? ns : is_later ? now_ns + ns : now_ns - ns;
    }
    return true;
}

const char *date_parse(const char *text, uint64_t now_ns, uint64_t *time_ns)
{
    char plain[INPUT_BYTES];
    /* The duration 0 would mean now, but people write it for the beginning. */
    if (!ascii_text(text, plain, sizeof plain) || strcmp(plain, "0") == 0) {
        return NO_DATE;
    }
    tzset();
    struct date date = {.at = plain,
                        .year = -1,
                        .month = -1,
                        .day = -1,
                        .hour = -1,
                        .is_summer = -1,
                        .error = NO_DATE};
    uint64_t found_ns = 0;
    const char *error = parse_distance(plain, now_ns, &found_ns) ? nullptr
                        : read_parts(&date)                      ? resolve(&date, now_ns, &found_ns)
                                                                 : date.error;
    if (error != nullptr || found_ns > TIME_NS_MAX) {
        return error != nullptr ? error : PAST_LIMIT;
    }
    *time_ns = found_ns != 0 ? found_ns : 1;
    return nullptr;
}

const char *date_format(uint64_t time_ns, char text[DATE_TEXT_BYTES])
{
    time_t seconds = (time_t)(time_ns / NS_PER_SEC);
    struct tm parts;
    size_t at = strftime(text, DATE_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &parts));
    (void)snprintf(text + at, DATE_TEXT_BYTES - at, ".%09uZ", (unsigned)(time_ns % NS_PER_SEC));
    return text;
}
