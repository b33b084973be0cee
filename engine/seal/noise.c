/* noise.c: see noise.h. Each key of a handshake protects one payload, so its nonce is 0. */
#include "engine/seal/noise.h"

#include <string.h>

constexpr uint32_t OUTPUTS_MAX = 3;

static void
mix_hash(const struct sodium *sodium, struct noise *noise, const void *data, uint32_t bytes)
{
    uint8_t input[CRYPTO_KEY_BYTES + NOISE_HASHED_BYTES_MAX];
    ASSERT(bytes <= NOISE_HASHED_BYTES_MAX);
    memcpy(input, noise->hash, CRYPTO_KEY_BYTES);
    memcpy(input + CRYPTO_KEY_BYTES, data, bytes);
    (void)sodium->sha256(noise->hash, input, CRYPTO_KEY_BYTES + bytes);
    sodium->wipe(input, sizeof input);
}

/* `material` is a key, or nullptr for none. An output may be `chaining_key`; a nullptr ends them.
 */
static void hkdf(const struct sodium *sodium,
                 const uint8_t *chaining_key,
                 const uint8_t *material,
                 uint8_t *const outputs[OUTPUTS_MAX])
{
    uint8_t key[CRYPTO_KEY_BYTES];
    uint8_t input[CRYPTO_KEY_BYTES + 1] = {0}; /* The previous output, and a count. */
    (void)sodium->hmac(key, material != nullptr ? material : input,
                       material != nullptr ? CRYPTO_KEY_BYTES : 0, chaining_key);
    for (uint32_t i = 0; i < OUTPUTS_MAX && outputs[i] != nullptr; i++) {
        uint32_t skipped = i == 0 ? CRYPTO_KEY_BYTES : 0;
        input[CRYPTO_KEY_BYTES] = (uint8_t)(i + 1);
        (void)sodium->hmac(outputs[i], input + skipped, sizeof input - skipped, key);
        memcpy(input, outputs[i], CRYPTO_KEY_BYTES);
    }
    sodium->wipe(key, sizeof key);
    sodium->wipe(input, sizeof input);
}

static void mix_key(const struct sodium *sodium, struct noise *noise, const uint8_t *material)
{
    hkdf(sodium, noise->chaining_key, material,
         (uint8_t *const[]){noise->chaining_key, noise->key, nullptr});
}

/* The Noise token `e`, as it is in a handshake with a psk. */
static void mix_ephemeral(const struct sodium *sodium, struct noise *noise, const uint8_t *point)
{
    mix_hash(sodium, noise, point, CRYPTO_KEY_BYTES);
    mix_key(sodium, noise, point);
}

static void write_ephemeral(const struct sodium *sodium, struct noise *noise, uint8_t *message)
{
    int result = sodium->x25519_base(message, noise->secret);
    ASSERT(result == 0);
    mix_ephemeral(sodium, noise, message);
}

static void read_ephemeral(const struct sodium *sodium, struct noise *noise, const uint8_t *message)
{
    memcpy(noise->remote, message, CRYPTO_KEY_BYTES);
    mix_ephemeral(sodium, noise, message);
}

/* The Noise token `ee`. */
static bool mix_shared(const struct sodium *sodium, struct noise *noise)
{
    uint8_t shared[CRYPTO_KEY_BYTES];
    if (sodium->x25519(shared, noise->secret, noise->remote) != 0) {
        return false;
    }
    mix_key(sodium, noise, shared);
    sodium->wipe(shared, sizeof shared);
    return true;
}

static void encrypt_and_hash(const struct sodium *sodium,
                             struct noise *noise,
                             const uint8_t *payload,
                             uint32_t bytes,
                             uint8_t *out)
{
    struct cipher cipher;
    struct cipher_message message = {0, noise->hash, payload, out, CRYPTO_KEY_BYTES, bytes};
    cipher_init(sodium, &cipher, noise->suite, noise->key);
    cipher_seal(sodium, &cipher, &message, out + bytes);
    sodium->wipe(&cipher, sizeof cipher);
    mix_hash(sodium, noise, out, bytes + CRYPTO_TAG_BYTES);
}

