/* entry_fixture.h: one entry in memory, which a test fills with records. */
#ifndef TESTS_UNIT_BASE_ENTRY_FIXTURE_H
#define TESTS_UNIT_BASE_ENTRY_FIXTURE_H

#include "engine/base/entry.h"

constexpr uint64_t CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint64_t POSITION = 5 * (uint64_t)PAGE_BYTES;
constexpr uint64_t TERM = 0x0000000700000003;

extern alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
extern uint8_t payload[RECORD_BYTES_MAX];

struct entry_header header_make(enum entry_kind kind);

/* Append one record to the body of `entry`. */
void record_put(struct entry_header *header,
                enum record_kind kind,
                uint64_t session,
                uint32_t payload_bytes,
                uint64_t sequence);

/* The same for an appended record without a session. */
void record_add(struct entry_header *header, uint32_t payload_bytes, uint64_t sequence);

/* Create a client entry with `count` records, in memory that has other contents. */
void entry_make(uint32_t count, uint32_t payload_bytes);

/* Create an entry with records of several kinds, with and without a session. The first one has the
 * sequence 0, the next one 1, and so on. */
void entry_of_every_kind_make(void);

#endif
