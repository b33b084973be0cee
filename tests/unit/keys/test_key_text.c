/* test_key_text.c: the text of a key file, as users save it. */
#include "engine/keys/key_text.h"

#include "engine/base/prng.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>

#define HALF   "0a1b2c3d4e5f6071a8b9cadbecfd0e1f"
#define FIRST  HALF "00112233445566778899aabbccddeeff"
#define SECOND HALF "FFEEDDCCBBAA99887766554433221100"
#define CLEAN  "nodes node " FIRST "\nbilling writer " SECOND "\nencrypt off\naccept plain reader\n"

static struct seal_keys keys;
static struct fault fault;

static int parse_bytes(const char *text, size_t bytes)
{
    fault = (struct fault){0};
    return key_text_parse((struct config_slice){text, (uint32_t)bytes}, "k", &keys, &fault);
}

static int parse(const char *text)
{
    return parse_bytes(text, strlen(text));
}

/* The message has no six digits in a row of a secret. */
static void assert_no_secret(void)
{
    for (uint32_t at = 0; at + 6 <= KEY_DIGITS; at++) {
        char part[7] = "";
        memcpy(part, &FIRST[at], 6);
        assert_null(strstr(fault.text, part));
    }
}

static void every_line_has_its_effect(void **state)
{
    (void)state;
    assert_int_equal(parse(CLEAN), 0);
    assert_int_equal(keys.count, 2);
    assert_string_equal(keys.keys[1].name, "billing");
    assert_int_equal(keys.keys[0].role, NIC_ROLE_NODE);
    assert_int_equal(keys.keys[1].role, NIC_ROLE_WRITER);
    assert_memory_equal(keys.keys[0].secret, "\x0a\x1b\x2c", 3);
    assert_memory_equal(keys.keys[1].secret + 16, "\xff\xee\xdd", 3);
    assert_true(!keys.encrypts && !keys.sends_plain);
    assert_int_equal(keys.plain_role, NIC_ROLE_READER);
    assert_int_equal(parse("send plain\naccept plain node"), 0);
    assert_true(keys.count == 0 && keys.encrypts && keys.sends_plain);
    assert_int_equal(parse("encrypt admin " FIRST "\nencrypt admin " SECOND), 0);
    assert_true(keys.count == 2 && keys.encrypts && keys.plain_role == NIC_ROLE_NONE);
    assert_int_equal(parse("encrypt\nencrypt on"), 0);
    assert_true(keys.encrypts);
}

static void text_as_users_save_it_means_the_same(void **state)
{
    (void)state;
    static struct seal_keys clean;
    static const char *const texts[] = {
        "\xef\xbb\xbfnodes node " FIRST "\r\nbilling writer " SECOND
        "\r\nencrypt off\r\naccept plain reader",
        "nodes\tNODE\t" FIRST " \r  billing Writer " SECOND
        "\rEncrypt  OFF\rACCEPT  Plain Reader\r",
        "# keys\n\nnodes node " FIRST " ; a b c d e\nbilling writer " SECOND
        "#x\nencrypt off # yes\naccept plain reader\n;send plain",
        "nodes\xc2\xa0node " FIRST "\nencrypt off\naccept plain reader\n\xef\xbb\xbf"
        "billing writer " SECOND "\nencrypt off\naccept plain reader\n",
    };
    assert_int_equal(parse(CLEAN), 0);
    clean = keys;
    for (uint32_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_int_equal(parse(texts[i]), 0);
        assert_memory_equal(&keys, &clean, sizeof keys);
    }
}

static void mistake_gets_its_cause_and_line_but_no_secret(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *line;
        const char *cause;
    } mistakes[] = {
        {FIRST, "k:1:", "NAME ROLE SECRET"},
        {"\r\n\r\nnode " FIRST, "k:3:", "NAME ROLE SECRET"},
        {"a node " FIRST " b node " SECOND, "k:1:", "NAME ROLE SECRET"},
        {FIRST " node a", "k:1:", "name"},
        {"caf\xc3\xa9 node " FIRST, "k:1:", "name"},
        {"a " FIRST " node", "k:1:", "role"},
        {"a none " FIRST, "k:1:", "role"},
        {"a node " HALF "\n" HALF, "k:1:", "32 digits"},
        {"a node " FIRST "0", "k:1:", "65 digits"},
        {"a node \"" FIRST "\"", "k:1:", "character 1"},
        {"a node " FIRST "\n#\nb reader " FIRST, "k:3:", "line 1"},
        {"encrypt no", "k:1:", "`encrypt off`"},
        {"encrypt = off", "k:1:", "`encrypt off`"},
        {"encrypt\n\nencrypt off", "k:3:", "line 1"},
        {"encrypt off\nencrypt", "k:2:", "line 1"},
        {"accept plain", "k:1:", "role"},
        {"accept plain " FIRST, "k:1:", "role"},
        {"accept plain node\naccept plain reader", "k:2:", "line 1"},
        {"accept plain admin\nsend plain", "k:2:", "accept plain node"},
        {"\xff\xfe"
         "a",
         "k:", "UTF-16"},
    };
    for (uint32_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        assert_int_not_equal(parse(mistakes[i].text), 0);
        assert_int_equal(fault.code, FAULT_USAGE);
        assert_ptr_equal(strstr(fault.text, mistakes[i].line), fault.text);
        assert_non_null(strstr(fault.text, mistakes[i].cause));
        assert_no_secret();
    }
}

static void any_changed_byte_is_read_or_refused_without_a_secret(void **state)
{
    (void)state;
    for (uint32_t at = 0; at < sizeof CLEAN - 1; at++) {
        for (uint32_t byte = 0; byte <= UINT8_MAX; byte++) {
            char text[] = CLEAN;
            text[at] = (char)byte;
            int result = parse_bytes(text, sizeof text - 1);
            assert_int_equal(result != 0, fault.code != 0);
            assert_null(strstr(fault.text, "2c3d4e"));
        }
    }
}

static void written_keys_are_read_back_up_to_the_limit(void **state)
{
    (void)state;
    static char text[(KEYS_MAX + 1) * KEY_LINE_BYTES];
    static struct seal_key written[KEYS_MAX + 1];
    struct prng prng;
    uint32_t bytes = 0;
    uint32_t last_bytes = 0;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i <= KEYS_MAX; i++) {
        (void)snprintf(written[i].name, sizeof written[i].name, "%040u", i);
        written[i].role = NIC_ROLE_READER + i % NIC_ROLE_NODE;
        for (uint32_t k = 0; k < KEY_SECRET_BYTES; k++) {
            written[i].secret[k] = (uint8_t)prng_next(&prng);
        }
        last_bytes = key_text_write(&written[i], text + bytes);
        bytes += last_bytes;
    }
    assert_int_equal(parse_bytes(text, bytes - last_bytes), 0);
    assert_int_equal(keys.count, KEYS_MAX);
    assert_memory_equal(keys.keys, written, sizeof keys.keys);
    assert_int_not_equal(parse_bytes(text, bytes), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_line_has_its_effect),
        cmocka_unit_test(text_as_users_save_it_means_the_same),
        cmocka_unit_test(mistake_gets_its_cause_and_line_but_no_secret),
        cmocka_unit_test(any_changed_byte_is_read_or_refused_without_a_secret),
        cmocka_unit_test(written_keys_are_read_back_up_to_the_limit),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
