/* floor_disk.h: durable writes without an engine: the part of the floors that uses the disk.
 *
 * File and ring work as those of storage/disks/disk_uring.c, but share no code with storage/: a
 * slow disk layer would otherwise slow the floor down too, and hide itself.
 * tests/device/test_floor_disk.py compares it with fio. One thread opens, writes and polls.
 */
#ifndef BENCH_FLOOR_FLOOR_DISK_H
#define BENCH_FLOOR_FLOOR_DISK_H

#include "engine/base/assert.h"
#include "engine/base/fault.h"
#include "engine/base/limits.h"

#include <stdint.h>

struct floor_disk;

/* Open a file whose whole length has been written before. `event` is the caller's eventfd, which
 * becomes readable when a write completes, or -1. Returns 0, or -errno with `fault` set. The caller
 * closes `*disk`. */
MUST_USE int
floor_disk_open(struct floor_disk **disk, const char *path, int event, struct fault *fault);

/* Register a buffer with the kernel, as the engine does, if the limit of locked memory allows it.
 */
void floor_disk_register(struct floor_disk *disk, void *buffer, uint32_t bytes);

/* Start a durable write behind the last one, or at the start of the file if it does not fit behind
 * it. `bytes` is a multiple of PAGE_BYTES. `buffer` is aligned to PAGE_BYTES and must not change
 * until floor_disk_poll() returns `cookie`. At most DISK_QUEUE_MAX writes are in flight. A write
 * that fails stops the program: a broken disk has no floor. */
void floor_disk_write(struct floor_disk *disk, const void *buffer, uint32_t bytes, uint64_t cookie);

/* Return the cookies of up to `cookies_max` completed writes, without blocking. */
uint32_t floor_disk_poll(struct floor_disk *disk, uint64_t *cookies, uint32_t cookies_max);

/* Sleep until one of the writes in flight has completed. There must be one. */
void floor_disk_wait(struct floor_disk *disk);

/* Wait for all writes in flight, and close. */
void floor_disk_close(struct floor_disk *disk);

#endif
