/* test_client_read.c: a fetch delivers a range of the log completely, in order and once. */
#include "engine/client/reader/fetch.h"

#include "tests/support/client/cluster_model.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t CLIENT_ID = 0x77;
constexpr uint32_t STEP_NS = 100'000;
constexpr uint32_t STEPS_MAX = 200'000;

constexpr uint32_t TIMEOUT_NS = 1'000'000'000;
constexpr uint64_t ABSENCE_NS = 20ull * TIMEOUT_NS;

struct fixture {
    struct cluster_model *model;
    struct mem mem;
    struct client *client;
    struct fetch fetch;
    uint64_t now_ns;
    uint64_t next;    /* The offset of the next record. */
    uint64_t stop_at; /* 0: never. */
    bool leader_changes;
    bool is_slow; /* Each record takes the caller ABSENCE_NS. */
};

static void receive(void *context, const struct fetch_record *record)
{
    struct fixture *f = context;
    assert_int_equal(record->offset, f->next);
    assert_int_equal(record->term, MODEL_TERM);
    assert_int_equal(record->time_ns, model_time_ns(f->next));
    assert_int_equal(record->session, MODEL_SESSION);
    assert_int_equal(record->sequence, record->offset + 1);
    assert_int_equal(record->bytes, model_record_bytes(f->model, f->next));
    for (uint32_t i = 0; i < record->bytes; i++) {
        assert_int_equal(record->payload[i], model_byte(f->next, i));
    }
    f->next++;
    f->now_ns += f->is_slow ? ABSENCE_NS : 0;
    if (f->next == f->stop_at) {
        fetch_stop(&f->fetch);
    }
}

static struct fixture *begin_as(uint8_t node, bool linearizable, uint64_t seed)
{
    struct fixture *f = calloc(1, sizeof *f);
    assert_non_null(f);
    f->model = model_open(seed);
    struct client_config config = model_nodes_client(&f->model->nodes, CLIENT_ID);
    config.seed = seed;
    uint64_t bytes = client_memory_bytes() + fetch_memory_bytes();
    assert_int_equal(mem_open(&f->mem, bytes), 0);
    f->client = client_init(&f->mem, &config, model_nodes_client_port(&f->model->nodes, 0));
    f->now_ns = 1000;
    struct fetch_config fetch = {
        .node = node,
        .linearizable = linearizable,
        .timeout_ns = TIMEOUT_NS,
        .receive = receive,
        .context = f,
    };
    fetch_init(&f->fetch, &f->mem, f->client, &fetch, f->now_ns);
    mem_freeze(&f->mem);
    return f;
}

static struct fixture *begin(uint8_t node, uint64_t seed)
{
    return begin_as(node, false, seed);
}

static void end(struct fixture *f)
{
    model_close(f->model);
    mem_close(&f->mem);
    free(f);
}

static void run(struct fixture *f, uint32_t steps)
{
    for (uint32_t i = 0; i < steps && !fetch_is_done(&f->fetch); i++) {
        f->now_ns += STEP_NS;
        (void)fetch_poll(&f->fetch, f->now_ns);
        assert_true(fetch_is_done(&f->fetch) || fetch_deadline_ns(&f->fetch) < UINT64_MAX);
        model_step(f->model, f->now_ns);
        if (f->leader_changes && prng_chance(&f->model->nodes.prng, 5000)) {
            model_nodes_elect(&f->model->nodes,
                              (uint8_t)prng_below(&f->model->nodes.prng, MODEL_NODES + 1));
        }
    }
}

static void run_to_view(struct fixture *f)
{
    run(f, STEPS_MAX);
    assert_true(fetch_is_done(&f->fetch));
    assert_true(f->fetch.view.known);
}

static void read_range(struct fixture *f, uint64_t from, uint64_t to)
{
    f->next = from;
    fetch_range(&f->fetch, from, to);
    run(f, STEPS_MAX);
    assert_true(fetch_is_done(&f->fetch));
    assert_int_equal(f->next, to);
}

