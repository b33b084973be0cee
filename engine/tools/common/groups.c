/* groups.c: see groups.h. */
#define _GNU_SOURCE /* fopencookie */
#include "engine/tools/common/groups.h"

#include "engine/config/host_names.h"
#include "engine/tools/common/json_output.h"
#include "engine/tools/common/own_address.h"

#include <stdlib.h>
#include <string.h>

constexpr uint32_t KEY_BYTES_MAX = 65536;

static struct {
    bool has_number; /* Of --group. */
    const char *key; /* Of --group-by; nullptr: not given. */
    uint32_t current;
    bool is_one_of_many;
    const char *path;   /* nullptr: no file was read yet. */
    struct config file; /* Large. */
} groups;

/* ---- One group. ---- */

static int
read_choice(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    (void)member;
    bool is_key = strcmp(row->name, "group-by") == 0;
    if (is_key ? groups.has_number : groups.key != nullptr) {
        return option_refuse(fault, "is one choice too many: give --group or --group-by");
    }
    groups.has_number = !is_key;
    return is_key ? option_read_text(row, text, &groups.key, fault)
                  : option_read_number(row, text, &groups.current, fault);
}

const struct option_row group_options[] = {
    {"group", "G", "Only this Raft group, if the cluster has several; the first is 0",
     .read = read_choice, .bytes = sizeof groups.current, .max = GROUPS_MAX - 1},
    {"group-by", "TEXT", "Only the group of this key, as thole_group_of_key() computes it",
     .read = read_choice, .bytes = sizeof groups.key, .max = KEY_BYTES_MAX},
    {0},
};

bool groups_has_choice(void)
{
    return groups.has_number || groups.key != nullptr;
}

void groups_choose_among(uint32_t count)
{
    if (groups.key != nullptr) {
        groups.current = config_group_of_key(groups.key, strlen(groups.key), count);
    }
}

static int use_loaded(const char *path, struct fault *fault)
{
    groups_choose_among(groups.file.group_count);
    if (config_check_group(&groups.file, path, groups.current, fault) != 0) {
        return fault_errno(fault);
    }
    groups.path = path;
    own_address_choose(&groups.file);
    return 0;
}

int groups_load(const char *path, struct fault *fault)
{
    if (groups.path != nullptr) {
        return 0;
    }
    return config_load(&groups.file, path, fault) != 0 ? fault_errno(fault)
                                                       : use_loaded(path, fault);
}

int groups_load_for_node(const char *path, struct fault *fault)
{
    if (groups.path != nullptr) {
        return 0;
    }
    if (config_load_unresolved(&groups.file, path, fault) != 0 ||
        (config_host_resolve_anew(&groups.file, path, fault) != 0 &&
         !config_host_may_be_stale(&groups.file))) {
        return fault_errno(fault);
    }
    *fault = (struct fault){0};
    return use_loaded(path, fault);
}

void groups_renew_addresses(void)
{
    static struct config file; /* Large. */
    file = *groups_file();
    if (config_host_resolve_anew(&file, groups.path, &(struct fault){0}) == 0 ||
        config_host_may_be_stale(&file)) {
        own_address_choose(&file);
        groups.file = file;
    }
}

const struct config *groups_file(void)
{
    ASSERT(groups.path != nullptr);
    return &groups.file;
}

void groups_replace_file(const struct config *file)
{
    groups.file = *file;
}

struct group_choice groups_by_key(void)
{
    uint32_t count = groups.key != nullptr ? groups_file()->group_count : 0;
    struct group_choice choice = {count, count, groups.current};
    while (count != 0 && choice.count_max < GROUPS_MAX &&
           config_group_of_key(groups.key, strlen(groups.key), choice.count_max + 1) ==
               groups.current) {
        choice.count_max++;
    }
    return choice;
}

