/* root_folder.h: a folder that replaces the root of a machine, with files like those of the kernel,
 * for code that takes a `root`. One at a time. */
#ifndef TESTS_SUPPORT_ROOT_FOLDER_H
#define TESTS_SUPPORT_ROOT_FOLDER_H

#include <stdint.h>

constexpr uint32_t ROOT_FOLDER_BYTES = 256;

/* Valid between root_folder_make() and root_folder_remove(). */
extern char root_folder[ROOT_FOLDER_BYTES];

/* Set-up and teardown of a test. */
int root_folder_make(void **state);
int root_folder_remove(void **state);

/* Write a file or create a symbolic link. `path` begins with a slash; its folders are created. */
void root_folder_put(const char *path, const char *text);
void root_folder_link(const char *path, const char *target);

#endif
