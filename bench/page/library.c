/* library.c: reads the charting library, dygraphs, from where it is installed.
 *
 * The library is not a part of thole. Each page carries a copy of it, with its licence.
 */
#include "bench/page/page.h"

#include "bench/compare/input.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SCRIPT_NAME "dygraph.min.js"
#define SOURCE_MAP  "\n//# sourceMappingURL="

/* Returns the text of the licence that belongs to the script in `folder`, or nullptr. */
static char *read_licence(const char *folder)
{
    /* Debian's place, then those of the library's own archive. */
    static const char *const names[] = {"../../doc/libjs-dygraphs/copyright", "LICENSE.txt",
                                        "../LICENSE.txt"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        char path[2 * PATH_MAX];
        struct input input;
        struct fault ignored = {0};
        (void)snprintf(path, sizeof(path), "%s/%s", folder, names[i]);
        if (input_open(&input, path, &ignored) == 0) {
            return input.text;
        }
    }
    return nullptr;
}

static int refuse(const char *cause, struct fault *fault)
{
    fault_set(fault, FAULT_ENVIRONMENT,
              "the page needs the charting library dygraphs: %s. Name its place with --dygraphs, "
              "or install it with",
              cause);
    fault_remedy(fault, "sudo apt-get install libjs-dygraphs");
    return -ENOTSUP;
}

int library_open(struct library *library, const char *place, struct fault *fault)
{
    char path[PATH_MAX];
    struct stat status;
    bool is_folder = stat(place, &status) == 0 && S_ISDIR(status.st_mode);
    (void)snprintf(path, sizeof(path), "%s%s", place, is_folder ? "/" SCRIPT_NAME : "");
    struct input input;
    struct fault cause = {0};
    if (input_open(&input, path, &cause) != 0) {
        return refuse(cause.text, fault);
    }
    if (strstr(input.text, "Dygraph") == nullptr) {
        input_close(&input);
        fault_set(&cause, FAULT_ENVIRONMENT, "%s is not " SCRIPT_NAME, path);
        return refuse(cause.text, fault);
    }
    /* A browser's debugger would request the source map, which the page does not have. */
    char *source_map = strstr(input.text, SOURCE_MAP);
    if (source_map != nullptr) {
        *source_map = '\0';
    }
    *library = (struct library){.script = input.text, .licence = read_licence(dirname(path))};
    return 0;
}

void library_close(struct library *library)
{
    free(library->script);
    free(library->licence);
}
