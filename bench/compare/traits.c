/* traits.c: see traits.h. */
#include "bench/compare/traits.h"

#include "bench/compare/input.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define TEXT_BYTES 96u

static const struct {
    const char *title;
    const char *keys; /* The string in result.json that is its text; NULL: compose() makes it. */
} table[TRAIT_COUNT] = {
    [TRAIT_NAME] = {"the name", "name"},
    [TRAIT_TARGET] = {"the system", "config.target"},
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
    [TRAIT_OUTSTANDING_MAX] = {"the limit of records under way"},
    [TRAIT_VERIFIER] = {"the verifier's work during the load"},
    [TRAIT_CPU] = {"the machine's CPU", "env.cpu"},
    [TRAIT_CPU_COUNT] = {"the machine's number of CPUs"},
    [TRAIT_KERNEL] = {"the machine's kernel", "env.kernel"},
    [TRAIT_FILESYSTEM] = {"the machine's filesystem", "env.filesystem"},
    [TRAIT_DEVICE] = {"the machine's disk", "env.device"},
    [TRAIT_BUILD_TYPE] = {"the build type", "env.build_type"},
    [TRAIT_NODE_MACHINES] = {"a node's version or machine"},
};

static double number_at(const json_t *result, const char *keys)
{
    return json_number_value(input_at(result, keys));
}

static const char *text_at(const json_t *result, const char *keys, const char *otherwise)
{
    const char *text = json_string_value(input_at(result, keys));
    return text != NULL ? text : otherwise;
}

static bool is_closed(const json_t *result)
{
    return strcmp(text_at(result, "config.load", ""), "closed") == 0;
}

/* Nothing is rounded, because two loads with the same text count as one. */
static json_t *loop_text(const json_t *result)
{
    if (is_closed(result)) {
        return json_sprintf("%.0f outstanding", number_at(result, "config.outstanding"));
    }
    double rate = number_at(result, "config.rate_per_s");
    const char *arrivals = text_at(result, "config.arrivals", "poisson");
    bool usual = strcmp(arrivals, "poisson") == 0;
    return json_sprintf("%.9g%s/s%s%s", rate < 1000 ? rate : rate / 1000, rate < 1000 ? "" : " k",
                        usual ? "" : " ", usual ? "" : arrivals);
}

static json_t *size_text(const json_t *result)
{
    double bytes = number_at(result, "config.size_bytes");
    bool whole = bytes > 0 && fmod(bytes, 1024) == 0;
    return json_sprintf("%.0f %s", whole ? bytes / 1024 : bytes, whole ? "KiB" : "B");
}

static json_t *disks_text(const json_t *nodes, const char *what)
{
    char text[TEXT_BYTES] = "";
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        size_t used = strlen(text);
        (void)snprintf(text + used, sizeof(text) - used, "%s %.0f", i == 0 ? what : "",
                       json_number_value(json_array_get(nodes, i)));
    }
    return json_string(text);
}

/* The delay is known only if the run itself slowed the disks. Nothing is rounded. */
static json_t *slow_disks_text(const json_t *result)
{
    json_t *disks = disks_text(input_at(result, "config.slow_disks"), "slow disk");
    if (input_at(result, "config.slow_disk") == NULL) {
        return disks;
    }
    json_t *text = json_sprintf("%s (%.12g ms before %.9g %% of writes)", json_string_value(disks),
                                number_at(result, "config.slow_disk.delay_ns") / 1e6,
                                number_at(result, "config.slow_disk.share_percent"));
    json_decref(disks);
    return text;
}

static json_t *readers_text(const json_t *result)
{
    char tail[TEXT_BYTES] = "";
    double count = number_at(result, "readers.tail_count");
    if (count > 0) {
        (void)snprintf(tail, sizeof(tail), "%.0f tail reader%s", count, count == 1 ? "" : "s");
    }
    bool catch_up = input_at(result, "readers.catch_up") != NULL;
    return json_sprintf("%s%s%s", tail, count > 0 && catch_up ? ", " : "",
                        catch_up ? "catch-up reader" : "");
}

static json_t *optional_number_text(const json_t *number, const char *unit)
{
    return number != NULL ? json_sprintf("%g%s", json_number_value(number), unit) : json_string("");
}

