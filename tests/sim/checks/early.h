/* early.h: the checks of early acknowledgements, at the nodes and at the programs. */
#ifndef TESTS_SIM_CHECKS_EARLY_H
#define TESTS_SIM_CHECKS_EARLY_H

#include "tests/sim/clients/program.h"

/* early_replies.c */
void early_reset(void);
void early_note_ack(uint32_t number, const struct wire_frame *frame);
void early_note_crash(struct sim *sim, uint32_t number);
void early_check_reply(struct sim *sim, uint32_t number, const struct wire_reply *reply);
void early_check_promises(struct sim *sim);
bool early_was_promised(const struct sim_replicated *record);
uint32_t early_reply_count(void);
/* The end that a linearizable read must have seen if it began after this many early replies. */
uint64_t early_floor(const struct sim *sim, uint32_t reply_count);

/* clients/program_early.c */
/* Whether the next writer accepts early outcomes. */
bool early_outcomes_are_drawn(struct sim *sim);
/* Returns what contradicts this early outcome, or nullptr. */
const char *early_outcomes_note(struct sim_writing *writing,
                                const struct sim_accepted *record,
                                uint64_t offset);
/* The oldest one that awaits its confirmation, or nullptr. */
const struct sim_replicated *early_outcomes_oldest(const struct sim_writing *writing);
/* Whether the record is committed at the offset of its outcome. */
bool early_outcome_is_in_place(const struct sim *sim, const struct sim_replicated *record);
void early_outcomes_check(struct sim *sim, struct sim_program *program);
/* A writer that has just stopped must show whether an early outcome has failed. */
void early_outcomes_check_stop(struct sim *sim, const struct sim_program *program);
/* The writer's state, or the cause that such a failure has replaced. */
enum writer_state writing_stop_cause(const struct sim_writing *writing);

#endif
