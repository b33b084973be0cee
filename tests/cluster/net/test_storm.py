"""Senders that nobody wants, over every kind of port: what no node of the configuration and no
client of the cluster says gets at most a refusal, and a storm of it (storm.c) costs no record
and no memory. `bench/figures storm` measures the rate that a client keeps.
"""
import json
import os
import re
import signal
import subprocess
import time

import harness
from harness import cluster, metrics, network, thole
from harness.cluster import Case

NAMES = ["n1", "n2", "n3", "home", "stranger"]
UNWANTED = "random,tiny,long,cluster"  # What a filter by the first bytes tells apart.
CLEVER = "crc"  # What begins like a client's frame and is none.
DATAGRAMS = 20000  # Of a stranger that is only to be heard.
MORTAL = ["setpriv", "--pdeathsig", "KILL", "--"]  # It dies with this program.


class Hostile(Case):
    def rigged(self, spec, **more):
        """Three healthy nodes on such ports; and where the strangers stand."""
        if spec == "udp":
            self.net = None
            self.stranger = harness.HERE
        else:
            network.need()
            self.net = network.Network(NAMES)
            self.addCleanup(self.net.close)
            self.stranger = self.net["stranger"]
        made = self.cluster(net=self.net, **more)
        made.format()
        for node in made.nodes:
            if self.net is not None:
                node.place.run("ip", "address", "flush", "dev", "eth0")
            node.start(*([] if spec == "udp" else ["--net", f"{spec}:eth0"]))
        self.leader = made[made.wait_healthy()["leader"]]
        return made

    def words(self, kinds, targets, *more):
        program = os.path.join(os.path.dirname(harness.THOLE), "tests", "cluster", "storm")
        return [program, "--to", ",".join(targets), "--cluster", cluster.CLUSTER_ID,
                "--kinds", kinds, "--seed", str(harness.SEED), "--listen", "0.2", *more]

    def resident(self, made):
        """KiB of memory of each node, without code, which the kernel maps at its first use."""
        found = []
        for node in made.nodes:
            with open(f"/proc/{node.process.pid}/status", encoding="ascii") as file:
                sizes = dict(re.findall(r"(Rss\w+):\s+(\d+) kB", file.read()))
            found.append(int(sizes["RssAnon"]) + int(sizes["RssShmem"]))
        return found

    def counted(self, node):
        return {name: int(number) for name, number in
                re.findall(r"(\w+) (\d+)", node.said().split("port counted:")[1])}

    def nobody_answers(self, spec):
        """Every kind of stranger's words, to every node: silence, and no harm."""
        made = self.rigged(spec, keys=None)  # Otherwise no plain frame gets as far as its checks.
        done = thole("append", "-c", made.path, input="one\ntwo\n", place=made.place)
        self.assert_exit(done, 0)
        targets = [node.address for node in made.nodes]
        before = made.wait_healthy()
        for kinds in [UNWANTED, CLEVER, "forged"]:
            done = self.stranger.run(*self.words(kinds, targets, "--count", str(DATAGRAMS)),
                                     text=True, capture_output=True)
            self.assert_exit(done, 0)
            found = json.loads(done.stdout)
            self.assertEqual(found["replies"], 0, f"{spec} answered {kinds}")
            self.assertGreater(found["sent"], DATAGRAMS / 2)
        after = made.wait_healthy()
        self.assertEqual([after["leader"], after["nodes"][0]["term"]],
                         [before["leader"], before["nodes"][0]["term"]])
        done = thole("read", "-c", made.path, place=made.place)
        self.assertEqual(done.stdout, "one\ntwo\n")
        self.assertEqual([node.stop() for node in made.nodes], [0, 0, 0])

    def refused_frames(self, made):
        done = thole("net", "stat", "-c", made.path, "--json", place=made.place)
        return sum(node["drops"]["seal.rx_plain_refused"]
                   for node in json.loads(done.stdout)["nodes"] if node["reachable"])

    def commit_during_a_storm(self, made):
        lines = "".join(f"line {number}\n" for number in range(200))
        words = self.words(f"{UNWANTED},{CLEVER}", [node.address for node in made.nodes])
        with self.stranger.popen(*MORTAL, *words, stdout=subprocess.PIPE, text=True) as storm:
            try:
                made.wait(lambda: self.refused_frames(made), "the storm has begun")
                done = thole("append", "-c", made.path, "--timeout", "100s", input=lines,
                             place=made.place)
            finally:
                storm.terminate()
            found = json.loads(storm.communicate()[0])
        self.assertEqual(found["replies"], found["refusals"])
        self.assert_exit(done, 0)
        made.wait_healthy()
        self.assertEqual(thole("read", "-c", made.path, "--linearizable", place=made.place).stdout,
                         lines)

    def storms(self, spec):
        """What the leader's port has counted."""
        made = self.rigged(spec, size="8MiB")
        before = self.resident(made)
        self.commit_during_a_storm(made)
        for now, then in zip(self.resident(made), before):
            self.assertLessEqual(now, then)  # The kernel may take pages back.
        self.assertEqual([node.stop() for node in made.nodes], [0, 0, 0])
        return self.counted(self.leader)


