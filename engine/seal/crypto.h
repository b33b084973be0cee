/* crypto.h: the functions of libsodium that the layer calls, and Noise's two ciphers on them.
 *
 * The layer loads libsodium when it first has a key. So programs link libthole as they always did,
 * and those without keys need no libsodium. Must not know frames or channels.
 */
#ifndef ENGINE_SEAL_CRYPTO_H
#define ENGINE_SEAL_CRYPTO_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/seal/bulk_aes.h"

#include <stddef.h>
#include <stdint.h>

constexpr uint32_t CRYPTO_KEY_BYTES = 32; /* Also of a hash, and of a point of X25519. */
constexpr uint32_t CRYPTO_TAG_BYTES = 16;

/* The compiler checks each pointer against the declaration in the library's header. */
#define CRYPTO_FIND(library, name) (__extension__(typeof(&(name))) dlsym(library, #name))

/* The numbers are those in a HELLO. */
enum suite { SUITE_AESGCM = 1, SUITE_CHACHAPOLY };

struct crypto_aead_aes256gcm_state_; /* NOLINT(readability-identifier-naming): libsodium's. */

/* clang-format off */
struct sodium {
    void *library;
    bool has_aes;
    int (*sha256)(uint8_t *out, const uint8_t *in, unsigned long long in_bytes);
    int (*hmac)(uint8_t *out, const uint8_t *in, unsigned long long in_bytes, const uint8_t *key);
    int (*x25519_base)(uint8_t *out, const uint8_t *secret);
    int (*x25519)(uint8_t *out, const uint8_t *secret, const uint8_t *point);
    int (*aes_expand)(struct crypto_aead_aes256gcm_state_ *state, const uint8_t *key);
    int (*aes_seal)(uint8_t *out, uint8_t *tag, unsigned long long *tag_bytes, const uint8_t *in,
                    unsigned long long in_bytes, const uint8_t *data, unsigned long long data_bytes,
                    const uint8_t *unused, const uint8_t *nonce,
                    const struct crypto_aead_aes256gcm_state_ *state);
    int (*aes_open)(uint8_t *out, uint8_t *unused, const uint8_t *in, unsigned long long in_bytes,
                    const uint8_t *tag, const uint8_t *data, unsigned long long data_bytes,
                    const uint8_t *nonce, const struct crypto_aead_aes256gcm_state_ *state);
    int (*chacha_seal)(uint8_t *out, uint8_t *tag, unsigned long long *tag_bytes, const uint8_t *in,
                       unsigned long long in_bytes, const uint8_t *data,
                       unsigned long long data_bytes, const uint8_t *unused, const uint8_t *nonce,
                       const uint8_t *key);
    int (*chacha_open)(uint8_t *out, uint8_t *unused, const uint8_t *in,
                       unsigned long long in_bytes, const uint8_t *tag, const uint8_t *data,
                       unsigned long long data_bytes, const uint8_t *nonce, const uint8_t *key);
    int (*compare_tags)(const uint8_t *a, const uint8_t *b); /* In constant time; 0: equal. */
    void (*wipe)(void *memory, size_t bytes);
    void (*wipe_stack)(size_t bytes);
    struct bulk_aes bulk;
};
/* clang-format on */

/* Returns 0, or -ENOTSUP if libsodium is not installed, or was not when this was built. */
MUST_USE int crypto_load(struct sodium *sodium, struct fault *fault);
void crypto_unload(struct sodium *sodium);

/* A key that is ready for use: expanded by the library that computes AES, or as it is. */
struct cipher {
    alignas(64) uint8_t state[BULK_AES_STATE_BYTES];
    enum suite suite;
};

/* What one tag covers: `data` stays readable, and `in` is encrypted or decrypted to `out`, which
 * may be the same bytes. No pointer is nullptr. */
struct cipher_message {
    uint64_t nonce;
    const uint8_t *data;
    const uint8_t *in;
    uint8_t *out;
    uint32_t data_bytes;
    uint32_t in_bytes;
};

void cipher_init(const struct sodium *sodium,
                 struct cipher *cipher,
                 enum suite suite,
                 const uint8_t key[CRYPTO_KEY_BYTES]);

void cipher_seal(const struct sodium *sodium,
                 const struct cipher *cipher,
                 const struct cipher_message *message,
                 uint8_t tag[CRYPTO_TAG_BYTES]);

/* False: the tag is wrong, and `out` is undefined. */
MUST_USE bool cipher_open(const struct sodium *sodium,
                          const struct cipher *cipher,
                          const struct cipher_message *message,
                          const uint8_t tag[CRYPTO_TAG_BYTES]);

#endif
