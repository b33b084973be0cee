/* no_libsodium.c: takes the place of libsodium.c in a client library that is built without it. */
#include "engine/seal/crypto.h"

#include <errno.h>

int crypto_load(struct sodium *sodium, struct fault *fault)
{
    *sodium = (struct sodium){0};
    fault_set(fault, FAULT_ENVIRONMENT,
              "this libthole was built without libsodium, so it cannot use keys. Build it again "
              "after");
    fault_remedy(fault, "apt install libsodium-dev");
    return -ENOTSUP;
}

void crypto_unload(struct sodium *sodium)
{
    (void)sodium;
}
