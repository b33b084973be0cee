/* echo.c: see echo.h. */
#include "bench/commands/echo.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"

/* Longest wait of a loop, which a command to stop cannot wake. */
constexpr uint32_t WAIT_NS = 10'000'000;
constexpr uint32_t LOST_NS = 100'000'000; /* A frame is lost if its answer takes longer. */

static_assert(FLOOR_ECHOES_MAX <= TX_BURST_MAX, "all frames in flight fit one burst");

static const uint8_t payload[FRAME_BYTES_MAX];

/* ---- The server. ---- */

static uint32_t server_poll(void *context, uint64_t now_ns)
{
    struct echo_server *server = context;
    struct nic_frame frames[RX_BURST_MAX];
    struct floor_frame heads[RX_BURST_MAX];
    struct nic_send sends[RX_BURST_MAX];
    server->polled_ns = now_ns;
    uint32_t count = nic_rx_burst(server->nic, frames, RX_BURST_MAX);
    server->working = count > 0;
    if (count == 0) {
        return 0;
    }
    uint32_t answers = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct floor_frame *head = &heads[answers];
        if (!floor_frame_decode(&frames[i], head) || head->kind != FLOOR_ECHO) {
            continue;
        }
        head->kind = FLOOR_ECHO_REPLY;
        sends[answers++] = (struct nic_send){
            .to = frames[i].from,
            .head = (const uint8_t *)head,
            .head_bytes = sizeof(*head),
            .body = frames[i].data + sizeof(*head),
            .body_bytes = frames[i].bytes - (uint32_t)sizeof(*head),
            .goes_alone = true,
        };
    }
    if (answers > 0) {
        server->answered += nic_tx_burst(server->nic, sends, answers);
    }
    nic_rx_release(server->nic, frames, count);
    return count;
}

static bool server_is_working(const void *context)
{
    const struct echo_server *server = context;
    return server->working;
}

static uint64_t server_deadline_ns(const void *context)
{
    const struct echo_server *server = context;
    return server->polled_ns + WAIT_NS;
}

struct poll_loop_task echo_server_task(struct echo_server *server)
{
    return (struct poll_loop_task){
        .context = server,
        .poll = server_poll,
        .is_working = server_is_working,
        .deadline_ns = server_deadline_ns,
    };
}

/* ---- The client. ---- */

/* Send a frame for every free slot below `depth`. Returns their number. */
static uint32_t send_echoes(struct echo_client *client, uint32_t frame_bytes, uint32_t depth)
{
    struct floor_frame heads[FLOOR_ECHOES_MAX];
    struct nic_send sends[FLOOR_ECHOES_MAX];
    uint64_t now_ns = clock_now_ns();
    uint32_t count = 0;
    for (uint32_t i = 0; i < depth; i++) {
        if (client->ids[i] != 0) {
            continue;
        }
        client->ids[i] = ++client->next_id * FLOOR_ECHOES_MAX + i;
        client->began_ns[i] = now_ns;
        heads[count] = (struct floor_frame){
            .magic = FLOOR_MAGIC, .kind = FLOOR_ECHO, .last = 1, .id = client->ids[i]};
        sends[count] = (struct nic_send){
            .to = client->to,
            .head = (const uint8_t *)&heads[count],
            .head_bytes = sizeof(heads[count]),
            .body = payload,
            .body_bytes = frame_bytes - FLOOR_FRAME_BYTES_MIN,
            .goes_alone = true, /* Lost echoes are counted, not repeated. */
        };
        count++;
    }
    if (count > 0) {
        client->in_flight += count;
        (void)nic_tx_burst(client->nic, sends, count); /* A frame that the port drops is lost. */
    }
    return count;
}

/* Receive answers, and record their latency unless `latency` is nullptr. Some servers, such as
 * dpdk-testpmd, return the frame unchanged: that is an answer too. Returns the number of frames. */
static uint32_t receive_answers(struct echo_client *client, struct histogram *latency)
{
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(client->nic, frames, RX_BURST_MAX);
    uint64_t now_ns = count > 0 ? clock_now_ns() : 0;
    for (uint32_t i = 0; i < count; i++) {
        struct floor_frame frame;
        if (!floor_frame_decode(&frames[i], &frame) ||
            (frame.kind != FLOOR_ECHO_REPLY && frame.kind != FLOOR_ECHO)) {
            continue;
        }
        uint32_t slot = (uint32_t)(frame.id % FLOOR_ECHOES_MAX);
        if (client->ids[slot] != frame.id || frame.id == 0) {
            continue; /* It was counted as lost. */
        }
        if (latency != nullptr) {
            histogram_record(latency, now_ns - client->began_ns[slot]);
        }
        client->ids[slot] = 0;
        client->in_flight--;
    }
    nic_rx_release(client->nic, frames, count);
    return count;
}

/* Free the slots of frames that have been in flight for `lost_ns`. Returns their number. */
static uint32_t drop_lost(struct echo_client *client, uint64_t now_ns, uint64_t lost_ns)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < FLOOR_ECHOES_MAX; i++) {
        if (client->ids[i] != 0 && now_ns >= client->began_ns[i] + lost_ns) {
            client->ids[i] = 0;
            count++;
        }
    }
    client->in_flight -= count;
    return count;
}

bool echo_connect(struct echo_client *client, uint64_t wait_ns)
{
    uint64_t begin_ns = clock_now_ns();
    uint64_t now_ns = begin_ns;
    while (now_ns - begin_ns < wait_ns && *client->interrupted == 0) {
        (void)drop_lost(client, now_ns, WAIT_NS);
        (void)send_echoes(client, FLOOR_FRAME_BYTES_MIN, 1);
        uint32_t work = receive_answers(client, nullptr);
        if (client->in_flight == 0) {
            return true;
        }
        idle_step(&client->idle, now_ns, work, work > 0, now_ns + WAIT_NS);
        now_ns = clock_now_ns();
    }
    return false;
}

void echo_measure(struct echo_client *client, uint64_t duration_ns, struct floor_row *row)
{
    ASSERT(row->depth >= 1);
    ASSERT(row->depth <= FLOOR_ECHOES_MAX);
    ASSERT(row->bytes >= FLOOR_FRAME_BYTES_MIN);
    ASSERT(row->bytes <= client->nic->frame_bytes_max);
    ASSERT(client->in_flight == 0);
    uint64_t begin_ns = clock_now_ns();
    uint64_t now_ns = begin_ns;
    uint64_t checked_ns = begin_ns;
    bool more = true;
    while (more || client->in_flight > 0) {
        more = now_ns - begin_ns < duration_ns && *client->interrupted == 0;
        uint32_t work = more ? send_echoes(client, row->bytes, row->depth) : 0;
        work += receive_answers(client, &row->latency);
        if (UNLIKELY(now_ns - checked_ns >= WAIT_NS)) {
            checked_ns = now_ns;
            row->lost += drop_lost(client, now_ns, LOST_NS);
        }
        idle_step(&client->idle, now_ns, work, work > 0, now_ns + WAIT_NS);
        now_ns = clock_now_ns();
    }
    row->elapsed_ns = now_ns - begin_ns;
}
