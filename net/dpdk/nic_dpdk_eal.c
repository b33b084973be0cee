/* nic_dpdk_eal.c: see nic_dpdk_eal.h. */
#define _GNU_SOURCE /* fopencookie, memfd_create, CPU sets */
#include "net/dpdk/nic_dpdk_eal.h"

#include "engine/os/host.h"
#include "engine/os/huge_pages.h"
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_drivers.h"

#include <errno.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_hypervisor.h>
#include <rte_lcore.h>
#include <rte_log.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

constexpr int ARGUMENTS_MAX = 64;
constexpr int CHOSEN_ARGUMENTS_MAX = 13;
constexpr uint32_t LINE_BYTES = 256;
constexpr int OUTPUT_BYTES = 4096;
constexpr uint32_t EAL_OVERHEAD_BYTES = 16u << 20; /* For EAL itself and for a port. */

enum eal_state { EAL_NEVER, EAL_RUNNING, EAL_FAILED, EAL_STOPPED };

/* A process has one EAL, so this is global. */
static struct {
    enum eal_state state;
    bool keeps_running;
    bool has_arguments; /* Of the user. */
    const struct output
        *starting; /* During rte_eal_init(), unless the process is an application. */
    FILE *log;
    bool shows_log;        /* On stderr. */
    char line[LINE_BYTES]; /* The line that EAL is writing. */
    uint32_t line_bytes;
    char message[LINE_BYTES]; /* The latest complete line. */
    char errors[LINE_BYTES];
} eal;

/* What does not fit is left out. */
static void errors_append(const char *text)
{
    size_t end = strlen(eal.errors);
    for (; *text != '\0' && end < LINE_BYTES - 1; end++) {
        eal.errors[end] = *text++;
    }
    eal.errors[end] = '\0';
}

/* Read bytes that EAL has written. Empty lines do not count. */
static void message_read(const char *bytes, size_t count, bool is_error)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes[i] != '\n' && eal.line_bytes < LINE_BYTES - 1) {
            eal.line[eal.line_bytes++] = bytes[i];
        }
        if (bytes[i] == '\n' && eal.line_bytes > 0) {
            memcpy(eal.message, eal.line, eal.line_bytes);
            eal.message[eal.line_bytes] = '\0';
            eal.line_bytes = 0;
            if (is_error) {
                errors_append(eal_has_errors() ? "; " : "");
                errors_append(eal.message + (strncmp(eal.message, "EAL: ", 5) == 0 ? 5 : 0));
            }
        }
    }
}

static ssize_t log_write(void *cookie, const char *bytes, size_t count)
{
    (void)cookie;
    message_read(bytes, count, rte_log_cur_msg_loglevel() <= (int)RTE_LOG_ERR);
    if (eal.shows_log) {
        (void)fwrite(bytes, 1, count, stderr);
    }
    return (ssize_t)count;
}

const char *eal_errors(void)
{
    if (eal.state == EAL_NEVER) {
        return "see the application's own log of DPDK";
    }
    return eal_has_errors() ? eal.errors : eal.message[0] == '\0' ? "nothing" : eal.message;
}

bool eal_has_errors(void)
{
    return eal.errors[0] != '\0';
}

void eal_forget_errors(void)
{
    eal.errors[0] = '\0';
}

/* Replaces stdout and stderr during a call of EAL, which prints there until its log is set up. */
struct output {
    int saved[2]; /* Copies of the descriptors 1 and 2. */
    int file;
    FILE *errors; /* The original `stderr`, which need not use descriptor 2. */
};

static void output_redirect(struct output *output)
{
    (void)fflush(stdout);
    (void)fflush(stderr);
    output->file = eal.shows_log ? -1 : memfd_create("eal", MFD_CLOEXEC);
    output->errors = stderr;
    FILE *file = output->file < 0 ? nullptr : fdopen(dup(output->file), "w");
    if (file != nullptr) {
        /* Unbuffered like stderr, to keep the order of the output. */
        (void)setvbuf(file, nullptr, _IONBF, 0);
        stderr = file;
    }
    for (int i = 0; i < 2; i++) {
        output->saved[i] = output->file < 0 ? -1 : dup(STDOUT_FILENO + i);
        if (output->saved[i] >= 0) {
            (void)dup2(output->file, STDOUT_FILENO + i);
        }
    }
}

