/* test_client_ask.c: asks, and the survey and the check of groups that are made of them. */
#include "engine/client/protocol/client_internal.h"
#include "engine/client/protocol/group_check.h"
#include "engine/client/protocol/survey.h"

#include "tests/support/cmocka.h"
#include "tests/support/loop_nic.h"

constexpr uint32_t NODES = 3;
constexpr uint32_t PORT = NODES + 1u; /* The client's port, behind those of the nodes. */
constexpr uint32_t CLUSTER = 0x9f3c;
constexpr uint32_t CLIENT = 0x77;

struct fixture {
    struct loop_net net;
    struct mem mem;
    struct client *client;
    struct survey survey;
    struct group_check check;
    uint64_t restarts; /* Of each node. */
    uint64_t now_ns;
    uint64_t tokens[NODES]; /* Of the last request to each node. */
};

static int open_fixture(void **state)
{
    static struct fixture f;
    static const uint8_t nodes[NODES] = {1, 2, 3};
    f = (struct fixture){.now_ns = 1000};
    loop_net_open(&f.net, PORT, FRAME_BYTES_MAX);
    struct client_config config = {
        .cluster = CLUSTER,
        .id = CLIENT,
        .node_count = NODES,
        .read_timeout_ns = 1000000000,
        .seed = 1,
    };
    for (uint32_t i = 0; i < NODES; i++) {
        config.nodes[i] = (struct client_node){nodes[i], f.net.ports[i].nic.self};
    }
    assert_int_equal(mem_open(&f.mem, client_memory_bytes()), 0);
    f.client = client_init(&f.mem, &config, &f.net.ports[NODES].nic);
    client_set_leader(f.client, 1);
    *state = &f;
    return 0;
}

static int close_fixture(void **state)
{
    struct fixture *f = *state;
    mem_close(&f->mem);
    loop_net_close(&f->net);
    return 0;
}

/* Receive the requests at a node, and keep the token of the last one. Returns how many there
 * were. */
static uint32_t receive_requests(struct fixture *f, uint8_t id)
{
    struct wire_self self = {.cluster = CLUSTER, .incarnation = id, .node = id};
    struct wire_counters counters = {0};
    struct nic *nic = &f->net.ports[id - 1].nic;
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct wire_frame frame;
        assert_int_equal(wire_decode(&self, frames[i].data, frames[i].bytes, &frame, &counters), 0);
        assert_int_equal(frame.header.to, id);
        f->tokens[id - 1] = frame.header.token;
    }
    nic_rx_release(nic, frames, count);
    return count;
}

static void poll_all(struct fixture *f)
{
    (void)client_poll(f->client, f->now_ns);
    (void)survey_poll(&f->survey, f->now_ns);
    if (f->check.client != nullptr) {
        (void)group_check_poll(&f->check, f->now_ns);
    }
    (void)asks_poll(f->client, f->now_ns);
}

static void pass_time(struct fixture *f, uint64_t time_ns)
{
    for (uint64_t end_ns = f->now_ns + time_ns; f->now_ns <= end_ns; f->now_ns += ASK_COMMIT_NS) {
        poll_all(f);
    }
}

/* Answer the last request that receive_requests() has seen at this node. */
static void reply(struct fixture *f, uint8_t id, struct wire_frame frame)
{
    frame.header = (struct wire_header){.kind = frame.header.kind,
                                        .from = id,
                                        .cluster = CLUSTER,
                                        .from_store = id,
                                        .from_incarnation = id + f->restarts,
                                        .to_incarnation = CLIENT,
                                        .token = f->tokens[id - 1]};
    uint8_t head[WIRE_HEAD_BYTES_MAX];
    struct nic_send send = {.to = f->net.ports[NODES].nic.self,
                            .head = head,
                            .head_bytes = wire_encode(&frame, head),
                            .body = frame.payload,
                            .body_bytes = frame.payload_bytes};
    assert_int_equal(nic_tx_burst(&f->net.ports[id - 1].nic, &send, 1), 1);
    poll_all(f);
}

static void reply_status(struct fixture *f, uint8_t id)
{
    reply(f, id,
          (struct wire_frame){.header.kind = WIRE_STATUS_REPLY,
                              .status_reply = {.term = 10u + id, .voters = 0xe}});
}

