/* internal.h: the state of the layer, for the files of this folder.
 *
 * Everything that belongs to a channel is in struct seal_state and its arrays. All zeros there
 * means that there are no channels, which is what the child of a fork() finds.
 */
#ifndef ENGINE_SEAL_INTERNAL_H
#define ENGINE_SEAL_INTERNAL_H

#include "engine/base/flow/backoff.h"
#include "engine/base/mem.h"
#include "engine/base/min_max.h"
#include "engine/seal/noise.h"
#include "engine/seal/replay_window.h"
#include "engine/seal/seal.h"
#include "engine/wire/seal_frames.h"

#include <stdatomic.h>
#include <sys/types.h>

constexpr uint32_t LINE_BYTES = 64;
/* The lower half of a channel's number is its slot. */
constexpr uint32_t CHANNEL_SLOTS_MAX = 65536;

static_assert(offsetof(struct hello_layout, message) == NOISE_PROLOGUE_BYTES,
              "all of a HELLO is authenticated");

enum channel_state {
    CHANNEL_FREE,
    CHANNEL_PLAIN, /* No channel: the address has sent a plain request, and gets plain replies. */
    CHANNEL_COMPUTING, /* A job computes this side's HELLO or WELCOME. The channel has no keys. */
    CHANNEL_OPENING,   /* This side has sent HELLO. */
    CHANNEL_UNPROVEN,  /* This side has sent WELCOME, and sends nothing else. */
    CHANNEL_PROVEN,
};

/* The keys and counters that one handshake has set up with an address. */
struct channel {
    enum channel_state state;
    enum suite suite;
    struct nic_address address;
    uint32_t next; /* 1 + the next slot with the same hash of the address; 0: none. */
    uint32_t number;
    uint32_t remote_number;
    uint32_t tx_counter;
    uint32_t key;          /* Its place in seal.keys. */
    enum nic_role role;    /* Of the other side. */
    enum nic_role granted; /* Of this side. */
    bool is_peer;          /* The other side is a node. */
    bool is_initiator;
    bool encrypts;
    struct instance_id instance; /* Of the other side. */
    uint64_t made_ns;
    uint64_t heard_ns;
    uint64_t paused_until_ns; /* A client sends nothing in it meanwhile. */
    uint64_t made_order;      /* Values of seal_state.order, because times may be equal. */
    uint64_t heard_order;
    struct replay_window window;
    uint8_t tx_key[CRYPTO_KEY_BYTES];
    uint8_t rx_key[CRYPTO_KEY_BYTES];
    struct hello_layout hello; /* Both are kept to be repeated. */
    struct welcome_layout welcome;
    uint16_t reply_port; /* Of an initiator: the source port of the WELCOME. */
};

enum direction { DIRECTION_TX, DIRECTION_RX, DIRECTION_COUNT };

/* Each direction is cached by itself, so that a frame never waits for the key of the other one. */
struct cached_cipher {
    const struct channel *channel; /* nullptr: unused. */
    struct cipher cipher;
};

struct held_frame {
    uint64_t held_ns;
    uint32_t bytes; /* 0: none. */
    bool was_sent;
    uint8_t data[SEAL_HELD_BYTES];
};

/* A node with which this side begins handshakes. */
struct destination {
    struct nic_address address;
    uint64_t used_ns;
    uint64_t hello_ns;      /* When the latest HELLO left. */
    uint64_t repeat_ns;     /* When the next one is due; 0: never. */
    uint64_t welcomed_ns;   /* When the latest handshake was completed; 0: never. */
    uint64_t refused_ns;    /* When the node last refused the key; 0: it has accepted it since. */
    struct backoff backoff; /* Of its HELLO frames, through all handshakes that have failed. */
    uint32_t opening;       /* The number of the channel of the handshake, if that still exists. */
    uint32_t held_next;
    uint16_t group;
    bool has_lost_frames; /* The node has refused a frame, because it lacks the channel. */
    struct noise noise;
    struct held_frame held[SEAL_HELD_FRAMES];
};

