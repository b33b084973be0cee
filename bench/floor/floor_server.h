/* floor_server.h: one node of the commit floor, with a port, a poll loop and a file of its own.
 *
 * The file has FLOOR_SERVER_FILE_BYTES and loses its name as soon as it is open, so nothing is left
 * behind however the process ends. A server writes nowhere else. It must not know configuration
 * files.
 */
#ifndef BENCH_FLOOR_FLOOR_SERVER_H
#define BENCH_FLOOR_FLOOR_SERVER_H

#include "bench/floor/floor.h"
#include "bench/ports/ports.h"

constexpr uint32_t FLOOR_SERVER_FILE_BYTES = 16u * 1024u * 1024u;

struct floor_server_config {
    struct floor_config floor; /* `leader` is this server. With port 0 the kernel chooses one. */
    struct ports_one port;     /* Only `spec` and the arguments for DPDK. */
    const struct nic_address *listen; /* Of its node, for the IP address to bind; or nullptr. */
    const char *folder;               /* Of the file, if the floor is durable. */
    struct poll_loop_config loop;
};

/* Too large for the stack. */
struct floor_server {
    struct mem mem;
    struct ports ports; /* One. */
    struct floor floor;
    struct poll_loop loop;
    bool loop_runs;
    int event; /* Of the disk; -1: none. */
};

/* Open the port, write the file and start the loop's thread. Call it before the process has other
 * threads. Returns 0, or -errno with `fault` set. floor_server_close() follows in both cases. */
MUST_USE int floor_server_open(struct floor_server *server,
                               const struct floor_server_config *config,
                               struct fault *fault);

/* Serve from now on. Until then the caller may change floor.config.addresses. */
void floor_server_begin(struct floor_server *server);

void floor_server_close(struct floor_server *server);

#endif
