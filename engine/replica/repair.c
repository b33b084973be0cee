/* repair.c: a replica while its log is damaged.
 *
 * It has no Raft core, so it neither votes nor appends nor serves reads. It requests the missing
 * entries from its peers (engine/replica/repair/repair.h), answers their requests, and reports its
 * state in STATUS. If no peer can supply an entry, the log is truncated there, and the node gets a
 * vote threshold. Then the log is opened, and replica_poll() comes here no more.
 */
#include "engine/replica/internal.h"

#include <errno.h>

int replica_repair_begin(struct replica *r, struct fault *fault)
{
    /* A torn write gives no reason to doubt the entries below the checkpoint. Damage does. */
    bool may_be_torn = r->found.kind == RECOVER_SUSPECT;
    const struct log_repair_config config = {
        .disk = r->disk,
        .cluster = r->config.cluster,
        .node = r->config.self,
        .buffer = wal_recover_buffer(r->wal),
        .checkpoint_buffer = may_be_torn ? wal_checkpoint_buffer(r->wal) : nullptr,
    };
    int result = repair_begin(&r->repair, &config, fault);
    if (result == 0) {
        r->context.repairing = true;
        r->context.repair_term = r->repair.log_repair.found.hard.term;
        replica_identify(r, r->repair.log_repair.found.store, r->repair.log_repair.incarnation);
    }
    return result;
}

bool replica_may_repair(const struct replica *r)
{
    return r->context.peer_count > 0 && !recover_is_whole(&r->found) && !r->found.beyond_repair;
}

void replica_repair_progress(const struct replica *r, struct replica_repair *progress)
{
    const struct repair *repair = &r->repair;
    *progress = (struct replica_repair){
        .active = repair->active,
        .entries = repair->log_repair.entries_restored,
        .waits_for = repair->active ? repair->requester.waits_for : 0,
        .what = repair->log_repair.found.what,
        .suspect = repair->log_repair.found.kind == RECOVER_SUSPECT,
        .last_index = repair->log_repair.found.last.index,
    };
    if (repair->active && repair->log_repair.state == LOG_REPAIR_WANTS) {
        progress->wanted = repair->log_repair.want.id;
    }
}

static void receive(struct replica *r, const struct nic_frame *received)
{
    struct wire_frame frame;
    if (replica_receive_reply(r, received) || !replica_decode(r, received, &frame)) {
        return;
    }
    if (frame.header.from != 0 && replica_is_diverged(r)) { /* A repair would mix the histories. */
        r->counters.frames_dropped++;
        return;
    }
    /* Another log may have an entry of the same term and index. */
    bool is_reply =
        frame.header.kind == WIRE_REPAIR_ENTRY || frame.header.kind == WIRE_REPAIR_REPLY;
    if (is_reply &&
        !replica_knows(r, (struct raft_member){frame.header.from, frame.header.from_store})) {
        r->counters.frames_dropped++;
        return;
    }
    switch (frame.header.kind) {
    case WIRE_REPAIR_REQUEST:
        repair_answer(&r->repair, &r->context, &frame, received->from);
        return;
    case WIRE_REPAIR_ENTRY:
        if (r->failed == 0) {
            r->failed = repair_receive(&r->repair, &r->context, &frame, &r->fault);
        }
        return;
    case WIRE_REPAIR_REPLY:
        repair_refused(&r->repair, &r->context, &frame);
        return;
    case WIRE_STATUS:
        replica_answer_status(r, &frame, received->from);
        return;
    case WIRE_STATS:
        replica_answer_stats(r, &frame, received->from);
        return;
    case WIRE_MEMBERS:
        replica_answer_members(r, &frame, received->from);
        return;
    default: /* Without a core nothing else can be answered. */
        r->counters.frames_dropped++;
        return;
    }
}

uint32_t replica_repair_poll(struct replica *r)
{
    struct nic_frame frames[RX_BURST_MAX];
    r->repair.answered = 0;
    uint32_t count = nic_rx_burst(r->nic, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        receive(r, &frames[i]);
    }
    (void)outbox_flush(&r->outbox); /* Now, because opening the log may take long. */
    if (count > 0) {
        nic_rx_release(r->nic, frames, count);
    }
    if (r->failed == 0) { /* The replies to peers were read from the disk. */
        r->failed = disk_check(r->disk, &r->fault);
    }
    if (r->failed != 0) {
        return count;
    }
    if (r->repair.log_repair.state != LOG_REPAIR_WANTS) {
        bool whole = r->repair.log_repair.state == LOG_REPAIR_WHOLE;
        r->failed = replica_log_open(r, whole ? WAL_WHOLE : WAL_WITH_THRESHOLD, &r->fault);
        r->repair.active = r->failed != 0;
        return count + 1;
    }
    count += replica_discovery_poll(r);
    count += repair_send_requests(&r->repair, &r->context);
    (void)outbox_flush(&r->outbox);
    return count;
}
