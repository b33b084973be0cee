/* disk_slow.c: delays writes in front of another disk.
 *
 * Invariant: held requests are a queue in the order of submission, and their release times never
 * fall. Nothing overtakes them. The timer is set to the first release time, so that a waiting poll
 * loop wakes.
 */
#include "storage/disks/disk_slow.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/prng.h"

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <unistd.h>

struct held {
    struct disk_io io;
    uint64_t release_ns;
};

struct disk_slow {
    struct disk disk; /* The common interface; must be first. */
    struct disk *below;
    const struct disk_slow_settings *settings;
    uint64_t (*now_ns)(void);
    int wait; /* An epoll descriptor for the timer and the disk below. */
    int timer;
    uint64_t armed_ns; /* 0: the timer is off. */
    uint64_t last_ns;  /* The release time of the newest held request. */
    uint64_t generation;
    uint64_t chosen_count;
    struct prng prng;
    uint32_t first; /* Index of the oldest one in the ring `held`. */
    uint32_t held_count;
    struct held held[DISK_QUEUE_MAX];
};
static_assert((DISK_QUEUE_MAX & (DISK_QUEUE_MAX - 1)) == 0, "the ring wraps by a mask");

static struct disk_slow *of_disk(struct disk *disk)
{
    return (struct disk_slow *)(void *)disk;
}

static uint64_t setting(const _Atomic uint64_t *value)
{
    return atomic_load_explicit(value, memory_order_acquire);
}

static uint64_t delay_ns(const struct disk_slow *slow)
{
    uint64_t delay = setting(&slow->settings->delay_ns);
    return min_u64(delay, DISK_SLOW_NS_MAX);
}

/* Choose whether to delay this write. */
static bool choose(struct disk_slow *slow)
{
    uint64_t share = setting(&slow->settings->share);
    bool chosen = prng_chance(&slow->prng, share < DISK_SLOW_ALL ? (uint32_t)share : DISK_SLOW_ALL);
    slow->chosen_count += chosen;
    return chosen;
}

static void generation_follow(struct disk_slow *slow)
{
    uint64_t generation = setting(&slow->settings->generation);
    if (generation != slow->generation) {
        slow->generation = generation;
        prng_init(&slow->prng, setting(&slow->settings->seed));
    }
}

static void hold(struct disk_slow *slow, const struct disk_io *io, uint64_t release_ns)
{
    ASSERT(slow->held_count < DISK_QUEUE_MAX);
    slow->last_ns = max_u64(release_ns, slow->last_ns);
    slow->held[(slow->first + slow->held_count++) & (DISK_QUEUE_MAX - 1)] =
        (struct held){.io = *io, .release_ns = slow->last_ns};
}

/* Pass the requests that are due to the disk below: all of them if the delay is 0. */
static void release(struct disk_slow *slow, uint64_t now_ns)
{
    bool off = delay_ns(slow) == 0;
    while (slow->held_count > 0) {
        const struct held *held = &slow->held[slow->first];
        if ((!off && held->release_ns > now_ns) || disk_submit(slow->below, &held->io, 1) == 0) {
            break;
        }
        slow->first = (slow->first + 1) & (DISK_QUEUE_MAX - 1);
        slow->held_count--;
    }
    slow->last_ns = slow->held_count > 0 ? slow->last_ns : 0;
}

static void arm(struct disk_slow *slow)
{
    uint64_t at_ns = slow->held_count > 0 ? slow->held[slow->first].release_ns : 0;
    if (at_ns == slow->armed_ns) {
        return;
    }
    struct itimerspec timer = {.it_value = {.tv_sec = (time_t)(at_ns / NS_PER_SEC),
                                            .tv_nsec = (long)(at_ns % NS_PER_SEC)}};
    int result = timerfd_settime(slow->timer, TFD_TIMER_ABSTIME, &timer, nullptr);
    ASSERT(result == 0);
    slow->armed_ns = at_ns;
}

