/* open_log.c: recover the log, rebuild the replicated state, start the core. */
#include "engine/replica/store/store_internal.h"

#include <errno.h>

/* The nodes of the configuration file are the voters. Only the own store id is known. A node whose
 * file lists too many can only join a cluster, so it has no configuration. */
static struct raft_configuration file_configuration(const struct replica *r)
{
    struct raft_configuration configuration = {0};
    configuration.voters = r->config.node_count <= VOTERS_MAX ? replica_listed_nodes(r) : 0;
    for (raft_set rest = configuration.voters; rest != 0; rest &= rest - 1) {
        uint8_t id = set_first(rest);
        configuration.members[configuration.member_count++] =
            (struct raft_member){.id = id, .store = id == r->config.self ? r->found.store : 0};
    }
    return configuration;
}

/* Begin the log in memory at its start. A snapshot, if there is one, replaces the configuration. */
static struct replicated_origin
begin_log(struct replica *r, const struct log_start *start, bool incomplete)
{
    const struct log_disk disk = {.ring_bytes = r->found.ring_bytes,
                                  .segment_count = r->found.ring_bytes / r->found.segment_bytes};
    log_begin(&r->log, start, disk);
    terms_init(r->store->recovered_terms, start->last);
    r->context.commit_position = start->position;
    r->context.committed_offset = start->offset;
    r->context.applied_index = start->last.index;
    r->begun = true;
    replica_checkpoints_begin(r);
    return (struct replicated_origin){
        .start = *start,
        .configuration = file_configuration(r),
        .ring_bytes = r->found.ring_bytes,
        .segment_bytes = r->found.segment_bytes,
        .incomplete = incomplete,
    };
}

/* Without a snapshot: nothing was trimmed. */
static void begin_untrimmed(struct replica *r)
{
    struct replicated_origin origin = begin_log(r, &r->found.start, r->found.start_incomplete);
    replicated_begin(&r->replicated, &origin);
}

static void
visit_snapshot(void *context, const struct log_start *start, const void *bytes, uint32_t count)
{
    struct replica *r = context;
    ASSERT(start->position == r->found.start.position);
    struct replicated_origin origin = begin_log(r, &r->found.start, r->found.start_incomplete);
    bool good = replicated_begin_snapshot(&r->replicated, &origin, bytes, count);
    ASSERT(good); /* Its checksum is right, so a replica encoded it. */
}

static void visit_checkpoint(void *context,
                             const struct entry_header *last,
                             const uint8_t *bytes,
                             uint32_t count)
{
    struct replica *r = context;
    if (!r->begun) {
        begin_untrimmed(r);
    }
    replica_restore_checkpoint(r, last, bytes, count);
}

static void visit_entry(void *context, const uint8_t *entry)
{
    struct replica *r = context;
    const struct entry_header *header = entry_header_of(entry);
    if (!r->begun) {
        begin_untrimmed(r);
    }
    if (header->kind == ENTRY_POSITIONS) { /* There is room for one that is not applied. */
        replica_apply(r, header->commit_index);
    }
    log_append(&r->log, header, false);
    replicated_append(&r->replicated, entry, nullptr);
    if (header->commit_index > r->replicated.applied_index) {
        replica_apply(r, header->commit_index);
    }
    terms_append(r->store->recovered_terms, r->log.last);
}

/* The core, the log in memory and the disk have the same entries. */
static void begin_writing(struct replica *r)
{
    r->store->reported_durable = wal_durable(r->wal);
    r->store->reported_start = wal_start_durable(r->wal);
    r->store->write_first = r->log.last.index + 1;
    r->store->write_last = r->log.last.index;
    replicated_opened(&r->replicated, r->log.end_position);
}

static void start_core(struct replica *r, uint64_t now_ns)
{
    struct hard_state hard = wal_hard_durable(r->wal);
    struct raft_config config = {
        .self = r->config.self,
        .store = wal_store_id(r->wal),
        .incarnation = wal_incarnation(r->wal),
        .election_min_ns = r->config.election_min_ns,
        .election_max_ns = r->config.election_max_ns,
        .heartbeat_ns = r->config.heartbeat_ns,
        .disk_stall_ns = r->config.disk_stall_ns,
        .seed = r->config.seed ^ wal_incarnation(r->wal) << 32 ^ r->config.self,
    };
    struct raft_recovered recovered = {
        .hard = hard,
        .epoch = wal_epoch(r->wal),
        .start = r->log.start.last,
        .last = r->log.last,
        .commit_index = r->replicated.applied_index,
        .runs = r->store->recovered_terms->runs,
        .run_count = r->store->recovered_terms->run_count,
        .floor = r->store->recovered_terms->floor,
        .configuration = replicated_configuration(&r->replicated)->core,
    };
    const struct configuration *before = replicated_configuration_before(&r->replicated);
    /* Before the first entry the configuration file applies, which may have changed since. */
    if (before != nullptr && recovered.configuration.index > r->replicated.applied_index) {
        recovered.configuration_before = before->core;
    }
    raft_init(r->raft, &config, &recovered, now_ns);
    r->store->reported_hard = hard;
    begin_writing(r);
}

