/* replay_window.h: which counters of a channel have been accepted. All zeros is an empty window.
 *
 * The bits form a ring with one spare word, so the window moves by clearing whole words.
 */
#ifndef ENGINE_SEAL_REPLAY_WINDOW_H
#define ENGINE_SEAL_REPLAY_WINDOW_H

#include "engine/base/limits.h"

#include <stdint.h>

constexpr uint32_t REPLAY_WORDS = SEAL_WINDOW_FRAMES / 64 + 1;

struct replay_window {
    uint32_t highest;
    uint64_t words[REPLAY_WORDS];
};

static inline bool replay_is_new(const struct replay_window *window, uint32_t counter)
{
    return counter > window->highest ||
           (window->highest - counter < SEAL_WINDOW_FRAMES &&
            (window->words[counter / 64 % REPLAY_WORDS] >> counter % 64 & 1) == 0);
}

/* Call this only after the tag is verified. */
static inline void replay_accept(struct replay_window *window, uint32_t counter)
{
    if (counter > window->highest) {
        uint32_t word = window->highest / 64;
        for (uint32_t i = 0; i < REPLAY_WORDS && word < counter / 64; i++) {
            window->words[++word % REPLAY_WORDS] = 0;
        }
        window->highest = counter;
    }
    window->words[counter / 64 % REPLAY_WORDS] |= 1ull << counter % 64;
}

#endif
