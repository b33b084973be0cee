"""Nodes and clients with virtio ports on Debian's Open vSwitch, in namespaces of their own."""
import contextlib
import importlib
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import harness
from harness import library, manual, thole
from harness.cluster import Case
from harness.sockets import ESTABLISHED, count_sockets

harness.import_file("bench", "measurements")
Switch = importlib.import_module("measurements.switch").Switch

PROGRAMS = os.path.join(harness.REPOSITORY, "tests", "cluster", "client", "port_programs.py")
MACHINE = """mount -t tmpfs run /run; mount -t tmpfs state /var/lib; mount -t sysfs sys /sys
install -d -o 65534 /var/lib/thole; echo ready; exec cat"""


class SwitchCase(Case):
    def machine(self, count, **more):
        """A cluster and the switch's database, on a machine without a network."""
        harness.need_root("Open vSwitch")
        holder = self.enterContext(subprocess.Popen(
            ["unshare", "--net", "--mount", "sh", "-ec", MACHINE], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE))
        self.assertEqual(holder.stdout.readline(), b"ready\n")
        self.sockets = Path(self.enterContext(tempfile.TemporaryDirectory()))  # A short path.
        made = self.cluster(count, size="8MiB", **more)
        made.place = harness.Place(["nsenter", "--target", str(holder.pid), "--net", "--mount",
                                    f"--wdns={made.folder}", "--"])
        text = Path(made.path).read_text("ascii")
        for node in made.nodes:
            address = f"10.77.0.{node.number}:7001"
            text = text.replace(node.address, address)
            node.address, node.place = address, made.place
        Path(made.path).write_text(text, "ascii")
        for group in made.groups if len(made.groups) > 1 else []:
            group.write_file(made.path)
        self.switch = Switch(self.sockets, made.place.prefix)
        self.enterContext(self.switch.database())
        return made


class Manual(SwitchCase):
    def test_the_recipe_starts_three_nodes_without_privileges(self):
        made = self.machine(3)
        self.enterContext(self.switch.forwarding())
        for_root, for_user = manual.recipes("operating/open-vswitch.md")[:2]
        self.assert_exit(harness.HERE.run(*self.switch.prefix, "bash", "-ec", for_root, text=True,
                                          capture_output=True), 0)
        made.give_to_nobody()
        script = f"trap 'kill $(jobs -p)' EXIT\n{for_user}echo x | thole append -c cluster.ini"
        self.assert_exit(made.place.run(
            *harness.NOBODY, "bash", "-ec", script, text=True, capture_output=True,
            env={**os.environ, "PATH": f"{os.path.dirname(harness.THOLE)}:/usr/bin:/bin"}), 0)


