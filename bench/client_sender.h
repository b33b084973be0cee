/* client_sender.h: the sender to thole, over the client of engine/client/client.h.
 *
 * That client sends each record once. The sender gives a record up when no answer can be expected:
 * the leader has acknowledged later ones, another leader has taken over, or SENDER_PATIENCE_NS have
 * passed. A leader that only stalls is waited for, so the stall shows with its true length.
 */
#ifndef BENCH_CLIENT_SENDER_H
#define BENCH_CLIENT_SENDER_H

#include "bench/readers/readers.h"
#include "bench/sender.h"
#include "bench/verifier.h"
#include "engine/client/survey.h"

struct client_sender_config {
    struct client_config client; /* Cluster, nodes and payload_seed; the sender sets the rest. */
    const struct load_config *load;
    uint32_t record_bytes;
    struct verifier *verifier; /* Receives the acknowledgements, as the next; NULL: none. */
    struct readers *readers;
    /* Called four times a second, if it is set. A fault ends the load. */
    int (*check)(void *context, struct fault *fault);
    void *context;
};

struct client_sender {
    struct client_sender_config config;
    struct client *client;
    struct load *load;
    struct survey survey;
    uint64_t term;           /* Of the leader, when the sender last chose one, */
    uint64_t leader_changes; /* and the client's count then. It also follows hints of nodes. */
    uint64_t tick_ns;
    bool was_silent;        /* Records have waited since the last tick, and none was answered. */
    uint32_t silent_ticks;  /* In a row, without an answer and without a leader. */
    uint64_t acked_end;     /* The sequence after the newest acknowledged one, */
    uint64_t overtaken_end; /* and the same at the last tick. */
};

uint64_t client_sender_memory_bytes(const struct client_sender_config *config);

/* Returns the sender of `load`. `nic` must outlive it. */
struct sender client_sender_init(struct client_sender *sender,
                                 struct mem *mem,
                                 const struct client_sender_config *config,
                                 struct nic *nic,
                                 struct load *load);

/* Send to this node, which leads in this term. */
void client_sender_set_leader(struct client_sender *sender, uint8_t leader, uint64_t term);

#endif
