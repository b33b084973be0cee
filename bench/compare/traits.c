/* traits.c: see traits.h. */
#include "bench/compare/traits.h"

#include "bench/compare/input.h"
#include "bench/result/result.h"

#include <math.h>
#include <stdarg.h>
#include <string.h>

static const struct {
    const char *title;
    const char *keys; /* The string in result.json that is its text; NULL: it is composed. */
} table[TRAIT_COUNT] = {
    [TRAIT_NAME] = {"the name", "name"},
    [TRAIT_TARGET] = {"the system"},
    [TRAIT_NET] = {"the network", "config.net"},
    [TRAIT_MTU] = {"the MTU"},
    [TRAIT_FRAMES] = {"the protection of frames"},
    [TRAIT_CLIENT] = {"the client", "config.client"},
    [TRAIT_DURABILITY] = {"the durability"},
    [TRAIT_SLOW_DISKS] = {"the set of slowed disks"},
    [TRAIT_POSIX_DISKS] = {"the set of disks without io_uring"},
    [TRAIT_LOOP] = {"the load"},
    [TRAIT_WRITERS] = {"the number of separate writers"},
    [TRAIT_SIZE] = {"the record size"},
    [TRAIT_NODES] = {"the number of nodes"},
    [TRAIT_GROUPS] = {"the number of groups and generators"},
    [TRAIT_READERS] = {"the set of readers"},
    [TRAIT_VERSION] = {"the version", "config.target_version"},
    [TRAIT_SETTINGS] = {"the system's configuration", "config.target_settings"},
    [TRAIT_IDLE] = {"the idle policy", "config.idle"},
    [TRAIT_DURATION] = {"the duration"},
    [TRAIT_OUTSTANDING_MAX] = {"the limit of records in flight"},
    [TRAIT_VERIFIER] = {"the verifier's work during the load"},
    [TRAIT_CPU] = {"the machine's CPU", "env.cpu"},
    [TRAIT_CPU_COUNT] = {"the machine's number of CPUs"},
    [TRAIT_KERNEL] = {"the machine's kernel", "env.kernel"},
    [TRAIT_FILESYSTEM] = {"the machine's filesystem", "env.filesystem"},
    [TRAIT_DEVICE] = {"the machine's disk", "env.device"},
    [TRAIT_BUILD_TYPE] = {"the build type", "env.build_type"},
    [TRAIT_NODE_MACHINES] = {"a node's version or machine"},
};

/* Extend a JSON string. The separator is left out at its start. */
__attribute__((format(printf, 3, 4))) static void
append(json_t *text, const char *separator, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    json_t *part = json_vsprintf(format, arguments);
    va_end(arguments);
    separator = json_string_length(text) > 0 ? separator : "";
    json_t *all =
        json_sprintf("%s%s%s", json_string_value(text), separator, json_string_value(part));
    json_string_set(text, json_string_value(all));
    json_decref(all);
    json_decref(part);
}

static void append_disks(json_t *text, const json_t *nodes, const char *what)
{
    for (size_t i = 0; i < json_array_size(nodes) && i < NODE_ID_MAX; i++) {
        append(text, "", "%s %.0f", i == 0 ? what : "",
               json_number_value(json_array_get(nodes, i)));
    }
}

static void append_number(json_t *text, const json_t *number, const char *unit)
{
    if (number != NULL) {
        append(text, "", "%g%s", json_number_value(number), unit);
    }
}

/* Append "3 nodes", unless the count is below `min`. */
static void append_count(json_t *text, double count, const char *noun, double min)
{
    if (count >= min) {
        append(text, ", ", "%.0f %s%s", count, noun, count == 1 ? "" : "s");
    }
}

static void describe_system(json_t **texts, const json_t *result)
{
    /* Version 0.1.0 measured only thole, and did not name it. */
    json_string_set(texts[TRAIT_TARGET], input_text(result, "config.target", "thole"));
    if (input_number(result, "config.mtu") > 0) {
        append(texts[TRAIT_MTU], "", "MTU %.0f", input_number(result, "config.mtu"));
    }
    const char *frames = input_text(result, "config.frames", "plain");
    json_string_set(texts[TRAIT_FRAMES], strcmp(frames, "plain") == 0 ? "" : frames);
    bool durable = json_is_true(input_at(result, "durable"));
    json_string_set(texts[TRAIT_DURABILITY], durable ? "durable" : "NOT durable");
    if (strcmp(input_text(result, "config.ack", ""), "early") == 0) {
        bool is_in_memory = strcmp(input_text(result, "config.durability", ""), "memory") == 0;
        append(texts[TRAIT_DURABILITY], " ", "(early ack%s)", is_in_memory ? ", in memory" : "");
    }
    append_disks(texts[TRAIT_POSIX_DISKS], input_at(result, "config.posix_disks"), "posix disk");
    append_disks(texts[TRAIT_SLOW_DISKS], input_at(result, "config.slow_disks"), "slow disk");
    /* The delay is known only if the run itself slowed the disks. Nothing is rounded. */
    const json_t *slow = input_at(result, "config.slow_disk");
    if (slow != NULL) {
        append(texts[TRAIT_SLOW_DISKS], "", " (%.12g ms before %.9g %% of writes)",
               input_number(slow, "delay_ns") / 1e6, input_number(slow, "share_percent"));
    }
}

