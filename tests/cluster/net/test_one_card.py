"""A node on af_xdp shares the only NIC of its machine with the kernel."""
import os
import subprocess
import sys
from pathlib import Path

import harness
from harness import manual, thole
from harness.ethernet import LINES, EthernetCase

KERNEL = "10.77.0.101"
SERVER = """
import socket
with socket.create_server(("", 22)) as server:
    print("listens", flush=True)
    with server.accept()[0] as connection:
        while data := connection.recv(65536):
            connection.sendall(data)
"""
CLIENT = 'exec 3<>/dev/tcp/$0/22; while read -r line; do echo "$line" >&3; head -n 1 <&3; done'


class OneCard(EthernetCase):
    def machine(self, **more):
        """One node, whose kernel has another address and its default route on the same NIC."""
        made = self.rigged(["n1", "home"], **more)
        self.ip("n1", "address", "add", f"{KERNEL}/24", "dev", "eth0")
        self.ip("n1", "route", "add", "default", "via", self.net.address("home"))
        return made

    def launch(self, name, *command, **more):
        process = self.enterContext(self.net[name].popen(
            *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **more))
        self.addCleanup(process.kill)
        return process

    def connect(self, address):
        server = self.launch("n1", sys.executable, "-c", SERVER)
        self.assertEqual(server.stdout.readline(), "listens\n")
        self.connection = self.launch("home", "bash", "-c", CLIENT, address)
        self.assert_connected()

    def assert_connected(self):
        """Both kernels must resolve each other again."""
        for name in "n1", "home":
            self.ip(name, "neighbour", "flush", "all")
        print("x" * 5000, file=self.connection.stdin, flush=True)
        self.assertEqual(self.connection.stdout.readline(), "x" * 5000 + "\n")

    def follow_recipe(self, made, number):
        path = f"{os.path.dirname(harness.THOLE)}:{os.environ['PATH']}"
        shell = self.launch("n1", "bash", "-ec", manual.recipes("operating/one-card.md")[number],
                            cwd=made.folder, stderr=subprocess.STDOUT,
                            env={**os.environ, "PATH": path})
        said = ""
        while "serving node 1" not in said:
            line = shell.stdout.readline()
            self.assertTrue(line, said)
            said += line

    def test_the_recipe_keeps_the_machine_connected_and_local_programs_name_their_obstacle(self):
        made = self.machine()
        Path(made[1].data, "log").unlink()
        self.connect(KERNEL)
        self.follow_recipe(made, 0)
        made.append(LINES, "--timeout", "30s")
        self.assert_connected()
        for words in ["check"], ["append", "--timeout", "1s"]:
            done = thole(*words, "-c", made.path, place=self.net["n1"], input="x\n")
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("macvlans", done.stdout + done.stderr)
            self.assertNotRegex(done.stdout + done.stderr, "kill|Restart|thole start")

    def test_the_recipe_with_two_macvlans_serves_local_programs_too(self):
        made = self.machine()
        self.connect(KERNEL)
        self.follow_recipe(made, 1)
        made.append(LINES, "--timeout", "30s")
        made.place = self.net["n1"]
        made.wait_healthy()
        self.assertEqual(made.read("--linearizable"), list(map(str.encode, LINES)))
        self.assert_connected()

    def test_nodes_with_groups_share_their_kernels_addresses_in_both_modes(self):
        made = self.rigged(kernel=["n1", "n2", "n3"], groups=2)
        self.connect(self.net.address("n1"))
        for node, options in zip(made.nodes, ["", ",generic", ""]):
            self.net.set_queues(f"n{node.number}", 2)
            node.flags = ["--net", "af_xdp:eth0" + options]
            node.start()
            self.assertEqual("generic XDP" in node.said(), bool(options))
        made.wait_healthy()
        self.assert_connected()
        made[1].kill()
        self.assert_connected()
        for group in "0", "1":
            made.append([b"x"], "--group", group, "--timeout", "60s")
        made[1].start()
        made.wait_healthy()

    def test_a_node_serves_on_a_bridge_and_on_its_member(self):
        made = self.rigged(["n1", "home"])
        for line in ["link add br0 up type bridge", "link set eth0 master br0",
                     f"address add {KERNEL}/24 dev br0"]:
            self.ip("n1", *line.split())
        self.connect(KERNEL)
        for spec in "af_xdp:br0", "af_xdp:eth0", "af_packet:br0":
            made[1].start("--net", spec)
            made.append([spec], "--timeout", "30s")
            self.assert_connected()
            self.assertEqual(made[1].stop(), 0)

    def test_a_node_ends_when_its_kernel_gets_or_loses_its_address(self):
        made = self.machine()
        for change in "add", "del":
            made[1].start("--net", "af_xdp:eth0")
            made.append([change], "--timeout", "30s")
            self.ip("n1", "address", change, self.net.address("n1") + "/24", "dev", "eth0")
            self.assertEqual(made[1].wait_end(), 5)

    def test_a_node_ends_when_its_interface_is_made_anew_or_gets_another_mac(self):
        made = self.machine()
        create = "link add node link eth0 index 77 address 02:00:00:00:00:01 up type macvlan"
        self.ip("n1", *create.split())
        for kind in "af_packet", "af_xdp":
            for lines in ["link del node", create], ["link set node address 02:00:00:00:00:02"]:
                self.ip("n1", "link", "set", "node", "address", "02:00:00:00:00:01")
                made[1].start("--net", f"{kind}:node")
                made[1].pause()  # So it never sees the interface absent.
                self.net.do(self.net["n1"], ["ip", "-batch", "-"], "\n".join(lines) + "\n")
                made[1].resume()
                self.assertEqual(made[1].wait_end(), 5)


if __name__ == "__main__":
    harness.main()
