/* veth.c: see veth.h. */
#define _GNU_SOURCE /* unshare, memfd_create */
#include "bench/ports/veth.h"

#include "engine/base/clock.h"
#include "engine/os/process.h"
#include "net/kernel/bridge.h"
#include "net/kernel/interface.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

constexpr uint32_t COMMAND_BYTES = 128;
constexpr uint32_t OUTPUT_BYTES = 256;
constexpr uint32_t NAPS_MAX = 5000; /* Of 1 ms. The kernel may need a second to report a carrier. */

int veth_enter_namespace(bool needs_root, struct fault *fault)
{
    if (geteuid() == 0) {
        if (unshare(CLONE_NEWNET) == 0) {
            return 0;
        }
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make a network namespace: %s; in a container it needs CAP_SYS_ADMIN",
            strerror(errno));
    }
    if (needs_root) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "virtual NICs for af_xdp need root: run this with sudo, or use af_packet");
    }
    uid_t user = geteuid();
    gid_t group = getegid();
    if (unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0 || process_map_to_root(user, group) != 0) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make a user namespace: %s; run this as root, or allow them with `sysctl "
            "kernel.unprivileged_userns_clone=1`",
            strerror(errno));
    }
    return 0;
}

static void write_commands(FILE *ip, uint32_t veth_count, uint32_t mtu)
{
    (void)fprintf(ip, "link set lo up\n");
    if (veth_count == 2) {
        (void)fprintf(ip, "link add p0 mtu %u type veth peer name p1 mtu %u\n", mtu, mtu);
    } else {
        (void)fprintf(ip, "link add br0 type bridge stp_state 0 mcast_snooping 0\n"
                          "link set br0 addrgenmode none up\n");
    }
    for (uint32_t i = 0; i < veth_count; i++) {
        if (veth_count != 2) {
            (void)fprintf(ip,
                          "link add p%u mtu %u type veth peer name b%u mtu %u\n"
                          "link set b%u addrgenmode none master br0 up\n",
                          i, mtu, i, mtu, i);
        }
        (void)fprintf(ip, "link set p%u addrgenmode none up\n", i);
    }
}

static bool has_carrier(const char *name)
{
    struct interface interface;
    return interface_read(name, &interface) == 0 && interface_is_running(&interface);
}

static void await_carriers(uint32_t veth_count)
{
    uint32_t naps = 0;
    for (uint32_t i = 0; i < veth_count; i++) {
        char name[INTERFACE_NAME_BYTES];
        (void)snprintf(name, sizeof(name), "p%u", i);
        for (; naps < NAPS_MAX && !has_carrier(name); naps++) {
            clock_sleep_ns(1000000);
        }
    }
}

int veth_open(uint32_t veth_count, uint32_t mtu, bool needs_root, struct fault *fault)
{
    ASSERT(veth_count >= 2);
    ASSERT(veth_count <= VETH_COUNT_MAX);
    int result = veth_enter_namespace(needs_root, fault);
    if (result != 0) {
        return result;
    }
    char command[COMMAND_BYTES];
    char output[OUTPUT_BYTES] = "";
    int output_fd = memfd_create("ip", 0); /* `ip` writes to it. */
    (void)snprintf(command, sizeof(command), "ip -batch - >/proc/self/fd/%d 2>&1", output_fd);
    FILE *ip = output_fd < 0 ? nullptr : popen(command, "we");
    if (ip != nullptr) {
        write_commands(ip, veth_count, mtu);
        result = pclose(ip);
    }
    if (ip == nullptr || result != 0) {
        ssize_t bytes = output_fd < 0 ? 0 : pread(output_fd, output, sizeof(output) - 1, 0);
        output[bytes > 0 ? strcspn(output, "\n") : 0] = '\0';
        result = fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make %u virtual NICs with `ip` (Debian package iproute2; kernel modules "
            "veth and bridge): %s",
            veth_count, output);
    }
    if (output_fd >= 0) {
        (void)close(output_fd);
    }
    if (result == 0) {
        bridge_skip_firewall();
        await_carriers(veth_count);
    }
    return result;
}
