"""Nodes that listen on another address than the one that others use: on machines with several
addresses, behind NATs, and behind published ports."""
import copy
import json
import pathlib
import shutil
from unittest import mock

import harness
from harness import changing, cluster, nat, network, thole
from harness.changing import WAIT
from harness.records import run

LARGE = [b"%d " % number + b"x" * 5000 for number in range(20)]


class Case(changing.Light):
    def start(self, made):
        made.format()
        made.start()
        made.wait_healthy()

    def assert_no_finding(self, made, path=None):
        done = made.command("check", "--wait", WAIT, path=path)
        self.assert_exit(done, 0)
        self.assertNotIn("warning", done.stdout + done.stderr)

    def assert_carries_records(self, made, path=None):
        for group in made.groups:
            own = group.path_for(path or made.path)
            first = made.append(LARGE, path=own)[0]
            for node in made.nodes:
                found = made.read("--linearizable", "--from", first, "--node", node.number,
                                  path=own)
                self.assertEqual(found, LARGE)

    def file_with(self, made, address_of):
        """A client's file with other addresses for the nodes."""
        nodes = [copy.copy(node) for node in made.nodes]
        for node in nodes:
            node.address = address_of(node)
        return made.write("client.ini", nodes)


@harness.part("commands")
class Commands(Case):
    def test_commands_tell_listen_from_address(self):
        made = self.cluster(1)
        node = made[1]
        listen, node.address = node.address, "127.0.0.9:7001"
        made.node_keys = f"listen = {listen}\n"
        made.write_all()
        shown, = json.loads(made.command("config", "--json").stdout)["nodes"]
        self.assertEqual((shown["address"], shown["listen"]), (node.address, listen))
        self.assertIn(f"\nlisten = {listen}", made.command("config", "--group", 0).stdout)
        self.assert_exit(made.member("move", f"1={listen}"), 2, node.argument)
        node.format()
        node.start()
        self.assertIn(f"UDP {listen}", made.command("doctor", "--node", 1, "--json").stdout)
        self.assertEqual(made.member_addresses(self.file_with(made, lambda _: listen)),
                         {1: node.address})


@harness.part("network")
class OtherSourcePort(cluster.Light):
    def test_a_node_whose_replies_leave_from_another_port_follows_and_leads(self):
        network.need()
        harness.need_programs("nft")
        net = network.Network(["home", "n1", "n2", "n3"])
        self.addCleanup(net.close)
        made, _ = self.healthy(net=net)
        for port in (1024, 1025):
            made[3].stop()
            nat.shell(net["n3"], f"""nft 'flush ruleset; table ip ports {{
                chain outbound {{
                    type filter hook output priority filter
                    udp sport 7001 udp sport set {port}
                }}
                chain inbound {{
                    type filter hook prerouting priority raw
                    udp dport {port} udp dport set 7001
                }}
            }}'""")
            made[3].start()
            for words in (["check", "--wait", WAIT], ["leader", "transfer", "3"], ["append"]):
                self.assert_exit(thole(*words, "-c", made.path, place=made.place, input="a\n"), 0)


@harness.part("network")
class SeveralAddresses(Case):
    """Each machine has three addresses. Its node advertises the second, and a client uses the
    third. The kernel would send from the first."""

    def cluster(self, **more):
        network.need()
        net = network.Network(["home", "n1", "n2", "n3", "n4"])
        self.addCleanup(net.close)
        made = super().cluster(0, net=net, groups=2, **more)
        made.node_keys = "listen = 0.0.0.0\n"
        made.nodes = [self.create(made, number) for number in (1, 2, 3)]
        made.write_all()
        return made

    def create(self, made, number):
        node = made.create(number)
        node.address = f"10.77.0.1{number}1:7001"
        nat.shell(node.place, f"ip address add 10.77.0.1{number}1/24 dev eth0;"
                              f"ip address add 10.77.0.1{number}2/24 dev eth0")
        return node

    def client_file(self, made):
        return self.file_with(made, lambda node: f"10.77.0.1{node.number}2:7001")

    def test_peers_without_keys_hear_the_advertised_address(self):
        made = self.serving(keys=None)
        for node in made.nodes:
            made.lead(node)
            self.assert_carries_records(made)
        self.assert_no_finding(made)

    def test_a_client_with_a_key_hears_the_address_that_it_uses(self):
        made = self.serving()
        self.assert_carries_records(made, self.client_file(made))

    def test_commands_work_without_a_route_to_the_advertised_addresses(self):
        made = self.serving()
        for number in (1, 2, 3, 4):
            nat.shell(made.place, f"ip route add blackhole 10.77.0.1{number}1")
        path = self.client_file(made)
        self.assert_no_finding(made, path)
        made[3].kill()
        done = made.command("check", path=path)
        self.assert_exit(done, 1)
        self.assertNotRegex(done.stdout + done.stderr, r"10\.77\.0\.1\d1|outdated")

        new = made.prepare(self.create(made, 4))
        new.start()
        made.nodes[2] = new
        path = self.client_file(made)
        self.assert_exit(made.member("replace", 3, new.argument, "--wait", WAIT, path=path), 0)
        self.assert_carries_records(made, path)
        self.assert_no_finding(made, path)


