/* run_folder.c: see run_folder.h. */
#define _GNU_SOURCE /* realpath */
#include "bench/processes/run_folder.h"

#include "engine/base/text/name.h"
#include "engine/os/file.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define NEW_FOLDER "/thole-run-XXXXXX"

static bool is_empty(const char *path)
{
    struct folder folder;
    bool empty = folder_open(&folder, "%s", path) == 0 && !folder_next(&folder);
    folder_close(&folder);
    return empty;
}

/* Returns 0 or errno. */
static int create(const char *given, char path[RUN_FOLDER_PATH_BYTES])
{
    char parent[PATH_MAX];
    if ((given != nullptr && mkdir(given, 0755) != 0 && errno != EEXIST) ||
        realpath(given != nullptr ? given : ".", parent) == nullptr) {
        return errno;
    }
    bool inside = given == nullptr || !is_empty(parent);
    int bytes = snprintf(path, RUN_FOLDER_PATH_BYTES, "%s%s", parent, inside ? NEW_FOLDER : "");
    if (bytes >= (int)RUN_FOLDER_PATH_BYTES) {
        return ENAMETOOLONG;
    }
    if (inside && mkdtemp(path) == nullptr) {
        return errno;
    }
    if (inside && given != nullptr) {
        fprintf(stderr, "%s is not empty: the files of this run are in %s\n",
                name_shown(given).text, name_shown(path).text);
    }
    return 0;
}

int run_folder_open(struct run_folder *folder, const char *given, struct fault *fault)
{
    *folder = (struct run_folder){.temporary = given == nullptr};
    int error = create(given, folder->path);
    if (error != 0) {
        folder->path[0] = '\0';
        return fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot make the run's folder in %.256s: %s; run where you may write, or name a "
            "folder with --dir",
            given != nullptr ? given : "the current folder", strerror(error));
    }
    return 0;
}

void run_folder_close(struct run_folder *folder)
{
    if (folder->temporary && folder->path[0] != '\0' && folder_remove_all(folder->path) != 0) {
        fprintf(stderr, "cannot remove %s: %s\n", name_shown(folder->path).text, strerror(errno));
    }
    folder->path[0] = '\0';
}
