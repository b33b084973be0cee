/* session_table.c: see session_table.h.
 *
 * Invariant: the used slots for named and for unnamed sessions have no gaps. Each session is in one
 * chain by id and in one by name. Each unnamed one is in the ring of uses.
 */
#include "engine/log/session_table.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"

#include <string.h>

static_assert((SESSION_CHAINS & (SESSION_CHAINS - 1)) == 0, "chain = hash & (max - 1)");
static_assert(SESSION_SLOTS < UINT16_MAX, "a link names a slot");
static_assert(SESSIONS_MAX % SESSION_BLOCK_SLOTS == 0, "a block has one kind of sessions");

static uint32_t chain_of_id(uint64_t id)
{
    return crc32c(0, &id, sizeof id) & (SESSION_CHAINS - 1);
}

static uint32_t chain_of_name(const uint8_t *name, uint32_t name_bytes, uint64_t owner)
{
    return name_bytes == 0 ? chain_of_id(owner)
                           : crc32c(0, name, name_bytes) & (SESSION_CHAINS - 1);
}

static void chain_add(struct session_chains *chains, uint32_t chain, uint32_t slot)
{
    chains->next[slot] = chains->first[chain];
    chains->first[chain] = (uint16_t)(slot + 1);
}

static void chain_remove(struct session_chains *chains, uint32_t chain, uint32_t slot)
{
    uint16_t *link = &chains->first[chain];
    while (*link != slot + 1) {
        ASSERT(*link != 0);
        link = &chains->next[*link - 1];
    }
    *link = chains->next[slot];
}

static void link_slot(struct session_table *table, uint32_t slot)
{
    const struct session *session = &table->slots[slot];
    chain_add(&table->by_id, chain_of_id(session->id), slot);
    chain_add(&table->by_name, chain_of_name(session->name, session->name_bytes, session->owner),
              slot);
}

static void unlink_slot(struct session_table *table, uint32_t slot)
{
    const struct session *session = &table->slots[slot];
    chain_remove(&table->by_id, chain_of_id(session->id), slot);
    chain_remove(&table->by_name, chain_of_name(session->name, session->name_bytes, session->owner),
                 slot);
}

/* ---- The lowest restore_index of each block ---- */

/* Where the used slots of this slot's kind end. */
static uint32_t used_end(const struct session_table *table, uint32_t slot)
{
    return slot < SESSIONS_MAX ? table->named : SESSIONS_MAX + table->unnamed;
}

/* Where the used slots of this slot's block end. */
static uint32_t block_end(const struct session_table *table, uint32_t slot)
{
    uint32_t end = slot - slot % SESSION_BLOCK_SLOTS + SESSION_BLOCK_SLOTS;
    return end < used_end(table, slot) ? end : used_end(table, slot);
}

static uint64_t lowest_of(const uint64_t *values, uint32_t first, uint32_t end)
{
    uint64_t lowest = UINT64_MAX;
    for (uint32_t i = first; i < end; i++) {
        lowest = min_u64(values[i], lowest);
    }
    return lowest;
}

static void summarize_block(struct session_table *table, uint32_t slot)
{
    uint32_t block = slot / SESSION_BLOCK_SLOTS;
    table->lowest_restore_index[block] =
        lowest_of(table->restore_index, block * SESSION_BLOCK_SLOTS, block_end(table, slot));
}

void session_table_restore_from(struct session_table *table,
                                const struct session *session,
                                uint64_t index)
{
    uint32_t slot = (uint32_t)(session - table->slots);
    if (table->restore_index[slot] != index) {
        table->restore_index[slot] = index;
        summarize_block(table, slot);
    }
}

static uint32_t blocks_below(uint32_t slot)
{
    return (slot + SESSION_BLOCK_SLOTS - 1) / SESSION_BLOCK_SLOTS;
}

