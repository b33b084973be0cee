/* out_folder.h: the folder that keeps everything about one run (`--out DIR`).
 *
 * docs/reference/results.md lists its files. Other files in the folder are left alone.
 * The folder has OUT_PARTIAL_NAME from the start of a run until its result is in place.
 *
 * Invariant: only a run that went to its end replaces an earlier result, and only after it has
 * written all its files.
 */
#ifndef BENCH_RESULT_OUT_FOLDER_H
#define BENCH_RESULT_OUT_FOLDER_H

#include "bench/result/result.h"
#include "engine/base/assert.h"
#include "engine/base/fault.h"

#define OUT_PARTIAL_NAME   "result.json.partial"
#define OUT_ASIDE_NAME     "incomplete"
#define OUT_GENERATOR_NAME "generator.json"

/* Create the folder and its parents, and check that files can be created in it, so that a run fails
 * before it begins. Returns 0, or -errno with `fault` set. */
MUST_USE int out_folder_prepare(const char *folder, struct fault *fault);

/* The same for the folder of another flag, such as "dir". */
MUST_USE int out_folder_prepare_for(const char *flag, const char *folder, struct fault *fault);

/* Prepare the folder, and mark its run as unfinished. Returns as above. */
MUST_USE int out_folder_begin(const char *folder, struct fault *fault);

/* After a run without a result: tell the user what has become of an earlier one. */
void out_folder_abandon(const char *folder);

/* Prepare the folder, and replace the files of an earlier run by those of this judged result.
 * Returns as above. */
MUST_USE int out_folder_write(const char *folder, const struct result *result, struct fault *fault);

/* The same for a result that is one object, which is released. */
MUST_USE int out_folder_write_summary(
    const char *folder, const char *name, json_t *summary, bool ended_early, struct fault *fault);

/* Return the text that the file of this name would have, which the caller frees; nullptr if the
 * result has no such file. */
char *out_folder_text(const char *name, const struct result *result, size_t *bytes);

#endif