/* A limit on the rate of some work. Each job moves `busy_ns` on by its cost. */
struct rate {
    uint64_t busy_ns;
};

/* A node's queue for clients holds a crowd that connects at once, if it has as many channels. */
constexpr uint32_t CROWD_HELLOS = 1024;

struct waiting_hello {
    struct nic_address from;
    struct hello_layout hello;
};

/* As many HELLO frames as it has room for may exceed the rate. */
struct hello_queue {
    struct rate rate;
    uint32_t first;
    uint32_t count;
};

struct hello_ring {
    struct waiting_hello *waiting;
    uint32_t count_max; /* 0 for a client. */
};

enum job_kind { JOB_WRITE_HELLO, JOB_WRITE_WELCOME, JOB_READ_WELCOME };

/* The expensive part of a handshake. It has copies of all that it needs, so another thread may
 * compute it while the channels change. */
struct job {
    enum job_kind kind;
    bool is_valid;
    /* Only the layer's thread uses these. The channel may have ended: see job_channel(). */
    struct channel *channel;
    uint64_t made_order;
    struct noise noise;
    uint8_t psk[CRYPTO_KEY_BYTES]; /* This and `secret` begin the `noise` of a HELLO. */
    uint8_t secret[CRYPTO_KEY_BYTES];
    struct hello_layout hello;
    struct welcome_layout welcome;
    struct grant_layout grant;
    uint8_t initiator_key[CRYPTO_KEY_BYTES];
    uint8_t responder_key[CRYPTO_KEY_BYTES];
    uint16_t reply_port; /* For the channel. */
};

constexpr uint32_t JOBS_MAX = 64;
/* A job that a frame asks for begins only while fewer are in progress. So the frames of others
 * cannot keep this side from beginning a handshake, and peers pass the queue of clients. */
constexpr uint32_t JOBS_BEFORE_READING = JOBS_MAX - SEAL_DESTINATIONS;
constexpr uint32_t JOBS_BEFORE_ANSWERING = 2;

/* A ring. The counts only grow: finished <= computed <= submitted. */
struct jobs {
    struct job ring[JOBS_MAX]; /* If a count comes first, gcc 14 warns that jobs overflow it. */
    _Atomic uint32_t submitted;
    _Atomic uint32_t computed;
    uint32_t finished;
};

struct seal_state {
    uint64_t order;
    uint64_t due_ns; /* When handshakes need work; 0: never. It may be too early. */
    uint64_t sweep_ns;
    uint32_t sweep_slot;
    uint32_t proven_count;
    uint32_t client_hand; /* Where the search for a client's slot goes on. */
    /* Those behind have never been used. A client needs few, so no search touches the others. */
    uint32_t used_slots;
    uint32_t used_destinations;
    bool must_renew; /* A client has renewed one channel, and its others are next. */
    struct rate refusals;
    struct rate welcomes;
    struct hello_queue hellos[2]; /* By is_peer. */
    struct cached_cipher ciphers[SEAL_CIPHERS][DIRECTION_COUNT];
    struct jobs jobs;
};

struct seal {
    struct nic nic;
    struct seal_config config; /* With the defaults filled in. */
    struct sodium sodium;
    struct seal_worker worker;
    struct seal_counters counters;
    struct seal_refusal refusal;
    struct nic_address plain_sender;
    struct instance_id instance;
    uint64_t now_ns; /* Of the current burst. */
    uint64_t hash_factor;
    uint32_t peer_slots; /* The first slots of `channels`. The others are for clients. */
    uint32_t slot_count;
    pid_t process; /* Only where the kernel cannot wipe state_mem for a child; otherwise 0. */
    struct seal_state *state;
    struct channel *channels;
    uint32_t *buckets; /* slot_count chains, by the hash of the address. */
    struct destination *destinations;
    struct hello_ring hello_rings[2]; /* Of state->hellos. */
    uint8_t *rx_buffers;              /* A burst of FRAME_BYTES_MAX each. */
    uint8_t *tx_buffers;
    struct seal_keys keys;
    uint8_t key_ids[KEYS_MAX][WIRE_KEY_ID_BYTES];
    uint64_t key_used_ns[KEYS_MAX]; /* The last frame or HELLO accepted with each; 0: none. */
    struct mem state_mem;
    struct mem mem;
};

