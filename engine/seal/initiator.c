/* initiator.c: begins handshakes with nodes, and holds short frames until a channel is there.
 *
 * The latest frames without payload are held even after they were sent. The node may have restarted
 * and lost the channel, and a lost PRE_VOTE would cost a failover another election timeout.
 *
 * REFUSED is not authentic. It may start a handshake, and pause a silent channel while that takes
 * long. It never ends a channel.
 */
#include "engine/seal/initiator.h"

#include "engine/base/min_max.h"
#include "engine/seal/internal.h"

/* A client that waits sends several HELLO frames in this time. */
constexpr uint64_t REFUSAL_VALID_NS = 5'000'000'000;

static struct destination *destination_find(struct seal *seal, struct nic_address address)
{
    for (uint32_t i = 0; i < seal->state->used_destinations; i++) {
        struct destination *destination = &seal->destinations[i];
        if (nic_address_equal(destination->address, address)) {
            return destination;
        }
    }
    return nullptr;
}

/* The channel of the handshake that is in progress, or nullptr. */
static struct channel *handshake_channel(struct seal *seal, const struct destination *destination)
{
    struct channel *channel = channel_find(seal, destination->opening, destination->address);
    return channel != nullptr && channel->is_initiator && channel->state <= CHANNEL_OPENING
               ? channel
               : nullptr;
}

/* The same, if its HELLO was sent. */
static struct channel *opening_channel(struct seal *seal, const struct destination *destination)
{
    struct channel *channel = handshake_channel(seal, destination);
    return channel != nullptr && channel->state == CHANNEL_OPENING ? channel : nullptr;
}

static void end_handshake(struct seal *seal, struct destination *destination)
{
    struct channel *channel = handshake_channel(seal, destination);
    if (channel != nullptr) {
        channel_end(seal, channel);
    }
    destination->repeat_ns = 0;
    seal->sodium.wipe(&destination->noise, sizeof destination->noise);
}

/* A place that was never used, or else the destination that was unused for longest. */
static struct destination *destination_place(struct seal *seal)
{
    if (seal->state->used_destinations < seal->config.destinations_max) {
        return &seal->destinations[seal->state->used_destinations++];
    }
    struct destination *found = &seal->destinations[0];
    for (uint32_t i = 1; i < seal->config.destinations_max; i++) {
        found = seal->destinations[i].used_ns < found->used_ns ? &seal->destinations[i] : found;
    }
    end_handshake(seal, found);
    return found;
}

static struct destination *destination_use(struct seal *seal, struct nic_address address)
{
    struct destination *found = destination_find(seal, address);
    if (UNLIKELY(found == nullptr)) {
        found = destination_place(seal);
        *found = (struct destination){.address = address};
        seal_random(seal, &found->backoff.seed, sizeof found->backoff.seed);
    }
    found->used_ns = seal->now_ns;
    return found;
}

/* A handshake costs a node much more than a request. So its waits double until the frames that it
 * holds have expired. */
static void
send_hello(struct seal *seal, struct destination *destination, const struct channel *channel)
{
    uint64_t age_ns = seal->now_ns - channel->made_ns;
    destination->backoff.min_ns = min_u64(age_ns, SEAL_HELD_NS);
    destination->hello_ns = seal->now_ns;
    destination->repeat_ns =
        backoff_next_ns(&destination->backoff, seal->now_ns, SEAL_HELLO_REPEAT_NS);
    seal_plan_work(seal, destination->repeat_ns);
    seal->counters.hellos_sent++;
    seal_send_own(seal, channel->address, &channel->hello, sizeof channel->hello);
}

static void begin_handshake(struct seal *seal, struct destination *destination, enum suite suite)
{
    end_handshake(seal, destination);
    struct channel *channel =
        jobs_count(seal) < JOBS_MAX ? channel_add(seal, destination->address, true) : nullptr;
    if (channel == nullptr) {
        return;
    }
    channel_enter(seal, channel, CHANNEL_COMPUTING);
    channel->suite = suite;
    channel->key = seal->keys.own;
    channel->role = NIC_ROLE_NODE;
    channel->is_initiator = true;
    destination->opening = channel->number;
    struct job *job = job_add(seal, JOB_WRITE_HELLO, channel);
    struct hello_layout *hello = &job->hello;
    hello->prefix = seal_prefix(seal, WIRE_HELLO, sizeof *hello);
    hello->prefix.from = seal->config.node;
    hello->prefix.group = destination->group;
    hello->prefix.channel = channel->number;
    memcpy(hello->key_id, seal->key_ids[channel->key], sizeof hello->key_id);
    hello->suite = (uint8_t)suite;
    hello->encrypts = seal->keys.encrypts;
    hello->instance = seal->instance;
    memcpy(job->psk, seal->keys.keys[channel->key].secret, sizeof job->psk);
    seal_random(seal, job->secret, sizeof job->secret);
    job_submit(seal);
}

