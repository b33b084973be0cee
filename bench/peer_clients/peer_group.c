/* peer_group.c: see peer_group.h. */
#include "bench/peer_clients/peer_group.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint32_t WAIT_LIMIT_S = 60;
constexpr int WAIT_NAP_MS = 5;
constexpr int EVENTS_MAX = 64; /* Of one peer_group_poll(). */
/* A process closes its sockets before its parent can see its end. */
constexpr uint32_t EXIT_WAIT_MS = 200;

int peer_group_open(struct peer_group *group,
                    const struct peer_group_kind *kind,
                    const struct target_config *config,
                    struct fault *fault)
{
    ASSERT(config->node_count >= 1);
    ASSERT(config->node_count <= VOTERS_MAX);
    *group = (struct peer_group){.target.ops = kind->ops, .kind = kind, .config = *config};
    group->epoll = epoll_create1(EPOLL_CLOEXEC);
    if (group->epoll < 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot create an epoll set: %s",
                         strerror(errno));
    }
    return 0;
}

const char *peer_group_folder(const struct peer_group *group, uint32_t server, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/n%u", group->config.folder, server + 1);
    return path;
}

int peer_group_run(const struct peer_group *group,
                   struct child *child,
                   const char **argv,
                   const char *messages,
                   struct fault *fault)
{
    const struct peer_group_kind *kind = group->kind;
    const char *given = group->config.argument;
    argv[0] = given != nullptr ? given : kind->program;
    const struct child_config config = {.argv = argv, .messages = messages};
    int result = child_start(child, &config, fault);
    if (result == -ENOENT && given == nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "%s is not on PATH. Name the program with --target %s:FILE; `bench/peers "
                  "--prepare %s` in thole's source gets one without installing it. Or install it, "
                  "which also starts a service, with",
                  kind->program, kind->name, kind->name);
        fault_remedy(fault, "sudo apt-get install %s", kind->package);
    }
    return result;
}

int peer_group_start(struct peer_group *group, const char **argv, struct fault *fault)
{
    const struct peer_group_kind *kind = group->kind;
    uint32_t server = group->count;
    ASSERT(server < group->config.node_count);
    char path[PATH_MAX];
    if (mkdir(peer_group_folder(group, server, path), 0700) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot create %.256s: %s", path,
                         strerror(errno));
    }
    (void)snprintf(path, sizeof path, "%s/n%u.log", group->config.folder, server + 1);
    struct child *child = &group->children[server];
    if (peer_group_run(group, child, argv, path, fault) != 0) {
        return fault_errno(fault);
    }
    int descriptor = pidfd_open(child->pid, 0);
    group->end_descriptors[group->count++] = descriptor;
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = nullptr};
    if (descriptor < 0 || epoll_ctl(group->epoll, EPOLL_CTL_ADD, descriptor, &event) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot watch the process of %s: %s", kind->name,
                         strerror(errno));
    }
    return 0;
}

/* Fails if a server has ended. Then `fault` has its last messages. */
static int check_running(struct peer_group *group, struct fault *fault)
{
    for (uint32_t i = 0; i < group->count; i++) {
        /* The descriptor decides, because a traced server that is stopped has a status, too. */
        struct pollfd end = {.fd = group->end_descriptors[i], .events = POLLIN};
        if (poll(&end, 1, 0) > 0 && child_has_ended(&group->children[i])) {
            int code = group->serving ? FAULT_UNAVAILABLE : FAULT_ENVIRONMENT;
            char name[TARGET_TEXT_BYTES];
            (void)snprintf(name, sizeof name, "%s server %u", group->kind->name, i + 1);
            return child_fault(&group->children[i], name, code, fault);
        }
    }
    return 0;
}

void peer_group_expect(struct peer_group *group, const char *awaited)
{
    group->awaited = awaited;
    group->deadline_ns = clock_now_ns() + WAIT_LIMIT_S * NS_PER_SEC;
}

int peer_group_wait(struct peer_group *group, struct fault *fault)
{
    struct epoll_event event;
    (void)epoll_wait(group->epoll, &event, 1, WAIT_NAP_MS);
    if (check_running(group, fault) != 0) {
        return fault_errno(fault);
    }
    if (*group->config.interrupted != 0) {
        return fault_set(fault, FAULT_FAILED, "interrupted while waiting for %s to %s",
                         group->kind->name, group->awaited);
    }
    if (clock_now_ns() > group->deadline_ns) {
        char messages[CHILD_TEXT_BYTES];
        return fault_set(fault, FAULT_UNAVAILABLE,
                         "%s did not %s within %u s. Its first server wrote: %s", group->kind->name,
                         group->awaited, WAIT_LIMIT_S,
                         child_last_messages(&group->children[0], messages));
    }
    return 0;
}

int peer_group_connect(struct peer_group *group,
                       struct connection *connection,
                       uint16_t port,
                       struct fault *fault)
{
    struct fault attempt = {0};
    int result = 0;
    while ((result = connection_open(connection, port, group->epoll, &attempt)) == -ECONNREFUSED) {
        if (peer_group_wait(group, fault) != 0) {
            return fault_errno(fault);
        }
    }
    if (result != 0) {
        *fault = attempt;
    }
    return result;
}

int peer_group_poll(struct peer_group *group, peer_group_ready ready, struct fault *fault)
{
    struct epoll_event events[EVENTS_MAX];
    int event_count = epoll_wait(group->epoll, events, EVENTS_MAX, 0);
    int result = 0;
    for (int i = 0; i < event_count && result == 0; i++) {
        struct connection *connection = events[i].data.ptr;
        result = connection != nullptr ? ready(&group->target, connection, fault)
                                       : check_running(group, fault);
    }
    return result;
}

int peer_group_explain(struct peer_group *group, struct fault *fault)
{
    for (uint32_t ms = 0; ms < EXIT_WAIT_MS && check_running(group, fault) == 0; ms++) {
        clock_sleep_ns(NS_PER_SEC / 1000);
    }
    return fault_errno(fault);
}

void peer_group_serve(struct peer_group *group, uint32_t leader)
{
    group->serving = true;
    group->target.descriptor = group->epoll;
    group->target.server_count = group->count;
    for (uint32_t i = 0; i < group->count; i++) {
        group->target.servers[i] = group->children[(leader + i) % group->count].pid;
    }
}

void peer_group_close(struct peer_group *group)
{
    /* After SIGTERM etcd would try for seconds to hand its leadership to a member that is stopping,
     * too. All these systems recover their data after a kill. */
    child_stop_all(group->children, group->count, 0);
    for (uint32_t i = 0; i < group->count; i++) {
        if (group->end_descriptors[i] >= 0) {
            (void)close(group->end_descriptors[i]);
        }
    }
    if (group->epoll >= 0) {
        (void)close(group->epoll);
    }
}
