/* reports.c: what the peers report about themselves, and the query for it.
 *
 * A node asks as a client would, with STATUS and STATS, which every version answers. It
 * asks each incarnation of a peer at least once, to find a version that is too old. A report of a
 * feature level is valid for a limited time and for one incarnation, because a node may restart
 * with another version.
 *
 * Each part says whose reports it needs now. One timer asks these peers, so no peer gets more than
 * one query in a heartbeat interval.
 */
#include "engine/replica/members/members_internal.h"

#include "engine/base/min_max.h"

const struct peer_report *replica_peer_report(const struct replica *r, uint8_t peer)
{
    ASSERT(peer != r->config.self);
    return &r->members->reports[peer];
}

static bool has_reported(const struct replica *r, uint8_t peer, uint64_t within_ns)
{
    const struct peer_report *report = replica_peer_report(r, peer);
    return report->received_ns != 0 && r->context.now_ns - report->received_ns <= within_ns &&
           report->incarnation >= r->members->peer_incarnations[peer];
}

uint32_t replica_peer_level(const struct replica *r, uint8_t peer)
{
    bool is_valid = has_reported(r, peer, 2 * r->config.election_max_ns);
    return is_valid ? replica_peer_report(r, peer)->level_newest : 0;
}

/* Reports are renewed when half of the time for which they are valid has passed. */
static raft_set stale_peers(const struct replica *r)
{
    raft_set stale = 0;
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        uint8_t peer = r->context.peers[i].id;
        stale |= has_reported(r, peer, r->config.election_max_ns) ? 0 : set_of(peer);
    }
    return stale;
}

raft_set replica_require_reports(struct replica *r, raft_set peers)
{
    raft_set reported = 0;
    for (raft_set rest = peers; rest != 0; rest &= rest - 1) {
        uint8_t peer = set_first(rest);
        reported |= has_reported(r, peer, r->config.election_max_ns) ? set_of(peer) : 0;
    }
    r->members->queries.wanted_ns = r->context.now_ns + 2 * r->config.election_max_ns;
    return reported;
}

raft_set replica_renewals_wanted(const struct replica *r)
{
    bool is_required = r->context.now_ns < r->members->queries.wanted_ns;
    bool is_founding = UNLIKELY(!raft_bootstrapped(r->raft)) && raft_last(r->raft).index == 0 &&
                       !raft_is_joining(r->raft);
    return is_required || is_founding ? stale_peers(r) : 0;
}

raft_set replica_too_old_peers(const struct replica *r)
{
    return r->members->queries.too_old;
}

raft_set replica_leader_wanted(const struct replica *r, uint64_t since_ns)
{
    uint8_t leader = r->context.leader;
    bool is_wanted = UNLIKELY(r->members->reports[leader].received_ns < since_ns) &&
                     replica_peer_slot(r, leader) < r->context.peer_count;
    return is_wanted ? set_of(leader) : 0;
}

bool replica_peer_lifeline(const struct replica *r, uint8_t peer, struct nic_address *address)
{
    *address = replica_peer_report(r, peer)->lifeline;
    return replica_peer_report(r, peer)->received_ns != 0;
}

/* ---- Queries. ---- */

void replica_send_query(struct replica *r,
                        struct wire_frame *request,
                        uint64_t token,
                        struct nic_address address)
{
    r->members->queries.timeout_ns = r->context.now_ns + r->config.election_max_ns;
    struct wire_header header = r->context.header;
    header.kind = request->header.kind;
    header.from = 0; /* A client. */
    header.to = request->header.to;
    header.token = token;
    request->header = header;
    outbox_put(&r->outbox, address, request);
}

void replica_query_at(struct replica *r, struct wire_frame *request, struct nic_address address)
{
    replica_send_query(r, request, ++r->members->queries.token, address);
}

uint64_t replica_query_deadline_ns(const struct replica *r, raft_set wanted)
{
    return wanted != 0 ? r->members->queries.query_ns : UINT64_MAX;
}

