/* test_client_probes.c: what a client does about a late reply, and after a pause of its own. */
#include "engine/client/lock/epoch_swap.h"
#include "engine/client/protocol/ask.h"
#include "engine/client/reader/fetch.h"
#include "tests/support/client/client_world.h"
#include "tests/support/cmocka.h"

constexpr uint32_t WARM_RECORDS = 50;
constexpr uint32_t STEPS_MAX = 1'000'000;

static void run(struct client_world *c, uint64_t duration_ns)
{
    for (uint64_t i = 0; i < duration_ns / WORLD_STEP_NS; i++) {
        client_world_step(c);
    }
}

/* Append one record. Returns how long that took. */
static uint64_t append(struct client_world *c, uint32_t bytes)
{
    uint64_t begin_ns = c->w->now_ns;
    client_world_append(c, c->clients[0].committed + 1, bytes);
    return c->w->now_ns - begin_ns;
}

static struct client_world *open_warm(void)
{
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    for (uint32_t i = 0; i < WARM_RECORDS; i++) {
        (void)append(c, 100);
    }
    return c;
}

static const struct writer_counters *counters_of(const struct client_world *c)
{
    return writer_counters(c->clients[0].writer);
}

static void lost_request_or_reply_costs_one_probe_and_no_timeout(void **state)
{
    (void)state;
    static const uint8_t kinds[] = {WIRE_REQUEST, WIRE_REPLY};
    static const uint32_t lengths[] = {100, 5000};
    for (uint32_t i = 0; i < 4; i++) {
        struct client_world *c = open_warm();
        uint64_t usual_ns = append(c, lengths[i / 2]);
        c->lost_kind = kinds[i % 2];
        assert_true(append(c, lengths[i / 2]) <= usual_ns + PROBE_MIN_NS + 4 * WORLD_STEP_NS);
        assert_int_equal(c->lost_frames, 1);
        assert_true(counters_of(c)->probes <= 1);
        assert_int_equal(counters_of(c)->silences, 0);
        client_world_close(c);
    }
}

static void lost_frame_at_the_start_costs_no_timeout(void **state)
{
    (void)state;
    static const uint8_t kinds[] = {WIRE_MEMBERS, WIRE_MEMBERS_REPLY, WIRE_OPEN, WIRE_OPEN_REPLY};
    for (uint32_t i = 0; i < sizeof kinds; i++) {
        struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
        run(c, 50 * WORLD_MS);
        c->lost_kind = kinds[i];
        assert_true(append(c, 100) < 2 * PROBE_FIRST_NS);
        assert_int_equal(c->lost_frames, 1);
        client_world_close(c);
    }
}

static void hold_disks(struct client_world *c, bool held)
{
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        c->w->disk[i].held = held;
    }
}

/* Append one record to disks that take this long. */
static void append_slowly(struct client_world *c, uint64_t disk_ns)
{
    hold_disks(c, true);
    client_world_offer(c, c->clients[0].committed + 1, 100);
    run(c, disk_ns);
    hold_disks(c, false);
    (void)append(c, 100);
}

static void probes_end_when_commits_stay_slow(void **state)
{
    (void)state;
    struct client_world *c = open_warm();
    append_slowly(c, 5 * WORLD_MS);
    assert_int_equal(counters_of(c)->probes, PROBES_MAX);
    for (uint32_t i = 0; i < 30; i++) {
        append_slowly(c, 5 * WORLD_MS);
    }
    assert_true(counters_of(c)->probes <= 2 * PROBES_MAX);
    assert_int_equal(counters_of(c)->requests_repeated, 0);
    client_world_close(c);
}

static void idle_writer_opens_its_session_again_only_if_that_may_have_expired(void **state)
{
    (void)state;
    struct client_world *c = open_warm();
    uint64_t usual_ns = append(c, 100);
    uint64_t opens = counters_of(c)->opens_sent;
    world_run_by(c->w, 4000, WORLD_MS);
    assert_true(append(c, 100) <= usual_ns);
    assert_int_equal(counters_of(c)->opens_sent, opens);
    world_run_by(c->w, 6000, WORLD_MS);
    (void)append(c, 100);
    assert_int_equal(counters_of(c)->opens_sent, opens + 1);
    client_world_close(c);
}

static bool
lose_apart(void *context, struct nic_address from, struct nic_address to, const uint8_t *data)
{
    const struct world *w = context;
    (void)data;
    return nic_address_equal(from, w->net.ports[w->apart].nic.self) ||
           nic_address_equal(to, w->net.ports[w->apart].nic.self);
}

/* The leader vanishes, and the others elect a successor while the client does not poll. */
static void replace_leader(struct world *w)
{
    w->apart = world_leader(w);
    w->net.lose = lose_apart;
    w->net.context = w;
    world_run_by(w, 1000, WORLD_MS);
    assert_int_not_equal(world_leader(w), w->apart);
}

