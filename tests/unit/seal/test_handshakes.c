/* test_handshakes.c: how the channels of sealed frames begin, are renewed and end, also on workers.
 * */
#define _DEFAULT_SOURCE
#include "engine/seal/internal.h"
#include "tests/support/cmocka.h"
#include "tests/support/seal_world.h"
#include "tests/unit/seal/hosts.h"

static void an_unproven_address_gets_no_more_than_it_sent(void **state)
{
    (void)state;
    send_frame(client, node, WIRE_STATUS);
    struct datagram hello = take(WIRE_HELLO);
    (void)seal_host_receive(node, &hello);
    struct datagram welcome = take(WIRE_WELCOME);
    assert_true(welcome.bytes <= hello.bytes);
    (void)seal_host_receive(node, &hello);
    assert_memory_equal(take(WIRE_WELCOME).data, welcome.data, welcome.bytes);
    send_frame(node, client, WIRE_READ_REPLY);
    assert_int_equal(in_flight(), 0);
    (void)seal_host_receive(client, &welcome);
    struct datagram moved = take(WIRE_STATUS);
    moved.from = other->port.self;
    assert_int_equal(seal_host_receive(node, &moved), 0);
    (void)take(WIRE_REFUSED);
    send_frame(node, other, WIRE_READ_REPLY);
    assert_int_equal(in_flight(), 0);
}

static void the_first_vote_reaches_a_peer_that_has_restarted(void **state)
{
    (void)state;
    assert_int_equal(exchange(node, peer, WIRE_PRE_VOTE), 1);
    world.now_ns += SEAL_HELD_NS;
    seal_host_restart(peer);
    assert_int_equal(exchange(node, peer, WIRE_VOTE), 1);
    assert_int_equal(decode(peer), WIRE_DROP_ok);
}

static void a_lost_hello_is_repeated_at_the_deadline_and_given_up_at_last(void **state)
{
    (void)state;
    assert_int_equal(seal_deadline_ns(client->layer), UINT64_MAX);
    send_frame(client, node, WIRE_STATUS);
    struct datagram hello = take(WIRE_HELLO);
    uint32_t repeats = 0;
    while (seal_deadline_ns(client->layer) != UINT64_MAX) {
        assert_true(seal_deadline_ns(client->layer) > world.now_ns);
        world.now_ns = seal_deadline_ns(client->layer);
        (void)seal_host_receive(client, nullptr);
        for (; in_flight() > 0; repeats++) {
            assert_memory_equal(take(WIRE_HELLO).data, hello.data, hello.bytes);
        }
    }
    assert_in_range(repeats, 4, 32);
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
}

/* The node's queue delays the HELLO by 8 s. The client sends ten frames a second, and later one in
 * 2 s, so that the timer of its handshake expires in between. */
static void a_client_spares_a_restarted_node_and_awaits_its_late_welcome(void **state)
{
    (void)state;
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    seal_host_restart(node);
    struct datagram hello = {0};
    uint32_t refused = 0;
    for (uint32_t i = 0; i < 80; i++) {
        world.now_ns += 100000000;
        (void)seal_host_receive(client, nullptr);
        if (i < 40 || i % 20 == 0) {
            send_frame(client, node, WIRE_STATUS);
        }
        while (in_flight() > 0) {
            struct datagram datagram = *seal_world_take(&world);
            uint8_t kind = datagram.data[offsetof(struct prefix_layout, kind)];
            refused += kind == WIRE_REFUSED;
            if (kind != WIRE_HELLO) {
                (void)seal_host_receive(kind == WIRE_REFUSED ? client : node, &datagram);
            } else if (hello.bytes == 0) {
                hello = datagram;
            }
        }
    }
    assert_in_range(refused, 3, 10);
    (void)seal_host_receive(node, &hello);
    struct datagram welcome = take(WIRE_WELCOME);
    (void)seal_host_receive(client, &welcome);
    assert_int_equal(seal_counters(client->layer)->sessions_made, 2);
    assert_true(exchange(client, node, WIRE_STATUS) >= 1);
}

