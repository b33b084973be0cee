/* key_text.h: the text of a key file.
 *
 *     NAME ROLE SECRET      a key; the secret has 64 hexadecimal digits
 *     encrypt off           only authenticate, if the other side's file says so too
 *     encrypt               the default: encrypt all channels of these keys
 *     send plain            while keys are turned on: do not seal frames yet
 *     accept plain ROLE     a node gives this role to frames that are not sealed
 *
 * Line ends, spaces, comments and letter case are as in the configuration.
 *
 * Invariant: no message quotes a word of the text, because any word may be a misplaced secret. A
 * secret is decoded byte by byte into its place, so no copy stays on the stack or in a vector
 * register. Must not know files.
 */
#ifndef ENGINE_KEYS_KEY_TEXT_H
#define ENGINE_KEYS_KEY_TEXT_H

#include "engine/base/fault.h"
#include "engine/config/text.h"
#include "engine/seal/keys.h"

constexpr uint32_t KEY_DIGITS = 2u * KEY_SECRET_BYTES;
#define KEY_LINE_BYTES (KEY_NAME_MAX + sizeof " reader " + KEY_DIGITS + 1u)
#define KEY_NAME_FORM  "1 to 40 letters, digits or . _ - @"
#define KEY_ROLE_FORM  "reader, writer, admin or node"

/* By enum nic_role, and then nullptr. */
extern const char *const key_role_names[];

/* Fill `keys`, whose `count` may be 0, and whose `own` is 0. `source` names the text in messages.
 * Returns 0, or -EINVAL with FAULT_USAGE and the line. */
MUST_USE int key_text_parse(struct config_slice text,
                            const char *source,
                            struct seal_keys *keys,
                            struct fault *fault);

/* Write the line of a key, with its newline and without a NUL. Returns its length. */
uint32_t key_text_write(const struct seal_key *key, char line[KEY_LINE_BYTES]);

bool key_text_is_name(const char *name);

#endif
