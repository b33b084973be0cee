/* preemptions.c: see preemptions.h. */
#define _GNU_SOURCE /* RUSAGE_THREAD */
#include "engine/base/thread/preemptions.h"

#include <sys/resource.h>

uint64_t preemptions_count(void)
{
    struct rusage usage = {0};
    (void)getrusage(RUSAGE_THREAD, &usage); /* Fails only for invalid arguments. */
    return (uint64_t)usage.ru_nivcsw;
}
