/* proposals.c: entries enter the log. A leader creates, seals and proposes them; a follower appends
 * those that its core accepted from the leader.
 */
#include "engine/replica/internal.h"

/* The superblock must name the new feature level before an entry of that level is written. A
 * program that does not know the level then refuses the log; it would take the entry for damage. */
static void follow_configuration(struct replica *r, const struct entry_header *header)
{
    if (UNLIKELY(header->kind == ENTRY_CONFIGURATION)) {
        wal_set_feature_level(r->wal, replicated_last_level(&r->replicated));
        replica_peers_update(r);
    }
}

void replica_append(void *replica, const uint8_t *entry)
{
    struct replica *r = replica;
    const struct entry_header *header = entry_header_of(entry);
    ASSERT(!raft_is_leader(r->raft));
    ASSERT(raft_commit_index(r->raft) >= header->commit_index);
    if (replicated_needs_apply(header)) {
        replica_apply(r, header->commit_index);
    }
    log_append(&r->log, header, true);
    replicated_append(&r->replicated, entry);
    follow_configuration(r, header);
    r->counters.entries_taken++;
    r->working = true;
}

/* `configuration` is that of a configuration entry, NULL for other kinds. */
static void
propose(struct replica *r, const uint8_t *entry, const struct raft_configuration *configuration)
{
    struct raft_event event = {.kind = RAFT_EVENT_PROPOSE,
                               .propose = {.configuration = configuration}};
    enum raft_result result = replica_step(r, &event);
    ASSERT(result == RAFT_ACCEPTED);
    log_append(&r->log, entry_header_of(entry), true);
    replicated_append_own(&r->replicated, entry);
    follow_configuration(r, entry_header_of(entry));
    r->working = true;
    ASSERT(raft_last(r->raft).index == r->log.last.index);
}

/* Create an entry that does not come from clients, and propose it. NULL: it has no room now. */
static const uint8_t *create_and_propose(struct replica *r,
                                         const struct batcher_content *content,
                                         const struct raft_configuration *configuration)
{
    const uint8_t *entry = batcher_create(&r->batcher, &r->context, content);
    if (entry != NULL) {
        propose(r, entry, configuration);
    }
    return entry;
}

void replica_seal_open(struct replica *r)
{
    uint64_t opened_ns = r->batcher.opened_ns;
    const uint8_t *entry = batcher_seal(&r->batcher, &r->context);
    replica_stage_sealed(r, entry_header_of(entry)->index, opened_ns);
    propose(r, entry, NULL);
}

static bool propose_trim(struct replica *r);

uint32_t replica_release_requests(struct replica *r)
{
    uint32_t count = 0;
    while (UNLIKELY(batcher_holds_requests(&r->batcher))) {
        replica_update_limits(r);
        if (batcher_release(&r->batcher, &r->context)) {
            break;
        }
        replica_seal_open(r);
        /* While requests are held, this is the only time at which no entry is open. */
        count += !r->context.stopping && propose_trim(r) ? 2 : 1;
    }
    return count;
}

uint32_t replica_propose_records(struct replica *r)
{
    uint32_t count = replica_release_requests(r);
    if (!batcher_is_ripe(&r->batcher, &r->context) || !raft_accepts_proposals(r->raft)) {
        return count;
    }
    replica_seal_open(r);
    return count + 1;
}

void replica_seal_accepted(struct replica *r)
{
    if (raft_accepts_proposals(r->raft) && batcher_is_open(&r->batcher)) {
        replica_seal_open(r);
    }
}

bool replica_propose_configuration(struct replica *r, struct configuration *configuration)
{
    uint8_t body[CONFIGURATION_BYTES_MAX];
    replica_seal_accepted(r);
    replica_update_limits(r);
    configuration->core.index = r->log.last.index + 1;
    const struct batcher_content content = {.kind = ENTRY_CONFIGURATION,
                                            .body = body,
                                            .body_bytes =
                                                configuration_encode(configuration, body)};
    return create_and_propose(r, &content, &configuration->core) != NULL;
}

bool replica_propose_positions(struct replica *r, const struct positions *positions)
{
    replica_seal_accepted(r);
    const struct batcher_content content = {.kind = ENTRY_POSITIONS,
                                            .body = (const uint8_t *)positions->readers,
                                            .body_bytes = positions_bytes(positions)};
    return create_and_propose(r, &content, NULL) != NULL;
}

