/* client_port.h: the port of the client of fuzz_client.c, and the network between it and the nodes.
 *
 * Frames travel for a short time. A *trap* catches some of them, and loses, delays, repeats or
 * changes them.
 */
#ifndef TESTS_FUZZ_CLIENT_PORT_H
#define TESTS_FUZZ_CLIENT_PORT_H

#include "engine/wire/wire.h"
#include "net/nic.h"

constexpr uint32_t PORT_FRAMES_MAX = 128; /* In each direction. A full port refuses more. */
constexpr uint32_t PORT_TRAPS = 4;

struct port_frame {
    uint8_t *data; /* Of its exact length, so that the sanitizer finds a read past the end. */
    uint32_t bytes;
    struct nic_address node; /* The sender or the receiver. */
    uint64_t due_ns;
};

/* Ordered by due_ns. */
struct port_queue {
    uint32_t count;
    struct port_frame frames[PORT_FRAMES_MAX];
};

enum trap_action { TRAP_LOSE, TRAP_DELAY, TRAP_REPEAT, TRAP_ADD, TRAP_SET };

struct trap {
    uint8_t kind;  /* 0: any. */
    uint8_t skip;  /* It lets this many frames pass first, ... */
    uint8_t count; /* ... and then catches this many. */
    enum trap_action action;
    uint64_t delay_ns; /* For TRAP_DELAY and TRAP_REPEAT. */
    /* TRAP_ADD and TRAP_SET change this number in a frame to the client. */
    uint32_t at;
    uint32_t width_bytes;
    uint64_t value;
};

struct port {
    struct nic nic; /* First member: the client sees only this part. */
    uint64_t now_ns;
    uint32_t path_bytes; /* The network loses larger frames. */
    uint32_t sent_count; /* The frames that the client has offered. */
    bool has_forged;     /* The client has got a frame that no node has sent. */
    struct trap traps[PORT_TRAPS];
    uint32_t trap_count; /* Of all that were set. */
    struct port_queue to_nodes;
    struct port_queue to_client;
    uint8_t last_header[WIRE_HEADER_BYTES]; /* Of the latest frame of a node. */
};

void port_open(struct port *port, uint64_t now_ns);
void port_close(struct port *port);

/* Get the next frame that has reached a node. The caller frees its data. */
bool port_receive(struct port *port, struct port_frame *frame);

/* Let the node at this address send a frame to the client, after it has waited for `wait_ns`. */
void port_send(struct port *port,
               struct nic_address node,
               const struct wire_frame *frame,
               uint64_t wait_ns);

/* Send any bytes to the client. If they `imitate`, they get the sender, the receiver and the token
 * of the latest frame of a node, and a correct checksum. */
void port_forge(struct port *port, uint8_t *data, uint32_t bytes, bool imitates);

/* When the next frame arrives anywhere; UINT64_MAX: none is under way. */
uint64_t port_due_ns(const struct port *port);

#endif
