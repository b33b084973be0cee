/* collectors.c: see collectors.h. */
#include "engine/tools/metrics/collectors.h"

#include "engine/tools/common/command.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/metrics/group_metrics.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- The child. ---- */

struct assignment {
    const char *path;
    uint32_t group;
    uint8_t node;
};

static void answer(struct cluster_query *cluster, struct assignment assignment, FILE *channel)
{
    char id[sizeof "0123456789abcdef"];
    struct fault fault = {0};
    (void)snprintf(id, sizeof id, "%016" PRIx64, groups_file()->cluster);
    struct series all = {.exposition = json_object()};
    struct series of_cluster = series_with(&all, "cluster_id", id);
    struct series of_group = series_with_number(&of_cluster, "group", assignment.group);
    group_metrics_collect(cluster, assignment.node, &of_group, &fault);
    if (cluster->query.denied.code != 0) {
        fault = cluster->query.denied;
    }
    (void)fwrite(&fault, sizeof fault, 1, channel);
    exposition_print(all.exposition, channel);
    (void)fputc('\0', channel);
    (void)fflush(channel);
    json_decref(all.exposition);
}

/* Answer requests until the parent closes the channel or ends. Returns the exit code. */
static int serve(struct cluster_query *cluster, struct assignment assignment, int fd)
{
    char request = 0;
    FILE *channel = fdopen(fd, "w");
    ASSERT(channel != NULL);
    if (query_follow(&cluster->query, &cluster->config, &cluster->fault) == 0) {
        while (recv(fd, &request, 1, 0) == 1) {
            answer(cluster, assignment, channel);
        }
    }
    (void)fclose(channel);
    cluster->query.denied = (struct fault){0}; /* The parent has it, and reports it once. */
    return cluster_query_close(cluster, 0);
}

/* ---- The parent. ---- */

/* The parent opens the query, so that it reports a fault once and not for each group. */
static int
start_one(struct collectors *collectors, struct assignment assignment, struct fault *fault)
{
    static struct cluster_query cluster; /* Large, like the next. */
    static struct config config;
    int ends[2] = {-1, -1};
    config_group(groups_file(), assignment.group, &config);
    cluster.path = assignment.path;
    if (cluster_query_init(&cluster, &config, fault) != 0) {
        return fault->code;
    }
    pid_t pid = socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 ? fork() : -1;
    if (pid == 0) {
        (void)close(ends[0]);
        _exit(serve(&cluster, assignment, ends[1]));
    }
    if (pid < 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot start a process for group %u: %s",
                  assignment.group, strerror(errno));
        (void)close(ends[0]);
    } else {
        FILE *channel = fdopen(ends[0], "r");
        ASSERT(channel != NULL);
        collectors->list[collectors->count++] = (struct collector){pid, channel};
    }
    (void)close(ends[1]);
    query_close(&cluster.query);
    return fault->code;
}

int collectors_start(struct collectors *collectors,
                     const char *path,
                     uint8_t node,
                     struct fault *fault)
{
    collectors->count = 0;
    if (groups_load(path, fault) != 0) {
        return fault->code;
    }
    for (uint32_t i = 0; i < groups_covered(); i++) {
        if (start_one(collectors, (struct assignment){path, groups_current() + i, node}, fault)) {
            collectors_stop(collectors);
            return fault->code;
        }
    }
    return 0;
}

/* Add the collector's answer. Its fault replaces only FAULT_UNAVAILABLE, or none. */
static void receive(const struct collector *collector, json_t *exposition, struct fault *fault)
{
    struct fault own = {0};
    char *text = NULL;
    size_t room = 0;
    bool has_fault = fread(&own, sizeof own, 1, collector->channel) == 1;
    ssize_t bytes = has_fault ? getdelim(&text, &room, '\0', collector->channel) : -1;
    if (bytes > 0 && text[bytes - 1] == '\0') {
        exposition_merge(exposition, text);
    } else {
        fault_set(&own, FAULT_INTERNAL,
                  "process %ld, which collects the metrics of a group, has ended. Start the "
                  "command again",
                  (long)collector->pid);
    }
    bool is_worse = fault->code == FAULT_UNAVAILABLE && own.code != 0 && own.code != fault->code;
    if (fault->code == 0 || is_worse) {
        *fault = own;
    }
    free(text);
}

int collectors_print(const struct collectors *collectors, FILE *out, struct fault *fault)
{
    json_t *exposition = json_object();
    *fault = (struct fault){0};
    for (uint32_t i = 0; i < collectors->count; i++) {
        (void)send(fileno(collectors->list[i].channel), "", 1, MSG_NOSIGNAL);
    }
    for (uint32_t i = 0; i < collectors->count; i++) {
        receive(&collectors->list[i], exposition, fault);
    }
    if (fault->code == 0 || fault->code == FAULT_UNAVAILABLE) {
        exposition_print(exposition, out);
    }
    json_decref(exposition);
    return fault->code;
}

/* A collector has inherited the channels of those before it, so these end after it. */
void collectors_stop(struct collectors *collectors)
{
    while (collectors->count > 0) {
        const struct collector *last = &collectors->list[--collectors->count];
        (void)fclose(last->channel);
        (void)waitpid(last->pid, NULL, 0);
    }
}
