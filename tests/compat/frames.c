/* frames.c: checks that the codec accepts every frame of an earlier version and encodes it to the
 * same bytes.
 *
 *     frames FILE.pcap
 *
 * That version's tests/cli/wire_frames.c wrote the capture. A later version may use bytes that were
 * zero then; zero must keep its old meaning.
 */
#include "tests/support/frames.h"
#include "net/ethernet/headers.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t FILE_HEAD_BYTES = 24;

struct packet_head {
    uint32_t seconds;
    uint32_t nanoseconds;
    uint32_t captured_bytes;
    uint32_t whole_bytes;
};

/* Copy a field of the frame header. docs/reference/wire.md, section 1, has the offsets. */
static void copy_field(const uint8_t *frame, uint32_t at, void *field, uint32_t bytes)
{
    memcpy(field, frame + at, bytes);
}

/* The node or client to which the frame was sent. */
static void find_receiver(const uint8_t *frame, struct wire_self *self)
{
    struct wire_frame sent = {0};
    copy_field(frame, 8, &sent.header.from, 1);
    copy_field(frame, 9, &sent.header.to, 1);
    copy_field(frame, 10, &sent.header.group, 2);
    copy_field(frame, 24, &sent.header.cluster, 8);
    copy_field(frame, 48, &sent.header.to_incarnation, 8);
    frame_receiver(&sent, self);
}

/* Returns false and prints a line if the frame is refused or encoded in another way. */
static bool check(const uint8_t *bytes, uint32_t frame_bytes, uint32_t number)
{
    static uint8_t again[FRAME_BYTES_MAX];
    struct wire_self self;
    struct wire_frame frame;
    struct wire_counters counters = {0};
    find_receiver(bytes, &self);
    enum wire_reason reason = wire_decode(&self, bytes, frame_bytes, &frame, &counters);
    if (reason != WIRE_DROP_ok) {
        fprintf(stderr, "frame %u, kind %u: dropped for reason %u\n", number, bytes[6],
                (uint32_t)reason);
        return false;
    }
    if (frame_write(&frame, again) != frame_bytes || memcmp(again, bytes, frame_bytes) != 0) {
        fprintf(stderr, "frame %u, kind %u: encoded again it has other bytes\n", number, bytes[6]);
        return false;
    }
    return true;
}

int main(int argc, char **argv)
{
    static uint8_t packet[HEADERS_BYTES + FRAME_BYTES_MAX];
    FILE *pcap = argc == 2 ? fopen(argv[1], "rbe") : nullptr;
    if (pcap == nullptr || fseek(pcap, FILE_HEAD_BYTES, SEEK_SET) != 0) {
        fprintf(stderr, "usage: frames FILE.pcap\n");
        return 2;
    }
    struct packet_head head;
    uint32_t count = 0;
    uint32_t wrong = 0;
    uint64_t kinds = 0;
    while (fread(&head, sizeof head, 1, pcap) == 1) {
        bool whole = head.whole_bytes > HEADERS_BYTES + WIRE_HEADER_BYTES &&
                     head.whole_bytes <= sizeof packet &&
                     fread(packet, 1, head.whole_bytes, pcap) == head.whole_bytes;
        ASSERT(whole);
        wrong += !check(packet + HEADERS_BYTES, head.whole_bytes - HEADERS_BYTES, ++count);
        kinds |= 1ull << packet[HEADERS_BYTES + 6];
    }
    (void)fclose(pcap);
    printf("%u frames of %d kinds, %u wrong\n", count, __builtin_popcountll(kinds), wrong);
    return count > 0 && wrong == 0 ? 0 : 1;
}
