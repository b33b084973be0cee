/* runner.c: see runner.h. */
#define _GNU_SOURCE /* memfd_create(), pipe2(), argz_extract() */
#include "bench/sweep/runner.h"

#include "bench/options/options_bench.h"
#include "bench/processes/run_folder.h"
#include "engine/base/clock.h"
#include "engine/os/child.h"
#include "engine/os/file.h"

#include <argz.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr int DRAW_MS = 1000;
/* An interrupted run verifies and stops its servers. */
constexpr uint64_t STOP_NS = 30 * NS_PER_SEC;
constexpr uint32_t MESSAGE_BYTES = 4096;

/* The folders of one run; a path is "" if the run needs none. */
struct folders {
    struct run_folder out;
    struct run_folder logs;
};

/* ---- The command line. ---- */

static void write_flag(FILE *out, const char *name, const char *value)
{
    fprintf(out, value != nullptr ? "--%s=%s" : "--%s", name, value);
    fputc('\0', out);
}

/* Return the words, which point into `text`, or nullptr without memory. The caller frees both. */
static char **make_words(const struct options *options,
                         const struct flags *flags,
                         const struct folders *folders,
                         char **text)
{
    static const char command[] = "thole\0bench\0run";
    size_t bytes = 0;
    FILE *out = open_memstream(text, &bytes);
    if (out == nullptr) {
        return nullptr;
    }
    (void)fwrite(command, 1, sizeof(command), out);
    for (uint32_t i = 0; i < flags->count; i++) {
        write_flag(out, flags->list[i].row->name, flags->list[i].value);
    }
    write_flag(out, "json", nullptr);
    if (options->out != nullptr) {
        write_flag(out, "out", folders->out.path);
    }
    if (folders->logs.temporary) {
        write_flag(out, "dir", folders->logs.path);
    }
    if (options->eal.count > 0) {
        write_flag(out, "", nullptr);
    }
    for (int i = 0; i < options->eal.count; i++) {
        fprintf(out, "%s%c", options->eal.list[i], '\0');
    }
    bool is_written = file_close_written(out) == 0;
    char **words = is_written ? calloc(argz_count(*text, bytes) + 1, sizeof(char *)) : nullptr;
    if (words != nullptr) {
        argz_extract(*text, bytes, words);
    }
    return words;
}

/* ---- The process. ---- */

/* Copy what the child wrote to stderr. Returns false at the end of the pipe, or if it is empty. */
static bool pass_messages(const struct runner *runner, int messages)
{
    char text[MESSAGE_BYTES];
    ssize_t bytes = read(messages, text, sizeof(text));
    if (bytes > 0) {
        progress_clear(runner->progress);
        (void)fwrite(text, 1, (size_t)bytes, stderr);
    }
    return bytes > 0;
}

static void wait_for_end(const struct runner *runner, struct child *child, int messages)
{
    bool is_open = true;
    while (*runner->interrupted == 0 && !child_has_ended(child)) {
        if (!is_open) {
            (void)child_wait(child, DRAW_MS * 1000000ull);
        } else if (poll(&(struct pollfd){.fd = messages, .events = POLLIN}, 1, DRAW_MS) > 0) {
            is_open = pass_messages(runner, messages);
        } else {
            progress_draw(runner->progress);
        }
    }
    child_stop(child, STOP_NS);
    while (*runner->interrupted == 0 && pass_messages(runner, messages)) {
    }
}

static int read_result(const struct child *child, int output, json_t **result, struct fault *fault)
{
    int code = WIFEXITED(child->status) ? WEXITSTATUS(child->status) : FAULT_INTERNAL;
    *result =
        lseek(output, 0, SEEK_SET) == 0 ? json_loadfd(output, JSON_ALLOW_NUL, nullptr) : nullptr;
    if (*result != nullptr && code <= FAULT_FAILED &&
        !json_is_true(json_object_get(*result, "ended_early"))) {
        return 0;
    }
    char end[CHILD_TEXT_BYTES];
    fault_set(fault, code > 0 && code < FAULT_INTERNAL ? code : FAULT_INTERNAL, "`bench run` %s%s",
              child_describe_end(child, end), *result == nullptr ? " and has no result" : "");
    return fault_errno(fault);
}

static int
run_child(const struct runner *runner, char **words, json_t **result, struct fault *fault)
{
    int messages[2];
    int file = memfd_create("result", MFD_CLOEXEC);
    int output = fcntl(file, F_DUPFD_CLOEXEC, STDERR_FILENO + 1); /* For a child, 0 is none. */
    (void)close(file);
    if (output < 0 || pipe2(messages, O_CLOEXEC) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot open a pipe: %s", strerror(errno));
        (void)close(output);
        return fault_errno(fault);
    }
    (void)fcntl(messages[0], F_SETFL, O_NONBLOCK);
    struct child child = {0};
    struct child_config config = {.argv = (const char *const *)words,
                                  .program = CHILD_THIS_PROGRAM,
                                  .output = output,
                                  .errors = messages[1]};
    int error = child_start(&child, &config, fault);
    (void)close(messages[1]);
    if (error == 0) {
        wait_for_end(runner, &child, messages[0]);
        error = *runner->interrupted != 0 ? fault_set(fault, FAULT_FAILED, "interrupted")
                                          : read_result(&child, output, result, fault);
    }
    (void)close(messages[0]);
    (void)close(output);
    return error;
}

/* ---- Folders. ---- */

/* Create a folder in `parent` that run_folder_close() removes. A name that ends with XXXXXX is made
 * unique. */
static int
make_folder(struct run_folder *folder, const char *parent, const char *name, struct fault *fault)
{
    if (parent == nullptr) {
        return 0;
    }
    int bytes = snprintf(folder->path, sizeof(folder->path), "%s/%s", parent, name);
    errno = ENAMETOOLONG;
    folder->temporary = (size_t)bytes < sizeof(folder->path) &&
                        (strstr(name, "XXXXXX") != nullptr ? mkdtemp(folder->path) != nullptr
                                                           : mkdir(folder->path, 0777) == 0);
    if (!folder->temporary) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make a folder in `%.200s`: %s; run where you may write, or name other "
            "folders with --dir and --out",
            parent, strerror(errno));
    }
    return 0;
}

/* Return where the logs of a run go, or nullptr if it has none. The sweep makes and removes their
 * folder, so a run that crashes leaves nothing. */
static const char *logs_parent(const struct options *options)
{
    bool is_in_process = options->target == nullptr && !options_bench_starts_nodes(options);
    if (options->config_path != nullptr || (is_in_process && options->memory)) {
        return nullptr;
    }
    return options->folder != nullptr ? options->folder : ".";
}

int runner_run(const struct runner *runner,
               const struct flags *flags,
               const char *name,
               json_t **result,
               struct fault *fault)
{
    struct folders folders = {0};
    int error = make_folder(&folders.out, runner->options->out, name, fault);
    if (error == 0) {
        error =
            make_folder(&folders.logs, logs_parent(runner->options), "thole-sweep-XXXXXX", fault);
    }
    if (error == 0) {
        char *text = nullptr;
        char **words = make_words(runner->options, flags, &folders, &text);
        error = words != nullptr ? run_child(runner, words, result, fault)
                                 : fault_set(fault, FAULT_ENVIRONMENT, "no memory");
        free(words);
        free(text);
    }
    run_folder_close(&folders.logs);
    if (*result == nullptr) {
        run_folder_close(&folders.out);
    }
    return error;
}
