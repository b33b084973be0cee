/* run_folder.c: see run_folder.h. */
#define _GNU_SOURCE /* nftw, realpath */
#include "bench/processes/run_folder.h"

#include <dirent.h>
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define NEW_FOLDER       "/thole-run-XXXXXX"
#define OPEN_FOLDERS_MAX 16

static bool is_empty(const char *path)
{
    DIR *folder = opendir(path);
    if (folder == NULL) {
        return false;
    }
    const struct dirent *entry = readdir(folder);
    while (entry != NULL && (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)) {
        entry = readdir(folder);
    }
    bool empty = entry == NULL;
    (void)closedir(folder);
    return empty;
}

/* Returns 0 or errno. */
static int create(const char *given, char path[RUN_FOLDER_PATH_BYTES])
{
    char parent[PATH_MAX];
    if ((given != NULL && mkdir(given, 0755) != 0 && errno != EEXIST) ||
        realpath(given != NULL ? given : ".", parent) == NULL) {
        return errno;
    }
    bool inside = given == NULL || !is_empty(parent);
    int bytes = snprintf(path, RUN_FOLDER_PATH_BYTES, "%s%s", parent, inside ? NEW_FOLDER : "");
    if (bytes >= (int)RUN_FOLDER_PATH_BYTES) {
        return ENAMETOOLONG;
    }
    if (inside && mkdtemp(path) == NULL) {
        return errno;
    }
    if (inside && given != NULL) {
        fprintf(stderr, "%s is not empty: the files of this run are in %s\n", given, path);
    }
    return 0;
}

int run_folder_open(struct run_folder *folder, const char *given, struct fault *fault)
{
    *folder = (struct run_folder){.temporary = given == NULL};
    int error = create(given, folder->path);
    if (error != 0) {
        folder->path[0] = '\0';
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot make the run's folder in %.256s: %s; run where you may write, or name a "
                  "folder with --dir",
                  given != NULL ? given : "the current folder", strerror(error));
        return FAULT_ENVIRONMENT;
    }
    return 0;
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *place)
{
    (void)status;
    (void)type;
    (void)place;
    return remove(path);
}

void run_folder_close(struct run_folder *folder)
{
    if (folder->temporary && folder->path[0] != '\0' &&
        nftw(folder->path, remove_one, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS) != 0) {
        fprintf(stderr, "cannot remove %s: %s\n", folder->path, strerror(errno));
    }
    folder->path[0] = '\0';
}
