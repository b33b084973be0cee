"""Namespaces and virtual links for a measurement."""
from collections.abc import Iterable

import network_namespace
from peers_programs import Unavailable

from .processes import call

SEGMENT = "198.18.3"


def enter() -> None:
    """Move into a new namespace. The links of the previous one end with it."""
    why_not = network_namespace.enter(as_root=True)
    if why_not is not None:
        raise Unavailable(f"cannot create a network namespace: {why_not}; run this as root")


def make_segment(interfaces: Iterable[str]) -> None:
    """Connect veth interfaces without addresses to a bridge, on which the kernel has one."""
    lines = ["link add segment up gso_max_segs 1 type bridge",
             f"address add {SEGMENT}.100/24 dev segment"]
    # DPDK mixes the index with the process id to number a packet socket, so near indexes collide.
    for number, name in enumerate(interfaces, 1):
        lines += [f"link add {name} index {number * 0x2500} type veth peer name to-{name} "
                  "gso_max_segs 1",
                  f"link set dev to-{name} master segment up", f"link set dev {name} arp off up"]
    call("ip", "-batch", "-", stdin="\n".join(lines) + "\n")
