/* doctor_collect.c: collects the facts; see doctor.h. */
#define _GNU_SOURCE /* O_PATH */
#include "engine/tools/doctor/doctor.h"

#include "engine/base/assert.h"
#include "engine/base/mem.h"
#include "engine/base/text/name.h"
#include "engine/keys/port_keys.h"
#include "engine/os/file.h"
#include "engine/tools/inspect/offline.h"
#include "net/dpdk/nic_dpdk_drivers.h"
#include "net/dpdk/nic_dpdk_port.h"
#include "net/kernel/link_socket.h"
#include "net/kernel/pci_nic.h"
#include "net/udp/nic_socket.h"
#include "storage/disks/disk_uring.h"
#include "storage/layout/segment.h"
#include "storage/wal/wal.h"

#include <fcntl.h>
#include <stddef.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* Open a socket, note its buffers, and close it. */
static void try_socket(struct doctor_facts *facts, struct nic_address address, struct fault *fault)
{
    struct mem mem;
    if (mem_open(&mem, nic_socket_memory_bytes(0) + PAGE_BYTES) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for a socket's buffers");
        return;
    }
    struct nic_socket_config config = {
        .bind = address,
        .frame_bytes_min = facts->plan.frame_bytes_min,
    };
    struct nic *nic = nullptr;
    if (nic_socket_open(&nic, &mem, &config, fault) == 0) {
        facts->rx_buffer_bytes = nic_socket_facts(nic).rx_buffer_bytes;
        facts->tx_buffer_bytes = nic_socket_facts(nic).tx_buffer_bytes;
        nic_close(nic);
    }
    mem_close(&mem);
}

/* Bind the address as a start would. If the node runs already, any address shows the buffers. */
static void collect_socket(struct doctor_facts *facts)
{
    if (doctor_has_address(&facts->plan)) {
        try_socket(facts, facts->plan.self, &facts->socket);
    }
    if (facts->rx_buffer_bytes == 0) {
        struct fault ignored = {0}; /* The rows say that they were not checked. */
        try_socket(facts, (struct nic_address){0}, &ignored);
    }
}

static void collect_interface(struct doctor_facts *facts)
{
    const struct nic_spec *spec = &facts->plan.spec;
    facts->has_interface = survey_interface(spec->device, &facts->interface) == 0;
    const struct interface_needs needs = {
        .spec = spec,
        .self = facts->plan.self,
        .queue_count = facts->plan.group_count,
        .frame_bytes_min = facts->plan.frame_bytes_min,
    };
    facts->shares_address = interface_shares_address(&needs);
    survey_port(needs, facts->has_interface ? &facts->interface : nullptr, &facts->port);
}

static int collect_driver(struct doctor_facts *facts, const char *device)
{
    struct link_end end;
    int result = link_socket_describe(&facts->plan.spec, false, &end, &facts->socket);
    facts->has_link_socket = result != 0 || end.path[0] != '\0';
    result = result == 0 ? link_socket_check(&end, &facts->socket) : result;
    facts->is_socket_taken = result == -EADDRINUSE;
    return nic_dpdk_driver_check(device, &facts->device);
}

