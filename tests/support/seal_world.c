/* seal_world.c: see seal_world.h. */
#include "tests/support/seal_world.h"

#include "tests/support/frames.h"

static uint32_t rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct seal_host *host = (struct seal_host *)(void *)nic;
    uint32_t count = 0;
    for (; count < frames_max && host->inbox_count > 0; host->inbox++, host->inbox_count--) {
        frames[count++] = (struct nic_frame){
            .data = host->inbox->data, .bytes = host->inbox->bytes, .from = host->inbox->from};
    }
    nic->has_more_frames = host->inbox_count > 0;
    return count;
}

static void rx_release(struct nic *nic, const struct nic_frame *frames, uint32_t count)
{
    (void)nic;
    (void)frames;
    (void)count;
}

static uint32_t tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct seal_world *world = ((struct seal_host *)(void *)nic)->world;
    for (const struct nic_send *send = sends; send < sends + count; send++) {
        world->tail += world->head - world->tail == SEAL_WORLD_FRAMES;
        struct datagram *datagram = &world->sent[world->head++ % SEAL_WORLD_FRAMES];
        datagram->from = nic->self;
        datagram->to = send->to;
        datagram->bytes = send->head_bytes + send->body_bytes;
        datagram->body_bytes = send->body_bytes;
        memcpy(datagram->data, send->head, send->head_bytes);
        if (send->body_bytes > 0) {
            memcpy(datagram->data + send->head_bytes, send->body, send->body_bytes);
        }
    }
    return count;
}

static const struct nic_ops ops = {
    .rx_burst = rx_burst, .rx_release = rx_release, .tx_burst = tx_burst};

static uint64_t now_ns(void *context)
{
    return ((const struct seal_world *)context)->now_ns;
}

static void fill_random(void *context, uint8_t *out, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++) {
        out[i] = (uint8_t)prng_below(&((struct seal_world *)context)->prng, 256);
    }
}

struct seal_key seal_world_key(enum nic_role role)
{
    struct seal_key key = {.name = "key", .role = role};
    for (uint32_t i = 0; i < KEY_SECRET_BYTES; i++) {
        key.secret[i] = (uint8_t)(role * KEY_SECRET_BYTES + i);
    }
    return key;
}

void seal_host_restart(struct seal_host *host)
{
    if (host->layer != nullptr) {
        (void)seal_unwrap(host->layer);
    }
    struct fault fault;
    host->layer = &host->port;
    int result = seal_open(&host->layer, &host->config, &fault);
    ASSERT(result == 0);
}

void seal_world_open(struct seal_world *world, uint64_t seed)
{
    world->now_ns = 1000000000;
    world->head = world->tail = 0;
    prng_init(&world->prng, seed);
    for (uint32_t i = 0; i < SEAL_WORLD_HOSTS; i++) {
        struct seal_host *host = &world->hosts[i];
        bool is_node = i < SEAL_WORLD_NODES;
        *host = (struct seal_host){
            .port = {.ops = &ops, .self = {IP_V4(0x0a000001u + i), 7000}, FRAME_BYTES_MAX},
            .world = world,
            .config = {.keys = &host->keys,
                       .cluster = SEAL_WORLD_CLUSTER,
                       .node = is_node ? (uint8_t)(i + 1) : 0,
                       .is_untouched = world->is_untouched,
                       .destinations_max = SEAL_WORLD_NODES,
                       .clients_max = 8,
                       .environment = {now_ns, fill_random, world, &host->sodium}},
            .keys = {.count = is_node ? NIC_ROLE_NODE : 1},
        };
        for (uint32_t k = 0; k < host->keys.count; k++) {
            host->keys.keys[k] =
                seal_world_key(is_node ? (enum nic_role)(NIC_ROLE_NODE - k) : NIC_ROLE_WRITER);
        }
        struct fault fault;
        int result = crypto_load(&host->sodium, &fault);
        ASSERT(result == 0);
        seal_host_restart(host);
    }
}

void seal_world_close(struct seal_world *world)
{
    for (uint32_t i = 0; i < SEAL_WORLD_HOSTS; i++) {
        (void)seal_unwrap(world->hosts[i].layer);
        crypto_unload(&world->hosts[i].sodium);
    }
}

void seal_world_frame(struct seal_host *from,
                      const struct seal_host *to,
                      enum wire_kind kind,
                      struct datagram *out)
{
    struct wire_frame frame;
    uint8_t payload[FRAME_BYTES_MAX];
    frame_random(&from->world->prng, kind, &frame, payload);
    frame.header.cluster = SEAL_WORLD_CLUSTER;
    out->from = from->port.self;
    out->to = to->port.self;
    out->bytes = frame_write(&frame, out->data);
    out->body_bytes = frame.payload_bytes;
}

void seal_host_send(struct seal_host *host, const struct datagram *datagram)
{
    uint32_t head_bytes = datagram->bytes - datagram->body_bytes;
    struct nic_send send = {.to = datagram->to,
                            .head = datagram->data,
                            .body =
                                datagram->body_bytes > 0 ? datagram->data + head_bytes : nullptr,
                            .head_bytes = head_bytes,
                            .body_bytes = datagram->body_bytes};
    (void)nic_tx_burst(host->layer, &send, 1);
}

uint32_t seal_host_receive(struct seal_host *host, const struct datagram *datagram)
{
    struct nic_frame frames[RX_BURST_MAX];
    if (datagram != nullptr) {
        host->inbox = datagram;
        host->inbox_count = 1;
    }
    uint32_t count = nic_rx_burst(host->layer, frames, RX_BURST_MAX);
    if (count > 0) {
        host->accepted = frames[count - 1];
    }
    host->accepted_count += count;
    nic_rx_release(host->layer, frames, count);
    return count;
}

struct datagram *seal_world_take(struct seal_world *world)
{
    ASSERT(world->tail != world->head);
    return &world->sent[world->tail++ % SEAL_WORLD_FRAMES];
}

void seal_world_settle(struct seal_world *world)
{
    while (world->tail != world->head) {
        const struct datagram *datagram = seal_world_take(world);
        for (uint32_t i = 0; i < SEAL_WORLD_HOSTS; i++) {
            if (nic_address_equal(world->hosts[i].port.self, datagram->to)) {
                (void)seal_host_receive(&world->hosts[i], datagram);
            }
        }
    }
}
