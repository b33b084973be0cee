/* test_vectors.c: checksums and ciphers leave the upper halves of the vector registers clean.
 *
 * Whether a library dirties them depends on the CPU and on its version. So the tests dirty them
 * before each call, which has the same effect unless the library cleans them.
 */
#include "engine/base/crc.h"
#include "engine/seal/crypto.h"
#include "tests/support/cmocka.h"

#include <cpuid.h>

constexpr uint32_t XSAVE_LEAF = 0xd;
constexpr uint32_t HAS_XGETBV_1 = 0x4;
constexpr uint32_t UPPER_HALVES = 0x44; /* Of ymm0 to ymm15, and of zmm0 to zmm15. */

static uint8_t bytes[1000];

static bool are_dirty(void)
{
    uint32_t in_use = 0;
    __asm__ volatile("xgetbv" : "=a"(in_use) : "c"(1) : "edx", "memory");
    return (in_use & UPPER_HALVES) != 0;
}

static void make_dirty(void)
{
    __asm__ volatile("vcmptrueps %%ymm15, %%ymm15, %%ymm15" ::: "xmm15", "memory");
}

/* A CPU may also report clean registers as in use. */
static void skip_unless_the_cpu_reports_them(void)
{
    unsigned features = 0;
    unsigned unused = 0;
    (void)__get_cpuid_count(XSAVE_LEAF, 1, &features, &unused, &unused, &unused);
    if (__builtin_cpu_supports("avx") && (features & HAS_XGETBV_1) != 0) {
        make_dirty();
        __asm__ volatile("vzeroupper");
        if (!are_dirty()) {
            return;
        }
    }
    print_message("the CPU does not report whether its vector registers are clean\n");
    skip();
}

static void a_long_checksum_leaves_them_clean(void **state)
{
    (void)state;
    skip_unless_the_cpu_reports_them();
    make_dirty();
    (void)crc32c(0, bytes, sizeof bytes);
    assert_false(are_dirty());
}

static void check_cipher(const struct sodium *sodium, enum suite suite)
{
    const uint8_t key[CRYPTO_KEY_BYTES] = {1};
    const struct cipher_message message = {
        .data = key, .in = bytes, .out = bytes, .in_bytes = sizeof bytes};
    struct cipher cipher;
    uint8_t tag[CRYPTO_TAG_BYTES];
    make_dirty();
    cipher_init(sodium, &cipher, suite, key);
    assert_false(are_dirty());
    make_dirty();
    cipher_seal(sodium, &cipher, &message, tag);
    assert_false(are_dirty());
    make_dirty();
    bool is_authentic = cipher_open(sodium, &cipher, &message, tag);
    assert_false(are_dirty());
    assert_true(is_authentic);
}

static void the_ciphers_of_both_libraries_leave_them_clean(void **state)
{
    (void)state;
    skip_unless_the_cpu_reports_them();
    struct sodium sodium;
    struct fault fault;
    assert_int_equal(crypto_load(&sodium, &fault), 0);
    check_cipher(&sodium, SUITE_CHACHAPOLY);
    if (sodium.has_aes) {
        check_cipher(&sodium, SUITE_AESGCM);
        sodium.bulk = (struct bulk_aes){0};
        check_cipher(&sodium, SUITE_AESGCM);
    }
    crypto_unload(&sodium);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_checksum_leaves_them_clean),
        cmocka_unit_test(the_ciphers_of_both_libraries_leave_them_clean),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