/* Nothing is rounded, because two loads with the same text count as one. */
static void describe_load(json_t **texts, const json_t *result)
{
    const json_t *config = input_at(result, "config");
    if (strcmp(input_text(config, "load", ""), "closed") == 0) {
        append(texts[TRAIT_LOOP], "", "%.0f outstanding", input_number(config, "outstanding"));
    } else {
        double rate = input_number(config, "rate_per_s");
        const char *arrivals = input_text(config, "arrivals", "poisson");
        append(texts[TRAIT_LOOP], "", "%.9g%s/s", rate < 1000 ? rate : rate / 1000,
               rate < 1000 ? "" : " k");
        if (strcmp(arrivals, "poisson") != 0) {
            append(texts[TRAIT_LOOP], " ", "%s", arrivals);
        }
        append_number(texts[TRAIT_OUTSTANDING_MAX], input_at(config, "outstanding"), "");
    }
    double bytes = input_number(config, "size_bytes");
    bool whole = bytes > 0 && fmod(bytes, 1024) == 0;
    append(texts[TRAIT_SIZE], "", "%.0f %s", whole ? bytes / 1024 : bytes, whole ? "KiB" : "B");
    append_count(texts[TRAIT_WRITERS], input_number(config, "writers"), "writer", 2);
    append_count(texts[TRAIT_NODES], input_number(config, "nodes"), "node", 0);
    append_count(texts[TRAIT_GROUPS], input_number(config, "groups"), "group", 2);
    append_count(texts[TRAIT_GROUPS], input_number(config, "generators"), "generator", 2);
    const json_t *readers = input_at(result, "readers");
    append_count(texts[TRAIT_READERS], input_number(readers, "tail_count"), "tail reader", 1);
    if (input_at(readers, "catch_up") != NULL) {
        append(texts[TRAIT_READERS], ", ", "catch-up reader");
    }
}

static void describe_circumstances(json_t **texts, const json_t *result)
{
    const json_t *nodes = input_at(result, "nodes");
    if (strcmp(json_string_value(texts[TRAIT_TARGET]), "thole") == 0) {
        const json_t *node = json_array_get(nodes, 0);
        const json_t *program = node != NULL ? node : input_at(result, "tool");
        json_string_set(texts[TRAIT_VERSION], input_text(program, "version", "?"));
        append(texts[TRAIT_VERSION], "", " (%s)", input_text(program, "commit", "?"));
    }
    append_number(texts[TRAIT_DURATION], input_at(result, "config.duration_s"), " s");
    append_number(texts[TRAIT_CPU_COUNT], input_at(result, "env.cpus"), "");
    bool is_beside = json_is_true(input_at(result, "verify.beside_load"));
    json_string_set(texts[TRAIT_VERIFIER], is_beside ? "reading" : "");
    /* What each node runs, and on what. Equal neighbours appear once. */
    json_t *previous = NULL;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        json_t *own = json_sprintf("%s, %s, Linux %s, %s", input_text(node, "version", "?"),
                                   input_text(node, "cpu", "?"), input_text(node, "kernel", "?"),
                                   input_text(node, "device", "no disk"));
        if (!json_equal(own, previous)) {
            append(texts[TRAIT_NODE_MACHINES], "; ", "%s", json_string_value(own));
        }
        json_decref(previous);
        previous = own;
    }
    json_decref(previous);
}

void traits_init(struct traits *traits, const json_t *result)
{
    json_t *texts[TRAIT_COUNT];
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        texts[i] = json_string(table[i].keys != NULL ? input_text(result, table[i].keys, "") : "");
    }
    describe_system(texts, result);
    describe_load(texts, result);
    describe_circumstances(texts, result);
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        traits->texts[i] = result_printable(json_string_value(texts[i]));
        json_decref(texts[i]);
    }
}

void traits_fini(struct traits *traits)
{
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        json_decref(traits->texts[i]);
    }
}

const char *traits_text(const struct traits *traits, enum trait trait)
{
    return json_string_value(traits->texts[trait]);
}

const char *traits_text_or_none(const struct traits *traits, enum trait trait)
{
    return json_string_length(traits->texts[trait]) > 0 ? traits_text(traits, trait) : "none";
}

const char *traits_title(enum trait trait)
{
    return table[trait].title;
}

uint32_t traits_differing(const struct traits *a, const struct traits *b)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        set |= json_equal(a->texts[i], b->texts[i]) ? 0 : 1u << i;
    }
    return set;
}

json_t *traits_join(const struct traits *traits, uint32_t set)
{
    json_t *joined = json_string("");
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        if ((set >> i & 1) != 0 && json_string_length(traits->texts[i]) > 0) {
            append(joined, ", ", "%s", traits_text(traits, i));
        }
    }
    return joined;
}
