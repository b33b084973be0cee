/* archiver.h: keeps the archive of one group up to date. Offsets move through it in this order:
 *
 *     the log's end  >=  in a durable piece  >=  released by --then  >=  the stored position
 *
 * The piece that reaches furthest says where to copy on. The position says which pieces still need
 * the command, unless the folder's own progress is lower. Neither advances before the log has
 * proved to continue the archive, and neither passes a gap that is not accepted or marked.
 */
#ifndef ENGINE_TOOLS_ARCHIVE_ARCHIVER_H
#define ENGINE_TOOLS_ARCHIVE_ARCHIVER_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <signal.h>
#include <stdint.h>

/* If this signal is blocked and pending, the archiver ends after its current round. */
constexpr int ARCHIVER_STOP_SIGNAL = SIGUSR1;

struct archiver_settings {
    const char *config_path;
    const char *folder;
    const char *position; /* The name of the reader. */
    const char *then;     /* nullptr: no command. */
    uint64_t every_ns;    /* 0: one round. */
    uint64_t timeout_ns;  /* 0: the default. */
    uint64_t piece_bytes;
    bool accepts_gap;
    bool lacks_hold;   /* The retention does not wait for the position. */
    int folder_fd;     /* It holds the lock. */
    bool is_emptied;   /* The folder had pieces once, and has none now. */
    bool is_latecomer; /* The folder has pieces, but none of this group. */
    int proof_fd;      /* Gets a byte once the log has proved to continue the archive; 0: none. */
};

/* Archive the current group (groups.h). With `every_ns` only a failure that needs an operator ends
 * it. Returns 0 or -errno. */
MUST_USE int archiver_run(const struct archiver_settings *settings, struct fault *fault);

#endif