static void fetch_finds_the_leader_and_the_ends_of_its_log(void **state)
{
    (void)state;
    for (uint8_t leader = 1; leader <= MODEL_NODES; leader++) {
        struct fixture *f = begin(0, leader);
        model_nodes_elect(&f->model->nodes, leader);
        for (uint32_t i = 0; i < 30; i++) {
            model_append(f->model, i);
        }
        model_trim(f->model, 4);
        run_to_view(f);
        assert_int_equal(f->fetch.view.node, leader);
        assert_int_equal(f->fetch.view.start_offset, 4);
        assert_int_equal(f->fetch.view.committed_offset, 30);
        assert_true(f->model->read_requests <= 2);
        end(f);
    }
}

static void fetch_skips_dead_nodes(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed < 8; seed++) {
        struct fixture *f = begin(0, seed);
        f->model->nodes.dead[1] = f->model->nodes.dead[3] = true;
        model_nodes_elect(&f->model->nodes, 2);
        run_to_view(f);
        assert_int_equal(f->fetch.view.node, 2);
        assert_true(client_counters(f->client)->reads_unanswered <= 2);
        end(f);
    }
}

static void chosen_node_is_read_although_another_one_leads(void **state)
{
    (void)state;
    struct fixture *f = begin(3, 1);
    for (uint32_t i = 0; i < 20; i++) {
        model_append(f->model, 100);
    }
    f->model->lag[3] = 5;
    run_to_view(f);
    assert_int_equal(f->fetch.view.node, 3);
    assert_int_equal(f->fetch.view.committed_offset, 15);
    read_range(f, 2, 15);
    end(f);
}

static void fetch_from_a_dead_chosen_node_reads_no_other_one(void **state)
{
    (void)state;
    struct fixture *f = begin(3, 1);
    f->model->nodes.dead[3] = true;
    run(f, 1000);
    assert_false(f->fetch.view.known);
    assert_false(f->fetch.any_reply);
    assert_int_equal(f->model->read_requests, 0);
    f->model->nodes.dead[3] = false;
    run_to_view(f);
    end(f);
}

static void fetch_without_a_leader_has_no_view_but_got_a_reply(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    model_nodes_elect(&f->model->nodes, 0);
    run(f, 10000); /* 1 s. */
    assert_false(f->fetch.view.known);
    assert_true(f->fetch.any_reply);
    assert_true(f->model->read_requests < 100); /* There are pauses between them. */
    model_nodes_elect(&f->model->nodes, 2);
    run_to_view(f);
    assert_int_equal(f->fetch.view.node, 2);
    end(f);
}

static void range_with_records_of_every_size_is_delivered(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    static const uint32_t sizes[] = {0, 1, 7, 8, 1300, 1320, 1321, 1400, 9000, RECORD_BYTES_MAX};
    for (uint32_t i = 0; i < 60; i++) {
        model_append(f->model, sizes[i % 10]);
    }
    run_to_view(f);
    read_range(f, 0, 60);
    read_range(f, 59, 60);
    read_range(f, 13, 17);
    assert_int_equal(client_counters(f->client)->reads_unanswered, 0);
    end(f);
}

static void stopped_fetch_delivers_nothing_before_the_next_range(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    for (uint32_t i = 0; i < 20; i++) {
        model_append(f->model, 10);
    }
    run_to_view(f);
    f->next = 3;
    f->stop_at = 8;
    fetch_range(&f->fetch, 3, FETCH_NO_END);
    run(f, 100);
    assert_true(fetch_is_done(&f->fetch));
    assert_int_equal(f->next, 8);
    f->stop_at = 0;
    read_range(f, 8, 20);
    end(f);
}

static void empty_range_is_done_without_a_read(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    run_to_view(f);
    uint32_t reads = f->model->read_requests;
    fetch_range(&f->fetch, 7, 7);
    assert_true(fetch_is_done(&f->fetch));
    run(f, 10);
    assert_int_equal(f->model->read_requests, reads);
    end(f);
}

static void fetch_waits_for_records_behind_the_end(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    run_to_view(f);
    fetch_range(&f->fetch, 2, FETCH_NO_END);
    f->next = 2;
    run(f, 1000);
    assert_int_equal(f->next, 2);
    for (uint32_t i = 0; i < 10; i++) {
        model_append(f->model, i * 300);
        run(f, 1000);
        assert_int_equal(f->next, i < 2 ? 2 : i + 1);
    }
    assert_true(f->model->read_requests < 500); /* In 1.1 s, with pauses between them. */
    end(f);
}

