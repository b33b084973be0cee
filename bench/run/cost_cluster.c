/* cost_cluster.c: see cost_cluster.h. */
#include "bench/run/cost_cluster.h"

#include "bench/run/ports.h"
#include "engine/os/file.h"
#include "engine/tools/common/create_log.h"
#include "storage/kernel/disk_lock.h"
#include "storage/kernel/disk_survey.h"

#include <arpa/inet.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NAME_BYTES  48u
#define PROC_PREFIX "/proc/"

/* ---- The processes. ---- */

/* Get the name of the UDP socket at this address, as the links in /proc/PID/fd have it. */
static bool find_socket(struct nic_address address, char name[NAME_BYTES])
{
    struct file_lines table;
    char wanted[NAME_BYTES];
    bool found = false;
    (void)snprintf(wanted, sizeof(wanted), "%08X:%04X", htonl(address.ipv4), address.port);
    file_lines_open(&table, "/proc/net/udp");
    while (!found && file_lines_next(&table)) {
        char local[NAME_BYTES];
        char inode[NAME_BYTES / 2];
        found =
            sscanf(table.line, "%*s %47s %*s %*s %*s %*s %*s %*s %*s %23s", local, inode) == 2 &&
            strcmp(local, wanted) == 0;
        if (found) {
            (void)snprintf(name, NAME_BYTES, "socket:[%s]", inode);
        }
    }
    file_lines_close(&table);
    return found;
}

/* Return the process that has the socket at this address, or 0 if this user cannot see one. */
static pid_t find_socket_owner(struct nic_address address)
{
    char name[NAME_BYTES];
    glob_t links;
    if (!find_socket(address, name) ||
        glob(PROC_PREFIX "[0-9]*/fd/*", GLOB_NOSORT, NULL, &links) != 0) {
        return 0;
    }
    pid_t pid = 0;
    for (size_t i = 0; i < links.gl_pathc && pid == 0; i++) {
        char target[NAME_BYTES] = "";
        if (readlink(links.gl_pathv[i], target, sizeof(target) - 1) > 0 &&
            strcmp(target, name) == 0) {
            pid = (pid_t)strtol(links.gl_pathv[i] + strlen(PROC_PREFIX), NULL, 10);
        }
    }
    globfree(&links);
    return pid;
}

/* Return the process that has the node's log open, or 0. In memory mode there is no log. */
static pid_t find_log_owner(const struct config *cluster, const struct config_node *node)
{
    char path[PATH_MAX];
    struct disk_lock_owner owner;
    bool found = cluster->durability != CONFIG_MEMORY && node->data[0] != '\0' &&
                 data_log_path(node->data, path, sizeof(path)) &&
                 disk_lock_owner_find(path, &owner);
    return found ? (pid_t)owner.pid : 0;
}

static bool are_on_one_device(const char *folder, const char *other)
{
    struct disk_device devices[2];
    disk_device_read(&devices[0], folder);
    disk_device_read(&devices[1], other);
    return strcmp(devices[0].name, devices[1].name) == 0;
}

static void add_node(struct cost_cluster *cost, const struct config_node *node, bool in_namespace)
{
    bool is_local = ports_address_is_local(node->address);
    pid_t pid = is_local || in_namespace ? find_log_owner(cost->cluster, node) : 0;
    if (cost->server_count == 0) {
        cost->folder = node->data;
    }
    if (pid == 0 || (cost->folder != NULL && !are_on_one_device(cost->folder, node->data))) {
        cost->folder = NULL;
    }
    cost->running |= 1ull << node->id;
    cost->ids[cost->server_count] = node->id;
    cost->pids[cost->server_count++] =
        pid == 0 && is_local ? find_socket_owner(node->address) : pid;
}

int cost_cluster_open(struct cost_cluster *cost,
                      const struct config *cluster,
                      const struct nic *client,
                      const char *const namespaces[VOTERS_MAX],
                      struct fault *fault)
{
    ASSERT(cluster->node_count <= VOTERS_MAX);
    *cost = (struct cost_cluster){.cluster = cluster, .client = client, .wire_bytes.known = true};
    if (query_open(&cost->query, cluster, fault) != 0) {
        return fault->code;
    }
    cost->query_is_open = true;
    struct query_answer answers[NODES_MAX];
    query_status(&cost->query, QUERY_TIMEOUT_NS, answers);
    for (uint32_t i = 0; i < cluster->node_count; i++) {
        if (answers[i].reachable) {
            add_node(cost, &cluster->nodes[i], namespaces[i] != NULL);
        }
    }
    return 0;
}

uint32_t cost_cluster_place(const struct cost_cluster *cost, uint8_t node)
{
    for (uint32_t i = 0; i < cost->server_count; i++) {
        if (cost->ids[i] == node) {
            return i;
        }
    }
    return COST_NO_LEADER;
}

void cost_cluster_close(struct cost_cluster *cost)
{
    if (cost->query_is_open) {
        query_close(&cost->query);
    }
}

/* ---- The wire. ---- */

/* Return the bytes that the nodes and the client have received. The sum is unknown if a node does
 * not answer. */
static struct cost_count received_bytes(struct cost_cluster *cost)
{
    struct query_stats *answers = cost->answers;
    struct cost_count sum = {cost->wire_bytes.known, cost->client->counters.rx_bytes};
    if (sum.known) {
        query_stats(&cost->query, cost->running, QUERY_TIMEOUT_NS, answers);
    }
    for (uint32_t i = 0; i < cost->cluster->node_count && sum.known; i++) {
        if ((cost->running >> cost->cluster->nodes[i].id & 1) == 0) {
            continue;
        }
        const struct query_item *item =
            answers[i].reachable ? query_find_item(&answers[i], "port.rx_bytes") : NULL;
        sum.known = item != NULL;
        sum.value += item != NULL ? item->value : 0;
    }
    return sum;
}

void cost_cluster_resume(struct cost_cluster *cost)
{
    cost->resumed_bytes = received_bytes(cost);
    cost->wire_bytes.known = cost->resumed_bytes.known;
}

/* The requests of one query fall into each span. They are no cost of the load. */
void cost_cluster_stop(struct cost_cluster *cost)
{
    const struct nic_counters *own = &cost->query.nic->counters;
    uint64_t sent_bytes = own->tx_bytes;
    cost_add_growth(&cost->wire_bytes, cost->resumed_bytes, received_bytes(cost));
    uint64_t query_bytes = own->tx_bytes - sent_bytes;
    cost->wire_bytes.value -=
        query_bytes < cost->wire_bytes.value ? query_bytes : cost->wire_bytes.value;
}
