/* test_option.c: the table of flags: forms and limits of values, messages, and included tables. */
#include "engine/tools/common/option.h"

#include "tests/support/cmocka.h"

#include <stdlib.h>
#include <string.h>

struct inner {
    uint16_t count;
    bool count_given;
};

struct outer {
    uint8_t node;
    uint8_t behind_node;
    uint64_t wait_ns;
    uint32_t size_bytes;
    uint64_t rate_per_s;
    uint32_t share_ppm;
    int color;
    const char *name;
    const char *path;
    bool force;
    struct inner inner;
};

static const char *const colors[] = {"red", "green", "blue", nullptr};

static const struct option_row inner_rows[] = {
    {"count", "N", "", OPTION_NUMBER(struct inner, count, 2, 500),
     OPTION_GIVEN(struct inner, count_given)},
    {0},
};

static const struct option_row more_rows[] = {
    OPTION_HEADING("More:"),
    OPTION_TABLE_IN(struct outer, inner, inner_rows),
    {"force", nullptr, "", OPTION_SWITCH(struct outer, force)},
    {0},
};

static const struct option_row rows[] = {
    OPTION_CONFIG(struct outer, path),
    {"wait", "TIME", "", OPTION_DURATION(struct outer, wait_ns, 1000, 60000000000)},
    {"size", "BYTES", "", OPTION_SIZE(struct outer, size_bytes, 0, 1 << 20)},
    OPTION_TABLE(more_rows),
    {"rate", "N", "", OPTION_RATE(struct outer, rate_per_s, 1, 1000000)},
    {"share", "PERCENT", "", OPTION_PERCENT(struct outer, share_ppm)},
    {"color", "NAME", "", OPTION_CHOICE(struct outer, color, colors)},
    {"name", "TEXT", "", OPTION_NAME(struct outer, name, 4)},
    {nullptr, "NODE", "", OPTION_NODE(struct outer, node)},
    {0},
};

static struct option_list list;
static struct outer values;
static struct fault fault;

static int setup(void **state)
{
    (void)state;
    option_list_init(&list, rows);
    values = (struct outer){0};
    return 0;
}

static void assert_accepted(const char *flag, const char *text)
{
    assert_int_equal(option_apply(option_find(&list, flag), text, &values, &fault), 0);
}

/* The message names the flag, quotes the text, and has `words`. No member changes. */
static void assert_refused(const char *flag, const char *text, const char *words)
{
    struct outer before;
    memcpy(&before, &values, sizeof before);
    assert_true(option_apply(option_find(&list, flag), text, &values, &fault) < 0);
    assert_int_equal(fault.code, FAULT_USAGE);
    assert_int_equal(fault.code, FAULT_USAGE);
    assert_non_null(strstr(fault.text, flag));
    assert_non_null(strstr(fault.text, text));
    assert_non_null(strstr(fault.text, words));
    assert_memory_equal(&before, &values, sizeof before);
}

static void quantities_are_read_with_their_units(void **state)
{
    (void)state;
    assert_accepted("wait", "1.5 ms");
    assert_accepted("size", "64KiB");
    assert_accepted("rate", "50k");
    assert_accepted("share", "0.5%");
    assert_int_equal(values.wait_ns, 1500000);
    assert_int_equal(values.size_bytes, 65536);
    assert_int_equal(values.rate_per_s, 50000);
    assert_int_equal(values.share_ppm, 5000);
}

static void both_limits_are_accepted_and_values_past_them_are_named(void **state)
{
    (void)state;
    assert_accepted("count", "2");
    assert_accepted("count", "500");
    assert_refused("count", "1", "lower limit, 2");
    assert_refused("count", "-3", "lower limit, 2");
    assert_refused("count", "501", "upper limit, 500");
    assert_refused("wait", "999ns", "lower limit, 1us");
    assert_refused("size", "2MiB", "upper limit, 1MiB");
    assert_refused("rate", "max", "upper limit");
    assert_refused("share", "101", "upper limit, 100");
}

