"""Nodes whose configuration files differ, nodes that answer and take no part, and nodes that lag:
no second log begins, and `thole check` names the node and the reason."""
import json
import os
import re
import socket
import subprocess
import threading
import time

import harness
from harness import network, thole
from harness.cluster import CLUSTER_ID, Light
from harness.records import Records
from harness.disks.sick import SlowDisk

MISMATCH = 2  # The exit code of `check --wait` where waiting is in vain.
WAIT = "100s"  # A command gets 120 s.


class Files(Light):
    """Each node may be started with a file of its own."""

    def write(self, made, name, numbers, **changed):
        """A copy of the cluster's file that lists these nodes; `changed`: addresses, by node."""
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        for node in made.nodes:
            section = re.search(rf"\[node {node.number}\]\n(.+\n)+?(?=\[)", text).group()
            address = changed.get(f"n{node.number}", node.address)
            kept = section.replace(node.address, address) if node.number in numbers else ""
            text = text.replace(section, kept)
        path = os.path.join(made.folder, name)
        with open(path, "w", encoding="ascii") as file:
            file.write(text)
        return path

    def start(self, made, paths):
        """Start a node with each of these files."""
        shared = made.path
        for number, path in paths.items():
            made.path = path
            made[number].start(waits=False)
        made.path = shared
        for number in paths:
            made[number].wait_serving()

    def assert_mismatch(self, path, *words):
        """It gives up, however long it may wait."""
        done = thole("check", "-c", path, "--wait", "1h")
        self.assertEqual(done.returncode, MISMATCH, done.stdout)
        self.assertEqual(len(done.stdout.splitlines()), 1)
        for word in words:
            self.assertIn(word, done.stdout)
        self.assert_exit(thole("check", "-c", path), 1)

    def assert_warning(self, path, warning):
        done = thole("check", "-c", path, "--wait", WAIT)
        self.assert_exit(done, 0)
        self.assertRegex(done.stdout, f"^healthy: node . leads 3 nodes .*; {warning}.*\n$")

    def start_followers_with_wrong_addresses(self, made):
        """Node 1 leads, and each follower has a wrong address for the other. Returns their
        files."""
        self.assert_exit(thole("leader", "transfer", "1", "-c", made.path), 0)
        wrong = [f"127.0.0.1:{port}" for port in harness.free_ports(2)]
        paths = {2: self.write(made, "two.ini", [1, 2, 3], n3=wrong[1]),
                 3: self.write(made, "three.ini", [1, 2, 3], n2=wrong[0])}
        for number, path in paths.items():
            made[number].stop()
            self.start(made, {number: path})
        return paths


