/* archiver.c: see archiver.h. */
#include "engine/tools/archive/archiver.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/name.h"
#include "engine/tools/archive/archive_position.h"
#include "engine/tools/archive/archive_progress.h"
#include "engine/tools/archive/archive_release.h"
#include "engine/tools/archive/log_watch.h"
#include "engine/tools/common/groups.h"
#include "engine/tools/health/health.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

constexpr uint64_t RETRY_NS = 5 * NS_PER_SEC; /* After a failure, unless --every is shorter. */
/* A lasting failure must not flood the journal. */
constexpr uint64_t REMINDER_NS = 60 * NS_PER_SEC;
constexpr uint32_t COMMAND_POLL_NS = 5'000'000; /* Small beside the time of an upload. */
constexpr uint32_t STORE_NS = 100'000'000; /* Between positions in a backlog. Each takes a page. */
constexpr uint32_t ATTEMPTS_MAX = 8;       /* For one piece, while trims overtake the copy. */

/* One of the archiver's tasks, each of which goes on while another one fails. */
struct task {
    const char *name;
    struct fault fault; /* Of its last attempt. */
    uint64_t due_ns;
    uint64_t reported_ns; /* 0: its failure is not reported. */
};

struct archiver {
    const struct archiver_settings *settings;
    struct archive_copy copy;
    struct archive_end end;
    struct record_origin origin; /* The log, when the run began. */
    bool has_begun;              /* The position was read, and `end` is valid. */
    bool is_proven;              /* The log continues the archive. */
    bool needs_piece;   /* Even a quiet one, which shows that the group has no record to archive. */
    bool has_announced; /* The proof, to settings->proof_fd. */
    uint64_t round_end; /* The end of the log when the round began, or NO_OFFSET. */
    uint64_t first_offset; /* Of this run. */
    uint64_t due_offset;   /* A new folder that begins after this one has a gap. */
    struct archive_release release;
    bool has_gap; /* This run has gone on after one. */
    struct log_watch watch;
    struct archive_position position;
    struct archive_progress progress; /* As the folder has it. */
    uint64_t stored;                  /* The position; NO_OFFSET: it must be stored again. */
    uint64_t stored_ns;
    uint64_t roomless; /* The offset for which the log has just had no room, or NO_OFFSET. */
    bool is_held;      /* The retention waits for the position. */
    struct task copying, releasing, storing;
};

/* ---- The position. ---- */

static int save_progress(struct archiver *archiver, struct fault *fault)
{
    const struct archive_progress *saved = &archiver->progress;
    const struct archive_progress now = {true, archiver->origin, archiver->release.offset};
    bool is_saved =
        saved->exists && saved->offset == now.offset && saved->origin.log == now.origin.log;
    if (archiver->settings->then != nullptr && !is_saved &&
        archive_progress_save(&archiver->copy.folder, now, fault) == 0) {
        archiver->progress = now;
    }
    return fault_errno(fault);
}

/* Returns like thole_ask(). */
static int store_position(struct archiver *archiver, struct fault *fault)
{
    const struct archive_position position = archiver->position;
    struct archive_release *release = &archiver->release;
    int result =
        archiver->settings->accepts_gap
            ? archive_position_accept_gap(position, fault)
            : archive_position_mark_gap(position, release->offset, release->has_passed_gap, fault);
    if (result != 0 || save_progress(archiver, fault) != 0) {
        return result != 0 ? result : -EIO;
    }
    archiver->has_gap |= release->has_passed_gap;
    release->has_passed_gap = false;
    result = archive_position_store(position, release->offset, &archiver->is_held, fault);
    if (result == 0 && archive_position_end_refusal(position, fault) == 0) {
        archiver->stored = release->offset;
    }
    return result;
}

/* Hold the records before the first piece, which may take long or fail. For pieces without a log id
 * the position would pass for a proof, so it waits for the joint. A failure is left to
 * store_position(), so that the records of a full log are saved first. */
static void hold_early(struct archiver *archiver)
{
    struct fault ignored = {};
    if (!archiver->is_proven && !archiver->end.piece.is_short) {
        (void)archive_position_store(archiver->position, archiver->release.offset,
                                     &archiver->is_held, &ignored);
    }
}

