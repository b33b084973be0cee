/* archive_position.c: see archive_position.h. */
#include "engine/tools/archive/archive_position.h"

#include "engine/base/reader_position.h"
#include "engine/base/text/name.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* The position with this prefix; "" gives NAME itself. */
static struct reader_position named(struct archive_position position, const char *prefix)
{
    struct reader_position reader = {};
    bool fits = reader_set_name(&reader, position.name);
    ASSERT(fits);
    return reader_mark(&reader, prefix);
}

/* Returns like thole_ask(). Only -ENOENT sets no fault. */
static int ask(struct thole *client,
               struct reader_position reader,
               enum thole_verb verb,
               uint64_t *offset,
               struct fault *fault)
{
    char name[READER_NAME_MAX + 1] = "";
    memcpy(name, reader.name, READER_NAME_MAX);
    bool has_offset = verb == THOLE_SET_POSITION || verb == THOLE_REWIND_POSITION;
    const struct thole_query query = {sizeof query, name, has_offset ? *offset : 0, .verb = verb};
    struct thole_answer answer = {sizeof answer};
    int result = thole_ask(client, &query, &answer);
    *offset = result == 0 ? answer.value : NO_OFFSET;
    if (result != 0 && result != -ENOENT) {
        fault_set(fault, result == -EACCES ? FAULT_DENIED : FAULT_UNAVAILABLE,
                  "cannot %s the position `%s`: %.400s",
                  has_offset                   ? "store"
                  : verb == THOLE_GET_POSITION ? "get"
                                               : "forget",
                  name, thole_error_text(client));
    }
    return result;
}

int archive_position_get(struct archive_position position, uint64_t *offset, struct fault *fault)
{
    return ask(position.client, named(position, ""), THOLE_GET_POSITION, offset, fault);
}

int archive_position_get_refused(struct archive_position position,
                                 uint64_t *offset,
                                 struct fault *fault)
{
    return ask(position.client, named(position, MARK_REFUSED), THOLE_GET_POSITION, offset, fault);
}

static int forget(struct thole *client, struct reader_position reader, struct fault *fault)
{
    uint64_t offset = 0;
    int result = ask(client, reader, THOLE_FORGET_POSITION, &offset, fault);
    return result == -ENOENT ? 0 : result;
}

/* Mark a stored position. */
static int
hold(struct thole *client, struct reader_position reader, bool *is_held, struct fault *fault)
{
    struct reader_position mark = reader_mark(&reader, MARK_HOLD);
    int result = ask(client, mark, THOLE_SET_POSITION, &mark.offset, fault);
    *is_held = result == 0;
    if (result == -ERANGE) { /* A leader of 0.9.0 would not wait anyway. */
        *fault = (struct fault){};
        return 0;
    }
    return result;
}

int archive_position_store(struct archive_position position,
                           uint64_t offset,
                           bool *is_held,
                           struct fault *fault)
{
    const struct reader_position reader = named(position, "");
    uint64_t stored = offset;
    int result = ask(position.client, reader, THOLE_SET_POSITION, &stored, fault);
    if (result == 0 && stored > offset) {
        fprintf(stderr,
                "warning: the position `%s` is at offset %" PRIu64 ", beyond this archive, and "
                "returns to %" PRIu64 ". If another reader has that name, give --position NAME\n",
                name_shown(position.name).text, stored, offset);
        result = ask(position.client, reader, THOLE_REWIND_POSITION, &offset, fault);
    }
    return result == 0 && position.holds ? hold(position.client, reader, is_held, fault) : result;
}

int archive_position_end_holds(struct archive_position position, struct fault *fault)
{
    const struct reader_position reader = named(position, "");
    const struct reader_position refused = named(position, MARK_REFUSED);
    int result = forget(position.client, reader_mark(&reader, MARK_HOLD), fault);
    return result != 0 ? result : forget(position.client, reader_mark(&refused, MARK_HOLD), fault);
}

int archive_position_mark_gap(struct archive_position position,
                              uint64_t offset,
                              bool is_new,
                              struct fault *fault)
{
    const struct reader_position mark = named(position, MARK_GAP);
    uint64_t marked = NO_OFFSET;
    if (!is_new) {
        (void)ask(position.client, mark, THOLE_GET_POSITION, &marked, fault);
    }
    return is_new || marked < offset
               ? ask(position.client, mark, THOLE_SET_POSITION, &offset, fault)
               : fault_errno(fault);
}

int archive_position_accept_gap(struct archive_position position, struct fault *fault)
{
    return forget(position.client, named(position, MARK_GAP), fault);
}

int archive_position_mark_refused(struct archive_position position,
                                  uint64_t log_start,
                                  struct fault *fault)
{
    const struct reader_position mark = named(position, MARK_REFUSED);
    uint64_t offset = NO_OFFSET;
    bool is_held = false;
    if (archive_position_get_refused(position, &offset, fault) == -ENOENT) {
        (void)ask(position.client, mark, THOLE_SET_POSITION, &log_start, fault);
    }
    return fault->code == 0 && position.holds ? hold(position.client, mark, &is_held, fault)
                                              : fault_errno(fault);
}

int archive_position_end_refusal(struct archive_position position, struct fault *fault)
{
    return forget(position.client, named(position, MARK_REFUSED), fault);
}
