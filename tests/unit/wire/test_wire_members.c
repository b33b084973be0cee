/* test_wire_members.c: the layouts and the checks of MEMBERS, CHANGE, POSITION and their replies.
 */
#include "tests/support/cmocka.h"
#include "tests/unit/wire/frame_fixture.h"

#include <string.h>

constexpr uint64_t TOO_LARGE = 1ull << 63;

/* `count` bytes, from byte `at` behind the header on. */
struct field {
    uint32_t at;
    uint32_t count;
    uint64_t value;
};

static struct wire_frame frame;
static struct wire_frame decoded;
static uint8_t bytes[FRAME_BYTES_MAX];

static void begin(enum wire_kind kind, const void *payload, uint32_t payload_bytes)
{
    static uint8_t unused[FRAME_BYTES_MAX];
    struct prng prng;
    prng_init(&prng, 1);
    frame_random(&prng, kind, &frame, unused);
    frame.payload = payload;
    frame.payload_bytes = payload_bytes;
}

/* Encode `frame`, overwrite one field, and decode the bytes. */
static enum wire_reason decode_with(struct field field)
{
    struct wire_self self;
    struct wire_counters counters = {0};
    uint32_t count = frame_write(&frame, bytes);
    memcpy(bytes + WIRE_HEADER_BYTES + field.at, &field.value, field.count);
    frame_reseal(bytes, count);
    frame_receiver(&frame, &self);
    return wire_decode(&self, bytes, count, &decoded, &counters);
}

static enum wire_reason decode(void)
{
    return decode_with((struct field){0});
}

static void assert_layout(uint32_t fixed_bytes, const struct field *fields, size_t count)
{
    assert_int_equal(decode(), WIRE_DROP_ok);
    assert_true(frame_equal(&frame, &decoded));
    assert_int_equal(wire_head_bytes(frame.header.kind), WIRE_HEADER_BYTES + fixed_bytes);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(bytes_le(bytes + WIRE_HEADER_BYTES + fields[i].at, fields[i].count),
                         fields[i].value);
    }
}

static void assert_dropped(const struct field *fields, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (decode_with(fields[i]) != WIRE_DROP_bad_field) {
            fail_msg("change %zu, at byte %u, is no bad field", i, fields[i].at);
        }
    }
}

static void members_has_its_layout_and_checks(void **state)
{
    (void)state;
    static const struct field layout[] = {{0, 1, 5}, {1, 1, 63}, {2, 6, 0}};
    static const struct field bad[] = {{0, 1, 64}, {1, 1, 64}, {2, 1, 2}, {3, 1, 1}, {7, 1, 1}};
    begin(WIRE_MEMBERS, nullptr, 0);
    frame.members = (struct wire_members){.address_of = 5, .joiner = 63};
    assert_layout(8, layout, sizeof layout / sizeof layout[0]);
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
}

/* Node 2 replaces node 1, and node 5 is a learner without a known address. */
static void begin_members_reply(void)
{
    static struct {
        struct member_layout members[3];
        char text[MEMBER_ADDRESS_BYTES];
    } payload = {.members = {{101, 0x0a000001, 7000, 1, 1, 11, 12},
                             {102, 0x0a000002, 7000, 2, 0, 0, 0},
                             {.id = 5}}};
    memset(payload.text, 'a', sizeof payload.text);
    begin(WIRE_MEMBERS_REPLY, &payload, sizeof payload.members + 3);
    frame.members_reply = (struct wire_members_reply){.index = 7,
                                                      .log_id = 8,
                                                      .voters = 0x04,
                                                      .outgoing = 0x02,
                                                      .learners = 0x20,
                                                      .level = 3,
                                                      .count = 3,
                                                      .leader = 1,
                                                      .bootstrapped = true,
                                                      .empty = true};
}

