/* status.c: what a replica reports about itself: its status, and its facts for STATS. */
#include "engine/replica/status/status_internal.h"

#include "storage/layout/segment.h"

#include "engine/keys/key_text.h"
#include "engine/keys/port_keys.h"

#include <stdio.h>
#include <string.h>

static void status_during_repair(const struct replica *r, struct replica_status *status)
{
    const struct recovery *found = &r->repair.log_repair.found;
    *status = (struct replica_status){
        .id = r->config.self,
        .role = RAFT_FOLLOWER,
        .leader = RAFT_NO_NODE,
        .term = found->hard.term,
        .durable_index = found->last.index,
        .last_index = found->last.index,
        .epoch = found->epoch,
        .incarnation = r->repair.log_repair.incarnation,
        .store = found->store,
        .log_start_offset = found->start.offset,
        .log_end_offset = found->start.offset,
        .log_start_position = found->start.position,
        .log_durable_position = found->end_position,
        .commit_position = found->start.position,
        .durable = r->disk->durable,
        .failed = r->failed,
    };
}

void replica_status(const struct replica *r, struct replica_status *status)
{
    if (r->repair.active) {
        status_during_repair(r, status);
        return;
    }
    struct wal_durable durable = wal_durable(r->wal);
    *status = (struct replica_status){
        .id = r->config.self,
        .role = raft_role(r->raft),
        .leader = raft_leader(r->raft),
        .term = raft_term(r->raft),
        .commit_index = raft_commit_index(r->raft),
        .durable_index = durable.index,
        .last_index = raft_last(r->raft).index,
        .epoch = wal_epoch(r->wal),
        .incarnation = wal_incarnation(r->wal),
        .store = wal_store_id(r->wal),
        .log_start_offset = r->log.start.offset,
        .log_end_offset = r->context.committed_offset,
        .log_start_position = r->log.start.position,
        .log_durable_position = durable.position,
        .commit_position = r->context.commit_position,
        .durable = r->disk->durable,
        .accepts_proposals = raft_accepts_proposals(r->raft),
        .is_waiting = replica_is_waiting(r),
        .is_removed = raft_is_removed(r->raft),
        .is_superseded = replica_is_superseded(r),
        .level = replicated_level(&r->replicated),
        .vote_threshold = raft_vote_threshold(r->raft),
        .failed = r->failed,
    };
}

/* Write a set of nodes: "2,3" or "none". */
static void write_set(char text[STATS_TEXT_MAX + 1], raft_set nodes)
{
    (void)snprintf(text, STATS_TEXT_MAX + 1, "none");
    uint32_t at = 0;
    for (uint32_t id = 1; id <= NODE_ID_MAX && at < STATS_TEXT_MAX - 3; id++) {
        if (set_has(nodes, (uint8_t)id)) {
            at += (uint32_t)snprintf(text + at, STATS_TEXT_MAX + 1 - at, "%s%u", at == 0 ? "" : ",",
                                     id);
        }
    }
}

/* Write an address: "127.0.0.1:7013", or "none" if it is unknown. */
static const char *write_address(char text[NIC_ADDRESS_BYTES], struct nic_address address)
{
    return address.port != 0 ? nic_address_text(address, text)
                             : memcpy(text, "none", sizeof "none");
}

/* Write which peer sent from another address than the configured one, and from where. */
static void write_elsewhere(char text[STATS_TEXT_MAX + 1], const struct replica *r)
{
    struct nic_address address;
    char address_text[NIC_ADDRESS_BYTES];
    uint8_t peer = replica_peer_elsewhere(r, &address);
    (void)snprintf(text, STATS_TEXT_MAX + 1, "none");
    if (peer != 0) {
        (void)snprintf(text, STATS_TEXT_MAX + 1, "%u %s", peer,
                       write_address(address_text, address));
    }
}

