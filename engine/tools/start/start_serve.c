/* start_serve.c: the main thread of `thole start`; see start.h.
 *
 * It starts the node and then waits for signals. The node runs on the thread of its poll loop.
 * Signals are blocked before that thread is created, so that they never interrupt it.
 */
#include "engine/tools/start/start.h"

#include "engine/tools/common/command.h"
#include "engine/tools/start/messages.h"
#include "engine/tools/start/notify.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define WAKE_SIGNAL SIGUSR1 /* Wakes the main thread when the node's state has changed. */

/* ---- The node's callbacks. ---- */

static void wake_main(void)
{
    (void)kill(getpid(), WAKE_SIGNAL);
}

/* Called while the log is read. Returns whether SIGTERM or SIGINT, which are blocked, is pending:
 * then the start ends. */
static bool watch_opening(uint64_t read_bytes)
{
    sigset_t pending;
    int result = sigpending(&pending);
    ASSERT(result == 0);
    notify_reading(read_bytes);
    return sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1;
}

static void fault_stuck(const struct node_config *config, struct fault *fault)
{
    fault_set(
        fault, FAULT_INTERNAL,
        "node %u has stopped: a request to its disk has not ended for %llu s. What it acknowledged "
        "stays valid. Check the kernel's log (`dmesg`) and the disk before you start it again",
        config->self->id, DISK_DEAD_NS / 1000000000ull);
}

/* End the process at once: the poll loop's thread may never return from the kernel, so nothing can
 * be closed. */
static void end_at_once(const struct fault *fault)
{
    int code = command_fail(fault);
    messages_end();
    _exit(code);
}

static void end_stuck(const struct node_config *config)
{
    struct fault fault = {0};
    fault_stuck(config, &fault);
    end_at_once(&fault);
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
    int result = pthread_sigmask(SIG_BLOCK, &signals, NULL);
    ASSERT(result == 0);
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    result = sigaction(SIGPIPE, &ignore, NULL);
    ASSERT(result == 0);
    return signals;
}

/* Give a cause that may end by itself the exit code after which the service manager tries again: an
 * address that the machine does not have yet, or the lock of an ended process whose disk hangs. A
 * service may also start before its card or interface is ready. */
static void adjust_code(int result, struct fault *fault)
{
    bool temporary = result == -EADDRNOTAVAIL || result == -ETIMEDOUT ||
                     (notify_is_service() && (result == -ENODEV || result == -ENETDOWN));
    if (temporary && fault->code == FAULT_ENVIRONMENT) {
        fault->code = FAULT_UNAVAILABLE;
    }
}

/* Returns like node_start(). */
static int open_node(struct node *node, const struct node_config *config, struct fault *fault)
{
    int result = config->pcap == NULL ? 0 : capture_file_open(config->pcap, fault);
    if (result != 0) {
        return result;
    }
    result = node_start(node, config, stderr, fault);
    if (result != 0 && config->pcap != NULL) {
        capture_file_discard(config->pcap);
    }
    adjust_code(result, fault);
    return result;
}

static void print_serving(const struct node *node)
{
    char address[NIC_ADDRESS_BYTES];
    fprintf(stderr, "serving node %u pid %ld address %s\n", node->config.self->id, (long)getpid(),
            nic_address_text(node->nic->self, address));
}

/* Wait for SIGTERM, SIGINT or a failure of the node. Returns false, with `fault` set, if its port
 * has failed. Report to the user and the service manager when the node serves. Until then it
 * repairs its log, and extends the time limit of its start. */
static bool wait_for_end(struct node *node, const sigset_t *signals, struct fault *fault)
{
    const struct timespec second = {.tv_sec = 1}; /* node_watch() must run that often. */
    bool serves = false;
    bool notified = false;
    int number = 0;
    do {
        if (!serves && !node_is_repairing(node)) {
            serves = true;
            print_serving(node);
        }
        if (!serves) {
            notify_repairing();
        } else if (!notified) {
            notified = notify_ready();
        }
        number = sigtimedwait(signals, NULL, &second);
        ASSERT(number > 0 || errno == EAGAIN || errno == EINTR);
        node_watch(node);
        node_print_low_mtu_peers(node, stderr);
        start_report_unopened_logs(node);
        if (node_port_has_failed(node, fault)) {
            return false;
        }
    } while (number != SIGTERM && number != SIGINT && node_failure(node) == 0);
    return true;
}

/* Stop the node. Returns 0, or the negative errno of its disk with the fault set. */
static int stop_node(struct node *node, struct fault *fault)
{
    int failure = node_failure(node);
    node_stop(node, stderr);
    if (failure == 0) {
        failure = node_failure(node); /* While stopping. */
    }
    if (failure == -ECANCELED) {
        return 0; /* It was stopped while it repaired its log. */
    }
    if (failure != 0 && node->fault.code != 0) {
        *fault = node->fault;
    } else if (failure == -ETIMEDOUT) {
        fault_stuck(&node->config, fault);
    } else if (failure != 0) {
        fault_set(fault, FAULT_INTERNAL,
                  "node %u has stopped: its disk failed: %s. What it acknowledged stays valid. "
                  "Check the kernel's log (`dmesg`) and the disk before you start it again",
                  node->config.self->id, strerror(-failure));
    }
    return failure;
}

int start_serve(struct node_config *config, struct fault *fault)
{
    static struct node node; /* Large. */
    config->look = wake_main;
    config->opening = watch_opening;
    config->stuck = end_stuck;
    const sigset_t signals = block_signals();
    int result = open_node(&node, config, fault);
    if (result == -ECANCELED) {
        fprintf(stderr, "node %u was stopped while it read its log\n", config->self->id);
        return 0;
    }
    if (result != 0) {
        return result;
    }
    if (config->accept != WAL_WHOLE) {
        start_print_discarded(&node);
    }
    if (wait_for_end(&node, &signals, fault)) {
        return stop_node(&node, fault);
    }
    if (node_port_is_blocked(&node)) {
        end_at_once(fault);
    }
    node_stop(&node, stderr);
    return -EIO;
}