uint64_t session_table_restore_index(const struct session_table *table)
{
    uint64_t named = lowest_of(table->lowest_restore_index, 0, blocks_below(table->named));
    uint64_t unnamed = lowest_of(table->lowest_restore_index, blocks_below(SESSIONS_MAX),
                                 blocks_below(SESSIONS_MAX + table->unnamed));
    return min_u64(named, unnamed);
}

/* The same as the next function, among the used slots from `slot` to `end`. */
static uint32_t
next_restored_by(const struct session_table *table, uint32_t slot, uint32_t end, uint64_t index)
{
    for (uint32_t block = slot / SESSION_BLOCK_SLOTS; block < blocks_below(end); block++) {
        if (table->lowest_restore_index[block] > index) {
            continue;
        }
        uint32_t first = block * SESSION_BLOCK_SLOTS;
        for (uint32_t at = max_u32(first, slot); at < block_end(table, first); at++) {
            if (table->restore_index[at] <= index) {
                return at;
            }
        }
    }
    return SESSION_SLOTS;
}

uint32_t
session_table_next_restored_by(const struct session_table *table, uint32_t slot, uint64_t index)
{
    uint32_t named = next_restored_by(table, slot, table->named, index);
    return named < SESSION_SLOTS ? named
                                 : next_restored_by(table, max_u32(slot, SESSIONS_MAX),
                                                    SESSIONS_MAX + table->unnamed, index);
}

/* ---- The order of use ---- */

static void use_unlink(struct session_use *uses, uint16_t place)
{
    uses[uses[place].earlier].later = uses[place].later;
    uses[uses[place].later].earlier = uses[place].earlier;
}

static void use_link_after(struct session_use *uses, uint16_t place, uint16_t earlier)
{
    uses[place].earlier = earlier;
    uses[place].later = uses[earlier].later;
    uses[uses[place].later].earlier = place;
    uses[earlier].later = place;
}

void session_table_use_first(struct session_table *table, uint16_t place)
{
    use_unlink(table->uses, place);
    use_link_after(table->uses, place, 0);
}

void session_table_use_last(struct session_table *table, uint16_t place)
{
    if (table->uses[0].earlier != place) {
        use_unlink(table->uses, place);
        use_link_after(table->uses, place, table->uses[0].earlier);
    }
}

/* The session at place `from` takes over place `to`, which is unlinked. */
static void use_move(struct session_use *uses, uint16_t to, uint16_t from)
{
    use_unlink(uses, from);
    uses[to] = uses[from];
    use_link_after(uses, to, uses[from].earlier);
}

/* ---- Sessions ---- */

void session_table_clear(struct session_table *table)
{
    table->named = 0;
    table->unnamed = 0;
    table->run_count = 0;
    table->uses[0] = (struct session_use){0};
    memset(table->by_id.first, 0, sizeof table->by_id.first);
    memset(table->by_name.first, 0, sizeof table->by_name.first);
}

void session_table_copy(struct session_table *to, const struct session_table *from)
{
    session_table_clear(to);
    for (uint32_t i = 0; i < session_table_count(from); i++) {
        uint32_t slot = session_table_slot(from, i);
        session_table_insert(to, &from->slots[slot], from->restore_index[slot]);
    }
}

struct session *session_table_find(struct session_table *table, uint64_t id)
{
    uint16_t link = table->by_id.first[chain_of_id(id)];
    while (link != 0 && table->slots[link - 1].id != id) {
        link = table->by_id.next[link - 1];
    }
    return link == 0 ? nullptr : &table->slots[link - 1];
}

struct session *session_table_named(struct session_table *table,
                                    const uint8_t *name,
                                    uint32_t name_bytes,
                                    uint64_t owner)
{
    uint16_t link = table->by_name.first[chain_of_name(name, name_bytes, owner)];
    while (link != 0) {
        struct session *session = &table->slots[link - 1];
        if (session->name_bytes == name_bytes &&
            (name_bytes == 0 ? session->owner == owner
                             : memcmp(session->name, name, name_bytes) == 0)) {
            return session;
        }
        link = table->by_name.next[link - 1];
    }
    return nullptr;
}

