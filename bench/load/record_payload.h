/* record_payload.h: the bytes of a load's records, by which a verifier recognizes them.
 *
 * A load numbers its records from 0. A payload begins with that number, and the rest follows from
 * the number and a seed. So a check does not rely on the sessions that carried the records. A
 * payload below RECORD_PAYLOAD_NUMBERED_BYTES has no room for both parts and leaves the number out.
 */
#ifndef BENCH_LOAD_RECORD_PAYLOAD_H
#define BENCH_LOAD_RECORD_PAYLOAD_H

#include <stdint.h>

#define RECORD_PAYLOAD_NUMBERED_BYTES 16u

void record_payload_fill(uint64_t seed, uint64_t number, uint8_t *payload, uint32_t bytes);

/* Return the number that a record of the log claims to have. For a short payload it follows from
 * `sequence`, the record's number in its session, which holds only for the first session of a run.
 */
uint64_t record_payload_number(uint64_t sequence, const uint8_t *payload, uint32_t bytes);

#endif
