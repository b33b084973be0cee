/* cmd_lock.c: `thole lock`: run a command while holding a lock of the client library.
 *
 * Invariant: the command has ended before the lock is released, and its deadline is never later
 * than the end of the lease.
 */
#include "engine/client/thole_embed.h"
#include "engine/tools/common/command.h"
#include "engine/tools/records/connect.h"
#include "engine/tools/records/job_lines.h"

#include "engine/base/clock.h"
#include "engine/base/text/units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_MS      1000000u
#define WAIT_SLICE_MS  50
#define GRACE_PARTS    4u /* The command gets SIGTERM when 1/4 of the lease is left. */
#define TOKEN_VARIABLE "THOLE_LOCK_TOKEN"

struct lock_command {
    struct thole_options options;
    const char *name;
    char **argv; /* Of COMMAND. */
    uint64_t lease_ns;
    uint64_t wait_ns;
    bool appends;
    struct thole *client;
    struct job job;
    struct job_lines relay;
    bool terminated; /* COMMAND got SIGTERM because the lease was about to end. */
};

enum { KEY_LEASE = 256, KEY_WAIT, KEY_TIMEOUT, KEY_APPEND };

static const struct argp_option lock_options[] = {
    COMMAND_OPTION_CONFIG,
    {"append", KEY_APPEND, NULL, 0,
     "Append each line that COMMAND prints as a record, under the lock, and print its offset", 0},
    {"lease", KEY_LEASE, "DURATION", 0, "Lose the lock after this time without a renewal (10s)", 0},
    {"wait", KEY_WAIT, "DURATION", 0,
     "Give up after this time if the lock has a holder that is alive (no limit)", 0},
    {"timeout", KEY_TIMEOUT, "DURATION", 0,
     "Give up when the cluster does not answer within this time (30s)", 0},
    {0},
};

static error_t lock_parse(int key, char *value, struct argp_state *state)
{
    struct lock_command *command = state->input;
    struct thole_options *options = &command->options;
    switch (key) {
    case KEY_APPEND:
        command->appends = true;
        return 0;
    case KEY_LEASE:
        if (!units_parse_duration(value, &command->lease_ns) ||
            command->lease_ns < THOLE_LEASE_MIN_NS || command->lease_ns > THOLE_LEASE_MAX_NS) {
            argp_error(state, "--lease: `%s` is not a duration from 100ms to 24 hours", value);
        }
        return 0;
    case KEY_WAIT:
        if (!units_parse_duration(value, &command->wait_ns)) {
            argp_error(state, "--wait: `%s` is not " UNITS_DURATION_FORM, value);
        }
        return 0;
    case KEY_TIMEOUT:
        if (!units_parse_duration(value, &options->timeout_ns) || options->timeout_ns == 0) {
            argp_error(state, "--timeout: `%s` is not " UNITS_DURATION_FORM, value);
        }
        return 0;
    case ARGP_KEY_ARG:
        if (command->name != NULL) {
            argp_error(state, "`%s`: write `--` before COMMAND", value);
        }
        if (value[0] == '\0' || strlen(value) > THOLE_LOCK_NAME_MAX) {
            argp_error(state, "NAME: `%s` does not have 1 to %u bytes", value, THOLE_LOCK_NAME_MAX);
        }
        command->name = value;
        return 0;
    case ARGP_KEY_END:
        if (command->name == NULL || command->argv[0] == NULL) {
            argp_error(state, "%s is missing", command->name == NULL ? "NAME" : "COMMAND");
        }
        return command_parse_config(key, value, state, &options->config_path);
    default:
        return command_parse_config(key, value, state, &options->config_path);
    }
}

static const struct argp lock_argp = {
    .options = lock_options,
    .parser = lock_parse,
    .args_doc = "[-c FILE] NAME -- COMMAND [ARGUMENT...]",
    .doc =
        "Wait for the lock NAME, run COMMAND, and release the lock. COMMAND gets the signals of "
        "this process, and in " TOKEN_VARIABLE " a number that grows with each holder. It cannot "
        "read from the terminal. If the lease cannot be renewed, COMMAND gets SIGTERM, and "
        "SIGKILL when the lease ends. The cluster refuses the lines of --append as soon as the "
        "lock has another holder; it does not refuse those of a separate `thole append`."
        "\vExit codes: that of COMMAND, or 128 plus the signal that ended it; 126 COMMAND cannot "
        "be run; 127 it was not found; 1 the lock was lost, a line was not appended, or the log "
        "is full; 3 stdout cannot be written; 4 the lock was not acquired within --wait or "
        "--timeout.\n\n"
        "Example:\n  thole lock -c cluster.ini --append nightly -- ./report.sh",
};

/* --wait does not end the wait for a silent holder. Otherwise callers with a short --wait would
 * never break the lock of a dead one. Returns the code of the fault. */
static int acquire(struct lock_command *command, struct fault *fault)
{
    uint64_t begin_ns = clock_now_ns();
    int result = 0;
    do {
        result = thole_lock(command->client, command->name, command->lease_ns, WAIT_SLICE_MS);
    } while (result == -EINPROGRESS || result == -EINTR ||
             (result == -EAGAIN && clock_now_ns() - begin_ns < command->wait_ns));
    if (result != 0) {
        fault_set(fault, result == -ENOSPC ? FAULT_FAILED : FAULT_UNAVAILABLE, "%s",
                  thole_error_text(command->client));
    }
    return fault->code;
}

