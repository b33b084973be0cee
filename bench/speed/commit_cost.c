/* commit_cost.c: the load whose instructions bench/cost counts.
 *
 *     commit-cost BYTES OUTSTANDING RECORDS plain|keys
 *
 * One thread steps a client of thole.h and three replicas over DPDK's ring, with frames for an MTU
 * of 1500. The clock is virtual, so the work does not depend on the machine's speed. With
 * OUTSTANDING 0 each role polls RECORDS times and finds nothing. The program prints the number of
 * records or polls since begin_counting().
 *
 * bench/cost names that function and cost_*() to callgrind.
 */
#define _GNU_SOURCE /* MAP_ANONYMOUS */
#include "engine/base/clock.h"
#include "engine/client/thole_embed.h"
#include "engine/keys/port_keys.h"
#include "engine/replica/replica.h"
#include "net/dpdk/nic_dpdk_ring.h"
#include "storage/disks/disk_memory.h"
#include "storage/layout/format.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>

#define CLUSTER          0x7401eu
#define NODE_COUNT       3u
#define LOG_BYTES        (256u << 20)
#define LOG_MEMORY_BYTES (4u << 20)
#define WALL_OFFSET_NS   (1800000000 * CLOCK_NS_PER_S)
#define ELECTION_NS      (2 * CLOCK_NS_PER_S) /* The cluster has a leader after this time. */
#define ELECTION_STEP_NS 500000u
#define ROUND_NS         10000u /* Of one round with records, and of an empty one. */
#define EMPTY_ROUND_NS   100u
#define WARMUP_ROUNDS    100u /* In which the writer's window grows. */
#define ROUNDS_MAX       10000000u
#define OUTCOMES_MAX     256u

/* The compiler neither inlines nor renames such a function. meson.build forbids copies of it. */
#define NAMED __attribute__((noinline, used))

struct rig {
    struct nic *nics[NODE_COUNT + 1]; /* The last one is the client's. */
    struct mem mems[NODE_COUNT];
    struct replica *replicas[NODE_COUNT]; /* After the election the first one leads. */
    struct thole *client;
    struct fault fault;
    uint64_t record_bytes;
    uint64_t outstanding_max;
    uint64_t appended_count;
    uint64_t committed_count;
    uint8_t payload[RECORD_BYTES_MAX];
};

static const struct nic_address addresses[NODE_COUNT + 1] = {
    {0x0a000001, 7001}, {0x0a000002, 7001}, {0x0a000003, 7001}, {0x0a000009, 7009}};

static uint64_t virtual_ns = CLOCK_NS_PER_S;
static const struct disk_ops *memory_ops;

/* The linker passes the project's calls of clock_gettime() here. DPDK keeps the real clock. */
int virtual_clock(clockid_t clock, struct timespec *now) __asm__("__wrap_clock_gettime");
int virtual_clock(clockid_t clock, struct timespec *now)
{
    uint64_t now_ns = virtual_ns + (clock == CLOCK_REALTIME ? WALL_OFFSET_NS : 0);
    *now = (struct timespec){(time_t)(now_ns / CLOCK_NS_PER_S), (long)(now_ns % CLOCK_NS_PER_S)};
    return 0;
}

static void require(bool holds, const char *failure)
{
    if (!holds) {
        fprintf(stderr, "commit-cost: %s\n", failure);
        exit(1);
    }
}

/* ---- What callgrind counts. ---- */

NAMED static void begin_counting(void)
{
    __asm__ volatile("");
}

/* Append up to `outstanding_max` records, poll once, and check the outcomes. */
NAMED static void cost_client(struct rig *rig, uint64_t outstanding_max)
{
    uint64_t tag = rig->appended_count;
    const uint64_t end = rig->committed_count + outstanding_max;
    while (tag < end && thole_append(rig->client, rig->payload, rig->record_bytes, tag) == 0) {
        tag++;
    }
    rig->appended_count = tag;
    for (int waiting = thole_poll(rig->client, 0); waiting > 0;) {
        struct thole_completion outcomes[OUTCOMES_MAX];
        uint32_t count = thole_next(rig->client, outcomes, OUTCOMES_MAX);
        require(count > 0, "an event was no outcome");
        /* The only writer of a log has committed all earlier records if this offset is right. */
        const struct thole_completion *last = &outcomes[count - 1];
        rig->committed_count += count;
        require(last->outcome == THOLE_COMMITTED && last->offset == last->tag &&
                    last->tag + 1 == rig->committed_count,
                "a record was not committed at its offset");
        waiting -= (int)count;
    }
}

