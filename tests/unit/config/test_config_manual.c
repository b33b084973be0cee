/* test_config_manual.c: the table in docs/reference/configuration.md agrees with the parser. */
#include "engine/config/schema.h"
#include "tests/support/cmocka.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t WORD_BYTES = 32;

static struct row {
    char section[WORD_BYTES];
    char name[WORD_BYTES];
    char preset[WORD_BYTES]; /* "": the last column does not begin with a value. */
    char min[WORD_BYTES];    /* "": the row has no "from `MIN` to `MAX`". */
    char max[WORD_BYTES];
} rows[CONFIG_KEY_COUNT + 1];
static uint32_t row_count;
static struct config config;

static int read_table(void **state)
{
    (void)state;
    char line[2048];
    char section[WORD_BYTES] = "";
    FILE *page = fopen(DOCS "/reference/configuration.md", "r");
    if (page == nullptr) {
        return -1;
    }
    while (row_count <= CONFIG_KEY_COUNT && fgets(line, sizeof line, page) != nullptr &&
           (row_count == 0 || line[0] == '|')) {
        struct row *row = &rows[row_count];
        (void)sscanf(line, "| `[%31[a-z]", section);
        if (sscanf(line, "|%*[^|]| `%31[^`]` |%*[^|]| `%31[^`]", row->name, row->preset) < 1 ||
            section[0] == '\0') {
            continue;
        }
        const char *limits = strstr(line, "from `");
        (void)sscanf(limits != nullptr ? limits : "", "from `%31[^`]` to `%31[^`]", row->min,
                     row->max);
        memcpy(row->section, section, sizeof section);
        row_count++;
    }
    return fclose(page);
}

static uint64_t parse(enum config_key key, const char *text)
{
    struct config_number numbers[CONFIG_NUMBERS_MAX];
    assert_true(config_key_set(&config, nullptr, key, text));
    assert_int_equal(config_key_numbers(&config, key, numbers), 1);
    return numbers[0].value;
}

static bool accepts(enum config_key key, uint64_t number, const char *unit)
{
    char text[WORD_BYTES];
    (void)snprintf(text, sizeof text, "%" PRIu64 "%s", number, unit);
    return config_key_set(&config, nullptr, key, text);
}

static void manual_lists_every_key_in_order(void **state)
{
    (void)state;
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        assert_string_equal(rows[key].name, config_key_name(key));
        assert_string_equal(rows[key].section, config_key_section(key));
    }
    assert_int_equal(row_count, CONFIG_KEY_COUNT);
}

static void manual_gives_every_default(void **state)
{
    (void)state;
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        char preset[CONFIG_VALUE_BYTES] = "";
        char documented[CONFIG_VALUE_BYTES] = "";
        config_keys_reset(&config);
        if (key != CONFIG_KEY_ID && config_section_of(key) != CONFIG_SECTION_NODE) {
            config_key_value(&config, nullptr, key, preset);
        }
        if (rows[key].preset[0] != '\0') {
            assert_true(config_key_set(&config, nullptr, key, rows[key].preset));
            config_key_value(&config, nullptr, key, documented);
        }
        assert_string_equal(documented, preset);
    }
}

/* Limits that depend on other keys are not in a key's row. */
static void manual_gives_the_limits_of_every_number(void **state)
{
    (void)state;
    for (enum config_key key = 0; key < CONFIG_KEY_COUNT; key++) {
        struct config_number numbers[CONFIG_NUMBERS_MAX];
        if (config_key_numbers(&config, key, numbers) != 1) {
            continue;
        }
        const char *unit = strstr(numbers[0].json_name, "_ns") != nullptr ? "ns" : "";
        if (rows[key].min[0] == '\0') {
            assert_true(accepts(key, 1, unit) && accepts(key, 1ull << 62, unit));
            continue;
        }
        uint64_t min = parse(key, rows[key].min);
        uint64_t max = parse(key, rows[key].max);
        assert_false(accepts(key, min - 1, unit) || accepts(key, max + 1, unit));
        /* `segment` accepts only powers of two. */
        assert_false(accepts(key, min / 2, unit) || accepts(key, max * 2, unit));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(manual_lists_every_key_in_order),
        cmocka_unit_test(manual_gives_every_default),
        cmocka_unit_test(manual_gives_the_limits_of_every_number),
    };
    return cmocka_run_group_tests(tests, read_table, nullptr);
}