bool session_table_has_room(const struct session_table *table, bool named)
{
    return named ? table->named < SESSIONS_MAX : table->unnamed < SESSIONS_UNNAMED_MAX;
}

struct session *session_table_add(struct session_table *table,
                                  uint64_t id,
                                  const uint8_t name[SESSION_NAME_MAX],
                                  uint32_t name_bytes)
{
    ASSERT(session_table_has_room(table, name_bytes > 0));
    uint32_t slot = name_bytes > 0 ? table->named++ : SESSIONS_MAX + table->unnamed++;
    struct session *session = &table->slots[slot];
    memset(session, 0, sizeof *session);
    session->id = id;
    session->name_bytes = (uint8_t)name_bytes;
    memcpy(session->name, name, sizeof session->name);
    table->restore_index[slot] = 0;
    table->lowest_restore_index[slot / SESSION_BLOCK_SLOTS] = 0;
    link_slot(table, slot);
    if (name_bytes > 0) {
        table->named_ids[slot] = id;
    } else {
        uint16_t place = session_table_use_place(table, session);
        table->uses[place] = (struct session_use){0};
        use_link_after(table->uses, place, table->uses[0].earlier);
    }
    return session;
}

/* `session` has the id and the name of `from` already. */
static void assign(struct session_table *table,
                   struct session *session,
                   const struct session *from,
                   uint64_t restore_index)
{
    session_table_set_owner(table, session, from->owner);
    session_table_set_run_count(table, session, from->run_count);
    *session = *from;
    session_table_restore_from(table, session, restore_index);
}

void session_table_insert(struct session_table *table,
                          const struct session *session,
                          uint64_t restore_index)
{
    struct session *added =
        session_table_add(table, session->id, session->name, session->name_bytes);
    assign(table, added, session, restore_index);
}

void session_table_revert(struct session_table *to, struct session_table *from, uint64_t id)
{
    struct session *session = session_table_find(to, id);
    if (session == nullptr) {
        return;
    }
    const struct session *old = session_table_find(from, id);
    if (old != nullptr && old->name_bytes == session->name_bytes &&
        memcmp(old->name, session->name, sizeof old->name) == 0) {
        assign(to, session, old, from->restore_index[old - from->slots]);
    } else {
        session_table_remove(to, session);
    }
}

void session_table_set_owner(struct session_table *table, struct session *session, uint64_t owner)
{
    if (session->owner != owner) {
        uint32_t slot = (uint32_t)(session - table->slots);
        unlink_slot(table, slot);
        session->owner = owner;
        link_slot(table, slot);
    }
}

/* The session of slot `from` takes over slot `to`, which is unlinked. */
static void move_slot(struct session_table *table, uint32_t to, uint32_t from)
{
    unlink_slot(table, from);
    table->slots[to] = table->slots[from];
    table->restore_index[to] = table->restore_index[from];
    link_slot(table, to);
    summarize_block(table, to);
    if (to < SESSIONS_MAX) {
        table->named_ids[to] = table->named_ids[from];
    } else {
        use_move(table->uses, session_table_use_place(table, &table->slots[to]),
                 session_table_use_place(table, &table->slots[from]));
    }
}

void session_table_remove(struct session_table *table, struct session *session)
{
    uint32_t slot = (uint32_t)(session - table->slots);
    uint32_t last = session_table_last_slot(table, session);
    session_table_set_run_count(table, session, 0);
    unlink_slot(table, slot);
    if (session->name_bytes > 0) {
        table->named--;
    } else {
        table->unnamed--;
        use_unlink(table->uses, session_table_use_place(table, session));
    }
    if (slot != last) {
        move_slot(table, slot, last);
    }
    if (table->restore_index[last] == table->lowest_restore_index[last / SESSION_BLOCK_SLOTS]) {
        summarize_block(table, last);
    }
}
