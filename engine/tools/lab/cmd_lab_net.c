/* cmd_lab_net.c: `thole lab cut | lose | repeat | flap | heal`: inject faults into a lab's network.
 */
#include "engine/tools/lab/lab_arguments.h"
#include "engine/tools/lab/switch.h"

#include <errno.h>

constexpr uint32_t FLAP_NS = 500'000'000;
constexpr uint64_t FLAP_NS_MAX = 600'000'000'000;

struct net_arguments {
    struct lab_arguments lab; /* First. */
    const char *hosts;
    const char *others; /* nullptr: all other hosts. */
    bool from;
    bool to;
    bool cuts_only;
    uint64_t ppm;     /* Of lose and repeat. */
    uint64_t time_ns; /* Of flap. */
};

/* ---- Partitions. ---- */

static const struct option_row cut_options[] = {
    OPTION_TABLE(lab_options),
    {"from", nullptr, "Drop only packets from HOSTS", OPTION_SWITCH(struct net_arguments, from)},
    {"to", nullptr, "Drop only packets to HOSTS", OPTION_SWITCH(struct net_arguments, to)},
    {nullptr, "HOSTS", "one or two groups of hosts are needed",
     OPTION_TEXT(struct net_arguments, hosts), .required = true},
    {nullptr, "OTHERS", OPTION_TEXT(struct net_arguments, others)},
    {0},
};

static int cut_check(void *context, struct fault *fault)
{
    const struct net_arguments *arguments = context;
    if (arguments->from && arguments->to) {
        return option_refuse(fault, "--from and --to together are both directions: give neither");
    }
    return 0;
}

static int cut(struct lab *lab, const void *context, struct fault *fault)
{
    const struct net_arguments *arguments = context;
    uint64_t hosts = 0;
    if (lab_arguments_hosts(lab, arguments->hosts, &hosts, fault) != 0) {
        return -EINVAL;
    }
    uint64_t others = ((1ull << lab->host_count) - 1) & ~hosts;
    if (arguments->others != nullptr &&
        lab_arguments_hosts(lab, arguments->others, &others, fault) != 0) {
        return -EINVAL;
    }
    if ((hosts | others) == hosts || (hosts | others) == others) {
        return option_refuse(
            fault, "this separates no hosts: name two groups, neither of which contains the other");
    }
    return arguments->from ? switch_cut_one_way(lab, hosts, others, fault)
           : arguments->to ? switch_cut_one_way(lab, others, hosts, fault)
                           : switch_cut(lab, hosts, others, fault);
}

/* ---- Loss and duplication. ---- */

static const struct option_row percent_options[] = {
    OPTION_TABLE(lab_options),
    {nullptr, "PERCENT", "a number from 0 to 100", OPTION_PERCENT(struct net_arguments, ppm),
     .required = true},
    {0},
};

static int lose(struct lab *lab, const void *arguments, struct fault *fault)
{
    return switch_lose(lab, ((const struct net_arguments *)arguments)->ppm, fault);
}

static int repeat(struct lab *lab, const void *arguments, struct fault *fault)
{
    return switch_repeat(lab, ((const struct net_arguments *)arguments)->ppm, fault);
}

/* ---- Links. ---- */

static const struct option_row flap_options[] = {
    OPTION_TABLE(lab_options),
    {"for", "TIME", "How long the link is down (500ms)",
     OPTION_DURATION(struct net_arguments, time_ns, 0, FLAP_NS_MAX)},
    {nullptr, "HOST", "one host is needed", OPTION_TEXT(struct net_arguments, hosts),
     .required = true},
    {0},
};

static int flap(struct lab *lab, const void *context, struct fault *fault)
{
    const struct net_arguments *arguments = context;
    uint32_t host = 0;
    int result = lab_find_host(lab, arguments->hosts, &host, fault);
    lab_close(lab); /* The link may be down for long, and the lab's files do not change. */
    return result != 0 ? result : switch_flap(lab, host, arguments->time_ns, fault);
}

/* ---- The end of all faults. ---- */

static const struct option_row heal_options[] = {
    OPTION_TABLE(lab_options),
    {"cuts", nullptr, "End only partitions; loss and duplication continue",
     OPTION_SWITCH(struct net_arguments, cuts_only)},
    {0},
};

static int heal(struct lab *lab, const void *arguments, struct fault *fault)
{
    bool cuts_only = ((const struct net_arguments *)arguments)->cuts_only;
    return cuts_only ? switch_heal(lab, fault) : switch_heal_all(lab, fault);
}

const struct command command_lab_cut = {
    .name = "lab cut",
    .summary = "Partition a lab's network, in one or both directions",
    .usage = "HOSTS [OTHERS]",
    .help =
        "Partition the lab's network: the bridge drops all packets between HOSTS and OTHERS, or "
        "between HOSTS and all other hosts. A host is a node's number or a name; separate several "
        "with commas. With --from or --to, ARP still passes. `thole lab heal` ends the partition."
        "\vExample:\n  thole lab cut 2",
    .options = cut_options,
    .arguments = &(struct net_arguments){.lab.change = cut},
    .check = cut_check,
    .run = lab_command_run,
};

const struct command command_lab_lose = {
    .name = "lab lose",
    .summary = "Drop a share of a lab's packets",
    .usage = "PERCENT",
    .help =
        "Drop PERCENT of all IP packets between hosts, at random. 0 ends it, and so does `thole "
        "lab heal`."
        "\vExample:\n  thole lab lose 5",
    .options = percent_options,
    .arguments = &(struct net_arguments){.lab.change = lose},
    .run = lab_command_run,
};

const struct command command_lab_repeat = {
    .name = "lab repeat",
    .summary = "Deliver a share of a lab's packets twice",
    .usage = "PERCENT",
    .help = "Deliver PERCENT of all IP packets between hosts twice, at random. 0 ends it, and so "
            "does `thole lab heal`."
            "\vExample:\n  thole lab repeat 20",
    .options = percent_options,
    .arguments = &(struct net_arguments){.lab.change = repeat},
    .run = lab_command_run,
};

const struct command command_lab_flap = {
    .name = "lab flap",
    .summary = "Take the link of a lab's host down for a while",
    .usage = "HOST",
    .help = "Take a host's link to the bridge down, and up again. Returns when the bridge forwards "
            "its packets again."
            "\vExample:\n  thole lab flap 2 --for 2s",
    .options = flap_options,
    .arguments = &(struct net_arguments){.lab.change = flap, .time_ns = FLAP_NS},
    .run = lab_command_run,
};

const struct command command_lab_heal = {
    .name = "lab heal",
    .summary = "End all faults of a lab's network",
    .help = "End every fault of the lab's network."
            "\vExample:\n  thole lab heal",
    .options = heal_options,
    .arguments = &(struct net_arguments){.lab.change = heal},
    .run = lab_command_run,
};
