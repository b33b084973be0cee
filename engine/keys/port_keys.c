/* port_keys.c: see port_keys.h. */
#include "engine/keys/port_keys.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/seal/crypto.h"

int port_keys_set(struct nic **nic,
                  const struct seal_keys *keys,
                  struct port_owner owner,
                  struct fault *fault)
{
    if (seal_is_layer(*nic)) {
        seal_set_keys(*nic, keys);
        return 0;
    }
    if (owner.node == 0 && keys->sends_plain) {
        return 0;
    }
    const struct seal_config config = {.keys = keys,
                                       .cluster = owner.cluster,
                                       .node = owner.node,
                                       .is_untouched = owner.is_untouched};
    return seal_open(nic, &config, fault);
}

int port_keys_load(struct nic **nic, const char *path, struct port_owner owner, struct fault *fault)
{
    if (path == nullptr) {
        return 0;
    }
    struct key_file file;
    enum key_holder holder = owner.node == 0 ? KEY_HOLDER_CLIENT : KEY_HOLDER_NODE;
    int result = key_file_open(&file, path, holder, fault);
    if (result == 0) {
        result = port_keys_set(nic, file.keys, owner, fault);
        key_file_close(&file);
    }
    return result;
}

bool port_keys_reload(struct nic **nic, const char *path, struct port_owner owner, uint64_t *stamp)
{
    uint64_t before = *stamp;
    struct fault ignored = {0}; /* The nodes go on refusing the old key, and the client says so. */
    *stamp = key_file_stamp(path);
    return *stamp != before && port_keys_load(nic, path, owner, &ignored) == 0;
}

uint64_t port_keys_deadline_ns(const struct nic *nic, uint64_t now_ns, uint64_t deadline_ns)
{
    uint64_t own_ns = seal_deadline_ns(nic);
    if (LIKELY(own_ns == UINT64_MAX)) {
        return deadline_ns;
    }
    uint64_t real_ns = clock_now_ns();
    own_ns = now_ns + (own_ns > real_ns ? own_ns - real_ns : 0);
    return min_u64(own_ns, deadline_ns);
}

const char *port_keys_mode(const struct nic *nic)
{
    if (!seal_is_layer(nic) || seal_facts(nic).sends_plain) {
        return "plain";
    }
    return seal_facts(nic).encrypts ? "encrypted" : "authenticated";
}

struct aes_survey port_keys_survey_aes(void)
{
    struct aes_survey found = {.package = bulk_aes_package()};
    struct sodium sodium;
    struct fault ignored = {0}; /* port_keys_load() reports it. */
    if (crypto_load(&sodium, &ignored) == 0) {
        found.has_aes = sodium.has_aes;
        found.has_bulk_aes = sodium.bulk.expand != nullptr;
        crypto_unload(&sodium);
    }
    return found;
}
