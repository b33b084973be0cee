/* nic_dpdk_capture.c: see nic_dpdk_capture.h.
 *
 * The polling thread copies packets and the writer thread writes them. They share the ring, the
 * pool of packet buffers, and the flags `full` and `stopping`.
 */
#define _GNU_SOURCE            /* DPDK's headers need it. */
#define ALLOW_EXPERIMENTAL_API /* For rte_pcapng. */
#include "net/dpdk/nic_dpdk_capture.h"

#include "engine/base/mem.h"
#include "engine/base/min_max.h"
#include "engine/base/ring.h"
#include "engine/base/tsan.h"
#include "net/dpdk/capture/nic_dpdk_pcapng.h"
#include "net/dpdk/nic_dpdk_eal.h"
#include "net/dpdk/nic_dpdk_port_data.h"
#include "net/ethernet/headers.h"

#include <errno.h>
#include <pthread.h>
#include <rte_bus_vdev.h>
#include <rte_cycles.h>
#include <rte_eth_ring.h>
#include <rte_pcapng.h>
#include <rte_ring.h>
#include <stdio.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

constexpr uint32_t CACHE_LINE = 64;
constexpr uint32_t POOL_OBJECT_EXTRA = 256; /* Pool header, mbuf and padding. */
constexpr uint32_t WRITE_BURST = 32;
constexpr uint32_t STATISTICS_BYTES = 512; /* For the statistics block at the end of the file. */
#define SOCKET_PORT "net_ring_udp"         /* As rte_eth_from_rings("udp") names it. */
constexpr int NAP_NS = 1'000'000;

static_assert((int)PCAPNG_UNKNOWN == (int)RTE_PCAPNG_DIRECTION_UNKNOWN &&
                  (int)PCAPNG_IN == (int)RTE_PCAPNG_DIRECTION_IN &&
                  (int)PCAPNG_OUT == (int)RTE_PCAPNG_DIRECTION_OUT,
              "the directions are those of the library");
static_assert((CAPTURE_BUFFERS & (CAPTURE_BUFFERS - 1)) == 0, "a ring holds them all");

/* A packet on its way to the writer. */
struct queued {
    struct rte_mbuf *buffer; /* The captured bytes; pkt_len is the size of the whole packet. */
    uint64_t cycles;
    uint32_t direction; /* enum pcapng_direction */
};

struct nic_capture {
    struct capture base; /* First, for to_nic_capture(). */
    struct mem mem;
    struct ring *ring;
    struct rte_mempool *buffers; /* For captured packets. */
    uint32_t snap_bytes;         /* The most bytes that are captured of a packet. */
    _Atomic bool full;           /* Set by the writer: the file takes no more packets. */
    _Atomic bool stopping;       /* Set by the close: the writer writes what is queued, and ends. */
    /* For the polling thread. */
    uint32_t out_count; /* Copies of the packets that the driver is about to get. */
    struct queued out[TX_BURST_MAX];
    /* For the writer, and for the close after the writer has ended. */
    pthread_t thread;
    struct rte_pcapng *file;
    int fd;                  /* `file` closes it. */
    struct pcapng_port port; /* With the blocks for one burst of packets. */
    bool is_of_socket;
    uint64_t bytes_max;
    uint64_t last_cycles; /* Of the latest packet in the file. */
    struct capture_report report;
};

/* What the captures of a process share. One thread opens and closes them all. */
static struct {
    uint32_t opened_count;        /* For unique names. */
    uint32_t socket_count;        /* Open captures of sockets. */
    struct rte_ring *socket_ring; /* Of the port that represents those sockets. */
    uint16_t socket_port_id;
} captures;

static struct nic_capture *to_nic_capture(struct capture *base)
{
    return (struct nic_capture *)(void *)base;
}

/* ---- The polling thread ---- */

/* Allocate a buffer for the captured part of a packet. nullptr: the packet is counted as dropped.
 */
