/* settings.h: defaults and limits of the configuration, for tests that build a replica without one.
 * tests/unit/config/test_config.c compares the defaults. */
#ifndef TESTS_SUPPORT_SETTINGS_H
#define TESTS_SUPPORT_SETTINGS_H

#include <stdint.h>

constexpr uint64_t CATCHUP_BYTES_PER_S = 64ull << 20;
constexpr uint64_t CATCHUP_BYTES_PER_S_MIN = 1ull << 20;
constexpr uint64_t CATCHUP_BYTES_PER_S_MAX = 1ull << 40;
constexpr uint64_t RETENTION_AGE_NS_MIN = 1'000'000'000;
constexpr uint64_t SCRUB_BYTES_PER_S = 4ull << 20;
constexpr uint64_t SCRUB_EVERY_NS = 3'600'000'000'000;

#endif
