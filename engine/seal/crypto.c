/* crypto.c: see crypto.h. */
#include "engine/seal/crypto.h"

#include "engine/base/vectors.h"

#include <string.h>

constexpr uint32_t NONCE_BYTES = 12;

/* Noise: four zeros, then the counter; big endian for AESGCM and little endian for ChaChaPoly. */
static void nonce_write(enum suite suite, uint64_t counter, uint8_t nonce[NONCE_BYTES])
{
    uint64_t ordered = suite == SUITE_AESGCM ? __builtin_bswap64(counter) : counter;
    memset(nonce, 0, NONCE_BYTES - sizeof ordered);
    memcpy(nonce + NONCE_BYTES - sizeof ordered, &ordered, sizeof ordered);
}

static bool is_bulk(const struct sodium *sodium, const struct cipher *cipher)
{
    return cipher->suite == SUITE_AESGCM && sodium->bulk.expand != nullptr;
}

void cipher_init(const struct sodium *sodium,
                 struct cipher *cipher,
                 enum suite suite,
                 const uint8_t key[CRYPTO_KEY_BYTES])
{
    cipher->suite = suite;
    if (is_bulk(sodium, cipher)) {
        sodium->bulk.expand(key, (void *)cipher->state);
    } else if (suite == SUITE_AESGCM) {
        ASSERT(sodium->has_aes);
        int result = sodium->aes_expand((void *)cipher->state, key);
        ASSERT(result == 0);
    } else {
        memcpy(cipher->state, key, CRYPTO_KEY_BYTES);
    }
    vectors_clean();
}

static void run_bulk(bulk_aes_function *function,
                     const struct cipher *cipher,
                     const struct cipher_message *message,
                     uint8_t tag[CRYPTO_TAG_BYTES])
{
    struct bulk_aes_context context;
    uint8_t nonce[NONCE_BYTES];
    nonce_write(cipher->suite, message->nonce, nonce);
    function((const void *)cipher->state, (void *)&context, message->out, message->in,
             message->in_bytes, nonce, message->data, message->data_bytes, tag, CRYPTO_TAG_BYTES);
    vectors_clean();
}

void cipher_seal(const struct sodium *sodium,
                 const struct cipher *cipher,
                 const struct cipher_message *message,
                 uint8_t tag[CRYPTO_TAG_BYTES])
{
    if (is_bulk(sodium, cipher)) {
        run_bulk(sodium->bulk.encrypt, cipher, message, tag);
        return;
    }
    uint8_t nonce[NONCE_BYTES];
    nonce_write(cipher->suite, message->nonce, nonce);
    const void *key = cipher->state;
    int result =
        cipher->suite == SUITE_AESGCM
            ? sodium->aes_seal(message->out, tag, nullptr, message->in, message->in_bytes,
                               message->data, message->data_bytes, nullptr, nonce, key)
            : sodium->chacha_seal(message->out, tag, nullptr, message->in, message->in_bytes,
                                  message->data, message->data_bytes, nullptr, nonce, key);
    vectors_clean();
    ASSERT(result == 0);
}

bool cipher_open(const struct sodium *sodium,
                 const struct cipher *cipher,
                 const struct cipher_message *message,
                 const uint8_t tag[CRYPTO_TAG_BYTES])
{
    if (is_bulk(sodium, cipher)) {
        uint8_t computed[CRYPTO_TAG_BYTES] = {(uint8_t)~tag[0]}; /* Wrong, unless it is written. */
        run_bulk(sodium->bulk.decrypt, cipher, message, computed);
        return sodium->compare_tags(computed, tag) == 0;
    }
    uint8_t nonce[NONCE_BYTES];
    nonce_write(cipher->suite, message->nonce, nonce);
    const void *key = cipher->state;
    int result = cipher->suite == SUITE_AESGCM
                     ? sodium->aes_open(message->out, nullptr, message->in, message->in_bytes, tag,
                                        message->data, message->data_bytes, nonce, key)
                     : sodium->chacha_open(message->out, nullptr, message->in, message->in_bytes,
                                           tag, message->data, message->data_bytes, nonce, key);
    vectors_clean();
    return result == 0;
}
