/* endpoint.c: see endpoint.h. */
#include "net/dpdk/client/endpoint.h"

#include "engine/base/mem.h"

#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

constexpr uint32_t INBOX_SLOTS = 1024;

struct endpoint {
    struct queue_member member; /* First, for to_endpoint(). */
    struct shared_queue *queue;
    uint32_t sent_count; /* Frames since the last received one. */
    struct nic_ops ops;
    struct endpoint *self; /* For calls whose argument is const. */
    void *context;
    int event_fd; /* Of the inbox. */
    struct mem mem;
};

static struct endpoint *to_endpoint(struct nic *nic)
{
    return (struct endpoint *)(void *)nic;
}

/* ---- Sending and receiving ---- */

static bool endpoint_has_frame(struct nic *nic)
{
    struct endpoint *endpoint = to_endpoint(nic);
    bool has_more = true;
    for (uint32_t i = 0; inbox_peek(endpoint->member.inbox) == nullptr; i++) {
        if (!has_more || i == RX_BURSTS_MAX) {
            return false;
        }
        has_more = shared_queue_receive(endpoint->queue, &endpoint->member);
    }
    return true;
}

static void signal_remaining_frames(const struct queue_member *member)
{
    if (member->state != MEMBER_POLLS) {
        inbox_wake(member->inbox);
    }
    if (member->arrival != nullptr) {
        *member->arrival = true;
    }
}

static uint32_t endpoint_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct endpoint *endpoint = to_endpoint(nic);
    const struct queue_member *member = &endpoint->member;
    uint32_t count = 0;
    (void)endpoint_has_frame(nic);
    if (member->arrival != nullptr && *member->arrival) {
        (void)atomic_exchange(member->arrival, false); /* Before the look at the inbox. */
    }
    const struct inbox_slot *slot = inbox_peek(member->inbox);
    for (; slot != nullptr && count < frames_max; slot = inbox_peek_at(member->inbox, ++count)) {
        frames[count] = (struct nic_frame){.data = slot->packet + QUEUE_SENDER_BYTES,
                                           .bytes = slot->bytes - QUEUE_SENDER_BYTES};
        memcpy(&frames[count].from, slot->packet, QUEUE_SENDER_BYTES);
        nic->counters.rx_bytes += frames[count].bytes;
    }
    if (slot != nullptr) {
        signal_remaining_frames(member);
    } else if (count == 0 && member->state != MEMBER_POLLS) {
        inbox_rest(member->inbox);
    }
    /* After the one reply to one request, another burst would only poll the device for others. A
     * listener needs that burst, which clears its descriptor. */
    nic->was_drained =
        count == 1 && slot == nullptr && endpoint->sent_count == 1 && member->state == MEMBER_POLLS;
    endpoint->sent_count = count > 0 ? 0 : endpoint->sent_count;
    nic->counters.rx_frames += count;
    nic->counters.rx_no_buffer =
        atomic_load_explicit(&member->inbox->drop_count, memory_order_relaxed);
    return count;
}

static void endpoint_rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)frames;
    for (uint32_t i = 0; i < count; i++) {
        inbox_pop(to_endpoint(nic)->member.inbox);
    }
}

static uint32_t endpoint_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct endpoint *endpoint = to_endpoint(nic);
    endpoint->sent_count += count;
    return shared_queue_send(endpoint->queue, &endpoint->member, sends, count);
}

void endpoint_flag_arrivals(struct nic *nic, _Atomic bool *arrival)
{
    shared_queue_flag_arrivals(to_endpoint(nic)->queue, &to_endpoint(nic)->member, arrival);
    *arrival = true;
}

void endpoint_poll_queue(struct nic *nic)
{
    (void)shared_queue_receive(to_endpoint(nic)->queue, &to_endpoint(nic)->member);
}

/* ---- Waiting ---- */

/* The queue signals the frames after the change of the state, and this signals those before it. */
static int begin_listening(struct endpoint *endpoint, enum member_state state)
{
    struct queue_member *member = &endpoint->member;
    if (member->state == MEMBER_IN_EVENT_LOOP) {
        return member->epoll_fd;
    }
    shared_queue_set_state(endpoint->queue, member, state);
    if (inbox_peek(member->inbox) != nullptr) {
        inbox_wake(member->inbox);
    } else {
        inbox_rest(member->inbox);
    }
    return member->epoll_fd;
}

