/* collectors.h: one child process for each Raft group, which collects its metrics on request.
 *
 * The groups are asked at the same time, so a dead node delays a scrape once and not for each
 * group. A collector lasts as long as the command, so it keeps the members that it has learned.
 */
#ifndef ENGINE_TOOLS_METRICS_COLLECTORS_H
#define ENGINE_TOOLS_METRICS_COLLECTORS_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/config/config.h"

#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

struct collectors {
    uint32_t count;
    struct collector {
        pid_t pid;
        FILE *channel; /* A socket: a byte requests a struct fault, the metrics and a zero. */
    } list[GROUPS_MAX];
};

/* Start the collectors of the groups that the command covers (groups.h), for all members or for
 * `node` if that is not 0. Returns the code of the fault; after a fault no collector runs. */
MUST_USE int collectors_start(struct collectors *collectors,
                              const char *path,
                              uint8_t node,
                              struct fault *fault);

/* Collect and print all metrics. Returns the code of the fault. After FAULT_UNAVAILABLE the metrics
 * are printed all the same, and say that the nodes are down. */
MUST_USE int collectors_print(const struct collectors *collectors, FILE *out, struct fault *fault);

void collectors_stop(struct collectors *collectors);

#endif
