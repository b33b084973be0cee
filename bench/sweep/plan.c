/* plan.c: see plan.h. */
#include "bench/sweep/plan.h"

#include "engine/base/min_max.h"
#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

constexpr uint32_t ITEM_BYTES = 64;
constexpr uint32_t SEARCH_FIRST_PER_S = 10000;
constexpr uint32_t PRECISION_PPM = 50000;
constexpr uint32_t SEARCH_SAMPLES_MIN = 100;
/* Arrivals are random, so a run may have fewer than the mean. */
constexpr double SAMPLES_MARGIN = 1.2;

static_assert(MEASUREMENT_RUNS_MAX == 100, "the help of --repeat names it");

static_assert(offsetof(struct plan, options) == 0, "the rows of a run describe a plan too");

static int
read_objective(const struct option_row *row, const char *text, void *objective, struct fault *fault)
{
    (void)row;
    return objective_parse(objective, text, fault);
}

const struct option_row plan_options[] = {
    [AXIS_GROUPS] = {"groups", "LIST", "Numbers of Raft groups, such as 1,2,4; each gets the load",
                     OPTION_NUMBER(struct plan, lists[AXIS_GROUPS].item, 1, GROUPS_MAX)},
    [AXIS_REPLICAS] = {"replicas", "LIST", "Numbers of replicas, such as 1,3,5",
                       OPTION_NUMBER(struct plan, lists[AXIS_REPLICAS].item, 1, VOTERS_MAX)},
    [AXIS_SIZE] = {"sizes", "LIST", "Sizes of a record, such as 64,1KiB",
                   OPTION_SIZE(struct plan, lists[AXIS_SIZE].item, 0, LARGE_RECORD_BYTES_MAX)},
    [AXIS_WRITERS] = {"writers", "LIST",
                      "Numbers of writers, each with its own port and session, such as 1,8,64; "
                      "implies --processes without -c",
                      OPTION_NUMBER(struct plan, lists[AXIS_WRITERS].item, 1, LOAD_WRITERS_MAX)},
    [AXIS_CLIENTS] =
        {"clients", "LIST",
         "Records in flight in a closed loop, which share the writers, such as 1,16,256",
         OPTION_NUMBER(struct plan, lists[AXIS_CLIENTS].item, 1, LOAD_OUTSTANDING_MAX)},
    [AXIS_RATE] = {"rates", "LIST", "Records a second, such as 10k,50k,max",
                   OPTION_WITHIN(
                       struct plan, lists[AXIS_RATE].item, options_read_rate, 1, LOAD_RATE_MAX)},
    {"repeat", "N",
     "Run each point N times, up to 100, in alternation, and print medians. In a search: the runs "
     "that must pass at a rate (1)",
     OPTION_NUMBER(struct plan, repeat, 1, MEASUREMENT_RUNS_MAX)},
    {"knee", nullptr,
     "Search the highest rate without overload, at each value of the lists (the default without "
     "lists, --repeat and --objective)",
     OPTION_SWITCH(struct plan, finds_knee)},
    {"objective", "LIMIT",
     "A limit on p50, p90, p99, p99.9, p99.99 or max, such as 'p99.9<=500us'; may be repeated",
     OPTION_READ(struct plan, objective, read_objective), OPTION_GIVEN(struct plan, has_objective)},
    {"precision", "PERCENT",
     "End a search when the rates that passed and failed are this close, 1 to 100 (5)",
     OPTION_WITHIN(struct plan,
                   precision_ppm,
                   option_read_percent,
                   (uint64_t)(SEARCH_PRECISION_MIN * 1e6),
                   1000000)},
    {"up-to", "RATE", "The highest rate that a search may try (no limit)",
     OPTION_WITHIN(struct plan, search.max_per_s, options_read_rate, 1, LOAD_RATE_MAX)},
    {0},
};

