/* cmd_start.c: `thole start`: run one node of a cluster until a signal ends it.
 *
 * The main thread starts the node and then waits for signals. The node runs on the thread of its
 * poll loop. Signals are blocked before that thread is created, so that they never interrupt it.
 */
#define _GNU_SOURCE /* CPU_SETSIZE */
#include "engine/base/text/units.h"
#include "engine/tools/cluster/local_log.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/slow_disk.h"
#include "engine/tools/start/messages.h"
#include "engine/tools/start/notify.h"

#include "engine/node/node.h"
#include "net/spec.h"
#include "storage/kernel/disk_file.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define START_LOOK_SIGNAL SIGUSR1 /* Wakes the main thread when the node's state has changed. */

struct start_arguments {
    const char *path;
    const char *spec; /* NULL: the configuration's. */
    uint32_t node;
    enum idle_mode idle;
    int cpu; /* -1: any. */
    int eal_argc;
    enum wal_accept accept;
    bool posix;
    bool verbose;
    struct capture_file pcap; /* Its path is empty: no capture. */
    struct slow_disk slow;
};

enum {
    KEY_NODE = 256,
    KEY_NET,
    KEY_IDLE,
    KEY_CPU,
    KEY_PCAP,
    KEY_SLOW_DISK,
    KEY_DISCARD,
    KEY_DISCARD_ALL,
    KEY_IO
};

static const struct argp_option start_options[] = {
    COMMAND_OPTION_CONFIG,
    {"node", KEY_NODE, "N", 0, "Run this node of the configuration", 0},
    {"net", KEY_NET, "SPEC", 0,
     "Network port instead of the configuration's `spec`: udp, af_packet:IF, af_xdp:IF, tap:NAME, "
     "pci:BDF or vdev:RAW",
     0},
    {"idle", KEY_IDLE, "MODE", 0,
     "What the poll loop does without work: auto, spin, yield, block or sleep (auto)", 0},
    {"cpu", KEY_CPU, "LIST", 0, "The CPU to run on (any)", 0},
    {"pcap", KEY_PCAP, "FILE", 0,
     "Capture the packets of the port in a new pcapng file, up to 64 MiB, or FILE,size=BYTES; with "
     "FILE,snap=BYTES only the beginning of each packet",
     0},
    {"io", KEY_IO, "io_uring|posix", 0,
     "How the log is written (io_uring). posix makes one write at a time, on a thread, and is for "
     "systems without io_uring; `thole status` and results of benchmarks mention it",
     0},
    {"slow-disk", KEY_SLOW_DISK, "TIME[,share=PERCENT][,seed=N][,file=PATH]", 0,
     "For tests: delay the writes of the log, all or a share of them. The settings in the file can "
     "be changed while the node runs; `thole status` and results of benchmarks mention it",
     0},
    {"discard-suspect", KEY_DISCARD, NULL, 0,
     "If the end of the log is suspect, truncate the log there, and give up entries that this node "
     "may have acknowledged",
     0},
    {"discard-damaged", KEY_DISCARD_ALL, NULL, 0,
     "In a cluster of one, truncate a damaged log where the damage begins, and give up durable "
     "entries after it (refuse to start)",
     0},
    {"verbose", 'v', NULL, 0, "Also print how much memory each part uses", 0},
    {0},
};

static void parse_cpu(struct argp_state *state, const char *value)
{
    struct start_arguments *arguments = state->input;
    uint64_t cpu = 0;
    if (strchr(value, ',') != NULL) {
        argp_error(state, "--cpu: `%s`: a node has one poll loop, which runs on one CPU", value);
    }
    if (!units_parse_number(value, 0, CPU_SETSIZE - 1, &cpu)) {
        argp_error(state, "--cpu: `%s` is not a CPU's number", value);
    }
    arguments->cpu = (int)cpu;
}

