/* guard.c: see guard.h. */
#define _GNU_SOURCE            /* DPDK's headers need it; pthread_cond_clockwait() */
#define ALLOW_EXPERIMENTAL_API /* Handles of interrupts, in DPDK 22.11. */
#include "net/dpdk/memif/guard.h"

#include "engine/base/clock.h"
#include "net/dpdk/nic_dpdk_eal.h"

#include <errno.h>
#include <fcntl.h>
#include <rte_alarm.h>
#include <rte_ethdev.h>
#include <rte_interrupts.h>
#include <semaphore.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

constexpr uint32_t EVENTS_US = 20; /* The interrupt thread handles events for this long, ... */
/* ... and then waits this long if all links are up, ... */
constexpr uint32_t CONNECTED_WAIT_NS = 50'000'000;
/* ... or this long: a handshake takes about ten turns. */
constexpr uint32_t HANDSHAKE_WAIT_NS = 2'000'000;

/* A process has one interrupt thread, so this is global. */
static struct {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    bool has_device[RTE_MAX_ETHPORTS];
    uint32_t device_count;
    bool is_active; /* The interrupt thread is in the callback, or holds the mutex. */
} guard = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static thread_local bool is_interrupt_thread;

/* If a peer has left before the listening driver greets it, the driver closes the connection but
 * leaves it registered, and EAL panics. So the greeting is lost here without an error, and the
 * driver's next read finds the end of the connection. In the program this function takes the place
 * of the C library's. libthole-dpdk does not export it, because a client does not listen. */
ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    ssize_t bytes = syscall(SYS_sendmsg, fd, message, flags);
    bool is_lost = bytes < 0 && errno == EPIPE && is_interrupt_thread && message->msg_iovlen == 1;
    return is_lost ? (ssize_t)message->msg_iov[0].iov_len : bytes;
}

static bool is_connected(uint16_t id)
{
    struct rte_eth_link link;
    return rte_eth_link_get_nowait(id, &link) == 0 && link.link_status == RTE_ETH_LINK_UP;
}

static bool all_are_connected(void)
{
    for (uint16_t id = 0; id < RTE_MAX_ETHPORTS; id++) {
        if (guard.has_device[id] && !is_connected(id)) {
            return false;
        }
    }
    return true;
}

/* Only the interrupt thread writes is_active, so it may read that without the mutex. */
static void on_alarm(void *unused)
{
    if (!guard.is_active) {
        (void)pthread_mutex_lock(&guard.mutex);
        guard.is_active = true;
        is_interrupt_thread = true;
        (void)pthread_cond_broadcast(&guard.changed);
    }
    uint64_t end_ns =
        clock_now_ns() + (all_are_connected() ? CONNECTED_WAIT_NS : HANDSHAKE_WAIT_NS);
    struct timespec end = {(time_t)(end_ns / NS_PER_SEC), (long)(end_ns % NS_PER_SEC)};
    (void)pthread_cond_clockwait(&guard.changed, &guard.mutex, CLOCK_MONOTONIC, &end);
    if (guard.device_count > 0) {
        int result = rte_eal_alarm_set(EVENTS_US, on_alarm, unused);
        ASSERT(result == 0);
        return;
    }
    guard.is_active = false;
    (void)pthread_cond_broadcast(&guard.changed);
    (void)pthread_mutex_unlock(&guard.mutex);
}

static void wait_for_interrupt_thread(void)
{
    (void)pthread_cond_broadcast(&guard.changed);
    while (guard.is_active != (guard.device_count > 0)) {
        (void)pthread_cond_wait(&guard.changed, &guard.mutex);
    }
}

pthread_mutex_t *memif_guard_add(uint16_t device_id)
{
    (void)pthread_mutex_lock(&guard.mutex);
    ASSERT(!guard.has_device[device_id]);
    guard.has_device[device_id] = true;
    /* A closed device leaves its listener and unfinished handshakes with the interrupt thread. That
     * thread outlives rte_eal_cleanup(), and would read them from unmapped memory. */
    eal_keep_running();
    if (guard.device_count++ == 0) {
        int result = rte_eal_alarm_set(1, on_alarm, nullptr);
        ASSERT(result == 0);
    }
    wait_for_interrupt_thread();
    (void)pthread_mutex_unlock(&guard.mutex);
    return &guard.mutex;
}

void memif_guard_remove(uint16_t device_id)
{
    ASSERT(guard.has_device[device_id]);
    guard.has_device[device_id] = false;
    guard.device_count--;
    wait_for_interrupt_thread();
    if (guard.device_count == 0) {
        (void)rte_eal_alarm_cancel(on_alarm,
                                   nullptr); /* It waits until the callback has returned. */
    }
}

/* ---- A client after its handshake ---- */

struct renewal {
    int event_fd;
    sem_t done;
};

static void on_renewal(void *context)
{
    struct renewal *renewal = context;
    (void)eventfd_read(renewal->event_fd, &(eventfd_t){0});
    (void)sem_post(&renewal->done);
}

/* An epoll set keeps watching a file whose descriptor was replaced. The interrupt thread makes its
 * set anew when it gets another source, so it has forgotten that file when the source is served. */
static int interrupt_set_renew(void)
{
    struct renewal renewal = {.event_fd = eventfd(1, EFD_CLOEXEC | EFD_NONBLOCK)};
    if (renewal.event_fd < 0) {
        return -errno;
    }
    (void)sem_init(&renewal.done, 0, 0);
    struct rte_intr_handle *source = rte_intr_instance_alloc(RTE_INTR_INSTANCE_F_PRIVATE);
    bool is_registered = source != nullptr && rte_intr_fd_set(source, renewal.event_fd) == 0 &&
                         rte_intr_type_set(source, RTE_INTR_HANDLE_EXT) == 0 &&
                         rte_intr_callback_register(source, on_renewal, &renewal) == 0;
    while (is_registered && sem_wait(&renewal.done) != 0) {
        ASSERT(errno == EINTR);
    }
    while (is_registered && rte_intr_callback_unregister(source, on_renewal, &renewal) == -EAGAIN) {
        (void)sched_yield(); /* The callback has not returned yet. */
    }
    rte_intr_instance_free(source);
    (void)close(renewal.event_fd);
    return is_registered ? 0 : -ENOMEM;
}

int memif_guard_hide_connection(uint16_t device_id, int driver_fd)
{
    int ends[2] = {-1, -1};
    int type = SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK;
    int result = socketpair(AF_UNIX, type, 0, ends) == 0 ? 0 : -errno;
    (void)pthread_mutex_lock(&guard.mutex);
    if (result == 0 && is_connected(device_id)) { /* Otherwise the driver has closed `driver_fd`. */
        result = dup3(ends[0], driver_fd, O_CLOEXEC) < 0 ? -errno : 0;
    }
    memif_guard_remove(device_id);
    (void)pthread_mutex_unlock(&guard.mutex);
    result = result == 0 ? interrupt_set_renew() : result;
    result = result == 0 && !is_connected(device_id) ? -ECONNRESET : result;
    if (ends[0] >= 0) {
        (void)close(ends[0]);
    }
    if (result != 0 && ends[1] >= 0) {
        (void)close(ends[1]);
    }
    return result == 0 ? ends[1] : result;
}
