/* ports.c: see ports.h.
 *
 * Invariant: nics[0 .. open_count) are open, so ports_close() works after any failure.
 */
#include "bench/ports/ports.h"

#include "bench/ports/veth.h"
#include "engine/base/clock.h"
#include "engine/tools/common/key_store.h"
#include "net/dpdk/client/shared_port.h"
#include "net/dpdk/nic_dpdk.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "net/dpdk/nic_dpdk_ring.h"
#include "net/udp/nic_socket.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t DPDK_PORTS_MAX = 32; /* RTE_MAX_ETHPORTS, as distributions build DPDK. */
constexpr uint32_t GREETINGS_MAX = 400; /* Rounds in which every port greets every other. */
constexpr int GREETING_NAP_NS = 5'000'000;
constexpr uint32_t LOOPBACK = 0x7f000001;
constexpr uint32_t IPV4_BASE = 0xc6120000; /* 198.18.0.N, reserved for benchmarks (RFC 2544). */
constexpr uint32_t CLIENT_HOST = 100;
constexpr uint32_t UDP_PORT = 7000;
#define NUMBER_MARK "%d"
#define OWN_NICS    ":p" NUMBER_MARK

static_assert(VOTERS_MAX + 1 <= VETH_COUNT_MAX, "every port has an interface");
static_assert(CLIENT_HOST > VOTERS_MAX, "the client's address is not a node's");

static uint32_t dpdk_port_count; /* Open in this process. Only the main thread opens such ports. */

/* ---- Specs. ---- */

/* Add the device of our own NICs: "af_xdp,mtu=3400" becomes "af_xdp:p%d,mtu=3400". Returns false
 * if the text names a device, or a port without NICs. */
static bool add_nics(const char *text, char *filled, size_t bytes)
{
    size_t name_bytes = strcspn(text, ",");
    bool packet = strncmp(text, "af_packet", name_bytes) == 0 && name_bytes == strlen("af_packet");
    bool xdp = strncmp(text, "af_xdp", name_bytes) == 0 && name_bytes == strlen("af_xdp");
    if (!packet && !xdp) {
        return false;
    }
    int length =
        snprintf(filled, bytes, "%.*s%s%s", (int)name_bytes, text, OWN_NICS, text + name_bytes);
    return length > 0 && (size_t)length < bytes;
}

bool ports_spec_parse(const char *text, struct ports_spec *spec)
{
    char filled[NIC_SPEC_BYTES];
    *spec = (struct ports_spec){.makes_nics = add_nics(text, filled, sizeof(filled))};
    if (!nic_spec_parse(spec->makes_nics ? filled : text, &spec->spec)) {
        return false;
    }
    (void)snprintf(spec->text, sizeof(spec->text), "%s", text);
    enum nic_kind kind = spec->spec.kind;
    if (kind == NIC_AF_PACKET || kind == NIC_AF_XDP) {
        const char *mark = strstr(spec->spec.device, NUMBER_MARK);
        return mark != nullptr && strchr(mark + 1, '%') == nullptr;
    }
    return kind == NIC_RING || kind == NIC_UDP; /* Nothing here connects ports of other kinds. */
}

/* The spec of one port: %d becomes its number. */
static struct nic_spec numbered_spec(const struct nic_spec *all, uint32_t number)
{
    struct nic_spec spec = *all;
    const char *mark = strstr(all->device, NUMBER_MARK);
    ASSERT(mark != nullptr);
    (void)snprintf(spec.device, sizeof(spec.device), "%.*s%u%s", (int)(mark - all->device),
                   all->device, number, mark + strlen(NUMBER_MARK));
    return spec;
}

bool ports_copies(const struct nic_spec *spec, struct ports_copies *copies)
{
    switch (spec->kind) {
    case NIC_RING:
    case NIC_PCI: /* The NIC reads and writes the buffers itself. */
        *copies = (struct ports_copies){.program = 1};
        return true;
    case NIC_UDP:
        *copies = (struct ports_copies){.kernel = 2};
        return true;
    case NIC_AF_PACKET: /* The kernel sends the pages of the socket's ring as they are. */
        *copies = (struct ports_copies){.program = 1, .driver = 2, .kernel = 1};
        return true;
    case NIC_AF_XDP: /* In copy mode, which every virtual NIC uses. */
    case NIC_TAP:
        *copies = (struct ports_copies){.program = 1, .kernel = 2};
        return true;
    case NIC_MEMIF:
    case NIC_VIRTIO: /* The switch copies a packet in and out. */
        *copies = (struct ports_copies){.program = 1, .driver = 2};
        return true;
    case NIC_VHOST:
    case NIC_VDEV:
        *copies = (struct ports_copies){.program = 1, .driver = 1};
        return spec->kind == NIC_VHOST ||
               strncmp(spec->device, "net_vhost", strlen("net_vhost")) == 0 ||
               strncmp(spec->device, "net_virtio_user", strlen("net_virtio_user")) == 0;
    }
    return false;
}

