/* measurement.c: see measurement.h. */
#include "bench/sweep/measurement.h"

#include <math.h>

#define OVERLOADED_SHARE 0.9 /* Of the offered rate. */
#define FULL_SHARE       0.7 /* Of the window. A median is often below the mean. */

static double number(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    return json_is_number(value) ? json_number_value(value) : (double)NAN;
}

bool measurement_read(struct measurement *measurement, json_t *result, bool strict)
{
    const json_t *response = json_object_get(json_object_get(result, "latency_ns"), "response");
    if (!json_is_object(response) || !json_is_boolean(json_object_get(result, "valid"))) {
        return false;
    }
    *measurement = (struct measurement){
        .result = result,
        .invalid = json_string_value(json_array_get(json_object_get(result, "invalid_reasons"), 0)),
        .untrusted = json_string_value(json_object_get(result, "latency_why")),
    };
    if (strict && measurement->invalid == NULL) {
        measurement->invalid = measurement->untrusted;
    }
    double *figures = measurement->figures;
    for (uint32_t i = 0; i < FIGURE_LATENCIES; i++) {
        figures[i] = metric_value(&figure_latencies[i], result);
    }
    figures[FIGURE_FLOOR] = json_is_false(json_object_get(result, "floor_valid"))
                                ? (double)NAN
                                : number(json_object_get(result, "floors_ns"), "commit_p50");
    figures[FIGURE_ACHIEVED] = number(result, "achieved_per_s");
    measurement->is_overloaded =
        json_is_true(json_object_get(result, "backlog_grows")) ||
        figures[FIGURE_ACHIEVED] < OVERLOADED_SHARE * number(result, "offered_per_s");
    measurement->service_ns =
        number(json_object_get(json_object_get(result, "latency_ns"), "service"), "p50");
    double window = json_number_value(measurement_config(measurement, "outstanding")) *
                    measurement_groups(measurement);
    measurement->fills_window = /* By Little's law. */
        figures[FIGURE_ACHIEVED] * measurement->service_ns / 1e9 > FULL_SHARE * window;

    json_t *refused = json_object_get(json_object_get(result, "counts"), "refused");
    for (void *at = json_object_iter(refused); at != NULL;
         at = json_object_iter_next(refused, at)) {
        measurement->refused += (uint64_t)json_integer_value(json_object_iter_value(at));
    }
    measurement->has_bad_records = metrics_show_bad_records(result);
    measurement->is_generator_limited = json_is_true(json_object_get(result, "generator_limited"));
    return true;
}

json_t *measurement_config(const struct measurement *measurement, const char *key)
{
    return json_object_get(json_object_get(measurement->result, "config"), key);
}

uint32_t measurement_groups(const struct measurement *measurement)
{
    json_int_t count = json_integer_value(measurement_config(measurement, "groups"));
    return count > 0 ? (uint32_t)count : 1;
}
