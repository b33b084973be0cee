/* out_folder.c: see out_folder.h. */
#include "bench/result/out_folder.h"

#include "bench/result/intervals.h"
#include "bench/result/sum.h"
#include "engine/base/text/name.h"
#include "engine/base/time/units.h"
#include "engine/os/file.h"
#include "engine/tools/common/json_output.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Of a file in the folder, with its slash and its terminator. */
constexpr uint32_t NAME_BYTES_MAX = 64;
constexpr uint32_t FILE_COUNT = 8;
#define RESULT_NAME "result.json"

/* One file of the folder. */
struct out_file {
    const char *name;
    bool is_due; /* The result has something for this file. */
    bool (*write)(const struct result *result, FILE *out); /* False: there is no memory. */
    const struct histogram *histogram; /* The content of a file without `write`. */
};

static bool write_result(const struct result *result, FILE *out)
{
    return result_dump(result_json(result), JSON_INDENT(2), out);
}

static bool write_generator(const struct result *result, FILE *out)
{
    return result_dump(result_sum_save(result), JSON_COMPACT, out);
}

static bool write_machine(const struct result *result, FILE *out)
{
    return result_dump(result_env_json(&result->machine), JSON_INDENT(2), out);
}

static bool write_hlog(const struct result *result, FILE *out)
{
    return hlog_write(result->intervals, result->began_s, out);
}

/* An interval has few samples, so its percentiles are given however many lie beyond them. */
static json_t *interval_percentile(const struct histogram *response, double at)
{
    uint64_t ns = at < 100 ? histogram_percentile(response, at) : response->max;
    return output_number_if(response->count > 0, ns);
}

static bool write_intervals(const struct result *result, FILE *out)
{
    const struct intervals *intervals = result->intervals;
    struct histogram *response = malloc(sizeof(*response));
    bool written = response != nullptr;
    for (uint32_t i = 0; i < intervals->count && written; i++) {
        const struct interval *interval = &intervals->slots[i];
        interval_histogram(interval, response);
        json_t *line = json_pack(
            "{s:f, s:f, s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:I, s:I}", "start_s",
            (double)(i * intervals->length_ns) / 1e9, "length_s",
            (double)intervals_lasted_ns(intervals, i) / 1e9, "acked",
            (json_int_t)interval->counts.acked, "refused", (json_int_t)interval->counts.refused,
            "unanswered", (json_int_t)interval->counts.unanswered, "p50",
            interval_percentile(response, 50), "p90", interval_percentile(response, 90), "p99",
            interval_percentile(response, 99), "max", interval_percentile(response, 100), "pauses",
            (json_int_t)interval->pause_count, "pause_ns", (json_int_t)interval->pause_ns);
        written = result_dump(line, 0, out);
    }
    free(response);
    return written;
}

static struct out_file file_at(const struct result *result, uint32_t number)
{
    const struct out_file files[FILE_COUNT] = {
        {"machine.json", true, write_machine},
        {"intervals.ndjson", result->intervals != nullptr, write_intervals},
        {"response.hlog", result->intervals != nullptr, write_hlog},
        {"response.hgrm", true, .histogram = result->response},
        {"floor.hgrm", result->floors.commit != nullptr, .histogram = result->floors.commit},
        {"tail.hgrm", result->readers.tail_count > 0, .histogram = result->readers.tail_latency},
        {OUT_GENERATOR_NAME, result->generator.count > 1, write_generator},
        {RESULT_NAME, true, write_result},
    };
    ASSERT(number < FILE_COUNT);
    return files[number];
}

/* `out` is nullptr if it could not be opened. Returns false with errno set. */
static bool write_and_close(struct out_file file, const struct result *result, FILE *out)
{
    if (out == nullptr) {
        return false;
    }
    errno = ENOMEM; /* Unless a write fails. */
    if (file.write == nullptr) {
        histogram_write_hgrm(file.histogram, out, NS_PER_US);
    }
    bool is_written = file.write == nullptr || file.write(result, out);
    return file_close_written(out) == 0 && is_written;
}

static const char *path_of(const char *folder, const char *name, char path[PATH_MAX])
{
    int bytes = snprintf(path, PATH_MAX, "%s/%s", folder, name);
    ASSERT(bytes < PATH_MAX);
    return path;
}

/* Set the fault from errno. */
static int fail_for(const char *flag, struct fault *fault, const char *action, const char *path)
{
    return fault_set(fault, FAULT_ENVIRONMENT,
                     "cannot %s %.300s: %s; name another folder with --%s", action, path,
                     strerror(errno), flag);
}

static int fail(struct fault *fault, const char *action, const char *path)
{
    return fail_for("out", fault, action, path);
}

static int remove_file(const char *path, struct fault *fault)
{
    return unlink(path) == 0 || errno == ENOENT ? 0 : fail(fault, "remove", path);
}

