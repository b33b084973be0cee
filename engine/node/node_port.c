/* node_port.c: open the ports of a node's groups, describe them, and end their captures. */
#define _DEFAULT_SOURCE /* syscall() */
#include "engine/node/internal.h"

#include "engine/base/text/name.h"
#include "engine/config/host_names.h"
#include "engine/identity/node_mark.h"
#include "engine/os/host.h"
#include "engine/wire/layout.h"
#include "engine/wire/seal_frames.h"
#include "net/dpdk/nic_dpdk_capture.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "net/kernel/filter.h"
#include "net/kernel/pci_nic.h"
#include "net/udp/nic_socket.h"

#include <linux/mempolicy.h>
#include <signal.h>
#include <stddef.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Open vSwitch tries to connect once a second. */
constexpr uint32_t PEER_REPORT_NS = 2'000'000'000;
constexpr uint32_t ARP_REPORT_NS = 2'000'000'000;

/* The words with which every frame of this cluster begins. */
static struct nic_accept cluster_accept(const struct config *cluster)
{
    static const uint32_t magic = WIRE_MAGIC;
    uint8_t id[sizeof(uint64_t)];
    memcpy(id, &cluster->cluster, sizeof id);
    struct nic_accept accept = {.bytes_min = FRAME_BYTES_MIN, .word_count = 3};
    accept.words[0].offset = offsetof(struct header_layout, magic);
    memcpy(accept.words[0].bytes, &magic, sizeof magic);
    for (uint32_t i = 0; i < 2; i++) {
        struct nic_accept_word *word = &accept.words[1 + i];
        uint32_t at = i * (uint32_t)sizeof word->bytes;
        word->offset = (uint32_t)offsetof(struct header_layout, cluster) + at;
        memcpy(word->bytes, id + at, sizeof word->bytes);
    }
    return accept;
}

static struct nic_address listen_address(const struct node *node)
{
    return config_listen_address(node->config.self, node->config.spec->kind);
}

static int open_socket(struct node *node, struct fault *fault)
{
    /* Keys hide neither field. A WELCOME names no sender, but only nodes send one. */
    static const struct filter_clients clients = {
        .node_offset = offsetof(struct header_layout, from),
        .kind_offset = offsetof(struct header_layout, kind),
        .node_kind = WIRE_WELCOME,
    };
    const struct config *cluster = node->config.cluster;
    struct nic_address peers[NODES_MAX];
    uint32_t peer_count = 0;
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (&cluster->nodes[i] != node->config.self) {
            peers[peer_count++] = cluster->nodes[i].address;
        }
    }
    struct nic_socket_config config = {
        .bind = listen_address(node),
        .source = ip_is_any(listen_address(node).ip) ? node->config.self->address.ip : IP_NONE,
        .accept = cluster_accept(cluster),
        .clients = &clients,
        .peers = peers,
        .peer_count = peer_count,
        .frame_bytes_min = node_frame_bytes_min(),
        .run_buffers = NIC_RUN_BUFFERS,
    };
    return nic_socket_open(&node->nic, &node->mem, &config, fault);
}

static bool is_socket(const struct node *node)
{
    ASSERT(node->config.spec->kind != NIC_RING);
    return node->config.spec->kind == NIC_UDP;
}

bool node_has_eal(const struct node *node)
{
    return !is_socket(node) || node->config.pcap != nullptr;
}

/* Later threads inherit the policy. A kernel without NUMA refuses it, and needs none. */
void node_port_prefer_memory(const struct node *node)
{
    int numa_node = pci_nic_numa_node("", node->config.spec);
    if (numa_node != NO_NUMA_NODE) {
        unsigned long nodes = 1ul << numa_node;
        (void)syscall(SYS_set_mempolicy, MPOL_PREFERRED, &nodes, HOST_NUMA_NODES_MAX + 1ul);
    }
}

/* The main thread has blocked these signals, and takes them only after the start. */
static bool is_asked_to_stop(void)
{
    sigset_t pending;
    return sigpending(&pending) == 0 &&
           (sigismember(&pending, SIGTERM) == 1 || sigismember(&pending, SIGINT) == 1);
}