static error_t start_parse(int key, char *value, struct argp_state *state)
{
    struct start_arguments *arguments = state->input;
    switch (key) {
    case KEY_NODE:
        arguments->node = command_parse_node(state, value);
        return 0;
    case KEY_NET:
        arguments->spec = value;
        return 0;
    case KEY_IDLE:
        if (!idle_mode_parse(value, &arguments->idle)) {
            argp_error(state, "--idle: `%s` is not auto, spin, yield, block or sleep", value);
        }
        return 0;
    case KEY_CPU:
        parse_cpu(state, value);
        return 0;
    case KEY_PCAP:
        if (!capture_file_parse(value, &arguments->pcap)) {
            argp_error(state,
                       "--pcap: `%.100s` is not " CAPTURE_FORM ", of %u KiB or more, and %u to %u",
                       value, CAPTURE_BYTES_MIN >> 10, CAPTURE_SNAP_MIN, CAPTURE_SNAP_MAX);
        }
        return 0;
    case KEY_SLOW_DISK:
        if (!slow_disk_parse(value, &arguments->slow)) {
            argp_error(state, "--slow-disk: `%s` is not " SLOW_DISK_FORM, value);
        }
        return 0;
    case KEY_IO:
        arguments->posix = strcmp(value, "posix") == 0;
        if (!arguments->posix && strcmp(value, "io_uring") != 0) {
            argp_error(state, "--io: `%s` is neither io_uring nor posix", value);
        }
        return 0;
    case 'v':
        arguments->verbose = true;
        return 0;
    case KEY_DISCARD:
        arguments->accept = WAL_DISCARD_SUSPECT;
        return 0;
    case KEY_DISCARD_ALL:
        arguments->accept = WAL_DISCARD_DAMAGED;
        return 0;
    case ARGP_KEY_END:
        if (arguments->node == 0) {
            argp_error(state, "--node N is needed");
        }
        return command_parse_config(key, value, state, &arguments->path);
    default:
        return command_parse_config(key, value, state, &arguments->path);
    }
}

static const struct argp start_argp = {
    .options = start_options,
    .parser = start_parse,
    .args_doc = "[-c FILE] --node N [-- EAL ARGUMENTS]",
    .doc = "Run one node of a cluster. The node prints `serving node N pid P address A` when it "
           "serves, and stops cleanly on SIGTERM or SIGINT.\n\n"
           "Create the node's log with `thole format` first. With `durability = memory` there is "
           "no log, and a restarted node has lost everything.\n\n"
           "A node with a damaged log first gets the damaged entries from other nodes, and prints "
           "what it waits for."
           "\vExample:\n  thole start -c cluster.ini --node 1",
};

/* ---- Checks before anything is opened. ---- */

static int check_spec(const struct start_arguments *arguments,
                      const char *text,
                      struct nic_spec *spec,
                      struct fault *fault)
{
    if (!nic_spec_parse(text, spec)) {
        fault_set(fault, FAULT_USAGE, "--net: `%.64s` is not " NIC_SPEC_FORM, text);
        return FAULT_USAGE;
    }
    if (spec->kind == NIC_RING) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start on `ring`, which connects nodes within one process: set `spec = "
                  "udp`, use --net udp, or name a device");
        return FAULT_ENVIRONMENT;
    }
    if (spec->kind == NIC_UDP && arguments->eal_argc > 0) {
        fault_set(fault, FAULT_USAGE,
                  "arguments after `--` are for DPDK, which the port udp does not use");
        return FAULT_USAGE;
    }
    return 0;
}

static bool is_service(void)
{
    return getenv("NOTIFY_SOCKET") != NULL;
}

static void fault_no_log(const struct start_arguments *arguments,
                         const struct config_node *self,
                         struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "there is no log in %.160s: create it with `thole format -c %.160s --node %u`. If "
              "there was one, its beginning is overwritten: restore a copy instead",
              self->data, arguments->path, self->id);
}

static bool has_parent(const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    return access(dirname(copy), F_OK) == 0;
}

