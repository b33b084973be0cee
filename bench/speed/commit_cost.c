/* commit_cost.c: the load whose instructions bench/cost counts.
 *
 *     commit-cost BYTES OUTSTANDING RECORDS plain|keys [time]
 *     commit-cost BYTES OUTSTANDING RECORDS sessions
 *
 * One thread steps a client of thole.h and three replicas over DPDK's ring, with frames for an MTU
 * of 1500. The clock is virtual, so the work does not depend on the machine's speed. With
 * OUTSTANDING 0 each role polls RECORDS times and finds nothing. The program prints the number of
 * records or polls since begin_counting().
 *
 * With `sessions` each outstanding record has a client of its own.
 *
 * bench/cost names begin_counting() and cost_*() to callgrind.
 *
 * With `time` and OUTSTANDING 1, each line of the input starts RECORDS commits. The program answers
 * with their median nanoseconds in the client, in the leader, in one follower, and on the path that
 * the commit waits for. So a caller can alternate between two builds within milliseconds.
 */
#define _GNU_SOURCE /* MAP_ANONYMOUS */
#include "engine/base/clock.h"
#include "engine/base/histogram.h"
#include "engine/base/mem_gaps.h"
#include "engine/client/thole_embed.h"
#include "engine/keys/port_keys.h"
#include "engine/replica/replica.h"
#include "engine/wire/layout.h"
#include "net/dpdk/nic_dpdk_ring.h"
#include "storage/disks/disk_memory.h"
#include "storage/layout/format.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>

constexpr uint32_t CLUSTER = 0x7401e;
constexpr uint32_t NODE_COUNT = 3;
constexpr uint32_t LOG_BYTES = 256u << 20;
constexpr uint32_t LOG_MEMORY_BYTES = 4u << 20;
constexpr uint64_t WALL_OFFSET_NS = 1800000000 * NS_PER_SEC;
constexpr uint64_t ELECTION_NS = 2 * NS_PER_SEC; /* The cluster has a leader after this time. */
constexpr uint32_t ELECTION_STEP_NS = 500'000;
constexpr uint32_t ROUND_NS = 10000; /* Of one round with records, and of an empty one. */
constexpr uint32_t EMPTY_ROUND_NS = 100;
constexpr uint32_t WARMUP_ROUNDS = 100; /* In which the writer's window grows. */
constexpr uint32_t ROUNDS_MAX = 10'000'000;
constexpr uint32_t CLIENTS_MAX = 64;
constexpr uint32_t OUTCOMES_MAX = 256;

/* The compiler neither inlines nor renames such a function. meson.build forbids copies of it. */
#define NAMED [[gnu::noinline, gnu::used]]

enum part { PART_CLIENT, PART_LEADER, PART_FOLLOWER, PART_PATH, PART_COUNT };

struct step {
    enum part part;
    uint32_t number; /* Of the follower, or of the records that the client appends. */
    bool is_on_path;
};

/* One commit. Each event gets a poll of its own, as it does between machines. */
static const struct step commit_steps[] = {
    {PART_CLIENT, 1, true},    {PART_LEADER, 0, true}, /* It receives the request. */
    {PART_LEADER, 0, false},                           /* Its own write completes. */
    {PART_FOLLOWER, 1, true},  {PART_LEADER, 0, true}, /* It receives the ACK. */
    {PART_FOLLOWER, 2, false}, {PART_LEADER, 0, false},   {PART_CLIENT, 0, true},
    {PART_LEADER, 0, false}, /* Each node finds nothing once, before it would wait. */
    {PART_FOLLOWER, 1, false}, {PART_FOLLOWER, 2, false},
};
constexpr uint64_t STEP_COUNT = sizeof commit_steps / sizeof commit_steps[0];

/* The ring has few ports, so sessions share one. The rig hands each frame to its client. */
struct session_port {
    struct nic nic;
    struct nic *ring;
    const struct nic_frame *frame; /* For the client that polls next, or nullptr. */
};