static void value_beyond_64_bits_is_past_the_limit_and_not_bad_syntax(void **state)
{
    (void)state;
    assert_accepted("count", "2");
    assert_refused("count", "99999999999999999999999", "upper limit");
    assert_refused("wait", "99999999999999999999h", "upper limit");
    assert_refused("size", "99999999999TiB", "upper limit");
}

static void bad_syntax_is_answered_with_the_form(void **state)
{
    (void)state;
    assert_accepted("count", "2");
    assert_refused("count", "", "whole number");
    assert_refused("count", "1.5", "whole number");
    assert_refused("wait", "5", "15ms");
    assert_refused("size", "large", "256MiB");
}

static void choice_takes_any_letter_case_and_lists_the_words(void **state)
{
    (void)state;
    assert_accepted("color", " BLUE ");
    assert_int_equal(values.color, 2);
    assert_refused("color", "gree", "red, green or blue");
}

static void name_has_a_limited_length(void **state)
{
    (void)state;
    assert_accepted("name", "four");
    assert_string_equal(values.name, "four");
    assert_refused("name", "fives", "1 to 4");
    assert_refused("name", "", "1 to 4");
}

static void argument_is_named_by_its_value_and_fills_only_its_member(void **state)
{
    (void)state;
    const struct option_entry *last = &list.entries[list.count - 1];
    values.behind_node = 7;
    assert_int_equal(option_apply(last, "3", &values, &fault), 0);
    assert_int_equal(values.node, 3);
    assert_int_equal(values.behind_node, 7);
    assert_true(option_apply(last, "0", &values, &fault) < 0);
    assert_int_equal(fault.code, FAULT_USAGE);
    assert_non_null(strstr(fault.text, "NODE: `0`"));
}

static void included_tables_keep_their_order_and_fill_their_struct(void **state)
{
    (void)state;
    assert_int_equal(list.count, 11);
    assert_ptr_equal(option_find(&list, "count"), &list.entries[4]);
    assert_ptr_equal(option_find(&list, "rate"), &list.entries[6]);
    assert_null(option_find(&list, "coun"));
    assert_false(values.inner.count_given);
    assert_accepted("count", "300");
    assert_accepted("force", nullptr);
    assert_int_equal(values.inner.count, 300);
    assert_true(values.inner.count_given);
    assert_true(values.force);
    option_list_init(&list, nullptr);
    assert_int_equal(list.count, 0);
}

static void configuration_comes_from_the_flag_before_the_environment(void **state)
{
    (void)state;
    const struct option_row *row = option_find(&list, "config")->row;
    assert_int_equal(setenv(CONFIG_VARIABLE, "variable.ini", 1), 0);
    assert_int_equal(row->if_absent(row, nullptr, &values.path, &fault), 0);
    assert_string_equal(values.path, "variable.ini");
    assert_accepted("config", "flag.ini");
    assert_int_equal(row->if_absent(row, nullptr, &values.path, &fault), 0);
    assert_string_equal(values.path, "flag.ini");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(quantities_are_read_with_their_units, setup),
        cmocka_unit_test_setup(both_limits_are_accepted_and_values_past_them_are_named, setup),
        cmocka_unit_test_setup(value_beyond_64_bits_is_past_the_limit_and_not_bad_syntax, setup),
        cmocka_unit_test_setup(bad_syntax_is_answered_with_the_form, setup),
        cmocka_unit_test_setup(choice_takes_any_letter_case_and_lists_the_words, setup),
        cmocka_unit_test_setup(name_has_a_limited_length, setup),
        cmocka_unit_test_setup(argument_is_named_by_its_value_and_fills_only_its_member, setup),
        cmocka_unit_test_setup(included_tables_keep_their_order_and_fill_their_struct, setup),
        cmocka_unit_test_setup(configuration_comes_from_the_flag_before_the_environment, setup),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
