/* connect.c: see connect.h. */
#include "engine/cli/connect.h"

#include "engine/admin/create_log.h"
#include "engine/base/units.h"
#include "engine/config/host_watch.h"
#include "net/nic_socket.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#define NS_PER_MS   1000000u
#define WAIT_NS_MAX 1000000000u

static struct client_config make_client_config(const struct config *config)
{
    struct client_config client = {
        .cluster = config->cluster,
        .id = random_id(),
        .node_count = config->node_count,
        .read_timeout_ns = CLIENT_READ_TIMEOUT_NS,
        .seed = random_id(),
        .watches_log = true,
        .follows_members = true,
    };
    for (uint32_t i = 0; i < config->node_count; i++) {
        client.nodes[i] = (struct client_node){config->nodes[i].id, config->nodes[i].address};
    }
    return client;
}

static int open_socket(struct connect *connect, struct fault *fault)
{
    struct nic_address peers[NODES_MAX];
    for (uint32_t i = 0; i < connect->config.node_count; i++) {
        peers[i] = connect->config.nodes[i].address;
    }
    struct nic_socket_config config = {
        .peers = peers,
        .peer_count = connect->config.node_count,
        .frame_bytes_min = WIRE_HEAD_BYTES_MAX + FRAGMENT_BYTES_MIN,
    };
    return nic_socket_open(&connect->nic, &connect->mem, &config, fault);
}

int connect_open(struct connect *connect,
                 const char *path,
                 uint64_t timeout_ns,
                 uint64_t memory_bytes,
                 struct fault *fault)
{
    ASSERT(path != NULL);
    ASSERT(timeout_ns > 0);
    *connect = (struct connect){.path = path};
    int result = config_load(&connect->config, path, fault);
    if (result != 0) {
        return result;
    }
    struct client_config client = make_client_config(&connect->config);
    uint64_t bytes = client_memory_bytes() + nic_socket_memory_bytes() + memory_bytes;
    result = mem_open(&connect->mem, bytes + PAGE_BYTES);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for a client, which needs %llu bytes",
                  (unsigned long long)bytes);
        return result;
    }
    result = open_socket(connect, fault);
    if (result != 0) {
        mem_close(&connect->mem);
        return result;
    }
    connect->client = client_init(&connect->mem, &client, connect->nic);
    result = host_watch_follow(&connect->config, fault);
    if (result != 0) {
        connect_close(connect);
    }
    return result;
}

void connect_close(struct connect *connect)
{
    ASSERT(connect->nic != NULL);
    nic_close(connect->nic);
    mem_close(&connect->mem);
}

/* Use the new addresses of nodes that the configuration names by host. */
static void update_addresses(const struct connect *connect)
{
    for (uint32_t i = 0; i < connect->config.node_count; i++) {
        struct nic_address address;
        if (host_watch_collect(i, &address)) {
            client_set_address(connect->client, connect->config.nodes[i].id, address);
        }
    }
}

void connect_wait_input(const struct connect *connect,
                        int input_fd,
                        uint64_t now_ns,
                        uint64_t deadline_ns)
{
    if (deadline_ns <= now_ns) {
        return;
    }
    uint64_t wait_ns = deadline_ns - now_ns;
    wait_ns = wait_ns < WAIT_NS_MAX ? wait_ns : WAIT_NS_MAX;
    int wait_ms = (int)((wait_ns + NS_PER_MS - 1) / NS_PER_MS);
    struct pollfd wanted[] = {
        {.fd = nic_wait_fd(connect->nic), .events = POLLIN},
        {.fd = input_fd, .events = POLLIN}, /* poll() ignores -1. */
    };
    ASSERT(wanted[0].fd >= 0);
    update_addresses(connect);
    (void)poll(wanted, 2, wait_ms);
}

void connect_wait(const struct connect *connect, uint64_t now_ns, uint64_t deadline_ns)
{
    connect_wait_input(connect, -1, now_ns, deadline_ns);
}

uint64_t connect_parse_number(struct argp_state *state, const char *flag, const char *value)
{
    uint64_t number = 0;
    if (!units_parse_number(value, 0, CLIENT_OFFSET_MAX, &number)) {
        argp_error(state, "%s: `%s` is not a number of 0 or more", flag, value);
    }
    return number;
}