static struct rte_mbuf *buffer_alloc(struct nic_capture *capture, uint32_t packet_bytes)
{
    if (atomic_load_explicit(&capture->full, memory_order_relaxed)) {
        capture->base.counters.dropped_full++;
        return nullptr;
    }
    TSAN_IGNORE_BEGIN();
    struct rte_mbuf *buffer = rte_pktmbuf_alloc(capture->buffers);
    TSAN_IGNORE_END();
    if (UNLIKELY(buffer == nullptr)) {
        capture->base.counters.dropped_behind++;
        return nullptr;
    }
    TSAN_ACQUIRE(buffer);
    uint32_t bytes = min_u32(packet_bytes, capture->snap_bytes);
    ASSERT(buffer->data_off + bytes <= buffer->buf_len);
    /* rte_pcapng_copy() records pkt_len as the packet's size, and reads at most the snap length,
     * which is in the buffer. */
    buffer->data_len = (uint16_t)bytes;
    buffer->pkt_len = packet_bytes;
    return buffer;
}

static void packet_queue(struct nic_capture *capture, const struct queued *packet)
{
    if (ring_push(capture->ring, packet)) {
        capture->base.counters.packets++;
        return;
    }
    capture->base.counters.dropped_behind++;
    rte_pktmbuf_free(packet->buffer);
}

static struct rte_mbuf *packet_copy(struct nic_capture *capture, const struct rte_mbuf *packet)
{
    struct rte_mbuf *buffer = buffer_alloc(capture, packet->pkt_len);
    if (buffer != nullptr) {
        uint8_t *out = rte_pktmbuf_mtod(buffer, uint8_t *);
        const void *bytes = rte_pktmbuf_read(packet, 0, buffer->data_len, out);
        ASSERT(bytes != nullptr);
        if (bytes != out) { /* The packet has one segment, and nothing was copied. */
            memcpy(out, bytes, buffer->data_len);
        }
    }
    return buffer;
}

void nic_dpdk_capture_received(struct capture *base, struct rte_mbuf **packets, uint32_t count)
{
    struct nic_capture *capture = to_nic_capture(base);
    uint64_t cycles = rte_get_tsc_cycles();
    for (uint32_t i = 0; i < count; i++) {
        struct rte_mbuf *buffer = packet_copy(capture, packets[i]);
        if (buffer != nullptr) {
            packet_queue(capture, &(struct queued){buffer, cycles, PCAPNG_IN});
        }
    }
}

void nic_dpdk_capture_sending(struct capture *base, struct rte_mbuf **packets, uint32_t count)
{
    struct nic_capture *capture = to_nic_capture(base);
    ASSERT(count <= TX_BURST_MAX);
    ASSERT(capture->out_count == 0);
    uint64_t cycles = rte_get_tsc_cycles();
    for (uint32_t i = 0; i < count; i++) {
        capture->out[i] = (struct queued){packet_copy(capture, packets[i]), cycles, PCAPNG_OUT};
    }
    capture->out_count = count;
}

void nic_dpdk_capture_sent(struct capture *base, uint32_t accepted)
{
    struct nic_capture *capture = to_nic_capture(base);
    ASSERT(accepted <= capture->out_count);
    for (uint32_t i = 0; i < capture->out_count; i++) {
        if (capture->out[i].buffer != nullptr && i < accepted) {
            packet_queue(capture, &capture->out[i]);
        } else {
            rte_pktmbuf_free(capture->out[i].buffer);
        }
    }
    capture->out_count = 0;
}

/* Copy a part of a frame behind the previous one, as far as it is captured. Returns the new end. */
static uint32_t
part_append(struct rte_mbuf *buffer, uint32_t at, const uint8_t *part, uint32_t bytes)
{
    uint32_t room = buffer->data_len - at;
    uint32_t accepted = min_u32(bytes, room);
    if (accepted > 0) {
        memcpy(rte_pktmbuf_mtod_offset(buffer, uint8_t *, at), part, accepted);
    }
    return at + accepted;
}

/* A received or sent frame. */
struct frame_view {
    struct nic_address from;
    struct nic_address to;
    const uint8_t *head;
    const uint8_t *body;
    uint32_t head_bytes;
    uint32_t body_bytes;
};

