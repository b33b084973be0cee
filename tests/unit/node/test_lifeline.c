/* test_lifeline.c: both ends of a lifeline over loopback, in one thread and in virtual time. */
#include "engine/base/min_max.h"
#include "engine/base/time/units.h"
#include "engine/identity/node_mark.h"
#include "engine/node/lifeline/connector.h"
#include "engine/node/lifeline/listener.h"
#include "engine/node/lifeline/tcp.h"
#include "tests/support/cmocka.h"

#include <fcntl.h>
#include <time.h>

constexpr uint32_t GREETING = 77;
constexpr uint32_t MEMBER_IPV4 = INADDR_LOOPBACK + 1;
constexpr int PATIENCE_MS = 60000;
constexpr uint32_t CROWD = 3 * LISTENER_CONNECTIONS_MAX;

static struct lifeline_listener listener;
static struct lifeline_connector follower;
static uint64_t now_ns = CONNECTOR_RETRY_NS;

/* A socket of the node's previous process, which the kernel closes after so much sleep. */
static int predecessor = -1;
static uint64_t predecessor_left_ns;

int virtual_sleep(const struct timespec *time, struct timespec *rest) __asm__("__wrap_nanosleep");
int virtual_sleep(const struct timespec *time, struct timespec *rest)
{
    (void)rest;
    uint64_t slept_ns = (uint64_t)time->tv_sec * NS_PER_SEC + (uint64_t)time->tv_nsec;
    predecessor_left_ns -= min_u64(slept_ns, predecessor_left_ns);
    if (predecessor_left_ns == 0) {
        tcp_close(predecessor);
        predecessor = -1;
    }
    return 0;
}

static void step_listener(void)
{
    struct pollfd fds[LISTENER_FDS];
    listener_fill(&listener, fds);
    assert_true(poll(fds, LISTENER_FDS, PATIENCE_MS) > 0);
    listener_step(&listener, fds);
}

/* Make the attempt that is due, or wait for what the connection brings. */
static bool step(struct lifeline_connector *connector)
{
    if (connector->fd >= 0) {
        assert_int_equal(poll(&(struct pollfd){connector->fd, POLLIN, 0}, 1, PATIENCE_MS), 1);
    }
    return connector_step(connector, now_ns);
}

/* Nothing listens any more. Returns whether the follower takes that for evidence. */
static bool finds_evidence(void)
{
    bool found = false;
    while (follower.fd >= 0 || follower.due_ns <= now_ns) {
        found |= step(&follower);
    }
    return found;
}

static void attempt(struct lifeline_connector *connector)
{
    assert_false(step(connector));
    for (uint64_t before = listener.accepted_count; listener.accepted_count == before;) {
        step_listener();
    }
    assert_false(step(connector));
}

static void connect_from(struct lifeline_connector *connector, uint32_t ipv4)
{
    connector_init(connector, ip_from_v4(ipv4));
    connector_follow(connector, listener.address, GREETING);
    attempt(connector);
    assert_true(connector->is_greeted);
}

/* The address keeps other programs from the port while the listener is closed. */
static int open_both(void **state)
{
    (void)state;
    struct sockaddr_in bound = {0};
    listener_open(&listener, (struct nic_address){.ip = IP_V4(INADDR_LOOPBACK + 200)}, GREETING);
    listener_renew(&listener, true);
    assert_int_equal(
        getsockname(listener.fd, (struct sockaddr *)&bound, &(socklen_t){sizeof bound}), 0);
    listener.address.port = ntohs(bound.sin_port);
    listener.members[0] = ip_from_v4(MEMBER_IPV4);
    connect_from(&follower, MEMBER_IPV4);
    return 0;
}

/* Listen as another program would. */
static int serve(struct nic_address address)
{
    int fd = tcp_open(address);
    assert_true(fd >= 0 && listen(fd, 1) == 0);
    return fd;
}

static int close_both(void **state)
{
    (void)state;
    listener_close(&listener);
    tcp_close(follower.fd);
    return 0;
}

static void close_and_refusal_are_evidence_once(void **state)
{
    (void)state;
    listener_close(&listener);
    assert_true(finds_evidence());
    now_ns += CONNECTOR_RETRY_NS;
    assert_false(finds_evidence());
    assert_true(follower.has_failed);
}

static void cut_is_evidence_while_the_descriptors_are_open(void **state)
{
    (void)state;
    listener_cut(&listener);
    assert_true(finds_evidence());
}

static void evidence_survives_a_listener_that_closes_last(void **state)
{
    (void)state;
    tcp_close(atomic_exchange(&listener.connections[0].fd, -1));
    assert_false(step(&follower));
    assert_false(step(&follower));
    assert_int_equal(poll(&(struct pollfd){listener.fd, POLLIN, 0}, 1, PATIENCE_MS), 1);
    listener_close(&listener);
    assert_true(finds_evidence());
}

