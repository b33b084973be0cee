/* checkpoint_save.c: save a checkpoint (checkpoint_bytes.h) in slices, one in each full iteration.
 *
 * Commits go on meanwhile. The first slice saves the small parts, and fixes the size of the others.
 * A session is saved before a commit changes it (engine/log/session_scan.h). A row of an applied
 * entry stays the same until the entry is trimmed.
 *
 * Invariant: a checkpoint has nothing of the entries above the last one that was applied at its
 * first slice.
 */
#include "engine/replica/store/store_internal.h"

#include "engine/base/min_max.h"

#include <string.h>

/* A slice ends when it has saved this many bytes, which takes about 10 us. */
constexpr uint32_t CHECKPOINT_SLICE_BYTES = 16u * 1024u;
/* Other work counts as the bytes that take as long. */
constexpr uint32_t ROW_WORK_BYTES = 3u * CHECKPOINT_ROW_BYTES;
constexpr uint32_t CRC_WORK_BYTES = PAGE_BYTES / 4u;
constexpr uint32_t PAGE_WORK_BYTES = 8; /* To find that the CRC of a page is known. */

constexpr uint32_t RECENT_ROWS_MAX = 1024;
constexpr uint64_t SAVED_SESSION_BYTES_MAX = sizeof(uint64_t) + SESSION_BYTES_MAX;
/* The most bytes of a state without its terms and sessions. */
#define STATE_BASE_BYTES_MAX                                                                       \
    (sizeof(struct checkpoint_summary) + REPLICATED_CONFIGURATIONS_MAX * CONFIGURATION_BYTES_MAX + \
     POSITIONS_BYTES_MAX + RECENT_ROWS_MAX * CHECKPOINT_ROW_BYTES)

static_assert(CHECKPOINT_HEAD_BYTES + (LOG_STRIDES_MAX + SEGMENTS_MAX + 2u) * CHECKPOINT_ROW_BYTES +
                      STATE_BASE_BYTES_MAX + sizeof(struct terms) +
                      SESSION_SLOTS * SAVED_SESSION_BYTES_MAX <=
                  CHECKPOINT_BYTES_MAX,
              "the largest checkpoint fits its memory");
static_assert(CONFIGURATION_BYTES_MAX + POSITIONS_BYTES_MAX <= SNAPSHOT_SHORT_BYTES,
              "a snapshot without sessions leaves the end of its slot to the checkpoints");

static void count_work(struct replica *r, uint32_t bytes)
{
    r->store->checkpoints.slice_bytes += bytes;
    r->counters.checkpoint_work_bytes += bytes;
}

/* Append to the state. */
static void put(struct replica *r, const void *bytes, size_t byte_count)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    ASSERT(checkpoints->state_at + byte_count <= checkpoints->state_end);
    wal_checkpoint_put(r->wal, checkpoints->state_at, bytes, (uint32_t)byte_count);
    checkpoints->state_at += (uint32_t)byte_count;
    count_work(r, (uint32_t)byte_count);
}

static void save_session(void *replica, const struct session *session, uint64_t restore_index)
{
    struct replica *r = replica;
    uint8_t bytes[SAVED_SESSION_BYTES_MAX];
    memcpy(bytes, &restore_index, sizeof restore_index);
    put(r, bytes, sizeof restore_index + session_encode(session, bytes + sizeof restore_index));
    r->counters.checkpoint_sessions_early += !r->store->checkpoints.is_in_slice;
}

/* ---- The first slice ---- */

/* The parts of the state before the sessions. */
struct front {
    struct checkpoint_summary summary;
    uint32_t configurations_bytes;
    uint8_t configurations[REPLICATED_CONFIGURATIONS_MAX * CONFIGURATION_BYTES_MAX];
};

/* The earlier configurations say which members have left. None leaves below LEVEL_MEMBERS. */
static void encode_configurations(const struct replicated_state *state, struct front *front)
{
    front->configurations_bytes = 0;
    for (uint32_t i = 0; i < state->configuration_count; i++) {
        const struct configuration *configuration = &state->configurations[i];
        if (configuration->core.index <= state->applied_index &&
            configuration_level(&configuration->core) >= LEVEL_MEMBERS) {
            front->configurations_bytes += configuration_encode(
                configuration, front->configurations + front->configurations_bytes);
            front->summary.configuration_count++;
        }
    }
}

static void describe_front(const struct replica *r, uint64_t recent_position, struct front *front)
{
    const struct replicated_state *state = &r->replicated;
    const struct terms *terms = raft_terms(r->raft);
    front->summary = (struct checkpoint_summary){
        .wanted_start = state->wanted_start,
        .trimmed_position = state->trimmed_position,
        .incomplete_position = state->incomplete_position,
        .last_evicting_index = state->sessions.last_evicting_index,
        .lost_position = state->sessions.lost_position,
        .floor = terms->floor,
        .recent_position = recent_position,
        .run_count = terms->run_count,
        .reader_count = state->positions.count,
        .session_count = session_table_count(state->sessions.committed),
    };
    while (terms->runs[front->summary.run_count - 1].first_index > state->applied_index) {
        front->summary.run_count--;
    }
    encode_configurations(state, front);
}

