/* test_net_spec.c: valid and invalid values of `--net`. */
#include "net/client_port.h"
#include "net/spec.h"
#include "tests/support/cmocka.h"

#include <string.h>

static void valid_spec_is_parsed(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        struct nic_spec spec;
    } cases[] = {
        {"ring", {NIC_RING, "", 0, 0, false}},
        {"udp", {NIC_UDP, "", 0, 0, false}},
        {"af_packet:eth0", {NIC_AF_PACKET, "eth0", 0, 0, false}},
        {"af_packet:eth0.7,force", {NIC_AF_PACKET, "eth0.7", 0, 0, true}},
        {"af_packet:abcdefghijklmno", {NIC_AF_PACKET, "abcdefghijklmno", 0, 0, false}},
        {"af_packet:eth0,vlan=4094,gateway=10.1.2.254/24",
         {NIC_AF_PACKET, "eth0", .vlan = 4094, .gateway_ipv4 = 0x0a0102fe, .prefix_bits = 24}},
        {"af_xdp:veth1,q=2", {NIC_AF_XDP, "veth1", 2, 0, false}},
        {"af_xdp:veth1,mtu=3400,force,q=63", {NIC_AF_XDP, "veth1", 63, 3400, true}},
        {"tap:thole0,mtu=9000", {NIC_TAP, "thole0", 0, 9000, false}},
        {"pci:0000:03:00.0", {NIC_PCI, "0000:03:00.0", 0, 0, false}},
        {"pci:0000:03:00.0,mtu=576", {NIC_PCI, "0000:03:00.0", 0, 576, false}},
        {"pci:0000:03:00.0,arg=a=1,force,arg=b",
         {NIC_PCI, "0000:03:00.0", .force = true, .arguments = ",a=1,b"}},
        {"af_xdp:e,generic,gateway=10.0.0.1/32",
         {NIC_AF_XDP, "e", .generic = true, .gateway_ipv4 = 0x0a000001, .prefix_bits = 32}},
        {"virtio:/run/v,server,vlan=7", {NIC_VIRTIO, "/run/v", .server = true, .vlan = 7}},
        {"vdev:net_null0", {NIC_VDEV, "net_null0", 0, 0, false}},
        {"vdev:net_virtio_user0,path=/tmp/v,mtu=9000",
         {NIC_VDEV, "net_virtio_user0,path=/tmp/v,mtu=9000", 0, 0, false}},
    };
    for (uint32_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct nic_spec spec;
        assert_true(nic_spec_parse(cases[i].text, &spec));
        assert_int_equal(spec.kind, cases[i].spec.kind);
        assert_string_equal(spec.device, cases[i].spec.device);
        assert_int_equal(spec.queue, cases[i].spec.queue);
        assert_int_equal(spec.has_queue, strstr(cases[i].text, ",q=") != nullptr);
        assert_string_equal(spec.arguments, cases[i].spec.arguments);
        assert_int_equal(spec.mtu, cases[i].spec.mtu);
        assert_int_equal(spec.force, cases[i].spec.force);
        assert_int_equal(spec.generic, cases[i].spec.generic);
        assert_int_equal(spec.server, cases[i].spec.server);
        assert_int_equal(spec.vlan, cases[i].spec.vlan);
        assert_int_equal(spec.gateway_ipv4, cases[i].spec.gateway_ipv4);
        assert_int_equal(spec.prefix_bits, cases[i].spec.prefix_bits);
    }
}

