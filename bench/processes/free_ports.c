/* free_ports.c: see free_ports.h. */
#include "bench/processes/free_ports.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

/* Bind a socket to a port that the kernel chooses. Returns the socket, or -errno. */
static int bind_any(int type, uint16_t *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t address_bytes = sizeof address;
    int descriptor = socket(AF_INET, type | SOCK_CLOEXEC, 0);
    if (descriptor < 0) {
        return -errno;
    }
    if (bind(descriptor, (struct sockaddr *)&address, sizeof address) != 0 ||
        getsockname(descriptor, (struct sockaddr *)&address, &address_bytes) != 0) {
        int error = errno;
        (void)close(descriptor);
        return -error;
    }
    *port = ntohs(address.sin_port);
    return descriptor;
}

int free_ports_find(int type, uint32_t count, uint16_t *ports, struct fault *fault)
{
    ASSERT(count <= FREE_PORTS_MAX);
    int sockets[FREE_PORTS_MAX]; /* All stay open until the end, so that the ports differ. */
    uint32_t found = 0;
    for (; found < count; found++) {
        sockets[found] = bind_any(type, &ports[found]);
        if (sockets[found] < 0) {
            fault_set(fault, FAULT_ENVIRONMENT,
                      "cannot find a free port on 127.0.0.1: %s; check that the device lo is up",
                      strerror(-sockets[found]));
            break;
        }
    }
    for (uint32_t i = 0; i < found; i++) {
        (void)close(sockets[i]);
    }
    return found == count ? 0 : FAULT_ENVIRONMENT;
}
