/* read_table.h: the reads in progress at one node: streams, and READs that wait.
 *
 * Each read is in the queue of what it waits for, so serving one costs the same however many others
 * wait. It is also found by a hash, and by the time at which it expires.
 *
 * Must not know the log or frames.
 */
#ifndef ENGINE_REPLICA_REQUESTS_READ_TABLE_H
#define ENGINE_REPLICA_REQUESTS_READ_TABLE_H

#include "engine/replica/requests/read_cursor.h"

#include <stdint.h>
#include <sys/queue.h>

enum read_kind {
    READ_SINGLE, /* A READ: one frame. */
    READ_STREAM, /* The main stream of a client. */
    READ_ONCE,   /* A stream that repairs a hole. */
};

/* What a read waits for. */
enum read_queue {
    READ_QUEUE_TURN,
    READ_QUEUE_DISK,
    READ_QUEUE_CACHE,  /* A block or a search that it may use. */
    READ_QUEUE_COMMIT, /* It is at the committed end. */
    READ_QUEUE_PACE,   /* Its `due_ns`. */
    READ_QUEUE_CLIENT, /* It has no credit, or has delivered its range. */
    READ_QUEUE_COUNT
};

/* Where the replies to a read go. */
struct read_client {
    uint64_t incarnation;
    uint64_t token;
    struct nic_address address;
};

struct active_read {
    enum read_kind kind;
    struct read_client client;
    uint64_t hash; /* Of the client, and of the token unless the kind is READ_STREAM. */
    struct read_cursor cursor;
    bool marks_batches;
    bool takes_large;
    uint32_t frame_bytes;
    uint32_t number;     /* Of the last frame with records. It wraps. */
    uint32_t credit_end; /* The number of the last frame that the client has room for. */
    uint64_t due_ns;     /* It sends nothing earlier. */

    /* These belong to the table. */
    enum read_queue queue;
    uint64_t expires_ns; /* UINT64_MAX: never. */
    TAILQ_ENTRY(active_read) in_queue;
    TAILQ_ENTRY(active_read) in_timers;
    struct active_read *next; /* In its bucket, or among the free ones. */
};

TAILQ_HEAD(read_list, active_read);

/* It must not move after read_table_init(). */
struct read_table {
    struct active_read *reads; /* ACTIVE_READS_MAX */
    struct active_read **buckets;
    struct active_read *free;
    uint32_t touched_count; /* The reads from this one on were never used. */
    uint32_t count;
    uint32_t single_count;
    uint32_t queue_counts[READ_QUEUE_COUNT];
    struct read_list queues[READ_QUEUE_COUNT];
    /* All READs live equally long, and so do all streams: both lists are sorted. */
    struct read_list single_timers;
    struct read_list stream_timers;
};

uint64_t read_table_memory_bytes(void);
void read_table_init(struct read_table *table, struct mem *mem);

/* The read with the kind, hash and client of `key`, or nullptr. The token of a READ_STREAM may
 * differ. */
struct active_read *read_table_find(const struct read_table *table, const struct active_read *key);

/* Add a copy of `read` to READ_QUEUE_CLIENT, and start its timer. Returns nullptr if there is no
 * room.
 */
struct active_read *
read_table_add(struct read_table *table, const struct active_read *read, uint64_t now_ns);

void read_table_remove(struct read_table *table, struct active_read *read);

/* Move a read to the end of a queue. */
void read_table_move(struct read_table *table, struct active_read *read, enum read_queue queue);

static inline struct active_read *read_table_first(const struct read_table *table,
                                                   enum read_queue queue)
{
    return TAILQ_FIRST(&table->queues[queue]);
}

static inline struct active_read *read_table_next(const struct active_read *read)
{
    return TAILQ_NEXT(read, in_queue);
}

/* Start the timer of a read again. */
void read_table_renew(struct read_table *table, struct active_read *read, uint64_t now_ns);

/* When the next timer ends; UINT64_MAX: none runs. */
uint64_t read_table_deadline_ns(const struct read_table *table);

/* Stop a timer that has ended, and return its read. Returns nullptr if there is none. */
struct active_read *read_table_expired(struct read_table *table, uint64_t now_ns);

#endif