/* ---- Asks. ---- */

static void begin_trim(struct fixture *f, struct ask *ask, struct wire_frame *frame)
{
    *frame = (struct wire_frame){.header.kind = WIRE_TRIM};
    ask_exchange(ask, (struct ask_target){.client = f->client, .timeout_ns = ASK_TIMEOUT_NS},
                 frame);
    poll_all(f);
}

static void reply_trim(struct fixture *f, uint8_t id, uint8_t outcome)
{
    assert_int_equal(receive_requests(f, id), 1);
    reply(f, id,
          (struct wire_frame){.header.kind = WIRE_TRIM_REPLY, .trim_reply = {.outcome = outcome}});
}

static enum ask_progress want_more(struct ask *ask, const struct wire_frame *page)
{
    (void)ask;
    (void)page;
    return ASK_NEXT_PAGE;
}

static void pages_come_from_one_node_until_it_is_silent(void **state)
{
    struct fixture *f = *state;
    struct ask ask = {0};
    ask_begin(&ask, (struct ask_target){.client = f->client, .timeout_ns = ASK_TIMEOUT_NS},
              &(struct wire_frame){.header.kind = WIRE_STATUS}, want_more, nullptr);
    poll_all(f);
    assert_int_equal(receive_requests(f, 1), 1);
    client_set_leader(f->client, 2);
    reply_status(f, 1);
    assert_int_equal(receive_requests(f, 1), 1);
    assert_int_equal(receive_requests(f, 2), 0);
    pass_time(f, 3ull * ASK_RESEND_NS);
    assert_int_not_equal(receive_requests(f, 2), 0);
}

static void ask_follows_the_leader_until_it_is_done(void **state)
{
    struct fixture *f = *state;
    struct ask ask = {0};
    struct wire_frame frame;
    begin_trim(f, &ask, &frame);
    assert_int_equal(receive_requests(f, 1), 1);
    pass_time(f, ASK_RESEND_NS);
    reply_trim(f, 2, WIRE_TRIM_NOT_LEADER);
    pass_time(f, ASK_ELECTION_NS);
    reply_trim(f, 3, WIRE_TRIM_IN_PROGRESS);
    assert_int_equal(ask.state, ASK_PENDING);
    pass_time(f, ASK_COMMIT_NS);
    reply_trim(f, 3, WIRE_TRIM_DONE);
    assert_int_equal(ask.state, ASK_ANSWERED);
    assert_int_equal(frame.trim_reply.outcome, WIRE_TRIM_DONE);
    assert_int_equal(asks_deadline_ns(f->client), UINT64_MAX);
}

static void late_refusal_does_not_void_the_request_to_a_new_leader(void **state)
{
    struct fixture *f = *state;
    struct ask ask = {0};
    struct wire_frame frame;
    begin_trim(f, &ask, &frame);
    client_set_leader(f->client, 2);
    f->client->counters.successors++;
    poll_all(f);
    reply_trim(f, 1, WIRE_TRIM_NOT_LEADER);
    reply_trim(f, 2, WIRE_TRIM_DONE);
    assert_int_equal(ask.state, ASK_ANSWERED);
}

static void cancelled_ask_sends_and_writes_nothing(void **state)
{
    struct fixture *f = *state;
    struct ask ask = {0};
    struct wire_frame frame;
    begin_trim(f, &ask, &frame);
    ask_cancel(&ask);
    reply_trim(f, 1, WIRE_TRIM_DONE);
    pass_time(f, ASK_TIMEOUT_NS);
    assert_int_equal(ask.state, ASK_IDLE);
    assert_int_equal(frame.header.kind, WIRE_TRIM);
    assert_int_equal(receive_requests(f, 1) + receive_requests(f, 2) + receive_requests(f, 3), 0);
}

static void ask_times_out_only_while_the_client_runs(void **state)
{
    struct fixture *f = *state;
    struct ask ask = {0};
    struct wire_frame frame;
    begin_trim(f, &ask, &frame);
    f->now_ns += 100ull * ASK_TIMEOUT_NS;
    poll_all(f);
    assert_int_equal(ask.state, ASK_PENDING);
    pass_time(f, ASK_TIMEOUT_NS);
    assert_int_equal(ask.state, ASK_TIMED_OUT);
}

