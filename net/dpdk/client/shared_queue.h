/* shared_queue.h: one queue of a DPDK port, which several clients use from any threads.
 *
 * A thread that receives sorts the device's frames into the inboxes of all members. It signals a
 * member only if that one *listens*: it sleeps, or its program has its descriptor.
 *
 * The kernel notifies every waiter of a device's descriptor for each packet, so there is only one.
 * A member that has the traffic to itself is the *watcher*, and its own descriptor includes the
 * device's. Otherwise the port's thread, the *stand-in*, waits on behalf of the listeners. It steps
 * back while the listeners are idle and another member receives all the time.
 *
 * Members and their descriptors outlive the device. This module must not know who opens that.
 */
#ifndef NET_DPDK_CLIENT_SHARED_QUEUE_H
#define NET_DPDK_CLIENT_SHARED_QUEUE_H

#include "net/client_port.h"
#include "net/dpdk/inbox.h"

#include <pthread.h>

constexpr uint32_t QUEUE_MEMBERS_MAX = 4096; /* Beside the one with the queue's own UDP port. */
/* Sends and frames in a row that make a member the watcher. */
constexpr uint32_t QUEUE_STREAK = 32;
constexpr uint32_t STAND_IN_PERIOD_NS = 1'000'000; /* Of STAND_IN_POLLS. */

/* A slot of an inbox holds the sender's address, and then the frame. */
constexpr uint32_t QUEUE_SENDER_BYTES = (uint32_t)sizeof(struct nic_address);

enum member_state {
    MEMBER_POLLS,
    MEMBER_SLEEPS,
    MEMBER_IN_EVENT_LOOP, /* It may sleep at any time, so this state is final. */
};

/* The caller sets the first three fields, and zeroes the others. Only the member's own thread
 * changes it, except for `waker_count`. */
struct queue_member {
    struct nic nic;
    struct inbox *inbox;
    int epoll_fd; /* It contains the inbox's eventfd. */
    enum member_state state;
    bool has_sent;                /* Since its last sleep. */
    _Atomic uint32_t waker_count; /* Threads that are about to signal it. */
    _Atomic bool *arrival;
};

/* What the stand-in does for a queue, in ascending order of promptness. */
enum stand_in_duty {
    STAND_IN_RESTS, /* It receives every PORT_ABSENT_NS, which answers ARP. */
    STAND_IN_POLLS,
    STAND_IN_WATCHES, /* It waits for the device's descriptor. */
};

struct shared_queue {
    /* These are constant after the first shared_queue_attach(). */
    uint32_t ipv4;
    uint16_t udp_port; /* Its own. */
    uint32_t number;
    uint32_t queue_count; /* Of its port. */
    uint32_t frame_bytes_max;
    bool has_descriptor;
    int stand_in_fd;

    _Atomic bool was_polled; /* By a member, in the stand-in's current period. */

    pthread_mutex_t mutex; /* For the rest. */
    struct nic *device;    /* nullptr: it is closed. */
    struct queue_member *watcher;
    const struct queue_member *last_user; /* It had the last `streak` sends and frames. */
    uint32_t streak;
    uint32_t member_count;
    uint32_t listener_count;
    enum stand_in_duty duty;
    uint64_t period_ns;    /* When the current period began. */
    uint32_t poll_count;   /* In this period, by members that do not listen. */
    bool listener_is_busy; /* In this period, a listener had traffic. */
    bool is_busy_polled;   /* In the previous period, and no listener had traffic since. */
    uint32_t next_index;   /* Among the queue's ephemeral UDP ports. */
    struct queue_member *members[QUEUE_MEMBERS_MAX + 1];
};

/* ---- For the stand-in, which may read `device` without the mutex ---- */

/* `stand_in_fd` is a borrowed eventfd. The queue signals it when the stand-in's duty has risen. */
void shared_queue_init(struct shared_queue *queue,
                       const struct client_port_config *config,
                       uint32_t number,
                       int stand_in_fd);

/* Give the queue its `struct nic` of nic_dpdk_port_open(), and take it back. */
void shared_queue_attach(struct shared_queue *queue, struct nic *device);
struct nic *shared_queue_detach(struct shared_queue *queue);

/* Receive for all members if that is necessary. The result says when to call this again. */
enum stand_in_duty shared_queue_stand_in(struct shared_queue *queue, uint64_t now_ns);

/* ---- For the thread of a member ---- */

/* Give the member its address, with the queue's own UDP port or an ephemeral one. Returns 0, or
 * -EADDRNOTAVAIL. */
MUST_USE int
shared_queue_join(struct shared_queue *queue, struct queue_member *member, bool owns_queue);
void shared_queue_leave(struct shared_queue *queue, struct queue_member *member);

/* Frames that are in the inbox already are not signalled. */
void shared_queue_set_state(struct shared_queue *queue,
                            struct queue_member *member,
                            enum member_state state);

/* Set `*arrival` after each further frame for the member. */
void shared_queue_flag_arrivals(struct shared_queue *queue,
                                struct queue_member *member,
                                _Atomic bool *arrival);

/* Sort one burst, without a signal to this member. Returns whether more frames may wait. Sets
 * `was_cut_short` of the member in that case, and if another thread keeps the queue. */
bool shared_queue_receive(struct shared_queue *queue, struct queue_member *member);

/* Like nic_tx_burst(). */
uint32_t shared_queue_send(struct shared_queue *queue,
                           struct queue_member *member,
                           const struct nic_send *sends,
                           uint32_t count);

#endif
