/* emulator.h: for unit tests that open a real socket, and also run under qemu-user. */
#ifndef TESTS_SUPPORT_EMULATOR_H
#define TESTS_SUPPORT_EMULATOR_H

#include <asm/socket.h>
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

/* The port `udp` needs this option. Linux has it, but qemu-user 7.2 does not pass it on. */
static inline bool emulator_lacks_socket_options(void)
{
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    const int on = 1;
    const bool lacks =
        setsockopt(fd, SOL_SOCKET, SO_RXQ_OVFL, &on, sizeof on) != 0 && errno == ENOPROTOOPT;
    (void)close(fd);
    return lacks;
}

#endif