static void reset_and_refusal_as_from_a_firewall_are_no_evidence(void **state)
{
    (void)state;
    const struct linger resets = {.l_onoff = 1};
    assert_int_equal(
        setsockopt(listener.connections[0].fd, SOL_SOCKET, SO_LINGER, &resets, sizeof resets), 0);
    listener_close(&listener);
    assert_false(finds_evidence());
}

static void end_of_another_program_on_the_port_is_no_evidence(void **state)
{
    (void)state;
    connector_follow(&follower, listener.address, GREETING + 1);
    attempt(&follower);
    assert_true(follower.has_failed);
    listener_close(&listener);
    now_ns += CONNECTOR_RETRY_NS;
    assert_false(finds_evidence());
}

static void follower_connects_again_at_once_but_not_without_end(void **state)
{
    (void)state;
    while (!follower.has_failed) {
        assert_in_range(listener.accepted_count, 1, 100);
        tcp_close(atomic_exchange(&listener.connections[0].fd, -1));
        assert_false(step(&follower));
        if (follower.due_ns <= now_ns) {
            attempt(&follower);
        }
    }
    assert_true(listener.accepted_count > 2);
    now_ns += CONNECTOR_RETRY_NS;
    attempt(&follower);
    assert_false(follower.has_failed);
}

static void other_hosts_neither_displace_a_member_nor_keep_it_out(void **state)
{
    (void)state;
    struct lifeline_connector crowd[CROWD];
    const uint32_t late_member = 2 * LISTENER_CONNECTIONS_MAX - 4;
    listener.members[1] = ip_from_v4(MEMBER_IPV4 + 1 + late_member);
    for (uint32_t i = 0; i < CROWD; i++) {
        connect_from(&crowd[i], MEMBER_IPV4 + 1 + i);
    }
    uint32_t members = 0;
    for (uint32_t i = 0; i < LISTENER_CONNECTIONS_MAX; i++) {
        const struct ip_address ip = listener.connections[i].ip;
        members += ip_equal(ip, listener.members[0]) || ip_equal(ip, listener.members[1]);
    }
    assert_int_equal(members, 2);
    assert_false(step(&crowd[0]));
    assert_false(crowd[0].is_greeted);
    for (uint32_t i = 0; i < CROWD; i++) {
        tcp_close(crowd[i].fd);
    }
}

static void input_ends_its_connection(void **state)
{
    (void)state;
    assert_int_equal(send(follower.fd, "GET", 3, 0), 3);
    step_listener();
    assert_true(listener.connections[0].fd < 0);
}

static void listener_releases_a_wanted_port_and_keeps_its_connections(void **state)
{
    (void)state;
    int mark = node_mark_want_port(listener.address.port);
    listener_renew(&listener, true);
    assert_int_equal(listener.fd, -EADDRINUSE);
    assert_true(listener.connections[0].fd >= 0);
    int exporter = serve(listener.address);
    assert_int_equal(close(mark), 0);
    listener_renew(&listener, true);
    tcp_close(exporter);
    listener_renew(&listener, true);
    assert_true(listener.fd >= 0);
}

/* The service is there when the node starts, or when its group grows. */
static void listener_leaves_the_port_to_a_service_that_restarts(void **state)
{
    (void)state;
    const struct nic_address address = listener.address;
    for (uint32_t run = 0; run < 2; run++) {
        listener_renew(&listener, false);
        int service = serve(address);
        if (run == 0) {
            listener_renew(&listener, true);
        } else {
            listener_close(&listener);
            listener_open(&listener, address, GREETING);
        }
        tcp_close(service);
        listener_renew(&listener, true);
        tcp_close(serve(address));
    }
}

static void listener_waits_for_a_dying_predecessor_but_not_for_a_service(void **state)
{
    (void)state;
    const struct nic_address address = listener.address;
    for (uint32_t is_dying = 0; is_dying < 2; is_dying++) {
        listener_close(&listener);
        predecessor = serve(address);
        predecessor_left_ns = is_dying ? 200 * NS_PER_MS : NS_PER_SEC;
        listener_open(&listener, address, GREETING);
        assert_int_equal(predecessor < 0, is_dying);
        tcp_close(predecessor);
        predecessor = -1;
        listener_renew(&listener, true);
        assert_int_equal(listener.fd >= 0, is_dying);
    }
}