static void members_reply_has_its_layout(void **state)
{
    (void)state;
    static const struct field layout[] = {
        {0, 8, 7},     {8, 8, 8},  {16, 8, 4}, {24, 8, 2},  {32, 8, 0x20}, {40, 4, 3},
        {44, 1, 3},    {45, 1, 1}, {46, 1, 5}, {47, 1, 0},  {48, 8, 101},  {56, 4, 0x0a000001},
        {60, 2, 7000}, {62, 1, 1}, {63, 1, 1}, {64, 8, 11}, {72, 8, 12},
    };
    struct raft_configuration configuration;
    char text[MEMBER_ADDRESS_BYTES];
    begin_members_reply();
    assert_layout(48, layout, sizeof layout / sizeof layout[0]);
    wire_members_configuration(&decoded, &configuration);
    assert_int_equal(configuration.index, 7);
    assert_int_equal(configuration.outgoing, 0x02);
    assert_int_equal(configuration.members[1].store, 102);
    assert_int_equal(configuration.members[2].id, 5);
    wire_address_text(&decoded, text);
    assert_string_equal(text, "aaa");
    assert_int_equal(decode_with((struct field){46, 1, 2}), WIRE_DROP_ok);
    assert_true(decoded.members_reply.committed);
}

static void members_reply_with_a_bad_field_is_dropped(void **state)
{
    (void)state;
    static const struct field bad[] = {
        {0, 8, TOO_LARGE},  {16, 8, 0}, /* No voter. */
        {16, 8, 0x0c},                  /* A voter that is no member. */
        {16, 8, 0x24},                  /* A voter that is a learner. */
        {24, 8, 0},                     /* A member without a role. */
        {32, 8, 0x21},                  /* Node 0. */
        {44, 1, 2},                     /* The third member would be text. */
        {44, 1, 4},         {44, 1, NODES_MAX + 1},
        {45, 1, 64},        {46, 1, 8},
        {47, 1, 1},         {56, 4, 0}, /* A port without an address, and the reverse. */
        {60, 2, 0},         {62, 1, 2}, /* An id twice. */
        {63, 1, 2},         {64, 8, TOO_LARGE},
        {72, 8, TOO_LARGE}, {126, 1, 64},
        {145, 1, ' '},
    };
    begin_members_reply();
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
    frame.payload_bytes = 3 * sizeof(struct member_layout) + MEMBER_ADDRESS_BYTES - 1;
    assert_int_equal(decode(), WIRE_DROP_ok);
    frame.payload_bytes++;
    assert_int_equal(decode(), WIRE_DROP_bad_field);
    frame.payload_bytes = 0;
    frame.members_reply = (struct wire_members_reply){0};
    assert_int_equal(decode(), WIRE_DROP_ok);
    assert_int_equal(decode_with((struct field){16, 8, 2}), WIRE_DROP_bad_field);
}

static void change_with_an_address_has_its_layout_and_checks(void **state)
{
    (void)state;
    static const struct field layout[] = {{0, 8, 7},     {8, 8, 104}, {16, 4, 0x0a000004},
                                          {20, 2, 7000}, {22, 1, 0},  {23, 1, 4},
                                          {24, 8, 0}};
    static const struct field bad[] = {
        {0, 8, TOO_LARGE},    {16, 4, 0}, {20, 2, 0},  {22, 1, RAFT_MOVE},
        {22, 1, RAFT_REMOVE}, {23, 1, 0}, {23, 1, 64}, {24, 1, 1},
        {25, 1, 1},           {31, 1, 1}, {32, 1, 0},
    };
    char text[MEMBER_ADDRESS_BYTES];
    begin(WIRE_CHANGE, "d:7000", 6);
    frame.change = (struct wire_change){{RAFT_ADD, 4, 0, 104}, 7, {IP_V4(0x0a000004), 7000}};
    assert_layout(32, layout, sizeof layout / sizeof layout[0]);
    wire_address_text(&decoded, text);
    assert_string_equal(text, "d:7000");
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
    frame.change.what = (struct raft_change){.kind = RAFT_MOVE, .node = 4};
    assert_int_equal(decode(), WIRE_DROP_ok);
    memset(text, 'a', sizeof text);
    frame.payload = (const uint8_t *)text;
    frame.payload_bytes = sizeof text;
    assert_int_equal(decode(), WIRE_DROP_bad_field);
    frame.payload_bytes = 0;
    assert_int_equal(decode(), WIRE_DROP_bad_field);
}

