/* responder.c: a node answers handshakes, and refuses frames.
 *
 * A HELLO waits in a queue, and each burst checks at most one, so handshakes cannot starve
 * commits. Peers have a queue and a rate of their own. Every frame from here answers one frame, and
 * is no longer than that.
 */
#include "engine/seal/internal.h"

#include "engine/base/min_max.h"

void responder_refuse(struct seal *seal, const struct nic_frame *frame, enum wire_refusal cause)
{
    struct prefix_layout prefix;
    struct refused_layout refused = {
        .prefix = seal_prefix(seal, WIRE_REFUSED, sizeof refused),
        .cause = cause,
        .role = cause == WIRE_REFUSED_PLAIN ? (uint8_t)wire_role_of(frame->data, frame->bytes) : 0,
    };
    ASSERT(frame->bytes >= sizeof refused);
    if (seal->config.node == 0 ||
        !rate_allows(&seal->state->refusals, REFUSAL_COST_NS, seal->now_ns)) {
        return;
    }
    memcpy(&prefix, frame->data, sizeof prefix);
    refused.prefix.from = seal->config.node;
    refused.prefix.group = prefix.group;
    refused.prefix.channel = prefix.channel;
    refused.prefix.counter = prefix.counter;
    seal->counters.tx_refusals++;
    seal_send_own(seal, frame->from, &refused, sizeof refused);
}

static void
refuse_hello(struct seal *seal, const struct waiting_hello *waiting, enum wire_refusal cause)
{
    struct nic_frame frame = {.data = (const uint8_t *)&waiting->hello,
                              .bytes = sizeof waiting->hello,
                              .from = waiting->from};
    seal->counters.hellos_unknown_key += cause == WIRE_REFUSED_KEY;
    seal->counters.hellos_busy += cause == WIRE_REFUSED_BUSY;
    responder_refuse(seal, &frame, cause);
}

/* The place of the key that a HELLO names, or keys.count. */
static uint32_t key_of(const struct seal *seal, const struct hello_layout *hello)
{
    uint32_t key = 0;
    while (key < seal->keys.count &&
           memcmp(seal->key_ids[key], hello->key_id, sizeof hello->key_id) != 0) {
        key++;
    }
    return key;
}

/* A command that uses the key file of a node is still a client, and cannot speak Raft. */
static enum nic_role
role_of(const struct seal *seal, const struct hello_layout *hello, uint32_t key)
{
    enum nic_role role = seal->keys.keys[key].role;
    return role == NIC_ROLE_NODE && hello->prefix.from == 0 ? NIC_ROLE_ADMIN : role;
}

/* Whether this HELLO has a channel already. It gets the same WELCOME until that is proven. */
static bool repeat_welcome(struct seal *seal, const struct waiting_hello *waiting)
{
    for (struct channel *channel = nullptr;
         (channel = channel_next(seal, waiting->from, channel)) != nullptr;) {
        if (memcmp(&channel->hello, &waiting->hello, sizeof channel->hello) == 0) {
            if (channel->state == CHANNEL_UNPROVEN) {
                seal_send_own(seal, channel->address, &channel->welcome, sizeof channel->welcome);
            }
            return true;
        }
    }
    return false;
}

static struct waiting_hello *queued(const struct seal *seal, bool is_peer, uint32_t place)
{
    const struct hello_ring *ring = &seal->hello_rings[is_peer];
    uint32_t at = seal->state->hellos[is_peer].first + place;
    return &ring->waiting[at < ring->count_max ? at : at - ring->count_max];
}

static bool is_waiting(const struct seal *seal, bool is_peer, const struct waiting_hello *waiting)
{
    for (uint32_t i = 0; i < seal->state->hellos[is_peer].count; i++) {
        const struct waiting_hello *other = queued(seal, is_peer, i);
        if (nic_address_equal(other->from, waiting->from) &&
            memcmp(&other->hello, &waiting->hello, sizeof other->hello) == 0) {
            return true;
        }
    }
    return false;
}

void responder_hello(struct seal *seal, const struct nic_frame *frame)
{
    struct waiting_hello waiting = {.from = frame->from};
    const struct hello_layout *hello = &waiting.hello;
    memcpy(&waiting.hello, frame->data, sizeof waiting.hello);
    /* A node's own HELLO may be reflected to it. */
    if (seal->config.node == 0 || hello->prefix.from == seal->config.node) {
        seal->counters.handshakes_invalid++;
        return;
    }
    uint32_t key = key_of(seal, hello);
    if (key == seal->keys.count) {
        refuse_hello(seal, &waiting, WIRE_REFUSED_KEY);
        return;
    }
    if (hello->suite != SUITE_CHACHAPOLY &&
        (hello->suite != SUITE_AESGCM || !seal->sodium.has_aes)) {
        refuse_hello(seal, &waiting, WIRE_REFUSED_SUITE);
        return;
    }
    bool is_peer = role_of(seal, hello, key) == NIC_ROLE_NODE;
    struct hello_queue *queue = &seal->state->hellos[is_peer];
    bool is_full = queue->count == seal->hello_rings[is_peer].count_max;
    /* A full queue is not searched, so that a flood stays cheap. */
    if (repeat_welcome(seal, &waiting) || (!is_full && is_waiting(seal, is_peer, &waiting))) {
        seal->counters.rx_replayed++;
    } else if (is_full) {
        refuse_hello(seal, &waiting, WIRE_REFUSED_BUSY);
    } else {
        *queued(seal, is_peer, queue->count++) = waiting;
        seal->state->due_ns = seal->now_ns;
    }
}