class FirstStart(Files):
    def test_files_with_other_members_begin_no_log_until_they_are_corrected(self):
        made = self.cluster()
        made.format()
        own = self.write(made, "own.ini", [1, 2])
        self.start(made, {1: own, 2: made.path, 3: made.path})
        for path in [own, made.path]:
            self.assert_mismatch(path, "node 1 has other members (nodes 1, 2) than the other "
                                       "nodes (nodes 1, 2, 3): correct its configuration file")
            self.assertEqual(made.append([b"line"], "--timeout", "1s", path=path, code=4), [])
        self.assertEqual([node["commit_index"] for node in made.status()["nodes"]], [0, 0, 0])
        made.wait(lambda: "node 1 takes no appends: its members are nodes 1, 2, those of node 2 "
                          "are nodes 1, 2, 3." in made[1].said(), "it says why")
        made[1].stop()
        made[1].start()
        self.assert_exit(thole("check", "-c", made.path, "--wait", WAIT), 0)
        self.assertEqual(made.append([b"line"]), [0])

    def test_a_node_alone_in_its_file_takes_no_first_record_while_others_count_it_in(self):
        made = self.cluster()
        made.format()
        own = self.write(made, "own.ini", [1])
        self.start(made, {1: own})
        self.assert_exit(thole("check", "-c", own, "--wait", WAIT), 0)
        self.start(made, {2: made.path, 3: made.path})
        made.wait(lambda: "node 1 takes no appends: its members are node 1, and it is also a "
                          "member for node" in made[1].said(), "it says why")
        self.assert_mismatch(made.path, "node 1 has other members (node 1) than the other nodes")
        self.assert_mismatch(own, "the members differ: node 1 is a member for node")
        for path in [own, made.path]:
            self.assertEqual(made.append([b"line"], "--timeout", "1s", path=path, code=4), [])
        made[2].stop()
        made[3].stop()
        self.assert_exit(thole("check", "-c", own, "--wait", WAIT), 0)
        self.assertEqual(made.append([b"line"], path=own), [0])

    def test_a_node_alone_in_its_file_goes_on_if_it_has_records_and_the_others_wait(self):
        made = self.cluster()
        made.format()
        own = self.write(made, "own.ini", [1])
        self.start(made, {1: own})
        self.assert_exit(thole("check", "-c", own, "--wait", WAIT), 0)
        self.assertEqual(made.append([b"line"], path=own), [0])
        self.start(made, {2: made.path, 3: made.path})
        for node in made[2], made[3]:
            waits = f"it waits for `thole member add {node.number}={node.address}`"
            made.wait(lambda: waits in node.said(), waits)
        self.assert_mismatch(made.path, "node 1 has other members (node 1) than the other nodes",
                             "`thole member add`")
        self.assert_exit(thole("check", "-c", own), 0)
        self.assertEqual(made.append([b"line"], path=own), [1])
        self.assertEqual([node["commit_index"] for node in made.status()["nodes"][1:]], [0, 0])

    def test_a_file_with_a_node_too_many_is_reported_and_the_cluster_goes_on(self):
        made = self.cluster(4)
        made[1].format()
        three = self.write(made, "three.ini", [1, 2, 3])
        for number in [2, 3]:
            made[number].format()
        self.start(made, {1: three, 2: three, 3: three})
        self.assert_exit(thole("check", "-c", three, "--wait", WAIT), 0)
        made[1].stop()
        made[1].start()
        self.assertIn("node 1: in the configuration and not a member of the cluster: node 4",
                      made[1].said())
        self.assert_exit(thole("check", "-c", three, "--wait", WAIT), 0)
        self.assert_warning(made.path, "in this file, but not a member of the cluster: node 4")
        self.assert_exit(thole("read", "-c", made.path, "--stale", "--node", "4"), 4,
                         "is not a member")

    def test_a_node_that_sends_from_another_address_is_named_with_it(self):
        made = self.cluster()
        made.format()
        made.start()
        made.wait_healthy()
        made[3].stop()
        address = f"127.0.0.1:{harness.free_ports(1)[0]}"
        own = self.write(made, "own.ini", [1, 2, 3], n3=address)
        shared, made[3].address = made[3].address, address
        self.start(made, {3: own})
        made[3].address = shared
        for path in [made.path, own]:
            self.assert_mismatch(path, f"the addresses differ: node 3 sends from {address}")
        self.assertEqual(made.append([b"line"]), [0])

    def test_two_followers_with_a_wrong_address_for_each_other_use_the_replicated_ones(self):
        made, _ = self.healthy()
        paths = self.start_followers_with_wrong_addresses(made)
        self.assert_exit(thole("check", "-c", made.path, "--wait", WAIT), 0)
        self.assert_warning(paths[2], "this file has an outdated address for node 3")
        made[1].kill()
        made.wait_other_leader(1)
        self.assertEqual(made.append([b"line"]), [0])

    def test_a_wrong_address_of_the_leader_in_the_file_of_a_command_is_a_warning(self):
        made, found = self.healthy()
        wrong = f"127.0.0.1:{harness.free_ports(1)[0]}"
        own = self.write(made, "own.ini", [1, 2, 3], **{f"n{found['leader']}": wrong})
        self.assert_warning(own, f"this file has an outdated address for node {found['leader']}")
        self.assertEqual(made.append([b"line"], path=own), [0])

    def test_a_file_that_lacks_the_leader_is_a_warning(self):
        made, found = self.healthy()
        own = self.write(made, "own.ini", {1, 2, 3} - {found["leader"]})
        self.assert_warning(own, f"this file has no address for node {found['leader']}")
        done = thole("net", "stat", "-c", own, "--node", str(found["leader"]))
        self.assert_exit(done, 0)
        self.assertIn(f"node {found['leader']}", done.stdout)
        self.assertEqual(made.append([b"line"], path=own), [0])

    def test_a_node_of_another_cluster_at_an_address_is_suspected(self):
        made = self.cluster()
        made.format()
        made.start()
        made.wait_healthy()
        made[3].stop()
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        other = os.path.join(made.folder, "other.ini")
        with open(other, "w", encoding="ascii") as file:
            file.write(text.replace(CLUSTER_ID, "b7").replace("data = n", "data = other"))
        self.assert_exit(thole("format", "-c", other, "--node", "3"), 0)
        self.start(made, {3: other})
        done = thole("check", "-c", made.path)
        self.assert_exit(done, 1)
        self.assertRegex(done.stdout, "node 3 does not answer: .*another cluster")
        self.assertEqual(made.append([b"line"]), [0])


class IdleClient(Files):
    def test_an_append_that_waits_for_input_learns_a_new_member_after_its_leader_died(self):
        made = self.cluster(4)
        made.format()
        three = self.write(made, "three.ini", [1, 2, 3])
        self.start(made, dict.fromkeys([1, 2, 3], three))
        leader = made.wait_healthy()["leader"]
        with subprocess.Popen([harness.THOLE, "append", "-c", three], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, bufsize=0) as append:
            append.stdin.write(b"first\n")
            self.assertEqual(append.stdout.readline(), b"0\n")
            made[leader].kill()
            made[4].start()
            made.wait_other_leader(leader)
            self.assert_exit(
                thole("member", "replace", str(leader), f"4={made[4].address}", "-c", three), 0)
            time.sleep(1)  # The command asks for the members several times a second.
            made[4].kill()
            # It asks all nodes that it knows when its leader is silent, and can learn no more then.
            others = [made[number] for number in (1, 2, 3) if number != leader]
            for node in others:
                node.pause()
            host, port = made[4].address.split(":")
            nodes = [node.address for node in made.nodes]
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as listener:
                listener.bind((host, int(port)))
                listener.settimeout(harness.PATIENCE_S)
                end = time.monotonic() + harness.PATIENCE_S
                while "{}:{}".format(*listener.recvfrom(1)[1]) in nodes:
                    self.assertLess(time.monotonic(), end, "the client never asks node 4")
            for node in others:
                node.resume()
            self.assertEqual(append.communicate(b"second\n")[0], b"1\n")


