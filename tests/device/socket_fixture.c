/* socket_fixture.c: see socket_fixture.h. */
#define _GNU_SOURCE
#include "tests/device/socket_fixture.h"

#include "tests/support/cmocka.h"

#include <netinet/in.h>
#include <sys/socket.h>

constexpr uint32_t STORM_ROUNDS = 2000;

static struct mem memories[NIC_CASES_PORTS];

void ports_open(struct nic_cases *cases, const struct nic_socket_config *config)
{
    *cases = (struct nic_cases){.storm_rounds = STORM_ROUNDS};
    for (uint32_t i = 0; i < NIC_CASES_PORTS; i++) {
        struct fault fault = {0};
        assert_int_equal(mem_open(&memories[i], nic_socket_memory_bytes(0)), 0);
        if (nic_socket_open(&cases->nics[i], &memories[i], config, &fault) != 0) {
            fail_msg("%s", fault.text);
        }
        mem_freeze(&memories[i]);
    }
}

void ports_close(const struct nic_cases *cases)
{
    nic_case_drain(cases);
    for (uint32_t i = 0; i < NIC_CASES_PORTS; i++) {
        nic_close(cases->nics[i]);
        mem_close(&memories[i]);
    }
}

const struct nic_socket_config plain = {.bind = {.ip = IP_V4(LOOPBACK)}};

int socket_open(struct nic_address *self)
{
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    assert_true(fd >= 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(LOOPBACK)};
    socklen_t bytes = sizeof(address);
    assert_int_equal(bind(fd, (const struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&address, &bytes), 0);
    *self = (struct nic_address){IP_V4(LOOPBACK), ntohs(address.sin_port)};
    return fd;
}

void sends_fill(struct nic_send *sends, uint32_t count, struct nic_address to)
{
    static const uint8_t byte = 1;
    for (uint32_t i = 0; i < count; i++) {
        sends[i] = (struct nic_send){.to = to, .head = &byte, .head_bytes = 1};
    }
}
