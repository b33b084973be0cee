/* lease_owner.c: see lease_owner.h. */
#include "engine/client/lock/lease_owner.h"

#include "engine/base/assert.h"

uint64_t lease_class_ns(uint32_t lease_class)
{
    static const uint8_t tenths[] = {10, 12, 15, 20, 25, 30, 40, 50, 60, 80};
    ASSERT(lease_class < LEASE_CLASSES);
    uint64_t lease_ns = tenths[lease_class % sizeof tenths] * 10000000ull;
    for (uint32_t i = 0; i < lease_class / sizeof tenths; i++) {
        lease_ns *= 10;
    }
    return lease_ns;
}

uint32_t lease_class_of(uint64_t lease_ns)
{
    uint32_t lease_class = 0;
    while (lease_class_ns(lease_class) < lease_ns) {
        lease_class++;
    }
    return lease_class;
}

uint64_t lease_owner(struct lease_renewal renewal)
{
    static_assert(LEASE_CLASSES < 64, "a class fits in 6 bits");
    /* The highest bits of lock_epoch are lost. Holders that are so far apart do not meet. */
    return (uint64_t)renewal.lock_epoch << 39 | (uint64_t)renewal.lease_epoch << 7 |
           (renewal.lease_class + 1) << 1;
}