/* ---- Copying. ---- */

/* A log that was formatted anew has the old id, but no position. */
static int refuse_unproven(struct archiver *archiver, struct fault *fault)
{
    const struct archiver_settings *settings = archiver->settings;
    archiver->copy.has_refused = true;
    return fault_set(
        fault, FAULT_FAILED,
        "the archive %.150s may have another history than this cluster: they share no "
        "record, and there is no position `%s`. A cluster that was restored or "
        "formatted anew needs a new folder. If it is the same log, store the archive's "
        "end with `thole position NAME OFFSET`",
        settings->folder, settings->position);
}

static int check_origin(struct archiver *archiver, struct record_origin own, struct fault *fault)
{
    const struct record_origin now = record_reader_origin(&archiver->copy.reader);
    bool ids_differ = own.cluster != now.cluster;
    char cause[FAULT_TEXT_BYTES];
    if (record_origins_match(own, now)) {
        return 0;
    }
    (void)snprintf(cause, sizeof cause, "it is of %s %016" PRIx64 ", not of %016" PRIx64,
                   ids_differ ? "cluster" : "log", ids_differ ? own.cluster : own.log,
                   ids_differ ? now.cluster : now.log);
    return archive_refuse_history(&archiver->copy, cause, fault);
}

static void announce_proof(struct archiver *archiver)
{
    if (archiver->settings->proof_fd != 0 && !archiver->has_announced) {
        archiver->has_announced = write(archiver->settings->proof_fd, "", 1) == 1;
    }
}

/* For a folder without pieces. It begins at the start of the log, unless --then has `released` its
 * earlier records. It must have the records from the position on, or else from a refusal. */
static int
begin_folder(struct archiver *archiver, uint64_t position, uint64_t released, struct fault *fault)
{
    const struct archiver_settings *settings = archiver->settings;
    struct archive_copy *copy = &archiver->copy;
    const struct thole_bounds *bounds = &copy->reader.bounds;
    uint64_t due = min_u64(position, released);
    if (due == NO_OFFSET && settings->is_emptied) {
        return refuse_unproven(archiver, fault);
    }
    if (due == NO_OFFSET) {
        (void)archive_position_get_refused(archiver->position, &due, fault);
    }
    if (due == NO_OFFSET && settings->is_latecomer) {
        due = 0; /* The archive needs all records of a further group. */
    }
    uint64_t offset = released != NO_OFFSET ? due : min_u64(due, bounds->start);
    copy->may_begin_later = offset < due && bounds->start < bounds->end;
    archiver->due_offset = due;
    archiver->release.offset = offset;
    archiver->end.offset = offset;
    return fault->code != 0 || save_progress(archiver, fault) != 0
               ? fault_errno(fault)
               : archive_copy_find_joint(copy, &archiver->end, fault);
}

static int begin(struct archiver *archiver, struct fault *fault)
{
    const struct archive_progress *progress = &archiver->progress;
    struct archive_end *end = &archiver->end;
    uint64_t offset = NO_OFFSET;
    /* A folder that was cleared by hand is a new one, although its hidden files stay. */
    bool is_emptied = !end->piece.exists && archiver->copy.folder.has_days;
    (void)archive_position_get(archiver->position, &offset, fault);
    if (fault->code != 0 || archive_copy_begin(&archiver->copy, fault) != 0 ||
        (progress->exists && is_emptied && check_origin(archiver, progress->origin, fault) != 0)) {
        return fault_errno(fault);
    }
    archiver->origin = record_reader_origin(&archiver->copy.reader);
    bool has_progress = progress->exists && archiver->settings->then != nullptr &&
                        record_origins_match(progress->origin, archiver->origin);
    uint64_t released = has_progress ? progress->offset : NO_OFFSET;
    if (!end->piece.exists) {
        (void)begin_folder(archiver, offset, released, fault);
        /* Even without a new record, a piece links a new folder to the one before it. */
        archiver->needs_piece = end->offset > 0 && !is_emptied;
    } else {
        (void)archive_release_begin(&archiver->release, min_u64(offset, released), fault);
    }
    archiver->has_begun = fault->code == 0;
    archiver->first_offset = end->offset;
    return fault_errno(fault);
}

