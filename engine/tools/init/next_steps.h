/* next_steps.h: prints the commands that start a new cluster.
 *
 * Invariant: a shell runs each indented line as it is printed.
 */
#ifndef ENGINE_TOOLS_INIT_NEXT_STEPS_H
#define ENGINE_TOOLS_INIT_NEXT_STEPS_H

#include "engine/config/config.h"

struct next_steps {
    const struct config *config;
    const char *path;   /* Of the configuration. */
    bool has_data_flag; /* The user has chosen the folder above those of the nodes. */
    bool has_services;  /* Those of the package run the nodes. */
};

void next_steps_print(const struct next_steps *steps);

#endif
