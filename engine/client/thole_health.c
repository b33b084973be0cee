/* thole_health.c: the public library reports what its client has heard from the cluster.
 *
 * The parts of a client note these facts as they poll. Must neither send nor wait.
 */
#include "engine/client/thole_internal.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"

/* Readers judge for themselves, because some need no leader. */
static bool needs_leader(const struct thole *client)
{
    return writer_pending(client->writer) > 0 || writer_state(client->writer) == WRITER_OPENING ||
           lock_is_active(&client->lock) || thole_requests_wait(client);
}

static uint64_t count_retransmissions(const struct thole *client)
{
    const struct writer_counters *writer = writer_counters(client->writer);
    return client_counters(client->core)->repeats + writer->requests_repeated + writer->probes;
}

static uint64_t find_silent_ns(const struct thole *client)
{
    const uint64_t answered_ns = client_answered_ns(client->core);
    return answered_ns == 0 ? THOLE_NEVER : max_u64(clock_now_ns(), answered_ns) - answered_ns;
}

int thole_get_health(struct thole *client, struct thole_health *health)
{
    static_assert(THOLE_NO_OFFSET == UINT64_MAX, "the program gets client_log_end()");
    const struct thole_health found = {
        .silent_ns = find_silent_ns(client),
        .queued_bytes = writer_queued_bytes(client->writer),
        .retransmissions = count_retransmissions(client),
        .log_end = client_log_end(client->core),
        .leader = client_named_leader(client->core),
        .is_cut_off = (client_lacks_leader(client->core) && needs_leader(client)) ||
                      thole_cut_off_reader(client) != nullptr,
    };
    return thole_struct_out("health", health, &found, sizeof found, &client->fault);
}
