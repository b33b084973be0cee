/* denial.c: see denial.h. */
#include "engine/keys/denial.h"

#include "engine/keys/key_text.h"

#include <string.h>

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

#define MISSING "missing key: the nodes require a key for this request, but "
#define REMEDY  "Set " KEYS_VARIABLE " to a file from `thole key add NAME ROLE`"

/* The client has sent plain frames. Its file shows why. */
static void explain_plain(struct key_choice keys, struct fault *fault)
{
    const char *remark = key_file_variable_remark();
    struct key_file file;
    struct fault cause = {0};
    if (keys.path == nullptr) {
        fault_set(fault, FAULT_DENIED, MISSING "%s%s",
                  keys.origin == KEY_ORIGIN_OFF
                      ? "`" CONFIG_KEYS_OFF "` turns the keys of this client off"
                      : "this client has none, and no " CONFIG_KEYS_DEFAULT
                        " beside a configuration",
                  remark[0] != '\0' ? remark : ". " REMEDY);
        return;
    }
    int result = key_file_open(&file, keys.path, KEY_HOLDER_CLIENT, &cause);
    bool sends_plain = result == 0 && file.keys->sends_plain;
    key_file_close(&file);
    if (sends_plain) {
        fault_set(fault, FAULT_DENIED, MISSING "%.200s says `send plain`. Remove that line%s",
                  keys.path, remark);
    } else if (result == 0) {
        fault_set(fault, FAULT_DENIED,
                  MISSING "they refused this client before it had the key of %.200s. Open a new "
                          "client",
                  keys.path);
    } else if (key_file_try(keys.path) != 0) {
        fault_set(fault, FAULT_DENIED, MISSING "this client cannot read %.200s: %s%s", keys.path,
                  strerror(-result), remark[0] != '\0' ? remark : ". " REMEDY);
    } else {
        fault_set(fault, FAULT_DENIED, "missing key: %s", cause.text);
    }
}

void denial_explain(const struct denial *denial, struct key_choice keys, struct fault *fault)
{
    const struct seal_refusal *refusal = &denial->refusal;
    const char *path = keys.path;
    const char *key = path == nullptr ? "the key of this client" : "the first key of ";
    switch (refusal->cause) {
    case SEAL_NOT_REFUSED:
        ASSERT(false);
        break;
    case SEAL_KEY_REQUIRED:
        explain_plain(keys, fault);
        break;
    case SEAL_UNKNOWN_KEY:
        fault_set(fault, FAULT_DENIED,
                  "unknown key: the nodes do not know %s%.200s. Add its line to the key file of "
                  "every node, or use a key that they have%s",
                  key, path == nullptr ? "" : path, key_file_variable_remark());
        break;
    case SEAL_ROLE_TOO_LOW:
        fault_set(fault, FAULT_DENIED,
                  "role too low: this request needs the role %s, but the nodes give %s%.200s the "
                  "role %s. Use another key%s",
                  key_role_names[refusal->needed], key, path == nullptr ? "" : path,
                  key_role_names[refusal->granted], key_file_variable_remark());
        break;
    }
}
