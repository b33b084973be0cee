/* restore_nodes.c: see restore_nodes.h. */
#include "engine/tools/backup/restore_nodes.h"

#include "engine/tools/backup/restore_place.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/payload.h"

#include <inttypes.h>
#include <stdio.h>

error_t restore_parse_option(int key,
                             char *value,
                             struct argp_state *state,
                             struct restore_arguments *arguments)
{
    switch (key) {
    case RESTORE_KEY_NODE:
        arguments->node = command_parse_node(state, value);
        return 0;
    case RESTORE_KEY_ID:
        if (!restore_id_parse(value, &arguments->id)) {
            argp_error(state, "--restore-id: `%s` is not an id that `thole restore` printed",
                       value);
        }
        arguments->has_id = true;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    default:
        return command_parse_config(key, value, state, &arguments->path);
    }
}

int restore_load_config(struct config *config,
                        const struct restore_arguments *arguments,
                        struct fault *fault)
{
    if (config_load(config, arguments->path, fault) != 0 ||
        config_check_voters(config, arguments->path, fault) != 0) {
        return fault->code;
    }
    if (arguments->node != 0 && config_node_of(config, arguments->node, fault) == NULL) {
        return fault->code;
    }
    if (config->durability == CONFIG_MEMORY) {
        fault_set(fault, FAULT_USAGE,
                  "%.200s sets `durability = memory`, so its nodes have no logs to restore",
                  arguments->path);
        return fault->code;
    }
    return 0;
}

/* Create the logs of the chosen nodes, after a check that all of their places are free, and append
 * each to `list`. Returns the code of the fault. */
static int create_logs(struct restore *restore,
                       const struct restore_arguments *arguments,
                       json_t *list,
                       struct fault *fault)
{
    const struct config *config = restore->config;
    const struct config_node *chosen[VOTERS_MAX];
    bool already[VOTERS_MAX]; /* Restored by an earlier run. */
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        uint32_t id = config->nodes[i].id;
        if (arguments->node != 0 && arguments->node != id) {
            continue;
        }
        chosen[count] = config_node_of(config, id, fault);
        if (chosen[count] == NULL ||
            restore_place_check(restore, chosen[count], &already[count], fault) != 0) {
            return fault->code;
        }
        count++;
    }
    char text[RESTORE_ID_BYTES];
    fprintf(stderr,
            "restore id %s: needed with --restore-id on other machines, and to continue after an "
            "interruption\n",
            restore_id_format(&restore->id, text));
    for (uint32_t i = 0; i < count; i++) {
        const struct config_node *node = chosen[i];
        if (!already[i] && restore_node(restore, node, fault) != 0) {
            return fault->code;
        }
        fprintf(stderr, "%s node %u of cluster %016" PRIx64 " in %s\n",
                already[i] ? "already restored:" : "restored", node->id, config->cluster,
                node->data);
        json_array_append_new(list, json_pack("{s:i, s:b, s:o}", "node", (int)node->id, "already",
                                              (int)already[i], "data", payload_path(node->data)));
    }
    return 0;
}

static json_t *summarize(const struct restore *restore, json_t *nodes)
{
    char text[RESTORE_ID_BYTES];
    return json_pack("{s:s, s:o, s:o, s:i, s:I, s:I, s:I, s:I, s:I, s:O}", "restore_id",
                     restore_id_format(&restore->id, text), "cluster",
                     payload_id(restore->config->cluster), "source_cluster",
                     payload_id(restore->source.cluster), "source_node", (int)restore->source.node,
                     "first_offset", (json_int_t)restore->source.first_offset, "end_offset",
                     (json_int_t)restore->source.end_offset, "records",
                     (json_int_t)restore->trailer.record_count, "payload_bytes",
                     (json_int_t)restore->trailer.payload_bytes, "log_bytes",
                     (json_int_t)restore->log_bytes, "nodes", nodes);
}

json_t *restore_nodes(struct restore *restore,
                      const struct config *config,
                      const struct restore_arguments *arguments,
                      struct fault *fault)
{
    json_t *nodes = json_array();
    json_t *summary = NULL;
    if (restore_check(restore, config, arguments->path, arguments->backup_path, fault) == 0 &&
        restore_join(restore, arguments->has_id ? &arguments->id : NULL, fault) == 0 &&
        create_logs(restore, arguments, nodes, fault) == 0) {
        summary = summarize(restore, nodes);
        ASSERT(summary != NULL);
    }
    json_decref(nodes);
    return summary;
}
