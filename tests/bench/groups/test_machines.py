"""Follows docs/benchmarking/machines.md with its own commands, in network namespaces."""
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import time
from unittest import mock

import harness
from harness import cluster, network

HERE = os.path.dirname(os.path.abspath(__file__))
with open(os.path.join(HERE, "../../../docs/benchmarking/machines.md"), encoding="utf-8") as page:
    PAGE = page.read().replace("\\\n", "")
COMMANDS = re.findall(r"^    (\w+)\$ (.*)$", PAGE, re.M)
CONFIG = re.search(r"```ini\n(.*?)```", PAGE, re.S)[1]
CONFIG = CONFIG.replace("4GiB", "32MiB").replace("2GiB", "8MiB\nsegment = 1MiB")
HOSTS = {"node": ["node1", "node2", "node3"], "generator": ["generator1", "generator2"]}
DELAY_MS = 20
HOPS = 4  # Of a commit: to the leader, to a follower, and both back.


class Machines(harness.Case):
    def setUp(self):
        super().setUp()
        network.need()
        self.net = network.Network(HOSTS["node"] + HOSTS["generator"])
        self.addCleanup(self.net.close)
        self.cables = []

    def prepare(self, config, queue_count):
        """Give each host the page's interfaces, and a folder with the configuration."""
        for number, host in enumerate(self.net.names):
            for interface, count in [("eth1", queue_count), ("eth2", 1)]:
                cable = f"h{number}{interface}"
                shape = f"numtxqueues {count} numrxqueues {count} gso_max_segs 1"
                self.net.do(self.net.switch, ["ip", "-batch", "-"],
                            f"link add {cable} {shape} type veth peer name {interface} {shape} "
                            f"netns {self.net.namespaces[host]}\nlink set {cable} up\n")
                self.net.do(self.net[host], ["ip", "link", "set", interface, "up"], "")
                self.cables.append(cable)
            self.net.do(self.net[host], ["ip", "address", "flush", "dev", "eth0"], "")
            os.mkdir(self.path(host))
            pathlib.Path(self.path(host, "messages")).touch()
            with open(self.path(host, "cluster.ini"), "w", encoding="ascii") as file:
                file.write(f"{config}[raft]\n{cluster.STEADY}")

    def start(self, host, command, **variables):
        command = re.sub(r"^thole ", f"{harness.THOLE} ", command.removesuffix(" &"))
        with open(self.path(host, "messages"), "a", encoding="utf-8") as messages:
            process = self.enterContext(self.net[host].popen(
                "sh", "-c", f"exec {command}", cwd=self.path(host), text=True,
                env={**os.environ, "N": host[-1], **variables}, stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE, stderr=messages))
        self.addCleanup(process.kill)
        return process

    def messages(self, host):
        with open(self.path(host, "messages"), encoding="utf-8") as file:
            return file.read()

    def enter(self, kind, command, codes=(0,), **variables):
        """Enter a command on all hosts of a kind at once. Returns what it printed on each."""
        processes = {host: self.start(host, command, **variables) for host in HOSTS[kind]}
        outputs = []
        for host, process in processes.items() if not command.endswith("&") else []:
            outputs.append(process.communicate(timeout=harness.PATIENCE_S)[0])
            self.assertIn(process.returncode, codes,
                          outputs[-1] + self.messages(host) + self.messages("node1"))
        return outputs

    def set_up_cluster(self, skipped="$^", start="thole start"):
        """Steps 1 and 2. Returns the commands of steps 3 and 4."""
        for kind, command in COMMANDS[:-2]:
            if not re.search(skipped, command):
                self.enter(kind, command.replace("thole start", start))
        return COMMANDS[-2][1], COMMANDS[-1][1]

    def measure(self, load, report):
        """Steps 3 and 4. Returns the run that the report shows. The records of a generator are
        so far apart that none waits for the commit of an earlier one, and so close that its
        writer is not idle for 100 ms, after which it needs another round trip."""
        load = load.replace("20k", "8 --arrivals uniform").replace("10s", "4s")
        outputs = self.enter("generator", load, codes=(0, 1), START=str(int(time.time()) + 12))
        shutil.rmtree(self.path("runs"), ignore_errors=True)
        for host, output in zip(HOSTS["generator"], outputs):
            self.assertIn("RESULT:", output, self.messages(host))  # A failure also exits with 1.
            shutil.copytree(self.path(host, "runs"), self.path("runs"), dirs_exist_ok=True)
        self.assert_exit(harness.thole(*report.split()[1:], cwd=self.folder), 0)
        with open(self.path("report.html"), encoding="utf-8") as file:
            data = json.loads(re.search(r"<script[^>]*>(.*?)</script>", file.read(), re.S)[1])
        [group] = data["groups"]
        [run] = group["runs"]
        return run["content"]

    @harness.alone
    def test_floor_and_latency_rise_by_four_times_the_delay_between_the_hosts(self):
        self.prepare(CONFIG, 2)
        switch = self.enterContext(self.net.switch.popen(
            sys.executable, os.path.join(HERE, "delay_switch.py"), *self.cables, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        commands = self.set_up_cluster()
        for host in HOSTS["node"]:
            harness.wait_for(lambda: "serving the floor" in self.messages(host), "the floor")
        runs = []
        for delay_ms in [0, DELAY_MS]:
            print(delay_ms, file=switch.stdin, flush=True)
            switch.stdout.readline()
            run = self.measure(*commands)
            self.assertEqual((run["config"]["generators"], run["config"]["groups"]), (2, 2))
            self.assertEqual(run["config"]["client"], "own process, af_xdp")
            self.assertEqual((run["offered_per_s"], run["counts"]["acked"]), (32, 128))
            self.assertEqual((run["verify"]["lost"], run["verify"]["unread"]), (0, 0))
            self.assertIsNone(run["floors_why"])
            runs.append([run["latency_ns"]["response"]["p50"], run["floors_ns"]["commit_p50"]])
        for name, near_ns, far_ns in zip(["response", "floor"], *runs):
            print(f"{name}: p50 {near_ns / 1e6:.1f} ms, and {far_ns / 1e6:.1f} ms with the delay")
            with self.subTest(name):
                self.assertEqual(round((far_ns - near_ns) / 1e6 / DELAY_MS), HOPS)

    @harness.part("measure")
    def test_one_client_is_faster_on_af_xdp_than_on_a_socket(self):
        """The cluster has one node. Three nodes and the client would take turns on two CPUs, and
        their p50 then varies more between rounds than between the client's ports. Node and client
        are pinned. The rounds are short and compare the ports pair by pair, because the p50 of
        one port can vary by a factor of two within the case."""
        cpus = sorted(os.sched_getaffinity(0))
        self.enterContext(mock.patch.dict(HOSTS, node=["node1"]))
        config = re.sub(r"groups = 2|\[node [23]\][^[]*", "", CONFIG)
        self.prepare(config + "durability = memory\n", 1)
        self.net.do(self.net.switch, ["ip", "-batch", "-"], "link add segment up type bridge\n" +
                    "".join(f"link set {cable} master segment\n" for cable in self.cables))
        self.set_up_cluster(skipped="format|floor", start=f"thole start --cpu {cpus[0]}")
        load = "thole bench run -c cluster.ini --closed --duration 100ms --warmup 100ms " \
               f"--no-floor --json --cpu {cpus[-1]}"
        found = {"": [], "--net af_xdp:eth1 --address 10.0.1.21": []}
        for _ in range(51):
            for flags, values in found.items():
                output = self.start("generator1", f"{load} {flags}").communicate()[0]
                values.append(json.loads(output)["latency_ns"]["response"]["p50"] / 1e3)
        for flags, values in found.items():
            print(f"{flags or 'udp'}: p50 {statistics.median(values):.1f} us "
                  f"({min(values):.1f}..{max(values):.1f})")
        ratio = statistics.median(xdp_us / socket_us for socket_us, xdp_us in zip(*found.values()))
        print(f"af_xdp / udp: {ratio:.2f}")
        self.assertLess(ratio, 1)


if __name__ == "__main__":
    harness.main()
