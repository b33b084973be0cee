/* out_folder.c: see out_folder.h. */
#include "bench/result/out_folder.h"

#include "bench/result/intervals.h"
#include "bench/result/sum.h"
#include "engine/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME_BYTES_MAX 32u /* Of a file in the folder, with its slash and its terminator. */
#define US_NS          1000.0
#define RESULT_NAME    "result.json"

/* One file of the folder. */
struct out_file {
    const char *name;
    /* Whether the result has something for this file; NULL: always. */
    bool (*is_due)(const struct result *result);
    /* Returns false if there is no memory. */
    bool (*write)(const struct result *result, FILE *out);
};

static bool has_intervals(const struct result *result)
{
    return result->intervals != NULL;
}

static bool has_floor(const struct result *result)
{
    return result->floors.commit != NULL;
}

static bool has_tail(const struct result *result)
{
    return result->readers.tail_count > 0;
}

static bool write_result(const struct result *result, FILE *out)
{
    return result_dump(result_json(result), JSON_INDENT(2), out);
}

static bool has_other_generators(const struct result *result)
{
    return result->generator.count > 1;
}

static bool write_generator(const struct result *result, FILE *out)
{
    return result_dump(result_sum_save(result), JSON_COMPACT, out);
}

static bool write_machine(const struct result *result, FILE *out)
{
    return result_dump(result_env_json(&result->machine), JSON_INDENT(2), out);
}

static bool write_response(const struct result *result, FILE *out)
{
    histogram_write_hgrm(result->response, out, US_NS);
    return true;
}

static bool write_floor(const struct result *result, FILE *out)
{
    histogram_write_hgrm(result->floors.commit, out, US_NS);
    return true;
}

static bool write_tail(const struct result *result, FILE *out)
{
    histogram_write_hgrm(result->readers.tail_latency, out, US_NS);
    return true;
}

static bool write_hlog(const struct result *result, FILE *out)
{
    return hlog_write(result->intervals, result->began_s, out);
}

/* An interval has few samples, so its percentiles are given however many lie beyond them. */
static json_t *interval_percentile(const struct histogram *response, double at)
{
    if (response->count == 0) {
        return json_null();
    }
    return json_integer(
        (json_int_t)(at < 100 ? histogram_percentile(response, at) : response->max));
}

static bool write_intervals(const struct result *result, FILE *out)
{
    const struct intervals *intervals = result->intervals;
    struct histogram *response = malloc(sizeof(*response));
    bool written = response != NULL;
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

static const struct out_file files[] = {
    {"machine.json", NULL, write_machine},
    {"intervals.ndjson", has_intervals, write_intervals},
    {"response.hlog", has_intervals, write_hlog},
    {"response.hgrm", NULL, write_response},
    {"floor.hgrm", has_floor, write_floor},
    {"tail.hgrm", has_tail, write_tail},
    {OUT_GENERATOR_NAME, has_other_generators, write_generator},
    {OUT_PARTIAL_NAME, NULL, write_result},
};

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

static int write_file(const char *path,
                      const struct out_file *file,
                      const struct result *result,
                      struct fault *fault)
{
    FILE *out = fopen(path, "we");
    if (out == NULL) {
        return fail(fault, "write", path);
    }
    errno = ENOMEM; /* Unless a write fails. */
    bool written = file->write(result, out);
    if (file_close_written(out) == 0 && written) {
        return 0;
    }
    int code = fail(fault, "write", path);
    if (file->write != write_result) { /* The partial result marks the run as unfinished. */
        (void)unlink(path);
    }
    return code;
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
        return fault->code;
    }
    int fd = open(path_of(folder, OUT_PARTIAL_NAME, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    if (fd < 0) {
        return fail(fault, "write", path);
    }
    (void)close(fd);
    return remove_file(path_of(folder, RESULT_NAME, path), fault);
}

int out_folder_write(const char *folder, const struct result *result, struct fault *fault)
{
    char result_path[PATH_MAX];
    char path[PATH_MAX];
    if (out_folder_begin(folder, fault) != 0) {
        return fault->code;
    }
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        const struct out_file *file = &files[i];
        bool due = file->is_due == NULL || file->is_due(result);
        (void)path_of(folder, file->name, path);
        if ((due ? write_file(path, file, result, fault) : remove_file(path, fault)) != 0) {
            return fault->code;
        }
    }
    (void)path_of(folder, RESULT_NAME, result_path);
    if (rename(path_of(folder, OUT_PARTIAL_NAME, path), result_path) != 0) {
        return fail(fault, "write", result_path);
    }
    return 0;
}

char *out_folder_text(const char *name, const struct result *result, size_t *bytes)
{
    const struct out_file *file = files;
    while (strcmp(file->name, name) != 0) {
        file++;
        ASSERT(file < files + sizeof(files) / sizeof(files[0]));
    }
    char *text = NULL;
    if (file->is_due == NULL || file->is_due(result)) {
        FILE *out = open_memstream(&text, bytes);
        bool is_written = out != NULL && file->write(result, out) && fclose(out) == 0;
        ASSERT(is_written);
    }
    return text;
}
