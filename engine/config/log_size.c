/* log_size.c: see log_size.h. */
#include "engine/config/log_size.h"

#include "engine/base/clock.h"
#include "engine/base/min_max.h"
#include "engine/base/text/units.h"
#include "storage/layout/segment.h"

/* The leader of a quiet log must fill a segment with no-ops in half of `retention_age`. A segment
 * of this many bytes for each second of the age allows it about 25 ms for a commit. */
constexpr uint32_t SEGMENT_BYTES_PER_AGE_S = 1u << 20;

static bool is_given(const struct config *config, enum config_key key)
{
    return (config->given >> key & 1) != 0;
}

/* The range of `retention`, if it is not 0. Returns false if segments of this length do not fit
 * `size`. */
static bool retention_bounds(const struct config *config, uint64_t *least, uint64_t *most)
{
    struct geometry geometry;
    if (config->size_bytes / config->segment_bytes > SEGMENTS_MAX ||
        config->size_bytes < geometry_file_bytes_min(config->segment_bytes) ||
        !geometry_fit(&geometry, config->size_bytes, config->segment_bytes, WRITE_WINDOW_BYTES)) {
        return false;
    }
    *least = config->segment_bytes;
    *most = geometry_retention_max(&geometry);
    return true;
}

/* Halve the segment for a short age, as long as `size` and `retention` allow it. */
static void fit_segment_to_age(struct config *config)
{
    uint64_t least = 0;
    uint64_t most = 0;
    uint64_t bytes_max = config->retention_age_ns / NS_PER_SEC * SEGMENT_BYTES_PER_AGE_S;
    while (bytes_max != 0 && config->segment_bytes > bytes_max) {
        config->segment_bytes /= 2;
        if (!retention_bounds(config, &least, &most) || config->retention_bytes > most) {
            config->segment_bytes *= 2;
            return;
        }
    }
}

void config_segment_choose(struct config *config)
{
    uint64_t least = 0;
    uint64_t most = 0;
    uint64_t asked = config->retention_bytes;
    uint64_t best_bytes = SEGMENT_BYTES_MIN; /* The segment that allows the longest retention. */
    uint64_t best_most = 0;
    if (is_given(config, CONFIG_KEY_SEGMENT)) {
        return;
    }
    while (config->segment_bytes < SEGMENT_BYTES_MAX &&
           config->size_bytes / config->segment_bytes > SEGMENTS_MAX) {
        config->segment_bytes *= 2;
    }
    for (; config->segment_bytes >= SEGMENT_BYTES_MIN; config->segment_bytes /= 2) {
        bool fits = retention_bounds(config, &least, &most);
        if (fits && (asked == 0 || (asked >= least && asked <= most))) {
            fit_segment_to_age(config);
            return;
        }
        if (fits && most >= least && asked > most && most > best_most) {
            best_bytes = config->segment_bytes;
            best_most = most;
        }
    }
    config->segment_bytes = best_bytes; /* config_log_size_check() refuses `size` or `retention`. */
}

uint64_t config_size_for(const struct config *config, uint64_t bytes)
{
    const uint64_t step_bytes = 1u << 20;
    bool has_segment = is_given(config, CONFIG_KEY_SEGMENT);
    uint64_t size_max = (has_segment ? config->segment_bytes : SEGMENT_BYTES_MAX) * SEGMENTS_MAX;
    uint64_t wanted = max_u64(bytes, config->retention_bytes);
    struct config tried = *config;
    tried.size_bytes = wanted / step_bytes * step_bytes;
    while (tried.size_bytes + step_bytes <= size_max) {
        uint64_t least = 0;
        uint64_t most = 0;
        tried.size_bytes += step_bytes;
        tried.segment_bytes = has_segment ? config->segment_bytes : SEGMENT_BYTES_DEFAULT;
        config_segment_choose(&tried); /* A larger log may get larger segments. */
        if (retention_bounds(&tried, &least, &most) && most >= wanted &&
            (config->retention_bytes == 0 || config->retention_bytes >= least)) {
            return tried.size_bytes;
        }
    }
    return 0;
}

