/* session_scan.c: see session_scan.h. */
#include "engine/log/session_scan.h"

#include <stddef.h>

static uint64_t bit_of(uint32_t slot)
{
    return 1ull << slot % SESSION_SCAN_WORD_BITS;
}

/* Let the slots from `first` to before `end` wait. */
static void add_waiting(struct session_scan *scan, uint32_t first, uint32_t end)
{
    uint32_t end_word = end / SESSION_SCAN_WORD_BITS;
    uint64_t from_first = ~(bit_of(first) - 1);
    for (uint32_t word = first / SESSION_SCAN_WORD_BITS; word < end_word; word++) {
        scan->waiting[word] |= from_first;
        from_first = UINT64_MAX;
    }
    scan->waiting[end_word] |= from_first & (bit_of(end) - 1);
    scan->waiting_count += end - first;
}

void session_scan_begin(struct session_scan *scan,
                        struct session_table *table,
                        struct session_visitor visitor)
{
    *scan = (struct session_scan){.table = table, .visitor = visitor};
    add_waiting(scan, 0, table->named);
    add_waiting(scan, SESSIONS_MAX, SESSIONS_MAX + table->unnamed);
}

static void visit_if_waiting(struct session_scan *scan, uint32_t slot)
{
    uint64_t *word = &scan->waiting[slot / SESSION_SCAN_WORD_BITS];
    if ((*word & bit_of(slot)) != 0) {
        *word &= ~bit_of(slot);
        scan->waiting_count--;
        scan->visitor.visit(scan->visitor.context, &scan->table->slots[slot],
                            scan->table->restore_index[slot]);
    }
}

void session_scan_step(struct session_scan *scan)
{
    ASSERT(!session_scan_is_done(scan));
    while (scan->waiting[scan->next_word] == 0) {
        scan->next_word++;
    }
    uint32_t bit = (uint32_t)__builtin_ctzll(scan->waiting[scan->next_word]);
    visit_if_waiting(scan, scan->next_word * SESSION_SCAN_WORD_BITS + bit);
}

void session_scan_before_change(struct session_scan *scan, uint64_t id, bool ends)
{
    ASSERT(!session_scan_is_done(scan));
    const struct session *session = session_table_find(scan->table, id);
    if (session == nullptr) {
        return;
    }
    visit_if_waiting(scan, (uint32_t)(session - scan->table->slots));
    if (ends) { /* Another session moves to its slot. */
        visit_if_waiting(scan, session_table_last_slot(scan->table, session));
    }
}