static void quiet_writer_finds_a_successor_with_its_first_probe(void **state)
{
    (void)state;
    struct client_world *c = open_warm();
    replace_leader(c->w);
    assert_true(append(c, 100) < 2 * PROBE_MIN_NS);
    assert_int_equal(counters_of(c)->silences, 0);
    client_world_close(c);
}

/* A leader refuses requests while it hands over, and held disks delay the election. The writer
 * has several requests, and repeats only the oldest. After `refused_ns` its frames are lost. */
static struct client_world *refuse_and_lose(uint64_t refused_ns)
{
    struct client_world *c = open_warm();
    hold_disks(c, true);
    replica_stop(c->w->replica[world_leader(c->w)]);
    for (uint32_t i = 1; counters_of(c)->busy == 0; i++) {
        assert_true(i < 100);
        client_world_offer(c, WARM_RECORDS + 10 * i, 1000);
        client_world_step(c);
    }
    run(c, refused_ns);
    c->to_nodes_bytes = 0;
    return c;
}

static void probes_follow_a_short_refusal_but_not_a_long_one(void **state)
{
    (void)state;
    for (uint64_t refused_ms = 0; refused_ms <= 40; refused_ms += 40) {
        struct client_world *c = refuse_and_lose(refused_ms * WORLD_MS);
        uint64_t before = counters_of(c)->probes;
        run(c, 30 * WORLD_MS);
        assert_int_equal(counters_of(c)->probes - before, refused_ms == 0 ? PROBES_MAX : 0);
        client_world_close(c);
    }
}

static void ignore_record(void *context, const struct fetch_record *record)
{
    (void)context;
    (void)record;
}

/* Returns how long a fetch needs to learn where the log ends. */
static uint64_t time_view(struct client_world *c)
{
    struct fetch fetch;
    uint64_t begin_ns = c->w->now_ns;
    fetch_init(&fetch, &c->clients[0].mem, c->clients[0].client,
               &(struct fetch_config){.receive = ignore_record}, begin_ns);
    for (uint32_t steps = 0; !fetch_is_done(&fetch); steps++) {
        assert_true(steps < STEPS_MAX);
        client_world_step(c);
        if (fetch_deadline_ns(&fetch) <= c->w->now_ns) {
            (void)fetch_poll(&fetch, c->w->now_ns);
        }
    }
    assert_int_equal(fetch.view.committed_offset, WARM_RECORDS);
    return c->w->now_ns - begin_ns;
}

static void read_needs_no_timeout_after_a_lost_frame_or_a_new_leader(void **state)
{
    (void)state;
    static const uint8_t kinds[] = {WIRE_READ, WIRE_READ_REPLY, 0};
    for (uint32_t i = 0; i < sizeof kinds; i++) {
        struct client_world *c = open_warm();
        c->lost_kind = kinds[i];
        if (kinds[i] == 0) {
            replace_leader(c->w);
        }
        assert_in_range(time_view(c), PROBE_FIRST_NS, 2 * PROBE_FIRST_NS);
        client_world_close(c);
    }
}

/* `answer` has the number of times that the leader is still at work. */
static enum ask_progress receive_role(struct ask *ask, const struct wire_frame *reply)
{
    uint32_t *repeats = ask->answer;
    ask->leader = reply->status_reply.leader;
    if (reply->status_reply.role != WIRE_LEADER) {
        return ASK_NOT_LEADER;
    }
    return (*repeats)-- > 0 ? ASK_IN_PROGRESS : ASK_COMPLETE;
}

/* Cut the leader off, and ask. Returns for how long the ask outlasted the election. */
static uint64_t ask_across_election(struct client_world *c, uint32_t repeats)
{
    struct world *w = c->w;
    struct client *client = c->clients[0].client;
    struct ask ask = {0};
    w->apart = world_leader(w);
    w->net.lose = lose_apart;
    w->net.context = w;
    ask_begin(&ask, (struct ask_target){.client = client, .timeout_ns = 2000ull * WORLD_MS},
              &(struct wire_frame){.header.kind = WIRE_STATUS}, receive_role, &repeats);
    uint64_t late_ns = 0;
    while (ask.state == ASK_PENDING) {
        client_world_step(c);
        if (asks_deadline_ns(client) <= w->now_ns) {
            (void)asks_poll(client, w->now_ns);
        }
        late_ns +=
            world_leader(w) != w->apart && world_leader(w) != WORLD_NODES ? WORLD_STEP_NS : 0;
    }
    assert_int_equal(ask.state, ASK_ANSWERED);
    return late_ns;
}

static void ask_reaches_a_new_leader_at_once_and_ends_its_backoff(void **state)
{
    (void)state;
    for (uint32_t repeats = 0; repeats <= 2; repeats += 2) {
        struct client_world *c = open_warm();
        assert_in_range(ask_across_election(c, repeats), 0,
                        20 * WORLD_STEP_NS + 2 * repeats * ASK_COMMIT_NS);
        client_world_close(c);
    }
}

