"""Nodes on NICs as servers and clouds have them."""
import json
import os
from pathlib import Path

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
        made.append(["x"], "--timeout", "30s")


class Modes(EthernetCase):
    def modes(self, made, spec):
        """What doctor expects, and what the result of a benchmark says."""
        done = thole("doctor", "-c", made.path, "--net", spec, "--json", place=made[1].place)
        rows = {row["condition"]: row["current"] for row in self.object_of(done)["rows"]}
        made[1].start("--net", spec)
        made.append(["x" * 100_000], "--timeout", "30s")
        done = thole("bench", "run", "-c", made.path, "--force", "--json", "--no-floor",
                     "--rate", "100",
                     "--warmup", "0s", "--duration", "100ms", place=made.place, cwd=self.folder)
        return rows["XDP of the driver"], self.object_of(done)["nodes"][0]["xdp"]

    def test_a_jumbo_mtu_stays_native(self):
        made = self.rigged(["n1", "home"])
        for place, device in (self.net["n1"], "eth0"), (self.net.switch, "n1"):
            self.net.do(place, ["ip", "link", "set", device, "mtu", "9001"], "")
        expected, reported = self.modes(made, "af_xdp:eth0")
        self.assertNotIn("xdpgeneric", self.link("n1"))
        self.assertRegex(expected, "^(native|unknown)")  # Linux reports it since 6.3.
        self.assertEqual(reported, "native")

    def test_generic_mode_is_named_everywhere_with_one_cause(self):
        made = self.rigged(["n1", "home"])
        self.ip("n1", *"link add above link eth0 up type macvlan".split())
        expected, reported = self.modes(made, "af_xdp:above")
        mode, cause = reported.split(": ")
        self.assertEqual(mode, "generic")
        self.assertIn(cause, made[1].said())
        self.assertTrue(cause in expected or expected.startswith("unknown"), expected)
        self.assertIn("generic", thole("status", "-c", made.path, place=made.place).stdout)
        done = thole("bench", "run", "-c", made.path, "--json", "--no-floor", "--rate", "100",
                     "--warmup", "0s", "--duration", "100ms", "--net", "af_xdp:eth0,generic",
                     "--address", "10.77.0.99", "--force", place=made.place, cwd=self.folder)
        self.assertIn("generic", str(self.object_of(done)["lacks"]))


class Pci(EthernetCase):
    def test_a_refusal_quotes_the_first_error_of_the_driver(self):
        """A virtio NIC exists only as files, so its driver cannot take it."""
        made = self.rigged(["n1", "home"])
        card = Path(self.path("pci/devices/0000:7f:00.0"))
        card.mkdir(parents=True)
        (card / "driver").symlink_to("../../drivers/uio_pci_generic")
        for name, text in [("vendor", "0x1af4"), ("device", "0x1041"), ("class", "0x20000"),
                           ("subsystem_vendor", "0"), ("subsystem_device", "0"),
                           ("resource", "\n".join(["0 0 0"] * 6))]:
            (card / name).write_text(text + "\n")
        place = harness.Place([*made[1].place.prefix, *harness.OWN_MOUNTS, "sh", "-ec",
                               'mount --bind "$0" /sys/bus; exec "$@"', self.folder])
        done = thole("start", "-c", made.path, "--node", "1", "--net", f"pci:{card.name}", "--",
                     "--no-huge", "--no-shconf", "--iova-mode=va", "--log-level=error", place=place)
        self.assert_exit(done, 3)
        *log, message = done.stderr.splitlines()
        first = next(line for line in log if "EAL" in line or "virtio" in line)
        self.assertIn(first.removeprefix("EAL: "), message)
        self.assertNotIn("installed", message)


if __name__ == "__main__":
    harness.main()
