/* send.c: seals outgoing frames. See seal.h.
 *
 * libsodium needs contiguous associated data, so each frame is copied to a buffer of the burst.
 * It keeps its division into head and body, by which the port decides what it may join.
 */
#include "engine/seal/internal.h"

/* A first frame up to this size is sealed on the stack, which many clients of a thread share. */
constexpr uint32_t STACK_FRAME_BYTES = 1536;

struct prefix_layout seal_prefix(const struct seal *seal, enum wire_seal_kind kind, uint32_t bytes)
{
    return (struct prefix_layout){.magic = WIRE_MAGIC,
                                  .version = WIRE_VERSION,
                                  .kind = (uint8_t)kind,
                                  .frame_bytes = bytes,
                                  .cluster = seal->config.cluster};
}

struct prefix_layout seal_welcome_prefix(const struct seal *seal, const struct hello_layout *hello)
{
    struct prefix_layout prefix = seal_prefix(seal, WIRE_WELCOME, sizeof(struct welcome_layout));
    prefix.to = hello->prefix.from;
    prefix.group = hello->prefix.group;
    prefix.channel = hello->prefix.channel;
    return prefix;
}

void seal_send_own(struct seal *seal, struct nic_address to, const void *frame, uint32_t bytes)
{
    struct nic_send send = {.to = to, .head = frame, .head_bytes = bytes};
    (void)nic_tx_burst(seal->nic.inner, &send, 1);
}

/* The node drops such a frame. It is sent anyway, to find out if the node has ended the channel. */
static void
check_role(struct seal *seal, const struct channel *channel, const struct nic_send *send)
{
    enum nic_role needed = wire_role_of(send->head, send->head_bytes);
    if (UNLIKELY(needed > channel->granted)) {
        seal_note_refusal(seal, SEAL_ROLE_TOO_LOW, channel->address);
        seal->refusal.granted = channel->granted;
        seal->refusal.needed = needed;
    }
}

struct nic_send
seal_frame(struct seal *seal, struct channel *channel, const struct nic_send *send, uint8_t *frame)
{
    uint32_t bytes = send->head_bytes + send->body_bytes;
    ASSERT(channel->state == CHANNEL_PROVEN);
    ASSERT(channel->tx_counter < SEAL_END_FACTOR * seal->config.renew_frames);
    ASSERT(bytes <= FRAME_BYTES_MAX);
    if (channel->granted != NIC_ROLE_NODE) {
        check_role(seal, channel, send);
    }
    memcpy(frame, send->head, send->head_bytes);
    if (send->body_bytes > 0) {
        memcpy(frame + send->head_bytes, send->body, send->body_bytes);
    }
    bool encrypts = channel->encrypts || seal->keys.encrypts;
    struct prefix_layout prefix;
    memcpy(&prefix, frame, sizeof prefix);
    prefix.form = encrypts ? WIRE_ENCRYPTED : WIRE_AUTHENTICATED;
    prefix.channel = channel->remote_number; /* The CRC would reveal 32 bits about the plaintext. */
    prefix.counter = channel->tx_counter++;
    memcpy(frame, &prefix, sizeof prefix);
    uint32_t readable_bytes = encrypts ? WIRE_HEADER_BYTES : bytes;
    struct cipher_message message = {
        .nonce = prefix.counter,
        .data = frame,
        .data_bytes = readable_bytes,
        .in = frame + readable_bytes,
        .out = frame + readable_bytes,
        .in_bytes = bytes - readable_bytes,
    };
    uint8_t tag[WIRE_TAG_BYTES];
    cipher_seal(&seal->sodium, channel_cipher(seal, channel, DIRECTION_TX), &message, tag);
    memcpy(frame + WIRE_TAG_OFFSET, tag, sizeof tag);
    seal->counters.tx_sealed++;
    struct nic_send sealed = *send;
    sealed.head = frame;
    sealed.body = send->body_bytes > 0 ? frame + send->head_bytes : nullptr;
    return sealed;
}

uint32_t seal_tx_burst(struct nic *nic, const struct nic_send *sends, uint32_t count)
{
    struct seal *seal = to_seal(nic);
    struct nic_send out[TX_BURST_MAX];
    alignas(64) uint8_t first_frame[STACK_FRAME_BYTES];
    uint32_t out_count = 0;
    uint32_t held_count = 0;
    uint32_t unsealed = 0;
    seal_begin_burst(seal);
    for (uint32_t i = 0; i < count; i++) {
        const struct nic_send *send = &sends[i];
        ASSERT(send->head_bytes >= FRAME_BYTES_MIN);
        bool is_reply = wire_looks_like_client_reply(send->head, send->head_bytes);
        struct channel *channel = channel_choose(seal, send->to, is_reply);
        bool is_plain = is_reply ? channel != nullptr && channel->state == CHANNEL_PLAIN
                                 : seal->keys.sends_plain;
        if (UNLIKELY(is_plain)) {
            seal->counters.tx_plain++;
            out[out_count++] = *send;
            continue;
        }
        if (channel != nullptr && UNLIKELY(seal->now_ns < channel->paused_until_ns)) {
            channel = nullptr;
        }
        if (LIKELY(channel != nullptr)) {
            bool fits = out_count == 0 && send->head_bytes + send->body_bytes <= sizeof first_frame;
            uint8_t *frame = fits ? first_frame : seal_tx_buffer(seal, out_count);
            out[out_count] = seal_frame(seal, channel, send, frame);
            out_count++;
        } else {
            unsealed |= 1u << i;
        }
        /* Last, because a new handshake may evict an idle channel. */
        bool is_held = !is_reply && initiator_prepare(seal, send, channel);
        held_count += channel == nullptr && is_held;
        seal->counters.tx_no_session += channel == nullptr && !is_held;
    }
    uint32_t sent = out_count > 0 ? nic_tx_burst(nic->inner, out, out_count) : 0;
    nic->tx_refused = LIKELY(sent == out_count)
                          ? 0
                          : nic_frames_before_passing(~unsealed, nic->inner->tx_refused);
    return held_count + sent;
}
