/* ledger.c: see ledger.h. */
#include "bench/failover/ledger.h"

#include "bench/load/record_payload.h"

#include <stdlib.h>
#include <string.h>

#define CAPACITY_FIRST 65536u

void ledger_init(struct ledger *ledger, uint64_t seed, uint32_t record_bytes)
{
    ASSERT(record_bytes >= LEDGER_RECORD_BYTES_MIN);
    ASSERT(record_bytes <= THOLE_RECORD_BYTES_MAX);
    *ledger = (struct ledger){.seed = seed, .record_bytes = record_bytes};
}

void ledger_fini(struct ledger *ledger)
{
    free(ledger->records);
    ledger->records = NULL;
}

const uint8_t *ledger_payload(struct ledger *ledger, uint64_t number)
{
    record_payload_fill(ledger->seed, number, ledger->payload, ledger->record_bytes);
    memcpy(ledger->payload, &number, sizeof number);
    return ledger->payload;
}

bool ledger_acknowledge(struct ledger *ledger, uint64_t offset, uint64_t now_ns)
{
    if (ledger->count == ledger->capacity) {
        uint64_t capacity = ledger->capacity == 0 ? CAPACITY_FIRST : 2 * ledger->capacity;
        struct ledger_record *records = realloc(ledger->records, capacity * sizeof *records);
        if (records == NULL) {
            return false;
        }
        ledger->records = records;
        ledger->capacity = capacity;
    }
    ledger->records[ledger->count++] = (struct ledger_record){.offset = offset, .acked_ns = now_ns};
    return true;
}

/* Find the number of a record. Returns false if the client has not sent this payload. */
static bool identify(struct ledger *ledger, const struct thole_record *record, uint64_t *number)
{
    if (record->bytes != ledger->record_bytes) {
        return false;
    }
    memcpy(number, record->data, sizeof *number);
    return *number < ledger->first_number + ledger->count &&
           memcmp(record->data, ledger_payload(ledger, *number), record->bytes) == 0;
}

void ledger_check_record(struct ledger *ledger, const struct thole_record *record)
{
    uint64_t number = 0;
    if (!identify(ledger, record, &number)) {
        ledger->errors.damaged += !ledger->is_shared; /* Otherwise a damaged one counts as lost. */
        return;
    }
    if (number < ledger->first_number || ledger->records[number - ledger->first_number].found) {
        ledger->errors.duplicated++;
        return;
    }
    struct ledger_record *acked = &ledger->records[number - ledger->first_number];
    acked->found = true;
    ledger->errors.moved += acked->offset != THOLE_NO_OFFSET && acked->offset != record->offset;
    if (number < ledger->found_end) {
        ledger->errors.out_of_order++;
    } else {
        ledger->found_end = number + 1;
    }
}

struct ledger_errors ledger_check_end(struct ledger *ledger)
{
    struct ledger_errors errors = ledger->errors;
    for (uint64_t i = 0; i < ledger->count; i++) {
        errors.lost += !ledger->records[i].found;
        ledger->records[i].found = false;
    }
    ledger->errors = (struct ledger_errors){0};
    ledger->found_end = 0;
    return errors;
}

void ledger_next_repetition(struct ledger *ledger)
{
    ledger->first_number += ledger->count;
    ledger->count = 0;
}

void ledger_errors_add(struct ledger_errors *sum, const struct ledger_errors *errors)
{
    sum->lost += errors->lost;
    sum->duplicated += errors->duplicated;
    sum->out_of_order += errors->out_of_order;
    sum->moved += errors->moved;
    sum->damaged += errors->damaged;
}

bool ledger_errors_are_none(const struct ledger_errors *errors)
{
    return errors->lost == 0 && errors->duplicated == 0 && errors->out_of_order == 0 &&
           errors->moved == 0 && errors->damaged == 0;
}
