/* hosts.c: see hosts.h. */
#define _DEFAULT_SOURCE
#include "tests/unit/seal/hosts.h"

#include "engine/seal/internal.h"
#include "tests/support/cmocka.h"

struct seal_world world;
struct seal_host *const node = &world.hosts[0];
struct seal_host *const peer = &world.hosts[1];
struct seal_host *const client = &world.hosts[2];
struct seal_host *const other = &world.hosts[3];
struct datagram plain;

int open_world(void **state)
{
    (void)state;
    seal_world_open(&world, 1);
    return 0;
}

int reopen_world(void **state)
{
    seal_world_close(&world);
    return open_world(state);
}

void send_frame(struct seal_host *from, const struct seal_host *to, enum wire_kind kind)
{
    seal_world_frame(from, to, kind, &plain);
    seal_host_send(from, &plain);
}

uint32_t exchange(struct seal_host *from, struct seal_host *to, enum wire_kind kind)
{
    uint32_t before = to->accepted_count;
    send_frame(from, to, kind);
    seal_world_settle(&world);
    return to->accepted_count - before;
}

uint32_t in_flight(void)
{
    return world.head - world.tail;
}

struct datagram take(uint8_t kind)
{
    struct datagram datagram = *seal_world_take(&world);
    assert_int_equal(datagram.data[offsetof(struct prefix_layout, kind)], kind);
    return datagram;
}

uint8_t form_of(const struct datagram *datagram)
{
    return datagram->data[offsetof(struct prefix_layout, form)];
}

enum wire_reason decode(const struct seal_host *host)
{
    struct header_layout header;
    memcpy(&header, plain.data, sizeof header);
    struct wire_self self = {header.cluster, header.to_incarnation, header.group, header.to,
                             UINT64_MAX};
    self.node = header.from == 0 && header.to == 0 ? 1 : header.to;
    struct wire_frame frame;
    struct wire_counters counters = {0};
    return wire_receive(&self, &host->accepted, &frame, &counters);
}