/* ---- Surveys. ---- */

static void begin_survey(struct fixture *f)
{
    survey_begin(&f->survey, (struct survey_config){f->client, ASK_TIMEOUT_NS});
    assert_int_equal(survey_deadline_ns(&f->survey), 0);
    poll_all(f);
}

static bool has_answered(const struct fixture *f, uint8_t id)
{
    return survey_answer_of(&f->survey, id)->ask.state == ASK_ANSWERED;
}

static void survey_repeats_requests_that_are_not_answered(void **state)
{
    struct fixture *f = *state;
    begin_survey(f);
    for (uint8_t id = 1; id <= NODES; id++) {
        assert_int_equal(receive_requests(f, id), 1);
    }
    reply_status(f, 2);
    assert_int_equal(survey_answer_of(&f->survey, 2)->status.term, 12);
    f->now_ns = asks_deadline_ns(f->client);
    poll_all(f);
    for (uint8_t id = 1; id <= NODES; id++) {
        assert_int_equal(receive_requests(f, id), id != 2);
    }
    reply_status(f, 1);
    reply_status(f, 1);
    assert_true(f->survey.is_active);
    reply_status(f, 3);
    assert_false(f->survey.is_active);
    assert_int_equal(survey_deadline_ns(&f->survey), UINT64_MAX);
}

static void survey_ignores_replies_to_an_earlier_one(void **state)
{
    struct fixture *f = *state;
    begin_survey(f);
    assert_int_equal(receive_requests(f, 1), 1);
    begin_survey(f);
    reply_status(f, 1);
    assert_false(has_answered(f, 1));
    assert_int_equal(receive_requests(f, 1), 1);
    reply_status(f, 1);
    assert_true(has_answered(f, 1));
}

static void survey_ignores_replies_after_its_end(void **state)
{
    struct fixture *f = *state;
    begin_survey(f);
    assert_int_equal(receive_requests(f, 1), 1);
    pass_time(f, ASK_TIMEOUT_NS);
    assert_false(f->survey.is_active);
    reply_status(f, 1);
    assert_false(has_answered(f, 1));
    assert_int_equal(asks_deadline_ns(f->client), UINT64_MAX);
}

/* ---- The number of groups. The client has 2. ---- */

static void begin_check(struct fixture *f, uint32_t count_max)
{
    group_check_init(&f->check, f->client, (struct group_choice){2, count_max});
    poll_all(f);
}

static void reply_groups(struct fixture *f, uint8_t id, uint64_t count, uint64_t begun)
{
    uint8_t bytes[STATS_BYTES_MAX];
    const struct wire_item items[] = {
        {.name = "groups",
         .name_bytes = sizeof "groups" - 1,
         .value = count,
         .kind = WIRE_ITEM_FACT},
        {.name = "groups.begun",
         .name_bytes = sizeof "groups.begun" - 1,
         .value = begun,
         .kind = WIRE_ITEM_FACT},
    };
    uint32_t at = wire_item_write(&items[0], bytes, STATS_BYTES_MAX);
    at += wire_item_write(&items[1], bytes + at, STATS_BYTES_MAX - at);
    assert_true(receive_requests(f, id) > 0);
    reply(f, id,
          (struct wire_frame){.header.kind = WIRE_STATS_REPLY,
                              .stats_reply = {.total = 2, .count = 2},
                              .payload = bytes,
                              .payload_bytes = at});
}

/* Two nodes confirm the number, and then all three restart with four groups. */
static void confirm_and_grow(struct fixture *f)
{
    reply_groups(f, 1, 2, 2);
    assert_false(client_await_leader(f->client, f->now_ns));
    reply_groups(f, 2, 2, 2);
    assert_true(client_await_leader(f->client, f->now_ns));
    f->restarts++;
    f->tokens[0] = 0;
    reply_status(f, 1);
    assert_true(client_is_held(f->client));
    for (uint8_t id = 1; id <= NODES; id++) {
        reply_groups(f, id, 4, 4);
    }
}