class Missing(Files):
    def test_a_new_cluster_begins_without_a_node_whose_log_was_never_opened(self):
        made = self.cluster()
        made.format()
        made[1].start()
        made[2].start()
        made.wait_status(lambda found: found["available"], "two of three have begun")
        self.assertEqual(made.append([b"line"]), [0])
        made[3].start()
        self.assert_exit(thole("check", "-c", made.path, "--wait", WAIT), 0)

    def test_a_new_cluster_waits_for_a_node_whose_log_was_opened_once(self):
        made = self.cluster()
        made.format()
        made[3].start()  # It may have been part of an earlier cluster, for all that is known.
        made[3].stop()
        made[1].start()
        made[2].start()
        found = made.wait_status(lambda found: "the first start waits for node 3" in found["notes"],
                                 "the leader has given node 3 its time")
        self.assertFalse(found["available"])


@harness.part("network")
class Cuts(Light):
    """All nodes answer whoever asks, and one of them takes no part."""

    def test_a_node_cut_off_from_the_leader_in_one_direction_is_named_with_the_direction(self):
        network.need()
        net = network.Network(["home", "n1", "n2", "n3"])
        self.addCleanup(net.close)
        made = self.cluster(size="8MiB", net=net)
        made.format()
        made.start()
        leader = made.wait_healthy()["leader"]
        other = leader % 3 + 1
        reasons = {
            (other, leader): f"node {other} follows, but its answers do not reach node {leader}",
            (leader, other): f"node {other} hears no leader: check the network from node {leader}",
        }
        for (source, target), reason in reasons.items():
            net.cut_one_way([f"n{source}"], [f"n{target}"])
            made.wait(lambda: reason in self.check(made, 1).stdout, reason)
            self.assertEqual([node["reachable"] for node in made.status()["nodes"]], [True] * 3)
            net.heal()
            self.check(made, 0, "--wait", WAIT)

    def check(self, made, code, *more):
        done = thole("check", "-c", made.path, *more, place=made.place)
        if more or code == 0:
            self.assert_exit(done, code)
        return done


@harness.part("measure")
class Restarts(Light):
    def test_check_blames_nothing_but_the_node_that_is_down(self):
        made, _ = self.healthy()
        lines = []
        for number in [1, 2, 3, 1, 2, 3]:
            ended = threading.Event()

            def look(ended=ended, number=number):
                while not ended.is_set():
                    lines.append((number, thole("check", "-c", made.path).stdout))
            looks = [threading.Thread(target=look) for _ in range(2)]
            for one in looks:
                one.start()
            made[number].stop()
            made[number].start()
            made.wait_healthy()
            ended.set()
            for one in looks:
                one.join()
        self.assertGreater(len(lines), 6)
        for number, line in lines:  # An election may take long on a busy machine.
            self.assertRegex(line, rf"^healthy|; node {number} does not answer|an election is")


class Behind(Records):
    def test_check_waits_for_a_node_that_fetches_what_it_missed(self):
        made, _ = self.healthy(size="24MiB", extra="catchup = 4MiB\n")
        made[3].stop()
        made.append(b"".join(b"%09999d\n" % i for i in range(1200)))
        slow = SlowDisk(made[3])
        made[3].start(*slow.flag)
        slow.set(4)  # It accepts only a part until a write ends, and that is no stall yet.

        def lags():
            done = thole("check", "-c", made.path)
            self.assert_exit(done, 1)
            return re.search(r"node 3 lags behind: it has \d+ of \d+ committed entries",
                             done.stdout)
        made.wait(lags, "check names the node")
        slow.set(0)
        done = thole("check", "-c", made.path, "--wait", WAIT)
        self.assert_exit(done, 0)
        found = json.loads(thole("status", "-c", made.path, "--json").stdout)
        self.assertEqual(len({node["commit_index"] for node in found["nodes"]}), 1)

    def test_waiting_ends_with_the_reason_when_its_time_is_up(self):
        made = self.cluster()
        made.format()
        made[1].start()
        made[2].start()
        made.wait_status(lambda found: found["available"], "two of three have begun")
        done = thole("check", "-c", made.path, "--wait", "1s")
        self.assert_exit(done, 1)
        self.assertIn("node 3 does not answer: start it with `thole start", done.stdout)
        self.assert_exit(thole("check", "-c", made.path, "--wait", "soon"), 2, "--wait")


if __name__ == "__main__":
    harness.main()
