/* session_scan.h: visits the sessions of a table a few at a time, as they were when the scan began.
 *
 * The table may change meanwhile. Its owner announces each change, and the scan visits the sessions
 * that it concerns before their turn. So the scan needs no copy of the table, and it has no order.
 *
 * Invariant: a slot waits exactly if it still has the session that it had at the beginning, and
 * that was not visited. Must not know what the visitor does.
 */
#ifndef ENGINE_LOG_SESSION_SCAN_H
#define ENGINE_LOG_SESSION_SCAN_H

#include "engine/log/session_table.h"

#include <stdint.h>

constexpr uint32_t SESSION_SCAN_WORD_BITS = 64;

struct session_visitor {
    void (*visit)(void *context, const struct session *session, uint64_t restore_index);
    void *context;
};

/* All zeros: no scan is in progress. */
struct session_scan {
    struct session_table *table;
    struct session_visitor visitor;
    uint32_t waiting_count;
    uint32_t next_word; /* No slot of an earlier word waits. */
    uint64_t waiting[SESSION_SLOTS / SESSION_SCAN_WORD_BITS + 1]; /* A bit for each slot. */
};

void session_scan_begin(struct session_scan *scan,
                        struct session_table *table,
                        struct session_visitor visitor);

static inline bool session_scan_is_done(const struct session_scan *scan)
{
    return scan->waiting_count == 0;
}

/* Visit one more session. The scan must not be done. */
void session_scan_step(struct session_scan *scan);

/* Call this before the session with this id changes or, with `ends`, is removed. The table need not
 * have it. The scan must not be done. */
void session_scan_before_change(struct session_scan *scan, uint64_t id, bool ends);

#endif