static void collect_net(struct doctor_facts *facts)
{
    const struct nic_spec *spec = &facts->plan.spec;
    facts->port_locked_bytes = facts->plan.group_count * nic_dpdk_port_pinned_bytes(spec->kind);
    int result =
        spec->kind == NIC_UDP
            ? 0
            : nic_dpdk_port_huge_pages_check(spec, facts->plan.group_count, &facts->huge_pages);
    ASSERT(result == 0 || facts->huge_pages.code != 0);
    switch (spec->kind) {
    case NIC_RING:
        return;
    case NIC_UDP:
        collect_socket(facts);
        return;
    case NIC_AF_PACKET:
    case NIC_AF_XDP:
        collect_interface(facts);
        return;
    case NIC_TAP:
        result = interface_tap_check(spec, &facts->device);
        facts->has_interface = result == -EEXIST;
        break;
    case NIC_PCI:
        result = pci_nic_check("", spec, &facts->device);
        break;
    case NIC_MEMIF:
        result = collect_driver(facts, "net_memif");
        break;
    case NIC_VHOST:
        result = collect_driver(facts, "net_vhost");
        break;
    case NIC_VIRTIO:
        result = collect_driver(facts, "net_virtio_user");
        break;
    case NIC_VDEV:
        result = collect_driver(facts, spec->device);
        break;
    }
    ASSERT(result == 0 || facts->device.code != 0);
    if (ip_is_set(facts->plan.self.ip) && !ip_is_v6(facts->plan.self.ip)) {
        result = interface_address_check(&facts->plan.spec, ip_to_v4(facts->plan.self.ip),
                                         &facts->address);
        ASSERT(result == 0 || facts->address.code != 0);
    }
}

/* The poller's CPU; if none is given, that of the disk's interrupts, or the first allowed one. */
static int choose_cpu(const struct doctor_facts *facts)
{
    if (facts->plan.cpu_count > 0) {
        return facts->plan.cpus[0];
    }
    int disk_cpu = facts->disk.device.interrupt_cpu;
    if (facts->plan.durable && disk_cpu >= 0 && host_list_has(facts->host.allowed, disk_cpu)) {
        return disk_cpu;
    }
    int cpu = 0;
    while (cpu + 1 < (int)HOST_CPUS_MAX && !host_list_has(facts->host.allowed, cpu)) {
        cpu++;
    }
    return cpu;
}

/* ext4 shows the thread of its journal under the kernel's name for the device, or "<none>". */
static bool has_ext4_journal(dev_t device)
{
    char path[PATH_MAX];
    if (!file_read_link(path, sizeof path, "/sys/dev/block/%u:%u", major(device), minor(device))) {
        return false;
    }
    const char *slash = strrchr(path, '/');
    char task[32];
    return slash != nullptr &&
           file_read_line(task, sizeof task, "/sys/fs/ext4%s/journal_task", slash) &&
           strcmp(task, "<none>") != 0;
}

static void collect_mount(struct doctor_facts *facts)
{
    struct stat status;
    int fd = facts->disk.is_device ? -1 : open(facts->disk.place, O_PATH | O_CLOEXEC);
    if (fd >= 0) {
        facts->has_ext4_journal = fstat(fd, &status) == 0 && has_ext4_journal(status.st_dev) &&
                                  filesystem_mount(fd, &facts->mount);
        (void)close(fd);
    }
}

/* Set the fault if a start would refuse what recovery has found. */
static void check_found(struct doctor_facts *facts)
{
    const struct recovery *found = &facts->found;
    if (found->refused != 0) {
        fault_set(&facts->log, found->refused, "%s", found->what);
    } else if (!recover_is_whole(found) && (found->beyond_repair || !facts->plan.has_peers)) {
        int result = wal_damage_refuse(found, &facts->log);
        ASSERT(result != 0);
    }
}

/* The log is not whole. A start does not see the damage if it lies below the checkpoint. */
static void recover_from_checkpoint(struct doctor_facts *facts, struct offline *offline)
{
    const struct recover_config config = {
        .buffer = offline->buffer,
        .checkpoint_buffer =
            mem_alloc(&offline->tool.mem, "checkpoint", 1, CHECKPOINT_BYTES_MAX, PAGE_BYTES),
    };
    if (recover(offline->tool.disk, &config, &facts->found, &facts->log) == 0) {
        facts->has_old_damage = offline->found.last.index < facts->found.checkpoint_index;
        facts->old_damage_offset = offline->found.next_offset;
    }
}

