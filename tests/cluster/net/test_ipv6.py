"""Nodes, clients and commands over IPv6, and addresses in 240.0.0.0/4."""
import errno
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

import harness
from harness import Place, changing, ipv6, metrics, network, thole
from harness.changing import WAIT
from harness.disks.logfile import LogFile, dump
from harness.library import thole as library
from harness.records import Stream

RECORDS = [b"%d" % size * size for size in (1, 300, 290, 3000)] * 3
PACKAGE_FOLDER = os.path.join(harness.REPOSITORY, "engine", "python")
APPENDER = """
import sys, thole
with thole.Client(sys.argv[1], timeout=100) as client:
    print("open", flush=True)
    client.append(b"of the library")
"""
SENDERS = """
import socket, struct, sys
prefix, host, port, cluster = sys.argv[1:]
frame = b"THOF".ljust(24, b"\\0") + struct.pack("<Q", int(cluster, 16)).ljust(72, b"\\0")
first = socket.inet_pton(socket.AF_INET6, prefix + "::")[:12]
with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as out:
    for number in range(300000):
        source = first + struct.pack("!II", number + 1, 0)
        out.sendmsg([frame], [(socket.IPPROTO_IPV6, socket.IPV6_PKTINFO, source)], 0,
                    (host, int(port)))
"""


def anonymous_kib(node):
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"RssAnon:\s+(\d+)", status)[1])


class Case(ipv6.Case):
    def counter(self, made, node, name):
        done = made.command("net", "stat", "--json", "--node", node.number)
        found, = json.loads(done.stdout)["nodes"]
        return {**found["counters"], **found["drops"]}[name]

    def kernel_counter(self, node, name):
        table = node.place.run("cat", "/proc/self/net/snmp6", text=True, capture_output=True).stdout
        return int(re.search(rf"{name}\s+(\d+)", table)[1])

    def passes_records(self, made):
        first = made.append(RECORDS, "--timeout", WAIT)[0]
        self.assertEqual(made.read("--linearizable", "--from", first), RECORDS)


class Loopback(Case):
    def test_commands_and_the_library_serve_and_refuse_the_other_family(self):
        made = self.cluster(1)
        address = made[1].address
        self.assertEqual(self.run_all(made)["nodes"][0]["address"], address)
        self.passes_records(made)
        with library.Client(made.path) as client:
            self.assertEqual(client.status().nodes[0].address, address)
        self.assert_exit(made.member("add", "2=127.0.0.1:7001"), 2, "same family")
        self.assert_exit(made.member("add", "2=fd00::2:7001"), 2, "brackets")
        self.assert_exit(made.member("add", "2=224.0.0.2:7001"), 2, "multicast")
        self.assert_exit(made.member("add", "2=[0:0::0001]:1"), 0)
        self.assertEqual(made.member_addresses(), {1: address, 2: "[::1]:1"})
        self.assert_exit(made.member("add", "3=[::1]:1"), 1, "is the address of node 2")

    def test_dpdk_ports_say_that_they_have_only_ipv4(self):
        made = self.cluster(1)
        made.format()
        self.assert_exit(made.command("start", "--node", 1, "--net", "memif:a"), 2, "only IPv4")
        with self.assertRaisesRegex(library.Error, "only IPv4"):
            library.Client(made.path, net="memif:a")


