/* losses.h: the failed appends that a program has not noticed, by caller and by tag.
 *
 * A loss counts for every caller until some caller has released it, and for its own caller until
 * that one has. Losses get rising *marks*, so a release can leave out those that came later.
 *
 * Invariant: a loss is never dropped to save memory. It may be merged with others of its caller,
 * and losses_notice() then no longer finds it. If there are too many callers even for that, one
 * *summary* replaces all losses, and counts once for every caller between their lowest and their
 * highest. This file must not know the client.
 */
#ifndef ENGINE_CLIENT_LOSSES_H
#define ENGINE_CLIENT_LOSSES_H

#include "engine/client/thole.h"

/* The most entries, of about 140 bytes each. One entry holds up to 64 equal losses. */
constexpr uint32_t LOSS_ENTRIES_MAX = 1u << 18;

enum loss_origin : uint8_t {
    LOSS_OF_PROGRAM,
    LOSS_OF_LIBRARY,
    LOSS_PRESUMED, /* It is a loss unless losses_decide() drops it. */
};

/* Zeroed, it has no losses and no memory. */
struct losses {
    struct loss_table *table;
    uint64_t mark;             /* The newest one. */
    uint64_t shared_mark;      /* The losses up to this mark count only for their own callers. */
    uint64_t found_mark;       /* `mark` at the last losses_find(). */
    struct thole_loss summary; /* Its caller is the lowest one. Its mark is 0 if there is none. */
    uint64_t summary_last;     /* The highest caller. */
};

/* Add a copy of a loss with its `count` and `kind`, unless its caller has one of that append. */
void losses_add(struct losses *losses,
                const struct thole_loss *loss,
                const char *text,
                enum loss_origin origin);

/* Remove the loss of this append. With `only_of_library`, one of the program stays. */
void losses_notice(struct losses *losses, uint64_t tag, bool only_of_library);

/* Keep the presumed losses for good, or drop them. */
void losses_decide(struct losses *losses, bool keeps);

/* Describe the gravest loss that counts for loss->caller, and among equals the oldest. Returns its
 * text, which is valid until the next change, or nullptr if there is no such loss. */
const char *losses_find(struct losses *losses, struct thole_loss *loss);

void losses_release(struct losses *losses, uint64_t caller, uint64_t mark);
void losses_fini(struct losses *losses);

#endif
