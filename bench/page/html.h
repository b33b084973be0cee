/* html.h: joins template, style, scripts, library and data into one HTML file.
 *
 * No text of a user can end an element or begin one. This file must not know what the data means.
 */
#ifndef BENCH_PAGE_HTML_H
#define BENCH_PAGE_HTML_H

#include "bench/page/library.h"

#include <jansson.h>
#include <stdio.h>

/* The caller checks `out` for errors. */
void html_write(FILE *out, const json_t *data, const struct library *library);

#endif
