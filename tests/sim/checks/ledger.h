/* ledger.h: a model of records and sessions, which reads the committed log and shares no code with
 * the engine. Nodes and replies to clients are checked against it.
 *
 * A stream is the records of one session, or those that one client appends without a session.
 * Session and number identify a record. For each record the ledger knows what the newest writer
 * sent before the log decided, on which condition, and the decision.
 */
#ifndef TESTS_SIM_CHECKS_LEDGER_H
#define TESTS_SIM_CHECKS_LEDGER_H

#include "engine/base/limits.h"

#include <stdint.h>

constexpr uint32_t SIM_STREAMS_MAX = 4096;
constexpr uint32_t SIM_INCARNATIONS_MAX = 4096;
constexpr uint32_t SIM_REGISTERS_MAX = 8192;
constexpr uint32_t SIM_CHUNK_RECORDS = 64;
constexpr uint32_t SIM_CHUNKS_MAX = 8192;
constexpr uint32_t SIM_STREAM_RECORDS = 131072;
constexpr uint32_t SIM_STREAM_CHUNKS = SIM_STREAM_RECORDS / SIM_CHUNK_RECORDS;
/* Sequence of a record without a session: client + 1 above these bits, its number below. */
constexpr uint32_t SIM_NUMBER_SHIFT = 32;
/* The payload numbers of a large batch have one of these bits: its records are huge, or many. */
constexpr uint64_t SIM_PAYLOAD_HUGE = 1ull << 62;
constexpr uint64_t SIM_PAYLOAD_MANY = 1ull << 61;
/* Or these bits hold the length of its only record. */
constexpr uint32_t SIM_LENGTH_SHIFT = 40;
constexpr uint64_t SIM_PAYLOAD_LENGTH = SIM_PAYLOAD_MANY - (1ull << SIM_LENGTH_SHIFT);
constexpr uint64_t SIM_PAYLOAD_LARGE = SIM_PAYLOAD_HUGE | SIM_PAYLOAD_MANY | SIM_PAYLOAD_LENGTH;
static_assert(LARGE_RECORD_BYTES_MAX <= SIM_PAYLOAD_LENGTH >> SIM_LENGTH_SHIFT, "any length fits");

/* What the log decided about a record. */
enum sim_outcome { SIM_UNDECIDED, SIM_APPENDED, SIM_REFUSED_RECORD };

/* The reply to a record without a session, or a writer's rejection; it never changes. */
enum sim_reply { SIM_NO_REPLY, SIM_REPLY_OK, SIM_REPLY_REFUSED };

struct sim_record {
    uint64_t offset;  /* Appended: its offset. Refused: the tail at that time. */
    uint64_t payload; /* See record.c. */
    uint64_t expected_offset;
    uint32_t epoch;      /* Of the writer that sent this payload. */
    uint16_t batch_rest; /* This many records of its batch follow it. */
    uint8_t outcome;
    uint8_t reply;
    bool sent;
    bool conditional;
    bool has_plain_copy;
    bool answered; /* A client got the final reply. */
};

/* Consecutive records with one outcome, as the session table keeps them. */
struct sim_run {
    uint64_t offset;
    uint32_t count;
    bool refused;
};

struct sim_stream {
    uint64_t session; /* 0: none. */
    uint64_t next_sequence;
    uint64_t sent_end; /* One above the highest number sent. */
    uint64_t used_index;
    uint32_t epoch;
    uint32_t newest_register; /* Its last registration, in `registers`. */
    uint32_t digest;          /* Checksum of the session, as every replica stores it. */
    bool ended;               /* It was ended or evicted. */
    bool end_is_requested;    /* By an operator. */
    uint8_t name_bytes;
    uint8_t run_count;
    uint8_t name[SESSION_NAME_MAX];
    struct sim_run runs[SESSION_RUNS_MAX];
    uint16_t chunks[SIM_STREAM_CHUNKS]; /* Chunks of `records`; 0: none yet. */
};

struct sim_register {
    uint64_t owner;
    uint64_t next_sequence; /* Next number of the session at that time. */
    uint32_t epoch;
    uint32_t previous; /* The previous registration of the session; 0: none. */
};

/* One incarnation of a client, known by its random id and its number. */
struct sim_incarnation {
    uint64_t owner;       /* The client's id. Its low half is the number of the incarnation. */
    uint64_t open_epochs; /* Bit n: it requested its session with epoch n (63: or a later one). */
    uint64_t end_token;   /* Of its last END. */
    uint32_t endpoint;
    uint32_t first_relative; /* The first incarnation of a program that may fork; 0: none. */
    bool asks_for_relative;  /* It has asked whether a relative owns its session. */
    bool requests_end;       /* Of a session with its name. */
    bool contends;           /* For the lock, which chooses ids and owners itself. */
    uint8_t name_bytes;
    uint8_t name[SESSION_NAME_MAX];
};

struct sim_offset {
    uint64_t session;
    uint64_t sequence;
    uint64_t payload;
    uint64_t term;
    uint64_t time_ns;
    bool continues;
};

struct sim_ledger {
    uint64_t offset_end; /* One above the last committed record. */
    /* The record that must get the next offset, in the same entry: it continues a batch. */
    uint64_t batch_payload;
    bool batch_is_open;
    uint32_t stream_count;
    uint32_t register_count;
    uint32_t incarnation_count;
    uint32_t chunk_count;
    uint32_t slot_count;
    uint32_t table_sum;              /* Sum of the digests of all sessions. */
    uint16_t slots[SIM_STREAMS_MAX]; /* Streams whose session exists. */
    struct sim_stream streams[SIM_STREAMS_MAX];
    struct sim_register registers[SIM_REGISTERS_MAX];
    struct sim_incarnation incarnations[SIM_INCARNATIONS_MAX];
    struct sim_record records[SIM_CHUNKS_MAX][SIM_CHUNK_RECORDS];
};

#endif
