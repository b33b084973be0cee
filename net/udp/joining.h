/* joining.h: decides for which destinations a port joins frames into runs.
 *
 * The kernel splits a run when it reaches a wire or a UDP socket. Over virtual devices it can reach
 * an AF_PACKET or generic XDP receiver whole, which drops it, and the sender gets no error.
 * Repeats are never joined, so they arrive. If they amount to most of the joined frames, joining
 * pauses for that destination, each time for twice as many frames.
 *
 * Must not know sockets, clocks or the content of frames.
 */
#ifndef NET_UDP_JOINING_H
#define NET_UDP_JOINING_H

#include "net/nic.h"

struct joining_destination {
    uint32_t key;           /* A hash of its address. Two with the same one only pause together. */
    uint32_t used_at;       /* In calls of joining_allows(); may wrap. */
    uint32_t paused_frames; /* Still to be sent singly. */
    /* Recent frames: both are halved when `joined` exceeds JOINING_RECENT_FRAMES. */
    uint16_t joined;
    uint16_t repeats;
    uint16_t halvings; /* Since the last pause. */
    uint8_t doublings; /* Of the next pause. */
};

/* All zero at first. When the table is full, it forgets the destination used least recently. */
struct joining {
    uint32_t now;
    uint32_t count;
    struct joining_destination destinations[JOINING_DESTINATIONS];
};

/* Whether to send the next `frame_count` frames to `to` as one run. It counts them as sent. */
bool joining_allows(struct joining *joining, struct nic_address to, uint32_t frame_count);

/* Count a repeat. Returns true if it begins a pause. */
bool joining_repeat(struct joining *joining, struct nic_address to);

/* Begin a pause, unless one is in force: the kernel refused a run, but accepted its frames. */
void joining_refused(struct joining *joining, struct nic_address to);

#endif
