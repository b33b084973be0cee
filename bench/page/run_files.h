/* run_files.h: reads the files beside a result.json: distributions, intervals and the machine. */
#ifndef BENCH_PAGE_RUN_FILES_H
#define BENCH_PAGE_RUN_FILES_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <jansson.h>

/* Add `response`, `floor`, `intervals` and `machine` to `object`, as page_data.d.ts describes them.
 * Each is null if the run has no such file. A result under another name than result.json has none,
 * because the files beside it may be of another run. Returns 0, or FAULT_USAGE for a broken file.
 */
MUST_USE int run_files_read(const char *result_path, json_t *object, struct fault *fault);

#endif