/* ---- Trims. ---- */

static struct retention_view retention_view(const struct replica *r)
{
    return (struct retention_view){
        .start_position = r->log.start.position,
        .end_position = r->log.end_position,
        .space_position = r->batcher.limits.space_position,
        .ring_bytes = r->smallest_ring_bytes,
        .reserve_bytes = sessions_reserve_bytes(&r->replicated.sessions),
        .now_ns = r->context.now_ns,
    };
}

static void begin_retention(struct replica *r)
{
    replica_update_limits(r);
    struct retention_view view = retention_view(r);
    r->trim_index = 0;
    r->trim_request = (struct trim_request){0};
    r->trim_goal = (struct log_start){0};
    r->retention = (struct retention){
        .segment_bytes = r->replicated.segment_bytes,
        .own_ring_bytes = wal_ring_bytes(r->wal),
        .patience_ns = r->config.election_max_ns,
    };
    retention_begin(&r->retention, &view);
}

/* Find the last boundary up to `limit` at which the log may start. False: none is above the start.
 */
static bool find_start(const struct replica *r, uint64_t limit, struct log_start *start)
{
    return replicated_boundary_below(&r->replicated, limit, start) && start->last.index != 0 &&
           start->position > r->retention.start_position;
}

/* The next step towards the start that an operator has requested: at most half of the log. An
 * earlier trim may have restated the sessions into the reserve of a full log. A step that ends
 * below these entries makes room to restate them again. If this node has discarded everything up
 * to that start (full_log.c), the other nodes still need the trim. */
static bool find_requested_goal(struct replica *r)
{
    uint64_t limit = r->trim_request.start.position;
    if (LIKELY(limit == 0) || limit <= replicated_last_trim_position(&r->replicated) ||
        limit > r->context.commit_position) {
        return false;
    }
    uint64_t half = r->replicated.wanted_start.position + wal_ring_bytes(r->wal) / 2;
    struct log_start start = r->trim_request.start;
    if (limit > r->replicated.wanted_start.position &&
        !find_start(r, half < limit ? half : limit, &start)) {
        return false;
    }
    r->trim_goal = start;
    return true;
}

/* Choose the log's next start. False: nothing is to be trimmed. */
static bool find_trim_goal(struct replica *r)
{
    if (find_requested_goal(r)) {
        return true;
    }
    struct retention_view view = retention_view(r);
    r->retention.kept_bytes = replica_retention_in_force(r);
    uint64_t limit = retention_limit(&r->retention, &view);
    if (limit == 0) {
        return false;
    }
    limit = r->context.commit_position < limit ? r->context.commit_position : limit;
    limit = r->hold_trim_position < limit ? r->hold_trim_position : limit;
    struct log_start start;
    if (!find_start(r, limit, &start)) {
        return false; /* The usual case, which saves the search for what members need. */
    }
    limit = retention_held(&r->retention, &view, limit, replica_retention_needs(r));
    if (!find_start(r, limit, &start)) {
        return false;
    }
    r->trim_goal = start;
    return true;
}

/* Restate sessions that a log which starts at the goal could not restore, as many as one entry
 * holds. */
static bool propose_sessions(struct replica *r)
{
    struct session_records records;
    sessions_restate(&r->replicated.sessions, r->trim_goal.last.index, &records);
    ASSERT(records.count > 0);
    const struct batcher_content content = {.kind = ENTRY_CLIENT,
                                            .body = records.body,
                                            .body_bytes = records.bytes,
                                            .session_record_count = records.count};
    const uint8_t *entry = create_and_propose(r, &content, NULL);
    if (entry == NULL) {
        return false;
    }
    sessions_append(&r->replicated.sessions, entry);
    r->trim_index = r->log.last.index;
    r->counters.sessions_restated += records.count;
    return true;
}

