/* nic.h: the interface to network ports, which send and receive frames.
 *
 * A frame is the payload of one UDP datagram. The network may lose, repeat, delay or reorder
 * frames, but never truncates one silently; a simulated port can do the same. Calls work on bursts,
 * so that an indirect call is paid once a burst. Ports know nothing of Raft, and only
 * net/dpdk/ includes DPDK's headers.
 */
#ifndef NET_NIC_H
#define NET_NIC_H

#include "engine/base/assert.h"
#include "engine/base/ip.h"
#include "engine/base/limits.h"
#include "engine/base/report/table.h"
#include "engine/base/siphash.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

struct nic_address {
    struct ip_address ip;
    uint16_t port; /* In host byte order. */
};
constexpr uint32_t NIC_ADDRESS_BYTES = 56; /* For the text of an address. */

/* What the holder of a key may send. Each role includes the ones before it. */
enum nic_role : uint8_t {
    NIC_ROLE_NONE,
    NIC_ROLE_READER,
    NIC_ROLE_WRITER,
    NIC_ROLE_ADMIN,
    NIC_ROLE_NODE
};

/* A received frame. `data` has no particular alignment, so copy headers out of it. It stays valid
 * until nic_rx_release(). */
struct nic_frame {
    const uint8_t *data;
    uint32_t bytes;
    struct nic_address from;
    enum nic_role role; /* The sender's. NIC_ROLE_NONE: the port has no keys. */
    bool was_sealed;    /* The port has verified a tag, which took the place of the checksum. */
    void *owner;        /* The implementation's buffer. */
};

/* A frame to send: `head`, followed by `body`. The port copies both before tx_burst() returns. */
struct nic_send {
    struct nic_address to;
    const uint8_t *head;
    const uint8_t *body; /* nullptr when body_bytes is 0. */
    uint32_t head_bytes;
    uint32_t body_bytes;
    bool is_repeat; /* A retransmission after a suspected loss. It goes alone. */
    /* Never join it with other frames: it tests the path, or no repeat would reveal its loss. */
    bool goes_alone;
};

/* What a frame must have to be wanted: a minimum size, and certain bytes at certain offsets. A port
 * may drop other frames early, in the kernel if that has a filter, so that they do not fill its
 * buffers or wake its thread. The receiver of a frame must still validate it. */
struct nic_accept {
    uint32_t bytes_min;
    uint32_t word_count; /* 0: every frame is wanted. */
    struct nic_accept_word {
        uint32_t offset;
        uint8_t bytes[4];
    } words[NIC_ACCEPT_WORDS];
};

struct nic_counters {
    PORT_COUNTERS(REPORT_FIELD)
};
extern const char *const nic_counter_names[sizeof(struct nic_counters) / sizeof(uint64_t)];

struct nic;
struct capture;

struct nic_ops {
    uint32_t (*rx_burst)(struct nic *nic, struct nic_frame *frames, uint32_t frames_max);
    void (*rx_release)(struct nic *nic, const struct nic_frame *frames, uint32_t count);
    uint32_t (*tx_burst)(struct nic *nic, const struct nic_send *sends, uint32_t count);
    int (*wait_fd)(const struct nic *nic);
    void (*close)(struct nic *nic);
    /* Only a port that clients share has these. */
    bool (*has_frame)(struct nic *nic);
    int (*begin_sleep)(struct nic *nic);
    void (*end_sleep)(struct nic *nic);
};

/* Why the kernel has refused the latest frame that it has refused, such as ENETUNREACH. */
struct nic_send_error {
    int number; /* 0: it has refused none, or has accepted one for that address since. */
    struct nic_address to;
};

/* First member of every implementation. */
struct nic {
    const struct nic_ops *ops;
    struct nic_address self;
    uint32_t frame_bytes_max; /* At most FRAME_BYTES_MAX. */
    uint32_t rx_buffer_bytes; /* What the kernel granted for waiting frames. 0: unknown. */
    /* After a nic_tx_burst() that has dropped frames. Bit i: frame i, because the port was full. */
    uint32_t tx_refused;
    bool refuses_for_buffers; /* These frames count in tx_no_buffer too. */
    struct nic_counters counters;
    /* The port holds received frames that its descriptor does not signal: receive again before
     * waiting for it. Only a full burst leaves it set. */
    bool has_more_frames;
    bool was_drained;        /* The last burst left no frame. A port need not set it. */
    bool was_cut_short;      /* The last burst may have left frames, even if it returned none. */
    bool link_is_down;       /* At the latest check. Ports without a link never set it. */
    bool shares_device;      /* It is one of several queues of a port. */
    bool signals_late;       /* See nic_signals_late(). */
    struct capture *capture; /* nullptr: no capture. */
    struct nic_send_error send_error;
    struct nic *inner; /* The port that this layer wraps; nullptr: it is no layer. */
};

/* The port itself, also behind a layer. It has the counters, the link and the capture. */
static inline struct nic *nic_device(struct nic *nic)
{
    return nic->inner != nullptr ? nic->inner : nic;
}

/* Receive up to `frames_max` frames, 1 to RX_BURST_MAX. Returns their number. */
static inline uint32_t nic_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    ASSERT(frames_max > 0);
    ASSERT(frames_max <= RX_BURST_MAX);
    uint32_t count = nic->ops->rx_burst(nic, frames, frames_max);
    ASSERT(count <= frames_max);
    return count;
}