/* The folder of a third user is that of another node, which would lose it to a `chown`. */
static void check_owner(struct doctor_facts *facts)
{
    const struct doctor_plan *plan = &facts->plan;
    struct stat folder;
    struct stat log;
    if (plan->config == nullptr || doctor_node_runs(facts) || geteuid() == 0 ||
        stat(plan->data, &folder) != 0 || !S_ISDIR(folder.st_mode) ||
        access(plan->log, R_OK | W_OK) == 0 || errno != EACCES) {
        return;
    }
    uid_t owner = stat(plan->log, &log) == 0 ? log.st_uid : folder.st_uid;
    if (owner != geteuid() && (folder.st_uid == geteuid() || (owner == 0 && folder.st_uid == 0))) {
        fault_set(&facts->log_owner, FAULT_ENVIRONMENT,
                  "%.200s belongs to %s, so this user cannot open it. If the node is to run as "
                  "this user, change that with",
                  plan->log, owner == 0 ? "root" : "another user");
        fault_remedy(&facts->log_owner, "sudo chown %u:%u %s %s", geteuid(), getegid(),
                     name_path(plan->data).text, name_path(plan->log).text);
    }
}

/* Read the log as `thole log verify` does. */
static void collect_log(struct doctor_facts *facts)
{
    static struct offline offline; /* Large. */
    const struct doctor_plan *plan = &facts->plan;
    if (plan->config == nullptr || !facts->disk.log_found || facts->disk.log_locked) {
        return;
    }
    facts->log_denied = access(plan->log, R_OK) != 0;
    if (facts->log_denied) {
        return;
    }
    facts->log_judged = true;
    offline.cluster = plan->cluster;
    offline.node = (uint8_t)plan->node;
    if (offline_open(&offline, plan->data, nullptr, CHECKPOINT_BYTES_MAX, &facts->log) != 0) {
        return;
    }
    facts->found = offline.found;
    if (!recover_is_whole(&facts->found) && facts->found.refused == 0) {
        recover_from_checkpoint(facts, &offline);
    }
    check_found(facts);
    (void)!offline_close(&offline, &facts->log);
}

/* A port that is never used shows whether the layer finds libsodium. */
static void collect_keys(struct doctor_facts *facts)
{
    struct nic unused = {.frame_bytes_max = FRAME_BYTES_MAX};
    struct nic *nic = &unused;
    const struct port_owner owner = {facts->plan.cluster, (uint8_t)facts->plan.node};
    facts->keys = facts->plan.keys_fault;
    if (facts->plan.keys != nullptr && facts->keys.code == 0 && !facts->plan.creates_keys &&
        port_keys_load(&nic, facts->plan.keys, owner, &facts->keys) == 0) {
        facts->accepts_plain = seal_facts(nic).plain_role != NIC_ROLE_NONE;
        (void)seal_unwrap(nic);
    }
}

static void check_protection(struct doctor_facts *facts)
{
    const struct doctor_plan *plan = &facts->plan;
    if (facts->keys.code == 0 && plan->keys == nullptr && facts->found.protection != 0) {
        key_file_fault_protection(plan->config, plan->node, &facts->keys);
        facts->keys.remedy[0] = '\0'; /* Turning keys off is no fix to recommend. */
    }
}

void doctor_collect(const struct doctor_plan *plan, struct doctor_facts *facts)
{
    *facts = (struct doctor_facts){.plan = *plan};
    host_read(&facts->host);
    facts->memory_limit_bytes = quota_memory_bytes("");
    (void)!quota_memory_check(plan->resident_bytes, &facts->memory_limit);
    if (plan->durable) {
        disk_survey(&facts->disk, plan->data, plan->log, plan->log_bytes);
        int result = disk_uring_probe(&facts->uring_modern, &facts->uring);
        ASSERT(result == 0 || facts->uring.code != 0);
        collect_mount(facts);
        check_owner(facts);
        collect_log(facts);
    } else {
        facts->uring_modern = true;
    }
    facts->cpu = choose_cpu(facts);
    host_cpu_read(&facts->host_cpu, facts->cpu);
    collect_net(facts);
    collect_keys(facts);
    if (plan->config == nullptr || plan->keys != nullptr) {
        facts->aes = port_keys_survey_aes();
    }
    check_protection(facts);
}
