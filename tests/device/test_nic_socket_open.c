/* test_nic_socket_open.c: the addresses, buffers and MTU with which a UDP port opens. Tests that
 * change an interface or give up privilege run in a child process, those with an interface in a
 * network namespace of their own. */
#define _GNU_SOURCE
#include "net/udp/nic_socket.h"
#include "tests/device/nic_cases.h"
#include "tests/device/socket_fixture.h"
#include "tests/support/cmocka.h"

#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

constexpr uint32_t OPEN_ROUNDS = 20;
constexpr uint32_t MEMORY_BYTES = 512u * 1024u;
constexpr uint32_t HEAD_BYTES = 28;
constexpr uint32_t UID_NOBODY = 65534;
constexpr int MTU_SMALL = 1400;
constexpr int MTU_SMALLER = 1300;
constexpr int CHILD_SKIPPED = 77;

/* ---- Opening ---- */

static void closed_port_can_be_bound_again(void **state)
{
    (void)state;
    struct nic_socket_config config = plain;
    for (uint32_t i = 0; i < OPEN_ROUNDS; i++) {
        struct mem mem;
        struct nic *nic;
        struct fault fault = {0};
        assert_int_equal(mem_open(&mem, nic_socket_memory_bytes(0)), 0);
        if (nic_socket_open(&nic, &mem, &config, &fault) != 0) {
            fail_msg("%s", fault.text);
        }
        assert_int_not_equal(nic->self.port, 0);
        assert_true(i == 0 || nic_address_equal(nic->self, config.bind));
        config.bind = nic->self;
        nic_close(nic);
        mem_close(&mem);
    }
}

static void facts_report_the_granted_buffers(void **state)
{
    (void)state;
    struct nic_cases cases;
    struct nic_socket_config config = plain;
    config.rx_buffer_bytes = 65536;
    config.tx_buffer_bytes = 32768;
    ports_open(&cases, &config);
    struct nic_socket_facts facts = nic_socket_facts(cases.nics[0]);
    assert_int_equal(facts.rx_buffer_bytes, 65536);
    assert_int_equal(facts.tx_buffer_bytes, 32768);
    assert_true(facts.mtu_bytes >= FRAME_BYTES_MAX + HEAD_BYTES);
    ports_close(&cases);
}

/* Check that the open fails with `word` in the fault's text, and allocates nothing. Returns 0 or
 * -1. */
static int
refusal_check(const struct nic_socket_config *config, const char *word, struct fault *fault)
{
    struct mem mem;
    struct nic *nic = nullptr;
    *fault = (struct fault){0};
    if (mem_open(&mem, MEMORY_BYTES) != 0) {
        return -1;
    }
    int result = nic_socket_open(&nic, &mem, config, fault);
    bool right = result < 0 && nic == nullptr && mem.used_bytes == 0 &&
                 fault->code == FAULT_ENVIRONMENT && strstr(fault->text, word) != nullptr;
    if (result == 0) {
        nic_close(nic);
    }
    mem_close(&mem);
    return right ? 0 : -1;
}

static void expect_refusal(const struct nic_socket_config *config, const char *word)
{
    struct fault fault;
    if (refusal_check(config, word, &fault) != 0) {
        fail_msg("no '%s' in: %s", word, fault.text);
    }
}

static void address_in_use_is_refused_with_a_remedy(void **state)
{
    (void)state;
    struct nic_socket_config config = plain;
    int fd = socket_open(&config.bind);
    expect_refusal(&config, "another process has this port");
    expect_refusal(&config, "ss -ulpn");
    (void)close(fd);
}

static void address_of_another_machine_is_refused_with_a_remedy(void **state)
{
    (void)state;
    static const uint32_t addresses[] = {0xcb007107, 0xffffffff};
    for (uint32_t i = 0; i < sizeof(addresses) / sizeof(addresses[0]); i++) {
        struct nic_socket_config config = {.bind = {IP_V4(addresses[i]), 7001}};
        expect_refusal(&config, "no interface of this machine");
        expect_refusal(&config, "ip -4 -brief address");
    }
    if (nic_socket_has_ipv6()) {
        const struct ipv6 of_documents = {{0xb80d0120, 1}}; /* In 2001:db8::/32. */
        struct nic_socket_config config = {.bind = {ip_from_v6(of_documents), 7001}};
        expect_refusal(&config, "ip -6 -brief address");
    }
}

/* ---- Child processes ---- */

/* Run `child` in a process of its own. It returns 0 if it passes, 77 if it skips, or the number of
 * the line that failed. */
static void child_run(int (*child)(void))
{
    (void)fflush(nullptr);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        _exit(child());
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == CHILD_SKIPPED) {
        skip();
    }
    assert_int_equal(WEXITSTATUS(status), 0);
}

static int privileged_port_child(void)
{
    char first[16] = "1024";
    FILE *file = fopen("/proc/sys/net/ipv4/ip_unprivileged_port_start", "r");
    if (file != nullptr) {
        (void)!fgets(first, sizeof(first), file);
        (void)fclose(file);
    }
    if (strtol(first, nullptr, 10) <= 9 ||
        (geteuid() == 0 && setresuid(UID_NOBODY, UID_NOBODY, UID_NOBODY) != 0)) {
        printf("every port is free to all here, or privilege cannot be given up\n");
        return CHILD_SKIPPED;
    }
    struct nic_socket_config config = {.bind = {IP_V4(LOOPBACK), 9}};
    struct fault fault;
    return refusal_check(&config, "CAP_NET_BIND_SERVICE", &fault) == 0 ? 0 : 1;
}

