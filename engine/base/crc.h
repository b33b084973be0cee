/* crc.h: CRC-32C (Castagnoli), as in iSCSI and ext4. The CRC of "123456789" is 0xe3069283.
 *
 * ISA-L computes it; crc32c() adds the initial and final inversion, which ISA-L leaves out.
 */
#ifndef ENGINE_BASE_CRC_H
#define ENGINE_BASE_CRC_H

#include <stdint.h>

/* The CRC-32C of `count` bytes. `seed` is 0, or the CRC of the bytes before them: the CRC of a
 * followed by b is crc32c(crc32c(0, a, a_bytes), b, b_bytes). */
uint32_t crc32c(uint32_t seed, const void *bytes, uint64_t count);

#define CRC_ZEROS_LIMIT 4096u

/* The same as crc32c() of `count` zero bytes, without reading any. `count` is below the limit. */
uint32_t crc32c_zeros(uint32_t seed, uint32_t count);

#endif
