/* bulk_aes.h: AES-256-GCM from intel-ipsec-mb.
 *
 * That library encrypts a frame in half the time of libsodium 1.0.18, and authenticates one
 * in two thirds. It exists only for x86, and is optional: both produce the same bytes. Must not
 * know frames or channels.
 */
#ifndef ENGINE_SEAL_BULK_AES_H
#define ENGINE_SEAL_BULK_AES_H

#include <stdint.h>

constexpr uint32_t BULK_AES_STATE_BYTES = 1280; /* Version 2 needs this many, and 1.3 needs 1024. */

struct gcm_key_data;
struct gcm_context_data;

/* clang-format off */
typedef void bulk_aes_function(const struct gcm_key_data *key, struct gcm_context_data *context,
                               uint8_t *out, const uint8_t *in, uint64_t in_bytes,
                               const uint8_t *nonce, const uint8_t *data, uint64_t data_bytes,
                               uint8_t *tag, uint64_t tag_bytes);
/* clang-format on */

/* Room for a struct gcm_context_data. */
struct bulk_aes_context {
    alignas(16) uint8_t bytes[128];
};

struct bulk_aes {
    void (*expand)(const void *key, struct gcm_key_data *state); /* nullptr: not available. */
    bulk_aes_function *encrypt;
    bulk_aes_function *decrypt; /* It only computes the tag, which the caller must compare. */
};

/* Call this only on a CPU with AES instructions. The library stays loaded. Returns zeros unless the
 * installed version is that of the build. */
struct bulk_aes bulk_aes_load(void);

/* The Debian package of the library that this build loads, or nullptr if it loads none. */
const char *bulk_aes_package(void);

#endif