/* Check that the log continues the archive, as far as that shows without the joint. */
static int check_history(struct archiver *archiver, struct fault *fault)
{
    const struct thole_bounds *bounds = &archiver->copy.reader.bounds;
    const struct archive_end *end = &archiver->end;
    const struct record_origin own = {end->cluster, end->piece.log};
    uint64_t position = 0;
    if (check_origin(archiver, end->piece.exists ? own : archiver->origin, fault) != 0) {
        return fault_errno(fault);
    }
    if (bounds->end < end->offset) {
        char cause[FAULT_TEXT_BYTES];
        (void)snprintf(cause, sizeof cause,
                       "it reaches offset %" PRIu64 ", but the log ends at %" PRIu64, end->offset,
                       bounds->end);
        return archive_refuse_history(&archiver->copy, cause, fault);
    }
    bool lacks_joint = end->joint_offset < bounds->start || !end->last.is_set;
    if (end->piece.exists && own.log == 0 && lacks_joint &&
        (bounds->end > end->offset || !archiver->is_proven) &&
        archive_position_get(archiver->position, &position, fault) != 0) {
        return fault->code == 0 ? refuse_unproven(archiver, fault) : fault_errno(fault);
    }
    return 0;
}

/* Go on at the start of the log, if a trim has passed the archive. */
static void pass_trimmed(struct archiver *archiver)
{
    const struct thole_bounds *bounds = &archiver->copy.reader.bounds;
    struct archive_end *end = &archiver->end;
    if (bounds->start <= end->offset) {
        return;
    }
    announce_proof(archiver); /* A gap must not hold up the other groups. */
    uint64_t from = end->offset;
    if (archiver->copy.may_begin_later) {
        from = min_u64(bounds->start, archiver->due_offset);
        archiver->release.offset = from;
    }
    if (from < bounds->start) {
        fprintf(stderr,
                "warning: the archive goes on without the records from offset %" PRIu64
                " to before %" PRIu64 ", which were trimmed\n",
                from, bounds->start);
        archiver->has_gap = true;
        archiver->needs_piece = true;
    }
    archiver->first_offset += bounds->start - end->offset;
    *end = (struct archive_end){end->piece, end->cluster, bounds->start, bounds->start};
}

/* Set the day if the round must write a piece without new records. Each day gets a piece of each
 * group, so that a quiet group outlasts the deletion of old days. Returns 0 or -errno. */
static int choose_quiet_day(const struct archiver *archiver, uint32_t *day, struct fault *fault)
{
    const struct archive_end *end = &archiver->end;
    bool may_lack_today =
        groups_file()->group_count > 1 && end->piece.day < archive_day(clock_wall_ns());
    uint32_t today = 0;
    if (archiver->copy.reader.bounds.end == end->offset &&
        (archiver->needs_piece || may_lack_today) &&
        archive_copy_today(&archiver->copy, &today, fault) == 0) {
        *day = archiver->needs_piece || end->piece.day < today ? today : 0;
    }
    return fault_errno(fault);
}

/* The watch counts the growth after its first look, so a round must end no earlier than that. */
static int begin_copy(struct archiver *archiver, struct fault *fault)
{
    struct archive_copy *copy = &archiver->copy;
    if (archive_copy_begin(copy, fault) != 0 || archiver->round_end != NO_OFFSET) {
        return fault_errno(fault);
    }
    log_watch_begin(&archiver->watch, &copy->reader, archiver->settings->every_ns);
    return archiver->watch.has_answered ? archive_copy_begin(copy, fault) : 0;
}

/* Even without new records it asks the node, which may have gained groups. Returns like
 * archive_copy_piece(). */
static int try_piece(struct archiver *archiver, struct fault *fault)
{
    struct archive_copy *copy = &archiver->copy;
    struct archive_end *end = &archiver->end;
    uint32_t quiet_day = 0;
    if ((!archiver->has_begun && begin(archiver, fault) != 0) || begin_copy(archiver, fault) != 0 ||
        check_history(archiver, fault) != 0) {
        return fault_errno(fault);
    }
    hold_early(archiver);
    pass_trimmed(archiver);
    if (choose_quiet_day(archiver, &quiet_day, fault) != 0) {
        return fault_errno(fault);
    }
    uint64_t limit = copy->reader.bounds.end;
    archiver->round_end = min_u64(archiver->round_end, limit);
    uint64_t from = end->offset;
    int result = archive_copy_piece(copy, end, limit, quiet_day, fault);
    bool has_piece = end->offset > from || (result == 0 && quiet_day != 0);
    archiver->is_proven |= result == 0 || has_piece;
    archiver->needs_piece &= !has_piece;
    if (archiver->is_proven) {
        announce_proof(archiver);
    }
    if (has_piece) {
        archive_release_add(&archiver->release, end->piece, from);
    }
    return result;
}

