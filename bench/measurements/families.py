"""IPv6 beside IPv4 on the port `udp`: two clusters take turns on the same hosts and links.

Each node has a namespace of its own and a veth pair to a bridge, on which the client is. The links
carry single packets of at most 1,500 bytes, as a wire does. The logs are in memory, because a disk
would hide a difference. Each figure is divided by that of IPv4 in the same round.
"""
import contextlib
import os
from collections.abc import Callable, Iterator
from typing import Any

from . import network
from .cluster import ENDLESS, PORT_BASE, Cluster, mb_per_s
from .processes import call
from .setup import Setup, alternate
from .table import Figure, Goal, Table, ratios

PREFIX = "2001:2::"  # Reserved for benchmarks (RFC 5180).
HOSTS = {"IPv4": network.SEGMENT + ".{}", "IPv6": f"[{PREFIX}{{}}]"}
NODES = (1, 2, 3)
TURN_S = 0.2
STARTS, ROUNDS = 4, 8


def records_per_s(load: Any) -> float:
    return float(load["records"] * 1e9 / load["ns"])


# The title, the words for bench/speed/library_load.c, the unit and its figure.
LOADS: list[tuple[str, list[object], str, Callable[[Any], float]]] = [
    ("one record of 256 B at a time", ["wait", os.getpid(), 256, 1], "records/s", records_per_s),
    ("pipelined records of 64 B", ["write", 1, 64, ENDLESS], "MB/s", mb_per_s),
    ("pipelined records of 1 KiB", ["write", 1, 1024, ENDLESS], "MB/s", mb_per_s),
]


@contextlib.contextmanager
def hosts() -> Iterator[list[list[str]]]:
    """Yields the words that run a command on the host of each node."""
    network.make_segment(f"n{node}" for node in NODES)
    call("ip", "address", "add", f"{PREFIX}100/64", "dev", "segment", "nodad")
    with contextlib.ExitStack() as stack:
        places = [stack.enter_context(network.host_with(f"n{node}", HOSTS["IPv4"].format(node)))
                  for node in NODES]
        for node, place in zip(NODES, places):
            call(*place, "ip", "address", "add", f"{PREFIX}{node}/64", "dev", f"n{node}", "nodad")
        yield places


def measure(setup: Setup) -> Table:
    found: dict[str, dict[str, list[float]]] = {
        load[0]: {family: [] for family in HOSTS} for load in LOADS}
    with hosts() as places:
        clusters = {family: Cluster(setup.build, durability="memory", host=host, places=places,
                                    port_base=PORT_BASE + 10 * number,
                                    raft="election = 1s-2s\nheartbeat = 100ms\n")
                    for number, (family, host) in enumerate(HOSTS.items())}
        for _ in range(setup.rounds(STARTS)):
            with contextlib.ExitStack() as stack:
                for cluster in clusters.values():  # Nodes that poll would slow the other cluster.
                    stack.enter_context(cluster.serving("--idle block"))
                for title, words, _, figure in LOADS:
                    rounds = alternate(setup.rounds(ROUNDS), HOSTS, lambda family: figure(
                        clusters[family].load(TURN_S, *words)))
                    for family, values in rounds.items():
                        found[title][family] += values
    table = Table(["load", "rounds", "IPv4", "IPv6, as a share of that"])
    for title, _, unit, _ in LOADS:
        usable = [one for one in zip(*found[title].values()) if one[0] > 0]  # A pause may be long.
        ipv4, ipv6 = ([one[place] for one in usable] for place in range(len(HOSTS)))
        table.add(title, str(len(usable)), Figure(ipv4, unit, spread="quartiles"),
                  Figure(ratios(ipv6, ipv4), goal=Goal(low=0.9), spread="confidence"))
    return table
