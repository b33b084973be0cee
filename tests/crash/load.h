/* load.h: reads the input files of the replay; ends the program if that fails. */
#ifndef TESTS_CRASH_LOAD_H
#define TESTS_CRASH_LOAD_H

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

[[noreturn]] static inline void replay_fail(const char *what, const char *path)
{
    fprintf(stderr, "replay: %s: %s\n", what, path);
    exit(3);
}

/* Returns the bytes of a file; the caller owns them. */
static inline void *file_load(const char *path, uint64_t *byte_count)
{
    FILE *file = fopen(path, "rb");
    long end = file != nullptr && fseek(file, 0, SEEK_END) == 0 ? ftell(file) : 0;
    void *bytes = end > 0 ? malloc((size_t)end) : nullptr;
    if (bytes == nullptr || fseek(file, 0, SEEK_SET) != 0 ||
        fread(bytes, 1, (size_t)end, file) != (size_t)end) {
        replay_fail("cannot read", path);
    }
    (void)fclose(file);
    *byte_count = (uint64_t)end;
    return bytes;
}

#endif
