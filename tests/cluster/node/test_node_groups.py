"""Several groups in one `thole start`: what it runs, what it refuses, and that no group's trouble
costs another one its leader."""
import glob
import json
import os
import re
import socket
import time

import harness
from harness import cluster, key_files, thole
from harness.ethernet import EthernetCase
from harness.records import Records
from harness.disks.sick import SlowDisk

HELD_S = 9  # A request that takes 10 s stops the group.


def loop_cpus(node):
    """The CPUs that each poll loop of a node may run on."""
    found = []
    for task in glob.glob(f"/proc/{node.process.pid}/task/*"):
        with open(f"{task}/comm", encoding="ascii") as file:
            if file.read() == "thole-core\n":
                found.append(sorted(os.sched_getaffinity(int(os.path.basename(task)))))
    return sorted(found)


def files_of(node):
    """The content of every file in a node's folder."""
    found = {}
    for path in filter(os.path.isfile, glob.glob(f"{node.data}/**", recursive=True)):
        with open(path, "rb") as file:
            found[path] = file.read()
    return found


class GroupsCase(Records):
    def formatted(self, count=1, groups=2, **more):
        made = self.cluster(count, groups=groups, **more)
        made.format()
        return made

    def items(self, group):
        """The facts and counters of node 1."""
        done = thole("net", "stat", "-c", group.path, "--node", "1", "--json")
        node = json.loads(done.stdout)["nodes"][0]
        return {**node["facts"], **node["counters"]}

    def leadership(self, group):
        found = group.status()
        self.assertTrue(found["available"], found)
        return found["leader"], found["nodes"][found["leader"] - 1]["term"]


class Running(GroupsCase):
    @harness.part("commands")
    def test_only_a_group_that_is_alone_on_its_cpu_spins(self):
        made = self.cluster(count=1, durability="memory", groups=3)
        cpus = sorted(os.sched_getaffinity(0))[:2]
        made[1].flags = ["--cpu", ",".join(map(str, cpus))]
        made[1].start()
        spinning = re.findall(r"group (\d): CPU .* spins", made[1].said())
        self.assertEqual(spinning, ["1"] if len(cpus) == 2 else [], made[1].said())

    def test_two_groups_keep_their_own_records_when_all_nodes_are_killed(self):
        harness.need_io_uring()
        made = self.formatted(3, raft=cluster.HASTY)
        cpus = sorted(os.sched_getaffinity(0))[:2]
        made[1].flags += ["--cpu", ",".join(map(str, cpus))]
        made.start()
        self.assertEqual(loop_cpus(made[1]), [[cpus[0]], [cpus[-1]]])
        made.wait_healthy()
        self.assertEqual(made.group(0).append(b"a\nb\n"), [0, 1])
        self.assertEqual(made.group(1).append(b"c\n"), [0])
        for node in made.nodes:
            node.kill()
        made.start()
        made.wait_healthy()
        self.assertEqual([group.read("--linearizable", offsets=True) for group in made.groups],
                         [[(0, b"a"), (1, b"b")], [(0, b"c")]])
        made.stop()
        lines = made[1].said().splitlines()
        self.assertEqual([line.split()[0] for line in lines if not re.match("group [01]: ", line)],
                         ["thole", "keys", "serving"])
        self.assertIn(f"group 1: serves at {made.group(1).address(made[1].address)}", lines)

    @harness.part("commands")
    def test_a_process_runs_only_the_listed_groups(self):
        made = self.formatted(groups=4)
        made[1].start("--group", "0,2-3")
        self.assertEqual(len(loop_cpus(made[1])), 3)
        for number in (0, 2, 3):
            self.assertEqual(made.group(number).append(b"a\n", "--timeout", "30s"), [0])
        self.assertFalse(made.group(1).status()["nodes"][0]["reachable"])
        self.background("start", "-c", made.path, "--node", "1", "--group", "1", "--idle", "block")
        made.wait_healthy()

    @harness.part("commands")
    def test_the_largest_number_of_groups_serves(self):
        made = self.cluster(1, groups=64, durability="memory", size="4MiB", segment="512KiB")
        made.start()
        self.assertEqual(len(loop_cpus(made[1])), 64)
        self.assertEqual(made.group(63).append(b"a\n", "--timeout", "30s"), [0])
        self.assertEqual(made[1].stop(), 0, made[1].said())

    @harness.part("commands")
    def test_only_a_node_with_several_groups_reports_their_number(self):
        for groups in (1, 3):
            made, _ = self.healthy(count=1, groups=groups)
            done = thole("net", "stat", "-c", made.watched.path, "--json")
            self.assertEqual(re.findall(r'"groups": ?(\d+)', done.stdout), ["3"] * (groups > 1))

    @harness.part("commands")
    def test_every_group_reports_which_groups_have_begun(self):
        made = self.formatted(2, groups=3)
        made[1].start()
        self.assertEqual(self.items(made.group(0))["groups.begun"], 0)
        made[2].start("--group", "0-1")
        harness.wait_for(lambda: self.items(made.group(0))["groups.begun"] == 2, "a first commit")
        made.group(1).append(b"a\n")
        self.assertEqual([node.stop() for node in made.nodes], [0, 0])
        made[1].start()
        self.assertEqual([(items["group"], items["groups.begun"])
                          for items in map(self.items, made.groups)], [(0, 2), (1, 2), (2, 2)])

    @harness.part("commands")
    def test_a_node_reports_its_start_and_counts_those_of_a_durable_log(self):
        for made, counts in [(self.formatted(groups=1), [1, 2]),
                             (self.cluster(count=1, durability="memory"), [None])]:
            for count in counts:
                before_ns = time.time_ns()
                made.start()
                items = self.items(made)
                self.assertTrue(before_ns < items["program.start_ns"] < items["host.clock_ns"])
                self.assertEqual(items.get("program.starts"), count)
                made.stop()

    @harness.part("commands")
    def test_each_group_captures_in_a_file_of_its_own(self):
        made = self.formatted(keys=key_files.UNENCRYPTED)
        made[1].start("--pcap", self.path("capture"))
        made.wait_healthy()
        for group in made.groups:
            group.append(b"record of group %d\n" % group.number)
        made.stop()
        for number in (0, 1):
            with open(self.path(f"capture.{number}"), "rb") as file:
                found = set(re.findall(rb"record of group (\d)", file.read()))
            self.assertEqual(found, {b"%d" % number})


