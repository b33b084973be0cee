/* wakeup.h: lets any thread end the wait of the thread that owns a client.
 *
 * One atomic word says whether a wake is pending, and whether the owner sleeps on an eventfd. Each
 * side sets its bit and reads the other's in one operation. So either the owner sees the wake and
 * does not sleep, or the waker sees the sleep and writes to the eventfd.
 *
 * Most programs never wake a client, and some have as many clients as descriptors. So the eventfd
 * stays open only once a wake has come. Until then the owner opens one for each long wait.
 *
 * Only wakeup_post() is for other threads. Must not know what the owner waits for.
 */
#ifndef ENGINE_CLIENT_WAKEUP_H
#define ENGINE_CLIENT_WAKEUP_H

#include <stdatomic.h>
#include <stdint.h>

/* Without an eventfd the owner sleeps at most this long before it looks for a wake. That delays
 * only a client's first wake, or those in a process without a free descriptor. */
constexpr uint32_t WAKEUP_LATE_NS = 2'000'000;

enum wakeup_bit { WAKEUP_PENDING = 1, WAKEUP_SLEEPING = 2 };

/* It begins zeroed. */
struct wakeup {
    _Atomic uint32_t bits;
    int fd;
    bool is_open;
    bool stays_open; /* The program wakes the client, so a waker may be about to write. */
};

/* It is safe in a signal handler, and keeps errno. */
void wakeup_post(struct wakeup *wakeup);

static inline bool wakeup_is_pending(const struct wakeup *wakeup)
{
    return (atomic_load_explicit(&wakeup->bits, memory_order_relaxed) & WAKEUP_PENDING) != 0;
}

/* Consume the pending wakes. The caller then sees what their threads have written before. Returns
 * false if there is none. */
bool wakeup_consume(struct wakeup *wakeup);

/* `is_open` stays false if the process has no descriptor left. */
void wakeup_open(struct wakeup *wakeup);
void wakeup_close(struct wakeup *wakeup);

/* Call both around a sleep on the open `fd`. The first returns false if a wake forbids the sleep.
 */
bool wakeup_begin_sleep(struct wakeup *wakeup);
void wakeup_end_sleep(struct wakeup *wakeup, bool is_readable);

#endif
