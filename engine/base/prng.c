/* prng.c: see prng.h.
 *
 * Source: Blackman and Vigna, "Scrambled linear pseudorandom number generators" (2021); bounded
 * numbers by Lemire, "Fast random integer generation in an interval" (2019).
 */
#include "engine/base/prng.h"

#include "engine/base/assert.h"

constexpr uint32_t CHANCE_PARTS = 1'000'000;
constexpr uint64_t SPLITMIX_STEP = 0x9e3779b97f4a7c15;
constexpr uint64_t SPLITMIX_FIRST = 0xbf58476d1ce4e5b9;
constexpr uint64_t SPLITMIX_SECOND = 0x94d049bb133111eb;

__extension__ typedef unsigned __int128 uint128;

static uint64_t rotate_left(uint64_t value, unsigned bits)
{
    return (value << bits) | (value >> (64 - bits));
}

static uint64_t splitmix64(uint64_t *state)
{
    *state += SPLITMIX_STEP;
    uint64_t mixed = *state;
    mixed = (mixed ^ (mixed >> 30)) * SPLITMIX_FIRST;
    mixed = (mixed ^ (mixed >> 27)) * SPLITMIX_SECOND;
    return mixed ^ (mixed >> 31);
}

void prng_init(struct prng *prng, uint64_t seed)
{
    /* A state of zeros would stay zero, but four consecutive outputs of splitmix64 never are. */
    uint64_t state = seed;
    for (unsigned i = 0; i < 4; i++) {
        prng->state[i] = splitmix64(&state);
    }
    ASSERT((prng->state[0] | prng->state[1] | prng->state[2] | prng->state[3]) != 0);
}

uint64_t prng_next(struct prng *prng)
{
    uint64_t *state = prng->state;
    uint64_t result = rotate_left(state[1] * 5, 7) * 9;
    uint64_t shifted = state[1] << 17;
    state[2] ^= state[0];
    state[3] ^= state[1];
    state[1] ^= state[2];
    state[0] ^= state[3];
    state[2] ^= shifted;
    state[3] = rotate_left(state[3], 45);
    return result;
}

/* The inverse of an odd number modulo 2^64. Each of Newton's steps doubles the correct bits. */
static uint64_t invert(uint64_t odd)
{
    uint64_t inverse = odd;
    for (unsigned bits = 3; bits < 64; bits *= 2) {
        inverse *= 2 - odd * inverse;
    }
    return inverse;
}

/* Undo `value ^= value >> bits`, for at least 22 bits. */
static uint64_t unshift(uint64_t value, unsigned bits)
{
    return value ^ (value >> bits) ^ (value >> 2 * bits);
}

/* The first number depends only on the second output of splitmix64. */
uint64_t prng_seed_of(uint64_t first)
{
    uint64_t mixed = rotate_left(first * invert(9), 64 - 7) * invert(5);
    mixed = unshift(mixed, 31) * invert(SPLITMIX_SECOND);
    mixed = unshift(mixed, 27) * invert(SPLITMIX_FIRST);
    return unshift(mixed, 30) - 2 * SPLITMIX_STEP;
}

uint64_t prng_below(struct prng *prng, uint64_t bound)
{
    ASSERT(bound > 0);
    uint128 product = (uint128)prng_next(prng) * bound;
    if ((uint64_t)product < bound) {
        /* Draw again if the lower half is below 2^64 mod bound, because some results would be more
         * likely otherwise. Each draw ends the loop with a probability of at least one half. */
        uint64_t biased = (0 - bound) % bound;
        while ((uint64_t)product < biased) {
            product = (uint128)prng_next(prng) * bound;
        }
    }
    uint64_t result = (uint64_t)(product >> 64);
    ASSERT(result < bound);
    return result;
}

uint64_t prng_between(struct prng *prng, uint64_t low, uint64_t high)
{
    ASSERT(low <= high);
    uint64_t distance = high - low;
    return distance == UINT64_MAX ? prng_next(prng) : low + prng_below(prng, distance + 1);
}

bool prng_chance(struct prng *prng, uint32_t parts_per_million)
{
    ASSERT(parts_per_million <= CHANCE_PARTS);
    return prng_below(prng, CHANCE_PARTS) < parts_per_million;
}
