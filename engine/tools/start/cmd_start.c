/* cmd_start.c: `thole start`: run one node of a cluster until a signal ends it.
 *
 * The command chooses the node, its groups, its port and its disks, and checks them before anything
 * is opened. Then start_serve() runs the node.
 */
#define _GNU_SOURCE /* CPU_SETSIZE */
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"
#include "engine/config/group.h"
#include "engine/config/host_names.h"
#include "engine/config/schema.h"
#include "engine/os/host.h"
#include "engine/tools/cluster/first_keys.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/own_node.h"
#include "engine/tools/common/slow_disk.h"
#include "engine/tools/start/messages.h"
#include "engine/tools/start/notify.h"
#include "engine/tools/start/start.h"
#include "net/spec.h"
#include "storage/disks/disk_uring.h"

#include <errno.h>
#include <sched.h>
#include <string.h>

/* Kubernetes may repeat an old answer for 30 s. */
constexpr uint64_t NAME_WAIT_NS = 40'000'000'000;
constexpr uint64_t NAME_WAIT_MAX_NS = 3'600'000'000'000;

/* Enough for a node that the file lacks to look up this one's name, and to send to it. */
constexpr uint64_t FOUNDING_DELAY_NS = 5'000'000'000;

struct number_list {
    uint32_t count; /* 0: the flag was not given. */
    int numbers[GROUPS_MAX];
};

enum io_choice { IO_URING, IO_POSIX, IO_AUTO };

struct start {
    const char *path;
    uint8_t node;
    bool formats;
    bool joins;
    enum io_choice io;
    struct number_list groups;
    struct number_list cpus;
    const char *net;          /* nullptr: the configuration's `spec`. */
    struct capture_file pcap; /* Its path is empty: no capture. */
    struct option_words eal;
    struct slow_disk slow;
    const char *lifeline; /* nullptr: as the configuration says. */
    uint64_t name_wait_ns;
    bool has_name_wait;
    struct config *file;
    struct node_config config; /* What all groups have in common. */
};

/* ---- Flags. ---- */

static int
read_list(const struct option_row *row, const char *text, void *member, struct fault *fault)
{
    struct number_list *list = member;
    if (!units_parse_numbers(text, row->max, list->numbers, GROUPS_MAX, &list->count)) {
        return option_refuse(fault,
                             "is not a list such as 2 or 0,2-5, of up to %u numbers from 0 to %u",
                             GROUPS_MAX, (uint32_t)row->max);
    }
    for (uint32_t i = 0; i < list->count; i++) {
        for (uint32_t j = 0; j < i; j++) {
            if (list->numbers[i] == list->numbers[j]) {
                return option_refuse(fault, "has %d twice", list->numbers[i]);
            }
        }
    }
    return 0;
}

static int
read_pcap(const struct option_row *row, const char *text, void *file, struct fault *fault)
{
    (void)row;
    if (!capture_file_parse(text, file)) {
        return option_refuse(fault, "is not " CAPTURE_FORM ", of %u KiB or more, and %u to %u",
                             CAPTURE_BYTES_MIN >> 10, CAPTURE_SNAP_MIN, CAPTURE_SNAP_MAX);
    }
    return 0;
}

static int
read_slow_disk(const struct option_row *row, const char *text, void *slow, struct fault *fault)
{
    (void)row;
    return slow_disk_parse(text, slow) ? 0 : option_refuse(fault, "is not " SLOW_DISK_FORM);
}

static const char *const io_names[] = {
    [IO_URING] = "io_uring", [IO_POSIX] = "posix", [IO_AUTO] = "auto", nullptr};