static void privileged_port_is_refused_with_a_remedy(void **state)
{
    (void)state;
    child_run(privileged_port_child);
}

static int loopback_up(int mtu)
{
    struct ifreq request = {.ifr_name = "lo"};
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    request.ifr_mtu = mtu;
    int result = ioctl(fd, SIOCSIFMTU, &request);
    request.ifr_flags = IFF_UP | IFF_RUNNING | IFF_LOOPBACK;
    if (result == 0) {
        result = ioctl(fd, SIOCSIFFLAGS, &request);
    }
    (void)close(fd);
    return result;
}

/* The frame_bytes_max of a port with this configuration; 0: the open failed. */
static uint32_t frame_limit_find(const struct nic_socket_config *config)
{
    struct mem mem;
    struct nic *nic;
    struct fault fault;
    if (mem_open(&mem, nic_socket_memory_bytes(0)) != 0 ||
        nic_socket_open(&nic, &mem, config, &fault) != 0) {
        return 0;
    }
    uint32_t limit = nic->frame_bytes_max;
    nic_close(nic);
    mem_close(&mem);
    return limit;
}

/* Send the largest frame, before and after the MTU becomes too small for it. */
static int small_mtu_send(void)
{
    static uint8_t bytes[FRAME_BYTES_MAX];
    struct mem mem;
    struct nic *nic;
    struct fault fault;
    if (mem_open(&mem, nic_socket_memory_bytes(0)) != 0 ||
        nic_socket_open(&nic, &mem, &plain, &fault) != 0) {
        return __LINE__ % 256;
    }
    struct nic_send sends[2];
    sends_fill(sends, 2, nic->self);
    sends[0].body = bytes;
    sends[0].body_bytes = nic->frame_bytes_max - 1;
    if (nic_tx_burst(nic, sends, 2) != 2 || loopback_up(MTU_SMALLER) != 0 ||
        nic_tx_burst(nic, sends, 2) != 1 || nic->counters.tx_dropped != 1) {
        return __LINE__ % 256;
    }
    uint32_t received[2] = {0, 0};
    struct pollfd wait = {.fd = nic_wait_fd(nic), .events = POLLIN};
    while (received[0] + received[1] < 3 && poll(&wait, 1, POLL_MS) == 1) {
        struct nic_frame frame;
        if (nic_rx_burst(nic, &frame, 1) == 1) {
            received[frame.bytes == 1]++;
            nic_rx_release(nic, &frame, 1);
        }
    }
    nic_close(nic);
    mem_close(&mem);
    return received[0] == 1 && received[1] == 2 ? 0 : __LINE__ % 256;
}

static int small_mtu_child(void)
{
    if ((unshare(CLONE_NEWNET) != 0 && unshare(CLONE_NEWUSER | CLONE_NEWNET) != 0) ||
        loopback_up(MTU_SMALL) != 0) {
        printf("no network namespace to be had\n");
        return CHILD_SKIPPED;
    }
    struct nic_address peer = {IP_V4(LOOPBACK), 9};
    struct nic_address unreachable = {IP_V4(0xcb007107), 9};
    struct nic_socket_config config = plain;
    uint32_t by_interface = frame_limit_find(&config);
    config.bind.ip = ip_from_v4(0);
    uint32_t by_all_interfaces = frame_limit_find(&config);
    config.peers = &unreachable;
    config.peer_count = 1;
    uint32_t without_route = frame_limit_find(&config);
    config.peers = &peer;
    uint32_t by_route = frame_limit_find(&config);
    config.frame_bytes_max = 512;
    uint32_t as_asked = frame_limit_find(&config);
    uint32_t fits = MTU_SMALL - HEAD_BYTES;
    if (by_interface != fits || by_all_interfaces != fits || without_route != fits ||
        by_route != fits || as_asked != 512) {
        return __LINE__ % 256;
    }
    config.frame_bytes_max = 0;
    config.frame_bytes_min = fits;
    if (frame_limit_find(&config) != fits) {
        return __LINE__ % 256;
    }
    config.frame_bytes_min = fits + 1;
    struct fault fault;
    if (refusal_check(&config, "mtu 1401", &fault) != 0) {
        return __LINE__ % 256;
    }
    return small_mtu_send();
}

static void small_mtu_lowers_the_frame_limit(void **state)
{
    (void)state;
    child_run(small_mtu_child);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(closed_port_can_be_bound_again),
        cmocka_unit_test(facts_report_the_granted_buffers),
        cmocka_unit_test(address_in_use_is_refused_with_a_remedy),
        cmocka_unit_test(address_of_another_machine_is_refused_with_a_remedy),
        cmocka_unit_test(privileged_port_is_refused_with_a_remedy),
        cmocka_unit_test(small_mtu_lowers_the_frame_limit),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
