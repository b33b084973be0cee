#!/usr/bin/env python3
"""Lifelines between real processes, and elections on slow disks and beside repairs. The simulator
measures the times (tests/sim/latency/of_failovers.c)."""
import json
import pathlib
import re
import resource
import signal
import socket

import harness
from harness import cluster, metrics, network, thole
from harness.disks.logfile import LogFile, dump
from harness.disks.sick import forbidden
from harness.sockets import ESTABLISHED, LISTENING, count_sockets, port_of

ELECTION_S = 4
PATIENT = f"election = {ELECTION_S}s-4100ms\nheartbeat = 100ms\n"


def misses_lifeline(status):
    return "lifeline_missing" in [one["name"] for one in status["findings"]]


class Lifelines(cluster.Light):
    def watched_leader(self, made):
        """The leader, once it has accepted both followers."""
        leader = made[made.wait_healthy()["leader"]]
        made.wait(lambda: count_sockets(made.watched.address(leader.address), ESTABLISHED) == 2,
                  "the followers are connected")
        return leader

    def test_the_end_of_the_leader_needs_no_timeout(self):
        made, _ = self.healthy(raft=PATIENT, groups=2)
        for number in (signal.SIGKILL, signal.SIGABRT):
            leader = self.watched_leader(made)
            resource.prlimit(leader.process.pid, resource.RLIMIT_CORE, (0, 0))
            leader.process.send_signal(number)
            made.watched.append([b"soon"], "--timeout", f"{ELECTION_S - 0.5}s")
            self.assertEqual(leader.wait_end(), -number)
            leader.start()
        self.assertFalse(misses_lifeline(made.wait_healthy()))

    def test_a_fatal_signal_ends_the_lifelines_before_the_core_dump(self):
        harness.need_programs("strace")
        made = self.cluster(groups=1, durability="memory")
        calls = pathlib.Path(self.path("calls"))
        made[1].place = harness.Place(["strace", "-D", "-f", "--seccomp-bpf", "-o", str(calls),
                                       "-e", "trace=shutdown"])
        made[1].start()
        made.wait(lambda: count_sockets(made[1].address, LISTENING) == 1, "it listens")
        with socket.create_connection(("127.0.0.1", port_of(made[1].address))) as lifeline:
            self.assertEqual(len(lifeline.recv(100)), 8)
            resource.prlimit(made[1].process.pid, resource.RLIMIT_CORE, (0, 0))
            made[1].process.send_signal(signal.SIGABRT)
            self.assertEqual(made[1].wait_end(), -signal.SIGABRT)
        lines = calls.read_text("ascii").splitlines()
        self.assertEqual(sum(line.endswith("= 0") for line in lines), 2)  # Listener and connection.

    @harness.part("faults")
    def test_a_node_whose_loop_is_stuck_in_the_kernel_ends_its_lifelines_before_it_exits(self):
        harness.need_programs("strace")
        made = self.cluster(groups=1, raft=cluster.HASTY)
        calls = pathlib.Path(self.path("calls"))
        made[1].place = harness.Place(["strace", "-D", "-f", "-o", str(calls), "-e",
                                       "trace=shutdown", *forbidden(f"HOLD@{self.folder}").prefix])
        made.format()
        made.start()
        self.watched_leader(made)
        for name in pathlib.Path(f"/proc/{made[1].process.pid}/task").glob("*/comm"):
            if name.read_text("ascii") == "thole-core\n":
                pathlib.Path(self.path(name.parent.name)).touch()
        made.append([b"node 1 submits this"])
        made.wait_status(lambda found: not found["healthy"], "node 1 is silent")
        self.assertEqual(made[1].stop(), 5, made[1].said())
        self.assertRegex(calls.read_text("ascii"), r"shutdown.*= 0")

    def test_a_node_starts_without_its_port_and_takes_it_only_after_a_restart(self):
        made = self.cluster(groups=1)
        made.format()
        with socket.create_server(("127.0.0.1", port_of(made[1].address))):
            made.start()
            made.wait_status(lambda found: found["healthy"] and misses_lifeline(found), "a warning")
            done = thole("check", "-c", made.path)
            self.assert_exit(done, 0)
            self.assertRegex(done.stdout, "TCP.* node 1 ")
            self.assertIn(f"TCP port {port_of(made[1].address)}", made[1].said())
        self.assertIn("until this node restarts", made[1].said())
        made[1].stop()
        made[1].start()
        made.wait_status(lambda found: found["healthy"] and not misses_lifeline(found), "its end")

    def test_the_exporter_gets_the_port_of_a_leader_without_an_election(self):
        made, before = self.healthy(groups=1)
        leader = self.watched_leader(made)
        exporter = self.background("metrics", "-c", made.path, "--listen", leader.address)
        self.assertIn("serving", exporter.stderr.readline())
        samples = metrics.Samples(metrics.get(f"http://{leader.address}/metrics")[2])
        self.assertEqual(samples.one("finding", finding="lifeline_missing"), 1)
        self.assertEqual(made.status()["nodes"][0]["term"], before["nodes"][0]["term"])

    def test_the_setting_and_the_flag_turn_the_listener_off(self):
        for extra, flags in ("lifeline = Off\n", []), ("", ["--lifeline", "off"]):
            made = self.cluster(groups=1, durability="memory", raft=cluster.HASTY, extra=extra)
            for node in made.nodes:
                node.flags += flags
            made.start()
            self.assertFalse(misses_lifeline(made.wait_healthy()))
            self.assertEqual(count_sockets(made[1].address, LISTENING), 0)
            done = thole("net", "stat", "-c", made.path, "--json")
            self.assertEqual(json.loads(done.stdout)["nodes"][0]["facts"]["lifeline"], 1)

    def test_an_address_in_the_flag_outranks_the_setting(self):
        made = self.cluster(groups=1, durability="memory", raft=cluster.HASTY,
                            extra="lifeline = off\n")
        made[1].flags += ["--lifeline", "127.0.0.2"]
        made.start()
        made.wait(lambda: count_sockets(f"127.0.0.2:{port_of(made[1].address)}", LISTENING) == 1,
                  "it listens")

    def test_only_a_group_of_three_voters_has_lifelines(self):
        made, _ = self.healthy(groups=1, raft=cluster.HASTY)
        follower = made[self.watched_leader(made).number % 3 + 1]
        self.assert_exit(thole("member", "remove", str(follower.number), "-c", made.path), 0)
        follower.kill()
        made.wait(lambda: not any(count_sockets(node.address, state) for node in made.nodes
                                  for state in (LISTENING, ESTABLISHED)),
                  "the two voters close their sockets")
        follower.start()
        for words in ("add", f"{follower.number}={follower.address}"), \
                ("promote", str(follower.number), "--wait", "30s"):
            self.assert_exit(thole("member", *words, "-c", made.path), 0)
        self.watched_leader(made)

    def test_a_follower_learns_the_address_of_a_leader_that_only_the_leader_knows(self):
        made, _ = self.healthy(groups=1, raft=cluster.HASTY)
        port = port_of(made[1].address)
        made[1].stop()  # The reports from the cluster's first start are outdated now.
        made[1].start("--lifeline", "127.0.0.2")
        made.wait_healthy()
        made.wait(lambda: thole("leader", "transfer", "1", "-c", made.path).returncode == 0 and
                  count_sockets(f"127.0.0.2:{port}", ESTABLISHED) == 2, "both followers connect")
        self.assertEqual(count_sockets(made[1].address, LISTENING), 0)

    def test_a_survivor_with_evidence_gets_a_leader_after_two_voters_were_under_repair(self):
        made, _ = self.healthy(groups=1, raft=cluster.HASTY)
        records = []
        # Damage in the middle of a log is repaired. At its end it may be an unfinished write.
        for places in ((-3, -3), (-3, -2), (-2, -1), (-1, -1)):
            for _ in range(3):
                records.append(b"%d" % len(records) * 300)
                made.append(records[-1:])
            leader = self.watched_leader(made)
            follower = made[leader.number % 3 + 1]
            follower.kill()
            leader.kill()
            for node, place in zip((leader, follower), places):
                LogFile(node.data).flip(dump(node.data)[0][place]["position"] + 20)
            for node in (leader, follower):
                node.start(waits=False)
            made.wait_healthy()
        self.assertEqual(made.read("--linearizable"), records)


