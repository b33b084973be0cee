/* filter.c: see filter.h.
 *
 * A condition that does not hold jumps to the end of its section, which drops the packet. The
 * kernel also drops a packet if an instruction loads bytes beyond its end.
 *
 * Source: Linux, Documentation/networking/filter.rst.
 */
#define _GNU_SOURCE /* SO_ATTACH_FILTER */
#include "net/kernel/filter.h"

#include "net/bytes.h"
#include "net/ethernet/headers.h"

#include <errno.h>
#include <linux/if_packet.h>
#include <sys/socket.h>

/* A jump to the end of the section, until finish() knows its distance. */
constexpr int TO_DROP = UINT8_MAX;

static void emit(struct filter *filter, struct sock_filter instruction)
{
    ASSERT(filter->count < FILTER_CODE_MAX);
    filter->code[filter->count++] = instruction;
}

static void load(struct filter *filter, uint16_t width, uint32_t offset)
{
    emit(filter, (struct sock_filter)BPF_STMT(BPF_LD | width | BPF_ABS, offset));
}

/* Drop the packet unless the loaded value compares so with `value`. */
static void require(struct filter *filter, uint16_t comparison, uint32_t value)
{
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | comparison | BPF_K, value, 0, TO_DROP));
}

static void pass(struct filter *filter)
{
    emit(filter, (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, UINT32_MAX));
}

static void drop(struct filter *filter)
{
    emit(filter, (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0));
}

/* Linux translates each load from the packet into about a dozen instructions, and charges the
 * result to net.core.optmem_max. So a filter loads a field only once, and then keeps it in its
 * scratch memory. Returns the slot there. */
static uint32_t keep(struct filter *filter, uint16_t width, uint32_t offset)
{
    for (uint32_t slot = 0; slot < filter->kept_count; slot++) {
        if (filter->kept_offsets[slot] == offset) {
            return slot;
        }
    }
    ASSERT(filter->kept_count < FILTER_FIELDS_MAX);
    load(filter, width, offset);
    emit(filter, (struct sock_filter)BPF_STMT(BPF_ST, filter->kept_count));
    filter->kept_offsets[filter->kept_count] = offset;
    return filter->kept_count++;
}

static void recall(struct filter *filter, uint32_t slot)
{
    emit(filter, (struct sock_filter)BPF_STMT(BPF_LD | BPF_MEM, slot));
}

/* End a section, and set the distances of its jumps to the drop. */
static void finish(struct filter *filter)
{
    uint16_t end = filter->count;
    drop(filter);
    for (uint16_t i = 0; i < end; i++) {
        struct sock_filter *code = &filter->code[i];
        code->jf = code->jf == TO_DROP ? (uint8_t)(end - i - 1) : code->jf;
        code->jt = code->jt == TO_DROP ? (uint8_t)(end - i - 1) : code->jt;
    }
}

/* Begin a program that sees `head_bytes` before the payload of a datagram. */
static void
require_wanted(struct filter *filter, const struct nic_accept *accept, uint32_t head_bytes)
{
    ASSERT(accept->word_count > 0);
    ASSERT(accept->word_count <= NIC_ACCEPT_WORDS);
    *filter = (struct filter){.count = 0};
    emit(filter, (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0));
    require(filter, BPF_JGE, head_bytes + accept->bytes_min);
    for (uint32_t i = 0; i < accept->word_count; i++) {
        load(filter, BPF_W, head_bytes + accept->words[i].offset);
        require(filter, BPF_JEQ, bytes_load32(accept->words[i].bytes));
    }
}

void filter_datagrams(struct filter *filter, const struct nic_accept *accept)
{
    require_wanted(filter, accept, UDP_BYTES);
    pass(filter);
    finish(filter);
}

/* The result is the number of a socket, so a "drop" selects the first. */
void filter_select_clients(struct filter *filter,
                           const struct nic_accept *accept,
                           struct filter_clients clients)
{
    require_wanted(filter, accept, 0);
    load(filter, BPF_B, clients.node_offset);
    require(filter, BPF_JEQ, 0);
    load(filter, BPF_B, clients.kind_offset);
    emit(filter,
         (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, clients.node_kind, TO_DROP, 0));
    emit(filter, (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 1));
    finish(filter);
}