static void forged_refusals_and_old_hellos_end_no_channel(void **state)
{
    (void)state;
    static struct datagram hellos[3 * SEAL_ADDRESS_CHANNELS];
    for (uint32_t i = 0; i < 3 * SEAL_ADDRESS_CHANNELS; i++) {
        send_frame(client, node, WIRE_STATUS);
        hellos[i] = take(WIRE_HELLO);
        seal_host_restart(client);
    }
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    for (uint32_t i = 0; i < 3 * SEAL_ADDRESS_CHANNELS; i++) {
        (void)seal_host_receive(node, &hellos[i]);
        world.tail = world.head;
        send_frame(client, node, WIRE_STATUS);
        struct datagram forged = take(WIRE_STATUS);
        assert_int_equal(seal_host_receive(node, &forged), 1);
        struct refused_layout refused = {.cause = (uint8_t)(i % 6)};
        memcpy(&refused.prefix, forged.data, sizeof refused.prefix);
        refused.prefix.kind = WIRE_REFUSED;
        refused.prefix.form = WIRE_PLAIN;
        memcpy(forged.data, &refused, sizeof refused);
        forged.from = node->port.self;
        (void)seal_host_receive(client, &forged);
        world.tail = world.head; /* The handshake that this starts is lost. */
        assert_int_equal(exchange(node, client, WIRE_STATUS_REPLY), 1);
    }
    assert_true(seal_counters(client->layer)->hellos_sent > 1);
    assert_int_equal(seal_counters(client->layer)->sessions_made, 1);
}

static void channels_are_renewed_without_loss_and_end_when_they_are_not(void **state)
{
    (void)state;
    client->config.renew_frames = node->config.renew_frames = 8;
    seal_host_restart(client);
    seal_host_restart(node);
    for (uint32_t i = 0; i < 100; i++) {
        world.now_ns += i < 50 ? 1000 : SEAL_RENEW_NS / 4;
        assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
        assert_int_equal(exchange(node, client, WIRE_READ_REPLY), 1);
    }
    assert_in_range(seal_counters(client->layer)->sessions_made, 15, 25);
    uint32_t arrived = 0;
    for (uint32_t i = 0; i < 100; i++) {
        arrived += exchange(node, client, WIRE_READ_REPLY);
    }
    assert_in_range(arrived, 2 * 8 + 1, 4 * 8);
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    send_frame(client, node, WIRE_STATUS);
    struct datagram late = take(WIRE_STATUS);
    world.now_ns += SEAL_RENEW_NS * 3 / 2;
    assert_int_equal(seal_host_receive(node, &late), 0);
    assert_int_equal(seal_facts(node->layer).channel_count, 0);
}

static void a_client_of_one_node_needs_no_handshake_when_it_turns_to_another(void **state)
{
    (void)state;
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    world.now_ns += SEAL_HELD_NS;
    assert_int_equal(exchange(client, peer, WIRE_STATUS), 1);
    for (uint32_t i = 0; i < 31; i++) {
        world.now_ns += i == 0 ? SEAL_RENEW_NS / 10 - SEAL_HELD_NS : SEAL_RENEW_NS / 10;
        assert_int_equal(exchange(client, node, WIRE_REQUEST), 1);
    }
    assert_int_equal(seal_counters(peer->layer)->hellos_answered, 4);
    send_frame(client, peer, WIRE_REQUEST);
    struct datagram request = take(WIRE_REQUEST);
    assert_int_equal(seal_host_receive(peer, &request), 1);
    assert_int_equal(exchange(peer, client, WIRE_REPLY), 1);
    assert_int_equal(seal_counters(client->layer)->hellos_sent, 8);
}

static void rotation_keeps_channels_until_their_key_is_deleted(void **state)
{
    (void)state;
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    assert_int_equal(exchange(other, node, WIRE_STATUS), 1);
    uint64_t fingerprint = seal_facts(node->layer).fingerprint;
    struct seal_key old = seal_world_key(NIC_ROLE_WRITER);
    node->keys.keys[2] = node->keys.keys[3];
    node->keys.keys[3] = old;
    seal_set_keys(node->layer, &node->keys);
    assert_int_equal(seal_facts(node->layer).fingerprint, fingerprint);
    client->keys.keys[client->keys.count++] = old;
    client->keys.keys[0].secret[0] ^= 1;
    node->keys.keys[3] = client->keys.keys[0];
    node->keys.keys[node->keys.count++] = old;
    node->keys.encrypts = true;
    seal_set_keys(node->layer, &node->keys);
    seal_set_keys(client->layer, &client->keys);
    assert_int_not_equal(seal_facts(node->layer).fingerprint, fingerprint);
    assert_int_equal(exchange(client, node, WIRE_REQUEST), 1);
    assert_int_equal(exchange(node, other, WIRE_REPLY), 1);
    send_frame(other, node, WIRE_REQUEST);
    assert_int_equal(form_of(seal_world_take(&world)), WIRE_ENCRYPTED);
    node->keys.count--;
    seal_set_keys(node->layer, &node->keys);
    assert_int_equal(exchange(client, node, WIRE_REQUEST), 1);
    assert_int_equal(exchange(other, node, WIRE_STATUS), 0);
    assert_int_equal(seal_refusal(other->layer).cause, SEAL_UNKNOWN_KEY);
    assert_int_equal(seal_refusal(client->layer).cause, SEAL_NOT_REFUSED);
}

