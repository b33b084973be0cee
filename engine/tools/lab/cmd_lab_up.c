/* cmd_lab_up.c: `thole lab up` and `thole lab down`: create a test cluster on this machine, and
 * remove it. */
#define _GNU_SOURCE /* signalfd, ppoll */
#include "engine/base/text/name.h"
#include "engine/config/group.h"
#include "engine/node/idle.h"
#include "engine/tools/lab/host.h"
#include "engine/tools/lab/lab.h"
#include "engine/tools/lab/lab_arguments.h"
#include "engine/tools/lab/lab_keys.h"
#include "engine/tools/lab/nodes.h"
#include "engine/tools/lab/switch.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint64_t UP_SIZE_BYTES = 64ull << 20;
constexpr uint32_t UP_NODES = 3;

struct up_arguments {
    struct lab_arguments lab; /* First. */
    const char *net;          /* nullptr: not given. So is 0 in the next three. */
    uint32_t nodes;
    uint32_t groups;
    uint64_t size_bytes;
    enum config_durability durability;
    bool durability_given;
    enum idle_mode idle;
    bool idle_given;
    const char *hosts;
    bool no_nodes;
    bool hold;
    bool remove;
};

static const char *const durability_names[] = {
    [CONFIG_DSYNC] = "dsync", [CONFIG_MEMORY] = "memory", nullptr};

static const struct option_row up_options[] = {
    OPTION_TABLE(lab_options),
    {"net", "SPEC",
     "Ports of the nodes: udp, af_packet or af_xdp, with options as in af_xdp,mtu=3400 (af_packet)",
     OPTION_TEXT(struct up_arguments, net)},
    {"nodes", "N", "Number of nodes (3)", OPTION_NUMBER(struct up_arguments, nodes, 1, VOTERS_MAX)},
    {"groups", "N", "Number of Raft groups in each node (1)",
     OPTION_NUMBER(struct up_arguments, groups, 1, GROUPS_MAX)},
    {"size", "SIZE", "Size of each node's log (64MiB)",
     OPTION_SIZE(struct up_arguments, size_bytes, 1, UINT64_MAX)},
    {"durability", "MODE", "dsync or memory (dsync)",
     OPTION_CHOICE(struct up_arguments, durability, durability_names),
     OPTION_GIVEN(struct up_arguments, durability_given)},
    {"idle", "MODE", "What the nodes do without work: auto, spin, yield, block or sleep (auto)",
     OPTION_CHOICE(struct up_arguments, idle, idle_mode_names),
     OPTION_GIVEN(struct up_arguments, idle_given)},
    {"hosts", "NAMES", "Create these hosts too, separated by commas, without nodes",
     OPTION_TEXT(struct up_arguments, hosts)},
    {"no-nodes", nullptr, "Create only the network, with the hosts of --hosts",
     OPTION_SWITCH(struct up_arguments, no_nodes)},
    {"hold", nullptr,
     "Stay in the foreground, and remove the lab on SIGINT or SIGTERM, or when killed",
     OPTION_SWITCH(struct up_arguments, hold)},
    {0},
};

static int up_check(void *context, struct fault *fault)
{
    const struct up_arguments *arguments = context;
    bool wants_nodes = arguments->net != nullptr || arguments->nodes != 0 ||
                       arguments->groups != 0 || arguments->size_bytes != 0 ||
                       arguments->durability_given || arguments->idle_given;
    if (arguments->no_nodes && (arguments->hosts == nullptr || wants_nodes)) {
        return option_refuse(fault, "--no-nodes needs --hosts, and allows no option for nodes");
    }
    return 0;
}

/* ---- Hosts and configuration. ---- */

/* Turn "af_xdp,mtu=3400" into "af_xdp:eth0,mtu=3400". 0, or -errno with the fault set; so below. */
static int make_spec(const char *net, char spec[NIC_SPEC_BYTES], struct fault *fault)
{
    size_t kind_bytes = strcspn(net, ",:");
    int bytes = 0;
    struct nic_spec parsed = {0};
    if (strcmp(net, "udp") == 0) {
        bytes = snprintf(spec, NIC_SPEC_BYTES, "udp");
    } else {
        bytes =
            snprintf(spec, NIC_SPEC_BYTES, "%.*s:eth0%s", (int)kind_bytes, net, net + kind_bytes);
    }
    bool good = bytes > 0 && (size_t)bytes < NIC_SPEC_BYTES && net[kind_bytes] != ':' &&
                nic_spec_parse(spec, &parsed);
    if (!good ||
        (parsed.kind != NIC_UDP && parsed.kind != NIC_AF_PACKET && parsed.kind != NIC_AF_XDP)) {
        fault_set(fault, FAULT_USAGE,
                  "--net: `%.64s` is not udp, af_packet or af_xdp, with options after a comma: the "
                  "lab creates the interfaces itself",
                  net);
        return -EINVAL;
    }
    if (parsed.kind == NIC_AF_XDP && geteuid() != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "af_xdp needs root privileges on the machine, which a user namespace does not "
                  "give: run this as root, or use --net af_packet");
        return -EPERM;
    }
    return 0;
}

