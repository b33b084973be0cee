/* checkpoint.c: save what the committed entries have produced in memory, and restore it at a start,
 * which then reads only the entries above.
 *
 * The bytes are two tables and the state. The tables have the rows of the log's index and of the
 * segment boundaries. A row keeps its place, so the wal writes only the pages with new ones. The
 * state is a summary, terms, configurations, positions of readers, sessions, and the newest rows.
 * A small state lies before the tables, so most checkpoints take a single write.
 * docs/reference/disk-format.md has the layout.
 *
 * Invariant: a checkpoint has nothing of the entries above the last applied one.
 */
#include "engine/replica/store/store_internal.h"

#include <string.h>

/* The fixed part of the state. Its first members are those of the replicated state. */
struct summary {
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
_Static_assert(sizeof(struct summary) == 104, "no padding in the summary");

#define ROW_BYTES               32u
#define RECENT_ROWS_MAX         1024u
#define SAVED_SESSION_BYTES_MAX (sizeof(uint64_t) + SESSION_BYTES_MAX)
/* The most bytes of a state without its terms and sessions. */
#define STATE_BASE_BYTES_MAX                                                                       \
    (sizeof(struct summary) + REPLICATED_CONFIGURATIONS_MAX * CONFIGURATION_BYTES_MAX +            \
     POSITIONS_BYTES_MAX + RECENT_ROWS_MAX * ROW_BYTES)

_Static_assert(sizeof(struct log_cursor) == ROW_BYTES, "a row of the index");
_Static_assert(sizeof(struct log_start) == ROW_BYTES, "a row of the boundaries");
_Static_assert(CHECKPOINT_HEAD_BYTES + (LOG_STRIDES_MAX + SEGMENTS_MAX + 2u) * ROW_BYTES +
                       STATE_BASE_BYTES_MAX + sizeof(struct terms) +
                       SESSION_SLOTS * SAVED_SESSION_BYTES_MAX <=
                   CHECKPOINT_BYTES_MAX,
               "the largest checkpoint fits its memory");
_Static_assert(CONFIGURATION_BYTES_MAX + POSITIONS_BYTES_MAX <= SNAPSHOT_SHORT_BYTES,
               "a snapshot without sessions leaves the end of its slot to the checkpoints");

/* The rows of the entries in a range of positions: those of the index, then the boundaries. */
struct rows {
    uint64_t first_stride;
    uint64_t stride_count;
    uint64_t first_segment;
    uint64_t count; /* Of both kinds. */
};

struct row {
    void *memory;
    uint32_t table_at; /* Its place in the checkpoint. */
};

/* The rows from `position` up to the last applied entry. */
static struct rows rows_from(const struct replica *r, uint64_t position)
{
    uint64_t last_position = log_entry(&r->log, r->replicated.applied_index)->position;
    struct rows rows = {.first_stride = position / r->log.stride_bytes,
                        .first_segment = position / r->replicated.segment_bytes};
    ASSERT(position <= last_position);
    rows.stride_count = last_position / r->log.stride_bytes + 1 - rows.first_stride;
    rows.count = rows.stride_count + r->replicated.saved_segment + 1 - rows.first_segment;
    return rows;
}

static uint32_t table_at(uint64_t slot)
{
    return CHECKPOINT_HEAD_BYTES + (uint32_t)slot * ROW_BYTES;
}

static uint32_t tables_end(const struct replica *r)
{
    return table_at(r->log.stride_count + r->replicated.boundary_count);
}

static struct row row_of(const struct replica *r, const struct rows *rows, uint64_t number)
{
    if (number < rows->stride_count) {
        uint64_t slot = (rows->first_stride + number) % r->log.stride_count;
        return (struct row){&r->log.strides[slot], table_at(slot)};
    }
    uint64_t segment = rows->first_segment + number - rows->stride_count;
    uint64_t slot = segment % r->replicated.boundary_count;
    return (struct row){&r->replicated.boundaries[slot], table_at(r->log.stride_count + slot)};
}

/* ---- Saving ---- */

struct output {
    struct wal *wal;
    uint32_t at;
};

static void put(struct output *output, const void *bytes, size_t byte_count)
{
    wal_checkpoint_put(output->wal, output->at, bytes, (uint32_t)byte_count);
    output->at += (uint32_t)byte_count;
}

/* Move the recent rows to the tables, if they are many. `last` is the last applied entry. */
static void save_tables(struct replica *r, const struct log_entry *last)
{
    uint64_t *recent_position = &r->store->checkpoints.recent_position;
    if (*recent_position < r->log.start.position) {
        *recent_position = r->log.start.position;
    }
    const struct rows rows = rows_from(r, *recent_position);
    if (rows.count <= RECENT_ROWS_MAX && rows.count <= r->log.stride_count / 2) {
        return;
    }
    for (uint64_t i = 0; i < rows.count; i++) {
        const struct row row = row_of(r, &rows, i);
        wal_checkpoint_put(r->wal, row.table_at, row.memory, ROW_BYTES);
    }
    *recent_position = last->position;
}

/* The earlier configurations say which members have left. None leaves below LEVEL_MEMBERS. Returns
 * how many it has saved. */
static uint32_t save_configurations(const struct replicated_state *state, struct output *output)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < state->configuration_count; i++) {
        const struct configuration *configuration = &state->configurations[i];
        if (configuration->core.index <= state->applied_index &&
            configuration_level(&configuration->core) >= LEVEL_MEMBERS) {
            uint8_t bytes[CONFIGURATION_BYTES_MAX];
            put(output, bytes, configuration_encode(configuration, bytes));
            count++;
        }
    }
    return count;
}

