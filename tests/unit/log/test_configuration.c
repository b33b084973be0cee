/* test_configuration.c: the bytes of a configuration in entries and snapshots. */
#include "engine/log/configuration.h"

#include "engine/base/entry.h"
#include "engine/raft/quorum.h"
#include "tests/support/cmocka.h"

#include <string.h>

constexpr uint32_t ADDRESSES_AT = CONFIGURATION_FIXED_BYTES + 16u;

static uint8_t bytes[CONFIGURATION_BYTES_MAX + 1];
static struct configuration decoded;

/* Voters 1 and 2, and the learner 5. */
static struct configuration example(uint32_t level)
{
    return (struct configuration){
        .core = {.index = 7,
                 .voters = 1u << 1 | 1u << 2,
                 .learners = 1u << 5,
                 .level = level,
                 .member_count = 3,
                 .members = {{1, 101}, {2, 102}, {5, 105}}},
        .log_id = 99,
        .addresses = {"a:1", "", "db.example:7000"},
    };
}

static bool is_accepted(const struct configuration *configuration)
{
    uint32_t count = configuration_encode(configuration, bytes);
    return configuration_decode(bytes, count, &decoded) != 0;
}

/* Version 0.1.0 reads the number of members from 64 bits, and refuses more than NODES_MAX. Newer
 * levels are in the upper half, so that version refuses them. */
static void configuration_of_the_first_level_has_the_format_of_version_0_1_0(void **state)
{
    (void)state;
    uint64_t expected[36] = {0x06, 0, 0x20, 3, 1, 101, 2, 102, 5, 105};
    for (uint32_t level = 0; level < LEVEL_MEMBERS; level++) {
        const struct configuration configuration = example(level);
        expected[3] = level > LEVEL_FIRST ? (uint64_t)level << 32 | 3 : 3;
        assert_int_equal(configuration_encode(&configuration, bytes), sizeof expected);
        assert_memory_equal(bytes, expected, sizeof expected);
        assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), sizeof expected);
        assert_int_equal(configuration_level(&decoded.core), level == 0 ? LEVEL_FIRST : level);
        assert_int_equal(decoded.log_id, 101);
        assert_string_equal(configuration_address(&decoded, 1), "");
    }
    bytes[28] = LEVEL_FIRST; /* The first level is encoded as 0. */
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), 0);
    bytes[28] = LEVEL_NEWEST + 1;
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), 0);
}

static void index_log_id_and_addresses_follow_from_the_level_of_members_on(void **state)
{
    (void)state;
    static const uint64_t extension[] = {7, 99};
    static const char addresses[] = "\3\0a:1\0\0\17\0db.example:7000";
    const struct configuration configuration = example(LEVEL_MEMBERS);
    uint32_t count = configuration_encode(&configuration, bytes);
    assert_int_equal(count, ADDRESSES_AT + sizeof addresses - 1);
    assert_memory_equal(bytes + CONFIGURATION_FIXED_BYTES, extension, sizeof extension);
    assert_memory_equal(bytes + ADDRESSES_AT, addresses, sizeof addresses - 1);
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), count);
    assert_int_equal(decoded.core.index, 7);
    assert_int_equal(decoded.log_id, 99);
    assert_memory_equal(decoded.addresses, configuration.addresses, sizeof decoded.addresses);
    assert_string_equal(configuration_address(&decoded, 3), "");
}

static void configuration_that_ends_early_is_refused(void **state)
{
    (void)state;
    for (uint32_t level = LEVEL_FIRST; level <= LEVEL_NEWEST; level++) {
        const struct configuration configuration = example(level);
        for (uint32_t count = configuration_encode(&configuration, bytes); count > 0; count--) {
            assert_int_equal(configuration_decode(bytes, count - 1, &decoded), 0);
        }
    }
}

/* I8 */
static void configuration_without_valid_voters_is_refused(void **state)
{
    (void)state;
    struct configuration bad[9];
    for (uint32_t i = 0; i < 9; i++) {
        bad[i] = example(LEVEL_MEMBERS);
    }
    assert_true(is_accepted(&bad[0]));
    bad[0].core.learners |= bad[0].core.voters;
    bad[0].core.voters = 0;
    bad[1].core.voters |= set_of(9); /* No member. */
    bad[2].core.outgoing = set_of(9);
    bad[3].core.members[1].id = 1; /* Twice. */
    bad[4].core.learners |= set_of(2);
    bad[5].core.outgoing = set_of(5); /* No voter becomes a learner (rule I9). */
    bad[6].core.learners = 0;         /* A member without a role. */
    bad[7].core.members[2].id = NODE_ID_MAX + 1;
    bad[8].core.members[0].id = 0;
    for (uint32_t i = 0; i < 9; i++) {
        assert_false(is_accepted(&bad[i]));
    }
}

