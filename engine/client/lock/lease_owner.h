/* lease_owner.h: lets the holder of a lock publish its lease.
 *
 * The cluster stores the owner of a session's epoch. It never reveals it, but confirms to a
 * client whether that has named the right one (epoch_swap.h). So a holder renews under an owner
 * that follows from both epochs and the class of the lease, and a contender tries the classes.
 * Clients of different versions share a lock, so the classes and the formula must not change.
 */
#ifndef ENGINE_CLIENT_LOCK_LEASE_OWNER_H
#define ENGINE_CLIENT_LOCK_LEASE_OWNER_H

#include <stdint.h>

constexpr uint32_t LEASE_CLASSES = 61; /* From 100 ms to 100,000 s, ten for each power of ten. */

struct lease_renewal {
    uint32_t lock_epoch;
    uint32_t lease_epoch; /* After the renewal. */
    uint32_t lease_class;
};

/* The longest lease of a class. */
uint64_t lease_class_ns(uint32_t lease_class);

/* The lowest class that includes this lease. */
uint32_t lease_class_of(uint64_t lease_ns);

/* The owner of renewal.lease_epoch. It is even and not 0; random owners of a lock are odd. */
uint64_t lease_owner(struct lease_renewal renewal);

#endif