/* Add a fact, and return the buffer for its text. A fact without a text has a value. */
static char *add_fact(struct replica_facts *facts, const char *name, uint64_t value)
{
    ASSERT(facts->count < REPLICA_FACTS_MAX);
    char *own = facts->names[facts->count];
    char *text = facts->texts[facts->count];
    (void)snprintf(own, STATS_NAME_MAX + 1, "%s", name);
    text[0] = '\0';
    facts->items[facts->count++] = (struct wire_item){
        .name = own,
        .text = text,
        .name_bytes = (uint32_t)strlen(own),
        .value = value,
        .kind = WIRE_ITEM_FACT,
    };
    return text;
}

/* `thole member replace` needs these to continue after it has removed the old node. */
static void add_departures(const struct replica *r, struct replica_facts *facts)
{
    const struct configuration *known = r->replicated.configurations;
    raft_set voters = 0;
    raft_set learners = 0;
    for (uint32_t i = 1; r->opened && i < r->replicated.configuration_count; i++) {
        const struct raft_configuration *before = &known[i - 1].core;
        raft_set left = configuration_members(before) & ~configuration_members(&known[i].core);
        voters = (voters & ~left) | (left & ~before->learners);
        learners = (learners & ~left) | (left & before->learners);
    }
    (void)add_fact(facts, CONFIGURATION_LEFT_VOTERS_FACT, voters);
    (void)add_fact(facts, CONFIGURATION_LEFT_LEARNERS_FACT, learners);
}

/* `thole check` compares these between the nodes. */
static void add_key_facts(const struct nic *nic, struct replica_facts *facts)
{
    const struct seal_facts keys = seal_facts(nic);
    (void)add_fact(facts, KEYS_FINGERPRINT_FACT, keys.fingerprint);
    (void)snprintf(add_fact(facts, KEYS_SEND_FACT, 0), STATS_TEXT_MAX + 1, "%s",
                   port_keys_mode(nic));
    (void)snprintf(add_fact(facts, KEYS_ACCEPT_FACT, 0), STATS_TEXT_MAX + 1, "%s",
                   key_role_names[keys.plain_role]);
    if (keys.is_outdated) { /* Otherwise the room in the first reply goes to an address. */
        (void)add_fact(facts, KEYS_OUTDATED_FACT, 1);
    }
}

static void add_plain_sender(const struct nic *nic, struct replica_facts *facts)
{
    const struct nic_address sender = seal_facts(nic).plain_sender;
    char *text = add_fact(facts, KEYS_SENDER_FACT, 0);
    if (sender.port != 0) {
        (void)write_address(text, sender);
    } else {
        (void)snprintf(text, STATS_TEXT_MAX + 1, "none");
    }
}

static void add_time_facts(const struct replica *r, struct replica_facts *facts)
{
    const struct clock_report report = replica_clock_report(r);
    (void)add_fact(facts, "log.age_in_force", replica_age_in_force(r));
    (void)add_fact(facts, "time.ahead_ns", report.ahead_ns);
    write_set(add_fact(facts, "time.differing", 0), report.differing);
}

/* Peers, clients and the commands up to version 0.3.0 read only the first reply, and take a missing
 * fact for its default. These facts need less than 950 of its bytes, with the longest texts. */
