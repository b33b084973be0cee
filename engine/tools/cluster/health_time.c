/* health_time.c: warnings about the clocks of the nodes, and about the retention by age. */
#include "engine/tools/cluster/health_rules.h"

#include "engine/base/level.h"
#include "engine/base/text/units.h"

static void warn_age(struct health *health, const struct health_nodes *nodes)
{
    const struct query_answer *leader = nodes->leader;
    char names[HEALTH_NAMES_BYTES];
    char age[UNITS_TEXT_BYTES];
    raft_set others = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct query_answer *answer = &nodes->answers[i];
        bool is_member = answer->member != QUERY_OUTSIDER && answer->stray == QUERY_NO_STRAY;
        if (is_member && answer->facts.known && answer->facts.file_age_ns != leader->facts.age_ns) {
            others |= set_of(nodes->ids[i]);
        }
    }
    if (others != 0 && leader->level != 0 && leader->level < LEVEL_TIME) {
        health_warn(health,
                    "`retention_age` has no effect below feature level %u: run `thole upgrade`",
                    LEVEL_TIME);
    } else if (others != 0 && leader->facts.has_times) {
        health_warn(health,
                    "`retention_age` differs on %.50s from the one in force (%s). Give all files "
                    "one value, and restart the nodes whose file changes",
                    health_name_nodes(others, names),
                    leader->facts.age_ns == 0 ? "none"
                                              : units_exact_duration(leader->facts.age_ns, age));
    }
}

void health_warn_time(struct health *health, const struct health_nodes *nodes)
{
    if (nodes->leader == NULL) {
        return;
    }
    const struct query_facts *facts = &nodes->leader->facts;
    char names[HEALTH_NAMES_BYTES];
    char duration[UNITS_TEXT_BYTES];
    if (facts->ahead_ns > CLOCK_WRONG_NS) {
        health_warn(
            health,
            "the times of new records stand still, because the log is %s ahead of the voters' "
            "clocks. If the clocks are right now, this ends when they have caught up",
            units_format_duration(facts->ahead_ns, duration));
    }
    if (facts->other_clocks != 0) {
        health_warn(health,
                    "the time on %.50s differs by more than %s from that of the quorum: "
                    "synchronize the clocks",
                    health_name_nodes(facts->other_clocks, names),
                    units_format_duration(CLOCK_WRONG_NS, duration));
    }
    warn_age(health, nodes);
}
