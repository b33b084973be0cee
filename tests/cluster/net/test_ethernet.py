"""Nodes on Ethernet ports of their own: `thole start --net af_packet:IF` and its like, in
namespaces on a bridge, with clients that are plain kernel sockets."""
import json
import os
import re
import shutil
import subprocess
import tempfile

import harness
from harness import NOBODY, cluster, thole
from harness.cluster import Case
from harness.ethernet import LINES, EthernetCase

NODES = ["n1", "n2", "n3"]
FOREIGN_PROGRAM = "/usr/lib/x86_64-linux-gnu/bpf/xsk_def_xdp_prog.o"  # Of libxdp1.


def port_counters(node):
    """Those that are not 0, as the stopped node has printed them."""
    words = node.said().split("port counted:")[1]
    return {name: int(value) for name, value in re.findall(r"(\w+) (\d+)", words)}


class Serve(EthernetCase):
    def serve(self, spec, *more):
        """Three nodes, a kernel's client: append, kill, restart, stop."""
        made = self.rigged()
        before = {name: self.link(name) for name in NODES}
        for node in made.nodes:
            node.start("--net", spec, *more)
            self.assertIn(f"port {spec} driver net_{spec.split(':')[0]} ", node.said())
        found = made.wait_healthy()
        for node in made.nodes:
            self.ping(made, node)
        self.assertEqual(self.append(made, LINES), list(range(len(LINES))))
        self.assertEqual(self.read(made), LINES)
        for _ in range(2):
            old = made[found["leader"]]
            old.kill()
            self.append(made, ["while it is away"])
            old.start("--net", spec, *more)
            found = made.wait_healthy()
        self.assertEqual(self.read(made), LINES + ["while it is away"] * 2)
        for node in made.nodes:
            self.ping(made, node)
        self.assertEqual([node.stop() for node in made.nodes], [0, 0, 0])
        for node in made.nodes:
            counted = port_counters(node)
            self.assertEqual(counted["rx_echoes"] % 2, 0)
            self.assertNotIn("rx_checksum", counted)
            self.assertNotIn("rx_arp_conflicts", counted)
        self.assertEqual({name: self.link(name) for name in NODES}, before)

    @harness.part("network")
    def test_af_packet(self):
        self.serve("af_packet:eth0")

    @harness.part("network")
    def test_af_packet_that_blocks_when_idle(self):
        self.serve("af_packet:eth0", "--idle", "block")

    def test_af_xdp(self):
        self.serve("af_xdp:eth0")

    @harness.part("network")
    def test_af_xdp_that_blocks_when_idle(self):
        self.serve("af_xdp:eth0", "--idle", "block")

    def test_ports_of_different_kinds_are_one_cluster(self):
        made = self.rigged(kernel=["n3"])
        for node, spec in zip(made.nodes, ["af_packet:eth0", "af_xdp:eth0", "udp"]):
            node.start("--net", spec)
        made.wait_healthy()
        self.append(made, LINES)
        for node in made.nodes:
            self.ping(made, node)
            done = thole("read", "-c", made.path, "--node", str(node.number), place=made.place)
            self.assert_exit(done, 0)

    @harness.part("network")
    def test_joined_frames_that_a_veth_does_not_split_are_repeated_singly(self):
        made = self.rigged(kernel=["n3"], size="32MiB", raft=cluster.STEADY)
        for name in NODES:
            done = self.net.switch.run("ip", "link", "set", name, "gso_max_segs", "64")
            self.assertEqual(done.returncode, 0)
        for node, spec in zip(made.nodes, ["af_packet:eth0", "af_xdp:eth0", "udp"]):
            node.start("--net", spec)
        made.wait_healthy()
        lines = [letter * 50000 for letter in "abcdefghijklmnopqrst"]
        for leader in (3, 1, 2):  # First the leader's runs are lost, then those of the client.
            thole("leader", "transfer", str(leader), "-c", made.path, place=made.place)
            made.wait_status(lambda found, wanted=leader: found["leader"] == wanted,
                             f"node {leader} leads")
            self.append(made, lines)
            made.wait_healthy()
        self.assertEqual(self.read(made), lines * 3)
        self.assertEqual([node.stop() for node in made.nodes], [0, 0, 0])
        af_packet, _, udp = (port_counters(node) for node in made.nodes)
        self.assertGreater(udp["rx_joined"], 0)
        self.assertGreater(udp["tx_join_pauses"], 0)
        # Each record is two runs from the leader and two from the client, unless they pause.
        self.assertIn(af_packet["rx_short"], range(1, 3 * len(lines)))

    @harness.part("network")
    def test_a_tap_is_a_link_to_the_kernel_beside_it(self):
        for spec in ["tap:thole0", "vdev:net_tap7,iface=thole0"]:
            made = self.rigged(["n1", "home"])
            made[1].start("--net", spec)
            self.ip("n1", "link", "set", "thole0", "addrgenmode", "none", "up")
            self.ip("n1", "address", "add", "10.77.0.100/24", "dev", "thole0")
            made.place = made[1].place
            made.wait_healthy()
            self.ping(made, made[1])
            self.append(made, LINES)
            self.assertEqual(self.read(made), LINES)
            self.assertEqual(made[1].stop(), 0)
            self.assertNotIn("thole0", self.ip("n1", "link", "show"))

    @harness.part("network")
    def test_an_idle_node_that_blocks_sleeps(self):
        for spec in ["af_packet:eth0", "af_xdp:eth0"]:
            made = self.rigged(["n1", "home"])
            made[1].start("--net", spec, "--idle", "block")
            made.wait_healthy()
            self.append(made, LINES)
            made[1].wait_asleep()
            self.assertEqual(made[1].stop(), 0)


