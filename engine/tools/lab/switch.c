/* switch.c: see switch.h. Uses ip(8) and bridge(8) for the network, and nft(8) for the faults. */
#define _GNU_SOURCE
#include "engine/tools/lab/switch.h"

#include "engine/base/clock.h"
#include "engine/tools/lab/host.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr uint64_t FORWARD_TIMEOUT_NS = 30'000'000'000;
constexpr int POLL_INTERVAL_NS = 20'000'000;
constexpr uint32_t ALL_PPM = 1'000'000;

/* Input and output of the tool that runs; there is one at a time. */
static char text_in[LAB_TEXT_BYTES];
static char text_out[LAB_TEXT_BYTES];

static struct lab_text empty_input(void)
{
    return (struct lab_text){.bytes = text_in, .max = sizeof text_in};
}

static int
ip(const struct lab *lab, uint32_t host, const struct lab_text *text, struct fault *fault)
{
    static const char *const command[] = {"ip", "-batch", "-", nullptr};
    const struct lab_tool tool = {.words = command, .input = text->bytes};
    return lab_run(lab, host, &tool, fault);
}

static int nft(const struct lab *lab, const struct lab_text *text, struct fault *fault)
{
    static const char *const command[] = {"nft", "-f", "-", nullptr};
    const struct lab_tool tool = {.words = command, .input = text->bytes};
    return lab_run(lab, LAB_SWITCH, &tool, fault);
}

/* ---- Creating the network. ---- */

static int create_bridge(const struct lab *lab, struct fault *fault)
{
    struct lab_text text = empty_input();
    struct nic_spec spec;
    bool has_mtu = nic_spec_parse(lab->spec, &spec) && spec.mtu != 0;
    char settings[96]; /* Of both ends of a link. The bridge takes the MTU of its ports. */
    int bytes =
        snprintf(settings, sizeof settings, "mtu %u ", has_mtu ? spec.mtu : PORT_MTU_DEFAULT);
    if (lab->queue_count != 0) {
        (void)snprintf(settings + bytes, sizeof settings - (size_t)bytes,
                       "numtxqueues %u numrxqueues %u ", lab->queue_count, lab->queue_count);
    }
    lab_text_add(&text, "link add name br0 type bridge stp_state 0 mcast_snooping 0\n"
                        "link set br0 addrgenmode none\nlink set br0 up\n");
    for (uint32_t i = 0; i < lab->host_count; i++) {
        const char *name = lab->hosts[i].name;
        char path[LAB_NAMESPACE_BYTES];
        lab_namespace(lab, i, path);
        lab_text_add(&text,
                     "link add name %s %stype veth peer name eth0 %snetns %s\n"
                     "link set dev %s addrgenmode none\n"
                     "link set dev %s master br0\nlink set dev %s up\n",
                     name, settings, settings, path, name, name, name);
        if (strcmp(lab->spec, "udp") != 0) {
            /* A DPDK port would get the frames of UDP_SEGMENT as one packet, and drop it. */
            lab_text_add(&text, "link set dev %s gso_max_segs 1\n", name);
        }
    }
    return ip(lab, LAB_SWITCH, &text, fault);
}

static int
set_up_host(const struct lab *lab, uint32_t number, bool with_address, struct fault *fault)
{
    struct lab_text text = empty_input();
    lab_text_add(&text, "link set lo up\nlink set eth0 addrgenmode none\n");
    if (with_address) {
        lab_text_add(&text, "addr add %s/24 dev eth0\n", lab->hosts[number].address);
    } else {
        lab_text_add(&text, "addr add " LAB_KERNEL_ADDRESS "/24 dev eth0\n",
                     lab->hosts[number].node);
    }
    lab_text_add(&text, "link set eth0 up\n");
    return ip(lab, number, &text, fault);
}

/* The tables have no hooks without a fault, because each packet would pay for them. */
static int create_fault_tables(const struct lab *lab, struct fault *fault)
{
    struct lab_text text = empty_input();
    lab_text_add(&text, "table bridge faults {\n"
                        "counter cut { }\ncounter one_way_cut { }\ncounter lost { }\n"
                        "set cuts { type ifname . ifname; }\n"
                        "set one_way_cuts { type ifname . ifname; }\n"
                        "chain loss { }\n}\n"
                        "table netdev copies {\ncounter repeated { }\n}\n");
    return nft(lab, &text, fault);
}

/* Whether `bridge link` shows the port `name` as forwarding. Other ports may be listed too. */
static bool forwards(const char *links, const char *name)
{
    char port[LAB_NAME_BYTES + 8];
    (void)snprintf(port, sizeof port, ": %s@", name);
    const char *line = strstr(links, port);
    const char *state = line != nullptr ? strstr(line, "state forwarding") : nullptr;
    return state != nullptr && state < line + strcspn(line, "\n");
}