int out_folder_prepare_for(const char *flag, const char *folder, struct fault *fault)
{
    char path[PATH_MAX];
    size_t bytes = strlen(folder);
    if (bytes == 0 || bytes > PATH_MAX - NAME_BYTES_MAX) {
        return fault_set(fault, FAULT_USAGE, "--%s: give the name of a folder, of 1 to %u bytes",
                         flag, PATH_MAX - NAME_BYTES_MAX);
    }
    (void)snprintf(path, sizeof(path), "%s", folder);
    if (folder_create_all(path) != 0) {
        return fail_for(flag, fault, "create the folder", path);
    }
    (void)path_of(folder, ".probe-XXXXXX", path);
    int fd = mkstemp(path);
    if (fd < 0) {
        return fail_for(flag, fault, "write into", folder);
    }
    (void)close(fd);
    return remove_file(path, fault);
}

int out_folder_prepare(const char *folder, struct fault *fault)
{
    return out_folder_prepare_for("out", folder, fault);
}

int out_folder_begin(const char *folder, struct fault *fault)
{
    char path[PATH_MAX];
    if (out_folder_prepare(folder, fault) != 0) {
        return fault_errno(fault);
    }
    int fd = open(path_of(folder, OUT_PARTIAL_NAME, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    if (fd < 0) {
        return fail(fault, "write", path);
    }
    (void)close(fd);
    return 0;
}

void out_folder_abandon(const char *folder)
{
    char path[PATH_MAX];
    if (access(path_of(folder, RESULT_NAME, path), F_OK) == 0) {
        fprintf(stderr,
                "the earlier result stays; `thole compare` ignores it until you remove %s\n",
                name_shown(path_of(folder, OUT_PARTIAL_NAME, path)).text);
    }
}

static const char *draft_of(const char *folder, const char *name, char path[PATH_MAX])
{
    int bytes = snprintf(path, PATH_MAX, "%s/.%s.new", folder, name);
    ASSERT(bytes < PATH_MAX);
    return path;
}

/* Return the folder for a result: OUT_ASIDE_NAME if it would replace a better one. */
static const char *
choose_folder(const char *folder, const char *name, bool ended_early, char aside[PATH_MAX])
{
    if (!ended_early || access(path_of(folder, name, aside), F_OK) != 0) {
        return folder;
    }
    (void)mkdir(path_of(folder, OUT_ASIDE_NAME, aside), 0777); /* Otherwise the writing fails. */
    fprintf(stderr, "the earlier result stays; that of this run is in %s\n",
            name_shown(aside).text);
    return aside;
}

/* A new file in the folder itself also replaces one that was put aside. */
static void remove_aside(const char *folder, const char *name)
{
    char aside[PATH_MAX];
    char path[PATH_MAX];
    (void)unlink(path_of(path_of(folder, OUT_ASIDE_NAME, aside), name, path));
    (void)rmdir(aside);
}

int out_folder_write(const char *folder, const struct result *result, struct fault *fault)
{
    char aside[PATH_MAX];
    char draft[PATH_MAX];
    char path[PATH_MAX];
    int error = out_folder_begin(folder, fault);
    folder = choose_folder(folder, RESULT_NAME, result->ended_early, aside);
    for (uint32_t i = 0; i < FILE_COUNT && error == 0; i++) {
        struct out_file file = file_at(result, i);
        (void)draft_of(folder, file.name, draft);
        if (file.is_due && !write_and_close(file, result, fopen(draft, "we"))) {
            error = fail(fault, "write", draft);
        }
    }
    for (uint32_t i = 0; i < FILE_COUNT; i++) {
        struct out_file file = file_at(result, i);
        (void)draft_of(folder, file.name, draft);
        (void)path_of(folder, file.name, path);
        if (error == 0) {
            remove_aside(folder, file.name);
            error = !file.is_due               ? remove_file(path, fault)
                    : rename(draft, path) != 0 ? fail(fault, "write", path)
                                               : 0;
        }
        (void)unlink(draft);
    }
    return error != 0 ? error : remove_file(path_of(folder, OUT_PARTIAL_NAME, path), fault);
}

int out_folder_write_summary(
    const char *folder, const char *name, json_t *summary, bool ended_early, struct fault *fault)
{
    char aside[PATH_MAX];
    char draft[PATH_MAX];
    char path[PATH_MAX];
    folder = choose_folder(folder, name, ended_early, aside);
    FILE *out = fopen(draft_of(folder, name, draft), "we");
    bool is_written = out != nullptr && result_dump(json_incref(summary), JSON_INDENT(2), out);
    json_decref(summary);
    (void)path_of(folder, name, path);
    if (file_close_written(out) == 0 && is_written && rename(draft, path) == 0) {
        remove_aside(folder, name);
        return 0;
    }
    int result = fail(fault, "write", path);
    (void)unlink(draft);
    return result;
}

char *out_folder_text(const char *name, const struct result *result, size_t *bytes)
{
    struct out_file file = file_at(result, 0);
    for (uint32_t i = 1; strcmp(file.name, name) != 0; i++) {
        file = file_at(result, i);
    }
    char *text = nullptr;
    bool is_written = !file.is_due || write_and_close(file, result, open_memstream(&text, bytes));
    ASSERT(is_written);
    return text;
}