static void trimmed_range_ends_the_fetch_with_the_start_of_the_log(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    for (uint32_t i = 0; i < 20; i++) {
        model_append(f->model, 10);
    }
    run_to_view(f);
    model_trim(f->model, 6);
    fetch_range(&f->fetch, 5, 20);
    run(f, STEPS_MAX);
    assert_int_equal(f->fetch.ended, FETCH_TRIMMED);
    assert_true(fetch_is_done(&f->fetch));
    assert_int_equal(f->fetch.view.start_offset, 6);
    read_range(f, 6, 20);
    end(f);
}

/* G4: the leader says where the log ends, and any node provides the records. */
static void
linearizable_fetch_gets_the_end_from_the_leader_and_waits_for_the_chosen_node(void **state)
{
    (void)state;
    for (uint8_t node = 0; node <= MODEL_NODES; node++) {
        struct fixture *f = begin_as(node, true, node + 1u);
        for (uint32_t i = 0; i < 20; i++) {
            model_append(f->model, 100);
        }
        model_nodes_elect(&f->model->nodes, 2);
        f->model->lag[1] = f->model->lag[3] = 7;
        run_to_view(f);
        assert_int_equal(f->fetch.view.node, 2);
        assert_int_equal(f->fetch.view.committed_offset, 20);
        bool lag = node == 1 || node == 3;
        fetch_range(&f->fetch, 0, 20);
        run(f, 1000);
        assert_int_equal(fetch_is_done(&f->fetch), !lag);
        assert_int_equal(f->next, lag ? 13 : 20);
        f->model->lag[1] = f->model->lag[3] = 0;
        run(f, STEPS_MAX);
        assert_true(fetch_is_done(&f->fetch));
        assert_int_equal(f->next, 20);
        end(f);
    }
}

/* A follower cannot say where the log ends. */
static void linearizable_fetch_waits_for_a_leader(void **state)
{
    (void)state;
    struct fixture *f = begin_as(3, true, 1);
    model_nodes_elect(&f->model->nodes, 0);
    run(f, 3000);
    assert_false(f->fetch.view.known);
    assert_true(f->fetch.any_reply);
    model_nodes_elect(&f->model->nodes, 1);
    run_to_view(f);
    assert_int_equal(f->fetch.view.node, 1);
    end(f);
}

/* ---- The log, and its end. ---- */

static void empty_log_counts_only_after_a_linearizable_read(void **state)
{
    (void)state;
    for (uint8_t node = 0; node <= MODEL_NODES; node++) {
        struct fixture *f = begin(node, 1);
        run_to_view(f);
        assert_int_equal(f->fetch.view.end_offset, 0);
        assert_true(f->model->linearizable_reads >= 1);
        end(f);
    }
}

static void node_without_a_log_does_not_make_the_log_empty(void **state)
{
    (void)state;
    struct fixture *f = begin(2, 1);
    for (uint32_t i = 0; i < 20; i++) {
        model_append(f->model, 10);
    }
    f->model->nodes.has_new_disk[2] = true;
    run(f, 2 * TIMEOUT_NS / STEP_NS);
    assert_false(f->fetch.view.known);
    assert_true(f->fetch.any_reply);
    assert_true(fetch_has_timed_out(&f->fetch));
    f->model->nodes.has_new_disk[2] = false;
    run_to_view(f);
    assert_int_equal(f->fetch.view.committed_offset, 20);
    end(f);
}

static void log_that_ends_too_early_needs_a_linearizable_read(void **state)
{
    (void)state;
    for (uint64_t expected_end = 19; expected_end <= 21; expected_end++) {
        struct fixture *f = begin(1, 1);
        f->fetch.config.expected_end = expected_end;
        f->model->lag[1] = 1;
        for (uint32_t i = 0; i < 20; i++) {
            model_append(f->model, 10);
        }
        run_to_view(f);
        assert_int_equal(f->fetch.view.committed_offset, 19);
        assert_int_equal(f->fetch.view.end_offset, expected_end == 19 ? 19 : 20);
        end(f);
    }
}

