/* log_space.c: see log_space.h. */
#include "tests/support/log_space.h"

#include <stdio.h>

struct geometry geometry_of(uint64_t disk_bytes)
{
    struct geometry geometry;
    assert_true(geometry_fit(&geometry, disk_bytes, SEGMENT_BYTES_MIN, WRITE_WINDOW_BYTES));
    return geometry;
}

struct replica_status status_of(struct world *w, uint32_t node)
{
    struct replica_status status;
    replica_status(w->replica[node], &status);
    return status;
}

uint32_t fill_until(struct world *w, uint32_t most, enum wire_status refusal)
{
    for (uint32_t accepted = 0; accepted < most; accepted++) {
        uint32_t answers = w->answer_count = 0;
        world_send_record(w, world_wait_leader(w), accepted, LARGE_RECORD);
        for (uint32_t i = 0; i < 100 && w->answer_count == answers; i++) {
            world_run(w, 20);
        }
        assert_int_equal(w->answer_count, answers + 1);
        if (w->answers[answers].status == refusal) {
            return accepted;
        }
        assert_int_equal(w->answers[answers].status, WIRE_OK);
    }
    return most;
}

uint32_t fill(struct world *w, uint32_t most)
{
    return fill_until(w, most, WIRE_FULL);
}

void open_names(struct world *w, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct wire_frame open = {.header = {.kind = WIRE_OPEN, .token = 1, .from_store = 500 + i}};
        open.open.name_bytes =
            (uint8_t)snprintf((char *)open.open.name, SESSION_NAME_MAX, "s%u", i);
        world_ask(w, world_wait_leader(w), &open);
        world_run(w, 10);
    }
}

void check_in_step(struct world *w)
{
    world_run_by(w, 500, WORLD_MS);
    for (uint32_t i = 1; i < WORLD_NODES; i++) {
        assert_int_equal(status_of(w, i).durable_index, status_of(w, 0).durable_index);
        assert_int_equal(status_of(w, i).commit_index, status_of(w, 0).commit_index);
    }
}

void transfer_away(struct world *w)
{
    uint32_t old = world_wait_leader(w);
    world_begin_transfer(w, old, (uint8_t)((old + 1) % WORLD_NODES + 1));
    (void)world_other_leader(w, old);
}

void ask_leader(struct world *w, struct wire_frame *frame)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        if (status_of(w, i).role == RAFT_LEADER) {
            world_ask(w, i, frame);
        }
    }
    world_run_by(w, 3, WORLD_MS);
}

void use_room_for_elections(struct world *w)
{
    for (uint32_t i = 0; world_leader(w) < WORLD_NODES; i++) {
        assert_true(i < 1000);
        world_begin_transfer(w, world_leader(w), RAFT_NO_NODE);
        world_run_by(w, 50, WORLD_MS);
    }
}

enum wire_position_outcome
change_position(struct world *w, enum wire_position_action action, struct reader_position reader)
{
    struct wire_frame frame = {.header = {.kind = WIRE_POSITION, .token = 1},
                               .position = {(uint8_t)action, .reader = reader}};
    w->position_reply.outcome = WIRE_POSITION_IN_PROGRESS;
    for (uint32_t i = 0; i < 500 && w->position_reply.outcome == WIRE_POSITION_IN_PROGRESS; i++) {
        ask_leader(w, &frame);
    }
    return w->position_reply.outcome;
}

enum wire_trim_outcome trim_before(struct world *w, uint64_t before)
{
    struct wire_frame frame = {.header = {.kind = WIRE_TRIM, .token = 1}, .trim = {before}};
    w->trim_reply.outcome = WIRE_TRIM_IN_PROGRESS;
    for (uint32_t i = 0; i < 300 && w->trim_reply.outcome == WIRE_TRIM_IN_PROGRESS; i++) {
        if (status_of(w, i % WORLD_NODES).role == RAFT_LEADER) {
            world_ask(w, i % WORLD_NODES, &frame);
        }
        world_run_by(w, 20, WORLD_MS);
    }
    return w->trim_reply.outcome;
}

void check_serves_reads(struct world *w, uint64_t end_offset)
{
    struct wire_frame read = {.header = {.kind = WIRE_READ, .token = 1}, .read.linearizable = true};
    struct wire_frame list = {.header = {.kind = WIRE_SESSIONS, .token = 1}};
    read.read.offset = end_offset - 1;
    w->read_reply.status = WIRE_BUSY;
    for (uint32_t i = 0; i < 500 && w->read_reply.status != WIRE_OK; i++) {
        ask_leader(w, &read);
    }
    assert_int_equal(w->read_reply.status, WIRE_OK);
    assert_int_equal(w->read_reply.committed_offset, end_offset);
    w->sessions_reply.leads = false;
    ask_leader(w, &list);
    world_run_by(w, 10, WORLD_MS);
    assert_true(w->sessions_reply.leads);
    assert_int_equal(w->sessions_reply.count > 0, w->sessions_reply.named > 0);
    assert_int_equal(change_position(w, WIRE_POSITION_LIST, (struct reader_position){0}),
                     WIRE_POSITION_DONE);
}

static uint32_t isolated;

static bool
lose_isolated(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    struct nic_address self = w->net.ports[isolated].nic.self;
    (void)data;
    return nic_address_equal(from, self) || nic_address_equal(to, self);
}

void isolate(struct world *w, uint32_t node)
{
    isolated = node;
    w->net.lose = node < WORLD_NODES ? lose_isolated : nullptr;
    w->net.context = w;
}

void isolate_second(struct world *w)
{
    while (world_wait_leader(w) == 1) {
        transfer_away(w);
    }
    isolate(w, 1);
    world_run_by(w, 500, WORLD_MS);
}
