/* backlog.c: see backlog.h. A frame is stored as its struct nic_send, its head and its body. */
#include "engine/wire/backlog.h"

#include <string.h>

static uint32_t stored_bytes(const struct nic_send *send)
{
    return ((uint32_t)sizeof *send + send->head_bytes + send->body_bytes + 7) / 8 * 8;
}

static struct nic_send send_at(const struct port_backlog *backlog, uint32_t at)
{
    struct nic_send send;
    memcpy(&send, backlog->bytes + at, sizeof send);
    send.head = backlog->bytes + at + sizeof send;
    send.body = send.body_bytes > 0 ? send.head + send.head_bytes : nullptr;
    send.is_repeat = false; /* The port would count each offer as a further loss. */
    return send;
}

void port_backlog_put(struct port_backlog *backlog, struct nic *nic, const struct nic_send *send)
{
    /* A backlog that stays full drops frames until it has drained, and then streams get a turn. */
    if (backlog->tail + stored_bytes(send) > BACKLOG_BYTES) {
        nic_device(nic)->counters.tx_dropped++;
        return;
    }
    uint8_t *at = backlog->bytes + backlog->tail;
    memcpy(at, send, sizeof *send);
    memcpy(at + sizeof *send, send->head, send->head_bytes);
    if (send->body_bytes > 0) {
        memcpy(at + sizeof *send + send->head_bytes, send->body, send->body_bytes);
    }
    backlog->tail += stored_bytes(send);
}

/* Returns whether the whole burst has left the backlog. */
static bool offer_burst(struct port_backlog *backlog, struct nic *nic, bool is_last_try)
{
    struct nic_send sends[TX_BURST_MAX];
    uint32_t count = 0;
    for (uint32_t at = backlog->head; at < backlog->tail && count < TX_BURST_MAX; count++) {
        sends[count] = send_at(backlog, at);
        at += stored_bytes(&sends[count]);
    }
    uint32_t refused =
        nic_tx_burst(nic, sends, count) == count || is_last_try ? 0 : nic->tx_refused;
    nic_take_back(nic, (uint32_t)__builtin_popcount(refused));
    for (uint32_t i = 0; i < count && (refused >> i & 1) == 0; i++) {
        backlog->head += stored_bytes(&sends[i]);
    }
    return refused == 0;
}

void port_backlog_poll(struct port_backlog *backlog, struct nic *nic, uint64_t now_ns)
{
    ASSERT(backlog->head < backlog->tail);
    backlog->moved_ns = backlog->is_stuck ? backlog->moved_ns : now_ns;
    if (now_ns >= backlog->retry.due_ns) {
        const uint32_t head = backlog->head;
        const bool is_last_try = now_ns - backlog->moved_ns >= BACKLOG_STUCK_NS;
        while (backlog->head < backlog->tail && offer_burst(backlog, nic, is_last_try)) {
        }
        backlog->moved_ns = backlog->head > head ? now_ns : backlog->moved_ns;
        port_retry_plan(&backlog->retry, backlog->head > head, now_ns);
    }
    backlog->is_stuck = backlog->head < backlog->tail;
    if (!backlog->is_stuck) {
        backlog->head = 0;
        backlog->tail = 0;
    }
}
