/* floor_frame.h: the frames of the floors. Each is as long as the engine's frame of the same
 * purpose, but only its head has a meaning.
 */
#ifndef BENCH_FLOOR_FLOOR_FRAME_H
#define BENCH_FLOOR_FLOOR_FRAME_H

#include "engine/wire/wire.h"
#include "net/nic.h"

#include <stdint.h>

constexpr uint32_t FLOOR_MAGIC = 0x4c464854; /* "THFL" */
constexpr uint32_t FLOOR_FRAME_BYTES_MIN = 24;

/* Whether the port may join the frames of a round into runs (net/udp/joining.h). */
enum { FLOOR_IN_RUNS, FLOOR_SINGLY };

enum floor_frame_kind {
    FLOOR_REQUEST = 1,
    FLOOR_REPLY,
    FLOOR_FORWARD,
    FLOOR_ACK,
    FLOOR_ECHO,
    FLOOR_ECHO_REPLY,
    FLOOR_HELLO,
    FLOOR_HELLO_REPLY,
    FLOOR_TIME_WRITE, /* Time one durable write. */
    FLOOR_TIME_ECHO,  /* Time one echo of a peer. */
    FLOOR_TIME_REPLY,
    FLOOR_KIND_END,
};

/* What a node says about itself. */
struct floor_identity {
    uint8_t number; /* From 0. */
    uint8_t node_count;
    uint8_t durable;
    uint8_t port_kind; /* enum nic_kind */
};

struct floor_frame {
    uint32_t magic; /* Set by floor_link_send(), as is `last`. */
    uint8_t kind;   /* enum floor_frame_kind */
    uint8_t last;   /* True in the last fragment. */
    /* Of the write for this frame. A request has FLOOR_IN_RUNS or FLOOR_SINGLY. */
    uint16_t pages;
    uint64_t id; /* Of the first record, of a round, or of a question. */
    union {
        uint32_t count;                 /* Records of a FLOOR_REQUEST or FLOOR_REPLY. */
        uint32_t outstanding;           /* Records without a reply, in FLOOR_FORWARD. */
        uint32_t peer;                  /* Its number, in FLOOR_TIME_ECHO. */
        uint32_t time_ns;               /* FLOOR_TIME_REPLY */
        struct floor_identity identity; /* FLOOR_HELLO_REPLY */
    };
    uint32_t bytes; /* Payload of all fragments together. */
};

static_assert(sizeof(struct floor_frame) == FLOOR_FRAME_BYTES_MIN, "the shortest frame is a head");

/* A port of the commit floor. Each of its frames has the cluster's id behind the head. */
struct floor_link {
    struct nic *nic;
    uint64_t cluster;
    bool joins;
};

/* Send a frame with the first `frame->bytes` of `payload`, in as many fragments as the port needs.
 * A frame that the port drops is lost. */
void floor_link_send(const struct floor_link *link,
                     struct nic_address to,
                     const struct floor_frame *frame,
                     const uint8_t *payload);

/* The same for several frames, which go to the port together, as those of the engine do. */
struct floor_burst {
    struct floor_link link;
    uint32_t count;
    struct nic_send sends[TX_BURST_MAX];
    uint8_t heads[TX_BURST_MAX][WIRE_HEAD_BYTES_MAX];
};

void floor_burst_begin(struct floor_burst *burst, const struct floor_link *link);
void floor_burst_add(struct floor_burst *burst,
                     struct nic_address to,
                     const struct floor_frame *frame,
                     const uint8_t *payload);
void floor_burst_flush(struct floor_burst *burst);

/* Returns false for a frame that is not the floor's, is of another cluster, or is shorter than the
 * head of its kind. */
MUST_USE bool floor_link_decode(const struct floor_link *link,
                                const struct nic_frame *received,
                                struct floor_frame *frame);

/* The length of a frame of this kind without payload. */
uint32_t floor_head_bytes(enum floor_frame_kind kind);

/* Returns false for a frame that is not the floor's. */
MUST_USE bool floor_frame_decode(const struct nic_frame *received, struct floor_frame *frame);

#endif