struct peer_wait {
    const struct node_config *config;
    bool is_reported;
};

static bool waits_for_peer(void *context, uint64_t waited_ns)
{
    struct peer_wait *wait = context;
    const struct nic_spec *spec = wait->config->spec;
    if (!wait->is_reported && waited_ns >= PEER_REPORT_NS) {
        wait->is_reported = true;
        fprintf(stderr, "node %u waits for the switch at the other end of its port `%s:%s`\n",
                wait->config->self->id, nic_kind_name(spec->kind), spec->device);
    }
    return !is_asked_to_stop();
}

/* A mark only improves the messages of other programs, so a sandbox may forbid it. */
static void mark_port(struct node *node, enum node_mark mark)
{
    ASSERT(node->port_mark_count < NODE_MARKS);
    int fd = node_mark_open(mark, node->config.cluster, node->config.self);
    if (fd >= 0) {
        node->port_marks[node->port_mark_count++] = fd;
    }
}

static void unmark_port(struct node *node)
{
    while (node->port_mark_count > 0) {
        (void)close(node->port_marks[--node->port_mark_count]);
    }
}

/* One device, with a queue for each group. */
static int open_device(struct node *nodes, uint32_t count, struct fault *fault)
{
    static_assert(GROUPS_MAX <= PORT_QUEUES_MAX, "each group has a queue");
    struct nic_queue_config queues[GROUPS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        if (nodes->config.spec->kind != NIC_TAP) { /* A tap is itself a path from the kernel. */
            mark_port(&nodes[i], NODE_MARK_BYPASS);
        }
        queues[i] = (struct nic_queue_config){
            .udp_port = listen_address(&nodes[i]).port,
            .accept = cluster_accept(nodes[i].config.cluster),
            .cpu = nodes[i].config.cpu,
        };
    }
    const struct node_config *first = &nodes[0].config;
    struct nic_port_config config = {
        .spec = first->spec,
        .self = listen_address(&nodes[0]),
        .accept = queues[0].accept,
        .queues = queues,
        .queue_count = count > 1 ? count : 0,
        .frame_bytes_min = node_frame_bytes_min(),
        .capture = first->pcap,
        .eal_argc = first->eal_argc,
        .eal_argv = first->eal_argv,
        .patience = {waits_for_peer, &(struct peer_wait){first}},
    };
    struct nic *nics[GROUPS_MAX];
    int result = nic_dpdk_port_open(nics, &config, fault);
    for (uint32_t i = 0; i < count; i++) {
        if (result == 0) {
            nodes[i].nic = nics[i];
        } else {
            unmark_port(&nodes[i]);
        }
    }
    return result == -ETIMEDOUT && is_asked_to_stop() ? -ECANCELED : result;
}

int node_device_open(struct node *nodes, uint32_t count, struct fault *fault)
{
    int result = config_host_check_family(nodes->config.self, nodes->config.spec->kind, fault);
    return result != 0 || is_socket(nodes) ? result : open_device(nodes, count, fault);
}

int node_port_open(struct node *node, struct fault *fault)
{
    int result = is_socket(node) ? open_socket(node, fault) : 0;
    if (result == 0) {
        mark_port(node, NODE_MARK_RUNNING);
    }
    if (!is_socket(node) && nic_dpdk_port_facts(node->nic).shares_address) {
        mark_port(node, NODE_MARK_SHARED);
    }
    if (result == 0 && node->config.pcap != nullptr) {
        result = nic_dpdk_capture_open(&node->capture, node->nic, node->config.pcap, fault);
    }
    const struct port_owner owner = {node->config.cluster->cluster, node->config.self->id};
    return result != 0 ? result : key_watch_wrap(&node->keyed, node->nic, owner, fault);
}

int node_port_second_fd(const struct node *node)
{
    return is_socket(node) ? nic_socket_facts(node->nic).clients_fd : -1;
}