/* The lock is on the folder that had this name at the start. */
static int check_folder(const struct archiver_settings *settings, struct fault *fault)
{
    struct stat locked;
    struct stat named;
    if (fstat(settings->folder_fd, &locked) != 0 || stat(settings->folder, &named) != 0 ||
        locked.st_ino != named.st_ino || locked.st_dev != named.st_dev) {
        fault_set(fault, FAULT_FAILED, "the folder %.200s was removed or replaced",
                  settings->folder);
    }
    return fault_errno(fault);
}

static int copy_piece(struct archiver *archiver, struct fault *fault)
{
    int result = check_folder(archiver->settings, fault) == 0 ? -EAGAIN : 0;
    for (uint32_t i = 0; i < ATTEMPTS_MAX && result == -EAGAIN && fault->code == 0; i++) {
        result = try_piece(archiver, fault);
    }
    archiver->copy.may_begin_later = false;
    if (result != 0 && fault->code == 0) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "the log is trimmed faster than it is copied: increase the retention");
    } else if (fault->code == FAULT_UNAVAILABLE) {
        return record_reader_check_cluster(&archiver->copy.reader, clock_now_ns(), fault);
    }
    return fault_errno(fault);
}

/* ---- The loop. ---- */

/* Note the result of an attempt. One round alone repeats nothing. */
static void
end_attempt(const struct archiver *archiver, struct task *task, const struct fault *fault)
{
    uint64_t every_ns = archiver->settings->every_ns;
    uint64_t now_ns = clock_now_ns();
    task->fault = *fault;
    if (fault->code != 0) {
        task->due_ns = every_ns != 0 ? now_ns + min_u64(every_ns, RETRY_NS) : UINT64_MAX;
    }
    if (fault->code == 0 && task->reported_ns != 0) {
        fprintf(stderr, "thole: %s works again\n", task->name);
        task->reported_ns = 0;
    } else if (fault->code != 0 && every_ns != 0 &&
               (task->reported_ns == 0 || now_ns - task->reported_ns >= REMINDER_NS)) {
        fprintf(stderr, "thole: %s. Retrying\n", fault->text);
        task->reported_ns = now_ns;
    }
}

/* A failed round is repeated at its own pace. */
static uint64_t watch_due_ns(const struct archiver *archiver)
{
    return archiver->copying.fault.code == 0 ? archiver->watch.due_ns : UINT64_MAX;
}

/* Without a hold of its own, the archiver ends an earlier one. It first copies the records that the
 * hold has kept, unless that fails. */
static void end_holds(struct archiver *archiver, struct fault *failure)
{
    struct fault ignored = {};
    bool is_due = failure->code != 0 ? failure->code != FAULT_UNAVAILABLE
                                     : archiver->end.offset >= archiver->round_end;
    if (!archiver->position.holds && is_due) {
        (void)archive_position_end_holds(archiver->position,
                                         failure->code != 0 ? &ignored : failure);
    }
}

/* Returns -errno for a failure that no repetition ends. */
static int step_copying(struct archiver *archiver, struct fault *fault)
{
    struct task *task = &archiver->copying;
    uint64_t every_ns = archiver->settings->every_ns;
    uint64_t now_ns = clock_now_ns();
    struct fault failure = {0};
    if (now_ns < task->due_ns &&
        (now_ns < watch_due_ns(archiver) ||
         !log_watch_is_urgent(&archiver->watch, archiver->copy.reader.client,
                              archiver->end.offset))) {
        return 0;
    }
    task->due_ns = now_ns;
    (void)copy_piece(archiver, &failure);
    end_holds(archiver, &failure);
    archiver->stored = NO_OFFSET; /* It may be forgotten, or a new leader may know holds. */
    if (failure.code != 0 && failure.code != FAULT_UNAVAILABLE &&
        failure.code != FAULT_ENVIRONMENT) {
        *fault = failure;
        return fault_errno(fault);
    }
    if (archiver->end.offset >= archiver->round_end) {
        archiver->round_end = NO_OFFSET;
        task->due_ns = every_ns != 0 ? now_ns + every_ns : UINT64_MAX;
    }
    end_attempt(archiver, task, &failure);
    return 0;
}