@harness.part("commands")
class Refused(GroupsCase):
    def assert_refused(self, made, flags, code, *words):
        before = files_of(made[1])
        done = thole("start", "-c", made.path, "--node", "1", *flags)
        self.assert_exit(done, code, *words)
        self.assertTrue(files_of(made[1]) == before, "a file has changed")

    def test_flags_that_do_not_fit_the_groups(self):
        made = self.formatted()
        cpu = str(min(os.sched_getaffinity(0)))
        for flags, words in [(["--group", "2"], "no group 2"), (["--group", "1,1"], "twice"),
                             (["--group", "1-0"], "--group"), (["--cpu", "0-2"], "at most 2"),
                             (["--slow-disk", "1ms,group=2"], "no group 2"),
                             (["--idle", "spin", "--cpu", cpu], "a CPU for each group"),
                             (["--discard-suspect"], "--group G"),
                             (["--discard-damaged"], "--group G")]:
            self.assert_refused(made, flags, 2, words)
        self.assert_refused(made, ["--cpu", f"{cpu},1023"], 3, "group 1: ", "CPU 1023")
        made[1].start("--group", "0", "--discard-suspect", "--idle", "spin", "--cpu", cpu)
        self.assertIn("group 0: --discard-suspect", made[1].said())

    def test_swapped_logs(self):
        made = self.formatted(groups=3)
        one, other = (os.path.join(made.group(number).data(made[1].data), "log")
                      for number in (1, 2))
        os.rename(one, one + ".moved")
        os.rename(other, one)
        os.rename(one + ".moved", other)
        self.assert_refused(made, [], 3, "group 1", "group 2")

    def test_the_log_of_another_node_in_a_group(self):
        made = self.formatted(2)
        os.replace(*(os.path.join(made.group(1).data(made[n].data), "log") for n in (2, 1)))
        self.assert_refused(made, [], 3, "group 1", "node 2")

    def test_fewer_groups_in_the_file_than_on_disk(self):
        made = self.formatted(groups=3)
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        for line in ("groups = 2\n", ""):
            with open(made.path, "w", encoding="ascii") as out:
                out.write(text.replace("groups = 3\n", line))
            self.assert_refused(made, [], 2, "groups = 3")

    def test_a_port_of_a_group_that_is_in_use(self):
        made = self.formatted()
        host, port = made.group(1).address(made[1].address).split(":")
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
            taken.bind((host, int(port)))
            self.assert_refused(made, [], 3, "group 1: ", port)


