/* node_mark.c: see node_mark.h. */
#define _GNU_SOURCE /* SOCK_CLOEXEC */
#include "engine/identity/node_mark.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

constexpr uint32_t NAME_BYTES = 64;

/* Returns a socket that has this name, or else is connected to it; or -errno. */
static int open_named(const char text[NAME_BYTES], bool binds)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int text_bytes = snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "thole-%s", text);
    socklen_t bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)text_bytes);
    const struct sockaddr *address = (const struct sockaddr *)&name;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -errno;
    }
    if ((binds ? bind(fd, address, bytes) : connect(fd, address, bytes)) != 0) {
        int error = errno;
        (void)close(fd);
        return -error;
    }
    return fd;
}

static bool was_connected(int fd)
{
    if (fd >= 0) {
        (void)close(fd);
    }
    return fd >= 0;
}

static int open_socket(enum node_mark mark,
                       const struct config *group,
                       const struct config_node *node,
                       bool binds)
{
    static const char *const names[] = {
        [NODE_MARK_OVERLOADED] = "overloaded",
        [NODE_MARK_BYPASS] = "bypass",
        [NODE_MARK_SHARED] = "shared",
        [NODE_MARK_RUNNING] = "running",
    };
    char text[NAME_BYTES];
    (void)snprintf(text, sizeof text, "%s-%016" PRIx64 "-%u-%u", names[mark], group->cluster,
                   node->id, node->address.port);
    return open_named(text, binds);
}

int node_mark_open(enum node_mark mark, const struct config *group, const struct config_node *node)
{
    return open_socket(mark, group, node, true);
}

bool node_mark_exists(enum node_mark mark,
                      const struct config *group,
                      const struct config_node *node)
{
    return was_connected(open_socket(mark, group, node, false));
}

static int open_port_socket(uint16_t port, bool binds)
{
    char text[NAME_BYTES];
    (void)snprintf(text, sizeof text, "wants-tcp-%u", port);
    return open_named(text, binds);
}

int node_mark_want_port(uint16_t port)
{
    return open_port_socket(port, true);
}

bool node_mark_port_is_wanted(uint16_t port)
{
    return was_connected(open_port_socket(port, false));
}
