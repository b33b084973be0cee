/* status_print.h: prints the state of a cluster as a table, and builds the object of `--json`.
 *
 * Outside tools rely on the fields of the object (tests/cli/test_contract.py).
 */
#ifndef ENGINE_TOOLS_CLUSTER_STATUS_PRINT_H
#define ENGINE_TOOLS_CLUSTER_STATUS_PRINT_H

#include "engine/tools/health/answer.h"
#include "engine/tools/health/health.h"

#include <jansson.h>
#include <stdio.h>

/* Print the table to stdout, and below it the notes. answers[i] belongs to config->nodes[i]. */
void status_print_table(const struct config *config,
                        const struct node_answer *answers,
                        const struct health *health);

/* Print the notes and warnings, one line each. */
void status_print_notes(const struct health *health, FILE *out);

/* Returns the object, which the caller owns, or nullptr without memory. */
json_t *status_object(const struct config *config,
                      const struct node_answer *answers,
                      const struct health *health);

/* Returns the ids of these nodes as a list. */
json_t *status_node_list(raft_set nodes);

#endif
