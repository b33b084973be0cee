/* record_reader.h: runs a read of the library for the commands that print or copy records.
 *
 * It flushes stdout whenever it waits, and fails if stdout does. It does not know what the command
 * does with a record.
 */
#ifndef ENGINE_TOOLS_RECORDS_RECORD_READER_H
#define ENGINE_TOOLS_RECORDS_RECORD_READER_H

#include "engine/tools/common/record_mark.h"
#include "engine/tools/records/connect.h"

struct record_reader {
    const char *path;
    struct thole_range range; /* record_reader_open() sets its size. */
    uint64_t previous; /* For thole_reader_expect(). It counts for the next read that begins. */
    bool (*on_record)(void *context, const struct thole_item *item); /* False ends the read. */
    void *context;
    uint64_t timeout_ns;   /* Without progress; 0: the default. */
    bool lacks_stale_flag; /* The command has no --stale, so no error advises it. */

    struct thole *client;
    struct thole_reader *reader;
    struct thole_bounds bounds;
    uint64_t timed_out_ns;   /* When a read that follows the log last timed out; 0: never. */
    uint64_t config_read_ns; /* When the configuration was last read. */
    uint64_t status_due_ns;  /* When has_all_accepted() may ask again. */
};

/* Connect, and set reader->bounds. Returns 0, or non-zero with the fault set and nothing open.
 * Afterwards the caller may narrow reader->range, and must close reader->client. */
MUST_USE int record_reader_open(struct record_reader *reader, struct fault *fault);

/* The two steps of that. The second may be repeated: it replaces the read by one of reader->range,
 * and leaves the client open if it fails. They return 0 or -errno. */
MUST_USE int record_reader_connect(struct record_reader *reader, struct fault *fault);
MUST_USE int record_reader_begin(struct record_reader *reader, struct fault *fault);

/* The log that has given the reader its bounds. */
struct record_origin record_reader_origin(const struct record_reader *reader);

/* Warn about a period that is valid, but that people seldom mean. */
void record_warn_empty_period(const struct thole_range *period);

/* In an outage: fail if the configuration file names another cluster by now, whose nodes do not
 * answer requests to the old one. Returns 0 or -errno. */
MUST_USE int
record_reader_check_cluster(struct record_reader *reader, uint64_t now_ns, struct fault *fault);

/* Wait for the bounds of another reader of the client. Returns 0 or -errno. */
MUST_USE int record_reader_bounds(struct thole *client,
                                  struct thole_reader *reader,
                                  struct thole_bounds *bounds,
                                  struct fault *fault);

/* Deliver the records. Returns 0 or -errno. When it follows the log, only a fault, a signal or the
 * end of the period ends it. */
MUST_USE int record_reader_deliver(struct record_reader *reader, struct fault *fault);

#endif
