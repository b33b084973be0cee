/* fetch.h: reads the committed records of a range of offsets, in order, each once.
 *
 * A fetch has two steps. First it finds where the log starts and ends: `view`. Then fetch_range()
 * chooses the records. They come from the leader or from a chosen node, and the fetch repeats a
 * read until it is answered. Committed records are the same on every node, so a restart or a change
 * of leader causes neither gaps nor repeats. They arrive as a stream (read_stream.h), and a record
 * may arrive in parts. In place of the leader a follower may provide old records (read_source.h).
 *
 * A linearizable fetch gets the end of the log by a linearizable read, which only the leader
 * answers. Any node can then provide the records; a chosen node may have to receive them first.
 *
 * Without a leader, a fetch with `any_node` reads from a node that has the next record.
 *
 * A node may be new, or may not know yet how much is committed. So if it reports an empty log, or
 * one that ends too early, the fetch repeats the question as a linearizable read. The fetch ends if
 * the nodes serve another log than before, or if the log has lost committed records.
 *
 * The fetch uses a client, and no clock or socket of its own.
 */
#ifndef ENGINE_CLIENT_READER_FETCH_H
#define ENGINE_CLIENT_READER_FETCH_H

#include "engine/base/fault.h"
#include "engine/client/protocol/client.h"
#include "engine/client/protocol/wait_limit.h"
#include "engine/client/reader/read_source.h"

constexpr uint64_t FETCH_NO_END = UINT64_MAX;

/* A committed record. `payload` is valid only during the callback. */
struct fetch_record {
    uint64_t offset;
    uint64_t term;    /* Of its entry. */
    uint64_t session; /* The session in which it was appended; 0: none. */
    uint64_t sequence;
    uint64_t time_ns;       /* 0: it has none. */
    const uint8_t *payload; /* nullptr: the record needs config.large_payload. */
    uint32_t bytes;
    bool continues; /* The next record is in the same batch. */
};

typedef void (*fetch_receive)(void *context, const struct fetch_record *record);

struct fetch_config {
    uint8_t node; /* The node to read from; 0: the leader. */
    bool linearizable;
    bool any_node; /* With `node` 0: if no leader answers, the fetch sets `node` for a while. */
    uint64_t expected_end; /* A view that ends below this offset needs a linearizable read. */
    uint64_t timeout_ns;  /* For fetch_has_timed_out(): waiting time (wait_limit.h); 0: no limit. */
    bool follows;         /* For the same: a reply at the log's end counts as progress too. */
    uint32_t old_records; /* For read_source.h; 0: SOURCE_OLD_RECORDS. */
    fetch_receive receive;
    void *context;
    struct read_lane *lane; /* nullptr: the client's first one. */
    uint8_t *large_payload; /* Room for LARGE_RECORD_BYTES_MAX, or nullptr. */
};

/* Where the log starts and ends, by the last reply. */
struct fetch_view {
    bool known;
    uint8_t node;
    uint64_t start_offset;
    uint64_t committed_offset;
    uint64_t
        end_offset; /* committed_offset, or the leader's if the chosen node has fewer records. */
};

/* Why a fetch has ended before the end of its range. */
enum fetch_end {
    FETCH_ACTIVE,      /* It has not. */
    FETCH_TRIMMED,     /* The log starts behind `offset`: see `view`. */
    FETCH_OTHER_LOG,   /* The nodes serve another log. */
    FETCH_ROLLED_BACK, /* The log has lost committed records: see `view`. */
};

