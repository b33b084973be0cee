/* shedding.h: decides when a node drops the frames of clients unread.
 *
 * A port with one queue loses the frames of other nodes when clients keep it full. The sign is that
 * only clients are heard for two heartbeats, and the port is never empty. The node then drops their
 * frames for one heartbeat, which costs little and makes room for the next votes, heartbeats and
 * ACKs. So clients keep two thirds of its time even if the other nodes are down.
 */
#ifndef ENGINE_REPLICA_REQUESTS_SHEDDING_H
#define ENGINE_REPLICA_REQUESTS_SHEDDING_H

#include <stdint.h>

/* Fewer frames in a row show no full queue, however long the node has needed for them. */
constexpr uint32_t SHEDDING_FRAMES_MIN = 1024;

/* It begins with zeros. */
struct shedding {
    uint64_t frames;   /* Since the port was empty or a node was heard. The owner resets it then. */
    uint64_t since_ns; /* When they reached SHEDDING_FRAMES_MIN. */
    uint64_t until_ns;
};

/* Count a burst. Returns whether to drop its frames of clients. */
static inline bool
shedding_applies(struct shedding *shedding, uint32_t count, uint64_t now_ns, uint64_t heartbeat_ns)
{
    if (now_ns < shedding->until_ns) {
        return true;
    }
    if (shedding->frames < SHEDDING_FRAMES_MIN) {
        shedding->frames += count;
        shedding->since_ns = now_ns;
    } else if (now_ns - shedding->since_ns >= 2 * heartbeat_ns) {
        *shedding = (struct shedding){.until_ns = now_ns + heartbeat_ns};
    }
    return false;
}

#endif
