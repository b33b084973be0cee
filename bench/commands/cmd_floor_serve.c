/* cmd_floor_serve.c: `thole floor serve`: the commit floor beside one node of a cluster. */
#include "bench/bench.h"
#include "bench/floor/floor_addresses.h"
#include "bench/floor/floor_server.h"
#include "bench/options/options.h"
#include "engine/node/polling_thread.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr int NAP_MS = 100;

struct serve_arguments {
    const char *path;
    uint8_t node;
    struct floor_addresses servers;
    struct nic_spec net;
    const char *folder; /* nullptr: the node's data. */
    enum idle_mode idle;
    int cpu;
    struct option_words eal;
};

static const struct option_row serve_options[] = {
    OPTION_CONFIG(struct serve_arguments, path),
    {"node", "N", "The node beside which this server runs",
     OPTION_NODE(struct serve_arguments, node)},
    {"servers", "LIST", "All floor servers: " FLOOR_ADDRESSES_FORM,
     OPTION_READ(struct serve_arguments, servers, floor_addresses_read)},
    {"net", "SPEC", "This server's port, such as af_xdp:eth2; not the node's device (udp)",
     OPTION_READ(struct serve_arguments, net, options_read_port)},
    {"dir", "DIR", "Write in this folder (the node's data folder)",
     OPTION_TEXT(struct serve_arguments, folder)},
    {"idle", "MODE", "As that of the node: auto, spin, yield, block or sleep (auto)",
     OPTION_CHOICE(struct serve_arguments, idle, idle_mode_names)},
    {"cpu", "N", "Pin the poll loop to this CPU (any)",
     OPTION_NUMBER(struct serve_arguments, cpu, 0, HOST_CPUS_MAX - 1)},
    OPTION_REST(struct serve_arguments, eal),
    {0},
};

static int serve_check(void *context, struct fault *fault)
{
    const struct serve_arguments *arguments = context;
    if (arguments->node == 0 || !floor_addresses_are_given(&arguments->servers)) {
        return option_refuse(fault, "give --node and --servers, such as --node 1 --servers 7150");
    }
    if (arguments->net.kind != NIC_UDP && arguments->servers.port != 0) {
        return option_refuse(fault, "--net: a DPDK port needs an IP address of its own: give "
                                    "--servers with HOST:PORT for each node");
    }
    if (arguments->net.kind == NIC_UDP && arguments->eal.count > 0) {
        return option_refuse(fault,
                             "arguments after `--` are for DPDK, which the port udp does not use");
    }
    return 0;
}

static int configure(const struct serve_arguments *arguments,
                     struct floor_server_config *config,
                     struct fault *fault)
{
    static struct config cluster; /* `config` points into it. */
    if (config_load(&cluster, arguments->path, fault) != 0 ||
        config_check_voters(&cluster, arguments->path, fault) != 0) {
        return fault_errno(fault);
    }
    struct floor_config floor = floor_config_of(&cluster, arguments->node);
    const struct config_node *node = &cluster.nodes[floor.leader];
    if (node->id != arguments->node) {
        return fault_set(fault, FAULT_USAGE, "--node: %.256s has no [node %u]", arguments->path,
                         arguments->node);
    }
    const char *folder = arguments->folder != nullptr ? arguments->folder : node->data;
    struct disk_device device = {.interrupt_cpu = -1};
    if (floor.durable) {
        struct stat status;
        if (stat(folder, &status) != 0 || !S_ISDIR(status.st_mode)) {
            return fault_set(fault, FAULT_ENVIRONMENT,
                             "`%.256s` is no folder: give --dir with one on the disk of node %u",
                             folder, arguments->node);
        }
        disk_device_read(&device, folder);
    }
    int result =
        floor_addresses_expand(&arguments->servers, &cluster, "servers", floor.addresses, fault);
    int cpu = arguments->cpu;
    *config = (struct floor_server_config){
        .floor = floor,
        .port = {.spec = &arguments->net, .eal = arguments->eal},
        .folder = folder,
        .loop = {.cpu = cpu,
                 .idle = arguments->idle,
                 .common_cpu = cpu >= 0 ? -1 : polling_thread_common_cpu(device.interrupt_cpu),
                 .exclusive_core =
                     poll_loop_cpu_is_own(cpu, false, floor.durable ? &device : nullptr)},
    };
    if (node->listen.port != 0 && arguments->net.kind == NIC_UDP &&
        ip_equal(floor.addresses[floor.leader].ip, node->address.ip)) {
        config->listen = &node->listen;
    }
    return result;
}

static int serve_run(void *context)
{
    static struct floor_server server; /* Too large for the stack. */
    const struct serve_arguments *arguments = context;
    struct floor_server_config config = {0};
    struct fault fault = {0};
    if (configure(arguments, &config, &fault) != 0) {
        return command_fail(&fault);
    }
    const volatile sig_atomic_t *interrupted = options_catch_interrupts();
    int code = floor_server_open(&server, &config, &fault);
    if (code == 0) {
        char address[NIC_ADDRESS_BYTES];
        floor_server_begin(&server);
        fprintf(stderr, "serving the floor of node %u at %s over %s pid %ld\n", arguments->node,
                nic_address_text(config.floor.addresses[config.floor.leader], address),
                nic_kind_name(arguments->net.kind), (long)getpid());
    }
    while (code == 0 && *interrupted == 0) {
        (void)poll(nullptr, 0, NAP_MS); /* A signal ends it. */
    }
    floor_server_close(&server);
    return code == 0 ? 0 : command_fail(&fault);
}

const struct command command_floor_serve = {
    .name = "floor serve",
    .summary = "Serve the floor of a commit beside a node",
    .usage = "[-c FILE] --node N --servers LIST [-- EAL ARGUMENTS]",
    .help = "Do what this node does for a commit, but without the engine, until SIGTERM. With such "
            "a server beside each node, `thole bench run -c FILE --floor-servers LIST` measures "
            "the floor across their machines.\n\n"
            "The server writes only its own file of 16 MiB, which has no name. It answers every "
            "sender that knows the cluster's id, with no more bytes than it got."
            "\vExample:\n  thole floor serve -c cluster.ini --node 1 --servers 7150",
    .options = serve_options,
    .arguments = &(struct serve_arguments){.net.kind = NIC_UDP, .idle = IDLE_AUTO, .cpu = -1},
    .check = serve_check,
    .run = serve_run,
};
