/* start_serve.c: the main thread of `thole start`; see start.h.
 *
 * It starts the node and then waits for signals. Each group runs on the thread of its poll loop.
 * Signals are blocked before these threads are created, so that they never interrupt one.
 */
#include "engine/tools/start/start.h"

#include "engine/node/node_groups.h"
#include "engine/os/fatal_signals.h"
#include "engine/tools/common/command.h"
#include "engine/tools/start/messages.h"
#include "engine/tools/start/notify.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

constexpr int WAKE_SIGNAL = SIGUSR1; /* Wakes the main thread when the node's state has changed. */
#define DISK_ADVICE                                                                                \
    "Committed records stay valid. Check the kernel's log (`dmesg`) and the disk before you "      \
    "start the node again"

static void wake_main(void)
{
    (void)kill(getpid(), WAKE_SIGNAL);
}

static const struct node_groups *served;

/* The kernel would close the sockets only after a core dump, and after the end of every thread. */
static void cut_lifelines(void)
{
    for (uint32_t i = 0; i < served->count; i++) {
        lifeline_cut(&served->nodes[i].lifeline);
    }
}

/* End the process without its exit handlers: a poll loop may never return from the kernel. */
static void end_at_once(const struct fault *fault)
{
    cut_lifelines();
    int code = fault->code != 0 ? command_fail(fault) : 0;
    messages_end();
    _exit(code);
}

/* ---- Start, wait, stop. ---- */

/* Returns the signals that the main thread waits for. */
static sigset_t block_signals(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, WAKE_SIGNAL);
    int result = pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    ASSERT(result == 0);
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    result = sigaction(SIGPIPE, &ignore, nullptr);
    ASSERT(result == 0);
    return signals;
}

/* Give a cause that may end by itself the exit code after which the service manager tries again: an
 * address that the machine does not have yet, or the lock of an ended process whose disk hangs. A
 * service may also start before its NIC, its interface or its host name is ready. */
static void adjust_code(int result, struct fault *fault)
{
    bool temporary = result == -EADDRNOTAVAIL || result == -ETIMEDOUT ||
                     (notify_is_service() &&
                      (result == -ENODEV || result == -ENETDOWN || result == -EDESTADDRREQ));
    if (temporary && fault->code == FAULT_ENVIRONMENT) {
        fault->code = FAULT_UNAVAILABLE;
    }
}

/* Empty the files of the first `count` captures, so that the next start can use them. */
static void discard_captures(const struct node_config *configs, uint32_t count)
{
    for (uint32_t i = 0; i < count && configs[i].pcap != nullptr; i++) {
        capture_file_discard(configs[i].pcap);
    }
}

/* Returns like node_groups_start(). */
static int open_groups(struct node_groups *groups,
                       const struct node_config *configs,
                       uint32_t count,
                       struct fault *fault)
{
    for (uint32_t i = 0; i < count && configs[i].pcap != nullptr; i++) {
        int result = capture_file_open(configs[i].pcap, fault);
        if (result != 0) {
            discard_captures(configs, i);
            return result;
        }
    }
    int result = node_groups_start(groups, configs, count, fault);
    if (result != 0) {
        discard_captures(configs, count);
    }
    if (result == -ECANCELED) {
        fprintf(stderr, "node %u was stopped while it waited for its switch\n", configs->self->id);
        *fault = (struct fault){0};
    }
    adjust_code(result, fault);
    return result;
}

/* The fault of a group that has stopped. `verb` says what the node has done. */
static struct fault find_fault(const struct node *node, const char *verb)
{
    const struct node_config *config = &node->config;
    struct fault fault = node->stop.fault;
    if (node->stop.result == -ENODATA && !node_was_opened(node)) {
        start_fault_no_log(config->file_path, config->self, &fault);
    } else if (node->stop.result == -ENOKEY) {
        key_file_fault_protection(config->file_path, config->self->id, &fault);
    } else if (fault.code != 0) {
        adjust_code(node->stop.result, &fault);
    } else if (node->stop.result == -ETIMEDOUT) {
        fault_set(&fault, FAULT_INTERNAL,
                  "node %u %s: a request to its disk has not ended for %llu s. " DISK_ADVICE,
                  config->self->id, verb, DISK_DEAD_NS / 1000000000ull);
    } else {
        fault_set(&fault, FAULT_INTERNAL, "node %u %s: its disk failed: %s. " DISK_ADVICE,
                  config->self->id, verb, strerror(-node->stop.result));
    }
    node_name_group(config, &fault);
    return fault;
}

/* What was reported to the user about one group. */
struct progress {
    bool is_opened;
    enum node_state state;
    int stop_result;
};

static void report_group(struct node *node, struct progress *progress)
{
    enum node_state before = progress->state;
    progress->state = node_state(node);
    if (!progress->is_opened && node_was_opened(node)) {
        progress->is_opened = true;
        if (node->config.accept != WAL_WHOLE) {
            start_print_discarded(node);
        }
    }
    if (progress->state == NODE_SERVING && before != NODE_SERVING &&
        node->config.file->group_count > 1) {
        char address[NIC_ADDRESS_BYTES];
        fprintf(node->out, "serves at %s\n", nic_address_text(node->config.self->address, address));
    }
    node_print_low_mtu_peers(node, node->out);
}