static const struct option_row start_options[] = {
    OPTION_CONFIG(struct start, path),
    {"node", "N",
     "Run this node of the configuration. `auto` is the node whose address has this machine's host "
     "name, or else the one with the number at the end of that name, as in thole-2",
     OPTION_READ(struct start, node, own_node_read), .required = true},
    {"format", nullptr,
     "First create the logs that are missing, if their folders or devices are empty. They only "
     "join a cluster, and begin none without --new-log-if",
     OPTION_SWITCH(struct start, formats)},
    {"join", nullptr,
     "If the node is new or has lost its log, make it a voter, as `thole member join` does",
     OPTION_SWITCH(struct start, joins)},
    {"new-log-if", "FILE",
     "Empty nodes begin a new log only while FILE exists. Create it for the first start "
     "and for new groups, and then delete it",
     OPTION_TEXT(struct start, config.permission_path)},
    {"net", "SPEC",
     "Network port instead of the configuration's `spec`: udp, af_packet:IF, af_xdp:IF, tap:NAME, "
     "virtio:PATH, memif:PATH, vhost:PATH, pci:BDF or vdev:RAW",
     OPTION_TEXT(struct start, net)},
    {"idle", "MODE",
     "What the poll loop does without work: auto, spin, yield, block or sleep (auto)",
     OPTION_CHOICE(struct start, config.idle, idle_mode_names)},
    {"cpu", "LIST",
     "The CPUs to run on, such as 2 or 2-5; the groups get them in turn (any). With --idle auto a "
     "group spins on a CPU that it has for itself",
     OPTION_WITHIN(struct start, cpus, read_list, 0, CPU_SETSIZE - 1)},
    {"group", "LIST", "Run only these groups, such as 1 or 0,2-3 (all)",
     OPTION_WITHIN(struct start, groups, read_list, 0, GROUPS_MAX - 1)},
    {"lifeline", "off|IP[:PORT]",
     "Use no TCP port for lifelines, or this address of the kernel. It does what `lifeline` does "
     "in the configuration",
     OPTION_TEXT(struct start, lifeline)},
    {"name-wait", "DURATION",
     "How long to wait while the node's own host name is missing or has an address that this "
     "machine lacks, while two host names have one address, or while the names leave the choice "
     "between IPv4 and IPv6 open (40s; 0 in a service, which systemd starts again)",
     OPTION_DURATION(struct start, name_wait_ns, 0, NAME_WAIT_MAX_NS),
     OPTION_GIVEN(struct start, has_name_wait)},
    {"pcap", "FILE",
     "Capture the packets of the port in a new pcapng file, up to 64 MiB, or FILE,size=BYTES; with "
     "FILE,snap=BYTES only the beginning of each packet. With several groups, one FILE.G for each",
     OPTION_READ(struct start, pcap, read_pcap)},
    {"io", "io_uring|posix|auto",
     "How the log is written (io_uring). posix makes one write at a time, on a thread, and is for "
     "systems without io_uring; `thole status` and results of benchmarks mention it. auto "
     "chooses posix where io_uring is denied",
     OPTION_CHOICE(struct start, io, io_names)},
    {"slow-disk", "TIME[,share=PERCENT][,seed=N][,file=PATH][,group=G]",
     "For tests: delay the writes of the log, all or a share of them. The settings in the file can "
     "be changed while the node runs; `thole status` and results of benchmarks mention it",
     OPTION_READ(struct start, slow, read_slow_disk)},
    {"discard-suspect", nullptr,
     "If the end of the log is suspect, truncate the log there, and give up entries that this node "
     "may have acknowledged",
     OPTION_SET(struct start, config.accept, WAL_DISCARD_SUSPECT)},
    {"discard-damaged", nullptr,
     "In a cluster of one, truncate a damaged log where the damage begins, and give up durable "
     "entries after it (refuse to start)",
     OPTION_SET(struct start, config.accept, WAL_DISCARD_DAMAGED)},
    {"verbose", nullptr, "Also print how much memory each part uses",
     OPTION_SWITCH(struct start, config.verbose), .letter = 'v'},
    OPTION_REST(struct start, eal),
    {0},
};

/* ---- The node's configuration. Each choose function returns 0 or -errno. ---- */

/* A service uses its options at every start. Long after the operator accepted one loss, the flag
 * would give up entries that the node has acknowledged since. */
static void ignore_discard_of_service(struct node_config *config)
{
    if (config->accept == WAL_WHOLE || !notify_is_service()) {
        return;
    }
    fprintf(stderr,
            "%s is ignored in a service, because it would act at every start: remove it there. To "
            "use it, stop the service and run `thole start` with it once by hand\n",
            start_discard_flag(config->accept));
    config->accept = WAL_WHOLE;
}

