/* test_base_siphash.c: SipHash-2-4 against the test vectors of its authors. */
#include "engine/base/siphash.h"
#include "tests/support/cmocka.h"

/* The key has the bytes 0 to 15, and a message of length k the bytes 0 to k - 1. */
static void hash_matches_the_reference_vectors(void **state)
{
    (void)state;
    const struct siphash_key key = {{0x0706050403020100u, 0x0f0e0d0c0b0a0908u}};
    const uint8_t message[] = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14};
    assert_int_equal(siphash(key, message, 0), 0x726fdb47dd0e0e31u);
    assert_int_equal(siphash(key, message, 8), 0x93f5f5799a932462u);
    assert_int_equal(siphash(key, message, 15), 0xa129ca6149be45e5u);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(hash_matches_the_reference_vectors)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