class Strangers(Hostile, cluster.Light):
    def test_nobody_is_answered_by_sockets(self):
        self.nobody_answers("udp")

    def test_records_are_committed_during_a_storm(self):
        self.commit_during_a_storm(self.rigged("udp"))

    @harness.part("network")
    def test_nobody_is_answered_by_af_packet(self):
        self.nobody_answers("af_packet")

    @harness.part("network")
    def test_nobody_is_answered_by_af_xdp(self):
        self.nobody_answers("af_xdp")


@harness.part("faults")
class Overload(Hostile, cluster.Light):
    def test_an_overloaded_node_is_named_also_while_it_is_silent(self):
        made, status = self.healthy()
        node = made[status["leader"] % 3 + 1]
        words = self.words(CLEVER, [node.address])

        def ask(command):
            return thole(command, "-c", made.path).stdout

        def judged():
            status = json.loads(thole("status", "--json", "-c", made.groups[0].path).stdout)
            return [one["id"] for one in status["nodes"] if one["overloaded"] is not False]

        def throttle():
            """Returns whether the node is stopped, and says that it is overloaded."""
            node.process.send_signal(signal.SIGCONT)
            time.sleep(0.005)
            node.process.send_signal(signal.SIGSTOP)
            time.sleep(0.1)
            return node.said().count("is overloaded") > node.said().count("keeps up")
        self.assertEqual(judged(), [])
        with harness.HERE.popen(*MORTAL, *words, stdout=subprocess.DEVNULL) as storm:
            try:
                made.wait(throttle, "the node is overloaded")
            finally:
                storm.terminate()
        self.assertIn(f"node {node.number} is overloaded", ask("check"))
        samples = metrics.Samples(ask("metrics"))
        self.assertEqual(sorted(samples.by("node", "node_overloaded", group=0).values()), [0, 0, 1])
        node.process.send_signal(signal.SIGCONT)
        made.wait(lambda: not judged(), "the overload has ended")
        node.process.send_signal(signal.SIGSTOP)
        self.assertNotIn(f"node {node.number} is overloaded", ask("check"))
        node.process.send_signal(signal.SIGCONT)


@harness.part("measure")
class Storms(Hostile):
    def test_the_kernel_drops_a_storm_for_sockets(self):
        counted = self.storms("udp")
        self.assertGreater(counted["rx_kernel_drops"], 0)

    def test_the_kernel_drops_a_storm_for_af_packet(self):
        self.assertNotIn("rx_unwanted", self.storms("af_packet"))

    def test_the_port_drops_a_storm_for_af_xdp(self):
        self.assertGreater(self.storms("af_xdp")["rx_unwanted"], 0)


if __name__ == "__main__":
    harness.main()