static void largest_configuration_fits_and_an_eighth_voter_is_refused(void **state)
{
    (void)state;
    struct configuration largest = {.core = {.level = LEVEL_MEMBERS, .member_count = NODES_MAX}};
    for (uint8_t id = 1; id <= NODES_MAX; id++) {
        largest.core.members[id - 1] = (struct raft_member){id, id};
        largest.core.voters |= id <= VOTERS_MAX ? set_of(id) : 0;
        largest.core.learners |= id > VOTERS_MAX ? set_of(id) : 0;
        memset(largest.addresses[id - 1], 'a' + id, MEMBER_ADDRESS_BYTES - 1);
    }
    assert_true(is_accepted(&largest));
    assert_memory_equal(decoded.addresses, largest.addresses, sizeof decoded.addresses);
    bytes[24] = NODES_MAX + 1;
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), 0);
    largest.core.learners &= ~set_of(8);
    largest.core.outgoing = largest.core.voters | set_of(8);
    assert_false(is_accepted(&largest));
    largest.core.voters = largest.core.outgoing;
    largest.core.outgoing = 0;
    assert_false(is_accepted(&largest));
}

static void address_that_is_too_long_or_not_printable_is_refused(void **state)
{
    (void)state;
    static const uint8_t wrong[] = {0, '\n', ' ', 0x7f, 0xc3};
    const struct configuration configuration = example(LEVEL_MEMBERS);
    for (uint32_t i = 0; i < sizeof wrong; i++) {
        uint32_t count = configuration_encode(&configuration, bytes);
        bytes[count - 1] = wrong[i];
        assert_int_equal(configuration_decode(bytes, count, &decoded), 0);
    }
    const uint16_t too_long = MEMBER_ADDRESS_BYTES;
    memcpy(bytes + ADDRESSES_AT + 7, &too_long, sizeof too_long);
    memset(bytes + ADDRESSES_AT + 9, 'a', too_long);
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), 0);
}

static bool read_entry(uint32_t body_bytes)
{
    static alignas(PAGE_BYTES) uint8_t entry[ENTRY_BYTES_MAX];
    const struct entry_header header = {.kind = ENTRY_CONFIGURATION,
                                        .cluster = 1,
                                        .term = 1,
                                        .index = 12,
                                        .previous_term = 1,
                                        .position = 11 * PAGE_BYTES,
                                        .body_bytes = body_bytes};
    entry_body_write(entry, 0, bytes, body_bytes);
    entry_seal(entry, &header);
    return configuration_read(entry, &decoded);
}

static void entry_gives_its_index_and_has_no_further_bytes(void **state)
{
    (void)state;
    for (uint32_t level = LEVEL_FIRST; level <= LEVEL_NEWEST; level++) {
        const struct configuration configuration = example(level);
        uint32_t count = configuration_encode(&configuration, bytes);
        assert_true(read_entry(count));
        assert_int_equal(decoded.core.index, 12);
        assert_false(read_entry(count + 1));
        assert_false(read_entry(sizeof bytes));
    }
}

static void next_configuration_keeps_the_log_id_and_the_addresses(void **state)
{
    (void)state;
    struct configuration last = example(LEVEL_MEMBERS);
    struct configuration next;
    struct raft_configuration core = last.core;
    configuration_remove(&core, 1);
    configuration_derive(&last, &core, &next);
    assert_int_equal(next.log_id, 99);
    assert_string_equal(configuration_address(&next, 1), "");
    assert_string_equal(configuration_address(&next, 2), "");
    assert_string_equal(configuration_address(&next, 5), "db.example:7000");
    last.log_id = 0; /* The file's. */
    configuration_derive(&last, &last.core, &next);
    assert_int_equal(next.log_id, 101);
}

static void retention_ends_the_configuration_from_its_level_on(void **state)
{
    (void)state;
    struct configuration configuration = example(LEVEL_MEMBERS);
    configuration.retention_bytes = 5ull << 32;
    configuration.retention_age_ns = 7;
    uint32_t before = configuration_encode(&configuration, bytes);
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), before);
    assert_int_equal(decoded.retention_bytes, 0);
    configuration.core.level = LEVEL_RETENTION;
    assert_int_equal(configuration_encode(&configuration, bytes), before + 16);
    assert_memory_equal(bytes + before, "\0\0\0\0\5\0\0\0\7\0\0\0\0\0\0\0", 16);
    assert_int_equal(configuration_decode(bytes, sizeof bytes, &decoded), before + 16);
    assert_int_equal(decoded.retention_bytes, 5ull << 32);
    assert_int_equal(decoded.retention_age_ns, 7);
    configuration.retention_bytes = 1ull << 63;
    assert_false(is_accepted(&configuration));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(configuration_of_the_first_level_has_the_format_of_version_0_1_0),
        cmocka_unit_test(index_log_id_and_addresses_follow_from_the_level_of_members_on),
        cmocka_unit_test(configuration_that_ends_early_is_refused),
        cmocka_unit_test(configuration_without_valid_voters_is_refused),
        cmocka_unit_test(largest_configuration_fits_and_an_eighth_voter_is_refused),
        cmocka_unit_test(address_that_is_too_long_or_not_printable_is_refused),
        cmocka_unit_test(entry_gives_its_index_and_has_no_further_bytes),
        cmocka_unit_test(next_configuration_keeps_the_log_id_and_the_addresses),
        cmocka_unit_test(retention_ends_the_configuration_from_its_level_on),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
