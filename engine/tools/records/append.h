/* append.h: the state of `thole append`. cmd_append.c passes lines to the library,
 * append_outcomes.c prints their offsets, append_repeats.c warns of repeated lines, and
 * append_fault.c explains why the command has stopped. */
#ifndef ENGINE_TOOLS_RECORDS_APPEND_H
#define ENGINE_TOOLS_RECORDS_APPEND_H

#include "engine/tools/records/connect.h"
#include "engine/tools/records/json_batch.h"
#include "engine/tools/records/lines.h"

#define APPEND_LINES_MAX    LARGE_BATCH_RECORDS_MAX   /* Without a printed outcome. */
#define APPEND_TEXT_BYTES   65536u                    /* Of offsets, for one write to stdout. */
#define APPEND_RECENT_LINES (2ull * APPEND_LINES_MAX) /* A message names no older line. */

struct append {
    struct thole_settings settings;
    uint64_t first;    /* The number of line 1 in the session; 0: not known yet. */
    uint64_t expected; /* With `expects`: the offset of line 1. */
    bool expects;
    bool atomic; /* All lines are one batch. */
    bool json;
    bool from_json;
    bool checks_repeats;
    bool accepts_differences;
    struct thole *client;

    struct lines lines;
    struct json_batch batch;
    const char
        *wrong; /* With from_json: what is wrong with line `decoded`, which ends the input. */
    uint64_t decoded;
    uint64_t blank_count; /* Of those lines. The counts below leave them out. */
    uint64_t blanks_before[APPEND_RECENT_LINES];        /* A ring, by such a count. */
    struct client_record records[APPEND_LINES_MAX + 1]; /* The lines that were read last. */
    uint32_t record_count;
    uint32_t record_next;  /* The first of them that the library has not accepted. */
    uint64_t large_number; /* Of the line that exceeds the limits of THOLE_LARGE=off; 0: none. */

    uint64_t accepted;     /* Lines that the library has accepted. */
    uint64_t settled;      /* Lines whose outcome is processed. */
    uint64_t acked;        /* Lines 1 to `acked` are in the log. */
    uint64_t last_unknown; /* The lines after them up to this one may be in it. */
    bool failed;
    struct thole_completion failure; /* Of the line after `acked`. */
    uint64_t unlocated_end; /* The lines after `acked` up to this one have lost their offsets. */

    /* The first lines that differ from the log, and that were not compared with it; 0: none. */
    uint64_t different_line;
    uint64_t uncompared_line;
    bool has_warned;

    char text[APPEND_TEXT_BYTES]; /* Whole lines that are not written yet. */
    uint32_t text_bytes;
};

/* With either flag, a repeated line may lack its offset. */
static inline bool append_has_repeat_flag(const struct append *append)
{
    return append->checks_repeats || append->accepts_differences;
}

/* Process the outcomes that have arrived. Returns how many. */
uint32_t append_settle(struct append *append);

/* Follow the library's comparison of repeated lines. Print the warnings about them once: when the
 * comparison is over, or else when the command `ends`. */
void append_watch_repeats(struct append *append, bool ends);

/* Write the offsets to stdout. The caller checks ferror(). */
void append_flush(struct append *append);

/* The line of the input that has the record with this number, both from 1. */
uint64_t append_line_of(const struct append *append, uint64_t number);

/* The same for a number in the session. */
uint64_t append_line_of_sequence(const struct append *append, uint64_t sequence);

/* Set the fault for append->failure, or else for a line that is too long or wrong. It says which
 * lines are in the log, and how to continue. */
void append_fault(const struct append *append, struct fault *fault);

#endif
