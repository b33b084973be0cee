/* status_print.c: see status_print.h. */
#include "engine/tools/cluster/status_print.h"

#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>

#define STATUS_COLUMNS 119u /* Of the full table; a narrower terminal gets a shorter one. */

static const char *address_text(struct nic_address address, char text[NIC_ADDRESS_BYTES])
{
    return address.port == 0 ? "host not found" : nic_address_text(address, text);
}

/* The places of the nodes to show, ascending by id: those of the file, and all members. */
static uint32_t sort_nodes(const struct config *config,
                           const struct query_answer *answers,
                           uint32_t places[NODES_MAX])
{
    uint32_t count = 0;
    for (uint8_t id = 1; id <= NODE_ID_MAX; id++) {
        for (uint32_t i = 0; i < config->node_count; i++) {
            bool has_left = config->nodes[i].given == 0 && answers[i].member == QUERY_OUTSIDER;
            if (config->nodes[i].id == id && !has_left) {
                places[count++] = i;
            }
        }
    }
    return count;
}

static void print_heading(bool narrow)
{
    if (narrow) {
        puts("node  address                role        term     commit    log end log used");
    } else {
        puts(
            "node  address                role        term     commit    durable  log start    log "
            "end  dropped  durability log used");
    }
}

static void print_node(const struct config_node *node,
                       const struct query_answer *answer,
                       const struct health *health,
                       bool narrow)
{
    bool behind = (health->behind >> node->id & 1) != 0;
    char text[NIC_ADDRESS_BYTES];
    const char *address = address_text(node->address, text);
    if (!answer->reachable || answer->member == QUERY_OUTSIDER) {
        printf("%4u  %-21s  %s\n", node->id, address,
               answer->member == QUERY_OUTSIDER ? "not a member" : "no answer");
        return;
    }
    if (answer->stray == QUERY_OTHER_LOG) {
        printf("%4u  %-21s  serves another log\n", node->id, address);
        return;
    }
    const struct wire_status_reply *status = &answer->status;
    char used[8] = "-";
    if (answer->facts.known) {
        (void)snprintf(used, sizeof used, "%u %%", query_full_percent(&answer->facts));
    }
    const char *role = status->faulty ? "faulty" : wire_role_name((enum wire_role)status->role);
    printf("%4u  %-21s  %-9s %6" PRIu64 " %10" PRIu64, node->id, address, role, status->term,
           status->commit_index);
    if (narrow) {
        printf(" %10" PRIu64 " %8s%s", status->end_offset, used,
               status->durable ? "" : "  in memory");
    } else {
        printf(" %10" PRIu64 " %10" PRIu64 " %10" PRIu64 " %8" PRIu64 "  %-10s %8s",
               status->durable_index, status->start_offset, status->end_offset,
               status->frames_dropped, status->durable ? "dsync" : "memory", used);
    }
    printf("%s%s%s%s%s%s%s\n", status->slowed ? "  SLOW DISK" : "",
           status->posix ? "  DEGRADED: no io_uring" : "", behind ? "  behind" : "",
           answer->lags && !behind ? "  lags" : "", status->has_threshold ? "  vote threshold" : "",
           status->full ? "  full" : "",
           (health->diverged >> node->id & 1) != 0 ? "  diverged" : "");
}

void status_print_notes(const struct health *health, FILE *out)
{
    for (uint32_t i = 0; i < health->note_count; i++) {
        fprintf(out, "%s\n", health->notes[i]);
    }
    for (uint32_t i = 0; i < health->warning_count; i++) {
        fprintf(out, "%s\n", health->warnings[i]);
    }
}

