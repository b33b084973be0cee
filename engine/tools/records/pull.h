/* pull.h: runs a read of the library for `thole read`, `thole tail` and `thole backup`, and prints
 * the records or passes them to the command. */
#ifndef ENGINE_TOOLS_RECORDS_PULL_H
#define ENGINE_TOOLS_RECORDS_PULL_H

#include "engine/tools/common/payload.h"
#include "engine/tools/records/connect.h"

struct pull {
    const char *path;
    bool json;
    /* `from` is THOLE_START unless a flag gives it. Without on_record the records are printed. */
    struct thole_read read;

    struct thole *client;
    struct fetch_view view; /* Where the log started and ended in pull_open(). */
    bool is_terminal;
    uint64_t config_read_ns; /* When is_other_cluster() last read the configuration. */
    char base64[PAYLOAD_BASE64_BYTES];
};

/* The flags of `read` and `tail`, for `children` of a command's parser, which at ARGP_KEY_INIT
 * passes its struct pull as child_inputs[0]. Refuses arguments, and requires a configuration. */
extern const struct argp_child pull_flags[];

/* Connect, and set pull->view. Returns 0, or non-zero with the fault set and nothing open.
 * Afterwards the caller may change the range of pull->read, and must close pull->client. */
MUST_USE int pull_open(struct pull *pull, struct fault *fault);

/* Deliver the records. Returns 0, or the code of the fault that it set. When it follows the log,
 * only a fault or a signal ends it. */
MUST_USE int pull_records(struct pull *pull, struct fault *fault);

#endif