@harness.part("network")
class Routed(Case):
    def test_records_pass_hosts_without_ipv4_with_a_kill_and_a_replaced_member(self):
        made = self.cluster(net=self.hosts(4), groups=2)
        self.run_all(made)
        traffic = changing.Traffic(self, made, harness.rng(self))
        traffic.wait_progress()
        old = made.leader()
        made.forget(old)
        traffic.wait_progress()
        new = made.launch(4)
        made.enlist(new)
        self.assert_exit(made.member("replace", old.number, new.argument, "--wait", WAIT), 0)
        self.assert_voters(made)
        made.lead(new)  # The file of the writer and the reader lacks it.
        traffic.wait_progress()
        self.assertEqual(made.member_addresses(), {one.number: one.address for one in made.nodes})
        traffic.finish()

    def test_followers_hold_lifelines_to_their_leader(self):
        made = self.cluster(net=self.hosts(3))
        made.node_keys = "listen = 0.0.0.0\n"
        made.write_all()
        self.run_all(made)
        leader = made.leader()
        made.wait(lambda: leader.place.run("ss", "-6Htn", "state", "established", text=True,
                                           capture_output=True).stdout.count("\n") == 2,
                  "both followers are connected")
        self.assertNotIn("does not listen", leader.said())

    def test_records_pass_a_path_of_1280_bytes(self):
        for narrow, command in [("the hosts", "link set eth0 mtu 1280"),
                                ("a silent router", "link set eth0 mtu 1280"),
                                ("a router", "route change {}::/64 dev eth0 mtu lock 1280")]:
            with self.subTest(narrow):
                net = self.hosts(3)
                for name in net.names[:-1]:
                    net.ip(name if narrow == "the hosts" else ipv6.ROUTER,
                           command.format(net.prefix(name)))
                made = self.cluster(net=net)
                made.format()
                made.start()
                self.passes_records(made)
                for node in made.nodes:
                    self.assertEqual(self.kernel_counter(node, "Ip6FragCreates"), 0)
                made.close()

    def test_a_path_that_icmp_has_narrowed_does_not_limit_a_port_for_good(self):
        net = self.hosts(2)
        made = self.cluster(2, net=net)
        net.ip(ipv6.ROUTER, f"route change {net.prefix('n2')}::/64 dev eth0 mtu lock 1280")
        send = ("import socket, sys\n"
                "socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)"
                ".sendto(bytes(1400), (sys.argv[1], 9))")

        def is_narrowed():
            net.do(net["n1"], [sys.executable, "-c", send, net.host("n2")], "")
            return "mtu 1280" in net.ip("n1", f"route get {net.host('n2')}")
        harness.wait_for(is_narrowed, "the kernel has learned the MTU of the path")
        made.format()
        made.start()
        done = made.command("net", "stat", "--json", "--node", 1)
        self.assertEqual(json.loads(done.stdout)["nodes"][0]["facts"]["port.mtu"], 1500)

    def test_a_node_on_all_addresses_answers_from_the_one_that_a_client_has_used(self):
        net = self.hosts(1)
        made = self.cluster(1, net=net)
        made.node_keys = "listen = [::]\n"
        made.write_all()
        self.run_all(made)
        other = f"{net.prefix('n1')}::2"
        net.ip("n1", f"address add {other}/128 dev eth0", "address add 240.0.0.1/24 dev eth0")
        net.ip("home", "address add 240.0.0.2/24 dev eth0")
        for number, host in enumerate([f"[{other}]", "240.0.0.1"]):
            path = made.write("other.ini", [made.create(1, f"{host}:7001")])
            self.assertEqual(made.append([b"x"], path=path), [number])
        self.assert_exit(made.member("add", "2=240.0.0.3:7001", path=path), 2, "same family")

    def test_commands_show_long_addresses_and_the_archiver_and_the_benchmark_work(self):
        made = self.cluster(net=self.hosts(3))
        self.run_all(made)
        self.passes_records(made)
        for command, last in (["status"], "role"), (["member", "list"], "state"):
            lines = made.command(*command).stdout.splitlines()
            at = next(line for line in lines if line.startswith("node  ")).index(last)
            for node in made.nodes:
                line = next(line for line in lines if node.address in line)
                self.assertEqual(line.index(node.address) + len(node.address) + 2, at)
        self.assertEqual(metrics.Samples(made.command("metrics").stdout).by("address", "node_info"),
                         {node.address: 1 for node in made.nodes})
        program = ("import sys, thole\n"
                   "print(*(node.address for node in thole.Client(sys.argv[1]).status().nodes))")
        done = made.place.run(sys.executable, "-c", program, made.path, text=True,
                              capture_output=True, cwd=PACKAGE_FOLDER)
        self.assertEqual(done.stdout.split(), [node.address for node in made.nodes], done.stderr)
        self.assert_exit(made.command("archive", "write", self.path("archive")), 0)
        self.assertEqual(thole("archive", "read", self.path("archive")).stdout.encode().split(),
                         RECORDS)
        spaces = ",".join(made.net.namespaces[f"n{node.number}"] for node in made.nodes)
        for duration in harness.longer_and_longer(500):  # A pause of the host can spoil a run.
            done = made.command("bench", "run", "--closed", "--warmup", "100ms", *duration,
                                "--idle", "block", "--floor-ns", spaces, "--json", "--force")
            if done.returncode != 1:
                break
        self.assert_exit(done, 0)
        self.assertIsNone(json.loads(done.stdout)["floors_why"])

    def test_a_capture_has_the_ipv6_headers(self):
        harness.need_programs("tshark")
        net = self.hosts(1)
        made = self.cluster(1, net=net)
        made.format()
        made[1].start("--pcap", self.path("n1.pcapng"))
        self.passes_records(made)
        self.assertEqual(made[1].stop(), 0)
        done = harness.HERE.run(
            "tshark", "-r", self.path("n1.pcapng"), "-X",
            f"lua_script:{harness.REPOSITORY}/net/thole.lua", "-Y", "thole", "-T", "fields",
            "-e", "ipv6.src", "-e", "ipv6.dst", capture_output=True, text=True)
        ends = net.host("home"), net.host("n1")
        self.assertEqual({tuple(line.split()) for line in done.stdout.splitlines()},
                         {ends, ends[::-1]}, done.stderr)

    def test_a_node_repairs_from_members_that_only_its_superblock_knows(self):
        made = self.cluster(1, net=self.hosts(3))
        self.run_all(made)
        made.append([b"early"])
        for number in 2, 3:
            self.join(made, made.launch(number))
        made.wait_healthy()
        made[1].stop()
        made[2].stop()
        made[3].stop()
        entry = next(entry for entry in dump(made[1].data)[0] if entry["kind"] == "client")
        LogFile(made[1].data).flip(entry["position"] + 200)
        before = self.kernel_counter(made[2], "Udp6NoPorts")
        made[1].start(waits=False)
        made.wait(lambda: self.kernel_counter(made[2], "Udp6NoPorts") > before,
                  "node 1 sends to node 2")
        made[2].start()
        made[3].start()
        made.wait_healthy()
        self.assertEqual(made.read("--linearizable", "--node", 1), [b"early"])

    def test_many_senders_take_no_memory_and_displace_no_member_or_client(self):
        net = self.hosts(3)
        made = self.cluster(net=net)
        before = self.run_all(made)
        leader = made[before["leader"]]
        writer = Stream(self, "append", "-c", made.path, place=made.place)
        writer.put(b"before")
        made.wait(lambda: len(writer.lines) == 1, "the first record is appended")
        writer.process.send_signal(signal.SIGSTOP)  # Its frames would keep its address recent.
        resident_kib = anonymous_kib(leader)
        net.do(net[ipv6.ROUTER], ["sysctl", "-qw", "net.ipv6.ip_nonlocal_bind=1"], "")
        net.do(net[ipv6.ROUTER], [sys.executable, "-c", SENDERS, "fd78",
                                  net.host(f"n{leader.number}"), "7001", made.id], "")
        writer.process.send_signal(signal.SIGCONT)
        writer.put(b"after")
        self.assertEqual(writer.end(), (0, ""))
        self.assertGreater(self.counter(made, leader, "port.rx_frames"), 150000)
        self.assertLess(anonymous_kib(leader) - resident_kib, 1024)  # Under 7 bytes a sender.
        self.assertEqual(self.counter(made, leader, "seal.rx_unknown_session"), 0)
        self.assertEqual([node["term"] for node in made.wait_healthy()["nodes"]],
                         [node["term"] for node in before["nodes"]])


