/* health_address.c: see health_address.h. */
#include "engine/tools/cluster/health_address.h"

/* Whether both addresses are known, and are not the same. */
static bool differ(struct nic_address one, struct nic_address other)
{
    return one.port != 0 && other.port != 0 && !nic_address_equal(one, other);
}

/* An address given as a host name is resolved again, so it may be corrected without a restart. */
static void set_mismatch(struct health *health, const struct config_node *node)
{
    health->mismatch |= node->host[0] == '\0';
}

/* The node answers, so the address it has for itself is known. Note the nodes that have another one
 * for it. Returns whether there are any. */
static bool note_wrong_elsewhere(struct health *health,
                                 const struct config *config,
                                 const struct query_answer *answers,
                                 uint32_t place)
{
    const struct config_node *node = &config->nodes[place];
    struct nic_address own = answers[place].facts.addresses[place];
    struct nic_address wrong = {0};
    raft_set nodes = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct nic_address used = answers[i].facts.addresses[place];
        if (answers[i].reachable && differ(own, used)) {
            nodes |= 1ull << config->nodes[i].id;
            wrong = used;
        }
    }
    if (nodes == 0) {
        return false;
    }
    char names[HEALTH_NAMES_BYTES];
    char own_text[NIC_ADDRESS_BYTES];
    char wrong_text[NIC_ADDRESS_BYTES];
    set_mismatch(health, node);
    health_note(health,
                "the addresses differ: node %u sends from %s, but the file of %s has %s for it: "
                "correct the wrong file, and restart its node",
                node->id, nic_address_text(own, own_text), health_name_nodes(nodes, names),
                nic_address_text(wrong, wrong_text));
    return true;
}

/* The node does not answer at the address of this file. Note it if the leader has another one.
 * Returns whether it has. */
static bool note_wrong_here(struct health *health,
                            const struct config *config,
                            const struct query_answer *answers,
                            uint32_t place)
{
    const struct config_node *node = &config->nodes[place];
    for (uint32_t i = 0; i < config->node_count; i++) {
        struct nic_address used = answers[i].facts.addresses[place];
        bool leads = answers[i].reachable && config->nodes[i].id == health->leader;
        if (leads && differ(node->address, used)) {
            char here[NIC_ADDRESS_BYTES];
            char there[NIC_ADDRESS_BYTES];
            set_mismatch(health, node);
            health_note(health,
                        "the addresses differ: this file has %s for node %u, but the file of node "
                        "%u, the leader, has %s: correct the wrong one",
                        nic_address_text(node->address, here), node->id, health->leader,
                        nic_address_text(used, there));
            health->implied_count++; /* The note that the node does not answer. */
            return true;
        }
    }
    return false;
}

/* Note the first node, except those in `noted`, that sends from an unexpected address. */
static void note_moved(struct health *health,
                       const struct config *config,
                       const struct query_answer *answers,
                       raft_set noted)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct query_facts *facts = &answers[i].facts;
        if (facts->known && facts->moved != 0 && (noted >> facts->moved & 1) == 0) {
            health->mismatch = true;
            health_note(health,
                        "the addresses differ: node %u sends from %s, but the file of node %u has "
                        "another address for it",
                        facts->moved, facts->moved_to, config->nodes[i].id);
            return;
        }
    }
}

void health_note_addresses(struct health *health,
                           const struct config *config,
                           const struct query_answer *answers)
{
    raft_set noted = 0;
    for (uint32_t i = 0; i < config->node_count; i++) {
        bool wrong = answers[i].reachable ? note_wrong_elsewhere(health, config, answers, i)
                                          : note_wrong_here(health, config, answers, i);
        noted |= wrong ? 1ull << config->nodes[i].id : 0;
    }
    note_moved(health, config, answers, noted);
}

void health_note_moved_member(struct health *health,
                              const struct config *config,
                              const struct query_answer *answers)
{
    for (uint32_t i = 0; i < config->node_count; i++) {
        const struct query_facts *facts = &answers[i].facts;
        if (config->nodes[i].id == health->leader && facts->moved != 0 &&
            (facts->unheard >> facts->moved & 1) != 0) {
            health->mismatch = true;
            health_note(health,
                        "the addresses differ: node %u sends from %s, but the cluster has another "
                        "address for it. Run `thole member move %u=%s`, or correct its file and "
                        "restart it",
                        facts->moved, facts->moved_to, facts->moved, facts->moved_to);
        }
    }
}
