/* loop_nic.h: a network in memory for unit tests. Every frame arrives once and in order, unless the
 * test drops or shuffles frames. */
#ifndef TESTS_SUPPORT_LOOP_NIC_H
#define TESTS_SUPPORT_LOOP_NIC_H

#include "engine/base/prng.h"
#include "net/nic.h"

#include <stdint.h>

constexpr uint32_t LOOP_PORTS_MAX = 8;
constexpr uint32_t LOOP_FRAMES_MAX = 4096;

struct loop_frame {
    struct nic_address from;
    uint32_t bytes;
    uint8_t data[FRAME_BYTES_MAX];
};

struct loop_net;

struct loop_port {
    struct nic nic;
    struct loop_net *net;
    struct loop_frame *frames; /* LOOP_FRAMES_MAX, a ring. */
    uint32_t head;
    uint32_t tail;
    uint8_t role; /* Of all frames that it receives, as if it had keys. */
};

struct loop_net {
    uint32_t port_count;
    struct loop_port ports[LOOP_PORTS_MAX];
    /* Returns true to drop the frame. nullptr: no frame is dropped. */
    bool (*lose)(void *context,
                 struct nic_address from,
                 struct nic_address to,
                 const uint8_t *data);
    void *context;
    bool shuffled; /* A frame may overtake up to three others, and one in ten arrives twice. */
    struct prng prng;
};

/* Ports have addresses 10.0.0.1, 10.0.0.2, ..., port 7000. */
void loop_net_open(struct loop_net *net, uint32_t port_count, uint32_t frame_bytes_max);
void loop_net_close(struct loop_net *net);

#endif
