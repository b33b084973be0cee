/* health_address.c: finds nodes whose configuration files give different addresses for a node.
 * See health_rules.h.
 *
 * Followers do not talk to each other while a leader serves them. A wrong address that only
 * followers have for each other therefore shows when the leader fails, and then no majority can
 * elect another one.
 */
#include "engine/tools/health/health_rules.h"

#define NAT_ADVICE ". Behind a NAT, it needs keys and a forwarded port"

/* Whether both addresses are known, and are not the same. */
static bool differ(struct nic_address one, struct nic_address other)
{
    return one.port != 0 && other.port != 0 && !nic_address_equal(one, other);
}

/* An address given as a host name is resolved again, so it may be corrected without a restart. */
static void set_mismatch(struct health *health, const struct config *config, uint8_t id)
{
    uint32_t slot = answers_slot_of(config, id);
    health->mismatch |= slot == config->node_count || config->nodes[slot].host[0] == '\0';
}

/* The node answers, so the address it has for itself is known. Note the nodes that have another one
 * for it. Returns whether there are any. */
static bool
note_wrong_elsewhere(struct health *health, const struct health_nodes *nodes, uint32_t slot)
{
    const struct config_node *node = &nodes->config->nodes[slot];
    struct nic_address own = report_address(&nodes->answers[slot].report, node->id);
    struct nic_address wrong = {0};
    raft_set others = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        struct nic_address used = report_address(&nodes->answers[i].report, node->id);
        if (nodes->answers[i].reachable && differ(own, used)) {
            others |= set_of(nodes->ids[i]);
            wrong = used;
        }
    }
    if (others == 0) {
        return false;
    }
    char names[HEALTH_NAMES_BYTES];
    char own_text[NIC_ADDRESS_BYTES];
    char wrong_text[NIC_ADDRESS_BYTES];
    set_mismatch(health, nodes->config, node->id);
    health_add(health, FINDING_addresses_differ,
               "the addresses differ: node %u sends from %s, but the file of %s has %s for it: "
               "correct the wrong file, and restart its node",
               node->id, nic_address_text(own, own_text), health_name_nodes(others, names),
               nic_address_text(wrong, wrong_text));
    return true;
}

/* Whether this file has another address for the leader than its own, such as a published port. */
static bool is_forwarded(const struct health_nodes *nodes, uint8_t leader_id)
{
    const struct config_node *leader =
        &nodes->config->nodes[answers_slot_of(nodes->config, leader_id)];
    return differ(leader->address, report_address(&nodes->leader->report, leader->id));
}

/* The node does not answer at the address of this file. Note it if the leader has another one.
 * Returns whether it has. */
static bool note_wrong_here(struct health *health, const struct health_nodes *nodes, uint32_t slot)
{
    const struct config_node *node = &nodes->config->nodes[slot];
    if (nodes->leader == nullptr || is_forwarded(nodes, health->leader) ||
        !differ(node->address, report_address(&nodes->leader->report, node->id))) {
        return false;
    }
    char here[NIC_ADDRESS_BYTES];
    char there[NIC_ADDRESS_BYTES];
    set_mismatch(health, nodes->config, node->id);
    health_add(health, FINDING_addresses_differ,
               "the addresses differ: this file has %s for node %u, but the file of node "
               "%u, the leader, has %s: correct the wrong one",
               nic_address_text(node->address, here), node->id, health->leader,
               nic_address_text(report_address(&nodes->leader->report, node->id), there));
    health->implied_count++; /* The note that the node does not answer. */
    return true;
}

/* Note the first node, except those in `noted`, that sends from an unexpected address. */
static void note_moved(struct health *health, const struct health_nodes *nodes, raft_set noted)
{
    for (uint32_t i = 0; i < nodes->count; i++) {
        struct nic_address from;
        char text[NIC_ADDRESS_BYTES];
        uint8_t moved = report_elsewhere(&nodes->answers[i].report, &from);
        if (moved != 0 && !set_has(noted, moved)) {
            set_mismatch(health, nodes->config, moved);
            health_add(health, FINDING_addresses_differ,
                       "the addresses differ: node %u sends from %s, but the file of node %u has "
                       "another address for it" NAT_ADVICE,
                       moved, nic_address_text(from, text), nodes->ids[i]);
            return;
        }
    }
}

void health_note_addresses(struct health *health, const struct health_nodes *nodes)
{
    raft_set noted = 0;
    for (uint32_t i = 0; i < nodes->count; i++) {
        bool wrong = nodes->answers[i].reachable ? note_wrong_elsewhere(health, nodes, i)
                                                 : note_wrong_here(health, nodes, i);
        noted |= wrong ? set_of(nodes->ids[i]) : 0;
    }
    note_moved(health, nodes, noted);
}

void health_note_moved_member(struct health *health, const struct health_nodes *nodes)
{
    if (nodes->leader == nullptr || !nodes->leader->report.is_complete) {
        return;
    }
    struct nic_address from;
    char text[NIC_ADDRESS_BYTES];
    uint8_t moved = report_elsewhere(&nodes->leader->report, &from);
    if (moved != 0 && set_has(answer_number(nodes->leader, REPORT_peers_unheard), moved)) {
        (void)nic_address_text(from, text);
        set_mismatch(health, nodes->config, moved);
        health_add(health, FINDING_addresses_differ,
                   "the addresses differ: node %u sends from %s, but the cluster has another "
                   "address for it. Run `thole member move %u=%s`, or correct its file and "
                   "restart it" NAT_ADVICE,
                   moved, text, moved, text);
    }
}