/* The clients of a direct link come and go. */
static void report_link(struct node *node)
{
    enum nic_kind kind = node->config.spec->kind;
    bool lacks_link = !nic_kind_is_direct(kind) && !nic_dpdk_port_has_link(node->nic);
    if (lacks_link && !node->lacks_link) {
        fprintf(node->out, "port has no link: node %u is cut off until its %s returns\n",
                node->config.self->id, kind == NIC_VIRTIO ? "switch" : "link");
    } else if (!lacks_link && node->lacks_link) {
        fprintf(node->out, "port has its link again\n");
    }
    node->lacks_link = lacks_link;
}

/* The node goes on, because a new start would refuse the interface. One that began with fewer
 * queues than the interface has rules of the NIC, which still apply. */
static void report_queues(struct node *node)
{
    const char *device = node->config.spec->device;
    uint32_t count = nic_dpdk_port_interface_queues(node->nic);
    bool misses_queues = count > node->loop_count && !nic_dpdk_port_facts(node->nic).needs_steering;
    if (misses_queues && !node->misses_queues) {
        fprintf(node->out,
                "port loses packets: %s now spreads them over %u queues, and the node reads %u. "
                "Undo that with `ethtool -L %s combined %u`\n",
                device, count, node->loop_count, name_quoted(device).text, node->loop_count);
    } else if (!misses_queues && node->misses_queues) {
        fprintf(node->out, "port reads all queues of %s again\n", device);
    }
    node->misses_queues = misses_queues;
}

void node_port_watch(struct node *node)
{
    bool is_stopped = node_state(node) == NODE_STOPPED;
    if (!is_socket(node)) {
        nic_dpdk_port_set_unpolled(node->nic, is_stopped);
        report_link(node);
        report_queues(node);
    } else if (is_stopped && poll_loop_stage(&node->loop) == POLL_LOOP_ENDED) {
        node_port_close(node); /* Another process can now run the group. */
    }
}

static const char *arp_advice(const struct node *node, uint32_t ipv4, uint32_t hop)
{
    if (hop != ipv4) {
        return "Check that gateway";
    }
    if (nic_dpdk_port_has_ipv6_gateway(node->nic, ipv4)) {
        return "Its route has an IPv6 gateway, which this port cannot use: add a route through an "
               "IPv4 gateway, or use the port `udp`";
    }
    return nic_dpdk_port_facts(node->nic).shares_address
               ? "If it runs in another subnet, the interface needs a route through a gateway"
               : "If it runs in another subnet, the port's spec needs `,gateway=A.B.C.D/N`";
}

void node_port_report_arp(struct node *node)
{
    const struct config *cluster = node->config.cluster;
    for (uint32_t i = 0; i < cluster->node_count && !is_socket(node); i++) {
        const struct config_node *peer = &cluster->nodes[i];
        if (!ip_is_set(peer->address.ip) || (node->arp_reported >> peer->id & 1) != 0 ||
            node->nic->link_is_down) {
            continue;
        }
        uint32_t ipv4 = ip_to_v4(peer->address.ip);
        uint32_t hop = nic_dpdk_port_silent_hop(node->nic, ipv4, ARP_REPORT_NS);
        if (hop != 0) {
            node->arp_reported |= 1ull << peer->id;
            fprintf(node->out, "port cannot reach node %u: %s answers no ARP. %s\n", peer->id,
                    ip_text(ip_from_v4(hop), (char[IP_TEXT_BYTES]){}), arp_advice(node, ipv4, hop));
        }
    }
}