void status_print_table(const struct config *config,
                        const struct query_answer *answers,
                        const struct health *health)
{
    printf("cluster %016" PRIx64 ": %s, ", config->cluster,
           health->healthy     ? "healthy"
           : health->available ? "available, not healthy"
                               : "not available");
    if (health->leader != 0) {
        printf("node %u leads in term %" PRIu64, health->leader, health->term);
    } else {
        printf(health->reachable_count == 0 ? "no node answers" : "no leader");
    }
    if (health->level != 0) {
        printf(", feature level %u", health->level);
    }
    putchar('\n');
    bool narrow = command_columns(stdout) < STATUS_COLUMNS;
    print_heading(narrow);
    uint32_t places[NODES_MAX];
    uint32_t count = sort_nodes(config, answers, places);
    for (uint32_t i = 0; i < count; i++) {
        print_node(&config->nodes[places[i]], &answers[places[i]], health, narrow);
    }
    status_print_notes(health, stdout);
}

static json_t *number_if(bool known, uint64_t value)
{
    return known ? json_integer((json_int_t)value) : json_null();
}

static json_t *boolean_if(bool known, bool value)
{
    return known ? json_boolean(value) : json_null();
}

/* What a node has not reported is null. */
static json_t *node_object(const struct config_node *node,
                           const struct query_answer *answer,
                           const struct health *health)
{
    char address[NIC_ADDRESS_BYTES];
    const struct wire_status_reply *status = &answer->status;
    const struct query_facts *facts = &answer->facts;
    bool known = answer->reachable;
    const char *role = wire_role_name((enum wire_role)status->role);
    const char *durability = status->durable ? "dsync" : "memory";
    json_t *object = json_pack(
        "{s:i, s:s, s:b, s:s?, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:s?, s:o, s:o, s:o, s:o, s:o, "
        "s:o, s:o, s:o, s:o, s:o}",
        "id", (int)node->id, "address", address_text(node->address, address), "reachable",
        (int)known, "role", known && !status->faulty ? role : NULL, "term",
        number_if(known, status->term), "commit_index", number_if(known, status->commit_index),
        "durable_index", number_if(known, status->durable_index), "log_start_offset",
        number_if(known, status->start_offset), "log_end_offset",
        number_if(known, status->end_offset), "log_room_bytes",
        number_if(facts->known, facts->log_room_bytes), "log_used_bytes",
        number_if(facts->known, facts->log_used_bytes), "durability", known ? durability : NULL,
        "slow_disk", boolean_if(known, status->slowed), "posix_disk",
        boolean_if(known, status->posix), "behind",
        boolean_if(health->leader != 0, health->behind >> node->id & 1), "faulty",
        boolean_if(known, status->faulty), "bounded", boolean_if(known, status->has_threshold),
        "unmended", boolean_if(known, status->unrepaired), "full", boolean_if(known, status->full),
        "diverged", boolean_if(known, health->diverged >> node->id & 1), "lags",
        boolean_if(known, answer->lags), "level_known",
        number_if(answer->level_known != 0, answer->level_known));
    json_object_set_new(
        object, "member",
        boolean_if(answer->member != QUERY_UNDECIDED, answer->member != QUERY_OUTSIDER));
    payload_add_name(object, "bounded", "has_vote_threshold");
    return payload_add_name(object, "unmended", "unrepaired");
}

json_t *status_object(const struct config *config,
                      const struct query_answer *answers,
                      const struct health *health)
{
    char cluster[17];
    (void)snprintf(cluster, sizeof cluster, "%016" PRIx64, config->cluster);
    json_t *nodes = json_array();
    uint32_t places[NODES_MAX];
    uint32_t count = sort_nodes(config, answers, places);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t place = places[i];
        (void)json_array_append_new(nodes,
                                    node_object(&config->nodes[place], &answers[place], health));
    }
    return json_pack("{s:s, s:o, s:o, s:b, s:b, s:o}", "cluster", cluster, "level",
                     number_if(health->level != 0, health->level), "leader",
                     number_if(health->leader != 0, health->leader), "available",
                     (int)health->available, "healthy", (int)health->healthy, "nodes", nodes);
}
