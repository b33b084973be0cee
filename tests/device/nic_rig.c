/* nic_rig.c: see nic_rig.h. */
#include "tests/device/nic_rig.h"

#include "net/dpdk/nic_dpdk.h"
#include "tests/device/segment.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

constexpr uint32_t STORM_ROUNDS = 1000;
#define EAL_MEMORY_MIB "256"
#define VHOST_PATH     "test_nic_vhost.socket"

const char *rig_driver = "af_packet";
static char *eal_argv[] = {(char[]){"-m"}, (char[]){EAL_MEMORY_MIB}};

bool rig_is_xdp(void)
{
    return strcmp(rig_driver, "af_xdp") == 0;
}

bool rig_is_tap(void)
{
    return strcmp(rig_driver, "tap") == 0;
}

bool rig_is_vhost(void)
{
    return strcmp(rig_driver, "vhost") == 0;
}

uint32_t rig_port_count(void)
{
    return rig_is_vhost() ? 2 : NIC_CASES_PORTS;
}

void rig_sleep_1ms(void)
{
    struct timespec time = {.tv_nsec = 1000000};
    (void)nanosleep(&time, nullptr);
}

/* ---- Ports ---- */

struct nic_address rig_address(uint32_t port)
{
    return (struct nic_address){.ip = IP_V4(0x0a090001u + port), .port = RIG_PORT};
}

int rig_port_try_open(struct nic **nic,
                      uint32_t port,
                      const char *options,
                      const struct nic_port_config *more,
                      struct fault *fault)
{
    char text[NIC_SPEC_BYTES];
    struct nic_spec spec;
    (void)snprintf(text, sizeof(text), "%.16s:%c%u%.32s", rig_driver, rig_is_tap() ? 't' : 'p',
                   port, options);
    if (rig_is_vhost()) {
        (void)snprintf(text, sizeof(text), "vdev:%s=" VHOST_PATH,
                       port == 0 ? "net_vhost0,iface" : "net_virtio_user0,path");
    }
    assert_true(nic_spec_parse(text, &spec));
    struct nic_port_config config = *more;
    config.spec = &spec;
    config.self = !ip_is_set(config.self.ip) ? rig_address(port) : config.self;
    config.eal_argc = 2;
    config.eal_argv = eal_argv;
    return nic_dpdk_port_open(nic, &config, fault);
}

static void
port_open(struct nic **nics, uint32_t port, const char *options, const struct nic_port_config *more)
{
    struct fault fault = {0};
    if (rig_port_try_open(nics, port, options, more, &fault) != 0) {
        fail_msg("%s", fault.text);
    }
    if (rig_is_tap()) { /* Connect the kernel's end to the bridge. */
        char words[RIG_TEXT_BYTES];
        (void)snprintf(words, sizeof(words), "link set t%u addrgenmode none master br0 up", port);
        assert_true(segment_ip(words));
    }
}

struct nic *rig_port_open(uint32_t port, const char *options, const struct nic_port_config *more)
{
    struct nic *nic = nullptr;
    port_open(&nic, port, options, more);
    return nic;
}

void rig_queues_open(struct nic **nics, uint32_t count)
{
    struct nic_queue_config queues[PORT_QUEUES_MAX];
    for (uint32_t i = 0; i < count; i++) {
        queues[i] = (struct nic_queue_config){
            .udp_port = (uint16_t)(RIG_PORT + i),
            .accept = {.bytes_min = sizeof i, .word_count = 1},
        };
        memcpy(queues[i].accept.words[0].bytes, &i, sizeof i);
    }
    assert_true(!rig_is_xdp() || segment_pair_replace(0, count));
    port_open(nics, 0, "", &(struct nic_port_config){.queues = queues, .queue_count = count});
}

const struct nic_port_config rig_plain;

void rig_open(struct nic_cases *cases, const struct nic_port_config *more)
{
    *cases = (struct nic_cases){
        .not_to_itself = true,
        .count = rig_is_vhost() ? 2 : 0,
        .storm_rounds = STORM_ROUNDS,
        .thread_enter = nic_dpdk_thread_enter,
        .thread_leave = nic_dpdk_thread_leave,
    };
    for (uint32_t i = 0; i < rig_port_count(); i++) {
        cases->nics[i] = rig_port_open(i, "", more);
    }
    nic_case_connect(cases);
}

void rig_close(const struct nic_cases *cases)
{
    nic_case_drain(cases);
    for (uint32_t i = 0; i < rig_port_count(); i++) {
        /* The second port uses the first one, so it closes first. */
        nic_close(cases->nics[rig_port_count() - 1 - i]);
    }
}

void rig_poll(const struct nic_cases *cases, uint32_t rounds)
{
    for (uint32_t i = 0; i < rounds; i++) {
        nic_case_drain(cases);
        rig_sleep_1ms();
    }
}