static void add_first_reply_facts(const struct replica *r, struct replica_facts *facts)
{
    uint64_t used = r->found.end_position - r->found.start.position;
    if (r->opened) {
        used = r->log.end_position - wal_start_durable(r->wal).position;
    }
    raft_set unheard = r->opened ? raft_silent_members(r->raft, 2 * r->config.election_max_ns) : 0;
    uint64_t reserve_bytes = r->opened ? sessions_reserve_bytes(&r->replicated.sessions) : 0;
    (void)add_fact(facts, "log.room_bytes",
                   segment_room_bytes(r->found.ring_bytes) - reserve_bytes);
    (void)add_fact(facts, "log.used_bytes", used);
    (void)add_fact(facts, REPLICA_RETENTION_FACT, r->config.retention_bytes);
    (void)add_fact(facts, REPLICA_IN_FORCE_FACT, replica_retention_in_force(r));
    if (r->config.retention_age_ns != 0) {
        (void)add_fact(facts, REPLICA_AGE_FACT, r->config.retention_age_ns);
    }
    (void)add_fact(facts, REPLICA_START_FACT,
                   r->opened ? r->log.start.last.index : r->found.start.last.index);
    (void)add_fact(facts, REPLICA_TRIM_FACT, replica_requested_trim_index(r));
    (void)add_fact(facts, REPLICA_RING_FACT, r->found.ring_bytes);
    (void)add_fact(facts, REPLICA_SEGMENT_FACT, r->found.segment_bytes);
    write_set(add_fact(facts, "peers.unheard", 0), unheard);
    write_elsewhere(add_fact(facts, "peers.elsewhere", 0), r);
    /* After a restart it may be unknown whether the newest configuration is committed. If it names
     * another level, report no level instead of the earlier one. */
    uint32_t level = r->opened ? replicated_level(&r->replicated) : 0;
    bool is_known = level != 0 && level == replicated_last_level(&r->replicated);
    (void)add_fact(facts, "level", is_known ? level : 0);
    (void)add_fact(facts, LEVEL_KNOWN_FACT, replica_level_newest(r));
    (void)add_fact(facts, FITNESS_FACT, r->fitness);
    if (r->config.scrub_bytes_per_s == 0 && r->disk->durable) {
        (void)add_fact(facts, "scrub.off", 1);
    }
    if (seal_is_layer(r->nic)) {
        add_key_facts(r->nic, facts);
    }
    if (r->config.group_count > 1) {
        (void)add_fact(facts, "groups", r->config.group_count);
    }
    add_time_facts(r, facts);
}

void replica_fill_facts(const struct replica *r, struct replica_facts *facts)
{
    facts->count = 0;
    add_first_reply_facts(r, facts);
    facts->first_reply_count = facts->count;
    /* Older commands compare only the addresses that they get. */
    for (uint32_t i = 0; i < r->config.node_count; i++) {
        const struct replica_node *node = &r->config.nodes[i];
        char name[STATS_NAME_MAX + 1];
        (void)snprintf(name, sizeof name, "address.%u", node->id);
        (void)write_address(add_fact(facts, name, 0), replica_address_of(r, node->id));
    }
    add_departures(r, facts);
    if (seal_is_layer(r->nic)) {
        add_plain_sender(r->nic, facts);
    }
    for (uint32_t i = 0; i < facts->count; i++) {
        facts->items[i].text_bytes = (uint32_t)strlen(facts->items[i].text);
    }
    for (uint32_t i = 0; i < r->config.fact_count; i++) {
        facts->items[facts->count++] = r->config.facts[i];
    }
}

const struct recovery *replica_found(const struct replica *r)
{
    return &r->found;
}

const struct fault *replica_fault(const struct replica *r)
{
    return r->fault.code != 0 ? &r->fault : NULL;
}

raft_set replica_low_mtu_peers(const struct replica *r)
{
    raft_set low_mtu_peers = 0;
    for (uint32_t i = 0; i < r->context.peer_count && raft_is_leader(r->raft); i++) {
        low_mtu_peers |= stream_out_has_low_mtu(&r->outs[i]) ? set_of(r->outs[i].peer) : 0;
    }
    return low_mtu_peers;
}

const struct replica_counters *replica_counters(const struct replica *r)
{
    return &r->counters;
}

const struct wire_counters *replica_wire_counters(const struct replica *r)
{
    return &r->wire_counters;
}

const struct raft *replica_raft(const struct replica *r)
{
    return r->raft;
}

void replica_sessions(const struct replica *r, struct replica_sessions *sessions)
{
    *sessions = (struct replica_sessions){
        .applied_index = r->replicated.applied_index,
        .invalid_notes = r->replicated.sessions.invalid_notes,
        .tails_rebuilt = r->replicated.sessions.tails_rebuilt,
        .reserve_bytes = sessions_reserve_bytes(&r->replicated.sessions),
        .count = session_table_count(r->replicated.sessions.committed),
    };
}

uint32_t replica_sessions_encode(const struct replica *r, uint8_t *bytes)
{
    _Static_assert(SESSIONS_BYTES_MAX == REPLICA_SESSIONS_BYTES_MAX, "the table fits");
    return sessions_encode(&r->replicated.sessions, bytes);
}