static void output_restore(const struct output *output)
{
    (void)fflush(stdout);
    if (stderr != output->errors) {
        (void)fclose(stderr);
        stderr = output->errors;
    }
    for (int i = 0; i < 2; i++) {
        if (output->saved[i] >= 0) {
            (void)dup2(output->saved[i], STDOUT_FILENO + i);
            (void)close(output->saved[i]);
        }
    }
    if (output->file < 0) {
        return;
    }
    char text[OUTPUT_BYTES] = "";
    if (pread(output->file, text, sizeof(text) - 1, 0) > 0) {
        /* If EAL has printed something, such as an option that it does not know, the first line
         * names the cause. */
        const char *line = text + strspn(text, "\n");
        message_read(line, strcspn(line, "\n"), true);
        message_read("\n", 1, true);
    }
    (void)close(output->file);
}

/* Whether an argument of the user begins with one of these options, which spaces separate. */
static bool has_option(const struct eal_arguments *arguments, const char *options)
{
    while (*options != '\0') {
        size_t bytes = strcspn(options, " ");
        for (uint32_t i = 0; i < arguments->count; i++) {
            if (strncmp(arguments->values[i], options, bytes) == 0) {
                return true;
            }
        }
        options += bytes + (options[bytes] == ' ');
    }
    return false;
}

static bool sets_pages(const struct eal_arguments *arguments)
{
    return has_option(arguments, "--in-memory --no-huge --huge-dir --huge-unlink --legacy-mem "
                                 "--socket-mem --numa-mem");
}

/* ---- Huge pages and NUMA ---- */

static int numa_node_of(const struct eal_needs *needs)
{
    return needs->has_numa_node ? needs->numa_node : -1;
}

int eal_huge_pages_check(const struct eal_needs *needs, struct fault *fault)
{
    return huge_pages_check(needs->memory_bytes + EAL_OVERHEAD_BYTES, numa_node_of(needs), fault);
}

/* The CPU of EAL's only lcore. EAL takes its memory from that CPU's NUMA node. */
static int cpu_choose(const struct eal_needs *needs, const cpu_set_t *allowed)
{
    char near[HOST_LIST_BYTES] = "";
    int first = -1;
    if (needs->has_numa_node) {
        host_numa_cpus(needs->numa_node, near);
    }
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET((size_t)cpu, allowed) && (near[0] == '\0' || host_list_has(near, cpu))) {
            return cpu;
        }
        first = first < 0 && CPU_ISSET((size_t)cpu, allowed) ? cpu : first;
    }
    return first < 0 ? 0 : first;
}

/* On Hyper-V this driver adds itself unless an argument names it, and takes over each interface
 * that has no route. EAL refuses the name of a driver that is not installed. */
static bool would_start_netvsc(void)
{
    struct fault ignored;
    return rte_hypervisor_get() == RTE_HYPERVISOR_HYPERV &&
           nic_dpdk_driver_check("net_vdev_netvsc", &ignored) == 0;
}

/* Choose the arguments that precede the user's. Returns their number; `text` holds the formatted
 * ones. DPDK 25.11 refuses a repeated option, so none is chosen that the user gives. */
static int arguments_choose(const struct eal_needs *needs,
                            const struct eal_arguments *arguments,
                            int cpu,
                            char text[3][LINE_BYTES],
                            const char **chosen)
{
    bool is_pci = needs->pci != nullptr;
    bool chooses_pages = !sets_pages(arguments);
    bool is_huge = needs->huge_pages;
    uint64_t bytes = needs->memory_bytes + EAL_OVERHEAD_BYTES;
    (void)snprintf(text[0], LINE_BYTES, "%llu", (unsigned long long)(bytes >> 20) + 1);
    /* With one lcore EAL starts no worker threads. The threads that poll are not EAL's. */
    (void)snprintf(text[1], LINE_BYTES, "0@%d", cpu);
    /* Of an argument that is repeated, the driver uses the last value. */
    (void)snprintf(text[2], LINE_BYTES, "%s%s%s", is_pci ? needs->pci : "",
                   is_pci ? needs->pci_defaults : "", is_pci ? needs->pci_arguments : "");
    const struct {
        bool is_wanted;
        const char *option;
        const char *value;
        const char *replaced_by;
    } options[] = {
        {true, "--no-telemetry", nullptr, "--no-telemetry --telemetry"},
        {true, "-m", text[0], "-m --memory-size --socket-mem --numa-mem"},
        {!is_pci, "--no-pci", nullptr, "--no-pci"},
        {!is_pci, "--iova-mode=va", nullptr, "--iova-mode"},
        {is_pci, "-a", text[2], "-a --allow"},
        {chooses_pages, is_huge ? "--in-memory" : "--no-huge", nullptr, ""},
        {chooses_pages && !is_huge, "--no-shconf", nullptr, "--no-shconf"},
        {true, "--lcores", text[1], "-l -c --lcores --coremask"},
        {would_start_netvsc(), "--vdev=net_vdev_netvsc_off,ignore=1", nullptr, ""},
    };
    int count = 0;
    chosen[count++] = program_invocation_short_name; /* EAL passes it to openlog(). */
    for (uint32_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        if (options[i].is_wanted && !has_option(arguments, options[i].replaced_by)) {
            chosen[count++] = options[i].option;
            chosen[count] = options[i].value;
            count += options[i].value != nullptr;
        }
    }
    ASSERT(count < CHOSEN_ARGUMENTS_MAX);
    return count;
}

