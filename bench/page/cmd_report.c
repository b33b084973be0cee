/* cmd_report.c: `thole report`: one HTML page of saved runs, which works offline.
 *
 * The command reads everything before it opens the page, so bad input leaves an older page intact.
 */
#include "bench/bench.h"
#include "bench/page/page.h"
#include "engine/base/text/name.h"
#include "engine/os/file.h"
#include "engine/tools/common/json_output.h"
#include "storage/kernel/disk_content.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAGE_NAME "report.html"
constexpr uint64_t PATH_BYTES = 2ul * PATH_MAX;

struct report_flags {
    struct option_words paths;
    const char *output;
    const char *dygraphs;
    bool json;
    struct saved_runs saved;
};

static bool writes_to_stdout(const struct report_flags *report)
{
    return strcmp(report->output, "-") == 0;
}

static const struct option_row report_options[] = {
    {"out", "FILE", "The page (" PAGE_NAME "); a folder for it; or - for stdout",
     OPTION_TEXT(struct report_flags, output), .letter = 'o'},
    {"dygraphs", "PATH", "The charting library: dygraph.min.js or its folder (" LIBRARY_FOLDER ")",
     OPTION_TEXT(struct report_flags, dygraphs)},
    {"json", nullptr, "Print one JSON object instead of the page's path",
     OPTION_SWITCH(struct report_flags, json), .letter = 'j'},
    {nullptr, "DIR", "name the folder of a run; `thole bench run --out DIR` makes one",
     OPTION_WORDS(struct report_flags, paths), .required = true},
    {0},
};

static int report_check(void *arguments, struct fault *fault)
{
    const struct report_flags *report = arguments;
    if (report->json && writes_to_stdout(report)) {
        return option_refuse(fault, "--json and `-o -` both write to stdout: give -o a file");
    }
    return 0;
}

static bool is_input(const struct saved_runs *saved, const struct stat *status)
{
    bool found = false;
    for (uint32_t i = 0; !found && i < saved->file_count; i++) {
        found = saved->files[i].device == status->st_dev && saved->files[i].inode == status->st_ino;
    }
    return found;
}

/* Write the page to `path`. Half a page is removed. */
static int
write_file(const char *path, const json_t *data, const struct library *library, struct fault *fault)
{
    FILE *out = fopen(path, "we");
    if (out != nullptr) {
        html_write(out, data, library);
    }
    int error = -file_close_written(out);
    if (error == 0) {
        return 0;
    }
    struct stat status;
    if (out != nullptr && lstat(path, &status) == 0 && S_ISREG(status.st_mode)) {
        (void)unlink(path);
    }
    return fault_set(fault, FAULT_ENVIRONMENT, "cannot write %s: %s; name another file with -o",
                     path, strerror(error));
}

static int print_outcome(const struct report_flags *report, const char *path)
{
    const struct saved_runs *saved = &report->saved;
    size_t unfinished_count = json_array_size(saved->unfinished);
    uint32_t invalid_count = saved->run_count - saved->valid_count;
    if (report->json) {
        return output_print_json(json_pack("{s:o, s:i, s:i, s:i}", "path", result_printable(path),
                                           "runs", (int)saved->run_count, "invalid_runs",
                                           (int)invalid_count, "unfinished_runs",
                                           (int)unfinished_count),
                                 JSON_INDENT(2));
    }
    for (uint32_t i = 0; i < saved->run_count; i++) {
        const struct saved_file *run = &saved->files[i];
        invalid_count -= !run->is_valid && json_is_true(json_object_get(run->object, "overloaded"));
    }
    if (invalid_count > 0) {
        fprintf(stderr, "thole: invalid runs: %u of %u; the page marks them\n", invalid_count,
                saved->run_count);
    }
    for (size_t i = 0; i < unfinished_count; i++) {
        fprintf(stderr, "thole: %s: " SAVED_UNFINISHED "\n",
                json_string_value(json_array_get(saved->unfinished, i)));
    }
    fputs(name_shown(path).text, stdout);
    putchar('\n');
    return 0;
}

static bool holds_binary_data(const char *path, const struct stat *status)
{
    char bytes[513];
    size_t count = S_ISREG(status->st_mode) ? file_read(bytes, sizeof bytes, "%s", path) : 0;
    return S_ISBLK(status->st_mode) || memchr(bytes, '\0', count) != nullptr;
}

/* Find the file that -o means, and create its folder. Returns 0 or -errno. */
static int
choose_file(const struct report_flags *report, char path[PATH_BYTES], struct fault *fault)
{
    const char *given = report->output;
    struct stat status;
    bool exists = stat(given, &status) == 0;
    bool has_slash = given[0] != '\0' && given[strlen(given) - 1] == '/';
    const char *name = has_slash                           ? PAGE_NAME
                       : exists && S_ISDIR(status.st_mode) ? "/" PAGE_NAME
                                                           : "";
    (void)snprintf(path, PATH_BYTES, "%s%s", given, name);
    if (exists && is_input(&report->saved, &status)) {
        return option_refuse(fault, "-o %s would overwrite a result: name another file", given);
    }
    if (exists && (holds_binary_data(given, &status) || disk_content_is_log_file(given))) {
        return option_refuse(fault,
                             "-o %s would overwrite a disk or binary data, such as a log or a "
                             "backup: name another file",
                             given);
    }
    if (!exists && has_slash && mkdir(given, 0777) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "cannot create the folder %s: %s; name another one with -o", given,
                         strerror(errno));
    }
    return 0;
}

static int report_run(void *arguments)
{
    struct report_flags *report = arguments;
    struct fault fault = {0};
    struct library library = {0};
    char path[PATH_BYTES];
    int code = saved_runs_read(&report->saved, report->paths.list, report->paths.count, &fault);
    json_t *data = code == 0 ? page_data(&report->saved, &fault) : nullptr;
    bool is_read = data != nullptr && library_open(&library, report->dygraphs, &fault) == 0;
    if (is_read && writes_to_stdout(report)) {
        html_write(stdout, data, &library);
    } else if (is_read && choose_file(report, path, &fault) == 0 &&
               write_file(path, data, &library, &fault) == 0) {
        code = print_outcome(report, path);
    } else {
        code = command_fail(&fault);
    }
    library_close(&library);
    json_decref(data);
    saved_runs_fini(&report->saved);
    return code;
}

const struct command command_report = {
    .name = "report",
    .summary = "One HTML page with the tables and charts of saved runs",
    .usage = "DIR...",
    .help =
        "Make one HTML page of the runs in and below the folders, and print its path. The page "
        "works offline. It shows the systems side by side; latency by percentile, over time and "
        "by rate; the stages of a commit; and the floor and the pauses of the machine. Runs with "
        "the same name, system and load count as repetitions. Generators that began together "
        "count as one run: their rates are added, and their histograms merged."
        "\vExit codes: 0 the page is written, also if runs in it are invalid; 2 a folder has no "
        "run, or a file of one is broken; 3 the charting library (Debian's libjs-dygraphs) is "
        "missing, or the page cannot be written.\n\n"
        "Examples:\n"
        "  thole report runs\n"
        "  thole report runs/thole runs/etcd -o etcd-and-thole.html",
    .options = report_options,
    .arguments = &(struct report_flags){.output = PAGE_NAME, .dygraphs = LIBRARY_FOLDER},
    .check = report_check,
    .run = report_run,
};
