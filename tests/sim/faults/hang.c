/* hang.c: a disk stalls until its replica gives up. The node then polls only the disk, as in
 * node_disk_await(), and resumes when a request ends.
 *
 * The heartbeats of DISK_DEAD_NS would use up the events of a seed. So while faults occur, a
 * request seems that much older to the replica once it has passed a shorter limit.
 */
#include "tests/sim/sim.h"

#include "engine/replica/status/disk_stall.h"

static uint64_t limit_ns = SIM_NEVER; /* For the node that is being polled. */

uint64_t real_age_ns(struct stall *stall,
                     uint64_t now_ns,
                     uint64_t oldest_ns) __asm__("__real_stall_age_ns");
uint64_t hang_age_ns(struct stall *stall,
                     uint64_t now_ns,
                     uint64_t oldest_ns) __asm__("__wrap_stall_age_ns");

uint64_t hang_age_ns(struct stall *stall, uint64_t now_ns, uint64_t oldest_ns)
{
    uint64_t age_ns = real_age_ns(stall, now_ns, oldest_ns);
    return age_ns > limit_ns ? age_ns + DISK_DEAD_NS : age_ns;
}

/* The smallest ratio that a configuration file allows. */
static uint64_t dead_ns(const struct sim *sim)
{
    return 2 * sim->swarm.disk_stall_ns;
}

uint32_t hang_poll_replica(struct sim *sim, struct sim_node *node)
{
    struct sim_cover_counters *covers = &sim->totals->covers;
    bool has_waited = replica_awaits_disk(node->replica);
    if (has_waited && !replica_try_resume(node->replica)) {
        return 0;
    }
    limit_ns = sim_has(sim, FAULT_HANG) && !sim->calm ? dead_ns(sim) : SIM_NEVER;
    uint32_t work = replica_poll(node->replica, node_clock_ns(sim, node));
    limit_ns = SIM_NEVER;
    if (replica_awaits_disk(node->replica)) {
        SIM_TRACE(sim, "node %u waits for its disk", node->disk.node + 1);
        covers->disk_waits += !has_waited;
        covers->disk_waits_repeated += has_waited; /* Another request is still late. */
    } else if (has_waited && !node->write_failed) {
        SIM_TRACE(sim, "node %u resumes", node->disk.node + 1);
        covers->resumptions++;
    }
    return work;
}

void hang_end(struct sim *sim)
{
    for (uint32_t i = 0; i < sim->swarm.node_count; i++) {
        if (sim->nodes[i].state == SIM_UP && sim_has(sim, FAULT_HANG)) {
            queue_hasten(&sim->queue,
                         &(struct sim_event){.at_ns = sim->now_ns, .kind = SIM_DISK, .target = i});
        }
    }
}

static void act(struct sim *sim)
{
    machine_stall_disk(sim, faults_choose_victim(sim), 3 * dead_ns(sim));
}

const struct sim_fault hang_fault = {
    .flag = "--hang",
    .help = "a disk stalls until its node falls silent, and the node resumes later",
    .percent = 20,
    .weight_min = 4,
    .weight_max = 16,
    .act = act,
    .states = (const char *const[]){"disk_waits", "disk_waits_repeated", "resumptions", nullptr},
};
