/* record_print.h: prints records on stdout, and reads the period that selects them. It does not
 * know whether they come from a cluster or from a file. */
#ifndef ENGINE_TOOLS_RECORDS_RECORD_PRINT_H
#define ENGINE_TOOLS_RECORDS_RECORD_PRINT_H

#include "engine/client/thole.h"
#include "engine/tools/common/option.h"

#define RECORD_TIME_HELP                                                                           \
    "TIME is a duration before now (10min, '2 days ago'), or a date (yesterday, 14:30, "           \
    "2026-12-28, 'Dec 28 2:30pm', 2026-12-28T14:30:00Z). Without a zone it is local time, and "    \
    "the earlier one if that occurs twice. "                                                       \
    "Records from before feature level 4 have no time, and count as older than any."

/* The value of --since or --until, into a uint64_t. */
option_reader record_read_time;

/* Refuse a period that ends before it begins. 0 means no limit. Returns 0 or -errno. */
MUST_USE int record_check_period(uint64_t since_ns, uint64_t until_ns, struct fault *fault);

/* Choose the form of the records. Call it before the first output. */
void record_print_begin(bool json);

/* Add the fingerprint of each record to its JSON. */
void record_print_fingerprints(void);

/* Add the number of each record in its session, if it has one. */
void record_print_sequences(void);

/* Print one record. A backup has no terms, so JSON leaves out a term of 0. */
void record_print(const struct thole_item *record);

/* Flush stdout. Returns 0, or -errno if any record could not be written. */
int record_print_flush(struct fault *fault);

#endif
