"""Namespaces and virtual links for a measurement."""
import contextlib
import json
import os
import pathlib
from collections.abc import Iterable, Iterator

from . import network_namespace
from .peers_programs import Unavailable
from .processes import Failed, await_line, call, running

SEGMENT = "198.18.3"
XDP_MODES = {1: "native", 2: "generic"}  # By the kernel's XDP_ATTACHED_*.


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
    # The settings belong to the namespace, and exist only where br_netfilter is loaded.
    for setting in pathlib.Path("/proc/sys/net/bridge").glob("bridge-nf-call-*"):
        if os.access(setting, os.W_OK):
            setting.write_text("0", "ascii")


@contextlib.contextmanager
def host_with(interface: str, address: str) -> Iterator[list[str]]:
    """Lend an interface to a namespace of its own, so that the packets of a kernel socket cross it.
    Yields the words that run a command there."""
    with running("unshare", "--net", "sh", "-c", "echo ready && exec sleep infinity") as holder:
        await_line(holder, "ready")
        there = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
        arp = "off" if "NOARP" in call("ip", "link", "show", "dev", interface) else "on"
        call("ip", "link", "set", "dev", interface, "netns", holder.pid)
        try:
            call(*there, "ip", "-batch", "-", stdin=f"address add {address}/24 dev {interface}\n"
                 f"link set dev {interface} arp on up\nlink set lo up\n")
            yield there
        finally:
            call(*there, "ip", "link", "set", "dev", interface, "netns", os.getpid())
            call("ip", "link", "set", "dev", interface, "arp", arp, "up")


def xdp_mode(interface: str) -> str:
    link = json.loads(call("ip", "-json", "-details", "link", "show", "dev", interface))[0]
    mode = link.get("xdp", {}).get("mode")
    if mode not in XDP_MODES:
        raise Failed(f"{interface} has neither a native nor a generic XDP program")
    return XDP_MODES[mode]
