"""The rate that a client keeps while one CPU sends invalid datagrams to the nodes.

The cluster and its client get the other CPUs. The client first measures its highest rate while the
storm hits an unread socket, so that the sender's own cost does not count against the nodes. It then
offers half of that rate, or a quarter if all checksums are wrong. No filter drops such frames, and
the leader needs about half of a CPU to receive them.
"""
import os
import socket

from . import built, network
from .cluster import Cluster
from .processes import Failed, call_json, running
from .setup import RATE, Setup, two_cpus
from .table import Figure, Goal, Table

FOREIGN = "random,tiny,long,cluster"
# The kinds of datagrams, whether all nodes get them, and the offered share of the highest rate.
STORMS = {"foreign datagrams, at the leader": (FOREIGN, False, 0.5),
          "also wrong checksums, at all nodes": (f"{FOREIGN},crc", True, 0.5),
          "only wrong checksums, at the leader": ("crc", False, 0.25)}


def on_other_cpus() -> list[str]:
    return ["taskset", "-c", ",".join(map(str, os.sched_getaffinity(0) - {two_cpus()[0]}))]


def kept_share(setup: Setup, cluster: Cluster, name: str) -> float:
    kinds, hits_all, share = STORMS[name]

    def achieved(targets: str, rate: object) -> float:
        with running("taskset", "-c", two_cpus()[0], setup.build / built.STORM, "--to", targets,
                     "--cluster", 1, "--kinds", kinds, "--seed", 1, "--listen", 0) as storm:
            result = setup.bench(1, f"--no-floor --rate {rate}", "-c", cluster.config,
                                 before=on_other_cpus(), may_overload=True)
            if storm.poll() is not None:
                raise Failed(f"the storm has ended early, with {storm.returncode}")
        return float(result[RATE])
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sink:
        sink.bind(("127.0.0.1", 0))
        offered = int(share * achieved(f"127.0.0.1:{sink.getsockname()[1]}", "max"))
    leader = call_json(setup.thole, "status", "-c", cluster.config, "--json", good=(0, 1))["leader"]
    if offered == 0 or leader is None:
        raise Failed("the cluster commits nothing, although the storm does not hit it")
    nodes = cluster.nodes if hits_all else [leader]
    return achieved(",".join(map(cluster.address, nodes)), offered) / offered


def measure(setup: Setup) -> Table:
    table = Table(["port", "storm", "share of the offered rate that a client keeps"])
    for net in setup.permitted(["udp", "af_packet", "af_xdp"]):
        host, flags = "127.0.0.1", ""
        if net != "udp":
            network.enter()
            network.make_segment(["node1", "node2", "node3"])
            host, flags = network.SEGMENT + ".{}", f"--net {net}:node{{}}"
        cluster = Cluster(setup.build, log_mib=64 if setup.is_quick else 256, host=host)
        with cluster.serving(flags, on_other_cpus()):
            for name in STORMS:
                shares = [kept_share(setup, cluster, name) for _ in range(setup.rounds(3))]
                table.add(f"`{net}`", name, Figure(shares, goal=Goal(low=0.8)))
    return table
