/* page_data.h: the JSON object from which the page's scripts draw. page_data.d.ts describes it. */
#ifndef BENCH_PAGE_PAGE_DATA_H
#define BENCH_PAGE_PAGE_DATA_H

#include "bench/compare/saved_runs.h"

/* `saved` is grouped. Returns a new reference, or NULL with `fault` set if a file is broken. */
json_t *page_data(const struct saved_runs *saved, struct fault *fault);

#endif
