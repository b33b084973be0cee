/* own_records.h: keeps a benchmark out of a log that another program has appended to.
 *
 * It reads no record, so its time does not depend on the size of the log. It counts instead: each
 * writer of a run has a session named bench:BASE:RUN:WRITER, whose numbers the cluster keeps
 * through kills and trims. BASE is the end of the log before the run, and says that the log had no
 * other record then. That still holds if the sessions from some BASE on account for every later
 * offset.
 *
 * Must not know what a run measures.
 */
#ifndef BENCH_VERIFY_OWN_RECORDS_H
#define BENCH_VERIFY_OWN_RECORDS_H

#include "engine/base/fault.h"
#include "engine/base/limits.h"
#include "engine/config/config.h"

#define OWN_RECORDS_FORCE_HELP "With -c: also if the log has other records, which may be trimmed"

/* What the sessions of a run are named after, in one group. */
struct own_records {
    bool has_only_own; /* Otherwise they get no names. */
    uint32_t run;
    uint64_t base_offset;
};

/* Examine these groups of the cluster, and set their elements of `found`. Unless `is_forced`, it
 * fails if one of them has other records. Returns 0 or -errno. */
MUST_USE int own_records_check(const struct config *cluster,
                               uint64_t groups,
                               bool is_forced,
                               struct own_records found[GROUPS_MAX],
                               struct fault *fault);

/* Write the name of a writer's session and return it, or return nullptr. */
const char *own_records_session(const struct own_records *own,
                                uint32_t writer,
                                char name[SESSION_NAME_MAX + 1]);

#endif
