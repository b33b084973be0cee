/* test_replica_history.c: node 2 commits with node 3, returns to an older copy of its disk, and
 * commits with node 1 (rule M8). */
#include "engine/wire/layout.h"
#include "tests/support/log_space.h"

#include <string.h>

constexpr uint32_t THIRD = 2;

static alignas(PAGE_BYTES) uint8_t copies[2][WORLD_DISK_BYTES];

struct history {
    uint32_t records;
    uint32_t record_bytes;
    uint32_t elections; /* After the first one. */
    int64_t clock_error_ns;
};

static void run_ms(struct world *w, uint32_t count)
{
    world_run_by(w, count, WORLD_MS);
}

static void append(struct world *w, struct history history)
{
    for (uint32_t i = 0; i < history.records; i++) {
        w->answer_count = 0;
        world_send_record(w, world_wait_leader(w), i, history.record_bytes);
        run_ms(w, 10);
        assert_int_equal(w->answer_count, 1);
        assert_int_equal(w->answers[0].status, WIRE_OK);
    }
}

static void write_without(struct world *w, uint32_t absent, struct history history)
{
    isolate(w, absent);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->clock_errors_ns[i] = history.clock_error_ns;
    }
    for (uint32_t i = 0; i <= history.elections; i++) {
        world_restart(w, 0);
        run_ms(w, 1000);
    }
    append(w, history);
    run_ms(w, 100);
}

/* Node 3 is isolated afterwards. copies[1] is the disk of node 2 with the lost history. */
static struct world *open_forked(struct history lost, struct history kept)
{
    struct world *w = world_open(8192, 0);
    append(w, (struct history){1, 8, 0});
    check_in_step(w);
    world_copy_disk(w, 1, DISK_READ, copies[0]);
    write_without(w, 0, lost);
    world_copy_disk(w, 1, DISK_READ, copies[1]);
    world_copy_disk(w, 1, DISK_WRITE, copies[0]);
    write_without(w, THIRD, kept);
    return w;
}

static bool serves_reads(struct world *w, uint32_t node)
{
    uint32_t before = w->read_replies;
    world_send_read(w, node, status_of(w, node).log_start_offset, 0);
    run_ms(w, 10);
    return w->read_replies > before;
}

static void check_only_third_is_diverged(struct world *w, uint32_t wait_ms)
{
    isolate(w, WORLD_NODES);
    run_ms(w, wait_ms);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        assert_int_equal(world_ask_status(w, i).diverged, i == THIRD);
        assert_int_equal(serves_reads(w, i), i != THIRD);
    }
}

static void entries_of_the_same_term_and_size_differ(void **state)
{
    (void)state;
    for (uint32_t records = 0; records <= 4; records += 2) {
        struct world *w = open_forked((struct history){2, 8, 0}, (struct history){records, 8, 0});
        uint64_t last_index = status_of(w, THIRD).last_index;
        assert_int_equal(status_of(w, THIRD).term, status_of(w, 0).term);
        check_only_third_is_diverged(w, 1000);
        append(w, (struct history){5, 8, 0});
        assert_int_equal(status_of(w, THIRD).last_index, last_index);
        world_close(w);
    }
}

static void entries_differ_while_the_times_stand_still(void **state)
{
    (void)state;
    const struct history both = {
        .records = 2, .record_bytes = 8, .clock_error_ns = -WORLD_DATE_NS / 2};
    struct world *w = open_forked(both, both);
    check_only_third_is_diverged(w, 1000);
    world_close(w);
}

static void leader_compares_an_old_entry_on_its_disk(void **state)
{
    (void)state;
    for (uint32_t bytes = 8; bytes < 20000; bytes += 10000) {
        struct world *w = open_forked((struct history){2, 8, 0}, (struct history){2, bytes, 0});
        append(w, (struct history){20, LARGE_RECORD, 0});
        for (uint32_t i = 0; i < THIRD; i++) { /* They write a checkpoint, and start from it. */
            w->checkpoint_every_bytes = PAGE_BYTES;
            write_without(w, THIRD, (struct history){20, LARGE_RECORD, 0});
        }
        assert_true(replica_found(w->replica[0])->checkpoint_index >
                    status_of(w, THIRD).last_index);
        check_only_third_is_diverged(w, 1000);
        world_close(w);
    }
}

static void trim_all(struct world *w)
{
    uint32_t leader = world_wait_leader(w);
    struct wire_frame trim = {.header.kind = WIRE_TRIM,
                              .trim = {status_of(w, leader).log_end_offset}};
    world_ask(w, leader, &trim);
    run_ms(w, 1000);
    assert_true(raft_start(replica_raft(w->replica[leader])).index >
                status_of(w, THIRD).last_index);
}

static void diverged_node_keeps_its_log_through_trims_and_restarts(void **state)
{
    (void)state;
    struct world *w = open_forked((struct history){3, 8, 0}, (struct history){3, 8, 2});
    uint64_t last_index = status_of(w, THIRD).last_index;
    check_only_third_is_diverged(w, 1000);
    append(w, (struct history){30, LARGE_RECORD, 0});
    trim_all(w);
    world_restart(w, 0);
    assert_false(serves_reads(w, THIRD));
    check_only_third_is_diverged(w, 5000);
    assert_int_equal(status_of(w, THIRD).last_index, last_index);
    assert_int_equal(status_of(w, THIRD).log_start_offset, 0);
    world_close(w);
}

