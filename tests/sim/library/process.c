/* process.c: see process.h. */
#define _DEFAULT_SOURCE /* MAP_ANONYMOUS */
#include "tests/sim/library/library.h"

#include "engine/base/clock.h"

#include <sys/mman.h>

/* A client has its memory and its fork mark. */
#define MAPPINGS_MAX (2 * (SIM_APPLICATIONS_MAX + LIBRARY_READERS_MAX + LIBRARY_QUERIES_MAX))

static struct {
    const uint64_t *now_ns;
    bool is_running;
    uint32_t count;
    struct {
        void *base;
        uint64_t bytes;
    } mappings[MAPPINGS_MAX];
} process;

int real_clock(clockid_t clock, struct timespec *now) __asm__("__real_clock_gettime");
int virtual_clock(clockid_t clock, struct timespec *now) __asm__("__wrap_clock_gettime");
int real_mem_open(struct mem *mem, uint64_t bytes) __asm__("__real_mem_open");
int process_mem_open(struct mem *mem, uint64_t bytes) __asm__("__wrap_mem_open");
int process_mem_open_untouched(struct mem *mem,
                               uint64_t bytes) __asm__("__wrap_mem_open_untouched");
void real_mem_close(struct mem *mem) __asm__("__real_mem_close");
void process_mem_close(struct mem *mem) __asm__("__wrap_mem_close");

int virtual_clock(clockid_t clock, struct timespec *now)
{
    if (process.now_ns == NULL || clock != CLOCK_MONOTONIC) {
        return real_clock(clock, now);
    }
    uint64_t now_ns = *process.now_ns;
    *now = (struct timespec){(time_t)(now_ns / NS_PER_SEC), (long)(now_ns % NS_PER_SEC)};
    return 0;
}

void process_set_clock(const uint64_t *now_ns)
{
    process.now_ns = now_ns;
}

void process_set_running(bool is_running)
{
    process.is_running = is_running;
}

/* The real function touches every page, which is 150 MiB for a hundred readers. */
int process_mem_open(struct mem *mem, uint64_t bytes)
{
    if (!process.is_running) {
        return real_mem_open(mem, bytes);
    }
    ASSERT(process.count < MAPPINGS_MAX);
    bytes = (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    void *base = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    ASSERT(base != MAP_FAILED);
    (void)madvise(base, bytes, MADV_NOHUGEPAGE);
    process.mappings[process.count].base = base;
    process.mappings[process.count++].bytes = bytes;
    mem_init(mem, base, bytes);
    return 0;
}

int process_mem_open_untouched(struct mem *mem, uint64_t bytes)
{
    return process_mem_open(mem, bytes);
}

static void unmap(uint32_t slot)
{
    int result = munmap(process.mappings[slot].base, process.mappings[slot].bytes);
    ASSERT(result == 0);
    process.mappings[slot] = process.mappings[--process.count];
}

void process_mem_close(struct mem *mem)
{
    const void *base = mem->base;
    real_mem_close(mem);
    for (uint32_t end = process.count; end > 0; end--) {
        if (process.mappings[end - 1].base == base) {
            unmap(end - 1);
            return;
        }
    }
}

uint32_t process_kill(void)
{
    uint32_t count = process.count;
    while (process.count > 0) {
        unmap(0);
    }
    process.is_running = false;
    return count;
}
