/* xdp_program.c: see xdp_program.h.
 *
 * DPDK's driver leaves the XDP program to libxdp. That library attaches one which takes every
 * packet, unless it finds its own on the interface. It recognizes that by the names and the version
 * below, and then only enters its socket into the map. So this program has those names. The
 * driver's argument `xdp_prog=` is no alternative: each device would attach a program of its own,
 * and a port has a device for each queue.
 */
#include "net/kernel/xdp_program.h"

#include "net/ethernet/arp.h"

#include <arpa/inet.h>
#include <bpf/bpf.h>
#include <bpf/btf.h>
#include <errno.h>
#include <unistd.h>

#define LIBXDP_PROGRAM      "xsk_def_prog"
#define LIBXDP_MAP          "xsks_map"
#define LIBXDP_SECTION      "xdp_metadata"
#define LIBXDP_VERSION_NAME "xsk_prog_version"
constexpr uint32_t LIBXDP_VERSION = 1;
#define OWN_FUNCTION "thole_port" /* It distinguishes this program from that of libxdp. */

constexpr uint32_t DHCP_CLIENT_PORT = 68;
constexpr uint32_t CODE_MAX = 56u + PORT_XDP_QUEUES_MAX;

/* Where a copy of the headers begins on the stack. Loads from there must be aligned. */
constexpr int COPY_OFFSET = -62;
static_assert((COPY_OFFSET + (int)OFFSET_IPV4_TO) % 4 == 0, "the destination is aligned");

/* ---- The assembler ---- */

enum { CONTEXT = BPF_REG_6, PACKET = BPF_REG_2, PACKET_END = BPF_REG_3, VALUE = BPF_REG_4 };

/* All jumps go forward, so a negative offset can name a label until that is placed. */
enum label { TO_KERNEL = -1, TO_PORT = -2, TO_IPV4 = -3, TO_HEADERS = -4 };

struct code {
    struct bpf_insn instructions[CODE_MAX];
    uint32_t count;
    uint32_t tag_bytes; /* They precede the fields that are loaded from now on. */
};

static void emit(struct code *code, struct bpf_insn instruction)
{
    ASSERT(code->count < CODE_MAX);
    code->instructions[code->count++] = instruction;
}

/* The field keeps its network byte order. */
static void load(struct code *code, uint8_t width, uint32_t offset)
{
    emit(code, (struct bpf_insn){BPF_LDX | BPF_MEM | width, VALUE, PACKET,
                                 (int16_t)(offset + code->tag_bytes), 0});
}

static void jump_if(struct code *code, uint8_t test, uint32_t value, enum label label)
{
    emit(code, (struct bpf_insn){BPF_JMP32 | test, VALUE, 0, (int16_t)label, (int32_t)value});
}

static void jump(struct code *code, enum label label)
{
    emit(code, (struct bpf_insn){BPF_JMP | BPF_JA, .off = (int16_t)label});
}

static void place(struct code *code, enum label label)
{
    for (uint32_t i = 0; i < code->count; i++) {
        if (code->instructions[i].off == label) {
            code->instructions[i].off = (int16_t)(code->count - i - 1);
        }
    }
}

/* ---- The program ---- */

static void point_to_copy(struct code *code, uint8_t pointer)
{
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV | BPF_X, pointer & 15u, BPF_REG_10});
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_ADD, pointer & 15u, .imm = COPY_OFFSET});
}

/* if (bpf_xdp_load_bytes(context, 0, copy, bytes) != 0) return XDP_PASS; */
static void copy_headers(struct code *code, uint32_t bytes)
{
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV | BPF_X, BPF_REG_1, CONTEXT});
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV, BPF_REG_2, .imm = 0});
    point_to_copy(code, BPF_REG_3);
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV, BPF_REG_4, .imm = (int32_t)bytes});
    emit(code, (struct bpf_insn){BPF_JMP | BPF_CALL, .imm = BPF_FUNC_xdp_load_bytes});
    emit(code, (struct bpf_insn){BPF_JMP | BPF_JNE, BPF_REG_0, .off = TO_KERNEL});
    point_to_copy(code, PACKET);
}

/* Let PACKET point to the first `bytes` of the packet. If a program accepts fragments, the linear
 * part may be shorter. mlx5 with a jumbo MTU leaves it empty. */
