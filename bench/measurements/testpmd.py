"""The echo of a node's port beside that of dpdk-testpmd, over one AF_XDP veth pair.

One client sends a frame and waits for it. The two servers answer in turn: testpmd in its mode
5tswap, and `thole floor net --serve`, which has the port and the poll loop of a node. Client and
server spin on a CPU each.
"""
import contextlib
import json
import shutil
import socket
import subprocess
from typing import Any

from .peers_programs import Unavailable
from .processes import Failed, await_line, call, running
from .setup import Setup, alternate, two_cpus
from .table import Figure, Goal, Table, numbers, ratios

RATIO_MAX = 1.3
SERVER_IF, CLIENT_IF = "echo1", "echo0"
SERVER, CLIENT = "198.18.1.1", "198.18.1.2"
SERVER_MAC, CLIENT_MAC = bytes([2, 0, 0, 0, 0, 1]), bytes([2, 0, 0, 0, 0, 2])
UDP_PORT = 7000
BEFORE_OTHERS = ["nice", "-n", "-10"]  # A program that spins answers only while it has its CPU.
ARP_S = 0.1
SLICE_TRIES = 9  # Each is twice as long.
ECHOES_MIN = 1000  # Ten lie above the p99.
SERVERS = {"testpmd": "packet forwarding", "node": "serving echoes"}  # What each says when ready.
# testpmd does not answer ARP, so this program announces the server's address.
ARP_REPLY = (CLIENT_MAC + SERVER_MAC + bytes.fromhex("0806 0001 0800 06 04 0002") + SERVER_MAC +
             socket.inet_aton(SERVER) + CLIENT_MAC + socket.inet_aton(CLIENT)).ljust(60, b"\0")


def server_command(name: str, thole: object) -> list[object]:
    client_cpu, server_cpu = two_cpus()
    if name == "node":
        return [thole, "floor", "net", "--serve", "--net", f"af_xdp:{SERVER_IF}", "--address",
                f"{SERVER}:{UDP_PORT}", "--idle", "spin", "--cpu", server_cpu]
    # Its pool is in plain memory, like a node's. The buffers beyond the registered part are lost
    # once, at the start.
    return ["dpdk-testpmd", "--no-huge", "--no-shconf", "-m", 128, "--no-pci", "--no-telemetry",
            "--lcores", f"0@{client_cpu},1@{server_cpu}",
            "--vdev", f"net_af_xdp0,iface={SERVER_IF},start_queue=0,busy_budget=0", "--",
            "--forward-mode=5tswap", "--auto-start", "--nb-cores=1", "--total-num-mbufs=8191",
            "--rxd=2048", "--txd=2048", "--no-flush-rx"]


def probe(thole: object, slice_ms: int, size: int) -> Any:
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as announcer, \
            running(*BEFORE_OTHERS, thole, "floor", "net", "--to", f"{SERVER}:{UDP_PORT}", "--net",
                    f"af_xdp:{CLIENT_IF}", "--address", f"{CLIENT}:{UDP_PORT}", "--idle", "spin",
                    "--cpu", two_cpus()[0], "--size", size, "--depth", 1, "--duration",
                    f"{slice_ms}ms", "--json", stderr=subprocess.PIPE) as client:
        while client.returncode is None:
            with contextlib.suppress(OSError):  # A driver may have the link down.
                announcer.sendto(ARP_REPLY, (SERVER_IF, 0))
            with contextlib.suppress(subprocess.TimeoutExpired):
                output, errors = client.communicate(timeout=ARP_S)
    if client.returncode != 0:
        raise Failed(f"the client: {errors.decode(errors='replace').strip()}")
    return json.loads(output)["net"]["rows"][0]


def run_slices(thole: object, *, is_root: bool, rounds: int, slice_ms: int,
               size: int = 64) -> dict[str, list[Any]]:
    """For each server, the client's row of each round."""
    def turn(name: str) -> Any:
        call("ip", "link", "set", SERVER_IF, "xdp", "off")
        with running(*BEFORE_OTHERS, *server_command(name, thole), stdin=subprocess.PIPE,
                     stderr=subprocess.STDOUT) as server:
            await_line(server, SERVERS[name])
            for longer in range(SLICE_TRIES):  # On a crowded machine a slice may be too short.
                row = probe(thole, slice_ms << longer, size)
                if row["latency_ns"]["count"] >= ECHOES_MIN:
                    return row
        raise Failed(f"{name}: {row['latency_ns']['count']} echoes in a slice are too few")

    if not is_root:
        raise Unavailable("AF_XDP needs root")
    if shutil.which("dpdk-testpmd") is None:
        raise Unavailable("dpdk-testpmd is missing (Debian package dpdk-dev)")
    call("ip", "link", "add", CLIENT_IF, "type", "veth", "peer", "name", SERVER_IF)
    for name, mac in (CLIENT_IF, CLIENT_MAC), (SERVER_IF, SERVER_MAC):
        call("ip", "link", "set", name, "address", mac.hex(":"), "addrgenmode", "none", "up")
    return alternate(rounds, SERVERS, turn)


def measure(setup: Setup) -> Table:
    slices = run_slices(setup.thole, is_root=setup.is_root, rounds=setup.rounds(15), slice_ms=200)
    table = Table(["an echo of 64 B on AF_XDP", "dpdk-testpmd", "a node's port", "ratio"])
    for at, goal in ("p50", Goal(high=RATIO_MAX)), ("p99", None):
        theirs, ours = (numbers(slices[name], f"latency_ns.{at}", 1e3) for name in SERVERS)
        table.add(at, Figure(theirs, "us"), Figure(ours, "us"),
                  Figure(ratios(ours, theirs), goal=goal))
    return table
