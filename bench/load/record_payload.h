/* record_payload.h: the bytes of a load's records, by which a verifier recognizes them.
 *
 * A load numbers its records from 0. The id of a record is that number together with the number of
 * its writer. A payload begins with the id, and the rest follows from the id and a seed. So a check
 * does not rely on the sessions that carried the records. A payload below
 * RECORD_PAYLOAD_NUMBERED_BYTES has no room for both parts and leaves the id out.
 */
#ifndef BENCH_LOAD_RECORD_PAYLOAD_H
#define BENCH_LOAD_RECORD_PAYLOAD_H

#include <stdint.h>

constexpr uint32_t RECORD_PAYLOAD_NUMBERED_BYTES = 16;
constexpr uint32_t RECORD_ID_NUMBER_BITS = 53;
constexpr uint32_t LOAD_WRITERS_MAX = 1u << (64u - RECORD_ID_NUMBER_BITS);

/* For writer 0 the id is the number. */
static inline uint64_t record_id(uint32_t writer, uint64_t number)
{
    return (uint64_t)writer << RECORD_ID_NUMBER_BITS | number;
}

static inline uint32_t record_id_writer(uint64_t id)
{
    return (uint32_t)(id >> RECORD_ID_NUMBER_BITS);
}

static inline uint64_t record_id_number(uint64_t id)
{
    return id & ((1ull << RECORD_ID_NUMBER_BITS) - 1);
}

void record_payload_fill(uint64_t seed, uint64_t id, uint8_t *payload, uint32_t bytes);

/* The same for `count` consecutive ids, whose payloads are adjacent. */
void record_payload_fill_many(
    uint64_t seed, uint64_t first_id, uint32_t count, uint8_t *payloads, uint32_t bytes);

/* Return the id that a record of the log carries. For a short payload it follows from
 * `sequence`, the record's number in its session, which holds only for the first session of a run.
 */
uint64_t record_payload_id(uint64_t sequence, const uint8_t *payload, uint32_t bytes);

#endif
