/* replay.c: runs a fuzz target without libFuzzer, on saved inputs and on seeded mutations of them.
 *
 *     replay_NAME [--rounds N] [--seed N] FILE...
 *
 * A FILE that ends with .txt is a corpus (corpus.py), and any other is one input.
 *
 * So every compiler and every test run covers the corpus. The same seed gives the same mutations.
 */
#include "engine/base/assert.h"
#include "engine/base/prng.h"

#include <limits.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint32_t INPUT_BYTES_MAX = 1u << 20;
constexpr uint32_t ROUNDS_DEFAULT = 2000;
constexpr uint32_t CHANGES_MAX = 4;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size);
[[gnu::weak]] int LLVMFuzzerInitialize(int *argc, char ***argv);
[[gnu::weak]] size_t
LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned int seed);

static struct prng prng;
static uint8_t input[INPUT_BYTES_MAX];
static uint8_t mutated[INPUT_BYTES_MAX];
static uint64_t rounds = ROUNDS_DEFAULT;
static uint64_t inputs;

/* Replaces libFuzzer's mutator: change, remove or repeat a few bytes. */
size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size)
{
    uint64_t changes = prng_between(&prng, 1, CHANGES_MAX);
    for (uint64_t i = 0; i < changes && size > 0; i++) {
        uint64_t at = prng_below(&prng, size);
        switch (prng_below(&prng, 8)) {
        case 0:
            size = at;
            break;
        case 1:
            if (size * 2 - at <= max_size) {
                memmove(data + size, data + at, size - at);
                size = size * 2 - at;
            }
            break;
        case 2:
            data[at] ^= (uint8_t)(1u << prng_below(&prng, 8));
            break;
        case 3:
            data[at] = prng_chance(&prng, 500000) ? 0 : 0xff;
            break;
        default:
            data[at] = (uint8_t)prng_next(&prng);
            break;
        }
    }
    return size;
}

static void replay_input(size_t size)
{
    inputs++;
    LLVMFuzzerTestOneInput(input, size);
    for (uint64_t round = 0; round < rounds; round++) {
        memcpy(mutated, input, size);
        size_t bytes = size;
        unsigned int seed = (unsigned int)prng_next(&prng);
        if (LLVMFuzzerCustomMutator != nullptr) {
            bytes = LLVMFuzzerCustomMutator(mutated, bytes, sizeof mutated, seed);
        } else {
            bytes = LLVMFuzzerMutate(mutated, bytes, sizeof mutated);
        }
        LLVMFuzzerTestOneInput(mutated, bytes);
    }
}

/* Replay one line of a corpus. Returns false if it is not NAME:HEX. */
static bool replay_line(const char *line)
{
    const char *digits = strchr(line, ':');
    if (digits == nullptr) {
        return false;
    }
    digits++;
    size_t size = strspn(digits, "0123456789abcdef") / 2;
    if (size > sizeof input || strchr("\r\n", digits[2 * size]) == nullptr) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        char pair[] = {digits[2 * i], digits[2 * i + 1], '\0'};
        input[i] = (uint8_t)strtoul(pair, nullptr, 16);
    }
    replay_input(size);
    return true;
}

static bool replay_corpus(FILE *file, const char *path)
{
    static char line[NAME_MAX + 2 * INPUT_BYTES_MAX + sizeof ":\r\n"];
    for (uint32_t number = 1; fgets(line, sizeof line, file) != nullptr; number++) {
        if (!replay_line(line)) {
            fprintf(stderr, "%s:%u: expected NAME:HEX with at most %u bytes\n", path, number,
                    INPUT_BYTES_MAX);
            return false;
        }
    }
    return true;
}

static bool replay_file(const char *path)
{
    FILE *file = fopen(path, "re");
    if (file == nullptr) {
        perror(path);
        return false;
    }
    const char *ending = strrchr(path, '.');
    bool complete = true;
    if (ending != nullptr && strcmp(ending, ".txt") == 0) {
        complete = replay_corpus(file, path);
    } else {
        replay_input(fread(input, 1, sizeof input, file));
    }
    if (ferror(file) != 0) {
        fprintf(stderr, "%s: cannot read it as a file\n", path);
        complete = false;
    }
    fclose(file);
    return complete;
}

int main(int argc, char **argv)
{
    uint64_t seed = 1;
    bool complete = true;
    int first = 1;
    for (; first + 1 < argc && strncmp(argv[first], "--", 2) == 0; first += 2) {
        uint64_t value = strtoull(argv[first + 1], nullptr, 10);
        if (strcmp(argv[first], "--rounds") == 0) {
            rounds = value;
        } else if (strcmp(argv[first], "--seed") == 0) {
            seed = value;
        } else {
            fprintf(stderr, "unknown flag %s\n", argv[first]);
            return 2;
        }
    }
    prng_init(&prng, seed);
    if (LLVMFuzzerInitialize != nullptr) {
        (void)LLVMFuzzerInitialize(&argc, &argv);
    }
    for (int i = first; i < argc; i++) {
        complete = replay_file(argv[i]) && complete;
    }
    printf("seed %llu: %llu inputs, %llu mutations of each\n", (unsigned long long)seed,
           (unsigned long long)inputs, (unsigned long long)rounds);
    return complete && inputs > 0 ? 0 : 1;
}
