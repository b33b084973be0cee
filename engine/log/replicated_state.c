/* replicated_state.c: see replicated_state.h. */
#include "engine/log/replicated_state.h"

#include "engine/base/min_max.h"
#include "engine/log/session_restate.h"

#include <string.h>

/* The segments of the largest ring, the one that begins at its end, and one more. */
constexpr uint32_t BOUNDARIES_MAX = SEGMENTS_MAX + 2u;

/* How many boundaries may lie between the first one whose snapshot is not written and the end of
 * the log. */
constexpr uint32_t SNAPSHOTS_AHEAD = SNAPSHOTS_PENDING_MAX - 2u;

uint64_t replicated_memory_bytes(void)
{
    return BOUNDARIES_MAX * sizeof(struct log_start) + sessions_memory_bytes() +
           SNAPSHOTS_PENDING_MAX * SNAPSHOT_BYTES + 3ull * PAGE_BYTES;
}

void replicated_init(struct replicated_state *replicated, struct mem *mem)
{
    *replicated = (struct replicated_state){0};
    replicated->boundaries =
        mem_alloc(mem, "boundaries", BOUNDARIES_MAX, sizeof(struct log_start), 64);
    uint8_t *bytes = mem_alloc(mem, "snapshots", SNAPSHOTS_PENDING_MAX, SNAPSHOT_BYTES, 64);
    for (uint32_t i = 0; i < SNAPSHOTS_PENDING_MAX; i++) {
        replicated->snapshots[i].state = bytes + (uint64_t)i * SNAPSHOT_BYTES;
    }
    sessions_init(&replicated->sessions, mem);
}

/* Where segment `segment` begins, or nullptr if that is unknown. */
static const struct log_start *boundary_of(const struct replicated_state *replicated,
                                           uint64_t segment)
{
    const struct log_start *at = &replicated->boundaries[segment % replicated->boundary_count];
    uint64_t from = segment * replicated->segment_bytes;
    return at->position >= from && at->position < from + replicated->segment_bytes ? at : nullptr;
}

/* Whether the row only stands in for a segment in which no log can begin. */
static bool is_covered(const struct log_start *row)
{
    return row->last.term == 0 && row->last.index != 0;
}

/* No boundary of the former log may remain above a new start. Those below never count, so a
 * snapshot need not clear megabytes. */
static void clear_boundaries(struct replicated_state *replicated,
                             const struct replicated_origin *origin)
{
    uint64_t count = origin->ring_bytes / origin->segment_bytes + 2;
    ASSERT(count <= BOUNDARIES_MAX);
    if (count != replicated->boundary_count || origin->segment_bytes != replicated->segment_bytes ||
        origin->start.position <= replicated->wanted_start.position) {
        memset(replicated->boundaries, 0, count * sizeof *replicated->boundaries);
        replicated->boundary_count = count;
        replicated->segment_bytes = origin->segment_bytes;
    }
    uint64_t segment = origin->start.position / origin->segment_bytes + 1;
    for (; boundary_of(replicated, segment) != nullptr; segment++) {
        replicated->boundaries[segment % count] = (struct log_start){0};
    }
}

static void begin(struct replicated_state *replicated, const struct replicated_origin *origin)
{
    ASSERT(origin->ring_bytes % origin->segment_bytes == 0);
    clear_boundaries(replicated, origin);
    replicated->configuration_count = 1;
    replicated->next_positions_index = 0;
    replicated->trim_count = 0;
    replicated->changed_index = 0;
    replicated->wanted_start = origin->start;
    replicated->trimmed_position = 0;
    replicated->incomplete_position = origin->incomplete ? origin->start.position : 0;
    replicated->applied_index = origin->start.last.index;
    replicated->written_segment = origin->start.position / origin->segment_bytes;
    replicated->saved_segment = replicated->written_segment;
    replicated->snapshot_head = 0;
    replicated->snapshot_tail = 0;
    replicated->recovering = true;
    replicated->boundaries[replicated->written_segment % replicated->boundary_count] =
        origin->start;
}

