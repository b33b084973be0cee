/* site.h: the places where clusters usually run, and the bounds that their figures imply.
 *
 * A site is a world with three nodes, a spare machine, and eight writers of 1 KiB records. Like the
 * ideal, its bounds must not know how the engine chooses windows, paces or reads.
 */
#ifndef TESTS_SIM_LATENCY_SITE_H
#define TESTS_SIM_LATENCY_SITE_H

#include "tests/sim/latency/world.h"

constexpr uint32_t SITE_NODES = 3; /* The spare machine has this number. */
constexpr uint32_t SITE_RECORD_BYTES = 1024;
/* All writers together keep this much without an outcome. */
constexpr uint64_t SITE_PENDING_BYTES = 8 * MIB;

enum site_kind { SITE_RACK, SITE_LAB, SITE_SMALL_VOLUME, SITE_LARGE_VOLUME, SITE_KINDS };

struct site {
    struct world world;
    uint64_t jitter_ns; /* While frames are reordered, each is late by up to this time. */
};

/* With a generator, each figure lies between half and twice its usual value. */
struct site site_make(enum site_kind kind, struct prng *prng);
void site_print(const struct site *site);
void site_prepare(struct sim_swarm *swarm, uint64_t retention_bytes);

/* Rates count the payload of records. `load` is what the writers offer, in bytes a second. */
double site_limit_bytes_per_s(const struct site *site);
double site_reader_bytes_per_s(const struct site *site, double load);
/* How fast the lag of one among `follower_count` followers can shrink. */
double site_gain_bytes_per_s(const struct site *site, double load, uint32_t follower_count);
/* The same in entries, each of which may take one request of the follower's disk. */
double site_gain_entries_per_s(const struct site *site);

/* From a writer's full request to its outcome, without any queue. */
uint64_t site_commit_ns(const struct site *site);
/* The bound of the writers' p99. */
uint64_t site_tail_ns(const struct site *site);

/* With a load of 0 they append as fast as they can. */
struct crowd site_start_writers(struct sim *sim, const struct site *site, double load);

/* Run until no writer has a record that is overdue by site_tail_ns(), or until just after
 * `duration_ns`. Returns the time that this took. */
uint64_t site_await_writers(struct sim *sim,
                            const struct site *site,
                            struct crowd writers,
                            uint64_t duration_ns);

#endif