uint32_t replica_query_peers(struct replica *r, raft_set wanted)
{
    if (LIKELY(r->context.now_ns < replica_query_deadline_ns(r, wanted))) {
        return 0;
    }
    r->members->queries.query_ns = r->context.now_ns + r->config.heartbeat_ns;
    uint64_t token = ++r->members->queries.token;
    for (raft_set rest = wanted; rest != 0; rest &= rest - 1) {
        uint8_t peer = set_first(rest);
        ASSERT(replica_peer_slot(r, peer) < r->context.peer_count);
        struct nic_address address = r->members->addresses[peer].current;
        struct wire_frame status = {.header = {.kind = WIRE_STATUS, .to = peer}};
        struct wire_frame stats = {.header = {.kind = WIRE_STATS, .to = peer}};
        replica_send_query(r, &status, token, address);
        replica_send_query(r, &stats, token, address);
    }
    return 2 * set_count(wanted);
}

/* ---- Replies. ---- */

bool replica_decode_reply(struct replica *r,
                          const struct nic_frame *received,
                          struct wire_frame *reply)
{
    if (LIKELY(r->context.now_ns >= r->members->queries.timeout_ns) ||
        !wire_looks_like_client_reply(received->data, received->bytes)) {
        return false;
    }
    const struct wire_self client = {
        .cluster = r->self.cluster,
        .group = r->self.group,
        .incarnation = r->self.incarnation,
    };
    struct wire_counters ignored = {0}; /* replica_decode() counts frames that are no reply. */
    if (wire_receive(&client, received, reply, &ignored) != WIRE_DROP_ok) {
        return false;
    }
    uint8_t kind = reply->header.kind;
    bool is_report = kind == WIRE_STATUS_REPLY || kind == WIRE_STATS_REPLY;
    if (reply->header.token > r->members->queries.token) {
        bool is_of_path = reply->header.token - PATH_TOKEN_FIRST < r->members->paths.step_count;
        return is_of_path && (is_report || kind == WIRE_PATH_REPLY);
    }
    return kind == WIRE_MEMBERS_REPLY || (is_report && r->opened);
}

/* The first reply has all of these facts. */
static void read_stats(const struct wire_frame *stats, struct peer_report *report)
{
    struct report facts = {0};
    report_receive(&facts, stats, nullptr);
    uint64_t level = report_number_or(&facts, REPORT_level_known, LEVEL_FIRST);
    level = max_u64(level, LEVEL_FIRST);
    report->incarnation = stats->header.from_incarnation;
    report->level_newest = level < UINT32_MAX ? (uint32_t)level : UINT32_MAX;
    report->may_lead = report_number_or(&facts, REPORT_unfit, FITNESS_FIT) == FITNESS_FIT;
    report->file_retention_bytes = report_number_or(&facts, REPORT_log_retention_bytes, 0);
    report->retention_bytes = report_number_or(&facts, REPORT_log_retention_in_force, 0);
    report->file_age_ns = report_number_or(&facts, REPORT_log_age_ns, 0);
    report->start_index = report_number_or(&facts, REPORT_log_start_index, 0);
    report->trim_index = report_number_or(&facts, REPORT_log_trim_index, 0);
    report->ring_bytes = report_number_or(&facts, REPORT_log_ring_bytes, 0);
    report->segment_bytes = report_number_or(&facts, REPORT_log_segment_bytes, 0);
    report->lifeline = report_lifeline(&facts);
}

void replica_report_receive(struct replica *r, const struct wire_frame *reply)
{
    const struct wire_header *header = &reply->header;
    struct peer_report *report = &r->members->reports[header->from];
    if (report->store != header->from_store) {
        *report = (struct peer_report){.voters = report->voters, .store = header->from_store};
    }
    if (header->kind == WIRE_STATUS_REPLY) {
        return;
    }
    ASSERT(header->kind == WIRE_STATS_REPLY);
    report->received_ns = r->context.now_ns;
    report->was_leader = header->from == raft_leader(r->raft);
    read_stats(reply, report);
    r->members->queries.too_old &= ~set_of(header->from);
    r->members->queries.too_old |= report->level_newest < LEVEL_SERVED ? set_of(header->from) : 0;
}