void initiator_hello_written(struct seal *seal, const struct job *job)
{
    struct channel *channel = job_channel(job);
    if (channel == nullptr) {
        return;
    }
    struct destination *destination = destination_find(seal, channel->address);
    if (destination == nullptr || handshake_channel(seal, destination) != channel) {
        channel_end(seal, channel); /* It has expired. */
        return;
    }
    channel_enter(seal, channel, CHANNEL_OPENING);
    channel->hello = job->hello;
    destination->noise = job->noise;
    send_hello(seal, destination, channel);
}

/* A new frame brings the next HELLO forward, so that the frame is still held when the channel is
 * there. A client waits at least half as long as the backoff says. Elections cannot wait that long.
 */
static bool may_repeat_early(const struct seal *seal, const struct destination *destination)
{
    uint64_t passed_ns = seal->now_ns - destination->hello_ns;
    return passed_ns >= SEAL_HELLO_REPEAT_NS &&
           (seal->config.node != 0 || seal->now_ns + passed_ns >= destination->repeat_ns);
}

static void want_channel(struct seal *seal, struct destination *destination)
{
    const struct channel *channel = handshake_channel(seal, destination);
    if (channel == nullptr || channel->key != seal->keys.own) {
        begin_handshake(seal, destination, seal->sodium.has_aes ? SUITE_AESGCM : SUITE_CHACHAPOLY);
    } else if (channel->state == CHANNEL_OPENING && may_repeat_early(seal, destination)) {
        send_hello(seal, destination, channel);
    }
}

/* The time for which a node has not answered counts for the handshake after its restart. */
static void note_silence(const struct seal *seal,
                         struct destination *destination,
                         const struct channel *channel)
{
    if (channel->heard_ns >= destination->backoff.since_ns) {
        backoff_end(&destination->backoff);
    }
    backoff_fail(&destination->backoff, seal->now_ns);
}

bool initiator_prepare(struct seal *seal,
                       const struct nic_send *send,
                       const struct channel *channel)
{
    uint32_t bytes = send->head_bytes + send->body_bytes;
    bool is_held = bytes <= SEAL_HELD_BYTES && (send->body_bytes == 0 || channel == nullptr);
    bool needs_channel = channel == nullptr || channel_is_old(seal, channel);
    if (!is_held && LIKELY(!needs_channel)) {
        return false;
    }
    struct destination *destination = destination_use(seal, send->to);
    if (channel != nullptr && seal->config.node == 0) {
        note_silence(seal, destination, channel);
    }
    memcpy(&destination->group, send->head + offsetof(struct prefix_layout, group),
           sizeof destination->group);
    if (is_held) {
        struct held_frame *held = &destination->held[destination->held_next++ % SEAL_HELD_FRAMES];
        held->held_ns = seal->now_ns;
        held->bytes = bytes;
        held->was_sent = channel != nullptr;
        memcpy(held->data, send->head, send->head_bytes);
        if (send->body_bytes > 0) {
            memcpy(held->data + send->head_bytes, send->body, send->body_bytes);
        }
    }
    if (UNLIKELY(needs_channel)) {
        want_channel(seal, destination);
    }
    return is_held;
}

void initiator_release(struct seal *seal, struct channel *channel)
{
    struct destination *destination = destination_find(seal, channel->address);
    if (destination == nullptr) {
        return;
    }
    struct nic_send sends[SEAL_HELD_FRAMES];
    uint32_t count = 0;
    for (uint32_t i = 0; i < SEAL_HELD_FRAMES; i++) {
        struct held_frame *held =
            &destination->held[(destination->held_next + i) % SEAL_HELD_FRAMES];
        if (held->bytes > 0 && seal->now_ns - held->held_ns < SEAL_HELD_NS &&
            (!held->was_sent || destination->has_lost_frames)) {
            struct nic_send send = {
                .to = channel->address, .head = held->data, .head_bytes = held->bytes};
            sends[count] = seal_frame(seal, channel, &send, seal_tx_buffer(seal, count));
            count++;
            held->was_sent = true;
            if (seal->config.node == 0) {
                held->bytes = 0; /* A repeated request might append its records twice. */
            }
        }
    }
    destination->has_lost_frames = false;
    if (count > 0) {
        seal->counters.tx_held += count;
        (void)nic_tx_burst(seal->nic.inner, sends, count);
    }
}