NAMED static uint32_t cost_leader(struct rig *rig)
{
    return replica_poll(rig->replicas[0], virtual_ns);
}

NAMED static uint32_t cost_follower(struct rig *rig, uint32_t number)
{
    return replica_poll(rig->replicas[number], virtual_ns);
}

/* Callgrind leaves this function out, because a real disk copies the bytes itself. */
NAMED static uint32_t cost_disk(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    return memory_ops->submit(disk, ios, count);
}

/* ---- Rounds. ---- */

/* One commit. Each event gets a poll of its own, as it does between machines. */
static void commit_one(struct rig *rig)
{
    cost_client(rig, 1);
    (void)cost_leader(rig); /* It receives the request. */
    (void)cost_leader(rig); /* Its own write completes. */
    for (uint32_t i = 1; i < NODE_COUNT; i++) {
        (void)cost_follower(rig, i);
        (void)cost_leader(rig); /* It receives the ACK. */
    }
    cost_client(rig, 0);
    (void)cost_leader(rig); /* Each node finds nothing once, before it would wait. */
    for (uint32_t i = 1; i < NODE_COUNT; i++) {
        (void)cost_follower(rig, i);
    }
}

static void run_round(struct rig *rig, uint64_t outstanding_max)
{
    virtual_ns += outstanding_max == 0 ? EMPTY_ROUND_NS : ROUND_NS;
    if (outstanding_max == 1) {
        commit_one(rig);
        return;
    }
    cost_client(rig, outstanding_max);
    (void)cost_leader(rig);
    for (uint32_t i = 1; i < NODE_COUNT; i++) {
        while (cost_follower(rig, i) >= RX_BURST_MAX) {
        }
    }
}

/* Returns the number of records or of empty polls, which is at least `wanted`. */
static uint64_t run_load(struct rig *rig, uint64_t wanted)
{
    for (uint32_t i = 0; i < WARMUP_ROUNDS; i++) {
        run_round(rig, rig->outstanding_max == 0 ? 1 : rig->outstanding_max);
    }
    require(rig->committed_count > 0, "the cluster commits nothing");
    const uint64_t before = rig->committed_count;
    uint64_t count = 0;
    begin_counting();
    for (uint32_t round = 1; count < wanted; round++) {
        require(round < ROUNDS_MAX, "the cluster has stopped committing");
        run_round(rig, rig->outstanding_max);
        count = rig->outstanding_max == 0 ? round : rig->committed_count - before;
    }
    return count;
}

/* ---- The cluster. ---- */

static void open_ports(struct rig *rig, bool has_keys)
{
    static const struct seal_keys keys = {
        .count = 1, .encrypts = true, .keys = {{"cost", NIC_ROLE_NODE, {1}}}};
    const struct nic_ring_config ring = {
        .addresses = addresses, .count = NODE_COUNT + 1, .frame_bytes_max = FRAME_BYTES_USUAL};
    require(nic_dpdk_ring_open(rig->nics, &ring, &rig->fault) == 0, rig->fault.text);
    for (uint8_t i = 0; has_keys && i <= NODE_COUNT; i++) {
        const struct port_owner owner = {CLUSTER, (uint8_t)(i < NODE_COUNT ? i + 1 : 0)};
        require(port_keys_set(&rig->nics[i], &keys, owner, &rig->fault) == 0, rig->fault.text);
    }
}

