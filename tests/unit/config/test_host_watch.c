/* test_host_watch.c: what the lookups of the members' host names report. This program replaces the
 * resolver of the C library, so no test asks a name server. */
#include "engine/base/clock.h"
#include "engine/config/host_watch.h"
#include "tests/support/cmocka.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdatomic.h>
#include <string.h>
#include <time.h>

constexpr uint32_t FOUND_IPV4 = 0x0a000007;
constexpr uint32_t SHORTEST_PAUSE_NS = 100'000'000;
constexpr uint32_t POLLS_MAX = 30000;

static atomic_bool is_server_down = true; /* The name server of "late.test". */
static atomic_bool was_late_asked;
static atomic_uint gone_count; /* The lookups of "listed.test". */

int getaddrinfo(const char *host,
                const char *service,
                const struct addrinfo *hints,
                struct addrinfo **list)
{
    static struct sockaddr_in address;
    static struct addrinfo found;
    (void)service;
    if (hints->ai_family != AF_INET) {
        return EAI_NONAME;
    }
    atomic_fetch_add(&gone_count, strcmp(host, "listed.test") == 0);
    if (strcmp(host, "late.test") != 0) {
        return EAI_NONAME;
    }
    if (atomic_load(&is_server_down)) {
        atomic_store(&was_late_asked, true);
        return EAI_AGAIN;
    }
    address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(FOUND_IPV4)}};
    found = (struct addrinfo){
        .ai_family = AF_INET, .ai_addr = (struct sockaddr *)&address, .ai_addrlen = sizeof address};
    *list = &found;
    return 0;
}

void freeaddrinfo(struct addrinfo *list)
{
    (void)list;
}

static void pause_briefly(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, nullptr);
}

static enum host_watch_result
wait_for_result(uint8_t node, const char *text, struct nic_address *address)
{
    enum host_watch_result result = HOST_WATCH_PENDING;
    for (uint32_t i = 0; i < POLLS_MAX && result == HOST_WATCH_PENDING; i++) {
        pause_briefly();
        result = host_watch_member(host_watch_of_client(), node, text, HOST_WATCH_NEVER, address);
    }
    return result;
}

static void silent_name_server_is_no_result_and_is_asked_again(void **state)
{
    (void)state;
    struct nic_address address;
    for (uint32_t i = 0; i < POLLS_MAX && !atomic_load(&was_late_asked); i++) {
        assert_int_equal(host_watch_member(host_watch_of_client(), 1, "late.test:7001",
                                           HOST_WATCH_NEVER, &address),
                         HOST_WATCH_PENDING);
        pause_briefly();
    }
    assert_true(atomic_load(&was_late_asked));

    /* One thread does all lookups, so this result shows that the first lookup has ended. */
    assert_int_equal(wait_for_result(2, "gone.test:7002", &address), HOST_WATCH_NOT_FOUND);
    assert_int_equal(
        host_watch_member(host_watch_of_client(), 1, "late.test:7001", HOST_WATCH_NEVER, &address),
        HOST_WATCH_PENDING);

    atomic_store(&is_server_down, false);
    assert_int_equal(wait_for_result(1, "late.test:7001", &address), HOST_WATCH_FOUND);
    assert_true(nic_address_equal(address, (struct nic_address){IP_V4(FOUND_IPV4), 7001}));

    /* Another name does not inherit the result. */
    assert_int_equal(wait_for_result(2, "late.test:7002", &address), HOST_WATCH_FOUND);
}

/* The thread looks up the members first, so it has ended a whole round after two of them. */
static void wait_for_round(void)
{
    static uint8_t node = 20;
    struct nic_address address;
    for (uint32_t i = 0; i < 2; i++) {
        assert_int_equal(wait_for_result(node--, "gone.test:7002", &address), HOST_WATCH_NOT_FOUND);
    }
}

static void rise_of_the_rate_causes_a_lookup_but_many_rises_do_not_cause_many(void **state)
{
    (void)state;
    struct host_watch *watch = host_watch_of_client();
    host_watch_set_rate(watch, 0, HOST_WATCH_NEVER);
    wait_for_round();
    clock_sleep_ns(SHORTEST_PAUSE_NS);
    uint32_t before = atomic_load(&gone_count);
    uint64_t begin_ns = clock_now_ns();
    host_watch_set_rate(watch, 0, HOST_WATCH_OFTEN);
    wait_for_round();
    assert_true(atomic_load(&gone_count) > before);

    for (uint32_t i = 0; i < 50; i++) {
        host_watch_set_rate(watch, 0, HOST_WATCH_OFTEN);
        host_watch_set_rate(watch, 0, HOST_WATCH_URGENT);
        pause_briefly();
    }
    uint32_t count = atomic_load(&gone_count) - before;
    assert_true(count <= 1 + (clock_now_ns() - begin_ns) / SHORTEST_PAUSE_NS);
}

static int start_watch(void **state)
{
    (void)state;
    /* A file without a host name would start no thread. */
    static const struct config config = {.node_count = 1,
                                         .nodes = {{.id = 1, .host = "listed.test"}}};
    return host_watch_follow(&config, &(struct fault){0});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(silent_name_server_is_no_result_and_is_asked_again),
        cmocka_unit_test(rise_of_the_rate_causes_a_lookup_but_many_rises_do_not_cause_many),
    };
    return cmocka_run_group_tests(tests, start_watch, nullptr);
}
