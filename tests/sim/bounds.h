/* bounds.h: the bounds of all tables of the simulator, and its constants. */
#ifndef TESTS_SIM_BOUNDS_H
#define TESTS_SIM_BOUNDS_H

#include "storage/layout/layout.h"
#include "storage/layout/segment.h"
#include "tests/sim/checks/ledger.h"

constexpr uint32_t SIM_NODES_MAX = 7;
constexpr uint32_t SIM_CLIENTS_MAX = 4;
/* Each scripted client has a program. One more program uses the public library. */
constexpr uint32_t SIM_LIBRARY_PROGRAM = SIM_CLIENTS_MAX;
constexpr uint32_t SIM_PROGRAMS_MAX = SIM_CLIENTS_MAX + 1u;
constexpr uint64_t SIM_LIBRARY_PAYLOAD = (SIM_CLIENTS_MAX + SIM_LIBRARY_PROGRAM + 1ull)
                                         << SIM_NUMBER_SHIFT;
/* Endpoints: the nodes, then the scripted clients, the programs, and the unknown sender. */
constexpr uint32_t SIM_FIRST_PROGRAM = SIM_NODES_MAX + SIM_CLIENTS_MAX;
constexpr uint32_t SIM_LIBRARY_ENDPOINT = SIM_FIRST_PROGRAM + SIM_LIBRARY_PROGRAM;
constexpr uint32_t SIM_UNKNOWN_SENDER = SIM_FIRST_PROGRAM + SIM_PROGRAMS_MAX;
constexpr uint32_t SIM_ENDPOINTS_MAX = SIM_UNKNOWN_SENDER + 1u;
/* Of latency/. Their endpoints follow the others. */
constexpr uint32_t SIM_APPLICATIONS_MAX = 10240;
constexpr uint32_t SIM_CAPTURED_MAX = 32;   /* Frames that the unknown sender remembers. */
constexpr uint32_t SIM_FRAMES_MAX = 65536;  /* In flight in the network, late ones included. */
constexpr uint32_t SIM_LATE_MAX = 256;      /* Late duplicates in flight. */
constexpr uint32_t SIM_RX_MAX = 4096;       /* In the receive queue of one port. */
constexpr uint32_t SIM_RX_FRAMES = 256;     /* The same in a run with faults. */
constexpr uint32_t SIM_EVENTS_MAX = 524288; /* Planned at the same time. */
constexpr uint32_t SIM_INDEX_MAX = 65536;   /* Entries of one seed. */
constexpr uint32_t SIM_CONFIGURATIONS_MAX = 4096;
constexpr uint32_t SIM_PORT = 7000; /* Of a node that has not moved, and of clients. */
constexpr uint32_t SIM_TERMS_MAX = 16384;
/* The last reads of one client, whose replies are checked. */
constexpr uint32_t SIM_READS_MAX = 1024;
constexpr uint32_t SIM_OFFSETS_MAX = 262144;
constexpr uint32_t SIM_ANSWERS_MAX = 20000;  /* Replies of one poll. */
constexpr uint32_t SIM_REQUEST_RECORDS = 63; /* In one request or call, apart from bursts. */
/* Of one program. */
constexpr uint32_t SIM_PROGRAM_RECORDS = SIM_STREAM_RECORDS / SIM_PROGRAMS_MAX;
constexpr uint32_t SIM_SEGMENTS_MIN = 5; /* With fewer a log cannot be trimmed. */
constexpr uint32_t SIM_SEGMENTS = 8;
constexpr uint32_t SIM_SEGMENT_BYTES = SEGMENT_BYTES_MIN;
constexpr uint32_t SIM_DISK_BYTES = 11u * 1024u * 1024u; /* With the ring of real_sizes.c. */
constexpr uint64_t SIM_TIMED_DISK_BYTES = 256ull * 1024 * 1024;
constexpr uint32_t SIM_DISK_PAGES = SIM_DISK_BYTES / PAGE_BYTES;
constexpr uint64_t SIM_MEMORY_BYTES = 256ull * 1024 * 1024; /* Address space of one replica. */
/* Of a batch that counts as one of the largest. */
constexpr uint32_t SIM_LARGEST_BYTES_MIN = 1024u * 1024u;
constexpr uint64_t SIM_CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint32_t SIM_GROUP = 0;
constexpr uint64_t SIM_NEVER = UINT64_MAX;
constexpr uint32_t SIM_FLAG_BYTES = 512; /* The flags that repeat a seed. */
constexpr uint32_t SIM_SECTOR_BYTES = 512;
constexpr uint64_t SIM_START_NS = 1'000'000'000;

#endif
