/* sum.c: see sum.h. A saved histogram is its maximum, followed by the place and the value of each
 * counter that is not 0. */
#include "bench/result/sum.h"

#include "engine/tools/common/json_output.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

enum rule {
    RULE_ADD, /* These three are for unsigned integers and booleans. */
    RULE_MOST,
    RULE_LEAST,
    RULE_COST,      /* A struct cost_count. */
    RULE_HISTOGRAM, /* A pointer to histograms. The sum has none if one part has none. */
};

struct field {
    enum rule rule;
    uint32_t count; /* Of the values, in an array. */
    const char *key;
    size_t offset;
    size_t bytes;     /* Of one value. */
    bool is_optional; /* The files of older versions lack it. */
};

#define RESULT(m)   #m, offsetof(struct result, m), sizeof(((struct result *)nullptr)->m)
#define POINTER(m)  #m, offsetof(struct result, m), sizeof(void *)
#define INTERVAL(m) #m, offsetof(struct interval, m), sizeof(((struct interval *)nullptr)->m)

/* The names are the keys of saved files. Clients on one machine see the same pauses, so pauses are
 * not added. */
static const struct field result_fields[] = {
    {RULE_LEAST, 1, RESULT(config.durable)},
    {RULE_LEAST, 1, RESULT(config.registered)},
    {RULE_ADD, 1, RESULT(counts.scheduled)},
    {RULE_ADD, 1, RESULT(counts.sent)},
    {RULE_ADD, 1, RESULT(counts.acked)},
    {RULE_ADD, 1, RESULT(counts.acked_in_run)},
    {RULE_ADD, WIRE_STATUS_COUNT, RESULT(counts.refused[0])},
    {RULE_ADD, 1, RESULT(counts.unanswered)},
    {RULE_ADD, 1, RESULT(counts.unsent)},
    {RULE_ADD, 1, RESULT(counts.late)},
    {RULE_ADD, 1, RESULT(counts.early), true},
    {RULE_MOST, 1, RESULT(backlog_grows)},
    {RULE_HISTOGRAM, 1, POINTER(response)},
    {RULE_HISTOGRAM, 1, POINTER(outside)},
    {RULE_HISTOGRAM, 1, POINTER(service)},
    {RULE_HISTOGRAM, 1, POINTER(until_durable), true},
    {RULE_HISTOGRAM, 1, POINTER(delay)},
    {RULE_HISTOGRAM, STAGE_COUNT, POINTER(stages)},
    {RULE_HISTOGRAM, 1, POINTER(disk_writes), true},
    {RULE_HISTOGRAM, 1, POINTER(floors.disk)},
    {RULE_HISTOGRAM, 1, POINTER(floors.client_echo)},
    {RULE_HISTOGRAM, 1, POINTER(floors.peer_echo)},
    {RULE_HISTOGRAM, 1, POINTER(floors.commit)},
    {RULE_HISTOGRAM, 1, POINTER(floors.commit_outside)},
    {RULE_MOST, 1, RESULT(floors.write_pages)},
    {RULE_LEAST, 1, RESULT(verified)},
    {RULE_MOST, 1, RESULT(verified_beside_load)},
    {RULE_ADD, 1, RESULT(verify.acked)},
    {RULE_ADD, 1, RESULT(verify.unread)},
    {RULE_ADD, 1, RESULT(verify.lost)},
    {RULE_ADD, 1, RESULT(verify.duplicated)},
    {RULE_ADD, 1, RESULT(verify.out_of_order)},
    {RULE_ADD, 1, RESULT(verify.damaged)},
    {RULE_ADD, 1, RESULT(verify.records)},
    {RULE_ADD, 1, RESULT(verify.foreign)},
    {RULE_ADD, 1, RESULT(verify.bytes_read)},
    {RULE_COST, 1, RESULT(cost.leader_cpu_ns)},
    {RULE_COST, 1, RESULT(cost.follower_cpu_ns)},
    {RULE_COST, 1, RESULT(cost.servers_cpu_ns)},
    {RULE_COST, 1, RESULT(cost.client_cpu_ns)},
    {RULE_COST, 1, RESULT(cost.disk_bytes)},
    {RULE_COST, 1, RESULT(cost.wire_bytes)},
    {RULE_COST, 1, RESULT(cost.flushes)},
    {RULE_HISTOGRAM, 1, POINTER(readers.tail_latency)},
    {RULE_LEAST, 1, RESULT(readers.compared)},
    {RULE_ADD, 1, RESULT(readers.received)},
    {RULE_ADD, 1, RESULT(readers.missed)},
    {RULE_ADD, 1, RESULT(readers.duplicated)},
    {RULE_ADD, 1, RESULT(readers.out_of_order)},
    {RULE_LEAST, 1, RESULT(readers.catch_up.reached_end)},
    {RULE_ADD, 1, RESULT(readers.catch_up.backlog)},
    {RULE_ADD, 1, RESULT(readers.catch_up.records)},
    {RULE_MOST, 1, RESULT(readers.catch_up.read_ns)},
    {RULE_ADD, 1, RESULT(readers.catch_up.trimmed)},
    {RULE_ADD, 1, RESULT(readers.catch_up.behind)},
    {RULE_ADD, 1, RESULT(writes)},
    {RULE_ADD, 1, RESULT(write_pages)},
    {RULE_COST, 1, RESULT(padding_bytes)},
    {RULE_MOST, 1, RESULT(pauses.count)},
    {RULE_MOST, 1, RESULT(pauses.longest_ns)},
    {RULE_MOST, 1, RESULT(pauses.total_ns)},
    {RULE_MOST, 1, RESULT(pauses.measured_ns)},
    {RULE_MOST, 1, RESULT(floor_pauses.count)},
    {RULE_MOST, 1, RESULT(floor_pauses.longest_ns)},
    {RULE_MOST, 1, RESULT(floor_pauses.total_ns)},
    {RULE_MOST, 1, RESULT(floor_pauses.measured_ns)},
    {RULE_LEAST, 1, RESULT(waits_known)},
    {0},
};

