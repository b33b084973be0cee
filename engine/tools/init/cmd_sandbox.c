/* cmd_sandbox.c: `thole sandbox`: run a throwaway node for a test, until stdin ends.
 *
 * The command writes the files of `thole init` into a temporary folder, and runs `thole start` as
 * its child. Invariant: it prints the path only when the node leads, and the node never outlives
 * it.
 */
#define _GNU_SOURCE /* mkdtemp(), realpath() */
#include "engine/tools/common/command.h"

#include "engine/base/clock.h"
#include "engine/client/thole_embed.h"
#include "engine/os/child.h"
#include "engine/os/file.h"
#include "engine/tools/common/free_ports.h"
#include "engine/tools/init/draft.h"
#include "engine/tools/init/files.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

constexpr uint64_t SIZE_BYTES = 32u << 20;
constexpr uint64_t START_NS = 120 * NS_PER_SEC; /* Only ends a hang. */
constexpr uint64_t STATUS_NS = 20'000'000;      /* The node may open its port after a request. */
constexpr int PAUSE_MS = 2;                     /* Between two requests, to leave it the CPU. */

struct sandbox {
    struct draft_request request;
    char folder[PATH_MAX]; /* "": not created yet. */
    char path[PATH_MAX + sizeof "/" CONFIG_FILE_DEFAULT];
    struct child node;
    int signals; /* Readable when a signal ends the command, or the node has ended. */
};

static const struct option_row sandbox_options[] = {
    {"size", "BYTES", "Size of each log (32MiB)",
     OPTION_SIZE(struct sandbox, request.size_bytes, 1, INT64_MAX)},
    {"retention", "BYTES", "Delete old records, and keep this much of the log (delete none)",
     OPTION_SIZE(struct sandbox, request.retention_bytes, 0, INT64_MAX)},
    {"groups", "N", "Run this many Raft groups, each with a log of its own (1)",
     OPTION_NUMBER(struct sandbox, request.group_count, 1, GROUPS_MAX)},
    {0},
};

/* ---- The start. Each step returns 0, or -errno with the fault set. ---- */

static int catch_signals(struct sandbox *sandbox, struct fault *fault)
{
    static const int numbers[] = {SIGHUP, SIGINT, SIGQUIT, SIGPIPE, SIGTERM, SIGCHLD};
    sigset_t signals;
    sigemptyset(&signals);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        sigaddset(&signals, numbers[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &signals, nullptr);
    sandbox->signals = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (sandbox->signals < 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot wait for signals: %s", strerror(errno));
    }
    return fault_errno(fault);
}

static int create_folder(struct sandbox *sandbox, struct fault *fault)
{
    const char *given = getenv("TMPDIR");
    given = given != nullptr && given[0] != '\0' ? given : "/tmp";
    char parent[PATH_MAX];
    char *folder = sandbox->folder;
    errno = ENAMETOOLONG;
    if (realpath(given, parent) == nullptr ||
        snprintf(folder, PATH_MAX, "%s/thole-sandbox-XXXXXX", parent) >= PATH_MAX ||
        mkdtemp(folder) == nullptr) {
        folder[0] = '\0';
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "cannot create a folder in %.200s: %s. Name another one in TMPDIR", given,
                         strerror(errno));
    }
    (void)snprintf(sandbox->path, sizeof sandbox->path, "%s/" CONFIG_FILE_DEFAULT, folder);
    return 0;
}

static int write_files(const struct sandbox *sandbox, struct fault *fault)
{
    static struct draft draft; /* Large. */
    uint16_t port = 0;
    if (free_ports_find_nodes(1, sandbox->request.group_count, &port, fault) != 0) {
        return fault_errno(fault);
    }
    char address[sizeof "127.0.0.1:65535"];
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", port);
    struct draft_request request = sandbox->request;
    request.path = sandbox->path;
    request.addresses = (struct option_words){1, (char *[]){address, nullptr}};
    if (draft_write(&draft, &request, fault) != 0) {
        return fault_errno(fault);
    }
    const struct files files = {.key_count = 1,
                                .keys = {{draft.config.keys, KEY_NAME_NODES, NIC_ROLE_NODE}},
                                .config_path = sandbox->path,
                                .config_text = draft.text,
                                .config_bytes = draft.bytes};
    return files_write(&files, &(struct files_list){0}, fault);
}

static int start_node(struct sandbox *sandbox, struct fault *fault)
{
    char messages[sizeof sandbox->path];
    (void)snprintf(messages, sizeof messages, "%s/node.log", sandbox->folder);
    const char *const words[] = {"thole",  "start", "-c",         sandbox->path, "--node", "1",
                                 "--idle", "block", "--lifeline", "off",         nullptr};
    const struct child_config config = {
        .argv = words, .program = CHILD_THIS_PROGRAM, .messages = messages};
    return child_start(&sandbox->node, &config, fault);
}

/* ---- Waiting. ---- */