static const struct {
    const char *flag;  /* The flag of a run. */
    const char *label; /* For people. */
} axes[AXIS_COUNT] = {
    [AXIS_GROUPS] = {"groups", "groups"},    [AXIS_REPLICAS] = {"nodes", "replicas"},
    [AXIS_SIZE] = {"size", "size"},          [AXIS_WRITERS] = {"writers", "writers"},
    [AXIS_CLIENTS] = {"clients", "clients"}, [AXIS_RATE] = {"rate", "rate"},
};

/* ---- Points. ---- */

bool plan_varies(const struct plan *plan, enum axis axis)
{
    return plan->lists[axis].count > 0 || (axis == AXIS_RATE && plan->searches);
}

struct point plan_point(const struct plan *plan, uint32_t number)
{
    struct point point = {.values[AXIS_RATE] = plan->searches ? plan->first_per_s[number] : 0};
    for (uint32_t axis = AXIS_COUNT; axis-- > 0;) {
        const struct plan_list *list = &plan->lists[axis];
        if (list->count > 0) {
            point.values[axis] = list->values[number % list->count];
            number /= list->count;
        }
    }
    return point;
}

const char *plan_value_text(enum axis axis, uint64_t value, char text[UNITS_TEXT_BYTES])
{
    if (axis == AXIS_RATE) {
        return search_rate_text(value, text);
    }
    (void)snprintf(text, UNITS_TEXT_BYTES, "%" PRIu64, value);
    return text;
}

struct plan_label
plan_label(const struct plan *plan, const struct point *point, enum axis end, bool for_folder)
{
    struct plan_label label = {""};
    const char *separator = for_folder ? "_" : ", ";
    for (enum axis axis = 0; axis < end; axis++) {
        char value[UNITS_TEXT_BYTES];
        size_t bytes = strlen(label.text);
        if (plan_varies(plan, axis)) {
            (void)snprintf(label.text + bytes, sizeof(label.text) - bytes, "%s%s%c%s",
                           bytes > 0 ? separator : "", axes[axis].label, for_folder ? '-' : ' ',
                           plan_value_text(axis, point->values[axis], value));
        }
    }
    return label;
}

/* Append a flag of `bench run`. plan_make() has left room for it. */
static void add_flag(struct flags *flags, const char *name, const char *value)
{
    struct option_list list;
    option_list_init(&list, options_run_table);
    ASSERT(flags->count < FLAGS_MAX);
    flags->list[flags->count++] = (struct flag){option_find(&list, name)->row, value};
}

void plan_run(const struct plan *plan, const struct point *point, struct plan_run *run)
{
    run->flags = plan->passed;
    for (enum axis axis = 0; axis < AXIS_COUNT; axis++) {
        if (plan_varies(plan, axis)) {
            flags_remove(&run->flags, axes[axis].flag); /* --rate, where a search begins. */
            add_flag(&run->flags, axes[axis].flag,
                     plan_value_text(axis, point->values[axis], run->values[axis]));
        }
    }
    if (plan_varies(plan, AXIS_CLIENTS) && flags_find(&run->flags, "closed") == nullptr) {
        add_flag(&run->flags, "closed", nullptr);
    }
    /* A single writer must meet the same nodes as the others of its list. */
    if (plan->lists[AXIS_WRITERS].count > 1 && point->values[AXIS_WRITERS] == 1 &&
        flags_find(&run->flags, "config") == nullptr) {
        add_flag(&run->flags, "processes", nullptr);
    }
}

/* ---- Flags. ---- */

