/* seal_frames.h: the layout of handshakes, refusals and sealed frames (docs/reference/wire.md).
 *
 * The layer of engine/seal/ sends and consumes these frames. They begin like every other frame, so
 * the filters of the ports let them pass. Must not know keys or channels.
 */
#ifndef ENGINE_WIRE_SEAL_FRAMES_H
#define ENGINE_WIRE_SEAL_FRAMES_H

#include "engine/wire/layout.h"

#include <stddef.h>

constexpr uint32_t WIRE_KEY_ID_BYTES = 16;
constexpr uint32_t WIRE_INSTANCE_BYTES = 6;
constexpr uint32_t WIRE_EPHEMERAL_BYTES = 32;
constexpr uint64_t WIRE_TAG_OFFSET = offsetof(struct header_layout, tag);

/* These numbers are free in enum wire_kind. */
enum wire_seal_kind : uint8_t { WIRE_HELLO = 16, WIRE_WELCOME, WIRE_REFUSED };

enum wire_form : uint8_t { WIRE_PLAIN, WIRE_AUTHENTICATED, WIRE_ENCRYPTED };

enum wire_refusal : uint8_t {
    WIRE_REFUSED_CHANNEL = 1,
    WIRE_REFUSED_KEY,
    WIRE_REFUSED_PLAIN,
    WIRE_REFUSED_BUSY,
    WIRE_REFUSED_SUITE,
};

/* The start of struct header_layout, with the names that its fields have under a key. */
struct prefix_layout {
    uint32_t magic;
    uint16_t version;
    uint8_t kind;
    enum wire_form form;
    uint8_t from;
    uint8_t to;
    uint16_t group;
    uint32_t frame_bytes;
    uint32_t channel; /* The receiver's number of the channel; in a HELLO the sender's. */
    uint32_t counter; /* The nonce of a sealed frame. */
    uint64_t cluster;
};

/* A node draws this id at each start, so a node on a copy of its disk has another one. Clients
 * send zeros. */
struct instance_id {
    uint8_t bytes[WIRE_INSTANCE_BYTES];
};

/* Everything before `message` is the prologue of the handshake. */
struct hello_layout {
    struct prefix_layout prefix;
    uint8_t key_id[WIRE_KEY_ID_BYTES];
    uint8_t suite;
    uint8_t encrypts;
    struct instance_id instance;
    uint8_t message[WIRE_EPHEMERAL_BYTES + WIRE_TAG_BYTES];
};

/* The payload of the handshake's second message. */
struct grant_layout {
    uint32_t channel;   /* The responder's number. */
    enum nic_role role; /* That the initiator has in this channel. */
    uint8_t encrypts;
    struct instance_id instance;
    uint8_t reserved[4];
};

/* The prefix follows from that of the HELLO, so the initiator checks every bit of it. */
struct welcome_layout {
    struct prefix_layout prefix;
    uint8_t message[WIRE_EPHEMERAL_BYTES + sizeof(struct grant_layout) + WIRE_TAG_BYTES];
};

/* The prefix repeats group, channel and counter of the refused frame. */
struct refused_layout {
    struct prefix_layout prefix;
    enum wire_refusal cause;
    enum nic_role role; /* With WIRE_REFUSED_PLAIN: the role that the frame needs. */
    uint8_t reserved[62];
};

static_assert(offsetof(struct prefix_layout, channel) == offsetof(struct header_layout, crc) &&
                  sizeof(struct prefix_layout) == offsetof(struct header_layout, from_store),
              "a prefix is the start of a header");
static_assert(sizeof(struct hello_layout) == 104, "no padding");
static_assert(sizeof(struct welcome_layout) == FRAME_BYTES_MIN, "no longer than a HELLO");
static_assert(sizeof(struct refused_layout) == FRAME_BYTES_MIN, "no longer than any frame");

#endif
