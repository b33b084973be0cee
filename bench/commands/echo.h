/* echo.h: the server and the client of `thole floor net`: the port and the poll loop of a node,
 * without Raft and disk.
 *
 * The server answers a FLOOR_ECHO frame (bench/floor/floor_frame.h) with a frame of the same
 * length, and ignores all others, so that it cannot amplify or reflect foreign traffic. The client
 * keeps a number of frames in flight, and counts those without an answer as lost. Neither knows
 * which port it uses.
 */
#ifndef BENCH_COMMANDS_ECHO_H
#define BENCH_COMMANDS_ECHO_H

#include "bench/commands/floor_command.h"
#include "bench/floor/floor_frame.h"
#include "engine/node/idle.h"
#include "engine/node/poll_loop.h"

#include <signal.h>
#include <stdint.h>

struct echo_server {
    struct nic *nic;
    uint64_t answered; /* Frames. */
    uint64_t polled_ns;
    bool working; /* The last poll received a frame. */
};

/* The task that polls the server. */
struct poll_loop_task echo_server_task(struct echo_server *server);

struct echo_client {
    struct nic *nic;
    struct nic_address to;
    struct idle idle;
    const volatile sig_atomic_t *interrupted;
    uint64_t next_id;
    uint32_t in_flight;
    uint64_t ids[FLOOR_ECHOES_MAX]; /* Of the frames in flight, by slot; 0: the slot is free. */
    uint64_t began_ns[FLOOR_ECHOES_MAX];
};

/* Send echoes until one is answered: then both ends know each other's MAC. Returns false if there
 * is no answer within `wait_ns`. */
MUST_USE bool echo_connect(struct echo_client *client, uint64_t wait_ns);

/* Measure a row whose `bytes` and `depth` are set. */
void echo_measure(struct echo_client *client, uint64_t duration_ns, struct floor_row *row);

#endif
