/* fuzz_keyholder.c: the holder of a key sends any bytes through the layer to the codec.
 *
 * The first byte chooses the key and encryption, and the rest is a frame, whose start is corrected.
 * No CRC protects the codec here. The layer must deliver the bytes unchanged, and the codec must
 * accept them exactly if it accepts the plain frame and the role allows that.
 */
#include "engine/wire/seal_frames.h"
#include "tests/support/frames.h"
#include "tests/support/seal_world.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct seal_world world;
static struct datagram datagram;

/* Node 1 receives. Node 2 encrypts with AES, a writer with ChaChaPoly, and a reader does not. */
static void open_channels(void)
{
    seal_world_open(&world, 1);
    world.hosts[1].keys.encrypts = world.hosts[2].keys.encrypts = true;
    world.hosts[2].sodium.has_aes = false;
    world.hosts[3].keys.keys[0] = seal_world_key(NIC_ROLE_READER);
    for (uint32_t i = 1; i < SEAL_WORLD_HOSTS; i++) {
        seal_host_restart(&world.hosts[i]);
        seal_world_frame(&world.hosts[i], &world.hosts[0], WIRE_STATUS, &datagram);
        seal_host_send(&world.hosts[i], &datagram);
        seal_world_settle(&world);
    }
}

static void fill_datagram(const uint8_t *data, uint32_t bytes)
{
    struct prefix_layout prefix;
    memcpy(datagram.data, data, bytes);
    memcpy(&prefix, data, sizeof prefix);
    prefix.magic = WIRE_MAGIC;
    prefix.version = WIRE_VERSION;
    prefix.form = WIRE_PLAIN;
    prefix.frame_bytes = bytes;
    prefix.channel = prefix.counter = 0;
    prefix.cluster = SEAL_WORLD_CLUSTER;
    memcpy(datagram.data, &prefix, sizeof prefix);
    memset(datagram.data + WIRE_TAG_OFFSET, 0, WIRE_TAG_BYTES);
    datagram.bytes = bytes;
    datagram.body_bytes = 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size <= FRAME_BYTES_MIN || size > FRAME_BYTES_MAX) {
        return 0;
    }
    if (world.now_ns == 0) {
        open_channels();
    }
    struct seal_host *node = &world.hosts[0];
    struct seal_host *sender = &world.hosts[1 + data[0] % 3];
    uint32_t before = node->accepted_count;
    fill_datagram(data + 1, (uint32_t)size - 1);
    seal_host_send(sender, &datagram);
    seal_world_settle(&world);
    ASSERT(node->accepted_count == before + 1);
    ASSERT(memcmp(node->accepted.data, datagram.data, datagram.bytes) == 0);

    struct nic_frame received = node->accepted;
    uint8_t *exact = malloc(received.bytes); /* So the sanitizer finds a read past the end. */
    ASSERT(exact != nullptr);
    received.data = memcpy(exact, received.data, received.bytes);
    struct wire_self self = {.cluster = SEAL_WORLD_CLUSTER, .incarnation = 7, .peers = 0xa};
    self.node = (data[0] & 0x80) != 0 ? 0 : 2;
    struct wire_frame frame;
    struct wire_counters counters = {0};
    bool is_accepted = wire_receive(&self, &received, &frame, &counters) == WIRE_DROP_ok;
    free(exact);
    frame_reseal(datagram.data, datagram.bytes);
    bool is_valid =
        wire_decode(&self, datagram.data, datagram.bytes, &frame, &counters) == WIRE_DROP_ok;
    ASSERT(received.role == sender->keys.keys[0].role);
    ASSERT(is_accepted ==
           (is_valid && wire_role_of(datagram.data, datagram.bytes) <= received.role));
    return 0;
}