static bool decrypt_and_hash(const struct sodium *sodium,
                             struct noise *noise,
                             const uint8_t *in,
                             uint32_t bytes,
                             void *payload)
{
    struct cipher cipher;
    struct cipher_message message = {0, noise->hash, in, payload, CRYPTO_KEY_BYTES, bytes};
    cipher_init(sodium, &cipher, noise->suite, noise->key);
    bool is_authentic = cipher_open(sodium, &cipher, &message, in + bytes);
    sodium->wipe(&cipher, sizeof cipher);
    mix_hash(sodium, noise, in, bytes + CRYPTO_TAG_BYTES);
    return is_authentic;
}

void noise_init(const struct sodium *sodium,
                struct noise *noise,
                enum suite suite,
                const uint8_t psk[CRYPTO_KEY_BYTES],
                const void *prologue)
{
    static const uint8_t aes[] = "Noise_NNpsk0_25519_AESGCM_SHA256";
    static const uint8_t chacha[] = "Noise_NNpsk0_25519_ChaChaPoly_SHA256";
    static_assert(sizeof aes - 1 == CRYPTO_KEY_BYTES, "only a longer name is hashed");
    *noise = (struct noise){.suite = suite};
    if (suite == SUITE_AESGCM) {
        memcpy(noise->hash, aes, CRYPTO_KEY_BYTES);
    } else {
        (void)sodium->sha256(noise->hash, chacha, sizeof chacha - 1);
    }
    memcpy(noise->chaining_key, noise->hash, CRYPTO_KEY_BYTES);
    mix_hash(sodium, noise, prologue, NOISE_PROLOGUE_BYTES);
    uint8_t hashed[CRYPTO_KEY_BYTES];
    hkdf(sodium, noise->chaining_key, psk,
         (uint8_t *const[]){noise->chaining_key, hashed, noise->key});
    mix_hash(sodium, noise, hashed, sizeof hashed);
    sodium->wipe(hashed, sizeof hashed);
}

void noise_write_first(const struct sodium *sodium, struct noise *noise, uint8_t *message)
{
    write_ephemeral(sodium, noise, message);
    encrypt_and_hash(sodium, noise, message, 0, message + CRYPTO_KEY_BYTES);
}

bool noise_read_first(const struct sodium *sodium, struct noise *noise, const uint8_t *message)
{
    uint8_t no_payload[1];
    read_ephemeral(sodium, noise, message);
    return decrypt_and_hash(sodium, noise, message + CRYPTO_KEY_BYTES, 0, no_payload);
}

bool noise_write_second(const struct sodium *sodium,
                        struct noise *noise,
                        const void *payload,
                        uint32_t payload_bytes,
                        uint8_t *message)
{
    write_ephemeral(sodium, noise, message);
    if (!mix_shared(sodium, noise)) {
        return false;
    }
    encrypt_and_hash(sodium, noise, payload, payload_bytes, message + CRYPTO_KEY_BYTES);
    return true;
}

bool noise_read_second(const struct sodium *sodium,
                       struct noise *noise,
                       const uint8_t *message,
                       uint32_t payload_bytes,
                       void *payload)
{
    read_ephemeral(sodium, noise, message);
    return mix_shared(sodium, noise) &&
           decrypt_and_hash(sodium, noise, message + CRYPTO_KEY_BYTES, payload_bytes, payload);
}

void noise_split(const struct sodium *sodium,
                 const struct noise *noise,
                 uint8_t initiator[CRYPTO_KEY_BYTES],
                 uint8_t responder[CRYPTO_KEY_BYTES])
{
    hkdf(sodium, noise->chaining_key, nullptr, (uint8_t *const[]){initiator, responder, nullptr});
}