static bool has_unreleased(const struct archiver *archiver)
{
    return archiver->is_proven && archive_release_has_work(&archiver->release);
}

static void step_releasing(struct archiver *archiver)
{
    struct task *task = &archiver->releasing;
    struct fault failure = {0};
    if (has_unreleased(archiver) && clock_now_ns() >= task->due_ns &&
        archive_release_step(&archiver->release, &failure) != 0) {
        end_attempt(archiver, task, &failure);
    }
    if (failure.code != 0) { /* The alerts must go on, even if another client moves the position. */
        archiver->stored = NO_OFFSET;
    }
}

static bool has_unstored(const struct archiver *archiver)
{
    return archiver->is_proven && archiver->stored != archiver->release.offset;
}

static uint64_t storing_due_ns(const struct archiver *archiver)
{
    bool has_backlog = (archiver->round_end != NO_OFFSET && archiver->copying.fault.code == 0) ||
                       (has_unreleased(archiver) && archiver->releasing.fault.code == 0);
    /* A full log refuses a small step, but has room for one that lets it trim. */
    bool may_fit = archiver->release.offset > archiver->roomless;
    return max_u64(may_fit ? 0 : archiver->storing.due_ns,
                   has_backlog ? archiver->stored_ns + STORE_NS : 0);
}

static void step_storing(struct archiver *archiver)
{
    struct fault failure = {0};
    if (has_unstored(archiver) && clock_now_ns() >= storing_due_ns(archiver)) {
        bool lacks_room = store_position(archiver, &failure) == -ENOSPC;
        archiver->roomless = lacks_room ? archiver->release.offset : NO_OFFSET;
        archiver->stored_ns = clock_now_ns();
        archiver->storing.due_ns = 0;
        end_attempt(archiver, &archiver->storing, &failure);
    }
}

/* UINT64_MAX: no task is left. */
static uint64_t next_due_ns(const struct archiver *archiver)
{
    uint64_t due_ns = min_u64(archiver->copying.due_ns, watch_due_ns(archiver));
    if (archiver->release.command_ns != 0) {
        due_ns = min_u64(due_ns, clock_now_ns() + COMMAND_POLL_NS);
    } else if (has_unreleased(archiver)) {
        due_ns = min_u64(due_ns, archiver->releasing.due_ns);
    }
    return has_unstored(archiver) ? min_u64(due_ns, storing_due_ns(archiver)) : due_ns;
}

static bool must_stop(void)
{
    sigset_t pending;
    return sigpending(&pending) == 0 && sigismember(&pending, ARCHIVER_STOP_SIGNAL) == 1;
}

/* The client keeps following the leader and the members meanwhile. */
static void idle(struct record_reader *reader, uint64_t until_ns)
{
    thole_reader_close(reader->reader);
    reader->reader = nullptr;
    if (thole_step(reader->client, clock_now_ns()) == 0) {
        (void)thole_wait(reader->client, nullptr, 0, until_ns);
    }
}

static int run_tasks(struct archiver *archiver, struct fault *fault)
{
    uint64_t stop_ns = UINT64_MAX;
    while (step_copying(archiver, fault) == 0) {
        step_releasing(archiver);
        step_storing(archiver);
        uint64_t due_ns = next_due_ns(archiver);
        uint64_t now_ns = clock_now_ns();
        if (archiver->settings->every_ns != 0 && must_stop()) {
            stop_ns = min_u64(stop_ns, now_ns + RETRY_NS);
            due_ns =
                archiver->round_end != NO_OFFSET || has_unreleased(archiver) ? due_ns : UINT64_MAX;
        }
        if (due_ns == UINT64_MAX || now_ns >= stop_ns) {
            return 0;
        }
        if (due_ns > now_ns) {
            idle(&archiver->copy.reader, min_u64(due_ns, now_ns + CONNECT_WAIT_MAX_NS));
        }
    }
    return fault_errno(fault);
}