static void find_headers(struct code *code, uint32_t bytes, bool accepts_fragments)
{
    const uint8_t load_word = BPF_LDX | BPF_MEM | BPF_W;
    emit(code, (struct bpf_insn){load_word, PACKET, CONTEXT, offsetof(struct xdp_md, data)});
    emit(code,
         (struct bpf_insn){load_word, PACKET_END, CONTEXT, offsetof(struct xdp_md, data_end)});
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV | BPF_X, VALUE, PACKET});
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_ADD, VALUE, .imm = (int32_t)bytes});
    emit(code, (struct bpf_insn){BPF_JMP | BPF_JLE | BPF_X, VALUE, PACKET_END, TO_HEADERS});
    if (accepts_fragments) {
        copy_headers(code, bytes);
    } else {
        jump(code, TO_KERNEL);
    }
    place(code, TO_HEADERS);
}

static void require(struct code *code, uint8_t width, uint32_t offset, uint32_t value)
{
    load(code, width, offset);
    jump_if(code, BPF_JNE, value, TO_KERNEL);
}

static void require_vlan(struct code *code, uint16_t vlan)
{
    require(code, BPF_H, OFFSET_ETHERTYPE, htons(ETHERTYPE_VLAN));
    load(code, BPF_H, ETHERNET_BYTES);
    emit(code, (struct bpf_insn){BPF_ALU | BPF_AND, VALUE, .imm = htons(VLAN_ID_MASK)});
    jump_if(code, BPF_JNE, htons(vlan), TO_KERNEL);
    code->tag_bytes = VLAN_TAG_BYTES;
}

/* A packet that has the address as its sender shows a conflict, such as the reply to a probe. */
static void take_arp(struct code *code, uint32_t ipv4)
{
    load(code, BPF_H, OFFSET_ETHERTYPE);
    jump_if(code, BPF_JNE, htons(ETHERTYPE_ARP), TO_IPV4);
    load(code, BPF_W, OFFSET_ARP_TARGET_IPV4);
    jump_if(code, BPF_JEQ, htonl(ipv4), TO_PORT);
    /* In halves, because this field is not aligned in a copy. */
    require(code, BPF_H, OFFSET_ARP_SENDER_IPV4, htons((uint16_t)(ipv4 >> 16)));
    require(code, BPF_H, OFFSET_ARP_SENDER_IPV4 + 2, htons((uint16_t)ipv4));
    jump(code, TO_PORT);
    place(code, TO_IPV4);
}

/* The kernel may be about to get this very address, and DHCP sends its offer there. */
static void leave_dhcp(struct code *code)
{
    load(code, BPF_H, OFFSET_UDP_TO);
    jump_if(code, BPF_JNE, htons(DHCP_CLIENT_PORT), TO_PORT);
    load(code, BPF_B, OFFSET_IPV4_PROTOCOL);
    jump_if(code, BPF_JEQ, PROTOCOL_UDP, TO_KERNEL);
}

static void require_udp_port(struct code *code, const struct xdp_match *match)
{
    require(code, BPF_B, OFFSET_IPV4, IPV4_VERSION_AND_IHL);
    require(code, BPF_B, OFFSET_IPV4_PROTOCOL, PROTOCOL_UDP);
    load(code, BPF_H, OFFSET_IPV4_FLAGS);
    jump_if(code, BPF_JSET, htons(IPV4_FRAGMENT_MASK), TO_KERNEL);
    load(code, BPF_H, OFFSET_UDP_TO);
    for (uint32_t i = 0; i < match->udp_port_count; i++) {
        jump_if(code, BPF_JEQ, htons(match->udp_ports[i]), TO_PORT);
    }
    jump(code, TO_KERNEL);
}

/* return bpf_redirect_map(map, context->rx_queue_index, XDP_PASS); */
static void redirect(struct code *code, int map_fd)
{
    emit(code, (struct bpf_insn){BPF_LDX | BPF_MEM | BPF_W, BPF_REG_2, CONTEXT,
                                 offsetof(struct xdp_md, rx_queue_index)});
    emit(code, (struct bpf_insn){BPF_LD | BPF_DW, BPF_REG_1, BPF_PSEUDO_MAP_FD, .imm = map_fd});
    emit(code, (struct bpf_insn){0}); /* The upper half of that constant. */
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV, BPF_REG_3, .imm = XDP_PASS});
    emit(code, (struct bpf_insn){BPF_JMP | BPF_CALL, .imm = BPF_FUNC_redirect_map});
    emit(code, (struct bpf_insn){BPF_JMP | BPF_EXIT});
}

