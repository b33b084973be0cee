/* node_disk.c: open and close the disk of a node. */
#include "engine/node/internal.h"

#include "engine/base/clock.h"
#include "engine/base/text/name.h"
#include "engine/os/host.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_posix.h"
#include "storage/disks/disk_uring.h"
#include "storage/kernel/disk_survey.h"
#include "storage/layout/format.h"

#include <string.h>

constexpr uint32_t CLOSE_NAPS_MAX = 2000; /* From when the process ends. */
constexpr uint32_t CLOSE_NAP_NS = 1'000'000;
constexpr uint32_t AWAIT_NAP_NS = 10'000'000;

uint64_t node_disk_memory_bytes(const struct node_config *config)
{
    uint64_t bytes = config->posix ? disk_posix_memory_bytes() : disk_uring_memory_bytes();
    if (config->cluster->durability != CONFIG_DSYNC) {
        bytes = disk_memory_memory_bytes(config->cluster->size_bytes);
    }
    return bytes + disk_slow_memory_bytes();
}

/* io_uring and AF_XDP share the user's limit for locked memory. A port does not open without its
 * part. A disk works without locked buffers, only slower. */
static bool may_lock_memory(const struct node *node, uint64_t locked_bytes)
{
    uint64_t port_bytes = nic_dpdk_port_pinned_bytes(node->config.spec->kind) * node->loop_count;
    return port_bytes == 0 || host_memlock_bytes() >= locked_bytes + port_bytes;
}

static int open_uring(struct node *node, uint64_t locked_bytes, struct fault *fault)
{
    bool modern;
    int result = disk_uring_probe(&modern, fault);
    if (result != 0) {
        size_t bytes = strlen(fault->text);
        (void)snprintf(fault->text + bytes, sizeof fault->text - bytes,
                       "; or give --io posix, a slower disk that is shown as degraded");
        return result;
    }
    bool locks = may_lock_memory(node, locked_bytes);
    struct disk_uring_config config = {.path = node->config.log_path,
                                       .access = DISK_ACCESS_WRITE,
                                       .region = locks ? node->mem.base : nullptr,
                                       .region_bytes = node->mem.bytes};
    return disk_uring_open(&node->disk, &node->mem, &config, fault);
}

static int open_file(struct node *node, uint64_t locked_bytes, struct fault *fault)
{
    int result =
        disk_durability_check(node->config.log_path, node->config.cluster->cache_protected, fault);
    if (result != 0) {
        return result;
    }
    disk_device_read(&node->device, node->config.log_path);
    if (!node->config.posix) {
        return open_uring(node, locked_bytes, fault);
    }
    struct disk_posix_config config = {.path = node->config.log_path, .access = DISK_ACCESS_WRITE};
    return disk_posix_open(&node->disk, &node->mem, &config, fault);
}

static int open_memory_disk(struct node *node, struct fault *fault)
{
    const struct config *cluster = node->config.cluster;
    node->disk = disk_memory_open(&node->mem, cluster->size_bytes / PAGE_BYTES * PAGE_BYTES);
    struct format_config format = {
        .cluster = cluster->cluster,
        .store = node->config.store,
        .node = node->config.self->id,
        .segment_bytes = cluster->segment_bytes,
    };
    struct geometry geometry;
    uint8_t *page = mem_alloc(&node->mem, "format: one page", 1, PAGE_BYTES, PAGE_BYTES);
    return storage_format(node->disk, &format, page, &geometry, fault);
}

int node_disk_open(struct node *node, uint64_t locked_bytes, struct fault *fault)
{
    bool durable = node->config.cluster->durability == CONFIG_DSYNC;
    int result = durable ? open_file(node, locked_bytes, fault) : open_memory_disk(node, fault);
    if (result == 0 && node->config.slow != nullptr) {
        struct disk_slow_config config = {.below = node->disk, .settings = node->config.slow};
        struct disk *slow = nullptr;
        result = disk_slow_open(&slow, &node->mem, &config, fault);
        node->disk = result == 0 ? slow : node->disk;
    }
    return result;
}

/* The device decides what a durable write costs, so name it. */
void node_disk_print(const struct node *node, FILE *out)
{
    char text[DISK_SURVEY_TEXT_BYTES];
    if (node->config.cluster->durability == CONFIG_DSYNC) {
        fprintf(out, "disk %s: %s\n", name_shown(node->config.log_path).text,
                disk_device_text(&node->device, text));
    }
}

bool node_disk_await(struct node *node)
{
    if (!node->disk->is_patient || !replica_awaits_disk(node->replica)) {
        return false;
    }
    atomic_store(&node->disk->is_overdue, true);
    while (!atomic_load(&node->shared->is_ending)) {
        if (replica_try_resume(node->replica)) {
            atomic_store(&node->disk->is_overdue, false);
            return true;
        }
        clock_sleep_ns(AWAIT_NAP_NS);
    }
    return false;
}

void node_disk_close(struct node *node)
{
    struct disk_done done[DISK_QUEUE_MAX];
    for (uint32_t naps = 0; naps < CLOSE_NAPS_MAX && node->disk->in_flight > 0;) {
        naps += atomic_load(&node->shared->is_ending);
        clock_sleep_ns(CLOSE_NAP_NS);
        (void)disk_poll(node->disk, done, DISK_QUEUE_MAX);
    }
    if (disk_close_unless_busy(node->disk)) {
        node->disk = nullptr;
    }
}