static void snapshot_with_fewer_bytes_shows_another_history(void **state)
{
    (void)state;
    struct world *w =
        open_forked((struct history){30, LARGE_RECORD, 0}, (struct history){200, 8, 1});
    trim_all(w);
    check_only_third_is_diverged(w, 1000);
    world_close(w);
}

static void majority_goes_on_although_the_other_log_wins_an_election(void **state)
{
    (void)state;
    struct world *w = open_forked((struct history){3, 8, 3}, (struct history){3, 8, 0});
    isolate(w, 0);
    world_restart(w, 0);
    run_ms(w, 1000);
    assert_true(status_of(w, 1).is_diverged);
    check_only_third_is_diverged(w, 10000);
    append(w, (struct history){1, 8, 0});
    world_close(w);
}

static void node_serves_again_when_a_quorum_has_its_history(void **state)
{
    (void)state;
    struct world *w = open_forked((struct history){3, 8, 0}, (struct history){3, 8, 1});
    check_only_third_is_diverged(w, 1000);
    world_copy_disk(w, 1, DISK_WRITE, copies[1]);
    write_without(w, 0, (struct history){1, 8, 0});
    world_restart(w, 0);
    assert_true(serves_reads(w, THIRD));
    world_close(w);
}

static bool
lose_answers(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context, (void)from, (void)to;
    return data[offsetof(struct header_layout, kind)] == WIRE_REPAIR_REPLY;
}

static void follower_appends_nothing_without_an_answer(void **state)
{
    (void)state;
    struct world *w = open_forked((struct history){2, 8, 0}, (struct history){4, 8, 0});
    uint64_t last_index = status_of(w, THIRD).last_index;
    w->net.lose = lose_answers;
    run_ms(w, 1000);
    assert_int_equal(status_of(w, THIRD).last_index, last_index);
    check_only_third_is_diverged(w, 1000);
    world_close(w);
}

static struct head_layout request; /* The last comparison. */

static bool
hold_comparisons(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    (void)context, (void)from, (void)to;
    bool is_request = data[offsetof(struct header_layout, kind)] == WIRE_REPAIR_REQUEST;
    if (is_request) {
        memcpy(&request, data, wire_head_bytes(WIRE_REPAIR_REQUEST));
    }
    return is_request;
}

/* A restarted follower gets a false answer, by which the leader's log ends at `last`. Returns
 * whether the follower is diverged until it gets the true one. */
static bool believes_denial(struct entry_id last)
{
    struct world *w = world_open(8192, 0);
    append(w, (struct history){3, 8, 0});
    uint32_t leader = world_wait_leader(w);
    uint32_t follower = (leader + 1) % WORLD_NODES;
    w->net.lose = hold_comparisons;
    world_restart_one(w, follower);
    run_ms(w, 100);
    const struct replica_status sender = status_of(w, leader);
    const struct wire_frame denial = {
        .header = {.kind = WIRE_REPAIR_REPLY,
                   .from = sender.id,
                   .to = (uint8_t)(follower + 1),
                   .cluster = WORLD_CLUSTER,
                   .from_store = sender.store,
                   .from_incarnation = sender.incarnation,
                   .term = sender.term,
                   .token = request.header.token},
        .repair_reply = {WIRE_REPAIR_ABSENT,
                         {request.repair_request.term, request.repair_request.index},
                         last},
    };
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    const struct nic_send send = {.to = w->net.ports[follower].nic.self,
                                  .head = head,
                                  .head_bytes = wire_encode(&denial, head)};
    assert_int_equal(nic_tx_burst(&w->net.ports[leader].nic, &send, 1), 1);
    run_ms(w, 10);
    bool believes = status_of(w, follower).is_diverged;
    w->net.lose = nullptr;
    append(w, (struct history){1, 8, 0});
    check_in_step(w);
    assert_true(serves_reads(w, follower));
    world_close(w);
    return believes;
}

static void true_answer_undoes_a_forged_one(void **state)
{
    (void)state;
    assert_true(believes_denial((struct entry_id){1, 1}));
}

static void leader_with_an_empty_log_has_no_other_history(void **state)
{
    (void)state;
    assert_false(believes_denial((struct entry_id){0, 0}));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_of_the_same_term_and_size_differ),
        cmocka_unit_test(entries_differ_while_the_times_stand_still),
        cmocka_unit_test(leader_compares_an_old_entry_on_its_disk),
        cmocka_unit_test(diverged_node_keeps_its_log_through_trims_and_restarts),
        cmocka_unit_test(snapshot_with_fewer_bytes_shows_another_history),
        cmocka_unit_test(majority_goes_on_although_the_other_log_wins_an_election),
        cmocka_unit_test(node_serves_again_when_a_quorum_has_its_history),
        cmocka_unit_test(follower_appends_nothing_without_an_answer),
        cmocka_unit_test(true_answer_undoes_a_forged_one),
        cmocka_unit_test(leader_with_an_empty_log_has_no_other_history),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
