/* backup_log.c: see backup_log.h. */
#include "engine/tools/backup/backup_log.h"

#include "engine/base/portion.h"
#include "engine/tools/common/groups.h"

#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

/* The first offsets of the latest entries, by their index. Later entries say which are committed.
 */
constexpr uint64_t RECENT_ENTRIES = 4096;
static uint64_t first_offsets[RECENT_ENTRIES];

static bool is_at(const struct backup_log *backup, const char *path)
{
    struct stat log;
    struct stat other;
    return stat(backup->offline.path, &log) == 0 && stat(path, &other) == 0 &&
           log.st_dev == other.st_dev && log.st_ino == other.st_ino;
}

static bool goes_to_file(const struct backup_log *backup)
{
    return backup->path != nullptr && strcmp(backup->path, "-") != 0;
}

/* Open the output and write this header, unless that has been tried. The log's id and end may not
 * be known yet, so backup_log_finish() compares those with an existing backup. */
static void begin_copy(struct backup_log *backup, const struct backup_header *header)
{
    const struct backup_extent extent = {.cluster = backup->offline.found.cluster,
                                         .end_offset = BACKUP_OFFSET_LIMIT,
                                         .replaces_state = true};
    if (backup->output.is_open || backup->output_fault.code != 0) {
        return;
    }
    if (goes_to_file(backup) && is_at(backup, backup->path)) {
        fault_set(&backup->output_fault, FAULT_USAGE,
                  "--output: %.200s is the log itself: name another file", backup->path);
    } else if (backup_output_open(&backup->output, backup->path,
                                  backup->replaces ? nullptr : &extent,
                                  &backup->output_fault) == 0) {
        backup_begin(&backup->writer, &backup->output.blocks, header);
    }
}

/* It copies nothing behind a batch that lacks a portion. */
static void copy_entry(struct backup_log *backup, const uint8_t *entry)
{
    static struct record_scan scan; /* Large. */
    const struct entry_header *header = entry_header_of(entry);
    if (!backup->output.is_open || header->first_offset != backup->writer.next_offset ||
        !record_scan_enter(&scan, entry)) {
        return;
    }
    struct record_header record;
    const uint8_t *payload;
    while ((payload = record_scan_next(&scan, &record)) != nullptr) {
        backup_put(&backup->writer, header->time_ns, payload, record.bytes, record.continues != 0);
    }
}

/* A file gets its true header at the end. */
static void visit_entry(void *context, const uint8_t *entry)
{
    struct backup_log *backup = context;
    const struct entry_header *header = entry_header_of(entry);
    first_offsets[header->index % RECENT_ENTRIES] = header->first_offset;
    if (goes_to_file(backup)) {
        begin_copy(backup, &(struct backup_header){.version = BACKUP_VERSION_LARGE,
                                                   .first_offset = header->first_offset,
                                                   .end_offset = BACKUP_OFFSET_LIMIT});
        copy_entry(backup, entry);
    }
}

static uint64_t count_uncommitted(const struct offline *offline)
{
    const struct recovery *found = &offline->found;
    if (offline->commit_index >= found->last.index) {
        return 0;
    }
    const bool is_recent = found->last.index - offline->commit_index <= RECENT_ENTRIES;
    return found->next_offset - (is_recent
                                     ? first_offsets[(offline->commit_index + 1) % RECENT_ENTRIES]
                                     : found->start.offset);
}

int backup_log_close(struct backup_log *backup, struct fault *fault)
{
    backup_output_close(&backup->output);
    return offline_close(&backup->offline, fault);
}

int backup_log_open(struct backup_log *backup,
                    const char *data,
                    const char *path,
                    struct fault *fault)
{
    struct offline *offline = &backup->offline;
    backup->path = path;
    backup->output_fault = (struct fault){};
    backup->visitor = (struct recover_visitor){.entry = visit_entry, .context = backup};
    int result = backup->keeps_state
                     ? log_replay_open(&backup->replay, offline, data, &backup->visitor, fault)
                     : offline_open(offline, data, &backup->visitor, 0, fault);
    if (result != 0) {
        backup_output_close(&backup->output);
        return result;
    }
    if (offline->found.refused == FAULT_ENVIRONMENT) {
        /* The text of `thole start`. */
        fault_set(fault, FAULT_ENVIRONMENT, "%s", offline->found.what);
        return backup_log_close(backup, fault);
    }
    backup->uncommitted_count = count_uncommitted(offline);
    return 0;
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

/* A stream begins with its true header, so its records need a second pass. */
static void copy_to_stream(struct backup_log *backup)
{
    struct walk walk;
    struct walk_item item;
    walk_init(&walk, backup->offline.tool.disk, &backup->offline.found, backup->offline.buffer);
    while (backup->writer.next_offset < backup->writer.end_offset && walk_next(&walk, &item) &&
           item.status == WALK_OK) {
        copy_entry(backup, item.entry);
    }
}

int backup_log_finish(struct backup_log *backup, struct fault *fault)
{
    static struct backup_state state; /* Large. */
    if (backup->keeps_state) {
        if (log_replay_save(&backup->replay, &state, fault) != 0) {
            return fault_errno(fault);
        }
        backup->state = backup_state_summary(&state);
    }
    const struct backup_header header = describe(backup, &state);
    const struct backup_extent extent = {.cluster = header.cluster,
                                         .log_id = find_log_id(backup),
                                         .end_offset = header.end_offset,
                                         .replaces_state = true};
    begin_copy(backup, &header);
    if (backup->output_fault.code != 0) {
        *fault = backup->output_fault;
        return fault_errno(fault);
    }
    if (!goes_to_file(backup)) {
        copy_to_stream(backup);
    } else if (backup->replaces ||
               backup_output_check_replaced(backup->path, &extent, fault) == 0) {
        backup_replace_header(&backup->writer, &header);
    } else {
        return fault_errno(fault);
    }
    if (backup->writer.next_offset < header.end_offset && !backup_has_failed(&backup->writer)) {
        return fault_set(fault, FAULT_ENVIRONMENT,
                         "offset %" PRIu64 " in %.200s cannot be read: check the disk",
                         backup->writer.next_offset, backup->offline.path);
    }
    if (backup->writer.awaits_state) {
        backup_put_state(&backup->writer, &state);
    }
    return backup_output_finish(&backup->output, &backup->writer, fault);
}
