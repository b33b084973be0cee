/* progress.c: see progress.h. */
#include "bench/sweep/progress.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/tools/common/command.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

constexpr uint32_t LINE_BYTES = 320;
#define ERASE_LINE "\r\033[K"

static bool is_wanted(void)
{
    const char *terminal = getenv("TERM");
    return isatty(STDERR_FILENO) == 1 && (terminal == nullptr || strcmp(terminal, "dumb") != 0);
}

void progress_begin_run(struct progress *progress, const char *label, uint32_t runs_left)
{
    ASSERT(runs_left > 0);
    progress->label = label;
    progress->left = runs_left;
    progress->run_began_ns = clock_now_ns();
    progress_draw(progress);
}

void progress_draw(struct progress *progress)
{
    if (!is_wanted()) {
        return;
    }
    uint64_t spent_ns = clock_now_ns() - progress->run_began_ns;
    uint64_t current_ns = spent_ns < progress->run_ns ? progress->run_ns - spent_ns : 0;
    double left_ns = (double)current_ns + (double)(progress->left - 1) * (double)progress->run_ns;
    uint64_t left_s = (uint64_t)(left_ns / 1e9) + 1;
    char line[LINE_BYTES];
    (void)snprintf(line, sizeof(line),
                   "run %u of %s%u, about %" PRIu64 ":%02" PRIu64 ":%02" PRIu64 " left%s%s",
                   progress->done + 1, progress->is_guess ? "about " : "",
                   progress->done + progress->left, left_s / 3600, left_s / 60 % 60, left_s % 60,
                   progress->label[0] != '\0' ? ": " : "", progress->label);
    /* A line that wraps cannot be erased. */
    uint32_t columns = command_columns(stderr) - 1;
    fprintf(stderr, ERASE_LINE "%.*s", (int)min_u32(columns, LINE_BYTES), line);
    progress->is_shown = true;
}

void progress_clear(struct progress *progress)
{
    if (progress->is_shown) {
        fputs(ERASE_LINE, stderr);
    }
    progress->is_shown = false;
}

void progress_end_run(struct progress *progress)
{
    uint64_t spent_ns = clock_now_ns() - progress->run_began_ns;
    progress->run_ns = (progress->run_ns * progress->done + spent_ns) / (progress->done + 1);
    progress->done++;
    progress_clear(progress);
}
