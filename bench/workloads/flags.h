/* flags.h: the flags of one command as a list, from its command line and from a workload.
 *
 * A command first collects its flags here and interprets them afterwards. So a workload can add
 * flags, and a sweep can pass them on. This file must not know what a flag means.
 */
#ifndef BENCH_WORKLOADS_FLAGS_H
#define BENCH_WORKLOADS_FLAGS_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

#define FLAGS_MAX 256u

/* The texts live until the process ends. */
struct flag {
    const char *name;  /* The long one, without dashes. */
    int key;           /* In its argp table. */
    const char *value; /* NULL: the flag takes none. */
    uint32_t line;     /* In the workload; 0: the flag is from the command line. */
};

struct flags {
    const char *workload; /* As typed; NULL: none. */
    uint32_t count;
    struct flag list[FLAGS_MAX];
};

/* Return option `number` of a parser and its direct children, from 0 on; NULL after the last. */
const struct argp_option *flags_option(const struct argp *argp, uint32_t number);

/* Return the option with this key, or with this long name, among those; NULL: none. */
const struct argp_option *flags_option_by_key(const struct argp *argp, int key);
const struct argp_option *flags_option_by_name(const struct argp *argp, const char *name);

/* Append a flag. Returns 0, or FAULT_USAGE if the list is full. */
MUST_USE int flags_add(struct flags *flags, struct flag flag, struct fault *fault);

/* Return the last flag of this name, or NULL. */
const struct flag *flags_find(const struct flags *flags, const char *name);

/* Remove every flag of this name. */
void flags_remove(struct flags *flags, const char *name);

/* The value of `flag` caused `fault`: put the workload and the line before its text, if the flag
 * is from there. Returns the fault's code. */
int flags_locate(const struct flags *flags, const struct flag *flag, struct fault *fault);

/* A combination of flags caused `fault`: add the line of each flag of the workload that its text
 * names. Returns the fault's code. */
int flags_locate_named(const struct flags *flags, struct fault *fault);

#endif
