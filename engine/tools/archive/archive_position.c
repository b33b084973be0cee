/* archive_position.c: see archive_position.h. */
#include "engine/tools/archive/archive_position.h"

#include "engine/tools/health/health.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* A mark loses the end of a long name. */
static const char *
name_with(const char *prefix, struct archive_position position, char name[READER_NAME_MAX + 1])
{
    (void)snprintf(name, READER_NAME_MAX + 1, "%s%.*s", prefix,
                   (int)(READER_NAME_MAX - strlen(prefix)), position.name);
    return name;
}

/* Returns like thole_ask(). Only -ENOENT sets no fault. */
static int ask(struct archive_position position,
               const char *prefix,
               enum thole_verb verb,
               uint64_t *offset,
               struct fault *fault)
{
    char name[READER_NAME_MAX + 1];
    bool has_offset = verb == THOLE_SET_POSITION || verb == THOLE_REWIND_POSITION;
    const struct thole_query query = {sizeof query, name_with(prefix, position, name),
                                      has_offset ? *offset : 0, .verb = verb};
    struct thole_answer answer = {sizeof answer};
    int result = thole_ask(position.client, &query, &answer);
    *offset = result == 0 ? answer.value : NO_OFFSET;
    if (result != 0 && result != -ENOENT) {
        fault_set(fault, result == -EACCES ? FAULT_DENIED : FAULT_UNAVAILABLE,
                  "cannot %s the position `%s`: %.400s",
                  has_offset                   ? "store"
                  : verb == THOLE_GET_POSITION ? "get"
                                               : "forget",
                  name, thole_error_text(position.client));
    }
    return result;
}

int archive_position_get(struct archive_position position, uint64_t *offset, struct fault *fault)
{
    return ask(position, "", THOLE_GET_POSITION, offset, fault);
}

int archive_position_get_refused(struct archive_position position,
                                 uint64_t *offset,
                                 struct fault *fault)
{
    return ask(position, HEALTH_MARK_REFUSED, THOLE_GET_POSITION, offset, fault);
}

static int forget(struct archive_position position, const char *prefix, struct fault *fault)
{
    uint64_t offset = 0;
    int result = ask(position, prefix, THOLE_FORGET_POSITION, &offset, fault);
    return result == -ENOENT ? 0 : result;
}

int archive_position_store(struct archive_position position, uint64_t offset, struct fault *fault)
{
    uint64_t stored = offset;
    int result = ask(position, "", THOLE_SET_POSITION, &stored, fault);
    if (result == 0 && stored > offset) {
        fprintf(stderr,
                "warning: the position `%s` is at offset %" PRIu64 ", beyond this archive, and "
                "returns to %" PRIu64 ". If another reader has that name, give --position NAME\n",
                position.name, stored, offset);
        result = ask(position, "", THOLE_REWIND_POSITION, &offset, fault);
    }
    return result != 0 ? result : forget(position, HEALTH_MARK_REFUSED, fault);
}

int archive_position_mark_gap(struct archive_position position,
                              uint64_t offset,
                              bool is_new,
                              struct fault *fault)
{
    uint64_t marked = NO_OFFSET;
    if (!is_new) {
        (void)ask(position, HEALTH_MARK_GAP, THOLE_GET_POSITION, &marked, fault);
    }
    return is_new || marked < offset
               ? ask(position, HEALTH_MARK_GAP, THOLE_SET_POSITION, &offset, fault)
               : fault_errno(fault);
}

int archive_position_accept_gap(struct archive_position position, struct fault *fault)
{
    return forget(position, HEALTH_MARK_GAP, fault);
}

int archive_position_mark_refused(struct archive_position position,
                                  uint64_t log_start,
                                  struct fault *fault)
{
    uint64_t offset = NO_OFFSET;
    if (archive_position_get_refused(position, &offset, fault) != -ENOENT) {
        return fault_errno(fault);
    }
    if (archive_position_get(position, &offset, fault) == -ENOENT) {
        offset = log_start;
    }
    return fault->code != 0
               ? fault_errno(fault)
               : ask(position, HEALTH_MARK_REFUSED, THOLE_SET_POSITION, &offset, fault);
}