static uint32_t save_sessions(const struct session_table *table, struct output *output)
{
    for (uint32_t i = 0; i < session_table_count(table); i++) {
        uint32_t slot = session_table_slot(table, i);
        uint8_t bytes[SESSION_BYTES_MAX];
        put(output, &table->restore_index[slot], sizeof table->restore_index[slot]);
        put(output, bytes, session_encode(&table->slots[slot], bytes));
    }
    return session_table_count(table);
}

/* Returns the size of the checkpoint. */
static uint32_t save_state(const struct replica *r)
{
    const struct replicated_state *state = &r->replicated;
    const struct terms *terms = raft_terms(r->raft);
    struct summary summary = {
        .wanted_start = state->wanted_start,
        .trimmed_position = state->trimmed_position,
        .incomplete_position = state->incomplete_position,
        .last_evicting_index = state->sessions.last_evicting_index,
        .lost_position = state->sessions.lost_position,
        .floor = terms->floor,
        .recent_position = r->store->checkpoints.recent_position,
        .run_count = terms->run_count,
        .reader_count = state->positions.count,
    };
    while (terms->runs[summary.run_count - 1].first_index > state->applied_index) {
        summary.run_count--;
    }
    uint64_t most_bytes = STATE_BASE_BYTES_MAX + summary.run_count * sizeof terms->runs[0] +
                          session_table_count(state->sessions.committed) * SAVED_SESSION_BYTES_MAX;
    uint32_t state_at = most_bytes <= CHECKPOINT_HEAD_BYTES ? 0 : tables_end(r);
    struct output output = {r->wal, state_at + (uint32_t)sizeof summary};
    put(&output, terms->runs, summary.run_count * sizeof terms->runs[0]);
    summary.configuration_count = save_configurations(state, &output);
    put(&output, state->positions.readers, positions_bytes(&state->positions));
    summary.session_count = save_sessions(state->sessions.committed, &output);
    const struct rows recent = rows_from(r, summary.recent_position);
    for (uint64_t i = 0; i < recent.count; i++) {
        put(&output, row_of(r, &recent, i).memory, ROW_BYTES);
    }
    wal_checkpoint_put(r->wal, state_at, &summary, sizeof summary);
    return state_at == 0 ? tables_end(r) : output.at;
}

/* The first segment from which on no snapshot contains sessions. */
static uint64_t first_short_snapshot(const struct replica *r)
{
    const struct replicated_state *state = &r->replicated;
    uint64_t segment = r->log.start.position / state->segment_bytes;
    while (segment <= state->saved_segment &&
           state->boundaries[segment % state->boundary_count].last.index <
               state->sessions.last_evicting_index) {
        segment++;
    }
    return segment;
}

/* Let the log grow by the interval from the last applied entry on. A large state makes the interval
 * longer, so that checkpoints remain a small share of the writes. */
static void plan_next(struct replica *r, uint64_t state_bytes)
{
    uint64_t interval_bytes = state_bytes * CHECKPOINT_LOG_RATIO;
    interval_bytes =
        interval_bytes > CHECKPOINT_EVERY_BYTES ? interval_bytes : CHECKPOINT_EVERY_BYTES;
    if (r->config.checkpoint_every_bytes != 0) {
        interval_bytes = r->config.checkpoint_every_bytes;
    }
    r->store->checkpoints.due_position =
        r->disk->durable ? r->context.commit_position + interval_bytes : UINT64_MAX;
}

void replica_checkpoints_begin(struct replica *r)
{
    r->store->checkpoints = (struct checkpoints){.first_segment = UINT64_MAX};
    plan_next(r, 0);
}

/* A start creates snapshots only for the boundaries that it reads, so none may wait. */
static bool may_save(const struct replica *r)
{
    return replicated_level(&r->replicated) >= LEVEL_CHECKPOINTS &&
           !wal_checkpoint_is_busy(r->wal) && replicated_snapshot_due(&r->replicated) == NULL &&
           r->store->snapshot_in.state != SNAPSHOT_IN_WRITING;
}