@harness.part("network")
class Causes(Case):
    def checked_again(self, net, name, host):
        """The host adds the address, and the kernel looks for a duplicate."""
        net.do(net[name], ["sysctl", "-qw", "net.ipv6.conf.eth0.accept_dad=1",
                           "net.ipv6.conf.eth0.dad_transmits=2"], "")
        net.ip(name, f"address delete {net.host(name)}/128 dev eth0",
               f"address add {host}/128 dev eth0")

    def test_a_node_waits_for_a_tentative_address(self):
        net = self.hosts(1)
        made = self.cluster(1, net=net)
        made.format()
        self.checked_again(net, "n1", net.host("n1"))
        made.start()
        self.passes_records(made)

    def test_a_node_names_a_duplicate_address(self):
        net = self.hosts(1)
        made = self.cluster(1, net=net)
        made.format()
        net.ip("home", f"address add {net.host('n1')}/128 dev eth0")
        self.checked_again(net, "n1", net.host("n1"))
        done = thole("start", "-c", made[1].path, "--node", "1", place=net["n1"])
        self.assert_exit(done, 4)
        self.assertIn("is a duplicate", done.stderr)

    def test_clients_name_a_missing_route_until_it_is_back(self):
        net = self.hosts(1)
        made = self.cluster(1, net=net)
        made.format()
        calls = [["append", "--timeout", "300ms"], ["status"], ["net", "stat"]]
        for verb, is_named in ("delete", True), ("add", False):
            net.ip("home", f"route {verb} ::/0 via {ipv6.ROUTER_ADDRESS} dev eth0")
            for call in calls:
                done = thole(*call, "-c", made.path, input="a", place=made.place)
                said = " ".join((done.stdout + done.stderr).split())
                self.assertEqual(os.strerror(errno.ENETUNREACH) in said, is_named, said)
                self.assertEqual("thole start" in said, not is_named, said)


