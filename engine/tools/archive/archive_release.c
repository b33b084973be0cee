/* archive_release.c: see archive_release.h. */
#include "engine/tools/archive/archive_release.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint64_t SLOW_COMMAND_NS = 60 * NS_PER_SEC; /* An upload that takes longer may hang. */

int archive_release_begin(struct archive_release *release, uint64_t position, struct fault *fault)
{
    struct archive_folder *folder = &release->copy->folder;
    release->offset = min_u64(position, release->end->offset);
    if (release->then == nullptr && release->offset == release->end->offset) {
        release->passed = release->end->piece;
        return 0;
    }
    if (position != UINT64_MAX) {
        return archive_folder_find(folder, release->offset, 0, &release->pending, fault);
    }
    if (archive_folder_next(folder, &release->pending, fault) == 1) {
        release->offset = release->pending.first_offset;
    }
    return fault_errno(fault);
}

struct shell_text {
    size_t length; /* Without the separators and comments after the last command. */
    /* The shell would expand the path in it. A "$1" that is escaped or in single quotes belongs to
     * an inner program, such as `sh -c`, which needs the path as an argument. */
    bool names_path;
};

static struct shell_text scan_text(const char *text)
{
    struct shell_text found = {0};
    char quote = '\0';
    bool begins_word = true;
    for (const char *at = text; *at != '\0'; at++) {
        if (begins_word && *at == '#') {
            at += strcspn(at, "\n") - 1;
            continue;
        }
        begins_word = quote == '\0' && strchr(" \t\r\n;", *at) != nullptr;
        if (*at == quote) {
            quote = '\0';
        } else if (quote == '\0' && (*at == '\'' || *at == '"')) {
            quote = *at;
        } else if (quote != '\'' && *at == '\\' && at[1] != '\0') {
            at++;
        } else if (quote != '\'' && *at == '$' && strspn(at + (at[1] == '{' ? 2 : 1), "1@*") > 0) {
            found.names_path = true;
        }
        found.length = begins_word ? found.length : (size_t)(at + 1 - text);
    }
    return found;
}

/* The shell gets the path as a parameter, so no character of it has a meaning. */
static int start_command(struct archive_release *release, const char *path, struct fault *fault)
{
    const char *text = release->then;
    bool is_program = strchr(text, '/') != nullptr && access(text, X_OK) == 0;
    const struct shell_text found = scan_text(text);
    char *script = malloc(found.length + sizeof " \"$1\"");
    ASSERT(script != nullptr);
    (void)sprintf(script, "%.*s \"$1\"", (int)found.length, text);
    const char *const argv[] = {"/bin/sh",
                                "-c",
                                is_program         ? "exec \"$0\" \"$1\""
                                : found.names_path ? text
                                                   : script,
                                is_program ? text : "sh",
                                path,
                                nullptr};
    if (child_start(&release->command, &(struct child_config){argv}, fault) == 0) {
        release->command_ns = clock_now_ns();
    }
    free(script);
    return fault_errno(fault);
}

/* No piece has the records from release->offset to before `limit`: the archive has a gap, or a
 * piece was deleted before its release. Copy them again if that is possible. Returns like
 * archive_release_step(). */
static int fill_gap(struct archive_release *release, uint64_t limit, struct fault *fault)
{
    struct archive_copy *copy = release->copy;
    struct archive_end end = {.offset = release->offset, .joint_offset = release->offset};
    if (archive_copy_begin(copy, fault) != 0) {
        return fault_errno(fault);
    }
    if (copy->reader.bounds.start > end.offset) {
        release->offset = min_u64(copy->reader.bounds.start, limit);
        release->has_passed_gap = true;
        return 1;
    }
    bool is_copied = archive_copy_piece(copy, &end, limit, 0, fault) == 0;
    release->pending = is_copied ? end.piece : (struct archive_piece){0};
    archive_folder_forget(&copy->folder);
    return fault_errno(fault);
}

static void pass_pending(struct archive_release *release)
{
    release->passed = release->pending;
    release->pending = (struct archive_piece){0};
}

static int release_pending(struct archive_release *release)
{
    release->offset = max_u64(release->offset, release->pending_end);
    pass_pending(release);
    return 1;
}

/* Start the command for the next piece, or come one step closer to that. */
static int release_next(struct archive_release *release, struct fault *fault)
{
    static struct backup_reader file; /* Large. */
    struct archive_folder *folder = &release->copy->folder;
    char path[PATH_MAX];
    if (!release->pending.exists) {
        struct archive_piece next = release->passed;
        int result = archive_folder_next(folder, &next, fault);
        if (result < 0) {
            return result;
        }
        if (result == 0 && release->offset < release->end->offset) {
            return fill_gap(release, release->end->offset, fault);
        }
        release->pending = result == 1 ? next : release->end->piece; /* Which was deleted. */
    }
    if (release->pending.first_offset > release->offset) {
        return fill_gap(release, release->pending.first_offset, fault);
    }
    if (release->then == nullptr && !release->pending.is_short) {
        release->pending_end = release->pending.end_offset;
        return release_pending(release);
    }
    if (archive_piece_open(folder, release->pending, &file, path, fault) != 0) {
        if (access(path, F_OK) != 0 && errno == ENOENT) {
            *fault = (struct fault){0};
            pass_pending(release);
        }
        return fault_errno(fault);
    }
    backup_close(&file);
    release->pending_end = file.header.end_offset;
    if (release->pending_end <= release->offset && !release->pending.is_quiet) {
        pass_pending(release);
        return 0;
    }
    return release->then != nullptr ? start_command(release, path, fault)
                                    : release_pending(release);
}

/* Returns like archive_release_step(). */
static int collect_command(struct archive_release *release, struct fault *fault)
{
    char path[PATH_MAX];
    char end[CHILD_TEXT_BYTES];
    (void)archive_piece_path(&release->copy->folder, release->pending, path);
    if (!child_has_ended(&release->command)) {
        if (clock_now_ns() - release->command_ns >= SLOW_COMMAND_NS) {
            fprintf(stderr, "thole: --then still runs for %s, and the position waits\n",
                    name_shown(path).text);
            release->command_ns = clock_now_ns();
        }
        return 0;
    }
    release->command_ns = 0;
    if (child_has_succeeded(&release->command)) {
        return release_pending(release);
    }
    return fault_set(
        fault, FAULT_FAILED,
        "--then has failed for %.250s: it %.100s. The position waits at offset %" PRIu64, path,
        child_describe_end(&release->command, end), release->offset);
}

void archive_release_add(struct archive_release *release, struct archive_piece piece, uint64_t from)
{
    if (release->offset == from && !release->pending.exists) {
        release->pending = piece;
    }
}

bool archive_release_has_work(const struct archive_release *release)
{
    const struct archive_end *end = release->end;
    return release->pending.exists || release->offset < end->offset ||
           (end->piece.is_quiet && archive_piece_precedes(release->passed, end->piece));
}

int archive_release_step(struct archive_release *release, struct fault *fault)
{
    return release->command_ns != 0 ? collect_command(release, fault)
                                    : release_next(release, fault);
}
