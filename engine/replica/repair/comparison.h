/* comparison.h: whether this log has the same entry as that of a peer (rule M8).
 *
 * After a disk has gone back in time, two leaders can use one term, and different entries then have
 * the same term and index. The CRCs of their headers differ, because a header has the leader's
 * clock. A *comparison* is a REPAIR_REQUEST with that CRC in its token.
 *
 * Must not know frames, or what follows from a difference.
 */
#ifndef ENGINE_REPLICA_REPAIR_COMPARISON_H
#define ENGINE_REPLICA_REPAIR_COMPARISON_H

#include "engine/replica/context/replica_context.h"
#include "storage/recovery/log_repair.h"

struct comparison {
    struct wanted_entry entry;
    uint32_t crc;
};

/* WIRE_REPAIR_FAULTY: only the disk can tell. The log must extend to the entry's index, and begin
 * below it. */
enum wire_repair_result comparison_by_memory(const struct replica_context *context,
                                             const struct comparison *peer);

/* `pages` end at the end of the peer's entry. WIRE_REPAIR_FAULTY: damage hides the answer. */
enum wire_repair_result comparison_by_pages(const struct replica_context *context,
                                            const struct comparison *peer,
                                            const uint8_t *pages,
                                            uint32_t bytes);

#endif