static struct headers_end end_of(struct nic_address address)
{
    return (struct headers_end){mac_from_ipv4(ip_to_v4(address.ip)), address};
}

/* Queue a frame of a socket, after headers such as the kernel may have sent. */
static void frame_queue(struct nic_capture *capture,
                        const struct frame_view *frame,
                        uint64_t cycles,
                        enum pcapng_direction direction)
{
    uint32_t frame_bytes = frame->head_bytes + frame->body_bytes;
    bool is_ipv6 = ip_is_v6(frame->from.ip) && ip_is_v6(frame->to.ip);
    uint32_t headers_bytes = is_ipv6 ? HEADERS_IPV6_BYTES : HEADERS_BYTES;
    struct rte_mbuf *buffer = buffer_alloc(capture, headers_bytes + frame_bytes);
    if (buffer == nullptr) {
        return;
    }
    uint8_t headers[HEADERS_IPV6_BYTES];
    const struct headers_end from = end_of(frame->from);
    const struct headers_end to = end_of(frame->to);
    (is_ipv6 ? headers_build_ipv6 : headers_build)(headers, &from, &to, frame_bytes);
    uint32_t at = part_append(buffer, 0, headers, headers_bytes);
    at = part_append(buffer, at, frame->head, frame->head_bytes);
    at = part_append(buffer, at, frame->body, frame->body_bytes);
    ASSERT(at == buffer->data_len);
    packet_queue(capture, &(struct queued){buffer, cycles, direction});
}

static void capture_received(struct capture *base,
                             const struct nic *nic,
                             const struct nic_frame *frames,
                             uint32_t count)
{
    uint64_t cycles = rte_get_tsc_cycles();
    for (uint32_t i = 0; i < count; i++) {
        const struct frame_view frame = {
            .from = frames[i].from,
            .to = nic->self,
            .head = frames[i].data,
            .head_bytes = frames[i].bytes,
        };
        frame_queue(to_nic_capture(base), &frame, cycles, PCAPNG_IN);
    }
}

static void capture_sent(struct capture *base,
                         const struct nic *nic,
                         const struct nic_send *sends,
                         uint32_t count)
{
    uint64_t cycles = rte_get_tsc_cycles();
    for (uint32_t i = 0; i < count; i++) {
        const struct frame_view frame = {
            .from = nic->self,
            .to = sends[i].to,
            .head = sends[i].head,
            .body = sends[i].body,
            .head_bytes = sends[i].head_bytes,
            .body_bytes = sends[i].body_bytes,
        };
        frame_queue(to_nic_capture(base), &frame, cycles, PCAPNG_OUT);
    }
}

/* ---- The writer ---- */

/* Find the error of a write that was too short. Only the next write reports it. */
static int write_error(int fd)
{
    errno = 0;
    ssize_t written = write(fd, "", 1);
    return written == 1 || errno == 0 ? EIO : errno;
}

/* Write no more packets. After an error, truncate the file to its last complete block. */
static void file_end(struct nic_capture *capture, int error)
{
    atomic_store_explicit(&capture->full, true, memory_order_relaxed);
    if (error != 0) {
        capture->report.error = error;
        int result = ftruncate(capture->fd, (off_t)capture->report.file_bytes);
        (void)result; /* On failure, programs that read the file report an incomplete block. */
    }
}

/* Convert a queued packet to a block of the file, and free its buffer. nullptr: the file is full.
 *
 * rte_pcapng's clock must never go back, or all later times are wrong by centuries. The counters of
 * two CPUs can differ slightly, so `last_cycles` only grows.
 */
