/* examine_paths.c: find paths that carry small frames but not full ones: between this machine and
 * each node, and from the leader to each member. See examine.h.
 */
#include "engine/tools/cluster/examine.h"

#include "engine/base/clock.h"
#include "engine/base/level.h"

#define LOST_ROUNDS 3u /* Each sends five frames. */
#define PAUSE_NS    1000000
#define TEST_NS     (2ull * PATH_PAIRS_MAX * STREAM_PROBE_MIN_NS) /* To wait for a leader's test. */

static uint32_t smaller_of(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

/* Send a PATH of at least `bytes`. Versions before 0.3.0 never reply. */
static bool ask_path(
    struct query *query, uint8_t node, bool begins, uint32_t bytes, struct wire_path_reply *reply)
{
    struct wire_frame frame = {.header.kind = WIRE_PATH, .path.begins = begins};
    wire_pad(&frame, bytes);
    bool replied = query_exchange(query, node, QUERY_TIMEOUT_NS, &frame);
    *reply = frame.path_reply;
    return replied;
}

/* A lost frame counts only if the node answers a small one afterwards. */
static bool loses_frames(struct query *query, uint8_t node, uint32_t bytes)
{
    struct wire_path_reply reply;
    for (uint32_t i = 0; i < LOST_ROUNDS; i++) {
        if (ask_path(query, node, false, bytes, &reply) ||
            !ask_path(query, node, false, 0, &reply)) {
            return false;
        }
    }
    return true;
}

/* A client sends frames as large as its own MTU allows. */
static void
test_own_path(struct query *query, uint8_t node, uint32_t port_bytes, struct query_answer *answer)
{
    uint32_t own_bytes = query->nic->frame_bytes_max;
    uint32_t full_bytes = smaller_of(FRAME_BYTES_USUAL, smaller_of(port_bytes, own_bytes));
    answer->is_lossy = loses_frames(query, node, full_bytes);
    answer->is_narrow = !answer->is_lossy && own_bytes > full_bytes &&
                        (own_bytes > port_bytes || loses_frames(query, node, own_bytes));
}

/* The reply with the levels is large, so a lossy path may hide that a node knows PATH. */
static bool may_answer(const struct query_answer *answer)
{
    return answer->reachable && !answer->status.faulty && answer->stray == QUERY_NO_STRAY &&
           (answer->level_known == 0 || answer->level_known > LEVEL_MEMBERS);
}

/* Returns false if the node has stopped answering PATH. */
static bool
test_paths(struct query *query, uint8_t node, raft_set reachable, struct query_answer *answer)
{
    struct wire_path_reply reply;
    if (!ask_path(query, node, true, 0, &reply)) {
        return false;
    }
    test_own_path(query, node, reply.frame_bytes, answer);
    uint64_t end_ns = query_waited_ns(query) + TEST_NS;
    while (ask_path(query, node, false, 0, &reply)) {
        if ((reply.testing & reachable) == 0 || query_waited_ns(query) >= end_ns) {
            answer->lossy_peers = reply.lossy;
            answer->narrow_peers = reply.narrow;
            return true;
        }
        clock_sleep_ns(PAUSE_NS);
    }
    return false;
}

/* A large reply can silence a node: a packet socket repeats for ever what a veth refuses. */
void examine_paths(struct query *query, struct query_answer *answers)
{
    const struct config *config = query->config;
    raft_set reachable = query_select(config, answers, query_is_reachable);
    for (uint32_t i = 0; i < config->node_count; i++) {
        uint8_t node = config->nodes[i].id;
        if (may_answer(&answers[i]) && !test_paths(query, node, reachable, &answers[i])) {
            answers[i].reachable =
                query_status_again(query, 1ull << node, QUERY_TIMEOUT_NS, answers) != 0;
        }
    }
}