/* The first entry of a restored log has the first offset of its backup. Recovery expects that
 * offset in the superblock, so the entry waits for it. One change at a time is under way. */
bool replica_begin_at(void *replica, uint64_t offset)
{
    struct replica *r = replica;
    const uint64_t durable_offset = wal_start_durable(r->wal).offset;
    ASSERT(r->log.last.index == 0);
    if (offset != durable_offset && offset < LAYOUT_POSITION_LIMIT && wal_is_idle(r->wal)) {
        r->found.start.offset = offset;
        wal_trim(r->wal, &r->found.start);
        begin_untrimmed(r);
        replicated_opened(&r->replicated, r->log.end_position);
    }
    return offset == durable_offset && offset == r->log.start.offset;
}

void replica_log_replace(struct replica *r, const struct wal_snapshot *snapshot)
{
    struct replicated_origin origin = begin_log(r, &snapshot->start, snapshot->incomplete);
    bool good =
        replicated_begin_snapshot(&r->replicated, &origin, snapshot->bytes, snapshot->byte_count);
    ASSERT(good); /* It has passed replicated_check_snapshot(). */
    begin_writing(r);
    replica_peers_update(r);
}

/* Below LEVEL_MEMBERS only the configuration file has the addresses of the members. A node that has
 * joined passes such configurations, too, but is not in them. */
static int check_member_addresses(const struct replica *r, struct fault *fault)
{
    const struct raft_configuration *last = &replicated_configuration(&r->replicated)->core;
    raft_set missing = configuration_members(last) & ~replica_listed_nodes(r);
    uint32_t slot = configuration_slot(last, r->config.self);
    bool is_member = slot < last->member_count && last->members[slot].store == r->found.store;
    if (missing == 0 || configuration_level(last) >= LEVEL_MEMBERS || !is_member) {
        return 0;
    }
    fault_set(fault, FAULT_USAGE,
              "node %u is one of the members of this log's cluster and not in the "
              "configuration: add its [node %u] section",
              set_first(missing), set_first(missing));
    return -EINVAL;
}

/* A log is read more than once if it is damaged. */
static struct recover_visitor begin_visit(struct replica *r)
{
    r->begun = false;
    return (struct recover_visitor){.entry = visit_entry,
                                    .snapshot = visit_snapshot,
                                    .checkpoint = visit_checkpoint,
                                    .context = r};
}

/* Only the sole voter may give up durable entries. Its file may lack the other voters, so the log
 * is read first. */
int replica_log_check_discard(struct replica *r, struct fault *fault)
{
    const struct recover_visitor visitor = begin_visit(r);
    int result = wal_examine(r->wal, &visitor, &r->found, fault);
    return result != 0 ? result : replica_check_discard(r, fault);
}

/* If recovery has just read the whole log, the first pass can wait. */
static void begin_scrub(struct replica *r)
{
    uint64_t wait_ns = r->found.checkpoint_index == 0 ? r->config.scrub_every_ns : 0;
    scrub_begin(&r->scrub, r->context.now_ns + wait_ns, r->config.scrub_every_ns,
                r->config.scrub_bytes_per_s);
}

int replica_log_open(struct replica *r, enum wal_accept accept, struct fault *fault)
{
    ASSERT(!r->opened);
    struct recover_visitor visitor = begin_visit(r);
    if (accept == WAL_WITH_THRESHOLD && r->repair.log_repair.found.checkpoint_index == 0) {
        visitor.checkpoint = nullptr; /* The repair may have given up an entry below it. */
    }
    int result = wal_open(r->wal, accept, &visitor, &r->found, fault);
    replica_members_recovered(r);
    replica_watch_damage(r);
    if (result != 0) {
        return result;
    }
    if (!r->begun) {
        begin_untrimmed(r);
    }
    ASSERT(r->log.last.index == r->found.last.index);
    ASSERT(r->log.end_position == r->found.end_position);
    if (check_member_addresses(r, fault) != 0) {
        return -EINVAL;
    }
    /* No later entry says that the last configuration is committed, but the superblock may. */
    if (replicated_configuration(&r->replicated)->core.index ==
        replica_kept_members(r)->committed_index) {
        replica_apply(r, replica_kept_members(r)->committed_index);
    }
    start_core(r, r->context.now_ns);
    replica_identify(r, wal_store_id(r->wal), wal_incarnation(r->wal));
    replica_health_begin(r);
    replica_count_snapshots(r);
    begin_scrub(r);
    replica_members_begin(r);
    r->opened = true;
    replica_peers_update(r);
    r->context.repairing = false;
    r->context.leader = raft_leader(r->raft);
    replica_follow_disk(r);
    return 0;
}
