/* disk_fixture.c: see disk_fixture.h. */
#define _GNU_SOURCE
#include "tests/device/disk_fixture.h"

#include "storage/disks/disk_memory.h"
#include "storage/disks/disk_posix.h"
#include "tests/support/cmocka.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

char folder[256];
char path[320];
struct mem mem;
uint8_t *pages;

const enum kind file_kinds[] = {KIND_POSIX, KIND_URING};

int disk_open(struct disk **disk, enum kind kind, enum disk_access access, struct fault *fault)
{
    if (kind == KIND_POSIX) {
        struct disk_posix_config config = {.path = path, .access = access};
        return disk_posix_open(disk, &mem, &config, fault);
    }
    if (disk_uring_is_denied(fault)) {
        print_message("skipped: io_uring is denied here\n");
        (void)unlink(path);
        skip();
    }
    struct disk_uring_config config = {
        .path = path,
        .access = access,
        .region = kind == KIND_URING ? mem.base : nullptr,
        .region_bytes = mem.bytes,
    };
    return disk_uring_open(disk, &mem, &config, fault);
}

struct disk *disk_create(enum kind kind)
{
    assert_int_equal(mem_open(&mem, REGION_BYTES), 0);
    pages = mem_alloc(&mem, "pages", 2 * PAGES, PAGE_BYTES, PAGE_BYTES);
    if (kind == KIND_MEMORY) {
        return disk_memory_open(&mem, DISK_BYTES);
    }
    struct fault fault = {0};
    (void)unlink(path);
    if (disk_file_create(path, DISK_BYTES, &fault) != 0) {
        fail_msg("%s", fault.text);
    }
    struct disk *disk = nullptr;
    if (disk_open(&disk, kind, DISK_ACCESS_WRITE, &fault) != 0) {
        fail_msg("%s", fault.text);
    }
    assert_true(disk->durable);
    assert_int_equal(disk->posix, kind == KIND_POSIX);
    return disk;
}

void disk_remove(struct disk *disk)
{
    disk_close(disk);
    mem_close(&mem);
    (void)unlink(path);
}

bool folder_make(void)
{
    const char *base = getenv("THOLE_TEST_DIR");
    (void)snprintf(folder, sizeof(folder), "%s/test_disk_XXXXXX", base == nullptr ? "." : base);
    if (mkdtemp(folder) == nullptr) {
        print_message("skipped: cannot make a folder at %s\n", folder);
        return false;
    }
    (void)snprintf(path, sizeof(path), "%s/log", folder);
    struct fault fault = {0};
    if (disk_file_create(path, DISK_BYTES, &fault) != 0) {
        print_message("skipped: %s (set THOLE_TEST_DIR)\n", fault.text);
        (void)rmdir(folder);
        return false;
    }
    return true;
}
