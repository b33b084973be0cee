/* log_watch.c: see log_watch.h. */
#include "engine/tools/archive/log_watch.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/reader_position.h"
#include "engine/tools/backup/backup_source.h"

constexpr uint32_t LOOK_NS = CONNECT_WAIT_MAX_NS; /* The client wakes up that often anyway. */
constexpr uint32_t RETENTION_SHARE = 8; /* The rest is left for a burst that outruns the copy. */
constexpr uint32_t GROWTH_BYTES_MAX = 64u << 20;      /* A piece of the default size. */
constexpr uint64_t HOLD_LOOK_NS = HOLD_STALL_NS / 10; /* Writers are only delayed until a stall. */
constexpr uint32_t AGE_SHARE = 4; /* An entry stays for at least half of the age. */

static bool ask_status(struct thole *client, uint8_t node, struct wire_status_reply *status)
{
    struct wire_frame frame = {.header.kind = WIRE_STATUS};
    struct ask ask = {0};
    ask_exchange(&ask, backup_source_target(client, node), &frame);
    if (thole_await(client, &ask) != 0 || ask.state != ASK_ANSWERED) {
        return false;
    }
    *status = frame.status_reply;
    return true;
}

static uint64_t count_entries(const struct report *report)
{
    return report_number(report, REPORT_replica_entries_sealed) +
           report_number(report, REPORT_replica_entries_taken);
}

void log_watch_begin(struct log_watch *watch, const struct record_reader *reader, uint64_t every_ns)
{
    uint64_t now_ns = clock_now_ns();
    struct wire_status_reply status;
    *watch = (struct log_watch){every_ns > LOOK_NS ? now_ns + LOOK_NS : UINT64_MAX,
                                .node = thole_reader_fetch(reader->reader)->view.node,
                                .begin_ns = now_ns, .hold_due_ns = now_ns + HOLD_LOOK_NS};
    if (watch->due_ns == UINT64_MAX || !ask_status(reader->client, watch->node, &status)) {
        return;
    }
    const struct report *report = backup_source_report(reader->client, watch->node, REPORT_ALL);
    if (report == nullptr) {
        return;
    }
    uint64_t retention_bytes = report_number_or(report, REPORT_log_retention_in_force,
                                                report_number(report, REPORT_log_retention_bytes));
    uint64_t kept_bytes =
        min_u64(retention_bytes, report_number_or(report, REPORT_log_room_bytes, UINT64_MAX));
    uint64_t wait_ns = report_number(report, REPORT_log_age_in_force) / AGE_SHARE;
    watch->has_answered = true;
    watch->term = status.term;
    watch->commit_index = status.commit_index;
    watch->written_pages = report_number(report, REPORT_log_write_pages);
    watch->entry_count = count_entries(report);
    watch->growth_bytes_max =
        retention_bytes != 0 ? min_u64(kept_bytes / RETENTION_SHARE, GROWTH_BYTES_MAX) : UINT64_MAX;
    watch->aged_ns = wait_ns != 0 && wait_ns < every_ns ? now_ns + wait_ns : UINT64_MAX;
    watch->due_ns =
        retention_bytes != 0 ? watch->due_ns : min_u64(watch->aged_ns, watch->hold_due_ns);
}

/* Without the node's count of pages, the bound by the entries decides. That count lacks the entries
 * that were in flight when the round began, so they count as full ones. */
static bool has_grown(const struct log_watch *watch, struct thole *client, uint64_t commit_index)
{
    const uint64_t committed_count = commit_index - watch->commit_index;
    if (committed_count < watch->growth_bytes_max / ENTRY_BYTES_MAX) {
        return false;
    }
    const struct report *report = backup_source_report(client, watch->node, REPORT_ALL);
    const uint64_t pages = report != nullptr ? report_number(report, REPORT_log_write_pages) : 0;
    if (pages <= watch->written_pages) {
        return true;
    }
    const uint64_t older_count =
        committed_count - min_u64(count_entries(report) - watch->entry_count, committed_count);
    return pages - watch->written_pages + older_count * ENTRY_PAGES_MAX >=
           watch->growth_bytes_max / PAGE_BYTES;
}

/* A wait that is older than the last round is for another archiver. */
static bool
is_awaited(struct log_watch *watch, struct thole *client, uint8_t leader, uint64_t now_ns)
{
    if (now_ns < watch->hold_due_ns) {
        return false;
    }
    watch->hold_due_ns = now_ns + HOLD_LOOK_NS;
    const struct report *report = backup_source_report(client, leader, REPORT_FACTS);
    uint64_t waited_ns = report != nullptr ? report_number_or(report, REPORT_hold_waited_ns, 0) : 0;
    return waited_ns != 0 && waited_ns < clock_now_ns() - watch->begin_ns;
}

bool log_watch_is_urgent(struct log_watch *watch, struct thole *client, uint64_t offset)
{
    uint64_t now_ns = clock_now_ns();
    struct wire_status_reply status;
    if (now_ns < watch->due_ns) {
        return false;
    }
    bool is_near = watch->growth_bytes_max != UINT64_MAX || now_ns >= watch->aged_ns;
    watch->due_ns = is_near ? now_ns + LOOK_NS : min_u64(watch->aged_ns, now_ns + HOLD_LOOK_NS);
    if (!watch->has_answered || !ask_status(client, watch->node, &status) ||
        status.term != watch->term || status.leader == 0) {
        return true;
    }
    return status.end_offset > offset &&
           (now_ns >= watch->aged_ns || has_grown(watch, client, status.commit_index) ||
            is_awaited(watch, client, status.leader, now_ns));
}