static uint32_t slow_submit(struct disk *disk, const struct disk_io *ios, uint32_t count)
{
    struct disk_slow *slow = of_disk(disk);
    uint64_t delay = delay_ns(slow);
    if (LIKELY(delay == 0 && slow->held_count == 0)) {
        return disk_submit(slow->below, ios, count);
    }
    uint64_t now_ns = slow->now_ns();
    generation_follow(slow);
    release(slow, now_ns);
    for (uint32_t i = 0; i < count; i++) {
        bool chosen = delay > 0 && ios[i].op == DISK_WRITE && choose(slow);
        hold(slow, &ios[i], chosen ? now_ns + delay : now_ns);
    }
    release(slow, now_ns);
    arm(slow);
    return count;
}

static uint32_t slow_poll(struct disk *disk, struct disk_done *done, uint32_t done_max)
{
    struct disk_slow *slow = of_disk(disk);
    if (UNLIKELY(slow->held_count > 0)) {
        release(slow, slow->now_ns());
        arm(slow);
    }
    return disk_poll(slow->below, done, done_max);
}

static int slow_wait_fd(const struct disk *disk)
{
    return ((const struct disk_slow *)(const void *)disk)->wait;
}

static void slow_close(struct disk *disk)
{
    struct disk_slow *slow = of_disk(disk);
    ASSERT(slow->held_count == 0);
    disk_close(slow->below);
    (void)close(slow->timer);
    (void)close(slow->wait);
    disk->ops = nullptr; /* Its memory belongs to the struct mem. */
}

static const struct disk_ops slow_ops = {
    .submit = slow_submit,
    .poll = slow_poll,
    .wait_fd = slow_wait_fd,
    .close = slow_close,
};

static bool watch(int wait, int fd)
{
    struct epoll_event event = {.events = EPOLLIN};
    return fd < 0 || epoll_ctl(wait, EPOLL_CTL_ADD, fd, &event) == 0;
}

static int open_descriptors(struct disk_slow *slow, struct fault *fault)
{
    slow->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    slow->wait = epoll_create1(EPOLL_CLOEXEC);
    if (slow->timer >= 0 && slow->wait >= 0 && watch(slow->wait, slow->timer) &&
        watch(slow->wait, disk_wait_fd(slow->below))) {
        return 0;
    }
    int error = errno;
    fault_set(fault, FAULT_ENVIRONMENT, "cannot make the timer of a slow disk: %s; see `ulimit -n`",
              strerror(error));
    if (slow->timer >= 0) {
        (void)close(slow->timer);
    }
    if (slow->wait >= 0) {
        (void)close(slow->wait);
    }
    return -error;
}

uint64_t disk_slow_memory_bytes(void)
{
    return sizeof(struct disk_slow) + 64;
}

int disk_slow_open(struct disk **disk,
                   struct mem *mem,
                   const struct disk_slow_config *config,
                   struct fault *fault)
{
    ASSERT(config->below->in_flight == 0);
    ASSERT(config->settings->magic == DISK_SLOW_MAGIC);
    struct disk_slow *slow = mem_alloc(mem, "slow disk", 1, sizeof(struct disk_slow), 64);
    *slow = (struct disk_slow){
        .disk = *config->below,
        .below = config->below,
        .settings = config->settings,
        .now_ns = config->now_ns != nullptr ? config->now_ns : clock_now_ns,
        .generation = setting(&config->settings->generation),
    };
    slow->disk.ops = &slow_ops;
    slow->disk.delay_ns = &config->settings->delay_ns;
    prng_init(&slow->prng, setting(&config->settings->seed));
    int result = open_descriptors(slow, fault);
    *disk = result == 0 ? &slow->disk : nullptr;
    return result;
}

uint64_t disk_slow_chosen(const struct disk *disk)
{
    ASSERT(disk->ops == &slow_ops);
    return ((const struct disk_slow *)(const void *)disk)->chosen_count;
}
