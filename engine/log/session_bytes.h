/* session_bytes.h: encodes sessions, for records of the log and for snapshots.
 *
 * docs/reference/disk-format.md has the layout of a session, and docs/reference/wire.md,
 * section 4, that of the records that change one. Must not know the table of sessions.
 */
#ifndef ENGINE_LOG_SESSION_BYTES_H
#define ENGINE_LOG_SESSION_BYTES_H

#include "engine/base/assert.h"
#include "engine/base/entry.h"
#include "engine/log/session_table.h"

#include <stdint.h>

/* Bodies of the records that are not appends. */
struct session_register {
    /* A new session's id is the position of this record, so a committed id is never reused. */
    uint64_t session;
    uint64_t owner; /* The client that may write from now on. */
    /* 1: a new session; otherwise one more than before, which fences older writers. */
    uint32_t epoch;
    uint8_t name_bytes; /* 0: an unnamed session, which belongs to its owner. */
    uint8_t reserved[3];
    uint8_t name[SESSION_NAME_MAX]; /* Padded with zeros. */
};
static_assert(sizeof(struct session_register) == 64, "64 bytes in a body");

struct session_refused {
    uint64_t tail_offset; /* The end of the log, which the condition did not expect. */
    /* How many sequence numbers the refusal uses up, from that of the record on. */
    uint32_t count;
    uint32_t reserved;
};
static_assert(sizeof(struct session_refused) == 16, "16 bytes in a body");

constexpr uint32_t SESSION_FIXED_BYTES = 80;
constexpr uint32_t SESSION_RUN_BYTES = 12;
/* The largest encoded session: in RECORD_RESTATED, and in a snapshot. */
constexpr uint32_t SESSION_BYTES_MAX = SESSION_FIXED_BYTES + SESSION_RUNS_MAX * SESSION_RUN_BYTES;

/* Returns the size in bytes. */
uint32_t session_encode(const struct session *session, uint8_t bytes[SESSION_BYTES_MAX]);

/* Returns how many of `count` bytes the session has; 0: it is invalid. */
uint32_t session_decode(struct session *session, const uint8_t *bytes, uint32_t count);

/* Check the session records of an entry that has passed entry_check(). Returns nullptr, or what is
 * wrong. `runs` is as in entry_run_next(). */
const char *sessions_check(const uint8_t *entry, const struct entry_runs *runs);

#endif
