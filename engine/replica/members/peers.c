/* peers.c: which nodes are this replica's peers, and where they are.
 *
 * The peers are the other members of the newest configuration that is known. Each has a stream.
 *
 * Up to three sources name the address of a node: the configuration file, the replicated
 * configuration, and a report of a newer one. Any of them may be outdated: the file after `thole
 * member move`, the log after all nodes were started with a new file. So a node's frames are
 * accepted from each of these addresses, and frames to it go to the one from which it is heard.
 * While the log is damaged, the superblock is a fourth source.
 *
 * A NAT gives a node's frames yet another source. With keys, such a source stands for one of these
 * addresses while the same running node answers at both. It never becomes the node's address.
 */
#include "engine/replica/members/members_internal.h"

#include "engine/base/crc.h"
#include "engine/config/config.h"
#include "engine/seal/seal.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

const struct raft_report *replica_newer_report(const struct replica *r)
{
    const struct raft_report *report = &r->members->discovery.report;
    if (LIKELY(report->configuration.member_count == 0) || (r->opened && raft_is_leader(r->raft))) {
        return nullptr;
    }
    /* The report of the same configuration shows that a damaged log has lost no newer one. */
    uint64_t index = r->begun ? replicated_configuration(&r->replicated)->core.index : 0;
    return report->configuration.index > index || !r->opened ? report : nullptr;
}

void replica_listed_text(const struct replica *r, uint8_t node, char text[MEMBER_ADDRESS_BYTES])
{
    text[0] = '\0';
    for (uint32_t i = 0; i < r->config.node_count; i++) {
        const struct replica_node *listed = &r->config.nodes[i];
        if (listed->id == node && listed->text != nullptr && listed->text[0] != '\0') {
            (void)snprintf(text, MEMBER_ADDRESS_BYTES, "%s", listed->text);
        } else if (listed->id == node) {
            (void)nic_address_text(listed->address, text);
        }
    }
}

static bool is_listed_text(const struct replica *r, uint8_t node, const char *text)
{
    char listed[MEMBER_ADDRESS_BYTES];
    replica_listed_text(r, node, listed);
    return text[0] != '\0' && strcmp(listed, text) == 0;
}

/* The replicated address of a node. One whose removal is not committed may still lead. */
static const char *member_text(const struct replica *r, uint8_t node)
{
    if (!r->begun) {
        return "";
    }
    const char *text = configuration_address(replicated_configuration(&r->replicated), node);
    const struct configuration *before = replicated_configuration_before(&r->replicated);
    return text[0] == '\0' && before != nullptr ? configuration_address(before, node) : text;
}

/* ---- Addresses. ---- */

struct nic_address replica_address_of(const struct replica *r, uint8_t node)
{
    return r->members->addresses[node].current;
}

static void use_address(struct replica *r, uint8_t node, struct nic_address address)
{
    struct node_addresses *addresses = &r->members->addresses[node];
    if (node == r->config.self || address.port == 0 ||
        nic_address_equal(addresses->current, address)) {
        return;
    }
    addresses->current = address;
    addresses->earlier_token = r->opened ? raft_token(r->raft) : 0;
    addresses->heard_ns = 0;
    addresses->doubted_ns = 0;
    r->self.peers |= set_of(node);
    uint32_t slot = replica_peer_slot(r, node);
    if (slot < r->context.peer_count) {
        r->context.peers[slot].address = address;
        r->outs[slot].address = address;
    }
}

/* A learner without a store id is whichever node answers. That must not be an earlier node with its
 * id, which still runs at an old address. */
static bool is_bound_to_address(const struct replica *r, uint8_t node)
{
    if (!r->opened || !raft_is_leader(r->raft)) {
        return false;
    }
    const struct raft_configuration *configuration = raft_configuration(r->raft);
    return UNLIKELY(set_has(configuration->learners, node)) &&
           configuration_store(configuration, node) == 0;
}

