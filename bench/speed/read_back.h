/* read_back.h: verify a load, by reading its records back through the library when it has ended.
 *
 * Each record begins with its number, which is also the tag of its append. The log must have each
 * record once, with its bytes, at the offset that was acknowledged. Of a long load only the newest
 * records are verified: at most READ_BACK_RECORDS, and none that the retention has removed.
 *
 * The verifier of `thole bench` (bench/verify/) needs the engine and a generated payload for each
 * record. These loads use only the library, and their thread's CPU time is often the limit.
 */
#ifndef BENCH_SPEED_READ_BACK_H
#define BENCH_SPEED_READ_BACK_H

#include "engine/client/thole.h"

constexpr uint32_t READ_BACK_RECORDS = 1u << 19;
constexpr uint64_t READ_BACK_BYTES_MIN = sizeof(uint64_t); /* The size of a record's number. */

struct read_back {
    uint64_t first; /* The number of the load's first record. */
    uint64_t next;
    size_t bytes;
    bool lacks_offset; /* An outcome had none, which no load that sends each record once may get. */
    uint64_t verified; /* Records that the log has shown so far. */
    uint8_t payload[THOLE_RECORD_BYTES_MAX];
    uint64_t offsets[READ_BACK_RECORDS]; /* By number, as a ring. */
};

/* A load with records of this size begins. */
void read_back_begin(struct read_back *load, size_t bytes);

/* Append the next record. Returns as thole_append(). */
int read_back_append(struct read_back *load, struct thole *client);

void read_back_committed(struct read_back *load, const struct thole_completion *completion);

/* Read the log, once every record is committed. Returns nullptr, or what is wrong. */
const char *read_back_verify(struct read_back *load, struct thole *client);

/* The share of the load's newest `count` records that are verified. */
double read_back_share(const struct read_back *load, uint64_t count);

#endif
