/* append_fault.h: explains why `thole append` has stopped, which lines are in the log, and how to
 * continue. */
#ifndef ENGINE_CLI_APPEND_FAULT_H
#define ENGINE_CLI_APPEND_FAULT_H

#include "engine/cli/connect.h"
#include "engine/client/writer.h"

struct append_view {
    const struct connect *connect;
    const struct writer *writer;
    const char *session; /* NULL: without a name. */
    uint64_t first;      /* The number of line 1 in the session; 0: not known. */
    uint64_t timeout_ns;
    bool expects;      /* --expect was given: */
    uint64_t expected; /* The offset of line 1. */
    uint64_t acked;    /* Lines 1 to `acked` are in the log. */
    uint64_t doubted;  /* Lines after them up to this one may be in it. */
};

/* Set the fault for the outcome of the first line that was not acknowledged. */
void append_fault(const struct append_view *view,
                  const struct writer_outcome *outcome,
                  struct fault *fault);

/* Write which lines are in the log, which may be, and which are not, without a full stop. */
#define APPEND_WHERE_BYTES 160u
const char *append_where(const struct append_view *view, char *text);

/* Write how to continue without appending a line twice, without a full stop. */
#define APPEND_ADVICE_BYTES 192u
const char *append_advice(const struct append_view *view, char *text);

#endif
