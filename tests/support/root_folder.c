/* root_folder.c: see root_folder.h. */
#define _GNU_SOURCE /* nftw */
#include "tests/support/root_folder.h"

#include "tests/support/cmocka.h"

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

char root_folder[ROOT_FOLDER_BYTES];

int root_folder_make(void **state)
{
    (void)state;
    const char *temporary = getenv("TMPDIR");
    (void)snprintf(root_folder, sizeof(root_folder), "%s/thole-root-XXXXXX",
                   temporary == nullptr ? "/tmp" : temporary);
    return mkdtemp(root_folder) == nullptr ? -1 : 0;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    return remove(path);
}

int root_folder_remove(void **state)
{
    (void)state;
    return nftw(root_folder, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

/* The full path. Its folders are created. */
static void full_path(const char *path, char full[2 * ROOT_FOLDER_BYTES])
{
    (void)snprintf(full, 2 * ROOT_FOLDER_BYTES, "%s%s", root_folder, path);
    for (char *slash = strchr(full + strlen(root_folder) + 1, '/'); slash != nullptr;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        assert_true(mkdir(full, 0700) == 0 || errno == EEXIST);
        *slash = '/';
    }
}

void root_folder_put(const char *path, const char *text)
{
    char full[2 * ROOT_FOLDER_BYTES];
    full_path(path, full);
    FILE *file = fopen(full, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

void root_folder_link(const char *path, const char *target)
{
    char full[2 * ROOT_FOLDER_BYTES];
    full_path(path, full);
    assert_int_equal(symlink(target, full), 0);
}