static int choose_node(struct start *start, struct fault *fault)
{
    static struct config cluster; /* Large. */
    struct node_config *config = &start->config;
    if (config_load_unresolved(&cluster, start->path, fault) != 0 ||
        own_node_resolve(&cluster, &start->node, fault) != 0) {
        return fault_errno(fault);
    }
    cluster.founding_delay_ns = start->formats || start->joins ? FOUNDING_DELAY_NS : 0;
    start->file = &cluster;
    config->file = &cluster;
    config->file_path = start->path;
    config->self = config_node_of(&cluster, start->node, fault);
    /* In a larger cluster the other nodes restore what is damaged, so nothing must be given up. */
    if (config->self != nullptr && config->accept == WAL_DISCARD_DAMAGED &&
        cluster.node_count > 1) {
        fault_set(fault, FAULT_USAGE,
                  "--discard-damaged is only for a cluster of one node. Start without it: the node "
                  "gets the damaged entries from the other nodes");
    }
    return fault_errno(fault);
}

static int choose_lifeline(const struct start *start, struct fault *fault)
{
    struct config *file = start->file;
    struct config_node *self = &file->nodes[start->config.self - file->nodes];
    if (start->lifeline == nullptr) {
        return 0;
    }
    if (config_key_set(file, self, CONFIG_KEY_NODE_LIFELINE, start->lifeline)) {
        file->has_lifeline = true;
    } else if (!config_key_set(file, nullptr, CONFIG_KEY_LIFELINE, start->lifeline)) {
        return fault_set(fault, FAULT_USAGE,
                         "--lifeline: `%.64s` is not on, off, or an IP address with or without a "
                         "port, e.g. 192.168.0.5",
                         start->lifeline);
    }
    return config_check_group_count(file, fault);
}

static int choose_groups(struct start *start, struct fault *fault)
{
    struct number_list *groups = &start->groups;
    uint32_t count = start->config.file->group_count;
    if (start->joins && groups->count != 0) {
        return fault_set(fault, FAULT_USAGE,
                         "--join makes the node a voter of all groups: leave out --group");
    }
    if (groups->count == 0) {
        for (; groups->count < count; groups->count++) {
            groups->numbers[groups->count] = (int)groups->count;
        }
    }
    uint64_t highest = start->slow.group;
    for (uint32_t i = 0; i < groups->count; i++) {
        highest = max_u64((uint64_t)groups->numbers[i], highest);
    }
    if (config_check_group(start->config.file, start->path, (uint32_t)highest, fault) == 0 &&
        start->config.accept != WAL_WHOLE && groups->count > 1) {
        fault_set(fault, FAULT_USAGE,
                  "%s gives up entries, so it acts on one group only: add --group G. Stop the node "
                  "when that group serves, and start all groups without the flag",
                  start_discard_flag(start->config.accept));
    }
    return fault_errno(fault);
}

static int check_cpus(const struct start *start, struct fault *fault)
{
    uint32_t group_count = start->groups.count;
    uint32_t cpu_count = start->cpus.count > 0 ? start->cpus.count : host_process_cpus();
    if (start->cpus.count > group_count) {
        fault_set(fault, FAULT_USAGE,
                  "--cpu lists %u CPUs, but each group runs on one: list at most %u",
                  start->cpus.count, group_count);
    } else if (start->config.idle == IDLE_SPIN && group_count > cpu_count) {
        fault_set(fault, FAULT_USAGE,
                  "--idle spin needs a CPU for each group, but %u groups would share %u: give the "
                  "node more CPUs, or use --idle auto",
                  group_count, cpu_count);
    }
    return fault_errno(fault);
}

static int choose_port(struct start *start, struct fault *fault)
{
    static struct nic_spec spec;
    struct node_config *config = &start->config;
    const char *text = start->net != nullptr ? start->net : config->self->spec;
    if (!nic_spec_parse(text, &spec)) {
        fault_set(fault, FAULT_USAGE, "--net: `%.64s` is not " NIC_SPEC_FORM, text);
    } else if (spec.kind == NIC_RING) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot start on `ring`, which connects nodes within one process: set `spec = "
                  "udp`, use --net udp, or name a device");
    } else if (spec.kind == NIC_UDP && start->eal.count > 0) {
        fault_set(fault, FAULT_USAGE,
                  "arguments after `--` are for DPDK, which the port udp does not use");
    }
    config->spec = &spec;
    config->eal_argc = (uint32_t)start->eal.count;
    config->eal_argv = start->eal.list;
    return fault_errno(fault);
}

