/* session_table.c: see session_table.h.
 *
 * Invariant: the used slots for named and for unnamed sessions have no gaps. Each session is in one
 * chain by id and in one by name.
 */
#include "engine/log/session_table.h"

#include "engine/base/crc.h"

#include <string.h>

_Static_assert((SESSION_CHAINS & (SESSION_CHAINS - 1)) == 0, "chain = hash & (max - 1)");
_Static_assert(SESSION_SLOTS < UINT16_MAX, "a link names a slot");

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

void session_table_clear(struct session_table *table)
{
    table->named = 0;
    table->unnamed = 0;
    memset(table->by_id.first, 0, sizeof table->by_id.first);
    memset(table->by_name.first, 0, sizeof table->by_name.first);
}

void session_table_copy(struct session_table *to, const struct session_table *from)
{
    to->named = from->named;
    to->unnamed = from->unnamed;
    to->by_id = from->by_id;
    to->by_name = from->by_name;
    memcpy(to->restore_index, from->restore_index, sizeof to->restore_index);
    memcpy(to->slots, from->slots, from->named * sizeof to->slots[0]);
    memcpy(&to->slots[SESSIONS_MAX], &from->slots[SESSIONS_MAX],
           from->unnamed * sizeof to->slots[0]);
}

struct session *session_table_find(struct session_table *table, uint64_t id)
{
    uint16_t link = table->by_id.first[chain_of_id(id)];
    while (link != 0 && table->slots[link - 1].id != id) {
        link = table->by_id.next[link - 1];
    }
    return link == 0 ? NULL : &table->slots[link - 1];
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
    return NULL;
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
    link_slot(table, slot);
    return session;
}

void session_table_insert(struct session_table *table,
                          const struct session *session,
                          uint64_t restore_index)
{
    struct session *added =
        session_table_add(table, session->id, session->name, session->name_bytes);
    session_table_set_owner(table, added, session->owner);
    *added = *session;
    session_table_restore_from(table, added, restore_index);
}

void session_table_set_owner(struct session_table *table, struct session *session, uint64_t owner)
{
    uint32_t slot = (uint32_t)(session - table->slots);
    unlink_slot(table, slot);
    session->owner = owner;
    link_slot(table, slot);
}

void session_table_remove(struct session_table *table, struct session *session)
{
    uint32_t slot = (uint32_t)(session - table->slots);
    uint32_t last = session->name_bytes > 0 ? --table->named : SESSIONS_MAX + --table->unnamed;
    unlink_slot(table, slot);
    if (slot != last) {
        unlink_slot(table, last);
        table->slots[slot] = table->slots[last];
        table->restore_index[slot] = table->restore_index[last];
        if (slot >= SESSIONS_MAX) {
            table->idle_from_ns[slot - SESSIONS_MAX] = table->idle_from_ns[last - SESSIONS_MAX];
        }
        link_slot(table, slot);
    }
}