void replicated_begin(struct replicated_state *replicated, const struct replicated_origin *origin)
{
    begin(replicated, origin);
    replicated->configurations[0] = (struct configuration){.core = origin->configuration};
    replicated->positions.count = 0;
    bool is_valid = sessions_begin(&replicated->sessions, nullptr, 0);
    ASSERT(is_valid);
}

/* Returns where the sessions begin, which may be at the end; 0: the snapshot is invalid. */
static uint32_t decode_snapshot(const uint8_t *state,
                                uint32_t state_bytes,
                                struct configuration *configuration,
                                struct positions *positions)
{
    uint32_t at = configuration_decode(state, state_bytes, configuration);
    positions->count = 0;
    if (at == 0) {
        return 0;
    }
    if (configuration_level(&configuration->core) >= LEVEL_MEMBERS) {
        return positions_decode(state + at, state_bytes - at, positions) ? state_bytes : 0;
    }
    return sessions_check_encoded(state + at, state_bytes - at) ? at : 0;
}

bool replicated_check_snapshot(const uint8_t *state,
                               uint32_t state_bytes,
                               struct raft_snapshot *snapshot)
{
    struct configuration configuration;
    struct positions positions;
    bool is_valid = decode_snapshot(state, state_bytes, &configuration, &positions) != 0;
    snapshot->configuration = configuration.core;
    return is_valid && configuration.core.index <= snapshot->last.index;
}

bool replicated_begin_snapshot(struct replicated_state *replicated,
                               const struct replicated_origin *origin,
                               const uint8_t *state,
                               uint32_t state_bytes)
{
    struct configuration *configuration = &replicated->configurations[0];
    uint32_t at = decode_snapshot(state, state_bytes, configuration, &replicated->positions);
    if (at == 0) {
        return false;
    }
    begin(replicated, origin);
    bool is_valid = sessions_begin(&replicated->sessions, state + at, state_bytes - at);
    if (configuration_level(&configuration->core) >= LEVEL_SESSIONS) {
        sessions_begin_restated(&replicated->sessions, origin->start.position);
    }
    return is_valid;
}

void replicated_skip_to(struct replicated_state *replicated, const struct entry_header *last)
{
    ASSERT(replicated->applied_index == replicated->wanted_start.last.index);
    uint64_t end_position = last->position + (uint64_t)last->pages * PAGE_BYTES;
    replicated->applied_index = last->index;
    replicated->saved_segment = end_position / replicated->segment_bytes;
    replicated->written_segment = replicated->saved_segment;
}

void replicated_opened(struct replicated_state *replicated, uint64_t end_position)
{
    replicated->recovering = false;
    /* In its last run the node let the log grow so far only after these snapshots were written. */
    uint64_t end_segment = end_position / replicated->segment_bytes;
    while (replicated->snapshot_head < replicated->snapshot_tail) {
        uint64_t segment =
            replicated_snapshot_due(replicated)->boundary.position / replicated->segment_bytes;
        if (segment + SNAPSHOTS_AHEAD + 1 >= end_segment) {
            return;
        }
        replicated_snapshot_written(replicated);
    }
}

const struct configuration *replicated_configuration(const struct replicated_state *replicated)
{
    ASSERT(replicated->configuration_count > 0);
    return &replicated->configurations[replicated->configuration_count - 1];
}

const struct configuration *
replicated_configuration_before(const struct replicated_state *replicated)
{
    return replicated->configuration_count < 2
               ? nullptr
               : &replicated->configurations[replicated->configuration_count - 2];
}

/* The last configuration at or below entry `index`. */
static const struct configuration *configuration_at(const struct replicated_state *replicated,
                                                    uint64_t index)
{
    ASSERT(replicated->configuration_count > 0);
    uint32_t at = replicated->configuration_count - 1;
    while (at > 0 && replicated->configurations[at].core.index > index) {
        at--;
    }
    return &replicated->configurations[at];
}

