/* test_record_json.c: the JSON of records against jansson, its lines, and its refusals. */
#include "tests/support/record_json_check.h"

#include "engine/base/prng.h"
#include "engine/base/text/put.h"
#include "tests/support/cmocka.h"

#include <stdio.h>

static char text[RECORD_JSON_BYTES_MAX];

static const char *refusal_of(const char *line)
{
    struct record_json_parsed record;
    return record_json_check_line(line, (uint32_t)strlen(line), &record);
}

static char *put_drawn(struct prng *prng, char *to, const char *const *words, size_t count)
{
    return put_word(to, words[prng_below(prng, count)]);
}

static void drawn_records_have_the_text_of_jansson(void **)
{
    static const char *const words[] = {"a",           "plain text of more than a block",
                                        "\"",          "\\",
                                        "/",           "\n",
                                        "\b",          "\x1f",
                                        "\x7f",        "\xc2\x80",
                                        "\xc2\x9f",    "\xc2\xa0",
                                        "ë",           "語",
                                        "😀",          "\xf4\x8f\xbf\xbf",
                                        "\xed\x9f\xbf"};
    static const char *const wrong[] = {"\xff",         "\xc2",         "\xc0\x80",
                                        "\xed\xa0\x80", "\xe0\x9f\xbf", "\xf4\x90\x80\x80",
                                        "\x80",         "\xe8\xaa"};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t round = 0; round < 4000; round++) {
        char *end = text;
        for (uint64_t count = prng_below(&prng, 24); count > 0; count--) {
            end = prng_chance(&prng, 10000)
                      ? put_drawn(&prng, end, wrong, sizeof wrong / sizeof *wrong)
                      : put_drawn(&prng, end, words, sizeof words / sizeof *words);
            end = prng_chance(&prng, 20000) ? put_bytes(end, "", 1) : end;
        }
        record_json_check_data((const uint8_t *)text, (uint32_t)(end - text));
    }
}

static void drawn_lines_mean_the_same_as_to_jansson(void **)
{
    static const char *const keys[] = {
        "\"data\":", "\"data_base64\" : ", "\"continues\":", "\"d\\u0061ta\":",
        "\"\":",     "\"offset\":",        "\"x\":",         "\"y\":"};
    static const char *const values[] = {
        "\"QUJD\"",
        "\"QQ==\"",
        "\"QUI\"",
        "\"\"",
        "true",
        "false",
        "null",
        "-0.5e+3",
        "17",
        "[]",
        "\"a long text with \\\"\\\\\\/\\b\\f\\n\\r\\t\\u0000\\u00e9\\u8A9E\\ud83d\\uDE00 語\"",
        "{}",
        "[1, [2, {\"data\": 3}], \"x\"]",
        "{\"x\":{\"x\":1},\"y\":2}",
        "{\"x\":1,\"x\":1}"};
    static const char noise[] = "\"\\{}[],: \t\r\fu0-.eE=\xc3";
    struct prng prng;
    struct record_json_parsed record;
    uint32_t accepted = 0;
    prng_init(&prng, 2);
    for (uint32_t round = 0; round < 20000; round++) {
        char *end = put_word(text, "{");
        for (uint64_t count = prng_between(&prng, 1, 3); count > 0; count--) {
            end = put_drawn(&prng, end, keys, sizeof keys / sizeof *keys);
            end = put_drawn(&prng, end, values, sizeof values / sizeof *values);
            end = put_word(end, count > 1 ? "," : "}");
        }
        if (prng_chance(&prng, 500000)) {
            text[prng_below(&prng, (size_t)(end - text))] = noise[prng_below(&prng, sizeof noise)];
        }
        end -= prng_chance(&prng, 100000) ? prng_below(&prng, (size_t)(end - text)) : 0;
        accepted += record_json_check_line(text, (uint32_t)(end - text), &record) == nullptr;
    }
    assert_in_range(accepted, 1000, 19000);
}

