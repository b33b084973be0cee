/* measurement.c: see measurement.h. */
#include "bench/sweep/measurement.h"

#include "bench/sweep/search.h"

#include <math.h>
#include <string.h>

/* Of two service times, from which the longer one includes a queue. */
constexpr double QUEUED_RATIO = 1.1;
constexpr double OVERLOADED_SHARE = 0.9; /* Of the offered rate. */
constexpr double FULL_SHARE = 0.7;       /* Of the window. A median is often below the mean. */

static double number(const json_t *object, const char *keys)
{
    const json_t *value = input_at(object, keys);
    return json_is_number(value) ? json_number_value(value) : (double)NAN;
}

bool measurement_read(struct measurement *measurement, json_t *result, bool strict)
{
    const json_t *response = input_at(result, "latency_ns.response");
    if (!json_is_object(response) || !json_is_boolean(input_at(result, "valid"))) {
        return false;
    }
    *measurement = (struct measurement){
        .result = result,
        .invalid = json_string_value(json_array_get(input_at(result, "invalid_reasons"), 0)),
        .untrusted = input_text(result, "latency_why", nullptr),
        .config = input_at(result, "config"),
        .groups = (uint32_t)fmax(input_number(result, "config.groups"), 1),
        .service_ns = number(result, "latency_ns.service.p50"),
        .has_bad_records = metrics_show_bad_records(result),
        .is_only_overloaded = json_is_true(input_at(result, "overloaded")),
        .is_starved = json_is_true(input_at(result, "starved")),
        .is_generator_limited = json_is_true(input_at(result, "generator_limited")),
        .was_warming_up = json_is_true(input_at(result, "warmup_too_short")),
    };
    if (strict && measurement->invalid == nullptr) {
        measurement->invalid = measurement->untrusted;
    }
    double *figures = measurement->figures;
    for (uint32_t i = 0; i < FIGURE_LATENCIES; i++) {
        figures[i] = metric_value(&figure_latencies[i], result);
    }
    bool beats_floor = json_is_false(input_at(result, "floor_valid"));
    figures[FIGURE_FLOOR] = beats_floor ? (double)NAN : number(result, "floors_ns.commit_p50");
    figures[FIGURE_ACHIEVED] = number(result, "achieved_per_s");
    figures[FIGURE_EARLY_SHARE] = number(result, "early.share");
    figures[FIGURE_DURABLE_P50] = number(result, "early.until_durable_ns.p50");
    figures[FIGURE_DURABLE_P99] = number(result, "early.until_durable_ns.p99");
    measurement->is_early = input_at(result, "early") != nullptr;
    measurement->is_on_disk =
        measurement->is_early ? strcmp(input_text(result, "config.durability", ""), "dsync") == 0
                              : json_is_true(input_at(result, "durable"));
    measurement->is_overloaded =
        json_is_true(input_at(result, "backlog_grows")) ||
        figures[FIGURE_ACHIEVED] < OVERLOADED_SHARE * number(result, "offered_per_s");
    double window = input_number(result, "config.outstanding") * measurement->groups;
    measurement->fills_window = /* By Little's law. */
        figures[FIGURE_ACHIEVED] * measurement->service_ns / 1e9 > FULL_SHARE * window;

    json_t *refused = input_at(result, "counts.refused");
    for (void *at = json_object_iter(refused); at != nullptr;
         at = json_object_iter_next(refused, at)) {
        measurement->refused += (uint64_t)json_integer_value(json_object_iter_value(at));
    }
    return true;
}

int measurement_check_space(const struct measurement *run, struct fault *fault)
{
    if (number(run->result, "counts.refused.full") > 0) {
        return fault_set(
            fault, FAULT_FAILED,
            "the log is full, which says nothing about the rate. Give it a retention that leaves "
            "room: "
            "`[storage] retention` for running nodes, or else --retention and --log-size");
    }
    if (json_is_true(input_at(run->result, "ends_refusing"))) {
        return fault_set(fault, FAULT_FAILED,
                         "from some point on the system refused every record. Its storage may be "
                         "full: give it more, or give a shorter --duration");
    }
    return 0;
}

/* A single run cannot tell varying service times from a queue, but a search can: a system without
 * a queue serves a full window as fast as a lower load. */
void measurement_note_window(const struct measurement *run, struct search *search)
{
    double *lowest_ns = run->fills_window ? &search->held_service_ns : &search->free_service_ns;
    if ((!run->fills_window || run->is_overloaded) && !run->is_starved && run->service_ns > 0 &&
        (*lowest_ns == 0 || run->service_ns < *lowest_ns)) {
        *lowest_ns = run->service_ns;
    }
    search->is_generator_limited |=
        run->is_generator_limited ||
        (search->held_service_ns > 0 &&
         search->held_service_ns < QUEUED_RATIO * search->free_service_ns);
}
