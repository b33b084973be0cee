/* test_base_name.c: names in messages and in advised commands (engine/base/text/name.h). */
#include "engine/base/text/name.h"

#include "engine/base/fault.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>

static void text_is_shown_as_it_is(void **state)
{
    (void)state;
    const char *name = "caf\u00e9 \u00a0\u65e5\u672c \U0001f600 a\\b 'c'";
    assert_string_equal(name_shown(name).text, name);
    assert_string_equal(name_quoted("gap:archive-2/a.b").text, "gap:archive-2/a.b");
    assert_string_equal(name_quoted("caf\u00e9 x").text, "'caf\u00e9 x'");
}

static void control_characters_and_invalid_bytes_are_shown_as_numbers(void **state)
{
    (void)state;
    assert_string_equal(name_shown("\033[m\t\n\177").text, "\\x1b[m\\x09\\x0a\\x7f");
    assert_string_equal(name_shown("\302\233 \233").text, "\\xc2\\x9b \\x9b");
    assert_string_equal(name_shown("\340\200\233").text, "\\xe0\\x80\\x9b"); /* Overlong. */
    assert_string_equal(name_shown("\355\240\200").text, "\\xed\\xa0\\x80"); /* A surrogate. */
    assert_string_equal(name_shown("\364\220\200\200").text, "\\xf4\\x90\\x80\\x80");
    assert_string_equal(name_shown("\346\227").text, "\\xe6\\x97");
}

static void fault_has_no_control_character_of_a_name(void **state)
{
    (void)state;
    struct fault fault = {0};
    fault_set(&fault, FAULT_FAILED, "%s:", "a\033\n");
    fault_remedy(&fault, "ls %s", "\r");
    assert_string_equal(fault.text, "a\\x1b\\x0a: `ls \\x0d`");
}

static void shell_makes_the_name_from_its_word(void **state)
{
    (void)state;
    char every_byte[256] = "";
    for (uint32_t i = 1; i < sizeof every_byte; i++) {
        every_byte[i - 1] = (char)i;
    }
    const char *names[] = {"",   "a b;c", "it's", "$(x)", "`x`",       "~",       "*",
                           "\n", "a\n\n", "-\t1", "%s\t", "\\n\033\n", every_byte};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        const struct name_text word = name_quoted(names[i]);
        assert_string_equal(name_shown(word.text).text, word.text);
        assert_null(strchr(word.text, '`'));
        char command[2 * NAME_TEXT_BYTES];
        (void)snprintf(command, sizeof command, "set -- %s; printf %%s \"$#$1\"", word.text);
        FILE *shell = popen(command, "r");
        assert_non_null(shell);
        char printed[NAME_TEXT_BYTES] = "";
        assert_true(fread(printed, 1, sizeof printed - 1, shell) > 0);
        assert_int_equal(pclose(shell), 0);
        assert_int_equal(printed[0], '1');
        assert_string_equal(printed + 1, names[i]);
    }
}

static void name_with_a_hyphen_is_no_flag(void **state)
{
    (void)state;
    assert_string_equal(name_path("-a b").text, "./'-a b'");
    assert_string_equal(name_last_argument("-a").text, "-- -a");
    assert_string_equal(name_last_argument("a").text, "a");
}

static void word_that_does_not_fit_is_left_out_whole(void **state)
{
    (void)state;
    char name[NAME_TEXT_BYTES / 2] = "";
    memset(name, '\033', sizeof name - 1);
    assert_string_equal(name_quoted(name).text, "NAME");
    assert_int_equal(strlen(name_shown(name).text) % strlen("\\x1b"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_is_shown_as_it_is),
        cmocka_unit_test(control_characters_and_invalid_bytes_are_shown_as_numbers),
        cmocka_unit_test(fault_has_no_control_character_of_a_name),
        cmocka_unit_test(shell_makes_the_name_from_its_word),
        cmocka_unit_test(name_with_a_hyphen_is_no_flag),
        cmocka_unit_test(word_that_does_not_fit_is_left_out_whole),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
