/* archive_piece.c: see archive_piece.h. */
#include "engine/tools/common/archive_piece.h"

#include "engine/base/clock.h"
#include "engine/config/config.h"
#include "engine/tools/common/backup_file.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DIGITS "0123456789"
constexpr uint32_t OFFSET_DIGITS = 20;
constexpr uint32_t LOG_DIGITS = 16;
constexpr uint32_t CRC_DIGITS = 8;
constexpr uint32_t TAIL_BYTES = 150;

uint32_t archive_day(uint64_t time_ns)
{
    const time_t seconds = (time_t)(time_ns / NS_PER_SEC);
    struct tm date = {0};
    (void)gmtime_r(&seconds, &date);
    return (uint32_t)((date.tm_year + 1900) * 10000 + (date.tm_mon + 1) * 100 + date.tm_mday);
}

bool archive_piece_precedes(struct archive_piece a, struct archive_piece b)
{
    if (!a.exists || !b.exists) {
        return b.exists;
    }
    if (a.first_offset != b.first_offset) {
        return a.first_offset < b.first_offset;
    }
    if (a.end_offset != b.end_offset) {
        return a.end_offset < b.end_offset;
    }
    if (a.day != b.day) {
        return a.day < b.day;
    }
    if (a.is_quiet != b.is_quiet) {
        return a.is_quiet;
    }
    if (a.is_short != b.is_short) {
        return a.is_short;
    }
    return a.log != b.log ? a.log < b.log : a.crc < b.crc;
}

const char *
archive_piece_name(struct archive_piece piece, uint32_t group, char name[ARCHIVE_NAME_BYTES])
{
    char content[48] = "";
    char number[12] = "";
    if (!piece.is_short) {
        (void)snprintf(content, sizeof content, ".%020" PRIu64 "-%016" PRIx64 "-%08" PRIx32,
                       piece.end_offset, piece.log, piece.crc);
    }
    if (group != 0) {
        (void)snprintf(number, sizeof number, ".%u", group);
    }
    (void)snprintf(name, ARCHIVE_NAME_BYTES, "%020" PRIu64 "%s%s%s.bak", piece.first_offset,
                   content, number, piece.is_quiet ? ".quiet" : "");
    return name;
}

/* Consume a separator and a number with exactly so many digits. */
static bool take_number(const char **text, char separator, size_t digits, int base, uint64_t *value)
{
    if (**text != separator || strspn(*text + 1, base == 10 ? DIGITS : DIGITS "abcdef") != digits) {
        return false;
    }
    *value = strtoull(*text + 1, nullptr, base);
    *text += 1 + digits;
    return true;
}

static bool take_word(const char **text, const char *word)
{
    bool is_there = strncmp(*text, word, strlen(word)) == 0;
    *text += is_there ? strlen(word) : 0;
    return is_there;
}

const char *archive_piece_parse(const char *name, struct archive_piece *piece, uint32_t *group)
{
    uint64_t crc = 0;
    uint64_t number = 0;
    if (strspn(name, DIGITS) != OFFSET_DIGITS) {
        return nullptr;
    }
    const char *rest = name + OFFSET_DIGITS;
    *piece = (struct archive_piece){strtoull(name, nullptr, 10), .exists = true};
    piece->is_short = !take_number(&rest, '.', OFFSET_DIGITS, 10, &piece->end_offset);
    if (!piece->is_short && (!take_number(&rest, '-', LOG_DIGITS, 16, &piece->log) ||
                             !take_number(&rest, '-', CRC_DIGITS, 16, &crc) ||
                             piece->end_offset < piece->first_offset)) {
        return nullptr;
    }
    if (rest[0] == '.' && rest[1] >= '1' && rest[1] <= '9') {
        (void)take_number(&rest, '.', strspn(rest + 1, DIGITS), 10, &number);
    }
    piece->crc = (uint32_t)crc;
    piece->is_quiet = take_word(&rest, ".quiet");
    *group = (uint32_t)number;
    bool is_valid = number < GROUPS_MAX && piece->first_offset < BACKUP_OFFSET_LIMIT;
    return is_valid && take_word(&rest, ".bak") ? rest : nullptr;
}

const char *archive_path_tail(const char *path)
{
    size_t length = strlen(path);
    if (length <= TAIL_BYTES) {
        return path;
    }
    const char *slash = strchr(path + length - TAIL_BYTES, '/');
    return slash != nullptr ? slash + 1 : path + length - TAIL_BYTES;
}
