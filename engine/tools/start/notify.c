/* notify.c: see notify.h. */
#include "engine/tools/start/notify.h"

#include "engine/base/clock.h"
#include "engine/config/config.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

constexpr uint64_t INTERVAL_NS = NS_PER_SEC;
#define EXTEND "EXTEND_TIMEOUT_USEC=60000000\n" /* The next report is due within a minute. */

static bool shows_progress; /* The manager shows a STATUS line of the start. */

bool notify_is_service(void)
{
    return getenv("NOTIFY_SOCKET") != nullptr;
}

/* False: the manager's queue is full. */
static bool send_report(const char *text)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const char *path = getenv("NOTIFY_SOCKET");
    size_t bytes = path == nullptr ? 0 : strlen(path);
    if (bytes < 2 || bytes >= sizeof address.sun_path) {
        return true;
    }
    memcpy(address.sun_path, path, bytes);
    if (path[0] == '@') {
        address.sun_path[0] = '\0'; /* An abstract socket name. */
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return true;
    }
    socklen_t address_bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + bytes);
    ssize_t sent = sendto(fd, text, strlen(text), MSG_NOSIGNAL, (const struct sockaddr *)&address,
                          address_bytes);
    bool full = sent < 0 && (errno == EAGAIN || errno == ENOBUFS);
    (void)close(fd);
    return !full;
}

/* Whether a second has passed since the first call, or since this last returned true. */
static bool is_due(void)
{
    static uint64_t due_ns;
    uint64_t now_ns = clock_now_ns();
    bool due = due_ns != 0 && now_ns >= due_ns;
    if (due || due_ns == 0) {
        due_ns = now_ns + INTERVAL_NS;
    }
    shows_progress = shows_progress || due;
    return due;
}

void notify_reading(uint64_t read_bytes)
{
    if (is_due()) {
        char text[128];
        (void)snprintf(text, sizeof text, EXTEND "STATUS=reads its log: %llu MiB so far",
                       (unsigned long long)(read_bytes >> 20));
        (void)send_report(text);
    }
}

void notify_repairing(void)
{
    if (is_due()) {
        (void)send_report(EXTEND "STATUS=repairs its log with entries of the other nodes");
    }
}

static bool send_serving(uint64_t stopped_groups)
{
    char text[64 + GROUPS_MAX * sizeof ", 63"] = "STATUS=serves";
    const char *before = "; stopped: group ";
    for (uint64_t rest = stopped_groups; rest != 0; rest &= rest - 1) {
        size_t bytes = strlen(text);
        (void)snprintf(text + bytes, sizeof text - bytes, "%s%d", before, __builtin_ctzll(rest));
        before = ", ";
    }
    return send_report(text);
}

void notify_ready(uint64_t stopped_groups)
{
    static bool is_ready;
    static uint64_t shown_groups;
    is_ready = is_ready || send_report("READY=1");
    if (is_ready && (shows_progress || stopped_groups != shown_groups) &&
        send_serving(stopped_groups)) {
        shows_progress = false;
        shown_groups = stopped_groups;
    }
}

void notify_watchdog(void)
{
    static uint64_t due_ns;
    uint64_t now_ns = clock_now_ns();
    if (now_ns >= due_ns && getenv("WATCHDOG_USEC") != nullptr && send_report("WATCHDOG=1")) {
        due_ns = now_ns + INTERVAL_NS / 2;
    }
}