static int endpoint_wait_fd(const struct nic *nic)
{
    const struct endpoint *endpoint = (const void *)nic;
    return begin_listening(endpoint->self, MEMBER_IN_EVENT_LOOP);
}

static int endpoint_begin_sleep(struct nic *nic)
{
    return begin_listening(to_endpoint(nic), MEMBER_SLEEPS);
}

static void endpoint_end_sleep(struct nic *nic)
{
    struct endpoint *endpoint = to_endpoint(nic);
    if (endpoint->member.state == MEMBER_SLEEPS) {
        shared_queue_set_state(endpoint->queue, &endpoint->member, MEMBER_POLLS);
    }
}

/* ---- Open and close ---- */

static int open_descriptors(struct endpoint *endpoint)
{
    struct epoll_event readable = {.events = EPOLLIN};
    endpoint->event_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    endpoint->member.epoll_fd = endpoint->event_fd < 0 ? -1 : epoll_create1(EPOLL_CLOEXEC);
    bool is_open =
        endpoint->member.epoll_fd >= 0 &&
        epoll_ctl(endpoint->member.epoll_fd, EPOLL_CTL_ADD, endpoint->event_fd, &readable) == 0;
    return is_open ? 0 : -errno;
}

int endpoint_open(struct nic **nic, const struct endpoint_config *config, struct fault *fault)
{
    struct shared_queue *queue = config->queue;
    uint32_t slot_bytes = QUEUE_SENDER_BYTES + queue->frame_bytes_max;
    uint64_t inbox_bytes = inbox_memory_bytes(INBOX_SLOTS, slot_bytes);
    struct mem mem;
    if (mem_open(&mem, sizeof(struct endpoint) + inbox_bytes + PAGE_BYTES) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for the received frames of a client");
        return -ENOMEM;
    }
    struct endpoint *endpoint = mem_alloc(&mem, "endpoint", 1, sizeof *endpoint, INBOX_ALIGN);
    struct inbox *inbox = mem_alloc(&mem, "inbox", 1, inbox_bytes, INBOX_ALIGN);
    *endpoint = (struct endpoint){
        .member = {.nic = {.ops = &endpoint->ops,
                           .frame_bytes_max = queue->frame_bytes_max,
                           .rx_buffer_bytes = INBOX_SLOTS / 2 * queue->frame_bytes_max,
                           .signals_late = !queue->has_descriptor},
                   .inbox = inbox},
        .queue = queue,
        .ops = {endpoint_rx_burst, endpoint_rx_release, endpoint_tx_burst, endpoint_wait_fd,
                config->close, endpoint_has_frame, endpoint_begin_sleep, endpoint_end_sleep},
        .self = endpoint,
        .context = config->context,
        .mem = mem,
    };
    int result = open_descriptors(endpoint);
    inbox_init(inbox, INBOX_SLOTS, slot_bytes, endpoint->event_fd);
    result = result != 0 ? result : shared_queue_join(queue, &endpoint->member, config->owns_queue);
    if (result != 0) {
        fault_set(fault, FAULT_ENVIRONMENT,
                  "cannot add a client to the port: %s. A port has at most %u clients, and each "
                  "needs two descriptors: see `ulimit -n`",
                  strerror(-result), QUEUE_MEMBERS_MAX);
        endpoint_free(&endpoint->member.nic);
        return result;
    }
    *nic = &endpoint->member.nic;
    return 0;
}

void endpoint_free(struct nic *nic)
{
    struct endpoint *endpoint = to_endpoint(nic);
    if (nic->self.port != 0) {
        shared_queue_leave(endpoint->queue, &endpoint->member);
    }
    if (endpoint->member.epoll_fd >= 0) {
        (void)close(endpoint->member.epoll_fd);
    }
    if (endpoint->event_fd >= 0) {
        (void)close(endpoint->event_fd);
    }
    struct mem mem = endpoint->mem; /* `endpoint` is in this memory. */
    mem_close(&mem);
}

void *endpoint_context(const struct nic *nic)
{
    return ((const struct endpoint *)(const void *)nic)->context;
}

uint32_t endpoint_queue_number(const struct nic *nic)
{
    return ((const struct endpoint *)(const void *)nic)->queue->number;
}
