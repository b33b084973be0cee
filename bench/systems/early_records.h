/* early_records.h: follows the records of one writer from their outcomes to their commits, in a run
 * with --ack early. */
#ifndef BENCH_SYSTEMS_EARLY_RECORDS_H
#define BENCH_SYSTEMS_EARLY_RECORDS_H

#include "bench/load/load.h"
#include "engine/client/thole_embed.h"

struct early_records {
    uint64_t *due_ns; /* A ring: those of the early outcomes [confirmed, replicated). */
    uint32_t capacity;
    uint64_t confirmed;
    uint64_t replicated;
};

/* Make the settings those of an early writer with the same load. Returns 0, or -errno with `fault`
 * set. */
MUST_USE int early_records_open(struct early_records *records,
                                struct thole_settings *settings,
                                struct fault *fault);
void early_records_close(struct early_records *records);

/* After each poll of the client, count what it has confirmed. Returns 0, or -errno with `fault` set
 * if an early outcome has failed. */
MUST_USE int early_records_confirm(struct early_records *records,
                                   struct load *load,
                                   struct thole *client,
                                   struct fault *fault);

/* Then pass its outcomes, before the load gets them. */
void early_records_add(struct early_records *records,
                       struct load *load,
                       const struct thole_completion *outcome,
                       uint64_t now_ns);

#endif