static bool propose_trim(struct replica *r)
{
    uint64_t committed = raft_commit_index(r->raft);
    bool able = raft_accepts_proposals(r->raft) && !batcher_is_open(&r->batcher) &&
                r->trim_index <= committed &&
                r->log.last.index - committed < UNCOMMITTED_CLIENT_MAX;
    if (!able || (r->trim_goal.position == 0 && !find_trim_goal(r))) {
        return false;
    }
    if (r->trim_goal.position > r->hold_trim_position) {
        r->trim_goal = (struct log_start){0};
        return false;
    }
    if (!replicated_restores_sessions(&r->replicated, &r->trim_goal)) {
        return propose_sessions(r);
    }
    uint8_t body[TRIM_BODY_BYTES];
    trim_encode(&r->trim_goal, body);
    const struct batcher_content content = {
        .kind = ENTRY_TRIM, .body = body, .body_bytes = sizeof body};
    if (create_and_propose(r, &content, NULL) == NULL) {
        return false;
    }
    r->trim_index = r->log.last.index;
    if (r->trim_goal.position > r->retention.start_position) {
        retention_trimmed(&r->retention, r->trim_goal.position, r->context.now_ns);
    }
    r->trim_goal = (struct log_start){0};
    return true;
}

/* ---- What a new leader creates, and what is due. ---- */

static bool propose_level(struct replica *r)
{
    struct raft_configuration configuration;
    return UNLIKELY(r->levels.raise.level != 0) && replica_level_raise(r, &configuration) &&
           replica_propose_members(r, &configuration);
}

/* Drop the records in the open entry: they belong to an earlier term of leadership. So does what
 * this node knows about idle sessions. */
static void drop_open(struct replica *r)
{
    batcher_reset(&r->batcher);
    sessions_truncate(&r->replicated.sessions, r->log.last.index);
    sessions_use_all(&r->replicated.sessions, r->context.now_ns);
}

/* The no-op of a term. Without a retention only an operator makes room, and any number of
 * elections must leave some in the logs of a quorum for a leader that trims. So a no-op that
 * follows another one waits until a quorum has reported its free space. */
static bool propose_noop(struct replica *r)
{
    replica_update_limits(r);
    struct batcher_limits *limits = &r->batcher.limits;
    const struct log_entry *last = log_entry(&r->log, r->log.last.index);
    bool is_repeated = last == NULL || last->kind == ENTRY_NOOP;
    if (!limits->trims && is_repeated) {
        uint64_t reserve_bytes = replica_own_space(r) - limits->create_position;
        uint64_t space = replica_quorum_space(r);
        space = space > reserve_bytes ? space - reserve_bytes : 0;
        limits->create_position = space < limits->create_position ? space : limits->create_position;
    }
    const struct batcher_content content = {.kind = ENTRY_NOOP};
    bool proposed = create_and_propose(r, &content, NULL) != NULL;
    r->noop_term = proposed ? 0 : raft_term(r->raft);
    return proposed;
}

void replica_create_entry(struct replica *r, const struct raft_effect *effect)
{
    switch (effect->create.what) {
    case RAFT_CREATE_LEAVE_JOINT:
        if (!r->context.stopping) {
            (void)replica_propose_members(r, &effect->create.configuration);
        }
        return;
    case RAFT_CREATE_NOOP:
        drop_open(r);
        (void)propose_noop(r);
        return;
    case RAFT_CREATE_FIRST_CONFIGURATION: {
        drop_open(r);
        struct raft_configuration first = effect->create.configuration;
        first.level = replica_level_first(r);
        /* Otherwise the core repeats this effect with the next heartbeat. */
        if (replica_voters_agree(r) && first.level != 0) {
            (void)replica_propose_members(r, &first);
        }
        return;
    }
    }
}

uint32_t replica_propose(struct replica *r)
{
    bool leader = raft_is_leader(r->raft);
    if (leader != r->was_leader) {
        r->was_leader = leader;
        r->leading_ns = r->context.now_ns;
        r->levels.raise.level = 0;
        replica_peers_update(r);
        begin_retention(r);
        drop_open(r);
        replica_stages_reset(r);
    }
    if (!leader || r->context.stopping) {
        return 0;
    }
    replica_watch_space(r);
    uint32_t count = 0;
    if (UNLIKELY(r->noop_term == raft_term(r->raft)) &&
        raft_transfer_target(r->raft) == RAFT_NO_NODE) {
        count += propose_noop(r);
    }
    replica_update_limits(r);
    count += replica_propose_records(r);
    count += propose_level(r);
    count += replica_propose_addresses(r);
    count += replica_propose_retention(r);
    return count + propose_trim(r);
}