/* The new log has the same records, and a leader that was not read before. */
static void another_log_ends_the_fetch_without_a_record(void **state)
{
    (void)state;
    for (uint8_t leader = 1; leader <= MODEL_NODES; leader++) {
        for (uint32_t count = 0; count <= 40; count += 20) {
            struct fixture *f = begin(0, leader);
            for (uint32_t i = 0; i < 20; i++) {
                model_append(f->model, 10);
            }
            run_to_view(f);
            f->next = 0;
            fetch_range(&f->fetch, 0, FETCH_NO_END);
            run(f, 1000);
            assert_int_equal(f->next, 20);
            model_format(f->model);
            model_nodes_elect(&f->model->nodes, leader);
            for (uint32_t i = 0; i < count; i++) {
                model_append(f->model, 10);
            }
            f->now_ns += TIMEOUT_NS;
            run(f, STEPS_MAX);
            assert_int_equal(f->fetch.ended, FETCH_OTHER_LOG);
            assert_int_equal(f->next, 20);
            end(f);
        }
    }
}

/* A reply without records does not identify its log, so the fetch waits for MEMBERS. */
static void empty_new_log_is_not_taken_for_one_that_lost_its_records(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    model_append(f->model, 10);
    run_to_view(f);
    fetch_range(&f->fetch, 0, FETCH_NO_END);
    run(f, 1000);
    model_format(f->model);
    f->model->nodes.lost_kind = WIRE_MEMBERS;
    f->now_ns += TIMEOUT_NS;
    run(f, 3000);
    assert_int_equal(f->fetch.ended, FETCH_ACTIVE);
    f->model->nodes.lost_kind = 0;
    f->now_ns += TIMEOUT_NS; /* So one poll receives the members, and then a read's reply. */
    run(f, STEPS_MAX);
    assert_int_equal(f->fetch.ended, FETCH_OTHER_LOG);
    end(f);
}

static void log_that_lost_all_records_ends_the_fetch(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    model_append(f->model, 10);
    run_to_view(f);
    fetch_range(&f->fetch, 0, FETCH_NO_END);
    run(f, 1000);
    f->model->lost_count = 1;
    f->now_ns += TIMEOUT_NS;
    run(f, 3000);
    assert_int_equal(f->fetch.ended, FETCH_ROLLED_BACK);
    end(f);
}

static void new_disk_of_one_node_does_not_end_the_fetch(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    model_append(f->model, 10);
    run_to_view(f);
    fetch_range(&f->fetch, 0, FETCH_NO_END);
    run(f, 1000);
    f->model->nodes.has_new_disk[1] = true;
    model_nodes_elect(&f->model->nodes, 3);
    run(f, 1000);
    model_append(f->model, 10);
    run(f, 1000);
    assert_false(fetch_is_done(&f->fetch));
    assert_int_equal(f->next, 2);
    end(f);
}

static void lost_records_end_the_fetch_but_an_uninformed_leader_does_not(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    for (uint32_t i = 0; i < 20; i++) {
        model_append(f->model, 10);
    }
    run_to_view(f);
    fetch_range(&f->fetch, 0, FETCH_NO_END);
    run(f, 1000);
    f->model->lag[1] = 5;
    run(f, 1000);
    assert_int_equal(f->fetch.ended, FETCH_ACTIVE);
    f->model->lag[1] = 0;
    f->model->lost_count = 5;
    run(f, 1000);
    assert_int_equal(f->fetch.ended, FETCH_ROLLED_BACK);
    assert_int_equal(f->fetch.view.end_offset, 15);
    end(f);
}

/* ---- Time. ---- */

static void stopped_or_slow_reader_does_not_time_out(void **state)
{
    (void)state;
    struct fixture *f = begin(0, 1);
    f->now_ns += ABSENCE_NS;
    for (uint32_t i = 0; i < 100; i++) {
        model_append(f->model, 1000);
    }
    run_to_view(f);
    f->is_slow = true;
    fetch_range(&f->fetch, 0, 100);
    while (!fetch_is_done(&f->fetch)) {
        run(f, 1);
        assert_false(fetch_has_timed_out(&f->fetch));
    }
    assert_int_equal(f->next, 100);
    end(f);
}