/* The smallest `size` that allows a `retention` other than 0. */
static uint64_t retention_size_min(uint64_t segment_bytes)
{
    struct geometry geometry;
    uint64_t segments = SEGMENTS_MIN;
    bool valid = false;
    do {
        valid =
            geometry_init(&geometry, segments * segment_bytes, segment_bytes, WRITE_WINDOW_BYTES);
        segments++;
    } while (valid && geometry_retention_max(&geometry) < segment_bytes);
    ASSERT(valid);
    return geometry_file_bytes(&geometry);
}

/* Say why `retention` is outside of its range. */
static void
explain_retention(const struct config *config, uint64_t least, uint64_t most, struct fault *fault)
{
    char asked[UNITS_TEXT_BYTES];
    char size[UNITS_TEXT_BYTES];
    char segment[UNITS_TEXT_BYTES];
    char needed[UNITS_TEXT_BYTES];
    units_exact_size(config->retention_bytes, asked);
    units_exact_size(config->size_bytes, size);
    units_exact_size(config->segment_bytes, segment);
    if (most < least) {
        units_exact_size(retention_size_min(config->segment_bytes), needed);
        fault_set(fault, FAULT_USAGE,
                  "`retention = %s` does not fit `size = %s`: a log that is trimmed needs "
                  "three segments of %s and a reserve, so `size` must be at least %s",
                  asked, size, segment, needed);
    } else if (config->retention_bytes < least) {
        fault_set(fault, FAULT_USAGE,
                  "`retention = %s` is too small: whole segments are kept, so it must be at "
                  "least one segment, %s",
                  asked, segment);
    } else {
        fault_set(fault, FAULT_USAGE,
                  "`retention = %s` does not fit `size = %s`: two segments of %s and a "
                  "reserve must stay free, so it must be at most %s",
                  asked, size, segment, units_exact_size(most, needed));
    }
}

/* Say why segments of this length do not fit `size`. */
static void explain_size(const struct config *config, struct fault *fault)
{
    char size[UNITS_TEXT_BYTES];
    char segment[UNITS_TEXT_BYTES];
    char least[UNITS_TEXT_BYTES];
    char most[UNITS_TEXT_BYTES];
    units_exact_size(geometry_file_bytes_min(config->segment_bytes), least);
    if (!is_given(config, CONFIG_KEY_SEGMENT)) {
        fault_set(fault, FAULT_USAGE, "`size` must be at least %s", least);
        return;
    }
    fault_set(fault, FAULT_USAGE,
              "`size = %s` does not fit `segment = %s`: a log has %u to %u segments, and "
              "metadata beside them, so `size` must be %s to %s",
              units_exact_size(config->size_bytes, size),
              units_exact_size(config->segment_bytes, segment), SEGMENTS_MIN, SEGMENTS_MAX, least,
              units_exact_size(config->segment_bytes * SEGMENTS_MAX, most));
}

int config_log_size_check(const struct config *config, enum config_key *wrong, struct fault *fault)
{
    uint64_t least = 0;
    uint64_t most = 0;
    if (config->size_bytes / SEGMENT_BYTES_MAX > SEGMENTS_MAX) {
        char text[UNITS_TEXT_BYTES];
        fault_set(fault, FAULT_USAGE, "`size` must be at most %s",
                  units_exact_size(SEGMENT_BYTES_MAX * SEGMENTS_MAX, text));
        *wrong = CONFIG_KEY_SIZE;
        return fault_errno(fault);
    }
    if (!retention_bounds(config, &least, &most)) {
        explain_size(config, fault);
        *wrong = is_given(config, CONFIG_KEY_SIZE) ? CONFIG_KEY_SIZE : CONFIG_KEY_SEGMENT;
        return fault_errno(fault);
    }
    uint64_t asked = config->retention_bytes;
    if (asked != 0 && (asked < least || asked > most)) {
        explain_retention(config, least, most, fault);
        *wrong = CONFIG_KEY_RETENTION;
        return fault_errno(fault);
    }
    return 0;
}
