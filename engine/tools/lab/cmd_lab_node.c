/* cmd_lab_node.c: `thole lab start | stop | kill | pause | resume | slow-disk`: start and stop
 * nodes of a lab, and inject faults into them. */
#include "engine/tools/common/create_log.h"
#include "engine/tools/common/slow_disk.h"
#include "engine/tools/lab/lab_arguments.h"
#include "engine/tools/lab/nodes.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

constexpr int END_MS = 30000; /* Longest wait for a node to end. */

struct node_arguments {
    struct lab_arguments lab; /* First. */
    struct option_words nodes;
    int signal; /* For them; 0: start them. */
    const char *slow_node;
    struct slow_disk slow;
};

static const struct option_row node_options[] = {
    OPTION_TABLE(lab_options),
    {nullptr, "NODE", "a node's number is needed", OPTION_WORDS(struct node_arguments, nodes),
     .required = true},
    {0},
};

/* Send a signal to a node, and wait for its end if the signal ends it. 0, or -errno with the fault
 * set. */
static int signal_node(const struct lab *lab, uint32_t number, int sent, struct fault *fault)
{
    struct process_id process = lab->nodes[number - 1];
    if (process_signal(process, sent) != 0) {
        fault_set(fault, FAULT_FAILED, "node %u is not running: `thole lab start %u` starts it",
                  number, number);
        return -ESRCH;
    }
    bool is_end = sent == SIGTERM || sent == SIGKILL;
    if (is_end && !process_wait_end(process, END_MS)) {
        fault_set(fault, FAULT_UNAVAILABLE,
                  "node %u has not ended within %u s: use `thole lab kill %u`", number,
                  END_MS / 1000, number);
        return -ETIMEDOUT;
    }
    return 0;
}

static int start_node(struct lab *lab, uint32_t number, struct fault *fault)
{
    if (process_is_alive(lab->nodes[number - 1])) {
        fault_set(fault, FAULT_FAILED, "node %u runs already, as process %lld", number,
                  (long long)lab->nodes[number - 1].pid);
        return -EEXIST;
    }
    return nodes_start(lab, number, fault);
}

/* Start the nodes, or send them a signal. An unknown name fails before anything is done. */
static int change_nodes(struct lab *lab, const void *context, struct fault *fault)
{
    const struct node_arguments *arguments = context;
    uint32_t number = 0;
    for (int i = 0; i < arguments->nodes.count; i++) {
        if (lab_arguments_node(lab, arguments->nodes.list[i], &number, fault) != 0) {
            return -EINVAL;
        }
    }
    int result = 0;
    for (int i = 0; i < arguments->nodes.count && result == 0; i++) {
        result = lab_arguments_node(lab, arguments->nodes.list[i], &number, fault);
        ASSERT(result == 0);
        result = arguments->signal == 0 ? start_node(lab, number, fault)
                                        : signal_node(lab, number, arguments->signal, fault);
    }
    return result;
}

/* ---- The slow disk. ---- */

static int
read_delay(const struct option_row *row, const char *text, void *delay_ns, struct fault *fault)
{
    return option_read_duration(row, option_is_word(text, "off") ? "0" : text, delay_ns, fault);
}

static const struct option_row slow_options[] = {
    OPTION_TABLE(lab_options),
    {"share", "PERCENT", "Delay only this share of the writes, at random (100)",
     OPTION_PERCENT(struct node_arguments, slow.share)},
    {"seed", "N", "Seed of the random choice (a new one, printed)",
     OPTION_NUMBER(struct node_arguments, slow.seed, 1, UINT64_MAX)},
    {nullptr, "NODE", "a node's number is needed", OPTION_TEXT(struct node_arguments, slow_node),
     .required = true},
    {nullptr, "TIME", "a time, or `off`, is needed",
     OPTION_WITHIN(struct node_arguments, slow.delay_ns, read_delay, 0, DISK_SLOW_NS_MAX),
     .required = true},
    {0},
};

static int slow_down(struct lab *lab, const void *context, struct fault *fault)
{
    const struct node_arguments *arguments = context;
    const struct slow_disk *slow = &arguments->slow;
    struct disk_slow_settings *settings = nullptr;
    char path[PATH_MAX];
    uint32_t number = 0;
    if (lab_arguments_node(lab, arguments->slow_node, &number, fault) != 0) {
        return -EINVAL;
    }
    lab_path(lab, LAB_SLOW, number, path);
    if (disk_slow_map(path, &settings, fault) != 0) {
        return -EINVAL;
    }
    disk_slow_set(settings, slow->delay_ns, slow->share,
                  slow->seed != 0 ? slow->seed : random_id());
    printf("disk of node %u: ", number);
    slow_disk_print(settings, stdout);
    printf("\n");
    return 0;
}

const struct command command_lab_start = {
    .name = "lab start",
    .summary = "Start nodes of a lab again",
    .usage = "NODE...",
    .help = "Start nodes of a lab again. Returns when they serve."
            "\vExample:\n  thole lab start 2",
    .options = node_options,
    .arguments = &(struct node_arguments){.lab.change = change_nodes},
    .run = lab_command_run,
};

const struct command command_lab_stop = {
    .name = "lab stop",
    .summary = "Stop nodes of a lab cleanly",
    .usage = "NODE...",
    .help = "Stop nodes of a lab cleanly (SIGTERM). Returns when they have ended."
            "\vExample:\n  thole lab stop 2",
    .options = node_options,
    .arguments = &(struct node_arguments){.lab.change = change_nodes, .signal = SIGTERM},
    .run = lab_command_run,
};

const struct command command_lab_kill = {
    .name = "lab kill",
    .summary = "Kill nodes of a lab",
    .usage = "NODE...",
    .help = "Kill nodes of a lab (SIGKILL)."
            "\vExample:\n  thole lab kill 2",
    .options = node_options,
    .arguments = &(struct node_arguments){.lab.change = change_nodes, .signal = SIGKILL},
    .run = lab_command_run,
};

const struct command command_lab_pause = {
    .name = "lab pause",
    .summary = "Suspend nodes of a lab",
    .usage = "NODE...",
    .help = "Suspend nodes of a lab (SIGSTOP), until `thole lab resume`."
            "\vExample:\n  thole lab pause 2",
    .options = node_options,
    .arguments = &(struct node_arguments){.lab.change = change_nodes, .signal = SIGSTOP},
    .run = lab_command_run,
};

const struct command command_lab_resume = {
    .name = "lab resume",
    .summary = "Resume paused nodes of a lab",
    .usage = "NODE...",
    .help = "Resume paused nodes of a lab (SIGCONT)."
            "\vExample:\n  thole lab resume 2",
    .options = node_options,
    .arguments = &(struct node_arguments){.lab.change = change_nodes, .signal = SIGCONT},
    .run = lab_command_run,
};

const struct command command_lab_slow_disk = {
    .name = "lab slow-disk",
    .summary = "Slow the disk of a lab's node",
    .usage = "NODE TIME|off",
    .help =
        "Slow a node's disk: delay the writes of its log by TIME, all of them or a share. Later "
        "writes wait too. The node keeps running. `thole status` and the results of benchmarks "
        "show the slow disk."
        "\vExample:\n  thole lab slow-disk 1 5ms --share 0.5",
    .options = slow_options,
    .arguments = &(struct node_arguments){.lab.change = slow_down, .slow.share = DISK_SLOW_ALL},
    .run = lab_command_run,
};
