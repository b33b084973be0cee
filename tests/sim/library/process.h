/* process.h: the clock and the memory that the public library gets in the simulator. The linker
 * passes the calls of clock_gettime(), mem_open() and mem_close() to process.c. */
#ifndef TESTS_SIM_LIBRARY_PROCESS_H
#define TESTS_SIM_LIBRARY_PROCESS_H

#include <stdbool.h>
#include <stdint.h>

/* The monotonic clock shows `*now_ns` from now on; NULL: the real time. */
void process_set_clock(const uint64_t *now_ns);

/* While it runs, new memory belongs to the simulated process. */
void process_set_running(bool is_running);

/* Free its memory, whatever state the library is in. Returns how many mappings it had. */
uint32_t process_kill(void);

#endif
