/* traits.c: see traits.h. */
#include "bench/compare/traits.h"

#include "bench/compare/input.h"
#include "bench/result/result.h"
#include "engine/base/text/units.h"

#include <math.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

constexpr int JUMBO_MTU_MAX = 9216; /* Only loopback has a larger MTU. */

static const struct {
    const char *title;
    const char *keys; /* The string in result.json that is its text; nullptr: it is composed. */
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
    [TRAIT_NODE_SETTINGS] = {"the nodes' configuration"},
    [TRAIT_NODE_IDLE] = {"the nodes' idle mode"},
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
[[gnu::format(printf, 3, 4)]] static void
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
    if (number != nullptr) {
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
    if (slow != nullptr) {
        append(texts[TRAIT_SLOW_DISKS], "", " (%.12g ms before %.9g %% of writes)",
               input_number(slow, "delay_ns") / 1e6, input_number(slow, "share_percent"));
    }
}

static void append_objective(json_t *text, const json_t *limits)
{
    char time[UNITS_TEXT_BYTES];
    for (size_t i = 0; i < json_array_size(limits); i++) {
        const json_t *limit = json_array_get(limits, i);
        double limit_ns = fmin(fmax(input_number(limit, "limit_ns"), 0), (double)INT64_MAX);
        append(text, " ", "%s %s%s%s", i == 0 ? "within" : "and", input_text(limit, "latency", "?"),
               input_text(limit, "relation", "<"), units_exact_duration((uint64_t)limit_ns, time));
    }
}

/* Nothing is rounded, because two loads with the same text count as one. */
static void describe_loop(json_t **texts, const json_t *result)
{
    const json_t *config = input_at(result, "config");
    const char *arrivals = input_text(config, "arrivals", "poisson");
    double rate = input_number(config, "rate_per_s");
    if (strcmp(input_text(config, "load", ""), "closed") == 0) {
        append(texts[TRAIT_LOOP], "", "%.0f outstanding", input_number(config, "outstanding"));
        return;
    }
    if (input_at(result, "curve") != nullptr) {
        append(texts[TRAIT_LOOP], "", "highest rate");
        append_objective(texts[TRAIT_LOOP], input_at(result, "objective"));
    } else {
        if (input_at(config, "fault") != nullptr) {
            append(texts[TRAIT_LOOP], "", "failover by %s at", input_text(config, "fault", "?"));
        }
        append(texts[TRAIT_LOOP], " ", "%.9g%s/s", rate < 1000 ? rate : rate / 1000,
               rate < 1000 ? "" : " k");
        append_number(texts[TRAIT_OUTSTANDING_MAX], input_at(config, "outstanding"), "");
    }
    if (strcmp(arrivals, "poisson") != 0) {
        append(texts[TRAIT_LOOP], " ", "%s", arrivals);
    }
}

static void describe_load(json_t **texts, const json_t *result)
{
    const json_t *config = input_at(result, "config");
    describe_loop(texts, result);
    double bytes = input_number(config, "size_bytes");
    bool whole = bytes > 0 && fmod(bytes, 1024) == 0;
    append(texts[TRAIT_SIZE], "", "%.0f %s", whole ? bytes / 1024 : bytes, whole ? "KiB" : "B");
    append_count(texts[TRAIT_WRITERS], input_number(config, "writers"), "writer", 2);
    append_count(texts[TRAIT_NODES], input_number(config, "nodes"), "node", 0);
    append_count(texts[TRAIT_GROUPS], input_number(config, "groups"), "group", 2);
    append_count(texts[TRAIT_GROUPS], input_number(config, "generators"), "generator", 2);
    const json_t *readers = input_at(result, "readers");
    append_count(texts[TRAIT_READERS], input_number(readers, "tail_count"), "tail reader", 1);
    if (input_at(readers, "catch_up") != nullptr) {
        append(texts[TRAIT_READERS], ", ", "catch-up reader");
    }
}

static void describe_circumstances(json_t **texts, const json_t *result)
{
    const json_t *nodes = input_at(result, "nodes");
    bool has_version =
        input_at(result, "config.fault") != nullptr && json_string_length(texts[TRAIT_VERSION]) > 0;
    if (strcmp(json_string_value(texts[TRAIT_TARGET]), "thole") == 0 && !has_version) {
        const json_t *node = json_array_get(nodes, 0);
        const json_t *program = node != nullptr ? node : input_at(result, "tool");
        json_string_set(texts[TRAIT_VERSION], input_text(program, "version", "?"));
        append(texts[TRAIT_VERSION], "", " (%s)", input_text(program, "commit", "?"));
    }
    append_number(texts[TRAIT_DURATION], input_at(result, "config.duration_s"), " s");
    append_number(texts[TRAIT_CPU_COUNT], input_at(result, "env.cpus"), "");
    bool is_beside = json_is_true(input_at(result, "verify.beside_load"));
    json_string_set(texts[TRAIT_VERIFIER], is_beside ? "reading" : "");
    /* What each node runs, and on what. Equal neighbours appear once. */
    json_t *previous = nullptr;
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

/* Return the value that all nodes have at these keys, or that of each: "auto / block / auto". */
static json_t *value_of_nodes(const json_t *nodes, const char *keys)
{
    json_t *each = json_string("");
    const char *first = input_text(json_array_get(nodes, 0), keys, "");
    bool are_equal = true;
    for (size_t i = 0; i < json_array_size(nodes) && i < NODE_ID_MAX; i++) {
        const json_t *node = json_array_get(nodes, i);
        append(each, " / ", "%s", input_text(node, keys, "unknown"));
        are_equal &= strcmp(first, input_text(node, keys, "")) == 0;
    }
    if (are_equal) {
        json_string_set(each, first);
    }
    return each;
}

typedef const char *number_format(uint64_t value, char *text);

static void
set_number(json_t *settings, const char *key, const json_t *number, number_format *format)
{
    char text[UNITS_TEXT_BYTES];
    if (json_is_integer(number)) {
        json_object_set_new(settings, key,
                            json_string(format((uint64_t)json_integer_value(number), text)));
    }
}

/* Without nodes that have reported them, the settings are those in the run's configuration. */
static json_t *settings_of(const json_t *result)
{
    const json_t *nodes = input_at(result, "nodes");
    const json_t *config = input_at(result, "config");
    json_t *settings = json_object();
    if (input_at(config, "log_size_bytes") != nullptr &&
        input_at(json_array_get(nodes, 0), "settings") == nullptr) {
        set_number(settings, "size", input_at(config, "log_size_bytes"), units_exact_size);
        set_number(settings, "retention", input_at(config, "retention_bytes"), units_exact_size);
    }
    set_number(settings, "size", input_at(config, "log_bytes"), units_exact_size);
    set_number(settings, "heartbeat", input_at(config, "heartbeat_ns"), units_exact_duration);
    set_number(settings, "shortest election", input_at(config, "election_min_ns"),
               units_exact_duration);
    set_number(settings, "longest election", input_at(config, "election_max_ns"),
               units_exact_duration);
    for (size_t i = 0; i < json_array_size(nodes) && i < NODE_ID_MAX; i++) {
        json_t *own = input_at(json_array_get(nodes, i), "settings");
        for (void *at = json_object_iter(own); at != nullptr; at = json_object_iter_next(own, at)) {
            char keys[RESULT_TEXT_BYTES];
            (void)snprintf(keys, sizeof keys, "settings.%s", json_object_iter_key(at));
            json_object_set_new(settings, json_object_iter_key(at), value_of_nodes(nodes, keys));
        }
    }
    if (input_at(json_array_get(nodes, 0), "durable_by") != nullptr) { /* It shows `write_cache`. */
        json_object_set_new(settings, "durable_by", value_of_nodes(nodes, "durable_by"));
    }
    return settings;
}

/* Return "KEY = VALUE" for the settings that both know, and in which they differ. */
static json_t *own_settings(const struct traits *own, const struct traits *other)
{
    json_t *text = json_string("");
    for (void *at = json_object_iter(own->settings); at != nullptr;
         at = json_object_iter_next(own->settings, at)) {
        const json_t *value = json_object_iter_value(at);
        const json_t *others = json_object_get(other->settings, json_object_iter_key(at));
        if (others != nullptr && !json_equal(value, others)) {
            append(text, ", ", "%s = %s", json_object_iter_key(at), json_string_value(value));
        }
    }
    return text;
}

void traits_init(struct traits *traits, const json_t *result)
{
    json_t *texts[TRAIT_COUNT];
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        texts[i] =
            json_string(table[i].keys != nullptr ? input_text(result, table[i].keys, "") : "");
    }
    describe_system(texts, result);
    describe_load(texts, result);
    describe_circumstances(texts, result);
    json_decref(texts[TRAIT_NODE_IDLE]);
    texts[TRAIT_NODE_IDLE] = value_of_nodes(input_at(result, "nodes"), "idle");
    traits->settings = settings_of(result);
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        traits->texts[i] = result_printable(json_string_value(texts[i]));
        json_decref(texts[i]);
    }
}

