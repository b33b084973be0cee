/* doctor_disk.c: the rows about the data folder or device; see doctor.h. Pure. */
#include "engine/tools/doctor/doctor.h"

#include "engine/base/assert.h"
#include "engine/base/text/name.h"
#include "engine/base/text/units.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static void judge_filesystem(const struct disk_survey *disk, struct doctor_rows *rows)
{
    static const char required[] = "ext4, xfs, or a block device";
    const char *kind = disk->device.filesystem;
    if (disk->is_device) {
        doctor_add(rows, "filesystem", DOCTOR_OK, required, "none: a device");
        return;
    }
    struct doctor_row *row =
        doctor_add_fault(rows, "filesystem", required, &disk->filesystem, kind);
    if (disk->filesystem.code != 0 || strcmp(kind, "ext4") == 0 || strcmp(kind, "xfs") == 0) {
        return;
    }
    const char *why = "not tested with thole";
    if (strcmp(kind, "overlay") == 0) {
        why = "allowed if O_DIRECT works; a first write may copy the file from the lower layer";
    } else if (strncmp(kind, "nfs", 3) == 0 || strcmp(kind, "cifs") == 0 ||
               strncmp(kind, "fuse", 4) == 0) {
        why = "another program decides what is durable";
    }
    row->severity = DOCTOR_NOTE;
    (void)snprintf(row->current, sizeof(row->current), "%s: %s", kind[0] == '\0' ? "unknown" : kind,
                   why);
}

/* The kernel updates a file's mtime inside the call that submits a write. On ext4 that joins a
 * transaction of the journal, and waits while the journal commits for any program. */
static void judge_file_times(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    static const char condition[] = "file times";
    static const char required[] = "lazytime, on ext4 with a journal";
    const char *point = facts->mount.point;
    if (!facts->has_ext4_journal) {
        return;
    }
    if (facts->mount.has_lazytime) {
        doctor_add(rows, condition, DOCTOR_OK, required, "%s has lazytime", point);
        return;
    }
    struct doctor_row *row =
        doctor_add(rows, condition, DOCTOR_WARNING, required,
                   "%s lacks lazytime: the poll loop can wait milliseconds for the journal", point);
    doctor_remedy(row, "sudo mount -o remount,lazytime %s", name_path(point).text);
}

static void judge_folder(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct disk_survey *disk = &facts->disk;
    char need[UNITS_TEXT_BYTES];
    char text[UNITS_TEXT_BYTES];
    if (disk->direct_unknown) {
        struct doctor_row *row = doctor_add(rows, "O_DIRECT, O_DSYNC", DOCTOR_NOTE,
                                            "a page written and durable", "not tested: %s %s",
                                            disk->direct.code == 0 ? "a process has it open:"
                                                                   : "this user may not write to",
                                            disk->place);
        doctor_remedy(row, "%s", disk->direct.remedy);
    } else {
        doctor_add_fault(rows, "O_DIRECT, O_DSYNC", "a page written and durable", &disk->direct,
                         disk->is_device ? "a page was read directly" : "a page was written");
    }
    if (disk->is_device && disk->free_bytes == 0) {
        return; /* Unknown. */
    }
    char required[DOCTOR_TEXT_BYTES];
    (void)snprintf(required, sizeof(required), "%s, all written at format",
                   units_format_size(facts->plan.log_bytes, need));
    char current[DOCTOR_TEXT_BYTES];
    (void)snprintf(current, sizeof(current), "%s%s%s", units_format_size(disk->free_bytes, text),
                   disk->is_device ? "" : " free",
                   disk->log_found ? "; the log exists already" : "");
    struct doctor_row *row = doctor_add_fault(rows, "space", required, &disk->space, current);
    if (row->severity == DOCTOR_ERROR && row->remedy[0] == '\0') {
        doctor_remedy(row, "%s %s", disk->is_device ? "lsblk" : "df -h",
                      name_path(disk->place).text);
    }
}

static void judge_cache(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    static const char required[] = "no volatile cache, or writes that bypass it";
    const struct disk_device *device = &facts->disk.device;
    enum durability_means means = device->durability.means;
    struct fault fault = {0};
    if (durability_check(&device->durability, facts->plan.data, facts->plan.cache_protected,
                         &fault) != 0) {
        doctor_add_fault(rows, "write cache", required, &fault, "");
        return;
    }
    bool is_unflushed = device->durability.has_unflushed_virtio;
    bool noted = is_unflushed || (means != DURABILITY_WRITE && means != DURABILITY_FUA);
    doctor_add(
        rows, "write cache", noted ? DOCTOR_NOTE : DOCTOR_OK, required, "%s%s%s",
        disk_cache_text(device), means == DURABILITY_NOTHING ? ", as the configuration says" : "",
        is_unflushed ? ". A Firecracker drive is unsafe without `cache_type` Writeback" : "");
}

