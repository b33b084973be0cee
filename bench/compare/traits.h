/* traits.h: what a run was, in words: its system, its load, and the circumstances.
 *
 * Runs with the same system and the same load are repetitions of each other. Circumstances, such as
 * the machine, do not separate runs, but a note names those that differ.
 */
#ifndef BENCH_COMPARE_TRAITS_H
#define BENCH_COMPARE_TRAITS_H

#include <jansson.h>
#include <stdint.h>

enum trait {
    /* The system. */
    TRAIT_NAME,
    TRAIT_TARGET,
    TRAIT_NET,
    TRAIT_MTU,
    TRAIT_FRAMES,
    TRAIT_CLIENT,
    TRAIT_DURABILITY,
    TRAIT_SLOW_DISKS,
    TRAIT_POSIX_DISKS,
    /* The load. */
    TRAIT_LOOP,
    TRAIT_WRITERS,
    TRAIT_SIZE,
    TRAIT_NODES,
    TRAIT_GROUPS,
    TRAIT_READERS,
    /* The circumstances. */
    TRAIT_VERSION,
    TRAIT_SETTINGS,
    TRAIT_NODE_SETTINGS,
    TRAIT_NODE_IDLE,
    TRAIT_IDLE,
    TRAIT_DURATION,
    TRAIT_OUTSTANDING_MAX,
    TRAIT_VERIFIER,
    TRAIT_CPU,
    TRAIT_CPU_COUNT,
    TRAIT_KERNEL,
    TRAIT_FILESYSTEM,
    TRAIT_DEVICE,
    TRAIT_BUILD_TYPE,
    TRAIT_NODE_MACHINES,
    TRAIT_COUNT
};

static_assert(TRAIT_COUNT <= 32, "a set of traits is one word");

/* Sets of traits, one bit for each. */
constexpr uint32_t TRAITS_SYSTEM = (1u << TRAIT_LOOP) - 1;
constexpr uint32_t TRAITS_LOAD = (1u << TRAIT_VERSION) - (1u << TRAIT_LOOP);

struct traits {
    json_t *texts[TRAIT_COUNT]; /* Printable strings; empty if the result does not say. */
    json_t *settings; /* Of TRAIT_NODE_SETTINGS, which has no text: the known values, by key. */
};

/* `result` has passed the checks of saved_runs.c. */
void traits_init(struct traits *traits, const json_t *result);
void traits_fini(struct traits *traits);

const char *traits_text(const struct traits *traits, enum trait trait);

/* Returns a string for a note on a difference: what `own` has in this trait, and `other` has not.
 */
json_t *traits_contrast(const struct traits *own, const struct traits *other, enum trait trait);

/* Add a sentence to the array for each burden that only one of the runs has: a NIC where the other
 * has UDP on loopback, and keys. */
void traits_note_unfair(const struct traits *a, const struct traits *b, json_t *notes);

/* The name of a trait in messages, such as "the machine's CPU". */
const char *traits_title(enum trait trait);

/* The set of the traits in which two runs differ. */
uint32_t traits_differing(const struct traits *a, const struct traits *b);

/* Returns a string with the texts of a set of traits, joined by commas. */
json_t *traits_join(const struct traits *traits, uint32_t set);

#endif