struct rig {
    struct nic *nics[NODE_COUNT + 1]; /* The last one is the client's. */
    struct mem mems[NODE_COUNT];
    struct replica *replicas[NODE_COUNT]; /* After the election the first one leads. */
    struct thole *client;
    struct thole *sessions[CLIENTS_MAX];
    uint32_t session_count;
    struct session_port session_port;
    struct fault fault;
    uint64_t record_bytes;
    uint64_t outstanding_max;
    uint64_t appended_count;
    uint64_t committed_count;
    uint8_t payload[RECORD_BYTES_MAX];
};

static const struct nic_address addresses[NODE_COUNT + 1] = {{IP_V4(0x0a000001), 7001},
                                                             {IP_V4(0x0a000002), 7001},
                                                             {IP_V4(0x0a000003), 7001},
                                                             {IP_V4(0x0a000009), 7009}};

static uint64_t virtual_ns = NS_PER_SEC;
static const struct disk_ops *memory_ops;
static bool is_timed;

/* The linker passes the project's calls of clock_gettime() here. DPDK keeps the real clock. */
int virtual_clock(clockid_t clock, struct timespec *now) __asm__("__wrap_clock_gettime");
int virtual_clock(clockid_t clock, struct timespec *now)
{
    uint64_t now_ns = virtual_ns + (clock == CLOCK_REALTIME ? WALL_OFFSET_NS : 0);
    *now = (struct timespec){(time_t)(now_ns / NS_PER_SEC), (long)(now_ns % NS_PER_SEC)};
    return 0;
}

int real_clock(clockid_t clock, struct timespec *now) __asm__("__real_clock_gettime");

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
        /* All earlier records are committed if this offset is right. */
        const struct thole_completion *last = &outcomes[count - 1];
        rig->committed_count += count;
        require(last->outcome == THOLE_COMMITTED && last->offset + 1 == rig->committed_count &&
                    (last->offset == last->tag || rig->session_count > 0),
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

/* ---- Sessions. ---- */

static uint32_t session_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    (void)frames_max;
    const struct session_port *port = (void *)nic;
    if (port->frame != nullptr) {
        frames[0] = *port->frame;
    }
    return port->frame != nullptr;
}

static void session_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)frames, (void)count;
    ((struct session_port *)(void *)nic)->frame = nullptr;
}

static uint32_t session_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    return nic_tx_burst(((struct session_port *)(void *)nic)->ring, sends, count);
}

static struct thole *receiver_of(const struct rig *rig, const struct nic_frame *frame)
{
    struct header_layout header;
    memcpy(&header, frame->data, sizeof header);
    uint32_t i = 0;
    while (client_id(thole_core(rig->sessions[i])) != header.to_incarnation) {
        require(++i < rig->session_count, "a frame is for no session");
    }
    return rig->sessions[i];
}

/* A client polls only for a frame, a record or a timer, as in an event loop. */
static void step_sessions(struct rig *rig, bool appends)
{
    struct session_port *port = &rig->session_port;
    struct nic_frame frame;
    while (nic_rx_burst(port->ring, &frame, 1) == 1) {
        rig->client = receiver_of(rig, &frame);
        for (port->frame = &frame; port->frame != nullptr;) {
            cost_client(rig, 0);
        }
        nic_rx_release(port->ring, &frame, 1);
    }
    for (uint32_t i = 0; i < rig->session_count; i++) {
        rig->client = rig->sessions[i];
        if (appends && thole_pending(rig->client) == 0) {
            cost_client(rig, rig->appended_count - rig->committed_count + 1);
        } else if (thole_deadline_ns(rig->client) <= virtual_ns) {
            cost_client(rig, 0);
        }
    }
}

/* ---- Rounds. ---- */

static void run_step(struct rig *rig, struct step step)
{
    if (step.part == PART_CLIENT) {
        cost_client(rig, step.number);
    } else {
        (void)(step.part == PART_LEADER ? cost_leader(rig) : cost_follower(rig, step.number));
    }
}