static struct rte_mbuf *
block_build(struct nic_capture *capture, const struct queued *packet, uint64_t file_bytes)
{
    struct rte_mbuf *block = nullptr;
    if (packet->cycles > capture->last_cycles) {
        capture->last_cycles = packet->cycles;
    }
    if (!atomic_load_explicit(&capture->full, memory_order_relaxed)) {
        block = pcapng_copy(&capture->port, packet->buffer, capture->last_cycles,
                            (enum pcapng_direction)packet->direction);
        ASSERT(block != nullptr); /* The pool has a block for each packet of a burst. */
        if (file_bytes + block->pkt_len + STATISTICS_BYTES > capture->bytes_max) {
            rte_pktmbuf_free(block);
            block = nullptr;
            file_end(capture, 0);
        }
    }
    TSAN_RELEASE(packet->buffer);
    TSAN_IGNORE_BEGIN();
    rte_pktmbuf_free(packet->buffer);
    TSAN_IGNORE_END();
    return block;
}

static void burst_write(struct nic_capture *capture, const struct queued *packets, uint32_t count)
{
    struct rte_mbuf *blocks[WRITE_BURST];
    uint32_t block_count = 0;
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct rte_mbuf *block =
            block_build(capture, &packets[i], capture->report.file_bytes + bytes);
        if (block == nullptr) {
            capture->report.dropped_full++;
        } else {
            bytes += block->pkt_len;
            blocks[block_count++] = block;
        }
    }
    if (block_count == 0) {
        return;
    }
    errno = 0;
    ssize_t written = rte_pcapng_write_packets(capture->file, blocks, (uint16_t)block_count);
    rte_pktmbuf_free_bulk(
        blocks, block_count); /* DPDK 22.11 does not free them, although its header says so. */
    ASSERT(rte_mempool_full(capture->port.blocks));
    if (written < 0 || (uint64_t)written != bytes) {
        capture->report.dropped_full += block_count;
        file_end(capture, errno != 0 ? errno : write_error(capture->fd));
        return;
    }
    capture->report.file_bytes += bytes;
    capture->report.written += block_count;
}

static void *writer_run(void *context)
{
    struct nic_capture *capture = context;
    bool stopping = false;
    uint32_t count = 0;
    do {
        struct queued packets[WRITE_BURST];
        stopping = atomic_load_explicit(&capture->stopping, memory_order_acquire);
        count = 0;
        while (count < WRITE_BURST && ring_pop(capture->ring, &packets[count])) {
            count++;
        }
        burst_write(capture, packets, count);
        if (count == 0 && !stopping) {
            struct timespec nap = {.tv_nsec = NAP_NS};
            (void)nanosleep(&nap, nullptr);
        }
    } while (count > 0 || !stopping);
    return nullptr;
}

/* ---- Open and close ---- */

static uint32_t snap_bytes_max(const struct capture_file *file, uint32_t packet_max)
{
    return min_u32(file->snap_bytes, packet_max);
}