static const struct field interval_fields[] = {
    {RULE_ADD, 1, INTERVAL(counts.acked)},
    {RULE_ADD, 1, INTERVAL(counts.refused)},
    {RULE_ADD, 1, INTERVAL(counts.unanswered)},
    {RULE_MOST, 1, INTERVAL(max_ns)},
    {RULE_MOST, 1, INTERVAL(pause_count)},
    {RULE_MOST, 1, INTERVAL(pause_ns)},
    {0},
};

/* ---- Values. All supported machines are little-endian. ---- */

static uint64_t number_get(const struct field *field, const void *object, uint32_t at)
{
    uint64_t value = 0;
    memcpy(&value, (const char *)object + field->offset + at * field->bytes, field->bytes);
    return value;
}

static void number_set(const struct field *field, void *object, uint32_t at, uint64_t value)
{
    memcpy((char *)object + field->offset + at * field->bytes, &value, field->bytes);
}

static struct cost_count cost_get(const struct field *field, const void *object)
{
    return *(const struct cost_count *)(const void *)((const char *)object + field->offset);
}

static struct cost_count *cost_at(const struct field *field, void *object)
{
    return (struct cost_count *)(void *)((char *)object + field->offset);
}

static struct histogram *histograms_get(const struct field *field, const void *object)
{
    struct histogram *histograms;
    memcpy(&histograms, (const char *)object + field->offset, field->bytes);
    return histograms;
}

static void histograms_set(const struct field *field, void *object, struct histogram *histograms)
{
    memcpy((char *)object + field->offset, &histograms, field->bytes);
}

static void *allocate(size_t count, size_t bytes)
{
    void *memory = calloc(count, bytes);
    ASSERT(memory != nullptr);
    return memory;
}

/* ---- Adding. ---- */

static uint64_t combined(enum rule rule, uint64_t a, uint64_t b)
{
    return rule == RULE_ADD ? a + b : (rule == RULE_MOST) == (a > b) ? a : b;
}