void node_port_describe(const struct node *node, struct report *report)
{
    const struct nic_spec *spec = node->config.spec;
    char text[STATS_TEXT_MAX + 1];
    (void)snprintf(text, sizeof text, "%s%s%.50s", nic_kind_name(spec->kind),
                   spec->device[0] == '\0' ? "" : ":", spec->device);
    report_set_text(report, REPORT_port_spec, text);
    if (is_socket(node)) {
        struct nic_socket_facts facts = nic_socket_facts(node->nic);
        report_set(report, REPORT_port_mtu, facts.mtu_bytes);
        report_set(report, REPORT_port_rx_buffer_bytes, facts.rx_buffer_bytes);
        report_set(report, REPORT_port_tx_buffer_bytes, facts.tx_buffer_bytes);
        return;
    }
    struct nic_port_facts facts = nic_dpdk_port_facts(node->nic);
    (void)snprintf(text, sizeof text, "%02x:%02x:%02x:%02x:%02x:%02x", facts.mac[0], facts.mac[1],
                   facts.mac[2], facts.mac[3], facts.mac[4], facts.mac[5]);
    report_set_text(report, REPORT_port_driver, facts.driver);
    report_set_text(report, REPORT_port_mac, text);
    if (spec->kind == NIC_AF_XDP) {
        report_set_text(report, REPORT_port_xdp, xdp_mode_text(&facts.xdp, text));
    }
    report_set(report, REPORT_port_mtu, facts.mtu);
    report_set(report, REPORT_port_memory_bytes, facts.memory_bytes);
}

static void print_numa(const struct node *node, int buffers_node, FILE *out)
{
    char cpus[HOST_LIST_BYTES];
    int nic_node = pci_nic_numa_node("", node->config.spec);
    host_numa_cpus(nic_node, cpus);
    fprintf(out, "port has its NIC on NUMA node %d, and its buffers on %d", nic_node, buffers_node);
    if (node->config.cpu >= 0 && cpus[0] != '\0' && !host_list_has(cpus, node->config.cpu)) {
        fprintf(out, "; --cpu %d is on another one, and slower than any of %s", node->config.cpu,
                cpus);
    }
    fputc('\n', out);
}

static void print_steering(const struct node *node, uint32_t queue, FILE *out)
{
    const struct nic_spec *spec = node->config.spec;
    fprintf(out,
            "port receives only on queue %u of %s. The NIC must steer the node's packets there: "
            "`ethtool -K %s ntuple on; ethtool -N %s flow-type udp4 dst-port %u action %u`\n",
            queue, spec->device, name_quoted(spec->device).text, name_quoted(spec->device).text,
            node->nic->self.port, queue);
}

static void print_nic_steering(enum nic_steering steering, FILE *out)
{
    static const char *const texts[] = {
        [NIC_NOT_STEERED] = "has no steering: this group's packets may pass through other threads",
        [NIC_STEERED_BY_RULE] = "steers this group's packets by a flow rule",
        [NIC_STEERED_BY_HASH] = "steers this group's packets by a hash of the UDP port",
    };
    fprintf(out, "port %s\n", texts[steering]);
}

static void print_cipher(struct seal_facts facts, FILE *out)
{
    if (facts.encrypts) {
        fprintf(out, "port encrypts with %s of %s\n", facts.has_aes ? "AES-GCM" : "ChaChaPoly",
                facts.has_bulk_aes ? "intel-ipsec-mb" : "libsodium");
    }
}

void node_port_print(const struct node *node, FILE *out)
{
    if (seal_is_layer(node->keyed.nic)) {
        print_cipher(seal_facts(node->keyed.nic), out);
    }
    if (node->config.self->listen.port != 0) {
        char address[NIC_ADDRESS_BYTES];
        fprintf(out, "port listens on %s\n", nic_address_text(node->nic->self, address));
    }
    if (is_socket(node)) {
        return;
    }
    struct nic_port_facts facts = nic_dpdk_port_facts(node->nic);
    fprintf(
        out,
        "port %s:%s driver %s mac %02x:%02x:%02x:%02x:%02x:%02x mtu %u, buffers of %llu KiB%s\n",
        nic_kind_name(node->config.spec->kind), node->config.spec->device, facts.driver,
        facts.mac[0], facts.mac[1], facts.mac[2], facts.mac[3], facts.mac[4], facts.mac[5],
        facts.mtu, (unsigned long long)(facts.memory_bytes >> 10),
        facts.is_zero_copy ? ", zero copy" : "");
    if (facts.xdp.is_generic) {
        fprintf(out, "port uses generic XDP, the slowest mode: %s", facts.xdp.cause);
        fprintf(out, facts.xdp.remedy[0] != '\0' ? ". Before the next start, run `%s`\n" : "%s\n",
                facts.xdp.remedy);
    }
    if (facts.shares_address) {
        fprintf(out, "port shares the kernel's address, and takes only UDP port %u\n",
                node->nic->self.port);
    }
    if (facts.numa_node != NO_NUMA_NODE) {
        print_numa(node, facts.numa_node, out);
    }
    if (node->loop_count > 1 && node->config.spec->kind == NIC_PCI) {
        print_nic_steering(facts.steering, out);
    }
    if (facts.needs_steering) {
        print_steering(node, facts.queue, out);
    }
    if (node->nic->link_is_down && !nic_kind_is_direct(node->config.spec->kind)) {
        fprintf(out, "port has no link, so it could not check that its address is free\n");
    }
}

