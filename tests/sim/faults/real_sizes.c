/* real_sizes.c: the log has the memory of a real node, and rings that take the largest batch under
 * a retention. Other seeds are smaller, so that they wrap and read from disk after few events.
 *
 * Sizes alone do not fill the pipeline. The gate deepens only while commits take longer than
 * uploads, and opens fully only while the leader's disk is ahead of the quorum.
 */
#include "tests/sim/sim.h"

#include "engine/replica/shared/shared.h"

constexpr uint32_t REAL_MEMORY_BYTES = 4u * 1024u * 1024u; /* As in engine/node/node.c. */
constexpr uint32_t RING_FACTOR = 4;
constexpr uint32_t FULL_ENTRIES = UNCOMMITTED_CLIENT_MAX - UNCOMMITTED_SPARE;

static uint64_t seen_position; /* Where the leader's log ended at the last step. */

static uint64_t enlarged(uint64_t bytes)
{
    return bytes == UINT64_MAX ? bytes : bytes * RING_FACTOR;
}

void real_sizes_prepare_bulk(struct sim_swarm *swarm)
{
    swarm->large_batch_ppm = 700000;
    swarm->interrupted_ppm /= 8;
    swarm->client_count = SIM_CLIENTS_MAX - 1; /* The last endpoint may be the operator's. */
    swarm->request_gap_ns = swarm->election_min_ns / 10;
    swarm->names = 0;
    swarm->condition_ppm /= 4;
    swarm->loss_ppm /= 16;
    swarm->duplicate_ppm /= 16;
    swarm->slow_ppm /= 16;
    swarm->promise_crash_ppm /= 16;
    focus_enlarge_frames(swarm);
    swarm->delay_max_ns = 2 * swarm->delay_min_ns;
    swarm->disk_min_ns = swarm->election_min_ns / 12;
    swarm->disk_max_ns = swarm->election_min_ns / 10;
}

static void prepare(struct sim_swarm *swarm, struct prng *prng)
{
    seen_position = 0;
    swarm->log_memory_bytes = REAL_MEMORY_BYTES;
    swarm->segment_bytes = enlarged(swarm->segment_bytes);
    swarm->retention_bytes = enlarged(swarm->retention_bytes);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        swarm->own_retention_bytes[i] = enlarged(swarm->own_retention_bytes[i]);
    }
    swarm->largest_ppm = 300000;
    if (prng_below(prng, 4) > 0) {
        real_sizes_prepare_bulk(swarm);
    }
}

static void delay_followers(struct sim *sim, uint32_t leader)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (i != leader && sim->nodes[i].disk.stalled_until_ns <= sim->now_ns) {
            machine_stall_disk(sim, i, sim->swarm.election_max_ns);
        }
    }
}

static void watch(struct sim *sim)
{
    uint32_t leader = sim_newest_leader(sim, SIM_NODES_MAX);
    if (leader == SIM_NODES_MAX || sim->nodes[leader].replica->log.end_position == seen_position) {
        return;
    }
    const struct replica *replica = sim->nodes[leader].replica;
    struct replica_status status;
    replica_status(replica, &status);
    seen_position = replica->log.end_position;
    uint64_t bytes = seen_position - status.commit_position;
    /* A portion leaves one page of its entry to small records, and a last portion more. */
    bool is_full =
        status.last_index - status.commit_index >= FULL_ENTRIES && bytes > LARGE_BATCH_BYTES_MAX;
    sim->totals->covers.pipelines_deep += bytes > LOG_MEMORY_MIN / 2;
    sim->totals->covers.pipelines_full += is_full;
    if (replica->batcher.cutting.is_joined &&
        replica->batcher.gate.depth_bytes >= FULL_ENTRIES * ENTRY_BYTES_MAX) {
        delay_followers(sim, leader);
    }
}

/* clang-format off */
static const char *const states[] = {
    "largest_batches", "real_rings_wrapped", "pipelines_deep", "pipelines_full", "largest_goals",
    nullptr,
};
/* clang-format on */

const struct sim_fault real_sizes_fault = {
    .flag = "--real-sizes",
    .help = "logs have room for the largest batches, and for the deepest pipeline",
    .percent = 7,
    .implies = 1ull << FAULT_LARGE,
    .needs_three_nodes = true,
    .prepare = prepare,
    .watch = watch,
    .states = states,
};
