/* health_keys.c: warnings about the nodes' keys. See health_rules.h. */
#include "engine/tools/cluster/health_rules.h"

#include <string.h>

static bool has_same_keys(const struct query_keys *a, const struct query_keys *b)
{
    return a->fingerprint == b->fingerprint;
}

static bool has_same_modes(const struct query_keys *a, const struct query_keys *b)
{
    return strcmp(a->sends, b->sends) == 0 && strcmp(a->plain_role, b->plain_role) == 0;
}

static bool has_keys(const struct query_answer *answer)
{
    return answer->reachable && answer->facts.keys.sends[0] != '\0';
}

static bool lacks_keys(const struct query_answer *answer)
{
    return answer->reachable && answer->level_known != 0 && !has_keys(answer);
}

static bool accepts_plain(const struct query_answer *answer)
{
    return has_keys(answer) && strcmp(answer->facts.keys.plain_role, "none") != 0;
}

static bool has_outdated_keys(const struct query_answer *answer)
{
    return has_keys(answer) && answer->facts.keys.is_outdated;
}

/* Warn if some nodes with keys differ from the first one. */
static void warn_different(struct health *health,
                           const struct health_nodes *nodes,
                           bool (*is_same)(const struct query_keys *, const struct query_keys *),
                           const char *what)
{
    const struct query_keys *first = NULL;
    raft_set same = 0;
    raft_set others = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct query_keys *keys = &nodes->answers[i].facts.keys;
        if (has_keys(&nodes->answers[i])) {
            first = first == NULL ? keys : first;
            *(is_same(first, keys) ? &same : &others) |= set_of(nodes->ids[i]);
        }
    }
    if (others != 0) {
        char names[2][HEALTH_NAMES_BYTES];
        health_warn(health,
                    "the %s of %s differ from those of %s: give all nodes the same key file", what,
                    health_name_nodes(others, names[0]), health_name_nodes(same, names[1]));
    }
}

void health_warn_keys(struct health *health, const struct health_nodes *nodes)
{
    char names[HEALTH_NAMES_BYTES];
    raft_set without = query_select(nodes->config, nodes->answers, lacks_keys);
    raft_set accepting = query_select(nodes->config, nodes->answers, accepts_plain);
    raft_set outdated = query_select(nodes->config, nodes->answers, has_outdated_keys);
    if (outdated != 0) {
        health_warn(health,
                    "the changed key file is refused by %s, so the old keys stay valid and a "
                    "restart would fail: correct the file. A node names the cause on stderr",
                    health_name_nodes(outdated, names));
    }
    if (without != 0 && query_select(nodes->config, nodes->answers, has_keys) != 0) {
        health_warn(health, "the keys differ: there are none on %s. Restart with the key file",
                    health_name_nodes(without, names));
    }
    warn_different(health, nodes, has_same_keys, "keys");
    warn_different(health, nodes, has_same_modes, "modes");
    if (accepting != 0) {
        health_warn(health,
                    "plain frames are accepted by %s, from any sender: remove `accept plain` from "
                    "the key file when `thole net stat` counts no further seal.rx_plain",
                    health_name_nodes(accepting, names));
    }
}
