/* filter.c: see filter.h.
 *
 * A condition that does not hold jumps to the last instruction, which drops the packet. The kernel
 * also drops a packet if an instruction loads bytes beyond its end.
 *
 * Source: Linux, Documentation/networking/filter.rst.
 */
#define _GNU_SOURCE /* SO_ATTACH_FILTER */
#include "net/kernel/filter.h"

#include "net/bytes.h"
#include "net/ethernet/headers.h"

#include <errno.h>
#include <sys/socket.h>

#define TO_DROP UINT8_MAX /* A jump to the last instruction, until finish() knows its distance. */

_Static_assert(FILTER_CODE_MAX >= 20 + 2 * NIC_ACCEPT_WORDS, "the longer program fits");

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

/* Require the words of `accept`. The payload begins at offset `payload_at`. */
static void
require_words(struct filter *filter, const struct nic_accept *accept, uint32_t payload_at)
{
    ASSERT(accept->word_count > 0);
    ASSERT(accept->word_count <= NIC_ACCEPT_WORDS);
    for (uint32_t i = 0; i < accept->word_count; i++) {
        load(filter, BPF_W, payload_at + accept->words[i].offset);
        require(filter, BPF_JEQ, bytes_load32(accept->words[i].bytes));
    }
}

/* Pass the packets that meet all conditions, and set the distances of the jumps to the drop. */
static void finish(struct filter *filter)
{
    pass(filter);
    uint16_t drop = filter->count;
    emit(filter, (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0));
    for (uint16_t i = 0; i < drop; i++) {
        struct sock_filter *code = &filter->code[i];
        code->jf = code->jf == TO_DROP ? (uint8_t)(drop - i - 1) : code->jf;
        code->jt = code->jt == TO_DROP ? (uint8_t)(drop - i - 1) : code->jt;
    }
}

void filter_datagrams(struct filter *filter, const struct nic_accept *accept)
{
    *filter = (struct filter){.count = 0};
    emit(filter, (struct sock_filter)BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0));
    /* The filter sees the UDP header too. */
    require(filter, BPF_JGE, UDP_BYTES + accept->bytes_min);
    require_words(filter, accept, UDP_BYTES);
    finish(filter);
}

void filter_packets(struct filter *filter, const struct nic_accept *accept, struct nic_address self)
{
    *filter = (struct filter){.count = 0};
    load(filter, BPF_H, OFFSET_ETHERTYPE);
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ETHERTYPE_ARP, 0, 1));
    pass(filter);
    require(filter, BPF_JEQ, ETHERTYPE_IPV4);
    load(filter, BPF_B, OFFSET_IPV4);
    require(filter, BPF_JEQ, IPV4_VERSION_AND_IHL);
    load(filter, BPF_W, OFFSET_IPV4_TO);
    require(filter, BPF_JEQ, self.ipv4);
    load(filter, BPF_H, OFFSET_IPV4_FLAGS);
    emit(filter,
         (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, IPV4_FRAGMENT_MASK, TO_DROP, 0));
    load(filter, BPF_B, OFFSET_IPV4_PROTOCOL);
    emit(filter, (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PROTOCOL_ICMP, 0, 1));
    pass(filter);
    require(filter, BPF_JEQ, PROTOCOL_UDP);
    load(filter, BPF_H, OFFSET_UDP_TO);
    require(filter, BPF_JEQ, self.port);
    load(filter, BPF_H, OFFSET_UDP_BYTES);
    require(filter, BPF_JGE, UDP_BYTES + accept->bytes_min);
    require_words(filter, accept, HEADERS_BYTES);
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
