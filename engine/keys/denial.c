/* denial.c: see denial.h. */
#include "engine/keys/denial.h"

#include "engine/keys/key_file.h"
#include "engine/keys/key_text.h"

bool denial_poll(struct denial *denial,
                 const struct nic *nic,
                 const struct wire_counters *counters,
                 uint64_t now_ns)
{
    struct seal_refusal latest = {.cause = SEAL_KEY_REQUIRED};
    uint64_t mark = counters->key_required;
    if (seal_is_layer(nic)) {
        latest = seal_refusal(nic);
        mark = latest.cause == SEAL_NOT_REFUSED ? denial->mark : latest.latest_ns;
    }
    if (LIKELY(mark == denial->mark)) {
        return false;
    }
    const struct seal_refusal *before = &denial->refusal;
    bool continues = before->cause == latest.cause && now_ns - before->latest_ns <= DENIAL_GAP_NS;
    latest.since_ns = continues ? before->since_ns : now_ns;
    latest.latest_ns = now_ns;
    *denial = (struct denial){latest, mark};
    return true;
}

void denial_explain(const struct denial *denial, const char *path, struct fault *fault)
{
    const struct seal_refusal *refusal = &denial->refusal;
    const char *key = path == NULL ? "the key of this client" : "the first key of ";
    switch (refusal->cause) {
    case SEAL_NOT_REFUSED:
        ASSERT(false);
        break;
    case SEAL_KEY_REQUIRED:
        if (path != NULL) {
            fault_set(fault, FAULT_DENIED,
                      "missing key: the nodes refuse plain frames, but %.200s says `send plain`. "
                      "Remove that line",
                      path);
            break;
        }
        fault_set(fault, FAULT_DENIED,
                  "missing key: the nodes require a key for this request, and this client has "
                  "none. Name its key file with " KEYS_VARIABLE ", or with `keys` in [cluster]");
        break;
    case SEAL_UNKNOWN_KEY:
        fault_set(fault, FAULT_DENIED,
                  "unknown key: the nodes do not know %s%.200s. Add its line to the key file of "
                  "every node, or use a key that they have",
                  key, path == NULL ? "" : path);
        break;
    case SEAL_ROLE_TOO_LOW:
        fault_set(fault, FAULT_DENIED,
                  "role too low: this request needs the role %s, but the nodes give %s%.200s the "
                  "role %s. Use another key",
                  key_role_names[refusal->needed], key, path == NULL ? "" : path,
                  key_role_names[refusal->granted]);
        break;
    }
}
