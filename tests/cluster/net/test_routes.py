"""Nodes on Ethernet ports of their own that are in a VLAN, or in subnets with a router between."""
import os
import re
import subprocess

import harness
from harness import network, thole
from harness.ethernet import LINES, EthernetCase


def router_of(node):
    return node.address.rsplit(".", 1)[0] + ".254"


@harness.part("network")
class Routes(EthernetCase):
    def check(self, made):
        """The cluster works, and its nodes answer pings."""
        made.wait_healthy()
        self.assertEqual(made.append(LINES, "--timeout", "30s"), list(range(len(LINES))))
        self.assertEqual(made.read("--linearizable"), list(map(str.encode, LINES)))
        for node in made.nodes:
            self.ping(made, node)
            self.assertEqual(node.stop(), 0)

    def echo(self, port, server_vlan, client_vlan):
        """Measure echoes between two ports. Not every kernel has VLANs for a client's socket."""
        net = network.Network(["n1", "n2"])
        self.addCleanup(net.close)
        for name in ["n1", "n2"]:
            net[name].run("ip", "address", "flush", "dev", "eth0")
            # Otherwise the kernel removes the tag before an XDP program gets the packet.
            self.assertEqual(net.switch.run("ethtool", "-K", name, "txvlan", "off").returncode, 0)
        addresses = [f"{net.address(name)}:7001" for name in ["n1", "n2"]]
        server = net["n1"].popen(harness.THOLE, "floor", "net", "--serve", "--address",
                                 addresses[0], "--net", f"{port}:eth0,vlan={server_vlan}",
                                 stdout=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.terminate)
        return thole("floor", "net", "--to", addresses[0], "--address", addresses[1], "--duration",
                     "200ms", "--net", f"{port}:eth0,vlan={client_vlan}", place=net["n2"])

    def test_ports_in_one_vlan_reach_each_other(self):
        for port in ["af_packet", "af_xdp"]:
            with self.subTest(port):
                self.assert_exit(self.echo(port, 7, 7), 0)

    def test_ports_in_two_vlans_do_not_reach_each_other(self):
        done = self.echo("af_packet", 7, 8)
        self.assertNotEqual(done.returncode, 0, done.stdout)

    def two_subnets(self):
        """Node 3 is in a subnet of its own."""
        made = self.rigged(["n1", "n2", "n3", "home"])
        here, there = "10.77.0", "10.78.0"
        away = made.nodes[-1]
        with open(made.path, encoding="ascii") as file:
            text = file.read()
        address = away.address.replace(here, there)
        with open(made.path, "w", encoding="ascii") as file:
            file.write(text.replace(away.address, address))
        away.address = address
        self.net.cut(["n1", "n2"], ["n3"])
        # The clients' host is the router, too.
        for net in [here, there]:
            self.ip("home", "address", "add", f"{net}.254/24", "dev", "eth0")
        done = self.net["home"].run("sysctl", "-qw", "net.ipv4.ip_forward=1",
                                    "net.ipv4.conf.all.send_redirects=0",
                                    "net.ipv4.conf.eth0.send_redirects=0")
        self.assertEqual(done.returncode, 0)
        return made

    def test_nodes_in_two_subnets_reach_each_other_through_their_gateways(self):
        made = self.two_subnets()
        for node in made.nodes:
            node.start("--net", f"af_packet:eth0,gateway={router_of(node)}/24")
        self.check(made)

    def test_a_missing_and_a_silent_gateway_are_named(self):
        made = self.two_subnets()
        made[1].start("--net", "af_packet:eth0")
        made[3].start("--net", "af_xdp:eth0,gateway=10.78.0.9/24")
        made.wait(lambda: re.search("node 3.*gateway=", made[1].said()), "the option is named")
        made.wait(lambda: "10.78.0.9 answers no ARP" in made[3].said(), "the gateway is named")
        self.assertEqual(made[1].said().count("reach node 3"), 1)

    def test_nodes_with_their_kernels_addresses_follow_its_rules_and_later_routes(self):
        """As in some clouds, each host is alone in its prefix."""
        made = self.two_subnets()
        for node in made.nodes:
            host, address = f"n{node.number}", node.address.split(":")[0]
            self.ip(host, "address", "add", address, "dev", "eth0")
            self.ip(host, *"route add default via 10.79.0.9 dev eth0 onlink".split())
            self.ip(host, "rule", "add", "from", address, "table", "7")
            node.start("--net", "af_xdp:eth0")
        for node in made.nodes:
            made.wait(lambda: "10.79.0.9 answers no ARP" in node.said(), "it tries the default")
        for node in made.nodes:
            self.ip(f"n{node.number}", "route", "add", "10.0.0.0/8", "via", router_of(node),
                    "dev", "eth0", "onlink", "table", "7")
        self.check(made)

    def test_a_route_through_an_ipv6_gateway_is_named(self):
        made = self.two_subnets()
        self.ip("n1", "address", "add", made[1].address.split(":")[0], "dev", "eth0")
        self.net["n1"].run("sysctl", "-qw", "net.ipv6.conf.eth0.disable_ipv6=0")
        self.ip("n1", *"route add 10.78.0.0/24 via inet6 fe80::9 dev eth0".split())
        made[1].start("--net", "af_xdp:eth0")
        made.wait(lambda: all(f"reach node {peer}" in made[1].said() for peer in (2, 3)),
                  "both peers are reported")
        self.assertEqual(re.findall(r"reach node (\d).*IPv6 gateway", made[1].said()), ["3"])

    def mac(self, host):
        return re.search(r"link/ether (\S+)", self.link(host))[1]

    def test_nodes_and_a_client_speak_first_through_a_static_gateway_that_changes(self):
        """As in a pod, no host has the gateway's address."""
        made = self.two_subnets()
        entry = "neighbour replace 169.254.1.1 dev eth0 lladdr "
        for node in made.nodes:
            host = f"n{node.number}"
            self.ip(host, "address", "add", node.address.split(":")[0], "dev", "eth0")
            self.ip(host, *"route add default via 169.254.1.1 dev eth0 onlink".split())
            self.ip(host, *entry.split(), self.mac("home"))
            node.start("--net", "af_xdp:eth0")
        made.wait_healthy()
        self.assertEqual(made[3].stop(), 0)

        moved = "02:00:00:00:00:77"
        self.ip("home", "link", "set", "eth0", "address", moved)
        made[1].pause()  # The reports of these changes overflow its socket.
        flood = "".join(f"neighbour {verb} 10.80.0.1 dev eth0 lladdr {moved}\n"
                        for verb in ["replace", "del"] * 1000)
        self.net.do(self.net["n1"], ["ip", "-batch", "-"], flood)
        for host in "n1", "n2", "n3":
            self.ip(host, *entry.split(), moved)
        made[1].resume()
        port = "af_xdp:eth0,address=10.78.0.50,gateway=169.254.1.1/32"
        self.assert_exit(thole("append", "-c", made.path, "--timeout", "20s", input="x\n",
                               place=self.net["n3"], env={**os.environ, "THOLE_NET": port}), 0)

    def test_groups_find_peers_that_are_only_static_neighbours(self):
        made = self.rigged(["n1", "n2", "home"], kernel=["n1", "n2"], groups=2)
        for host, state in ("n1", "permanent"), ("n2", "noarp"), ("home", "permanent"):
            self.net.do(self.net[host], ["sysctl", "-qw", "net.ipv4.conf.eth0.arp_ignore=8"], "")
            self.net.set_queues(host, 2)
            for other in {"n1", "n2"} - {host}:
                self.ip(host, "neighbour", "replace", self.net.address(other), "dev", "eth0",
                        "lladdr", self.mac(other), "nud", state)
        for node in made.nodes:
            node.start("--net", "af_xdp:eth0")
        made.wait_healthy()
        done = thole("net", "stat", "--json", "-c", made.path, "--group", "1", place=made.place)
        self.assertEqual(set(re.findall(r'"port.tx_arp": ?(\d+)', done.stdout)), {"0"})

    def test_gateway_of_another_subnet_is_refused(self):
        made = self.rigged(["n1", "home"])
        self.start_refused(made, "af_packet:eth0,gateway=10.78.0.254/24", "10.78.0.254", code=2)


if __name__ == "__main__":
    harness.main()
