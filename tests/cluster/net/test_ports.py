"""`thole bench run --local` over real ports, and the echoes of `thole floor net`, most of them on
virtual cards in a namespace that ends with the command.

A busy machine may make a run invalid, and may leave its floor without rounds. Nothing may be lost
even then. The cases of the part `measure` run until the floor has enough rounds for its medians.
"""
import json
import os
import re
import signal
import socket
import subprocess

import harness
from harness import network
from harness.cluster import Case

SHORT = ["--warmup", "100ms", "--log-size", "32MiB", "--seed", "7", "--json"]
BRIEF = ["--duration", "300ms", "--warmup", "0s", "--log-size", "16MiB", "--idle", "block",
         "--seed", "7", "--json"]
ECHO = ["--duration", "100ms", "--json"]


def has_floor(found):
    response, floors = found["latency_ns"]["response"], found["floors_ns"]
    return response["p50"] and floors["commit_p50"] and floors["peer_echo_p50"]


class PortsCase(Case):
    def run_here(self, *arguments, before=()):
        return harness.thole(*arguments, place=harness.Place(before), cwd=self.folder)

    def need_cards(self):
        """Skip where nobody may make virtual cards without privilege; what stands before a command
        that has none."""
        harness.need_bridge()
        os.chmod(self.folder, 0o777)
        return harness.PLAIN_USER

    def need_root(self):
        harness.need_root("af_xdp")
        network.need()


class Run(PortsCase):
    def measured(self, net, before=(), flags=BRIEF, enough=harness.has_records):
        """A run over these ports, with its floor over the same."""
        for duration in harness.longer_and_longer(300):
            done = self.run_here("bench", "run", "--local", "3", "--net", net, "--closed", *flags,
                                 *duration, before=before)
            self.assertIn(done.returncode, [0, 1], done.stderr)
            found = json.loads(done.stdout)
            if enough(found):
                break
        self.assertIs(found["valid"], done.returncode == 0)
        self.assertEqual(found["config"]["net"], net)
        self.assertIs(found["durable"], True)
        for wrong in ["lost", "duplicated", "out_of_order", "damaged"]:
            self.assertEqual(found["verify"][wrong], 0, found["verify"])
        self.assertIsNone(found["floors_why"])
        self.assertEqual(os.listdir(self.folder), [])
        return found

    def with_floor(self, net, before=()):
        found = self.measured(net, before, SHORT, has_floor)
        self.assertIs(found["ratio_to_floor"]["p50"] is not None, found["floor_valid"])

    def test_a_cluster_in_one_process_loses_nothing_over_sockets(self):
        self.measured("udp")

    @harness.unsanitized("ThreadSanitizer's thread rules out a user namespace", "thread")
    def test_a_cluster_in_one_process_loses_nothing_over_af_packet(self):
        self.measured("af_packet", before=self.need_cards())

    @harness.part("measure")
    def test_a_cluster_in_one_process_is_measured_over_sockets(self):
        self.with_floor("udp")

    @harness.part("measure")
    def test_a_cluster_in_one_process_is_measured_over_af_packet(self):
        self.with_floor("af_packet", before=self.need_cards())

    @harness.part("measure")
    def test_a_cluster_in_one_process_is_measured_over_af_xdp(self):
        self.need_root()
        self.with_floor("af_xdp,mtu=3000")

    def bridged(self):
        """Interfaces p0 to p3 on a bridge in a namespace, and how to run a command there."""
        self.need_root()
        net = network.Network(["home"])
        self.addCleanup(net.close)
        words = "link add br0 type bridge\nlink set br0 up\n"
        for number in range(4):
            words += (f"link add p{number} type veth peer name b{number}\n"
                      f"link set b{number} master br0 up\nlink set p{number} up\n")
        net.do(net["home"], ["ip", "-batch", "-"], words)
        return net, ["nsenter", f"--net={net.namespaces['home']}", "--"]

    @harness.part("network")
    def test_interfaces_that_are_there_are_taken_by_their_numbers(self):
        net, inside = self.bridged()
        self.measured("af_packet:p%d", before=inside)
        net.do(net["home"], ["ip", "-batch", "-"], "link set b2 nomaster\n")
        done = self.run_here("bench", "run", "--local", "3", "--net", "af_packet:p%d", *BRIEF,
                             before=inside)
        self.assert_exit(done, 3, "do not hear")
        self.assertEqual(os.listdir(self.folder), [])

    @harness.part("network")
    def test_replicas_that_elect_nobody_exit_4(self):
        net, inside = self.bridged()
        # The ports hear each other, the nodes do not: whose datagrams begin with THOF.
        net.do(net["home"], ["nft", "-f", "-"],
               "table bridge deaf { chain forward { type filter hook forward priority 0; "
               "ether type ip meta l4proto udp @th,64,32 0x54484f46 drop; }; }\n")
        done = self.run_here("bench", "run", "--local", "3", "--net", "af_packet:p%d", *BRIEF,
                             before=inside)
        self.assert_exit(done, 4, "no leader was elected within 10 s")
        self.assertEqual(os.listdir(self.folder), [])


