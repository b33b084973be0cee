/* shared_queue.c: see shared_queue.h. */
#include "net/dpdk/client/shared_queue.h"

#include "engine/base/clock.h"
#include "net/dpdk/nic_dpdk_port.h"

#include <errno.h>
#include <rte_pause.h>
#include <sched.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>

/* Of the member with the queue's own UDP port. */
constexpr uint32_t OWNER_PLACE = QUEUE_MEMBERS_MAX;
/* Of a port's only queue, if the configuration names none. */
constexpr uint32_t UDP_PORT_ONLY = 7000;
/* They outlast a burst, unless the holder has lost its CPU. */
constexpr uint32_t LOCK_ATTEMPTS = 512;
/* Polls this frequent find a frame as soon as a woken thread would. */
constexpr uint32_t BUSY_GAP_NS = 20000;
constexpr uint32_t LEAVE_NAP_NS = 10000; /* About as long as a signal takes. */

/* ---- The mutex. The helpers of the later sections need it. ---- */

static bool lock_without_sleep(struct shared_queue *queue)
{
    for (uint32_t i = 0; i < LOCK_ATTEMPTS; i++) {
        if (LIKELY(pthread_mutex_trylock(&queue->mutex) == 0)) {
            return true;
        }
        rte_pause();
    }
    return false;
}

static void lock(struct shared_queue *queue)
{
    if (!lock_without_sleep(queue)) {
        (void)pthread_mutex_lock(&queue->mutex);
    }
}

static enum stand_in_duty needed_duty(const struct shared_queue *queue)
{
    bool watcher_listens = queue->watcher != nullptr && queue->watcher->state != MEMBER_POLLS;
    if (queue->listener_count == (watcher_listens ? 1 : 0)) {
        return STAND_IN_RESTS;
    }
    return queue->watcher != nullptr || queue->is_busy_polled ? STAND_IN_POLLS : STAND_IN_WATCHES;
}

/* Every change ends here, so the stand-in cannot miss one that needs it. */
static void unlock(struct shared_queue *queue)
{
    bool has_risen = queue->has_descriptor && needed_duty(queue) > queue->duty;
    if (UNLIKELY(has_risen)) {
        queue->duty = needed_duty(queue);
    }
    (void)pthread_mutex_unlock(&queue->mutex);
    if (UNLIKELY(has_risen)) {
        int result = eventfd_write(queue->stand_in_fd, 1);
        ASSERT(result == 0);
    }
}

/* ---- Who waits for the device ---- */

static void dismiss_watcher(struct shared_queue *queue)
{
    if (UNLIKELY(queue->watcher != nullptr)) {
        (void)epoll_ctl(queue->watcher->epoll_fd, EPOLL_CTL_DEL, nic_wait_fd(queue->device),
                        nullptr);
        queue->watcher = nullptr;
    }
    queue->streak = 0;
}

/* A watcher saves the stand-in's wake-up. If the kernel refuses it, the stand-in keeps its duty. */
static void consider_as_watcher(struct shared_queue *queue, struct queue_member *listener)
{
    bool is_alone =
        queue->member_count == 1 || (queue->last_user == listener && queue->streak == QUEUE_STREAK);
    if (is_alone && queue->watcher == nullptr && queue->has_descriptor &&
        queue->device != nullptr &&
        epoll_ctl(listener->epoll_fd, EPOLL_CTL_ADD, nic_wait_fd(queue->device),
                  &(struct epoll_event){.events = EPOLLIN}) == 0) {
        queue->watcher = listener;
        queue->last_user = listener;
    }
}

/* A member that polls may stop at any time, so a listener with traffic does not rely on it. */
static void note_busy_listener(struct shared_queue *queue)
{
    queue->listener_is_busy = true;
    queue->is_busy_polled = false;
}

static void note_traffic(struct shared_queue *queue, const struct queue_member *member)
{
    if (member != queue->last_user) {
        dismiss_watcher(queue);
        queue->last_user = member;
    }
    queue->streak += queue->streak < QUEUE_STREAK;
    if (member->state != MEMBER_POLLS) {
        note_busy_listener(queue);
    }
}

static void end_period(struct shared_queue *queue, uint64_t now_ns)
{
    bool was_polled = atomic_exchange_explicit(&queue->was_polled, false, memory_order_relaxed);
    if (!was_polled && needed_duty(queue) != STAND_IN_RESTS) {
        dismiss_watcher(queue); /* Its program may be busy with something else. */
    }
    queue->is_busy_polled =
        !queue->listener_is_busy && queue->poll_count >= (now_ns - queue->period_ns) / BUSY_GAP_NS;
    queue->listener_is_busy = false;
    queue->poll_count = 0;
    queue->period_ns = now_ns;
}