class SwitchListens(SwitchCase):
    TYPE, OPTION = "dpdkvhostuser", ""

    def spec(self, name):
        return f"virtio:{self.sockets / name}{self.OPTION}"

    def plugged(self, count, **more):
        made = self.machine(count, **more)
        made.format()
        for node in made.nodes:
            node.flags = ["--idle", "sleep", "--net", self.spec(f"n{node.number}")]
        names = ["client", *(f"n{node.number}" for node in made.nodes)]
        self.switch.configure(dict.fromkeys(names, self.TYPE), max(os.sched_getaffinity(0)), 500)
        return made

    @contextlib.contextmanager
    def forwarding(self, made):
        with self.switch.forwarding() as process:
            made.place.run("ip", "address", "replace", "10.77.0.100/24", "dev", "br0")
            made.place.run("ip", "link", "set", "br0", "up")
            yield process

    def test_nodes_and_a_client_outlive_the_switch_and_the_switch_outlives_them(self):
        made = self.plugged(3)
        writer = None
        for offset, end in enumerate([signal.SIGKILL, signal.SIGTERM, signal.SIGKILL]):
            with self.forwarding(made) as switch:
                for node in made.nodes:
                    if node.process is None:
                        node.start()
                made.wait_healthy()
                writer = writer or self.start_writer(made)
                print("line", file=writer.stdin, flush=True)
                self.assertEqual(writer.stdout.readline(), f"{offset}\n")
                made[2].kill()
                made[2].start()
                switch.send_signal(end)
            made.wait(lambda: made[1].said().count("cut off") == offset + 1, "it reports the loss")
            made[3].kill()
            self.start_without_switch(made, made[3])
        self.assertEqual([made[1].stop(), made[2].stop()], [0, 0])
        self.assert_exit(self.finished(writer), 0)

    def test_a_killed_leader_with_lifelines_needs_no_timeout(self):
        made = self.plugged(3, groups=2, raft="election = 4s-4100ms\nheartbeat = 100ms\n")
        made.place.run("ip", "link", "set", "lo", "up")  # It stands for a management network.
        with self.forwarding(made):
            for node in made.nodes:
                node.start("--lifeline", f"127.0.0.{node.number}")
            leader = made[made.wait_healthy()["leader"]]
            address = made.watched.address(f"127.0.0.{leader.number}:7001")
            made.wait(lambda: count_sockets(address, ESTABLISHED, leader.process.pid) == 2,
                      "the followers are connected")
            leader.process.kill()
            made.watched.append([b"soon"], "--timeout", "3500ms")

    def start_writer(self, made):
        writer = self.enterContext(made.place.popen(
            sys.executable, "-B", PROGRAMS, "lines", made.path,
            self.spec("client") + ",address=10.77.0.9", text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": library.PYTHON_PATH}))
        self.addCleanup(writer.kill)
        return writer

    def test_a_node_starts_and_stops_while_the_switch_is_absent_or_hangs(self):
        made = self.plugged(1)
        node = made[1]
        self.start_without_switch(made, node)
        with self.forwarding(made) as switch:
            node.start()
            switch.send_signal(signal.SIGSTOP)
            self.assertEqual(node.stop(), 0)
            self.start_waiting(made, node)
            self.assertEqual(node.stop(), 0)
            self.start_waiting(made, node)
            switch.send_signal(signal.SIGCONT)
            made.wait_healthy()

    def start_waiting(self, made, node):
        node.start(waits=False)
        made.wait(lambda: "waits for the switch" in node.said(), "the node says that it waits")
        self.assertNotIn("serving", node.said())

    def start_without_switch(self, made, node):
        words = ["-c", made.path, "--node", str(node.number), *node.flags]
        self.assert_exit(thole("start", *words, place=made.place), 4, ",server")
        self.assertIn("ovs-vsctl show", thole("doctor", *words, place=made.place).stdout)
        made.wait(lambda: not any(path.is_socket() for path in self.sockets.glob("[nc]*")),
                  "no socket of the switch is left")


class NodeListens(SwitchListens):
    TYPE, OPTION = "dpdkvhostuserclient", ",server"

    def start_without_switch(self, made, node):
        self.start_waiting(made, node)
        node.kill()

    def test_a_node_outlives_a_switch_that_ends_during_the_handshake(self):
        made = self.plugged(1)
        with self.forwarding(made):
            made[1].start()

        def is_greeted():
            with socket.socket(socket.AF_UNIX) as peer, contextlib.suppress(OSError):
                peer.settimeout(1)
                peer.connect(str(self.sockets / "n1"))
                return peer.recv(12)

        for _ in range(3):
            made.wait(is_greeted, "the node begins a handshake")
        with self.forwarding(made):
            made.wait_healthy()
        self.assertEqual(made[1].stop(), 0)

    def test_seven_nodes_with_groups_and_an_age_outlive_the_switch(self):
        made = self.plugged(7, groups=2, storage="retention_age = 1h\n")
        for node in made.nodes:
            node.start(waits=False)
        for offset in range(2):
            with self.forwarding(made) as switch:
                made.wait_healthy()
                for group in "0", "1":
                    done = thole("append", "-c", made.path, "--group", group, "--timeout", "60s",
                                 input="x" * 2**20, place=made.place)
                    self.assertEqual(done.stdout, f"{offset}\n", done.stderr)
                switch.kill()
        self.assertEqual([node.stop() for node in made.nodes], [0] * 7)

    def test_huge_pages_work_or_are_refused_with_the_remedy(self):
        memory = Path("/proc/meminfo").read_text("ascii")
        if int(re.search(r"HugePages_Free: +(\d+)", memory)[1]) < 32:
            self.skipTest("it needs 32 free huge pages")
        made = self.plugged(1)
        with self.forwarding(made):
            for words in [], ["--", "--in-memory", "--single-file-segments"]:
                made[1].start(*words)
                made.wait_healthy()
                self.assertEqual(made[1].stop(), 0)
            made[1].start("--", "--in-memory", waits=False)
            self.assertEqual(made[1].wait_end(), 3)
            self.assertIn("--single-file-segments", made[1].said())


if __name__ == "__main__":
    harness.main()
