/* xdp_sockets.c: the rate of bare AF_XDP sockets, as a floor for bench/bypass.
 *
 * One process sends prepared packets of 1,500 bytes over a veth pair, and another counts those that
 * arrive. Neither touches their bytes. They have the XDP program of a port, but no DPDK.
 */
#define _GNU_SOURCE /* MAP_ANONYMOUS */
#include "engine/base/clock.h"
#include "net/kernel/xdp.h"

#include <err.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <xdp/xsk.h>

constexpr int BUFFERS = XSK_RING_CONS__DEFAULT_NUM_DESCS; /* Each ring has room for all. */
constexpr uint64_t BUFFER_BYTES = (uint64_t)XSK_UMEM__DEFAULT_FRAME_SIZE;
constexpr uint32_t BURST = 32; /* The kernel sends this many in one call. */
constexpr uint32_t PAYLOAD_BYTES = PORT_MTU_DEFAULT - IPV4_BYTES - UDP_BYTES;
constexpr uint32_t IPV4 = 0xc6120001;
constexpr uint64_t PATIENCE_NS = 60ull * NS_PER_SEC;

struct end {
    uint8_t *buffers;
    struct xsk_socket *socket;
    struct xsk_ring_prod fill, tx;
    struct xsk_ring_cons completion, rx;
};

static void end_open(struct end *end, const char *name)
{
    struct interface interface;
    struct fault fault = {.text = "there is no such interface"};
    xdp_mute();
    if (interface_read(name, &interface) != 0 ||
        xdp_attach(&(struct xdp_link){0}, &interface, &(struct xdp_match){IPV4}, &fault) != 0) {
        errx(1, "%s: %s", name, fault.text);
    }
    const struct xsk_socket_config config = {
        .rx_size = BUFFERS, .tx_size = BUFFERS, .bind_flags = XDP_USE_NEED_WAKEUP};
    struct xsk_umem *memory = nullptr;
    end->buffers = mmap(nullptr, BUFFERS * BUFFER_BYTES, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (end->buffers == MAP_FAILED ||
        xsk_umem__create(&memory, end->buffers, BUFFERS * BUFFER_BYTES, &end->fill,
                         &end->completion, nullptr) != 0 ||
        xsk_socket__create(&end->socket, name, 0, memory, &end->rx, &end->tx, &config) != 0) {
        err(1, "cannot open an AF_XDP socket on %s", name);
    }
}

/* It runs until a signal ends the process. */
[[noreturn]] static void send_packets(struct end *end)
{
    const struct headers_end host = {mac_from_ipv4(IPV4), {IP_V4(IPV4), 1}};
    for (uint32_t i = 0; i < BURST; i++) {
        headers_build(end->buffers + i * BUFFER_BYTES, &host, &host, PAYLOAD_BYTES);
    }
    while (true) {
        uint32_t at = 0;
        uint32_t count = xsk_ring_prod__reserve(&end->tx, BURST, &at);
        for (uint32_t i = 0; i < count; i++) {
            *xsk_ring_prod__tx_desc(&end->tx, at + i) =
                (struct xdp_desc){i * BUFFER_BYTES, HEADERS_BYTES + PAYLOAD_BYTES};
        }
        xsk_ring_prod__submit(&end->tx, count);
        (void)send(xsk_socket__fd(end->socket), nullptr, 0, MSG_DONTWAIT);
        xsk_ring_cons__release(&end->completion,
                               xsk_ring_cons__peek(&end->completion, BUFFERS, &at));
    }
}

/* The kernel fills the buffers in turn. Returns how many packets have arrived. */
static uint32_t receive_burst(struct end *end)
{
    uint32_t at = 0;
    uint32_t count = xsk_ring_prod__reserve(&end->fill, BURST, &at);
    for (uint32_t i = 0; i < count; i++) {
        *xsk_ring_prod__fill_addr(&end->fill, at + i) = (at + i) % BUFFERS * BUFFER_BYTES;
    }
    if (count > 0) {
        xsk_ring_prod__submit(&end->fill, count);
    }
    count = xsk_ring_cons__peek(&end->rx, BURST, &at);
    if (count > 0) {
        xsk_ring_cons__release(&end->rx, count);
    }
    return count;
}

/* Receive for `length_ns`, and at least as many packets as there are buffers. Returns their number.
 */
static uint64_t receive_for(struct end *end, uint64_t length_ns)
{
    uint64_t begin_ns = clock_now_ns();
    uint64_t count = 0;
    for (uint64_t passed_ns = 0; passed_ns < length_ns || count < BUFFERS;
         passed_ns = clock_now_ns() - begin_ns) {
        if (passed_ns > length_ns + PATIENCE_NS) {
            errx(1, "no packets arrive");
        }
        count += receive_burst(end);
    }
    return count;
}

static void count_packets(struct end *end, uint64_t length_ns)
{
    (void)receive_for(end, 0); /* The sender may start later. */
    uint64_t begin_ns = clock_now_ns();
    uint64_t count = receive_for(end, length_ns);
    printf("{\"bytes\": %" PRIu64 ", \"ns\": %" PRIu64 "}\n", count * PAYLOAD_BYTES,
           clock_now_ns() - begin_ns);
}

int main(int argc, char **argv)
{
    static struct end end;
    if (argc != 2 && argc != 3) {
        errx(2, "give an interface to send, or an interface and milliseconds to receive");
    }
    end_open(&end, argv[1]);
    if (argc == 2) {
        send_packets(&end);
    }
    count_packets(&end, strtoull(argv[2], nullptr, 10) * 1000000u);
    return 0;
}
