/* noise.h: the handshakes Noise_NNpsk0_25519_AESGCM_SHA256 and its ChaChaPoly twin, unchanged.
 *
 *     -> psk, e
 *     <- e, ee
 *
 * Source: Perrin, "The Noise Protocol Framework", revision 34, whose names the code keeps. The
 * caller passes in the random bytes, and wipes the state. Must not know frames or channels.
 */
#ifndef ENGINE_SEAL_NOISE_H
#define ENGINE_SEAL_NOISE_H

#include "engine/seal/crypto.h"

constexpr uint32_t NOISE_PROLOGUE_BYTES = 56;
constexpr uint32_t NOISE_HASHED_BYTES_MAX = 64; /* Of a prologue, and of a payload with its tag. */

struct noise {
    enum suite suite;
    uint8_t hash[CRYPTO_KEY_BYTES];
    uint8_t chaining_key[CRYPTO_KEY_BYTES];
    uint8_t key[CRYPTO_KEY_BYTES];
    uint8_t secret[CRYPTO_KEY_BYTES]; /* The own ephemeral key. The caller sets it to write. */
    uint8_t remote[CRYPTO_KEY_BYTES]; /* The other side's, public. */
};

/* Initialize, and process the Noise token `psk`. */
void noise_init(const struct sodium *sodium,
                struct noise *noise,
                enum suite suite,
                const uint8_t psk[CRYPTO_KEY_BYTES],
                const void *prologue);

/* The first message has no payload. */
void noise_write_first(const struct sodium *sodium, struct noise *noise, uint8_t *message);
MUST_USE bool
noise_read_first(const struct sodium *sodium, struct noise *noise, const uint8_t *message);

/* Both fail for an ephemeral key of low order. A state is useless after a failure. */
MUST_USE bool noise_write_second(const struct sodium *sodium,
                                 struct noise *noise,
                                 const void *payload,
                                 uint32_t payload_bytes,
                                 uint8_t *message);
MUST_USE bool noise_read_second(const struct sodium *sodium,
                                struct noise *noise,
                                const uint8_t *message,
                                uint32_t payload_bytes,
                                void *payload);

/* The keys with which the initiator and the responder send. */
void noise_split(const struct sodium *sodium,
                 const struct noise *noise,
                 uint8_t initiator[CRYPTO_KEY_BYTES],
                 uint8_t responder[CRYPTO_KEY_BYTES]);

#endif