@harness.part("measure")
class Beside(PortsCase):
    """A running cluster at hosts of its own, and its floor on a second card of each host."""

    def rigged(self, kind):
        self.need_root()
        names = ["n1", "n2", "n3", "home"]
        net = network.Network(names)
        self.addCleanup(net.close)
        for name in names[:3]:
            net.do(net.switch, ["ip", "-batch", "-"],
                   f"link add fl{name} type veth peer name fl0 "
                   f"netns {net.namespaces[name]}\n"
                   f"link set dev fl{name} addrgenmode none\n"
                   f"link set dev fl{name} master br0 up\n")
            net.do(net[name], ["ip", "-batch", "-"],
                   "link set fl0 addrgenmode none up\naddress flush dev eth0\n")
        made = self.cluster(net=net)
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        with open(made.path, "w", encoding="ascii") as file:
            file.write(text.replace("spec = udp", f"spec = {kind}:eth0"))
        made.format()
        made.start()
        made.wait_healthy()
        return made, net

    def bench(self, made, net, *more):
        paths = ",".join(net.namespaces[name] for name in net.names[:3])
        return harness.thole("bench", "run", "-c", made.path, "--closed", "--duration", "100ms",
                             "--warmup", "100ms", "--floor-ns", paths, *more, "--json", "--force",
                             place=made.place)

    def measured(self, kind):
        made, net = self.rigged(kind)
        for duration in harness.longer_and_longer(500):
            done = self.bench(made, net, "--floor-net", f"{kind}:fl0", "--floor-address",
                              "10.77.0.201", *duration)
            self.assertIn(done.returncode, [0, 1], done.stderr)
            found = json.loads(done.stdout)
            self.assertEqual(found["config"]["net"], f"{kind}:eth0")
            self.assertIsNone(found["floors_why"])
            self.assertEqual(found["verify"]["lost"], 0, found["verify"])
            if has_floor(found):
                break
        self.assertIs(found["ratio_to_floor"]["p50"] is not None, found["floor_valid"])
        done = self.bench(made, net)
        self.assertIn("--floor-net", json.loads(done.stdout)["floors_why"])

    def test_a_running_cluster_on_af_packet_has_its_floor_over_af_packet(self):
        self.measured("af_packet")

    def test_a_running_cluster_on_af_xdp_has_its_floor_over_af_xdp(self):
        self.measured("af_xdp")