/* ---- Opening. ---- */

void ports_prepare_loop(const struct ports *ports, struct poll_loop_config *config)
{
    if (ports->spec.kind != NIC_UDP) {
        config->enter = nic_dpdk_thread_enter;
        config->leave = nic_dpdk_thread_leave;
    }
}

void ports_enter_thread(const struct ports *ports)
{
    if (ports->spec.kind != NIC_UDP) {
        nic_dpdk_thread_enter();
    }
}

int ports_start_loop(const struct ports *ports,
                     struct poll_loop *loop,
                     struct poll_loop_task task,
                     int event,
                     struct fault *fault)
{
    struct poll_loop_set set = {.task_count = 1,
                                .tasks = {task},
                                .fd_count = event < 0 ? 1 : 2,
                                .fds = {nic_wait_fd(ports->nics[0]), event},
                                .avoids_waste = true};
    ports_prepare_loop(ports, &loop->config);
    uint32_t number = poll_loop_add_set(loop, &set);
    ASSERT(number == 0);
    return poll_loop_start(loop, fault);
}

/* Open the next port. `port_count` is the number of all ports of this process. */
static int open_next(struct ports *ports,
                     const struct ports_one *config,
                     uint32_t port_count,
                     struct fault *fault)
{
    ASSERT(ports->spec.kind != NIC_RING);
    bool udp = ports->spec.kind == NIC_UDP;
    bool has_ipv6 = ip_is_v6(config->self.ip);
    for (uint32_t i = 0; i < config->peer_count; i++) {
        has_ipv6 = has_ipv6 || ip_is_v6(config->peers[i].ip);
    }
    if (!udp && has_ipv6) {
        return fault_set(fault, FAULT_USAGE,
                         "the port `%s` has only IPv4. Use the port `udp` for IPv6 addresses",
                         nic_kind_name(ports->spec.kind));
    }
    if (udp && ports->open_count == 0) {
        ports->bytes = ports->count * nic_socket_memory_bytes(NIC_RUN_BUFFERS);
        if (mem_open(&ports->mem, ports->bytes) != 0) {
            return fault_set(fault, FAULT_ENVIRONMENT, "no memory for %u sockets", ports->count);
        }
    }
    struct nic **nic = &ports->nics[ports->open_count];
    struct nic_socket_config socket = {
        .bind = config->self,
        .peers = config->peers,
        .peer_count = config->peer_count,
        .frame_bytes_min = config->frame_bytes_min,
        .run_buffers = NIC_RUN_BUFFERS,
    };
    struct nic_port_config port = {
        .spec = config->spec,
        .self = config->self,
        .frame_bytes_min = config->frame_bytes_min,
        .port_count = port_count,
        .connects = config->connects,
        .eal_argc = (uint32_t)config->eal.count,
        .eal_argv = config->eal.list,
    };
    int result = udp ? nic_socket_open(nic, &ports->mem, &socket, fault)
                     : nic_dpdk_port_open(nic, &port, fault);
    if (result == 0) {
        ports->addresses[ports->open_count++] = (*nic)->self;
        if (!udp) {
            dpdk_port_count++;
            ports->bytes += nic_dpdk_port_facts(*nic).memory_bytes;
        }
    }
    return result;
}

int ports_open_one(struct ports *ports, const struct ports_one *config, struct fault *fault)
{
    *ports = (struct ports){.spec = {.kind = NIC_UDP}, .count = 1};
    if (config->spec != nullptr) {
        ports->spec = *config->spec;
    }
    return open_next(ports, config, 0, fault);
}

void ports_adopt_channel(struct ports *ports, struct nic *channel)
{
    *ports = (struct ports){.spec = shared_port_facts(channel).spec,
                            .count = 1,
                            .open_count = 1,
                            .is_channel = true,
                            .nics = {channel},
                            .addresses = {channel->self}};
}

static int open_ring(struct ports *ports, const struct ports_config *config, struct fault *fault)
{
    struct nic_ring_config ring = {
        .addresses = ports->addresses,
        .count = ports->count,
        .frame_bytes_max = FRAME_BYTES_MAX,
        .set_count = config->set_count,
        .slots = config->slots,
        .buffers = config->slots == 0 ? 0 : config->slots * 2 - 1,
        .eal_argc = (uint32_t)config->eal.count,
        .eal_argv = config->eal.list,
    };
    int result = nic_dpdk_ring_open(ports->nics, &ring, fault);
    ports->open_count = result == 0 ? ports->count : 0;
    dpdk_port_count += ports->open_count;
    ports->bytes = nic_dpdk_ring_memory_bytes(&ring);
    return result;
}