static void print_counters(const struct node *node, FILE *out)
{
    const struct nic_counters *counters = &node->nic->counters;
    uint64_t values[sizeof(*counters) / sizeof(uint64_t)];
    memcpy(values, counters, sizeof values);
    fprintf(out, "port counted:");
    for (uint32_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        if (values[i] > 0) {
            fprintf(out, " %s %llu", nic_counter_names[i], (unsigned long long)values[i]);
        }
    }
    fprintf(out, "\n");
}

bool node_port_is_blocked(const struct node *node)
{
    return !is_socket(node) && nic_dpdk_port_failure(node->nic) == NIC_PORT_BLOCKED;
}

bool node_port_has_failed(const struct node *node, struct fault *fault)
{
    static const char *const causes[] = {
        [NIC_PORT_MUTE] = "has sent none of its packets for seconds, although its link is up",
        [NIC_PORT_BLOCKED] = "has been within one call to send for seconds",
        [NIC_PORT_RESET] = "has a NIC that asks for a reset",
        [NIC_PORT_REMOVED] =
            "has lost its NIC or interface, or may no longer connect to its switch",
        [NIC_PORT_READDRESSED] = "has an interface whose addresses have changed",
    };
    enum nic_port_failure failure =
        is_socket(node) ? NIC_PORT_WORKS : nic_dpdk_port_failure(node->nic);
    if (failure != NIC_PORT_WORKS) {
        fault_set(fault, FAULT_INTERNAL,
                  "node %u has stopped: its port `%s:%s` %s. Start it again, as its service does. "
                  "If that recurs, see the kernel's log (`dmesg`), and add `-- --log-level=info`",
                  node->config.self->id, nic_kind_name(node->config.spec->kind),
                  node->config.spec->device, causes[failure]);
    }
    return failure != NIC_PORT_WORKS;
}

static void print_capture(const struct node *node, const struct capture_report *report, FILE *out)
{
    fprintf(out, "capture %s: %llu packets in %llu bytes", name_shown(node->config.pcap->path).text,
            (unsigned long long)report->written, (unsigned long long)report->file_bytes);
    if (report->dropped_behind > 0) {
        fprintf(out, ", %llu missed while its writer was behind",
                (unsigned long long)report->dropped_behind);
    }
    if (report->error != 0) {
        fprintf(out, ", %llu missed after writing it failed: %s",
                (unsigned long long)report->dropped_full, strerror(report->error));
    } else if (report->dropped_full > 0) {
        fprintf(out, ", %llu missed after it was full: `,size=` allows more",
                (unsigned long long)report->dropped_full);
    }
    fprintf(out, "\n");
}

void node_port_close(struct node *node)
{
    if (node->nic == nullptr) {
        return;
    }
    if (node_was_opened(node)) {
        print_counters(node, node->out);
    }
    if (node->capture != nullptr) {
        struct capture_report report;
        nic_dpdk_capture_close(node->capture, node->nic, &report);
        node->capture = nullptr;
        print_capture(node, &report, node->out);
    }
    unmark_port(node);
    key_watch_unwrap(&node->keyed);
    nic_close(node->nic);
    node->nic = nullptr;
}
