/* tcp_meter.h: the bytes that a system's servers and this process send over TCP.
 *
 * The counters of the loopback interface include other programs, so the meter asks each socket of
 * these processes. It counts the bytes of the streams, without headers of TCP and IP. The sum is
 * unknown if it could be incomplete. This module must not know the load or the system.
 */
#ifndef BENCH_TARGETS_TCP_METER_H
#define BENCH_TARGETS_TCP_METER_H

#include "bench/result/cost.h"
#include "bench/targets/target.h"

constexpr uint32_t TCP_METER_SOCKETS_MAX = 4096;

struct tcp_sample {
    bool complete;
    uint32_t count;
    struct {
        ino_t id;
        uint64_t sent_bytes;
    } sockets[TCP_METER_SOCKETS_MAX];
};

void tcp_meter_sample(struct tcp_sample *sample, const struct target *target);

/* Return the bytes between two samples. Unknown if nothing went over TCP, a server has a UDP
 * socket, a connection was closed meanwhile, or the kernel does not show the sockets. */
struct cost_count tcp_meter_growth(const struct tcp_sample *before, const struct tcp_sample *after);

#endif
