/* key_file.h: finds and reads a key file, for a node or a client.
 *
 * Invariant: the text and the secrets are only in memory that no core dump contains, and no message
 * shows one. Must not know ports or commands.
 */
#ifndef ENGINE_KEYS_KEY_FILE_H
#define ENGINE_KEYS_KEY_FILE_H

#include "engine/base/fault.h"
#include "engine/base/keys/protection.h"
#include "engine/base/mem.h"
#include "engine/config/config.h"
#include "engine/seal/keys.h"

#define KEYS_VARIABLE "THOLE_KEYS"
constexpr uint32_t KEY_FILE_BYTES_MAX = 65536;

/* Whose keys these are. That decides which key must exist, and begins handshakes. */
enum key_holder {
    KEY_HOLDER_NONE,   /* The file may have no key at all. */
    KEY_HOLDER_CLIENT, /* The first key. */
    KEY_HOLDER_NODE,   /* The first key with the role node. */
};

struct key_file {
    struct mem mem;
    struct seal_keys *keys; /* nullptr: the file is not open. */
    char *text;
    uint32_t text_bytes;
    uint64_t stamp; /* key_file_stamp() of what was read. */
};

enum key_origin : uint8_t {
    KEY_ORIGIN_DEFAULT, /* Neither THOLE_KEYS nor `[cluster] keys` is set. */
    KEY_ORIGIN_NAMED,
    KEY_ORIGIN_OFF, /* The one that counts says `none`. */
};

struct key_choice {
    enum key_origin origin;
    const char *path; /* nullptr: keys are off, or the default has no folder to be in. */
};

/* What THOLE_KEYS says, else `[cluster] keys`, else the default. `config` may be nullptr. */
struct key_choice key_file_choose(const struct config *config);

/* The path of that choice. */
const char *key_file_path(const struct config *config);

/* Why the process cannot open this file, as an errno; or 0. */
int key_file_try(const char *path);

/* The file that a client begins with; nullptr: it sends plain frames. It does so also if the
 * default file is missing or denied, because its nodes may have no keys, or accept plain frames. */
const char *key_file_client_path(const struct config *config);

/* Whether a node with this configuration has neither a key file nor `none`. */
bool key_file_is_lacking(const struct config *config);

/* A sentence that begins with ". ", if this process ignores a THOLE_KEYS that is set; or "". */
const char *key_file_variable_remark(void);

/* Read and check a file. One that all users can read or write is refused. Returns 0, or -errno with
 * the fault set and nothing open. */
MUST_USE int
key_file_open(struct key_file *file, const char *path, enum key_holder holder, struct fault *fault);

/* The same for a text that a program passes to the library. */
MUST_USE int key_file_open_text(struct key_file *file, const char *text, struct fault *fault);

/* Wipe the secrets. A file that is not open is ignored. */
void key_file_close(struct key_file *file);

/* What the logs of a node with this file remember. That is nothing while any sender can act as a
 * node, so that the operator can still return from the first steps of turning keys on. */
uint32_t key_file_required_protection(const struct key_file *file);

/* The same for a new log, from the file of key_file_path(). A file that a node cannot use still
 * shows that the node is meant to have keys, but a missing default file does not. */
uint32_t key_file_initial_protection(const struct config *config);

/* Explain why a node without keys does not start on a log that requires them. */
void key_file_fault_protection(const char *config_path, uint32_t node, struct fault *fault);

/* A number that changes when the file is written, replaced, removed or gets other rights. It is 0
 * for a `path` of nullptr. */
uint64_t key_file_stamp(const char *path);

#endif