static void the_last_use_of_a_key_follows_its_secret(void **state)
{
    (void)state;
    assert_false(seal_key_use(node->layer, 2).was_used);
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    world.now_ns += 5000;
    send_frame(client, node, WIRE_STATUS); /* In the same channel. */
    struct datagram frame = take(WIRE_STATUS);
    assert_int_equal(seal_host_receive(node, &frame), 1);
    world.now_ns += 700;
    assert_int_equal(seal_host_receive(node, &frame), 0); /* A replay is no use. */
    assert_int_equal(seal_key_use(node->layer, 2).age_ns, 700);
    node->keys.keys[3] = node->keys.keys[2];
    node->keys.keys[3].role = NIC_ROLE_READER;
    node->keys.keys[2].secret[0] ^= 1;
    seal_set_keys(node->layer, &node->keys);
    assert_false(seal_key_use(node->layer, 2).was_used);
    assert_true(seal_key_use(node->layer, 3).was_used);
    assert_int_equal(seal_key_use(node->layer, 3).age_ns, 700);
}

static void a_flood_of_hellos_is_limited_and_delays_no_peer(void **state)
{
    (void)state;
    static struct datagram flood[RX_BURST_MAX + 8];
    const uint32_t count = sizeof flood / sizeof flood[0];
    assert_int_equal(exchange(other, node, WIRE_STATUS), 1);
    send_frame(client, node, WIRE_STATUS);
    struct datagram hello = take(WIRE_HELLO);
    const struct seal_counters *counters = seal_counters(node->layer);
    for (uint32_t burst = 0; burst < 200; burst++) { /* 20 ms. */
        world.now_ns += 100000;
        for (uint32_t i = 0; i < count; i++) {
            flood[i] = hello;
            flood[i].from = (struct nic_address){IP_V4(0x0b000000u + burst), (uint16_t)(1 + i)};
        }
        send_frame(other, node, WIRE_REQUEST);
        flood[count - 1] = take(WIRE_REQUEST);
        node->inbox = flood;
        node->inbox_count = count;
        uint64_t before = counters->hellos_answered;
        assert_int_equal(seal_host_receive(node, nullptr), 1); /* From behind a full burst. */
        assert_true(counters->hellos_answered <= before + 1);
        world.tail = world.head;
    }
    assert_in_range(counters->hellos_answered, 40, SEAL_RATE_BURST + 41);
    assert_in_range(counters->tx_refusals, 1, SEAL_RATE_BURST + 200);
    assert_int_equal(exchange(peer, node, WIRE_PRE_VOTE), 1);
    assert_int_equal(counters->sessions_evicted, 0);
}

static void a_crowd_that_connects_at_once_is_answered_without_a_wait(void **state)
{
    (void)state;
    constexpr uint32_t COUNT = SEAL_HELLOS_WAITING + SEAL_RATE_BURST + 1;
    static struct datagram crowd[COUNT];
    node->config.clients_max = COUNT;
    seal_host_restart(node);
    send_frame(client, node, WIRE_STATUS);
    const struct datagram hello = take(WIRE_HELLO);
    for (uint32_t i = 0; i < COUNT; i++) {
        crowd[i] = hello;
        crowd[i].from.port = (uint16_t)(1 + i);
    }
    node->inbox = crowd;
    node->inbox_count = COUNT;
    do {
        (void)seal_host_receive(node, nullptr);
    } while (seal_deadline_ns(node->layer) <= world.now_ns);
    assert_int_equal(seal_counters(node->layer)->hellos_answered, COUNT);
    assert_int_equal(seal_counters(node->layer)->hellos_busy, 0);
}

