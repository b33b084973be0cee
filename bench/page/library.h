/* library.h: reads the charting library, dygraphs, from where it is installed.
 *
 * The library is not a part of thole. Each page carries a copy of it, with its licence.
 */
#ifndef BENCH_PAGE_LIBRARY_H
#define BENCH_PAGE_LIBRARY_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#define LIBRARY_FOLDER "/usr/share/javascript/dygraphs"

struct library {
    char *script;  /* With the notice at its top. */
    char *licence; /* The full text; NULL if none is installed with the library. */
};

/* `place` is the library's script or its folder. Returns 0, or FAULT_ENVIRONMENT with nothing to
 * close. */
MUST_USE int library_open(struct library *library, const char *place, struct fault *fault);
void library_close(struct library *library);

#endif
