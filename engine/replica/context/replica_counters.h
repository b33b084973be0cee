/* replica_counters.h: the counters of a replica. The parts of a replica include this instead of
 * replica.h, because they must not know the whole. */
#ifndef ENGINE_REPLICA_CONTEXT_REPLICA_COUNTERS_H
#define ENGINE_REPLICA_CONTEXT_REPLICA_COUNTERS_H

#include "engine/base/report/table.h"

struct replica_counters {
    REPLICA_COUNTERS(REPORT_FIELD)
};

#endif