void shared_queue_set_state(struct shared_queue *queue,
                            struct queue_member *member,
                            enum member_state state)
{
    lock(queue);
    queue->listener_count -= member->state != MEMBER_POLLS;
    member->state = state;
    if (state != MEMBER_POLLS) {
        queue->listener_count++;
        if (member->has_sent) {
            note_busy_listener(queue);
        }
        member->has_sent = false;
        consider_as_watcher(queue, member);
    }
    unlock(queue);
}

/* ---- Receiving and sending ---- */

static struct queue_member **place_of(struct shared_queue *queue, uint16_t udp_port)
{
    if (udp_port == queue->udp_port) {
        return &queue->members[OWNER_PLACE];
    }
    uint32_t index = (udp_port - NIC_EPHEMERAL_FIRST) / queue->queue_count;
    return &queue->members[index % QUEUE_MEMBERS_MAX];
}

/* Returns the member that has got the frame, or nullptr. */
static struct queue_member *deliver(struct shared_queue *queue, const struct nic_frame *frame)
{
    uint16_t udp_port = nic_dpdk_port_destination(frame);
    struct queue_member *to = *place_of(queue, udp_port);
    if (to == nullptr || to->nic.self.port != udp_port) {
        return nullptr;
    }
    note_traffic(queue, to);
    struct inbox_slot *slot = inbox_reserve(to->inbox, QUEUE_SENDER_BYTES + frame->bytes);
    if (slot == nullptr) {
        return nullptr;
    }
    memcpy(slot->packet, &frame->from, QUEUE_SENDER_BYTES);
    memcpy(slot->packet + QUEUE_SENDER_BYTES, frame->data, frame->bytes);
    inbox_publish(slot);
    if (to->arrival != nullptr) {
        atomic_store_explicit(to->arrival, true, memory_order_release);
    }
    return to;
}

/* Move one burst into the inboxes, and return whether more may wait. The signals follow the unlock,
 * because a woken thread may take this CPU and then needs the mutex. */
static bool sort_and_unlock(struct shared_queue *queue, const struct queue_member *awake)
{
    struct nic_frame frames[RX_BURST_MAX];
    struct queue_member *listeners[RX_BURST_MAX];
    uint32_t listener_count = 0;
    uint32_t count =
        queue->device == nullptr ? 0 : nic_rx_burst(queue->device, frames, RX_BURST_MAX);
    for (uint32_t i = 0; i < count; i++) {
        struct queue_member *to = deliver(queue, &frames[i]);
        if (to != nullptr && to != awake && to->state != MEMBER_POLLS) {
            to->waker_count++;
            listeners[listener_count++] = to;
        }
    }
    if (count > 0) {
        nic_rx_release(queue->device, frames, count);
    }
    bool has_more =
        count == RX_BURST_MAX || (queue->device != nullptr && queue->device->was_cut_short);
    unlock(queue);
    for (uint32_t i = 0; i < listener_count; i++) {
        inbox_wake(listeners[i]->inbox);
        listeners[i]->waker_count--;
    }
    return has_more;
}

bool shared_queue_receive(struct shared_queue *queue, struct queue_member *member)
{
    if (!lock_without_sleep(queue)) {
        (void)sched_yield(); /* The holder may be waiting for this CPU. */
        member->nic.was_cut_short = true;
        return false;
    }
    if (member->state == MEMBER_POLLS) {
        queue->poll_count++;
    } else {
        consider_as_watcher(queue, member);
    }
    atomic_store_explicit(&queue->was_polled, true, memory_order_relaxed);
    member->nic.link_is_down = queue->device == nullptr || queue->device->link_is_down;
    member->nic.was_cut_short = sort_and_unlock(queue, member);
    return member->nic.was_cut_short;
}

uint32_t shared_queue_send(struct shared_queue *queue,
                           struct queue_member *member,
                           const struct nic_send *sends,
                           uint32_t count)
{
    struct nic *nic = &member->nic;
    uint32_t sent = 0;
    nic->tx_refused = 0;
    member->has_sent = true;
    lock(queue);
    note_traffic(queue, member);
    inbox_rewind(member->inbox); /* Its producers need the mutex. */
    if (queue->device != nullptr) {
        uint64_t before_bytes = queue->device->counters.tx_bytes;
        nic_dpdk_port_set_source(queue->device, nic->self.port);
        sent = nic_tx_burst(queue->device, sends, count);
        nic->tx_refused = queue->device->tx_refused;
        nic->counters.tx_bytes += queue->device->counters.tx_bytes - before_bytes;
    }
    unlock(queue);
    nic->counters.tx_frames += sent;
    nic->counters.tx_dropped += count - sent;
    return sent;
}