/* EAL calls exit() after it has printed a help, and from DPDK 25.11 on also for an argument that it
 * cannot parse. Its words are then still hidden, and its exit code is 0 or 234. glibc lets a
 * handler call exit() again: the other handlers run, and the new code counts. */
static void explain_exit(void)
{
    if (eal.starting == nullptr) {
        return;
    }
    output_restore(eal.starting);
    eal.state = EAL_FAILED;
    eal.starting = nullptr;
    (void)fprintf(stderr, "thole: DPDK has ended the process at its start. %s. DPDK said: %s\n",
                  eal.has_arguments ? "Check the arguments after `--` in its list of EAL parameters"
                                    : "`-- --log-level=debug` shows more",
                  eal_errors());
    exit(eal.has_arguments ? FAULT_USAGE : FAULT_ENVIRONMENT);
}

static int init_redirected(int argc, char **argv)
{
    struct output output;
    if (atexit(explain_exit) != 0) {
        return -ENOMEM;
    }
    output_redirect(&output);
    eal.starting = &output;
    int result = rte_eal_init(argc, argv) < 0 ? -rte_errno : 0;
    eal.starting = nullptr;
    output_restore(&output);
    return result;
}

/* EAL raises the limit of descriptors, which would break an application that uses select(). */
static int init_as_guest(int argc, char **argv)
{
    struct rlimit files;
    bool has_limit = getrlimit(RLIMIT_NOFILE, &files) == 0;
    int result = rte_eal_init(argc, argv) < 0 ? -rte_errno : 0;
    if (has_limit) {
        (void)setrlimit(RLIMIT_NOFILE, &files);
    }
    return result;
}

static int eal_init_quietly(const struct eal_needs *needs, const struct eal_arguments *arguments)
{
    cpu_set_t affinity;
    CPU_ZERO(&affinity);
    int result = sched_getaffinity(0, sizeof(affinity), &affinity);
    bool affinity_known = result == 0;

    char text[3][LINE_BYTES];
    const char *chosen[CHOSEN_ARGUMENTS_MAX];
    int chosen_count =
        arguments_choose(needs, arguments, cpu_choose(needs, &affinity), text, chosen);

    /* EAL may reorder and change its arguments. */
    static char copies[ARGUMENTS_MAX][LINE_BYTES];
    char *argv[ARGUMENTS_MAX + 1] = {0};
    int argc = 0;
    for (int i = 0; i < chosen_count; i++, argc++) {
        (void)snprintf(copies[argc], LINE_BYTES, "%s", chosen[i]);
        argv[argc] = copies[argc];
    }
    for (uint32_t i = 0; i < arguments->count; i++, argc++) {
        (void)snprintf(copies[argc], LINE_BYTES, "%s", arguments->values[i]);
        argv[argc] = copies[argc];
    }
    ASSERT(argc <= ARGUMENTS_MAX);

    result = needs->is_guest ? init_as_guest(argc, argv) : init_redirected(argc, argv);
    if (affinity_known) {
        /* EAL has changed the affinity of this thread. */
        (void)sched_setaffinity(0, sizeof(affinity), &affinity);
    }
    return result;
}

static bool arguments_fit(const struct eal_arguments *arguments)
{
    if (arguments->count > ARGUMENTS_MAX / 2) {
        return false;
    }
    for (uint32_t i = 0; i < arguments->count; i++) {
        if (strlen(arguments->values[i]) >= LINE_BYTES) {
            return false;
        }
    }
    return true;
}

static void start_fault(int error,
                        const struct eal_needs *needs,
                        const struct eal_arguments *given,
                        struct fault *f)
{
    if (given->count > 0) {
        fault_set(
            f, FAULT_USAGE,
            "DPDK does not start with the arguments after `--` (%s); run without them, or see "
            "DPDK's list of EAL parameters. DPDK said: %s",
            strerror(error), eal_errors());
        return;
    }
    fault_set(f, FAULT_ENVIRONMENT,
              "DPDK does not start (%s). It needs about %llu MiB of %s. DPDK said: %s",
              strerror(error), (unsigned long long)(needs->memory_bytes + EAL_OVERHEAD_BYTES) >> 20,
              needs->huge_pages
                  ? "huge pages, which another program may just have taken: start again"
                  : "ordinary memory and no privilege: see `free -m` and `ulimit -v`",
              eal_errors());
}

