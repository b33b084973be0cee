/* cluster_query.c: see cluster_query.h. */
#include "engine/tools/cluster/cluster_query.h"

#include "engine/base/level.h"
#include "engine/tools/cluster/examine.h"
#include "engine/tools/common/command.h"

int cluster_query_open(struct cluster_query *cluster, const char *path, bool follows)
{
    cluster->path = path;
    if (config_load(&cluster->config, path, &cluster->fault) != 0 ||
        query_open(&cluster->query, &cluster->config, &cluster->fault) != 0) {
        return command_fail(&cluster->fault);
    }
    if (follows && query_follow(&cluster->query, &cluster->config, &cluster->fault) != 0) {
        return cluster_query_close(cluster, 0);
    }
    return 0;
}

static void query_members_status(struct cluster_query *cluster, uint64_t timeout_ns)
{
    member_view_try_spares(&cluster->config, cluster->answers);
    query_status(&cluster->query, timeout_ns, cluster->answers);
    member_view_learn(&cluster->query, &cluster->config, timeout_ns, cluster->answers,
                      &cluster->members);
}

void cluster_query_status(struct cluster_query *cluster, uint64_t timeout_ns)
{
    query_members_status(cluster, timeout_ns);
    health_judge(&cluster->health, &cluster->config, cluster->answers);
}

/* The list of members has the addresses that are in use. Those of the replicated configuration take
 * a request each. Host names stay unknown, because each node resolves them for itself. */
static void query_member_addresses(struct cluster_query *cluster)
{
    for (uint32_t i = 0; i < cluster->config.node_count; i++) {
        struct query_answer *answer = &cluster->answers[i];
        struct query_members members;
        struct nic_address address;
        if (!answer->reachable ||
            (answer->member != QUERY_VOTER && answer->member != QUERY_LEARNER)) {
            continue;
        }
        if (!query_members(&cluster->query, cluster->members.from, cluster->config.nodes[i].id,
                           QUERY_RESEND_NS, &members)) {
            return;
        }
        answer->member_address =
            config_parse_address(members.address, &address) ? address : (struct nic_address){0};
    }
}

static void examine_once(struct cluster_query *cluster)
{
    query_members_status(cluster, QUERY_TIMEOUT_NS);
    examine_cluster(&cluster->query, cluster->answers);
    query_member_addresses(cluster);
    health_judge(&cluster->health, &cluster->config, cluster->answers);
}

void cluster_query_examine(struct cluster_query *cluster)
{
    examine_once(cluster);
    /* The first entry was committed meanwhile, or the list of members came too late. */
    if (cluster->health.available && cluster->health.level >= LEVEL_MEMBERS &&
        !cluster->members.reply.bootstrapped) {
        examine_once(cluster);
    }
}

int cluster_query_close(struct cluster_query *cluster, int code)
{
    query_close(&cluster->query);
    return cluster->fault.code != 0 ? command_fail(&cluster->fault) : code;
}
