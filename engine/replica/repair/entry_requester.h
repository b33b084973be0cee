/* entry_requester.h: gets one entry from any peer that has it (docs/internals/protocol.md, section
 * 10).
 *
 * The caller names the entry by (term, index) and the position where it ends. The requester asks
 * one peer after another, reassembles the fragments, and returns the complete, checked entry. Any
 * peer may answer, because (term, index) names one entry forever, and the page marks prove its
 * bytes.
 *
 * Must not know why the entry is wanted, or where it goes. The caller passes the time.
 */
#ifndef ENGINE_REPLICA_REPAIR_ENTRY_REQUESTER_H
#define ENGINE_REPLICA_REPAIR_ENTRY_REQUESTER_H

#include "engine/base/mem.h"
#include "engine/replica/context/replica_context.h"
#include "engine/wire/reassembly.h"
#include "storage/recovery/log_repair.h"

#include <stdint.h>

struct entry_requester {
    bool active;
    struct wanted_entry want; /* Valid while active. */
    struct reassembly reassembly;
    uint8_t *entry;       /* ENTRY_BYTES_MAX. */
    uint32_t peer;        /* Index of the peer that was asked last. */
    uint32_t tried_count; /* Peers asked without success in this round. */
    uint32_t rounds;      /* 0: not all peers were asked yet. */
    raft_set waits_for;   /* Peers that were asked and have not sent the entry. */
    uint64_t token;
    uint64_t due_ns; /* When to ask the next peer. */
};

uint64_t requester_memory_bytes(void);
void requester_init(struct entry_requester *requester, struct mem *mem);

/* Request this entry from now on instead of any other one, first from the peer that was asked last.
 * nullptr: request none. */
void requester_want(struct entry_requester *requester, const struct wanted_entry *want);

/* Send a request if one is due. Returns how many were sent. */
uint32_t requester_send(struct entry_requester *requester, const struct replica_context *context);

/* Process a frame of kind REPAIR_ENTRY. Returns the entry if it is complete and passed every check,
 * or else nullptr. The caller may change the entry until the next call of requester_want() or
 * requester_discard(). */
uint8_t *requester_receive(struct entry_requester *requester,
                           const struct replica_context *context,
                           const struct wire_frame *frame);

/* Whether all peers were asked, and the last one had time to answer. */
bool requester_tried_all(const struct entry_requester *requester, uint64_t now_ns);

/* The returned entry is unusable: receive it again. */
void requester_discard(struct entry_requester *requester);

/* Process a frame of kind REPAIR_REPLY: the peer cannot send the entry. */
void requester_refused(struct entry_requester *requester,
                       const struct replica_context *context,
                       const struct wire_frame *frame);

/* When the next request is due; UINT64_MAX: no entry is wanted. */
uint64_t requester_deadline_ns(const struct entry_requester *requester);

#endif