static int
read_list(struct plan *plan, enum axis axis, const struct flag *flag, struct fault *fault)
{
    struct plan_list *list = &plan->lists[axis];
    *list = (struct plan_list){0};
    const char *rest = flag->value;
    do {
        char text[ITEM_BYTES];
        size_t bytes = strcspn(rest, ",");
        if (list->count == PLAN_VALUES_MAX || bytes >= sizeof(text)) {
            return option_refuse(fault, "--%s: give up to %u values with commas between them",
                                 flag->row->name, PLAN_VALUES_MAX);
        }
        (void)snprintf(text, sizeof(text), "%.*s", (int)bytes, rest);
        if (text[0] == '0' && isdigit((unsigned char)text[1]) != 0) {
            return option_refuse(
                fault,
                "--%s: `%s` begins with 0: commas separate values, so write 1024 and "
                "not 1,024",
                flag->row->name, text);
        }
        if (flag_apply((struct flag){flag->row, text}, plan, fault) != 0) {
            return fault_errno(fault);
        }
        uint64_t *value = &list->values[list->count++];
        *value = list->item;
        for (const uint64_t *earlier = list->values; earlier < value; earlier++) {
            if (*earlier == *value) {
                return option_refuse(fault, "--%s has `%s` twice: give --repeat instead",
                                     flag->row->name, text);
            }
        }
        rest += bytes + (rest[bytes] == ',');
    } while (!option_is_word(rest, ""));
    return 0;
}

static int read_flag(struct plan *plan, const struct flag *flag, struct fault *fault)
{
    for (uint32_t i = 0; plan_options[i].name != nullptr; i++) {
        if (flag->row == &plan_options[i]) {
            return i < AXIS_COUNT ? read_list(plan, i, flag, fault)
                                  : flag_apply(*flag, plan, fault);
        }
    }
    return flags_add(&plan->passed, *flag, fault);
}

static int check_lists(struct plan *plan, const struct flags *flags, struct fault *fault)
{
    static const char *const exclusive[][2] = {
        {"rates", "rate"},     {"rates", "closed"},        {"rates", "clients"},
        {"clients", "rate"},   {"clients", "outstanding"}, {"sizes", "size"},
        {"replicas", "nodes"}, {"replicas", "local"},      {"replicas", "config"},
        {"knee", "rates"},     {"knee", "objective"},
    };
    for (uint32_t i = 0; i < sizeof(exclusive) / sizeof(exclusive[0]); i++) {
        const char *const *names = exclusive[i];
        if (flags_find(flags, names[0]) != nullptr && flags_find(flags, names[1]) != nullptr) {
            return flags_refuse(flags, names[0], names[1], fault,
                                "--%s cannot be combined with --%s: give one of them", names[0],
                                names[1]);
        }
    }
    bool has_list = false;
    plan->point_count = 1;
    for (enum axis axis = 0; axis < AXIS_COUNT; axis++) {
        has_list |= plan->lists[axis].count > 0;
        plan->point_count *= plan->lists[axis].count > 0 ? plan->lists[axis].count : 1;
    }
    plan->finds_knee |= !has_list && !plan->has_objective && flags_find(flags, "repeat") == nullptr;
    uint64_t run_count = (uint64_t)plan->point_count * plan->repeat;
    if (run_count > PLAN_RUNS_MAX) {
        return flags_refuse(flags, "repeat", nullptr, fault,
                            "the lists and --repeat make %" PRIu64
                            " runs, and a sweep has at most %u: "
                            "give fewer values",
                            run_count, PLAN_RUNS_MAX);
    }
    if (plan->passed.count + AXIS_COUNT + 2 > FLAGS_MAX) {
        return option_refuse(fault, "too many flags: give each once");
    }
    return 0;
}

static bool has_small_window(struct options options)
{
    options.outstanding /= options.writers;
    return options.target == nullptr && options_has(&options, "outstanding") &&
           options.outstanding < options_saturating_outstanding(&options);
}

/* Check the flags of each point, and keep the options of the first. */
static int check_points(struct plan *plan, struct fault *fault)
{
    static struct plan_run run;
    const struct options defaults = plan->options;
    for (uint32_t number = 0; number < plan->point_count; number++) {
        struct point point = plan_point(plan, number);
        struct options options = defaults;
        plan_run(plan, &point, &run);
        options.flags = run.flags;
        if (options_bench_apply(&options, fault) != 0) {
            return fault_errno(fault);
        }
        plan->options = number == 0 ? options : plan->options;
        plan->has_small_window[number] = has_small_window(options);
        /* Large records have a low default rate. */
        plan->first_per_s[number] = options_has(&options, "rate")
                                        ? options.rate_per_s
                                        : min_u64(options.rate_per_s, SEARCH_FIRST_PER_S);
    }
    return 0;
}

