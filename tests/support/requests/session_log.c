/* session_log.c: see session_log.h. */
#include "tests/support/requests/session_log.h"
#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

int session_log_setup(void **state)
{
    struct session_log *f = aligned_alloc(64, (sizeof *f + 63) / 64 * 64);
    assert_non_null(f);
    memset(f, 0, sizeof *f);
    int result = mem_open_huge(&f->mem, sessions_memory_bytes() + PAGE_BYTES);
    assert_int_equal(result, 0);
    sessions_init(&f->sessions, &f->mem);
    assert_true(sessions_begin(&f->sessions, nullptr, 0));
    f->builder.position = PAGE_BYTES;
    *state = f;
    return 0;
}

int session_log_teardown(void **state)
{
    struct session_log *f = *state;
    mem_close(&f->mem);
    free(f);
    return 0;
}

void entry_begin(struct entry_builder *m)
{
    m->header = (struct entry_header){
        .kind = ENTRY_CLIENT,
        .cluster = CLUSTER,
        .term = 1,
        .index = ++m->index,
        .previous_term = m->index == 1 ? 0 : 1,
        .position = m->position,
        .first_offset = m->offset,
        .commit_index = m->index - 1,
    };
}

void put_record(struct entry_builder *m, const struct record_header *record, const void *payload)
{
    static const uint8_t zeros[8];
    uint32_t used = RECORD_HEADER_BYTES + record->bytes;
    entry_body_write(m->entry, m->header.body_bytes, record, sizeof *record);
    entry_body_write(m->entry, m->header.body_bytes + RECORD_HEADER_BYTES, payload, record->bytes);
    entry_body_write(m->entry, m->header.body_bytes + used, zeros,
                     record_body_bytes(record->bytes) - used);
    m->header.body_bytes += record_body_bytes(record->bytes);
    m->header.record_count += record->kind == RECORD_APPEND;
    m->header.session_record_count +=
        (uint16_t)(record->kind != RECORD_APPEND || record->session != 0);
    m->offset += record->kind == RECORD_APPEND;
}

void put_append(struct entry_builder *m, uint64_t session, uint64_t sequence)
{
    struct record_header record = {.bytes = 8, .session = session, .sequence = sequence};
    put_record(m, &record, &sequence);
}

uint64_t
put_register(struct entry_builder *m, const char *name, uint64_t owner, uint32_t epoch, uint64_t id)
{
    struct session_register body = {
        .session = id != 0 ? id : m->header.position + m->header.body_bytes,
        .owner = owner,
        .epoch = epoch,
        .name_bytes = (uint8_t)strlen(name),
    };
    memcpy(body.name, name, body.name_bytes);
    struct record_header record = {.bytes = sizeof body, .kind = RECORD_REGISTER};
    put_record(m, &record, &body);
    return body.session;
}

void put_refused(struct entry_builder *m, uint64_t session, uint64_t sequence, uint32_t count)
{
    struct session_refused body = {.tail_offset = m->offset, .count = count};
    struct record_header record = {
        .bytes = sizeof body, .kind = RECORD_REFUSED, .session = session, .sequence = sequence};
    put_record(m, &record, &body);
}

void entry_end(struct session_log *f)
{
    struct entry_builder *m = &f->builder;
    entry_seal(m->entry, &m->header);
    assert_null(entry_check(m->entry, CLUSTER));
    assert_null(sessions_check(m->entry, nullptr));
    m->position += (uint64_t)entry_pages(m->header.body_bytes) * PAGE_BYTES;
    sessions_append(&f->sessions, m->entry, nullptr);
}

uint64_t append_registration(struct session_log *f, const char *name, uint64_t owner)
{
    entry_begin(&f->builder);
    uint64_t id = put_register(&f->builder, name, owner, 1, 0);
    entry_end(f);
    return id;
}

void append_records(struct session_log *f, uint64_t session, uint64_t sequence, uint32_t count)
{
    entry_begin(&f->builder);
    for (uint32_t i = 0; i < count; i++) {
        put_append(&f->builder, session, sequence + i);
    }
    entry_end(f);
}

struct session_decision
decide(struct session_log *f, uint64_t session, uint64_t sequence, uint32_t count)
{
    struct session_range range = {
        .session = session, .sequence = sequence, .epoch = 1, .count = count};
    return sessions_decide(&f->sessions, &range);
}
