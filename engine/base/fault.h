/* fault.h: why an operation failed, as a message for the user. Not for the data path.
 *
 * The function that knows the cause sets the fault, and the command that fails prints it. The text
 * is one line without control characters. It names what failed, the checked causes, and
 * the remedy. The function returns -errno, and only the command turns the code into its exit code.
 */
#ifndef ENGINE_BASE_FAULT_H
#define ENGINE_BASE_FAULT_H

#include <stdint.h>

constexpr uint32_t FAULT_TEXT_BYTES = 512;
constexpr uint32_t FAULT_REMEDY_BYTES = 320;

#define FULL_LOG_ADVICE                                                                            \
    "Enlarge it with `thole log resize`, or delete old records with `thole trim`"

/* The program's exit codes beside 0. */
enum fault_code {
    FAULT_FAILED = 1,      /* A check failed: unhealthy, corrupt, invalid or refused. */
    FAULT_USAGE = 2,       /* Wrong flags or a bad configuration. */
    FAULT_ENVIRONMENT = 3, /* The machine or a data folder is not as needed. */
    FAULT_UNAVAILABLE = 4, /* No leader, no quorum, or a timeout. */
    FAULT_INTERNAL = 5,    /* A fatal disk error while serving, or a broken program. */
    FAULT_DENIED = 6,      /* The key is missing or unknown, or its role is too low. */
};

struct fault {
    int code; /* enum fault_code; 0: none. */
    char text[FAULT_TEXT_BYTES];
    char remedy[FAULT_REMEDY_BYTES]; /* A command that resolves it, or "". `text` has it too. */
};

/* Set the code and the text, and remove the remedy. A text that is too long is truncated.
 * Returns fault_errno(). */
[[gnu::format(printf, 3, 4)]] int fault_set(struct fault *fault, int code, const char *format, ...);

/* The result of a function that ends with this fault: 0 for none, or else the -errno that stands
 * for its code, such as -EINVAL for FAULT_USAGE. */
int fault_errno(const struct fault *fault);

/* Add the command that resolves a fault that was just set. It is appended to the text in backticks,
 * "... Set it up with" + " `ip link set dev eth1 up`", and copied to `remedy`. A command that does
 * not fit there is only in the text, because half a command must not be run. */
[[gnu::format(printf, 2, 3)]] void fault_remedy(struct fault *fault, const char *format, ...);

#endif
