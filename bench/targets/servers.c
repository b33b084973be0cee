/* servers.c: see servers.h. */
#include "bench/targets/servers.h"

#include "engine/os/file.h"
#include "engine/os/process.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROC_PATH_BYTES 64u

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

int servers_check(struct servers *servers, struct fault *fault)
{
    for (uint32_t i = 0; i < servers->count; i++) {
        struct child *process = &servers->processes[i];
        struct process_status status = process_status(process->pid);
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