/* `needs` has huge pages only if they are granted. */
static int eal_start_granted(const struct eal_needs *needs,
                             const struct eal_arguments *arguments,
                             struct fault *fault)
{
    if (!needs->huge_pages && !sets_pages(arguments) &&
        quota_memory_check(needs->memory_bytes, fault) != 0) {
        return -ENOMEM;
    }
    if (!arguments_fit(arguments)) {
        fault_set(fault, FAULT_USAGE, "too many or too long arguments after `--`");
        return -E2BIG;
    }
    if (has_option(arguments, "-h --help")) { /* EAL would print its options and end the process. */
        fault_set(fault, FAULT_USAGE,
                  "EAL's help is not shown here; its parameters are listed in DPDK's guide "
                  "\"EAL parameters\"");
        return -EINVAL;
    }
    eal.has_arguments = arguments->count > 0;
    eal.shows_log = has_option(arguments, "--log-level");
    cookie_io_functions_t functions = {.write = log_write};
    eal.log = fopencookie(nullptr, "w", functions);
    if (eal.log != nullptr) {
        (void)setvbuf(eal.log, nullptr, _IOLBF, BUFSIZ);
        (void)rte_openlog_stream(eal.log); /* Before EAL writes anything. */
    }
    int result = eal_init_quietly(needs, arguments);
    eal.state = result == 0 ? EAL_RUNNING : EAL_FAILED;
    if (result != 0) {
        start_fault(-result, needs, arguments, fault);
    } else if (needs->pci == nullptr) { /* EAL has probed a NIC, and starts even if that fails. */
        eal_forget_errors();
    }
    return result;
}

/* EAL cannot be started again with ordinary pages. So it must take the huge pages before another
 * node that starts counts on the same ones. */
static int eal_first_start(const struct eal_needs *needs,
                           const struct eal_arguments *arguments,
                           struct fault *fault)
{
    struct eal_needs ordinary = *needs;
    ordinary.huge_pages = false;
    if (needs->huge_pages && !sets_pages(arguments)) {
        struct huge_pages_turn turn;
        struct fault shortage = {};
        huge_pages_begin_turn(&turn);
        int result = huge_pages_check_in_turn(needs->memory_bytes + EAL_OVERHEAD_BYTES,
                                              numa_node_of(needs), &shortage);
        result = result == 0 ? eal_start_granted(needs, arguments, fault) : result;
        huge_pages_end_turn(&turn);
        if (shortage.code == 0) {
            return result;
        }
        if (needs->pci != nullptr) {
            *fault = shortage;
            return result;
        }
    }
    return eal_start_granted(&ordinary, arguments, fault);
}

/* Only the primary process of an application can set up the queues of a device. */
static int eal_join(struct fault *fault)
{
    if (rte_eal_process_type() == RTE_PROC_PRIMARY) {
        return 0;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "this is a secondary process of DPDK, which cannot open a port. Open the client in "
              "the primary process, or on `udp`");
    return -ENOTSUP;
}

int eal_start(const struct eal_needs *needs,
              const struct eal_arguments *arguments,
              struct fault *fault)
{
    switch (eal.state) {
    case EAL_NEVER:
        return needs->is_guest && rte_lcore_count() > 0 ? eal_join(fault)
                                                        : eal_first_start(needs, arguments, fault);
    case EAL_RUNNING:
        eal_forget_errors();
        return 0;
    case EAL_FAILED:
    case EAL_STOPPED:
        break;
    }
    fault_set(fault, FAULT_INTERNAL, "DPDK cannot be started twice in one process");
    return -EALREADY;
}

void eal_keep_running(void)
{
    eal.keeps_running = true;
}

void nic_dpdk_stop(void)
{
    if (eal.state != EAL_RUNNING || eal.keeps_running) {
        return;
    }
    struct output output;
    output_redirect(&output);
    int result = rte_eal_cleanup();
    output_restore(&output);
    ASSERT(result == 0);
    eal.state = EAL_STOPPED;
    (void)rte_openlog_stream(nullptr);
    if (eal.log != nullptr) {
        (void)fclose(eal.log);
        eal.log = nullptr;
    }
}

void nic_dpdk_thread_enter(void)
{
    if (rte_lcore_id() == LCORE_ID_ANY) {
        /* It fails if there are too many threads. Then the pools have no cache for this one. */
        (void)rte_thread_register();
    }
}

void nic_dpdk_thread_leave(void)
{
    rte_thread_unregister();
}
