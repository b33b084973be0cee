/* internal.h: what the files of this folder offer each other. The parts do not include it. */
#ifndef ENGINE_REPLICA_INTERNAL_H
#define ENGINE_REPLICA_INTERNAL_H

#include "engine/replica/store/store.h"

/* loop.c */

uint64_t replica_loop_memory_bytes(void);
void replica_loop_init(struct replica *r, struct mem *mem);

/* receive.c */

struct received {
    uint32_t count;
    bool has_other; /* A frame was no request, entry or ACK of a member. */
};

/* Receive about one burst of frames and process them. */
struct received replica_receive(struct replica *r);

/* drain.c */

/* Execute the effects of the core, send what is due, and submit to the disk. Returns the number of
 * effects, frames and requests. */
uint32_t replica_drain(struct replica *r);

/* repair.c */

/* Whether the log that recovery found is damaged in a way that peers may repair. */
bool replica_may_repair(const struct replica *r);
MUST_USE int replica_repair_begin(struct replica *r, struct fault *fault);
uint32_t replica_repair_poll(struct replica *r);

#endif
