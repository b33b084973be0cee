"""What each kind of port costs: its echo, a commit over it, and a client on it."""
import subprocess
from typing import Any

from . import network
from .cluster import Cluster
from .processes import await_line, call_json, running
from .setup import FLOOR, P50, Setup, alternate, two_cpus
from .table import Figure, Goal, Table, numbers, ratios

VHOST = "vdev:net_vhost0 / net_virtio_user0"  # Its link has two ends, so it carries no cluster.
SERVER, CLIENT = "198.18.2.1:7000", "198.18.2.2:7000"


def echo(thole: object, net: str, duration: str) -> Any:
    """Echoes of 64 B, with one and with 32 in flight. Server and client spin on a CPU each."""
    client_cpu, server_cpu = two_cpus()
    command = [thole, "floor", "net", "--idle", "spin"]
    client = [*command, "--size", 64, "--duration", duration, "--json"]
    if net != VHOST:
        return call_json(*client, "--net", net, "--cpu", f"{server_cpu},{client_cpu}")
    with running(*command, "--serve", "--net", "vdev:net_vhost0,iface=v", "--address", SERVER,
                 "--cpu", server_cpu, stderr=subprocess.STDOUT) as server:
        await_line(server, "serving")
        return call_json(*client, "--to", SERVER, "--net", "vdev:net_virtio_user0,path=v",
                         "--address", CLIENT, "--cpu", client_cpu)


def commit_flags(net: str) -> str:
    return f"--local 3 --net {net} --closed --clients 1 --warmup 300ms --log-size 64MiB"


def measure(setup: Setup) -> Table:
    def turn(net: str) -> Any:
        single, many = echo(setup.thole, net, f"{setup.seconds(2)}s")["net"]["rows"]
        return {"single": single, "many": many,
                **({} if net == VHOST else setup.bench(2, commit_flags(net)))}
    table = Table(["port", "an echo of 64 B, p50", "thousand frames/s, 32 in flight",
                   "a durable commit, p50", "floor"])
    nets = setup.permitted(["ring", "udp", "af_packet", "af_xdp", VHOST])
    for net, runs in alternate(setup.rounds(3), nets, turn).items():
        table.add(f"`{net}`", Figure(numbers(runs, "single.latency_ns.p50", 1e3), "us"),
                  Figure(numbers(runs, "many.frames_per_s", 1e3)),
                  "" if net == VHOST else Figure(numbers(runs, P50, 1e3), "us"),
                  "" if net == VHOST else Figure(numbers(runs, FLOOR, 1e3), "us"))
    return table


def measure_client(setup: Setup) -> Table:
    """The cluster has one node, because three nodes and the client would take turns on two CPUs.
    The rounds are short and many, because the p50 of one port can vary by a factor of two."""
    table = Table(["a client of one node on AF_XDP", "on `udp`", "on `af_xdp`", "ratio"])
    if not setup.permitted(["af_xdp"]):
        return table
    node_cpu, client_cpu = two_cpus()
    network.make_segment(["node", "client"])
    cluster = Cluster(setup.build, count=1, durability="memory", log_mib=64,
                      host=f"{network.SEGMENT}.1")
    load = f"--closed --warmup 100ms --no-floor --cpu {client_cpu}"
    with cluster.serving(f"--net af_xdp:node --cpu {node_cpu}"):
        found = alternate(
            setup.rounds(51), [load, f"{load} --net af_xdp:client --address {network.SEGMENT}.21"],
            lambda flags: setup.bench(0.1, flags, "-c", cluster.config))
    udp_us, xdp_us = (numbers(runs, P50, 1e3) for runs in found.values())
    table.add("p50 in memory", Figure(udp_us, "us"), Figure(xdp_us, "us"),
              Figure(ratios(xdp_us, udp_us), goal=Goal(high=1)))
    return table
