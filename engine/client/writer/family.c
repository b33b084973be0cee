/* family.c: see family.h. */
#include "engine/client/writer/family.h"

static void store(struct family *family, uint32_t slot, struct family_claim claim)
{
    atomic_store(&family->claims[slot].owner, claim.owner);
    atomic_store(&family->claims[slot].epoch, claim.epoch);
}

void family_claim(struct family *family, struct family_claim claim)
{
    store(family, 1 + atomic_fetch_add(&family->claim_count, 1) % (FAMILY_CLAIMS - 1), claim);
}

void family_confirm(struct family *family, struct family_claim claim)
{
    store(family, 0, claim);
}

uint64_t family_next_owner(const struct family *family, uint32_t epoch, uint32_t *cursor)
{
    while (*cursor < FAMILY_CLAIMS) {
        uint32_t slot = (*cursor)++;
        if (atomic_load(&family->claims[slot].epoch) == epoch) {
            return atomic_load(&family->claims[slot].owner);
        }
    }
    return 0;
}
