/* lab_arguments.h: parses arguments that the commands of `thole lab` share. */
#ifndef ENGINE_TOOLS_LAB_LAB_ARGUMENTS_H
#define ENGINE_TOOLS_LAB_LAB_ARGUMENTS_H

#include "engine/tools/lab/lab.h"

#include <argp.h>
#include <stdbool.h>
#include <stdint.h>

enum { LAB_KEY_DIR = 256, LAB_KEY_OWN }; /* The command's own keys start at LAB_KEY_OWN. */

/* The first member of every command's arguments. */
struct lab_arguments {
    const char *dir; /* NULL: not given. */
    uint32_t word_count;
    const char *words[LAB_HOSTS_MAX];
};

#define LAB_OPTION_DIR                                                                             \
    {                                                                                              \
        "dir", LAB_KEY_DIR, "DIR", 0, "The lab's folder ($THOLE_LAB, else ./thole-lab)", 0         \
    }

/* The `default` case of the commands' parsers: --dir and positional arguments. */
error_t lab_arguments_parse(int key, char *value, struct argp_state *state);

/* Likewise for commands without positional arguments. */
error_t lab_arguments_parse_alone(int key, char *value, struct argp_state *state);

/* The folder of --dir, else of $THOLE_LAB, else the default. */
const char *lab_arguments_dir(const struct lab_arguments *arguments);

/* Parse a list of hosts, "n1" or "1,home", into bits. Returns false with the fault set. */
MUST_USE bool
lab_arguments_hosts(const struct lab *lab, const char *word, uint64_t *hosts, struct fault *fault);

/* Parse the number of a node. Returns 0 with the fault set. */
uint32_t lab_arguments_node(const struct lab *lab, const char *word, struct fault *fault);

#endif