static void judge_device(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    const struct disk_device *device = &facts->disk.device;
    if (device->name[0] == '\0') {
        doctor_add(rows, "device", DOCTOR_NOTE, "a disk of this machine",
                   "the kernel shows none: cache, scheduler and interrupts are unknown");
        return;
    }
    bool coarse = device->logical_bytes > PAGE_BYTES;
    bool torn = device->physical_bytes != 0 && device->physical_bytes < PAGE_BYTES;
    enum doctor_severity severity = device->is_stacked ? DOCTOR_NOTE : DOCTOR_OK;
    doctor_add(rows, "device", coarse ? DOCTOR_ERROR : severity, "blocks of at most 4 KiB",
               "%s%s, blocks of %u bytes, %u physically%s", device->name, disk_stack_text(device),
               device->logical_bytes, device->physical_bytes,
               torn ? ": a power cut may tear a page, which recovery distinguishes from damage"
                    : "");
    judge_cache(facts, rows);
    bool none = strcmp(device->scheduler, "none") == 0 || device->scheduler[0] == '\0';
    bool heavy = strcmp(device->scheduler, "bfq") == 0;
    enum doctor_severity light = none ? DOCTOR_OK : DOCTOR_NOTE;
    struct doctor_row *row =
        doctor_add(rows, "I/O scheduler", heavy ? DOCTOR_WARNING : light, "none", "%s",
                   device->scheduler[0] == '\0' ? "unknown" : device->scheduler);
    if (!none) {
        doctor_remedy(row, "echo none | sudo tee /sys/block/%s/queue/scheduler",
                      name_quoted(device->name).text);
    }
}

static void judge_layout(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    static const char condition[] = "log pre-written";
    static const char required[] = "every block of the log written before";
    const struct disk_survey *disk = &facts->disk;
    const struct doctor_plan *plan = &facts->plan;
    char bytes[UNITS_TEXT_BYTES];
    struct doctor_row *row;
    if (disk->is_device && (disk->log_found || disk->content == nullptr)) {
        doctor_add(rows, condition, DOCTOR_OK, required, "a device has no holes");
        return;
    }
    if (disk->content_foreign) {
        doctor_add(rows, condition, DOCTOR_ERROR, required,
                   "%s holds %s: a start refuses it, and so does `thole format` without --force",
                   disk->place, disk->content);
        return;
    }
    if (!disk->log_found) {
        row = doctor_add(
            rows, condition, plan->config == nullptr ? DOCTOR_OK : DOCTOR_NOTE, required,
            plan->config == nullptr ? "the demo creates its own" : "there is no log yet");
        if (plan->config != nullptr) {
            doctor_remedy(row, "thole format -c %s --node %u", name_quoted(plan->config).text,
                          plan->node);
        }
        return;
    }
    switch (disk->layout) {
    case DISK_LAYOUT_WRITTEN:
        doctor_add(rows, condition, DOCTOR_OK, required, "all %s of it",
                   units_format_size(disk->log_bytes, bytes));
        return;
    case DISK_LAYOUT_UNKNOWN:
        doctor_add(rows, condition, DOCTOR_NOTE, required,
                   "unknown: this user may not read it, or its filesystem does not report it");
        return;
    case DISK_LAYOUT_HOLES:
    case DISK_LAYOUT_SHARED:
        break;
    }
    bool shared = disk->layout == DISK_LAYOUT_SHARED;
    row = doctor_add(rows, condition, DOCTOR_WARNING, required, "%s of it %s",
                     units_format_size(disk->layout_bytes, bytes),
                     shared ? "are shared with another file: a write there copies first"
                            : "were never written: a first write there costs a journal commit");
    if (disk->log_locked) { /* A copy would lack later writes. */
        doctor_remedy(row, "stop the node, then run `thole doctor` again");
        return;
    }
    const char *slash = strrchr(plan->log, '/');
    const struct name_text word = name_path(slash == nullptr ? plan->log : slash + 1);
    const char *name = word.text;
    doctor_remedy(row,
                  "cd %s && cp -p --attributes-only %s %s.new && dd if=%s of=%s.new bs=1M "
                  "conv=fsync && mv %s.new %s",
                  name_path(plan->data).text, name, name, name, name, name, name);
}

