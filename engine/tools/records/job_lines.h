/* job_lines.h: appends the lines that a job prints, and prints their offsets.
 *
 * Only job_lines_close() blocks, so a slow job or a slow reader of stdout does not delay the
 * caller's renewals. This module does not know about locks.
 */
#ifndef ENGINE_TOOLS_RECORDS_JOB_LINES_H
#define ENGINE_TOOLS_RECORDS_JOB_LINES_H

#include "engine/client/thole.h"
#include "engine/tools/records/job.h"
#include "engine/tools/records/lines.h"

#include <poll.h>

struct job_lines {
    struct thole *client;
    struct lines lines;
    /* The job's stdout. It stays open here until the command has succeeded, so that the end of the
     * pipe does not complete half a line of a failed command. */
    int job_fd;
    struct client_record line;
    bool has_line; /* The client has not accepted `line` yet. */
    bool drained;  /* No further line will be appended. */
    uint64_t accepted_count;
    uint64_t settled_count;
    uint64_t committed_count;
    uint64_t unknown_count;
};

/* `relay` is all zeros. Returns 0, or -errno, with nothing open. */
MUST_USE int job_lines_open(struct job_lines *relay, struct thole *client, struct fault *fault);

/* Append lines and print offsets, or set the fault. Returns the amount of work done. */
uint32_t job_lines_poll(struct job_lines *relay, const struct job *job, struct fault *fault);

/* Set the two descriptors to wait for after a poll without work. */
void job_lines_wait_for(const struct job_lines *relay, struct pollfd wanted[2]);

/* Whether the job's output has ended and every line has its outcome. */
bool job_lines_are_done(const struct job_lines *relay);

/* Wait for the remaining outcomes. After a fault, report on stderr which lines are in the log. */
void job_lines_close(struct job_lines *relay, struct fault *fault);

#endif
