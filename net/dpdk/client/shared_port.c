/* shared_port.c: see shared_port.h.
 *
 * Mutexes are taken in this order: that of the table, that of the devices, that of a queue.
 */
#define _GNU_SOURCE /* pthread_setname_np() */
#include "net/dpdk/client/shared_port.h"

#include "engine/base/clock.h"
#include "net/dpdk/client/endpoint.h"
#include "net/dpdk/nic_dpdk_watch.h"
#include "net/kernel/link_socket.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* Open at the same time. EAL reserves addresses for all at its start. */
constexpr uint32_t PORTS_MAX = 4;

constexpr uint32_t TURN_NS = 1'500'000'000; /* Open vSwitch tries to connect once a second. */
constexpr uint32_t XDP_RETRIES = 20;

struct shared_port {
    struct client_port_config config;
    struct link_end link; /* The application may change its working directory. */
    uint32_t number;      /* In the table. */
    uint32_t endpoint_count;
    struct nic_port_facts facts; /* Of its first open. */
    pthread_t thread;
    sem_t done; /* With the first open. */
    _Atomic bool must_stop;
    int event_fd; /* Ends the thread's wait. */
    int result;   /* Of the first open, like `fault`. */
    struct fault fault;
    uint32_t queue_count;
    struct shared_queue queues[];
};

static pthread_mutex_t table_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct shared_port *table[PORTS_MAX];
static pthread_mutex_t devices_mutex = PTHREAD_MUTEX_INITIALIZER; /* To open or close one. */
static _Atomic uint32_t devices_waiting; /* Threads that want that mutex. */
static _Atomic pid_t owner;              /* The process that has used the table; 0: none. */

/* ---- The port's thread ---- */

/* DPDK finds a NIC only when EAL starts, so a NIC stays open until the process ends. */
static bool is_pci(const struct shared_port *port)
{
    return port->config.spec.kind == NIC_PCI;
}

static void devices_lock(void)
{
    devices_waiting++;
    (void)pthread_mutex_lock(&devices_mutex);
    devices_waiting--;
}

/* A later open keeps its place at a stopped peer, unless it holds up another port. */
static bool is_patient(void *context, uint64_t waited_ns)
{
    struct shared_port *port = context;
    if (port->facts.mtu == 0) { /* The first open. */
        return waited_ns < PORT_LINK_WAIT_NS;
    }
    return (waited_ns < TURN_NS || devices_waiting == 0) && !port->must_stop;
}

static int device_open(struct shared_port *port, struct fault *fault)
{
    const struct client_port_config *client = &port->config;
    struct nic_queue_config queues[PORT_QUEUES_MAX];
    for (uint32_t i = 0; i < port->queue_count; i++) {
        queues[i] = (struct nic_queue_config){.udp_port = port->queues[i].udp_port, .cpu = -1};
    }
    /* The endpoints keep the size of their frames, so a later open needs at least the same. */
    uint32_t frame_bytes = port->queues[0].frame_bytes_max;
    const struct nic_port_config config = {
        .spec = &client->spec,
        .self = {IP_V4(client->ipv4), queues[0].udp_port},
        .queues = queues,
        .queue_count = port->queue_count,
        .frame_bytes_min = frame_bytes != 0 ? frame_bytes : client->frame_bytes_min,
        .port_count = is_pci(port) ? 1 : PORTS_MAX,
        .eal_argc = client->eal_argc,
        .eal_argv = client->eal_argv,
        .peers = client->peers,
        .peer_count = client->peer_count,
        .link = &port->link,
        .patience = {is_patient, port},
        .is_for_clients = true,
    };
    struct nic *nics[PORT_QUEUES_MAX];
    devices_lock();
    int result = nic_dpdk_port_open(nics, &config, fault);
    (void)pthread_mutex_unlock(&devices_mutex);
    for (uint32_t i = 0; i < port->queue_count && result == 0; i++) {
        shared_queue_attach(&port->queues[i], nics[i]);
    }
    return result;
}

/* The kernel frees the queue of an AF_XDP socket some time after the socket's close. The driver
 * reports a busy queue as EINVAL, like its other failures. */
static int first_open(struct shared_port *port)
{
    int result = device_open(port, &port->fault);
    bool may_be_busy = port->config.spec.kind == NIC_AF_XDP &&
                       port->fault.code == FAULT_ENVIRONMENT && port->fault.remedy[0] == '\0';
    for (uint32_t i = 0; may_be_busy && result == -EINVAL && i < XDP_RETRIES; i++) {
        clock_sleep_ns(PORT_CHECK_NS);
        result = device_open(port, &port->fault);
    }
    return result;
}