void traits_fini(struct traits *traits)
{
    json_decref(traits->settings);
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        json_decref(traits->texts[i]);
    }
}

const char *traits_text(const struct traits *traits, enum trait trait)
{
    return json_string_value(traits->texts[trait]);
}

json_t *traits_contrast(const struct traits *own, const struct traits *other, enum trait trait)
{
    if (trait != TRAIT_NODE_SETTINGS) {
        return json_string(json_string_length(own->texts[trait]) > 0 ? traits_text(own, trait)
                                                                     : "none");
    }
    json_t *settings = own_settings(own, other);
    json_t *printable = result_printable(json_string_value(settings));
    json_decref(settings);
    return printable;
}

/* Version 0.1.0 did not state the MTU. */
static bool is_udp_on_loopback(const struct traits *traits)
{
    const char *mtu = strchr(traits_text(traits, TRAIT_MTU), ' ');
    return strcmp(traits_text(traits, TRAIT_NET), "udp") == 0 &&
           (mtu == nullptr || strtod(mtu, nullptr) > JUMBO_MTU_MAX);
}

static bool is_on_a_nic(const struct traits *traits)
{
    const char *net = traits_text(traits, TRAIT_NET);
    return strncmp(net, "af_", strlen("af_")) == 0 || strncmp(net, "pci", strlen("pci")) == 0;
}

