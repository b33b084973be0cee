/* backup_source.c: see backup_source.h. */
#include "engine/tools/backup/backup_source.h"

#include "engine/tools/cluster/cluster_query.h"

#include <inttypes.h>

/* Without a list of members, every node of the file that serves the log counts. */
static bool has_member_log(const struct cluster_query *cluster, uint32_t place)
{
    const struct query_answer *answer = &cluster->answers[place];
    const struct wire_member *member =
        member_view_find(&cluster->members, cluster->config.nodes[place].id);
    if (answer->stray != QUERY_NO_STRAY || answer->status.diverged) {
        return false;
    }
    return answer->member == QUERY_UNDECIDED ||
           (member != NULL && (member->store == 0 || member->store == answer->store));
}

int backup_source_check(const char *path,
                        uint8_t node,
                        struct backup_furthest *furthest,
                        struct fault *fault)
{
    static struct cluster_query cluster; /* Large. */
    const struct wire_status_reply *outsider = NULL;
    *furthest = (struct backup_furthest){0};
    if (config_load(&cluster.config, path, fault) != 0 ||
        query_open(&cluster.query, &cluster.config, fault) != 0) {
        return fault->code;
    }
    cluster_query_status(&cluster, QUERY_TIMEOUT_NS);
    query_close(&cluster.query);
    for (uint32_t i = 0; i < cluster.config.node_count; i++) {
        const struct wire_status_reply *status = &cluster.answers[i].status;
        uint8_t id = cluster.config.nodes[i].id;
        if (!cluster.answers[i].reachable) {
            continue;
        }
        if (!has_member_log(&cluster, i)) {
            outsider = id == node ? status : outsider;
        } else if (status->end_offset >= furthest->end_offset) {
            *furthest = (struct backup_furthest){id, status->end_offset};
        }
    }
    if (outsider != NULL && outsider->end_offset < furthest->end_offset) {
        fault_set(fault, FAULT_FAILED,
                  "nothing was copied: node %u was removed, or has a new log. Its records end "
                  "before offset %" PRIu64 ", and those of node %u before %" PRIu64
                  ". Name a node of `thole member list`, or leave out --node",
                  node, outsider->end_offset, furthest->node, furthest->end_offset);
    }
    return fault->code;
}
