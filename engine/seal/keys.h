/* keys.h: the keys of one node or client, and the modes that its key file sets.
 *
 * The struct holds secrets, so its owner wipes it after use. Must not know files or frames.
 */
#ifndef ENGINE_SEAL_KEYS_H
#define ENGINE_SEAL_KEYS_H

#include "engine/base/limits.h"
#include "net/nic.h"

#include <stdint.h>

constexpr uint32_t KEY_SECRET_BYTES = 32;

struct seal_key {
    char name[KEY_NAME_MAX + 1];
    enum nic_role role; /* Not NIC_ROLE_NONE. */
    uint8_t secret[KEY_SECRET_BYTES];
};

/* A client uses only its own key and `encrypts`: it never sends or accepts a plain frame. */
struct seal_keys {
    uint32_t count; /* At least 1. No two keys have the same secret. */
    uint32_t own;   /* The key with which it begins handshakes. That of a node has the role node. */
    bool encrypts;
    bool sends_plain;         /* To other nodes. */
    enum nic_role plain_role; /* Of plain frames; NIC_ROLE_NONE: the node refuses them. */
    bool is_outdated;         /* The owner has refused newer keys. The layer only reports this. */
    struct seal_key keys[KEYS_MAX];
};

#endif