static inline struct seal *to_seal(struct nic *nic)
{
    ASSERT(seal_is_layer(nic));
    return (struct seal *)(void *)nic;
}

static inline void seal_random(const struct seal *seal, void *out, uint32_t bytes)
{
    seal->config.environment.random(seal->config.environment.context, out, bytes);
}

/* Handshakes need work at this time, or earlier. */
static inline void seal_plan_work(struct seal *seal, uint64_t due_ns)
{
    if (seal->state->due_ns == 0 || due_ns < seal->state->due_ns) {
        seal->state->due_ns = due_ns;
    }
}

/* The earliest time for more work. One job costs `cost_ns`, and `burst` may exceed the rate. */
static inline uint64_t rate_free_ns(const struct rate *rate, uint64_t cost_ns, uint32_t burst)
{
    uint64_t burst_ns = (burst - 1) * cost_ns;
    return rate->busy_ns > burst_ns ? rate->busy_ns - burst_ns : 0;
}

static inline void rate_spend(struct rate *rate, uint64_t cost_ns, uint64_t now_ns)
{
    rate->busy_ns = max_u64(rate->busy_ns, now_ns) + cost_ns;
}

static inline bool rate_allows(struct rate *rate, uint64_t cost_ns, uint64_t now_ns)
{
    if (rate_free_ns(rate, cost_ns, SEAL_RATE_BURST) > now_ns) {
        return false;
    }
    rate_spend(rate, cost_ns, now_ns);
    return true;
}

constexpr uint64_t HANDSHAKE_COST_NS = 1000000000ull / SEAL_HANDSHAKES_PER_S;
constexpr uint64_t REFUSAL_COST_NS = 1000000000ull / SEAL_REFUSALS_PER_S;
/* More than libsodium's deepest call, whose locals hold secrets. */
constexpr uint32_t HANDSHAKE_STACK_BYTES = 12288;

/* Call this after each use of a key's secret. */
static inline void seal_wipe_traces(const struct seal *seal)
{
    mem_wipe_registers();
    seal->sodium.wipe_stack(HANDSHAKE_STACK_BYTES);
}

/* ---- seal.c ---- */

/* Read the clock, before a burst uses any channel. */
void seal_begin_burst(struct seal *seal);
void seal_note_refusal(struct seal *seal, enum seal_cause cause, struct nic_address node);

/* ---- channels.c: the table of channels. ---- */

/* A new channel, or nullptr if all slots near the hand are in use. */
struct channel *channel_add(struct seal *seal, struct nic_address address, bool is_peer);
/* Change the state. The oldest channel in that state ends if its address then has too many. */
void channel_enter(struct seal *seal, struct channel *channel, enum channel_state state);
void channel_end(struct seal *seal, struct channel *channel);
/* The channel with this number and address, or nullptr. */
struct channel *channel_find(struct seal *seal, uint32_t number, struct nic_address address);
/* The channel with this number at another address of the node at `address`, or nullptr. */
struct channel *
channel_find_elsewhere(struct seal *seal, uint32_t number, struct nic_address address);
/* Whether both channels exist, and are with the same running node. */
bool channels_share_node(const struct channel *one, const struct channel *other);
/* The next channel with an address, or nullptr. `after` is nullptr for the first. */
struct channel *
channel_next(struct seal *seal, struct nic_address address, const struct channel *after);
/* The channel in which a frame goes to an address, or nullptr. Only a reply may go to a client. */
struct channel *channel_choose(struct seal *seal, struct nic_address address, bool is_reply);
bool channel_is_old(const struct seal *seal, const struct channel *channel);
void channel_note_heard(struct seal *seal, struct channel *channel);
/* Returns a cipher of the channel. It is valid until the next call. */
const struct cipher *
channel_cipher(struct seal *seal, const struct channel *channel, enum direction direction);
/* Begin to load what a frame with this number of a channel will need. */
void channel_prefetch(const struct seal *seal, uint32_t number);
void channels_sweep(struct seal *seal);