static uint32_t level_at(const struct replicated_state *replicated, uint64_t index)
{
    return configuration_level(&configuration_at(replicated, index)->core);
}

const struct configuration *
replicated_configuration_applied(const struct replicated_state *replicated)
{
    return configuration_at(replicated, replicated->applied_index);
}

uint32_t replicated_level(const struct replicated_state *replicated)
{
    return level_at(replicated, replicated->applied_index);
}

uint32_t replicated_last_level(const struct replicated_state *replicated)
{
    return level_at(replicated, UINT64_MAX);
}

static void append_configuration(struct replicated_state *replicated, const uint8_t *entry)
{
    if (replicated->configuration_count == REPLICATED_CONFIGURATIONS_MAX) {
        memmove(&replicated->configurations[0], &replicated->configurations[1],
                sizeof replicated->configurations[0] * (REPLICATED_CONFIGURATIONS_MAX - 1));
        replicated->configuration_count--;
    }
    bool is_valid =
        configuration_read(entry, &replicated->configurations[replicated->configuration_count++]);
    ASSERT(is_valid);
    if (replicated_last_level(replicated) >= LEVEL_SESSIONS &&
        replicated->sessions.last_evicting_index == SESSIONS_ALWAYS_EVICT) {
        sessions_evict_until(&replicated->sessions, entry_header_of(entry)->index);
    }
}

static void append_positions(struct replicated_state *replicated, const uint8_t *entry)
{
    bool is_valid = positions_read(entry, &replicated->next_positions);
    ASSERT(is_valid);
    replicated->next_positions_index = entry_header_of(entry)->index;
}

static void commit_positions(struct replicated_state *replicated, uint64_t index)
{
    if (UNLIKELY(replicated->next_positions_index != 0) &&
        replicated->next_positions_index <= index) {
        replicated->positions = replicated->next_positions;
        replicated->next_positions_index = 0;
    }
}

static void append_trim(struct replicated_state *replicated, const uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    uint8_t body[TRIM_BODY_BYTES];
    ASSERT(header->body_bytes == sizeof body);
    entry_body_read(entry, 0, body, sizeof body);
    struct replicated_trim trim = {.index = header->index};
    bool is_valid = trim_decode(body, sizeof body, &trim.start);
    ASSERT(is_valid);
    if (replicated->trim_count == REPLICATED_TRIMS_MAX) {
        /* Later trims replace the oldest one, because the start only moves forwards. */
        memmove(&replicated->trims[0], &replicated->trims[1],
                sizeof replicated->trims[0] * (REPLICATED_TRIMS_MAX - 1));
        replicated->trim_count--;
    }
    replicated->trims[replicated->trim_count++] = trim;
}

/* The boundary of a segment is its first end of an entry that is not joined. A segment without one
 * is *covered* by a large batch. It gets a row with term 0, so that the rows have no gap. */
static void append_boundary(struct replicated_state *replicated, const struct entry_header *header)
{
    uint64_t end = header->position + (uint64_t)header->pages * PAGE_BYTES;
    uint64_t segment = end / replicated->segment_bytes;
    if (LIKELY(boundary_of(replicated, segment) != nullptr)) {
        return;
    }
    if (header->position / replicated->segment_bytes < segment &&
        boundary_of(replicated, segment - 1) == nullptr) {
        replicated->boundaries[(segment - 1) % replicated->boundary_count] = (struct log_start){
            .position = header->position,
            .last = {.index = header->index},
            .offset = header->first_offset,
        };
    }
    if (!header->is_joined) {
        replicated->boundaries[segment % replicated->boundary_count] = (struct log_start){
            .position = end,
            .last = {.term = header->term, .index = header->index},
            .offset = header->first_offset + header->record_count,
        };
    }
}