@harness.part("network")
class Names(Case):
    def publish(self, text):
        """The file keeps its length, so that no lookup finds it empty."""
        with open(os.open(self.path("hosts"), os.O_WRONLY | os.O_CREAT), "w") as out:
            out.write(text.ljust(999) + "\n")

    def with_names(self, place, hosts="hosts"):
        pathlib.Path(self.path("nsswitch.conf")).write_text("hosts: files\n")
        script = ('export RESOLV_MULTI=on && mount --bind "$1/$2" /etc/hosts && '
                  'mount --bind "$1/nsswitch.conf" /etc/nsswitch.conf && shift 2 && exec "$@"')
        return Place([*place.prefix, "unshare", "--mount", "sh", "-c", script, "sh", self.folder,
                      hosts])

    def named(self, net):
        """Three nodes that the files list as nK.test."""
        made = self.cluster(net=net)
        for path in made.path, *(node.path for node in made.nodes):
            text = pathlib.Path(path).read_text()
            for node in made.nodes:
                text = text.replace(node.address, f"n{node.number}.test:7001")
            pathlib.Path(path).write_text(text)
        self.publish("")
        made.place = self.with_names(made.place)
        for node in made.nodes:
            node.place = self.with_names(node.place)
        made.format()
        return made

    def rows(self, net, *hosts):
        return "".join(f"{net.host(host)} n{number}.test\n" for number, host in enumerate(hosts, 1))

    def with_bridges(self, net, made):
        """Each node finds a second, lower address for its own name."""
        for node in made.nodes:
            name = f"n{node.number}"
            net.ip(name, "link add bridge0 type bridge", "link set bridge0 up",
                   "address add fd00::1/64 dev bridge0 nodad")
            pathlib.Path(self.path(name)).write_text(
                self.rows(net, "n1", "n2", "n3") + f"fd00::1 {name}.test\n")
            node.place = self.with_names(net[name], name)

    def test_a_node_serves_on_the_address_that_its_peers_find(self):
        net = self.hosts(3)
        made = self.named(net)
        self.publish(self.rows(net, "n1", "n2", "n3"))
        self.with_bridges(net, made)
        choice = f"{net.host('n1')}, and not fd00::1"
        done = thole("doctor", "-c", made[1].path, "--node", "1", place=made[1].place)
        self.assertIn(choice, " ".join(done.stdout.split()))
        made.start()
        self.passes_records(made)
        self.assertIn(choice, made[1].said())
        made.wait_healthy()
        self.assert_exit(thole("check", "-c", made[1].path, "--node", "1", place=made[1].place), 0)

    def test_a_node_with_a_bridge_waits_until_it_finds_a_peer(self):
        net = self.hosts(3)
        made = self.named(net)
        self.with_bridges(net, made)
        hosts = pathlib.Path(self.path("n1"))
        whole = hosts.read_text()
        hosts.write_text(self.rows(net, "n1") + "fd00::1 n1.test\n")
        self.assert_exit(thole("start", "-c", made[1].path, "--node", "1", "--name-wait", "0",
                               place=made[1].place), 4)
        made[1].start(waits=False)
        made.wait_said(made[1], "waits up to")
        hosts.write_text(whole)
        made[2].start()
        made[1].wait_serving()

    def test_a_node_keeps_the_address_that_its_peers_use(self):
        """That is the lowest here, although its kernel sends from another one."""
        net = self.hosts(3)
        made = self.named(net)
        served = f"{net.prefix('n1')}::1"
        net.ip("n1", f"address add {served}/128 dev eth0 preferred_lft 0")
        made[1].address = f"[{served}]:7001"
        self.publish(f"{served} n1.test\n" + self.rows(net, "n1", "n2", "n3"))
        for number in 2, 3, 1:  # It hears them.
            made[number].start()
        self.passes_records(made)
        made.wait_healthy()
        without_log = f"{made[1].path}.copy"
        pathlib.Path(without_log).write_text(
            re.sub(r"(?m)^data = .*", "data = none", pathlib.Path(made[1].path).read_text()))
        status = thole("status", "-c", without_log, place=made[1].place)
        self.assertNotIn("outdated", status.stdout + status.stderr)
        self.assert_exit(status, 0)
        for node in made.nodes:
            node.stop()
        made[1].start()  # Only its log knows now.

    def test_a_client_names_the_address_and_family_of_a_silent_host(self):
        net = self.hosts(3)
        made = self.named(net)
        self.publish(self.rows(net, "n1", "n2"))
        done = thole("append", "-c", made.path, "--timeout", "300ms", input="a", place=made.place)
        self.assertIn(f"n1.test:7001 (IPv6 {net.host('n1')})", done.stderr)
        self.assertIn("n3.test:7001 (not found)", done.stderr)
        text = pathlib.Path(made.path).read_text().replace(".test:", f".{'x' * 60}:")
        pathlib.Path(made.path).write_text(text)
        self.publish(self.rows(net, "n1", "n2", "n3").replace(".test", f".{'x' * 60}"))
        done = thole("append", "-c", made.path, "--timeout", "300ms", input="a", place=made.place)
        self.assertRegex(done.stderr, r"\) and 2 more for .*thole start")

    def test_nodes_and_a_client_find_hosts_that_appear_and_move(self):
        net = self.hosts(4)
        made = self.named(net)
        writer = Stream(self, "append", "-c", made.path, "--timeout", WAIT, place=made.place)
        self.publish(self.rows(net, "n1", "n2", "n3"))
        made.start()
        writer.put(b"first")
        made.wait(lambda: len(writer.lines) == 1, "the first record is appended")
        made[3].kill()
        made[3].place, made[3].address = self.with_names(net["n4"]), f"{net.address('n4')}:7001"
        self.publish(self.rows(net, "n1", "n2", "n4"))
        made[3].start()
        made.wait_healthy()
        made.lead(made[3])
        writer.put(b"second")
        self.assertEqual(writer.end(), (0, ""))
        self.assertEqual(made.read("--linearizable"), [b"first", b"second"])

    def test_names_with_both_families_keep_ipv4_also_if_ipv6_is_found_first(self):
        net = self.hosts(3)
        made = self.named(net)
        for number, name in enumerate(["n1", "n2", "n3", "home"], 1):
            net.ip(name, f"address add 250.0.0.{number}/24 dev eth0")
        for node in made.nodes:
            node.address = f"250.0.0.{node.number}:7001"
        ipv4 = [f"250.0.0.{number} n{number}.test\n" for number in (1, 2, 3)]
        self.publish(self.rows(net, "n1", "n2", "n3") + ipv4[0])
        writer = Stream(self, "append", "-c", made.path, "--timeout", WAIT, place=made.place)
        writer.put(b"of a command")
        program = self.enterContext(made.place.popen(
            sys.executable, "-c", APPENDER, made.path, stdout=subprocess.PIPE, cwd=PACKAGE_FOLDER))
        self.addCleanup(program.kill)
        self.assertEqual(program.stdout.readline(), b"open\n")
        made[1].start("--name-wait", WAIT, waits=False)
        made.wait_said(made[1], "both IPv4 and IPv6")
        self.publish(self.rows(net, "n1", "n2", "n3") + "".join(ipv4))
        made[1].wait_serving()
        made[2].start()
        made[3].start()
        self.assertEqual(writer.end(), (0, ""))
        self.assertEqual(program.wait(harness.PATIENCE_S), 0)
        for node in made.nodes:
            sockets = node.place.run("ss", "-6Htuan", text=True, capture_output=True)
            self.assertEqual((sockets.returncode, sockets.stdout), (0, ""))

    def test_a_node_whose_own_name_alone_has_both_families_takes_ipv6(self):
        """As a pod with both, whose service has only IPv6."""
        net = self.hosts(3)
        made = self.named(net)
        net.ip("n1", "address add 10.0.0.1/24 dev eth0")
        self.publish("10.0.0.1 n1.test\n" + self.rows(net, "n1", "n2", "n3"))
        made[1].flags = [*made.flags, "--name-wait", "1s"]
        made.start()
        made.wait_healthy()
        self.assert_restarts_at_once(made[1])

    def test_a_node_that_has_served_over_ipv4_waits_for_no_other_name(self):
        net = self.hosts(3)
        made = self.named(net)
        for node in made.nodes:
            net.ip(f"n{node.number}", f"address add 250.0.0.{node.number}/24 dev eth0")
            node.address = f"250.0.0.{node.number}:7001"
        net.ip("home", "address add 250.0.0.4/24 dev eth0")
        ipv4 = [f"250.0.0.{number} n{number}.test\n" for number in (1, 2, 3)]
        self.publish(self.rows(net, "n1", "n2", "n3") + "".join(ipv4))
        made.start()
        made.wait_healthy()
        self.publish(self.rows(net, "n1") + ipv4[0])
        self.assert_restarts_at_once(made[1])

    def assert_restarts_at_once(self, node):
        node.stop()
        node.start("--name-wait", "2s")
        self.assertNotIn("both IPv4 and IPv6", node.said())


@harness.part("network")
class Reserved(changing.Light):
    def test_nodes_and_clients_on_dpdk_ports_have_addresses_above_240(self):
        network.need()
        net = network.Network(["home", "n1"])
        self.addCleanup(net.close)
        made = changing.Cluster(0, net=net, groups=1)
        self.addCleanup(made.close)
        made.places["240.1.0.1:7001"] = net["n1"]
        made.enlist(made.prepare(made.create(1, "240.1.0.1:7001")))
        made[1].start("--net", "af_packet:eth0", "--idle", "block")
        self.assertEqual(made.append([b"x"], env={
            **os.environ, "THOLE_NET": "af_packet:eth0,address=240.1.0.2"}), [0])


if __name__ == "__main__":
    harness.main()
