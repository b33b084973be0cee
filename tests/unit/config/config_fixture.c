/* config_fixture.c: see config_fixture.h. */
#include "tests/unit/config/config_fixture.h"

#include "tests/support/cmocka.h"
#include "tests/support/settings.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

struct config parse(const char *text)
{
    struct config config;
    struct fault fault = {0};
    int result = config_parse(&config, "/etc/thole/c.ini", text, (uint32_t)strlen(text), &fault);
    if (result != 0) {
        print_error("%s\n", fault.text);
    }
    assert_int_equal(result, 0);
    return config;
}

void expect_refused(const char *text, uint32_t line, const char *message)
{
    struct config config;
    struct fault fault = {0};
    char place[32];
    assert_int_equal(config_parse(&config, "c.ini", text, (uint32_t)strlen(text), &fault), -EINVAL);
    assert_int_equal(fault.code, FAULT_USAGE);
    snprintf(place, sizeof place, "c.ini:%u: ", line);
    if (strncmp(fault.text, place, strlen(place)) != 0 || strstr(fault.text, message) == nullptr) {
        print_error("expected %s...%s\nfound    %s\n", place, message, fault.text);
        fail();
    }
    assert_int_equal(config.node_count, 0);
}