void filter_packets(struct filter *filter, uint32_t ipv4)
{
    *filter = (struct filter){.count = 0};
    load(filter, BPF_H, OFFSET_ETHERTYPE);
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETHERTYPE_ARP, 0, 1));
    pass(filter);
    require(filter, BPF_JEQ, ETHERTYPE_IPV4);
    load(filter, BPF_B, OFFSET_IPV4);
    require(filter, BPF_JEQ, IPV4_VERSION_AND_IHL);
    load(filter, BPF_W, OFFSET_IPV4_TO);
    require(filter, BPF_JEQ, ipv4);
    load(filter, BPF_H, OFFSET_IPV4_FLAGS);
    emit(filter,
         (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, IPV4_FRAGMENT_MASK, TO_DROP, 0));
    load(filter, BPF_B, OFFSET_IPV4_PROTOCOL);
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PROTOCOL_ICMP, 0, 1));
    pass(filter);
    require(filter, BPF_JEQ, PROTOCOL_UDP);
    emit(filter, (struct sock_filter)BPF_STMT(BPF_JMP | BPF_JA, 1));
    finish(filter);
    drop(filter);
}

/* Each port has a section, because a condition jumps at most 255 instructions. The section takes
 * the place of the last instruction, which drops the datagrams to other ports. */
void filter_packets_add(struct filter *filter, uint16_t udp_port, const struct nic_accept *accept)
{
    ASSERT(accept->word_count > 0);
    ASSERT(accept->word_count <= NIC_ACCEPT_WORDS);
    filter->count--;
    uint32_t port_slot = keep(filter, BPF_H, OFFSET_UDP_TO);
    uint32_t bytes_slot = keep(filter, BPF_H, OFFSET_UDP_BYTES);
    uint32_t word_slots[NIC_ACCEPT_WORDS] = {0};
    for (uint32_t i = 0; i < accept->word_count; i++) {
        word_slots[i] = keep(filter, BPF_W, HEADERS_BYTES + accept->words[i].offset);
    }
    recall(filter, port_slot);
    uint16_t test = filter->count;
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, udp_port, 0, 0));
    recall(filter, bytes_slot);
    require(filter, BPF_JGE, UDP_BYTES + accept->bytes_min);
    for (uint32_t i = 0; i < accept->word_count; i++) {
        recall(filter, word_slots[i]);
        require(filter, BPF_JEQ, bytes_load32(accept->words[i].bytes));
    }
    pass(filter);
    finish(filter);
    filter->code[test].jf = (uint8_t)(filter->count - test - 1);
    drop(filter);
}

/* Linux has removed the tag by then. Before it looks for sockets of the inner protocol, it also
 * forgets the tag of an unknown VLAN, and marks that packet as one for another host. */
void filter_arp(struct filter *filter, uint16_t vlan)
{
    filter->count = 0;
    load(filter, BPF_H, OFFSET_ETHERTYPE);
    require(filter, BPF_JEQ, ETHERTYPE_ARP);
    load(filter, BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_PKTTYPE));
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, PACKET_OTHERHOST, 0, 1));
    drop(filter);
    load(filter, BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT));
    require(filter, BPF_JEQ, vlan != 0);
    if (vlan != 0) {
        load(filter, BPF_W, (uint32_t)(SKF_AD_OFF + SKF_AD_VLAN_TAG));
        emit(filter, (struct sock_filter)BPF_STMT(BPF_ALU | BPF_AND | BPF_K, VLAN_ID_MASK));
        require(filter, BPF_JEQ, vlan);
    }
    pass(filter);
    finish(filter);
}

int filter_attach(int fd, const struct filter *filter)
{
    ASSERT(filter->count > 0);
    struct sock_fprog program = {
        .len = filter->count,
        /* The kernel only reads it; struct sock_fprog has no const. */
        .filter = (struct sock_filter *)(uintptr_t)filter->code,
    };
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0 ? 0 : -errno;
}
