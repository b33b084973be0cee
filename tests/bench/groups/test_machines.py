"""Follows docs/benchmarking/machines.md with its own commands, in network namespaces."""
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import harness
from harness import cluster, network
from harness.benchmark import began_late, later_and_later

HERE = os.path.dirname(os.path.abspath(__file__))
with open(os.path.join(HERE, "../../../docs/benchmarking/machines.md"), encoding="utf-8") as page:
    PAGE = page.read().replace("\\\n", "")
WITH_SOCKETS, WITH_XDP = (re.findall(r"^    (\w+)\$ (.*)$", part, re.M)
                          for part in PAGE.split("## With AF_XDP"))
CONFIG = re.search(r"```ini\n(.*?)```", PAGE, re.S)[1]
CONFIG = CONFIG.replace("4GiB", "32MiB").replace("2GiB", "8MiB\nsegment = 1MiB")
NEW_KEY = re.search(r"`thole (key new .*?)`", PAGE)[1]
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
        self.hosts = {**HOSTS, "generator1": ["generator1"]}

    def prepare(self):
        """Give each host the page's interfaces, and a folder with the configuration."""
        for number, host in enumerate(self.net.names):
            for interface, count in [("eth1", 2), ("eth2", 1)]:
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
                file.write(f"{CONFIG}[raft]\n{cluster.STEADY}")
        self.assert_exit(harness.thole(*NEW_KEY.split(), cwd=self.folder), 0)
        for host in self.net.names:
            shutil.copy(self.path("cluster.keys"), self.path(host))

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
        processes = {host: self.start(host, command, **variables) for host in self.hosts[kind]}
        outputs = []
        for host, process in processes.items() if not command.endswith("&") else []:
            outputs.append(process.communicate(timeout=harness.PATIENCE_S)[0])
            self.assertIn(process.returncode, codes,
                          outputs[-1] + self.messages(host) + self.messages("node1"))
        return outputs

    def set_up_cluster(self, commands):
        """Steps 1 and 2. Returns the commands of steps 3 and 4."""
        *starts, check, spread, (_, load), (_, report) = commands
        for kind, command in starts:
            self.enter(kind, command)
        # On a busy machine, six programs may take longer to start than the check waits.
        for host, line in itertools.product(HOSTS["node"], ["serving node", "serving the floor"]):
            harness.wait_for(lambda: line in self.messages(host), f"`{line}` from {host}")
        self.enter(*check)
        self.enter(*spread)
        return load, report

    def measure(self, load, report):
        """Steps 3 and 4. Returns the run that the report shows. The records of a generator are
        so far apart that none waits for the commit of an earlier one, and so close that its
        writer is not idle for 100 ms, after which it needs another round trip."""
        load = load.replace("20k", "8 --arrivals uniform").replace("10s", "4s")
        for start_s in later_and_later(12):
            outputs = self.enter("generator", load, codes=(0, 1, 2), START=str(start_s))
            if all(outputs) or not began_late(map(self.messages, HOSTS["generator"])):
                break
        for host, output in zip(HOSTS["generator"], outputs):
            self.assertIn("RESULT:", output, self.messages(host))  # A failure also exits with 1.
            shutil.copytree(self.path(host, "runs"), self.path("runs"), dirs_exist_ok=True)
        self.assert_exit(harness.thole(*report.split()[1:], cwd=self.folder), 0)
        with open(self.path("report.html"), encoding="utf-8") as file:
            data = json.loads(re.search(r"<script[^>]*>(.*?)</script>", file.read(), re.S)[1])
        [group] = data["groups"]
        [run] = group["runs"]
        return run["content"]

    def test_four_hosts_with_kernel_sockets_get_a_report_with_a_floor(self):
        self.prepare()
        self.hosts["generator"] = ["generator1"]
        for number, host in enumerate(self.net.names, 1):
            self.net.do(self.net[host], f"ip address add 10.0.1.{number}/24 dev eth0".split(), "")
        load, report = self.set_up_cluster(WITH_SOCKETS)
        load = load.replace("20k", "100").replace("10s", "1s --json")
        run = json.loads(self.enter("generator", load, codes=(0, 1))[0])
        self.assertGreater(run["counts"]["acked"], 0)
        self.assertEqual(run["config"]["frames"], "encrypted")
        self.assertIsNone(run["floors_why"])
        self.enter("generator", report)

    def test_floor_and_latency_include_four_times_the_delay_between_the_hosts(self):
        self.prepare()
        switch = self.enterContext(self.net.switch.popen(
            sys.executable, os.path.join(HERE, "delay_switch.py"), *self.cables, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        commands = self.set_up_cluster(WITH_XDP)
        print(DELAY_MS, file=switch.stdin, flush=True)
        switch.stdout.readline()
        run = self.measure(*commands)
        self.assertEqual((run["config"]["generators"], run["config"]["groups"]), (2, 2))
        self.assertEqual(run["config"]["client"], "own process, af_xdp")
        self.assertEqual((run["offered_per_s"], run["counts"]["acked"]), (32, 128))
        self.assertIsNotNone(run["verify"], run["invalid_reasons"])
        self.assertEqual((run["verify"]["lost"], run["verify"]["unread"]), (0, 0))
        self.assertIsNone(run["floors_why"])
        for p50_ns in run["latency_ns"]["response"]["p50"], run["floors_ns"]["commit_p50"]:
            self.assertGreaterEqual(p50_ns, HOPS * DELAY_MS * 1e6)  # A slow host only adds time.


if __name__ == "__main__":
    harness.main()