/* Receive greetings at one port. Returns the set of senders, one bit for each port. */
static uint32_t receive_greetings(struct ports *ports, uint32_t receiver)
{
    uint32_t senders = 0;
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(ports->nics[receiver], frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        for (uint32_t j = 0; j < ports->count; j++) {
            senders |= nic_address_equal(frames[i].from, ports->addresses[j]) ? 1u << j : 0;
        }
    }
    nic_rx_release(ports->nics[receiver], frames, count);
    return senders;
}

static void send_greetings(struct ports *ports, uint32_t sender)
{
    static const uint8_t greeting[] = "thole";
    for (uint32_t i = 0; i < ports->count; i++) {
        struct nic_send send = {
            .to = ports->addresses[i], .head = greeting, .head_bytes = sizeof(greeting)};
        if (i != sender) {
            (void)nic_tx_burst(ports->nics[sender], &send, 1);
        }
    }
}

/* Exchange frames between all ports, so that no frame of the measurement has to wait for a MAC. */
static int connect_ports(struct ports *ports, struct fault *fault)
{
    uint32_t heard[VOTERS_MAX + 1] = {0};
    uint32_t missing = ports->count;
    for (uint32_t try = 0; try < GREETINGS_MAX && missing > 0; try++) {
        missing = 0;
        for (uint32_t i = 0; i < ports->count; i++) {
            send_greetings(ports, i);
        }
        clock_sleep_ns(GREETING_NAP_NS);
        for (uint32_t i = 0; i < ports->count; i++) {
            heard[i] |= 1u << i | receive_greetings(ports, i);
            missing += heard[i] + 1 != 1u << ports->count;
        }
    }
    for (uint32_t i = 0; i < ports->count; i++) {
        (void)receive_greetings(ports, i); /* Those that came too late. */
    }
    if (missing > 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "%u of %u ports do not hear all the others: their interfaces must be on one "
            "segment, up, with nothing between that filters (`bridge link`)",
            missing, ports->count);
    }
    return 0;
}

/* Open the ports one after the other, each on its own device. */
static int open_each(struct ports *ports, const struct ports_config *config, struct fault *fault)
{
    int result = 0;
    for (uint32_t i = 0; i < ports->count && result == 0; i++) {
        struct nic_spec spec = ports->spec;
        if (spec.kind != NIC_UDP) {
            spec = numbered_spec(&ports->spec, i < config->node_count ? i + 1 : 0);
        }
        struct ports_one one = {
            .spec = &spec,
            .self = ports->addresses[i],
            .frame_bytes_min = config->frame_bytes_min,
            .eal = config->eal,
        };
        result = open_next(ports, &one, ports->count, fault);
    }
    return result == 0 ? connect_ports(ports, fault) : result;
}

static int check_sets(const struct ports_config *config, struct fault *fault)
{
    enum nic_kind kind = config->spec->spec.kind;
    uint32_t sets_max = DPDK_PORTS_MAX / (config->node_count + 1);
    if (config->set_count > 1 && kind != NIC_RING && kind != NIC_UDP) {
        return fault_set(
            fault, FAULT_USAGE,
            "--net %s: groups in this process use ring or udp. For other ports, start nodes "
            "with groups, and measure them with -c",
            config->spec->text);
    }
    if (config->set_count > sets_max && kind == NIC_RING) {
        return fault_set(
            fault, FAULT_USAGE,
            "--groups %u: DPDK has %u ports in a process, enough for %u such groups over "
            "ring: give fewer groups or --nodes, or --net udp",
            config->set_count, DPDK_PORTS_MAX, sets_max);
    }
    return 0;
}

int ports_open(struct ports *ports, const struct ports_config *config, struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= VOTERS_MAX);
    const struct nic_spec *spec = &config->spec->spec;
    *ports = (struct ports){.spec = *spec, .count = config->node_count + 1};
    for (uint32_t i = 0; i < ports->count; i++) {
        uint32_t host = i < config->node_count ? i + 1 : CLIENT_HOST;
        ports->addresses[i] = spec->kind == NIC_UDP
                                  ? (struct nic_address){.ip = IP_V4(LOOPBACK)}
                                  : (struct nic_address){IP_V4(IPV4_BASE + host), UDP_PORT};
    }
    int result = check_sets(config, fault);
    if (result != 0) {
        return result;
    }
    if (spec->kind == NIC_RING) {
        return open_ring(ports, config, fault);
    }
    if (spec->kind == NIC_UDP && config->eal.count > 0) {
        return fault_set(fault, FAULT_USAGE,
                         "arguments after `--` are for DPDK, which the port udp does not use");
    }
    if (config->spec->makes_nics) {
        uint32_t mtu = spec->mtu == 0 ? PORT_MTU_DEFAULT : spec->mtu;
        result = veth_open(ports->count, mtu, spec->kind == NIC_AF_XDP, fault);
    }
    return result == 0 ? open_each(ports, config, fault) : result;
}

