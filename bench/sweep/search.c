/* search.c: see search.h. */
#include "bench/sweep/search.h"

#include "engine/base/assert.h"
#include "engine/base/min_max.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

/* Failed rates above a passed one that end the doubling. */
constexpr uint32_t FAILED_ABOVE_MAX = 2;
constexpr uint32_t HALVED_RATIO_MAX = 8; /* To the first rate, or to a lower one that overloads. */
constexpr uint32_t DOUBLINGS_GUESSED = 3;

static bool exceeds_capacity(const struct search *search, const struct search_rate *rate)
{
    return search->capacity_per_s != 0 && rate->per_s > search->capacity_per_s;
}

static bool has_passed(const struct search *search, const struct search_rate *rate)
{
    return rate->met >= search->config.met_runs && !exceeds_capacity(search, rate);
}

static bool has_failed(const struct search *search, const struct search_rate *rate)
{
    return rate->missed >= SEARCH_MISSES || exceeds_capacity(search, rate);
}

static bool overloads(const struct search_rate *rate)
{
    return rate->overloaded >= SEARCH_MISSES;
}

struct search_state search_state(const struct search *search)
{
    struct search_state state = {.lowest = search->rates[0], .highest = search->rates[0]};
    const struct search_rate *end = search->rates + search->count;
    for (const struct search_rate *rate = search->rates; rate < end; rate++) {
        state.lowest = rate->per_s < state.lowest.per_s ? *rate : state.lowest;
        state.highest = rate->per_s > state.highest.per_s ? *rate : state.highest;
        if (has_passed(search, rate) && rate->per_s > state.passed_per_s) {
            state.passed_per_s = rate->per_s;
        }
    }
    for (const struct search_rate *rate = search->rates; rate < end; rate++) {
        if (has_failed(search, rate) && rate->per_s > state.passed_per_s) {
            bool is_lowest = state.failed_count++ == 0 || rate->per_s < state.failed_per_s;
            state.failed_per_s = is_lowest ? rate->per_s : state.failed_per_s;
        }
    }
    return state;
}

static bool doubles(const struct search *search, const struct search_state *state)
{
    return state->highest.per_s < search->config.max_per_s && !overloads(&state->highest) &&
           (state->passed_per_s == 0 || state->failed_count < FAILED_ABOVE_MAX);
}

/* No rate has passed: return a lower one, or 0. */
static uint64_t halve(const struct search *search, uint64_t lowest)
{
    const struct search_config *config = &search->config;
    uint64_t start = config->first_per_s;
    for (const struct search_rate *rate = search->rates; rate < search->rates + search->count;
         rate++) {
        start = overloads(rate) && rate->per_s < start ? rate->per_s : start;
    }
    if (lowest <= config->min_per_s || lowest * HALVED_RATIO_MAX <= start) {
        return 0;
    }
    return max_u64(lowest / 2, config->min_per_s);
}

/* Return a rate between the passed and the failed one, or 0 if they are close enough. */
static uint64_t bisect(const struct search_config *config, const struct search_state *state)
{
    uint64_t low = state->passed_per_s;
    uint64_t high = state->failed_per_s;
    if ((double)high <= (double)low * (1 + config->precision) || high == low + 1) {
        return 0;
    }
    uint64_t middle = low + (high - low) / 2;
    uint64_t step = 1;
    while (middle / step >= 1000) {
        step *= 10;
    }
    uint64_t rounded = (middle + step / 2) / step * step;
    return rounded > low && rounded < high ? rounded : middle;
}

uint64_t search_next(const struct search *search)
{
    const struct search_config *config = &search->config;
    if (search->count == 0) {
        return config->first_per_s;
    }
    const struct search_rate *last = &search->rates[search->count - 1];
    if (!has_passed(search, last) && !has_failed(search, last)) {
        return last->per_s;
    }
    struct search_state state = search_state(search);
    if (doubles(search, &state)) {
        uint64_t doubled = 2 * state.highest.per_s;
        return min_u64(doubled, config->max_per_s);
    }
    return state.passed_per_s == 0 ? halve(search, state.lowest.per_s) : bisect(config, &state);
}

static bool overloads_above(const struct search *search, uint64_t per_s)
{
    for (uint32_t i = 0; i < search->count; i++) {
        const struct search_rate *rate = &search->rates[i];
        if (overloads(rate) && rate->starved < rate->overloaded && rate->per_s > per_s) {
            return true;
        }
    }
    return false;
}

void search_record(struct search *search, enum search_outcome outcome, double achieved_per_s)
{
    uint64_t per_s = search_next(search);
    ASSERT(per_s != 0);
    if (search->count == 0 || search->rates[search->count - 1].per_s != per_s) {
        ASSERT(search->count < SEARCH_RATES_MAX);
        search->rates[search->count++] = (struct search_rate){.per_s = per_s};
    }
    struct search_rate *rate = &search->rates[search->count - 1];
    rate->met += outcome == SEARCH_MET;
    rate->missed += outcome != SEARCH_MET;
    rate->overloaded += outcome == SEARCH_OVERLOADED || outcome == SEARCH_STARVED;
    rate->starved += outcome == SEARCH_STARVED;
    if (achieved_per_s > (double)search->achieved_per_s) {
        search->achieved_per_s = (uint64_t)achieved_per_s;
    }
    uint64_t passed_per_s = search_state(search).passed_per_s;
    if (search_next(search) == 0 && passed_per_s > search->achieved_per_s &&
        overloads_above(search, passed_per_s)) {
        search->capacity_per_s = search->achieved_per_s;
    }
}

const char *search_rate_text(uint64_t per_s, char text[UNITS_TEXT_BYTES])
{
    if (per_s == UNITS_RATE_MAX) {
        (void)snprintf(text, UNITS_TEXT_BYTES, "max");
    } else if (per_s >= 1000000 && per_s % 10000 == 0) {
        (void)snprintf(text, UNITS_TEXT_BYTES, "%gM", (double)per_s / 1e6);
    } else if (per_s >= 1000 && per_s < 1000000 && per_s % 10 == 0) {
        (void)snprintf(text, UNITS_TEXT_BYTES, "%gk", (double)per_s / 1e3);
    } else {
        (void)snprintf(text, UNITS_TEXT_BYTES, "%" PRIu64, per_s);
    }
    return text;
}

uint32_t search_runs_left(const struct search *search)
{
    if (search_next(search) == 0) {
        return 0;
    }
    struct search_state state = search_state(search);
    bool is_bracketed = state.passed_per_s != 0 && state.failed_per_s != 0;
    double gap = is_bracketed ? (double)state.failed_per_s / (double)state.passed_per_s - 1 : 1;
    double rates = fmax(1, ceil(log2(gap / search->config.precision)));
    rates += is_bracketed ? doubles(search, &state) : DOUBLINGS_GUESSED;
    /* About half of the rates pass. */
    return (uint32_t)ceil(rates * (search->config.met_runs + SEARCH_MISSES) / 2);
}