static void add_histograms(const struct field *field, void *sum, const void *part, bool is_first)
{
    const struct histogram *from = histograms_get(field, part);
    struct histogram *to = is_first ? nullptr : histograms_get(field, sum);
    if (from == nullptr) {
        free(to);
        to = nullptr;
    } else if (is_first) {
        to = allocate(field->count, sizeof(*to));
    }
    for (uint32_t i = 0; i < field->count && to != nullptr; i++) {
        histogram_add(&to[i], &from[i]);
    }
    histograms_set(field, sum, to);
}

static void add_cost(enum rule rule, struct cost_count *to, struct cost_count from)
{
    to->known = to->known && from.known;
    to->value = combined(rule, to->value, from.value);
}

/* Each group sees the CPU time of the whole process, and the same pauses of the machine. The
 * flushes remain to be set with result_nodes_flushes(). */
static void add_node(struct result_nodes *sum, const struct result_node *part)
{
    for (struct result_node *node = sum->list; node < sum->list + sum->count; node++) {
        for (uint32_t i = 0; i < NODE_COUNT_COUNT && node->id == part->id; i++) {
            bool is_own = i == NODE_BUSY_NS || i == NODE_RX_BYTES || i == NODE_DISK_BYTES;
            add_cost(is_own ? RULE_ADD : RULE_MOST, &node->counts[i], part->counts[i]);
        }
    }
}

/* The sum begins as a copy of the first part. */
static void add_field(const struct field *field, void *sum, const void *part, bool is_first)
{
    if (field->rule == RULE_HISTOGRAM) {
        add_histograms(field, sum, part, is_first);
    } else if (field->rule == RULE_COST && !is_first) {
        struct cost_count from = cost_get(field, part);
        add_cost(from.shared ? RULE_MOST : RULE_ADD, cost_at(field, sum), from);
    } else if (!is_first) {
        for (uint32_t i = 0; i < field->count; i++) {
            uint64_t value = number_get(field, part, i);
            number_set(field, sum, i, combined(field->rule, number_get(field, sum, i), value));
        }
    }
}

static void open_intervals(struct result_sum *sum, uint64_t length_ns)
{
    sum->intervals = (struct intervals){
        .slots = allocate(INTERVALS_SLOTS_MAX, sizeof(struct interval)), .length_ns = length_ns};
    sum->result.intervals = &sum->intervals;
}

static void add_intervals(struct result_sum *sum, const struct intervals *from)
{
    struct intervals *to = &sum->intervals;
    if (sum->part_count == 0 && from != nullptr) {
        open_intervals(sum, from->length_ns);
    }
    if (sum->result.intervals == nullptr || from == nullptr || from->length_ns != to->length_ns) {
        sum->result.intervals = nullptr;
        return;
    }
    to->count = (uint32_t)combined(RULE_MOST, to->count, from->count);
    to->end_ns = combined(RULE_MOST, to->end_ns, from->end_ns - from->begin_ns);
    for (uint32_t i = 0; i < from->count; i++) {
        for (const struct field *field = interval_fields; field->key != nullptr; field++) {
            add_field(field, &to->slots[i], &from->slots[i], false);
        }
        for (uint32_t j = 0; j < HISTOGRAM_COUNTERS; j++) {
            to->slots[i].counters[j] += from->slots[i].counters[j];
        }
    }
}

void result_sum_add(struct result_sum *sum,
                    const struct result *part,
                    const char *kind,
                    uint32_t number)
{
    struct result *result = &sum->result;
    if (sum->part_count == 0) {
        *result = *part;
        result->reason_count = result->overload_reason_count = 0;
    } else if (part->writes > 0) {
        double share = (double)part->writes / (double)(result->writes + part->writes);
        result->writes_in_flight += share * (part->writes_in_flight - result->writes_in_flight);
    }
    for (const struct field *field = result_fields; field->key != nullptr; field++) {
        add_field(field, result, part, sum->part_count == 0);
    }
    add_intervals(sum, part->intervals);
    result->elections += sum->part_count > 0 ? part->elections : 0;
    result->ended_early = result->ended_early || part->ended_early;
    result->generator_was_busy = result->generator_was_busy || part->generator_was_busy;
    result->window_was_full = result->window_was_full || part->window_was_full;
    if (result->floors_why[0] == '\0') {
        memcpy(result->floors_why, part->floors_why, sizeof(result->floors_why));
    }
    result->overload_reason_count += part->overload_reason_count;
    for (uint32_t i = 0; i < part->reason_count; i++) {
        result_invalid(result, "%s %u: %s", kind, number, part->reasons[i]);
    }
    for (uint32_t i = 0; i < part->lack_count; i++) {
        result_lacks(result, "%s", part->lacks[i]);
    }
    for (uint32_t i = 0; i < part->nodes.count && sum->part_count > 0; i++) {
        add_node(&result->nodes, &part->nodes.list[i]);
    }
    sum->part_count++;
}

