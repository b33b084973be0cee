/* command.c: see command.h. */
#include "engine/tools/common/command.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"

#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

int command_fail(const struct fault *fault)
{
    ASSERT(fault->code != 0);
    ASSERT(fault->text[0] != '\0');
    fflush(stdout);
    fprintf(stderr, "thole: %s\n", fault->text);
    return fault->code;
}

/* messages_begin() and groups_each() replace standard streams by those without a descriptor. */
static int descriptor_of(FILE *stream)
{
    return stream == stderr ? STDERR_FILENO : stream == stdout ? STDOUT_FILENO : fileno(stream);
}

bool command_has_colors(FILE *stream)
{
    const char *no_color = getenv("NO_COLOR");
    if (no_color != nullptr && no_color[0] != '\0') {
        return false;
    }
    return isatty(descriptor_of(stream)) == 1;
}

uint32_t command_columns(FILE *stream)
{
    struct winsize window = {0};
    bool known = ioctl(descriptor_of(stream), TIOCGWINSZ, &window) == 0 && window.ws_col > 0;
    return known ? window.ws_col : UINT32_MAX;
}

int command_watch(bool watch, bool json, int (*once)(void *context), void *context)
{
    int code = once(context);
    while (watch && fflush(stdout) == 0 && ferror(stdout) == 0 && code != FAULT_INTERNAL &&
           code != FAULT_DENIED) {
        clock_sleep_ns(NS_PER_SEC);
        if (!json) {
            printf(command_has_colors(stdout) ? "\033[H\033[2J" : "\n");
        }
        code = once(context);
    }
    return code;
}
