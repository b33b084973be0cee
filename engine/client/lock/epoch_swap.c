/* epoch_swap.c: see epoch_swap.h. */
#include "engine/client/lock/epoch_swap.h"

#include "engine/base/min_max.h"

#include <string.h>

static void post(const struct epoch_swap *swap, struct client *client)
{
    struct wire_frame frame = {
        .header = {.kind = WIRE_OPEN, .token = swap->token, .from_store = swap->owner},
        .open = {.epoch = swap->expected, .name_bytes = (uint8_t)strlen(swap->name)},
    };
    ASSERT(frame.open.name_bytes <= SESSION_NAME_MAX);
    memcpy(frame.open.name, swap->name, frame.open.name_bytes);
    (void)client_post(client, &frame, 0);
    if (swap->silences > 0) {
        client_count_repeat(client);
    }
}

uint64_t epoch_swap_deadline_ns(const struct epoch_swap *swap, const struct client *client)
{
    if (swap->sends > 0 && swap->successors != client_counters(client)->successors) {
        return 0;
    }
    uint64_t probe_ns = probes_due_ns(&swap->probes, &swap->trip);
    return min_u64(probe_ns, swap->due_ns);
}

uint32_t epoch_swap_poll(struct epoch_swap *swap, struct client *client, uint64_t now_ns)
{
    if (swap->answered || now_ns < epoch_swap_deadline_ns(swap, client)) {
        return 0;
    }
    if (swap->first_sent_ns == 0) {
        swap->first_sent_ns = now_ns;
        swap->backoff.seed = swap->owner;
        swap->token = client_new_token(client);
    }
    if (swap->sends > 0 && swap->successors != client_counters(client)->successors) {
        swap->successors = client_counters(client)->successors;
        swap->silences = 0;
        swap->due_ns = now_ns;
    }
    if (swap->is_urgent) {
        backoff_stay_short(&swap->backoff, now_ns);
        client_reset_search_backoff(client);
    }
    bool is_probe = now_ns < swap->due_ns;
    if (!is_probe && swap->silences == WRITER_TIMEOUTS_MAX) {
        swap->silences = 0;
        client_leader_timed_out(client, client_leader(client), now_ns);
    }
    if (!client_await_leader(client, now_ns)) {
        return 0;
    }
    if (!is_probe && !swap->is_urgent && swap->expected != EPOCH_READ) {
        client_request_leader_status(client); /* For the term in which the swap commits. */
    }
    post(swap, client);
    if (is_probe) {
        client_note_probe(client, &swap->probes, now_ns);
        return 1;
    }
    if (swap->silences > 0) { /* After a stall, the round trip may be too long for any probe. */
        client_doubt_leader(client, now_ns);
    }
    client_flush(client);
    swap->probes = swap->silences == 0 ? client_begin_probes(client, now_ns) : (struct probes){0};
    swap->successors = client_counters(client)->successors;
    swap->silences++;
    swap->sends++;
    swap->due_ns = backoff_next_ns(&swap->backoff, now_ns, CLIENT_RETRY_FIRST_NS);
    return 1;
}

void epoch_swap_repeat(struct epoch_swap *swap, struct client *client, uint64_t now_ns)
{
    swap->token = client_new_token(client);
    swap->answered = false;
    swap->due_ns = now_ns;
}

void epoch_swap_abandon(const struct epoch_swap *swap, struct client *client, uint64_t now_ns)
{
    if (swap->silences > 0) {
        client_leader_timed_out(client, client_leader(client), now_ns);
    }
}

void epoch_swap_receive(struct epoch_swap *swap,
                        struct client *client,
                        const struct wire_frame *frame,
                        uint64_t now_ns)
{
    const struct wire_open_reply *reply = &frame->open_reply;
    if (swap->first_sent_ns == 0 || swap->answered || frame->header.token != swap->token) {
        return;
    }
    bool from_leader = frame->header.from == client_leader(client);
    swap->any_reply = true;
    bool is_outdated = reply->status == WIRE_FENCED && reply->epoch < swap->known_epoch &&
                       client_node_may_lack(client, frame->header.from, swap->known_in);
    if (reply->status == WIRE_OK || (reply->status == WIRE_FENCED && !is_outdated) ||
        (reply->status == WIRE_FULL && from_leader)) {
        swap->answered = true;
        swap->reply = *reply;
        if (swap->sends == 1) {
            round_trip_add(&swap->trip, now_ns - swap->first_sent_ns);
        }
    } else if (from_leader) {
        if (is_outdated) {
            client_request_leader_status(client); /* Its term may have risen. */
            (void)client_follow_hint(client, frame->header.from, 0, now_ns);
        }
        bool is_named = reply->status == WIRE_NOT_LEADER &&
                        client_follow_hint(client, frame->header.from, reply->leader, now_ns) &&
                        !swap->was_redirected;
        swap->was_redirected = is_named;
        swap->silences = 0;
        swap->probes.left = 0;
        swap->due_ns = is_named ? now_ns + BACKOFF_REFUSED_NS
                                : backoff_next_ns(&swap->backoff, now_ns, BACKOFF_REFUSED_NS);
    }
}
