/* examine_silent.c: the steps that find out why a node does not answer. See examine.h. */
#define _GNU_SOURCE /* SOCK_CLOEXEC */
#include "engine/tools/cluster/examine.h"

#include "engine/identity/node_mark.h"
#include "engine/tools/cluster/local_log.h"
#include "engine/tools/common/command_net.h"
#include "net/kernel/address.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr uint32_t PROBE_NS = 50'000'000; /* An ICMP error arrives within a round trip. */
constexpr uint32_t PAUSE_NS = 2'000'000;

/* Send a byte to the address. Returns the socket, which gets an error if nothing listens there; or
 * -1. */
static int send_probe(struct nic_address address, struct node_answer *answer)
{
    int fd = kernel_socket(kernel_family(address.ip), SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd >= 0 && (kernel_connect(fd, address) != 0 || send(fd, "", 1, MSG_NOSIGNAL) != 1)) {
        answer->send_error = address.port != 0 ? errno : 0;
        (void)close(fd);
        fd = -1;
    }
    return fd;
}

static bool is_unexplained(const struct node_answer *answer)
{
    return !answer->reachable && answer->member != ANSWER_OUTSIDER &&
           answer->probe == ANSWER_PROBE_NONE;
}

/* Returns whether the probe still waits for an error. */
static bool poll_probe(struct cluster_view *view, uint32_t slot)
{
    int *fd = &view->notes[slot].probe_fd;
    int error = 0;
    socklen_t error_bytes = sizeof error;
    if (view->round == 0) {
        bool is_wanted = view_has(view, view->suspects, slot) && command_net_is_socket();
        *fd = is_wanted ? send_probe(view->config.nodes[slot].address, &view->answers[slot]) : -1;
    }
    if (*fd >= 0 && (getsockopt(*fd, SOL_SOCKET, SO_ERROR, &error, &error_bytes) != 0 ||
                     error != 0 || view_step_ns(view) >= PROBE_NS)) {
        view->answers[slot].probe =
            error == ECONNREFUSED ? ANSWER_PROBE_REFUSED : ANSWER_PROBE_NO_REPLY;
        (void)close(*fd);
        *fd = -1;
    }
    return *fd >= 0;
}

/* Whether a node that did not answer may have started meanwhile: its address accepts packets, or
 * its process runs on this machine. */
static bool may_have_started(const struct node_answer *answer)
{
    bool runs = answer->pid != 0 || answer->probe == ANSWER_PROBE_NO_REPLY;
    return !answer->reachable && runs && !answer->stopped;
}

bool examine_silent(struct cluster_view *view)
{
    bool waits = false;
    view->suspects = view->round == 0 ? view_select(view, is_unexplained) : view->suspects;
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        waits |= poll_probe(view, i);
    }
    if (waits) {
        view_pause(view, PAUSE_NS);
    } else if (view->has_other_groups) {
        view->wants_processes = true;
    } else if (view->suspects != 0) {
        local_log_find_processes(&view->config, view->answers);
    }
    return !waits;
}

bool examine_marks(struct cluster_view *view)
{
    for (uint32_t i = 0; i < view->config.node_count; i++) {
        struct node_answer *answer = &view->answers[i];
        answer->has_overload_mark =
            (!answer->reachable || answer->lacks_facts) &&
            node_mark_exists(NODE_MARK_OVERLOADED, &view->config, &view->config.nodes[i]);
        answer->has_bypass_mark =
            !answer->reachable &&
            node_mark_exists(NODE_MARK_BYPASS, &view->config, &view->config.nodes[i]);
        answer->has_shared_mark =
            answer->has_bypass_mark &&
            node_mark_exists(NODE_MARK_SHARED, &view->config, &view->config.nodes[i]);
    }
    return true;
}

bool examine_starting(struct cluster_view *view)
{
    view_ask_status(view, view_select(view, may_have_started), EXAMINE_AGAIN_NS);
    return true;
}
