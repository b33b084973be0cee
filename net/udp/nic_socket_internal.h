/* nic_socket_internal.h: what the files of the UDP port share. No other file includes it. */
#ifndef NET_UDP_NIC_SOCKET_INTERNAL_H
#define NET_UDP_NIC_SOCKET_INTERNAL_H

#include "net/kernel/address.h"
#include "net/kernel/filter.h"
#include "net/udp/joining.h"
#include "net/udp/nic_socket.h"
#include "net/udp/sources.h"

#include <netinet/in.h>
#include <sys/socket.h>

constexpr uint32_t CACHE_LINE = 64;
constexpr uint32_t PACKET_HEAD_BYTES = 28; /* IPv4 without options, and UDP. */
constexpr uint32_t IPV6_HEAD_BYTES = 48;   /* IPv6 without extensions, and UDP. */
constexpr uint64_t SEGMENT_CONTROL_BYTES = CMSG_SPACE(sizeof(uint16_t)); /* UDP_SEGMENT */
#define SOURCE_CONTROL_BYTES CMSG_SPACE(sizeof(struct in6_pktinfo))      /* Or IP_PKTINFO. */

struct socket_slot;

/* recvmmsg() fills the slots. It fills them again when all their frames were handed out. */
struct socket_rx {
    struct nic_accept accept;
    bool takes_runs;
    uint32_t slot_count;
    uint32_t filled_count;
    uint32_t next_slot; /* With `next_offset`: where the next frame begins. */
    uint32_t next_offset;
    struct nic_address from;  /* The sender of that slot. */
    uint32_t held_count;      /* Frames that the caller has not released. */
    uint32_t kernel_drops[2]; /* The latest counts of the two sockets, which may wrap. */
    uint64_t diverted_slots;  /* Bit N: slot N was filled from the clients' socket. */
    struct mmsghdr *messages;
    struct socket_slot *slots;
};

/* What only a port that chooses its source addresses needs. */
struct socket_sources {
    struct sources table;
    /* These replace those of struct socket_tx. */
    alignas(size_t) uint8_t controls[TX_BURST_MAX][SEGMENT_CONTROL_BYTES + SOURCE_CONTROL_BYTES];
};

struct socket_tx {
    bool can_join; /* The kernel has UDP_SEGMENT. */
    struct joining joining;
    struct mmsghdr messages[TX_BURST_MAX];
    /* What the messages point to. */
    union kernel_address names[TX_BURST_MAX];
    alignas(size_t) uint8_t controls[TX_BURST_MAX][SEGMENT_CONTROL_BYTES];
    struct iovec parts[2 * TX_BURST_MAX]; /* Head and body of each frame. */
};

/* The socket that sends: at first the one that receives. */
struct socket_sender {
    int fd;
    bool is_replaceable;
    uint64_t examine_ns;        /* Before this time a full socket stays in use. */
    uint64_t examined_tx_bytes; /* The counter when a full socket last stayed in use. */
    int examined_queued_bytes;  /* What the socket held then. */
};

/* The second socket that receives, facts.clients_fd. */
struct socket_clients {
    struct filter_clients mark;
    bool is_diverted;       /* The kernel puts the clients' datagrams there. */
    bool has_turn;          /* The next fill begins with it. */
    uint32_t empty_count;   /* Fills that found nothing. */
    uint64_t backlog_bytes; /* Of clients, since the port was last empty. */
    uint64_t backlog_ns;    /* When that was last too much. */
    uint64_t waiting_ns;    /* When the backlog began, or last counted in rx_backlogs. */
    uint64_t served_bytes;  /* Since then, about as the kernel has charged them. */
    bool is_shortened;      /* The second socket has less than its usual buffer. */
};

struct nic_socket {
    struct nic nic; /* First, for to_nic_socket(). */
    struct nic_socket_facts facts;
    int fd;
    int family;
    bool open;
    struct socket_sources *sources; /* nullptr without `source`. */
    struct socket_sender sender;
    struct socket_clients clients;
    struct socket_rx rx;
    struct socket_tx tx;
};

static inline struct nic_socket *to_nic_socket(struct nic *nic)
{
    return (struct nic_socket *)(void *)nic;
}

static inline uint32_t packet_head_bytes(struct ip_address host)
{
    return ip_is_v6(host) ? IPV6_HEAD_BYTES : PACKET_HEAD_BYTES;
}

/* nic_socket_mtu.c: see `peers` of the configuration. */
uint32_t nic_socket_mtu(int fd, const struct nic_socket_config *config);

/* nic_socket.c: request a buffer size, and return what the kernel granted. */
uint32_t nic_socket_buffer_set(int fd, int forced_option, int option, uint32_t bytes);

/* nic_socket_receive.c. nic_socket_rx_init() allocates nic_socket_rx_memory_bytes() from `mem`. */
uint64_t nic_socket_rx_memory_bytes(uint32_t run_buffers);
void nic_socket_rx_init(struct nic_socket *udp,
                        struct mem *mem,
                        const struct nic_socket_config *config);
uint32_t nic_socket_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max);
void nic_socket_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count);

/* Receive datagrams or runs from `fd` into the slots from rx.filled_count on, until `wanted` are
 * filled. */
void nic_socket_rx_fill(struct nic_socket *udp, int fd, uint32_t wanted);

/* nic_socket_clients.c: the same from both sockets, with no slot filled yet. */
void nic_socket_clients_fill(struct nic_socket *udp, uint32_t wanted);

/* nic_socket_send.c */
void nic_socket_tx_init(struct nic_socket *udp);
uint32_t nic_socket_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count);

/* nic_socket_sender.c */

/* Before bind(): let other sockets join this one later. Returns whether the kernel allows it. */
bool nic_socket_sender_prepare(int fd);

/* Let that group's program select its first socket. Returns whether the kernel accepted it. */
bool nic_socket_select_first(int fd);

/* Also ignore what ICMP has reported, because probes must find a path that has grown. Returns
 * whether the kernel accepted it. */
bool nic_socket_forbid_fragments(int fd, int family);

/* Add a socket to the group of `first_fd`, which has the address `self`. Returns it, or -1. */
int nic_socket_join(int first_fd, struct nic_address self, bool takes_runs);

/* The sender's buffer is full. Replace the sender, unless a busy link explains that. Returns
 * whether it did. */
bool nic_socket_sender_replace(struct nic_socket *udp);

/* Close a socket that only sends, if there is one. */
void nic_socket_sender_close(struct nic_socket *udp);

#endif
