/* handover.h: tells ThreadSanitizer that memory passes between threads through code that it cannot
 * see, such as the rings and pools in DPDK's libraries. Without that sanitizer these do nothing.
 */
#ifndef ENGINE_BASE_HANDOVER_H
#define ENGINE_BASE_HANDOVER_H

#if defined(__SANITIZE_THREAD__)
#define HANDOVER_CHECKED
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define HANDOVER_CHECKED
#endif
#endif

#ifdef HANDOVER_CHECKED
#include <sanitizer/tsan_interface.h>

/* The sanitizer's runtime has these, but its header does not declare them. */
void AnnotateIgnoreWritesBegin(const char *file, int line);
void AnnotateIgnoreWritesEnd(const char *file, int line);

/* This thread has finished with the memory; the thread that takes it next has received it. */
#define HANDOVER_GIVE(memory) __tsan_release(memory)
#define HANDOVER_TAKE(memory) __tsan_acquire(memory)

/* Around inline code of a library that writes to memory before its caller can take it. */
#define HANDOVER_BEGIN() AnnotateIgnoreWritesBegin(__FILE__, __LINE__)
#define HANDOVER_END()   AnnotateIgnoreWritesEnd(__FILE__, __LINE__)
#else
#define HANDOVER_GIVE(memory) ((void)(memory))
#define HANDOVER_TAKE(memory) ((void)(memory))
#define HANDOVER_BEGIN()      ((void)0)
#define HANDOVER_END()        ((void)0)
#endif

#endif
