/* wakeup.c: see wakeup.h. */
#include "engine/client/wakeup.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

void wakeup_post(struct wakeup *wakeup)
{
    if (atomic_fetch_or(&wakeup->bits, WAKEUP_PENDING) == WAKEUP_SLEEPING) {
        int before = errno;
        (void)eventfd_write(wakeup->fd, 1);
        errno = before;
    }
}

bool wakeup_consume(struct wakeup *wakeup)
{
    if (!wakeup_is_pending(wakeup)) {
        return false;
    }
    (void)atomic_exchange(&wakeup->bits, 0);
    wakeup->stays_open = true;
    return true;
}

void wakeup_open(struct wakeup *wakeup)
{
    wakeup->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    wakeup->is_open = wakeup->fd >= 0;
}

void wakeup_close(struct wakeup *wakeup)
{
    if (wakeup->is_open) {
        /* A child of fork() inherits the bit of a thread that slept. */
        (void)atomic_fetch_and(&wakeup->bits, WAKEUP_PENDING);
        (void)close(wakeup->fd);
        wakeup->is_open = false;
    }
}

bool wakeup_begin_sleep(struct wakeup *wakeup)
{
    return (atomic_fetch_or(&wakeup->bits, WAKEUP_SLEEPING) & WAKEUP_PENDING) == 0;
}

/* A write that comes after this only ends the next sleep early. */
void wakeup_end_sleep(struct wakeup *wakeup, bool is_readable)
{
    wakeup->stays_open |= (atomic_fetch_and(&wakeup->bits, WAKEUP_PENDING) & WAKEUP_PENDING) != 0;
    if (is_readable) {
        (void)eventfd_read(wakeup->fd, &(eventfd_t){0});
    }
}