static void fetch_times_out_after_the_whole_limit_and_can_continue(void **state)
{
    (void)state;
    struct fixture *f = begin(2, 1);
    model_append(f->model, 10);
    run_to_view(f);
    f->model->nodes.dead[2] = true;
    fetch_range(&f->fetch, 0, 1);
    uint64_t begun_ns = f->now_ns;
    f->now_ns += ABSENCE_NS;
    while (!fetch_has_timed_out(&f->fetch)) {
        run(f, 1);
    }
    uint64_t waited_ns = f->now_ns - begun_ns - ABSENCE_NS;
    assert_in_range(waited_ns, TIMEOUT_NS - TIMEOUT_NS / WAIT_STEPS, TIMEOUT_NS);
    f->model->nodes.dead[2] = false;
    run(f, STEPS_MAX);
    assert_int_equal(f->next, 1);
    assert_false(fetch_has_timed_out(&f->fetch));
    end(f);
}

static void reply_without_records_is_progress_only_when_following(void **state)
{
    (void)state;
    for (uint32_t follows = 0; follows < 2; follows++) {
        struct fixture *f = begin(0, 1);
        run_to_view(f);
        f->fetch.config.follows = follows == 1;
        fetch_range(&f->fetch, 0, FETCH_NO_END);
        run(f, 2 * TIMEOUT_NS / STEP_NS);
        assert_int_equal(fetch_has_timed_out(&f->fetch), follows == 0);
        end(f);
    }
}

/* Frames are lost, the leader changes, and some nodes know fewer records. */
static void range_is_delivered_once_when_frames_are_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct fixture *f = begin(0, seed);
        print_message("seed %llu\n", (unsigned long long)seed);
        f->model->nodes.lose_ppm = 200000;
        f->leader_changes = true;
        for (uint32_t i = 0; i < 200; i++) {
            model_append(f->model, (uint32_t)prng_below(&f->model->nodes.prng, 4000));
        }
        model_append(f->model, RECORD_BYTES_MAX);
        run_to_view(f);
        f->model->lag[1] = 50;
        f->model->lag[2] = 200;
        read_range(f, 0, 201);
        end(f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fetch_finds_the_leader_and_the_ends_of_its_log),
        cmocka_unit_test(fetch_skips_dead_nodes),
        cmocka_unit_test(chosen_node_is_read_although_another_one_leads),
        cmocka_unit_test(fetch_from_a_dead_chosen_node_reads_no_other_one),
        cmocka_unit_test(fetch_without_a_leader_has_no_view_but_got_a_reply),
        cmocka_unit_test(range_with_records_of_every_size_is_delivered),
        cmocka_unit_test(stopped_fetch_delivers_nothing_before_the_next_range),
        cmocka_unit_test(empty_range_is_done_without_a_read),
        cmocka_unit_test(fetch_waits_for_records_behind_the_end),
        cmocka_unit_test(trimmed_range_ends_the_fetch_with_the_start_of_the_log),
        cmocka_unit_test(
            linearizable_fetch_gets_the_end_from_the_leader_and_waits_for_the_chosen_node),
        cmocka_unit_test(linearizable_fetch_waits_for_a_leader),
        cmocka_unit_test(empty_log_counts_only_after_a_linearizable_read),
        cmocka_unit_test(node_without_a_log_does_not_make_the_log_empty),
        cmocka_unit_test(log_that_ends_too_early_needs_a_linearizable_read),
        cmocka_unit_test(another_log_ends_the_fetch_without_a_record),
        cmocka_unit_test(empty_new_log_is_not_taken_for_one_that_lost_its_records),
        cmocka_unit_test(log_that_lost_all_records_ends_the_fetch),
        cmocka_unit_test(new_disk_of_one_node_does_not_end_the_fetch),
        cmocka_unit_test(lost_records_end_the_fetch_but_an_uninformed_leader_does_not),
        cmocka_unit_test(stopped_or_slow_reader_does_not_time_out),
        cmocka_unit_test(fetch_times_out_after_the_whole_limit_and_can_continue),
        cmocka_unit_test(reply_without_records_is_progress_only_when_following),
        cmocka_unit_test(range_is_delivered_once_when_frames_are_lost),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
