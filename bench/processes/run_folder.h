/* run_folder.h: the folder for the data and the messages of the servers that a run starts.
 *
 * The folder is empty at first, so a run never overwrites or removes a file that it did not create.
 */
#ifndef BENCH_PROCESSES_RUN_FOLDER_H
#define BENCH_PROCESSES_RUN_FOLDER_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

/* Leaves room for the names below it in PATH_MAX. */
constexpr uint32_t RUN_FOLDER_PATH_BYTES = 1024;

struct run_folder {
    char path[RUN_FOLDER_PATH_BYTES]; /* Absolute; "": not open. */
    bool temporary;
};

/* `given` is the value of --dir, or nullptr for a temporary folder in the current one. A given
 * folder is created if it is missing. If it contains files, the run gets a new folder inside it,
 * whose name goes to stderr. Returns 0, or -errno with `fault` set. */
MUST_USE int run_folder_open(struct run_folder *folder, const char *given, struct fault *fault);

/* Remove a temporary folder with all that it contains. The servers have ended. */
void run_folder_close(struct run_folder *folder);

#endif
