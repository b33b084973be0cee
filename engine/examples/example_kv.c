/* example_kv.c: a key-value map as a replicated state machine. example_kv.py is the same program.
 *
 *     cc example_kv.c $(pkg-config --cflags --libs libthole) -o kv
 *     ./kv CLUSTER.INI STATE [SESSION] < COMMANDS
 *
 * Each line is a command: `set KEY VALUE`, `incr KEY`, `del KEY` or `get KEY`. A write only appends
 * its command to the log. The map changes when the program reads the command back, so all copies of
 * the map apply the same commands in the same order.
 *
 * Invariant: the map is the result of exactly the records below `offset`. The file STATE holds both
 * and is replaced atomically, so a restart neither skips nor repeats a record. It also holds the
 * fingerprint of the last such record, by which the program notices a log with another history.
 */
#define _DEFAULT_SOURCE /* fsync(), PATH_MAX */
#include <thole.h>

#include <err.h>
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WORD_BYTES 64 /* With the terminator. */
#define WORD       "%63[!-~]"
#define LINE_BYTES 256
#define KEYS_MAX   10000
#define SAVE_EVERY 1000 /* Records. */

struct pair {
    char key[WORD_BYTES];
    char value[WORD_BYTES];
};

struct command {
    char verb[WORD_BYTES];
    struct pair pair;
};

struct map {
    const char *path;
    uint64_t offset;      /* Of the next record to apply. */
    uint64_t fingerprint; /* Of the record before it, or THOLE_NO_FINGERPRINT. */
    uint32_t count;
    struct pair pairs[KEYS_MAX];
};

/* ---- The state machine. It depends on nothing but the records. ---- */

/* Returns whether the line is a command, with one space between its words. */
static bool parse(const char *line, struct command *command)
{
    char exact[LINE_BYTES];
    const char *verb = command->verb;
    struct pair *pair = &command->pair;
    memset(command, 0, sizeof *command);
    int words = sscanf(line, WORD " " WORD " " WORD, command->verb, pair->key, pair->value);
    snprintf(exact, sizeof exact, "%s %s%s%s", verb, pair->key, words == 3 ? " " : "", pair->value);
    bool unary = strcmp(verb, "incr") == 0 || strcmp(verb, "del") == 0 || strcmp(verb, "get") == 0;
    return strcmp(exact, line) == 0 &&
           (unary ? words == 2 : words == 3 && strcmp(verb, "set") == 0);
}

static struct pair *find(struct map *map, const char *key)
{
    for (uint32_t i = 0; i < map->count; i++) {
        if (strcmp(map->pairs[i].key, key) == 0) {
            return &map->pairs[i];
        }
    }
    return NULL;
}

static void apply(struct map *map, struct command command)
{
    struct pair *pair = find(map, command.pair.key);
    if (strcmp(command.verb, "incr") == 0) {
        const char *old = pair == NULL ? "" : pair->value;
        bool is_number = strlen(old) <= 18 && old[strspn(old, "0123456789")] == '\0';
        snprintf(command.pair.value, WORD_BYTES, "%llu",
                 is_number ? strtoull(old, NULL, 10) + 1 : 1);
    }
    if (strcmp(command.verb, "del") == 0 && pair != NULL) {
        *pair = map->pairs[--map->count];
    } else if (command.pair.value[0] != '\0') {
        if (pair == NULL && map->count == KEYS_MAX) { /* A map that skips a command diverges. */
            errx(1, "the map has more than %d keys: increase KEYS_MAX", KEYS_MAX);
        }
        *(pair != NULL ? pair : &map->pairs[map->count++]) = command.pair;
    }
}

/* ---- The state file: a `set` command for each key, then the offset and the fingerprint. ---- */

/* A power cut may undo the rename. The previous file is a valid state too. */
static void save(const struct map *map)
{
    char part[PATH_MAX + 8];
    snprintf(part, sizeof part, "%s.part", map->path);
    FILE *file = fopen(part, "w");
    if (file == NULL) {
        err(1, "cannot create %s", part);
    }
    for (uint32_t i = 0; i < map->count; i++) {
        fprintf(file, "set %s %s\n", map->pairs[i].key, map->pairs[i].value);
    }
    fprintf(file, "offset %" PRIu64 "\n", map->offset);
    fprintf(file, "fingerprint %016" PRIx64 "\n", map->fingerprint);
    if (fflush(file) != 0 || ferror(file) != 0 || fsync(fileno(file)) != 0 || fclose(file) != 0 ||
        rename(part, map->path) != 0) {
        err(1, "cannot write %s", map->path);
    }
}