static json_t *groups_text(const json_t *result)
{
    char groups[TEXT_BYTES] = "";
    double group_count = number_at(result, "config.groups");
    double generator_count = number_at(result, "config.generators");
    if (group_count > 1) {
        (void)snprintf(groups, sizeof(groups), "%g groups%s", group_count,
                       generator_count > 1 ? ", " : "");
    }
    return generator_count > 1 ? json_sprintf("%s%g generators", groups, generator_count)
                               : json_string(groups);
}

/* What each node runs, and on what. Equal neighbours appear once. */
static json_t *node_machines_text(const json_t *result)
{
    const json_t *nodes = input_at(result, "nodes");
    json_t *text = json_string("");
    json_t *previous = NULL;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        json_t *own = json_sprintf("%s, %s, Linux %s, %s", text_at(node, "version", "?"),
                                   text_at(node, "cpu", "?"), text_at(node, "kernel", "?"),
                                   text_at(node, "device", "no disk"));
        if (!json_equal(own, previous)) {
            json_t *longer = json_sprintf("%s%s%s", json_string_value(text), i > 0 ? "; " : "",
                                          json_string_value(own));
            json_decref(text);
            text = longer;
        }
        json_decref(previous);
        previous = own;
    }
    json_decref(previous);
    return text;
}

/* Write the texts that are not simply a string of the result. */
static void compose(json_t **texts, const json_t *result)
{
    double node_count = number_at(result, "config.nodes");
    bool durable = json_is_true(input_at(result, "durable"));
    /* Version 0.1.0 measured only thole, and did not name it. */
    const char *target = text_at(result, "config.target", "thole");
    texts[TRAIT_TARGET] = json_string(target);
    if (strcmp(target, "thole") == 0) {
        const json_t *node = json_array_get(input_at(result, "nodes"), 0);
        const json_t *program = node != NULL ? node : input_at(result, "tool");
        texts[TRAIT_VERSION] = json_sprintf("%s (%s)", text_at(program, "version", "?"),
                                            text_at(program, "commit", "?"));
    }
    double mtu = number_at(result, "config.mtu");
    texts[TRAIT_MTU] = mtu > 0 ? json_sprintf("MTU %.0f", mtu) : json_string("");
    const char *frames = text_at(result, "config.frames", "plain");
    texts[TRAIT_FRAMES] = json_string(strcmp(frames, "plain") == 0 ? "" : frames);
    texts[TRAIT_DURABILITY] = json_string(durable ? "durable" : "NOT durable");
    texts[TRAIT_SLOW_DISKS] = slow_disks_text(result);
    texts[TRAIT_POSIX_DISKS] = disks_text(input_at(result, "config.posix_disks"), "posix disk");
    texts[TRAIT_LOOP] = loop_text(result);
    double writer_count = number_at(result, "config.writers");
    texts[TRAIT_WRITERS] =
        writer_count > 1 ? json_sprintf("%.0f writers", writer_count) : json_string("");
    texts[TRAIT_SIZE] = size_text(result);
    texts[TRAIT_NODES] = json_sprintf("%.0f node%s", node_count, node_count == 1 ? "" : "s");
    texts[TRAIT_GROUPS] = groups_text(result);
    texts[TRAIT_READERS] = readers_text(result);
    texts[TRAIT_DURATION] = optional_number_text(input_at(result, "config.duration_s"), " s");
    /* In a closed loop this number is the load itself. */
    texts[TRAIT_OUTSTANDING_MAX] =
        optional_number_text(is_closed(result) ? NULL : input_at(result, "config.outstanding"), "");
    texts[TRAIT_VERIFIER] =
        json_string(json_is_true(input_at(result, "verify.beside_load")) ? "reading" : "");
    texts[TRAIT_NODE_MACHINES] = node_machines_text(result);
    texts[TRAIT_CPU_COUNT] = optional_number_text(input_at(result, "env.cpus"), "");
}

void traits_init(struct traits *traits, const json_t *result)
{
    json_t *composed[TRAIT_COUNT] = {0};
    compose(composed, result);
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        const char *text = composed[i] != NULL ? json_string_value(composed[i])
                                               : text_at(result, table[i].keys, "");
        traits->texts[i] = input_printable(text);
        json_decref(composed[i]);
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
            json_t *longer = json_sprintf("%s%s%s", json_string_value(joined),
                                          json_string_length(joined) > 0 ? ", " : "",
                                          json_string_value(traits->texts[i]));
            json_decref(joined);
            joined = longer;
        }
    }
    return joined;
}
