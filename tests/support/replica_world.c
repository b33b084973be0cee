/* replica_world.c: see replica_world.h. */
#include "tests/support/replica_world.h"

#include "engine/wire/seal_frames.h"
#include "storage/layout/format.h"
#include "tests/support/cmocka.h"
#include "tests/support/settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static uint32_t held_submit(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    struct held_disk *held = (struct held_disk *)(void *)disk;
    return disk_submit(held->inner, ios, count);
}

static uint32_t held_poll(struct disk *disk, struct disk_done *done, uint32_t done_max)
{
    struct held_disk *held = (struct held_disk *)(void *)disk;
    uint32_t count = held->held ? 0 : disk_poll(held->inner, done, done_max);
    for (uint32_t i = 0; held->fails && i < count; i++) {
        done[i].result = -EIO;
    }
    return count;
}

static int held_wait_fd(const struct disk *disk)
{
    (void)disk;
    return -1;
}

static void held_close(struct disk *disk)
{
    (void)disk;
}

static const struct disk_ops held_ops = {
    .submit = held_submit, .poll = held_poll, .wait_fd = held_wait_fd, .close = held_close};

static struct disk *held_open(struct held_disk *held, struct disk *inner)
{
    *held = (struct held_disk){.disk = {.ops = &held_ops, .bytes = inner->bytes}, .inner = inner};
    return &held->disk;
}

static int64_t wall_offset_ns(void *error_ns)
{
    return WORLD_DATE_NS + *(const int64_t *)error_ns;
}

static struct replica_config config_of(struct world *w, uint32_t i, uint64_t retention_bytes)
{
    struct replica_config config = {.cluster = WORLD_CLUSTER,
                                    .self = (uint8_t)(i + 1),
                                    .election_min_ns = 150000000,
                                    .election_max_ns = 300000000,
                                    .heartbeat_ns = 15000000,
                                    .catchup_bytes_per_s = CATCHUP_BYTES_PER_S,
                                    .scrub_bytes_per_s = w->scrub_bytes_per_s,
                                    .scrub_every_ns = w->scrub_every_ns,
                                    .checkpoint_every_bytes = w->checkpoint_every_bytes,
                                    .founding_delay_ns = w->founding_delay_ns,
                                    .needs_permission = w->needs_permission,
                                    .disk_stall_ns = 1000000000,
                                    .log_memory_bytes = LOG_MEMORY_MIN,
                                    .retention_bytes = retention_bytes,
                                    .retention_age_ns = w->retention_age_ns[i],
                                    .wall_clock = {wall_offset_ns, &w->clock_errors_ns[i]},
                                    .seed = 5,
                                    .level_newest = w->levels[i]};
    for (uint32_t k = 0; k < WORLD_NODES; k++) {
        if (w->members[i] == 0 || (w->members[i] >> (k + 1) & 1) != 0) {
            config.nodes[config.node_count++] =
                (struct replica_node){.id = (uint8_t)(k + 1), .address = w->net.ports[k].nic.self};
        }
    }
    return config;
}

/* Start node `i` from its disk. */
static void replica_begin(struct world *w, uint32_t i, uint64_t retention_bytes)
{
    struct replica_config *config = &w->config[i];
    *config = config_of(w, i, retention_bytes);
    struct disk *disk = held_open(&w->disk[i], w->inner[i]);
    disk->durable = w->checkpoint_every_bytes != 0; /* Only such a disk gets checkpoints. */
    struct fault fault = {0};
    int result = mem_open_huge(&w->mems[i], replica_memory_bytes(config));
    assert_int_equal(result, 0);
    w->replica[i] = replica_create(&w->mems[i], config, &w->net.ports[i].nic, disk);
    mem_freeze(&w->mems[i]);
    result = replica_open(w->replica[i], w->now_ns, &fault);
    if (result != 0) {
        print_error("%s\n", fault.text);
    }
    assert_int_equal(result, 0);
}

static struct world *world_new(uint64_t scrub_bytes_per_s, uint64_t scrub_every_ns)
{
    struct world *w = calloc(1, sizeof *w);
    assert_non_null(w);
    w->scrub_bytes_per_s = scrub_bytes_per_s;
    w->scrub_every_ns = scrub_every_ns;
    return w;
}

