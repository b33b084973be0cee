"""Clusters on IPv6: on loopback, or on hosts that have no IPv4 and a router between them."""
import socket
import unittest

import harness
from harness import changing, network
from harness.cluster import PORT

ROUTER = "router"
ROUTER_ADDRESS = "fe80::1"


def need():
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.bind(("::1", 0))
    except OSError as error:
        raise unittest.SkipTest(f"loopback has no IPv6 here: {error}")


class Hosts(network.Network):
    """Each host has a prefix of its own, and an address of the greatest length."""

    def __init__(self, names):
        super().__init__([*names, ROUTER])
        try:
            for name in self.names:
                self.do(self[name], ["sysctl", "-qw", *(f"net.ipv6.conf.{key}" for key in [
                    "eth0.accept_dad=0", "eth0.accept_redirects=0", "eth0.disable_ipv6=0",
                    "lo.disable_ipv6=0", f"all.forwarding={int(name == ROUTER)}"])], "")
                self.ip(name, "address flush dev eth0 scope global",
                        "address delete 127.0.0.1/8 dev lo")
            self.ip(ROUTER, f"address add {ROUTER_ADDRESS}/64 dev eth0",
                    "address add fd77::1/128 dev eth0",
                    *(f"route add {self.prefix(name)}::/64 dev eth0" for name in names))
            for name in names:
                self.ip(name, f"address add {self.host(name)}/128 dev eth0",
                        f"route add ::/0 via {ROUTER_ADDRESS} dev eth0")
        except OSError:
            self.close()
            raise

    def ip(self, name, *commands):
        return self.do(self[name], ["ip", "-batch", "-"], "\n".join(commands) + "\n")

    def prefix(self, name):
        return f"fd77:abcd:abcd:{0x1000 + self.names.index(name):x}"

    def host(self, name):
        return f"{self.prefix(name)}:abcd:abcd:abcd:abcd"

    def address(self, name):
        return f"[{self.host(name)}]"


class Cluster(changing.Cluster):
    def new_address(self):
        if self.net is not None:
            name = f"n{len(self.places) + 1}"
            address, place = f"{self.net.address(name)}:{PORT}", self.net[name]
        else:
            address, place = f"[::1]:{harness.free_ports(1, len(self.groups))[0]}", harness.HERE
        self.places[address] = place
        return address


class Case(changing.Case):
    def hosts(self, count):
        """The hosts n1 to nCOUNT, and `home` for the clients."""
        need()
        network.need()
        net = Hosts(["home", *(f"n{number + 1}" for number in range(count))])
        self.addCleanup(net.close)
        return net

    def cluster(self, *arguments, **more):
        need()
        made = Cluster(*arguments, flags=["--idle", "block"], **{"groups": 1, **more})
        self.addCleanup(made.close)
        return made

    def run_all(self, made):
        made.format()
        made.start()
        return made.wait_healthy()
