/* clock_ahead.c: a preloaded library that sets the wall clock of a process 400 days ahead. */
#define _DEFAULT_SOURCE /* syscall() */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

constexpr time_t AHEAD_S = 400L * 86400;

[[gnu::visibility("default")]] int clock_gettime(clockid_t clock, struct timespec *now)
{
    int result = (int)syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && clock == CLOCK_REALTIME) {
        now->tv_sec += AHEAD_S;
    }
    return result;
}
