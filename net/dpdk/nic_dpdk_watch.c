/* nic_dpdk_watch.c: see nic_dpdk_watch.h. */
#define _GNU_SOURCE /* DPDK's headers need it; sem_clockwait() */
#include "net/dpdk/nic_dpdk_watch.h"

#include "engine/base/clock.h"
#include "net/kernel/link_socket.h"

#include <errno.h>
#include <rte_ethdev.h>
#include <rte_lcore.h>
#include <rte_timer.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

/* One in this many checks reads addresses and queues for af_xdp. */
constexpr uint32_t THOROUGH_CHECKS = 10;
constexpr uint32_t DEFAULT_TIMERS = 0; /* The list to which rte_timer_reset() adds. */

/* After each of these the port works only when it is opened again. */
static const enum rte_eth_event_type fatal_events[] = {
    RTE_ETH_EVENT_INTR_RESET,
    RTE_ETH_EVENT_INTR_RMV,
    RTE_ETH_EVENT_RECOVERY_FAILED,
};
constexpr uint64_t FATAL_EVENTS = sizeof fatal_events / sizeof fatal_events[0];

static int on_event(uint16_t port_id, enum rte_eth_event_type event, void *context, void *unused)
{
    struct port_watch *watch = context;
    (void)port_id;
    (void)unused;
    atomic_store(&watch->failure,
                 event == RTE_ETH_EVENT_INTR_RMV ? NIC_PORT_REMOVED : NIC_PORT_RESET);
    return 0;
}

static bool is_ena(const struct watch_target *target)
{
    return strcmp(target->driver, "net_ena") == 0;
}

/* The first cause counts. */
static void fail(struct port_watch *watch, enum nic_port_failure failure)
{
    enum nic_port_failure none = NIC_PORT_WORKS;
    (void)atomic_compare_exchange_strong(&watch->failure, &none, failure);
}

static bool is_thorough(const struct watch_target *target)
{
    return target->kind == NIC_AF_XDP &&
           atomic_load(&target->queues[0]->check_count) % THOROUGH_CHECKS == 0;
}

/* If the kernel got the address only now, the XDP program would take its packets. If it has lost a
 * shared address, ARP for that would get no reply. */
static bool is_readdressed(const struct watch_target *target, const struct interface *now)
{
    char holder[INTERFACE_NAME_BYTES];
    char text[INTERFACE_ADDRESS_BYTES];
    if (!is_thorough(target)) {
        return !mac_equal(&now->mac, &target->interface->mac);
    }
    if (interface_is_local_address(ip_to_v4(target->self.address.ip)) == target->shares_address) {
        return false; /* The list of addresses takes memory, so it only confirms a change. */
    }
    int found = interface_kernel_address(ip_to_v4(target->self.address.ip), nullptr, holder, text);
    return found >= 0 && (found > 0) != target->shares_address;
}

/* Returns whether the interface has a link. */
static bool interface_watch(struct port_watch *watch)
{
    struct interface now = *watch->target.interface;
    int result = interface_refresh(&now);
    if (result == -ENODEV) {
        fail(watch, NIC_PORT_REMOVED);
    } else if (result == 0 && is_readdressed(&watch->target, &now)) {
        fail(watch, NIC_PORT_READDRESSED);
    } else if (result == 0 && is_thorough(&watch->target)) {
        interface_count_queues(&now);
        atomic_store(&watch->interface_queues, now.rx_queues);
    }
    return result == 0 && interface_is_running(&now);
}

/* ena knows its link only from interrupts, which the port does not request. */
static bool link_is_up(const struct watch_target *target)
{
    if (is_ena(target)) {
        return true;
    }
    if (target->connection_fd != nullptr) {
        return link_socket_is_connected(*target->connection_fd);
    }
    struct rte_eth_link link;
    return rte_eth_link_get_nowait(target->queues[0]->device_id, &link) == 0 &&
           link.link_status == RTE_ETH_LINK_UP;
}

/* After a bad descriptor ena needs a reset, and raises no event. Only the driver's own counters
 * cover all queues: DPDK's rx_qN_errors ends after 16. */
