/* cpu_times.h: how long a thread of this process ran, and how long it waited for a CPU.
 *
 * The kernel counts both in /proc/PID/task/TID/schedstat. If a runnable thread did neither for some
 * time, the whole machine was paused, for example by its hypervisor.
 */
#ifndef ENGINE_OS_CPU_TIMES_H
#define ENGINE_OS_CPU_TIMES_H

#include <stdint.h>
#include <sys/types.h>

/* Totals since the thread started. */
struct cpu_times {
    uint64_t ran_ns;
    uint64_t waited_ns; /* Runnable, but without a CPU. */
    uint64_t turns;     /* How often the thread got a CPU. */
};

/* Returns a descriptor for cpu_times_read(). The caller closes it. Returns -1 if there is no such
 * thread or if this kernel does not count the times. */
int cpu_times_open(pid_t thread);

/* Update `times`. They stay unchanged if `file` is -1 or its thread has ended. */
void cpu_times_read(int file, struct cpu_times *times);

#endif