static void change_without_an_address_has_its_layout_and_checks(void **state)
{
    (void)state;
    static const struct field layout[] = {{22, 1, 3}, {23, 1, 4}, {24, 1, 2}};
    static const struct field bad[] = {{8, 8, 1},
                                       {16, 4, 1},
                                       {20, 2, 1},
                                       {24, 1, 0},
                                       {24, 1, 64},
                                       {22, 1, RAFT_PROMOTE},
                                       {22, 3, 4 << 8 | RAFT_CHANGE_KIND_COUNT}};
    begin(WIRE_CHANGE, "x", 0);
    frame.change = (struct wire_change){.what = {.kind = RAFT_REPLACE, .node = 4, .old = 2}};
    assert_layout(32, layout, sizeof layout / sizeof layout[0]);
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
    frame.payload_bytes = 1;
    assert_int_equal(decode(), WIRE_DROP_bad_field);
}

static void change_reply_has_its_layout_and_checks(void **state)
{
    (void)state;
    static const struct field layout[] = {{0, 8, 12}, {8, 8, 0x0c}};
    static const struct field bad[] = {
        {0, 1, WIRE_CHANGE_OUTCOME_COUNT}, {1, 1, 1}, {7, 1, 1}, {8, 1, 1}};
    begin(WIRE_CHANGE_REPLY, nullptr, 0);
    frame.change_reply = (struct wire_change_reply){RAFT_CHANGE_NO_QUORUM, 0x0c};
    assert_layout(16, layout, sizeof layout / sizeof layout[0]);
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
}

static void position_has_its_layout_and_checks(void **state)
{
    (void)state;
    static const struct field layout[] = {{0, 8, 1}, {8, 8, 9}, {16, 8, 'r'}};
    static const struct field bad[] = {
        {0, 1, WIRE_POSITION_LIST}, /* Only SET has an offset. */
        {0, 1, WIRE_POSITION_REMOVE},
        {1, 1, 1},
        {7, 1, 1},
        {8, 8, TOO_LARGE},
        {16, 1, 0},   /* No name. */
        {55, 1, 'x'}, /* In the padding. */
    };
    static const struct field bad_list[] = {{0, 1, WIRE_POSITION_REMOVE},
                                            {0, 1, WIRE_POSITION_ACTION_COUNT}};
    begin(WIRE_POSITION, nullptr, 0);
    frame.position = (struct wire_position){.action = WIRE_POSITION_SET, .reader = {9, "r"}};
    assert_layout(56, layout, sizeof layout / sizeof layout[0]);
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
    frame.position = (struct wire_position){.action = WIRE_POSITION_LIST};
    assert_int_equal(decode(), WIRE_DROP_ok);
    assert_dropped(bad_list, sizeof bad_list / sizeof bad_list[0]);
}

static void position_reply_has_its_layout_and_checks(void **state)
{
    (void)state;
    static const struct field layout[] = {{0, 1, 0},  {1, 1, 3},   {2, 1, 2},   {3, 5, 1},
                                          {8, 8, 10}, {16, 8, 20}, {24, 8, 30}, {32, 8, 11}};
    static const struct field bad[] = {
        {0, 1, WIRE_POSITION_OUTCOME_COUNT},
        {1, 1, 64},
        {2, 1, 1},
        {2, 1, 3},
        {3, 1, 2},
        {4, 1, 1},
        {7, 1, 1},
        {8, 8, TOO_LARGE},
        {16, 8, TOO_LARGE},
        {24, 8, TOO_LARGE},
        {32, 8, TOO_LARGE},
        {40, 1, 0},   /* No name. */
        {40, 1, 'b'}, /* A name twice. */
        {40, 1, 'c'}, /* Not ascending. */
        {79, 1, 'x'}, /* In the padding. */
    };
    struct reader_position readers[WIRE_READERS_MAX + 1];
    for (uint32_t i = 0; i < sizeof readers / sizeof readers[0]; i++) {
        readers[i] = (struct reader_position){11 + i, {(uint8_t)('a' + i)}};
    }
    begin(WIRE_POSITION_REPLY, readers, 2 * sizeof readers[0]);
    frame.position_reply =
        (struct wire_position_reply){WIRE_POSITION_DONE, 3, 2, true, {0}, 10, 20, 30};
    assert_layout(32, layout, sizeof layout / sizeof layout[0]);
    assert_int_equal(wire_reader_at(&decoded, 1).offset, 12);
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
    frame.payload_bytes = sizeof readers;
    assert_int_equal(decode_with((struct field){2, 1, sizeof readers / sizeof readers[0]}),
                     WIRE_DROP_bad_field);
    frame.payload_bytes = 0; /* No name can follow none. */
    assert_int_equal(decode_with((struct field){2, 2, 0x100}), WIRE_DROP_bad_field);
    assert_int_equal(decode_with((struct field){2, 2, 0}), WIRE_DROP_ok);
}

