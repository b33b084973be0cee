/* state_report.h: reports which state of clients a backup or a new cluster has, and what its lack
 * means for writers, readers and locks. */
#ifndef ENGINE_TOOLS_BACKUP_STATE_REPORT_H
#define ENGINE_TOOLS_BACKUP_STATE_REPORT_H

#include "engine/tools/common/backup_state.h"

#include <jansson.h>
#include <stdio.h>

/* Describe a new cluster that begins with this state. */
void state_report_print(const struct backup_state_header *state, FILE *out);

/* Describe a backup with this state, in one line. */
void state_report_print_copied(const struct backup_state_header *state, FILE *out);

/* Set the keys `state`, `sessions` and `positions` of a summary. */
void state_report_add(const struct backup_state_header *state, json_t *summary);

#endif
