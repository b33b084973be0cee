/* entry_fixture.c: see entry_fixture.h. */

#include "tests/unit/base/entry_fixture.h"

#include "tests/support/cmocka.h"

#include <string.h>

alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
uint8_t payload[RECORD_BYTES_MAX];

struct entry_header header_make(enum entry_kind kind)
{
    return (struct entry_header){
        .kind = (uint8_t)kind,
        .cluster = CLUSTER,
        .term = TERM,
        .index = 12,
        .commit_index = 11,
        .previous_term = 2,
        .position = POSITION,
        .first_offset = 1000,
        .leader_time_ns = 123456789,
    };
}

void record_put(struct entry_header *header,
                enum record_kind kind,
                uint64_t session,
                uint32_t payload_bytes,
                uint64_t sequence)
{
    static const uint8_t zero[8];
    struct record_header record = {
        .bytes = payload_bytes, .kind = (uint8_t)kind, .session = session, .sequence = sequence};
    uint32_t at = header->body_bytes;
    for (uint32_t i = 0; i < payload_bytes; i++) {
        payload[i] = (uint8_t)(sequence + i * 7 + 1);
    }
    entry_body_write(entry, at, &record, sizeof record);
    entry_body_write(entry, at + RECORD_HEADER_BYTES, payload, payload_bytes);
    uint32_t padding = record_body_bytes(payload_bytes) - RECORD_HEADER_BYTES - payload_bytes;
    entry_body_write(entry, at + RECORD_HEADER_BYTES + payload_bytes, zero, padding);
    header->body_bytes += record_body_bytes(payload_bytes);
    header->record_count += kind == RECORD_APPEND;
    header->session_record_count += (uint16_t)(kind != RECORD_APPEND || session != 0);
}

void record_add(struct entry_header *header, uint32_t payload_bytes, uint64_t sequence)
{
    record_put(header, RECORD_APPEND, 0, payload_bytes, sequence);
}

void entry_make(uint32_t count, uint32_t payload_bytes)
{
    memset(entry, 0xa5, sizeof entry);
    struct entry_header header = header_make(ENTRY_CLIENT);
    for (uint32_t i = 0; i < count; i++) {
        record_add(&header, payload_bytes, i);
    }
    entry_seal(entry, &header);
    assert_null(entry_check(entry, CLUSTER));
}

void entry_of_every_kind_make(void)
{
    memset(entry, 0xa5, sizeof entry);
    struct entry_header header = header_make(ENTRY_CLIENT);
    record_put(&header, RECORD_REGISTER, 9, 40, 0);
    record_put(&header, RECORD_APPEND, 9, 5, 1);
    record_put(&header, RECORD_APPEND, 0, 6, 2);
    record_put(&header, RECORD_REFUSED, 9, 16, 3);
    record_put(&header, RECORD_REFUSED, 0, 16, 4);
    record_put(&header, RECORD_APPEND, 9, 7, 5);
    record_put(&header, RECORD_REGISTER, 10, 0, 6);
    assert_int_equal(header.record_count, 3);
    assert_int_equal(header.session_record_count, 6);
    entry_seal(entry, &header);
}
