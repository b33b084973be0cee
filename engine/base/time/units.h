/* units.h: the units of time. The code counts every time in nanoseconds. */
#ifndef ENGINE_BASE_TIME_UNITS_H
#define ENGINE_BASE_TIME_UNITS_H

#include <stdint.h>

constexpr uint64_t NS_PER_US = UINT64_C(1000);
constexpr uint64_t NS_PER_MS = UINT64_C(1000000);
constexpr uint64_t NS_PER_SEC = UINT64_C(1000000000); /* DPDK's headers define NS_PER_S. */

#endif
