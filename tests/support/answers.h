/* answers.h: fills the reports of nodes, for the tests of health. */
#ifndef TESTS_SUPPORT_ANSWERS_H
#define TESTS_SUPPORT_ANSWERS_H

#include "engine/base/level.h"
#include "engine/tools/health/answer.h"

/* Facts that are not set count as absent from then on, except for the feature levels. */
static inline void set_fact(struct node_answer *answer, enum report_item item, uint64_t number)
{
    if (!answer->report.is_complete) {
        report_set(&answer->report, REPORT_level, LEVEL_NEWEST);
        report_set(&answer->report, REPORT_level_known, LEVEL_NEWEST);
    }
    answer->report.is_complete = answer->report.has_facts = true;
    report_set(&answer->report, item, number);
}

static inline void set_log(struct node_answer *answer, uint64_t room_bytes, uint64_t used_bytes)
{
    set_fact(answer, REPORT_log_room_bytes, room_bytes);
    set_fact(answer, REPORT_log_used_bytes, used_bytes);
}

#endif