int groups_require_one(struct fault *fault)
{
    if (groups_covered() > 1 && !groups.is_one_of_many) {
        return fault_set(fault, FAULT_USAGE,
                         "%.200s has %u groups, each with its own log, and this command works on "
                         "one: add --group G, from 0 to %u, or --group-by TEXT",
                         groups.path, groups.file.group_count, groups.file.group_count - 1);
    }
    return 0;
}

int groups_config(const char *path, struct config *config, struct fault *fault)
{
    if (groups_load(path, fault) != 0 || groups_require_one(fault) != 0) {
        return fault_errno(fault);
    }
    config_group(&groups.file, groups.current, config);
    return 0;
}

uint32_t groups_current(void)
{
    return groups.current;
}

uint32_t groups_covered(void)
{
    return groups_has_choice() ? 1 : groups_file()->group_count;
}

/* ---- All groups. ---- */

bool groups_is_one_of_many(void)
{
    return groups.is_one_of_many;
}

/* A stream that puts the group before each line. Errors show in the plain one. */
struct labelled_stream {
    FILE *plain;
    bool has_label;
    bool is_in_line;
};

static ssize_t write_labelled(void *cookie, const char *text, size_t bytes)
{
    struct labelled_stream *stream = cookie;
    for (size_t at = 0; at < bytes;) {
        const char *newline = memchr(text + at, '\n', bytes - at);
        size_t line_bytes = newline != nullptr ? (size_t)(newline - text) + 1 - at : bytes - at;
        size_t written = 0;
        if (stream->has_label && !stream->is_in_line) {
            /* One write, because the processes of several groups may share the stream. */
            written = strnlen(text + at, line_bytes);
            fprintf(stream->plain, "group %u:%s%.*s", groups.current, text[at] == '\n' ? "" : " ",
                    (int)written, text + at);
        }
        (void)fwrite(text + at + written, 1, line_bytes - written, stream->plain);
        stream->is_in_line = newline == nullptr;
        at += line_bytes;
    }
    (void)fflush(stream->plain);
    return (ssize_t)bytes;
}

static FILE *open_labelled(struct labelled_stream *stream)
{
    FILE *file = fopencookie(stream, "w", (cookie_io_functions_t){.write = write_labelled});
    ASSERT(file != nullptr);
    (void)setvbuf(file, nullptr, _IOLBF, 0);
    return file;
}

static int run_labelled(const struct groups_job *job)
{
    struct labelled_stream output = {stdout, !job->json};
    struct labelled_stream errors = {stderr, true};
    stdout = open_labelled(&output);
    stderr = open_labelled(&errors);
    output_label_group(groups.current);
    int code = job->run(job->context);
    output_label_group(UINT32_MAX);
    (void)fclose(stdout);
    (void)fclose(stderr);
    stdout = output.plain;
    stderr = errors.plain;
    return code;
}

int groups_each(const struct groups_job *job)
{
    ASSERT(job->count >= 1 && job->count <= GROUPS_MAX);
    if (job->count == 1) {
        return job->run(job->context);
    }
    ASSERT(!groups.is_one_of_many);
    int worst = 0;
    void *saved = job->state != nullptr ? malloc(job->state_bytes) : nullptr;
    if (job->state != nullptr) {
        ASSERT(saved != nullptr);
        memcpy(saved, job->state, job->state_bytes);
    }
    groups.is_one_of_many = true;
    for (; groups.current < job->count && (worst == 0 || job->order == GROUPS_IN_TURN);
         groups.current++) {
        int code = run_labelled(job);
        worst = code > worst ? code : worst;
        if (saved != nullptr) {
            memcpy(job->state, saved, job->state_bytes);
        }
    }
    groups.is_one_of_many = false;
    groups.current = 0;
    free(saved);
    return worst;
}

const char *groups_file_name(const char *name, char buffer[PATH_MAX + 8])
{
    if (!groups.is_one_of_many) {
        return name;
    }
    (void)snprintf(buffer, PATH_MAX + 8, "%.*s.%u", PATH_MAX, name, groups.current);
    return buffer;
}
