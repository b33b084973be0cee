/* bench_commands.c: what `thole` knows of the commands that only `thole-bench` contains.
 *
 * They have no `run`, so main() executes that program. A node then loads neither the benchmark nor
 * the client libraries of other systems. `completion` is among them because it needs all flags.
 */
#include "bench/bench.h"

const struct command command_demo = {"demo",
                                     "Replicas, a durable load and its floor in one process"};
const struct command command_bench_run = {"bench run", "One measured run, open or closed loop"};
const struct command command_bench_sweep = {
    "bench sweep", "Find the knee (the highest rate), or make runs from lists"};
const struct command command_bench_failover = {"bench failover",
                                               "Time without commits when the leader fails"};
const struct command command_report = {"report",
                                       "One HTML page with the tables and charts of saved runs"};
const struct command command_compare = {"compare",
                                        "Differences between two sets of runs, with their spread"};
const struct command command_floor_disk = {"floor disk",
                                           "What a durable write costs on this filesystem"};
const struct command command_floor_net = {"floor net", "What a round trip over a port costs"};
const struct command command_floor_all = {"floor all", "Both"};
const struct command command_floor_serve = {"floor serve",
                                            "Serve the floor of a commit beside a node"};
const struct command command_lab_up = {"lab up",
                                       "Create a cluster on this machine for tests with faults"};
const struct command command_lab_status = {"lab status", "Show a lab's nodes, faults and cluster"};
const struct command command_lab_shell = {"lab shell",
                                          "Run a shell or a command on a host of a lab"};
const struct command command_lab_kill = {"lab kill", "Kill nodes of a lab"};
const struct command command_lab_stop = {"lab stop", "Stop nodes of a lab cleanly"};
const struct command command_lab_start = {"lab start", "Start nodes of a lab again"};
const struct command command_lab_pause = {"lab pause", "Suspend nodes of a lab"};
const struct command command_lab_resume = {"lab resume", "Resume paused nodes of a lab"};
const struct command command_lab_cut = {"lab cut",
                                        "Partition a lab's network, in one or both directions"};
const struct command command_lab_lose = {"lab lose", "Drop a share of a lab's packets"};
const struct command command_lab_repeat = {"lab repeat",
                                           "Deliver a share of a lab's packets twice"};
const struct command command_lab_flap = {"lab flap",
                                         "Take the link of a lab's host down for a while"};
const struct command command_lab_heal = {"lab heal", "End all faults of a lab's network"};
const struct command command_lab_slow_disk = {"lab slow-disk", "Slow the disk of a lab's node"};
const struct command command_lab_down = {"lab down", "Remove a lab"};
const struct command command_completion = {"completion", "Print a shell's completion script"};
