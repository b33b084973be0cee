/* log_replay.c: see log_replay.h.
 *
 * It never calls replicated_apply(), which would move the log's start and encode snapshots.
 */
#include "engine/tools/backup/log_replay.h"

#include "engine/tools/backup/trimmed_sessions.h"
#include "storage/layout/superblock.h"

#include <stdlib.h>

/* `snapshot` is nullptr if recovery has found none. */
static void begin(struct log_replay *replay, const uint8_t *snapshot, uint32_t snapshot_bytes)
{
    const struct recovery *found = &replay->offline->found;
    const struct replicated_origin origin = {.start = found->start,
                                             .ring_bytes = found->ring_bytes,
                                             .segment_bytes = found->segment_bytes,
                                             .incomplete = found->start_incomplete};
    replicated_init(&replay->replicated, &replay->offline->tool.mem);
    replay->has_begun = true;
    if (snapshot != nullptr &&
        replicated_begin_snapshot(&replay->replicated, &origin, snapshot, snapshot_bytes)) {
        return;
    }
    replicated_begin(&replay->replicated, &origin);
    replay->lacks_snapshot = found->start.position > 0;
    if (replay->lacks_snapshot && found->version >= layout_version(LEVEL_SESSIONS)) {
        sessions_begin_restated(&replay->replicated.sessions, found->start.position);
    }
}

static void
visit_snapshot(void *context, const struct log_start *start, const void *bytes, uint32_t count)
{
    (void)start;
    begin(context, bytes, count);
}

static void visit_entry(void *context, const uint8_t *entry)
{
    struct log_replay *replay = context;
    if (!replay->has_begun) {
        begin(replay, nullptr, 0);
    }
    replay->has_failed = replay->has_failed || replicated_check(entry, nullptr) != nullptr;
    if (!replay->has_failed) {
        replicated_append(&replay->replicated, entry, nullptr);
        sessions_commit(&replay->replicated.sessions, entry_header_of(entry)->index);
    }
    replay->next->entry(replay->next->context, entry);
}

int log_replay_open(struct log_replay *replay,
                    struct offline *offline,
                    const char *data,
                    const struct recover_visitor *next,
                    struct fault *fault)
{
    *replay = (struct log_replay){
        .visitor = {.entry = visit_entry, .snapshot = visit_snapshot, .context = replay},
        .next = next,
        .offline = offline,
    };
    if (offline_open(offline, data, &replay->visitor, replicated_memory_bytes(), fault) == 0 &&
        !replay->has_begun) {
        begin(replay, nullptr, 0);
    }
    return fault_errno(fault);
}

/* A leader restates the older sessions before it appends a trim. A log can end before that entry if
 * it is damaged, or has just been replaced by a snapshot. */
bool log_replay_is_partial(const struct log_replay *replay)
{
    const struct replicated_state *replicated = &replay->replicated;
    return replay->has_failed || replay->lacks_snapshot || !replicated_is_complete(replicated) ||
           replicated_last_trim_position(replicated) < replicated->sessions.lost_position;
}

/* The order of the sessions in a backup: see backup_state.h. */
static int compare_use(const void *left, const void *right)
{
    const struct session *one = *(const struct session *const *)left;
    const struct session *other = *(const struct session *const *)right;
    if (one->used_index != other->used_index) {
        return one->used_index < other->used_index ? -1 : 1;
    }
    return (one->id > other->id) - (one->id < other->id);
}

int log_replay_save(struct log_replay *replay, struct backup_state *state, struct fault *fault)
{
    static const struct session *by_use[SESSIONS_MAX]; /* Large. */
    struct replicated_state *replicated = &replay->replicated;
    const struct session_table *table = replicated->sessions.committed;
    if (replay->has_failed) { /* The state before that entry does not match the log's end. */
        backup_state_begin(state, &(struct positions){0}, true);
        return 0;
    }
    if (log_replay_is_partial(replay) && replicated->sessions.lost_position != 0 &&
        trimmed_sessions_replay(&replicated->sessions, replay->offline, fault) != 0) {
        return fault_errno(fault);
    }
    backup_state_begin(state,
                       replicated->next_positions_index != 0 ? &replicated->next_positions
                                                             : &replicated->positions,
                       log_replay_is_partial(replay));
    for (uint32_t i = 0; i < table->named; i++) {
        by_use[i] = &table->slots[i];
    }
    qsort((void *)by_use, table->named, sizeof(const struct session *), compare_use);
    for (uint32_t i = 0; i < table->named; i++) {
        backup_state_add(state, by_use[i]);
    }
    return 0;
}