void replicated_append_own(struct replicated_state *replicated, const uint8_t *entry)
{
    const struct entry_header *header = entry_header_of(entry);
    append_boundary(replicated, header);
    replicated->changed_index =
        header->kind != ENTRY_NOOP ? header->index : replicated->changed_index;
    switch (header->kind) {
    case ENTRY_CONFIGURATION:
        append_configuration(replicated, entry);
        break;
    case ENTRY_TRIM:
        append_trim(replicated, entry);
        break;
    case ENTRY_POSITIONS:
        append_positions(replicated, entry);
        break;
    case ENTRY_NOOP:
    case ENTRY_CLIENT:
        break;
    }
}

void replicated_append(struct replicated_state *replicated,
                       const uint8_t *entry,
                       const struct entry_runs *runs)
{
    replicated_append_own(replicated, entry);
    sessions_append(&replicated->sessions, entry, runs);
}

void replicated_truncate(struct replicated_state *replicated,
                         uint64_t last_index,
                         uint64_t position)
{
    while (replicated->trim_count > 0 &&
           replicated->trims[replicated->trim_count - 1].index > last_index) {
        replicated->trim_count--;
    }
    while (replicated->configuration_count > 1 &&
           replicated_configuration(replicated)->core.index > last_index) {
        replicated->configuration_count--;
    }
    ASSERT(replicated_configuration(replicated)->core.index <= last_index);
    replicated->changed_index = min_u64(replicated->changed_index, last_index);
    if (replicated->next_positions_index > last_index) {
        replicated->next_positions_index = 0;
    }
    if (replicated->sessions.last_evicting_index > last_index) {
        sessions_evict_until(&replicated->sessions, SESSIONS_ALWAYS_EVICT);
    }
    sessions_truncate(&replicated->sessions, last_index);
    for (uint64_t segment = position / replicated->segment_bytes;; segment++) {
        const struct log_start *at = boundary_of(replicated, segment);
        if (at != nullptr && at->last.index > last_index) {
            replicated->boundaries[segment % replicated->boundary_count] = (struct log_start){0};
        } else if (at == nullptr) {
            break;
        }
    }
}

/* Save the snapshot of a boundary until it is written to disk. */
static void save_snapshot(struct replicated_state *replicated, const struct log_start *boundary)
{
    if (replicated->snapshot_tail - replicated->snapshot_head == SNAPSHOTS_PENDING_MAX) {
        ASSERT(replicated->recovering); /* Afterwards replicated_room_position() prevents this. */
        replicated_snapshot_written(replicated);
    }
    struct replicated_snapshot *saved =
        &replicated->snapshots[replicated->snapshot_tail++ % SNAPSHOTS_PENDING_MAX];
    saved->boundary = *boundary;
    const struct configuration *configuration = configuration_at(replicated, boundary->last.index);
    uint32_t level = configuration_level(&configuration->core);
    saved->bytes = configuration_encode(configuration, saved->state);
    if (level < LEVEL_SESSIONS) {
        saved->bytes += sessions_encode(&replicated->sessions, saved->state + saved->bytes);
    } else if (level >= LEVEL_MEMBERS) {
        uint32_t bytes = positions_bytes(&replicated->positions);
        memcpy(saved->state + saved->bytes, replicated->positions.readers, bytes);
        saved->bytes += bytes;
    }
}

bool replicated_restores_sessions(const struct replicated_state *replicated,
                                  const struct log_start *boundary)
{
    return level_at(replicated, boundary->last.index) < LEVEL_SESSIONS ||
           sessions_restore_index(&replicated->sessions) > boundary->last.index;
}

/* Where this log begins after an applied trim to `start`: there or, if the leader's segments have
 * another size, at the last boundary below. nullptr: `start` contradicts this log. */
static const struct log_start *own_start(const struct replicated_state *replicated,
                                         const struct log_start *start)
{
    uint64_t segment = start->position / replicated->segment_bytes;
    const struct log_start *at = boundary_of(replicated, segment);
    if (at == nullptr || is_covered(at) || segment > replicated->saved_segment) {
        return nullptr;
    }
    bool is_equal = at->position == start->position && at->offset == start->offset &&
                    entry_id_compare(at->last, start->last) == 0;
    bool is_below = at->position < start->position && at->offset <= start->offset &&
                    at->last.index < start->last.index;
    return is_equal || is_below ? at : nullptr;
}

