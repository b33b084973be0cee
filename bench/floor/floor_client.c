/* floor_client.c: the client's side of the commit floor. */
#include "bench/floor/floor.h"
#include "bench/load/turns.h"
#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/base/min_max.h"
#include "engine/wire/wire.h"

static uint32_t frames_of_record(uint32_t record_bytes)
{
    uint32_t frame_bytes = wire_request_bytes(FRAME_BYTES_MAX);
    return (record_body_bytes(record_bytes) + frame_bytes - 1) / frame_bytes;
}

uint32_t floor_outstanding_max(uint32_t outstanding_max, uint32_t record_bytes)
{
    uint32_t records_max = CLUSTER_FRAMES_MAX / frames_of_record(record_bytes);
    return min_u32(outstanding_max, records_max);
}

uint32_t floor_frames_max(uint32_t outstanding_max, uint32_t record_bytes)
{
    return floor_outstanding_max(outstanding_max, record_bytes) * frames_of_record(record_bytes);
}

static struct floor_link link_of(const struct floor_client *client, uint32_t port)
{
    return (struct floor_link){nic_device(client->ports->nics[port]), client->cluster,
                               client->joins};
}

/* Send a record that exceeds an entry as several requests. Only the last one gets a reply. */
static void send_request(struct floor_client *client, struct floor_frame frame)
{
    struct floor_link link = link_of(client, client->next_port);
    client->next_port = (client->next_port + 1) % client->ports->count;
    for (; frame.bytes > REQUEST_BYTES_MAX; frame.bytes -= REQUEST_BYTES_MAX) {
        struct floor_frame part = frame;
        part.count = 0;
        part.bytes = REQUEST_BYTES_MAX;
        floor_link_send(&link, client->leader, &part, client->payload);
    }
    floor_link_send(&link, client->leader, &frame, client->payload);
}

void floor_client_send(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)now_ns;
    struct floor_client *client = context;
    uint32_t record_bytes = record_body_bytes(client->record_bytes);
    uint32_t records_max = record_bytes < REQUEST_BYTES_MAX ? REQUEST_BYTES_MAX / record_bytes : 1;
    records_max = min_u32(records_max, REQUEST_RECORDS_MAX);
    uint32_t turn_max = turns_records_max(&client->load->config, client->ports->count);
    records_max = min_u32(records_max, turn_max);
    for (uint32_t sent = 0; sent < count;) {
        uint32_t records = min_u32(count - sent, records_max);
        struct floor_frame frame = {.kind = FLOOR_REQUEST,
                                    .pages = client->joins ? FLOOR_IN_RUNS : FLOOR_SINGLY,
                                    .id = first_sequence + sent,
                                    .count = records,
                                    .bytes = records * record_bytes};
        send_request(client, frame);
        sent += records;
    }
}

void floor_client_ask(struct floor_client *client,
                      struct nic_address to,
                      struct floor_frame question)
{
    question.id = ++client->question_id;
    client->answered_ns = 0;
    struct floor_link link = link_of(client, 0);
    floor_link_send(&link, to, &question, client->payload);
}

static uint32_t receive(struct floor_client *client, struct floor_link link, uint64_t now_ns)
{
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(link.nic, frames, RX_BURST_MAX);
    if (count > 0) {
        now_ns = clock_now_ns(); /* The request may have left after the caller read the clock. */
    }
    for (uint32_t i = 0; i < count; i++) {
        struct floor_frame frame;
        if (!floor_link_decode(&link, &frames[i], &frame)) {
            continue;
        }
        if (frame.kind == FLOOR_REPLY && frame.count > 0) {
            load_answered(client->load, frame.id, frame.count, WIRE_OK, now_ns);
        } else if (frame.id == client->question_id && client->answered_ns == 0) {
            client->answer = frame;
            client->answered_ns = now_ns;
        }
    }
    nic_rx_release(link.nic, frames, count);
    return count;
}

uint32_t floor_client_poll(struct floor_client *client, uint64_t now_ns)
{
    uint32_t ready[PORT_SET_READY_MAX];
    uint32_t ready_count = port_set_ready(client->ports, ready);
    uint32_t frame_count = 0;
    for (uint32_t i = 0; i < ready_count; i++) {
        frame_count += receive(client, link_of(client, ready[i]), now_ns);
    }
    return frame_count;
}
