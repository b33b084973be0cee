/* archive_reader.c: see archive_reader.h. */
#include "engine/tools/common/archive_reader.h"

#include "engine/base/min_max.h"
#include "engine/tools/common/archive_link.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Whether the range needs no source before this one. */
static bool covers_range(const struct archive_reader *reader, const struct archive_sample *first)
{
    return first->first_offset <= reader->from ||
           (first->mark.is_set && first->time_ns < reader->since_ns);
}

/* A source that the next one replaces as a whole has no link that could be proved. It must not be
 * the newer history, so its place needs a proof. Returns 0 or -errno. */
static int check_order(struct archive_source *earlier,
                       struct archive_source *later,
                       bool is_replaced,
                       struct fault *fault)
{
    enum archive_order order = ARCHIVE_ORDER_UNKNOWN;
    if (archive_link_order(earlier, later, &order, fault) != 0) {
        return fault_errno(fault);
    }
    if (order == ARCHIVE_ORDER_WRONG) {
        return fault_set(fault, FAULT_FAILED,
                         "%.150s is newer than %.150s, which would replace it and may have "
                         "another history. Name the sources from the oldest to the newest, or read "
                         "each by itself",
                         earlier->name, later->name);
    }
    if (order != ARCHIVE_ORDER_RIGHT && is_replaced) {
        return fault_set(fault, FAULT_FAILED,
                         "%.150s is not used, because %.150s begins no later. That one may have "
                         "another history, and nothing shows which is the newer: name only the "
                         "newer one",
                         earlier->name, later->name);
    }
    if (order == ARCHIVE_ORDER_DOUBTFUL) {
        return fault_set(fault, FAULT_FAILED,
                         "%.130s has a younger file than %.130s, which would replace it and may "
                         "have another history. Name the sources from the oldest to the newest. If "
                         "a download has changed the times of the files, read each by itself",
                         earlier->name, later->name);
    }
    return 0;
}

/* Set the offset from which each source is replaced, or leave 0 if the read does not use it. Prove
 * the link of each used source to the next. The order also counts for sources that the range does
 * not need, because it says which history is the true one. Returns 0 or -errno. */
static int plan_sources(struct archive_reader *reader, uint64_t *limits, struct fault *fault)
{
    struct archive_source later = {0};
    struct archive_sample first = {.first_offset = UINT64_MAX};
    bool is_needed = true;
    for (uint32_t i = reader->source_count; i-- > 0 && (is_needed || !reader->knows_order);) {
        struct archive_source source = {reader->sources[i], reader->group};
        struct archive_link link = {&source, later.name, archive_source_sample, &later, first};
        struct archive_sample sample;
        if (archive_source_sample(&source, 0, &sample, fault) != 0) {
            if (is_needed) {
                return fault_errno(fault);
            }
            *fault = (struct fault){0}; /* It may be older than the group. */
            continue;
        }
        bool is_replaced = sample.first_offset >= first.first_offset;
        if (later.name != nullptr &&
            ((is_needed && !is_replaced && archive_link_prove(&link, fault) != 0) ||
             (!reader->knows_order && check_order(&source, &later, is_replaced, fault) != 0))) {
            return fault_errno(fault);
        }
        if (!is_replaced) {
            limits[i] = is_needed ? first.first_offset : 0;
            later = source;
            first = sample;
            is_needed = is_needed && !covers_range(reader, &first);
        }
    }
    return 0;
}

int archive_read(struct archive_reader *reader, struct fault *fault)
{
    uint64_t *limits = calloc(reader->source_count, sizeof *limits);
    ASSERT(limits != nullptr);
    if (reader->source_count > 1) {
        (void)plan_sources(reader, limits, fault);
    } else {
        limits[0] = UINT64_MAX; /* It may be a pipe, which opens only once. */
    }
    archive_pass_begin(reader);
    for (uint32_t i = 0; i < reader->source_count && !reader->is_done && fault->code == 0; i++) {
        if (limits[i] != 0 && archive_pass_source(reader->sources[i], limits[i], fault) != 0) {
            break;
        }
    }
    free(limits);
    if (fault->code == 0 && reader->file_count == 0 && reader->on_problem == nullptr) {
        fault_set(fault, FAULT_FAILED, "the pieces of %.200s were deleted during the read",
                  reader->sources[reader->source_count - 1]);
    }
    return fault_errno(fault);
}

int archive_check_source(const char *source, uint32_t group, struct fault *fault)
{
    char path[PATH_MAX];
    struct stat status;
    bool exists = stat(source, &status) == 0;
    int error = errno;
    if (exists ? S_ISFIFO(status.st_mode) : strcmp(source, "-") == 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "%.200s is a pipe, but this command reads it more than once: save it to a file first",
            source);
    } else if (!exists && access(archive_set_file(source, group, path), F_OK) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "cannot open %.200s: %s", source, strerror(error));
    }
    return fault_errno(fault);
}

int archive_count_groups(const char *source, uint32_t *count, struct fault *fault)
{
    static struct archive_folder folder; /* Large, like the next. */
    static struct backup_reader file;
    char path[PATH_MAX];
    struct fault ignored = {0}; /* A read reports it, if it needs the file. */
    struct archive_piece newest = {0};
    struct stat status;
    *count = 1;
    if (archive_is_folder(source)) {
        folder = (struct archive_folder){.path = source};
        if (archive_folder_find(&folder, UINT64_MAX, 0, &newest, fault) != 0) {
            return fault_errno(fault);
        }
        *count = max_u32(folder.group_count, 1);
        (void)archive_piece_path(&folder, newest, path);
    } else if (access(source, F_OK) != 0) {
        (void)archive_set_file(source, 0, path);
    } else {
        return 0;
    }
    if (stat(path, &status) == 0 && S_ISREG(status.st_mode) &&
        backup_open(&file, path, &ignored) == 0) {
        *count = max_u32(*count, file.header.group_count);
        backup_close(&file);
    }
    return 0;
}
