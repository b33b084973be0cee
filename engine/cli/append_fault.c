/* append_fault.c: see append_fault.h. */
#include "engine/cli/append_fault.h"

#include "engine/base/units.h"
#include "engine/client/unavailable.h"

#include <inttypes.h>
#include <stdio.h>

const char *append_where(const struct append_view *view, char *text)
{
    uint64_t line = view->acked + 1;
    const char *log = writer_log_changed(view->writer) ? " in the old log" : " in the log";
    char before[64] = "";
    if (view->acked == 1) {
        (void)snprintf(before, sizeof before, "line 1 is%s, ", log);
    } else if (view->acked > 1) {
        (void)snprintf(before, sizeof before, "lines 1 to %" PRIu64 " are%s, ", view->acked, log);
    }
    log = view->acked == 0 ? log : "";
    if (view->doubted < line) {
        (void)snprintf(text, APPEND_WHERE_BYTES, "%sline %" PRIu64 " and those after it are not%s",
                       before, line, log);
    } else if (view->doubted == line) {
        (void)snprintf(text, APPEND_WHERE_BYTES,
                       "%sline %" PRIu64 " may be%s, those after it are not", before, line, log);
    } else {
        (void)snprintf(text, APPEND_WHERE_BYTES,
                       "%slines %" PRIu64 " to %" PRIu64 " may be%s, those after them are not",
                       before, line, view->doubted, log);
    }
    return text;
}

const char *append_advice(const struct append_view *view, char *text)
{
    if (view->session == NULL) {
        (void)snprintf(
            text, APPEND_ADVICE_BYTES,
            "Check its end with `thole tail -c %.80s`; with --session NAME, repeated lines are "
            "not appended twice",
            view->connect->path);
    } else if (view->first == 0) {
        (void)snprintf(text, APPEND_ADVICE_BYTES, "Run it again with the same lines");
    } else {
        (void)snprintf(text, APPEND_ADVICE_BYTES,
                       "Run it again with the same lines and --session %s --first %" PRIu64
                       ": lines in the log are not appended twice",
                       view->session, view->first);
    }
    return text;
}

static void condition_fault(const struct append_view *view,
                            const struct writer_outcome *outcome,
                            const char *where,
                            struct fault *fault)
{
    uint64_t line = outcome->first_number + 1;
    if (view->expects) {
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64 " was refused: it expected offset %" PRIu64
                  ", and the log ended at %" PRIu64 "; %s",
                  line, view->expected + outcome->first_number, outcome->detail, where);
    } else {
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64 " was refused: its number %" PRIu64
                  " has failed an --expect before, and stays refused; %s. Continue with a higher "
                  "--first",
                  line, outcome->first_sequence, where);
    }
}

/* The session name is new, and the cluster can remember no more names. */
static void names_fault(const struct append_view *view,
                        const struct writer_outcome *outcome,
                        const char *where,
                        struct fault *fault)
{
    fault_set(
        fault, FAULT_FAILED,
        "session %s cannot be opened: the cluster remembers %" PRIu64
        " names, the most that it can; %s. `thole sessions -c %.80s` lists them, and with --end "
        "NAME ends an unused one",
        view->session, outcome->detail, where, view->connect->path);
}

/* The session was open, but exists no more. */
static void
session_fault(const struct append_view *view, uint64_t line, const char *where, struct fault *fault)
{
    const char *session = view->session == NULL ? "without a name" : view->session;
    const char *why = "it was ended with `thole sessions --end`, or the cluster forgot it for "
                      "newer ones, as it does at feature level 1";
    if (writer_log_changed(view->writer)) {
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64
                  " was refused: this is another log, without session %s: the cluster "
                  "was formatted anew meanwhile; %s",
                  line, session, where);
        return;
    }
    if (view->session == NULL) {
        why = "the cluster forgot it for newer ones";
    }
    fault_set(fault, FAULT_FAILED,
              "line %" PRIu64
              " was refused: session %s does not exist any more: %s; %s. Check the end of the log "
              "with `thole tail -c %.80s`",
              line, session, why, where, view->connect->path);
}

static void timeout_fault(const struct append_view *view, const char *where, struct fault *fault)
{
    char waited[UNITS_TEXT_BYTES];
    char advice[APPEND_ADVICE_BYTES];
    if (view->doubted > view->acked) {
        units_format_duration(view->timeout_ns, waited);
        fault_set(fault, FAULT_UNAVAILABLE, "not answered within %s: %s. %s", waited, where,
                  append_advice(view, advice));
        return;
    }
    struct fault why = {0};
    struct unavailable unavailable = {
        .waited_ns = view->timeout_ns,
        .unknown_leader = writer_unknown_leader(view->writer),
        .any_reply = writer_got_reply(view->writer),
    };
    unavailable_explain(&view->connect->config, view->connect->path, &unavailable, &why);
    fault_set(fault, why.code, "%s: %s", where, why.text);
}

void append_fault(const struct append_view *view,
                  const struct writer_outcome *outcome,
                  struct fault *fault)
{
    char where[APPEND_WHERE_BYTES];
    char advice[APPEND_ADVICE_BYTES];
    const char *session = view->session == NULL ? "without a name" : view->session;
    uint64_t line = outcome->first_number + 1;
    append_where(view, where);
    append_advice(view, advice);
    switch (outcome->status) {
    case WIRE_OK:
        timeout_fault(view, where, fault);
        return;
    case WIRE_FULL:
        if (outcome->detail != 0) {
            names_fault(view, outcome, where, fault);
            return;
        }
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64 " was refused: the log of a voter is full; %s. Make room: set "
                  "`retention` in [storage], so that old records are trimmed, or use `thole trim`",
                  line, where);
        return;
    case WIRE_CONDITION:
        condition_fault(view, outcome, where, fault);
        return;
    case WIRE_GAP:
        fault_set(fault, FAULT_FAILED,
                  "--first skips numbers: session %s expects %" PRIu64 " next; %s", session,
                  outcome->detail, where);
        return;
    case WIRE_FENCED:
        fault_set(fault, FAULT_FAILED,
                  "line %" PRIu64 " was refused: another writer has opened session %s; %s. %s, "
                  "after the other writer has ended",
                  line, session, where, advice);
        return;
    case WIRE_NO_SESSION:
        session_fault(view, line, where, fault);
        return;
    case WIRE_BUSY:
    case WIRE_NOT_LEADER:
    case WIRE_TRIMMED:
    case WIRE_FORGOTTEN:
    case WIRE_STATUS_COUNT:
        break;
    }
    ASSERT(false); /* The writer itself handles these. */
}
