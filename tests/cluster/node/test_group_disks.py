"""A disk that fails or hangs stops only its group: while the node serves, and at its start."""
import os
import pathlib
import resource
import shutil
import socket

import harness
from harness import cluster, thole
from harness.cluster import Cluster, Node
from harness.disks import logfile
from harness.disks.sick import SlowDisk, forbidden
from harness.ethernet import EthernetCase
from harness.metrics import Samples

FOREVER_S = 60


def log_of(node: Node, group: int) -> str:
    return os.path.join(node.cluster.group(group).data(node.data), "log")


def wait_said(node: Node, words: str) -> None:
    node.cluster.wait(lambda: words in node.said(), f"node {node.number} says '{words}'")


def slow_disk(node: Node, group: int) -> SlowDisk:
    disk = SlowDisk(node)
    node.flags += [disk.flag[0], f"{disk.flag[1]},group={group}"]
    return disk


class Disks(cluster.Light):
    def formatted(self, count: int = 1, groups: int = 2) -> Cluster:
        made: Cluster = self.cluster(count, groups=groups)
        made.format()
        return made

    def assert_stopped(self, node: Node, group: int) -> None:
        """The node, the commands and the metrics name this group, and no other."""
        path = node.cluster.path
        wait_said(node, f"group {group}: STOPPED")
        expected = {str(one.number): one.number == group for one in node.cluster.groups}
        done = thole("metrics", "-c", path, "--node", str(node.number))
        self.assert_exit(done, 0)
        samples = Samples(done.stdout)
        self.assertEqual(samples.by("group", "node_fault", fault="group_stopped"), expected)
        self.assertEqual(samples.by("group", "finding", finding="group_stopped")[str(group)], 1)
        done = thole("check", "-c", path)
        self.assert_exit(done, 1)
        self.assertRegex(done.stdout, f"group {group}: .*stopped on node {node.number}")
        alone = self.object_of(thole("status", "-c", path, "--group", str(group), "--json"))
        self.assertEqual(alone["findings"][0]["name"], "group_stopped")