void initiator_repeat_elsewhere(struct seal *seal, const struct channel *channel)
{
    for (uint32_t i = 0; i < seal->state->used_destinations; i++) {
        struct destination *destination = &seal->destinations[i];
        if (nic_address_equal(destination->address, channel->address)) {
            continue;
        }
        struct channel *other = channel_choose(seal, destination->address, false);
        if (other != nullptr && channels_share_node(channel, other) &&
            !channel_is_old(seal, other)) {
            destination->has_lost_frames = true;
            initiator_release(seal, other);
        }
    }
}

struct nic_address
initiator_origin(struct seal *seal, struct prefix_layout prefix, struct nic_address source)
{
    struct nic_address origin = source;
    for (const struct channel *channel = seal->channels;
         channel < seal->channels + min_u32(seal->peer_slots, seal->state->used_slots); channel++) {
        bool is_named = prefix.kind == WIRE_REFUSED && channel->state == CHANNEL_PROVEN
                            ? channel->remote_number == prefix.channel
                            : channel->is_initiator && channel->number == prefix.channel;
        if (!is_named || !ip_equal(channel->address.ip, source.ip)) {
            continue;
        }
        if (channel->address.port == source.port) {
            return source;
        }
        origin = channel->address;
    }
    return origin;
}

void initiator_welcome(struct seal *seal, const struct nic_frame *frame)
{
    struct welcome_layout welcome;
    memcpy(&welcome, frame->data, sizeof welcome);
    struct destination *destination =
        destination_find(seal, initiator_origin(seal, welcome.prefix, frame->from));
    struct channel *channel = destination == nullptr ? nullptr : opening_channel(seal, destination);
    if (channel == nullptr) {
        seal->counters.rx_replayed++;
        return;
    }
    struct prefix_layout expected = seal_welcome_prefix(seal, &channel->hello);
    if (memcmp(&welcome.prefix, &expected, sizeof expected) != 0 ||
        jobs_count(seal) >= JOBS_BEFORE_READING ||
        !rate_allows(&seal->state->welcomes, HANDSHAKE_COST_NS, seal->now_ns)) {
        seal->counters.handshakes_invalid++;
        return;
    }
    struct job *job = job_add(seal, JOB_READ_WELCOME, channel);
    job->noise = destination->noise; /* A copy, so a forged WELCOME cannot spoil the handshake. */
    job->welcome = welcome;
    job->reply_port = frame->from.port;
    job_submit(seal);
}

/* A client sends only to the leader. Its channels with the other nodes would expire, and a whole
 * crowd would then need handshakes during a failover. So they are renewed with that of the leader.
 */
static void renew_others(struct seal *seal)
{
    for (uint32_t i = 0; i < seal->state->used_destinations; i++) {
        struct destination *destination = &seal->destinations[i];
        const struct channel *channel = channel_choose(seal, destination->address, false);
        if (channel != nullptr && seal->now_ns - channel->made_ns >= seal->config.renew_ns / 2) {
            want_channel(seal, destination);
        }
    }
}

void initiator_welcome_read(struct seal *seal, const struct job *job)
{
    struct channel *channel = job_channel(job);
    struct destination *destination =
        channel == nullptr ? nullptr : destination_find(seal, channel->address);
    if (destination == nullptr || opening_channel(seal, destination) != channel) {
        seal->counters.rx_replayed++;
        return;
    }
    if (!job->is_valid || job->grant.role < NIC_ROLE_READER || job->grant.role > NIC_ROLE_NODE) {
        seal->counters.handshakes_invalid++;
        return;
    }
    memcpy(channel->tx_key, job->initiator_key, sizeof channel->tx_key);
    memcpy(channel->rx_key, job->responder_key, sizeof channel->rx_key);
    channel->remote_number = job->grant.channel;
    channel->granted = job->grant.role;
    channel->encrypts = job->grant.encrypts != 0;
    channel->instance = job->grant.instance;
    channel->reply_port = job->reply_port;
    const struct channel *previous = channel_choose(seal, channel->address, false);
    if (seal->config.node == 0 && previous != nullptr && channel_is_old(seal, previous)) {
        seal->state->must_renew = true;
        seal_plan_work(seal, seal->now_ns);
    }
    channel_enter(seal, channel, CHANNEL_PROVEN);
    channel_note_heard(seal, channel);
    backoff_end(&destination->backoff);
    destination->welcomed_ns = seal->now_ns;
    destination->refused_ns = 0;
    end_handshake(seal, destination);
    if (channel->granted >= seal->refusal.needed) {
        seal->refusal = (struct seal_refusal){0};
    }
    initiator_release(seal, channel);
}