/* ---- jobs.c: computes handshakes, at once or by the worker. ---- */

/* How many jobs are in progress. */
uint32_t jobs_count(const struct seal *seal);
/* The next job, of which the caller fills in the rest. There must be room. */
struct job *job_add(struct seal *seal, enum job_kind kind, struct channel *channel);
/* Let it be computed. Without a worker it is finished when this returns. */
void job_submit(struct seal *seal);
/* The job's channel, or nullptr if it has ended or entered another state. */
struct channel *job_channel(const struct job *job);
/* Finish at most one job. Returns whether it has done so. */
bool jobs_finish(struct seal *seal);
/* When to look for a computed job, or UINT64_MAX. */
uint64_t jobs_due_ns(const struct seal *seal);

/* ---- initiator.c ---- */

/* Keep a short frame for a node, and begin a handshake if `channel` is missing or old. Returns
 * whether the frame is kept. */
bool initiator_prepare(struct seal *seal,
                       const struct nic_send *send,
                       const struct channel *channel);
/* A NAT may give replies another source port. Returns the address of the channel that a frame
 * names, if only its port differs from `source`. This side must have begun the channel, unless the
 * frame refuses it. Otherwise returns `source`. */
struct nic_address
initiator_origin(struct seal *seal, struct prefix_layout prefix, struct nic_address source);
void initiator_welcome(struct seal *seal, const struct nic_frame *frame);
void initiator_hello_written(struct seal *seal, const struct job *job);
void initiator_welcome_read(struct seal *seal, const struct job *job);
void initiator_refused(struct seal *seal, const struct nic_frame *frame);
/* Send the frames that wait for a channel with this node, which has just been proven. */
void initiator_release(struct seal *seal, struct channel *channel);
/* A peer has begun and proven this channel. If a NAT hides this node's address, the peer has
 * dropped its frames until now. So repeat those that went to the peer's other addresses. */
void initiator_repeat_elsewhere(struct seal *seal, const struct channel *channel);
/* Send the HELLO frames that are due. Returns when the next one is, or UINT64_MAX. */
uint64_t initiator_poll(struct seal *seal);

/* ---- responder.c ---- */

void responder_hello(struct seal *seal, const struct nic_frame *frame);
void responder_refuse(struct seal *seal, const struct nic_frame *frame, enum wire_refusal cause);
void responder_welcome_written(struct seal *seal, const struct job *job);
/* Begin to answer at most one HELLO. Returns when the next answer is due, or UINT64_MAX if none is
 * or it waits for a job. */
uint64_t responder_poll(struct seal *seal);

/* ---- send.c and receive.c ---- */

static inline uint8_t *seal_tx_buffer(const struct seal *seal, uint32_t number)
{
    return seal->tx_buffers + (size_t)number * FRAME_BYTES_MAX;
}

/* Seal a frame into `frame`. Returns what to pass to the port. */
struct nic_send
seal_frame(struct seal *seal, struct channel *channel, const struct nic_send *send, uint8_t *frame);
/* Send a frame of the layer itself. */
void seal_send_own(struct seal *seal, struct nic_address to, const void *frame, uint32_t bytes);
struct prefix_layout seal_prefix(const struct seal *seal, enum wire_seal_kind kind, uint32_t bytes);
struct prefix_layout seal_welcome_prefix(const struct seal *seal, const struct hello_layout *hello);
uint32_t seal_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count);
uint32_t seal_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max);

#endif
