/* nic_dpdk_link.c: see nic_dpdk_link.h. */
#define _GNU_SOURCE /* DPDK's headers need it. */
#include "net/dpdk/nic_dpdk_link.h"

#include "engine/base/clock.h"
#include "engine/base/text/name.h"
#include "net/dpdk/memif/guard.h"
#include "net/dpdk/nic_dpdk_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <rte_ethdev.h>
#include <rte_memory.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t HANDSHAKE_NAP_NS = 1'000'000;
constexpr uint32_t MEMORY_FILES_MAX = 8; /* In the table that vhost-user passes to the other end. */

static bool is_patient(const struct link_wait *wait, uint64_t begin_ns)
{
    const struct nic_patience *patience = &wait->patience;
    uint64_t waited_ns = clock_now_ns() - begin_ns;
    return patience->lasts != nullptr ? patience->lasts(patience->context, waited_ns)
                                      : waited_ns < PORT_LINK_WAIT_NS;
}

static int unanswered_fault(const struct link_end *end, struct fault *fault)
{
    if (end->listens) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "no switch has made a link with %s. It needs a port of the type "
                  "dpdkvhostuserclient with that path. See its ports with",
                  end->path);
        fault_remedy(fault, "ovs-vsctl show");
    } else {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the process that listens at %s does not accept the link. It may be starting, "
                  "stopped, or connected to another process. See the connections with",
                  end->path);
        fault_remedy(fault, "ss -xp src %s", name_path(end->path).text);
    }
    return -ETIMEDOUT;
}

/* Returns the driver's own descriptor, or -1. Not every driver sets FD_CLOEXEC. */
static int connection_copy(const struct link_wait *wait)
{
    int fd = link_socket_find(wait->end, wait->before);
    if (fd >= 0) {
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
        wait->connection->fd = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    }
    return fd;
}

void link_disconnect(struct link_connection *connection)
{
    if (connection->fd >= 0) {
        (void)shutdown(connection->fd, SHUT_RDWR);
        (void)close(connection->fd);
    }
    if (connection->silent_fd >= 0) {
        (void)close(connection->silent_fd);
    }
    *connection = (struct link_connection){-1, -1};
}

/* ---- virtio ---- */

static void *timer_run(void *context)
{
    struct link_wait *wait = context;
    uint64_t begin_ns = clock_now_ns();
    while (!port_thread_wait(&wait->done, PORT_CHECK_NS)) {
        /* A listener may accept a connection just before it is shut down, so this repeats. */
        if (wait->has_expired ? wait->end->listens : !is_patient(wait, begin_ns)) {
            int fd = wait->before != nullptr ? link_socket_find(wait->end, wait->before)
                                             : wait->connection->fd;
            wait->has_expired |= fd >= 0 && shutdown(fd, SHUT_RDWR) == 0;
        }
    }
    return nullptr;
}

int link_timer_start(struct link_wait *wait)
{
    (void)sem_init(&wait->done, 0, 0);
    return port_thread_start(&wait->thread, timer_run, wait);
}

void link_timer_stop(struct link_wait *wait)
{
    (void)sem_post(&wait->done);
    int result = pthread_join(wait->thread, nullptr);
    ASSERT(result == 0);
}

struct memory_files {
    int last_fd;
    uint32_t count;
};

/* Returns 1 if the memory cannot be shared. The segments of one file are adjacent. */
static int
file_count(const struct rte_memseg_list *list, const struct rte_memseg *segment, void *context)
{
    struct memory_files *files = context;
    (void)list;
    int fd = rte_memseg_get_fd_thread_unsafe(segment);
    files->count += fd != files->last_fd;
    files->last_fd = fd;
    return fd < 0 || files->count > MEMORY_FILES_MAX;
}

/* The driver reports success and a link although it could not share its memory. */
static int memory_check(struct fault *fault)
{
    if (rte_memseg_walk(file_count, &(struct memory_files){.last_fd = -1}) == 0) {
        return 0;
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "a vhost-user link needs all of DPDK's memory in at most %u files, and each huge "
              "page is one. Start DPDK with --single-file-segments or with --no-huge, and without "
              "external memory",
              MEMORY_FILES_MAX);
    return -ENOTSUP;
}

int link_virtio_finish(const struct link_wait *wait, int result, struct fault *fault)
{
    if (result == 0) {
        (void)connection_copy(wait);
    }
    if (result == 0 && !link_socket_is_connected(wait->connection->fd)) {
        /* If the driver has noticed it, its alarm must run before the device is freed. */
        clock_sleep_ns(PORT_CHECK_NS);
        result = -ECONNRESET;
    }
    if (wait->has_expired || result == -ECONNRESET) {
        return unanswered_fault(wait->end, fault);
    }
    return result == 0 ? memory_check(fault) : result;
}

/* ---- memif ---- */

/* A node listens before its device has started, and closes the connections of that time. */
int link_memif_finish(const struct link_wait *wait,
                      uint16_t device_id,
                      pthread_mutex_t **guard,
                      struct fault *fault)
{
    (void)pthread_mutex_lock(*guard); /* The driver must not close its descriptor meanwhile. */
    int driver_fd = connection_copy(wait);
    (void)pthread_mutex_unlock(*guard);
    uint64_t begin_ns = clock_now_ns();
    struct rte_eth_link link = {0};
    while (rte_eth_link_get_nowait(device_id, &link) != 0 || link.link_status != RTE_ETH_LINK_UP ||
           wait->connection->fd < 0) {
        if (!link_socket_is_connected(wait->connection->fd) || !is_patient(wait, begin_ns)) {
            return unanswered_fault(wait->end, fault);
        }
        clock_sleep_ns(HANDSHAKE_NAP_NS);
    }
    int fd = memif_guard_hide_connection(device_id, driver_fd);
    *guard = nullptr;
    if (fd < 0) {
        fault_set(fault, FAULT_UNAVAILABLE, "cannot complete the link with %s: %s", wait->end->path,
                  strerror(-fd));
        return fd;
    }
    wait->connection->silent_fd = fd;
    return 0;
}