@harness.part("network")
class BehindNats(Case):
    def cluster(self, *arguments, **more):
        made = nat.Cluster(*arguments, **more)
        self.addCleanup(made.close)
        return made

    def forget_mappings(self, made):
        for router in made.nats.values():
            router.forget()

    def assert_only_advertised(self, made):
        """Also for a client that learns the other nodes from one."""
        path = made.write("one.ini", made.nodes[:1])
        wanted = {node.number: node.address for node in made.nodes}
        self.assertEqual(made.member_addresses(path), wanted)
        status = json.loads(made.command("status", "--json", "--group", 0, path=path).stdout)
        self.assertCountEqual([node["address"] for node in status["nodes"]], wanted.values())

    def test_five_nodes_hand_over_in_one_term_also_after_their_ports_change(self):
        made = self.serving(5, listen=nat.PRIVATE)
        for node in made.followers()[:2]:
            node.kill()  # The other followers then have no session with it.
            node.start()
            term = made.wait_healthy()["nodes"][0]["term"]
            self.forget_mappings(made)
            self.assert_exit(made.command("leader", "transfer", node.number), 0)
            self.assert_carries_records(made)
            self.assertEqual(made.wait_healthy()["nodes"][0]["term"], term + 1)
        self.assert_no_finding(made)
        self.assert_only_advertised(made)
        self.assertNotIn(nat.PRIVATE.encode(), pathlib.Path(made[1].data, "log").read_bytes())

    def test_a_dpdk_port_listens_on_its_private_address(self):
        made = self.cluster(listen=nat.PRIVATE, groups=2)
        nat.shell(made[1].place, "ip address flush dev eth0")
        made[1].flags = [*made.flags, "--net", f"af_packet:eth0,gateway={nat.GATEWAY}/24"]
        self.start(made)
        made.lead(made[1])
        self.forget_mappings(made)
        self.assert_carries_records(made)
        self.assert_only_advertised(made)

    def test_a_copied_disk_with_the_same_address_keys_and_nat_is_no_member(self):
        made = self.serving()
        made.lead(made[1])
        made.append([b"first"])
        other, original = made[2], made[3]
        original.stop()
        stray = made.create(3, original.address)
        stray.data = shutil.copytree(original.data, original.data + "-copy")
        with mock.patch.object(made, "node_keys", "listen = 0.0.0.0:9002\n"):
            stray.cluster.path = made.write("stray.ini", [made[1], other, stray])
        stray.said_path += "-copy"
        stray.start()
        made.wait(lambda: "node 3 sends from" in made.status()["notes"], "the copy is reported")
        path = made.write("bed.ini", [made.create(3, f"{nat.PRIVATE}:9002")])
        done = run("append", "-c", path, "--timeout", "3s", stdin=b"x\n", place=stray.place)
        self.assertEqual((done.returncode, made.read("--linearizable")), (4, [b"first"]),
                         done.stderr)
        other.kill()
        done = run("append", "-c", made.path, "--timeout", "6s", stdin=b"x\n", place=made.place)
        self.assertEqual((done.returncode, done.stdout), (4, b""), done.stderr)

        original.start()  # The copy does not divert the frames for it.
        made.append([b"second"])
        stray.stop()
        log = pathlib.Path(stray.data, "log").read_bytes()
        self.assertEqual((b"first" in log, b"second" in log), (True, False))

    def test_nothing_is_lost_in_kills_and_a_replacement_on_paths_of_1400_bytes(self):
        rng = harness.rng(self)
        made = self.serving(mtu=1400, groups=2, storage={"size": "128MiB", "segment": "1MiB"})
        traffic = changing.Traffic(self, made, rng, filler_bytes=3000)
        traffic.wait_progress()
        for choose in (made.leader, lambda: rng.choice(made.followers()), made.leader):
            victim = choose()
            victim.kill()
            traffic.wait_progress()
            victim.start()
            self.forget_mappings(made)
            traffic.wait_progress()

        old = made.leader()
        made.forget(old)
        new = made.launch(4)
        self.assert_exit(made.member("replace", old.number, new.argument, "--wait", WAIT), 0)
        made.enlist(new)
        made.lead(new)
        victim = rng.choice(made.followers())
        victim.kill()  # Every commit now needs the new node.
        traffic.wait_progress()
        victim.start()
        self.assert_voters(made)
        self.assert_only_advertised(made)
        self.assert_exit(made.command("check", "--wait", WAIT), 0)
        traffic.finish()
        for router in made.nats.values():
            self.assertGreater(router.dropped_count(), 0)


if __name__ == "__main__":
    harness.main()
