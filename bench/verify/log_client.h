/* log_client.h: a port, a client and a fetch, with which one thread reads from running nodes. */
#ifndef BENCH_VERIFY_LOG_CLIENT_H
#define BENCH_VERIFY_LOG_CLIENT_H

#include "bench/ports/ports.h"
#include "engine/client/reader/fetch.h"
#include "engine/client/thole_embed.h"
#include "engine/config/config.h"

struct log_client {
    struct ports ports; /* One. */
    struct mem mem;
    struct fetch fetch;
};

struct log_client_config {
    const struct config *cluster; /* The caller's. */
    uint8_t leader;
    struct fetch_config fetch;
    uint32_t record_bytes; /* Of the load. Longer records may come without their payload. */
    uint64_t more_bytes;   /* Memory that the caller allocates from `mem`. */
};

/* Open the command's port (command_net.h), unless `ports` is open. Give it the cluster's keys, and
 * describe both in `out`. Returns 0, or -errno with `fault` set. */
MUST_USE int log_client_open_port(struct ports *ports,
                                  const struct config *cluster,
                                  struct thole_port *out,
                                  struct fault *fault);

/* Returns as above. `log` is all zero. The caller calls log_client_close() in both cases. */
MUST_USE int log_client_open(struct log_client *log,
                             const struct log_client_config *config,
                             struct fault *fault);

/* Poll once, and block for a short time if there was nothing to do. */
void log_client_poll(struct log_client *log);

void log_client_close(struct log_client *log);

#endif