static void world_format(struct world *w, uint32_t node, uint64_t store)
{
    uint8_t *page = aligned_alloc(PAGE_BYTES, PAGE_BYTES);
    struct format_config format = {
        .cluster = WORLD_CLUSTER,
        .store = store,
        .node = (uint8_t)(node + 1),
        .window_bytes = w->window_bytes,
        .segment_bytes = w->segment_bytes[node] != 0 ? w->segment_bytes[node] : SEGMENT_BYTES_MIN};
    struct geometry geometry;
    struct fault fault = {0};
    int result = storage_format(w->inner[node], &format, page, &geometry, &fault);
    assert_int_equal(result, 0);
    free(page);
}

static void world_begin(struct world *w,
                        uint32_t frame_bytes_max,
                        uint64_t retention_bytes,
                        const uint64_t disk_bytes[WORLD_NODES])
{
    loop_net_open(&w->net, WORLD_NODES + 1, frame_bytes_max);
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        bytes += disk_memory_memory_bytes(disk_bytes[i]) + PAGE_BYTES;
    }
    int result = mem_open_huge(&w->disks, bytes);
    assert_int_equal(result, 0);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->inner[i] = disk_memory_open(&w->disks, disk_bytes[i]);
        world_format(w, i, WORLD_FIRST_STORE + i);
        replica_begin(w, i, retention_bytes);
    }
}

struct world *world_open_sizes(uint32_t frame_bytes_max,
                               uint64_t retention_bytes,
                               const uint64_t disk_bytes[WORLD_NODES])
{
    struct world *w = world_new(SCRUB_BYTES_PER_S, 100ull * WORLD_MS);
    world_begin(w, frame_bytes_max, retention_bytes, disk_bytes);
    return w;
}

struct world *world_open_segments(uint64_t retention_bytes,
                                  const uint64_t disk_bytes[WORLD_NODES],
                                  const uint64_t segment_bytes[WORLD_NODES])
{
    struct world *w = world_new(SCRUB_BYTES_PER_S, 100ull * WORLD_MS);
    memcpy(w->segment_bytes, segment_bytes, sizeof w->segment_bytes);
    world_begin(w, 8192, retention_bytes, disk_bytes);
    return w;
}

static const uint64_t equal_disks[WORLD_NODES] = {WORLD_DISK_BYTES, WORLD_DISK_BYTES,
                                                  WORLD_DISK_BYTES};

struct world *world_open(uint32_t frame_bytes_max, uint64_t retention_bytes)
{
    return world_open_sizes(frame_bytes_max, retention_bytes, equal_disks);
}

struct world *world_open_members(const raft_set members[WORLD_NODES])
{
    struct world *w = world_new(SCRUB_BYTES_PER_S, 100ull * WORLD_MS);
    memcpy(w->members, members, sizeof w->members);
    world_begin(w, FRAME_BYTES_USUAL, 0, equal_disks);
    return w;
}

struct world *world_open_window(uint64_t window_bytes)
{
    struct world *w = world_new(SCRUB_BYTES_PER_S, 100ull * WORLD_MS);
    w->window_bytes = window_bytes;
    world_begin(w, FRAME_BYTES_USUAL, 0, equal_disks);
    return w;
}

struct world *
world_open_scrub(uint32_t frame_bytes_max, uint64_t scrub_bytes_per_s, uint64_t scrub_every_ns)
{
    struct world *w = world_new(scrub_bytes_per_s, scrub_every_ns);
    world_begin(w, frame_bytes_max, 0, equal_disks);
    return w;
}

static void node_kill(struct world *w, uint32_t node)
{
    struct disk_done done;
    while (disk_poll(w->inner[node], &done, 1) > 0) {
    }
    mem_close(&w->mems[node]);
}

static void world_end(struct world *w)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        node_kill(w, i);
    }
}

void world_restart_one(struct world *w, uint32_t node)
{
    node_kill(w, node);
    replica_begin(w, node, 0);
}

void world_restart_wiped(struct world *w, uint32_t node)
{
    world_end(w);
    world_format(w, node, 2000 + node);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        replica_begin(w, i, 0);
    }
}

void world_restart_each(struct world *w, const uint64_t retention_bytes[WORLD_NODES])
{
    world_end(w);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        replica_begin(w, i, retention_bytes[i]);
    }
}

