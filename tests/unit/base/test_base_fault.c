/* test_base_fault.c: faults (engine/base/fault.h) and counters (engine/base/counter.h). */
#include "engine/base/fault.h"

#include "engine/base/assert.h"
#include "engine/base/counter.h"
#include "tests/support/cmocka.h"

#include <string.h>

#define FRUIT_COUNTERS(X) X(apples) X(pears) X(plums)
COUNTERS_DECLARE(fruit, FRUIT_COUNTERS);
COUNTERS_DEFINE(fruit, FRUIT_COUNTERS);

static void fault_has_the_last_code_and_text(void **state)
{
    (void)state;
    struct fault fault = {0};
    fault_set(&fault, FAULT_USAGE, "unknown key %s", "colour");
    fault_set(&fault, FAULT_ENVIRONMENT, "%d MiB are free, %d are needed", 3, 4);
    assert_int_equal(fault.code, FAULT_ENVIRONMENT);
    assert_string_equal(fault.text, "3 MiB are free, 4 are needed");
}

static void long_text_is_truncated(void **state)
{
    (void)state;
    struct fault fault = {0};
    char words[2 * FAULT_TEXT_BYTES];
    memset(words, 'w', sizeof words - 1);
    words[sizeof words - 1] = '\0';
    fault_set(&fault, FAULT_FAILED, "%s", words);
    assert_int_equal(strlen(fault.text), FAULT_TEXT_BYTES - 1);
}

static void remedy_is_in_the_text_and_in_a_field_of_its_own(void **state)
{
    (void)state;
    struct fault fault = {0};
    fault_set(&fault, FAULT_ENVIRONMENT, "the interface %s is down. Set it up with", "eth1");
    fault_remedy(&fault, "ip link set dev %s up", "eth1");
    assert_string_equal(fault.remedy, "ip link set dev eth1 up");
    assert_string_equal(fault.text,
                        "the interface eth1 is down. Set it up with `ip link set dev eth1 up`");
    fault_set(&fault, FAULT_FAILED, "another one");
    assert_string_equal(fault.remedy, "");
}

static void long_remedy_is_only_in_the_text(void **state)
{
    (void)state;
    struct fault fault = {0};
    char words[FAULT_REMEDY_BYTES + 1];
    memset(words, 'w', sizeof words - 1);
    words[sizeof words - 1] = '\0';
    fault_set(&fault, FAULT_FAILED, "long");
    fault_remedy(&fault, "%s", words);
    assert_string_equal(fault.remedy, "");
    words[sizeof words - 2] = '\0';
    fault_set(&fault, FAULT_FAILED, "just fits");
    fault_remedy(&fault, "%s", words);
    assert_string_equal(fault.remedy, words);
    expect_assert_failure(fault_remedy(&fault, "a second one"));
}

static void invalid_fault_code_asserts(void **state)
{
    (void)state;
    struct fault fault = {0};
    expect_assert_failure(fault_set(&fault, 0, "nothing"));
    expect_assert_failure(fault_set(&fault, FAULT_DENIED + 1, "nothing"));
}

static void counter_list_defines_fields_and_names_in_the_same_order(void **state)
{
    (void)state;
    assert_int_equal(sizeof(struct fruit_counters), 3 * sizeof(uint64_t));
    assert_int_equal(sizeof fruit_counter_names / sizeof fruit_counter_names[0], 3);
    assert_string_equal(fruit_counter_names[offsetof(struct fruit_counters, apples) / 8], "apples");
    assert_string_equal(fruit_counter_names[offsetof(struct fruit_counters, plums) / 8], "plums");
}

static void every_code_has_a_negative_result_and_no_fault_has_zero(void **state)
{
    (void)state;
    struct fault fault = {0};
    assert_int_equal(fault_errno(&fault), 0);
    for (int code = FAULT_FAILED; code <= FAULT_DENIED; code++) {
        fault_set(&fault, code, "failed");
        assert_true(fault_errno(&fault) < 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_code_has_a_negative_result_and_no_fault_has_zero),
        cmocka_unit_test(fault_has_the_last_code_and_text),
        cmocka_unit_test(remedy_is_in_the_text_and_in_a_field_of_its_own),
        cmocka_unit_test(long_remedy_is_only_in_the_text),
        cmocka_unit_test(long_text_is_truncated),
        cmocka_unit_test(invalid_fault_code_asserts),
        cmocka_unit_test(counter_list_defines_fields_and_names_in_the_same_order),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