void result_sum_finish(struct result_sum *sum)
{
    ASSERT(sum->part_count > 0);
    for (const struct field *field = result_fields; field->key != nullptr; field++) {
        if (field->rule == RULE_COST) {
            cost_at(field, &sum->result)->shared = false;
        }
    }
    result_judge_latencies(&sum->result);
}

void result_sum_fini(struct result_sum *sum)
{
    for (const struct field *field = result_fields; field->key != nullptr; field++) {
        if (field->rule == RULE_HISTOGRAM) {
            free(histograms_get(field, &sum->result));
        }
    }
    free(sum->intervals.slots);
    memset(sum, 0, sizeof(*sum));
}

/* ---- Saving. ---- */

static json_t *save_histogram(const struct histogram *histogram)
{
    json_t *numbers = json_pack("[o]", output_number(histogram->max));
    for (uint32_t i = 0; i < HISTOGRAM_COUNTERS; i++) {
        if (histogram->counters[i] != 0) {
            json_array_append_new(numbers, json_integer(i));
            json_array_append_new(numbers, output_number(histogram->counters[i]));
        }
    }
    return numbers;
}

/* Every field becomes an array, or null if it was not measured. */
static json_t *save_field(const struct field *field, const void *object)
{
    if (field->rule == RULE_COST) {
        struct cost_count cost = cost_get(field, object);
        return cost.known ? json_pack("[o, b]", output_number(cost.value), cost.shared)
                          : json_null();
    }
    bool is_histogram = field->rule == RULE_HISTOGRAM;
    const struct histogram *histograms = is_histogram ? histograms_get(field, object) : nullptr;
    if (is_histogram && histograms == nullptr) {
        return json_null();
    }
    json_t *values = json_array();
    for (uint32_t i = 0; i < field->count; i++) {
        json_array_append_new(values, is_histogram ? save_histogram(&histograms[i])
                                                   : output_number(number_get(field, object, i)));
    }
    return values;
}

static json_t *save_fields(const struct field *fields, const void *object)
{
    json_t *saved = json_object();
    for (const struct field *field = fields; field->key != nullptr; field++) {
        json_object_set_new(saved, field->key, save_field(field, object));
    }
    return saved;
}

json_t *result_sum_save(const struct result *result)
{
    const struct intervals *intervals = result->intervals;
    ASSERT(intervals != nullptr);
    struct histogram *response = allocate(1, sizeof(*response));
    json_t *slots = json_array();
    for (uint32_t i = 0; i < intervals->count; i++) {
        json_t *slot = save_fields(interval_fields, &intervals->slots[i]);
        interval_histogram(&intervals->slots[i], response);
        json_object_set_new(slot, "response", save_histogram(response));
        json_array_append_new(slots, slot);
    }
    free(response);
    json_t *saved = save_fields(result_fields, result);
    json_object_update_new(saved, json_pack("{s:f, s:o, s:o, s:o}", "load_s", result->load_s,
                                            "interval_ns", output_number(intervals->length_ns),
                                            "lasted_ns",
                                            output_number(intervals->end_ns - intervals->begin_ns),
                                            "intervals", slots));
    return saved;
}

/* ---- Loading. ---- */

static bool load_number(const json_t *saved, uint64_t max, uint64_t *value)
{
    *value = (uint64_t)json_integer_value(saved);
    return json_is_integer(saved) && json_integer_value(saved) >= 0 && *value <= max;
}

