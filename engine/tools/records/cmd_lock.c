/* cmd_lock.c: `thole lock`: run a command while holding a lock of the client library.
 *
 * Invariant: the command has ended before the lock is released, and its deadline is never later
 * than the end of the lease.
 */
#include "engine/client/thole_embed.h"
#include "engine/tools/cluster/group_agreement.h"
#include "engine/tools/common/command.h"
#include "engine/tools/common/command_net.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/records/connect.h"
#include "engine/tools/records/job_lines.h"

#include "engine/base/clock.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int WAIT_SLICE_MS = 50;
constexpr uint32_t GRACE_PARTS = 4; /* The command gets SIGTERM when 1/4 of the lease is left. */
#define TOKEN_VARIABLE "THOLE_LOCK_TOKEN"

struct lock_command {
    struct thole_settings settings;
    const char *name;
    struct option_words words; /* Of COMMAND. */
    uint64_t lease_ns;
    uint64_t wait_ns;
    bool appends;
    struct thole *client;
    struct job job;
    struct job_lines *relay; /* Of --append. */
    bool terminated;         /* COMMAND got SIGTERM because the lease was about to end. */
};

static const struct option_row lock_options[] = {
    OPTION_CONFIG(struct lock_command, settings.config_path),
    OPTION_GROUP,
    {"append", nullptr,
     "Append each line that COMMAND prints as a record, under the lock, and print its offset",
     OPTION_SWITCH(struct lock_command, appends)},
    {"lease", "DURATION", "Lose the lock after this time without a renewal (10s)",
     OPTION_DURATION(struct lock_command, lease_ns, THOLE_LEASE_MIN_NS, THOLE_LEASE_MAX_NS)},
    {"wait", "DURATION",
     "Give up after this time if the lock has a holder that is alive (no limit)",
     OPTION_DURATION(struct lock_command, wait_ns, 0, UINT64_MAX)},
    {"timeout", "DURATION", "Give up when the cluster does not answer within this time (30s)",
     OPTION_DURATION(struct lock_command, settings.timeout_ns, 1, UINT64_MAX)},
    {nullptr, "NAME", nullptr, OPTION_NAME(struct lock_command, name, THOLE_LOCK_NAME_MAX),
     .required = true},
    OPTION_REST(struct lock_command, words),
    {0},
};

static int lock_check(void *arguments, struct fault *fault)
{
    const struct lock_command *command = arguments;
    return command->words.count == 0 ? option_refuse(fault, "COMMAND is missing") : 0;
}

/* --wait does not end the wait for a silent holder. Otherwise callers with a short --wait would
 * never break the lock of a dead one. Returns 0 or -errno. */
static int acquire(struct lock_command *command, struct fault *fault)
{
    uint64_t begin_ns = clock_now_ns();
    int result = 0;
    do {
        result = thole_lock(command->client, command->name, command->lease_ns, WAIT_SLICE_MS);
    } while (result == -EINPROGRESS || result == -EINTR ||
             (result == -EAGAIN && clock_now_ns() - begin_ns < command->wait_ns));
    if (result == -EACCES) {
        *fault = *thole_fault(command->client);
    } else if (result != 0) {
        fault_set(fault, result == -ENOSPC ? FAULT_FAILED : FAULT_UNAVAILABLE, "%s",
                  thole_error_text(command->client));
    }
    return fault_errno(fault);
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

/* Returns 0 or -errno. */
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
        return fault_errno(fault);
    }
    int output_fd = command->appends ? command->relay->job_fd : -1;
    return job_start(&command->job, command->words.list, output_fd, end_ns, fault);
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
            work = job_lines_poll(command->relay, job, fault);
            job_lines_wait_for(command->relay, &wanted[1]);
        }
        bool done =
            command->appends ? job_lines_are_done(command->relay) : job->pid == 0 || job->succeeded;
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
    if (command->appends && job_lines_open(command->relay, command->client, fault) != 0) {
        return;
    }
    if (start_job(command, fault) == 0) {
        supervise(command, fault);
        job_end(&command->job);
    }
    if (fault->code == 0 && command->terminated) {
        struct fault denial = {0};
        bool was_denied = thole_was_denied(command->client, &denial);
        fault_set(fault, FAULT_FAILED,
                  "the command got SIGTERM, because the lease of lock `%s` was not renewed in "
                  "time%s%.380s",
                  command->name, was_denied ? ": " : ". ",
                  was_denied ? denial.text : "Run `thole check`, or use a longer --lease");
    }
    if (command->appends) {
        job_lines_close(command->relay, fault);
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

static int lock_run(void *arguments)
{
    static struct job_lines relay; /* Large, like the next. */
    static struct config config;
    struct lock_command *command = arguments;
    struct fault fault = {0};
    command->relay = &relay;
    if (groups_config(command->settings.config_path, &config, &fault) != 0 ||
        group_agreement_check_key(command->settings.config_path, &fault) != 0) {
        return command_fail(&fault);
    }
    const struct thole_setup setup = {
        .config = &config, .by_key = groups_by_key(), .open_dpdk = shared_port_open};
    if (thole_open_with(&command->settings, &setup, &command->client, &fault) != 0) {
        return command_fail(&fault);
    }
    if (acquire(command, &fault) == 0) {
        run_job(command, &fault);
    }
    int code = fault.code != 0 ? command_fail(&fault) : release(command);
    /* If renewals got no answer, the lease ends sooner than a release would give up. */
    if (fault.code != 0 && !command->terminated) {
        (void)thole_unlock(command->client);
    }
    thole_close(command->client);
    return code;
}

const struct command command_lock = {
    .name = "lock",
    .summary = "Run a command while holding a lock",
    .usage = "[-c FILE] NAME -- COMMAND [ARGUMENT...]",
    .help =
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
    .options = lock_options,
    .arguments = &(struct lock_command){.lease_ns = THOLE_LEASE_DEFAULT_NS, .wait_ns = UINT64_MAX},
    .check = lock_check,
    .run = lock_run,
};
