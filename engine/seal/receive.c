/* receive.c: opens incoming frames, and passes those of the layer itself on. See seal.h.
 *
 * Invariant: a sealed frame changes its channel only after its tag is verified. Frames are opened
 * into buffers of the layer, so those of the port are released at once.
 */
#include "engine/seal/internal.h"

#include "engine/base/min_max.h"

/* Verify the tag, and write the frame to `out` as its sender encoded it, but for the CRC. */
static bool unseal(struct seal *seal,
                   const struct channel *channel,
                   const struct nic_frame *frame,
                   struct prefix_layout prefix,
                   uint8_t *out)
{
    uint32_t readable_bytes = prefix.form == WIRE_ENCRYPTED ? WIRE_HEADER_BYTES : frame->bytes;
    memcpy(out, frame->data, readable_bytes);
    memset(out + WIRE_TAG_OFFSET, 0, WIRE_TAG_BYTES);
    struct cipher_message message = {
        .nonce = prefix.counter,
        .data = out,
        .data_bytes = readable_bytes,
        .in = frame->data + readable_bytes,
        .out = out + readable_bytes,
        .in_bytes = frame->bytes - readable_bytes,
    };
    bool is_authentic = cipher_open(&seal->sodium, channel_cipher(seal, channel, DIRECTION_RX),
                                    &message, frame->data + WIRE_TAG_OFFSET);
    prefix.form = WIRE_PLAIN;
    prefix.channel = 0;
    prefix.counter = 0;
    memcpy(out, &prefix, sizeof prefix);
    return is_authentic;
}

/* Returns the sender's role, or NIC_ROLE_NONE to drop the frame. So do the next two. */
static enum nic_role receive_sealed(struct seal *seal,
                                    struct nic_frame *frame,
                                    struct prefix_layout prefix,
                                    uint8_t *out)
{
    struct channel *channel = channel_find(seal, prefix.channel, frame->from);
    if (UNLIKELY(channel == nullptr)) {
        channel = channel_find_elsewhere(seal, prefix.channel, frame->from);
    }
    bool has_other_port = UNLIKELY(channel == nullptr);
    if (has_other_port) {
        channel = channel_find(seal, prefix.channel, initiator_origin(seal, prefix, frame->from));
        channel = channel != nullptr && channel->reply_port == frame->from.port ? channel : nullptr;
    }
    if (UNLIKELY(channel == nullptr || channel->state < CHANNEL_UNPROVEN)) {
        seal->counters.rx_unknown_session++;
        responder_refuse(seal, frame, WIRE_REFUSED_CHANNEL);
        return NIC_ROLE_NONE;
    }
    if (UNLIKELY(!unseal(seal, channel, frame, prefix, out))) {
        /* After a restart another channel may have the number by chance. */
        seal->counters.rx_wrong_tag++;
        responder_refuse(seal, frame, WIRE_REFUSED_CHANNEL);
        return NIC_ROLE_NONE;
    }
    if (UNLIKELY(!replay_is_new(&channel->window, prefix.counter))) {
        seal->counters.rx_replayed++;
        return NIC_ROLE_NONE;
    }
    replay_accept(&channel->window, prefix.counter);
    channel_note_heard(seal, channel);
    channel->encrypts |= prefix.form == WIRE_ENCRYPTED; /* The sender's file has changed. */
    if (UNLIKELY(channel->state == CHANNEL_UNPROVEN)) {
        channel_enter(seal, channel, CHANNEL_PROVEN);
        if (channel->is_peer) {
            initiator_release(seal, channel);
            initiator_repeat_elsewhere(seal, channel);
        }
    }
    if (UNLIKELY(seal->refusal.cause != SEAL_NOT_REFUSED) &&
        seal->refusal.cause != SEAL_ROLE_TOO_LOW) {
        seal->refusal = (struct seal_refusal){0};
    }
    if (has_other_port) {
        frame->from = channel->address;
    }
    if (seal->config.node != 0) {
        seal->key_used_ns[channel->key] = seal->now_ns;
    }
    seal->counters.rx_sealed++;
    return channel->role;
}

static void note_plain_client(struct seal *seal, struct nic_address address)
{
    struct channel *channel = channel_next(seal, address, nullptr);
    while (channel != nullptr && channel->state != CHANNEL_PLAIN) {
        channel = channel_next(seal, address, channel);
    }
    channel = channel != nullptr ? channel : channel_add(seal, address, false);
    if (channel != nullptr) {
        channel->made_ns = seal->now_ns;
        channel_note_heard(seal, channel);
    }
}

static enum nic_role receive_plain(struct seal *seal,
                                   const struct nic_frame *frame,
                                   struct prefix_layout prefix,
                                   uint8_t *out)
{
    if (wire_role_of(frame->data, frame->bytes) > seal->keys.plain_role) {
        seal->counters.rx_plain_refused++;
        responder_refuse(seal, frame, WIRE_REFUSED_PLAIN);
        return NIC_ROLE_NONE;
    }
    if (prefix.kind >= WIRE_REQUEST && !wire_looks_like_client_reply(frame->data, frame->bytes)) {
        note_plain_client(seal, frame->from);
    }
    memcpy(out, frame->data, frame->bytes);
    seal->plain_sender = frame->from;
    seal->counters.rx_plain++;
    return seal->keys.plain_role;
}