static void listener_takes_a_port_that_was_only_the_source_of_a_connection(void **state)
{
    (void)state;
    struct nic_address address = listener.address;
    const struct nic_address from = address;
    listener_close(&listener);
    address.ip = ip_from_v4(ip_to_v4(address.ip) + 1);
    int neighbour = serve(address); /* The same port, at another address. */
    int source = socket(AF_INET, SOCK_STREAM, 0);
    tcp_set(source, SOL_SOCKET, SO_REUSEADDR, 1);
    assert_int_equal(kernel_bind(source, from), 0);
    tcp_set(source, SOL_SOCKET, SO_REUSEADDR, 0);
    assert_int_equal(kernel_connect(source, address), 0);
    listener_open(&listener, listener.address, GREETING);
    listener_renew(&listener, true);
    assert_int_equal(listener.fd, -EADDRINUSE);
    tcp_close(neighbour); /* This resets the connection. */
    assert_int_equal(poll(&(struct pollfd){source, POLLIN, 0}, 1, PATIENCE_MS), 1);
    tcp_close(source);
    listener_renew(&listener, true);
    assert_true(listener.fd >= 0);
}

static void sockets_are_released_before_a_port_although_lower_descriptors_are_free(void **state)
{
    int port = fcntl(follower.fd, F_DUPFD, follower.fd + 20);
    (void)close_both(state);
    (void)open_both(state);
    assert_true(listener.fd > port && listener.connections[0].fd > port);
    tcp_close(port);
}

enum service { SERVICE_WAITS, SERVICE_SPEAKS, SERVICE_CLOSES, SERVICE_RESETS, SERVICES };

/* Let the next attempt meet such a service. Returns the pause that follows. */
static uint64_t pause_after(enum service service)
{
    now_ns = max_u64(follower.due_ns, now_ns);
    assert_false(step(&follower));
    assert_int_equal(poll(&(struct pollfd){listener.fd, POLLIN, 0}, 1, PATIENCE_MS), 1);
    int fd = accept(listener.fd, nullptr, nullptr);
    const struct linger linger = {.l_onoff = service == SERVICE_RESETS};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger), 0);
    if (service == SERVICE_WAITS) {
        now_ns = follower.due_ns;
        assert_false(connector_step(&follower, now_ns));
    } else if (service == SERVICE_SPEAKS) {
        assert_int_equal(send(fd, "220 ready\r\n", 11, 0), 11);
    }
    tcp_close(fd);
    assert_false(follower.fd >= 0 && step(&follower));
    return follower.due_ns - now_ns;
}

static void follower_backs_off_from_another_program_until_the_leader_changes(void **state)
{
    (void)state;
    static const uint64_t pauses_s[] = {2, 4, 8, 16, 32, 60, 60};
    for (enum service service = 0; service < SERVICES; service++) {
        connector_follow(&follower, listener.address, GREETING + 1);
        assert_true(follower.due_ns <= now_ns);
        for (uint32_t i = 0; i < sizeof pauses_s / sizeof pauses_s[0]; i++) {
            assert_int_equal(pause_after(service), pauses_s[i] * CONNECTOR_RETRY_NS);
        }
    }
}

static void greeting_ends_the_back_off_and_refusals_cause_none(void **state)
{
    (void)state;
    connector_follow(&follower, listener.address, GREETING + 1);
    connector_follow(&follower, listener.address, GREETING);
    (void)pause_after(SERVICE_WAITS);
    now_ns = follower.due_ns;
    attempt(&follower);
    listener_close(&listener);
    assert_true(finds_evidence());
    for (uint32_t i = 0; i < 3; i++) {
        assert_int_equal(follower.due_ns, now_ns + CONNECTOR_RETRY_NS);
        now_ns = follower.due_ns;
        assert_false(finds_evidence());
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(close_and_refusal_are_evidence_once, open_both, close_both),
        cmocka_unit_test_setup_teardown(cut_is_evidence_while_the_descriptors_are_open, open_both,
                                        close_both),
        cmocka_unit_test_setup_teardown(evidence_survives_a_listener_that_closes_last, open_both,
                                        close_both),
        cmocka_unit_test_setup_teardown(reset_and_refusal_as_from_a_firewall_are_no_evidence,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(end_of_another_program_on_the_port_is_no_evidence,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(follower_connects_again_at_once_but_not_without_end,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(other_hosts_neither_displace_a_member_nor_keep_it_out,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(input_ends_its_connection, open_both, close_both),
        cmocka_unit_test_setup_teardown(listener_releases_a_wanted_port_and_keeps_its_connections,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(listener_leaves_the_port_to_a_service_that_restarts,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(
            listener_waits_for_a_dying_predecessor_but_not_for_a_service, open_both, close_both),
        cmocka_unit_test_setup_teardown(
            listener_takes_a_port_that_was_only_the_source_of_a_connection, open_both, close_both),
        cmocka_unit_test_setup_teardown(
            follower_backs_off_from_another_program_until_the_leader_changes, open_both,
            close_both),
        cmocka_unit_test_setup_teardown(greeting_ends_the_back_off_and_refusals_cause_none,
                                        open_both, close_both),
        cmocka_unit_test_setup_teardown(
            sockets_are_released_before_a_port_although_lower_descriptors_are_free, open_both,
            close_both),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