struct key_source {
    const struct seal_keys *drawn;
    const char *path; /* Of the key file, if no keys were drawn. */
};

static int give_keys(struct ports *ports,
                     uint32_t number,
                     struct key_source source,
                     struct port_owner owner,
                     struct fault *fault)
{
    ASSERT(number < ports->open_count);
    ASSERT(ports->keyed[number] == nullptr);
    struct nic **keyed = &ports->keyed[number];
    *keyed = ports->nics[number];
    int result = source.drawn != nullptr ? port_keys_set(keyed, source.drawn, owner, fault)
                                         : port_keys_load(keyed, source.path, owner, fault);
    if (seal_is_layer(*keyed)) {
        ports->bytes += seal_facts(*keyed).memory_bytes;
    }
    return result;
}

int ports_give_keys(struct ports *ports,
                    uint32_t number,
                    const char *path,
                    struct port_owner owner,
                    struct fault *fault)
{
    return give_keys(ports, number, (struct key_source){.path = path}, owner, fault);
}

static int draw_key(struct key_file *file, struct fault *fault)
{
    struct key_lines lines = {};
    int result = key_lines_draw(&lines, KEY_NAME_NODES, NIC_ROLE_NODE, fault);
    if (result == 0) {
        lines.text[lines.bytes - 1] = '\0'; /* In place of the line end. */
        result = key_file_open_text(file, lines.text, fault);
    }
    key_lines_close(&lines);
    return result;
}

int ports_give_all_keys(struct ports *ports, uint64_t cluster, struct fault *fault)
{
    const struct key_choice choice = key_file_choose(nullptr);
    struct key_file drawn = {};
    int result = choice.origin == KEY_ORIGIN_DEFAULT ? draw_key(&drawn, fault) : 0;
    for (uint32_t i = 0; i < ports->open_count && result == 0; i++) {
        const struct port_owner owner = {cluster, (uint8_t)(i + 1 < ports->open_count ? i + 1 : 0)};
        result = give_keys(ports, i, (struct key_source){drawn.keys, choice.path}, owner, fault);
    }
    key_file_close(&drawn);
    return result;
}

void ports_close(struct ports *ports)
{
    for (uint32_t i = 0; i < ports->open_count; i++) {
        nic_close(ports->keyed[i] != nullptr ? ports->keyed[i] : ports->nics[i]);
        ports->keyed[i] = nullptr;
    }
    if (ports->open_count > 0 && ports->spec.kind != NIC_UDP && !ports->is_channel) {
        dpdk_port_count -= ports->open_count;
        if (dpdk_port_count == 0) {
            nic_dpdk_stop();
        }
    }
    ports->open_count = 0;
    mem_close(&ports->mem);
}

uint32_t ports_mtu(const struct ports *ports)
{
    ASSERT(ports->open_count > 0);
    const struct nic *nic = ports->nics[ports->open_count - 1];
    if (ports->spec.kind == NIC_RING) {
        return 0;
    }
    if (ports->is_channel) {
        return shared_port_facts(nic).mtu;
    }
    return ports->spec.kind == NIC_UDP ? nic_socket_facts(nic).mtu_bytes
                                       : nic_dpdk_port_facts(nic).mtu;
}

struct xdp_mode ports_xdp_mode(const struct ports *ports)
{
    ASSERT(ports->open_count > 0);
    const struct nic *nic = ports->nics[ports->open_count - 1];
    if (ports->spec.kind != NIC_AF_XDP) {
        return (struct xdp_mode){0};
    }
    return ports->is_channel ? shared_port_facts(nic).xdp : nic_dpdk_port_facts(nic).xdp;
}

uint32_t ports_loopback_mtu(void)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return 0;
    }
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_port = htons(UDP_PORT), .sin_addr.s_addr = htonl(LOOPBACK)};
    int mtu = 0;
    socklen_t bytes = sizeof(mtu);
    bool known = connect(fd, (const struct sockaddr *)&to, sizeof(to)) == 0 &&
                 getsockopt(fd, IPPROTO_IP, IP_MTU, &mtu, &bytes) == 0;
    (void)close(fd);
    return known ? (uint32_t)mtu : 0;
}

bool ports_address_is_local(struct nic_address address)
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    struct sockaddr_in local = {.sin_family = AF_INET,
                                .sin_addr.s_addr = htonl(ip_to_v4(address.ip))};
    bool bound = bind(fd, (const struct sockaddr *)&local, sizeof(local)) == 0;
    (void)close(fd);
    return bound;
}
