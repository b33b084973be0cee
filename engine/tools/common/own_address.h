/* own_address.h: the address of a node that runs on this machine.
 *
 * A machine's own name may stand for all its addresses here, also that of a container bridge. Other
 * machines find only the one in DNS. So the lowest address need not be the one that they use.
 */
#ifndef ENGINE_TOOLS_COMMON_OWN_ADDRESS_H
#define ENGINE_TOOLS_COMMON_OWN_ADDRESS_H

#include "engine/config/config.h"

/* Whether the kernel says that this is none of its addresses. False after any other error. */
bool own_address_is_missing(struct ip_address ip);

/* Correct the nodes of this machine whose hosts have several addresses, by the rules in
 * docs/reference/configuration.md. Blocks, but only for such a node. */
void own_address_choose(struct config *file);

enum own_choice {
    OWN_CHOICE_CERTAIN,
    OWN_CHOICE_GUESSED, /* The kernel sends to a peer from another address than the lowest. */
    OWN_CHOICE_OPEN,    /* No peer on another machine has an address and a route yet. */
};

/* The same for one node. */
enum own_choice own_address_choose_one(const struct config *file, struct config_node *node);

/* For a node that does not run yet: wait for a datagram from a peer, and take the address at which
 * it arrives. This also sends some to the peers, which may be waiting too. */
void own_address_learn(const struct config *file, struct config_node *node);

/* For a node whose host has several addresses: say which one it uses, and list them. Blocks. */
constexpr uint32_t OWN_ADDRESS_TEXT_BYTES = 512;
const char *own_address_describe(const struct config_node *node, char text[OWN_ADDRESS_TEXT_BYTES]);

#endif
