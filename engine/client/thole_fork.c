/* thole_fork.c: a client of the public library in a child of fork().
 *
 * The cluster recognises a repeated record by its number alone. If two processes numbered records
 * in one epoch of a session, each would get the outcomes of the other. So at its first call the
 * child takes another id, and leaves the session and the lock to its parent.
 */
#define _DEFAULT_SOURCE /* MAP_ANONYMOUS */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/client/writer/family.h"
#include "net/udp/nic_socket.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

static void mark_process(struct thole *client)
{
    bool is_wiped = mem_wipe_on_fork(&client->fork_mark);
    *client->fork_mark.base = is_wiped;
    client->process = is_wiped ? 0 : getpid();
}

int thole_fork_init(struct thole *client, struct fault *fault)
{
    if (mem_open(&client->fork_mark, PAGE_BYTES) != 0) {
        fault_set(fault, FAULT_ENVIRONMENT, "no memory for a client");
        return -ENOMEM;
    }
    if (client->has_session_name) {
        client->family = mmap(nullptr, sizeof *client->family, PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    }
    if (client->family == MAP_FAILED) {
        mem_close(&client->fork_mark);
        fault_set(fault, FAULT_ENVIRONMENT, "no shared memory for a client with a named session");
        return -ENOMEM;
    }
    client->self = client;
    mark_process(client);
    return 0;
}

void thole_fork_fini(struct thole *client)
{
    if (client->family != nullptr) {
        (void)munmap(client->family, sizeof *client->family);
    }
    mem_close(&client->fork_mark);
}

bool thole_is_inherited(const struct thole *client)
{
    return *client->fork_mark.base == 0 && client->process != getpid();
}

void thole_leave_parent(struct thole *client)
{
    if (!thole_is_inherited(client)) {
        return;
    }
    mark_process(client);
    wakeup_close(&client->wakeup); /* Or the child would read the wakes of its parent. */
    prng_init(&client->prng, thole_random_seed());
    /* On one socket each process would take replies of the other. */
    bool shares_socket =
        client->has_socket && nic_socket_renew(nic_device(client->nic), &client->fault) != 0;
    bool may_have_gap = client->has_session_name && writer_pending(client->writer) > 0;
    client->event_count += lock_is_active(&client->lock);
    thole_requests_abandon(client);
    lock_abandon(&client->lock);
    writer_abandon(client->writer, thole_random(client), shares_socket || may_have_gap,
                   thole_receive_outcome, client);
    if (client->may_repeat) {
        (void)thole_unproven_step(client, clock_now_ns());
    }
}