void world_restart(struct world *w, uint64_t retention_bytes)
{
    const uint64_t each[WORLD_NODES] = {retention_bytes, retention_bytes, retention_bytes};
    world_restart_each(w, each);
}

void world_copy_disk(struct world *w, uint32_t node, enum disk_op op, uint8_t *copy)
{
    struct disk_done done;
    while (w->inner[node]->in_flight > 0) {
        world_run(w, 1);
    }
    for (uint64_t at = 0; at < WORLD_DISK_BYTES; at += PAGE_BYTES) {
        const struct disk_io io = {
            .op = op, .offset = at, .buffer = copy + at, .bytes = PAGE_BYTES};
        assert_int_equal(disk_submit(w->inner[node], &io, 1), 1);
        assert_int_equal(disk_poll(w->inner[node], &done, 1), 1);
    }
}

void world_close(struct world *w)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        mem_close(&w->mems[i]);
    }
    mem_close(&w->disks);
    loop_net_close(&w->net);
    free(w);
}

static void client_receive(struct world *w)
{
    struct nic *nic = &w->net.ports[WORLD_NODES].nic;
    struct nic_frame frames[RX_BURST_MAX];
    struct wire_counters counters = {0};
    struct wire_self self = {.cluster = WORLD_CLUSTER, .incarnation = 1};
    uint32_t count = nic_rx_burst(nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct wire_frame frame;
        enum wire_reason reason =
            wire_decode(&self, frames[i].data, frames[i].bytes, &frame, &counters);
        uint8_t kind = frames[i].data[offsetof(struct prefix_layout, kind)];
        if (reason == WIRE_DROP_wrong_boot &&
            (kind == WIRE_STATUS_REPLY || kind == WIRE_MEMBERS_REPLY)) {
            continue; /* A new leader announces itself to another client on this port. */
        }
        assert_int_equal(reason, WIRE_DROP_ok);
        if (frame.header.kind == WIRE_REPLY) {
            assert_true(w->answer_count < 4096);
            w->answers[w->answer_count++] =
                (struct answer){.first_sequence = frame.reply.first_sequence,
                                .first_offset = frame.reply.first_offset,
                                .count = frame.reply.record_count,
                                .status = frame.reply.status,
                                .leader = frame.reply.leader};
        } else if (frame.header.kind == WIRE_TRANSFER_REPLY) {
            assert_int_equal(frame.header.token, w->transfer_replies + 1);
            w->transfer_reply = frame.transfer_reply;
            w->transfer_replies++;
        } else if (frame.header.kind == WIRE_STATUS_REPLY) {
            w->status_reply = frame.status_reply;
            w->status_replies++;
        } else if (frame.header.kind == WIRE_UPGRADE_REPLY) {
            w->upgrade_reply = frame.upgrade_reply;
            w->upgrade_replies++;
        } else if (frame.header.kind == WIRE_CHANGE_REPLY) {
            w->change_reply = frame.change_reply;
            w->change_replies++;
        } else if (frame.header.kind == WIRE_MEMBERS_REPLY) {
            w->members_reply = frame.members_reply;
        } else if (frame.header.kind == WIRE_TRIM_REPLY) {
            w->trim_reply = frame.trim_reply;
        } else if (frame.header.kind == WIRE_POSITION_REPLY) {
            w->position_reply = frame.position_reply;
        } else if (frame.header.kind == WIRE_OPEN_REPLY) {
            w->open_reply = frame.open_reply;
            w->open_replies++;
        } else if (frame.header.kind == WIRE_SESSIONS_REPLY) {
            w->sessions_reply = frame.sessions_reply;
            w->sessions_replies++;
        } else if (frame.header.kind == WIRE_PATH_REPLY) {
            w->path_reply = frame.path_reply;
        } else if (frame.header.kind == WIRE_STATS_REPLY) {
            report_receive(&w->report, &frame, nullptr);
        } else {
            assert_int_equal(frame.header.kind, WIRE_READ_REPLY);
            w->read_reply = frame.read_reply;
            memcpy(w->read_payload, frame.payload, frame.payload_bytes);
            w->read_bytes = frame.payload_bytes;
            w->read_replies++;
        }
    }
    nic_rx_release(nic, frames, count);
}