static void device_close(struct shared_port *port)
{
    devices_lock();
    for (uint32_t i = 0; i < port->queue_count; i++) {
        nic_close(shared_queue_detach(&port->queues[i]));
    }
    (void)pthread_mutex_unlock(&devices_mutex);
}

/* Wait for `event_fd` and the first `count` of `wanted`, which has room for one more. */
static void
wait_for_turn(struct shared_port *port, struct pollfd *wanted, uint32_t count, uint64_t timeout_ns)
{
    wanted[count] = (struct pollfd){.fd = port->event_fd, .events = POLLIN};
    bool has_error = poll(wanted, count + 1, (int)(timeout_ns / NS_PER_MS)) < 0;
    if (wanted[count].revents != 0) {
        (void)eventfd_read(port->event_fd, &(eventfd_t){0});
    }
    for (uint32_t i = 0; i < count; i++) {
        has_error |= (wanted[i].revents & ~POLLIN) != 0;
    }
    if (has_error) { /* A socket keeps reporting that its interface went down. */
        clock_sleep_ns(STAND_IN_PERIOD_NS);
    }
}

static void stand_in(struct shared_port *port)
{
    struct pollfd wanted[PORT_QUEUES_MAX + 1];
    uint32_t count = 0;
    uint64_t timeout_ns = PORT_ABSENT_NS;
    uint64_t now_ns = clock_now_ns();
    for (uint32_t i = 0; i < port->queue_count; i++) {
        struct shared_queue *queue = &port->queues[i];
        switch (shared_queue_stand_in(queue, now_ns)) {
        case STAND_IN_RESTS:
            break;
        case STAND_IN_POLLS:
            timeout_ns = STAND_IN_PERIOD_NS;
            break;
        case STAND_IN_WATCHES:
            wanted[count++] = (struct pollfd){.fd = nic_wait_fd(queue->device), .events = POLLIN};
            break;
        }
    }
    wait_for_turn(port, wanted, count, timeout_ns);
}

static void take_turn(struct shared_port *port)
{
    const struct nic *device = port->queues[0].device;
    if (device == nullptr) {
        struct fault ignored; /* The endpoints report that the link is down. */
        wait_for_turn(port, &(struct pollfd){0}, 0, PORT_CHECK_NS);
        if (!port->must_stop) {
            (void)device_open(port, &ignored);
        }
    } else if (nic_dpdk_port_failure(device) != NIC_PORT_WORKS && !is_pci(port)) {
        device_close(port);
    } else {
        stand_in(port);
    }
}

/* EAL's threads inherit the blocked signals of this one. EAL itself catches SIGBUS while it touches
 * a new huge page. */
static void *port_run(void *context)
{
    struct shared_port *port = context;
    sigset_t bus_error;
    (void)sigemptyset(&bus_error);
    (void)sigaddset(&bus_error, SIGBUS);
    (void)pthread_sigmask(SIG_UNBLOCK, &bus_error, nullptr);
    (void)pthread_setname_np(pthread_self(), "thole-port");
    port->result = first_open(port);
    if (port->result == 0) {
        port->facts = nic_dpdk_port_facts(port->queues[0].device);
    }
    (void)sem_post(&port->done);
    while (port->result == 0 && !port->must_stop) {
        take_turn(port);
    }
    if (port->queues[0].device != nullptr) {
        device_close(port);
    }
    return nullptr;
}

/* ---- The table of ports ---- */

static void port_free(struct shared_port *port)
{
    port->must_stop = true;
    (void)eventfd_write(port->event_fd, 1);
    int result = pthread_join(port->thread, nullptr);
    ASSERT(result == 0);
    table[port->number] = nullptr;
    (void)close(port->event_fd);
    free(port);
}

static int port_create(uint32_t number,
                       const struct client_port_config *config,
                       const struct link_end *link,
                       struct fault *fault)
{
    uint32_t count = config->queue_count == 0 ? 1 : config->queue_count;
    struct shared_port *port = calloc(1, sizeof *port + count * sizeof port->queues[0]);
    if (port == nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for a port");
        return -ENOMEM;
    }
    *port = (struct shared_port){.config = *config, .number = number, .queue_count = count};
    port->link = *link;
    port->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (port->event_fd < 0) {
        int error = errno;
        fault_set(fault, FAULT_ENVIRONMENT, "no descriptor for a port: %s. See `ulimit -n`",
                  strerror(error));
        free(port);
        return -error;
    }
    for (uint32_t i = 0; i < count; i++) {
        shared_queue_init(&port->queues[i], config, i, port->event_fd);
    }
    (void)sem_init(&port->done, 0, 0);
    int result = port_thread_start(&port->thread, port_run, port);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start the thread of a port: %s",
                  strerror(-result));
        (void)close(port->event_fd);
        free(port);
        return result;
    }
    while (sem_wait(&port->done) != 0) {
        ASSERT(errno == EINTR);
    }
    table[number] = port;
    result = port->result;
    if (result != 0) {
        *fault = port->fault;
        port_free(port);
    }
    return result;
}