static int find_addresses(struct start *start, struct fault *fault)
{
    uint64_t default_ns = notify_is_service() ? 0 : NAME_WAIT_NS;
    uint64_t wait_ns = start->has_name_wait ? start->name_wait_ns : default_ns;
    return start_find_addresses(start->file, &start->config, wait_ns, fault);
}

/* On a terminal the headline is red. */
static void print_warning(const char *headline, const char *rest)
{
    fprintf(stderr, command_has_colors(stderr) ? "\033[1;31m%s\033[0m%s\n" : "%s%s\n", headline,
            rest);
}

/* Make the configuration of the process's group number `i`. */
static int
choose_group(const struct start *start, uint32_t i, struct node_config *config, struct fault *fault)
{
    static struct config clusters[GROUPS_MAX]; /* Large. */
    static char log_paths[GROUPS_MAX][PATH_MAX];
    const struct config *file = start->config.file;
    *config = start->config;
    config->group = (uint32_t)start->groups.numbers[i];
    config_group(file, config->group, &clusters[i]);
    config->cluster = &clusters[i];
    config->self = config_node_of(&clusters[i], start->node, fault);
    config->log_path = log_paths[i];
    config->store = random_id();
    config->seed = random_id();
    config->cpu = start->cpus.count > 0 ? start->cpus.numbers[i % start->cpus.count] : -1;
    config->shares_cpu =
        config->cpu >= 0 && i % start->cpus.count + start->cpus.count < start->groups.count;
    config->out = file->group_count > 1 ? messages_open_group(config->group) : stderr;
    if (config->out == nullptr) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for its messages");
    }
    bool has_log = config->self != nullptr && file->durability == CONFIG_DSYNC;
    if (has_log && start->groups.count > 1) {
        config->find_log = start_find_log; /* The other groups must not wait for this disk. */
    } else if (has_log && start_find_log(config, fault) == 0) {
        return 0;
    }
    return fault_errno(fault);
}

/* Without --format only a cluster without logs can be new. */
static int choose_keys(const struct start *start, struct fault *fault)
{
    if (start->formats || start->file->durability == CONFIG_MEMORY) {
        first_keys_create(start->file);
    }
    return first_keys_check(start->file, fault);
}

static int format_missing(const struct start *start, struct fault *fault)
{
    uint64_t groups = 0;
    for (uint32_t i = 0; i < start->groups.count; i++) {
        groups |= 1ull << start->groups.numbers[i];
    }
    return start->formats ? start_format_missing(&start->config, groups, fault) : 0;
}

static int choose_disks(struct start *start, struct node_config *configs, struct fault *fault)
{
    struct fault denial = {0};
    bool falls_back = start->io == IO_AUTO && start->file->durability == CONFIG_DSYNC &&
                      disk_uring_is_denied(&denial);
    start->config.posix = start->io == IO_POSIX || falls_back;
    for (uint32_t i = 0; i < start->groups.count; i++) {
        if (choose_group(start, i, &configs[i], fault) != 0) {
            node_name_group(&configs[i], fault);
            return fault_errno(fault);
        }
    }
    const struct node_config *config = &start->config;
    if (config->file->durability == CONFIG_MEMORY) {
        print_warning("NOT DURABLE",
                      ": the configuration sets `durability = memory`. This node loses its log "
                      "when its process ends, and after a restart the other nodes ignore it");
        if (config->posix) {
            fault_set(fault, FAULT_USAGE, "--io: with `durability = memory` there is no disk");
        }
    } else if (falls_back) {
        print_warning("DEGRADED",
                      ": --io auto writes the log without io_uring, one request at a time");
        fprintf(stderr, "%s\n", denial.text);
    } else if (config->posix) {
        print_warning(
            "DEGRADED",
            " on request: --io posix writes the log without io_uring, one request at a time");
    }
    return fault_errno(fault);
}

