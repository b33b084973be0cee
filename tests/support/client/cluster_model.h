/* cluster_model.h: a model of three nodes, for tests of reads.
 *
 * All nodes share one log in memory, with records of one session. Each node serves READs and
 * streams with a replica's reader. The test decides how much of the log each one knows.
 */
#ifndef TESTS_SUPPORT_CLIENT_CLUSTER_MODEL_H
#define TESTS_SUPPORT_CLIENT_CLUSTER_MODEL_H

#include "engine/replica/requests/reader.h"
#include "tests/support/client/model_nodes.h"

/* Of all records. */
constexpr uint64_t MODEL_SESSION = 40;
constexpr uint64_t MODEL_TERM = 1;

struct model_reader {
    struct reader reader;
    struct outbox outbox;
};

struct cluster_model {
    struct model_nodes nodes;
    /* By node id: how many of the newest records a node does not know to be committed. */
    uint64_t lag[MODEL_NODES + 1];
    uint64_t lost_count; /* No node has this many of the newest records any more. */
    uint64_t now_ns;
    struct mem mem;
    struct log log;
    struct model_reader readers[MODEL_NODES];
    struct replica_counters counters; /* Of all nodes together. */
    uint32_t read_requests;           /* The READs and READ_RANGEs that have arrived. */
    uint32_t linearizable_reads;
};

struct cluster_model *model_open(uint64_t seed);
void model_close(struct cluster_model *model);

/* Let the nodes process the frames that have arrived, and continue their streams. */
void model_step(struct cluster_model *model, uint64_t now_ns);

/* Commit a record of this length. Its content and its time follow from its offset. */
void model_append(struct cluster_model *model, uint32_t bytes);

/* The log now begins with the record at this offset. */
void model_trim(struct cluster_model *model, uint64_t offset);

/* Format the cluster anew, and start its nodes with an empty log. */
void model_format(struct cluster_model *model);

/* The length and the time of the record with this offset, and its byte at `at`. */
uint32_t model_record_bytes(const struct cluster_model *model, uint64_t offset);
uint64_t model_time_ns(uint64_t offset);
uint8_t model_byte(uint64_t offset, uint32_t at);

#endif