/* Choose the rows that move to the tables: all recent ones, if they are many. Returns the recent
 * position after that. */
static uint64_t divide_rows(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    uint64_t position = max_u64(checkpoints->recent_position, r->log.start.position);
    const struct checkpoint_rows rows = checkpoint_rows_from(r, position);
    bool are_few = rows.count <= RECENT_ROWS_MAX && rows.count <= r->log.stride_count / 2;
    position = are_few ? position : checkpoints->saved.position;
    checkpoints->table_rows = are_few ? (struct checkpoint_rows){0} : rows;
    checkpoints->recent_rows = checkpoint_rows_from(r, position);
    return position;
}

/* Decide where the state begins and ends. Returns the size of the checkpoint. */
static uint32_t place_state(struct replica *r, const struct front *front)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    const struct checkpoint_summary *summary = &front->summary;
    uint64_t terms_bytes = summary->run_count * sizeof(struct raft_term_run);
    uint64_t most_bytes =
        STATE_BASE_BYTES_MAX + terms_bytes + summary->session_count * SAVED_SESSION_BYTES_MAX;
    uint64_t sessions_bytes = summary->session_count * (sizeof(uint64_t) + SESSION_FIXED_BYTES) +
                              r->replicated.sessions.committed->run_count * SESSION_RUN_BYTES;
    uint64_t bytes = sizeof *summary + terms_bytes + front->configurations_bytes +
                     positions_bytes(&r->replicated.positions) + sessions_bytes +
                     checkpoints->recent_rows.count * CHECKPOINT_ROW_BYTES;
    checkpoints->state_at = most_bytes <= CHECKPOINT_HEAD_BYTES ? 0 : checkpoint_tables_end(r);
    checkpoints->state_end = checkpoints->state_at + (uint32_t)bytes;
    return checkpoints->state_at == 0 ? checkpoint_tables_end(r) : checkpoints->state_end;
}

