/* fatal_signals.h: lets a process act on a signal that dumps its core, and then die of it. */
#ifndef ENGINE_OS_FATAL_SIGNALS_H
#define ENGINE_OS_FATAL_SIGNALS_H

/* Like atexit(): the actions run in reverse order. They must be async-signal-safe. A signal that is
 * ignored, or that a sanitizer handles, stays so. Call it on the main thread. */
void fatal_signals_add(void (*action)(void));

#endif