/* That counter ends the waits of its writer, readers and asks. */
static void client_that_begins_during_an_election_counts_the_winner_as_a_successor(void **state)
{
    (void)state;
    struct client_world *c = client_world_open_watching(world_open(FRAME_BYTES_USUAL, 0), 1);
    (void)ask_across_election(c, 1);
    assert_int_equal(client_counters(c->clients[0].client)->successors, 1);
    client_world_close(c);
}

/* The nodes have forgotten the client's first search, so they announce nothing to it. */
static struct client_world *open_forgotten(void)
{
    struct client_world *c = open_warm();
    world_run_by(c->w, 1000, 4 * WORLD_MS);
    run(c, WORLD_MS);
    return c;
}

/* Returns the id of the successor. */
static uint8_t begin_handover(struct world *w)
{
    const uint8_t successor = (uint8_t)((world_leader(w) + 1) % WORLD_NODES + 1);
    assert_int_equal(replica_transfer(w->replica[world_leader(w)], successor), RAFT_TRANSFER_OK);
    return successor;
}

/* The old leader's hint has come first, and the writer may have begun a pause with it. */
static void presumed_leader_that_announces_itself_counts_as_a_successor(void **state)
{
    (void)state;
    struct client_world *c = open_warm();
    struct client *client = c->clients[0].client;
    client_doubt_leader(client, c->w->now_ns);
    run(c, WORLD_MS);
    const uint64_t successors = client_counters(client)->successors;
    client_set_leader(client, begin_handover(c->w));
    run(c, 2 * WORLD_MS);
    assert_int_equal(client_counters(client)->successors, successors + 1);
    client_world_close(c);
}

/* The writer sends nothing after the refusal, as during a long backoff. */
static void client_that_a_stopping_leader_refuses_hears_of_the_successor(void **state)
{
    (void)state;
    struct client_world *c = open_forgotten();
    struct world *w = c->w;
    const uint32_t leader = world_leader(w);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->disk[i].held = true;
    }
    replica_stop(w->replica[leader]);
    const uint64_t successors = client_counters(c->clients[0].client)->successors;
    struct wire_frame open = {.header = {.kind = WIRE_OPEN, .token = 1}};
    (void)client_post(c->clients[0].client, &open, 0);
    client_flush(c->clients[0].client);
    run(c, WORLD_MS);
    for (uint32_t i = 0; i < WORLD_NODES; i++) {
        w->disk[i].held = false;
    }
    run(c, 2 * WORLD_MS);
    assert_int_equal(client_leader(c->clients[0].client), world_leader(w) + 1);
    assert_int_equal(client_counters(c->clients[0].client)->successors, successors + 1);
    client_world_close(c);
}

static void lock_without_probes_finds_a_successor_with_its_first_timeout(void **state)
{
    (void)state;
    struct client_world *c = open_forgotten();
    struct client *client = c->clients[0].client;
    struct epoch_swap swap = {.name = "job", .expected = EPOCH_READ, .owner = 1};
    round_trip_add(&swap.trip, CLIENT_RETRY_MAX_NS);
    const uint8_t successor = begin_handover(c->w);
    run(c, 2 * WORLD_MS);
    c->w->apart = client_leader(client) - 1u;
    c->w->net.lose = lose_apart;
    c->w->net.context = c->w;
    while (swap.sends < 2) {
        client_world_step(c);
        (void)epoch_swap_poll(&swap, client, c->w->now_ns);
    }
    run(c, WORLD_MS);
    assert_int_equal(client_leader(client), successor);
    client_world_close(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lost_request_or_reply_costs_one_probe_and_no_timeout),
        cmocka_unit_test(lost_frame_at_the_start_costs_no_timeout),
        cmocka_unit_test(probes_end_when_commits_stay_slow),
        cmocka_unit_test(idle_writer_opens_its_session_again_only_if_that_may_have_expired),
        cmocka_unit_test(quiet_writer_finds_a_successor_with_its_first_probe),
        cmocka_unit_test(probes_follow_a_short_refusal_but_not_a_long_one),
        cmocka_unit_test(read_needs_no_timeout_after_a_lost_frame_or_a_new_leader),
        cmocka_unit_test(ask_reaches_a_new_leader_at_once_and_ends_its_backoff),
        cmocka_unit_test(client_that_begins_during_an_election_counts_the_winner_as_a_successor),
        cmocka_unit_test(presumed_leader_that_announces_itself_counts_as_a_successor),
        cmocka_unit_test(client_that_a_stopping_leader_refuses_hears_of_the_successor),
        cmocka_unit_test(lock_without_probes_finds_a_successor_with_its_first_timeout),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
