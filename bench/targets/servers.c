/* servers.c: see servers.h. */
#include "bench/targets/servers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Fields of /proc/PID/stat, numbered as in proc(5). */
#define FIELD_STATE     3u
#define FIELD_PARENT    4u
#define FIELD_EXIT_CODE 52u

#define STAT_BYTES      2048u
#define PROC_PATH_BYTES 64u
#define ANCESTORS_MAX   64u

struct process_status {
    bool ended; /* Its parent has not waited for it yet. */
    pid_t parent;
    int exit_status; /* As waitpid() reports it. */
};

/* Returns false if there is no such process. */
static bool read_status(pid_t pid, struct process_status *status)
{
    char path[PROC_PATH_BYTES];
    char text[STAT_BYTES];
    (void)snprintf(path, sizeof(path), "/proc/%ld/stat", (long)pid);
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    text[fread(text, 1, sizeof(text) - 1, file)] = '\0';
    (void)fclose(file);
    char *name_end = strrchr(text, ')'); /* The name may contain spaces and parentheses. */
    if (name_end == NULL) {
        return false;
    }
    *status = (struct process_status){0};
    char *rest = NULL;
    uint32_t number = FIELD_STATE;
    for (char *field = strtok_r(name_end + 1, " ", &rest); field != NULL;
         field = strtok_r(NULL, " ", &rest), number++) {
        if (number == FIELD_STATE) {
            status->ended = field[0] == 'Z' || field[0] == 'X';
        } else if (number == FIELD_PARENT) {
            status->parent = (pid_t)strtol(field, NULL, 10);
        } else if (number == FIELD_EXIT_CODE) {
            status->exit_status = (int)strtol(field, NULL, 10);
        }
    }
    return true;
}

/* Note the file that the process has as stderr. Reading anything else could block. */
static void find_messages(struct child *process)
{
    char link[PROC_PATH_BYTES];
    struct stat status;
    (void)snprintf(link, sizeof(link), "/proc/%ld/fd/%d", (long)process->pid, STDERR_FILENO);
    bool is_file = stat(link, &status) == 0 && S_ISREG(status.st_mode);
    ssize_t bytes = is_file ? readlink(link, process->messages, sizeof(process->messages) - 1) : 0;
    process->messages[bytes > 0 ? bytes : 0] = '\0';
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
        struct process_status status = {0};
        bool exists = read_status(process->pid, &status);
        if (exists && !status.ended) {
            continue;
        }
        char end[CHILD_TEXT_BYTES];
        char messages[CHILD_TEXT_BYTES];
        process->ended = true;
        process->status = status.exit_status;
        fault_set(fault, FAULT_UNAVAILABLE, "%s of %.64s (pid %ld) %s: %s",
                  i == 0 ? "the leader" : "a follower", servers->system, (long)process->pid,
                  exists ? child_describe_end(process, end) : "has ended",
                  child_last_messages(process, messages));
        return fault->code;
    }
    return 0;
}

bool servers_is_descendant(pid_t pid)
{
    struct process_status status;
    for (uint32_t i = 0; i < ANCESTORS_MAX && read_status(pid, &status) && !status.ended; i++) {
        if (status.parent == getpid()) {
            return true;
        }
        pid = status.parent;
    }
    return false;
}
