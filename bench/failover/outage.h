/* outage.h: finds the time without commits in the acknowledgements of a repetition.
 *
 * Acknowledgements of the old leader may still arrive after the fault. So the failover is the
 * longest time between two acknowledgements, from the last one before the fault to that of the
 * first record that was appended after the fault. Only a new leader can have committed this record.
 */
#ifndef BENCH_FAILOVER_OUTAGE_H
#define BENCH_FAILOVER_OUTAGE_H

#include "bench/failover/ledger.h"
#include "bench/result/pauses.h"

constexpr uint32_t OUTAGE_STEPS_MAX = 256;
constexpr uint32_t OUTAGE_BOUND = 3; /* The goal for the median, in longest election timeouts. */

/* The moment at which the leader was stopped. */
struct outage_cause {
    uint64_t at_ns;
    uint64_t next_number; /* Of the first record that was appended after it. */
};

struct outage {
    int64_t start_ns; /* Relative to the fault. */
    uint64_t length_ns;
};

/* Acknowledgements in equal steps of time around the fault. */
struct outage_timeline {
    int64_t start_ns; /* Relative to the fault. */
    uint64_t step_ns;
    uint32_t step_count;
    uint64_t acked[OUTAGE_STEPS_MAX];
};

/* The ledger has an acknowledgement before the fault, and that of record cause->next_number. */
struct outage outage_find(const struct ledger *ledger, const struct outage_cause *cause);

/* Return the longest outage of the whole repetition: the failover, or any other time in which a
 * record waited and none was acknowledged. */
struct outage outage_longest(const struct ledger *ledger, const struct outage_cause *cause);

/* Return the longest outage of a repetition that has failed, which may still last. `sent_ns` is
 * that of the oldest record that waits, or `now_ns` if none does. */
uint64_t outage_so_far_ns(const struct ledger *ledger, uint64_t sent_ns, uint64_t now_ns);

/* Count the acknowledgements from about `before_ns` before the fault to the last one. If the
 * longest outage began earlier, the timeline begins with it. */
void outage_count(const struct ledger *ledger,
                  const struct outage_cause *cause,
                  uint64_t before_ns,
                  struct outage_timeline *timeline);

/* Change the times of the ledger and of the cause to those of a clock that stands still during the
 * pauses. The functions above then find the outages outside pauses. */
void outage_remove_pauses(struct ledger *ledger,
                          struct outage_cause *cause,
                          const struct pauses_list *pauses);

#endif