/* In small pages an object does not cross a page border, and a larger one begins at a border. */
static uint64_t buffers_bytes(uint32_t count, uint32_t room_bytes)
{
    uint64_t object = room_bytes + POOL_OBJECT_EXTRA;
    return count * ((object + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES);
}

static uint32_t buffer_room_bytes(uint32_t snap_bytes)
{
    return RTE_PKTMBUF_HEADROOM + (snap_bytes + CACHE_LINE - 1) / CACHE_LINE * CACHE_LINE;
}

uint64_t nic_dpdk_capture_memory_bytes(const struct capture_file *file, uint32_t packet_max)
{
    uint32_t snap_bytes = snap_bytes_max(file, packet_max);
    uint64_t bytes = buffers_bytes(CAPTURE_BUFFERS, buffer_room_bytes(snap_bytes)) +
                     buffers_bytes(WRITE_BURST, rte_pcapng_mbuf_size(snap_bytes));
    return file->count > 1 ? file->count * bytes : bytes;
}

static int socket_port_open(void)
{
    captures.socket_ring = rte_ring_create("udp", 2, SOCKET_ID_ANY, RING_F_SP_ENQ | RING_F_SC_DEQ);
    if (captures.socket_ring == nullptr) {
        return -ENOMEM;
    }
    int port_id = rte_eth_from_rings("udp", &captures.socket_ring, 1, &captures.socket_ring, 1, 0);
    captures.socket_port_id = (uint16_t)port_id;
    return port_id < 0 ? -ENODEV : 0;
}

/* Choose the DPDK port that the file names for the packets. Sockets have none, and share a ring
 * port that carries nothing. */
static int port_choose(struct nic_capture *capture, struct nic *nic)
{
    if (nic->ops == &nic_port_ops) {
        capture->port.id = ((const struct nic_queue *)(const void *)nic)->device_id;
        return 0;
    }
    capture->is_of_socket = true;
    int result = captures.socket_count++ == 0 ? socket_port_open() : 0;
    capture->port.id = captures.socket_port_id;
    return result;
}

/* The size of the longest packet. A socket receives frames of any size, whatever the MTU of its
 * route. */
static uint32_t packet_bytes_max(const struct nic *nic)
{
    uint32_t headers_bytes = ip_is_v6(nic->self.ip) ? HEADERS_IPV6_BYTES : HEADERS_BYTES;
    return nic->ops == &nic_port_ops ? nic_dpdk_port_facts(nic).mtu + ETHERNET_BYTES
                                     : headers_bytes + FRAME_BYTES_MAX;
}

static int pools_open(struct nic_capture *capture)
{
    char name[RTE_MEMPOOL_NAMESIZE];
    uint32_t number = captures.opened_count++;
    (void)snprintf(name, sizeof name, "capture%u", number);
    capture->buffers =
        rte_pktmbuf_pool_create(name, CAPTURE_BUFFERS, 0, 0,
                                (uint16_t)buffer_room_bytes(capture->snap_bytes), SOCKET_ID_ANY);
    (void)snprintf(name, sizeof name, "capture_blocks%u", number);
    capture->port.blocks =
        rte_pktmbuf_pool_create(name, WRITE_BURST, 0, 0,
                                (uint16_t)rte_pcapng_mbuf_size(capture->snap_bytes), SOCKET_ID_ANY);
    return capture->buffers != nullptr && capture->port.blocks != nullptr ? 0 : -ENOMEM;
}

/* rte_pcapng's clock starts with the first packet that it copies, so copy one now. */
static int clock_start(struct nic_capture *capture)
{
    struct rte_mbuf *buffer = rte_pktmbuf_alloc(capture->buffers);
    if (buffer == nullptr || rte_pktmbuf_append(buffer, CAPTURE_SNAP_MIN) == nullptr) {
        rte_pktmbuf_free(buffer);
        return -ENOMEM;
    }
    uint64_t soon_cycles = rte_get_tsc_cycles() + rte_get_tsc_hz() / 2;
    struct rte_mbuf *block = pcapng_copy(&capture->port, buffer, soon_cycles, PCAPNG_UNKNOWN);
    capture->last_cycles = rte_get_tsc_cycles();
    rte_pktmbuf_free(block);
    rte_pktmbuf_free(buffer);
    return block == nullptr ? -ENOMEM : 0;
}

/* Write the first blocks of the file. */
static int file_start(struct nic_capture *capture)
{
    struct utsname system;
    char text[2 * sizeof system.release];
    int result = uname(&system);
    ASSERT(result == 0);
    (void)snprintf(text, sizeof text, "%.64s %.64s", system.sysname, system.release);
    capture->file = rte_pcapng_fdopen(capture->fd, text, system.machine, "thole", nullptr);
    bool is_open =
        capture->file != nullptr && pcapng_add_port(capture->file, capture->port.id) >= 0;
    off_t bytes = is_open ? lseek(capture->fd, 0, SEEK_CUR) : -1;
    if (bytes <= 0) {
        return -EIO;
    }
    capture->report.file_bytes = (uint64_t)bytes;
    return 0;
}

static void capture_free(struct nic_capture *capture)
{
    if (capture->file != nullptr) {
        rte_pcapng_close(capture->file);
    }
    rte_mempool_free(capture->buffers);
    rte_mempool_free(capture->port.blocks);
    if (capture->is_of_socket && --captures.socket_count == 0) {
        (void)rte_vdev_uninit(SOCKET_PORT);
        rte_ring_free(captures.socket_ring);
    }
    struct mem mem = capture->mem; /* It contains `capture` itself. */
    mem_close(&mem);
}

static int capture_start(struct nic_capture *capture, struct nic *nic, struct fault *fault)
{
    int result = port_choose(capture, nic);
    if (result == 0) {
        result = pools_open(capture);
    }
    if (result == 0) {
        result = clock_start(capture);
    }
    if (result == 0) {
        result = file_start(capture);
    }
    if (result == 0) {
        result = -pthread_create(&capture->thread, nullptr, writer_run, capture);
    }
    if (result != 0) {
        fault_set(
            fault, FAULT_ENVIRONMENT,
            "cannot start the capture (%s): it needs space for the file and %llu MiB of DPDK's "
            "memory. See `df .` and `free -m`; `snap=128` needs less. DPDK said: %s",
            strerror(-result),
            (unsigned long long)(buffers_bytes(CAPTURE_BUFFERS, capture->snap_bytes) >> 20) + 1,
            eal_errors());
    }
    return result;
}

int nic_dpdk_capture_open(struct capture **out,
                          struct nic *nic,
                          struct capture_file *file,
                          struct fault *fault)
{
    ASSERT(file->fd >= 0);
    ASSERT(nic->capture == nullptr);
    const struct eal_arguments none = {0};
    struct eal_needs needs = {.memory_bytes =
                                  nic_dpdk_capture_memory_bytes(file, packet_bytes_max(nic))};
    int result = eal_start(&needs, &none, fault);
    if (result != 0) {
        return result;
    }
    uint64_t bytes = sizeof(struct nic_capture) + sizeof(struct ring) +
                     (uint64_t)CAPTURE_BUFFERS * sizeof(struct queued) + 4ull * CACHE_LINE;
    struct mem mem;
    if (mem_open(&mem, bytes) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory to capture: it needs %llu KiB",
                  (unsigned long long)(bytes >> 10));
        return -ENOMEM;
    }
    struct nic_capture *capture = mem_alloc(&mem, "capture", 1, sizeof *capture, CACHE_LINE);
    capture->ring = mem_alloc(&mem, "capture ring", 1, sizeof *capture->ring, CACHE_LINE);
    ring_init(capture->ring, &mem, CAPTURE_BUFFERS, sizeof(struct queued));
    capture->mem = mem;
    capture->base.received = capture_received;
    capture->base.sent = capture_sent;
    capture->snap_bytes = snap_bytes_max(file, packet_bytes_max(nic));
    capture->port.snap_bytes = capture->snap_bytes;
    capture->bytes_max = file->bytes_max;
    capture->fd = file->fd;
    result = capture_start(capture, nic, fault);
    if (capture->file != nullptr) {
        file->fd = -1; /* rte_pcapng_close() closes it. */
    }
    if (result != 0) {
        capture_free(capture);
        return result;
    }
    nic->capture = &capture->base;
    *out = &capture->base;
    return 0;
}

void nic_dpdk_capture_close(struct capture *base, struct nic *nic, struct capture_report *report)
{
    struct nic_capture *capture = to_nic_capture(base);
    ASSERT(nic->capture == base);
    ASSERT(capture->out_count == 0);
    atomic_store_explicit(&capture->stopping, true, memory_order_release);
    int result = pthread_join(capture->thread, nullptr);
    ASSERT(result == 0);
    const struct capture_counters *counters = &base->counters;
    capture->report.dropped_behind = counters->dropped_behind;
    capture->report.dropped_full += counters->dropped_full;
    uint64_t dropped = capture->report.dropped_behind + capture->report.dropped_full;
    if (capture->report.error == 0) {
        int64_t bytes = pcapng_write_stats(capture->file, capture->port.id,
                                           capture->report.written + dropped, dropped);
        if (bytes < 0) {
            file_end(capture, errno != 0 ? errno : EIO);
        } else {
            capture->report.file_bytes += (uint64_t)bytes;
        }
    }
    *report = capture->report;
    nic->capture = nullptr;
    capture_free(capture);
}
