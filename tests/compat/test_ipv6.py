"""Nodes and clients of a release and of today work together over IPv6 and IPv4."""
import asyncio
import threading

import harness
import named_keys
import released
from harness import changing, ipv6, thole
from harness.changing import WAIT


class Translator(asyncio.DatagramProtocol):
    """Like NAT64, for the latest client: it passes datagrams between [::1] and 127.0.0.1."""

    def __init__(self, node_port):
        self.node, self.client = ("::ffff:127.0.0.1", node_port), None

    def connection_made(self, transport):
        self.transport = transport

    def datagram_received(self, data, sender):
        if sender[:2] != self.node:
            self.client = sender
        self.transport.sendto(data, self.client if sender[:2] == self.node else self.node)


@released.each_program
class Released(named_keys.Case, ipv6.Case):
    def setUp(self):
        self.old = self.release.build().thole

    def over_ipv4(self, made):
        """A file for nodes on `[::1]` that listen on all addresses."""
        return made.write("ipv4.ini", [
            changing.Node(made, node.number, node.address.replace("[::1]", "127.0.0.1"))
            for node in made.nodes])

    def test_a_client_uses_nodes_with_ipv6_over_ipv4_and_adds_no_member_with_ipv4(self):
        made = self.cluster()
        path = self.over_ipv4(made)
        made.node_keys = "listen = [::]\n"
        made.write_all()
        self.run_all(made)
        self.assert_exit(thole("status", "-c", made.path, program=self.old), 0)
        for offset, node in enumerate(made.nodes):
            made.lead(node)
            self.assertEqual(made.append([b"old"], path=path, program=self.old), [offset])
        made.forget(made.leader())
        self.assertEqual(made.append([b"old"], "--timeout", WAIT, path=path, program=self.old), [3])
        self.assertEqual(made.read("--linearizable", path=path, program=self.old), [b"old"] * 4)
        done = thole("member", "add", "-c", path, "4=127.0.0.1:1", program=self.old)
        self.assert_exit(done, 2, "same family")
        self.assertEqual(list(made.member_addresses()), [1, 2, 3])

    def translate(self, node):
        """Returns the IPv6 address at which the node is reached."""
        port = harness.free_ports(1)[0]
        loop = asyncio.new_event_loop()
        transport, _ = loop.run_until_complete(loop.create_datagram_endpoint(
            lambda: Translator(int(node.address.split(":")[1])), ("::", port)))
        thread = threading.Thread(target=loop.run_forever)
        thread.start()
        self.addCleanup(loop.close)
        self.addCleanup(thread.join)
        self.addCleanup(loop.call_soon_threadsafe, loop.stop)
        self.addCleanup(loop.call_soon_threadsafe, transport.close)
        return f"[::1]:{port}"

    def test_a_new_client_reaches_a_released_node_through_a_translation_from_ipv6(self):
        made = self.cluster(0)
        made.enlist(made.create(1, f"127.0.0.1:{harness.free_ports(1)[0]}"))
        made[1].program = self.old
        made.write_all()
        self.run_all(made)
        path = made.write("ipv6.ini", [changing.Node(made, 1, self.translate(made[1]))])
        self.assertEqual(made.append([b"x"], path=path), [0])
        self.assertEqual(made.read("--linearizable", path=path), [b"x"])
        self.assert_exit(thole("member", "list", "-c", path), 0)
        self.assert_exit(thole("status", "-c", path), 0)

    def test_a_mixed_cluster_changes_its_family_by_its_files(self):
        made = self.cluster(0)
        for number, port in enumerate(harness.free_ports(3), 1):
            made.enlist(made.create(number, f"127.0.0.1:{port}"))
            made[number].program = self.old if number < 3 else None
        made.write_all()
        self.run_all(made)
        for offset, node in enumerate(made.nodes):
            made.lead(node)
            self.assert_exit(made.member("add", "4=[::1]:1"), 2, "same family")
            self.assertEqual(made.append([b"x"]), [offset])
        for old, new in ("127.0.0.1", "[::1]"), ("[::1]", "127.0.0.1"):
            made.stop()
            for node in made.nodes:
                node.address = node.address.replace(old, new)
            made.write_all()
            made.start()
            made.wait(lambda: made.member_addresses() == {one.number: one.address
                                                          for one in made.nodes},
                      "the log has the new addresses")
            self.assertEqual(made.read("--linearizable"), [b"x"] * 3)


if __name__ == "__main__":
    harness.main()