/* The hold outlasts a single run, and stops the writers if no further run follows. */
static void report_hold(const struct archiver *archiver)
{
    const char *name = archiver->settings->position;
    char command[HEALTH_COMMAND_BYTES];
    uint64_t group = groups_file()->group_count > 1 ? groups_current() : HEALTH_NO_GROUP;
    if (archiver->is_held) {
        fprintf(stderr,
                "the position `%s` now holds the retention: later records stay until they are "
                "archived, even if the log fills. To end that, run `%s`\n",
                name_shown(name).text, health_forget_command(name, group, command));
    } else if (archiver->stored != NO_OFFSET && archiver->position.holds) {
        fprintf(stderr,
                "warning: the retention does not wait for this archive until the leader has "
                "version 0.10.0 and a further run marks the position\n");
    }
}

/* The result of a single round. */
static int report_round(const struct archiver *archiver, struct fault *fault)
{
    const struct task *tasks[] = {&archiver->copying, &archiver->releasing, &archiver->storing};
    if (archiver->is_proven) {
        fprintf(stderr,
                "archived %" PRIu64 " new records; the archive ends before offset %" PRIu64 "\n",
                archiver->end.offset - archiver->first_offset, archiver->end.offset);
    }
    for (size_t i = 0; i < sizeof tasks / sizeof tasks[0]; i++) {
        if (tasks[i]->fault.code != 0 && fault->code != 0) {
            fprintf(stderr, "thole: %s\n", tasks[i]->fault.text);
        } else if (tasks[i]->fault.code != 0) {
            *fault = tasks[i]->fault;
        }
    }
    if (fault->code == 0 && archiver->has_gap && !archiver->settings->accepts_gap) {
        fault_set(fault, FAULT_FAILED,
                  "the archive has a gap, because records were trimmed before they were archived. "
                  "`thole check` warns until you accept it");
    }
    return fault_errno(fault);
}

/* A service is started again and again, and nothing else would show that it archives nothing. */
static void mark_refusal(struct archiver *archiver)
{
    struct fault failure = {0};
    if (archive_position_mark_refused(archiver->position, archiver->copy.reader.bounds.start,
                                      &failure) != 0) {
        fprintf(stderr, "thole: the cluster has no mark of this refusal, or no hold: %s\n",
                failure.text);
    }
}

int archiver_run(const struct archiver_settings *settings, struct fault *fault)
{
    static struct archiver archiver; /* Large. */
    struct archive_copy *copy = &archiver.copy;
    archiver = (struct archiver){
        .settings = settings,
        .copy = {.reader = {.path = settings->config_path,
                            .timeout_ns = settings->timeout_ns,
                            .lacks_stale_flag = true},
                 .folder = {.path = settings->folder, .group = groups_current()},
                 .piece_bytes = settings->piece_bytes},
        .release = {copy, &archiver.end, settings->then},
        .watch.due_ns = UINT64_MAX,
        .stored = NO_OFFSET,
        .roomless = NO_OFFSET,
        .round_end = NO_OFFSET,
        .copying.name = "copying",
        .releasing.name = settings->then != nullptr ? "--then" : "checking the pieces",
        .storing.name = "storing the position",
    };
    if (archive_end_load(copy, &archiver.end, fault) != 0 ||
        archive_progress_load(&copy->folder, &archiver.progress, fault) != 0 ||
        record_reader_connect(&copy->reader, fault) != 0) {
        return fault_errno(fault);
    }
    archiver.position =
        (struct archive_position){copy->reader.client, settings->position, !settings->lacks_hold};
    if (run_tasks(&archiver, fault) == 0 && settings->every_ns == 0) {
        (void)report_round(&archiver, fault);
    } else if (copy->has_refused && settings->every_ns != 0) {
        mark_refusal(&archiver);
    }
    if (settings->every_ns == 0) {
        report_hold(&archiver);
    }
    child_stop(&archiver.release.command, CHILD_STOP_NS);
    thole_close(copy->reader.client);
    return fault_errno(fault);
}
