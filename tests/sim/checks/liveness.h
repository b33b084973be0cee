/* liveness.h: the progress that a cluster must make after the faults. */
#ifndef TESTS_SIM_CHECKS_LIVENESS_H
#define TESTS_SIM_CHECKS_LIVENESS_H

#include <stdint.h>

struct sim;

/* liveness.c */
/* After the faults a leader must commit a new record, and every running member must apply it. */
void liveness_prove(struct sim *sim);
/* By when a goal that is set now must be met. */
uint64_t liveness_deadline_ns(const struct sim *sim);
/* Print the state of each node and program. */
void liveness_print(const struct sim *sim);
/* Whether the faults have left a quorum that needs no lost entry. */
bool liveness_is_possible(const struct sim *sim);
/* The last committed entry whose intact copies the faults have all destroyed; 0: none. */
uint64_t liveness_lost_index(const struct sim *sim);
/* Whether the node runs as a member and can get every new entry. */
bool sim_node_keeps_up(const struct sim *sim, uint32_t number);

/* large_goal.c */
void large_goal_prove(struct sim *sim);

#endif