static void running_client_is_refused_when_the_cluster_has_grown(void **state)
{
    struct fixture *f = *state;
    begin_check(f, 3);
    confirm_and_grow(f);
    assert_true(f->check.is_refused && client_is_held(f->client));
}

static void running_client_goes_on_if_its_key_keeps_its_group(void **state)
{
    struct fixture *f = *state;
    begin_check(f, 4);
    confirm_and_grow(f);
    assert_false(f->check.is_refused || client_is_held(f->client));
}

static void new_process_of_a_removed_node_does_not_hold_the_client(void **state)
{
    struct fixture *f = *state;
    f->client->members.retired = set_of(3);
    begin_check(f, 2);
    reply_groups(f, 1, 2, 2);
    reply_groups(f, 2, 2, 2);
    assert_false(client_is_held(f->client));
    f->restarts++;
    reply_status(f, 3);
    assert_false(client_is_held(f->client));
}

static void old_number_holds_until_a_new_group_has_begun(void **state)
{
    struct fixture *f = *state;
    begin_check(f, 2);
    for (uint64_t begun = 2; begun <= 3; begun++) {
        assert_true(client_is_held(f->client));
        reply_groups(f, 1, 4, begun);
        reply_groups(f, 2, 2, 2);
        reply_groups(f, 3, 2, 2);
        assert_int_equal(client_is_held(f->client), begun > 2);
        pass_time(f, ASK_RESEND_NS);
    }
    assert_true(f->check.is_refused);
}

static void confirmation_ends_before_a_majority_can_begin_a_group(void **state)
{
    struct fixture *f = *state;
    begin_check(f, 2);
    for (uint8_t id = 1; id <= NODES; id++) {
        reply_groups(f, id, 2, 2);
    }
    f->now_ns += GROUPS_VALID_NS / 2;
    poll_all(f);
    assert_false(client_is_held(f->client));
    f->now_ns += GROUPS_VALID_NS / 2;
    poll_all(f);
    assert_true(client_is_held(f->client));
    for (uint8_t id = 1; id <= NODES; id++) {
        reply_groups(f, id, id < NODES ? 4 : 2, 2);
    }
    assert_true(f->check.is_refused);
}

static void silent_nodes_neither_confirm_nor_refuse(void **state)
{
    struct fixture *f = *state;
    begin_check(f, 2);
    pass_time(f, 2ull * ASK_TIMEOUT_NS);
    assert_true(client_is_held(f->client));
    assert_false(f->check.is_refused);
}

/* A list of the members may name only nodes whose addresses the client lacks. */
static void check_of_groups_begins_again_after_a_round_without_members(void **state)
{
    struct fixture *f = *state;
    f->client->members.retired = UINT64_MAX;
    group_check_init(&f->check, f->client, (struct group_choice){.count = 1});
    poll_all(f);
    assert_true(group_check_deadline_ns(&f->check) <= f->now_ns + 2 * ASK_ELECTION_NS);
    f->client->members.retired = 0;
    pass_time(f, 2 * ASK_ELECTION_NS);
    assert_true(receive_requests(f, 1) > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(ask_follows_the_leader_until_it_is_done, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(late_refusal_does_not_void_the_request_to_a_new_leader,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(check_of_groups_begins_again_after_a_round_without_members,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(cancelled_ask_sends_and_writes_nothing, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(ask_times_out_only_while_the_client_runs, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(survey_repeats_requests_that_are_not_answered, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(survey_ignores_replies_to_an_earlier_one, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(survey_ignores_replies_after_its_end, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(running_client_is_refused_when_the_cluster_has_grown,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(running_client_goes_on_if_its_key_keeps_its_group,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(old_number_holds_until_a_new_group_has_begun, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(confirmation_ends_before_a_majority_can_begin_a_group,
                                        open_fixture, close_fixture),
        cmocka_unit_test_setup_teardown(silent_nodes_neither_confirm_nor_refuse, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(pages_come_from_one_node_until_it_is_silent, open_fixture,
                                        close_fixture),
        cmocka_unit_test_setup_teardown(new_process_of_a_removed_node_does_not_hold_the_client,
                                        open_fixture, close_fixture),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