class Serving(Disks):
    def test_a_failed_write_stops_its_group_and_that_of_the_last_group_ends_the_node(self) -> None:
        made = self.formatted()
        made.start()
        made.wait_healthy()
        self.fail_a_write(made, 0)
        self.assert_stopped(made[1], 0)
        made.append([b"a"], "--group", 1, "--timeout", "30s")
        self.background("start", "-c", made.path, "--node", "1", "--group", "0", "--idle", "block")
        self.assert_exit(thole("check", "-c", made.path, "--wait", "30s"), 0)
        self.fail_a_write(made, 1)
        self.assertEqual(made[1].wait_end(), 5, made[1].said())
        self.assertIn("thole: group 1: node 1 has stopped: its disk failed", made[1].said())

    def fail_a_write(self, made: Cluster, group: int) -> None:
        """Writes far into a file fail, and only this group gets so far."""
        limit = os.path.getsize(log_of(made[1], group)) // 2
        resource.prlimit(made[1].process.pid, resource.RLIMIT_FSIZE, (limit, limit))
        made.group(group).append([b"x" * 50_000] * 90, "--timeout", "5s", code=4)

    def test_disks_that_hang_on_two_nodes_leave_every_group_its_quorum(self) -> None:
        made = self.formatted(3, groups=3)
        disks = [slow_disk(made[group + 1], group) for group in (0, 1)]
        made.start()
        term = made.wait_healthy()["nodes"][0]["term"]
        for group, disk in enumerate(disks):
            disk.set(FOREVER_S)
            made.append([b"a"], "--group", group, "--timeout", "30s")
        for group in (0, 1):
            self.assert_stopped(made[group + 1], group)
        for group in (0, 1, 2):
            made.append([b"a"], "--group", group, "--timeout", "30s")
        self.assertEqual(made.status()["nodes"][0]["term"], term)
        for node, disk in zip(made.nodes, disks):
            self.assertEqual(node.stop(), 0, node.said())
            disk.set(0)
            node.start()
        made.wait_healthy()
        self.assertEqual(made.group(0).read("--node", 1, "--linearizable"), [b"a", b"a"])

    def test_a_group_goes_on_when_late_writes_succeed_on_all_nodes(self) -> None:
        made = self.formatted(3)
        disks = [slow_disk(node, 0) for node in made.nodes]
        made.start()
        made.wait_healthy()
        for disk in disks:
            disk.set(FOREVER_S)
        made.append([b"a"], "--group", 0, "--timeout", "1s", code=4)
        for node in made.nodes:
            wait_said(node, "group 0: STOPPED")
        for disk in disks:
            disk.set(0)
        made.append([b"a"], "--group", 0, "--timeout", "30s")
        self.assert_exit(thole("check", "-c", made.path, "--wait", "60s"), 0)

    def test_a_group_goes_on_when_a_blocked_submit_returns(self) -> None:
        made = self.formatted()
        self.block_a_submit(made)
        for name in os.listdir(self.folder):
            os.remove(self.path(name))
        made[1].pause()  # That interrupts the held call, and the kernel repeats it.
        made[1].resume()
        made.append([b"a"], "--group", 0, "--timeout", "30s")
        self.assert_exit(thole("check", "-c", made.path, "--wait", "60s"), 0)

    def test_a_signal_ends_a_node_whose_loop_never_returns_from_a_submit(self) -> None:
        made = self.formatted()
        self.block_a_submit(made)
        made.append([b"a"], "--group", 1, "--timeout", "30s")
        self.assertEqual(made[1].stop(), 0, made[1].said())
        self.assertIn("group 1: port counted", made[1].said())

    def block_a_submit(self, made: Cluster) -> None:
        made[1].place = forbidden(f"HOLD@{self.folder}")
        made.start()
        made.wait_healthy()
        names = pathlib.Path(f"/proc/{made[1].process.pid}/task").glob("*/comm")
        loops = [name.parent.name for name in names if name.read_text() == "thole-core\n"]
        os.mknod(self.path(loops[0]))
        made.append([b"a"], "--group", 0, "--timeout", "1s", code=4)
        self.assert_stopped(made[1], 0)