/* Make the channel for an authentic HELLO, and let its WELCOME be computed. */
static void welcome(struct seal *seal,
                    const struct waiting_hello *waiting,
                    uint32_t key,
                    const struct noise *noise)
{
    enum nic_role role = role_of(seal, &waiting->hello, key);
    struct channel *channel = channel_add(seal, waiting->from, role == NIC_ROLE_NODE);
    if (channel == nullptr) {
        refuse_hello(seal, waiting, WIRE_REFUSED_BUSY);
        return;
    }
    channel_enter(seal, channel, CHANNEL_COMPUTING);
    channel->suite = noise->suite;
    channel->remote_number = waiting->hello.prefix.channel;
    channel->key = key;
    channel->role = role;
    channel->granted = NIC_ROLE_NODE;
    channel->encrypts = waiting->hello.encrypts != 0 || seal->keys.encrypts;
    channel->instance = waiting->hello.instance;
    channel->hello = waiting->hello;
    struct job *job = job_add(seal, JOB_WRITE_WELCOME, channel);
    job->welcome.prefix = seal_welcome_prefix(seal, &channel->hello);
    job->grant =
        (struct grant_layout){channel->number, (uint8_t)role, channel->encrypts, seal->instance};
    job->noise = *noise;
    seal_random(seal, job->noise.secret, sizeof job->noise.secret);
    job_submit(seal);
}

void responder_welcome_written(struct seal *seal, const struct job *job)
{
    struct channel *channel = job_channel(job);
    if (channel == nullptr) {
        return;
    }
    if (!job->is_valid) {
        seal->counters.handshakes_invalid++;
        channel_end(seal, channel);
        return;
    }
    channel_enter(seal, channel, CHANNEL_UNPROVEN);
    channel->welcome = job->welcome;
    memcpy(channel->rx_key, job->initiator_key, sizeof channel->rx_key);
    memcpy(channel->tx_key, job->responder_key, sizeof channel->tx_key);
    seal->counters.hellos_answered++;
    seal_send_own(seal, channel->address, &channel->welcome, sizeof channel->welcome);
}

/* Returns whether the HELLO was authentic, which makes it expensive. */
static bool answer(struct seal *seal, const struct waiting_hello *waiting)
{
    const struct hello_layout *hello = &waiting->hello;
    uint32_t key = key_of(seal, hello);
    if (key == seal->keys.count) { /* The keys were replaced while it waited. */
        refuse_hello(seal, waiting, WIRE_REFUSED_KEY);
        return false;
    }
    struct noise noise;
    noise_init(&seal->sodium, &noise, (enum suite)hello->suite, seal->keys.keys[key].secret, hello);
    bool is_authentic = noise_read_first(&seal->sodium, &noise, hello->message);
    if (is_authentic) {
        seal->key_used_ns[key] = seal->now_ns;
        welcome(seal, waiting, key, &noise);
    } else {
        seal->counters.handshakes_invalid++;
    }
    seal->sodium.wipe(&noise, sizeof noise);
    seal_wipe_traces(seal);
    return is_authentic;
}

static uint64_t queue_due_ns(const struct seal *seal, bool is_peer)
{
    const struct hello_queue *queue = &seal->state->hellos[is_peer];
    return queue->count == 0 ? UINT64_MAX
                             : rate_free_ns(&queue->rate, HANDSHAKE_COST_NS,
                                            seal->hello_rings[is_peer].count_max);
}

uint64_t responder_poll(struct seal *seal)
{
    bool is_peer = queue_due_ns(seal, true) <= seal->now_ns;
    struct hello_queue *queue = &seal->state->hellos[is_peer];
    if (jobs_count(seal) >= JOBS_BEFORE_ANSWERING) {
        return UINT64_MAX;
    }
    if (queue_due_ns(seal, is_peer) <= seal->now_ns) {
        bool has_answered = answer(seal, queued(seal, is_peer, 0));
        queue->first = (queue->first + 1) % seal->hello_rings[is_peer].count_max;
        queue->count--;
        rate_spend(&queue->rate, HANDSHAKE_COST_NS / (has_answered ? 1 : SEAL_CHECKS_PER_ANSWER),
                   seal->now_ns);
    }
    uint64_t due_ns = min_u64(queue_due_ns(seal, true), queue_due_ns(seal, false));
    return max_u64(due_ns, seal->now_ns);
}
