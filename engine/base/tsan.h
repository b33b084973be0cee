/* tsan.h: informs ThreadSanitizer that memory passes between threads through code that it cannot
 * see, such as the rings and pools in DPDK's libraries. Without that sanitizer these do nothing.
 */
#ifndef ENGINE_BASE_TSAN_H
#define ENGINE_BASE_TSAN_H

#if defined(__SANITIZE_THREAD__)
#define TSAN_ENABLED
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define TSAN_ENABLED
#endif
#endif

#ifdef TSAN_ENABLED
#include <sanitizer/tsan_interface.h>

/* The sanitizer's runtime has these, but its header does not declare them. */
void AnnotateIgnoreWritesBegin(const char *file, int line);
void AnnotateIgnoreWritesEnd(const char *file, int line);

/* This thread has finished with the memory; the thread that acquires it next has received it. */
#define TSAN_RELEASE(memory) __tsan_release(memory)
#define TSAN_ACQUIRE(memory) __tsan_acquire(memory)

/* Around inline code of a library that writes to memory before its caller can acquire it. */
#define TSAN_IGNORE_BEGIN() AnnotateIgnoreWritesBegin(__FILE__, __LINE__)
#define TSAN_IGNORE_END()   AnnotateIgnoreWritesEnd(__FILE__, __LINE__)
#else
#define TSAN_RELEASE(memory) ((void)(memory))
#define TSAN_ACQUIRE(memory) ((void)(memory))
#define TSAN_IGNORE_BEGIN()  ((void)0)
#define TSAN_IGNORE_END()    ((void)0)
#endif

#endif
