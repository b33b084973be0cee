/* job_lines.c: see job_lines.h. */
#include "engine/tools/records/job_lines.h"

#include "engine/client/thole_embed.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t OFFSETS_AT_ONCE = PIPE_BUF / 21u; /* A writable pipe has room for them. */

int job_lines_open(struct job_lines *relay, struct thole *client, struct fault *fault)
{
    int ends[2];
    relay->client = client;
    if (pipe(ends) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "cannot create a pipe: %s", strerror(errno));
    }
    (void)fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    (void)fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    relay->lines.fd = ends[0];
    relay->job_fd = ends[1];
    return 0;
}

/* Returns the number of outcomes. Keeps an earlier fault. */
static uint32_t print_offsets(struct job_lines *relay, struct fault *fault)
{
    struct thole_completion done[OFFSETS_AT_ONCE];
    uint32_t count = thole_next(relay->client, done, OFFSETS_AT_ONCE);
    for (uint32_t i = 0; i < count; i++) {
        relay->unknown_count += done[i].outcome == THOLE_UNKNOWN;
        if (done[i].outcome == THOLE_COMMITTED) {
            /* A session appends in order, so the lines before this one are in the log too. */
            relay->committed_count = done[i].tag;
            relay->unknown_count = 0;
            thole_renew_timeout(relay->client);
            if (fault->code == 0) {
                printf("%" PRIu64 "\n", done[i].offset);
            }
        } else if (fault->code == 0) {
            fault_set(fault, FAULT_FAILED, "line %" PRIu64 " is %s: %s", done[i].tag,
                      thole_outcome_name(done[i].outcome), thole_reason_name(done[i].reason));
        }
    }
    relay->settled_count += count;
    if (fflush(stdout) != 0 && fault->code == 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot write to stdout: %s", strerror(errno));
    }
    return count;
}

/* Pass the complete lines of the buffer to the client. Returns how many it accepted. */
static uint32_t append_lines(struct job_lines *relay, struct fault *fault)
{
    uint32_t count = 0;
    while (relay->has_line || lines_next(&relay->lines, &relay->line, 1) == 1) {
        int result = thole_append(relay->client, relay->line.payload, relay->line.bytes,
                                  relay->accepted_count + 1);
        relay->has_line = result != 0;
        if (result == -EMSGSIZE) {
            fault_set(fault, FAULT_FAILED, "line %" PRIu64 " is longer than the limit: %s",
                      relay->accepted_count + 1, thole_error_text(relay->client));
        } else if (result != 0 && result != -EAGAIN) {
            fault_set(fault, FAULT_FAILED, "%s", thole_error_text(relay->client));
        }
        if (result != 0) {
            break;
        }
        relay->accepted_count++;
        count++;
    }
    if (relay->lines.too_long) {
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64 " is longer than %u bytes, the limit of a record. Divide it",
                  relay->accepted_count + 1, LARGE_RECORD_BYTES_MAX);
    }
    return count;
}

static void close_job_fd(struct job_lines *relay)
{
    if (relay->job_fd >= 0) {
        (void)close(relay->job_fd);
        relay->job_fd = -1;
    }
}

/* The buffer has no complete line. Returns the amount of work done. */
static uint32_t read_lines(struct job_lines *relay, const struct job *job, struct fault *fault)
{
    struct lines *lines = &relay->lines;
    if (job->succeeded) {
        close_job_fd(relay);
    }
    if (!lines->ended && lines_ready(lines)) {
        int result = lines_read(lines);
        if (result != 0) {
            fault_set(fault, FAULT_ENVIRONMENT, "cannot read from the command: %s",
                      strerror(-result));
        }
    } else if (lines->ended || job->pid == 0) {
        relay->drained = true;
    } else {
        return 0;
    }
    return 1;
}

uint32_t job_lines_poll(struct job_lines *relay, const struct job *job, struct fault *fault)
{
    struct pollfd output = {.fd = STDOUT_FILENO, .events = POLLOUT};
    uint32_t work = poll(&output, 1, 0) > 0 ? print_offsets(relay, fault) : 0;
    if (fault->code == 0) {
        work += append_lines(relay, fault);
    }
    if (fault->code == 0 && !relay->has_line && !relay->drained) {
        work += read_lines(relay, job, fault);
    }
    return work;
}

void job_lines_wait_for(const struct job_lines *relay, struct pollfd wanted[2])
{
    bool reads = !relay->has_line && !relay->drained;
    bool prints = relay->settled_count + thole_pending(relay->client) < relay->accepted_count;
    wanted[0] = (struct pollfd){.fd = reads ? relay->lines.fd : -1, .events = POLLIN};
    wanted[1] = (struct pollfd){.fd = prints ? STDOUT_FILENO : -1, .events = POLLOUT};
}

bool job_lines_are_done(const struct job_lines *relay)
{
    return relay->drained && relay->settled_count == relay->accepted_count;
}

void job_lines_close(struct job_lines *relay, struct fault *fault)
{
    while (relay->settled_count < relay->accepted_count) {
        (void)thole_flush(relay->client);
        (void)print_offsets(relay, fault);
    }
    if (fault->code != 0) {
        fprintf(stderr,
                "thole: the first %" PRIu64 " lines are in the log, the next %" PRIu64
                " may be, and later ones are not\n",
                relay->committed_count, relay->unknown_count);
    }
    (void)close(relay->lines.fd);
    close_job_fd(relay);
}
