/* test_xdp_program.c: which packets the XDP program of a port takes. The kernel runs it on prepared
 * packets. Its map has no socket, so the test replaces its default for that case with XDP_DROP. */
#include "net/ethernet/arp.h"
#include "net/kernel/xdp_program.h"
#include "tests/support/cmocka.h"

#include <bpf/bpf.h>
#include <errno.h>
#include <unistd.h>

constexpr uint32_t OWN = 0xc0a80001;   /* As an immediate it is negative in one byte order, ... */
constexpr uint32_t OTHER = 0x0a0000c8; /* ... and this one in the other. */
constexpr uint32_t CODE_MAX = 128;
constexpr int SKIPPED = 77;

/* The kernel prepares no empty linear part. For that layout the test lets the program want a longer
 * one than any packet has. */
static enum { WITHOUT_FRAGMENTS, LINEAR, EMPTY_LINEAR_PART, SHORT_LINEAR_PART } layout;

typedef int loader(enum bpf_prog_type type,
                   const char *name,
                   const char *license,
                   const struct bpf_insn *code,
                   size_t count,
                   const void *options);
loader real_load __asm__("__real_bpf_prog_load");
loader changed_load __asm__("__wrap_bpf_prog_load");

/* NOLINTNEXTLINE(readability-function-size): these are the parameters of libbpf. */
int changed_load(enum bpf_prog_type type,
                 const char *name,
                 const char *license,
                 const struct bpf_insn *code,
                 size_t count,
                 const void *options)
{
    struct bpf_insn changed[CODE_MAX];
    ASSERT(count <= CODE_MAX);
    memcpy(changed, code, count * sizeof *code);
    for (size_t i = 1; i < count; i++) {
        if (code[i].code == (BPF_JMP | BPF_CALL) && code[i].imm == BPF_FUNC_redirect_map) {
            ASSERT(code[i - 1].imm == XDP_PASS);
            changed[i - 1].imm = XDP_DROP;
        }
    }
    for (size_t i = 0; i < count && layout == EMPTY_LINEAR_PART; i++) {
        if (code[i].code == (BPF_JMP | BPF_JLE | BPF_X)) {
            changed[i - 1].imm = PORT_MTU_MAX;
        }
    }
    return real_load(type, name, license, changed, count, options);
}

struct packet {
    uint8_t bytes[ETHERNET_PACKET_MIN + VLAN_TAG_BYTES];
    uint32_t count;
};

/* The action, or -errno. */
static int verdict(struct xdp_match match, struct packet packet)
{
    static struct bpf_test_run_opts run = {.sz = sizeof run};
    static const struct xdp_md context = {.data_end = ETHERNET_BYTES};
    static struct packet input;
    int fd = xdp_program_load(&match, 1, layout != WITHOUT_FRAGMENTS);
    assert_true(fd >= 0);
    input = packet;
    run.data_size_out = 0;
    run.ctx_size_out = 0;
    run.data_in = input.bytes;
    run.data_size_in = input.count;
    run.ctx_in = layout == SHORT_LINEAR_PART ? &context : nullptr;
    run.ctx_size_in = layout == SHORT_LINEAR_PART ? sizeof context : 0;
    int result = bpf_prog_test_run_opts(fd, &run);
    (void)close(fd);
    return result == 0 ? (int)run.retval : result;
}

/* All layouts must have the same verdict. Linux prepares a short linear part since 6.18. */
static bool takes(struct xdp_match match, struct packet packet)
{
    layout = WITHOUT_FRAGMENTS;
    int expected = verdict(match, packet);
    assert_true(expected == XDP_DROP || expected == XDP_PASS);
    for (layout = LINEAR; layout <= SHORT_LINEAR_PART; layout++) {
        int found = verdict(match, packet);
        if (layout != SHORT_LINEAR_PART || found != -EINVAL) {
            assert_int_equal(found, expected);
        }
    }
    return expected == XDP_DROP;
}

static struct packet datagram(uint32_t ipv4, uint16_t port)
{
    struct packet packet = {.count = HEADERS_BYTES + 1};
    const struct headers_end from = {mac_from_ipv4(1), {IP_V4(1), 1}};
    headers_build(packet.bytes, &from, &(struct headers_end){from.mac, {IP_V4(ipv4), port}}, 1);
    return packet;
}