/* A disk may appear, or be mounted, after the node has started at boot. A service cannot know
 * whether an empty folder is such a mount point. */
static void fault_absent_log(const struct start_arguments *arguments,
                             const struct config_node *self,
                             struct fault *fault)
{
    if (strncmp(self->data, "/dev/", 5) == 0 && strncmp(self->data, "/dev/shm/", 9) != 0 &&
        access(self->data, F_OK) != 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the disk %.160s of node %u is not there. A service starts again until it is. "
                  "See the disks with `lsblk`",
                  self->data, self->id);
    } else if (is_service() || !has_parent(self->data)) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "there is no log in %.160s: its disk may not be mounted yet. A service starts "
                  "again until it is. Only if node %u never had a log, create one with `thole "
                  "format -c %.120s --node %u`",
                  self->data, self->id, arguments->path, self->id);
    } else {
        fault_no_log(arguments, self, fault);
    }
}

/* Get the path of the node's log. Returns the code of the fault, which is set if there is no log.
 */
static int find_log(const struct start_arguments *arguments,
                    const struct config_node *self,
                    char path[PATH_MAX],
                    struct fault *fault)
{
    struct stat status;
    if (!data_log_path(self->data, path, PATH_MAX)) {
        fault_set(fault, FAULT_ENVIRONMENT, "the path of the folder %.64s... is too long",
                  self->data);
        return FAULT_ENVIRONMENT;
    }
    if (stat(path, &status) != 0 && errno == ENOENT) {
        if (!disk_file_refuse_unfinished(path, fault)) {
            fault_absent_log(arguments, self, fault);
        }
        return fault->code;
    }
    return 0;
}

/* ---- Serving. ---- */

static void wake_main(void)
{
    (void)kill(getpid(), START_LOOK_SIGNAL);
}

static void print_serving(const struct node *node)
{
    char address[NIC_ADDRESS_BYTES];
    fprintf(stderr, "serving node %u pid %ld address %s\n", node->config.self->id, (long)getpid(),
            nic_address_text(node->nic->self, address));
}

/* At the first start of a cluster, the node waits for voters that do not answer. If the log of such
 * a voter is on this machine and was never opened, report that to the node, which then begins
 * without the voter. Nodes with the address of this one have their logs here. */
static void report_unused(struct node *node)
{
    const struct config *cluster = node->config.cluster;
    raft_set missing = node_missing(node);
    for (uint32_t i = 0; missing != 0 && i < cluster->node_count; i++) {
        const struct config_node *other = &cluster->nodes[i];
        bool here = other->address.ipv4 == node->config.self->address.ipv4;
        uint64_t store =
            here && (missing >> other->id & 1) != 0 ? local_log_unused_store(cluster, other) : 0;
        if (store != 0) {
            node_unused(node, other->id, store);
        }
    }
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
        node_narrow(node, stderr);
        report_unused(node);
        if (node_port_has_failed(node, fault)) {
            return false;
        }
    } while (number != SIGTERM && number != SIGINT && node_failure(node) == 0);
    return true;
}

static const char *discard_flag(enum wal_accept accept)
{
    return accept == WAL_DISCARD_DAMAGED ? "--discard-damaged" : "--discard-suspect";
}

/* Print what --discard-suspect or --discard-damaged has discarded. */
static void print_discarded(const struct node *node, enum wal_accept accept)
{
    const struct recovery *found = replica_found(node->replica);
    bool damaged = accept == WAL_DISCARD_DAMAGED;
    const char *flag = discard_flag(accept);
    uint32_t id = node->config.self->id;
    unsigned long long last = found->last.index;
    if (found->kind == RECOVER_SUSPECT || (damaged && found->kind == RECOVER_DAMAGED)) {
        fprintf(stderr,
                "DISCARDED: %s has truncated the log of node %u after index %llu. Later entries "
                "that the node had acknowledged are given up, and session names may be lost with "
                "them: see `thole sessions`. %s\n",
                flag, id, last, found->what);
    } else if (recover_is_whole(found) && found->hard.vote_threshold.index != 0) {
        fprintf(stderr,
                "DISCARDED: %s gives up the entries after index %llu that the log of node %u has "
                "lost. The node votes without a threshold again, and can become the leader\n",
                flag, last, id);
    } else {
        fprintf(stderr, "%s: the log of node %u is %s: nothing was discarded\n", flag, id,
                recover_kind_name(found->kind));
    }
}

