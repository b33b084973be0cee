/* preemptions.h: whether other threads use the CPU of a thread that polls. */
#ifndef ENGINE_BASE_THREAD_PREEMPTIONS_H
#define ENGINE_BASE_THREAD_PREEMPTIONS_H

#include <stdint.h>

/* How often the calling thread has lost its CPU to another one without sleeping. A yield counts
 * only if another thread ran. */
uint64_t preemptions_count(void);

#endif
