/* test_base_ipv6.c: the table of IPv6 addresses forgets, and never confuses two of them. */
#include "engine/base/ipv6.h"
#include "tests/support/cmocka.h"

#include <pthread.h>

#define SLOTS  (IPV6_SETS * IPV6_WAYS)
#define FLOOD  (4u * SLOTS)
#define SHARED 20000u

static struct ipv6 address_of(uint64_t number)
{
    return (struct ipv6){{0xfd, number + 1}};
}

static int reset(void **state)
{
    (void)state;
    ipv6_reset((struct siphash_key){{1, 2}});
    return 0;
}

/* Fails if the alias stands for another address. */
static bool is_kept(uint32_t alias, uint64_t number)
{
    struct ipv6 found;
    if (!ipv6_find(alias, &found)) {
        return false;
    }
    assert_int_equal(found.words[1], address_of(number).words[1]);
    return true;
}

static void flood(uint32_t (*enter)(struct ipv6))
{
    static uint64_t next = 1ull << 32;
    for (uint32_t i = 0; i < FLOOD; i++) {
        assert_true(ipv6_is_alias(enter(address_of(next++))));
    }
}

static void alias_stands_for_its_own_address_or_for_none(void **state)
{
    (void)state;
    static uint32_t aliases[FLOOD];
    for (uint32_t i = 0; i < FLOOD; i++) {
        aliases[i] = i % 3 == 0 ? ipv6_name(address_of(i)) : ipv6_meet(address_of(i));
    }
    uint32_t kept_count = 0;
    for (uint32_t i = 0; i < FLOOD; i++) {
        bool is_there = is_kept(aliases[i], i);
        assert_true(is_there || i < FLOOD - 1000);
        kept_count += is_there;
    }
    assert_in_range(kept_count, SLOTS / 2, SLOTS);
    char text[IPV6_TEXT_BYTES];
    assert_string_equal(ipv6_text(aliases[1], text), "forgotten");
    assert_false(ipv6_find(aliases[FLOOD - 1] & 0x0fffffffu, &(struct ipv6){0})); /* IPv4. */
}

static void senders_displace_neither_a_named_nor_a_held_address(void **state)
{
    (void)state;
    uint32_t named = ipv6_name(address_of(0));
    uint32_t named_later = ipv6_meet(address_of(1));
    uint32_t held = ipv6_meet(address_of(2));
    uint32_t other = ipv6_meet(address_of(3));
    assert_int_equal(ipv6_name(address_of(1)), named_later);
    ipv6_hold(held);
    flood(ipv6_meet);
    assert_true(is_kept(named, 0) && is_kept(named_later, 1) && is_kept(held, 2));
    assert_false(is_kept(other, 3));
    assert_int_equal(ipv6_meet(address_of(0)), named);
    assert_int_not_equal(ipv6_meet(address_of(3)), other);
}

static void names_displace_an_address_only_after_its_last_hold(void **state)
{
    (void)state;
    uint32_t holds[2] = {0};
    uint32_t alias = ipv6_name(address_of(0));
    ipv6_hold_instead(&holds[0], alias);
    ipv6_hold_instead(&holds[1], alias);
    ipv6_hold_instead(&holds[0], 0x0a000001);
    flood(ipv6_name);
    assert_true(is_kept(alias, 0));
    ipv6_hold_instead(&holds[1], 0);
    flood(ipv6_name);
    assert_false(is_kept(alias, 0));
}

static void senders_that_are_all_held_leave_room_for_names(void **state)
{
    (void)state;
    uint32_t held_count = 0;
    for (uint32_t i = 0; i < FLOOD; i++) {
        uint32_t alias = ipv6_meet(address_of(i));
        ipv6_hold(alias);
        held_count += alias != 0;
    }
    assert_int_equal(held_count, IPV6_SETS * (IPV6_WAYS - IPV6_NAMED_WAYS));
    flood(ipv6_name);
}

static void *meet_all(void *out)
{
    uint32_t *aliases = out;
    for (uint32_t i = 0; i < SHARED; i++) {
        aliases[i] = ipv6_meet(address_of(i % (SHARED / 4)));
    }
    return NULL;
}

static void threads_get_the_same_alias_for_an_address(void **state)
{
    (void)state;
    static uint32_t aliases[2][SHARED];
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, meet_all, aliases[0]), 0);
    (void)meet_all(aliases[1]);
    assert_int_equal(pthread_join(thread, NULL), 0);
    assert_memory_equal(aliases[0], aliases[1], sizeof aliases[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(alias_stands_for_its_own_address_or_for_none, reset),
        cmocka_unit_test_setup(senders_displace_neither_a_named_nor_a_held_address, reset),
        cmocka_unit_test_setup(names_displace_an_address_only_after_its_last_hold, reset),
        cmocka_unit_test_setup(senders_that_are_all_held_leave_room_for_names, reset),
        cmocka_unit_test_setup(threads_get_the_same_alias_for_an_address, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
