/* family.h: the ids under which a writer and its copies of fork() have opened their named session.
 *
 * A copy may take the session from a relative, but from no other writer. The cluster never reveals
 * the owner of an epoch, and only confirms a right guess. So the relatives list their ids in memory
 * that they share.
 *
 * A relative can be killed at any instruction, so there is no mutex. Every id in the list is that
 * of a relative: a torn or overwritten claim can only stop a copy, and never fences another writer.
 */
#ifndef ENGINE_CLIENT_WRITER_FAMILY_H
#define ENGINE_CLIENT_WRITER_FAMILY_H

#include <stdatomic.h>
#include <stdint.h>

constexpr uint32_t FAMILY_CLAIMS = 255; /* They fill a page. */

struct family_claim {
    uint64_t owner;
    uint32_t epoch;
};

/* All zeros is an empty list. */
struct family {
    _Atomic uint32_t claim_count;
    struct {
        _Atomic uint64_t owner;
        _Atomic uint32_t epoch;
    } claims[FAMILY_CLAIMS]; /* The latest confirmed claim, and then a ring of all claims. */
};

/* Call this before the OPEN leaves, because its sender may die before the reply. */
void family_claim(struct family *family, struct family_claim claim);

/* The cluster has granted this claim. It outlasts any number of failed ones. */
void family_confirm(struct family *family, struct family_claim claim);

/* The next id that has claimed this epoch, or 0. `cursor` begins at 0. */
uint64_t family_next_owner(const struct family *family, uint32_t epoch, uint32_t *cursor);

#endif
