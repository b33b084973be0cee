/* test_seal.c: the layer that authenticates frames, and the roles of frames. */
#define _DEFAULT_SOURCE
#include "engine/seal/internal.h"
#include "tests/support/cmocka.h"
#include "tests/support/frames.h"
#include "tests/support/seal_world.h"
#include "tests/unit/seal/hosts.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

static void give_key(struct seal_host *host, enum nic_role role)
{
    host->keys.keys[0] = seal_world_key(role);
    seal_host_restart(host);
}

/* Bit 0 chooses encryption, and bit 1 a node without AES instructions. */
constexpr uint32_t VARIANTS = 4;
static void choose_variant(uint32_t variant)
{
    seal_world_close(&world);
    seal_world_open(&world, variant);
    node->keys.encrypts = (variant & 1) != 0;
    node->sodium.has_aes &= (variant & 2) == 0;
    seal_host_restart(node);
}

static void frames_of_every_kind_arrive_unchanged_and_keep_their_size(void **state)
{
    (void)state;
    for (uint32_t variant = 0; variant < VARIANTS; variant++) {
        choose_variant(variant);
        assert_int_equal(exchange(peer, node, WIRE_STATUS), 1);
        for (uint32_t i = 0; i < frame_kind_count; i++) {
            send_frame(peer, node, frame_kinds[i]);
            struct datagram sealed = take((uint8_t)frame_kinds[i]);
            assert_int_equal(sealed.bytes, plain.bytes);
            assert_int_equal(sealed.body_bytes, plain.body_bytes);
            assert_int_equal(form_of(&sealed), WIRE_AUTHENTICATED + (variant & 1));
            bool is_readable =
                memcmp(sealed.data + WIRE_HEADER_BYTES, plain.data + WIRE_HEADER_BYTES,
                       plain.bytes - WIRE_HEADER_BYTES) == 0;
            assert_int_equal(is_readable, !node->keys.encrypts);
            assert_int_equal(seal_host_receive(node, &sealed), 1);
            memset(plain.data + offsetof(struct header_layout, crc), 0, sizeof(uint32_t));
            assert_memory_equal(node->accepted.data, plain.data, plain.bytes);
            assert_int_equal(decode(node), WIRE_DROP_ok);
        }
    }
}

/* Deliver the datagram with each bit flipped. Only REFUSED may come back. */
static void flip_each_bit(struct seal_host *host, struct datagram *datagram)
{
    uint64_t channels = seal_counters(host->layer)->sessions_made;
    for (uint32_t bit = 0; bit < 8 * datagram->bytes; bit++) {
        datagram->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(seal_host_receive(host, datagram), 0);
        datagram->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_true(in_flight() == 0 || take(WIRE_REFUSED).bytes <= datagram->bytes);
        assert_int_equal(in_flight(), 0);
        assert_int_equal(seal_counters(host->layer)->sessions_made, channels);
    }
}

static void exchange_each_length(uint32_t variant)
{
    choose_variant(variant);
    if (node->sodium.bulk.expand == nullptr) {
        print_message("intel-ipsec-mb is not installed\n");
        skip();
    }
    peer->sodium.bulk = (struct bulk_aes){0};
    seal_host_restart(peer);
    assert_true(seal_facts(node->layer).has_bulk_aes);
    assert_false(seal_facts(peer->layer).has_bulk_aes);
    assert_int_equal(exchange(peer, node, WIRE_STATUS), 1);
    /* Each length, both ways. */
    for (uint32_t i = 2 * FRAME_BYTES_MIN; i / 2 <= FRAME_BYTES_MAX; i++) {
        struct seal_host *from = i % 2 == 0 ? peer : node;
        struct seal_host *to = i % 2 == 0 ? node : peer;
        seal_world_frame(from, to, WIRE_ENTRY, &plain);
        plain.bytes = i / 2;
        plain.body_bytes = plain.bytes - FRAME_BYTES_MIN;
        memcpy(plain.data + offsetof(struct prefix_layout, frame_bytes), &plain.bytes,
               sizeof plain.bytes);
        seal_host_send(from, &plain);
        struct datagram sealed = take(WIRE_ENTRY);
        if (to == node && plain.bytes == 1025) {
            flip_each_bit(to, &sealed);
        }
        assert_int_equal(seal_host_receive(to, &sealed), 1);
        assert_memory_equal(to->accepted.data + WIRE_HEADER_BYTES, plain.data + WIRE_HEADER_BYTES,
                            plain.bytes - WIRE_HEADER_BYTES);
    }
}

static void frames_pass_between_both_libraries_of_aes_unless_a_bit_flips(void **state)
{
    (void)state;
    exchange_each_length(0); /* Only authenticated. */
    exchange_each_length(1); /* Encrypted. */
}

