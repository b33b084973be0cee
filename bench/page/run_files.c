/* run_files.c: reads the files beside a result.json: distributions, intervals and the machine. */
#include "bench/page/page.h"

#include "bench/compare/input.h"
#include "bench/compare/saved_runs.h"
#include "bench/result/out_folder.h"
#include "engine/base/time/units.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { HGRM_VALUE, HGRM_PERCENTILE, HGRM_COUNT, HGRM_COLUMNS };

static const struct input_rule interval_rules[] = {
    {"start_s", INPUT_AMOUNT, true},   {"length_s", INPUT_AMOUNT, true},
    {"p50", INPUT_AMOUNT, false},      {"p99", INPUT_AMOUNT, false},
    {"pause_ns", INPUT_AMOUNT, false}, {"acked", INPUT_AMOUNT, false},
    {"refused", INPUT_AMOUNT, false},
};

static bool parse_hgrm_row(const char *line, double columns[HGRM_COLUMNS])
{
    for (uint32_t i = 0; i < HGRM_COLUMNS; i++) {
        char *end = nullptr;
        columns[i] = strtod(line, &end);
        if (end == line || !(columns[i] >= 0 && columns[i] <= (double)INT64_MAX)) {
            return false;
        }
        line = end;
    }
    return columns[HGRM_PERCENTILE] <= 1;
}

static json_t *parse_distribution(struct input *input, struct fault *fault)
{
    json_t *points = json_array();
    double columns[HGRM_COLUMNS] = {0};
    bool has_footer = false; /* A histogram without samples has no row, but it has this. */
    for (const char *line = input_line(input); line != nullptr; line = input_line(input)) {
        has_footer = has_footer || line[0] == '#';
        if (line[0] == '#' || strncmp(line, "Value", strlen("Value")) == 0) {
            continue;
        }
        if (!parse_hgrm_row(line, columns)) {
            fault_set(
                fault, FAULT_USAGE,
                "%s:%u: not a row of a .hgrm file: a value, a percentile from 0 to 1, a count",
                input->path, input->line);
            json_decref(points);
            return nullptr;
        }
        json_array_append_new(points, json_pack("[f, f]", columns[HGRM_PERCENTILE],
                                                round(columns[HGRM_VALUE] * NS_PER_US)));
    }
    if (json_array_size(points) > 0 ? columns[HGRM_PERCENTILE] < 1 : !has_footer) {
        fault_set(fault, FAULT_USAGE,
                  "%s:%u: the file ends before the percentile 1: it is truncated", input->path,
                  input->line > 0 ? input->line : 1);
        json_decref(points);
        return nullptr;
    }
    return json_pack("{s:f, s:o}", "count", columns[HGRM_COUNT], "points", points);
}

/* Only the keys that the page draws are kept. */
static json_t *parse_intervals(struct input *input, struct fault *fault)
{
    json_t *intervals = json_array();
    for (const char *line = input_line(input); line != nullptr; line = input_line(input)) {
        json_t *all = input_object(input, line, fault);
        json_t *drawn = json_object();
        bool is_good = all != nullptr;
        for (size_t i = 0; is_good && i < sizeof(interval_rules) / sizeof(interval_rules[0]); i++) {
            json_t *value = input_at(all, interval_rules[i].keys);
            json_object_set(drawn, interval_rules[i].keys, value != nullptr ? value : json_null());
            is_good = input_check(input, all, &interval_rules[i], fault) == 0;
        }
        json_decref(all);
        json_array_append_new(intervals, drawn);
        if (!is_good) {
            json_decref(intervals);
            return nullptr;
        }
    }
    return intervals;
}

static json_t *parse_machine(struct input *input, struct fault *fault)
{
    return input_object(input, nullptr, fault);
}

static const struct {
    const char *key;
    const char *name;
    json_t *(*parse)(struct input *input, struct fault *fault); /* nullptr with `fault` set. */
} files[] = {
    {"response", "response.hgrm", parse_distribution},
    {"floor", "floor.hgrm", parse_distribution},
    {"intervals", "intervals.ndjson", parse_intervals},
    {"machine", "machine.json", parse_machine},
};

int run_files_read(const struct saved_file *run, json_t *object, struct fault *fault)
{
    const char *result_path = run->path;
    const char *slash = strrchr(result_path, '/');
    const char *name = slash != nullptr ? slash + 1 : result_path;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char path[2 * PATH_MAX];
        struct stat status;
        struct input input = {.path = path};
        (void)snprintf(path, sizeof(path), "%.*s%s", (int)(name - result_path), result_path,
                       files[i].name);
        bool absent = stat(path, &status) == 0 ? !S_ISREG(status.st_mode) : errno == ENOENT;
        absent = absent || strcmp(name, SAVED_RESULT_NAME) != 0;
        if (run->sum != nullptr && files[i].parse != parse_machine) {
            input.text = out_folder_text(files[i].name, &run->sum->result, &input.bytes);
        } else if (!absent && input_open(&input, path, fault) != 0) {
            return -EINVAL;
        }
        json_t *value = input.text != nullptr ? files[i].parse(&input, fault) : json_null();
        input_close(&input);
        if (value == nullptr) {
            return -EINVAL;
        }
        json_object_set_new(object, files[i].key, value);
    }
    return 0;
}