@harness.part("faults")
class Isolation(GroupsCase):
    def slow_disk(self, node, group):
        disk = SlowDisk(node)
        node.flags += [disk.flag[0], f"{disk.flag[1]},group={group}"]
        return disk

    def test_a_disk_that_stalls_moves_only_the_leader_of_its_group(self):
        made = self.formatted(3, raft="election = 1s-2s\nheartbeat = 100ms\ndisk_stall = 2s\n")
        disks = {node.number: self.slow_disk(node, 1) for node in made.nodes}
        made.start()
        leader = made.wait_healthy()["leader"]
        made.wait(lambda: thole("leader", "transfer", str(leader), "-c",
                                made.group(0).path).returncode == 0, "one node leads both groups")
        made.wait_healthy()
        before = self.leadership(made.group(0))
        disks[leader].set(HELD_S)

        def has_moved():
            made.group(0).append(b"a\n")
            made.group(1).append(b"b\n", "--timeout", "30s")
            return made.group(1).status()["leader"] not in (None, leader)
        made.wait(has_moved, "another node leads group 1")
        disks[leader].set(0)
        made.wait_healthy()
        self.assertEqual(self.leadership(made.group(0)), before)

    def test_a_group_serves_while_another_one_recovers(self):
        """The slow group is the first one, so the other cannot have recovered before it."""
        made = self.formatted(3)
        disks = {node.number: self.slow_disk(node, 0) for node in made.nodes}
        made.start()
        made.wait_healthy()
        before = self.leadership(made.group(1))
        restarted, killed = (node for node in made.nodes if node.number != before[0])
        restarted.kill()
        disks[restarted.number].set(HELD_S)  # Recovery writes the superblock.
        name = os.path.join(made.folder, "notify")
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(name)
        manager.settimeout(harness.PATIENCE_S)
        restarted.start(env={**os.environ, "NOTIFY_SOCKET": name}, waits=False)
        made.wait(lambda: made.group(1).status()["healthy"], "group 1 has all its nodes again")
        killed.kill()  # Now every commit of group 1 needs the node that recovers.
        made.group(1).append(b"a\n")
        self.assertIn(b"reads its log", manager.recv(200))
        self.assertEqual(self.leadership(made.group(1)), before)
        self.assertNotIn("group 0: serves", restarted.said())
        self.assertNotIn("serving", restarted.said())
        disks[restarted.number].set(0)
        while manager.recv(200) != b"READY=1":
            pass
        made.wait(lambda: "group 0: serves" in restarted.said(), "group 0 serves")
        self.assertEqual(self.leadership(made.group(1)), before)

    def test_a_signal_stops_a_group_that_serves_and_one_that_recovers(self):
        made = self.formatted()
        disk = self.slow_disk(made[1], 0)
        made.start()
        made.stop()
        disk.set(HELD_S)
        made[1].start(waits=False)
        made.wait(lambda: "group 1: serves" in made[1].said(), "group 1 serves")
        made[1].process.terminate()
        self.assertEqual(made[1].wait_end(), 0, made[1].said())
        self.assertIn("group 0: node 1 was stopped while it read its log", made[1].said())
        self.assertIn("group 1: port counted", made[1].said())


@harness.part("network")
class Ethernet(EthernetCase):
    def test_a_filter_that_is_too_large_names_the_limit_of_the_kernel(self) -> None:
        made = self.rigged(["n1", "home"], durability="memory", groups=2)
        done = made[1].place.run("sh", "-c", "echo 512 >/proc/sys/net/core/optmem_max",
                                 capture_output=True)
        if done.returncode != 0:
            self.skipTest("this kernel has no optmem_max for each namespace")
        self.start_refused(made, "af_packet:eth0", "net.core.optmem_max")

    def test_nodes_that_know_no_mac_address_elect_a_leader_in_every_group(self):
        made = self.rigged(groups=2)
        for node in made.nodes:
            node.start("--net", harness.NET or "af_packet:eth0")
        made.wait_healthy()
        self.assertEqual([group.append(["a"], "--timeout", "30s") for group in made.groups],
                         [[0], [0]])
        made.stop()


if __name__ == "__main__":
    harness.main()
