/* tun_relay.c: a path with delay and loss, for bench/library_speed.py.
 *
 * It returns each IPv4 packet of a tun device with source and destination address swapped, which
 * leaves all checksums valid. So every address behind the device is a distant mirror of this host.
 */
#define _GNU_SOURCE /* ppoll */
#include "engine/base/clock.h"
#include "engine/base/prng.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

constexpr uint32_t PACKETS_MAX = 4096;
constexpr uint32_t PACKET_BYTES = 2048;
constexpr uint32_t READS_MAX = 64; /* In a row; then due packets leave. */
constexpr int IPV4_BYTES = 20;
constexpr uint32_t IPV4_SOURCE = 12; /* The destination follows it. */

struct packet {
    uint64_t due_ns;
    size_t bytes;
    uint8_t data[PACKET_BYTES];
};

static struct {
    int fd;
    uint64_t delay_ns;
    uint64_t loss_percent;
    struct prng prng;
    uint64_t head;
    uint64_t tail;
    struct packet packets[PACKETS_MAX];
} relay;

static void receive_packets(void)
{
    for (uint32_t i = 0; i < READS_MAX && relay.tail - relay.head < PACKETS_MAX; i++) {
        struct packet *packet = &relay.packets[relay.tail % PACKETS_MAX];
        ssize_t bytes = read(relay.fd, packet->data, PACKET_BYTES);
        if (bytes < 0) {
            return;
        }
        if (bytes < IPV4_BYTES || packet->data[0] >> 4 != 4 ||
            prng_below(&relay.prng, 100) < relay.loss_percent) {
            continue;
        }
        uint8_t source[4];
        uint8_t *addresses = packet->data + IPV4_SOURCE;
        memcpy(source, addresses, 4);
        memcpy(addresses, addresses + 4, 4);
        memcpy(addresses + 4, source, 4);
        packet->bytes = (size_t)bytes;
        packet->due_ns = clock_now_ns() + relay.delay_ns;
        relay.tail++;
    }
}

/* Returns the time until the next packet is due, below a second. */
static uint64_t send_due_packets(void)
{
    for (; relay.head < relay.tail; relay.head++) {
        const struct packet *packet = &relay.packets[relay.head % PACKETS_MAX];
        uint64_t now_ns = clock_now_ns();
        if (packet->due_ns > now_ns) {
            return packet->due_ns - now_ns;
        }
        (void)!write(relay.fd, packet->data, packet->bytes); /* A failure is one more loss. */
    }
    return NS_PER_SEC - 1;
}

int main(int argc, char **argv)
{
    relay.delay_ns = argc == 5 ? strtoull(argv[2], nullptr, 10) : UINT64_MAX;
    if (relay.delay_ns >= NS_PER_SEC) {
        fprintf(stderr, "usage: tun-relay DEVICE DELAY_NS LOSS_PERCENT SEED\n");
        return 2;
    }
    relay.loss_percent = strtoull(argv[3], nullptr, 10);
    prng_init(&relay.prng, strtoull(argv[4], nullptr, 10));
    struct ifreq device = {.ifr_flags = IFF_TUN | IFF_NO_PI};
    (void)snprintf(device.ifr_name, sizeof(device.ifr_name), "%s", argv[1]);
    relay.fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    if (relay.fd < 0 || ioctl(relay.fd, TUNSETIFF, &device) != 0) {
        perror("tun-relay: cannot open the device");
        return 3;
    }
    (void)prctl(PR_SET_TIMERSLACK, 1ul);
    printf("ready\n");
    (void)fflush(stdout);
    for (;;) { /* Until a signal ends the process. */
        receive_packets();
        struct timespec wait = {.tv_nsec = (long)send_due_packets()};
        struct pollfd readable = {.fd = relay.fd, .events = POLLIN};
        (void)ppoll(&readable, relay.tail - relay.head < PACKETS_MAX, &wait, nullptr);
    }
}