void replica_write_checkpoint(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    if (LIKELY(r->context.commit_position < checkpoints->due_position) || !may_save(r)) {
        return;
    }
    uint64_t index = r->replicated.applied_index;
    const struct log_entry *last = log_entry(&r->log, index);
    if (last == NULL || index <= raft_terms(r->raft)->floor.index) {
        return; /* The entry is trimmed, or thousands of uncommitted ones follow it. */
    }
    if (checkpoints->first_segment == UINT64_MAX) {
        checkpoints->first_segment = first_short_snapshot(r);
    }
    save_tables(r, last);
    const struct wal_checkpoint checkpoint = {
        .last = {.term = last->term, .index = index},
        .position = last->position,
        .first_segment = checkpoints->first_segment,
        .byte_count = save_state(r),
    };
    if (wal_checkpoint_write(r->wal, &checkpoint)) {
        r->counters.checkpoints++;
    } else {
        r->counters.checkpoints_too_large++;
    }
    plan_next(r, checkpoint.byte_count - tables_end(r));
}

/* ---- Restoring. The checksum was right, so a replica has encoded the bytes. ---- */

struct input {
    const uint8_t *bytes;
    uint32_t left_bytes;
};

static void skip(struct input *input, size_t byte_count)
{
    ASSERT(byte_count <= input->left_bytes);
    input->bytes += byte_count;
    input->left_bytes -= (uint32_t)byte_count;
}

static void get(struct input *input, void *to, size_t byte_count)
{
    const uint8_t *from = input->bytes;
    skip(input, byte_count);
    memcpy(to, from, byte_count);
}

/* The recent rows in `input` replace what the tables have in their places. */
static void restore_rows(struct replica *r,
                         const uint8_t *bytes,
                         const struct summary *summary,
                         struct input *input)
{
    const struct rows all = rows_from(r, r->log.start.position);
    for (uint64_t i = 0; i < all.count; i++) {
        const struct row row = row_of(r, &all, i);
        memcpy(row.memory, bytes + row.table_at, ROW_BYTES);
    }
    const struct rows recent = rows_from(r, summary->recent_position);
    for (uint64_t i = 0; i < recent.count; i++) {
        get(input, row_of(r, &recent, i).memory, ROW_BYTES);
    }
}

static void restore_terms(struct replica *r, const struct summary *summary, struct input *input)
{
    struct terms *terms = r->store->recovered_terms;
    ASSERT(summary->run_count <= TERM_RUNS_MAX);
    terms->floor = summary->floor;
    terms->last_index = r->log.last.index;
    terms->run_count = summary->run_count;
    get(input, terms->runs, summary->run_count * sizeof terms->runs[0]);
    terms_trim(terms, r->log.start.last);
}

static void
restore_state(struct replicated_state *state, const struct summary *summary, struct input *input)
{
    ASSERT(summary->configuration_count <= REPLICATED_CONFIGURATIONS_MAX);
    ASSERT(summary->reader_count <= READERS_MAX);
    if (summary->wanted_start.position > state->wanted_start.position) {
        state->wanted_start = summary->wanted_start;
    }
    state->trimmed_position = summary->trimmed_position;
    state->incomplete_position = summary->incomplete_position;
    state->configuration_count = summary->configuration_count;
    for (uint32_t i = 0; i < summary->configuration_count; i++) {
        uint32_t used =
            configuration_decode(input->bytes, input->left_bytes, &state->configurations[i]);
        ASSERT(used > 0);
        skip(input, used);
    }
    state->positions.count = summary->reader_count;
    get(input, state->positions.readers, positions_bytes(&state->positions));
}

static void
restore_sessions(struct sessions *sessions, const struct summary *summary, struct input *input)
{
    sessions_begin_restated(sessions, summary->lost_position);
    sessions_evict_until(sessions, summary->last_evicting_index);
    session_table_clear(sessions->committed);
    for (uint32_t i = 0; i < summary->session_count; i++) {
        uint64_t restore_index;
        struct session session;
        get(input, &restore_index, sizeof restore_index);
        uint32_t used = session_decode(&session, input->bytes, input->left_bytes);
        ASSERT(used > 0);
        skip(input, used);
        session_table_insert(sessions->committed, &session, restore_index);
    }
    session_table_copy(sessions->tail, sessions->committed);
}

void replica_restore_checkpoint(struct replica *r,
                                const struct entry_header *last,
                                const uint8_t *bytes,
                                uint32_t byte_count)
{
    struct input input = {bytes, byte_count};
    struct summary summary;
    ASSERT(byte_count >= tables_end(r));
    skip(&input, byte_count == tables_end(r) ? 0 : tables_end(r));
    get(&input, &summary, sizeof summary);
    log_skip_to(&r->log, last);
    replicated_skip_to(&r->replicated, last);
    restore_terms(r, &summary, &input);
    restore_state(&r->replicated, &summary, &input);
    restore_sessions(&r->replicated.sessions, &summary, &input);
    restore_rows(r, bytes, &summary, &input);
    r->context.applied_index = last->index;
    r->context.commit_position = r->log.end_position;
    r->context.committed_offset = r->log.next_offset;
    plan_next(r, byte_count - tables_end(r));
}
