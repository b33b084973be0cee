/* health_versions.c: notes about programs that are too old, and about a feature level that is too
 * low for records. See health_rules.h. */
#define _GNU_SOURCE /* strverscmp() */
#include "engine/tools/health/health_rules.h"

#include "engine/base/level.h"

#include <string.h>

/* The oldest program that works with this one. It also serves the levels below LEVEL_SERVED. */
#define OLDEST_VERSION "0.9.0"

/* The earliest programs report no version, but the newest level that they know. */
static bool is_too_old(const struct node_answer *answer)
{
    uint32_t known = answer_level(answer, REPORT_level_known);
    return answer_is_of_member(answer) &&
           ((known != 0 && known < LEVEL_SERVED) ||
            (answer->version[0] != '\0' && strverscmp(answer->version, OLDEST_VERSION) < 0));
}

void health_note_versions(struct health *health, const struct health_nodes *nodes)
{
    char names[HEALTH_NAMES_BYTES];
    raft_set too_old = answers_select(nodes->config, nodes->answers, is_too_old);
    if (too_old != 0) {
        health_add(health, FINDING_version_too_old,
                   "the version on %s is older than " OLDEST_VERSION ", the oldest that works with "
                   "this one: stop all nodes, and start them with this version",
                   health_name_nodes(too_old, names));
    }
}

bool health_raises_level(const struct node_answer *leader)
{
    uint32_t level = answer_level(leader, REPORT_level);
    return leader->status.bootstrapped && level != 0 && level < LEVEL_SERVED &&
           strverscmp(leader->version, OLDEST_VERSION) > 0;
}

void health_note_level(struct health *health, const struct health_nodes *nodes)
{
    if (!health->available || !health_raises_level(nodes->leader)) {
        return;
    }
    health->available = false;
    health_add(health, FINDING_leader_not_ready,
               "node %u leads, but accepts no records until it has raised the feature level to %u. "
               "That needs room in the log: if it lasts, run `thole trim` or `thole log resize`",
               health->leader, LEVEL_SERVED);
}