/* When the lease ends. Sets the fault if the lock is lost. */
static uint64_t lease_end_ns(struct lock_command *command, struct fault *fault)
{
    uint64_t now_ns = clock_now_ns(); /* First, so that a pause makes the result earlier. */
    int left_ms = thole_lock_left_ms(command->client);
    if (left_ms < 0) {
        fault_set(fault, FAULT_FAILED, "%s", thole_error_text(command->client));
        return now_ns;
    }
    return now_ns + (uint64_t)left_ms * NS_PER_MS;
}

/* Returns the code of the fault. */
static int start_job(struct lock_command *command, struct fault *fault)
{
    struct thole_session session;
    char token[16];
    thole_session(command->client, &session);
    snprintf(token, sizeof token, "%u", session.epoch);
    if (setenv(TOKEN_VARIABLE, token, 1) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot set " TOKEN_VARIABLE ": %s", strerror(errno));
    }
    uint64_t end_ns = lease_end_ns(command, fault);
    if (fault->code != 0) {
        return fault->code;
    }
    int output_fd = command->appends ? command->relay.job_fd : -1;
    return job_start(&command->job, command->argv, output_fd, end_ns, fault);
}

/* Pass the end of the lease on to the running job. An overdue renewal is repeated often, so the
 * caller's loop needs no timer for SIGTERM. */
static void limit_job(struct lock_command *command, uint64_t end_ns)
{
    job_extend(&command->job, end_ns);
    if (!command->terminated && clock_now_ns() + command->lease_ns / GRACE_PARTS > end_ns) {
        command->terminated = true;
        job_signal(&command->job, SIGTERM);
    }
}

/* Renew the lease until the job and its lines are done, or until a fault. */
static void supervise(struct lock_command *command, struct fault *fault)
{
    struct job *job = &command->job;
    for (;;) {
        if (job->pid != 0) {
            job_poll(job);
        }
        (void)thole_poll(command->client, 0);
        uint64_t end_ns = lease_end_ns(command, fault);
        if (fault->code != 0) {
            return;
        }
        if (job->pid != 0) {
            limit_job(command, end_ns);
        }
        struct pollfd wanted[] = {
            {.fd = job->signal_fd, .events = POLLIN},
            {.fd = -1},
            {.fd = -1},
        };
        uint32_t work = 0;
        if (command->appends) {
            work = job_lines_poll(&command->relay, job, fault);
            job_lines_wait_for(&command->relay, &wanted[1]);
        }
        bool done = command->appends ? job_lines_are_done(&command->relay)
                                     : job->pid == 0 || job->succeeded;
        if (done || fault->code != 0) {
            return;
        }
        if (work == 0) {
            (void)thole_wait(command->client, wanted, sizeof wanted / sizeof wanted[0],
                             clock_now_ns() + CONNECT_WAIT_MAX_NS);
        }
    }
}

static void run_job(struct lock_command *command, struct fault *fault)
{
    if (command->appends && job_lines_open(&command->relay, command->client, fault) != 0) {
        return;
    }
    if (start_job(command, fault) == 0) {
        supervise(command, fault);
        job_end(&command->job);
    }
    if (fault->code == 0 && command->terminated) {
        fault_set(fault, FAULT_FAILED,
                  "the command got SIGTERM, because the lease of lock `%s` was not renewed in "
                  "time. Run `thole check`, or use a longer --lease",
                  command->name);
    }
    if (command->appends) {
        job_lines_close(&command->relay, fault);
    }
}

/* Release the lock after a job without a fault. Returns the exit code. */
static int release(struct lock_command *command)
{
    struct fault fault = {0};
    uint64_t end_ns = lease_end_ns(command, &fault);
    int result = thole_unlock(command->client);
    /* A lock that was lost within its lease may have been lost while the command ran. After the
     * lease, a contender breaks it as usual. */
    if (result == -ENOLCK && clock_now_ns() < end_ns) {
        fault_set(&fault, FAULT_FAILED, "%s", thole_error_text(command->client));
        return command_fail(&fault);
    }
    if (result != 0) {
        fprintf(stderr,
                "thole: the command ran under the lock, but the release failed, so the next holder "
                "may wait for a lease: %s\n",
                thole_error_text(command->client));
    }
    return command->job.code;
}

static int lock_run(int argc, char **argv)
{
    static struct lock_command command; /* Large. */
    struct fault fault = {0};
    int word_count = 0;
    command.lease_ns = THOLE_LEASE_DEFAULT_NS;
    command.wait_ns = UINT64_MAX;
    argc = command_split_eal(argc, argv, &word_count, &command.argv);
    command_parse_arguments(&lock_argp, argc, argv, &command);
    if (thole_open_with(&command.options, &(struct thole_setup){0}, &command.client, &fault) != 0) {
        return command_fail(&fault);
    }
    if (acquire(&command, &fault) == 0) {
        run_job(&command, &fault);
    }
    int code = fault.code != 0 ? command_fail(&fault) : release(&command);
    /* If renewals got no answer, the lease ends sooner than a release would give up. */
    if (fault.code != 0 && !command.terminated) {
        (void)thole_unlock(command.client);
    }
    thole_close(command.client);
    return code;
}

const struct command command_lock = {
    .name = "lock",
    .summary = "Run a command while holding a lock",
    .argp = &lock_argp,
    .run_argv = lock_run,
};