/* Add a host. Its address follows from its number. */
static int add_host(struct lab *lab, const char *name, uint32_t node, struct fault *fault)
{
    size_t letters = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789");
    bool good = letters > 0 && name[letters] == '\0' && letters < LAB_NAME_BYTES &&
                (name[0] < '0' || name[0] > '9') && strcmp(name, "br0") != 0 &&
                strcmp(name, "lo") != 0;
    for (uint32_t i = 0; i < lab->host_count; i++) {
        good = good && strcmp(lab->hosts[i].name, name) != 0;
    }
    if (!good || lab->host_count == LAB_HOSTS_MAX) {
        fault_set(fault, FAULT_USAGE,
                  "--hosts: `%.32s`: a host's name is a lower-case letter, followed by up to 14 "
                  "lower-case letters and digits, not br0 or lo, and unique; a lab has at most %u "
                  "hosts, including n1, n2, ... and `home`",
                  name, LAB_HOSTS_MAX);
        return -EINVAL;
    }
    struct lab_host *host = &lab->hosts[lab->host_count++];
    *host = (struct lab_host){.node = node};
    (void)snprintf(host->name, sizeof host->name, "%s", name);
    (void)snprintf(host->address, sizeof host->address, "10.77.0.%u", lab->host_count);
    return 0;
}

static int add_hosts(struct lab *lab, const struct up_arguments *arguments, struct fault *fault)
{
    static char names[LAB_HOSTS_MAX * LAB_NAME_BYTES];
    int result = 0;
    for (uint32_t i = 1; i <= lab->node_count && result == 0; i++) {
        char name[LAB_NAME_BYTES];
        (void)snprintf(name, sizeof name, "n%u", i);
        result = add_host(lab, name, i, fault);
    }
    if (lab->node_count > 0 && result == 0) {
        result = add_host(lab, LAB_HOME, 0, fault);
    }
    char *rest = nullptr;
    (void)snprintf(names, sizeof names, "%s", arguments->hosts != nullptr ? arguments->hosts : "");
    for (char *name = strtok_r(names, ",", &rest); name != nullptr && result == 0;
         name = strtok_r(nullptr, ",", &rest)) {
        result = add_host(lab, name, 0, fault);
    }
    return result;
}

/* Check that the configuration of an earlier lab in DIR agrees with the arguments. */
static int check_old_config(const struct lab *lab,
                            const struct config *config,
                            const struct up_arguments *arguments,
                            const char *spec,
                            struct fault *fault)
{
    const char *differs = nullptr;
    if (arguments->nodes != 0 && arguments->nodes != config->node_count) {
        differs = "--nodes";
    } else if (arguments->groups != 0 && arguments->groups != config->group_count) {
        differs = "--groups";
    } else if (arguments->size_bytes != 0 && arguments->size_bytes != config->size_bytes) {
        differs = "--size";
    } else if (arguments->durability_given && arguments->durability != config->durability) {
        differs = "--durability";
    } else if (arguments->net != nullptr && strcmp(spec, config->spec) != 0) {
        differs = "--net";
    }
    if (differs != nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%.200s holds the cluster of an earlier lab, and %s contradicts its cluster.ini: "
                  "omit that option, use another --dir, or delete the old cluster with `thole lab "
                  "down --remove --dir %s`",
                  lab->dir, differs, name_quoted(lab->dir).text);
        return -EEXIST;
    }
    return 0;
}

