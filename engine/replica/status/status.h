/* status.h: the health of a replica, and what it reports to operators and monitoring.
 *
 * Must not know how entries are proposed and written.
 */
#ifndef ENGINE_REPLICA_STATUS_STATUS_H
#define ENGINE_REPLICA_STATUS_STATUS_H

#include "engine/replica/space/space.h"

/* health.c */

uint64_t replica_status_memory_bytes(void);
void replica_status_init(struct replica *r, struct mem *mem);
/* The log is open: watch from now on. */
void replica_health_begin(struct replica *r);
/* The next iteration is due then. If it comes much later, the core learns that time was lost. */
void replica_expect_poll(struct replica *r, uint64_t due_ns);
/* Detect lost time, an overload, and a disk that stalls or fails. Sets `fitness` and `failed`. */
void replica_watch_health(struct replica *r);
/* Note the time if recovery or the scrubber has found further damage. */
void replica_watch_damage(struct replica *r);

/* answers.c and pending_lists.c. The first two also work while the log is being repaired. */

void replica_answer_status(struct replica *r,
                           const struct wire_frame *frame,
                           struct nic_address from);
void replica_answer_stats(struct replica *r,
                          const struct wire_frame *frame,
                          struct nic_address from);
void replica_answer_path(struct replica *r,
                         const struct wire_frame *frame,
                         struct nic_address from);
void replica_answer_sessions(struct replica *r,
                             const struct wire_frame *frame,
                             struct nic_address from);

/* Pass a POSITION to `answer`. A leader's list first waits for a confirmation of the leadership. */
typedef void
replica_answer(struct replica *r, const struct wire_frame *frame, struct nic_address from);
void replica_confirm_position(struct replica *r,
                              const struct wire_frame *frame,
                              struct nic_address from,
                              replica_answer *answer);

/* Answer the oldest waiting list if it is confirmed, and add that to `work`. Call it before the
 * core is drained. Returns whether any still waits. */
bool replica_poll_lists(struct replica *r, uint32_t *work);

/* seekers.c */

/* A client's request was answered. Remember it if the client may be looking for a leader. */
void replica_note_seeker(struct replica *r,
                         const struct wire_frame *frame,
                         struct nic_address from);
/* On a new leader: answer some of these requests again. Returns how many. */
uint32_t replica_answer_seekers(struct replica *r);

/* stages.c */

/* A term of leadership begins or ends: forget the entries that are being timed. */
void replica_stages_reset(struct replica *r);
/* The entry was sealed; its first record arrived at `received_ns`. */
void replica_stage_sealed(struct replica *r, uint64_t index, uint64_t received_ns);
/* Entries up to `index` have ended the stage. */
void replica_stage_ended(struct replica *r, enum replica_stage stage, uint64_t index);
/* Call this at the start of an iteration. The wal has the entries up to `queued_index`. */
void replica_stages_poll(struct replica *r, uint64_t queued_index);

#endif