/* The log as its start would find it. */
static void judge_log(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    static const char name[] = "log whole";
    static const char required[] = "every entry that was ever durable";
    const struct recovery *found = &facts->found;
    const struct doctor_plan *plan = &facts->plan;
    struct doctor_row *row;
    if (facts->log_denied) {
        doctor_add(rows, name, DOCTOR_NOTE, required, "not checked: this user may not read %s",
                   plan->log);
    }
    if (!facts->log_judged) {
        return;
    }
    if (facts->log.code != 0) {
        row = doctor_add(rows, name, DOCTOR_ERROR, required, "%s", facts->log.text);
        doctor_remedy(row, "%s", facts->log.remedy);
    } else if (!recover_is_whole(found)) {
        row = doctor_add(
            rows, name, DOCTOR_WARNING, required,
            "%s: %s; the node gets the lost entries from the other nodes before it serves",
            recover_kind_name(found->kind), found->what);
        doctor_remedy(row, "thole start -c %s --node %u", name_quoted(plan->config).text,
                      plan->node);
    } else if (facts->has_old_damage) {
        row = doctor_add(rows, name, DOCTOR_WARNING, required,
                         "damaged at offset %" PRIu64 ", below the checkpoint: the node starts, %s",
                         facts->old_damage_offset,
                         plan->has_peers ? "and its scrubber restores the entries from other nodes"
                                         : "but reads of the damaged records fail");
        doctor_remedy(row, "thole log verify %s", name_path(plan->data).text);
    } else if (recover_snapshot_is_bad(found)) {
        uint32_t copy = found->snapshot_errors[0] != nullptr ? 0 : 1;
        doctor_add(rows, name, DOCTOR_NOTE, required,
                   "%s: %" PRIu64 " entries; copy %u of the snapshot at the log start is bad (%s): "
                   "the next start restores it from the other copy",
                   recover_kind_name(found->kind), found->entry_count, copy,
                   found->snapshot_errors[copy]);
    } else {
        doctor_add(rows, name, DOCTOR_OK, required, "%s: %" PRIu64 " entries",
                   recover_kind_name(found->kind), found->entry_count);
    }
}

/* A kernel worker completes each write to a file (iomap_dio_bio_end_io() of Linux) and each flush,
 * on the CPU that got the interrupt. A poller that never yields there delays the worker up to the
 * next timer tick. */
static void judge_disk_interrupts(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    static const char name[] = "poller beside the disk";
    static const char required[] = "no --idle spin on the CPU of the disk's interrupts: a write "
                                   "can wait 4 ms there for a kernel worker";
    const struct disk_device *device = &facts->disk.device;
    const struct doctor_plan *plan = &facts->plan;
    char where[DOCTOR_TEXT_BYTES] = "the CPU of its interrupts is unknown";
    if (device->queue_count > 1) {
        (void)snprintf(where, sizeof(where), "it has %u queues and interrupts the CPU that wrote",
                       device->queue_count);
    } else if (device->queue_count == 0 && device->name[0] != '\0') {
        (void)snprintf(where, sizeof(where), "it shows no queues, and may interrupt any CPU");
    } else if (device->interrupt_cpu >= 0) {
        (void)snprintf(where, sizeof(where), "its interrupts go to CPU %d", device->interrupt_cpu);
    }
    if (plan->idle != IDLE_SPIN) {
        doctor_add(rows, name, DOCTOR_OK, required, "--idle %s yields or waits; %s",
                   idle_mode_name(plan->idle), where);
        return;
    }
    enum durability_means means = device->durability.means;
    bool flushes = means == DURABILITY_FLUSH || means == DURABILITY_UNKNOWN;
    if (facts->disk.is_device && !flushes && !device->is_stacked) {
        doctor_add(rows, name, DOCTOR_OK, required, "writes need no worker; %s", where);
        return;
    }
    bool pinned = plan->cpu_count > 0;
    bool known = device->queue_count > 1 || device->interrupt_cpu >= 0;
    bool apart = pinned && device->queue_count == 1 && !device->is_stacked;
    for (uint32_t i = 0; i < plan->cpu_count; i++) {
        apart = apart && plan->cpus[i] != device->interrupt_cpu;
    }
    if (known && apart) {
        doctor_add(rows, name, DOCTOR_OK, required, "CPU %d polls; %s", plan->cpus[0], where);
        return;
    }
    struct doctor_row *row = doctor_add(
        rows, name, known ? DOCTOR_WARNING : DOCTOR_NOTE, required,
        "--idle spin never yields%s; %s",
        pinned                    ? ""
        : plan->config == nullptr ? ", and the demo runs it on the CPU of the disk's interrupts"
                                  : ", and may run on any CPU",
        where);
    doctor_remedy_run(row, plan, "--idle yield");
}

void doctor_judge_disk(const struct doctor_facts *facts, struct doctor_rows *rows)
{
    ASSERT(facts->plan.durable);
    judge_filesystem(&facts->disk, rows);
    judge_file_times(facts, rows);
    judge_folder(facts, rows);
    judge_device(facts, rows);
    if (facts->log_owner.code != 0) {
        doctor_add_fault(rows, "owner of the log", "the node's user", &facts->log_owner, "");
    } else {
        judge_layout(facts, rows);
        judge_log(facts, rows);
    }
    if (facts->disk.log_locked) {
        doctor_add(rows, "log in use", DOCTOR_NOTE, "no process, before a start",
                   "a process has the log open: the node runs, or a tool reads it");
    }
    judge_disk_interrupts(facts, rows);
}
