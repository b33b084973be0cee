/* port_keys.h: gives a port its keys. Every port of a node or a client passes through here.
 *
 * Without keys a port stays as it is. Must not know who uses the port.
 */
#ifndef ENGINE_KEYS_PORT_KEYS_H
#define ENGINE_KEYS_PORT_KEYS_H

#include "engine/keys/key_file.h"
#include "engine/seal/seal.h"

struct port_owner {
    uint64_t cluster;
    uint8_t node;      /* 0: a client. */
    bool is_untouched; /* As in struct seal_config. */
};

/* Wrap `*nic` in the sealing layer, or give new keys to the layer that it is. Call it on the port's
 * thread, between bursts. A client stays plain while its file says `send plain`, but one that seals
 * never returns to plain frames. Returns 0, or -errno with the fault set and `*nic` unchanged. */
MUST_USE int port_keys_set(struct nic **nic,
                           const struct seal_keys *keys,
                           struct port_owner owner,
                           struct fault *fault);

/* The same with the keys of a file. With a `path` of nullptr it does nothing. */
MUST_USE int
port_keys_load(struct nic **nic, const char *path, struct port_owner owner, struct fault *fault);

/* The same for a client, which reads its file again when the nodes refuse it. `*stamp` is
 * key_file_stamp() from before the last read. Returns whether the file has changed and is valid. */
bool port_keys_reload(struct nic **nic, const char *path, struct port_owner owner, uint64_t *stamp);

/* The earlier one of `deadline_ns` and that of the layer, for a caller whose clock shows `now_ns`
 * and may be behind the real one. */
uint64_t port_keys_deadline_ns(const struct nic *nic, uint64_t now_ns, uint64_t deadline_ns);

/* What the port does with the frames that it sends: "plain", "authenticated" or "encrypted". */
const char *port_keys_mode(const struct nic *nic);

struct aes_survey {
    bool has_aes;        /* libsodium loads, and has AES on this CPU. */
    bool has_bulk_aes;   /* intel-ipsec-mb loads too. */
    const char *package; /* bulk_aes_package() */
};

/* What would compute the AES of a port with keys. */
struct aes_survey port_keys_survey_aes(void);

#endif