class Echo(PortsCase):
    def judge(self, done, spec, ends):
        self.assert_exit(done, 0)
        found = json.loads(done.stdout)
        self.assertEqual(found["schema"], "thole-floor-1")
        port = found["net"]
        self.assertEqual(port["spec"], spec)
        self.assertEqual(port["ends"], ends)
        for row in port["rows"]:
            self.assertGreater(row["latency_ns"]["count"], 0)
            self.assertGreater(row["frames_per_s"], 0)
        return found

    def echoes(self, net, *more, before=()):
        found = self.judge(self.run_here("floor", "net", "--net", net, *ECHO, *more, before=before),
                           net, "both")
        self.assertEqual([(row["bytes"], row["depth"]) for row in found["net"]["rows"]],
                         [(64, 1), (64, 32), (1400, 1), (1400, 32)])
        self.assertIn("cpu", found["env"])
        return found["net"]

    def test_frames_come_back_over_every_port(self):
        self.assertIsNone(self.echoes("ring")["mtu"])
        self.assertEqual(self.echoes("udp")["copies_per_payload_byte"],
                         {"program": 0, "driver": 0, "kernel": 2})
        self.echoes("udp", "--idle", "block")

    def test_frames_come_back_over_af_packet_without_privilege(self):
        found = self.echoes("af_packet", before=self.need_cards())
        self.assertEqual(found["driver"], "net_af_packet")
        self.assertEqual(found["mtu"], 1500)

    @harness.part("network")
    def test_frames_come_back_over_af_xdp(self):
        self.need_root()
        self.assertEqual(self.echoes("af_xdp,mtu=3000")["mtu"], 3000)

    def test_all_is_the_disk_and_the_ports(self):
        found = self.judge(self.run_here("floor", "all", "--net", "ring", "--size", "100",
                                         *ECHO), "ring", "both")
        self.assertEqual([row["bytes"] for row in found["net"]["rows"]], [100, 100])
        self.assertEqual(len(found["disk"]), 4)
        self.assertEqual(os.listdir(self.folder), [])

    def serving(self, spec, address, *more, before=()):
        """A server, once it serves."""
        process = subprocess.Popen(
            [*before, harness.THOLE, "floor", "net", "--serve", "--net", spec, "--address", address,
             *more], stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        line = process.stderr.readline()
        self.assertIn("serving echoes at ", line)
        return process, re.search(r" at (\S+) over ", line).group(1)

    def test_a_server_answers_the_floors_frames_alone_each_by_one_as_long(self):
        process, at = self.serving("udp", "127.0.0.1:" + str(harness.free_ports(1)[0]))
        found = self.judge(self.run_here("floor", "net", "--to", at, *ECHO), "udp", "client")
        ends = at.split(":")
        answers = self.answers((ends[0], int(ends[1])))
        self.assertEqual(len(answers), 1)
        self.assertEqual(len(answers[0]), 100)
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(timeout=harness.PATIENCE_S), 0)
        answered = int(re.search(r"answered (\d+) frames", process.stderr.read()).group(1))
        counted = sum(row["latency_ns"]["count"] for row in found["net"]["rows"])
        self.assertGreaterEqual(answered, counted + 1)

    def answers(self, server):
        """What comes back for one frame of the floor among others that are none."""
        magic, echo, reply = b"THFL", 5, 6  # bench/floor/floor_frame.h
        frame = magic + bytes([echo, 1]) + bytes(2) + (7).to_bytes(8, "little") + bytes(84)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as own:
            own.settimeout(harness.PATIENCE_S)
            for wrong in [b"x", frame[:23], b"XXXX" + frame[4:],
                          magic + bytes([reply]) + frame[5:], bytes(100)]:
                own.sendto(wrong, server)
            own.sendto(frame, server)
            found = []
            try:
                while True:
                    found.append(own.recv(2048))
                    own.settimeout(0.3)
            except TimeoutError:
                return found

    @harness.part("network")
    def test_two_processes_at_two_hosts_echo_over_ports_of_their_own(self):
        self.need_root()
        net = network.Network(["n1", "home"])
        self.addCleanup(net.close)
        inside = {name: ["nsenter", f"--net={net.namespaces[name]}", "--"]
                  for name in net.names}
        for name in net.names:
            net.do(net[name], ["ip", "address", "flush", "dev", "eth0"], "")
        for spec in ["af_packet:eth0", "af_xdp:eth0"]:
            process, at = self.serving(spec, "10.77.0.1:7000", "--duration", "60s",
                                       before=inside["n1"])
            self.judge(self.run_here("floor", "net", "--to", at, "--net", spec, "--address",
                                     "10.77.0.2:7000", *ECHO, before=inside["home"]),
                       spec, "client")
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(timeout=harness.PATIENCE_S), 0)

    def test_nobody_who_answers_exits_4(self):
        at = "127.0.0.1:" + str(harness.free_ports(1)[0])
        done = self.run_here("floor", "net", "--to", at, "--idle", "block")
        self.assert_exit(done, 4, at, "--serve")
        self.assertEqual(done.stdout, "")


if __name__ == "__main__":
    harness.main()
