/* archive_release.h: runs the command of --then for each piece of an archive, one after the other.
 *
 * A record is released when the command has succeeded for its piece and for all earlier ones.
 * Without a command, it suffices that these pieces exist. The pieces in the folder are the queue,
 * so its length takes no memory. Does not store the position, and does not know when to repeat a
 * failed command.
 */
#ifndef ENGINE_TOOLS_ARCHIVE_ARCHIVE_RELEASE_H
#define ENGINE_TOOLS_ARCHIVE_ARCHIVE_RELEASE_H

#include "engine/os/child.h"
#include "engine/tools/archive/archive_copy.h"

/* The caller sets the first three members, and stops `command` at the end. */
struct archive_release {
    struct archive_copy *copy;
    const struct archive_end *end;
    const char *then; /* nullptr: there is no command. */

    bool has_passed_gap;          /* The caller clears it. */
    uint64_t offset;              /* The first one that is not released. */
    struct archive_piece passed;  /* The last piece that needs no command any more. */
    struct archive_piece pending; /* The next one, if it is known. */
    uint64_t pending_end;
    struct child command;
    uint64_t command_ns; /* When it began, or was last reported as slow; 0: it does not run. */
};

/* For a folder with pieces: continue at the stored position. UINT64_MAX means that there is none,
 * and then all pieces need the command. Returns 0 or -errno. */
int archive_release_begin(struct archive_release *release, uint64_t position, struct fault *fault);

/* Announce a new piece, whose new records begin at `from`. That saves a listing of the folder. */
void archive_release_add(struct archive_release *release,
                         struct archive_piece piece,
                         uint64_t from);

bool archive_release_has_work(const struct archive_release *release);

/* While it has work: start the command, or see whether it has ended. Returns 1 if a piece or a
 * gap is released, -errno if the command has failed or cannot start, and else 0. */
MUST_USE int archive_release_step(struct archive_release *release, struct fault *fault);

#endif
