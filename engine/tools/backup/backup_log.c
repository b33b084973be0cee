/* backup_log.c: see backup_log.h. */
#include "engine/tools/backup/backup_log.h"

#include "engine/base/portion.h"
#include "engine/tools/common/groups.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

int backup_log_open(struct backup_log *backup, const char *data, struct fault *fault)
{
    struct offline *offline = &backup->offline;
    int result = backup->keeps_state ? log_replay_open(&backup->replay, offline, data, fault)
                                     : offline_open(offline, data, NULL, 0, fault);
    if (result != 0) {
        return result;
    }
    if (offline->found.refused == FAULT_ENVIRONMENT) {
        /* The text of `thole start`. */
        fault_set(fault, FAULT_ENVIRONMENT, "%s", offline->found.what);
        return offline_close(offline, fault);
    }
    return 0;
}

static bool is_at(const struct backup_log *backup, const char *path)
{
    struct stat log;
    struct stat other;
    return stat(backup->offline.path, &log) == 0 && stat(path, &other) == 0 &&
           log.st_dev == other.st_dev && log.st_ino == other.st_ino;
}

/* Returns false if the entry ends a batch that lacks a portion. */
static bool copy_entry(struct backup_log *backup, const struct walk_item *item)
{
    static struct record_scan scan; /* Large. */
    if (!record_scan_enter(&scan, item->entry)) {
        return false;
    }
    struct record_header record;
    const uint8_t *payload;
    while ((payload = record_scan_next(&scan, &record)) != NULL) {
        backup_put(&backup->writer, item->header.time_ns, payload, record.bytes,
                   record.continues != 0);
    }
    if (item->header.index > backup->offline.commit_index) {
        backup->uncommitted_count += item->header.record_count;
    }
    return true;
}

/* A superblock lacks the id until the node has run. */
static uint64_t find_log_id(const struct backup_log *backup)
{
    uint64_t log_id =
        backup->keeps_state ? replicated_configuration(&backup->replay.replicated)->log_id : 0;
    return log_id != 0 ? log_id : backup->offline.found.members.log_id;
}

static struct backup_header describe(const struct backup_log *backup,
                                     const struct backup_state *state)
{
    const struct recovery *found = &backup->offline.found;
    struct backup_header header = {
        .node = found->node,
        .protection = (uint8_t)found->protection,
        .cluster = found->cluster,
        .first_offset = found->start.offset,
        .end_offset = found->next_offset,
        .state = backup->keeps_state ? backup_kind_of(&state->header) : BACKUP_LACKS_STATE,
        .log_id = backup->keeps_state ? find_log_id(backup) : 0,
    };
    uint32_t level = found->version - layout_version(LEVEL_FIRST) + LEVEL_FIRST;
    backup_describe(&header, level, groups_current(), 1);
    return header;
}

/* Copy the part of the log that recovery has proven. Returns 0 or -errno. */
static int copy_records(struct backup_log *backup, struct fault *fault)
{
    static struct backup_state state; /* Large. */
    const struct recovery *found = &backup->offline.found;
    struct walk walk;
    struct walk_item item;
    if (backup->keeps_state) {
        if (log_replay_save(&backup->replay, &state, fault) != 0) {
            return fault_errno(fault);
        }
        backup->state = backup_state_summary(&state);
    }
    const struct backup_header header = describe(backup, &state);
    backup_begin(&backup->writer, &backup->output.blocks, &header);
    walk_init(&walk, backup->offline.tool.disk, found, backup->offline.buffer);
    bool goes_on = true;
    while (goes_on && backup->writer.next_offset < header.end_offset) {
        goes_on = walk_next(&walk, &item) && item.status == WALK_OK && copy_entry(backup, &item);
    }
    if (backup->writer.next_offset < header.end_offset && !backup_has_failed(&backup->writer)) {
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "offset %" PRIu64
            " in %.200s cannot be read any more, although it could be a moment ago: check the disk",
            backup->writer.next_offset, backup->offline.path);
    }
    if (backup->writer.awaits_state) {
        backup_put_state(&backup->writer, &state);
    }
    return backup_output_finish(&backup->output, &backup->writer, fault);
}

int backup_log_copy(struct backup_log *backup, const char *path, bool replace, struct fault *fault)
{
    const struct recovery *found = &backup->offline.found;
    const struct backup_extent extent = {.cluster = found->cluster,
                                         .log_id = find_log_id(backup),
                                         .end_offset = found->next_offset,
                                         .replaces_state = true};
    if (strcmp(path, "-") != 0 && is_at(backup, path)) {
        return fault_set(fault, FAULT_USAGE,
                         "--output: %.200s is the log itself: name another file", path);
    }
    if (backup_output_open(&backup->output, path, replace ? NULL : &extent, fault) != 0) {
        return fault_errno(fault);
    }
    int result = copy_records(backup, fault);
    backup_output_close(&backup->output);
    return result;
}
