"""A shell runs the examples of every help text as they are printed, in namespaces of the test.

The tables say only what an example needs around it. A new example runs without a change here.
"""
import json
import os
import re
import subprocess
from pathlib import Path

import harness
from harness import thole
from harness.help_texts import commands

# The addresses and names of the examples exist only inside the namespaces.
MACHINE = """
set -e
mount -t sysfs sysfs /sys
ip link set lo up
ip link add eth0 type veth peer name eth1
for n in 1 2 3 4 5; do ip address add 10.0.0.$n/32 dev lo; done
echo 10.0.0.5 db2.example >hosts && mount --bind hosts /etc/hosts
mkdir -p .local/share/bash-completion/completions
printf '#!/bin/sh\\necho done\\n' >report.sh && chmod +x report.sh
seq 3 >orders.txt
configure() {
    printf '[cluster]\\nid = %s\\n[storage]\\nsize = 128MiB\\nretention = 64MiB\\n' $1
    printf '[raft]\\nelection = 1s-2s\\nheartbeat = 100ms\\ndisk_stall = 5s\\n'
    for n in $(seq $2); do
        printf '[node %s]\\naddress = 10.0.0.%s:7001\\ndata = %s\\n' $n $n $3$n
    done
}
configure 00000000000000a1 3 n >cluster.ini
configure 00000000000000a1 4 n >four.ini
configure 00000000000000a2 3 new >new.ini
thole key new nodes node --output cluster.keys
start() { thole start -c ${2:-cluster.ini} --node $1 --idle block & echo $! >pid$1; }
stop() { for n; do kill $(cat pid$n); wait $(cat pid$n); done; }
cluster() {
    for n in 1 2 3; do thole format -c cluster.ini --node $n; start $n; done
    thole check -c cluster.ini --wait 60s
    seq ${1:-6000} | thole append -c cluster.ini >/dev/null
}
fourth() { thole format -c four.ini --node 4; start 4 four.ini; }
runs() {
    thole bench run --closed --clients 1000 --durability memory --log-size 16MiB --no-floor \\
        --duration 200ms --warmup 0 --out run
    for to; do mkdir -p $to; for n in 1 2 3 4; do cp -r run $to/$n; done; done
}
serves() { timeout 3 "$@" || test $? = 124; }
judges() { "$@" >verdict || { test $? = 1 && test -s verdict; }; }
"""

# What comes before the examples of a command. The first pattern that matches counts.
BEFORE = {
    "format|config": "",
    "init": "rm -f cluster.ini cluster.keys",
    "key new": "rm cluster.keys",
    "start|doctor|floor serve|key forget": "thole format -c cluster.ini --node 1",
    "append": "cluster",
    "sessions": "cluster; thole append -c cluster.ini --session orders <orders.txt",
    "trim": "cluster 1000001",
    "member (add|replace)": "cluster; fourth",
    "member join": "cluster; fourth; cp four.ini cluster.ini",
    "member promote": "cluster; fourth; thole member add 4=10.0.0.4:7001 -c cluster.ini",
    "member move": "cluster; stop 2; sed s/10.0.0.2/db2.example/ cluster.ini >moved.ini; "
                   "start 2 moved.ini",
    "restore": "cluster; thole backup -c cluster.ini --output cluster.bak; stop 1 2 3",
    "archive write": "cluster; cp report.sh upload",
    "archive read": "cluster; thole archive write -c cluster.ini archive",
    "bench run": "cluster 0",
    "log |recover": "cluster; stop 1 2 3",
    "report": "runs runs/thole runs/etcd",
    "compare": "runs before after main branch main-max branch-max",
    "lab up": "",
    "lab start": "thole lab up; thole lab stop 2",
    "lab resume": "thole lab up; thole lab pause 2",
    "lab ": "thole lab up",
}
SERVES = r"thole (start|floor serve)|--listen|--every| -f$"  # Until a signal ends it.
JUDGES = r"thole (demo|doctor|bench)"  # A busy machine may get a bad verdict.
# Words behind an example, which make it shorter or clean up for the next one.
SHORTER = {
    "thole init": "; rm cluster.ini cluster.keys",
    "thole bench failover": "--repeat 1",
    "thole bench sweep --objective": "--duration 100ms --warmup 0 --no-floor --log-size 32MiB",
    "thole bench (run -c|.*--target)": "--duration 100ms --warmup 0 --no-floor",
    "thole (demo|bench)": "--duration 100ms --warmup 0 --no-floor --log-size 16MiB",
    "thole floor (disk|net)": "--duration 100ms",
}


def first_match(table: dict[str, str], text: str, otherwise: str = "") -> str:
    return next((value for pattern, value in table.items() if re.match(pattern, text)), otherwise)


def line_of(example: str) -> str:
    if "--cpu 2-5" in example and not os.sched_getaffinity(0) >= {2, 3, 4, 5}:
        example += " --cpu " + ",".join([str(min(os.sched_getaffinity(0)))] * 4)
    how = "serves" if re.search(SERVES, example) else "judges" if re.match(JUDGES, example) else ""
    return f"{how} {example} {first_match(SHORTER, example)}"


class Examples(harness.Case):
    def run_script(self, *lines: str) -> None:
        harness.need_root("namespaces with AF_XDP")
        folders = [os.path.dirname(os.path.abspath(harness.THOLE)), os.environ["PATH"]]
        if any("--target etcd" in line for line in lines):
            found = subprocess.check_output([Path(harness.REPOSITORY, "bench", "peers"), "--thole",
                                             harness.THOLE, "--prepare", "--json", "etcd"])
            folders.append(os.path.dirname(json.loads(found)["etcd"]))
        home = harness.scratch_folder(self.addCleanup)
        done = subprocess.run(
            ["unshare", "--net", "--pid", "--mount-proc", "--kill-child",
             "bash", "-c", "\n".join([MACHINE, "set -x", *lines, "exit"])],
            cwd=home, env={**os.environ, "HOME": home, "PATH": ":".join(folders)}, check=False,
            stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
        self.assert_exit(done, 0)

    def run_commands(self, pattern: str) -> None:
        for command in filter(re.compile(pattern).match, commands()):
            shown = re.split(r"\nExamples?:\n", thole(*command.split(), "--help").stdout)[1]
            with self.subTest(command):
                self.run_script(
                    first_match(BEFORE, command, "cluster" if "cluster.ini" in shown else ""),
                    *(line_of(line.strip()) for line in shown.splitlines()))

    def test_the_benchmark(self) -> None:
        self.run_commands("bench")

    def test_the_lab(self) -> None:
        self.run_commands("lab")

    def test_the_commands_from_a_to_l(self) -> None:
        self.run_commands("(?!bench|lab)[a-l]")

    def test_the_other_commands(self) -> None:
        self.run_commands("[^a-l]")

    def test_the_port_in_the_help_of_the_lab(self) -> None:
        port = re.findall(r"\S+,mtu=\d+", thole("lab", "up", "--help").stdout)[0]
        self.run_script(f"thole lab up --net {port}",
                        "printf '%03000d\\n' 0 | thole lab shell -- thole append -c cluster.ini")


if __name__ == "__main__":
    harness.main()