static void run_round(struct rig *rig, uint64_t outstanding_max)
{
    virtual_ns += outstanding_max == 0 ? EMPTY_ROUND_NS : ROUND_NS;
    if (outstanding_max == 1) {
        for (size_t i = 0; i < STEP_COUNT; i++) {
            run_step(rig, commit_steps[i]);
        }
        return;
    }
    if (rig->session_count > 0) {
        step_sessions(rig, outstanding_max > 0);
    } else {
        cost_client(rig, outstanding_max);
    }
    (void)cost_leader(rig);
    for (uint32_t i = 1; i < NODE_COUNT; i++) {
        while (cost_follower(rig, i) >= RX_BURST_MAX) {
        }
    }
}

/* Records in flight at either end of the count would shift it by a few percent. */
static void drain(struct rig *rig)
{
    for (uint32_t round = 0; rig->committed_count < rig->appended_count; round++) {
        require(round < ROUNDS_MAX, "the cluster has stopped committing");
        run_round(rig, 0);
    }
}

/* Returns the number of records or of empty polls, which is at least `wanted`. */
static uint64_t run_load(struct rig *rig, uint64_t wanted)
{
    for (uint32_t i = 0; i < WARMUP_ROUNDS; i++) {
        run_round(rig, rig->outstanding_max == 0 ? 1 : rig->outstanding_max);
    }
    require(rig->committed_count > 0, "the cluster commits nothing");
    drain(rig);
    const uint64_t before = rig->committed_count;
    uint64_t count = 0;
    begin_counting();
    for (uint32_t round = 1; count < wanted; round++) {
        require(round < ROUNDS_MAX, "the cluster has stopped committing");
        run_round(rig, rig->outstanding_max);
        count = rig->outstanding_max == 0 ? round : rig->committed_count - before;
    }
    drain(rig);
    return rig->outstanding_max == 0 ? count : rig->committed_count - before;
}

/* ---- Time. ---- */

static uint64_t real_ns(void)
{
    struct timespec now;
    require(real_clock(CLOCK_MONOTONIC, &now) == 0, "the clock has failed");
    return (uint64_t)now.tv_sec * NS_PER_SEC + (uint64_t)now.tv_nsec;
}

/* A real disk takes neither the thread's time nor its caches, so this one copies no entries. */
static uint32_t timed_disk(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct disk_io io = ios[i];
        const struct node_header *header = (const void *)io.buffer;
        if (io.op == DISK_WRITE && header->magic == NODE_HEADER_MAGIC) {
            io = (struct disk_io){.op = DISK_READ, .buffer = io.buffer, .cookie = io.cookie};
        }
        require(memory_ops->submit(disk, &io, 1) == 1, "the disk is busy");
    }
    return count;
}

static void time_commit(struct rig *rig, struct histogram times[PART_COUNT])
{
    const uint64_t appended_count = rig->appended_count;
    uint64_t sums_ns[PART_COUNT] = {0};
    virtual_ns += ROUND_NS;
    const uint64_t first_ns = real_ns();
    uint64_t begin_ns = real_ns();
    const uint64_t reading_ns = begin_ns - first_ns; /* What the clock itself takes. */
    for (size_t i = 0; i < STEP_COUNT; i++) {
        run_step(rig, commit_steps[i]);
        uint64_t end_ns = real_ns();
        uint64_t step_ns = end_ns > begin_ns + reading_ns ? end_ns - begin_ns - reading_ns : 0;
        sums_ns[commit_steps[i].part] += step_ns;
        sums_ns[PART_PATH] += commit_steps[i].is_on_path ? step_ns : 0;
        begin_ns = end_ns;
    }
    if (rig->committed_count != appended_count + 1) {
        return; /* A follower has needed a further poll, so the commit spans two rounds. */
    }
    sums_ns[PART_FOLLOWER] /= NODE_COUNT - 1;
    for (uint32_t part = 0; part < PART_COUNT; part++) {
        histogram_record(&times[part], sums_ns[part]);
    }
}