bool replicated_apply(struct replicated_state *replicated, uint64_t index)
{
    ASSERT(index >= replicated->applied_index);
    replicated->applied_index = index;
    const struct log_start *boundary = boundary_of(replicated, replicated->saved_segment + 1);
    while (boundary != nullptr && boundary->last.index <= index) {
        sessions_commit(&replicated->sessions, boundary->last.index);
        commit_positions(replicated, boundary->last.index);
        save_snapshot(replicated, boundary);
        replicated->saved_segment++;
        boundary = boundary_of(replicated, replicated->saved_segment + 1);
    }
    sessions_commit(&replicated->sessions, index);
    commit_positions(replicated, index);
    uint32_t applied_count = 0;
    bool has_moved = false;
    while (applied_count < replicated->trim_count &&
           replicated->trims[applied_count].index <= index) {
        const struct log_start *start = &replicated->trims[applied_count].start;
        if (start->position > replicated->trimmed_position) {
            replicated->trimmed_position = start->position;
        }
        const struct log_start *own = own_start(replicated, start);
        if (own != nullptr && own->position > replicated->wanted_start.position) {
            replicated->wanted_start = *own;
            has_moved = true;
        }
        applied_count++;
    }
    replicated->trim_count -= applied_count;
    memmove(&replicated->trims[0], &replicated->trims[applied_count],
            sizeof replicated->trims[0] * replicated->trim_count);
    return has_moved;
}

void replicated_discard(struct replicated_state *replicated, uint64_t index)
{
    const struct log_start *next =
        replicated_boundary_above(replicated, replicated->wanted_start.position);
    if (next != nullptr && next->last.index <= min_u64(index, replicated->applied_index)) {
        replicated->wanted_start = *next;
    }
}

uint64_t replicated_last_trim_position(const struct replicated_state *replicated)
{
    uint64_t position = replicated->trimmed_position;
    for (uint32_t i = 0; i < replicated->trim_count; i++) {
        uint64_t next = replicated->trims[i].start.position;
        position = max_u64(next, position);
    }
    return position;
}

/* An uncommitted trim counts, too: the log has what was restated before it. */
bool replicated_is_complete(const struct replicated_state *replicated)
{
    return replicated_last_trim_position(replicated) >= replicated->incomplete_position;
}

bool replicated_stays_complete(const struct replicated_state *replicated)
{
    const struct log_start *start = &replicated->wanted_start;
    if (start->position <= replicated->trimmed_position) {
        return true;
    }
    bool is_complete = replicated->trimmed_position >= replicated->incomplete_position;
    bool is_in_snapshot = level_at(replicated, start->last.index) < LEVEL_SESSIONS;
    return is_complete && (is_in_snapshot || sessions_committed_restore_index(
                                                 &replicated->sessions) > start->last.index);
}

uint64_t replicated_room_position(const struct replicated_state *replicated)
{
    return (replicated->written_segment + 1 + SNAPSHOTS_AHEAD) * replicated->segment_bytes;
}

const struct replicated_snapshot *replicated_snapshot_due(const struct replicated_state *replicated)
{
    return replicated->snapshot_head == replicated->snapshot_tail
               ? nullptr
               : &replicated->snapshots[replicated->snapshot_head % SNAPSHOTS_PENDING_MAX];
}

void replicated_snapshot_written(struct replicated_state *replicated)
{
    ASSERT(replicated->snapshot_head < replicated->snapshot_tail);
    const struct replicated_snapshot *saved = replicated_snapshot_due(replicated);
    replicated->written_segment = saved->boundary.position / replicated->segment_bytes;
    replicated->snapshot_head++;
}