/* The kernel may take a second to notice the carrier of a port. */
static int wait_forwarding(const struct lab *lab, struct fault *fault)
{
    static const char *const command[] = {"bridge", "link", "show", nullptr};
    uint64_t begin_ns = clock_now_ns();
    for (;;) {
        struct lab_text found = {.bytes = text_out, .max = sizeof text_out};
        const struct lab_tool tool = {.words = command, .output = &found};
        int result = lab_run(lab, LAB_SWITCH, &tool, fault);
        uint32_t ready = 0;
        for (uint32_t i = 0; i < lab->host_count && result == 0; i++) {
            ready += forwards(text_out, lab->hosts[i].name);
        }
        if (result != 0 || ready == lab->host_count) {
            return result;
        }
        if (clock_now_ns() - begin_ns > FORWARD_TIMEOUT_NS) {
            fault_set(
                fault, FAULT_ENVIRONMENT,
                "only %u of %u ports of the bridge forward; see `bridge link` and the kernel's "
                "log (`dmesg`)",
                ready, lab->host_count);
            return -ETIMEDOUT;
        }
        clock_sleep_ns(POLL_INTERVAL_NS);
    }
}

int switch_make(const struct lab *lab, uint64_t without_address, struct fault *fault)
{
    int result = create_bridge(lab, fault);
    for (uint32_t i = 0; i < lab->host_count && result == 0; i++) {
        result = set_up_host(lab, i, (without_address >> i & 1) == 0, fault);
    }
    if (result == 0) {
        result = create_fault_tables(lab, fault);
    }
    return result == 0 ? wait_forwarding(lab, fault) : result;
}

/* ---- Faults. ---- */

static struct lab_text input_with_hook(void)
{
    struct lab_text text = empty_input();
    lab_text_add(&text,
                 "add chain bridge faults forward { type filter hook forward priority 0; }\n"
                 "flush chain bridge faults forward\n"
                 "add rule bridge faults forward iifname . oifname @cuts counter name cut drop\n"
                 "add rule bridge faults forward ether type ip iifname . oifname @one_way_cuts "
                 "counter name one_way_cut drop\n"
                 "add rule bridge faults forward ether type ip jump loss\n");
    return text;
}

/* Add all pairs of a source and a target. */
static void
add_pairs(const struct lab *lab, struct lab_text *text, uint64_t sources, uint64_t targets)
{
    for (uint32_t i = 0; i < lab->host_count; i++) {
        for (uint32_t j = 0; j < lab->host_count; j++) {
            if (i != j && (sources >> i & 1) != 0 && (targets >> j & 1) != 0) {
                lab_text_add(text, "\"%s\" . \"%s\", ", lab->hosts[i].name, lab->hosts[j].name);
            }
        }
    }
}

int switch_cut(const struct lab *lab, uint64_t ones, uint64_t others, struct fault *fault)
{
    struct lab_text text = input_with_hook();
    lab_text_add(&text, "add element bridge faults cuts { ");
    add_pairs(lab, &text, ones, others);
    add_pairs(lab, &text, others, ones);
    lab_text_add(&text, "}\n");
    return nft(lab, &text, fault);
}

int switch_cut_one_way(const struct lab *lab,
                       uint64_t sources,
                       uint64_t targets,
                       struct fault *fault)
{
    struct lab_text text = input_with_hook();
    lab_text_add(&text, "add element bridge faults one_way_cuts { ");
    add_pairs(lab, &text, sources, targets);
    lab_text_add(&text, "}\n");
    return nft(lab, &text, fault);
}

int switch_heal(const struct lab *lab, struct fault *fault)
{
    struct lab_text text = empty_input();
    lab_text_add(&text, "flush set bridge faults cuts\nflush set bridge faults one_way_cuts\n");
    return nft(lab, &text, fault);
}

int switch_heal_all(const struct lab *lab, struct fault *fault)
{
    if (switch_heal(lab, fault) != 0 || switch_lose(lab, 0, fault) != 0 ||
        switch_repeat(lab, 0, fault) != 0) {
        return fault_errno(fault);
    }
    struct lab_text text = empty_input();
    lab_text_add(&text, "flush chain bridge faults forward\ndelete chain bridge faults forward\n");
    for (uint32_t i = 0; i < lab->host_count; i++) {
        lab_text_add(&text, "delete chain netdev copies %s\n", lab->hosts[i].name);
    }
    return nft(lab, &text, fault);
}

/* Add a condition that matches `ppm` of a million IP packets. */
static void add_random_match(struct lab_text *text, uint64_t ppm)
{
    lab_text_add(text, "ether type ip");
    if (ppm < ALL_PPM) {
        lab_text_add(text, " numgen random mod 1000000 < %llu", (unsigned long long)ppm);
    }
}

int switch_lose(const struct lab *lab, uint64_t ppm, struct fault *fault)
{
    struct lab_text text = input_with_hook();
    lab_text_add(&text, "flush chain bridge faults loss\n");
    if (ppm > 0) {
        lab_text_add(&text, "add rule bridge faults loss ");
        add_random_match(&text, ppm);
        lab_text_add(&text, " counter name lost drop comment \"%llu\"\n", (unsigned long long)ppm);
    }
    return nft(lab, &text, fault);
}