/* Read cluster.ini, or create it (`is_new`). Fills in the lab's nodes, hosts and spec. */
static int find_cluster(struct lab *lab,
                        const struct up_arguments *arguments,
                        struct config *config,
                        bool *is_new,
                        struct fault *fault)
{
    char path[PATH_MAX];
    char spec[NIC_SPEC_BYTES] = "";
    lab_path(lab, LAB_CONFIG, 0, path);
    *is_new = access(path, F_OK) != 0;
    const char *net = arguments->net != nullptr ? arguments->net : "af_packet";
    struct lab_cluster cluster = {
        .node_count = arguments->nodes != 0 ? arguments->nodes : UP_NODES,
        .group_count = arguments->groups != 0 ? arguments->groups : 1,
        .size_bytes = arguments->size_bytes != 0 ? arguments->size_bytes : UP_SIZE_BYTES,
        .durability = durability_names[arguments->durability],
        .spec = spec,
    };
    int result = make_spec(net, spec, fault);
    if (result == 0 && !*is_new) {
        result = config_load(config, path, fault);
        if (result == 0) {
            result = config_check_voters(config, path, fault);
        }
        if (result == 0) {
            result = check_old_config(lab, config, arguments, spec, fault);
        }
        cluster.node_count = config->node_count;
    }
    if (result == 0) {
        result = lab_check_files(lab, fault);
    }
    *is_new = *is_new && result == 0; /* A failure deletes the files of a new cluster. */
    lab->node_count = cluster.node_count;
    if (result == 0) {
        result = add_hosts(lab, arguments, fault);
    }
    if (result == 0 && *is_new) {
        result = nodes_write_config(lab, &cluster, fault);
        if (result == 0) {
            result = config_load(config, path, fault);
        }
    }
    if (result == 0) {
        (void)snprintf(lab->spec, sizeof lab->spec, "%s", config->spec);
        bool needs_queues = config->group_count > 1 && strncmp(lab->spec, "af_xdp", 6) == 0;
        lab->queue_count = needs_queues ? config->group_count : 0;
        (void)snprintf(lab->idle, sizeof lab->idle, "%s", idle_mode_name(arguments->idle));
    }
    return result;
}

/* ---- Creation. ---- */

static int make_network(struct lab *lab, const struct up_arguments *arguments, struct fault *fault)
{
    uint64_t without_address = 0; /* Hosts whose address belongs to the node's own port. */
    for (uint32_t i = 0; i < lab->host_count && strcmp(lab->spec, "udp") != 0; i++) {
        without_address |= lab->hosts[i].node != 0 ? 1ull << i : 0;
    }
    lab->user_namespace = geteuid() != 0;
    int result = keeper_start(lab, arguments->hold, fault);
    if (result != 0) {
        return result;
    }
    lab->life = LAB_ALIVE;
    result = lab_save(lab, fault);
    return result == 0 ? switch_make(lab, without_address, fault) : result;
}

static int make_nodes(struct lab *lab, const struct config *config, struct fault *fault)
{
    int result = lab_keys_draw(lab, config, fault);
    if (result == 0) {
        result = nodes_format(lab, config, fault);
    }
    for (uint32_t i = 1; i <= lab->node_count && result == 0; i++) {
        result = nodes_start(lab, i, fault);
    }
    return result == 0 ? nodes_wait_healthy(lab, fault) : result;
}

static int check_free(struct lab *lab, struct fault *fault)
{
    if (lab->life == LAB_ALIVE) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "there is a lab in %.200s already: see it with `thole lab status --dir %s`, "
                  "remove it with `thole lab down`, or create another one with --dir",
                  lab->dir, name_quoted(lab->dir).text);
        return -EEXIST;
    }
    if (lab->life == LAB_DEAD) {
        fprintf(stderr,
                "the lab in %s had ended without `thole lab down`: its remains are removed, and "
                "its cluster stays\n",
                name_shown(lab->dir).text);
        lab_end(lab);
    }
    lab->host_count = 0;
    lab->node_count = 0;
    return 0;
}

/* Create the whole lab. After a failure no process, no network and no new file remains. */
static int make_lab(struct lab *lab, const struct up_arguments *arguments, struct fault *fault)
{
    static struct config config;
    bool is_new = false;
    int result = check_free(lab, fault);
    if (result != 0) {
        return result;
    }
    result = arguments->no_nodes ? add_hosts(lab, arguments, fault)
                                 : find_cluster(lab, arguments, &config, &is_new, fault);
    if (result == 0) {
        result = make_network(lab, arguments, fault);
    }
    if (result == 0 && !arguments->no_nodes) {
        result = make_nodes(lab, &config, fault);
    }
    /* A cluster that is only not healthy yet stays, so that the user can examine it. */
    if (result != 0 && fault->code != FAULT_UNAVAILABLE) {
        struct fault ignored = {0};
        lab_end(lab);
        if (is_new && lab_remove_files(lab, &ignored) != 0) {
            fprintf(stderr, "%s\n", ignored.text);
        }
    }
    return result;
}

static void print_lab(const struct lab *lab, const struct up_arguments *arguments)
{
    const char *dir = lab_arguments_dir(&arguments->lab);
    bool is_default = arguments->lab.dir == nullptr;
    const char *option = is_default ? "" : " --dir ";
    const struct name_text word = name_quoted(dir);
    const char *value = is_default ? "" : word.text;
    if (arguments->no_nodes) {
        printf("network of %u hosts in %s\n", lab->host_count, name_shown(lab->dir).text);
    } else {
        printf("%u nodes over %s in %s, the clients' host is `home`\n"
               "  thole lab shell%s%s               # thole append -c cluster.ini, ping, ...\n"
               "  thole lab status%s%s              # also: kill N, stop N, start N, pause N, cut "
               "N, lose P, flap N, heal, slow-disk N TIME\n"
               "  thole lab down%s%s\n",
               lab->node_count, lab->spec, name_shown(lab->dir).text, option, value, option, value,
               option, value);
    }
    (void)fflush(stdout);
}

