/* libsodium.c: loads libsodium. See crypto.h. */
#include "engine/seal/crypto.h"

#include "engine/base/vectors.h"

#include <dlfcn.h>
#include <errno.h>
#include <sodium.h>

static_assert(sizeof(crypto_aead_aes256gcm_state) <= sizeof((struct cipher){0}.state),
              "a cipher holds an expanded key");

static bool find_functions(struct sodium *sodium, void *library)
{
    int (*init)(void) = CRYPTO_FIND(library, sodium_init);
    int (*has_aes)(void) = CRYPTO_FIND(library, crypto_aead_aes256gcm_is_available);
    if (init == nullptr || has_aes == nullptr || init() < 0) {
        return false;
    }
    *sodium = (struct sodium){
        .library = library,
        .has_aes = has_aes() != 0,
        .sha256 = CRYPTO_FIND(library, crypto_hash_sha256),
        .hmac = CRYPTO_FIND(library, crypto_auth_hmacsha256),
        .x25519_base = CRYPTO_FIND(library, crypto_scalarmult_curve25519_base),
        .x25519 = CRYPTO_FIND(library, crypto_scalarmult_curve25519),
        .aes_expand = CRYPTO_FIND(library, crypto_aead_aes256gcm_beforenm),
        .aes_seal = CRYPTO_FIND(library, crypto_aead_aes256gcm_encrypt_detached_afternm),
        .aes_open = CRYPTO_FIND(library, crypto_aead_aes256gcm_decrypt_detached_afternm),
        .chacha_seal = CRYPTO_FIND(library, crypto_aead_chacha20poly1305_ietf_encrypt_detached),
        .chacha_open = CRYPTO_FIND(library, crypto_aead_chacha20poly1305_ietf_decrypt_detached),
        .compare_tags = CRYPTO_FIND(library, crypto_verify_16),
        .wipe = CRYPTO_FIND(library, sodium_memzero),
        .wipe_stack = CRYPTO_FIND(library, sodium_stackzero),
    };
    return sodium->sha256 && sodium->hmac && sodium->x25519_base && sodium->x25519 &&
           sodium->aes_expand && sodium->aes_seal && sodium->aes_open && sodium->chacha_seal &&
           sodium->chacha_open && sodium->compare_tags && sodium->wipe && sodium->wipe_stack;
}

int crypto_load(struct sodium *sodium, struct fault *fault)
{
    static const char names[][16] = {"libsodium.so.26", "libsodium.so.23"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        void *library = dlopen(names[i], RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
        if (library != nullptr && find_functions(sodium, library)) {
            sodium->bulk = sodium->has_aes ? bulk_aes_load() : (struct bulk_aes){0};
            vectors_clean();
            return 0;
        }
        if (library != nullptr) {
            (void)dlclose(library);
        }
    }
    fault_set(fault, FAULT_ENVIRONMENT,
              "keys need libsodium 1.0.18 or later, but neither %s nor %s can be loaded. Install "
              "it with",
              names[0], names[1]);
    fault_remedy(fault, "apt install libsodium23");
    return -ENOTSUP;
}

void crypto_unload(struct sodium *sodium)
{
    if (sodium->library != nullptr) {
        (void)dlclose(sodium->library);
    }
    *sodium = (struct sodium){0};
}