static void errors_find(struct queue_watch *queue)
{
    static const char *const names[QUEUE_ERRORS_MAX][2] = {
        {"rx", "bad_desc_num"},    {"rx", "bad_req_id"},
        {"rx", "bad_desc"}, /* This and the next exist from DPDK 24.11 on. */
        {"rx", "unknown_error"},   {"tx", "bad_req_id"},
        {"tx", "prepare_ctx_err"},
    };
    queue->error_id_count = 0;
    for (uint32_t i = 0; i < QUEUE_ERRORS_MAX; i++) {
        char name[RTE_ETH_XSTATS_NAME_SIZE];
        uint64_t *id = &queue->error_ids[queue->error_id_count];
        (void)snprintf(name, sizeof name, "%s_q%u_%s", names[i][0], queue->queue_id, names[i][1]);
        queue->error_id_count += rte_eth_xstats_get_id_by_name(queue->device_id, name, id) == 0;
    }
}

static bool has_errors(const struct queue_watch *queue)
{
    uint64_t values[QUEUE_ERRORS_MAX] = {0};
    int count =
        rte_eth_xstats_get_by_id(queue->device_id, queue->error_ids, values, queue->error_id_count);
    uint64_t total = 0;
    for (int i = 0; i < count; i++) {
        total += values[i];
    }
    return total != 0;
}

/* What a check has read of a device. */
struct device_sample {
    bool is_link_up;
    bool has_stats;
    struct rte_eth_stats stats;
};

static void
queue_check(struct port_watch *watch, struct queue_watch *queue, struct device_sample *device)
{
    struct tx_sample sample = {
        .offered = atomic_load(&queue->offered),
        .is_sending = atomic_load(&queue->is_sending),
        .is_link_up = device->is_link_up,
    };
    bool is_link = nic_kind_is_link(watch->target.kind);
    bool has_device = watch->target.connection_fd == nullptr || device->is_link_up;
    if (queue->socket_fd >= 0 && driver_socket_is_unbound(queue->socket_fd)) {
        fail(watch, NIC_PORT_REMOVED);
    }
    if (watch->target.kind == NIC_AF_PACKET && queue->socket_fd >= 0) {
        atomic_fetch_add(&queue->rx_no_buffer, driver_socket_drops(queue->socket_fd));
    } else if (has_device && (is_link ? queue == watch->target.queues[0] : queue->queue_id == 0)) {
        device->has_stats = rte_eth_stats_get(queue->device_id, &device->stats) == 0;
        if (device->has_stats) {
            /* The af_xdp driver counts only the packets that found no buffer. */
            uint64_t ring_drops =
                watch->target.kind == NIC_AF_XDP ? driver_socket_ring_drops(queue->socket_fd) : 0;
            atomic_store(&queue->rx_no_buffer,
                         device->stats.imissed + device->stats.rx_nombuf + ring_drops);
        }
    }
    if (queue->error_id_count > 0 && has_errors(queue)) {
        fail(watch, NIC_PORT_RESET);
    }
    sample.accepted = atomic_load(&queue->accepted);
    bool is_blocked = sample.is_sending && sample.offered == queue->by_device.last.offered;
    /* The packets of other queues raise the device's count, and would hide a queue that is mute. */
    bool works = watch->target.queue_count == 1 || tx_progress_check(&queue->by_driver, &sample);
    sample.sent = device->has_stats ? device->stats.opackets : 0;
    /* A link accepts nothing while the process at its other end is stopped. */
    if (!is_link && (!tx_progress_check(&queue->by_device, &sample) || !works)) {
        fail(watch, is_blocked ? NIC_PORT_BLOCKED : NIC_PORT_MUTE);
    }
    atomic_store(&queue->is_link_up, sample.is_link_up);
    atomic_fetch_add(&queue->check_count, 1);
}

static void check(struct port_watch *watch)
{
    const struct watch_target *target = &watch->target;
    struct device_sample device = {
        .is_link_up = target->interface != nullptr ? interface_watch(watch) : link_is_up(target),
    };
    if (target->connection_fd != nullptr && target->reconnect == nullptr && !device.is_link_up) {
        fail(watch, NIC_PORT_REMOVED);
    }
    if (target->missed_arp != nullptr) {
        shared_nic_answer(target->missed_arp, &target->self);
    }
    for (uint32_t i = 0; i < watch->target.queue_count; i++) {
        queue_check(watch, watch->target.queues[i], &device);
    }
}

static void timer_run(struct rte_timer *timer)
{
    timer->f(timer, timer->arg);
}