static void time_commits(struct rig *rig, uint64_t count)
{
    static struct histogram times[PART_COUNT];
    for (uint32_t part = 0; part < PART_COUNT; part++) {
        histogram_reset(&times[part]);
    }
    for (uint64_t i = 0; i < count; i++) {
        time_commit(rig, times);
    }
    require(times[PART_PATH].count > count / 2, "most rounds had no commit");
    for (uint32_t part = 0; part < PART_COUNT; part++) {
        printf("%" PRIu64 "%c", histogram_percentile(&times[part], 50),
               part == PART_PATH ? '\n' : ' ');
    }
    require(fflush(stdout) == 0, "cannot print the times");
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
    ops.submit = is_timed ? timed_disk : cost_disk;
    ops.prefetch = nullptr;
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
    uint64_t bytes = replica_memory_bytes(&config) + disk_memory_memory_bytes(LOG_BYTES) +
                     2 * PAGE_BYTES + MEM_GAPS_BYTES;
    /* mem_open() would touch the whole disk, which takes long under callgrind. */
    void *base = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    require(base != MAP_FAILED, "no memory for a replica");
    if (is_timed) { /* As in a node. The disk comes first. */
        (void)madvise((uint8_t *)base + LOG_BYTES, bytes - LOG_BYTES, MADV_HUGEPAGE);
    }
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

static void open_client(struct rig *rig, struct nic *nic)
{
    struct thole_port port = {.nic = nic, .cluster = CLUSTER, .node_count = NODE_COUNT};
    for (uint8_t i = 0; i < NODE_COUNT; i++) {
        port.nodes[i] = (struct client_node){(uint8_t)(i + 1), addresses[i]};
    }
    const struct thole_setup setup = {.port = &port, .seed = 1 + rig->session_count};
    const struct thole_settings usual = {.touch_memory = 1};
    const struct thole_settings small = {
        .memory_bytes = 2u << 20, .records_max = 64, .touch_memory = 1};
    int result = thole_open_with(nic == &rig->session_port.nic ? &small : &usual, &setup,
                                 &rig->client, &rig->fault);
    require(result == 0, rig->fault.text);
}

static void open_sessions(struct rig *rig)
{
    static const struct nic_ops ops = {.rx_burst = session_rx_burst,
                                       .rx_release = session_rx_release,
                                       .tx_burst = session_tx_burst};
    require(rig->outstanding_max > 1 && rig->outstanding_max <= CLIENTS_MAX,
            "give 2 to 64 sessions");
    struct nic *ring = rig->nics[NODE_COUNT];
    rig->session_port = (struct session_port){.nic = *ring, .ring = ring};
    rig->session_port.nic.ops = &ops;
    while (rig->session_count < rig->outstanding_max) {
        open_client(rig, &rig->session_port.nic);
        rig->sessions[rig->session_count++] = rig->client;
    }
}

int main(int argc, char **argv)
{
    static struct rig rig;
    is_timed = argc == 6 && strcmp(argv[5], "time") == 0 && strcmp(argv[2], "1") == 0;
    require(argc == 5 || is_timed,
            "usage: commit-cost BYTES OUTSTANDING RECORDS plain|keys|sessions, or "
            "BYTES 1 RECORDS plain|keys time");
    rig.record_bytes = strtoull(argv[1], nullptr, 10);
    rig.outstanding_max = strtoull(argv[2], nullptr, 10);
    open_ports(&rig, strcmp(argv[4], "keys") == 0);
    for (uint8_t i = 0; i < NODE_COUNT; i++) {
        open_replica(&rig, i);
    }
    elect_leader(&rig);
    if (strcmp(argv[4], "sessions") == 0) {
        open_sessions(&rig);
    } else {
        open_client(&rig, rig.nics[NODE_COUNT]);
    }
    uint64_t count = run_load(&rig, strtoull(argv[3], nullptr, 10));
    for (char line[64]; is_timed && fgets(line, sizeof line, stdin) != nullptr;) {
        time_commits(&rig, count);
    }
    require(leads(rig.replicas[0]), "the leader has changed");
    if (!is_timed) {
        printf("%" PRIu64 "\n", count);
    }
    return 0;
}
