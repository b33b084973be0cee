/* hooks.h: what the rest of the simulator needs of the program on the library. */
#ifndef TESTS_SIM_LIBRARY_HOOKS_H
#define TESTS_SIM_LIBRARY_HOOKS_H

#include "engine/wire/wire.h"

struct sim;
struct sim_event;

void library_handle(struct sim *sim, const struct sim_event *event);
/* Poll the program soon, unless it polls at a fixed gap. */
void library_wake(struct sim *sim);
void library_sent(struct sim *sim, const struct wire_frame *frame);
/* sim->members.positions has changed. */
void library_note_positions(const struct sim *sim);
/* The payload whose bytes this one has. Only a repeat of this program has those of another. */
uint64_t library_original_payload(uint64_t payload);
/* The seed is over, perhaps by a violation. */
void library_free(void);

#endif