static void
assemble(struct code *code, const struct xdp_match *match, int map_fd, bool accepts_fragments)
{
    static_assert(OFFSET_ARP_TARGET_IPV4 + 4 == HEADERS_BYTES, "one length fits ARP and UDP");
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV | BPF_X, CONTEXT, BPF_REG_1});
    find_headers(code, HEADERS_BYTES + (match->vlan != 0 ? VLAN_TAG_BYTES : 0), accepts_fragments);
    if (match->vlan != 0) {
        require_vlan(code, match->vlan);
    }
    if (match->udp_port_count == 0) {
        take_arp(code, match->ipv4);
    }
    require(code, BPF_H, OFFSET_ETHERTYPE, htons(ETHERTYPE_IPV4));
    require(code, BPF_W, OFFSET_IPV4_TO, htonl(match->ipv4));
    if (match->udp_port_count > 0) {
        require_udp_port(code, match);
    } else {
        leave_dhcp(code);
    }
    place(code, TO_PORT);
    redirect(code, map_fd);
    place(code, TO_KERNEL);
    emit(code, (struct bpf_insn){BPF_ALU64 | BPF_MOV, BPF_REG_0, .imm = XDP_PASS});
    emit(code, (struct bpf_insn){BPF_JMP | BPF_EXIT});
}

/* ---- Loading ---- */

/* Describe the function and the version, which libxdp encodes as the length of an array. Returns
 * the function's type or -errno. libbpf refuses the result of a failed call as a type. */
static int types_load(struct btf *types)
{
    const uint32_t pointer_bytes = sizeof(uint64_t);
    int number = btf__add_int(types, "int", sizeof(int), BTF_INT_SIGNED);
    int function =
        btf__add_func(types, OWN_FUNCTION, BTF_FUNC_STATIC, btf__add_func_proto(types, number));
    int pointer = btf__add_ptr(types, btf__add_array(types, number, number, LIBXDP_VERSION));
    int version = btf__add_var(types, LIBXDP_VERSION_NAME, BTF_VAR_GLOBAL_ALLOCATED, pointer);
    (void)btf__add_datasec(types, LIBXDP_SECTION, pointer_bytes);
    int result = btf__add_datasec_var_info(types, version, 0, pointer_bytes);
    result = result == 0 ? btf__load_into_kernel(types) : result;
    return result == 0 ? function : result;
}

static int code_load(const struct xdp_match *match, int map_fd, bool accepts_fragments)
{
    struct code code = {0};
    assemble(&code, match, map_fd, accepts_fragments);
    struct btf *types = btf__new_empty();
    int result = types != nullptr ? types_load(types) : -ENOMEM;
    if (result >= 0) {
        const struct bpf_func_info function = {.type_id = (uint32_t)result};
        struct bpf_prog_load_opts options;
        memset(&options, 0, sizeof options); /* libbpf checks the padding, too. */
        options.sz = sizeof options;
        options.expected_attach_type = BPF_XDP;
        options.prog_btf_fd = (uint32_t)btf__fd(types);
        options.func_info = &function;
        options.func_info_cnt = 1;
        options.func_info_rec_size = sizeof function;
        options.prog_flags = accepts_fragments ? BPF_F_XDP_HAS_FRAGS : 0;
        result = bpf_prog_load(BPF_PROG_TYPE_XDP, LIBXDP_PROGRAM, "Apache-2.0", code.instructions,
                               code.count, &options);
    }
    btf__free(types);
    return result;
}

int xdp_program_load(const struct xdp_match *match, uint32_t queue_end, bool accepts_fragments)
{
    int map_fd = bpf_map_create(BPF_MAP_TYPE_XSKMAP, LIBXDP_MAP, sizeof(uint32_t), sizeof(int),
                                queue_end, nullptr);
    if (map_fd < 0) {
        return map_fd;
    }
    int result = code_load(match, map_fd, accepts_fragments);
    if (result == -EINVAL && accepts_fragments) { /* Linux has flag and helper since 5.18. */
        result = code_load(match, map_fd, false);
    }
    (void)close(map_fd); /* The program keeps the map. */
    return result;
}

bool xdp_program_has_types(uint32_t btf_id)
{
    struct btf *types = btf_id != 0 ? btf__load_from_kernel_by_id(btf_id) : nullptr;
    bool found = types != nullptr && btf__find_by_name_kind(types, OWN_FUNCTION, BTF_KIND_FUNC) > 0;
    btf__free(types);
    return found;
}
