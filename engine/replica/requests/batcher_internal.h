/* batcher_internal.h: what the files of the batcher share. No other file includes it. */
#ifndef ENGINE_REPLICA_REQUESTS_BATCHER_INTERNAL_H
#define ENGINE_REPLICA_REQUESTS_BATCHER_INTERNAL_H

#include "engine/replica/requests/batcher.h"

/* The most room that a request needs in the open entry. */
struct batcher_need {
    uint32_t bytes;
    uint32_t session_records;
};

/* The room for a registration, and for the records that end idle sessions. An END needs less. */
static inline struct batcher_need batcher_open_need(void)
{
    return (struct batcher_need){.bytes = SESSIONS_REPLACED_MAX * record_body_bytes(0) +
                                          record_body_bytes(sizeof(struct session_register)),
                                 .session_records = SESSIONS_REPLACED_MAX + 1};
}

/* ---- batcher.c ---- */

bool batcher_has_room(const struct batcher *batcher, struct batcher_need need);

/* Returns WIRE_OK if this node leads, accepts requests now, and has the room in the open entry.
 * Otherwise returns the status of the refusal. */
enum wire_status batcher_may_accept(struct batcher *batcher,
                                    const struct replica_context *context,
                                    struct batcher_need need);

/* Whether the open entry has too little room for the request, and may be sealed now. */
bool batcher_must_seal_first(const struct batcher *batcher,
                             const struct replica_context *context,
                             struct batcher_need need);

/* Returns WIRE_OK if the smallest log among the voters has room for a client entry, WIRE_BUSY if a
 * trim will make room, and otherwise WIRE_FULL. */
enum wire_status batcher_check_space(const struct batcher *batcher,
                                     const struct replica_context *context);

/* The memory for an entry of `bytes` at the end of the log, or nullptr if an old entry still needs
 * it. Evicts the request that is placed there. */
uint8_t *
batcher_reserve(struct batcher *batcher, const struct replica_context *context, uint32_t bytes);

/* Returns WIRE_OK if the log's space, its memory and the pipeline allow a further client entry. */
enum wire_status batcher_check_entry(const struct batcher *batcher,
                                     const struct replica_context *context);

/* Open an entry at the end of the log. Returns WIRE_OK, or the reason why that is not possible. */
enum wire_status batcher_open_entry(struct batcher *batcher, const struct replica_context *context);
/* The same for a new epoch of a session, which may also use `renewal_bytes`. */
enum wire_status batcher_open_renewal(struct batcher *batcher,
                                      const struct replica_context *context);

/* Add one record of a kind other than RECORD_APPEND to the open entry. */
void batcher_put_record(struct batcher *batcher,
                        const struct record_header *header,
                        const void *payload);

/* ---- batcher_decide.c ---- */

/* The room for the records, or for their refusal, which is larger than the smallest record. A large
 * request needs an empty entry. */
struct batcher_need batcher_request_need(const struct wire_request *request);

/* Decide about all records of a complete, checked request. `records` may be nullptr if none is new,
 * or if this node accepts no requests now. For a placed request `records` is the entry that holds
 * them. For a large request, only the next portion is appended. */
void batcher_decide(struct batcher *batcher,
                    const struct replica_context *context,
                    const struct client_request *request,
                    const uint8_t *records);

/* Refuse a whole request at once. */
void batcher_refuse_request(const struct replica_context *context,
                            const struct client_request *request,
                            enum wire_status status);

/* ---- batcher_session.c ---- */

/* Process a frame of kind OPEN, which opens a session. Returns false as batcher_request() does. */
MUST_USE bool batcher_open(struct batcher *batcher,
                           const struct replica_context *context,
                           const struct wire_frame *frame,
                           struct nic_address from);

/* Process a frame of kind END, which ends a session. Returns false as batcher_request() does. */
MUST_USE bool batcher_end(struct batcher *batcher,
                          const struct replica_context *context,
                          const struct wire_frame *frame,
                          struct nic_address from);

/* ---- batcher_replies.c ---- */

/* Send a reply now. */
void batcher_answer(const struct replica_context *context, const struct batcher_run *run);

/* Queue a reply until everything in the log, and the open entry, has committed. */
void batcher_answer_when_committed(struct batcher *batcher,
                                   const struct replica_context *context,
                                   const struct batcher_run *run);

/* Send a refusal at once: nothing was appended, so it need not wait for a commit. */
void batcher_refuse(const struct replica_context *context,
                    struct batcher_run run,
                    enum wire_status status);

/* ---- batcher_frames.c ---- */

/* Give the free buffers for large requests to the next senders, and tell them so. */
void batcher_invite(struct batcher *batcher, const struct replica_context *context);

/* ---- batcher_large.c ---- */

/* Begin to cut the large request whose turn has come into portions. */
void batcher_begin_cutting(struct batcher *batcher);

/* Open an entry with the next portion of that request, unless the portion must wait or the request
 * is refused. */
void batcher_cut(struct batcher *batcher, const struct replica_context *context);

/* Whether the log has room for the rest of that request, or trims can make it. */
bool batcher_fits_batch(const struct batcher *batcher, const struct replica_context *context);

/* Put the next portion into the empty open entry. Returns whether it is the last one. */
bool batcher_put_portion(struct batcher *batcher);

#endif