static bool
has_device(const struct shared_port *port, const struct nic_spec *spec, const char *path)
{
    return nic_kind_is_link(spec->kind) ? strcmp(port->link.path, path) == 0
                                        : strcmp(port->config.spec.device, spec->device) == 0;
}

static bool has_options(const struct shared_port *port, const struct client_port_config *config)
{
    const struct nic_spec *a = &port->config.spec;
    const struct nic_spec *b = &config->spec;
    return port->config.ipv4 == config->ipv4 && a->kind == b->kind && a->queue == b->queue &&
           a->mtu == b->mtu && a->vlan == b->vlan && a->gateway_ipv4 == b->gateway_ipv4 &&
           a->prefix_bits == b->prefix_bits && a->generic == b->generic && a->server == b->server &&
           strcmp(a->arguments, b->arguments) == 0;
}

/* Find the port in the table, or add it. Returns its number, or -errno with `fault` set. */
static int port_find(const struct client_port_config *config, struct fault *fault)
{
    const struct nic_spec *spec = &config->spec;
    struct link_end link;
    int result = link_socket_describe(spec, true, &link, fault);
    if (result != 0) {
        return result;
    }
    uint32_t unused = PORTS_MAX;
    for (uint32_t number = 0; number < PORTS_MAX; number++) {
        if (table[number] == nullptr) {
            unused = number;
        } else if (has_device(table[number], spec, link.path) &&
                   has_options(table[number], config)) {
            return (int)number;
        } else if (has_device(table[number], spec, link.path)) {
            fault_set(fault, FAULT_USAGE,
                      "this process has opened %s as another kind of port, or with another address "
                      "or other options. Its clients share the port: give all the same",
                      spec->device);
            return -EBUSY;
        }
    }
    if (unused == PORTS_MAX) {
        fault_set(fault, FAULT_USAGE,
                  "a process has at most %u DPDK ports. Close the clients of another one first",
                  PORTS_MAX);
        return -EMFILE;
    }
    result = port_create(unused, config, &link, fault);
    return result != 0 ? result : (int)unused;
}

static void port_free_if_unused(struct shared_port *port)
{
    if (port->endpoint_count == 0 && !is_pci(port)) {
        port_free(port);
    }
}

/* ---- Endpoints ---- */

static bool is_inherited(void)
{
    return owner != 0 && owner != getpid();
}

static void close_endpoint(struct nic *nic)
{
    if (is_inherited()) {
        return;
    }
    struct shared_port *port = endpoint_context(nic);
    (void)pthread_mutex_lock(&table_mutex);
    endpoint_free(nic);
    port->endpoint_count--;
    port_free_if_unused(port);
    (void)pthread_mutex_unlock(&table_mutex);
}

int shared_port_open(struct nic **nic, const struct client_port_config *config, struct fault *fault)
{
    if (is_inherited()) {
        fault_set(fault, FAULT_USAGE,
                  "this process is a fork of one that has used DPDK, which cannot start again. "
                  "Fork before the first client opens, or start a new program");
        return -ENOTSUP;
    }
    owner = getpid();
    (void)pthread_mutex_lock(&table_mutex);
    int result = port_find(config, fault);
    if (result >= 0) {
        struct shared_port *port = table[result];
        ASSERT(config->queue < port->queue_count);
        const struct endpoint_config endpoint = {.queue = &port->queues[config->queue],
                                                 .owns_queue = config->owns_queue,
                                                 .close = close_endpoint,
                                                 .context = port};
        result = endpoint_open(nic, &endpoint, fault);
        port->endpoint_count += result == 0;
        port_free_if_unused(port);
    }
    (void)pthread_mutex_unlock(&table_mutex);
    return result;
}

int shared_port_open_beside(struct nic **nic, const struct nic *other, struct fault *fault)
{
    ASSERT(other->ops->close == close_endpoint);
    const struct shared_port *port = endpoint_context(other);
    struct client_port_config config = port->config;
    config.queue = endpoint_queue_number(other);
    config.owns_queue = false;
    return shared_port_open(nic, &config, fault);
}

struct shared_port_facts shared_port_facts(const struct nic *nic)
{
    ASSERT(nic->ops->close == close_endpoint);
    const struct shared_port *port = endpoint_context(nic);
    return (struct shared_port_facts){port->config.spec, port->facts.mtu, port->facts.xdp};
}