/* The first segment from which on no snapshot contains sessions. */
static uint64_t first_short_snapshot(const struct replica *r)
{
    const struct replicated_state *state = &r->replicated;
    uint64_t low = r->log.start.position / state->segment_bytes;
    uint64_t end = state->saved_segment + 1;
    while (low < end) {
        uint64_t middle = low + (end - low) / 2;
        if (state->boundaries[middle % state->boundary_count].last.index <
            state->sessions.last_evicting_index) {
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    return low;
}

/* Begin a checkpoint of the last applied entry, if the log has room for it. */
static void begin_saving(struct replica *r, const struct log_entry *last)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    struct replicated_state *state = &r->replicated;
    if (checkpoints->first_segment == UINT64_MAX) {
        checkpoints->first_segment = first_short_snapshot(r);
    }
    checkpoints->saved = (struct wal_checkpoint){
        .last = {.term = last->term, .index = state->applied_index},
        .position = last->position,
        .first_segment = checkpoints->first_segment,
    };
    struct front front;
    describe_front(r, divide_rows(r), &front);
    checkpoints->saved.byte_count = place_state(r, &front);
    replica_plan_checkpoint(r, checkpoints->saved.byte_count - checkpoint_tables_end(r));
    if (!wal_checkpoint_fits(r->wal, &checkpoints->saved)) {
        r->counters.checkpoints_too_large++;
        return;
    }
    checkpoints->step = SAVING_SESSIONS;
    checkpoints->end_position = last->position + log_entry_bytes(last);
    checkpoints->recent_position = front.summary.recent_position;
    put(r, &front.summary, sizeof front.summary);
    put(r, raft_terms(r->raft)->runs, front.summary.run_count * sizeof(struct raft_term_run));
    put(r, front.configurations, front.configurations_bytes);
    put(r, state->positions.readers, positions_bytes(&state->positions));
    session_scan_begin(state->sessions.scan, state->sessions.committed,
                       (struct session_visitor){save_session, r});
}

/* ---- Further slices. Each function does one part of a step. False: none was left. ---- */

static bool save_next_session(struct replica *r)
{
    struct session_scan *scan = r->replicated.sessions.scan;
    if (session_scan_is_done(scan)) {
        return false;
    }
    session_scan_step(scan);
    return true;
}

/* After a trim a later entry may have taken the place of a row. Then no start needs the row. */
static const void *bytes_of(const struct checkpoints *checkpoints, struct checkpoint_row row)
{
    static const uint8_t none[CHECKPOINT_ROW_BYTES];
    static_assert(offsetof(struct log_cursor, position) == 0, "a row begins with its position");
    static_assert(offsetof(struct log_start, position) == 0, "the same");
    uint64_t position;
    memcpy(&position, row.memory, sizeof position);
    return position <= checkpoints->end_position ? row.memory : none;
}

static bool save_next_table_row(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    if (checkpoints->next == checkpoints->table_rows.count) {
        return false;
    }
    const struct checkpoint_row row =
        checkpoint_row_of(r, &checkpoints->table_rows, checkpoints->next++);
    wal_checkpoint_put(r->wal, row.table_at, bytes_of(checkpoints, row), CHECKPOINT_ROW_BYTES);
    count_work(r, ROW_WORK_BYTES);
    return true;
}

static bool save_next_recent_row(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    if (checkpoints->next == checkpoints->recent_rows.count) {
        return false;
    }
    const struct checkpoint_row row =
        checkpoint_row_of(r, &checkpoints->recent_rows, checkpoints->next++);
    put(r, bytes_of(checkpoints, row), CHECKPOINT_ROW_BYTES);
    count_work(r, ROW_WORK_BYTES - CHECKPOINT_ROW_BYTES);
    return true;
}

static bool sum_next_page(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    if (checkpoints->next * PAGE_BYTES >= checkpoints->saved.byte_count) {
        return false;
    }
    bool has_summed = wal_checkpoint_sum(r->wal, checkpoints->next++);
    count_work(r, has_summed ? CRC_WORK_BYTES : PAGE_WORK_BYTES);
    return true;
}

static bool save_part(struct replica *r)
{
    switch (r->store->checkpoints.step) {
    case SAVING_SESSIONS:
        return save_next_session(r);
    case SAVING_TABLES:
        return save_next_table_row(r);
    case SAVING_RECENT_ROWS:
        return save_next_recent_row(r);
    case SAVING_CRCS:
        return sum_next_page(r);
    case SAVING_NOTHING:
    case SAVING_DONE:
        break;
    }
    ASSERT(false);
    return false;
}

static void continue_saving(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    uint32_t slice_bytes = r->config.checkpoint_slice_bytes != 0 ? r->config.checkpoint_slice_bytes
                                                                 : CHECKPOINT_SLICE_BYTES;
    checkpoints->is_in_slice = true;
    while (checkpoints->step != SAVING_DONE && checkpoints->slice_bytes < slice_bytes) {
        if (!save_part(r)) {
            checkpoints->step++;
            checkpoints->next = 0;
        }
    }
    checkpoints->is_in_slice = false;
    if (checkpoints->step == SAVING_DONE) {
        ASSERT(checkpoints->state_at == checkpoints->state_end);
        wal_checkpoint_write(r->wal, &checkpoints->saved);
        r->counters.checkpoints++;
        checkpoints->step = SAVING_NOTHING;
    }
}

/* ---- When ---- */

/* Checkpoints remain a small share of the writes. */
void replica_plan_checkpoint(struct replica *r, uint64_t state_bytes)
{
    uint64_t interval_bytes = state_bytes * CHECKPOINT_LOG_RATIO;
    interval_bytes = max_u64(interval_bytes, CHECKPOINT_EVERY_BYTES);
    if (r->config.checkpoint_every_bytes != 0) {
        interval_bytes = r->config.checkpoint_every_bytes;
    }
    r->store->checkpoints.due_position =
        r->disk->durable ? r->context.commit_position + interval_bytes : UINT64_MAX;
}

void replica_checkpoints_begin(struct replica *r)
{
    r->store->checkpoints = (struct checkpoints){.first_segment = UINT64_MAX};
    replica_plan_checkpoint(r, 0);
}

/* The last applied entry, if a checkpoint of it may begin; else nullptr. A start creates snapshots
 * only for the boundaries that it reads, so none may wait. It also takes the last segment's row
 * for known, which a large batch delays. */
static const struct log_entry *entry_to_save(const struct replica *r)
{
    uint64_t index = r->replicated.applied_index;
    uint64_t segment = r->context.commit_position / r->replicated.segment_bytes;
    bool may_begin = replicated_level(&r->replicated) >= LEVEL_CHECKPOINTS &&
                     r->replicated.saved_segment == segment && !wal_checkpoint_is_busy(r->wal) &&
                     replicated_snapshot_due(&r->replicated) == nullptr;
    /* The entry may be trimmed, or thousands of uncommitted ones may follow it. */
    return may_begin && index > raft_terms(r->raft)->floor.index ? log_entry(&r->log, index)
                                                                 : nullptr;
}

uint32_t replica_write_checkpoint(struct replica *r)
{
    struct checkpoints *checkpoints = &r->store->checkpoints;
    bool is_saving = checkpoints->step != SAVING_NOTHING;
    if (LIKELY(!is_saving && r->context.commit_position < checkpoints->due_position) ||
        r->store->snapshot_in.state == SNAPSHOT_IN_WRITING) {
        return 0;
    }
    checkpoints->slice_bytes = 0;
    const struct log_entry *last = is_saving ? nullptr : entry_to_save(r);
    if (last != nullptr) {
        begin_saving(r, last);
    }
    if (checkpoints->step == SAVING_NOTHING) {
        return 0;
    }
    continue_saving(r);
    return 1;
}
