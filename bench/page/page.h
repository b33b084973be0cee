/* page.h: the parts of `thole report`: the page's data, its charting library, and its HTML. */
#ifndef BENCH_PAGE_PAGE_H
#define BENCH_PAGE_PAGE_H

#include "bench/compare/saved_runs.h"

#include <stdio.h>

/* ---- run_files.c ---- */

/* Add `response`, `floor`, `intervals` and `machine` to `object`, as page_data.d.ts describes them.
 * Each is null if the run has no such file. A result under another name than result.json has none,
 * because the files beside it may be of another run. Returns 0, or -EINVAL for a broken file. */
MUST_USE int run_files_read(const struct saved_file *run, json_t *object, struct fault *fault);

/* ---- page_data.c ---- */

/* `saved` is grouped. Returns a new reference, or nullptr with `fault` set if a file is broken. */
json_t *page_data(const struct saved_runs *saved, struct fault *fault);

/* ---- library.c ---- */

#define LIBRARY_FOLDER "/usr/share/javascript/dygraphs"

struct library {
    char *script;  /* With the notice at its top. */
    char *licence; /* The full text; nullptr if none is installed with the library. */
};

/* `place` is the library's script or its folder. Returns 0, or -errno with nothing to close. */
MUST_USE int library_open(struct library *library, const char *place, struct fault *fault);
void library_close(struct library *library);

/* ---- html.c ---- */

/* The caller checks `out` for errors. */
void html_write(FILE *out, const json_t *data, const struct library *library);

#endif