/* ---- The stand-in ---- */

void shared_queue_init(struct shared_queue *queue,
                       const struct client_port_config *config,
                       uint32_t number,
                       int stand_in_fd)
{
    *queue = (struct shared_queue){
        .ipv4 = config->ipv4,
        .udp_port = config->queue_count == 0 ? UDP_PORT_ONLY : config->udp_ports[number],
        .number = number,
        .queue_count = config->queue_count == 0 ? 1 : config->queue_count,
        .stand_in_fd = stand_in_fd,
        .mutex = PTHREAD_MUTEX_INITIALIZER,
        /* The nodes may still send to the UDP ports of an earlier process. */
        .next_index = (uint32_t)clock_now_ns(),
    };
    ASSERT(queue->udp_port < NIC_EPHEMERAL_FIRST);
}

void shared_queue_attach(struct shared_queue *queue, struct nic *device)
{
    lock(queue);
    if (queue->frame_bytes_max == 0) {
        queue->frame_bytes_max = device->frame_bytes_max;
        queue->has_descriptor = nic_wait_fd(device) >= 0;
    }
    ASSERT(device->frame_bytes_max >= queue->frame_bytes_max);
    queue->device = device;
    unlock(queue);
}

struct nic *shared_queue_detach(struct shared_queue *queue)
{
    lock(queue);
    dismiss_watcher(queue);
    struct nic *device = queue->device;
    queue->device = nullptr;
    unlock(queue);
    return device;
}

static void sort_all(struct shared_queue *queue)
{
    bool has_more = true;
    for (uint32_t i = 0; has_more && i < PORT_DESCRIPTORS / RX_BURST_MAX; i++) {
        lock(queue);
        has_more = sort_and_unlock(queue, nullptr);
    }
}

enum stand_in_duty shared_queue_stand_in(struct shared_queue *queue, uint64_t now_ns)
{
    if (!queue->has_descriptor) {
        if (!atomic_exchange_explicit(&queue->was_polled, false, memory_order_relaxed)) {
            sort_all(queue);
        }
        return STAND_IN_POLLS;
    }
    lock(queue);
    bool was_polled = atomic_load_explicit(&queue->was_polled, memory_order_relaxed);
    if (now_ns - queue->period_ns >= STAND_IN_PERIOD_NS) {
        end_period(queue, now_ns);
    }
    enum stand_in_duty duty = needed_duty(queue);
    queue->duty = duty;
    unlock(queue);
    if (duty != STAND_IN_RESTS || !was_polled) {
        sort_all(queue);
    }
    return duty;
}

/* ---- Members ---- */

/* The ephemeral ports are used in turn, so that late frames reach no later member. 0: all are in
 * use. */
static uint16_t find_udp_port(struct shared_queue *queue)
{
    uint32_t count = NIC_EPHEMERAL_COUNT / queue->queue_count;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t offset = queue->next_index++ % count * queue->queue_count + queue->number;
        if (*place_of(queue, (uint16_t)(NIC_EPHEMERAL_FIRST + offset)) == nullptr) {
            return (uint16_t)(NIC_EPHEMERAL_FIRST + offset);
        }
    }
    return 0;
}

int shared_queue_join(struct shared_queue *queue, struct queue_member *member, bool owns_queue)
{
    lock(queue);
    uint16_t udp_port = owns_queue ? queue->udp_port : find_udp_port(queue);
    if (udp_port != 0) {
        ASSERT(*place_of(queue, udp_port) == nullptr);
        member->nic.self = (struct nic_address){IP_V4(queue->ipv4), udp_port};
        *place_of(queue, udp_port) = member;
        queue->member_count++;
        dismiss_watcher(queue);
    }
    unlock(queue);
    return udp_port != 0 ? 0 : -EADDRNOTAVAIL;
}

void shared_queue_leave(struct shared_queue *queue, struct queue_member *member)
{
    lock(queue);
    if (queue->last_user == member) {
        dismiss_watcher(queue);
        queue->last_user = nullptr;
    }
    ASSERT(queue->watcher != member);
    *place_of(queue, member->nic.self.port) = nullptr;
    queue->member_count--;
    queue->listener_count -= member->state != MEMBER_POLLS;
    unlock(queue);
    while (member->waker_count > 0) {
        clock_sleep_ns(LEAVE_NAP_NS);
    }
}

void shared_queue_flag_arrivals(struct shared_queue *queue,
                                struct queue_member *member,
                                _Atomic bool *arrival)
{
    lock(queue);
    member->arrival = arrival;
    unlock(queue);
}