struct fetch {
    struct client *client;
    struct fetch_config config;
    struct fetch_view view;
    uint64_t offset;    /* The next record to deliver. */
    uint64_t end;       /* The end of the range. */
    uint64_t range_end; /* The same, but fetch_stop() does not lower it. */
    bool view_only;     /* fetch_range() was not called yet. */
    uint64_t sought_ns; /* The time of fetch_seek(), until its offset is known. */
    uint64_t found_offset;
    bool found_is_first; /* The record before it is trimmed, and may have the sought time too. */
    uint64_t time_ns;    /* Of the record that is being delivered. */
    enum fetch_end ended;
    bool needs_proof; /* The next read must be linearizable, to confirm the end of the log. */
    bool read_pending;
    uint32_t log;           /* client_log_number() of the log that is read; 0: not known yet. */
    uint64_t committed_max; /* The highest committed offset of all replies. */
    uint8_t
        unknown_leader; /* The leader by the last reply, if the client does not know that node. */
    bool any_reply;     /* Some node has replied since the last progress. */
    uint8_t busy_node;  /* The last node that has answered WIRE_BUSY since then; 0: none. */
    struct wait_limit limit;
    uint64_t progress_mark; /* The time of the last progress, for `limit`. */
    uint64_t reply_mark;    /* That of the last reply, ... */
    uint64_t busy_mark;     /* ... and of the last one with WIRE_BUSY. */
    uint64_t now_ns;        /* The time of the current poll. */
    /* The time in which a chosen node has neither sent records nor named a leader. */
    uint64_t unserved_ns;
    bool is_leaderless; /* That node answers, and its last reply has named no leader. */
    uint64_t begun_ns;
    uint64_t read_sent_ns;
    uint64_t successors;   /* The client's counter when the fetch last looked. */
    uint64_t next_read_ns; /* No read is sent earlier. */
    uint32_t parts_bytes;  /* Received of the record at `offset`. */
    uint8_t *parts;        /* config.large_payload, or else RECORD_BYTES_MAX. */
    struct read_source source;
    struct read_stream stream;
    bool stream_has_failed; /* It is closed when the frames before the failure are delivered. */
    bool keeps_node;        /* The cause was a new proof, which is no fault of the node. */
};

uint64_t fetch_memory_bytes(void);

/* Start a fetch. fetch_poll() then determines `view`. Only this fetch may use its lane. To
 * refuse another log than the one of an earlier fetch, set `log` after this call. */
void fetch_init(struct fetch *fetch,
                struct mem *mem,
                struct client *client,
                const struct fetch_config *config,
                uint64_t now_ns);

/* When the view is known: let fetch_poll() set `found_offset` to the first record that has at least
 * this time, or else to view.committed_offset. `time_ns` is 1 to TIME_NS_MAX. */
void fetch_seek(struct fetch *fetch, uint64_t time_ns);

/* Let fetch_poll() deliver the records of [from, end). It waits for records that are not committed
 * yet. */
void fetch_range(struct fetch *fetch, uint64_t from, uint64_t end);

/* Deliver no further records of this range. The callback `receive` may call this. */
void fetch_stop(struct fetch *fetch);

/* Process replies and send the next read. Returns the amount of work done. */
uint32_t fetch_poll(struct fetch *fetch, uint64_t now_ns);

/* The same for a caller that has just called client_poll(). */
uint32_t fetch_step(struct fetch *fetch, uint64_t now_ns);

/* When to call fetch_poll() at the latest if no frame arrives. */
uint64_t fetch_deadline_ns(const struct fetch *fetch);

/* Whether the last poll had waited for the whole timeout without progress. The fetch continues if
 * it is polled again. */
bool fetch_has_timed_out(const struct fetch *fetch);

/* Whether the fetch has waited for CLIENT_CUT_OFF_NS: for a leader, or for a chosen node that is
 * silent or has no leader itself. */
bool fetch_is_cut_off(const struct fetch *fetch);

/* Let the timeout begin anew. */
void fetch_renew_timeout(struct fetch *fetch);

/* Whether the view or the sought offset is known, the whole range is delivered, or the fetch has
 * `ended`. */
bool fetch_is_done(const struct fetch *fetch);

/* Set a fault that explains FETCH_OTHER_LOG or FETCH_ROLLED_BACK. */
void fetch_report_end(const struct fetch *fetch, struct fault *fault);

/* Whether the next read is for the leader: no node was chosen, or the read must be linearizable. */
bool fetch_reads_leader(const struct fetch *fetch);

#endif
