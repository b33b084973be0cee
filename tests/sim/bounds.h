/* bounds.h: the bounds of all tables of the simulator, and its constants. */
#ifndef TESTS_SIM_BOUNDS_H
#define TESTS_SIM_BOUNDS_H

#include "storage/layout/layout.h"
#include "storage/layout/segment.h"
#include "tests/sim/checks/ledger.h"

#define SIM_NODES_MAX   7u
#define SIM_CLIENTS_MAX 4u
/* Each scripted client has a program. One more program uses the public library. */
#define SIM_LIBRARY_PROGRAM SIM_CLIENTS_MAX
#define SIM_PROGRAMS_MAX    (SIM_CLIENTS_MAX + 1u)
#define SIM_LIBRARY_PAYLOAD ((SIM_CLIENTS_MAX + SIM_LIBRARY_PROGRAM + 1ull) << SIM_NUMBER_SHIFT)
/* Endpoints: the nodes, then the scripted clients, the programs, and the unknown sender. */
#define SIM_FIRST_PROGRAM      (SIM_NODES_MAX + SIM_CLIENTS_MAX)
#define SIM_LIBRARY_ENDPOINT   (SIM_FIRST_PROGRAM + SIM_LIBRARY_PROGRAM)
#define SIM_UNKNOWN_SENDER     (SIM_FIRST_PROGRAM + SIM_PROGRAMS_MAX)
#define SIM_ENDPOINTS_MAX      (SIM_UNKNOWN_SENDER + 1u)
#define SIM_APPLICATIONS_MAX   10240u  /* Of latency/. Their endpoints follow the others. */
#define SIM_CAPTURED_MAX       32u     /* Frames that the unknown sender remembers. */
#define SIM_FRAMES_MAX         65536u  /* In flight in the network, late ones included. */
#define SIM_LATE_MAX           256u    /* Late duplicates in flight. */
#define SIM_RX_MAX             4096u   /* In the receive queue of one port. */
#define SIM_RX_FRAMES          256u    /* The same in a run with faults. */
#define SIM_EVENTS_MAX         524288u /* Planned at the same time. */
#define SIM_INDEX_MAX          65536u  /* Entries of one seed. */
#define SIM_CONFIGURATIONS_MAX 4096u
#define SIM_PORT               7000u /* Of a node that has not moved, and of clients. */
#define SIM_TERMS_MAX          16384u
#define SIM_READS_MAX          1024u /* The last reads of one client, whose replies are checked. */
#define SIM_OFFSETS_MAX        262144u
#define SIM_ANSWERS_MAX        20000u /* Replies of one poll. */
#define SIM_REQUEST_RECORDS    63u    /* In one request or call, apart from bursts. */
#define SIM_PROGRAM_RECORDS    (SIM_STREAM_RECORDS / SIM_PROGRAMS_MAX) /* Of one program. */
#define SIM_SEGMENTS_MIN       5u /* With fewer a log cannot be trimmed. */
#define SIM_SEGMENTS           8u
#define SIM_SEGMENT_BYTES      SEGMENT_BYTES_MIN
#define SIM_DISK_BYTES         (11u * 1024u * 1024u) /* With the ring of real_sizes.c. */
#define SIM_TIMED_DISK_BYTES   (256ull * 1024 * 1024)
#define SIM_DISK_PAGES         (SIM_DISK_BYTES / PAGE_BYTES)
#define SIM_MEMORY_BYTES       (256ull * 1024 * 1024) /* Address space of one replica. */
#define SIM_LARGEST_BYTES_MIN  (1024u * 1024u) /* Of a batch that counts as one of the largest. */
#define SIM_CLUSTER            0x9f3c0a4e5b6d7788ull
#define SIM_GROUP              0u
#define SIM_NEVER              UINT64_MAX
#define SIM_FLAG_BYTES         512u /* The flags that repeat a seed. */
#define SIM_SECTOR_BYTES       512u
#define SIM_START_NS           1000000000ull

#endif
