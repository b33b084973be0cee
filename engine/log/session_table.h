/* session_table.h: a table of sessions, which finds them by id, name or owner.
 *
 * It makes no decisions: session.h has the rules. Named and unnamed sessions have separate slots,
 * so unnamed ones never displace named ones.
 *
 * A poll loop must not read thousands of slots at once. So the table keeps summaries, from which
 * other files learn what they would otherwise search for.
 */
#ifndef ENGINE_LOG_SESSION_TABLE_H
#define ENGINE_LOG_SESSION_TABLE_H

#include "engine/base/assert.h"
#include "engine/base/limits.h"

#include <stdint.h>

constexpr uint32_t SESSION_SLOTS = SESSIONS_MAX + SESSIONS_UNNAMED_MAX;
constexpr uint32_t SESSION_CHAINS = 16384; /* Each links the slots whose keys have the same hash. */

/* A block is this many adjacent slots. */
constexpr uint32_t SESSION_BLOCK_SLOTS = 40;
constexpr uint32_t SESSION_BLOCKS = (SESSION_SLOTS + SESSION_BLOCK_SLOTS - 1) / SESSION_BLOCK_SLOTS;

/* Adjacent sequence numbers that were all appended, or all refused. */
struct session_run {
    /* Of the first, and the others follow; refused: the end of the log at that time. */
    uint64_t offset;
    uint32_t count;
    bool refused;
};

struct session {
    uint64_t id;
    uint64_t owner;
    uint64_t next_sequence;
    uint64_t used_index; /* The newest entry with a record of the session. */
    uint32_t epoch;
    uint8_t name_bytes;
    uint8_t run_count;
    uint8_t name[SESSION_NAME_MAX];
    /* Oldest first. The last one ends before next_sequence. */
    struct session_run runs[SESSION_RUNS_MAX];
};

/* Hash chains of slots: the first of each chain, and the next after each slot. 0 ends a chain, and
 * n stands for slot n - 1. */
struct session_chains {
    uint16_t first[SESSION_CHAINS];
    uint16_t next[SESSION_SLOTS];
};

/* An unnamed session in the order of use. Links are places in session_table.uses. */
struct session_use {
    uint64_t idle_from_ns; /* This and `leadership` belong to session_idle.c. */
    uint32_t leadership;
    uint16_t earlier;
    uint16_t later;
};

struct session_table {
    uint32_t named;     /* They use the slots from 0 on. */
    uint32_t unnamed;   /* They use the slots from SESSIONS_MAX on. */
    uint32_t run_count; /* Of all sessions. */
    struct session_chains by_id;
    struct session_chains by_name; /* An unnamed session has its owner in place of a name. */
    /* By slot: the entries from this index on are enough to restore the session. */
    uint64_t restore_index[SESSION_SLOTS];
    uint64_t lowest_restore_index[SESSION_BLOCKS]; /* Of each block that has sessions. */
    uint64_t named_ids[SESSIONS_MAX];              /* By slot. */
    /* A ring. Place 0 joins its ends, and place n belongs to slot SESSIONS_MAX + n - 1. */
    struct session_use uses[1 + SESSIONS_UNNAMED_MAX];
    struct session slots[SESSION_SLOTS];
};

void session_table_clear(struct session_table *table);
/* The copy has the same slots. It does not have the order of use. */
void session_table_copy(struct session_table *to, const struct session_table *from);

static inline uint32_t session_table_count(const struct session_table *table)
{
    return table->named + table->unnamed;
}

/* The slot of session `number`, from 0 to session_table_count() - 1. */
static inline uint32_t session_table_slot(const struct session_table *table, uint32_t number)
{
    ASSERT(number < session_table_count(table));
    return number < table->named ? number : SESSIONS_MAX + number - table->named;
}

/* The session with this id, or nullptr. */
struct session *session_table_find(struct session_table *table, uint64_t id);

/* The session with this name, or nullptr. Without a name: the unnamed session of `owner`. */
struct session *session_table_named(struct session_table *table,
                                    const uint8_t *name,
                                    uint32_t name_bytes,
                                    uint64_t owner);

/* Whether there is room for another named, or unnamed, session. */
bool session_table_has_room(const struct session_table *table, bool named);

/* Add a session with this id and name; its other members are 0. There must be room. */
struct session *session_table_add(struct session_table *table,
                                  uint64_t id,
                                  const uint8_t name[SESSION_NAME_MAX],
                                  uint32_t name_bytes);

/* Add a copy of a session, with its restore_index. There must be room. */
void session_table_insert(struct session_table *table,
                          const struct session *session,
                          uint64_t restore_index);

/* Nothing else may change the owner, by which the table finds an unnamed session. */
void session_table_set_owner(struct session_table *table, struct session *session, uint64_t owner);

/* Remove a session. Another one may move to its slot. */
void session_table_remove(struct session_table *table, struct session *session);

/* The slot whose session would move if this one were removed. It may be its own. */
static inline uint32_t session_table_last_slot(const struct session_table *table,
                                               const struct session *session)
{
    return session->name_bytes > 0 ? table->named - 1 : SESSIONS_MAX + table->unnamed - 1;
}

/* Make the session with this id equal to that of `from`, if both tables have it. Otherwise remove
 * it from `to`. */
void session_table_revert(struct session_table *to, struct session_table *from, uint64_t id);

/* Nothing else may change the number of a session's runs. */
static inline void
session_table_set_run_count(struct session_table *table, struct session *session, uint32_t count)
{
    table->run_count += count - session->run_count;
    session->run_count = (uint8_t)count;
}

void session_table_restore_from(struct session_table *table,
                                const struct session *session,
                                uint64_t index);

/* The lowest restore_index; UINT64_MAX: there are no sessions. */
uint64_t session_table_restore_index(const struct session_table *table);

/* The first slot from `slot` on whose restore_index is at most `index`, or SESSION_SLOTS. */
uint32_t
session_table_next_restored_by(const struct session_table *table, uint32_t slot, uint64_t index);

/* The place of an unnamed session in `uses`. */
static inline uint16_t session_table_use_place(const struct session_table *table,
                                               const struct session *session)
{
    ASSERT(session->name_bytes == 0);
    return (uint16_t)(session - &table->slots[SESSIONS_MAX] + 1);
}

/* Move a place of `uses` to one end of the order. A new session is the last. */
void session_table_use_first(struct session_table *table, uint16_t place);
void session_table_use_last(struct session_table *table, uint16_t place);

#endif