static struct disk *open_disk(struct rig *rig, struct mem *mem, uint8_t node)
{
    static struct disk_ops ops;
    struct disk *disk = disk_memory_open(mem, LOG_BYTES);
    memory_ops = disk->ops;
    ops = *memory_ops;
    ops.submit = cost_disk;
    disk->ops = &ops;
    disk->durable = true; /* The replica does all that it does for a real disk. */
    const struct format_config format = {.cluster = CLUSTER, .store = node, .node = node};
    uint8_t *page = mem_alloc(mem, "format: one page", 1, PAGE_BYTES, PAGE_BYTES);
    struct geometry geometry;
    require(storage_format(disk, &format, page, &geometry, &rig->fault) == 0, rig->fault.text);
    return disk;
}

static void open_replica(struct rig *rig, uint8_t number)
{
    struct config defaults;
    config_default_local(&defaults, NODE_COUNT);
    struct replica_config config = replica_config_of(&defaults, (uint8_t)(number + 1));
    config.cluster = CLUSTER;
    config.scrub_bytes_per_s = 0;
    config.log_memory_bytes = LOG_MEMORY_BYTES;
    config.retention_bytes = LOG_BYTES / 2;
    config.seed = number + 1u;
    for (uint8_t i = 0; i < NODE_COUNT; i++) {
        config.nodes[i] = (struct replica_node){(uint8_t)(i + 1), addresses[i]};
    }
    struct mem *mem = &rig->mems[number];
    uint64_t bytes =
        replica_memory_bytes(&config) + disk_memory_memory_bytes(LOG_BYTES) + 2 * PAGE_BYTES;
    /* mem_open() would touch the whole disk, which takes long under callgrind. */
    void *base = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    require(base != MAP_FAILED, "no memory for a replica");
    mem_init(mem, base, bytes);
    struct disk *disk = open_disk(rig, mem, config.self);
    rig->replicas[number] = replica_create(mem, &config, rig->nics[number], disk);
    require(replica_open(rig->replicas[number], virtual_ns, &rig->fault) == 0, rig->fault.text);
}

static bool leads(const struct replica *replica)
{
    struct replica_status status;
    replica_status(replica, &status);
    return status.role == RAFT_LEADER;
}

static void elect_leader(struct rig *rig)
{
    for (uint32_t step = 0; step < ELECTION_NS / ELECTION_STEP_NS; step++) {
        virtual_ns += ELECTION_STEP_NS;
        for (uint32_t i = 0; i < NODE_COUNT; i++) {
            (void)replica_poll(rig->replicas[i], virtual_ns);
        }
    }
    for (uint32_t i = 1; i < NODE_COUNT; i++) {
        struct replica *replica = rig->replicas[i];
        if (leads(replica)) {
            rig->replicas[i] = rig->replicas[0];
            rig->replicas[0] = replica;
        }
    }
}

static void open_client(struct rig *rig)
{
    struct thole_port port = {
        .nic = rig->nics[NODE_COUNT], .cluster = CLUSTER, .node_count = NODE_COUNT};
    for (uint8_t i = 0; i < NODE_COUNT; i++) {
        port.nodes[i] = (struct client_node){(uint8_t)(i + 1), addresses[i]};
    }
    const struct thole_setup setup = {.port = &port, .seed = 1};
    int result = thole_open_with(&(struct thole_settings){0}, &setup, &rig->client, &rig->fault);
    require(result == 0, rig->fault.text);
}

int main(int argc, char **argv)
{
    static struct rig rig;
    require(argc == 5, "usage: commit-cost BYTES OUTSTANDING RECORDS plain|keys");
    rig.record_bytes = strtoull(argv[1], NULL, 10);
    rig.outstanding_max = strtoull(argv[2], NULL, 10);
    open_ports(&rig, strcmp(argv[4], "keys") == 0);
    for (uint8_t i = 0; i < NODE_COUNT; i++) {
        open_replica(&rig, i);
    }
    elect_leader(&rig);
    open_client(&rig);
    uint64_t count = run_load(&rig, strtoull(argv[3], NULL, 10));
    require(leads(rig.replicas[0]), "the leader has changed");
    printf("%" PRIu64 "\n", count);
    return 0;
}
