/* socket_fixture.h: UDP ports and plain sockets on 127.0.0.1. */
#ifndef TESTS_DEVICE_SOCKET_FIXTURE_H
#define TESTS_DEVICE_SOCKET_FIXTURE_H

#include "net/udp/nic_socket.h"
#include "tests/device/nic_cases.h"

constexpr uint32_t LOOPBACK = 0x7f000001;
constexpr int POLL_MS = 5000;

void ports_open(struct nic_cases *cases, const struct nic_socket_config *config);

void ports_close(const struct nic_cases *cases);

extern const struct nic_socket_config plain;

/* Open a plain UDP socket on loopback. */
int socket_open(struct nic_address *self);

/* Fill in `count` frames of one byte. */
void sends_fill(struct nic_send *sends, uint32_t count, struct nic_address to);

#endif
