/* test_base_crc.c: CRC-32C against the standard's value and a bitwise computation. */
#include "engine/base/crc.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <stdio.h>

/* CRC-32C by its definition, bit by bit, with the reflected polynomial 0x82f63b78. */
static uint32_t crc32c_bitwise(uint32_t seed, const uint8_t *bytes, uint64_t count)
{
    uint32_t state = ~seed;
    for (uint64_t i = 0; i < count; i++) {
        state ^= bytes[i];
        for (unsigned bit = 0; bit < 8; bit++) {
            state = (state >> 1) ^ ((state & 1) != 0 ? 0x82f63b78u : 0);
        }
    }
    return ~state;
}

static void crc_of_the_check_string_matches_the_standard(void **state)
{
    (void)state;
    assert_int_equal(crc32c(0, "123456789", 9), 0xe3069283);
}

static void crc_of_no_bytes_is_the_seed(void **state)
{
    (void)state;
    assert_int_equal(crc32c(0, nullptr, 0), 0);
    assert_int_equal(crc32c(0x12345678, "", 0), 0x12345678);
}

static void crc_matches_a_bitwise_one_at_every_length_and_alignment(void **state)
{
    (void)state;
    uint64_t seed = 1;
    printf("seed %llu\n", (unsigned long long)seed);
    struct prng prng;
    prng_init(&prng, seed);
    uint8_t bytes[600];
    for (unsigned i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)prng_next(&prng);
    }
    for (unsigned count = 0; count < 520; count++) {
        for (unsigned from = 0; from < 9; from++) {
            uint32_t begin = (uint32_t)prng_next(&prng);
            uint32_t expected = crc32c_bitwise(begin, bytes + from, count);
            assert_int_equal(crc32c(begin, bytes + from, count), expected);
        }
    }
}

static void crc_of_two_parts_equals_that_of_the_whole(void **state)
{
    (void)state;
    uint8_t bytes[100];
    for (unsigned i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)(i * 37);
    }
    uint32_t whole = crc32c(0, bytes, sizeof bytes);
    for (unsigned split = 0; split <= sizeof bytes; split++) {
        uint32_t first = crc32c(0, bytes, split);
        assert_int_equal(crc32c(first, bytes + split, sizeof bytes - split), whole);
    }
}

static void crc_of_zeros_matches_a_bitwise_one_at_every_length(void **state)
{
    (void)state;
    static const uint8_t zeros[CRC_ZEROS_LIMIT];
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t count = 0; count < CRC_ZEROS_LIMIT; count++) {
        uint32_t begin = (uint32_t)prng_next(&prng);
        assert_int_equal(crc32c_zeros(begin, count), crc32c_bitwise(begin, zeros, count));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(crc_of_the_check_string_matches_the_standard),
        cmocka_unit_test(crc_of_no_bytes_is_the_seed),
        cmocka_unit_test(crc_matches_a_bitwise_one_at_every_length_and_alignment),
        cmocka_unit_test(crc_of_two_parts_equals_that_of_the_whole),
        cmocka_unit_test(crc_of_zeros_matches_a_bitwise_one_at_every_length),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