bool replicated_boundary_below(const struct replicated_state *replicated,
                               uint64_t position,
                               struct log_start *boundary)
{
    uint64_t first = replicated->wanted_start.position / replicated->segment_bytes + 1;
    for (uint64_t segment = position / replicated->segment_bytes; segment >= first; segment--) {
        const struct log_start *at = boundary_of(replicated, segment);
        if (at != nullptr && at->position <= position && !is_covered(at)) {
            *boundary = *at;
            return true;
        }
    }
    return false;
}

const struct log_start *replicated_boundary_above(const struct replicated_state *replicated,
                                                  uint64_t position)
{
    uint64_t segment = position / replicated->segment_bytes + 1;
    const struct log_start *next = boundary_of(replicated, segment);
    while (next != nullptr && is_covered(next)) {
        next = boundary_of(replicated, ++segment);
    }
    return next;
}

struct log_start replicated_boundary_before(const struct replicated_state *replicated,
                                            uint64_t offset)
{
    const struct log_start *last = &replicated->wanted_start;
    uint64_t low = last->position / replicated->segment_bytes + 1;
    uint64_t end = low + replicated->boundary_count;
    while (low < end) { /* The known boundaries have no gaps, and their offsets never fall. */
        uint64_t middle = low + (end - low) / 2;
        const struct log_start *at = boundary_of(replicated, middle);
        if (at != nullptr && at->offset <= offset) {
            last = at;
            low = middle + 1;
        } else {
            end = middle;
        }
    }
    struct log_start found;
    return replicated_boundary_below(replicated, last->position, &found) ? found
                                                                         : replicated->wanted_start;
}

static uint8_t *put64(uint8_t *to, uint64_t value)
{
    memcpy(to, &value, sizeof value);
    return to + sizeof value;
}

static const uint8_t *get64(const uint8_t *from, uint64_t *value)
{
    memcpy(value, from, sizeof *value);
    return from + sizeof *value;
}

void trim_encode(const struct log_start *start, uint8_t body[TRIM_BODY_BYTES])
{
    uint8_t *to = put64(body, start->position);
    to = put64(to, start->last.term);
    to = put64(to, start->last.index);
    to = put64(to, start->offset);
    ASSERT(to == body + TRIM_BODY_BYTES);
}

bool trim_decode(const uint8_t *body, uint32_t body_bytes, struct log_start *start)
{
    if (body_bytes != TRIM_BODY_BYTES) {
        return false;
    }
    const uint8_t *from = get64(body, &start->position);
    from = get64(from, &start->last.term);
    from = get64(from, &start->last.index);
    (void)get64(from, &start->offset);
    return start->position % PAGE_BYTES == 0 && start->last.index > 0 && start->last.term > 0;
}

const char *replicated_check(const uint8_t *entry, const struct entry_runs *runs)
{
    const struct entry_header *header = entry_header_of(entry);
    switch (header->kind) {
    case ENTRY_NOOP:
        return header->body_bytes == 0 ? nullptr : "a no-op with a body";
    case ENTRY_CLIENT:
        if (header->body_bytes == 0) {
            return "a client entry without records";
        }
        if (header->session_record_count > 0 &&
            header->index - header->commit_index > UNCOMMITTED_CLIENT_MAX) {
            return "session records too far above the commit index";
        }
        return sessions_check(entry, runs);
    case ENTRY_CONFIGURATION: {
        struct configuration configuration;
        return configuration_read(entry, &configuration)
                   ? nullptr
                   : "a configuration with a wrong length, invalid members or an unknown feature "
                     "level";
    }
    case ENTRY_POSITIONS: {
        struct positions positions;
        return positions_read(entry, &positions) ? nullptr : "invalid positions of readers";
    }
    case ENTRY_TRIM: {
        uint8_t body[TRIM_BODY_BYTES];
        struct log_start start;
        if (header->body_bytes != TRIM_BODY_BYTES) {
            return "a trim with a wrong length";
        }
        entry_body_read(entry, 0, body, header->body_bytes);
        return trim_decode(body, header->body_bytes, &start) ? nullptr : "an invalid trim";
    }
    }
    return "an unknown kind of entry";
}