static uint64_t ticking_ns(void *context)
{
    (void)context;
    return world.now_ns += 500000; /* So no frame is dropped only for its rate. */
}

static void each_flipped_bit_is_dropped(void **state)
{
    (void)state;
    for (uint32_t variant = 0; variant < VARIANTS; variant++) {
        choose_variant(variant);
        client->sodium.has_aes = node->sodium.has_aes;
        seal_host_restart(client);
        node->config.environment.now_ns = ticking_ns;
        seal_host_restart(node);
        send_frame(client, node, WIRE_STATUS);
        struct datagram hello = take(WIRE_HELLO);
        flip_each_bit(node, &hello);
        (void)seal_host_receive(node, &hello);
        struct datagram welcome = take(WIRE_WELCOME);
        for (uint32_t bit = 0; bit < 8 * welcome.bytes; bit++) {
            world.now_ns += 500000;
            welcome.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
            (void)seal_host_receive(client, &welcome);
            welcome.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
            assert_int_equal(seal_facts(client->layer).channel_count, 0);
        }
        (void)seal_host_receive(client, &welcome);
        assert_int_equal(seal_facts(client->layer).channel_count, 1);
        world.tail = world.head;
        do {
            seal_world_frame(client, node, WIRE_REQUEST, &plain);
        } while (plain.bytes > 600);
        seal_host_send(client, &plain);
        struct datagram request = take(WIRE_REQUEST);
        flip_each_bit(node, &request);
        assert_int_equal(seal_host_receive(node, &request), 1);
    }
}

static void replays_are_dropped_also_after_a_restart(void **state)
{
    (void)state;
    static struct datagram recorded[4];
    send_frame(client, node, WIRE_STATUS);
    recorded[0] = take(WIRE_HELLO);
    (void)seal_host_receive(node, &recorded[0]);
    recorded[1] = take(WIRE_WELCOME);
    (void)seal_host_receive(client, &recorded[1]);
    recorded[2] = take(WIRE_STATUS);
    assert_int_equal(seal_host_receive(node, &recorded[2]), 1);
    send_frame(node, client, WIRE_STATUS_REPLY);
    recorded[3] = take(WIRE_STATUS_REPLY);
    assert_int_equal(seal_host_receive(client, &recorded[3]), 1);
    for (uint32_t restarts = 0; restarts < 3; restarts++) {
        for (uint32_t i = 0; i < 4 * SEAL_WORLD_HOSTS; i++) { /* Also to the sender itself. */
            assert_int_equal(seal_host_receive(&world.hosts[i / 4], &recorded[i % 4]), 0);
        }
        world.tail = world.head;
        world.now_ns += SEAL_HELD_NS;
        assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
        seal_host_restart(restarts == 0 ? node : client);
    }
}

static void the_window_accepts_each_counter_once_in_any_order(void **state)
{
    (void)state;
    static bool seen[1u << 20];
    struct replay_window window = {0};
    uint32_t highest = 0;
    while (highest < sizeof seen - 4 * SEAL_WINDOW_FRAMES) {
        uint32_t ahead = prng_chance(&world.prng, 2000) ? 3 * SEAL_WINDOW_FRAMES : 70;
        uint32_t lowest = highest > 1100 ? highest - 1100 : 0;
        uint32_t counter = (uint32_t)prng_between(&world.prng, lowest, highest + ahead);
        bool is_new = !seen[counter] && counter + SEAL_WINDOW_FRAMES > highest;
        assert_int_equal(replay_is_new(&window, counter), is_new);
        if (is_new) {
            replay_accept(&window, counter);
            seen[counter] = true;
            highest = counter > highest ? counter : highest;
        }
    }
}

/* Written out again, so that a change of a role needs two edits. */
static enum nic_role expected_role(enum wire_kind kind)
{
    const uint8_t *fixed = plain.data + WIRE_HEADER_BYTES;
    if (kind == WIRE_END || kind == WIRE_TRIM || kind == WIRE_TRANSFER || kind == WIRE_UPGRADE ||
        kind == WIRE_CHANGE || (kind == WIRE_POSITION && fixed[0] == WIRE_POSITION_REMOVE)) {
        return NIC_ROLE_ADMIN;
    }
    if (kind == WIRE_REQUEST || kind == WIRE_OPEN || kind == WIRE_LEAVE) {
        return NIC_ROLE_WRITER;
    }
    bool reads = kind == WIRE_READ || kind == WIRE_READ_RANGE || kind == WIRE_STATUS ||
                 kind == WIRE_STATS || kind == WIRE_SESSIONS || kind == WIRE_POSITION ||
                 kind == WIRE_PATH || (kind == WIRE_MEMBERS && fixed[1] == 0);
    return reads ? NIC_ROLE_READER : NIC_ROLE_NODE;
}

