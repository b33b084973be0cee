/* floor_client.c: the client's side of the commit floor. */
#include "bench/floor/floor.h"
#include "bench/floor/floor_frame.h"
#include "engine/base/clock.h"
#include "engine/base/entry.h"
#include "engine/wire/wire.h"

static uint32_t frames_of_record(uint32_t record_bytes)
{
    uint32_t frame_bytes = wire_request_bytes(FRAME_BYTES_MAX);
    return (record_body_bytes(record_bytes) + frame_bytes - 1) / frame_bytes;
}

uint32_t floor_outstanding_max(uint32_t outstanding_max, uint32_t record_bytes)
{
    uint32_t records_max = CLUSTER_FRAMES_MAX / frames_of_record(record_bytes);
    return outstanding_max < records_max ? outstanding_max : records_max;
}

uint32_t floor_frames_max(uint32_t outstanding_max, uint32_t record_bytes)
{
    return floor_outstanding_max(outstanding_max, record_bytes) * frames_of_record(record_bytes);
}

void floor_client_send(void *context, uint64_t first_sequence, uint32_t count, uint64_t now_ns)
{
    (void)now_ns;
    struct floor_client *client = context;
    uint32_t record_bytes = record_body_bytes(client->record_bytes);
    uint32_t room = client->nic->frame_bytes_max - wire_head_bytes(WIRE_REQUEST);
    uint32_t records_max = room / record_bytes;
    records_max = records_max < REQUEST_RECORDS_MAX ? records_max : REQUEST_RECORDS_MAX;
    records_max = records_max > 0 ? records_max : 1; /* It needs several fragments. */
    for (uint32_t sent = 0; sent < count;) {
        uint32_t records = count - sent < records_max ? count - sent : records_max;
        struct floor_frame frame = {.kind = FLOOR_REQUEST,
                                    .id = first_sequence + sent,
                                    .count = records,
                                    .bytes = records * record_bytes};
        floor_frame_send(client->nic, client->leader, &frame, client->payload);
        sent += records;
    }
}

void floor_client_echo(struct floor_client *client, uint64_t now_ns)
{
    if (floor_timer_begin(&client->echo, now_ns)) {
        struct floor_frame frame = {.kind = FLOOR_ECHO, .id = client->echo.id};
        floor_frame_send(client->nic, client->leader, &frame, NULL);
    }
}

void floor_client_begin(struct floor_client *client, enum floor_mode mode, uint32_t write_pages)
{
    struct floor_frame frame = {
        .kind = FLOOR_BEGIN, .mode = (uint16_t)mode, .id = client->begin_id, .count = write_pages};
    floor_frame_send(client->nic, client->leader, &frame, NULL);
}

uint32_t floor_client_poll(struct floor_client *client, uint64_t now_ns)
{
    struct nic_frame frames[RX_BURST_MAX];
    uint32_t count = nic_rx_burst(client->nic, frames, RX_BURST_MAX);
    if (count > 0) {
        now_ns = clock_now_ns(); /* The request may have left after the caller read the clock. */
    }
    for (uint32_t i = 0; i < count; i++) {
        struct floor_frame frame;
        if (!floor_frame_decode(&frames[i], &frame)) {
            continue;
        }
        if (frame.kind == FLOOR_REPLY) {
            load_answered(client->load, frame.id, frame.count, WIRE_OK, now_ns);
        } else if (frame.kind == FLOOR_ECHO_REPLY) {
            floor_timer_end(&client->echo, frame.id, now_ns);
        } else if (frame.kind == FLOOR_BEGUN && frame.id == client->begin_id) {
            client->begun = true;
        }
    }
    nic_rx_release(client->nic, frames, count);
    return count;
}
