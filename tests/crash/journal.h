/* journal.h: the journal of a run: what the kernel requested of all disks and what they answered,
 * in one order.
 *
 * tests/crash/recorder.c appends an event for each request and each answer. tests/crash/replay.c
 * builds from them what a power cut would have left. A clock belongs to the journal: a shared page
 * whose first word counts the events. It rises before the answer leaves. So a program that reads
 * the clock after an acknowledgement gets a count that includes everything on which the
 * acknowledgement depends.
 *
 * Only the layout. Integers are the machine's own, because a journal does not outlive its run.
 */
#ifndef TESTS_CRASH_JOURNAL_H
#define TESTS_CRASH_JOURNAL_H

#include <stdint.h>

constexpr uint32_t JOURNAL_DISKS_MAX = 8;
constexpr uint32_t JOURNAL_CLOCK_BYTES = 4096;

enum journal_kind {
    JOURNAL_WRITE = 1, /* A request; `bytes` of data follow the event. */
    JOURNAL_WRITTEN,   /* The answer. The data is durable if the event has `dsync`. */
    JOURNAL_FLUSH,     /* A request. */
    /* The answer. Every write that was answered before the request is durable. */
    JOURNAL_FLUSHED,
};

struct journal_event {
    uint8_t kind;  /* enum journal_kind */
    uint8_t disk;  /* From 0. */
    uint8_t dsync; /* A write with O_DSYNC. */
    uint8_t reserved[5];
    uint64_t operation; /* From 1, over the whole run. An answer has the number of its request. */
    uint64_t offset;
    uint32_t bytes;
    uint32_t reserved_too;
};
static_assert(sizeof(struct journal_event) == 32, "no padding in an event");

/* An acknowledgement: the record `sequence` is at `offset`. The writer read `clock` after it
 * arrived. */
struct journal_ack {
    uint64_t sequence;
    uint64_t offset;
    uint64_t clock;
};

#endif