/* Report why a group has stopped while others go on. */
static void report_stop(const struct node *node, struct progress *progress)
{
    if (node->stop.result != 0 && node->stop.result != progress->stop_result) {
        const struct fault fault = find_fault(node, "has stopped this group");
        (void)command_fail(&fault);
        fprintf(node->out, "STOPPED: node %u goes on with its other groups. %s\n",
                node->config.self->id,
                node->stop.result == -ENOENT ? "This one begins when its log is there"
                : node->awaits_disk
                    ? "This one goes on when its disk answers"
                    : "Repair or replace the disk of this one, and restart the node");
    }
    progress->stop_result = node->stop.result;
}

/* Report when all groups serve that have not stopped. Until then, extend the time limit of the
 * service's start. Returns whether a group still reads its log. */
static bool report_node(const struct node_groups *groups, const struct progress *progress)
{
    static bool is_printed;
    uint32_t counts[NODE_STOPPED + 1] = {0};
    uint64_t read_bytes = 0;
    for (uint32_t i = 0; i < groups->count; i++) {
        counts[progress[i].state]++;
        read_bytes += node_read_bytes(&groups->nodes[i]);
    }
    notify_watchdog();
    if (counts[NODE_OPENING] > 0) {
        notify_reading(read_bytes);
        return true;
    }
    if (counts[NODE_REPAIRING] > 0) {
        notify_repairing();
        return false;
    }
    if (!is_printed) {
        const struct config_node *self = groups->nodes[0].config.self;
        char address[NIC_ADDRESS_BYTES];
        fprintf(stderr, "serving node %u pid %ld address %s\n", self->id, (long)getpid(),
                nic_address_text(self->address, address));
        is_printed = true;
    }
    notify_ready(atomic_load(&groups->shared.stopped));
    return false;
}

/* Wait for SIGTERM, SIGINT or the stop of the last group. Returns 0, or -ENETDOWN if the port has
 * failed. */
static int wait_for_end(struct node_groups *groups,
                        const sigset_t *signals,
                        struct progress *progress,
                        struct fault *fault)
{
    const struct timespec second = {.tv_sec = 1}; /* node_groups_watch() must run that often. */
    const struct timespec moment = {.tv_nsec = 1000000};
    bool is_opening = true;
    while (true) {
        int number = sigtimedwait(signals, nullptr, is_opening ? &moment : &second);
        ASSERT(number > 0 || errno == EAGAIN || errno == EINTR);
        bool works = node_groups_watch(groups);
        bool may_read_files = !is_opening || number == WAKE_SIGNAL; /* Not every moment. */
        for (uint32_t i = 0; i < groups->count; i++) {
            struct node *node = &groups->nodes[i];
            report_group(node, &progress[i]);
            if (works) {
                report_stop(node, &progress[i]);
            }
            if (may_read_files) {
                permission_look(&node->permission);
            }
            if (may_read_files && progress[i].state != NODE_STOPPED) {
                start_report_unopened_logs(node);
            }
        }
        start_join_watch();
        if (node_port_has_failed(&groups->nodes[0], fault)) {
            return -ENETDOWN;
        }
        if (!works || number == SIGTERM || number == SIGINT) {
            return 0;
        }
        is_opening = report_node(groups, progress);
    }
}

/* Of the stops that were not reported yet, make the first one the fault, and print the others. */
static void
find_faults(const struct node_groups *groups, const struct progress *progress, struct fault *fault)
{
    for (uint32_t i = 0; i < groups->count; i++) {
        const struct node *node = &groups->nodes[i];
        int result = node->stop.result;
        if (!node_was_opened(node) && node->capture == nullptr) {
            discard_captures(&node->config, 1);
        }
        if (result == -ECANCELED && !node_was_opened(node)) {
            fprintf(node->out, "node %u was stopped while it read its log\n",
                    node->config.self->id);
        }
        if (result == 0 || result == -ECANCELED || result == progress[i].stop_result) {
            continue;
        }
        const struct fault own = find_fault(node, "has stopped");
        if (fault->code == 0) {
            *fault = own;
        } else {
            (void)command_fail(&own);
        }
    }
}

int start_serve(struct node_config *configs, uint32_t count, struct fault *fault)
{
    static struct node_groups groups; /* Large. */
    struct progress progress[GROUPS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        configs[i].version = build_version;
        configs[i].commit = build_commit;
        configs[i].look = wake_main;
    }
    served = &groups;
    fatal_signals_add(cut_lifelines);
    const sigset_t signals = block_signals();
    fprintf(stderr, "thole %s (%s) starts node %u\n", build_version, build_commit,
            configs->self->id);
    if (key_watch_start(configs->file, stderr, fault) != 0 ||
        open_groups(&groups, configs, count, fault) != 0) {
        return fault_errno(fault);
    }
    if (wait_for_end(&groups, &signals, progress, fault) != 0 &&
        node_port_is_blocked(&groups.nodes[0])) {
        end_at_once(fault);
    }
    bool is_closed = node_groups_stop(&groups);
    find_faults(&groups, progress, fault);
    if (!is_closed) {
        end_at_once(fault);
    }
    return fault_errno(fault);
}
