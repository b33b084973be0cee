/* fuzz_key_text.c: any text as a key file. The parser refuses it with a message that shows no
 * secret, or the keys keep their invariants, and written and parsed again they are the same. */
#include "engine/keys/key_text.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

/* No message has a number or a word with this many hexadecimal digits. */
constexpr size_t SECRET_PART_DIGITS = 8;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_keys(const struct seal_keys *keys)
{
    ASSERT(keys->count <= KEYS_MAX);
    ASSERT(!keys->sends_plain || keys->plain_role == NIC_ROLE_NODE);
    for (const struct seal_key *key = keys->keys; key < keys->keys + keys->count; key++) {
        ASSERT(key_text_is_name(key->name));
        ASSERT(key->role >= NIC_ROLE_READER && key->role <= NIC_ROLE_NODE);
    }
}

/* The parser refuses equal secrets, so this also shows that there are none. */
static void check_written(const struct seal_keys *keys)
{
    static char text[KEYS_MAX * KEY_LINE_BYTES + 64];
    static struct seal_keys again;
    char *end = text;
    for (uint32_t i = 0; i < keys->count; i++) {
        end += key_text_write(&keys->keys[i], end);
    }
    end += sprintf(end, "%s%s", keys->encrypts ? "" : "encrypt off\n",
                   keys->sends_plain ? "send plain\n" : "");
    if (keys->plain_role != NIC_ROLE_NONE) {
        end += sprintf(end, "accept plain %s\n", key_role_names[keys->plain_role]);
    }
    struct fault fault = {};
    struct config_slice written = {text, (uint32_t)(end - text)};
    int result = key_text_parse(written, "k", &again, &fault);
    ASSERT(result == 0 && again.count == keys->count && again.encrypts == keys->encrypts);
    ASSERT(again.sends_plain == keys->sends_plain && again.plain_role == keys->plain_role);
    for (uint32_t i = 0; i < keys->count; i++) {
        const struct seal_key *key = &keys->keys[i];
        ASSERT(strcmp(again.keys[i].name, key->name) == 0 && again.keys[i].role == key->role);
        ASSERT(memcmp(again.keys[i].secret, key->secret, KEY_SECRET_BYTES) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct seal_keys keys;
    struct fault fault = {};
    struct config_slice text = {(const char *)data, (uint32_t)size};
    if (key_text_parse(text, "k", &keys, &fault) == 0) {
        ASSERT(fault.code == 0);
        check_keys(&keys);
        check_written(&keys);
        return 0;
    }
    ASSERT(fault.code == FAULT_USAGE && strncmp(fault.text, "k:", 2) == 0);
    for (const char *at = fault.text; *at != '\0'; at++) {
        ASSERT(strspn(at, "0123456789abcdefABCDEF") < SECRET_PART_DIGITS);
    }
    return 0;
}