static void every_kind_needs_its_role_and_no_client_speaks_raft(void **state)
{
    (void)state;
    for (enum nic_role role = NIC_ROLE_READER; role <= NIC_ROLE_NODE; role++) {
        enum nic_role granted = role == NIC_ROLE_NODE ? NIC_ROLE_ADMIN : role;
        give_key(client, role);
        assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
        for (uint32_t i = 0; i < 16 * frame_kind_count; i++) {
            enum wire_kind kind = frame_kinds[i % frame_kind_count];
            seal_set_keys(client->layer, &client->keys); /* It forgets the refusal. */
            assert_int_equal(exchange(client, node, kind), 1);
            bool may = expected_role(kind) <= granted;
            assert_int_equal(decode(node), may ? WIRE_DROP_ok : WIRE_DROP_role_too_low);
            struct seal_refusal refusal = seal_refusal(client->layer);
            assert_int_equal(refusal.cause, may ? SEAL_NOT_REFUSED : SEAL_ROLE_TOO_LOW);
            assert_true(may || refusal.needed == expected_role(kind));
            assert_true(may || refusal.granted == granted);
        }
    }
}

static void plain_frames_have_the_role_of_the_mode(void **state)
{
    (void)state;
    for (enum nic_role role = NIC_ROLE_NONE; role <= NIC_ROLE_NODE; role++) {
        node->keys.plain_role = role;
        seal_set_keys(node->layer, &node->keys);
        for (uint32_t i = 0; i < frame_kind_count; i++) {
            world.now_ns += 1000000;
            seal_world_frame(client, node, frame_kinds[i], &plain);
            enum nic_role needed = expected_role(frame_kinds[i]);
            assert_int_equal(seal_host_receive(node, &plain), needed <= role);
            if (needed <= role) {
                assert_int_equal(decode(node), WIRE_DROP_ok);
                continue;
            }
            struct datagram refused = take(WIRE_REFUSED);
            assert_true(refused.bytes <= plain.bytes);
            assert_int_equal(wire_refused_role(refused.data, refused.bytes), needed);
            other->accepted = (struct nic_frame){.data = refused.data, .bytes = refused.bytes};
            assert_int_equal(decode(other), WIRE_DROP_key_required);
        }
    }
}

static void a_reply_has_the_form_of_the_latest_request(void **state)
{
    (void)state;
    node->keys.plain_role = NIC_ROLE_READER;
    client->keys.plain_role = NIC_ROLE_NODE; /* A client ignores this. */
    seal_set_keys(node->layer, &node->keys);
    seal_set_keys(client->layer, &client->keys);
    send_frame(node, client, WIRE_READ_REPLY);
    assert_int_equal(in_flight(), 0);
    for (uint32_t i = 0; i < 4; i++) {
        seal_world_frame(client, node, WIRE_STATUS, &plain);
        assert_int_equal(
            i % 2 == 0 ? exchange(client, node, WIRE_STATUS) : seal_host_receive(node, &plain), 1);
        assert_int_equal(exchange(node, client, WIRE_STATUS_REPLY), i % 2 == 0);
    }
    assert_int_equal(seal_counters(node->layer)->tx_plain, 2);
    node->keys.sends_plain = true;
    seal_set_keys(node->layer, &node->keys);
    assert_int_equal(exchange(node, peer, WIRE_APPEND), 0);
    assert_int_equal(seal_refusal(node->layer).cause, SEAL_KEY_REQUIRED);
}

static void the_child_of_a_fork_makes_a_channel_of_its_own(void **state)
{
    (void)state;
    assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
    pid_t child = fork();
    send_frame(client, node, WIRE_STATUS);
    if (child == 0) {
        _exit(seal_world_take(&world)->data[offsetof(struct prefix_layout, kind)]);
    }
    int status = 0;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WEXITSTATUS(status), WIRE_HELLO);
    (void)take(WIRE_STATUS);
}

/* Whether the kernel leaves the mapping with this address out of core dumps. */
static struct channel *add_channel(struct seal *seal, uint16_t port, enum suite suite)
{
    struct channel *channel =
        channel_add(seal, (struct nic_address){IP_V4(0x0a000100u), port}, false);
    channel->suite = suite;
    seal_random(seal, channel->tx_key, sizeof channel->tx_key);
    seal_random(seal, channel->rx_key, sizeof channel->rx_key);
    channel_enter(seal, channel, CHANNEL_PROVEN);
    return channel;
}

