/* seal.h: a layer around a port that authenticates every frame, and may encrypt it.
 *
 * The layer is a port itself. It makes a channel with each remote address, seals the frames that
 * it sends, and returns only frames that it could open, each with the role of its sender's key.
 * Frames keep their size. docs/internals/protocol.md has the design.
 *
 * Invariant: no key and nonce are used twice. Every channel has keys of its own from fresh random
 * bytes, and nothing of it is stored or inherited by a child process. One thread uses a layer,
 * apart from seal_compute(), and layers share nothing. Must not know key files, Raft or the log.
 */
#ifndef ENGINE_SEAL_SEAL_H
#define ENGINE_SEAL_SEAL_H

#include "engine/base/fault.h"
#include "engine/base/report/table.h"
#include "engine/seal/keys.h"
#include "net/nic.h"

struct seal_counters {
    SEAL_COUNTERS(REPORT_FIELD)
};

struct sodium;

/* What the layer takes from outside. The simulator replaces it. */
struct seal_environment {
    uint64_t (*now_ns)(void *context); /* Monotonic, and above 0. */
    void (*random)(void *context, uint8_t *out, uint32_t bytes);
    void *context;
    const struct sodium *sodium; /* nullptr: the layer loads libsodium. */
};

struct seal_config {
    const struct seal_keys *keys; /* Copied. */
    uint64_t cluster;
    uint8_t node;      /* 0: a client, which answers no handshake. */
    bool is_untouched; /* A page of the layer takes memory only from its first use on. */
    /* In the fields below, 0 chooses the default. */
    uint32_t destinations_max; /* The addresses of nodes that it sends to: SEAL_DESTINATIONS. */
    uint32_t clients_max;      /* The channels that a node has for clients: SEAL_CLIENTS. */
    uint32_t renew_frames;     /* At most SEAL_RENEW_FRAMES; see also SEAL_END_FACTOR. */
    uint64_t renew_ns;         /* SEAL_RENEW_NS. A channel ends after 1.5 times as long. */
    struct seal_environment environment; /* clock_now_ns() and getrandom(). */
};

/* Wrap `*nic`, and replace it with the layer. nic_close() wipes its secrets and closes both.
 *
 * The layer maps its own memory, which no core dump contains. Returns 0; or -ENOTSUP without
 * libsodium, or -ENOMEM, with FAULT_ENVIRONMENT and `*nic` unchanged. */
MUST_USE int seal_open(struct nic **nic, const struct seal_config *config, struct fault *fault);

/* Wipe its secrets and free the layer alone. Returns the port that it wrapped, which stays open. */
struct nic *seal_unwrap(struct nic *nic);

static inline bool seal_is_layer(const struct nic *nic)
{
    return nic->inner != nullptr;
}

/* Replace keys and modes, between two bursts. The channels of a key end if it is gone or has
 * another role. All others go on. */
void seal_set_keys(struct nic *nic, const struct seal_keys *keys);

/* A handshake computes for over 100 us. A worker can take that off the layer's thread. The layer
 * calls `wake` on its own thread. The worker must then call seal_compute(), on any one thread. */
struct seal_worker {
    void (*wake)(void *context);
    void *context;
};

/* Call this before the first burst. Without a worker the layer computes within its bursts. The
 * worker must have stopped before the layer is freed. */
void seal_set_worker(struct nic *nic, struct seal_worker worker);

/* For the worker: compute all that waits. A later nic_rx_burst() uses the results. */
void seal_compute(struct nic *nic);

/* When nic_rx_burst() must be called although no frame has arrived, to answer or repeat a
 * handshake. UINT64_MAX: never, as for a port without the layer. */
uint64_t seal_deadline_ns(const struct nic *nic);

/* Whether the latest handshakes with both addresses were with the same running node. A frame to an
 * address begins the handshake that is missing. False for a port without the layer. */
bool seal_is_same_node(struct nic *nic, struct nic_address one, struct nic_address other);

enum seal_cause {
    SEAL_NOT_REFUSED,
    SEAL_KEY_REQUIRED, /* A node that sends plain frames: a peer refuses them. */
    SEAL_UNKNOWN_KEY,
    SEAL_ROLE_TOO_LOW,
};

/* Why the frames of this port have no effect. A missing or unknown key is only what REFUSED frames
 * report, and the next authentic frame clears it. A low role is certain, because the handshake
 * names the role: it stays until a handshake grants enough. */
struct seal_refusal {
    enum seal_cause cause;
    uint64_t since_ns;       /* The first refusal with this cause. */
    uint64_t latest_ns;      /* The latest one. */
    struct nic_address node; /* Of the latest one. */
    enum nic_role granted;   /* With SEAL_ROLE_TOO_LOW: the role that the node gives the key, */
    enum nic_role needed;    /* and the role that a frame needed. */
};

/* SEAL_NOT_REFUSED for a port without the layer. Such a port learns that it needs a key from
 * wire_receive(), as WIRE_DROP_key_required. */
struct seal_refusal seal_refusal(const struct nic *nic);

/* Whether the node at this address has lately said that it does not know the key. Unlike
 * seal_refusal(), that outlasts the answers of other nodes. */
bool seal_is_key_refused_at(struct nic *nic, struct nic_address address);

struct seal_facts {
    /* Of all secrets with their roles, in any order. It reveals no secret, and is below 2^53. */
    uint64_t fingerprint;
    uint64_t memory_bytes;
    uint32_t key_count;
    uint32_t channel_count; /* Proven ones. */
    bool encrypts;
    bool sends_plain;
    bool is_outdated;
    enum nic_role plain_role;
    bool has_aes;                    /* Otherwise it uses ChaChaPoly. */
    bool has_bulk_aes;               /* intel-ipsec-mb computes its AES. */
    struct nic_address plain_sender; /* Of the latest plain frame that it accepted, or zeros. */
};

/* The memory for a node's channels to clients, which is most of that of its layer. */
uint64_t seal_clients_memory_bytes(void);

struct seal_facts seal_facts(const struct nic *nic);
const struct seal_counters *seal_counters(const struct nic *nic);

struct seal_key_use {
    const char *name; /* Valid until the keys are replaced. */
    enum nic_role role;
    bool was_used;   /* A node has accepted a frame or a HELLO with the key's secret. */
    uint64_t age_ns; /* From the last of these to the latest burst. */
};

/* `place` is below the `key_count` of seal_facts(). */
struct seal_key_use seal_key_use(const struct nic *nic, uint32_t place);

#endif
