/* fuzz_record_json.c: any bytes as a line of JSON, and as a record. Both agree with jansson. */
#include "tests/support/record_json_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct record_json_parsed record;
    if (size > 0 && size <= LARGE_RECORD_BYTES_MAX) {
        (void)record_json_check_line(data, (uint32_t)size, &record);
        record_json_check_data(data, (uint32_t)size);
    }
    return 0;
}
