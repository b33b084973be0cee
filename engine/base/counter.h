/* counter.h: the event counters of one module, and their names.
 *
 * A module lists its counters once, in an X-macro, and gets a struct and a table of names from it:
 *
 *     #define WAL_COUNTERS(X) X(writes) X(reads)
 *     COUNTERS_DECLARE(wal, WAL_COUNTERS)      in the header
 *     COUNTERS_DEFINE(wal, WAL_COUNTERS)       in one source file
 *
 * define struct wal_counters {uint64_t writes; uint64_t reads;} and wal_counter_names[], in
 * the same order. The counters that a node reports are in report/table.h instead.
 */
#ifndef ENGINE_BASE_COUNTER_H
#define ENGINE_BASE_COUNTER_H

#include <stdint.h>

#define COUNTER_FIELD(name) uint64_t name;
#define COUNTER_NAME(name)  #name,

#define COUNTERS_DECLARE(module, LIST)                                                             \
    struct module##_counters {                                                                     \
        LIST(COUNTER_FIELD)                                                                        \
    };                                                                                             \
    extern const char *const module##_counter_names[sizeof(struct module##_counters) / 8]

#define COUNTERS_DEFINE(module, LIST)                                                              \
    const char *const module##_counter_names[sizeof(struct module##_counters) / 8] = {             \
        LIST(COUNTER_NAME)}

#endif