/* The address of the node for which the source of a frame stands; port 0: none. */
[[gnu::noinline]] static struct nic_address
address_behind(const struct replica *r, uint8_t node, struct nic_address source)
{
    const struct node_addresses *known = &r->members->addresses[node];
    bool is_bound = is_bound_to_address(r, node);
    const struct nic_address addresses[] = {is_bound ? known->member : known->current,
                                            known->member, known->listed, known->reported,
                                            known->kept};
    size_t count = is_bound ? 1 : sizeof addresses / sizeof addresses[0];
    for (size_t i = 0; i < count; i++) {
        if (nic_address_equal(addresses[i], source)) {
            return source;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (seal_is_same_node(r->nic, addresses[i], source)) {
            return addresses[i];
        }
    }
    return (struct nic_address){0};
}

bool replica_is_address_of(const struct replica *r, uint8_t node, struct nic_address address)
{
    return LIKELY(!is_bound_to_address(r, node) &&
                  nic_address_equal(r->members->addresses[node].current, address)) ||
           address_behind(r, node, address).port != 0;
}

bool replica_peer_is_heard(const struct replica *r, uint8_t node)
{
    uint64_t heard_ns = r->members->addresses[node].heard_ns;
    return heard_ns != 0 && r->context.now_ns - heard_ns < r->config.election_min_ns;
}

/* Whether a report names another store for the node than this log does. Both machines may run. */
static bool has_two_stores(const struct replica *r, uint8_t node)
{
    const struct raft_report *report = r->opened ? replica_newer_report(r) : nullptr;
    const uint64_t reported =
        report != nullptr ? configuration_store(&report->configuration, node) : 0;
    const uint64_t own = reported != 0 ? configuration_store(raft_configuration(r->raft), node) : 0;
    return own != 0 && own != reported;
}

/* A late frame from an old address must not divert the frames to a node that is heard. But of two
 * machines with one id, each needs replies, so the one that has sent last gets the frames. */
[[gnu::noinline]] static void
hear_elsewhere(struct replica *r, uint8_t node, struct nic_address source)
{
    struct node_addresses *addresses = &r->members->addresses[node];
    const struct nic_address address = address_behind(r, node, source);
    if (!nic_address_equal(addresses->current, address) && addresses->heard_ns != 0 &&
        r->context.now_ns - addresses->heard_ns < r->config.election_min_ns / 4 &&
        !has_two_stores(r, node)) {
        return;
    }
    use_address(r, node, address);
    addresses->heard_ns = r->context.now_ns;
}

void replica_peer_heard(struct replica *r, uint8_t node, struct nic_address address)
{
    struct node_addresses *addresses = &r->members->addresses[node];
    if (LIKELY(nic_address_equal(addresses->current, address))) {
        addresses->heard_ns = r->context.now_ns;
    } else {
        hear_elsewhere(r, node, address);
    }
}

/* A host name stays unresolved until replica_resolve_member(). */
static void update_member_address(struct replica *r, uint8_t node, const char *text)
{
    struct node_addresses *addresses = &r->members->addresses[node];
    uint32_t text_crc = crc32c(0, text, strlen(text));
    bool is_added = !set_has(r->members->addressed, node);
    if (is_added || text_crc != addresses->text_crc) {
        addresses->text_crc = text_crc;
        addresses->is_newer_than_file = r->opened;
        addresses->awaits_lookup = false;
        addresses->is_own_host = false;
        addresses->is_host = false;
        if (!config_parse_address(text, &addresses->member)) {
            addresses->is_host = text[0] != '\0';
            bool is_listed = is_listed_text(r, node, text);
            addresses->member = is_listed ? addresses->listed : (struct nic_address){0};
            addresses->awaits_lookup = !is_listed && text[0] != '\0';
        }
    }
    if (addresses->current.port == 0 || is_bound_to_address(r, node) ||
        (is_added && r->opened && !replica_peer_is_heard(r, node))) {
        use_address(r, node, addresses->member);
    }
    if (is_added && addresses->is_host) {
        addresses->doubted_ns = r->context.now_ns; /* The name server may not know it yet. */
    }
}

bool replica_file_differs(const struct replica *r, uint8_t node)
{
    const struct node_addresses *addresses = &r->members->addresses[node];
    return !addresses->awaits_lookup && addresses->listed.port != 0 &&
           !nic_address_equal(addresses->member, addresses->listed);
}

/* Whether a recent configuration had the address of the file for the node. */
static bool had_listed_address(const struct replica *r, uint8_t node)
{
    char listed[MEMBER_ADDRESS_BYTES];
    bool had = false;
    replica_listed_text(r, node, listed);
    for (uint32_t i = 0; i < r->replicated.configuration_count; i++) {
        had = had ||
              strcmp(configuration_address(&r->replicated.configurations[i], node), listed) == 0;
    }
    return had;
}

bool replica_is_at_home(const struct replica *r)
{
    uint8_t self = r->config.self;
    const struct node_addresses *own = &r->members->addresses[self];
    return member_text(r, self)[0] == '\0' || nic_address_equal(own->member, own->listed) ||
           (own->is_own_host && r->context.leader != RAFT_NO_NODE) || had_listed_address(r, self);
}

static bool runs_at(const struct replica *r, uint8_t node, struct nic_address address)
{
    return nic_address_equal(r->members->addresses[node].current, address) &&
           (node == r->config.self || replica_peer_is_heard(r, node));
}

raft_set replica_members_at(const struct replica *r, struct nic_address address, const char *text)
{
    const struct configuration *last = replicated_configuration(&r->replicated);
    raft_set members = 0;
    for (uint32_t i = 0; i < last->core.member_count; i++) {
        uint8_t node = last->core.members[i].id;
        bool is_logged_there = nic_address_equal(r->members->addresses[node].member, address) ||
                               strcasecmp(last->addresses[i], text) == 0;
        members |= is_logged_there || runs_at(r, node, address) ? set_of(node) : 0;
    }
    return members;
}

/* Whether the node has answered an APPEND that went to its current address. A frame that merely
 * comes from there may have been sent before the node moved. */
static bool has_answered_at_current_address(const struct replica *r, uint8_t node)
{
    return node == r->config.self ||
           set_has(raft_heard_after(r->raft, r->members->addresses[node].earlier_token), node);
}

/* The file is not the newer one while a node is still to move after a RAFT_MOVE, even if this node
 * has restarted since. It is if this node itself has started at another address. */
bool replica_has_moved_by_file(const struct replica *r, uint8_t node)
{
    const struct node_addresses *addresses = &r->members->addresses[node];
    if (!replica_file_differs(r, node) || !runs_at(r, node, addresses->listed) ||
        !has_answered_at_current_address(r, node)) {
        return false;
    }
    return !addresses->is_newer_than_file &&
           (r->members->started_elsewhere || !had_listed_address(r, node));
}

static void update_addresses(struct replica *r)
{
    const struct raft_report *report = replica_newer_report(r);
    for (uint32_t i = 0; report != nullptr && i < report->configuration.member_count; i++) {
        uint8_t node = report->configuration.members[i].id;
        if (r->members->addresses[node].current.port == 0) {
            use_address(r, node, r->members->addresses[node].reported);
        }
    }
    if (!r->begun) {
        return;
    }
    const struct configuration *last = replicated_configuration(&r->replicated);
    for (uint32_t i = 0; i < last->core.member_count; i++) {
        update_member_address(r, last->core.members[i].id, last->addresses[i]);
    }
    r->members->addressed = configuration_members(&last->core);
    for (uint8_t node = 1; node <= NODE_ID_MAX; node++) {
        struct nic_address address;
        if (r->members->addresses[node].member.port == 0 &&
            config_parse_address(member_text(r, node), &address)) {
            r->members->addresses[node].member = address;
        }
    }
}

/* ---- Peers. ---- */

static void add_peer(struct replica *r, uint8_t node)
{
    ASSERT(r->context.peer_count < PEERS_MAX);
    uint32_t slot = r->context.peer_count++;
    stream_out_reuse(&r->outs[slot], node);
    r->outs[slot].address = r->members->addresses[node].current;
    r->context.peers[slot] = (struct replica_peer){node, r->members->addresses[node].current};
    r->members->reports[node].received_ns = 0;
    r->members->reports[node].incarnation = 0;
    r->members->other_stores &= ~set_of(node);
}

/* The streams change slots, because each owns its buffers. */
static void remove_peer(struct replica *r, uint32_t slot)
{
    uint32_t last = --r->context.peer_count;
    const struct stream_out removed = r->outs[slot];
    r->outs[slot] = r->outs[last];
    r->outs[last] = removed;
    r->context.peers[slot] = r->context.peers[last];
}

void replica_set_peers(struct replica *r, raft_set members, raft_set learners)
{
    replica_paths_keep(r, members);
    raft_set missing = members & ~set_of(r->config.self);
    for (uint32_t slot = r->context.peer_count; slot > 0; slot--) {
        uint8_t node = r->context.peers[slot - 1].id;
        if (!set_has(missing, node)) {
            remove_peer(r, slot - 1);
        }
        missing &= ~set_of(node);
    }
    for (; missing != 0 && r->context.peer_count < PEERS_MAX; missing &= missing - 1) {
        add_peer(r, set_first(missing));
    }
    for (uint32_t i = 0; i < r->context.peer_count; i++) {
        r->context.peers[i].is_learner = set_has(learners, r->context.peers[i].id);
        r->outs[i].is_learner = r->context.peers[i].is_learner;
    }
}

static struct nic_address kept_address(const struct replica *r, uint32_t slot)
{
    const struct kept_member *member = &r->members->kept.members[slot];
    const struct kept_ipv6 *kept = &r->found.members_ipv6;
    const struct nic_address ipv6 = {ip_from_v6(kept->addresses[slot]), kept->ports[slot]};
    const struct nic_address ipv4 = {IP_V4(member->ipv4), member->port};
    return ip_is_host(ipv6.ip) ? ipv6 : ip_is_host(ipv4.ip) ? ipv4 : (struct nic_address){};
}

/* Damage may hide the entries that have added or moved these nodes. A report can be older still, so
 * it does not replace their addresses. */
static raft_set use_kept_members(struct replica *r)
{
    raft_set nodes = 0;
    for (uint32_t i = 0; i < NODES_MAX && r->members->kept.members[i].id != 0; i++) {
        const struct kept_member *member = &r->members->kept.members[i];
        struct node_addresses *addresses = &r->members->addresses[member->id];
        addresses->kept = kept_address(r, i);
        if (addresses->reported.port == 0) {
            addresses->reported = addresses->kept;
        }
        if (addresses->current.port == 0) {
            use_address(r, (uint8_t)member->id, addresses->reported);
        }
        nodes |= set_of((uint8_t)member->id);
    }
    return nodes;
}

static void forget_kept_addresses(struct replica *r)
{
    for (uint8_t node = 1; node <= NODE_ID_MAX; node++) {
        r->members->addresses[node].kept = (struct nic_address){0};
    }
}

void replica_peers_update(struct replica *r)
{
    update_addresses(r);
    if (r->opened) {
        forget_kept_addresses(r);
        replica_keep_members(r);
    }
    const struct raft_report *report = replica_newer_report(r);
    /* A damaged log may have lost newer configurations. */
    const raft_set kept = r->opened || recover_is_whole(&r->found) ? 0 : use_kept_members(r);
    const raft_set helpers = r->opened ? 0 : replica_listed_nodes(r) | kept;
    if (r->opened && r->log.last.index == 0) {
        replica_set_peers(r, replica_listed_nodes(r), 0);
    } else if (report != nullptr) {
        const raft_set reported = configuration_members(&report->configuration);
        /* Members that a stale report lacks may have the damaged entries. They count as learners,
         * because the entry that adds them may have been truncated. */
        const raft_set later =
            report->configuration.index < r->members->kept.index ? kept & ~reported : 0;
        replica_set_peers(r, reported | later, report->configuration.learners | later);
    } else if (r->begun) {
        const struct raft_configuration *last = &replicated_configuration(&r->replicated)->core;
        replica_set_peers(r, configuration_members(last) | helpers,
                          r->opened ? last->learners : last->learners & ~r->members->kept.voters);
    } else {
        replica_set_peers(r, helpers, 0);
    }
}

/* ---- Host names: see peer_address.h. ---- */

static bool is_recent(const struct replica *r, uint64_t time_ns, uint64_t within_ns)
{
    return time_ns != 0 && r->context.now_ns - time_ns < within_ns;
}

bool replica_may_have_moved(const struct replica *r, uint8_t peer)
{
    const struct node_addresses *addresses = &r->members->addresses[peer];
    return addresses->current.port == 0 ||
           is_recent(r, addresses->doubted_ns, REPLICA_STALE_NAME_NS);
}

/* Followers seldom get a sign that another one has moved, but must know its address by the next
 * election. So they go on looking after one such sign. */
enum replica_reach replica_reach(const struct replica *replica, uint8_t peer)
{
    const struct node_addresses *addresses = &replica->members->addresses[peer];
    uint8_t leader = replica->opened ? raft_leader(replica->raft) : RAFT_NO_NODE;
    bool leads = leader == replica->config.self;
    if (leader == peer || (leads && is_recent(replica, addresses->heard_ns, REPLICA_REACH_NS))) {
        return REPLICA_REACHED;
    }
    if (is_recent(replica, addresses->doubted_ns, REPLICA_REACH_NS)) {
        return REPLICA_DOUBTED;
    }
    bool is_peer = replica_peer_slot(replica, peer) < replica->context.peer_count;
    bool is_needed =
        leader == RAFT_NO_NODE || (is_peer && (leads || replica_may_have_moved(replica, peer)));
    return is_needed ? REPLICA_LOST : REPLICA_UNPROVEN;
}

void replica_move_peer(struct replica *replica, uint8_t peer, struct nic_address address)
{
    ASSERT(peer != replica->config.self);
    ASSERT(address.port != 0);
    replica->members->addresses[peer].listed = address;
    replica->members->addresses[peer].reported = (struct nic_address){0};
    if (is_listed_text(replica, peer, member_text(replica, peer))) {
        replica->members->addresses[peer].member = address;
    }
    use_address(replica, peer, address);
}

const char *replica_member_address(const struct replica *replica, uint8_t node)
{
    const char *text = member_text(replica, node);
    return text[0] == '\0' || is_listed_text(replica, node, text) ? "" : text;
}

/* A failed lookup does not show that this node has moved, so `started_elsewhere` stays. */
void replica_member_not_found(struct replica *replica, uint8_t node)
{
    replica->members->addresses[node].awaits_lookup = false;
}

void replica_resolve_member(struct replica *replica, uint8_t node, struct nic_address address)
{
    ASSERT(address.port != 0);
    struct node_addresses *addresses = &replica->members->addresses[node];
    bool is_self = node == replica->config.self;
    if (is_self && ip_is_loopback(address.ip) && !ip_is_loopback(addresses->listed.ip)) {
        addresses->is_own_host = true;
        return; /* Installers give a machine's own name this address. Its peers find another. */
    }
    addresses->member = address;
    addresses->awaits_lookup = false;
    if (is_self && !addresses->is_newer_than_file) {
        replica->members->started_elsewhere = replica_file_differs(replica, node);
    }
    if (addresses->current.port == 0 || is_bound_to_address(replica, node)) {
        use_address(replica, node, address);
    }
}

struct nic_address replica_peer_address(const struct replica *r, uint8_t peer)
{
    return replica_address_of(r, peer);
}
