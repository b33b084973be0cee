/* disk_fixture.h: a disk of any kind. Its file is in a new folder below THOLE_TEST_DIR, or below
 * the current folder. If that filesystem cannot hold a log, a test exits with 77. */
#ifndef TESTS_DEVICE_DISK_FIXTURE_H
#define TESTS_DEVICE_DISK_FIXTURE_H

#include "engine/base/limits.h"
#include "engine/base/mem.h"
#include "storage/disks/disk_uring.h"

constexpr uint32_t PAGES = 256;
constexpr uint32_t DISK_BYTES = PAGES * PAGE_BYTES;
constexpr uint32_t REGION_BYTES = 4u * DISK_BYTES;
constexpr int SKIPPED = 77;

extern char folder[256];
extern char path[320];
extern struct mem mem;
extern uint8_t *pages; /* Two images of the disk. */

enum kind { KIND_MEMORY, KIND_URING, KIND_URING_UNREGISTERED, KIND_POSIX };

extern const enum kind file_kinds[];

constexpr uint32_t FILE_KINDS = 2;

int disk_open(struct disk **disk, enum kind kind, enum disk_access access, struct fault *fault);

struct disk *disk_create(enum kind kind);

void disk_remove(struct disk *disk);

bool folder_make(void);

#endif
