"""Nodes on cards as servers and clouds have them."""
import json
import os

import harness
from harness import thole
from harness.card import Card, open_queue
from harness.ethernet import EthernetCase


class Queues(EthernetCase):
    def card(self, host, *arguments):
        card = Card(self.net, host, *arguments)
        self.addCleanup(card.close)
        return card

    def test_nodes_find_each_other_although_arp_misses_their_queues(self):
        made = self.rigged(["n1", "n2", "home"], groups=2)
        for node, vlan, option in (made[1], 0, ""), (made[2], 7, ",vlan=7"):
            self.card(f"n{node.number}", 4, {7001: 1, 7101: 2}, vlan)
            node.start("--idle", "block", "--net", "af_xdp:card,q=1" + option)
            self.assertNotIn("generic", node.said())
        made.wait_healthy()

    def test_a_taken_address_is_refused_although_arp_misses_the_queue(self):
        made = self.rigged(["n1", "home"])
        self.card("n1", 2, {7001: 1})
        self.ip("home", "address", "add", self.net.address("n1"), "dev", "eth0")
        self.start_refused(made, "af_xdp:card,q=1", "is taken")

    def test_every_packet_for_a_paused_node_is_received_or_counted_as_lost(self):
        made = self.rigged(["n1", "home"])
        card = self.card("n1", 1, {})
        made[1].start("--idle", "block", "--net", "af_xdp:card")
        made.wait_healthy()
        made[1].pause()
        for _ in range(5000):
            card.receive(card.last_datagram[:42].ljust(len(card.last_datagram), b"\0"))
        made[1].resume()

        def counted():
            done = thole("net", "stat", "--json", "-c", made.path, place=made.place)
            counters = json.loads(done.stdout)["nodes"][0]["drops"] or {}
            return sum(counters.get(f"port.rx_{name}", 0) for name in ["unwanted", "no_buffer"])
        made.wait(lambda: counted() >= 5000, "all packets are counted")

    def test_a_node_reports_added_queues_and_their_removal(self):
        made = self.rigged(["n1", "home"])
        self.card("n1", 1, {})
        # Before Linux 6.8, only the /sys of its namespace counts the queues of a tap.
        made[1].place = harness.Place([*made[1].place.prefix, *harness.OWN_MOUNTS, "sh", "-ec",
                                       'mount -t sysfs sysfs /sys; exec "$@"', "sh"])
        made[1].start("--idle", "block", "--net", "af_xdp:card")
        added = open_queue(self.net.namespaces["n1"], "card")
        made.wait(lambda: "ethtool -L" in made[1].said(), "it reports the queue")
        os.close(added)
        made.wait(lambda: "all queues" in made[1].said(), "it reports the removal")
        self.append(made, ["x"])


if __name__ == "__main__":
    harness.main()