static void invalid_spec_is_rejected(void **state)
{
    (void)state;
    static const char *const cases[] = {
        "",
        " ring",
        "ring ",
        "ring:0",
        "udp:eth0",
        "dpdk",
        "af_packet",
        "af_packet:",
        "af_packet:,force",
        "af_packet:eth 0",
        "af_packet:../eth0",
        "af_packet:.",
        "af_packet:..",
        "af_packet:abcdefghijklmnop",
        "af_packet:eth0,",
        "af_packet:eth0,arg=a",
        "pci:0000:03:00.0,arg=",
        "pci:0000:03:00.0,arg=a b",
        "af_packet:eth0,,force",
        "af_packet:eth0,force,force",
        "af_packet:eth0,q=1",
        "af_packet:eth0,forced",
        "af_packet:eth0,generic",
        "vhost:v,server",
        "af_xdp:eth0,q=",
        "af_xdp:eth0,q=-1",
        "af_xdp:eth0,q=64",
        "af_xdp:eth0,q=1x",
        "af_xdp:eth0,mtu=575",
        "af_xdp:eth0,mtu=9001",
        "af_xdp:eth0,mtu=99999999999999999999",
        "af_xdp:eth0,mtu=1500,mtu=1500",
        "tap:t0,force",
        "pci:",
        "pci:0000:03:00.0,q=1",
        "vdev:",
        "pci:0000:03:00.0,vlan=0",
        "pci:0000:03:00.0,vlan=4095",
        "pci:0000:03:00.0,vlan=1,vlan=1",
        "pci:0000:03:00.0,gateway=",
        "pci:0000:03:00.0,gateway=10.0.0.1",
        "pci:0000:03:00.0,gateway=10.0.0.1/0",
        "pci:0000:03:00.0,gateway=10.0.0.1/33",
        "pci:0000:03:00.0,gateway=10.0.0/24",
        "pci:0000:03:00.0,gateway=10.0.0.256/24",
        "pci:0000:03:00.0,gateway=10.0.0.1.1/24",
        "pci:0000:03:00.0,gateway=10.0.0.1/24,gateway=10.0.0.1/24",
        "udp,vlan=1",
        "vdev:net_null0,012345678901234567890123456789012345678901234567890123",
    };
    for (uint32_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct nic_spec spec;
        if (nic_spec_parse(cases[i], &spec)) {
            fail_msg("`%s` was taken", cases[i]);
        }
    }
}

static void port_of_a_client_is_read_as_typed(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        const char *device;
        enum nic_kind kind;
        uint32_t ipv4;
    } cases[] = {
        {nullptr, "", NIC_UDP},
        {" \r\n", "", NIC_UDP},
        {" MemIF: /run/Link\r\n", "/run/Link", NIC_MEMIF, 0xc612fffe},
        {"vhost:v,address=10.0.0.9", "v", NIC_VHOST, 0x0a000009},
        {"AF_XDP:Eth1, Address=10.0.0.9 , MTU=3000", "Eth1", NIC_AF_XDP, 0x0a000009},
        {"pci:0000:03:00.0,force,address=10.0.0.9", "0000:03:00.0", NIC_PCI, 0x0a000009},
        {"vdev:net_x0,address=10.0.0.9,Key=V", "net_x0,Key=V", NIC_VDEV, 0x0a000009},
    };
    for (uint32_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct client_port_config port = {0};
        struct fault fault = {0};
        assert_int_equal(client_port_parse(cases[i].text, "net", &port, &fault), 0);
        assert_int_equal(port.spec.kind, cases[i].kind);
        assert_string_equal(port.spec.device, cases[i].device);
        assert_int_equal(port.ipv4, cases[i].ipv4);
    }
}

static void wrong_port_of_a_client_is_rejected(void **state)
{
    (void)state;
    char long_path[4096] = "memif:";
    memset(long_path + strlen(long_path), 'x', 4000);
    const char *const cases[] = {
        "ring",
        "memif",
        "memif:",
        "memif:a,",
        "memif:a,mtu=1500",
        "memif:a b",
        ":",
        ",",
        long_path,
        "af_xdp:eth1",
        "udp,address=10.0.0.9",
        "memif:a,address=",
        "memif:a,address=0.0.0.0",
        "memif:a,address=224.0.0.1",
        "memif:a,address=10.0.0.9/24",
        "memif:a,address=10.0.0.9:7000",
        "memif:a,address=10.0.0.9,address=10.0.0.9",
    };
    for (uint32_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct client_port_config port = {0};
        struct fault fault = {0};
        if (client_port_parse(cases[i], "net", &port, &fault) == 0 || fault.code != FAULT_USAGE) {
            fail_msg("`%s` was taken", cases[i]);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(valid_spec_is_parsed),
        cmocka_unit_test(invalid_spec_is_rejected),
        cmocka_unit_test(port_of_a_client_is_read_as_typed),
        cmocka_unit_test(wrong_port_of_a_client_is_rejected),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