static bool load_histogram(const json_t *saved, struct histogram *histogram)
{
    histogram_reset(histogram);
    bool is_good = load_number(json_array_get(saved, 0), INT64_MAX, &histogram->max);
    for (size_t i = 1; i < json_array_size(saved) && is_good; i += 2) {
        uint64_t place = 0;
        uint64_t count = 0;
        is_good =
            load_number(json_array_get(saved, i), histogram_counter(histogram->max), &place) &&
            load_number(json_array_get(saved, i + 1), UINT64_MAX >> 24, &count);
        if (is_good) {
            histogram->counters[place] += count;
            histogram->count += count;
        }
    }
    return is_good;
}

static bool load_field(const struct field *field, const json_t *saved, void *object)
{
    if (field->rule == RULE_COST) {
        struct cost_count *cost = cost_at(field, object);
        cost->known = !json_is_null(saved);
        cost->shared = json_is_true(json_array_get(saved, 1));
        return !cost->known || load_number(json_array_get(saved, 0), INT64_MAX, &cost->value);
    }
    struct histogram *histograms = nullptr;
    if (field->rule == RULE_HISTOGRAM && json_is_null(saved)) {
        return true;
    }
    if (field->rule == RULE_HISTOGRAM) {
        histograms = allocate(field->count, sizeof(*histograms));
        histograms_set(field, object, histograms);
    }
    uint64_t max = field->bytes == sizeof(bool) ? 1 : UINT64_MAX >> (64 - 8 * field->bytes);
    bool is_good = json_array_size(saved) == field->count;
    for (uint32_t i = 0; i < field->count && is_good; i++) {
        uint64_t value = 0;
        is_good = histograms != nullptr ? load_histogram(json_array_get(saved, i), &histograms[i])
                                        : load_number(json_array_get(saved, i), max, &value);
        if (is_good && histograms == nullptr) {
            number_set(field, object, i, value);
        }
    }
    return is_good;
}

static const char *load_fields(const struct field *fields, const json_t *saved, void *object)
{
    for (const struct field *field = fields; field->key != nullptr; field++) {
        const json_t *value = json_object_get(saved, field->key);
        if ((value != nullptr || !field->is_optional) && !load_field(field, value, object)) {
            return field->key;
        }
    }
    return nullptr;
}

static bool load_intervals(struct result_sum *sum, const json_t *saved)
{
    struct intervals *intervals = &sum->intervals;
    const json_t *slots = json_object_get(saved, "intervals");
    struct histogram *response = allocate(1, sizeof(*response));
    open_intervals(sum, 0);
    bool is_good =
        json_is_array(slots) && json_array_size(slots) <= INTERVALS_SLOTS_MAX &&
        load_number(json_object_get(saved, "interval_ns"), INT64_MAX, &intervals->length_ns) &&
        load_number(json_object_get(saved, "lasted_ns"), INT64_MAX, &intervals->end_ns);
    for (uint32_t i = 0; i < json_array_size(slots) && is_good; i++) {
        const json_t *slot = json_array_get(slots, i);
        struct interval *interval = &intervals->slots[intervals->count++];
        is_good = load_fields(interval_fields, slot, interval) == nullptr &&
                  load_histogram(json_object_get(slot, "response"), response) &&
                  response->count == interval->counts.acked + interval->counts.unanswered;
        for (uint32_t j = 0; j < HISTOGRAM_COUNTERS && is_good; j++) {
            interval->counters[j] = (uint32_t)response->counters[j];
        }
    }
    free(response);
    return is_good;
}

const char *result_sum_load(struct result_sum *sum, const json_t *saved)
{
    struct result *result = &sum->result;
    const char *wrong = load_fields(result_fields, saved, result);
    if (wrong != nullptr) {
        return wrong;
    }
    if (result->response == nullptr || result->outside == nullptr || result->service == nullptr ||
        result->delay == nullptr) {
        return "response";
    }
    result->load_s = json_number_value(json_object_get(saved, "load_s"));
    return load_intervals(sum, saved) ? nullptr : "intervals";
}