/* ---- Workers ---- */

static int (*real_x25519_base)(uint8_t *out, const uint8_t *secret);
static int (*real_x25519)(uint8_t *out, const uint8_t *secret, const uint8_t *point);
static bool is_worker_running;
static uint32_t wake_count;

static int worker_x25519_base(uint8_t *out, const uint8_t *secret)
{
    assert_true(is_worker_running);
    return real_x25519_base(out, secret);
}

static int worker_x25519(uint8_t *out, const uint8_t *secret, const uint8_t *point)
{
    assert_true(is_worker_running);
    return real_x25519(out, secret, point);
}

static void count_wake(void *context)
{
    (void)context;
    wake_count++;
}

/* From now on only run_worker() may multiply points for this host. */
static void give_worker(struct seal_host *host)
{
    real_x25519_base = host->sodium.x25519_base;
    real_x25519 = host->sodium.x25519;
    host->sodium.x25519_base = worker_x25519_base;
    host->sodium.x25519 = worker_x25519;
    seal_host_restart(host);
    seal_set_worker(host->layer, (struct seal_worker){count_wake, nullptr});
}

/* Let the worker compute, and the layer finish what it has computed. */
static void run_worker(struct seal_host *host)
{
    assert_true(wake_count > 0);
    assert_true(seal_deadline_ns(host->layer) < world.now_ns + SEAL_HELLO_REPEAT_NS);
    wake_count = 0;
    is_worker_running = true;
    seal_compute(host->layer);
    is_worker_running = false;
    do {
        (void)seal_host_receive(host, nullptr);
    } while (seal_deadline_ns(host->layer) <= world.now_ns);
}

static void workers_compute_both_sides_of_a_handshake(void **state)
{
    (void)state;
    give_worker(node);
    give_worker(peer);
    send_frame(peer, node, WIRE_PRE_VOTE);
    world.now_ns += SEAL_HELLO_REPEAT_NS;
    send_frame(peer, node, WIRE_PRE_VOTE);
    assert_int_equal(in_flight(), 0);
    run_worker(peer);
    struct datagram hello = take(WIRE_HELLO);
    (void)seal_host_receive(node, &hello);
    (void)seal_host_receive(node, &hello);
    assert_int_equal(in_flight(), 0);
    run_worker(node);
    struct datagram welcome = take(WIRE_WELCOME);
    struct datagram damaged = welcome;
    damaged.data[damaged.bytes - 1] ^= 1;
    (void)seal_host_receive(peer, &damaged);
    (void)seal_host_receive(peer, &welcome);
    (void)seal_host_receive(peer, &welcome);
    assert_int_equal(in_flight(), 0);
    run_worker(peer);
    seal_world_settle(&world);
    assert_int_equal(node->accepted_count, 2);
    assert_int_equal(seal_counters(peer->layer)->handshakes_invalid, 1);
    assert_int_equal(seal_counters(peer->layer)->sessions_made, 1);
    assert_int_equal(exchange(node, peer, WIRE_PRE_VOTE_REPLY), 1);
}

static void a_channel_accepts_nothing_before_its_worker_has_made_its_keys(void **state)
{
    (void)state;
    give_worker(node);
    assert_int_equal(exchange(client, peer, WIRE_STATUS), 1);
    assert_int_equal(exchange(client, node, WIRE_STATUS), 0);
    const struct channel *waiting = channel_next(to_seal(node->layer), client->port.self, nullptr);
    struct channel *proven = channel_next(to_seal(client->layer), peer->port.self, nullptr);
    proven->remote_number = waiting->number;
    memcpy(proven->tx_key, waiting->rx_key, sizeof proven->tx_key);
    struct seal_state *channels = to_seal(client->layer)->state;
    memset(channels->ciphers, 0, sizeof channels->ciphers);
    send_frame(client, peer, WIRE_STATUS);
    struct datagram early = take(WIRE_STATUS);
    assert_int_equal(seal_host_receive(node, &early), 0);
    assert_int_equal(seal_counters(node->layer)->rx_unknown_session, 1);
}

