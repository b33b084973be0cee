/* floor_server.c: see floor_server.h. */
#include "bench/floor/floor_server.h"

#include "engine/wire/wire.h"
#include "storage/disks/disk_uring.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

static int open_port(struct floor_server *server,
                     const struct floor_server_config *config,
                     struct fault *fault)
{
    struct nic_address peers[VOTERS_MAX];
    const struct floor_config *floor = &config->floor;
    struct ports_one one = config->port;
    one.self = floor->addresses[floor->leader];
    one.peers = peers;
    one.frame_bytes_min = wire_head_bytes(WIRE_ENTRY) + FRAGMENT_BYTES_MIN;
    if (config->listen != nullptr) {
        one.self.ip = config->listen->ip;
    }
    for (uint32_t i = 0; i < floor->node_count; i++) {
        if (i != floor->leader) {
            peers[one.peer_count++] = floor->addresses[i];
        }
    }
    return ports_open_one(&server->ports, &one, fault);
}

/* Start the poll loop. It opens the file at `path`, unless that is nullptr. */
static int start_loop(struct floor_server *server, const char *path, struct fault *fault)
{
    struct floor_node *node = &server->floor.nodes[server->floor.config.leader];
    node->path = path;
    node->event = server->event;
    server->loop_runs =
        ports_start_loop(&server->ports, &server->loop, floor_task(node), node->event, fault) == 0;
    node->path = nullptr;
    return server->loop_runs ? 0 : fault_errno(fault);
}

static int
start_loop_with_file(struct floor_server *server, const char *folder, struct fault *fault)
{
    char path[PATH_MAX];
    int length = snprintf(path, sizeof(path), "%s/floor-%ld", folder, (long)getpid());
    if (length < 0 || (size_t)length >= sizeof(path)) {
        return fault_set(fault, FAULT_ENVIRONMENT, "the name of the folder %.64s... is too long",
                         folder);
    }
    server->event = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    if (server->event < 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no eventfd for the floor: %s", strerror(errno));
    }
    if (disk_file_create(path, FLOOR_SERVER_FILE_BYTES, fault) != 0) {
        return fault_errno(fault);
    }
    int result = start_loop(server, path, fault);
    (void)unlink(path);
    return result;
}

int floor_server_open(struct floor_server *server,
                      const struct floor_server_config *config,
                      struct fault *fault)
{
    memset(server, 0, sizeof(*server));
    server->event = -1;
    if (mem_open_huge(&server->mem, floor_memory_bytes()) != 0) {
        return fault_set(fault, FAULT_ENVIRONMENT, "no memory for a server of the floor");
    }
    if (open_port(server, config, fault) != 0) {
        return fault_errno(fault);
    }
    struct floor_config floor = config->floor;
    floor.port_kind = (uint8_t)server->ports.spec.kind;
    floor.nics[floor.leader] = server->ports.nics[0];
    floor_init(&server->floor, &server->mem, &floor);
    struct poll_loop_config loop = config->loop;
    loop.mem = &server->mem;
    poll_loop_init(&server->loop, &loop);
    return floor.durable ? start_loop_with_file(server, config->folder, fault)
                         : start_loop(server, nullptr, fault);
}

void floor_server_begin(struct floor_server *server)
{
    poll_loop_select(&server->loop, 0);
}

void floor_server_close(struct floor_server *server)
{
    if (server->loop_runs) {
        poll_loop_stop(&server->loop);
    }
    if (server->event >= 0) {
        (void)close(server->event);
    }
    ports_close(&server->ports);
    mem_close(&server->mem);
}