class Starting(Disks):
    def test_a_service_is_ready_without_a_disk_and_uses_it_when_it_comes(self) -> None:
        made = self.formatted()
        os.rename(log_of(made[1], 0), self.path("log"))
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(self.path("notify"))
        manager.settimeout(harness.PATIENCE_S)
        made[1].start(env={**os.environ, "NOTIFY_SOCKET": self.path("notify"),
                           "WATCHDOG_USEC": "30000000"})
        for report in (b"READY=1", b"STATUS=serves; stopped: group 0", b"WATCHDOG=1"):
            made.wait(lambda: manager.recv(400) == report, report.decode())
        self.assert_stopped(made[1], 0)
        made.append([b"a"], "--group", 1, "--timeout", "30s")
        os.rename(self.path("log"), log_of(made[1], 0))
        made.wait(lambda: manager.recv(400) == b"STATUS=serves", "all groups serve")
        made.append([b"a"], "--group", 0, "--timeout", "30s")

    def test_a_log_that_is_damaged_stops_only_its_group(self) -> None:
        made = self.formatted()
        logfile.LogFile(made.group(1).data(made[1].data)).flip_at(*logfile.SUPERBLOCKS[::2], 100)
        made.start()
        self.assert_stopped(made[1], 1)
        self.assertRegex(made[1].said(), "thole: group 1: .*superblock")
        made.append([b"a"], "--group", 0, "--timeout", "30s")

    def test_the_highest_group_is_reported_as_stopped(self) -> None:
        made = self.cluster(1, groups=64)
        self.assert_exit(thole("format", "-c", made.path, "--node", "1", "--group", "0"), 0)
        made[1].start("--group", "0,63")
        done = thole("net", "stat", "-c", made.path, "--group", "0", "--json")
        facts = self.object_of(done)["nodes"][0]["facts"]
        self.assertEqual((facts["groups.stopped"], facts["groups.stopped_high"]), (0, 1 << 31))
        done = thole("check", "-c", made.path, "--group", "63")
        self.assertIn("stopped on node 1", done.stdout)

    def test_an_open_and_a_recovery_that_hang_stop_only_their_groups(self) -> None:
        made = self.formatted(groups=3)
        os.remove(log_of(made[1], 0))
        os.mkfifo(log_of(made[1], 0))  # Opening it waits for a writer.
        made[1].start("--slow-disk", f"{FOREVER_S}s,group=1")
        said = made[1].said()
        for group in (0, 1):
            self.assertLess(said.index("group 2: serves"), said.index(f"group {group}: STOPPED"))
        made.append([b"a"], "--group", 2, "--timeout", "30s")
        self.assertEqual(made[1].stop(), 0, made[1].said())

    def test_a_recovery_goes_on_when_its_late_write_succeeds(self) -> None:
        made = self.formatted()
        disk = SlowDisk(made[1])
        made[1].start("--io", "posix", "--slow-disk", f"{FOREVER_S}s,file={disk.path},group=1")
        self.assert_stopped(made[1], 1)
        disk.set(0)
        made.append([b"a"], "--group", 1, "--timeout", "30s")

    def test_a_node_without_a_working_group_ends(self) -> None:
        made = self.formatted()
        start = ["start", "-c", made.path, "--node", "1"]
        os.remove(log_of(made[1], 0))
        logfile.LogFile(made.group(1).data(made[1].data)).flip_at(*logfile.SUPERBLOCKS[::2], 100)
        done = thole(*start)
        self.assertNotEqual(done.returncode, 0)
        self.assert_says(done, "thole: group 0: ", "superblock", "thole: group 1: ")
        self.assertNotIn("serving", done.stderr)
        shutil.rmtree(made[1].data)
        self.assert_exit(thole(*start), 3, f"thole format -c {made.path} --node 1")
        self.assert_exit(thole(*start, env={**os.environ, "NOTIFY_SOCKET": self.path("none")}), 4)

    def test_a_log_that_another_process_uses_refuses_the_whole_start(self) -> None:
        made = self.formatted()
        made[1].start("--group", "0")
        self.assert_exit(thole("start", "-c", made.path, "--node", "1"), 3, "group 0: ", "locked")


@harness.part("network")
class SharedPort(EthernetCase):
    def test_a_group_goes_on_where_a_filter_steers_the_packets(self) -> None:
        self.stop_two_groups(harness.NET or "af_packet:eth0")

    def test_a_group_gets_its_packets_from_the_queues_of_stopped_groups(self) -> None:
        self.stop_two_groups("tap:thole0")

    def stop_two_groups(self, spec: str) -> None:
        made = self.rigged(("n1", "home"), groups=3)
        disk = slow_disk(made[1], 0)
        os.rename(log_of(made[1], 1), self.path("log"))
        made[1].start("--net", spec, "--idle", "block")
        if spec.startswith("tap"):
            self.ip("n1", "link", "set", "thole0", "up")
            self.ip("n1", "address", "add", "10.77.0.100/24", "dev", "thole0")
            made.place = made[1].place
        made.group(0).append(["a"], "--timeout", "30s")
        disk.set(FOREVER_S)
        thole("append", "-c", made.group(0).path, "--timeout", "1s", input="b\n", place=made.place)
        wait_said(made[1], "group 0: STOPPED")
        for offset in range(8):  # Each client has another source port, and needs ARP.
            made.place.run("ip", "neighbour", "flush", "all")
            self.assertEqual(made.group(2).append(["a"], "--timeout", "30s"), [offset])
        os.rename(self.path("log"), log_of(made[1], 1))
        self.assertEqual(made.group(1).append(["a"], "--timeout", "30s"), [0])
        self.assertEqual(made[1].stop(), 0, made[1].said())


if __name__ == "__main__":
    harness.main()