/* Wait for a signal, then remove the lab; or for the end of the keeper, which removes it. */
static int hold(struct lab *lab, const sigset_t *signals)
{
    struct timespec look = {.tv_nsec = 200000000};
    lab_close(lab); /* Other commands need the lock. */
    while (sigtimedwait(signals, nullptr, &look) < 0) {
        if (!process_is_alive(lab->keeper)) {
            return 0; /* After `thole lab down`, or a crash. */
        }
    }
    struct fault fault = {0};
    char dir[PATH_MAX];
    (void)snprintf(dir, sizeof dir, "%s", lab->dir);
    if (lab_open(lab, dir, &fault) != 0) {
        return command_fail(&fault);
    }
    lab_end(lab);
    lab_close(lab);
    return 0;
}

static int up_run(void *context)
{
    const struct up_arguments *arguments = context;
    static struct lab lab;
    struct fault fault = {0};
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    const char *dir = lab_arguments_dir(&arguments->lab);
    if (lab_find_tools(&fault) != 0) {
        return command_fail(&fault);
    }
    bool made = mkdir(dir, 0755) == 0;
    if (!made && errno != EEXIST) {
        fault_set(&fault, FAULT_ENVIRONMENT, "cannot create the folder %.200s: %s", dir,
                  strerror(errno));
        return command_fail(&fault);
    }
    if (lab_open(&lab, dir, &fault) != 0) {
        return command_fail(&fault);
    }
    if (arguments->hold) {
        (void)sigprocmask(SIG_BLOCK, &signals, nullptr);
    }
    if (make_lab(&lab, arguments, &fault) != 0) {
        if (made && lab.life != LAB_ALIVE) {
            (void)rmdir(lab.dir);
        }
        lab_close(&lab);
        return command_fail(&fault);
    }
    print_lab(&lab, arguments);
    if (arguments->hold) {
        return hold(&lab, &signals);
    }
    lab_close(&lab);
    return 0;
}

/* ---- Removal. ---- */

static const struct option_row down_options[] = {
    OPTION_TABLE(lab_options),
    {"remove", nullptr, "Delete its configuration, key and data too",
     OPTION_SWITCH(struct up_arguments, remove)},
    {0},
};

static int down_run(void *context)
{
    const struct up_arguments *arguments = context;
    static struct lab lab;
    struct fault fault = {0};
    const char *dir = lab_arguments_dir(&arguments->lab);
    if (lab_open(&lab, dir, &fault) != 0) {
        return command_fail(&fault);
    }
    if (lab.life == LAB_NONE && !arguments->remove) {
        fault_set(&fault, FAULT_ENVIRONMENT, "no lab in %.200s: there is nothing to remove", dir);
        return command_fail(&fault);
    }
    if (lab.life != LAB_NONE) {
        lab_end(&lab);
    }
    int result = arguments->remove ? lab_check_files(&lab, &fault) : 0;
    if (arguments->remove && result == 0) {
        result = lab_remove_files(&lab, &fault);
    }
    lab_close(&lab);
    return result != 0 ? command_fail(&fault) : 0;
}

const struct command command_lab_up = {
    .name = "lab up",
    .summary = "Create a cluster on this machine for tests with faults",
    .help =
        "Create a cluster on this machine for tests with faults. Each node has a host of its own "
        "(a network namespace), clients have the host `home`, and a bridge joins all hosts. "
        "Returns when the cluster is healthy. An ordinary user's lab is in a user namespace; "
        "af_xdp needs root. All files are in DIR, and the network is invisible outside the lab. "
        "One process, the keeper, holds the lab: when it ends, the nodes and the network end too. "
        "The cluster encrypts with a new key in DIR, unless $THOLE_KEYS names a file or is `none`. "
        "If DIR holds the cluster of an earlier lab, that cluster starts again with its data."
        "\vExample:\n  thole lab up --net af_packet",
    .options = up_options,
    .arguments = &(struct up_arguments){.idle = IDLE_AUTO},
    .check = up_check,
    .run = up_run,
};

const struct command command_lab_down = {
    .name = "lab down",
    .summary = "Remove a lab",
    .help = "Remove a lab: stop its nodes cleanly, then all other processes on its hosts, then "
            "remove its network. The nodes' logs, cluster.ini and the key stay in DIR for the next "
            "`thole lab up`. After a crash of the lab this removes its remains."
            "\vExample:\n  thole lab down --remove",
    .options = down_options,
    .arguments = &(struct up_arguments){.lab.dir = nullptr},
    .run = down_run,
};
