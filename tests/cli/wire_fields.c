/* wire_fields.c: see wire_fields.h. */
#include "tests/cli/wire_fields.h"

#include <inttypes.h>

static FILE *json;
static bool json_begun;

void fields_begin(FILE *out)
{
    json = out;
    json_begun = false;
}

void fields_end(void)
{
    fprintf(json, "}\n");
}

static void put_name(const char *name)
{
    fprintf(json, "%s\"thole.%s\":", json_begun ? ", " : "{", name);
    json_begun = true;
}

void put(const char *name, uint64_t value)
{
    put_name(name);
    fprintf(json, "%" PRIu64, value);
}

void put_bytes(const char *name, const void *bytes, uint32_t count)
{
    put_name(name);
    fprintf(json, "\"");
    for (uint32_t i = 0; i < count; i++) {
        fprintf(json, "%02x", ((const uint8_t *)bytes)[i]);
    }
    fprintf(json, "\"");
}

void put_text(const char *name, const char *text, uint32_t count)
{
    put_name(name);
    fprintf(json, "\"%.*s\"", (int)count, text);
}