/* Release all frames of a burst. The next burst needs this. */
static inline void nic_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    nic->ops->rx_release(nic, frames, count);
}

/* Send up to TX_BURST_MAX frames and return how many the port accepted. It drops and counts the
 * others; the caller retransmits what matters. */
static inline uint32_t nic_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    ASSERT(count <= TX_BURST_MAX);
    return nic->ops->tx_burst(nic, sends, count);
}

/* The frames of a burst from `first` to before `end`, as in nic->tx_refused. */
static inline uint32_t nic_frames_between(uint32_t first, uint32_t end)
{
    static_assert(TX_BURST_MAX <= 32, "a set of a burst's frames is one word");
    return (uint32_t)((1ull << end) - (1ull << first));
}

/* A burst has passed on the frames of `passed`, as a burst of their own. Returns the frames of the
 * first burst that are the `refused` ones of the second. */
static inline uint32_t nic_frames_before_passing(uint32_t passed, uint32_t refused)
{
    uint32_t frames = 0;
    for (; refused != 0; refused >>= 1, passed &= passed - 1) {
        frames |= (refused & 1) != 0 ? passed & -passed : 0;
    }
    return frames;
}

/* The caller will offer this many of the refused frames again, so they do not count as dropped. */
static inline void nic_take_back(struct nic *nic, uint32_t count)
{
    struct nic *device = nic_device(nic);
    device->counters.tx_dropped -= count;
    device->counters.tx_no_buffer -= device->refuses_for_buffers ? count : 0;
}

/* A descriptor that becomes readable when a frame may have arrived, or -1 if the port has none.
 * From the first call on, a shared port makes system calls to signal the frames. */
static inline int nic_wait_fd(const struct nic *nic)
{
    return nic->ops->wait_fd(nic);
}

/* Whether that descriptor signals a frame a millisecond or two late. The device then has none, and
 * a thread polls it in the caller's place. */
static inline bool nic_signals_late(struct nic *nic)
{
    return nic_device(nic)->signals_late;
}

/* Whether the port is a client's part of a device. Its user avoids nic_wait_fd() with the next
 * three functions. */
static inline bool nic_is_shared(struct nic *nic)
{
    return nic_device(nic)->ops->has_frame != nullptr;
}

/* Poll such a port, and return whether nic_rx_burst() would find a frame. */
static inline bool nic_has_frame(struct nic *nic)
{
    return nic_device(nic)->ops->has_frame(nic_device(nic));
}

/* Returns a descriptor like that of nic_wait_fd(), which signals only until nic_end_sleep(). */
static inline int nic_begin_sleep(struct nic *nic)
{
    struct nic *device = nic_device(nic);
    return device->ops->begin_sleep != nullptr ? device->ops->begin_sleep(device)
                                               : nic_wait_fd(nic);
}

static inline void nic_end_sleep(struct nic *nic)
{
    struct nic *device = nic_device(nic);
    if (device->ops->end_sleep != nullptr) {
        device->ops->end_sleep(device);
    }
}

/* The descriptor for a loop that would rather poll the port than learn of a frame late. */
static inline int nic_prompt_fd(struct nic *nic)
{
    return nic_signals_late(nic) ? -1 : nic_wait_fd(nic);
}

static inline void nic_close(struct nic *nic)
{
    nic->ops->close(nic);
}

static inline bool nic_accepts(const struct nic_accept *accept, const uint8_t *data, uint32_t bytes)
{
    if (accept->word_count == 0) {
        return true;
    }
    bool same = bytes >= accept->bytes_min;
    for (uint32_t i = 0; same && i < accept->word_count; i++) {
        const struct nic_accept_word *word = &accept->words[i];
        ASSERT(word->offset + sizeof word->bytes <= accept->bytes_min);
        same = memcmp(data + word->offset, word->bytes, sizeof word->bytes) == 0;
    }
    return same;
}

static inline bool nic_address_equal(struct nic_address a, struct nic_address b)
{
    return a.port == b.port && ip_equal(a.ip, b.ip);
}

constexpr uint64_t NIC_HASH_FACTOR = 0x9e3779b97f4a7c15; /* 2^64 divided by the golden ratio. */

/* With another odd factor that is random and secret, no sender can choose colliding addresses. */
static inline uint32_t nic_address_hash(struct nic_address address, uint64_t factor)
{
    uint64_t host = LIKELY(!ip_is_v6(address.ip))
                        ? ip_to_v4(address.ip)
                        : siphash((struct siphash_key){{factor}}, &address.ip, sizeof address.ip);
    return (uint32_t)((host << 16 | address.port) * factor >> 32);
}

/* Print an address into `text`, as in "127.0.0.1:7001" or "[::1]:7001", and return it. */
static inline const char *nic_address_text(struct nic_address address, char text[NIC_ADDRESS_BYTES])
{
    char host[IP_TEXT_BYTES];
    (void)snprintf(text, NIC_ADDRESS_BYTES, ip_is_v6(address.ip) ? "[%s]:%u" : "%s:%u",
                   ip_text(address.ip, host), address.port);
    return text;
}

#endif
