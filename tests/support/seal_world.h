/* seal_world.h: layers of engine/seal/ on a network whose frames a test delivers one by one.
 *
 * Host 0 and 1 are nodes 1 and 2, and the others are clients. Time and randomness are the test's.
 */
#ifndef TESTS_SUPPORT_SEAL_WORLD_H
#define TESTS_SUPPORT_SEAL_WORLD_H

#include "engine/base/prng.h"
#include "engine/seal/crypto.h"
#include "engine/seal/seal.h"
#include "engine/wire/wire.h"

constexpr uint32_t SEAL_WORLD_HOSTS = 4;
constexpr uint32_t SEAL_WORLD_NODES = 2;
constexpr uint32_t SEAL_WORLD_FRAMES = 128;
constexpr uint64_t SEAL_WORLD_CLUSTER = 0x9f3c0a4e5b6d7788;

struct datagram {
    struct nic_address from;
    struct nic_address to;
    uint32_t bytes;
    uint32_t body_bytes;
    uint8_t data[FRAME_BYTES_MAX];
};

struct seal_host {
    struct nic port;
    struct nic *layer;
    struct seal_world *world;
    struct seal_config config;
    struct seal_keys keys;
    struct sodium sodium;
    const struct datagram *inbox; /* What the port returns next. */
    uint32_t inbox_count;
    uint32_t accepted_count; /* Frames that the layer has returned. */
    struct nic_frame accepted;
};

struct seal_world {
    bool is_untouched; /* As in seal_config: layers open faster. */
    uint64_t now_ns;
    struct prng prng;
    struct seal_host hosts[SEAL_WORLD_HOSTS];
    uint32_t head; /* `sent` is a ring of the frames that are in flight. */
    uint32_t tail;
    struct datagram sent[SEAL_WORLD_FRAMES];
};

/* The key of a role. Nodes have all four, and clients that of a writer. */
struct seal_key seal_world_key(enum nic_role role);

/* `world` must be closed, or zeros apart from `is_untouched`. */
void seal_world_open(struct seal_world *world, uint64_t seed);
void seal_world_close(struct seal_world *world);

/* Open the layer again, with the host's present `config`, `keys` and `sodium`. */
void seal_host_restart(struct seal_host *host);

/* A valid frame of this kind from one host to another. */
void seal_world_frame(struct seal_host *from,
                      const struct seal_host *to,
                      enum wire_kind kind,
                      struct datagram *out);

void seal_host_send(struct seal_host *host, const struct datagram *datagram);

/* Poll the layer once, while its port has this datagram or (nullptr) none. Returns the frames that
 * the layer accepted. */
uint32_t seal_host_receive(struct seal_host *host, const struct datagram *datagram);

/* Take the oldest frame from the network. It stays valid for SEAL_WORLD_FRAMES further ones. */
struct datagram *seal_world_take(struct seal_world *world);

/* Deliver frames until none is in flight. */
void seal_world_settle(struct seal_world *world);

#endif