static void note_unequal_links(const struct traits *a, const struct traits *b, json_t *notes)
{
    const struct traits *on_nic = is_on_a_nic(a) ? a : b;
    if (is_on_a_nic(on_nic) && is_udp_on_loopback(on_nic == a ? b : a)) {
        json_array_append_new(
            notes, json_sprintf("this comparison is unfair to %s: udp ran on loopback, which has "
                                "no bridge and passes up to 64 KiB as one packet. Run both on the "
                                "same links, such as those of `thole lab`",
                                traits_text(on_nic, TRAIT_NET)));
    }
}

static void note_unequal_keys(const struct traits *a, const struct traits *b, json_t *notes)
{
    const struct traits *keyed = json_string_length(a->texts[TRAIT_FRAMES]) > 0 ? a : b;
    const struct traits *plain = keyed == a ? b : a;
    const char *frames = traits_text(keyed, TRAIT_FRAMES);
    if (frames[0] == '\0' || json_string_length(plain->texts[TRAIT_FRAMES]) > 0) {
        return;
    }
    const char *target = traits_text(plain, TRAIT_TARGET);
    json_array_append_new(
        notes, strcmp(target, "thole") == 0
                   ? json_sprintf("%s runs stand beside plain ones, and only they pay for keys. "
                                  "THOLE_KEYS=none gives plain runs",
                                  frames)
                   : json_sprintf("thole's frames are %s, but the benchmark does not encrypt "
                                  "those of %s. THOLE_KEYS=none gives thole plain frames too",
                                  frames, target));
}

void traits_note_unfair(const struct traits *a, const struct traits *b, json_t *notes)
{
    note_unequal_links(a, b, notes);
    note_unequal_keys(a, b, notes);
}

const char *traits_title(enum trait trait)
{
    return table[trait].title;
}

uint32_t traits_differing(const struct traits *a, const struct traits *b)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < TRAIT_COUNT; i++) {
        /* Every loop has an idle mode, but not every result has recorded it. */
        bool is_unknown =
            (i == TRAIT_IDLE || i == TRAIT_NODE_IDLE) &&
            (json_string_length(a->texts[i]) == 0 || json_string_length(b->texts[i]) == 0);
        set |= is_unknown || json_equal(a->texts[i], b->texts[i]) ? 0 : 1u << i;
    }
    json_t *settings = own_settings(a, b);
    set |= json_string_length(settings) > 0 ? 1u << TRAIT_NODE_SETTINGS : 0;
    json_decref(settings);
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