void world_run_by(struct world *w, uint32_t iterations, uint64_t step_ns)
{
    for (uint32_t i = 0; i < iterations; i++) {
        w->now_ns += step_ns;
        for (uint32_t n = 0; n < WORLD_NODES; n++) {
            (void)replica_poll(w->replica[n], w->now_ns);
            replica_check_invariants(w->replica[n]);
        }
        client_receive(w);
    }
}

void world_run(struct world *w, uint32_t iterations)
{
    world_run_by(w, iterations, WORLD_STEP_NS);
}

uint32_t world_leader(struct world *w)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        struct replica_status status;
        replica_status(w->replica[i], &status);
        if (status.role == RAFT_LEADER && status.accepts_proposals) {
            return i;
        }
    }
    return WORLD_NODES;
}

uint32_t world_wait_leader(struct world *w)
{
    for (uint32_t i = 0; i < 2000 && world_leader(w) == WORLD_NODES; i++) {
        world_run(w, 100);
    }
    uint32_t leader = world_leader(w);
    assert_true(leader < WORLD_NODES);
    return leader;
}

void world_send_record(struct world *w, uint32_t node, uint64_t sequence, uint32_t bytes)
{
    static uint8_t records[ENTRY_BYTES_MAX];
    uint32_t total = record_body_bytes(bytes);
    memset(records, 0, total);
    struct record_header header = {.bytes = bytes, .session = 0, .sequence = sequence};
    memcpy(records, &header, sizeof header);
    for (uint32_t i = 0; i < bytes; i++) {
        records[sizeof header + i] = (uint8_t)(sequence + i);
    }
    struct nic *nic = &w->net.ports[WORLD_NODES].nic;
    uint32_t part = wire_request_bytes(nic->frame_bytes_max);
    for (uint32_t at = 0; at < total; at += part) {
        struct wire_frame frame = {
            .header = {.kind = WIRE_REQUEST,
                       .to = (uint8_t)(node + 1),
                       .cluster = WORLD_CLUSTER,
                       .from_store = WORLD_CLIENT_ID,
                       .from_incarnation = 1,
                       .token = sequence},
            .request = {.first_sequence = sequence,
                        .record_count = 1,
                        .request_bytes = total,
                        .offset = at},
            .payload = records + at,
            .payload_bytes = total - at < part ? total - at : part,
        };
        uint8_t head[WIRE_HEAD_BYTES_MAX];
        uint32_t head_bytes = wire_encode(&frame, head);
        struct nic_send send = {.to = w->net.ports[node].nic.self,
                                .head = head,
                                .head_bytes = head_bytes,
                                .body = frame.payload,
                                .body_bytes = frame.payload_bytes};
        (void)nic_tx_burst(nic, &send, 1);
    }
}

void world_ask(struct world *w, uint32_t node, struct wire_frame *frame)
{
    frame->header.to = (uint8_t)(node + 1);
    frame->header.cluster = WORLD_CLUSTER;
    if (frame->header.from_store == 0) {
        frame->header.from_store = WORLD_CLIENT_ID;
    }
    frame->header.from_incarnation = 1;
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    uint32_t head_bytes = wire_encode(frame, head);
    struct nic_send send = {.to = w->net.ports[node].nic.self,
                            .head = head,
                            .head_bytes = head_bytes,
                            .body = frame->payload,
                            .body_bytes = frame->payload_bytes};
    (void)nic_tx_burst(&w->net.ports[WORLD_NODES].nic, &send, 1);
}

const struct report *world_ask_report(struct world *w, uint32_t node)
{
    report_begin(&w->report, REPORT_ALL);
    for (uint32_t i = 0; i < STATS_ITEMS_MAX && !w->report.is_complete; i++) {
        struct wire_frame frame = {.header.kind = WIRE_STATS, .stats = report_request(&w->report)};
        world_ask(w, node, &frame);
        world_run(w, 1);
    }
    assert_true(w->report.is_complete);
    return &w->report;
}

void world_send_read(struct world *w, uint32_t node, uint64_t offset, uint32_t skip)
{
    struct wire_frame frame = {.header = {.kind = WIRE_READ, .token = offset + 1},
                               .read = {.offset = offset, .skip = skip}};
    world_ask(w, node, &frame);
}

