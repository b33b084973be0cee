/* host.h: moves a process to a host of the lab, and runs tools there.
 *
 * The tools are `ip`, `bridge` and `nft`. They read a text from standard input; the first line of
 * their error output becomes the fault.
 */
#ifndef ENGINE_TOOLS_LAB_HOST_H
#define ENGINE_TOOLS_LAB_HOST_H

#include "engine/tools/lab/lab.h"

#include <stddef.h>

/* A text that grows up to `max` bytes. */
struct lab_text {
    char *bytes;
    size_t used;
    size_t max;
};

[[gnu::format(printf, 2, 3)]] void lab_text_add(struct lab_text *text, const char *format, ...);

/* Move this process, which must have one thread, to the network namespace of a host or of the
 * switch. With `among_nodes` its later children run in the keeper's PID namespace and end with it.
 * Returns 0, or -errno. */
MUST_USE int lab_enter(const struct lab *lab, uint32_t host, bool among_nodes);

/* Move this process to a host and into the lab's folder. Returns 0, or -errno with the fault set.
 */
MUST_USE int lab_visit(const struct lab *lab, uint32_t host, struct fault *fault);

struct lab_tool {
    const char *const *words; /* Program name and arguments, then nullptr. */
    const char *input;        /* nullptr: none. */
    struct lab_text *output;  /* nullptr: ignored. */
};

/* Run a tool at a host and wait for it. Returns 0; or -errno with the fault set, when the tool is
 * not installed or has failed. */
MUST_USE int
lab_run(const struct lab *lab, uint32_t host, const struct lab_tool *tool, struct fault *fault);

/* Check that the tools are installed. Returns 0, or -ENOENT with the fault set. */
MUST_USE int lab_find_tools(struct fault *fault);

/* Append /usr/sbin and the like to PATH, which ordinary users often lack. */
void lab_set_path(void);

#endif
