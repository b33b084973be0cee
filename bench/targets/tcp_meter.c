/* tcp_meter.c: see tcp_meter.h. */
#define _GNU_SOURCE /* SO_PROTOCOL, syscall */
#include "bench/targets/tcp_meter.h"

#include "engine/os/file.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Return the socket's place in the sample, or the sample's count. */
static uint32_t find_socket(const struct tcp_sample *sample, ino_t id)
{
    uint32_t i = 0;
    while (i < sample->count && sample->sockets[i].id != id) {
        i++;
    }
    return i;
}

/* `copy` is a descriptor of the socket in this process. Returns false if bytes may be missing. */
static bool add_socket(struct tcp_sample *sample, int copy, ino_t id, bool of_server)
{
    int protocol = 0;
    socklen_t bytes = sizeof(protocol);
    if (getsockopt(copy, SOL_SOCKET, SO_PROTOCOL, &protocol, &bytes) != 0) {
        return false;
    }
    if (protocol != IPPROTO_TCP) {
        return protocol != IPPROTO_UDP || !of_server; /* The client's is that of the floor. */
    }
    struct tcp_info info = {0};
    bytes = sizeof(info);
    if (getsockopt(copy, IPPROTO_TCP, TCP_INFO, &info, &bytes) != 0 ||
        sample->count == TCP_METER_SOCKETS_MAX) {
        return false;
    }
    sample->sockets[sample->count].id = id;
    sample->sockets[sample->count++].sent_bytes = info.tcpi_bytes_sent;
    return true;
}

static bool add_process(struct tcp_sample *sample, pid_t pid)
{
    int process = (int)syscall(SYS_pidfd_open, pid, 0);
    if (process < 0) {
        return false;
    }
    struct folder folder;
    bool complete = folder_open(&folder, "/proc/%ld/fd", (long)pid) == 0;
    while (complete && folder_next(&folder)) {
        struct stat status;
        if (fstatat(dirfd(folder.entries), folder.name, &status, 0) != 0 ||
            !S_ISSOCK(status.st_mode) || find_socket(sample, status.st_ino) < sample->count) {
            continue;
        }
        int copy = (int)syscall(SYS_pidfd_getfd, process, strtol(folder.name, nullptr, 10), 0);
        complete = copy >= 0 && add_socket(sample, copy, status.st_ino, pid != getpid());
        if (copy >= 0) {
            (void)close(copy);
        }
    }
    folder_close(&folder);
    (void)close(process);
    return complete;
}

void tcp_meter_sample(struct tcp_sample *sample, const struct target *target)
{
    sample->count = 0;
    sample->complete = add_process(sample, getpid());
    for (uint32_t i = 0; i < target->server_count && sample->complete; i++) {
        sample->complete = add_process(sample, target->servers[i]);
    }
}

struct cost_count tcp_meter_growth(const struct tcp_sample *before, const struct tcp_sample *after)
{
    uint64_t bytes = 0;
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < after->count; i++) {
        uint32_t place = find_socket(before, after->sockets[i].id);
        bool kept = place < before->count;
        kept_count += kept;
        bytes += after->sockets[i].sent_bytes - (kept ? before->sockets[place].sent_bytes : 0);
    }
    bool is_complete = before->complete && after->complete && kept_count == before->count;
    return (struct cost_count){.known = is_complete && bytes > 0, .value = bytes};
}
