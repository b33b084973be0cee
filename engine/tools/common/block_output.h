/* block_output.h: writes a long stream of bytes in blocks, and sums up their CRC.
 *
 * A file's full blocks bypass the page cache, and a thread of the disk layer writes them while the
 * caller fills the next. The last block, and all blocks of a pipe, are plain writes. Nothing is
 * durable before the caller's fsync(). Must not know what the bytes mean.
 */
#ifndef ENGINE_TOOLS_COMMON_BLOCK_OUTPUT_H
#define ENGINE_TOOLS_COMMON_BLOCK_OUTPUT_H

#include "engine/base/mem.h"
#include "storage/disk.h"

#include <string.h>

constexpr uint32_t BLOCK_OUTPUT_BYTES = WRITE_BYTES_MAX;
constexpr uint32_t BLOCK_OUTPUT_BLOCKS = 4;

/* After a failed write `error` is its errno, and nothing more is written. */
struct block_output {
    int fd; /* Borrowed. */
    int error;
    bool is_file;
    bool has_written;
    uint8_t *blocks;
    uint8_t *block; /* The current one, ... */
    uint8_t *at;    /* ... its free part, ... */
    uint8_t *end;
    uint64_t offset; /* ... and its place in the stream. */
    uint32_t crc;    /* Of the stream before it. */
    struct mem mem;
    struct disk *disk; /* nullptr: the writes are plain. */
};

/* Begin to write an empty regular file. Returns 0 or -ENOMEM. */
MUST_USE int block_output_open_file(struct block_output *output, int fd);

/* The same for any descriptor. It gets nothing before the output has `held_bytes`, or ends. */
MUST_USE int block_output_open_stream(struct block_output *output, int fd, uint64_t held_bytes);

/* Returns the place of the next bytes, or nullptr if they do not fit the current block. */
static inline uint8_t *block_output_take(struct block_output *output, size_t count)
{
    if (UNLIKELY(count > (size_t)(output->end - output->at))) {
        return nullptr;
    }
    output->at += count;
    return output->at - count;
}

void block_output_put(struct block_output *output, const void *bytes, size_t count);

/* The CRC-32C of all bytes so far. */
uint32_t block_output_crc(const struct block_output *output);

/* Write all bytes so far, and await the writes. Later ones are plain. Returns 0 or -errno. */
int block_output_flush(struct block_output *output);

/* Replace the first bytes of a file. The CRC stays as it is. */
void block_output_rewrite(struct block_output *output, const void *bytes, size_t count);

/* Discard all bytes. False: that is impossible, as when a stream has got some. */
MUST_USE bool block_output_rewind(struct block_output *output);

/* It discards what was not flushed, and leaves the descriptor open. It may be called again. */
void block_output_close(struct block_output *output);

#endif