static void a_line_has_the_members_of_the_manual(void **)
{
    struct record_json_printer printer = {};
    struct thole_item record = {.offset = 0, .data = "a", .bytes = 1};
    *record_json_put_line(text, &printer, &record, THOLE_NO_FINGERPRINT) = '\0';
    assert_string_equal(text, "{\"offset\":0,\"data\":\"a\"}\n");
    printer = (struct record_json_printer){.has_group = true, .has_sequences = true, .group = 3};
    record = (struct thole_item){UINT64_MAX, 10, 1, 99, 5, "\xff", 1, true};
    (void)record_json_put_line(text, &printer, &record, 1);
    record.time_ns = 1800000000000000007;
    *record_json_put_line(text, &printer, &record, 0xab) = '\0';
    assert_string_equal(text,
                        "{\"group\":3,\"offset\":18446744073709551615,\"term\":10,"
                        "\"sequence\":99,\"time\":\"2027-01-15T08:00:00.000000007Z\","
                        "\"time_ns\":1800000000000000007,\"fingerprint\":\"00000000000000ab\","
                        "\"continues\":true,\"data_base64\":\"/w==\"}\n");
}

static void a_refusal_names_its_cause(void **)
{
    static const char *const cases[][2] = {
        {"plain", "does not begin with `{`"},
        {"\xff\xfe{", "UTF-16"},
        {"{", "jq -c"},
        {"{\"data\":\"a", "ends too early"},
        {"{'data':'a'}", "byte 2 begins no key in double quotes"},
        {"{\"data\":\"a\",}", "byte 13 begins no key"},
        {"{\"data\" \"a\"}", "byte 9 is no colon"},
        {"{\"data\":\"\t\"}", "byte 10 is a control character"},
        {"{\"data\":\"\xe9\"}", "byte 10 is not UTF-8"},
        {"{\"data\":\"\\x41\"}", "byte 10 begins an unknown escape"},
        {"{\"data\":\"\\ud83d\"}", "byte 10 begins half of a surrogate pair"},
        {"{\"data\":NaN}", "byte 9 begins no value"},
        {"{\"x\":1.}", "byte 8 is no digit"},
        {"{\"x\":[1}", "byte 8 is neither a comma nor"},
        {"{\"data\":\"a\",\"data\":\"a\"}", "has a key twice"},
        {"{\"data\":\"a\"}\r{\"data\":\"b\"}", "a line of its own"},
        {"{\"data\":1}", "needs a string"},
        {"{\"data\":\"\",\"continues\":1}", "neither true nor false"},
        {"{\"data_base64\":\"a-b_\"}", "not Base64"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *refusal = refusal_of(cases[i][0]);
        assert_non_null(refusal);
        assert_non_null(strstr(refusal, cases[i][1]));
    }
    assert_null(refusal_of("{\"data\":\"\",\"id\":123456789012345678901234567890e999}\r"));
}

static void the_limits_of_a_line_hold(void **)
{
    for (uint32_t depth = RECORD_JSON_DEPTH_MAX - 1; depth <= RECORD_JSON_DEPTH_MAX; depth++) {
        char *end = put_word(text, "{\"data\":\"\",\"x\":");
        memset(end, '[', depth);
        memset(end + depth, ']', depth);
        memcpy(end + 2 * depth, "}", 2);
        assert_true((refusal_of(text) == nullptr) == (depth < RECORD_JSON_DEPTH_MAX));
    }
    char *end = put_word(text, "{");
    for (uint32_t i = 0; i < 50000; i++) {
        end += sprintf(end, "\"%u\":0,", i);
    }
    (void)sprintf(end, "\"data\":\"\"}");
    assert_null(refusal_of(text));
    (void)sprintf(end, "\"data\":\"\",\"777\":0}");
    assert_non_null(refusal_of(text));
    record_json_check_data(memset(text, 1, LARGE_RECORD_BYTES_MAX), LARGE_RECORD_BYTES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(drawn_records_have_the_text_of_jansson),
        cmocka_unit_test(drawn_lines_mean_the_same_as_to_jansson),
        cmocka_unit_test(a_line_has_the_members_of_the_manual),
        cmocka_unit_test(a_refusal_names_its_cause),
        cmocka_unit_test(the_limits_of_a_line_hold),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
