/* cpu_times.c: see cpu_times.h. */
#include "engine/os/cpu_times.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

constexpr uint32_t PATH_TEXT_BYTES = 64;
constexpr uint32_t TIMES_TEXT_BYTES = 96; /* Three numbers of up to 20 digits. */

int cpu_times_open(pid_t thread)
{
    char path[PATH_TEXT_BYTES];
    (void)snprintf(path, sizeof(path), "/proc/self/task/%d/schedstat", (int)thread);
    return open(path, O_RDONLY | O_CLOEXEC);
}

void cpu_times_read(int file, struct cpu_times *times)
{
    char text[TIMES_TEXT_BYTES];
    ssize_t bytes = file >= 0 ? pread(file, text, sizeof(text) - 1, 0) : 0;
    if (bytes > 0) {
        text[bytes] = '\0';
        char *rest = nullptr;
        times->ran_ns = strtoull(text, &rest, 10);
        times->waited_ns = strtoull(rest, &rest, 10);
        times->turns = strtoull(rest, nullptr, 10);
    }
}
