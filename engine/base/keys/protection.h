/* protection.h: what a log requires of the key file of its node, as a set of bits.
 *
 * A node only adds bits to its superblock, and does not start without keys once PROTECTION_KEYS is
 * there. Only `thole key forget` removes bits.
 */
#ifndef ENGINE_BASE_KEYS_PROTECTION_H
#define ENGINE_BASE_KEYS_PROTECTION_H

#include <stdint.h>

constexpr uint32_t PROTECTION_KEYS = 1;
/* Versions up to 0.9.0 set it together with PROTECTION_KEYS, and only they act on it. */
constexpr uint32_t PROTECTION_ENCRYPTION = 2;
constexpr uint32_t PROTECTION_ALL = PROTECTION_KEYS | PROTECTION_ENCRYPTION;

#endif
