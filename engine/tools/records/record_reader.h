/* record_reader.h: runs a read of the library for `thole read`, `thole tail` and `thole backup`.
 *
 * It flushes stdout whenever it waits, and fails if stdout does. It does not know what the command
 * does with a record.
 */
#ifndef ENGINE_TOOLS_RECORDS_RECORD_READER_H
#define ENGINE_TOOLS_RECORDS_RECORD_READER_H

#include "engine/tools/records/connect.h"

struct record_reader {
    const char *path;
    struct thole_read read;
    struct thole_period period;

    struct thole *client;
    struct fetch_view view;  /* Where the log started and ended in record_reader_open(). */
    uint64_t config_read_ns; /* When is_other_cluster() last read the configuration. */
    uint64_t status_due_ns;  /* When has_all_accepted() may ask again. */
};

/* Connect, and set reader->view. Returns 0, or non-zero with the fault set and nothing open.
 * Afterwards the caller may change the range of reader->read, and must close reader->client. */
MUST_USE int record_reader_open(struct record_reader *reader, struct fault *fault);

/* Deliver the records. Returns 0, or the code of the fault that it set. When it follows the log,
 * only a fault, a signal or the end of the period ends it. */
MUST_USE int record_reader_deliver(struct record_reader *reader, struct fault *fault);

#endif
