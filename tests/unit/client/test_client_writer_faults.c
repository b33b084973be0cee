/* test_client_writer_faults.c: outcomes of appends when frames are lost and leaders change. */
#include "tests/support/client/writers.h"

#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Single faults. ---- */

static void request_is_probed_after_a_lost_reply_and_appended_once(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    f->model->commits_at_once = false;
    (void)writers_append(f, 0, 10);
    writers_step(f);
    uint32_t count = f->model->log_count;
    assert_int_equal(count, 1 + 1 + 10);
    f->model->answer_count = 0; /* Lost. */
    f->model->commits_at_once = true;
    writers_finish(f);
    assert_int_equal(f->model->log_count, count);
    assert_true(writer_counters(f->authors[0].writer)->probes > 0);
    writers_assert_results(&f->authors[0], 11, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void receipt_repeats_the_missing_request_at_once(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    (void)writers_append(f, 0, 14);
    f->model->nodes.lose_ppm = 1000000;
    writers_step(f);
    f->model->nodes.lose_ppm = 0;
    (void)writers_append(f, 0, 14);
    writers_step(f); /* The leader holds the second request, and reports the gap. */
    writers_step(f);
    writers_step(f);
    assert_int_equal(f->authors[0].reported, 29); /* Before the retry time has passed. */
    assert_true(f->model->receipts > 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void busy_leader_delays_records_and_keeps_their_order(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    f->model->busy_count = 20;
    (void)writers_append(f, 0, 600);
    writers_finish(f);
    assert_int_equal(f->model->busy_count, 0);
    writers_assert_results(&f->authors[0], 600, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void writer_follows_the_hint_of_a_follower(void **state)
{
    (void)state;
    for (uint8_t leader = 1; leader <= MODEL_NODES; leader++) {
        struct writers *f = writers_begin(leader);
        session_model_elect(f->model, leader, f->model->log_count);
        (void)writers_append(f, 0, 10);
        writers_finish(f);
        writers_assert_results(&f->authors[0], 10, 0, 0, 0);
        assert_true(f->model->opens <= 2);
        writers_end(f);
    }
}

static void nodes_that_name_each_other_get_requests_with_pauses(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    session_model_elect(f->model, 0, f->model->log_count);
    f->model->nodes.leader_hints[1] = 2;
    f->model->nodes.leader_hints[2] = 1;
    f->model->nodes.leader_hints[3] = 2;
    (void)writers_append(f, 0, 10);
    for (uint32_t i = 0; i < 5000; i++) {
        writers_step(f);
    }
    assert_true(f->model->opens < 2000);
    f->model->nodes.leader_hints[1] = f->model->nodes.leader_hints[2] =
        f->model->nodes.leader_hints[3] = 0;
    session_model_elect(f->model, 3, f->model->log_count);
    writers_finish(f);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void writer_leaves_a_silent_leader_that_others_still_name(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 5);
    writers_finish(f);
    f->model->nodes.dead[1] = true;
    f->model->nodes.leader_hints[2] = f->model->nodes.leader_hints[3] = 1;
    (void)writers_append(f, 0, 100);
    for (uint32_t i = 0; i < 3000; i++) {
        writers_step(f);
    }
    f->model->nodes.leader_hints[2] = f->model->nodes.leader_hints[3] = 0;
    session_model_elect(f->model, 3, f->model->committed);
    writers_finish(f);
    writers_assert_results(&f->authors[0], 105, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void writer_with_a_short_timeout_leaves_a_dead_node(void **state)
{
    (void)state;
    struct writers *f =
        writers_begin_with(1, (struct writer_config){.timeout_ns = CLIENT_RETRY_FIRST_NS / 2});
    writers_step(f);
    writers_step(f); /* The client has chosen its log and its leader. */
    f->model->nodes.dead[1] = true;
    f->model->nodes.lost_kind = WIRE_STATUS; /* The other nodes would name the new leader. */
    session_model_elect(f->model, 2, f->model->committed);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    assert_int_equal(writer_state(f->authors[0].writer), WRITER_TIMED_OUT);
    writer_reopen(f->authors[0].writer, WRITERS_CLIENT_ID + 9);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    assert_int_equal(f->authors[0].result_count[WRITER_COMMITTED], 1);
    writers_end(f);
}

/* The leader's last reply arrives after the requests in flight were sent. Returns how long the
 * writer then needs to commit them at the next leader. */
static uint64_t time_failover(uint8_t lost_kind)
{
    struct writers *f = writers_begin(1);
    (void)writers_append(f, 0, 1);
    writers_finish(f);
    f->model->commits_at_once = false;
    for (uint32_t i = 0; i < SESSION_REQUESTS_MAX; i++) {
        (void)writers_append(f, 0, 1);
        writers_step(f);
    }
    session_model_commit(f->model, 1);
    f->model->nodes.dead[1] = true;
    session_model_elect(f->model, 2, f->model->committed);
    f->model->commits_at_once = true;
    f->model->nodes.lost_kind = lost_kind;
    uint64_t died_ns = f->now_ns;
    writers_finish(f);
    const uint64_t took_ns = f->now_ns - died_ns;
    writers_check_outcomes(f, 0);
    writers_end(f);
    return took_ns;
}

/* Without the STATUS of the other nodes, only its timeouts lead the writer to the new leader. */
static void last_reply_of_a_dead_leader_does_not_delay_the_search(void **state)
{
    (void)state;
    assert_true(time_failover(0) < WRITER_RETRY_MIN_NS);
    assert_in_range(time_failover(WIRE_STATUS), WRITER_RETRY_MIN_NS, 3ull * WRITER_RETRY_MIN_NS);
}

static void new_leader_without_the_newest_entries_gets_them_again(void **state)
{
    (void)state;
    for (uint32_t kept = 0; kept < 40; kept += 13) {
        struct writers *f = writers_begin(1);
        (void)writers_append(f, 0, 1);
        writers_finish(f);
        f->model->commits_at_once = false;
        (void)writers_append(f, 0, 40);
        writers_step(f);
        assert_int_equal(f->model->log_count, f->model->committed + 40);
        session_model_elect(f->model, 2, f->model->committed + kept);
        f->model->commits_at_once = true;
        writers_finish(f);
        writers_assert_results(&f->authors[0], 41, 0, 0, 0);
        writers_check_outcomes(f, 0);
        writers_end(f);
    }
}

static void reply_in_several_parts_settles_a_request(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    f->model->splits_replies = true;
    f->model->nodes.net.shuffled = true;
    (void)writers_append(f, 0, 3000);
    writers_finish(f);
    writers_assert_results(&f->authors[0], 3000, 0, 0, 0);
    writers_check_outcomes(f, 0);
    writers_end(f);
}

static void writer_that_stops_without_records_says_why_it_refuses_the_next_one(void **state)
{
    (void)state;
    struct writers *f = writers_begin(1);
    struct author *author = &f->authors[1];
    writers_add_author(f, 1, writers_named());
    (void)writers_append(f, 1, 10);
    writers_finish(f);
    session_model_format(f->model);
    for (uint32_t i = 0; i < 10; i++) { /* An idle client asks the nodes, too. */
        f->now_ns += MEMBERS_REFRESH_NS;
        writers_step(f);
    }
    assert_int_equal(writer_state(author->writer), WRITER_EXPIRED);
    assert_int_equal(writers_append(f, 1, 1), 0);
    writers_assert_results(author, 10, 0, 0, 0);
    struct writer_outcome refusal = writer_refusal(author->writer);
    assert_int_equal(refusal.first_number, 10);
    assert_int_equal(refusal.result, WRITER_UNSENT);
    assert_int_equal(refusal.status, WIRE_NO_SESSION);
    writers_end(f);
}

/* ---- Random faults. ---- */

/* Start or end faults at random. */
static void inject_faults(struct writers *f)
{
    struct session_model *model = f->model;
    struct prng *prng = &model->nodes.prng;
    if (!model->commits_at_once) {
        session_model_commit(model, (uint32_t)prng_below(prng, 60));
    }
    if (prng_chance(prng, 3000)) {
        uint32_t tail = model->log_count - model->committed;
        session_model_elect(model, (uint8_t)prng_below(prng, MODEL_NODES + 1),
                            model->committed + (uint32_t)prng_below(prng, tail + 1));
    } else if (model->nodes.leader == 0 && prng_chance(prng, 50000)) {
        session_model_elect(model, (uint8_t)prng_between(prng, 1, 3), model->log_count);
    }
    if (prng_chance(prng, 2000)) {
        model->nodes.dead[prng_between(prng, 1, 3)] ^= true;
    }
    if (prng_chance(prng, 5000)) {
        model->busy_count = prng_chance(prng, 500000) ? 5 : 0;
    }
    if (prng_chance(prng, 200) || model->full) {
        model->full = !model->full && model->log_count > 100;
    }
}

/* The next record is refused for the reason that the writer's state names. */
static void check_refusal(const struct author *author)
{
    static const enum wire_status reasons[] = {
        [WRITER_FENCED] = WIRE_FENCED,     [WRITER_EXPIRED] = WIRE_NO_SESSION,
        [WRITER_FULL] = WIRE_FULL,         [WRITER_GAP] = WIRE_GAP,
        [WRITER_REFUSED] = WIRE_CONDITION, [WRITER_TIMED_OUT] = WIRE_OK,
        [WRITER_OVERTAKEN] = WIRE_OK, /* This model may forget records that are in flight. */
    };
    struct writer_outcome refusal = writer_refusal(author->writer);
    assert_int_equal(refusal.first_number, author->accepted);
    assert_int_equal(refusal.result, WRITER_UNSENT);
    assert_int_equal(refusal.status, reasons[writer_state(author->writer)]);
}

/* Two authors append, in one session or in two, while faults occur. */
static void run_with_faults(uint64_t seed, uint64_t counts[WRITER_UNKNOWN + 1])
{
    struct writer_config config = writers_named();
    config.timeout_ns = 300000000; /* Short, so that some records time out. */
    struct writers *f = writers_begin_with(seed, config);
    struct prng *prng = &f->model->nodes.prng;
    f->model->nodes.lose_ppm = (uint32_t)prng_below(prng, 100000);
    f->model->busy_ppm = (uint32_t)prng_below(prng, 50000);
    f->model->nodes.net.shuffled = true;
    f->model->commits_at_once = false;
    f->model->splits_replies = true;
    f->model->offsets_kept = prng_chance(prng, 500000) ? 50 : UINT64_MAX;
    if (prng_chance(prng, 500000)) {
        config.name_bytes = 3;
    }
    writers_add_author(f, 1, config);
    uint64_t id = 1000;
    for (uint32_t i = 0; i < 8000; i++) {
        for (uint32_t a = 0; a < 2; a++) {
            struct author *author = &f->authors[a];
            if (author->accepted + 200 < WRITERS_RECORDS_MAX / 2 && prng_chance(prng, 100000)) {
                (void)writers_append(f, a, (uint32_t)prng_between(prng, 1, 60));
            }
            if (a == 0 && author->accepted + 200 < WRITERS_RECORDS_MAX / 2 &&
                prng_chance(prng, 5000)) {
                uint64_t off = prng_below(prng, 2);
                (void)writers_append_expecting(f, (uint32_t)prng_between(prng, 1, 60),
                                               f->model->next_offset + off);
            }
            if (writer_is_stopped(author->writer) && writer_pending(author->writer) == 0 &&
                f->model->session_count + 4 < SESSION_MODEL_MAX && prng_chance(prng, 20000)) {
                check_refusal(author);
                writer_reopen(author->writer, ++id);
            }
        }
        inject_faults(f);
        if (prng_chance(prng, 300)) {
            f->now_ns += prng_below(prng, 2 * config.timeout_ns); /* The clients were stopped. */
        }
        writers_step(f);
    }
    f->model->nodes.lose_ppm = f->model->busy_ppm = 0;
    f->model->full = false;
    f->model->nodes.dead[1] = f->model->nodes.dead[2] = f->model->nodes.dead[3] = false;
    if (f->model->nodes.leader == 0) {
        session_model_elect(f->model, 1, f->model->log_count);
    }
    f->model->commits_at_once = true;
    writers_finish(f);
    for (uint32_t a = 0; a < 2; a++) {
        writers_check_outcomes(f, a);
        for (uint32_t result = 0; result <= WRITER_UNKNOWN; result++) {
            counts[result] += f->authors[a].result_count[result];
        }
    }
    writers_end(f);
}

static void outcomes_match_the_log_under_random_faults(void **state)
{
    (void)state;
    const char *given = getenv("SEED");
    uint64_t first = given == nullptr ? 1 : strtoull(given, nullptr, 10);
    uint64_t last = given == nullptr ? 30 : first;
    uint64_t counts[WRITER_UNKNOWN + 1] = {0};
    for (uint64_t seed = first; seed <= last; seed++) {
        print_message("SEED=%llu\n", (unsigned long long)seed);
        run_with_faults(seed, counts);
    }
    print_message(
        "committed %llu, rejected %llu, unsent %llu, unknown %llu\n",
        (unsigned long long)counts[WRITER_COMMITTED], (unsigned long long)counts[WRITER_REJECTED],
        (unsigned long long)counts[WRITER_UNSENT], (unsigned long long)counts[WRITER_UNKNOWN]);
    if (given == nullptr) { /* All results have occurred. */
        assert_true(counts[WRITER_COMMITTED] > 30000);
        assert_true(counts[WRITER_REJECTED] > 0);
        assert_true(counts[WRITER_UNSENT] > 0);
        assert_true(counts[WRITER_UNKNOWN] > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(request_is_probed_after_a_lost_reply_and_appended_once),
        cmocka_unit_test(receipt_repeats_the_missing_request_at_once),
        cmocka_unit_test(busy_leader_delays_records_and_keeps_their_order),
        cmocka_unit_test(writer_follows_the_hint_of_a_follower),
        cmocka_unit_test(nodes_that_name_each_other_get_requests_with_pauses),
        cmocka_unit_test(writer_leaves_a_silent_leader_that_others_still_name),
        cmocka_unit_test(writer_with_a_short_timeout_leaves_a_dead_node),
        cmocka_unit_test(last_reply_of_a_dead_leader_does_not_delay_the_search),
        cmocka_unit_test(new_leader_without_the_newest_entries_gets_them_again),
        cmocka_unit_test(reply_in_several_parts_settles_a_request),
        cmocka_unit_test(writer_that_stops_without_records_says_why_it_refuses_the_next_one),
        cmocka_unit_test(outcomes_match_the_log_under_random_faults),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
