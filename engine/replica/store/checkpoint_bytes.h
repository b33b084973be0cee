/* checkpoint_bytes.h: the bytes of a checkpoint, which has what the committed entries have produced
 * in memory. A start restores that, and then reads only the entries above.
 *
 * The bytes are two tables and the state. The tables have the rows of the log's index and of the
 * segment boundaries. A row keeps its place, so the wal writes only the pages with new ones. The
 * state is a summary, terms, configurations, positions of readers, sessions, and the newest rows.
 * A small state lies before the tables, so most checkpoints take a single write.
 * docs/reference/disk-format.md has the layout.
 */
#ifndef ENGINE_REPLICA_STORE_CHECKPOINT_BYTES_H
#define ENGINE_REPLICA_STORE_CHECKPOINT_BYTES_H

#include "engine/replica/store/store.h"

/* The fixed part of the state. Its first members are those of the replicated state. */
struct checkpoint_summary {
    struct log_start wanted_start;
    uint64_t trimmed_position;
    uint64_t incomplete_position;
    uint64_t last_evicting_index;
    uint64_t lost_position;
    struct entry_id floor;    /* The entry before the first run of terms. */
    uint64_t recent_position; /* The state has the rows from here on, and the tables do not. */
    uint32_t run_count;
    uint32_t configuration_count;
    uint32_t reader_count;
    uint32_t session_count;
};
static_assert(sizeof(struct checkpoint_summary) == 104, "no padding in the summary");

constexpr uint32_t CHECKPOINT_ROW_BYTES = 32;

static_assert(sizeof(struct log_cursor) == CHECKPOINT_ROW_BYTES, "a row of the index");
static_assert(sizeof(struct log_start) == CHECKPOINT_ROW_BYTES, "a row of the boundaries");

/* The rows of the entries in a range of positions: those of the index, then the boundaries. */
struct checkpoint_rows {
    uint64_t first_stride;
    uint64_t stride_count;
    uint64_t first_segment;
    uint64_t count; /* Of both kinds. */
};

struct checkpoint_row {
    void *memory;
    uint32_t table_at; /* Its place in the checkpoint. */
};

/* The rows from `position` up to the last applied entry. */
static inline struct checkpoint_rows checkpoint_rows_from(const struct replica *r,
                                                          uint64_t position)
{
    uint64_t last_position = log_entry(&r->log, r->replicated.applied_index)->position;
    struct checkpoint_rows rows = {.first_stride = position / r->log.stride_bytes,
                                   .first_segment = position / r->replicated.segment_bytes};
    ASSERT(position <= last_position);
    rows.stride_count = last_position / r->log.stride_bytes + 1 - rows.first_stride;
    rows.count = rows.stride_count + r->replicated.saved_segment + 1 - rows.first_segment;
    return rows;
}

static inline uint32_t checkpoint_table_at(uint64_t slot)
{
    return CHECKPOINT_HEAD_BYTES + (uint32_t)slot * CHECKPOINT_ROW_BYTES;
}

static inline uint32_t checkpoint_tables_end(const struct replica *r)
{
    return checkpoint_table_at(r->log.stride_count + r->replicated.boundary_count);
}

static inline struct checkpoint_row
checkpoint_row_of(const struct replica *r, const struct checkpoint_rows *rows, uint64_t number)
{
    if (number < rows->stride_count) {
        uint64_t slot = (rows->first_stride + number) % r->log.stride_count;
        return (struct checkpoint_row){&r->log.strides[slot], checkpoint_table_at(slot)};
    }
    uint64_t segment = rows->first_segment + number - rows->stride_count;
    uint64_t slot = segment % r->replicated.boundary_count;
    return (struct checkpoint_row){&r->replicated.boundaries[slot],
                                   checkpoint_table_at(r->log.stride_count + slot)};
}

#endif