static void a_key_that_is_deleted_while_the_worker_computes_gets_no_channel(void **state)
{
    (void)state;
    give_worker(node);
    assert_int_equal(exchange(client, node, WIRE_STATUS), 0);
    node->keys.count = 1;
    seal_set_keys(node->layer, &node->keys);
    run_worker(node);
    assert_int_equal(in_flight(), 0);
    assert_null(channel_next(to_seal(node->layer), client->port.self, nullptr));
}

static void hellos_wait_for_a_stalled_worker_and_leave_room_for_own_handshakes(void **state)
{
    (void)state;
    give_worker(node);
    send_frame(client, node, WIRE_STATUS);
    struct datagram hello = take(WIRE_HELLO);
    for (uint16_t port = 1; port <= JOBS_MAX; port++) {
        hello.from.port = port;
        (void)seal_host_receive(node, &hello);
    }
    assert_true(seal_deadline_ns(node->layer) > world.now_ns); /* The loop need not spin. */
    send_frame(node, peer, WIRE_PRE_VOTE);
    run_worker(node);
    assert_int_equal(seal_counters(node->layer)->hellos_answered, JOBS_BEFORE_ANSWERING);
    assert_int_equal(seal_counters(node->layer)->hellos_sent, 1);
}

static void only_idle_clients_make_room(void **state)
{
    (void)state;
    node->config.clients_max = 1;
    seal_host_restart(node);
    assert_int_equal(exchange(peer, node, WIRE_VOTE), 1);
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    assert_int_equal(exchange(other, node, WIRE_STATUS), 0);
    assert_int_equal(seal_counters(node->layer)->hellos_busy, 1);
    world.now_ns += SEAL_IDLE_NS;
    assert_int_equal(exchange(other, node, WIRE_STATUS), 1);
    assert_int_equal(exchange(peer, node, WIRE_ENTRY), 1);
}

static void a_client_at_the_address_of_a_peer_gets_no_frames_of_raft(void **state)
{
    (void)state;
    assert_int_equal(exchange(node, peer, WIRE_VOTE), 1);
    struct nic_address own = client->port.self;
    client->port.self = peer->port.self;
    peer->port.self = own;
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    peer->port.self = client->port.self;
    send_frame(node, peer, WIRE_ENTRY);
    struct datagram entry = take(WIRE_ENTRY);
    assert_int_equal(seal_host_receive(client, &entry), 0);
    assert_int_equal(seal_host_receive(peer, &entry), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(an_unproven_address_gets_no_more_than_it_sent, reopen_world),
        cmocka_unit_test_setup(the_first_vote_reaches_a_peer_that_has_restarted, reopen_world),
        cmocka_unit_test_setup(a_lost_hello_is_repeated_at_the_deadline_and_given_up_at_last,
                               reopen_world),
        cmocka_unit_test_setup(a_client_spares_a_restarted_node_and_awaits_its_late_welcome,
                               reopen_world),
        cmocka_unit_test_setup(forged_refusals_and_old_hellos_end_no_channel, reopen_world),
        cmocka_unit_test_setup(channels_are_renewed_without_loss_and_end_when_they_are_not,
                               reopen_world),
        cmocka_unit_test_setup(a_client_of_one_node_needs_no_handshake_when_it_turns_to_another,
                               reopen_world),
        cmocka_unit_test_setup(rotation_keeps_channels_until_their_key_is_deleted, reopen_world),
        cmocka_unit_test_setup(the_last_use_of_a_key_follows_its_secret, reopen_world),
        cmocka_unit_test_setup(a_flood_of_hellos_is_limited_and_delays_no_peer, reopen_world),
        cmocka_unit_test_setup(a_crowd_that_connects_at_once_is_answered_without_a_wait,
                               reopen_world),
        cmocka_unit_test_setup(workers_compute_both_sides_of_a_handshake, reopen_world),
        cmocka_unit_test_setup(a_channel_accepts_nothing_before_its_worker_has_made_its_keys,
                               reopen_world),
        cmocka_unit_test_setup(a_key_that_is_deleted_while_the_worker_computes_gets_no_channel,
                               reopen_world),
        cmocka_unit_test_setup(hellos_wait_for_a_stalled_worker_and_leave_room_for_own_handshakes,
                               reopen_world),
        cmocka_unit_test_setup(only_idle_clients_make_room, reopen_world),
        cmocka_unit_test_setup(a_client_at_the_address_of_a_peer_gets_no_frames_of_raft,
                               reopen_world),
    };
    return cmocka_run_group_tests(tests, open_world, nullptr);
}
