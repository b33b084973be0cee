/* block_output.c: see block_output.h.
 *
 * Invariant: the disk has the blocks just before the current one, and completes them in order. Each
 * block of a file has its place in memory by its offset.
 */
#define _GNU_SOURCE /* O_DIRECT */
#include "engine/tools/common/block_output.h"

#include "engine/base/crc.h"
#include "engine/base/min_max.h"
#include "storage/disks/disk_posix.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static uint8_t *block_at(const struct block_output *output, uint64_t offset)
{
    return output->blocks +
           (output->is_file ? offset % (BLOCK_OUTPUT_BLOCKS * BLOCK_OUTPUT_BYTES) : 0);
}

static void begin_block(struct block_output *output, uint64_t offset)
{
    output->offset = offset;
    output->block = block_at(output, offset - offset % BLOCK_OUTPUT_BYTES);
    output->at = output->block;
    output->end = output->block + BLOCK_OUTPUT_BYTES;
}

static int open_with(struct block_output *output, int fd, bool is_file, uint64_t bytes)
{
    *output = (struct block_output){.fd = fd, .is_file = is_file};
    if (mem_open_untouched(&output->mem, bytes + disk_posix_memory_bytes() + 4 * PAGE_BYTES) != 0) {
        return -ENOMEM;
    }
    output->blocks = mem_alloc(&output->mem, "blocks", 1, bytes, PAGE_BYTES);
    begin_block(output, 0);
    return 0;
}

int block_output_open_file(struct block_output *output, int fd)
{
    return open_with(output, fd, true, BLOCK_OUTPUT_BLOCKS * BLOCK_OUTPUT_BYTES);
}

int block_output_open_stream(struct block_output *output, int fd, uint64_t held_bytes)
{
    held_bytes = max_u64(held_bytes, BLOCK_OUTPUT_BYTES);
    int result = open_with(output, fd, false, held_bytes);
    if (result == 0) {
        output->end = output->block + held_bytes;
    }
    return result;
}

/* A filesystem without direct I/O refuses the flag. The thread then writes to the page cache. */
static void set_direct(const struct block_output *output, bool is_direct)
{
    const int flags = fcntl(output->fd, F_GETFL);
    (void)fcntl(output->fd, F_SETFL, is_direct ? flags | O_DIRECT : flags & ~O_DIRECT);
}

static void
write_plainly(struct block_output *output, const uint8_t *bytes, size_t count, uint64_t offset)
{
    for (size_t done = 0; done < count && output->error == 0;) {
        const ssize_t written =
            output->is_file ? pwrite(output->fd, bytes + done, count - done, (off_t)(offset + done))
                            : write(output->fd, bytes + done, count - done);
        if (written > 0) {
            done += (size_t)written;
        } else if (written == 0 || errno != EINTR) {
            output->error = written == 0 ? EIO : errno;
        }
    }
}

/* A direct write that meets the end of the space, or a limit on the file's size, is only short or
 * invalid. A plain one names the cause. */
static void await_block(struct block_output *output)
{
    const uint64_t offset = output->offset - output->disk->in_flight * (uint64_t)BLOCK_OUTPUT_BYTES;
    if (disk_await(output->disk, offset) != 0) {
        set_direct(output, false);
        write_plainly(output, block_at(output, offset), BLOCK_OUTPUT_BYTES, offset);
    }
}

static void await_all(struct block_output *output)
{
    while (output->disk != nullptr && output->disk->in_flight > 0) {
        await_block(output);
    }
}

/* A short file never gets a thread. Nor does any file if the process may have no further one. */
static void write_block(struct block_output *output, bool is_last)
{
    const size_t bytes = (size_t)(output->at - output->block);
    output->crc = block_output_crc(output);
    if (output->is_file && !output->has_written && !is_last &&
        disk_posix_borrow(&output->disk, &output->mem, output->fd, &(struct fault){}) == 0) {
        set_direct(output, true);
    }
    output->has_written = true;
    if (output->disk == nullptr) {
        write_plainly(output, output->block, bytes, output->offset);
    } else if (output->error == 0) {
        const struct disk_io io = {DISK_WRITE, BLOCK_OUTPUT_BYTES, output->offset, output->block,
                                   output->offset};
        const uint32_t accepted = disk_submit(output->disk, &io, 1);
        ASSERT(accepted == 1);
    } else {
        await_all(output);
    }
    begin_block(output, output->offset + bytes);
    if (output->disk != nullptr && output->disk->in_flight == BLOCK_OUTPUT_BLOCKS) {
        await_block(output);
    }
}

void block_output_put(struct block_output *output, const void *bytes, size_t count)
{
    for (size_t done = 0; done < count;) {
        if (output->at == output->end) {
            write_block(output, false);
        }
        const size_t part = min_u64(count - done, (size_t)(output->end - output->at));
        memcpy(block_output_take(output, part), (const uint8_t *)bytes + done, part);
        done += part;
    }
}

uint32_t block_output_crc(const struct block_output *output)
{
    return crc32c(output->crc, output->block, (size_t)(output->at - output->block));
}

static void close_disk(struct block_output *output)
{
    if (output->disk != nullptr) {
        await_all(output);
        disk_close(output->disk);
        output->disk = nullptr;
        set_direct(output, false);
    }
}

int block_output_flush(struct block_output *output)
{
    close_disk(output);
    write_block(output, true);
    return -output->error;
}

void block_output_rewrite(struct block_output *output, const void *bytes, size_t count)
{
    ASSERT(output->is_file);
    (void)block_output_flush(output);
    write_plainly(output, bytes, count, 0);
}

bool block_output_rewind(struct block_output *output)
{
    await_all(output);
    if (output->error != 0 ||
        (output->is_file ? ftruncate(output->fd, 0) != 0 : output->has_written)) {
        return false;
    }
    if (output->is_file) {
        begin_block(output, 0);
    }
    output->at = output->block;
    output->crc = 0;
    return true;
}

void block_output_close(struct block_output *output)
{
    if (output->blocks != nullptr) {
        close_disk(output);
        mem_close(&output->mem);
        output->blocks = nullptr;
    }
}