enum raft_transfer world_ask_transfer(struct world *w, uint32_t node, uint8_t to)
{
    struct wire_frame frame = {.header = {.kind = WIRE_TRANSFER, .token = w->transfer_replies + 1},
                               .transfer = {.to = to}};
    uint32_t before = w->transfer_replies;
    world_ask(w, node, &frame);
    world_run(w, 1);
    assert_int_equal(w->transfer_replies, before + 1); /* Exactly one reply. */
    return w->transfer_reply.outcome;
}

void world_begin_transfer(struct world *w, uint32_t node, uint8_t to)
{
    const struct raft *raft = replica_raft(w->replica[node]);
    if (to == node + 1) {
        return;
    }
    assert_int_equal(world_ask_transfer(w, node, to), RAFT_TRANSFER_TOO_EARLY);
    for (uint32_t i = 0; raft_accepts_proposals(raft); i++) {
        assert_true(i < 300 * WORLD_MS / WORLD_STEP_NS);
        world_run(w, 1);
    }
}

struct wire_status_reply world_ask_status(struct world *w, uint32_t node)
{
    struct wire_frame frame = {.header = {.kind = WIRE_STATUS, .token = 1}};
    uint32_t before = w->status_replies;
    world_ask(w, node, &frame);
    world_run(w, 1);
    assert_int_equal(w->status_replies, before + 1);
    return w->status_reply;
}

struct wire_upgrade_reply world_ask_upgrade(struct world *w, uint32_t node, uint32_t level)
{
    struct wire_frame frame = {.header = {.kind = WIRE_UPGRADE, .token = 1},
                               .upgrade = {.level = level}};
    uint32_t before = w->upgrade_replies;
    world_ask(w, node, &frame);
    world_run(w, 1);
    assert_int_equal(w->upgrade_replies, before + 1);
    return w->upgrade_reply;
}

static uint8_t ask_change(struct world *w,
                          uint32_t node,
                          struct raft_change change,
                          const char *text,
                          struct nic_address address)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_CHANGE, .token = 1},
        .change = {.what = change,
                   .base_index = raft_configuration(replica_raft(w->replica[node]))->index,
                   .address = address},
    };
    uint8_t payload[WIRE_ADDRESS_BYTES_MAX];
    wire_change_write(&frame, text, payload);
    uint32_t before = w->change_replies;
    world_ask(w, node, &frame);
    world_run(w, 1);
    assert_int_equal(w->change_replies, before + 1);
    return w->change_reply.outcome;
}

uint8_t world_ask_move(
    struct world *w, uint32_t node, uint8_t member, const char *text, struct nic_address address)
{
    return ask_change(w, node, (struct raft_change){RAFT_MOVE, .node = member}, text, address);
}

void world_propose_change(struct world *w, struct raft_change change)
{
    char text[NIC_ADDRESS_BYTES] = "";
    struct nic_address address = {0};
    if (change.kind == RAFT_ADD) {
        address = w->net.ports[change.node - 1].nic.self;
        (void)nic_address_text(address, text);
    }
    uint32_t leader = world_wait_leader(w);
    for (uint32_t i = 0; ask_change(w, leader, change, text, address) != RAFT_CHANGE_OK; i++) {
        assert_true(i < 1000);
        world_run_by(w, 1, WORLD_MS);
    }
}

void world_change(struct world *w, struct raft_change change)
{
    world_propose_change(w, change);
    world_run_by(w, 1000, WORLD_MS);
    assert_true(raft_accepts_configurations(replica_raft(w->replica[world_wait_leader(w)])));
}

uint64_t world_commit_index(struct world *w, uint32_t node)
{
    struct replica_status status;
    replica_status(w->replica[node], &status);
    return status.commit_index;
}

uint32_t world_other_leader(struct world *w, uint32_t than)
{
    for (uint32_t i = 0; i < 1000; i++) {
        world_run(w, 100);
        for (uint32_t n = 0; n < WORLD_NODES; n++) {
            struct replica_status status;
            replica_status(w->replica[n], &status);
            if (n != than && status.role == RAFT_LEADER && status.accepts_proposals) {
                return n;
            }
        }
    }
    fail();
    return WORLD_NODES;
}
