/* ledger.h: compares the records of a log with the acknowledgements that the client received.
 *
 * Records are numbered from 0 over the whole run. Each payload begins with its number, and the rest
 * follows from the number and a seed, so the comparison does not rely on the sessions that it
 * tests. The ledger holds the records of one repetition. It must not know how a log is read.
 */
#ifndef BENCH_FAILOVER_LEDGER_H
#define BENCH_FAILOVER_LEDGER_H

#include "engine/base/assert.h"
#include "engine/client/thole.h"

#include <stdbool.h>
#include <stdint.h>

#define LEDGER_RECORD_BYTES_MIN 8u /* The number. */

struct ledger_record {
    uint64_t offset;   /* As acknowledged; THOLE_NO_OFFSET: the acknowledgement had none. */
    uint64_t acked_ns; /* When the client received the acknowledgement. */
    bool found;        /* In the log that is being checked. */
};

/* Counts of records. All are 0 for a correct log. */
struct ledger_errors {
    uint64_t lost;         /* Acknowledged, and not in the log. */
    uint64_t duplicated;   /* In the log once more. */
    uint64_t out_of_order; /* Behind a record with a higher number. */
    uint64_t moved;        /* At another offset than the acknowledged one. */
    uint64_t damaged;      /* With a payload that the client never sent. */
};

struct ledger {
    uint64_t seed;
    uint32_t record_bytes;
    bool is_shared;        /* Other clients append too: an unknown payload is no error. */
    uint64_t first_number; /* Of records[0]. */
    uint64_t count;
    uint64_t capacity;
    struct ledger_record *records;
    uint64_t found_end; /* The highest number that the check has found, plus 1. */
    struct ledger_errors errors;
    uint8_t payload[THOLE_RECORD_BYTES_MAX];
};

void ledger_init(struct ledger *ledger, uint64_t seed, uint32_t record_bytes);
void ledger_fini(struct ledger *ledger);

/* Return the payload of a record. It is valid until the next call with this ledger. */
const uint8_t *ledger_payload(struct ledger *ledger, uint64_t number);

/* Add the acknowledgement of the next record. Returns false if there is no memory. */
MUST_USE bool ledger_acknowledge(struct ledger *ledger, uint64_t offset, uint64_t now_ns);

/* Check one log: pass its records in order, from the end of the previous repetition on. All
 * records that the client has sent are acknowledged. */
void ledger_check_record(struct ledger *ledger, const struct thole_record *record);

/* The log has no further record. Returns its errors; then the next log can be checked. */
struct ledger_errors ledger_check_end(struct ledger *ledger);

/* Forget the records. If one of them is in a log again, it still counts as duplicated. */
void ledger_next_repetition(struct ledger *ledger);

void ledger_errors_add(struct ledger_errors *sum, const struct ledger_errors *errors);
bool ledger_errors_are_none(const struct ledger_errors *errors);

#endif