/* A service uses its options at every start. Long after the operator accepted one loss, the flag
 * would give up entries that the node has acknowledged since. */
static void ignore_discard_of_service(struct start_arguments *arguments)
{
    if (arguments->accept == WAL_WHOLE || !is_service()) {
        return;
    }
    fprintf(stderr,
            "%s is ignored in a service, because it would act at every start: remove it there. To "
            "use it, stop the service and run `thole start` with it once by hand\n",
            discard_flag(arguments->accept));
    arguments->accept = WAL_WHOLE;
}

/* In a larger cluster the other nodes restore what is damaged, so nothing must be given up. */
static int check_discard(const struct start_arguments *arguments,
                         const struct config *cluster,
                         struct fault *fault)
{
    if (arguments->accept == WAL_DISCARD_DAMAGED && cluster->node_count > 1) {
        fault_set(fault, FAULT_USAGE,
                  "--discard-damaged is only for a cluster of one node. Start without it: the node "
                  "gets the damaged entries from the other nodes");
    }
    return fault->code;
}

static void print_memory_warning(void)
{
    bool colors = command_has_colors(stderr);
    fprintf(stderr,
            "%sNOT DURABLE%s: the configuration sets `durability = memory`. This node loses its "
            "log when its process ends, and after a restart the other nodes ignore it\n",
            colors ? "\033[1;31m" : "", colors ? "\033[0m" : "");
}

static void print_posix_warning(void)
{
    bool colors = command_has_colors(stderr);
    fprintf(stderr,
            "%sDEGRADED%s on request: --io posix writes the log without io_uring, one request at a "
            "time\n",
            colors ? "\033[1;31m" : "", colors ? "\033[0m" : "");
}

/* Get the settings of --slow-disk, or NULL without that option. 0, or -errno with the fault set. */
static int find_slow_disk(const struct start_arguments *arguments,
                          struct disk_slow_settings **numbers,
                          struct fault *fault)
{
    *numbers = NULL;
    if (!arguments->slow.is_given) {
        return 0;
    }
    int result = slow_disk_settings(&arguments->slow, numbers, fault);
    if (result == 0) {
        fprintf(stderr, "SLOW DISK on request: ");
        slow_disk_print(*numbers, stderr);
        fprintf(stderr, "\n");
    }
    return result;
}

/* Give a cause that may end by itself the exit code after which the service manager tries again: an
 * address that the machine does not have yet, or the lock of an ended process whose disk hangs. A
 * service may also start before its card or interface is ready. */
static void adjust_code(int result, struct fault *fault)
{
    bool temporary = result == -EADDRNOTAVAIL || result == -ETIMEDOUT ||
                     (is_service() && (result == -ENODEV || result == -ENETDOWN));
    if (temporary && fault->code == FAULT_ENVIRONMENT) {
        fault->code = FAULT_UNAVAILABLE;
    }
}

