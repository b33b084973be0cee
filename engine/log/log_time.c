/* log_time.c: see log_time.h. */
#include "engine/log/log_time.h"

#include "engine/base/min_max.h"

/* A monotonic clock must not fall, and a retention clock must not gain. */
void log_time_distinguish(struct entry_header *header, uint64_t now_ns)
{
    uint64_t noise_ns = (uint16_t)now_ns;
    if (header->time_ns == 0) {
        header->leader_time_ns += noise_ns;
    } else if (header->leader_time_ns > noise_ns) {
        header->leader_time_ns -= noise_ns;
    }
}

void log_time_advance(struct log_time *time, const struct log *log, uint64_t term, uint64_t now_ns)
{
    /* Entries since the last call have the earlier offset, so a step forward counts only from now.
     */
    int64_t lower_ns = min_i64(time->offset_ns, time->advanced_offset_ns);
    uint64_t reached_ns = log_time_at(lower_ns, now_ns);
    uint64_t wall_ns = log_time_at(time->offset_ns, now_ns);
    if (log->last_wall_ns == 0 || log->next_offset == log->start.offset) {
        time->retention_ns = wall_ns; /* No record has a time, so a step ages none. */
    } else if (time->term != term) {
        time->retention_ns = min_u64(log->last_time_ns, log->last_wall_ns);
    } else if (reached_ns > time->retention_ns) {
        uint64_t most_ns = time->retention_ns + 2 * (now_ns - time->advanced_ns);
        time->retention_ns = min_u64(reached_ns, most_ns);
    }
    time->term = term;
    time->advanced_ns = now_ns;
    time->advanced_offset_ns = time->offset_ns;
}
