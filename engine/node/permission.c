/* permission.c: see permission.h. */
#include "engine/node/permission.h"

#include "engine/base/text/name.h"

#include <unistd.h>

/* A node that has only lost its volume finds its cluster sooner, and needs no permission. */
constexpr uint64_t QUIET_NS = 3'000'000'000;

void permission_look(struct permission *permission)
{
    if (permission->path != nullptr) {
        atomic_store(&permission->is_given, access(permission->path, F_OK) == 0);
    }
}

static void print_notice(const struct permission *permission, uint8_t id)
{
    if (permission->printed == PERMISSION_AWAITED && permission->path == nullptr) {
        fprintf(permission->out,
                "node %u waits: its log is empty, it has found no other, and a log from --format "
                "only joins. If the cluster has served before, check the mounts, and start the "
                "nodes on their old volumes. Only for a new cluster or group, stop the node, run "
                "`thole format --node %u` with its configuration, and start it again\n",
                id, id);
    } else if (permission->printed == PERMISSION_AWAITED) {
        fprintf(permission->out,
                "node %u waits: its log is empty, it has found no other, and it begins a new one "
                "only while %s exists (--new-log-if). If the cluster has served before, check the "
                "mounts, and start the nodes on their old volumes. Only for a new cluster or "
                "group, create that file; in Kubernetes, the ConfigMap thole-new-log\n",
                id, name_shown(permission->path).text);
    } else if (permission->printed == PERMISSION_LEFT_OVER) {
        fprintf(permission->out,
                "warning: the log of node %u has begun, and %s still permits a new one. Delete "
                "that file when all groups serve, or empty volumes would begin a second log\n",
                id, name_shown(permission->path).text);
    }
}

void permission_poll(struct permission *permission, struct replica *replica, uint64_t now_ns)
{
    bool is_given = atomic_load(&permission->is_given);
    if (permission->path != nullptr) {
        replica_permit_new_log(replica, is_given);
    } else if (permission->awaited_ns == 0 && !replica_awaits_permission(replica)) {
        return;
    }
    struct replica_status status;
    replica_status(replica, &status);
    enum permission_notice notice =
        is_given && status.commit_index > 0 ? PERMISSION_LEFT_OVER : PERMISSION_NO_NOTICE;
    if (!replica_awaits_permission(replica)) {
        permission->awaited_ns = 0;
    } else if (permission->awaited_ns == 0) {
        permission->awaited_ns = now_ns;
    } else if (now_ns - permission->awaited_ns >= QUIET_NS) {
        notice = PERMISSION_AWAITED;
    }
    if (notice != permission->printed) {
        permission->printed = notice;
        print_notice(permission, status.id);
    }
}