/* It may replace frame->from: see initiator_origin(). */
static enum nic_role receive(struct seal *seal, struct nic_frame *frame, uint8_t *out)
{
    struct prefix_layout prefix = {0};
    if (LIKELY(frame->bytes >= FRAME_BYTES_MIN && frame->bytes <= FRAME_BYTES_MAX)) {
        memcpy(&prefix, frame->data, sizeof prefix);
    }
    if (UNLIKELY(prefix.magic != WIRE_MAGIC || prefix.version != WIRE_VERSION ||
                 prefix.cluster != seal->config.cluster || prefix.frame_bytes != frame->bytes ||
                 prefix.form > WIRE_ENCRYPTED)) {
        seal->counters.rx_malformed++;
    } else if (LIKELY(prefix.form != WIRE_PLAIN)) {
        return receive_sealed(seal, frame, prefix, out);
    } else if (prefix.kind < WIRE_HELLO || prefix.kind > WIRE_REFUSED) {
        return receive_plain(seal, frame, prefix, out);
    } else if (prefix.kind == WIRE_HELLO && frame->bytes == sizeof(struct hello_layout)) {
        responder_hello(seal, frame);
    } else if (prefix.kind == WIRE_WELCOME && frame->bytes == sizeof(struct welcome_layout)) {
        initiator_welcome(seal, frame);
    } else if (prefix.kind == WIRE_REFUSED && frame->bytes == sizeof(struct refused_layout)) {
        frame->from = initiator_origin(seal, prefix, frame->from);
        initiator_refused(seal, frame);
    } else {
        seal->counters.handshakes_invalid++;
    }
    return NIC_ROLE_NONE;
}

/* The frames of a client are mostly in one channel, and a node has few peers. */
static void
prefetch_channels(const struct seal *seal, const struct nic_frame *frames, uint32_t count)
{
    bool is_client = seal->config.node == 0;
    for (uint32_t i = 0; i < (is_client ? 1 : count); i++) {
        uint32_t number = 0;
        if (frames[i].bytes >= FRAME_BYTES_MIN) {
            memcpy(&number, frames[i].data + offsetof(struct prefix_layout, channel),
                   sizeof number);
        }
        if (is_client || number % CHANNEL_SLOTS_MAX >= seal->peer_slots) {
            channel_prefetch(seal, number);
        }
    }
    if (is_client) {
        __builtin_prefetch(seal->rx_buffers, 1);
        __builtin_prefetch(seal->rx_buffers + LINE_BYTES, 1);
    }
}

/* Receive one burst of the port, and append what it yields to the `count` frames. Returns their new
 * number. */
static uint32_t
receive_burst(struct seal *seal, struct nic_frame *frames, uint32_t count, uint32_t frames_max)
{
    struct nic_frame received[RX_BURST_MAX];
    uint32_t received_count = nic_rx_burst(seal->nic.inner, received, frames_max - count);
    if (received_count == 0) {
        seal->nic.was_cut_short = seal->nic.inner->was_cut_short;
        return count;
    }
    seal->nic.was_cut_short = !seal->nic.inner->was_drained; /* All may be refused. */
    prefetch_channels(seal, received, received_count);
    seal_begin_burst(seal);
    for (uint32_t i = 0; i < received_count; i++) {
        uint8_t *out = seal->rx_buffers + (size_t)count * FRAME_BYTES_MAX;
        enum nic_role role = receive(seal, &received[i], out);
        if (LIKELY(role != NIC_ROLE_NONE)) {
            frames[count++] = (struct nic_frame){
                .data = out,
                .bytes = received[i].bytes,
                .from = received[i].from,
                .role = role,
                .was_sealed = received[i].data[offsetof(struct prefix_layout, form)] != WIRE_PLAIN,
            };
        }
    }
    nic_rx_release(seal->nic.inner, received, received_count);
    return count;
}

static void poll_handshakes(struct seal *seal)
{
    seal_begin_burst(seal);
    if (jobs_finish(seal) || (seal->state->due_ns != 0 && seal->now_ns >= seal->state->due_ns)) {
        uint64_t answer_ns = responder_poll(seal);
        uint64_t repeat_ns = initiator_poll(seal);
        uint64_t due_ns = min_u64(answer_ns, repeat_ns);
        uint64_t job_ns = jobs_due_ns(seal);
        due_ns = min_u64(job_ns, due_ns);
        seal->state->due_ns = due_ns == UINT64_MAX ? 0 : due_ns;
    }
}

uint32_t seal_rx_burst(struct nic *nic, struct nic_frame *frames, uint32_t frames_max)
{
    struct seal *seal = to_seal(nic);
    uint32_t count = 0;
    /* A short burst must not leave frames in the port that its descriptor does not signal. The port
     * gets no new ones while it has those, so this ends. */
    do {
        count = receive_burst(seal, frames, count, frames_max);
    } while (count < frames_max && nic->inner->has_more_frames);
    nic->has_more_frames = nic->inner->has_more_frames;
    nic->link_is_down = nic->inner->link_is_down;
    if (UNLIKELY(seal->state->due_ns != 0)) {
        poll_handshakes(seal);
    }
    return count;
}