/* Wait for a signal, or for input unless `input` is -1. Returns whether the command goes on. */
static bool goes_on(struct sandbox *sandbox, int input, int timeout_ms)
{
    struct pollfd waits[] = {{sandbox->signals, POLLIN}, {input, POLLIN}};
    (void)poll(waits, 2, timeout_ms);
    struct signalfd_siginfo caught;
    if (read(sandbox->signals, &caught, sizeof caught) > 0) {
        return caught.ssi_signo == SIGCHLD && !child_has_ended(&sandbox->node);
    }
    char ignored[PIPE_BUF];
    ssize_t bytes = waits[1].revents != 0 ? read(input, ignored, sizeof ignored) : 1;
    return bytes > 0 || (bytes < 0 && errno == EAGAIN);
}

/* Returns 0 when the node leads the group, -ECANCELED if the command ends before that, or -errno
 * with the fault set. */
static int await_leader(struct sandbox *sandbox, uint32_t group, struct fault *fault)
{
    const struct thole_settings settings = {.config_path = sandbox->path, .group = group};
    const struct thole_setup setup = {.only_reads = true, .only_asks = true};
    struct thole *client = nullptr;
    if (thole_open_with(&settings, &setup, &client, fault) != 0) {
        return fault_errno(fault);
    }
    const struct thole_query query = {
        .size = sizeof query, .verb = THOLE_GET_STATUS, .timeout_ns = STATUS_NS};
    struct thole_answer answer = {.size = sizeof answer};
    uint64_t end_ns = clock_now_ns() + START_NS;
    int result = 0;
    while (result == 0 && (thole_ask(client, &query, &answer) != 0 || !answer.status.available)) {
        if (!goes_on(sandbox, -1, PAUSE_MS)) {
            result = -ECANCELED;
        } else if (clock_now_ns() > end_ns) {
            char text[CHILD_TEXT_BYTES];
            result = fault_set(fault, FAULT_UNAVAILABLE, "the node does not answer: %s",
                               child_last_messages(&sandbox->node, text));
        }
    }
    thole_close(client);
    return result;
}

static void serve(struct sandbox *sandbox, struct fault *fault)
{
    int result = 0;
    for (uint32_t group = 0; group < sandbox->request.group_count && result == 0; group++) {
        result = await_leader(sandbox, group, fault);
    }
    /* main() reports a stdout that cannot be written. */
    bool is_announced = result == 0 && puts(sandbox->path) >= 0 && fflush(stdout) == 0;
    while (is_announced && goes_on(sandbox, STDIN_FILENO, -1)) {
    }
    if (child_has_ended(&sandbox->node)) {
        (void)child_fault(&sandbox->node, "the node", FAULT_ENVIRONMENT, fault);
    }
}

static int sandbox_run(void *arguments)
{
    struct sandbox *sandbox = arguments;
    struct fault fault = {0};
    const char *keys = getenv(KEYS_VARIABLE);
    if (keys != nullptr && keys[0] != '\0') {
        option_warn(KEYS_VARIABLE " is set, so clients ignore the key of this node until you unset "
                                  "it");
    }
    (void)unsetenv(KEYS_VARIABLE);
    (void)unsetenv("NOTIFY_SOCKET"); /* The node is not the service that may run the tests. */
    if (catch_signals(sandbox, &fault) == 0 && create_folder(sandbox, &fault) == 0 &&
        write_files(sandbox, &fault) == 0 && start_node(sandbox, &fault) == 0) {
        serve(sandbox, &fault);
    }
    child_stop(&sandbox->node, CHILD_STOP_NS);
    int result = sandbox->folder[0] != '\0' ? folder_remove_all(sandbox->folder) : 0;
    if (result != 0 && result != -ENOENT && fault.code == 0) {
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot remove %.200s: %s", sandbox->folder,
                  strerror(-result));
    }
    return fault.code != 0 ? command_fail(&fault) : 0;
}

const struct command command_sandbox = {
    .name = "sandbox",
    .summary = "Run a throwaway node for a test, until stdin ends",
    .help = "Start a cluster of one node on a free port of 127.0.0.1, with a new id and a new key. "
            "When the node accepts appends, print one line: the path of its configuration file. "
            "A client needs only that path.\n\n"
            "The log is in memory. The files are in a private folder in $TMPDIR, else in /tmp. At "
            "the end of stdin, or on SIGTERM, SIGINT, SIGHUP or SIGQUIT, the command stops the "
            "node, removes the folder, and exits with 0. So a test that gives it a pipe as stdin "
            "leaves nothing behind, even if it crashes. Many sandboxes can run at once."
            "\vExample:\n  thole sandbox --size 8MiB",
    .options = sandbox_options,
    .arguments =
        &(struct sandbox){
            .request = {.size_bytes = SIZE_BYTES, .group_count = 1, .is_in_memory = true}},
    .run = sandbox_run,
};