/* A restarted node must refuse each frame of an old channel, which delays a crowd's handshakes. So
 * a client whose handshake is late pauses that channel for as long as it has waited. */
static void
pause_refused(struct seal *seal, const struct destination *destination, struct channel *channel)
{
    const struct channel *opening = opening_channel(seal, destination);
    if (seal->config.node != 0 || opening == nullptr || channel->heard_ns >= opening->made_ns) {
        return;
    }
    uint64_t waited_ns = seal->now_ns - opening->made_ns;
    if (waited_ns >= SEAL_HELD_NS) {
        channel->paused_until_ns = seal->now_ns + min_u64(waited_ns, SEAL_HANDSHAKE_NS);
    }
}

void initiator_refused(struct seal *seal, const struct nic_frame *frame)
{
    struct refused_layout refused;
    memcpy(&refused, frame->data, sizeof refused);
    seal->counters.rx_refusals++;
    if (refused.cause == WIRE_REFUSED_PLAIN && seal->keys.sends_plain) {
        seal_note_refusal(seal, SEAL_KEY_REQUIRED, frame->from);
    } else if (refused.cause == WIRE_REFUSED_CHANNEL) {
        struct channel *channel = channel_choose(seal, frame->from, false);
        if (channel != nullptr && refused.prefix.channel == channel->remote_number &&
            refused.prefix.counter < channel->tx_counter) {
            struct destination *destination = destination_use(seal, frame->from);
            destination->group = channel->hello.prefix.group;
            destination->has_lost_frames = true;
            pause_refused(seal, destination, channel);
            want_channel(seal, destination);
        }
        return;
    }
    struct destination *destination = destination_find(seal, frame->from);
    const struct channel *channel =
        destination == nullptr ? nullptr : opening_channel(seal, destination);
    if (channel == nullptr || refused.prefix.channel != channel->number) {
        return;
    }
    if (refused.cause == WIRE_REFUSED_KEY) {
        destination->refused_ns = seal->now_ns;
        seal_note_refusal(seal, SEAL_UNKNOWN_KEY, frame->from);
    } else if (refused.cause == WIRE_REFUSED_SUITE && channel->suite == SUITE_AESGCM) {
        begin_handshake(seal, destination, SUITE_CHACHAPOLY); /* It is slower, but as safe. */
    }
}

bool seal_is_key_refused_at(struct nic *nic, struct nic_address address)
{
    const struct destination *destination =
        seal_is_layer(nic) ? destination_find(to_seal(nic), address) : nullptr;
    return destination != nullptr && destination->refused_ns != 0 &&
           to_seal(nic)->now_ns - destination->refused_ns < REFUSAL_VALID_NS;
}

uint64_t seal_handshake_age_ns(struct nic *nic, struct nic_address address)
{
    const struct destination *destination =
        seal_is_layer(nic) ? destination_find(to_seal(nic), address) : nullptr;
    if (destination == nullptr || destination->welcomed_ns == 0) {
        return UINT64_MAX;
    }
    const struct seal_environment *environment = &to_seal(nic)->config.environment;
    return environment->now_ns(environment->context) - destination->welcomed_ns;
}

/* An overloaded node may answer a client after many seconds. A new handshake would waste that
 * answer, and would be just as late. */
static bool is_given_up(const struct seal *seal,
                        const struct destination *destination,
                        const struct channel *channel)
{
    bool is_needed =
        seal->config.node == 0 && seal->now_ns - destination->used_ns < SEAL_HANDSHAKE_NS;
    return seal->now_ns - channel->made_ns >= (is_needed ? SEAL_PATIENCE_NS : SEAL_HANDSHAKE_NS);
}

uint64_t initiator_poll(struct seal *seal)
{
    uint64_t due_ns = UINT64_MAX;
    if (seal->state->must_renew) { /* Not while a job is finished, because this begins others. */
        seal->state->must_renew = false;
        renew_others(seal);
    }
    for (uint32_t i = 0; i < seal->state->used_destinations; i++) {
        struct destination *destination = &seal->destinations[i];
        if (destination->repeat_ns != 0 && destination->repeat_ns <= seal->now_ns) {
            const struct channel *channel = opening_channel(seal, destination);
            if (channel == nullptr || is_given_up(seal, destination, channel)) {
                end_handshake(seal, destination);
            } else {
                send_hello(seal, destination, channel);
            }
        }
        if (destination->repeat_ns != 0 && destination->repeat_ns < due_ns) {
            due_ns = destination->repeat_ns;
        }
    }
    return due_ns;
}
