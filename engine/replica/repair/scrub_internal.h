/* scrub_internal.h: what scrub.c and scrub_repair.c share. No other file includes it. */
#ifndef ENGINE_REPLICA_REPAIR_SCRUB_INTERNAL_H
#define ENGINE_REPLICA_REPAIR_SCRUB_INTERNAL_H

#include "engine/replica/repair/scrub.h"

#include <string.h>

/* ---- scrub.c ---- */

/* Want a read of [position, end), or of its first ENTRY_BYTES_MAX bytes. */
void scrub_set_read(struct scrub *scrub, uint64_t position, uint64_t end);

/* Continue at scrub.cursor, unless a damaged range is due. */
void scrub_continue(struct scrub *scrub, const struct replica_context *context);

/* The pass or recheck is complete. */
void scrub_finish(struct scrub *scrub, const struct replica_context *context);

/* The term of an entry of the log; 0: unknown. */
uint64_t scrub_entry_term(const struct replica_context *context, uint64_t index);

/* Whether the page has valid headers of the entry that follows scrub.cursor. The rest of the page
 * may be damaged. */
bool scrub_header_fits(const struct scrub *scrub,
                       const struct replica_context *context,
                       uint64_t position,
                       const uint8_t *page);

/* ---- scrub_repair.c ---- */

/* The entry at scrub.cursor is damaged. Its first pages are in the buffer. */
void scrub_repair_begin(struct scrub *scrub, const struct replica_context *context);

/* Check the wanted entry, whose end is in the buffer. */
void scrub_repair_check_read(struct scrub *scrub, const struct replica_context *context);

/* Give the entry up if all peers were asked for it. */
void scrub_repair_check_requests(struct scrub *scrub, const struct replica_context *context);

/* A page was written: continue with the next one. */
void scrub_repair_written(struct scrub *scrub, const struct replica_context *context);

#endif