static void a_channel_leaves_no_key_in_the_ciphers_that_another_takes_over(void **state)
{
    (void)state;
    const enum suite suites[] = {node->sodium.has_aes ? SUITE_AESGCM : SUITE_CHACHAPOLY,
                                 SUITE_CHACHAPOLY};
    node->config.clients_max = 2 * SEAL_CIPHERS;
    for (uint32_t variant = 0; variant < 4; variant++) {
        if (variant == 2) {
            node->sodium.bulk = (struct bulk_aes){0};
        }
        seal_host_restart(node);
        struct seal *seal = to_seal(node->layer);
        struct channel *first = add_channel(seal, 0, suites[0]);
        struct channel *second = nullptr;
        for (uint32_t port = 1; port <= SEAL_CIPHERS; port++) {
            second = add_channel(seal, (uint16_t)port, suites[variant % 2]);
        }
        static const struct cipher wiped;
        struct cipher fresh;
        memcpy(&fresh, channel_cipher(seal, second, DIRECTION_TX), sizeof fresh);
        const struct cipher *shared = channel_cipher(seal, first, DIRECTION_TX);
        const struct cipher *kept = channel_cipher(seal, first, DIRECTION_RX);
        assert_ptr_equal(channel_cipher(seal, second, DIRECTION_TX), shared);
        channel_end(seal, first);
        assert_memory_equal(shared, &fresh, sizeof fresh);
        assert_memory_equal(kept, &wiped, sizeof wiped);
    }
}

static bool is_not_dumped(const void *address)
{
    FILE *maps = fopen("/proc/self/smaps", "re");
    assert_non_null(maps);
    char line[512];
    bool is_inside = false;
    bool is_marked = false;
    while (fgets(line, sizeof line, maps) != nullptr) {
        char *end = nullptr;
        uintptr_t begin = strtoull(line, &end, 16);
        if (*end == '-') {
            is_inside =
                begin <= (uintptr_t)address && (uintptr_t)address < strtoull(end + 1, nullptr, 16);
        }
        is_marked |=
            is_inside && strncmp(line, "VmFlags:", 8) == 0 && strstr(line, " dd") != nullptr;
    }
    (void)fclose(maps);
    return is_marked;
}

static void keys_and_channels_are_left_out_of_core_dumps(void **state)
{
    (void)state;
    if (madvise(nullptr, 0, -1) == 0) {
        print_message("an emulator ignores madvise()\n");
        skip();
    }
    assert_true(is_not_dumped(&to_seal(node->layer)->keys));
    assert_true(is_not_dumped(to_seal(node->layer)->channels));
    assert_false(is_not_dumped(&world));
}

/* A page that was only read counts too. */
static uint32_t touched_pages(const struct mem *mem)
{
    unsigned char pages[1024] = {};
    uint32_t count = 0;
    assert_true(mem->bytes <= sizeof pages * PAGE_BYTES);
    assert_int_equal(mincore(mem->base, mem->bytes, pages), 0);
    for (size_t i = 0; i < sizeof pages; i++) {
        count += pages[i] & 1;
    }
    return count;
}

static void a_client_touches_only_the_slots_that_it_uses(void **state)
{
    (void)state;
    client->config.destinations_max = SEAL_DESTINATIONS;
    client->config.is_untouched = true;
    seal_host_restart(client);
    for (uint32_t i = 0; i < 10; i++) {
        world.now_ns += SEAL_SWEEP_NS;
        assert_int_equal(exchange(client, node, WIRE_STATUS), 1);
        assert_int_equal(exchange(node, client, WIRE_STATUS_REPLY), 1);
    }
    assert_in_range(touched_pages(&to_seal(client->layer)->state_mem), 1, 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(frames_of_every_kind_arrive_unchanged_and_keep_their_size,
                               reopen_world),
        cmocka_unit_test_setup(each_flipped_bit_is_dropped, reopen_world),
        cmocka_unit_test_setup(frames_pass_between_both_libraries_of_aes_unless_a_bit_flips,
                               reopen_world),
        cmocka_unit_test_setup(replays_are_dropped_also_after_a_restart, reopen_world),
        cmocka_unit_test_setup(the_window_accepts_each_counter_once_in_any_order, reopen_world),
        cmocka_unit_test_setup(every_kind_needs_its_role_and_no_client_speaks_raft, reopen_world),
        cmocka_unit_test_setup(plain_frames_have_the_role_of_the_mode, reopen_world),
        cmocka_unit_test_setup(a_reply_has_the_form_of_the_latest_request, reopen_world),
        cmocka_unit_test_setup(the_child_of_a_fork_makes_a_channel_of_its_own, reopen_world),
        cmocka_unit_test_setup(a_channel_leaves_no_key_in_the_ciphers_that_another_takes_over,
                               reopen_world),
        cmocka_unit_test_setup(keys_and_channels_are_left_out_of_core_dumps, reopen_world),
        cmocka_unit_test_setup(a_client_touches_only_the_slots_that_it_uses, reopen_world),
    };
    return cmocka_run_group_tests(tests, open_world, nullptr);
}
