/* joining.c: see joining.h. */
#include "net/udp/joining.h"

constexpr uint32_t TRUSTED_HALVINGS = JOINING_TRUSTED_FRAMES / (JOINING_RECENT_FRAMES / 2);

static_assert(JOINING_RECENT_FRAMES + TX_BURST_MAX <= UINT16_MAX, "the counts have 16 bits");
static_assert(TRUSTED_HALVINGS <= UINT16_MAX, "the halvings have 16 bits");
static_assert((uint64_t)JOINING_PAUSE_FRAMES << JOINING_DOUBLINGS_MAX <= UINT32_MAX,
              "the longest pause has 32 bits");

static uint32_t key_of(struct nic_address address)
{
    return nic_address_hash(address, NIC_HASH_FACTOR);
}

static struct joining_destination *find(struct joining *joining, struct nic_address address)
{
    const uint32_t key = key_of(address);
    for (uint32_t i = 0; i < joining->count; i++) {
        if (joining->destinations[i].key == key) {
            return &joining->destinations[i];
        }
    }
    return nullptr;
}

/* A paused destination ages more slowly, so that many readers do not displace a follower. */
static uint32_t age(const struct joining *joining, const struct joining_destination *destination)
{
    uint32_t calls = joining->now - destination->used_at;
    return destination->paused_frames > 0 ? calls / JOINING_PAUSE_FRAMES : calls;
}

static struct joining_destination *add(struct joining *joining, struct nic_address address)
{
    struct joining_destination *place = &joining->destinations[0];
    if (joining->count < JOINING_DESTINATIONS) {
        place += joining->count++;
    } else {
        for (uint32_t i = 1; i < JOINING_DESTINATIONS; i++) {
            struct joining_destination *other = &joining->destinations[i];
            place = age(joining, other) > age(joining, place) ? other : place;
        }
    }
    *place = (struct joining_destination){.key = key_of(address)};
    return place;
}

static void begin_pause(struct joining_destination *destination)
{
    destination->paused_frames = JOINING_PAUSE_FRAMES << destination->doublings;
    if (destination->doublings < JOINING_DOUBLINGS_MAX) {
        destination->doublings++;
    }
    destination->joined = 0;
    destination->repeats = 0;
    destination->halvings = 0;
}

static void count_joined(struct joining_destination *destination, uint32_t frame_count)
{
    destination->joined = (uint16_t)(destination->joined + frame_count);
    if (destination->joined <= JOINING_RECENT_FRAMES) {
        return;
    }
    destination->joined /= 2;
    destination->repeats /= 2;
    if (++destination->halvings == TRUSTED_HALVINGS) {
        destination->halvings = 0;
        destination->doublings = 0;
    }
}

bool joining_allows(struct joining *joining, struct nic_address to, uint32_t frame_count)
{
    ASSERT(frame_count >= 2);
    ASSERT(frame_count <= TX_BURST_MAX);
    struct joining_destination *destination = find(joining, to);
    if (destination == nullptr) {
        destination = add(joining, to);
    }
    destination->used_at = ++joining->now;
    uint32_t paused_frames = destination->paused_frames;
    if (paused_frames > 0) {
        destination->paused_frames = paused_frames > frame_count ? paused_frames - frame_count : 0;
        return false;
    }
    count_joined(destination, frame_count);
    return true;
}

bool joining_repeat(struct joining *joining, struct nic_address to)
{
    struct joining_destination *destination = find(joining, to);
    if (destination == nullptr || destination->joined == 0) {
        return false; /* No run was lost, or a pause has answered its loss already. */
    }
    destination->repeats++;
    if (destination->repeats <= destination->joined / 2) {
        return false;
    }
    begin_pause(destination);
    return true;
}

void joining_refused(struct joining *joining, struct nic_address to)
{
    struct joining_destination *destination = find(joining, to);
    if (destination != nullptr && destination->paused_frames == 0) {
        begin_pause(destination);
    }
}