static struct ip_address ipv6_of(uint8_t last_byte)
{
    return ip_from_v6((struct ipv6){{0xfd, (uint64_t)last_byte << 56}});
}

static void members_reply_has_ipv6_addresses_only_on_request(void **state)
{
    (void)state;
    static uint8_t payload[WIRE_MEMBERS_BYTES_MAX];
    const struct wire_member members[] = {
        {101, {ipv6_of(1), 7000}, 1}, {102, {ipv6_of(2), 7001}, 2}, {.id = 5}};
    static const struct field layout[] = {{46, 1, 13}, {56, 4, 0},  {60, 2, 7000}, {144, 8, 0xfd},
                                          {159, 1, 1}, {175, 1, 2}, {176, 8, 0},   {192, 1, 'a'}};
    /* IPv4 too, no port, multicast, link-local, and a port without an address. */
    static const struct field bad[] = {
        {56, 4, 1}, {60, 2, 0}, {144, 1, 0xff}, {144, 2, 0x80fe}, {124, 2, 7000}};
    begin_members_reply();
    wire_members_write(&frame, members, "a", true, payload);
    assert_layout(48, layout, sizeof layout / sizeof layout[0]);
    for (uint32_t i = 0; i < 3; i++) {
        const struct wire_member member = wire_member_at(&decoded, i);
        assert_true(nic_address_equal(member.address, members[i].address));
        assert_int_equal(member.id, members[i].id);
        assert_int_equal(member.store, members[i].store);
    }
    assert_dropped(bad, sizeof bad / sizeof bad[0]);
    static const struct field released[] = {{46, 1, 5}, {56, 6, 0}, {88, 6, 0}, {144, 1, 'a'}};
    wire_members_write(&frame, members, "a", false, payload);
    assert_layout(48, released, sizeof released / sizeof released[0]);
}

static void frame_passes_ipv6_but_no_multicast_address(void **state)
{
    (void)state;
    static uint8_t payload[WIRE_ADDRESS_BYTES_MAX];
    begin_members_reply();
    assert_int_equal(decode_with((struct field){56, 4, 0xe0000001}), WIRE_DROP_ok);
    assert_false(ip_is_set(wire_member_at(&decoded, 0).address.ip));
    assert_int_equal(wire_member_at(&decoded, 0).address.port, 0);
    begin(WIRE_CHANGE, nullptr, 0);
    frame.change = (struct wire_change){{RAFT_MOVE, 2}, .address = {ipv6_of(2), 7000}};
    wire_change_write(&frame, "b:7000", payload);
    static const struct field layout[] = {
        {16, 4, 0}, {20, 2, 7000}, {32, 8, 0xfd}, {47, 1, 2}, {48, 1, 'b'}};
    assert_layout(32, layout, sizeof layout / sizeof layout[0]);
    assert_true(ip_equal(decoded.change.address.ip, ipv6_of(2)));
    assert_dropped((struct field[]){{16, 4, 0xe0000001}, {32, 1, 0xff}}, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_has_its_layout_and_checks),
        cmocka_unit_test(members_reply_has_its_layout),
        cmocka_unit_test(members_reply_has_ipv6_addresses_only_on_request),
        cmocka_unit_test(frame_passes_ipv6_but_no_multicast_address),
        cmocka_unit_test(members_reply_with_a_bad_field_is_dropped),
        cmocka_unit_test(change_with_an_address_has_its_layout_and_checks),
        cmocka_unit_test(change_without_an_address_has_its_layout_and_checks),
        cmocka_unit_test(change_reply_has_its_layout_and_checks),
        cmocka_unit_test(position_has_its_layout_and_checks),
        cmocka_unit_test(position_reply_has_its_layout_and_checks),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
