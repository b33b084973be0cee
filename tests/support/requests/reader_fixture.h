/* reader_fixture.h: a reader on a log in memory and an image of its disk. Every reply passes
 * through the codec. */
#ifndef TESTS_SUPPORT_REQUESTS_READER_FIXTURE_H
#define TESTS_SUPPORT_REQUESTS_READER_FIXTURE_H

#include "engine/raft/terms.h"
#include "engine/replica/requests/reader.h"
#include "tests/support/loop_nic.h"

constexpr uint32_t CLUSTER = 77;
constexpr uint32_t IMAGE = 48u << 20;
constexpr uint32_t FRAME = 1472;
constexpr uint32_t LARGE = 40000;
constexpr uint32_t PER_ENTRY = 3;  /* Records in a small entry. */
constexpr uint32_t PER_FRAME = 10; /* Records of 100 bytes that fit a reply. */
constexpr uint32_t FIRST_TERM = 4;

struct fixture {
    struct mem mem;
    struct loop_net net;
    struct log log;
    struct terms terms;
    struct reader reader;
    struct outbox outbox;
    struct replica_counters counters;
    struct damaged_ranges damaged_ranges;
    struct replica_context context;
    uint8_t *image;
    struct wire_read_reply reply;
    bool misses_none; /* The next reply is to a search whose time no trimmed record has. */
    uint8_t payload[FRAME_BYTES_MAX];
    uint32_t payload_bytes;
    struct wire_frame frame; /* The last one received, without its payload. */
    uint64_t token;
    uint64_t incarnation; /* Of the client that sends and receives next. */
    uint64_t time_ns;     /* Of the next entry. */
    uint32_t disk_reads;
    uint64_t disk_bytes;
    uint16_t frame_bytes; /* The limit that the client names. */
};

int setup(void **state);

int teardown(void **state);

/* Byte `at` of the payload at `offset`. */
uint8_t expected_byte(uint64_t offset, uint32_t at);

/* Append one entry of `count` records to memory and disk, and commit it. */
void append_entry(struct fixture *f, uint32_t count, uint32_t record_bytes);

/* Append large entries until the first ones are no longer in memory. */
void add_beyond_memory(struct fixture *f);

void send_read(struct fixture *f, uint64_t offset, uint32_t skip);

/* Receive one reply. Returns false if there is none. */
bool receive_reply(struct fixture *f);

/* Assert that the reply has the records from `offset` on. */
void check_records(struct fixture *f, uint64_t offset, uint32_t count, uint32_t bytes);

/* Complete the disk reads that the reader wants now. Returns their number. */
uint32_t complete_reads(struct fixture *f);

/* One iteration of a replica whose disk is done by the next one. Returns false if a loop would
 * sleep now. */
bool serve(struct fixture *f);

/* Read a record. Returns how many disk reads that took. */
uint32_t request_record(struct fixture *f, uint64_t offset);

/* Append entries until no earlier one is in memory. */
void push_out_of_memory(struct fixture *f);

/* Remove what the log in memory knows of the entries on disk, as in a log that is large. */
void drop_index(struct fixture *f);

/* The log now begins with this entry. */
void trim_to(struct fixture *f, uint64_t index);

#endif