USER_NAMESPACE = """
ip link add br0 type bridge
ip link set br0 up
ip address add 10.0.0.100/24 dev br0
for n in 1 2 3; do
    ip link add p$n type veth peer name b$n
    ip link set b$n master br0 up
    ip link set p$n up
    "$THOLE" format -c cluster.ini --node $n
    # Two of them may come to the same number of DPDK's packet sockets: it is made of process ids.
    (for start in 1 2 3 4 5; do
        code=0
        setpriv --pdeathsig TERM "$THOLE" start -c cluster.ini --node $n --net af_packet:p$n ||
            code=$?
        [ $code -eq 3 ] || exit $code
     done) & pids="$pids $!"
done
trap 'kill $pids' EXIT
printf 'one\\ntwo\\n' | "$THOLE" append -c cluster.ini
"$THOLE" read -c cluster.ini --linearizable
"""


# Takes the numbers of packet sockets that DPDK will make of the processes to come, then starts one.
FANOUT = """
import os, socket, struct, subprocess, sys
for words in ["link add p1 type veth peer name b1", "link set p1 up", "link set b1 up"]:
    subprocess.run(["ip", *words.split()], check=True)
flags = 0x8000 | 0x1000  # PACKET_FANOUT_FLAG_DEFRAG and _ROLLOVER, by hash.
taken = []
for pid in range(os.getpid() + 1, os.getpid() + 200):
    taken.append(socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)))
    taken[-1].bind(("b1", 0))
    number = (pid ^ socket.if_nametoindex("p1")) & 0xffff
    taken[-1].setsockopt(263, 18, struct.pack("I", flags << 16 | number))
sys.exit(subprocess.run([sys.argv[1], "floor", "net", "--serve", "--net", "af_packet:p1",
                         "--address", "10.0.0.1:7001"], timeout=60).returncode)
"""


def readdress(made, net):
    """Give the nodes addresses of a net that no kernel here has."""
    with open(made.path, encoding="ascii") as file:
        text = file.read()
    for node in made.nodes:
        address = f"{net}.{node.number}:7001"
        text = text.replace(node.address, address)
        node.address = address
    with open(made.path, "w", encoding="ascii") as file:
        file.write(text)


