/* usual_send_buffer.c: preloaded, it grants the send buffer that a service gets with Linux's
 * default net.core.wmem_max. A network namespace cannot set that limit. */
#define _DEFAULT_SOURCE /* syscall() */
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

[[gnu::visibility("default")]] int
setsockopt(int fd, int level, int name, const void *value, socklen_t bytes)
{
    static const int wmem_max = 212992;
    if (level == SOL_SOCKET && (name == SO_SNDBUF || name == SO_SNDBUFFORCE)) {
        value = *(const int *)value > wmem_max ? &wmem_max : value;
    }
    return (int)syscall(SYS_setsockopt, fd, level, name, value, bytes);
}