static int plan_search(struct plan *plan, const struct flags *flags, struct fault *fault)
{
    const struct options *options = &plan->options;
    struct search_config *search = &plan->search;
    bool is_closed = options_load(options).closed;
    if (plan->finds_knee && is_closed) {
        return option_refuse(
            fault,
            "a closed loop has no rate to search: for the knee, leave out --closed, --clients and "
            "`--rate max`; for a table, give a list such as --clients 1,16 without --knee");
    }
    if (plan->finds_knee && options->config_path != nullptr &&
        flags_find(flags, "knee") == nullptr && flags_find(flags, "up-to") == nullptr) {
        return option_refuse(fault,
                             "a search for the knee overloads the running cluster: ask for it with "
                             "--knee or --up-to, or give a list such as --rates 1k,10k");
    }
    plan->searches = (plan->finds_knee || plan->has_objective) &&
                     plan->lists[AXIS_RATE].count == 0 && !is_closed;
    if (!plan->searches) {
        const struct flag *flag = flags_find(flags, "precision");
        flag = flag != nullptr ? flag : flags_find(flags, "up-to");
        return flag == nullptr || flag->line != 0
                   ? 0
                   : option_refuse(
                         fault,
                         "--%s is for a search: give --knee or --objective, with an open loop and "
                         "without --rates",
                         flag->row->name);
    }
    if (plan->point_count > PLAN_SEARCHES_MAX) {
        return option_refuse(fault,
                             "the lists make %u searches, and a sweep has at most %u: give fewer "
                             "values, or --rates",
                             plan->point_count, PLAN_SEARCHES_MAX);
    }
    double samples =
        fmax(SAMPLES_MARGIN * (double)objective_samples(&plan->objective), SEARCH_SAMPLES_MIN);
    double min = ceil(samples * 1e9 / (double)options->duration_ns);
    double max = fmin((double)search->max_per_s, LOAD_RATE_MAX);
    if (min > max) {
        return flags_refuse(flags, "objective", "duration", fault,
                            "%s needs %.0f records in a run, and --duration at the "
                            "highest rate has fewer: give a longer one, or a higher --up-to",
                            plan->has_objective ? "--objective" : "a search", samples);
    }
    search->min_per_s = (uint64_t)min;
    search->max_per_s = (uint64_t)max;
    for (uint32_t i = 0; i < plan->point_count; i++) {
        plan->first_per_s[i] = (uint64_t)fmin(fmax((double)plan->first_per_s[i], min), max);
    }
    search->precision = (double)plan->precision_ppm / 1e6;
    search->met_runs = plan->repeat;
    return 0;
}

int plan_make(struct plan *plan, struct fault *fault)
{
    const struct flags given = plan->options.flags; /* check_points() replaces them. */
    const struct flags *flags = &given;
    plan->passed.workload = flags->workload;
    plan->repeat = 1;
    plan->precision_ppm = PRECISION_PPM;
    plan->search.max_per_s = UNITS_RATE_MAX;
    for (uint32_t i = 0; i < flags->count; i++) {
        if (read_flag(plan, &flags->list[i], fault) != 0) {
            return flags_locate(flags, flags->list[i].line, fault);
        }
    }
    if (check_lists(plan, flags, fault) != 0 || check_points(plan, fault) != 0 ||
        plan_search(plan, flags, fault) != 0) {
        return fault_errno(fault);
    }
    /* The runner gives each run its own. */
    flags_remove(&plan->passed, "out");
    flags_remove(&plan->passed, "dir");
    flags_remove(&plan->passed, "json");
    return 0;
}
