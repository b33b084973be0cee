/* client_nodes.h: three nodes that answer the client of fuzz_client.c as a cluster would.
 *
 * They share one log, and commit at once. That makes an input a hundred times cheaper than with
 * replicas. Their replies are true, so the fuzzer can compare the client's results with this log.
 */
#ifndef TESTS_FUZZ_CLIENT_NODES_H
#define TESTS_FUZZ_CLIENT_NODES_H

#include "tests/fuzz/client_port.h"

constexpr uint64_t NODES_CLUSTER = 0x9f3c0a4e5b6d7788;
constexpr uint8_t NODES_COUNT = 3;
constexpr uint32_t NODES_REQUEST_BYTES_MAX = 160'000;
constexpr uint32_t NODES_READERS = 3; /* Their names are "0", "1" and "2". */

/* What is wrong with the nodes. */
enum nodes_trouble {
    TROUBLE_BUSY = 1,
    TROUBLE_FULL = 2,
    TROUBLE_NO_BUFFER = 4, /* Large requests stand in line. */
    TROUBLE_LAG = 8,       /* Followers learn of no further records. */
    TROUBLE_DEAD = 16,     /* Node 1 does not answer. The next bits are for the other nodes. */
};

struct nodes_record {
    uint64_t session;
    uint64_t sequence;
    uint64_t time_ns;
    const uint8_t *data;
    uint32_t bytes;
    bool continues;
};

/* Node 1 leads an empty log. `port` must stay valid. */
void nodes_open(struct port *port);

struct nic_address nodes_address(uint8_t node);

/* Answer the frames that have arrived, and continue the streams. */
void nodes_poll(void);

/* Whether a reply can contradict an earlier one, because of a forged frame or a new log. */
bool nodes_may_contradict(void);

/* The log. Trimmed records can still be looked up. */
uint64_t nodes_start(void);
uint64_t nodes_end(void);
const struct nodes_record *nodes_record(uint64_t offset);

/* ---- What happens to the cluster. ---- */

void nodes_set_troubles(uint8_t troubles);
void nodes_elect(uint8_t leader); /* 0: none. */
void nodes_restart(uint8_t node, bool has_old_disk);
void nodes_format(void);
void nodes_trim(uint64_t before);

/* Another client appends empty records, or opens a session. */
void nodes_append_others(uint32_t count);
void nodes_take_session(const char *name);

#endif