class OwnAddresses(cluster.Light):
    """The kernels have addresses in 10.78.0.0/24, and the ports their own in 10.77.0.0/24."""

    def start(self, spec):
        network.need()
        net = network.Network(["n1", "n2", "n3", "home"])
        self.addCleanup(net.close)
        made = self.cluster(net=net, groups=2, raft=PATIENT)
        for node in made.nodes:
            name = f"n{node.number}"
            net.do(node.place, ["ip", "-batch", "-"],
                   f"address flush dev eth0\naddress add 10.78.0.{node.number}/24 dev eth0\n")
            net.do(net.switch, ["ip", "link", "set", name, "gso_max_segs", "1"], "")
            if spec == "af_xdp":
                net.set_queues(name, 2)
            node.flags += ["--net", f"{spec}:eth0", "--idle", "block"]
        made.format()
        made.start()
        return made

    def kill_leader_with_lifelines(self, spec):
        made = self.start(spec)
        self.assertFalse(misses_lifeline(made.wait_healthy()))
        done = thole("check", "-c", made.path, place=made.place)
        self.assertIn("`lifeline` in [node", done.stdout)
        made.stop()
        path = pathlib.Path(made.path)
        path.write_text(re.sub(r"\[node (\d)\]\n", r"\g<0>lifeline = 10.78.0.\1\n",
                               path.read_text("ascii")), "ascii")
        made.start()
        leader = made[made.wait_healthy()["leader"]]
        address = made.watched.address(f"10.78.0.{leader.number}:{cluster.PORT}")
        made.wait(lambda: count_sockets(address, ESTABLISHED, leader.process.pid) == 2,
                  "the followers are connected")
        leader.process.kill()
        made.watched.append([b"soon"], "--timeout", f"{ELECTION_S - 0.5}s")

    @harness.part("network")
    def test_a_killed_leader_on_af_packet_needs_no_timeout(self):
        self.kill_leader_with_lifelines("af_packet")

    @harness.part("network")
    def test_a_killed_leader_on_af_xdp_needs_no_timeout(self):
        self.kill_leader_with_lifelines("af_xdp")


class SlowDisks(cluster.Light):
    def test_a_new_cluster_elects_although_one_vote_takes_longer_than_the_timeout(self):
        made = self.cluster(groups=1, raft=cluster.HASTY, extra="disk_stall = 5s\n")
        made.format()
        for node in made.nodes:
            node.flags += ["--slow-disk", "160ms"]
        made.start()
        self.assertEqual(made.append([b"slowly"]), [0])

    def test_a_restarted_node_is_healthy_only_when_its_records_are_committed(self):
        made, _ = self.healthy(count=1, groups=1, raft=cluster.HASTY, extra="disk_stall = 5s\n")
        made.append([b"newest"])
        made.stop()
        made[1].start("--slow-disk", "600ms")
        made.wait_healthy()
        self.assertEqual(made.status()["nodes"][0]["log_end_offset"], 1)


if __name__ == "__main__":
    harness.main()