static bool goes_on(void *context, uint64_t waited_ns)
{
    struct port_watch *watch = context;
    (void)waited_ns;
    return !port_thread_is_posted(&watch->stop);
}

/* The port waits for an absent peer without a limit. After other failures a new start names the
 * cause, such as a socket that this user may no longer use. */
static void reconnect(struct port_watch *watch)
{
    struct fault fault = {0};
    int result =
        watch->target.reconnect(watch->target.port, (struct nic_patience){goes_on, watch}, &fault);
    watch->refusal_count =
        result != 0 && fault.code != FAULT_UNAVAILABLE ? watch->refusal_count + 1 : 0;
    if (watch->refusal_count >= PORT_MUTE_CHECKS) {
        fail(watch, NIC_PORT_REMOVED);
    }
}

/* The watchdog of ena is a timer of DPDK, which only a registered thread can run. After its first
 * run it is in the list of this thread. */
static void *watch_run(void *context)
{
    struct port_watch *watch = context;
    bool runs_timers = watch->target.kind == NIC_PCI && watch->timer_lcore != LCORE_ID_ANY &&
                       rte_thread_register() == 0;
    unsigned lists[] = {watch->timer_lcore, rte_lcore_id()};
    while (!port_thread_wait(&watch->stop, PORT_CHECK_NS)) {
        if (watch->target.reconnect != nullptr &&
            !atomic_load(&watch->target.queues[0]->is_link_up)) {
            reconnect(watch);
        }
        if (runs_timers) {
            /* It fails if no driver uses timers. */
            (void)rte_timer_alt_manage(DEFAULT_TIMERS, lists, 2, timer_run);
        }
        check(watch);
    }
    if (runs_timers) {
        rte_thread_unregister();
    }
    return nullptr;
}

/* Only a NIC has such events, and it is one device. */
static uint16_t events_device(const struct port_watch *watch)
{
    return watch->target.queues[0]->device_id;
}

/* A device that may be replaced gets no callbacks. */
static bool has_events(const struct port_watch *watch)
{
    return watch->target.reconnect == nullptr;
}

static void events_unregister(struct port_watch *watch)
{
    for (uint32_t i = 0; i < FATAL_EVENTS && has_events(watch); i++) {
        while (rte_eth_dev_callback_unregister(events_device(watch), fatal_events[i], on_event,
                                               watch) == -EAGAIN) {
            (void)sched_yield(); /* The callback is running. */
        }
    }
}

int port_thread_start(pthread_t *thread, void *(*run)(void *), void *context)
{
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int result = -pthread_create(thread, nullptr, run, context);
    (void)pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return result;
}

bool port_thread_wait(sem_t *semaphore, uint64_t timeout_ns)
{
    uint64_t end_ns = clock_now_ns() + timeout_ns;
    struct timespec end = {(time_t)(end_ns / NS_PER_SEC), (long)(end_ns % NS_PER_SEC)};
    while (sem_clockwait(semaphore, CLOCK_MONOTONIC, &end) != 0) {
        if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

bool port_thread_is_posted(sem_t *semaphore)
{
    int count = 0;
    return sem_getvalue(semaphore, &count) == 0 && count > 0;
}

int port_watch_start(struct port_watch *watch, const struct watch_target *target)
{
    watch->target = *target;
    watch->timer_lcore = rte_lcore_id();
    for (uint32_t i = 0; i < target->queue_count && is_ena(target); i++) {
        errors_find(target->queues[i]);
    }
    int result = sem_init(&watch->stop, 0, 0);
    ASSERT(result == 0);
    for (uint32_t i = 0; i < FATAL_EVENTS && has_events(watch) && result == 0; i++) {
        result =
            rte_eth_dev_callback_register(events_device(watch), fatal_events[i], on_event, watch);
    }
    if (result == 0) {
        check(watch);
        result = port_thread_start(&watch->thread, watch_run, watch);
    }
    if (result != 0) {
        events_unregister(watch);
    }
    watch->is_running = result == 0;
    return result;
}

void port_watch_stop(struct port_watch *watch)
{
    if (!watch->is_running) {
        return;
    }
    (void)sem_post(&watch->stop);
    int result = pthread_join(watch->thread, nullptr);
    ASSERT(result == 0);
    events_unregister(watch);
    watch->is_running = false;
}