class Unprivileged(Case):
    def test_any_driver_of_dpdk_is_a_port(self):
        # Two nodes on the two ends of a shared-memory link: no kernel carries their frames.
        made = self.cluster(2, size="8MiB", raft=cluster.HASTY)
        readdress(made, "127.255.77")
        made.format()
        with tempfile.TemporaryDirectory() as folder:
            made[1].start("--net", f"vdev:net_vhost0,iface={folder}/v")
            made[2].start("--net", f"vdev:net_virtio_user0,path={folder}/v")
            for node in made.nodes:
                made.wait(lambda: self.knows_a_commit(node), f"node {node.number} knows a commit")
            self.assertEqual([node.stop() for node in made.nodes], [0, 0])
        self.assertGreater(min(self.entries(node) for node in made.nodes), 0)

    def knows_a_commit(self, node):
        """No command reaches the node, so its superblock has to tell."""
        copy = shutil.copytree(node.data, node.data + ".copy", dirs_exist_ok=True)
        return re.search(r'"bootstrapped": ?true', thole("log", "ls", "--json", copy).stdout)

    def entries(self, node):
        done = thole("log", "verify", node.data, "--json")
        return json.loads(done.stdout)["entries"] if done.returncode == 0 else 0

    def test_a_number_of_packet_sockets_that_another_has_is_told_so(self):
        within = ["unshare", "-Urn", "--pid", "--fork", "--mount-proc"]
        if subprocess.run([*within, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("no user namespace here")
        done = subprocess.run([*within, "python3", "-c", FANOUT, harness.THOLE], text=True,
                              check=False, capture_output=True)
        self.assert_exit(done, 3, "has the same number. Start again")

    def test_three_nodes_serve_in_a_user_namespace_without_any_privilege(self):
        harness.need_io_uring()
        made = self.cluster(size="8MiB")
        readdress(made, "10.0.0")
        harness.need_bridge()
        plain = harness.PLAIN_USER
        if plain:
            made.give_to_nobody()
        done = subprocess.run([*plain, "unshare", "-Urn", "sh", "-ec", USER_NAMESPACE],
                              cwd=made.folder, env={**os.environ, "THOLE": harness.THOLE},
                              text=True, timeout=120, check=False, capture_output=True)
        self.assert_exit(done, 0)
        self.assertEqual(done.stdout.split(), ["0", "1", "one", "two"])


@harness.part("network")
class Change(EthernetCase):
    def test_a_node_that_comes_back_with_another_mac_is_followed(self):
        for spec in ["af_packet:eth0", "af_xdp:eth0"]:
            made = self.rigged()
            for node in made.nodes:
                node.start("--net", spec)
            made.wait_healthy()
            pids = [made[1].process.pid, made[3].process.pid]
            made[2].kill()
            self.ip("n2", "link", "set", "dev", "eth0", "address", "02:00:00:00:00:77")
            made[2].start("--net", spec)
            made.wait_healthy()
            self.ping(made, made[2])
            self.append(made, LINES)
            self.assertEqual([made[1].process.pid, made[3].process.pid], pids)
            self.assertIsNone(made[1].process.poll())

    def test_a_node_that_was_cut_off_comes_back(self):
        made = self.rigged()
        for node in made.nodes:
            node.start("--net", "af_packet:eth0")
        old = made.wait_healthy()["leader"]
        self.net.isolate([f"n{old}"])
        made.wait_other_leader(old)
        self.append(made, LINES)
        self.net.heal()
        made.wait_healthy()
        self.assertEqual(self.read(made), LINES)

    def test_a_link_that_goes_down_and_up_is_one_outage(self):
        for spec in ["af_packet:eth0", "af_xdp:eth0"]:
            made = self.rigged()
            for node in made.nodes:
                node.start("--net", spec)
            old = made.wait_healthy()["leader"]
            self.ip(f"n{old}", "link", "set", "eth0", "down")
            made.wait_other_leader(old)
            self.ip(f"n{old}", "link", "set", "eth0", "up")
            made.wait_healthy()


@harness.part("network")
class Manners(EthernetCase):
    def test_a_killed_node_leaves_no_program_and_anothers_is_not_replaced(self):
        made = self.rigged(["n1", "home"])
        before = self.link("n1")
        made[1].start("--net", "af_xdp:eth0")
        self.assertIn("prog/xdp", self.link("n1"))
        self.start_refused_meanwhile(made)
        made[1].kill()
        self.assertEqual(self.link("n1"), before)
        made[1].start("--net", "af_xdp:eth0")
        made.wait_healthy()
        self.assertEqual(made[1].stop(), 0)
        self.assertEqual(self.link("n1"), before)
        done = self.net["n1"].run("ip", "link", "set", "dev", "eth0", "xdp", "obj",
                                  FOREIGN_PROGRAM, "sec", "xdp", capture_output=True)
        if done.returncode != 0:
            self.skipTest("`ip` attaches no XDP program here")
        anothers = self.link("n1")
        self.start_refused(made, "af_xdp:eth0", "ip link set dev eth0 xdp off", "xsk_def_prog")
        self.assertEqual(self.link("n1"), anothers)

    def start_refused_meanwhile(self, made):
        """A second process on the same interface; another node, so that no lock is in its way."""
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        path = made.path + ".second"
        text = text.replace("durability = dsync", "durability = memory")
        with open(path, "w", encoding="ascii") as file:
            file.write(text.replace(made[1].address, "10.77.0.200:7001"))
        done = thole("start", "-c", path, "--node", "1", "--net", "af_xdp:eth0",
                     place=made[1].place)
        self.assert_exit(done, 3, f"process {made[1].process.pid} uses AF_XDP")

    def test_what_the_kernel_uses_is_refused(self):
        made = self.rigged(["n1", "home"], kernel=["n1"], durability="memory")
        before = self.link("n1")
        address = made[1].address.split(":")[0]
        self.start_refused(made, "af_packet:eth0", f"ip address del {address}")
        self.start_refused(made, "af_xdp:eth0,vlan=7", f"ip address del {address}")
        self.ip("n1", "address", "flush", "dev", "eth0")
        self.ip("n1", "route", "add", "default", "dev", "eth0")
        self.start_refused(made, "af_packet:eth0", "default route", "af_packet:eth0,force")
        self.ip("n1", "link", "set", "eth0", "down")
        self.start_refused(made, "af_packet:eth0", "ip link set dev eth0 up")
        self.ip("n1", "link", "set", "eth0", "up")
        self.start_refused(made, "tap:eth0", "already")
        self.start_refused(made, "pci:0000:7f:1f.7", "dpdk-devbind.py --status")
        self.start_refused(made, "vdev:net_nothing0", "DPDK said")
        self.start_refused(made, "af_packet:nowhere", "thole net ls")
        self.start_refused(made, "af_xdp:eth0,mtu=9000,force", "mtu 9000")
        self.assertEqual(self.link("n1"), before)

    def test_af_xdp_refuses_several_queues_and_serves_everyone_after_its_remedy(self):
        made = self.rigged(["n1", "home"], durability="memory")
        # The hosts' own interfaces may have room for fewer queues.
        self.ip("n1", "link", "add", "wide", "numrxqueues", "4", "numtxqueues", "4", "type", "veth",
                "peer", "name", "far", "numrxqueues", "4", "numtxqueues", "4")
        self.ip("n1", "link", "add", "bridge", "type", "bridge")
        for name in ["far", "eth0"]:
            self.ip("n1", "link", "set", "dev", name, "master", "bridge")
        for name in ["bridge", "far", "wide"]:
            self.ip("n1", "link", "set", "dev", name, "up")
        self.start_refused(made, "af_xdp:wide", "4 queues", "ethtool -L wide rx 1 tx 1")
        self.start_refused(made, "af_xdp:wide,q=4", "no queue 4")
        self.assertEqual(self.errors(made, "af_xdp:wide"), {"queues": "ethtool -L wide rx 1 tx 1"})
        for command in ["ethtool -L far tx 1", "ethtool -L wide rx 1 tx 1"]:
            self.assert_exit(made[1].place.run(*command.split(), text=True, capture_output=True), 0)
        made[1].start("--net", "af_xdp:wide")
        made.wait_healthy()
        self.assertEqual([self.append(made, ["a"])[0] for _ in range(16)], list(range(16)))

    def test_doctor_and_net_say_beforehand_what_a_start_would_refuse(self):
        made = self.rigged(["n1", "home"], kernel=["n1"], durability="memory")
        made.give_to_nobody()
        self.told(made, "af_packet:eth0", "node's address", knows_address=False)
        self.assertEqual(self.errors(made, "af_xdp:eth0"), {})
        self.ip("n1", "address", "flush", "dev", "eth0")
        for spec in ["af_packet:eth0", "af_xdp:eth0"]:
            self.assertEqual(self.errors(made, spec), {})
            self.assertTrue(self.port_of(made, spec)["usable"])
        self.told(made, "af_packet:eth0,mtu=9000", "MTU", knows_address=False)
        self.told(made, "af_packet:eth0", "capabilities", prefix=NOBODY)
        self.told(made, "af_xdp:eth0", "capabilities", prefix=NOBODY)
        self.told(made, "tap:eth0", "device of the port", knows_address=False)
        self.told(made, "vdev:net_nothing0", "driver of the port", knows_address=False)
        self.told(made, "af_packet:nowhere", "interface", knows_address=False)
        self.ip("n1", "route", "add", "default", "dev", "eth0")
        self.told(made, "af_packet:eth0", "interface in use")
        self.ip("n1", "link", "add", "above", "link", "eth0", "up", "type", "macvlan")
        self.told(made, "af_xdp:above,vlan=7", "kind of interface", knows_address=False)
        self.told(made, "af_xdp:above,q=1", "queues", knows_address=False)
        self.told(made, "af_xdp:eth0", "capabilities", prefix=["unshare", "-Ur"])
        self.ip("n1", "link", "set", "eth0", "mtu", "600")
        self.told(made, "af_xdp:eth0", "MTU")
        self.ip("n1", "link", "set", "eth0", "down")
        self.told(made, "af_packet:eth0", "interface")

    def test_doctor_and_net_know_whose_an_xdp_program_is(self):
        made = self.rigged(["n1", "home"])
        made[1].start("--net", "af_xdp:eth0")
        port = self.port_of(made, "af_xdp:eth0")
        self.assertIn("macvlan", port["against"][0]["fix"])
        self.assertEqual(self.shown(made)["xdp"]["process"], made[1].process.pid)
        self.assertEqual(self.shown(made)["xdp"]["program"], "ours")
        self.assertEqual(self.shown(made, prefix=NOBODY)["xdp"]["program"], "unknown")
        made[1].kill()
        self.assertEqual(self.shown(made)["xdp"]["program"], "none")
        self.assertIsNone(self.shown(made)["xdp"]["process"])
        self.assertEqual(self.errors(made, "af_xdp:eth0"), {})
        made[1].start("--net", "af_xdp:eth0")
        self.assertEqual(made[1].stop(), 0)
        done = self.net["n1"].run("ip", "link", "set", "dev", "eth0", "xdp", "obj",
                                  FOREIGN_PROGRAM, "sec", "xdp", capture_output=True)
        if done.returncode != 0:
            self.skipTest("`ip` attaches no XDP program here")
        self.assertEqual(self.shown(made)["xdp"]["program"], "foreign")
        self.told(made, "af_xdp:eth0", "XDP program")

    def json_of(self, made, *words, prefix=(), codes=(0,)):
        """What the program says in JSON on the node's host."""
        done = made[1].place.run(*prefix, harness.THOLE, *words, "--json", text=True,
                                 capture_output=True)
        self.assertIn(done.returncode, codes, done.stderr)
        return json.loads(done.stdout)

    def shown(self, made, prefix=()):
        return self.json_of(made, "net", "show", "eth0", prefix=prefix)

    def port_of(self, made, spec, prefix=()):
        return [port for port in self.shown(made, prefix)["ports"] if port["spec"] == spec][0]

    def errors(self, made, spec, prefix=()):
        """The rows of doctor that are errors: condition and fix."""
        found = self.json_of(made, "doctor", "-c", made.path, "--node", "1", "--net", spec,
                             prefix=prefix, codes=(0, 1))
        return {row["condition"]: row["fix"] for row in found["rows"]
                if row["severity"] == "error"}

    def told(self, made, spec, condition, prefix=(), knows_address=True):
        """What start refuses, doctor has as an error, and `net show` too where it can know."""
        before = self.link("n1")
        errors = self.errors(made, spec, prefix)
        self.assertIn(condition, errors)
        fix = errors[condition]
        self.assertNotEqual(fix, "")
        if condition == "driver of the port":  # There it is DPDK's own refusal.
            self.start_refused(made, spec, prefix=prefix)
        else:
            self.start_refused(made, spec, f"`{fix}`", prefix=prefix)
        if knows_address:
            against = self.port_of(made, spec, prefix)["against"]
            self.assertIn(fix, [one["fix"] for one in against])
        self.assertEqual(self.link("n1"), before)

    def test_missing_rights_are_named(self):
        made = self.rigged(["n1", "home"], durability="memory")
        made.give_to_nobody()
        self.start_refused(made, "af_packet:eth0", "CAP_NET_RAW", "unshare -Urn", prefix=NOBODY)
        self.start_refused(made, "af_xdp:eth0", "CAP_NET_RAW", prefix=NOBODY)
        self.start_refused(made, "tap:thole0", "CAP_NET_ADMIN", prefix=NOBODY)

    def test_two_rights_are_enough_for_af_packet(self):
        self.serve_with("af_packet:eth0", "+net_raw,+net_admin")

    def test_the_rights_of_the_service_are_enough_for_af_xdp(self):
        # The last one stands for LimitMEMLOCK=.
        self.serve_with("af_xdp:eth0", "+net_raw,+net_admin,+bpf,+sys_admin,+ipc_lock")

    def serve_with(self, spec, rights):
        made = self.rigged(["n1", "home"], durability="memory")
        made.give_to_nobody()
        place = made[1].place
        made[1].place = harness.Place(
            [*place.prefix, "setpriv", "--reuid", "65534", "--regid", "65534", "--clear-groups",
             "--inh-caps", f"-all,{rights}", "--ambient-caps", f"-all,{rights}",
             "--bounding-set", f"-all,{rights}", "--"])
        made[1].start("--net", spec)
        made.wait_healthy()
        self.append(made, LINES)
        self.assertEqual(made[1].stop(), 0)

    def test_an_address_that_another_host_has_is_refused(self):
        made = self.rigged(["n1", "home"], durability="memory")
        self.ip("home", "address", "add", made[1].address.split(":")[0] + "/32", "dev", "eth0")
        for spec in ["af_packet:eth0", "af_xdp:eth0"]:
            before = self.link("n1")
            self.start_refused(made, spec, "is taken")
            self.assertEqual(self.link("n1"), before)

    def test_eal_has_its_arguments_verbatim(self):
        made = self.rigged(["n1", "home"])
        made[1].start("--net", "af_packet:eth0", "--", "-m", "128")
        made.wait_healthy()
        self.assertEqual(made[1].stop(), 0)
        done = thole("start", "-c", made.path, "--node", "1", "--net", "af_packet:eth0", "--",
                     "--no-such-option", place=made[1].place)
        self.assert_exit(done, 2, "no-such-option")
        self.assertNotIn("EAL: Detected", made[1].said())
        made[1].start("--net", "af_packet:eth0", "--", "--log-level=info", "--no-pci")
        made.wait_healthy()
        self.assertIn("EAL: Detected", made[1].said())


if __name__ == "__main__":
    harness.main()
