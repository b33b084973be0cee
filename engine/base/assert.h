/* assert.h: assertions that stay on in release builds.
 *
 * ASSERT checks what only a programming error can violate. Operating errors (a full disk, a lost
 * frame, a faulty peer) are handled and never asserted. A failed ASSERT stops the replica, because
 * Raft tolerates a crashed node but not one that continues with wrong state.
 */
#ifndef ENGINE_BASE_ASSERT_H
#define ENGINE_BASE_ASSERT_H

#define LIKELY(c)   __builtin_expect(!!(c), 1)
#define UNLIKELY(c) __builtin_expect(!!(c), 0)
#define MUST_USE    __attribute__((warn_unused_result))

/* Assert an invariant. Write ASSERT(a); ASSERT(b); instead of ASSERT(a && b): then the message
 * names the condition that failed. */
#define ASSERT(cond)                                                                               \
    do {                                                                                           \
        if (UNLIKELY(!(cond))) {                                                                   \
            assert_fail(#cond, __FILE__, __LINE__);                                                \
        }                                                                                          \
    } while (false)

/* Print the expression and abort. Unit tests link tests/support/assert_mock.c instead, which
 * returns to the test. So the tests run the same object files that ship. */
[[noreturn]] void assert_fail(const char *expression, const char *file, int line);

#endif
