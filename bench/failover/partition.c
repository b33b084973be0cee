/* partition.c: see partition.h. */
#define _GNU_SOURCE /* pidfd_getfd, SO_GET_FILTER */
#include "bench/failover/partition.h"

#include "net/kernel/address.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr int DESCRIPTORS_MAX = 64;    /* A node starts with three and opens about ten. */
constexpr uint32_t SOURCE_PORT_AT = 0; /* The filter of a UDP socket sees the UDP header first. */
constexpr uint32_t TARGET_PORT_AT = 2;

static int fail(const char *call, int error, struct fault *fault)
{
    return fault_set(
        fault, FAULT_ENVIRONMENT,
        "cannot cut a node off: %s: %s. A cut needs the right to debug one's own children: "
        "kernel.yama.ptrace_scope 0 or 1, and in a container the capability SYS_PTRACE. "
        "--fault kill and --fault pause do not need it",
        call, strerror(error));
}

static bool is_bound_to(int descriptor, uint16_t port)
{
    union kernel_address address = {.v6 = {0}};
    socklen_t bytes = sizeof address;
    int type = 0; /* The sockets of the lifelines have the same number. */
    return getsockopt(descriptor, SOL_SOCKET, SO_TYPE, &type, &(socklen_t){sizeof type}) == 0 &&
           type == SOCK_DGRAM && getsockname(descriptor, &address.any, &bytes) == 0 &&
           (address.any.sa_family == AF_INET || address.any.sa_family == AF_INET6) &&
           kernel_address_get(&address).port == port;
}

/* Return a copy of the process's socket with this port, or -errno. */
static int copy_socket(pid_t pid, uint16_t port)
{
    int process = pidfd_open(pid, 0);
    if (process < 0) {
        return -errno;
    }
    int result = -ENOTSOCK;
    for (int number = 0; number < DESCRIPTORS_MAX && result == -ENOTSOCK; number++) {
        int copy = pidfd_getfd(process, number, 0);
        if (copy < 0) {
            result = errno == EBADF ? result : -errno;
        } else if (is_bound_to(copy, port)) {
            result = copy;
        } else {
            (void)close(copy);
        }
    }
    (void)close(process);
    return result;
}

static int add_socket(struct partition *partition, int descriptor, struct fault *fault)
{
    struct partition_socket *added = &partition->sockets[partition->socket_count++];
    added->descriptor = descriptor;
    socklen_t count = FILTER_CODE_MAX; /* This option counts instructions, not bytes. */
    if (getsockopt(descriptor, SOL_SOCKET, SO_GET_FILTER, added->filter.code, &count) != 0) {
        return fail("SO_GET_FILTER", errno, fault);
    }
    added->filter.count = (uint16_t)count;
    if (count == 0) {
        added->filter = (struct filter){{BPF_STMT(BPF_RET | BPF_K, UINT32_MAX)}, .count = 1};
    }
    return 0;
}

int partition_open(struct partition *partition,
                   const struct node_processes *nodes,
                   const int client_sockets[PARTITION_CLIENTS],
                   struct fault *fault)
{
    partition->socket_count = 0;
    for (uint32_t i = 0; i < nodes->cluster.node_count; i++) {
        int copy = copy_socket(nodes->children[i].pid, nodes->cluster.nodes[i].address.port);
        if (copy < 0) {
            return fail("pidfd_getfd", -copy, fault);
        }
        if (add_socket(partition, copy, fault) != 0) {
            return fault_errno(fault);
        }
    }
    int result = 0;
    for (uint32_t i = 0; i < PARTITION_CLIENTS && result == 0; i++) {
        int copy = fcntl(client_sockets[i], F_DUPFD_CLOEXEC, 0);
        result = copy < 0 ? fail("fcntl", errno, fault) : add_socket(partition, copy, fault);
    }
    return result;
}

static int count_drops(int descriptor, uint32_t *drops, struct fault *fault)
{
    uint32_t counts[SK_MEMINFO_VARS] = {0};
    socklen_t bytes = sizeof counts;
    if (getsockopt(descriptor, SOL_SOCKET, SO_MEMINFO, counts, &bytes) != 0) {
        return fail("SO_MEMINFO", errno, fault);
    }
    *drops = counts[SK_MEMINFO_DROPS];
    return 0;
}

/* Return `own` with the rule of the cut in front. Jumps are relative, so they stay valid. */
static struct filter with_cut(const struct filter *own, uint16_t port)
{
    const struct sock_filter rule[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, SOURCE_PORT_AT),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port, 2, 0),
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, TARGET_PORT_AT),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };
    const uint16_t rule_count = sizeof rule / sizeof rule[0];
    struct filter filter = {.count = (uint16_t)(rule_count + own->count)};
    ASSERT(filter.count <= FILTER_CODE_MAX);
    memcpy(filter.code, rule, sizeof rule);
    memcpy(filter.code + rule_count, own->code, own->count * sizeof own->code[0]);
    return filter;
}

int partition_cut(struct partition *partition, uint16_t port, struct fault *fault)
{
    for (uint32_t i = 0; i < partition->socket_count; i++) {
        struct partition_socket *cut = &partition->sockets[i];
        if (count_drops(cut->descriptor, &cut->drops, fault) != 0) {
            return fault_errno(fault);
        }
        struct filter filter = with_cut(&cut->filter, port);
        int result = filter_attach(cut->descriptor, &filter);
        if (result != 0) {
            return fail("SO_ATTACH_FILTER", -result, fault);
        }
    }
    return 0;
}

int partition_heal(struct partition *partition, uint64_t *dropped, struct fault *fault)
{
    *dropped = 0;
    for (uint32_t i = 0; i < partition->socket_count; i++) {
        const struct partition_socket *cut = &partition->sockets[i];
        int result = filter_attach(cut->descriptor, &cut->filter);
        if (result != 0) {
            return fail("SO_ATTACH_FILTER", -result, fault);
        }
        uint32_t drops = 0;
        if (count_drops(cut->descriptor, &drops, fault) != 0) {
            return fault_errno(fault);
        }
        *dropped += drops - cut->drops;
    }
    return 0;
}

void partition_close(struct partition *partition)
{
    for (uint32_t i = 0; i < partition->socket_count; i++) {
        (void)close(partition->sockets[i].descriptor);
    }
    partition->socket_count = 0;
}