int switch_repeat(const struct lab *lab, uint64_t ppm, struct fault *fault)
{
    struct lab_text text = empty_input();
    for (uint32_t i = 0; i < lab->host_count; i++) {
        const char *name = lab->hosts[i].name;
        lab_text_add(
            &text,
            "add chain netdev copies %s { type filter hook egress device \"%s\" priority 0; }\n",
            name, name);
        lab_text_add(&text, "flush chain netdev copies %s\n", name);
        if (ppm > 0) {
            lab_text_add(&text, "add rule netdev copies %s ", name);
            add_random_match(&text, ppm);
            lab_text_add(&text, " counter name repeated dup to \"%s\" comment \"%llu\"\n", name,
                         (unsigned long long)ppm);
        }
    }
    return nft(lab, &text, fault);
}

int switch_flap(const struct lab *lab, uint32_t host, uint64_t down_ns, struct fault *fault)
{
    struct lab_text text = empty_input();
    lab_text_add(&text, "link set dev %s down\n", lab->hosts[host].name);
    int result = ip(lab, LAB_SWITCH, &text, fault);
    if (result != 0) {
        return result;
    }
    clock_sleep_ns(down_ns);
    text = empty_input();
    lab_text_add(&text, "link set dev %s up\n", lab->hosts[host].name);
    result = ip(lab, LAB_SWITCH, &text, fault);
    return result == 0 ? wait_forwarding(lab, fault) : result;
}

/* ---- Reading the faults. ---- */

/* Returns a table as nft prints it, or nullptr with the fault set. */
static json_t *
list_table(const struct lab *lab, const char *family, const char *name, struct fault *fault)
{
    const char *const command[] = {"nft", "-j", "list", "table", family, name, nullptr};
    struct lab_text found = {.bytes = text_out, .max = sizeof text_out};
    const struct lab_tool tool = {.words = command, .output = &found};
    if (lab_run(lab, LAB_SWITCH, &tool, fault) != 0) {
        return nullptr;
    }
    json_t *object = json_loads(text_out, 0, nullptr);
    if (object == nullptr) {
        fault_set(fault, FAULT_ENVIRONMENT, "`nft -j list table %s %s` prints no JSON", family,
                  name);
    }
    return object;
}

/* Returns the pairs of a set. With `both` the set holds each pair in both directions: take one. */
static json_t *read_pairs(const json_t *set, bool both)
{
    json_t *pairs = json_array();
    size_t i = 0;
    json_t *element = nullptr;
    json_array_foreach(json_object_get(set, "elem"), i, element)
    {
        json_t *pair = json_object_get(element, "concat");
        const char *one = json_string_value(json_array_get(pair, 0));
        const char *other = json_string_value(json_array_get(pair, 1));
        if (one != nullptr && other != nullptr && (!both || strcmp(one, other) < 0)) {
            json_array_append(pairs, pair);
        }
    }
    return pairs;
}

static void read_rule(json_t *faults, const json_t *rule)
{
    const char *comment = json_string_value(json_object_get(rule, "comment"));
    const char *table = json_string_value(json_object_get(rule, "table"));
    if (comment != nullptr && table != nullptr) {
        bool is_loss = strcmp(table, "faults") == 0;
        json_object_set_new(faults, is_loss ? "lose_percent" : "repeat_percent",
                            json_real(strtod(comment, nullptr) / 10000.0));
    }
}

static void read_set(json_t *faults, const json_t *set)
{
    const char *name = json_string_value(json_object_get(set, "name"));
    if (name != nullptr) {
        json_object_set_new(faults, name, read_pairs(set, strcmp(name, "cuts") == 0));
    }
}

/* Copy the counters, sets and rules of a table into `faults`. */
static void read_table(json_t *faults, const json_t *table)
{
    size_t i = 0;
    json_t *item = nullptr;
    json_array_foreach(json_object_get(table, "nftables"), i, item)
    {
        const json_t *counter = json_object_get(item, "counter");
        const json_t *set = json_object_get(item, "set");
        const json_t *rule = json_object_get(item, "rule");
        if (counter != nullptr) {
            json_object_set(json_object_get(faults, "counted"),
                            json_string_value(json_object_get(counter, "name")),
                            json_object_get(counter, "packets"));
        } else if (set != nullptr) {
            read_set(faults, set);
        } else if (rule != nullptr) {
            read_rule(faults, rule);
        }
    }
}

json_t *switch_faults(const struct lab *lab, struct fault *fault)
{
    json_t *faults = json_pack("{s:[], s:[], s:f, s:f, s:{}}", "cuts", "one_way_cuts",
                               "lose_percent", 0.0, "repeat_percent", 0.0, "counted");
    static const char *const tables[][2] = {{"bridge", "faults"}, {"netdev", "copies"}};
    for (uint32_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        json_t *table = list_table(lab, tables[i][0], tables[i][1], fault);
        if (table == nullptr) {
            json_decref(faults);
            return nullptr;
        }
        read_table(faults, table);
        json_decref(table);
    }
    return faults;
}
