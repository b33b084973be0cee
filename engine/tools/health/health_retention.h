/* health_retention.h: compares the retentions and log sizes that the nodes report, and says what a
 * difference would delete. Pure, like health.h. The amounts are estimates in whole segments.
 */
#ifndef ENGINE_TOOLS_HEALTH_HEALTH_RETENTION_H
#define ENGINE_TOOLS_HEALTH_HEALTH_RETENTION_H

#include "engine/tools/health/health.h"

struct retention_survey {
    uint8_t leader; /* Its facts are known. */
    raft_set voters;
    raft_set known;                                     /* The members that have reported, ... */
    const struct node_answer *answers[NODE_ID_MAX + 1]; /* ... by id. Borrowed. */
};

/* Collect the facts of the members. False: there is no leader, or it has reported none. */
MUST_USE bool retention_survey_collect(struct retention_survey *survey,
                                       const struct config *config,
                                       const struct node_answer *answers,
                                       uint8_t leader);

/* Each of these returns whether it is so, and then writes a sentence without a full stop. */

/* The file of one of these nodes has another retention than the one in force. */
bool retention_differs(const struct retention_survey *survey,
                       raft_set nodes,
                       char text[HEALTH_NOTE_BYTES]);

/* The log of one of these nodes is too small for the retention in force. */
bool retention_exceeds_log(const struct retention_survey *survey,
                           raft_set nodes,
                           char text[HEALTH_NOTE_BYTES]);

/* With these voters the cluster would delete records that it keeps with the present ones. */
bool retention_forces_trim(const struct retention_survey *survey,
                           raft_set voters,
                           char text[HEALTH_NOTE_BYTES]);

/* With these voters the cluster would keep less than with the present ones, once its log has grown.
 */
bool retention_shrinks(const struct retention_survey *survey,
                       raft_set voters,
                       char text[HEALTH_NOTE_BYTES]);

/* There is no retention, and the log of this node, which has reported, can never catch up. */
bool retention_outgrows_log(const struct retention_survey *survey,
                            uint8_t node,
                            char text[HEALTH_NOTE_BYTES]);

/* Add the warnings of the first two functions for all members that have reported. */
void health_warn_retention(struct health *health, const struct retention_survey *survey);

#endif
