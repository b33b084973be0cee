/* test_client_far.c: a handshake adds a round trip, which must not make a far node seem silent. */
#include "engine/client/protocol/survey.h"

#include "tests/support/cmocka.h"
#include "tests/support/seal_world.h"

constexpr uint64_t STEP_NS = 1000000;
constexpr uint64_t NEAR_NS = 2 * STEP_NS;
constexpr uint64_t FAR_NS[] = {300 * STEP_NS, 450 * STEP_NS};
constexpr uint64_t DEAD_NS = UINT64_MAX;
constexpr uint64_t CLIENT = 0x77;

static struct seal_world world = {.is_untouched = true};
static struct seal_host *const host = &world.hosts[SEAL_WORLD_NODES];

static struct {
    struct mem mem;
    struct client *client;
    struct ask ask;
    struct survey survey;
    uint64_t round_trips_ns[SEAL_WORLD_NODES];
    bool is_mute; /* The nodes answer only handshakes. */
    uint32_t reply_count;
    struct datagram replies[SEAL_WORLD_FRAMES];
    uint64_t arrivals_ns[SEAL_WORLD_FRAMES];
} f;

static void open_client(uint64_t first_trip_ns, uint64_t second_trip_ns)
{
    memset(&f, 0, sizeof f);
    f.round_trips_ns[0] = first_trip_ns;
    f.round_trips_ns[1] = second_trip_ns;
    seal_world_open(&world, 1);
    const struct client_config config = {
        .cluster = SEAL_WORLD_CLUSTER,
        .id = CLIENT,
        .node_count = SEAL_WORLD_NODES,
        .nodes = {{1, world.hosts[0].port.self}, {2, world.hosts[1].port.self}},
        .read_timeout_ns = ASK_TIMEOUT_NS,
        .seed = 1,
    };
    assert_int_equal(mem_open(&f.mem, client_memory_bytes()), 0);
    f.client = client_init(&f.mem, &config, host->layer);
}

static void close_client(void)
{
    mem_close(&f.mem);
    seal_world_close(&world);
}

static void answer_status(struct seal_host *node)
{
    const uint8_t id = node->config.node;
    const struct wire_self self = {.cluster = SEAL_WORLD_CLUSTER, .incarnation = id, .node = id};
    struct wire_frame request;
    assert_int_equal(wire_receive(&self, &node->accepted, &request, &(struct wire_counters){0}), 0);
    const struct wire_frame reply = {.header = {.kind = WIRE_STATUS_REPLY,
                                                .from = id,
                                                .cluster = SEAL_WORLD_CLUSTER,
                                                .from_store = id,
                                                .from_incarnation = id,
                                                .to_incarnation = CLIENT,
                                                .token = request.header.token},
                                     .status_reply = {.term = 1, .voters = 0x6}};
    struct datagram datagram = {.to = host->port.self};
    datagram.bytes = wire_encode(&reply, datagram.data);
    seal_host_send(node, &datagram);
}

/* A request arrives at once, and its reply takes the whole round trip. */
static void carry(const struct datagram *datagram)
{
    for (uint32_t i = 0; i < SEAL_WORLD_NODES; i++) {
        struct seal_host *node = &world.hosts[i];
        if (nic_address_equal(datagram->from, node->port.self)) {
            assert_true(f.reply_count < SEAL_WORLD_FRAMES);
            f.replies[f.reply_count] = *datagram;
            f.arrivals_ns[f.reply_count++] = world.now_ns + f.round_trips_ns[i];
        } else if (nic_address_equal(datagram->to, node->port.self) &&
                   f.round_trips_ns[i] != DEAD_NS && seal_host_receive(node, datagram) > 0 &&
                   !f.is_mute) {
            answer_status(node);
        }
    }
}

/* Run until the ask and the survey have ended. Returns how long that took. */
static uint64_t run(void)
{
    for (uint64_t begun_ns = world.now_ns;; world.now_ns += STEP_NS) {
        assert_true(world.now_ns - begun_ns < 4ull * ASK_TIMEOUT_NS);
        for (uint32_t i = 0; i < f.reply_count; i++) {
            if (f.arrivals_ns[i] == world.now_ns) {
                host->inbox = &f.replies[i];
                host->inbox_count = 1;
                (void)client_poll(f.client, world.now_ns);
            }
        }
        (void)client_poll(f.client, world.now_ns);
        (void)survey_poll(&f.survey, world.now_ns);
        (void)asks_poll(f.client, world.now_ns);
        if (f.ask.state != ASK_PENDING && !f.survey.is_active) {
            return world.now_ns - begun_ns;
        }
        while (world.tail != world.head) {
            carry(seal_world_take(&world));
        }
    }
}

static enum ask_progress complete(struct ask *, const struct wire_frame *)
{
    return ASK_COMPLETE;
}

static uint64_t ask_first_node(void)
{
    ask_begin(&f.ask,
              (struct ask_target){.client = f.client,
                                  .node = {1, world.hosts[0].port.self},
                                  .timeout_ns = ASK_TIMEOUT_NS},
              &(struct wire_frame){.header.kind = WIRE_STATUS}, complete, nullptr);
    return run();
}

static uint64_t survey_nodes(void)
{
    survey_begin(&f.survey,
                 (struct survey_config){.client = f.client, .timeout_ns = ASK_TIMEOUT_NS});
    return run();
}

static void far_node_answers_an_ask(void **)
{
    for (size_t i = 0; i < sizeof FAR_NS / sizeof FAR_NS[0]; i++) {
        open_client(FAR_NS[i], NEAR_NS);
        uint64_t waited_ns = ask_first_node();
        assert_int_equal(f.ask.state, ASK_ANSWERED);
        assert_int_equal(waited_ns, 2 * FAR_NS[i]);
        close_client();
    }
}

static void far_node_answers_a_survey(void **)
{
    for (size_t i = 0; i < sizeof FAR_NS / sizeof FAR_NS[0]; i++) {
        open_client(NEAR_NS, FAR_NS[i]);
        uint64_t waited_ns = survey_nodes();
        assert_int_equal(survey_answer_of(&f.survey, 2)->ask.state, ASK_ANSWERED);
        assert_int_equal(waited_ns, 2 * FAR_NS[i]);
        close_client();
    }
}

static void dead_node_gets_no_more_time(void **)
{
    open_client(DEAD_NS, 200 * STEP_NS);
    assert_int_equal(survey_nodes(), ASK_TIMEOUT_NS);
    assert_int_equal(survey_answer_of(&f.survey, 2)->ask.state, ASK_ANSWERED);
    assert_int_equal(ask_first_node(), ASK_TIMEOUT_NS);
    assert_int_equal(f.ask.state, ASK_TIMED_OUT);
    close_client();
}

static void mute_node_gets_only_the_time_of_its_handshake(void **)
{
    open_client(FAR_NS[0], NEAR_NS);
    f.is_mute = true;
    assert_int_equal(ask_first_node(), FAR_NS[0] + ASK_TIMEOUT_NS);
    assert_int_equal(f.ask.state, ASK_TIMED_OUT);
    assert_int_equal(ask_first_node(), ASK_TIMEOUT_NS);
    close_client();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(far_node_answers_an_ask),
        cmocka_unit_test(far_node_answers_a_survey),
        cmocka_unit_test(dead_node_gets_no_more_time),
        cmocka_unit_test(mute_node_gets_only_the_time_of_its_handshake),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
