/* prng.h: a seeded random number generator (xoshiro256**, seeded by splitmix64).
 *
 * Source: Blackman and Vigna, "Scrambled linear pseudorandom number generators" (2021).
 */
#ifndef ENGINE_BASE_PRNG_H
#define ENGINE_BASE_PRNG_H

#include <stdint.h>

struct prng {
    uint64_t state[4];
};

void prng_init(struct prng *prng, uint64_t seed);
uint64_t prng_next(struct prng *prng);

/* The seed after which prng_next() first returns this number. */
uint64_t prng_seed_of(uint64_t first);

/* A uniform number in [0, bound); bound > 0. */
uint64_t prng_below(struct prng *prng, uint64_t bound);

/* A uniform number in [low, high]. */
uint64_t prng_between(struct prng *prng, uint64_t low, uint64_t high);

/* True with a probability of parts_per_million / 1000000. */
bool prng_chance(struct prng *prng, uint32_t parts_per_million);

#endif
