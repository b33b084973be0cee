/* session_log.h: builds entries with session records, and the table of sessions that results from
 * them. */
#ifndef TESTS_SUPPORT_REQUESTS_SESSION_LOG_H
#define TESTS_SUPPORT_REQUESTS_SESSION_LOG_H

#include "engine/log/session.h"

#include <stdint.h>

constexpr uint32_t CLUSTER = 5;

/* An entry under construction, and where the next one begins. */
struct entry_builder {
    uint8_t entry[ENTRY_BYTES_MAX];
    struct entry_header header;
    uint64_t position;
    uint64_t offset;
    uint64_t index;
};

struct session_log {
    struct mem mem;
    struct sessions sessions;
    struct entry_builder builder;
};

int session_log_setup(void **state);
int session_log_teardown(void **state);
void entry_begin(struct entry_builder *m);
/* Add records to the open entry. */
void put_record(struct entry_builder *m, const struct record_header *record, const void *payload);
void put_append(struct entry_builder *m, uint64_t session, uint64_t sequence);
/* Returns the session's id. */
uint64_t put_register(
    struct entry_builder *m, const char *name, uint64_t owner, uint32_t epoch, uint64_t id);
void put_refused(struct entry_builder *m, uint64_t session, uint64_t sequence, uint32_t count);
/* Seal, check and append the open entry. */
void entry_end(struct session_log *f);
/* Append an entry with only these records. */
uint64_t append_registration(struct session_log *f, const char *name, uint64_t owner);
void append_records(struct session_log *f, uint64_t session, uint64_t sequence, uint32_t count);
struct session_decision
decide(struct session_log *f, uint64_t session, uint64_t sequence, uint32_t count);

#endif
