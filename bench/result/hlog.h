/* hlog.h: the intervals of a load as an interval log of HdrHistogram (.hlog), in ns.
 *
 * HistogramLogProcessor, HistogramLogAnalyzer and the readers of other languages accept it.
 */
#ifndef BENCH_RESULT_HLOG_H
#define BENCH_RESULT_HLOG_H

#include "bench/result/intervals.h"
#include "engine/base/assert.h"

#include <stdbool.h>
#include <stdio.h>

/* `began_s` is when the load began, in seconds since 1970. Returns false if there is no memory. The
 * caller checks `out` for errors. */
MUST_USE bool hlog_write(const struct intervals *intervals, double began_s, FILE *out);

#endif
