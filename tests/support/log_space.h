/* log_space.h: fill the logs of three replicas, and isolate one of them. */
#ifndef TESTS_SUPPORT_LOG_SPACE_H
#define TESTS_SUPPORT_LOG_SPACE_H

#include "storage/layout/segment.h"
#include "tests/support/cmocka.h"
#include "tests/support/replica_world.h"

constexpr uint64_t SMALL_DISK_BYTES = 8ull << 20;
constexpr uint32_t LARGE_RECORD = 60000;

struct geometry geometry_of(uint64_t disk_bytes);
struct replica_status status_of(struct world *w, uint32_t node);

/* Append records one after the other until one is refused with `refusal`, or `most` were accepted.
 * Returns the number of accepted ones. */
uint32_t fill_until(struct world *w, uint32_t most, enum wire_status refusal);

/* The same until the log is full. */
uint32_t fill(struct world *w, uint32_t most);

/* Open this many named sessions, one after the other. */
void open_names(struct world *w, uint32_t count);

/* Check that all nodes have the same durable log. */
void check_in_step(struct world *w);

/* Transfer leadership to any other node. */
void transfer_away(struct world *w);

/* Ask the leader, also one that accepts no proposals. */
void ask_leader(struct world *w, struct wire_frame *frame);

/* Transfer leadership in a full log until a leader has no room for its no-op. */
void use_room_for_elections(struct world *w);

/* Repeat the request until it is no longer in progress. */
enum wire_position_outcome
change_position(struct world *w, enum wire_position_action action, struct reader_position reader);

/* Repeat the request, as `thole trim` does. */
enum wire_trim_outcome trim_before(struct world *w, uint64_t before);

/* Check that the leader answers what a backup needs: a linearizable read, sessions and positions.
 */
void check_serves_reads(struct world *w, uint64_t end_offset);

/* Lose all frames from and to a node; WORLD_NODES: none. */
void isolate(struct world *w, uint32_t node);

/* Isolate node 2 after another node has accepted leadership. */
void isolate_second(struct world *w);

#endif