static struct packet arp(uint32_t sender, uint32_t target)
{
    struct packet packet = {.count = HEADERS_BYTES}; /* Virtual NICs add no padding. */
    const struct mac mac = mac_from_ipv4(1);
    arp_build_request(packet.bytes, &mac, sender, target);
    return packet;
}

static struct packet with_byte(struct packet packet, uint32_t offset, uint8_t value)
{
    packet.bytes[offset] = value;
    return packet;
}

static struct packet tagged(struct packet packet, uint8_t vlan)
{
    uint8_t *tag = packet.bytes + OFFSET_ETHERTYPE;
    memmove(tag + VLAN_TAG_BYTES, tag, packet.count - OFFSET_ETHERTYPE);
    memcpy(tag, (uint8_t[]){0x81, 0x00, 0xe0, vlan}, VLAN_TAG_BYTES); /* With a priority. */
    packet.count += VLAN_TAG_BYTES;
    return packet;
}

static void own_address_gets_its_ipv4_and_arp(void **state)
{
    (void)state;
    const struct xdp_match match = {OWN};
    assert_true(takes(match, datagram(OWN, 40000)));
    assert_true(takes((struct xdp_match){OTHER}, datagram(OTHER, 1)));
    assert_true(takes(match, with_byte(datagram(OWN, 1), OFFSET_IPV4_PROTOCOL, PROTOCOL_ICMP)));
    assert_true(takes(match, arp(OTHER, OWN)));
    assert_true(takes(match, arp(OWN, OTHER)));
    assert_false(takes(match, datagram(OWN, 68))); /* DHCP */
    assert_false(takes(match, arp(OWN ^ 1u, OTHER)));
    assert_false(takes(match, arp(OWN ^ 1u << 16, OTHER)));
    struct packet truncated = datagram(OWN, 1);
    truncated.count = HEADERS_BYTES - 1;
    assert_false(takes(match, truncated));
    assert_false(takes(match, datagram(OTHER, 1)));
    assert_false(takes(match, with_byte(datagram(OWN, 1), OFFSET_ETHERTYPE, 0x86)));
    assert_false(takes(match, tagged(datagram(OWN, 1), 7)));
}

static void vlan_gets_only_packets_with_its_tag(void **state)
{
    (void)state;
    const struct xdp_match match = {OWN, .vlan = 7};
    assert_true(takes(match, tagged(datagram(OWN, 1), 7)));
    assert_true(takes(match, tagged(arp(OTHER, OWN), 7)));
    assert_false(takes(match, tagged(datagram(OWN, 1), 8)));
    assert_false(takes(match, tagged(datagram(OTHER, 1), 7)));
    assert_false(takes(match, datagram(OWN, 1)));
}

static void shared_address_gets_only_whole_datagrams_to_its_ports(void **state)
{
    (void)state;
    uint16_t ports[PORT_XDP_QUEUES_MAX];
    for (uint32_t i = 0; i < PORT_XDP_QUEUES_MAX; i++) {
        ports[i] = (uint16_t)(7001 + 100 * i);
    }
    const struct xdp_match match = {OWN, .udp_ports = ports, .udp_port_count = PORT_XDP_QUEUES_MAX};
    const struct packet wanted = datagram(OWN, 7001);
    assert_true(takes(match, wanted));
    assert_true(takes(match, datagram(OWN, ports[PORT_XDP_QUEUES_MAX - 1])));
    assert_false(takes(match, datagram(OWN, 7002)));
    assert_false(takes(match, datagram(OTHER, 7001)));
    assert_false(takes(match, arp(OTHER, OWN)));
    assert_false(takes(match, with_byte(wanted, OFFSET_IPV4_PROTOCOL, 6)));
    assert_false(takes(match, with_byte(wanted, OFFSET_IPV4_FLAGS + 1, 1)));
    assert_false(takes(match, with_byte(wanted, OFFSET_IPV4, 0x46)));
}

int main(void)
{
    if (xdp_program_load(&(struct xdp_match){OWN}, 1, true) == -EPERM) {
        (void)fputs("skipped: loading an XDP program needs root\n", stderr);
        return SKIPPED;
    }
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(own_address_gets_its_ipv4_and_arp),
        cmocka_unit_test(vlan_gets_only_packets_with_its_tag),
        cmocka_unit_test(shared_address_gets_only_whole_datagrams_to_its_ports),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
