/* refusal_report.h: prints why a group refuses its clients: for a full log, or for their keys.
 *
 * Any sender can cause refusals, so each subject has a limit on its rate. A line that is not due
 * yet comes later. Must not know the replica or a clock.
 */
#ifndef ENGINE_NODE_REFUSAL_REPORT_H
#define ENGINE_NODE_REFUSAL_REPORT_H

#include <stdint.h>
#include <stdio.h>

/* The least times between two lines that the log is full, and between two about the same kind of
 * refusal. A client with a wrong key may go on for days. */
constexpr uint64_t FULL_REPORT_INTERVAL_NS = 10'000'000'000;
constexpr uint64_t REFUSAL_REPORT_INTERVAL_NS = 60'000'000'000;

enum refusal_kind {
    REFUSAL_UNKNOWN_KEY,
    REFUSAL_NO_KEY,
    REFUSAL_NO_ROOM,
    REFUSAL_KINDS,
};

struct refusal_sample {
    bool leads; /* Only a leader knows whether the log is full. */
    bool is_full;
    uint64_t counts[REFUSAL_KINDS]; /* Since the start. */
};

struct refusal_report {
    /* The caller sets these, and zeros the rest. */
    FILE *out;
    uint8_t self;

    struct refusal_sample printed;
    bool was_full; /* In the latest sample. */
    uint64_t full_due_ns;
    uint64_t due_ns[REFUSAL_KINDS];
};

void refusal_report_update(struct refusal_report *report,
                           const struct refusal_sample *sample,
                           uint64_t now_ns);

#endif
