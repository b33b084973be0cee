/* repair.h: gets damaged entries of this node's log from its peers, and answers their requests.
 *
 * Requests of this node: while the log is being repaired, the replica runs no core.
 * storage/recovery/log_repair.h says which entry is needed next, and writes it when
 * engine/replica/repair/entry_requester.h has received it.
 *
 * Requests of other nodes: every node answers them, also a follower or one that repairs its own
 * log, from memory or from intact pages of its disk. Reads keep within the catch-up rate. A node
 * answers that its log lacks an entry only if the entry's place is not damaged.
 *
 * Must not know votes, the meaning of terms, or devices. The caller passes the time.
 */
#ifndef ENGINE_REPLICA_REPAIR_REPAIR_H
#define ENGINE_REPLICA_REPAIR_REPAIR_H

#include "engine/log/damaged_ranges.h"
#include "engine/log/log.h"
#include "engine/replica/repair/entry_requester.h"
#include "storage/recovery/log_repair.h"

#include <stdint.h>

enum repair_job_state { REPAIR_FREE, REPAIR_WANTED, REPAIR_READING, REPAIR_READY };

/* A request of another node, which need not be a member here yet. */
struct repair_request {
    struct wire_header header;
    struct nic_address address;
};

/* One that needs the disk. */
struct repair_job {
    enum repair_job_state state;
    struct repair_request request;
    struct wanted_entry want;
    uint64_t position; /* Of the buffer's first byte. */
    uint32_t bytes;
    uint8_t *buffer; /* ENTRY_BYTES_MAX. */
};

struct repair {
    /* Requests of this node. */
    bool active; /* The log is being repaired, and there is no core. */
    struct log_repair log_repair;
    struct entry_requester requester;
    raft_set trimmed_by; /* Peers that have trimmed the wanted entry, and have all later ones. */
    /* Requests of other nodes. */
    uint32_t answered;    /* In this iteration; the replica resets it. */
    uint64_t read_due_ns; /* When the catch-up rate allows the next read. */
    /* ENTRY_BYTES_MAX: the entry that a node sends while it repairs its own log. */
    uint8_t *answer;
    struct repair_job jobs[REPAIR_READS];
};

uint64_t repair_memory_bytes(void);
void repair_init(struct repair *repair, struct mem *mem);

/* Begin to repair a damaged or suspect log. Blocks for reads. Returns 0, or a negative errno with
 * the reason in `fault`. */
MUST_USE int
repair_begin(struct repair *repair, const struct log_repair_config *config, struct fault *fault);

/* Send a request if one is due. Returns how many were sent. */
uint32_t repair_send_requests(struct repair *repair, const struct replica_context *context);
/* Process a frame of kind REPAIR_ENTRY. Returns 0, or a negative errno if this node's disk failed,
 * which is fatal, with the reason in `fault`. */
MUST_USE int repair_receive(struct repair *repair,
                            const struct replica_context *context,
                            const struct wire_frame *frame,
                            struct fault *fault);
/* Process a frame of kind REPAIR_REPLY: the peer cannot send the entry. */
void repair_refused(struct repair *repair,
                    const struct replica_context *context,
                    const struct wire_frame *frame);
uint64_t repair_deadline_ns(const struct repair *repair);

/* Process a frame of kind REPAIR_REQUEST. The caller has checked that `from` is its sender's
 * address. */
void repair_answer(struct repair *repair,
                   const struct replica_context *context,
                   const struct wire_frame *frame,
                   struct nic_address from);
/* Answer the jobs whose read has completed. Returns the number of answers. */
uint32_t repair_serve(struct repair *repair, const struct replica_context *context);
/* When the next REPAIR_WANTED job may be read; UINT64_MAX: there is none. */
uint64_t repair_read_deadline_ns(const struct repair *repair);
/* Whether a REPAIR_WANTED job may be read now. After starting the read the caller calls
 * repair_reading(). */
bool repair_may_read(const struct repair *repair, const struct replica_context *context);
void repair_reading(struct repair *repair,
                    const struct replica_context *context,
                    struct repair_job *job);

#endif
