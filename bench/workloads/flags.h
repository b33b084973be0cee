/* flags.h: the flags of one command as a list, from its command line and from a workload.
 *
 * A command first collects its flags here and interprets them afterwards. So a workload can add
 * flags, and a sweep can pass them on. This file must not know what a flag means.
 */
#ifndef BENCH_WORKLOADS_FLAGS_H
#define BENCH_WORKLOADS_FLAGS_H

#include "engine/tools/common/option.h"

constexpr uint32_t FLAGS_MAX = 256;

/* The texts live until the process ends. */
struct flag {
    const struct option_row *row; /* It describes the command's struct, or its first member. */
    const char *value;            /* nullptr: the flag takes none. */
    uint32_t line;                /* In the workload; 0: the flag is from the command line. */
};

struct flags {
    const char *workload; /* As typed; nullptr: none. */
    uint32_t count;
    struct flag list[FLAGS_MAX];
};

/* Append a flag. Returns 0, or -EINVAL if the list is full. */
MUST_USE int flags_add(struct flags *flags, struct flag flag, struct fault *fault);

/* Return the last flag of this name, or nullptr. */
const struct flag *flags_find(const struct flags *flags, const char *name);

/* Remove every flag of this name. */
void flags_remove(struct flags *flags, const char *name);

/* Store the value of a flag in the command's struct. Returns as option_apply(). */
MUST_USE int flag_apply(struct flag flag, void *arguments, struct fault *fault);

/* This line of the workload caused `fault`: put both before its text. Line 0 is the command line,
 * and changes nothing. Returns 0 or -errno. */
int flags_locate(const struct flags *flags, uint32_t line, struct fault *fault);

/* Refuse the combination of the flags `one` and `other`, which may be nullptr. The message also
 * names the line of each that is from the workload. Returns -EINVAL. */
[[gnu::format(printf, 5, 6)]] int flags_refuse(const struct flags *flags,
                                               const char *one,
                                               const char *other,
                                               struct fault *fault,
                                               const char *format,
                                               ...);

#endif