/* With several groups in the file, group G captures in FILE.G. */
static int
choose_captures(const struct start *start, struct node_config *configs, struct fault *fault)
{
    static struct capture_file files[GROUPS_MAX];
    for (uint32_t i = 0; i < start->groups.count && start->pcap.path[0] != '\0'; i++) {
        struct capture_file *file = &files[i];
        *file = start->pcap;
        file->count = start->groups.count;
        configs[i].pcap = file;
        if (start->config.file->group_count > 1 &&
            snprintf(file->path, sizeof file->path, "%s.%u", start->pcap.path, configs[i].group) >=
                (int)sizeof file->path) {
            return fault_set(fault, FAULT_USAGE, "--pcap: the path is too long: shorten it");
        }
    }
    return 0;
}

static int choose_disk_delay(struct start *start, struct node_config *configs, struct fault *fault)
{
    struct disk_slow_settings *settings = nullptr;
    if (start->slow.is_given && slow_disk_settings(&start->slow, &settings, fault) == 0) {
        fprintf(stderr, "SLOW DISK on request: ");
        slow_disk_print(settings, stderr);
        fprintf(stderr, "\n");
    }
    for (uint32_t i = 0; i < start->groups.count; i++) {
        bool is_slow = !start->slow.has_group || start->slow.group == configs[i].group;
        configs[i].slow = is_slow ? settings : nullptr;
    }
    return fault_errno(fault);
}

static int check_memory(const struct node_config *configs, uint32_t count, struct fault *fault)
{
    uint64_t bytes =
        count * node_resident_bytes(configs->cluster, configs->self, configs->spec->kind);
    uint64_t limit_bytes = quota_memory_bytes("");
    if (quota_memory_check(bytes, fault) == 0 && limit_bytes < node_advised_limit_bytes(bytes)) {
        fprintf(stderr,
                "the memory limit of %llu MiB is tight, so the kernel may kill this node: raise it "
                "to %llu MiB\n",
                (unsigned long long)(limit_bytes >> 20),
                (unsigned long long)(node_advised_limit_bytes(bytes) >> 20) + 1);
    }
    return fault_errno(fault);
}

static int start_run(void *arguments)
{
    static struct node_config configs[GROUPS_MAX];
    struct start *start = arguments;
    struct fault fault = {0};
    messages_begin();
    ignore_discard_of_service(&start->config);
    if (choose_node(start, &fault) != 0 || choose_lifeline(start, &fault) != 0 ||
        choose_groups(start, &fault) != 0 || check_cpus(start, &fault) != 0 ||
        choose_port(start, &fault) != 0 || find_addresses(start, &fault) != 0 ||
        choose_keys(start, &fault) != 0 || format_missing(start, &fault) != 0 ||
        choose_disks(start, configs, &fault) != 0 || choose_captures(start, configs, &fault) != 0 ||
        choose_disk_delay(start, configs, &fault) != 0 ||
        check_memory(configs, start->groups.count, &fault) != 0 ||
        (start->joins && start_join_begin(&start->config, &fault) != 0) ||
        start_serve(configs, start->groups.count, &fault) != 0) {
        return command_fail(&fault);
    }
    return 0;
}

const struct command command_start = {
    .name = "start",
    .summary = "Run one node of a cluster",
    .usage = "[-c FILE] --node N [-- EAL ARGUMENTS]",
    .help = "Run one node of a cluster. The node prints `serving node N pid P address A` when it "
            "serves, and stops cleanly on SIGTERM or SIGINT.\n\n"
            "With `groups = N` each group runs on a thread of its own. A disk that fails "
            "stops only its group. The node ends when no group is left.\n\n"
            "Create the node's log with `thole format` first. With `durability = memory` there is "
            "no log, and a restarted node has lost everything.\n\n"
            "A node needs keys: the file that $THOLE_KEYS or `keys` in [cluster] names, or else "
            "cluster.keys beside the configuration. The value `none` turns keys off, so that any "
            "sender can read and change the log.\n\n"
            "A node with a damaged log first gets the damaged entries from other nodes, and prints "
            "what it waits for."
            "\vExample:\n  thole start -c cluster.ini --node 1",
    .options = start_options,
    .arguments = &(struct start){.config = {.idle = IDLE_AUTO}},
    .run = start_run,
};
