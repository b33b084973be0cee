/* polling_thread.h: how the kernel schedules a polling thread: time slices, timers and CPUs.
 *
 * All functions apply to the calling thread. Must not know when a loop sleeps, or why.
 */
#ifndef ENGINE_NODE_POLLING_THREAD_H
#define ENGINE_NODE_POLLING_THREAD_H

#include "engine/base/assert.h"

#include <stdint.h>

/* Request exact timers and short time slices, so that sleeps end in time and threads that share a
 * CPU take turns quickly. */
void polling_thread_init(void);

/* Call this before the thread ends. */
void polling_thread_fini(void);

/* How long the thread has been runnable without a CPU so far. False: the kernel does not count it.
 */
MUST_USE bool polling_thread_waited(uint64_t *waited_ns);

/* The CPU that all poll loops of this machine can share: the one that handles the disk's
 * interrupts, because it is awake anyway, else the last one. `interrupt_cpu` -1: unknown, or all
 * CPUs handle them. Returns -1 unless the thread may run on exactly two CPUs: a few loops do not
 * use up more. */
int polling_thread_common_cpu(int interrupt_cpu);

/* Restrict the thread to `cpu`; -1: allow the CPUs from before again. False: nothing changed,
 * because the thread may not run there, or the user has moved it since polling_thread_init(). */
MUST_USE bool polling_thread_move(int cpu);

#endif
