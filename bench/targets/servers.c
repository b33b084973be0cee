/* servers.c: see servers.h. */
#include "bench/targets/servers.h"

#include "bench/result/cost.h"
#include "engine/base/clock.h"
#include "engine/os/file.h"
#include "engine/os/process.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t PROC_PATH_BYTES = 64;
constexpr uint32_t AGAIN_NS = 100'000'000;

/* Note the file that the process has as stderr. Reading anything else could block. */
static void find_messages(struct child *process)
{
    char link[PROC_PATH_BYTES];
    struct stat status;
    (void)snprintf(link, sizeof(link), "/proc/%ld/fd/%d", (long)process->pid, STDERR_FILENO);
    if (stat(link, &status) == 0 && S_ISREG(status.st_mode)) {
        file_read_link(process->messages, sizeof(process->messages), "%s", link);
    }
}

void servers_init(struct servers *servers, const struct target *target, const char *system)
{
    ASSERT(target->server_count >= 1);
    ASSERT(target->server_count <= VOTERS_MAX);
    *servers = (struct servers){.system = system, .count = target->server_count};
    for (uint32_t i = 0; i < servers->count; i++) {
        servers->processes[i].pid = target->servers[i];
        find_messages(&servers->processes[i]);
    }
}

/* A tracer also stops a process, but its CPU time then grows. */
static void note_stop(struct servers *servers, uint32_t follower, bool is_stopped)
{
    pid_t pid = servers->processes[follower].pid;
    uint64_t cpu_ns = is_stopped ? cost_process_ns(pid).value : 0;
    if (cpu_ns != 0 && cpu_ns == servers->stopped_cpu_ns[follower]) {
        servers->suspended = pid;
    }
    servers->stopped_cpu_ns[follower] = cpu_ns;
}

int servers_check(struct servers *servers, struct fault *fault)
{
    for (uint32_t i = 0; i < servers->count; i++) {
        struct child *process = &servers->processes[i];
        struct process_status status = process_status(process->pid);
        if (i > 0) { /* The latencies show a pause of the leader. */
            note_stop(servers, i, status.is_stopped);
        }
        if (status.exists && !status.has_ended) {
            continue;
        }
        char end[CHILD_TEXT_BYTES];
        char messages[CHILD_TEXT_BYTES];
        process->ended = true;
        process->status = status.exit_status;
        return fault_set(fault, FAULT_UNAVAILABLE, "%s of %.64s (pid %ld) %s: %s",
                         i == 0 ? "the leader" : "a follower", servers->system, (long)process->pid,
                         status.exists ? child_describe_end(process, end) : "has ended",
                         child_last_messages(process, messages));
    }
    return 0;
}

int servers_check_last(struct servers *servers, struct fault *fault)
{
    int result = servers_check(servers, fault);
    for (uint32_t i = 1; i < servers->count && result == 0; i++) {
        if (servers->stopped_cpu_ns[i] != 0) {
            clock_sleep_ns(AGAIN_NS);
            return servers_check(servers, fault);
        }
    }
    return result;
}