static int serve(struct node *node, const struct node_config *config, struct fault *fault)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, START_LOOK_SIGNAL);
    int result = pthread_sigmask(SIG_BLOCK, &signals, NULL);
    ASSERT(result == 0);
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    result = sigaction(SIGPIPE, &ignore, NULL);
    ASSERT(result == 0);
    result = config->pcap == NULL ? 0 : capture_file_open(config->pcap, fault);
    if (result != 0) {
        return result;
    }
    result = node_start(node, config, stderr, fault);
    if (result != 0 && config->pcap != NULL) {
        capture_file_discard(config->pcap);
    }
    if (result == -ECANCELED) {
        fprintf(stderr, "node %u was stopped while it read its log\n", config->self->id);
        return 0;
    }
    if (result != 0) {
        adjust_code(result, fault);
        return result;
    }
    if (config->accept != WAL_WHOLE) {
        print_discarded(node, config->accept);
    }
    bool port_works = wait_for_end(node, &signals, fault);
    if (!port_works && node_port_is_blocked(node)) {
        end_at_once(fault);
    }
    int failure = node_failure(node);
    node_stop(node, stderr);
    if (!port_works) {
        return -EIO;
    }
    if (failure == 0) {
        failure = node_failure(node); /* While stopping. */
    }
    if (failure == -ECANCELED) {
        return 0; /* It was stopped while it repaired its log. */
    }
    if (failure != 0 && node->fault.code != 0) {
        *fault = node->fault;
    } else if (failure == -ETIMEDOUT) {
        fault_stuck(config, fault);
    } else if (failure != 0) {
        fault_set(fault, FAULT_INTERNAL,
                  "node %u has stopped: its disk failed: %s. What it acknowledged stays valid. "
                  "Check the kernel's log (`dmesg`) and the disk before you start it again",
                  config->self->id, strerror(-failure));
    }
    return failure;
}

static int start_run(int argc, char **argv)
{
    messages_begin();
    struct start_arguments arguments = {.idle = IDLE_AUTO, .cpu = -1};
    char **eal_argv = NULL;
    argc = command_split_eal(argc, argv, &arguments.eal_argc, &eal_argv);
    command_parse_arguments(&start_argp, argc, argv, &arguments);
    ignore_discard_of_service(&arguments);
    static struct config cluster; /* Large. */
    static struct node node;
    static char path[PATH_MAX];
    struct fault fault = {0};
    if (config_load(&cluster, arguments.path, &fault) != 0) {
        return command_fail(&fault);
    }
    const struct config_node *self = config_node_of(&cluster, arguments.node, &fault);
    struct nic_spec spec;
    if (self == NULL || check_discard(&arguments, &cluster, &fault) != 0 ||
        check_spec(&arguments, arguments.spec != NULL ? arguments.spec : self->spec, &spec,
                   &fault) != 0) {
        return command_fail(&fault);
    }
    bool durable = cluster.durability == CONFIG_DSYNC;
    if (!durable) {
        print_memory_warning();
    } else if (find_log(&arguments, self, path, &fault) != 0) {
        return command_fail(&fault);
    }
    if (arguments.posix && !durable) {
        fault_set(&fault, FAULT_USAGE, "--io: with `durability = memory` there is no disk");
        return command_fail(&fault);
    } else if (arguments.posix) {
        print_posix_warning();
    }
    struct disk_slow_settings *slow = NULL;
    if (find_slow_disk(&arguments, &slow, &fault) != 0) {
        return command_fail(&fault);
    }
    struct node_config config = {
        .cluster = &cluster,
        .self = self,
        .log_path = path,
        .store = random_id(),
        .seed = random_id(),
        .idle = arguments.idle,
        .cpu = arguments.cpu,
        .spec = &spec,
        .pcap = arguments.pcap.path[0] != '\0' ? &arguments.pcap : NULL,
        .eal_argc = (uint32_t)arguments.eal_argc,
        .eal_argv = eal_argv,
        .slow = slow,
        .look = wake_main,
        .opening = watch_opening,
        .stuck = end_stuck,
        .posix = arguments.posix,
        .verbose = arguments.verbose,
        .accept = arguments.accept,
    };
    int result = serve(&node, &config, &fault);
    if (result == -ENODATA) {
        fault_no_log(&arguments, self, &fault);
    }
    return result != 0 ? command_fail(&fault) : 0;
}

const struct command command_start = {
    .name = "start",
    .summary = "Run one node of a cluster",
    .argp = &start_argp,
    .run_argv = start_run,
};
