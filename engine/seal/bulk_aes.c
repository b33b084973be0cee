/* bulk_aes.c: loads intel-ipsec-mb. See bulk_aes.h. */
#include "engine/seal/bulk_aes.h"

#include "engine/seal/crypto.h"

#include <dlfcn.h>
#include <intel-ipsec-mb.h>

#define LIBRARY_NAME (IMB_VERSION_NUM < 0x20000 ? "libIPSec_MB.so.1" : "libIPSec_MB.so.2")

static_assert(sizeof(struct gcm_key_data) <= BULK_AES_STATE_BYTES, "a cipher holds the key");
static_assert(sizeof(struct gcm_context_data) <= sizeof(struct bulk_aes_context), "it has room");

/* The manager has the functions for this CPU. Its layout may change with each minor version. */
static struct bulk_aes find_functions(void *library)
{
    unsigned (*version)(void) = CRYPTO_FIND(library, imb_get_version);
    IMB_MGR *(*allocate)(uint64_t) = CRYPTO_FIND(library, alloc_mb_mgr);
    void (*init)(IMB_MGR *, IMB_ARCH *) = CRYPTO_FIND(library, init_mb_mgr_auto);
    void (*release)(IMB_MGR *) = CRYPTO_FIND(library, free_mb_mgr);
    struct bulk_aes found = {0};
    bool fits = version && allocate && init && release && version() >> 8 == IMB_VERSION_NUM >> 8;
    IMB_MGR *manager = fits ? allocate(0) : nullptr;
    if (manager == nullptr) {
        return found;
    }
    IMB_ARCH architecture = IMB_ARCH_NONE;
    init(manager, &architecture);
    if (architecture >= IMB_ARCH_SSE && manager->imb_errno == 0) {
        found = (struct bulk_aes){manager->gcm256_pre, manager->gcm256_enc, manager->gcm256_dec};
    }
    release(manager);
    return found;
}

struct bulk_aes bulk_aes_load(void)
{
    struct bulk_aes found = {0};
    void *library = dlopen(LIBRARY_NAME, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    if (library != nullptr) {
        found = find_functions(library);
        (void)dlclose(library);
    }
    return found;
}

const char *bulk_aes_package(void)
{
    return IMB_VERSION_NUM < 0x20000 ? "libipsec-mb1" : "libipsec-mb2";
}
