/* client_port.c: see client_port.h. */
#include "tests/fuzz/client_port.h"

#include "engine/wire/layout.h"
#include "tests/support/frames.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

constexpr uint64_t TRAVEL_NS = 50'000;

/* A full queue loses the frame. */
static void put(struct port_queue *queue, struct port_frame frame)
{
    if (queue->count == PORT_FRAMES_MAX) {
        return;
    }
    uint32_t at = queue->count++;
    for (; at > 0 && queue->frames[at - 1].due_ns > frame.due_ns; at--) {
        queue->frames[at] = queue->frames[at - 1];
    }
    uint8_t *data = malloc(frame.bytes);
    ASSERT(data != nullptr);
    frame.data = memcpy(data, frame.data, frame.bytes);
    queue->frames[at] = frame;
}

static bool take(struct port_queue *queue, uint64_t now_ns, struct port_frame *frame)
{
    if (queue->count == 0 || queue->frames[0].due_ns > now_ns) {
        return false;
    }
    *frame = queue->frames[0];
    memmove(queue->frames, queue->frames + 1, --queue->count * sizeof *frame);
    return true;
}

/* The trap that catches a frame of this kind, or nullptr. */
static const struct trap *find_trap(struct port *port, uint8_t kind)
{
    for (struct trap *trap = port->traps; trap < port->traps + PORT_TRAPS; trap++) {
        if (trap->count == 0 || (trap->kind != 0 && trap->kind != kind)) {
            continue;
        }
        if (trap->skip == 0) {
            trap->count--;
            return trap;
        }
        trap->skip--;
    }
    return nullptr;
}

static void change(struct port *port, const struct trap *trap, const struct port_frame *frame)
{
    if (trap->at + trap->width_bytes <= frame->bytes) {
        uint64_t number = 0;
        memcpy(&number, frame->data + trap->at, trap->width_bytes);
        number = trap->action == TRAP_ADD ? number + trap->value : trap->value;
        memcpy(frame->data + trap->at, &number, trap->width_bytes);
        frame_reseal(frame->data, frame->bytes);
        port->has_forged = true;
    }
}

/* The due_ns of the frame says how long it waits before it leaves. */
static void carry(struct port *port, struct port_queue *queue, struct port_frame frame)
{
    if (frame.bytes > port->path_bytes) {
        return;
    }
    const struct trap *trap = find_trap(port, frame.data[offsetof(struct header_layout, kind)]);
    frame.due_ns += port->now_ns + TRAVEL_NS;
    if (trap != nullptr) {
        switch (trap->action) {
        case TRAP_LOSE:
            return;
        case TRAP_REPEAT:
            put(queue, frame);
            [[fallthrough]];
        case TRAP_DELAY:
            frame.due_ns += trap->delay_ns;
            break;
        case TRAP_ADD:
        case TRAP_SET:
            if (queue == &port->to_client) {
                change(port, trap, &frame);
            }
            break;
        }
    }
    put(queue, frame);
}

/* ---- The client's side. ---- */

static uint32_t rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct port *port = (struct port *)nic;
    struct port_frame frame;
    uint32_t count = 0;
    while (count < frames_max && take(&port->to_client, port->now_ns, &frame)) {
        frames[count++] = (struct nic_frame){
            .data = frame.data, .bytes = frame.bytes, .from = frame.node, .owner = frame.data};
    }
    return count;
}

static void rx_release(struct nic *, const struct nic_frame *frames, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        free(frames[i].owner);
    }
}

static uint32_t tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct port *port = (struct port *)nic;
    port->sent_count += count;
    for (uint32_t i = 0; i < count; i++) {
        const struct nic_send *send = &sends[i];
        uint8_t data[FRAME_BYTES_USUAL];
        ASSERT(send->head_bytes + send->body_bytes <= sizeof data);
        ASSERT(send->to.port != 0);
        if (port->to_nodes.count == PORT_FRAMES_MAX) {
            nic->tx_refused = nic_frames_between(i, count);
            return i;
        }
        memcpy(data, send->head, send->head_bytes);
        if (send->body_bytes > 0) {
            memcpy(data + send->head_bytes, send->body, send->body_bytes);
        }
        carry(port, &port->to_nodes,
              (struct port_frame){data, send->head_bytes + send->body_bytes, send->to});
    }
    return count;
}

void port_open(struct port *port, uint64_t now_ns)
{
    static const struct nic_ops ops = {
        .rx_burst = rx_burst, .rx_release = rx_release, .tx_burst = tx_burst};
    *port = (struct port){.nic = {.ops = &ops, .frame_bytes_max = FRAME_BYTES_USUAL},
                          .now_ns = now_ns,
                          .path_bytes = FRAME_BYTES_USUAL};
}

void port_close(struct port *port)
{
    struct port_frame frame;
    while (take(&port->to_nodes, UINT64_MAX, &frame) ||
           take(&port->to_client, UINT64_MAX, &frame)) {
        free(frame.data);
    }
}

/* ---- The nodes' side. ---- */

bool port_receive(struct port *port, struct port_frame *frame)
{
    return take(&port->to_nodes, port->now_ns, frame);
}

void port_send(struct port *port,
               struct nic_address node,
               const struct wire_frame *frame,
               uint64_t wait_ns)
{
    uint8_t data[FRAME_BYTES_MAX];
    const uint32_t bytes = frame_write(frame, data);
    memcpy(port->last_header, data, sizeof port->last_header);
    carry(port, &port->to_client, (struct port_frame){data, bytes, node, wait_ns});
}

void port_forge(struct port *port, uint8_t *data, uint32_t bytes, bool imitates)
{
    if (imitates && bytes >= WIRE_HEADER_BYTES) {
        const uint8_t kind = data[offsetof(struct header_layout, kind)];
        memcpy(data, port->last_header, WIRE_HEADER_BYTES);
        data[offsetof(struct header_layout, kind)] = kind;
        frame_reseal(data, bytes);
    }
    if (bytes > 0) {
        port->has_forged = true;
        put(&port->to_client, (struct port_frame){data, bytes, {IP_V4(1), 1}, port->now_ns});
    }
}

uint64_t port_due_ns(const struct port *port)
{
    return min_u64(port->to_nodes.count > 0 ? port->to_nodes.frames[0].due_ns : UINT64_MAX,
                   port->to_client.count > 0 ? port->to_client.frames[0].due_ns : UINT64_MAX);
}