/* Read a line without its newline. Returns false at the end of the file. */
static bool read_line(FILE *file, char line[LINE_BYTES])
{
    bool found = fgets(line, LINE_BYTES, file) != NULL;
    line[found ? strcspn(line, "\n") : 0] = '\0';
    return found;
}

static void load(struct map *map)
{
    char line[LINE_BYTES];
    char digits[20];
    struct command command;
    FILE *file = fopen(map->path, "r");
    if (file == NULL && errno == ENOENT) {
        return;
    }
    if (file == NULL) {
        err(1, "cannot read %s", map->path);
    }
    while (read_line(file, line) && parse(line, &command)) {
        apply(map, command);
    }
    if (feof(file) != 0 || sscanf(line, "offset %19[0-9]", digits) != 1) {
        errx(1, "%s is not a complete state file", map->path);
    }
    map->offset = strtoull(digits, NULL, 10);
    if (read_line(file, line)) { /* The files of earlier versions end before this line. */
        if (feof(file) != 0 || sscanf(line, "fingerprint %16[0-9a-f]", digits) != 1) {
            errx(1, "%s is not a complete state file", map->path);
        }
        map->fingerprint = strtoull(digits, NULL, 16);
    }
    fclose(file);
}

/* ---- The log ---- */

/* Records that are not commands belong to other applications. */
static void apply_record(struct map *map, const struct thole_item *record)
{
    char line[LINE_BYTES];
    struct command command;
    snprintf(line, sizeof line, "%.*s", (int)record->bytes, (const char *)record->data);
    if (strlen(line) == record->bytes && parse(line, &command)) {
        apply(map, command);
    }
    map->offset = record->offset + 1;
    map->fingerprint = thole_fingerprint(record->time_ns, record->data, record->bytes);
    if (map->offset % SAVE_EVERY == 0) {
        save(map);
    }
}

/* Apply every record that was acknowledged to any client before this call. */
static void catch_up(struct thole *log, struct map *map)
{
    struct thole_range range = {.size = sizeof range, .from = map->offset, .large = true};
    struct thole_reader *reader;
    const struct thole_item *record;
    int result = thole_reader_open(log, &range, &reader);
    if (result == 0) {
        result = thole_reader_expect(reader, map->fingerprint);
    }
    while (result >= 0 && (result = thole_reader_next(reader, &record, -1)) == 1) {
        apply_record(map, record);
    }
    thole_reader_close(reader);
    if (result == -ERANGE || result == -ESTALE) {
        warnx("%s", thole_error_text(log));
        errx(1,
             "replace %s with the state file of a current copy, or remove it if the log is not "
             "trimmed",
             map->path);
    }
    if (result != 0) {
        errx(1, "%s", thole_error_text(log));
    }
}

/* Append write `number` of the input, unless an earlier run with this session has appended it. */
static const char *append_once(struct thole *log, const char *line, uint64_t number)
{
    struct thole_session session;
    struct thole_completion done;
    if (thole_connect(log, 30000) != 0) {
        errx(1, "%s", thole_error_text(log));
    }
    thole_session(log, &session);
    if (number < session.next) {
        return "skipped";
    }
    if (thole_append(log, line, strlen(line), number) != 0 || thole_flush(log) != 0 ||
        thole_next(log, &done, 1) != 1) {
        errx(1, "%s", thole_error_text(log));
    }
    if (done.reason != THOLE_NONE) {
        errx(1, "%s: %s", thole_outcome_name(done.outcome), thole_error_text(log));
    }
    return "ok";
}

int main(int argc, char **argv)
{
    static struct map map; /* Large. */
    if (argc < 3 || argc > 4) {
        errx(2, "usage: kv CLUSTER.INI STATE [SESSION] < COMMANDS");
    }
    struct thole_settings settings = {
        .size = sizeof settings, .config_path = argv[1], .session = argv[3]};
    struct thole_error error;
    struct thole *log = thole_client_open(&settings, &error);
    if (log == NULL) {
        errx(1, "%s", error.text);
    }
    map.path = argv[2];
    load(&map);
    char line[LINE_BYTES];
    uint64_t write_count = 0;
    while (read_line(stdin, line)) {
        struct command command;
        if (!parse(line, &command)) {
            errx(2, "`%s` is not set KEY VALUE, incr KEY, del KEY or get KEY", line);
        }
        if (strcmp(command.verb, "get") == 0) {
            catch_up(log, &map);
            const struct pair *pair = find(&map, command.pair.key);
            puts(pair == NULL ? "" : pair->value);
        } else {
            puts(append_once(log, line, ++write_count));
        }
        fflush(stdout);
    }
    catch_up(log, &map);
    save(&map);
    thole_close(log);
    return 0;
}
