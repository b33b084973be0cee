"""What a program gets from libthole: three durable nodes over udp, also on slow and lossy links.

    writer   a program with 8,192 records in flight, and fio with three files on the same disk; then
             one writer of `bench run`, and the program with 256 records in flight
    reader   one reader of records that the nodes must read from the disk
    tail     100 readers follow 10,000 records of 256 bytes a second
    link     64 writers share a link of 200 Mbit/s
    delay    one client with a round trip of 1 ms, and one TCP connection on the same path
"""
import contextlib
import dataclasses
import pathlib
import socket
import statistics
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from . import network, network_namespace
from .built import RELAY
from .cluster import ENDLESS, PORT_BASE, Cluster, mb_per_s
from .processes import PATIENCE_S, Failed, call, call_json, running
from .setup import Setup
from .table import Figure, Goal, Table

NEAR, FAR = "198.18.0.1", "198.18.0.2"  # The nodes' address, and the same through the relay.
DEVICE = "relay"
LINK_MBIT, LINK_WRITERS, LINK_PORTS = 200, 64, range(40000, 40096)
TAIL_READERS, TAIL_RATE = 100, 10000
ONE_WAY_NS = 500000
# Many clients free a gigabyte when they end. A virtual machine may return it to its host two
# seconds later, and its disk may stall meanwhile.
SETTLE_S = 3
MIB = 1 << 20
GOALS = {"share of fio": Goal(low=0.8),
         f"readers of {TAIL_READERS} that kept up": Goal(low=TAIL_READERS)}

Figures = dict[str, float]


@dataclasses.dataclass
class Loads:
    """The loads on running nodes. Rates are in MB/s."""
    setup: Setup
    cluster: Cluster
    pids: list[int]
    seconds: float
    seed: int

    def __post_init__(self) -> None:
        self.old_count = self.cluster.log_mib * 1024 // 2  # Records of 1 KiB: half of the log.
        self.near = self.cluster.config
        self.far = self.cluster.write("far.ini", self.cluster.nodes, FAR, "dsync")

    def write(self, config: pathlib.Path, writers: int = 1, size: int = 1024) -> float:
        return mb_per_s(self.cluster.load(self.seconds, "write", writers, size, ENDLESS,
                                          config=config))

    def fill(self) -> None:
        self.cluster.load(PATIENCE_S, "write", 1, 1024, self.old_count)

    def read(self, config: pathlib.Path) -> Any:
        """After fill(). It leaves out the newest records, which a node has in memory."""
        return self.cluster.load(self.seconds, "read", self.old_count, self.old_count * 3 // 4,
                                 config=config)

    def disk_read_bytes(self) -> int:
        return sum(int(line.split()[1]) for pid in self.pids
                   for line in pathlib.Path(f"/proc/{pid}/io").read_text("ascii").splitlines()
                   if line.startswith("read_bytes:"))


# ---- The network. ----

@contextlib.contextmanager
def shaped_link() -> Iterator[None]:
    """The frames of all clients share one link, in turns of one frame. The tbf of each client
    splits what it sent with UDP_SEGMENT, which htb would pass as one packet. The nodes' ports
    differ only in their two lowest bits."""
    lines = ["qdisc add dev lo root handle 1: htb",
             f"class add dev lo parent 1: classid 1:1 htb rate {LINK_MBIT}mbit burst 64k "
             "cburst 64k quantum 1514",
             f"filter add dev lo parent 1: prio 1 u32 match ip sport {PORT_BASE} 0xfffc flowid 1:0"]
    for port in LINK_PORTS:
        lines += [f"class add dev lo parent 1:1 classid 1:{port:x} htb rate 8kbit burst 1514 "
                  f"ceil {LINK_MBIT}mbit cburst 64k quantum 1514",
                  f"qdisc add dev lo parent 1:{port:x} tbf rate 10gbit burst 2800 limit 256k",
                  f"filter add dev lo parent 1: prio 2 u32 match ip sport {port} 0xffff "
                  f"flowid 1:{port:x}"]
    port_range = pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range")
    before = port_range.read_text("ascii")
    call("tc", "-batch", "-", stdin="\n".join(lines) + "\n")
    port_range.write_text(f"{LINK_PORTS[0]} {LINK_PORTS[-1]}", "ascii")
    yield
    port_range.write_text(before, "ascii")
    call("tc", "qdisc", "del", "dev", "lo", "root")


@contextlib.contextmanager
def relayed(loads: Loads, loss_percent: int) -> Iterator[None]:
    with running(loads.setup.build / RELAY, DEVICE, ONE_WAY_NS, loss_percent, loads.seed) as relay:
        if relay.stdout is None or not relay.stdout.readline():
            raise Failed("the relay cannot create a tun device: see /dev/net/tun")
        call("ip", "link", "set", DEVICE, "mtu", network_namespace.MTU, "txqueuelen", 4096, "up")
        call("ip", "route", "add", FAR, "dev", DEVICE, "src", NEAR)
        yield


def tcp_rate(seconds: float) -> float:
    """One connection through the relay."""
    def send(connection: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while True:
                connection.sendall(bytes(MIB))

    with socket.create_server((NEAR, 0)) as server, \
            socket.create_connection((FAR, server.getsockname()[1]), PATIENCE_S) as sender, \
            server.accept()[0] as receiver:
        thread = threading.Thread(target=send, args=[sender], daemon=True)
        buffer, received, begin = bytearray(MIB), 0, time.monotonic()
        thread.start()
        while (elapsed := time.monotonic() - begin) < seconds:
            received += receiver.recv_into(buffer)
        sender.shutdown(socket.SHUT_RDWR)
        thread.join()
    return received / elapsed / 1e6


# ---- The scenarios. ----

def fio_rate(seconds: float) -> float:
    """For each of three files."""
    jobs = call_json("fio", "--name=log", "--numjobs=3", "--size=128M", "--overwrite=1",
                     "--rw=write", "--bs=64k", "--iodepth=8",
                     "--ioengine=io_uring", "--direct=1", "--sync=dsync", "--time_based",
                     f"--runtime={int(seconds * 1000)}ms", "--output-format=json")
    return float(statistics.mean(job["write"]["bw_bytes"] for job in jobs["jobs"]) / 1e6)


def one_writer(loads: Loads) -> Figures:
    """If a load would wrap the logs, `bench run` reads all three from their disk during the load,
    which fio does not do. So the share of fio is that of a program that reads back afterwards."""
    def closed_loop(seconds: float, outstanding: int) -> Any:
        found = loads.cluster.load(seconds, "wait", ",".join(map(str, loads.pids)), 1024,
                                   outstanding)
        return {**found, "bytes": found["records"] * 1024}
    many, fio = closed_loop(loads.seconds, 8192), fio_rate(loads.seconds)
    result = loads.setup.bench(loads.seconds, "--closed --clients=8192 --size=1KiB --no-floor",
                               "--force", "-c", loads.near)
    few = closed_loop(loads.seconds / 2, 256)
    return {"MB/s": mb_per_s(many), "fio, MB/s for each of three logs": fio,
            "share of fio": mb_per_s(many) / fio,
            "`bench run`, share of fio": result["achieved_per_s"] * 1024 / 1e6 / fio,
            "`bench run`, 1 if it read meanwhile": int(result["verify"]["beside_load"]),
            "256 outstanding, MB/s": mb_per_s(few),
            "256 outstanding, us of the nodes' CPU for a record":
                few["node_cpu_ns"] / few["records"] / 1000}


def one_reader(loads: Loads) -> Figures:
    loads.fill()
    before = loads.disk_read_bytes()
    result = loads.read(loads.near)
    disk_bytes = loads.disk_read_bytes() - before
    return {"MB/s": mb_per_s(result),
            "bytes of disk for each byte": disk_bytes / max(result["bytes"], 1)}


def tailing_readers(loads: Loads) -> Figures:
    result = loads.cluster.load(loads.seconds, "tail", TAIL_READERS, TAIL_RATE)
    return {f"readers of {TAIL_READERS} that kept up": result["kept_up"],
            "ms from the load's end to the last reader": result["late_ns"] / 1e6}


def shared_link(loads: Loads) -> Figures:
    figures = {}
    for size in [1024, 4096]:
        time.sleep(SETTLE_S)
        with shaped_link():
            rate = loads.write(loads.near, LINK_WRITERS, size)
        figures[f"{size // 1024} KiB, share of the link"] = rate * 8 / LINK_MBIT
    return figures


def distant_client(loads: Loads) -> Figures:
    figures = {}
    loads.fill()
    for name, loss_percent in [("1 ms", 0), ("1 ms and 1 % loss", 1)]:
        with relayed(loads, loss_percent):
            figures[f"{name}, TCP, MB/s"] = tcp_rate(loads.seconds)
            figures[f"{name}, reader, MB/s"] = mb_per_s(loads.read(loads.far))
            figures[f"{name}, writer, MB/s"] = loads.write(loads.far)
    return figures


SCENARIOS: dict[str, Callable[[Loads], Figures]] = {
    "writer": one_writer, "reader": one_reader, "tail": tailing_readers, "link": shared_link,
    "delay": distant_client}


def run_scenarios(setup: Setup, scenarios: Iterable[str], *, rounds: int, seconds: float,
                  log_mib: int, seed: int = 1) -> dict[str, list[float]]:
    call("ip", "address", "replace", f"{NEAR}/32", "dev", "lo")
    rows: dict[str, list[float]] = {}
    cluster = Cluster(setup.build, log_mib=log_mib, host=NEAR, like_services=True)
    with cluster.serving() as pids:
        for number in range(rounds):
            loads = Loads(setup, cluster, pids, seconds, seed + number)
            for scenario in scenarios:
                for name, value in SCENARIOS[scenario](loads).items():
                    rows.setdefault(f"{scenario}: {name}", []).append(value)
                    print(f"round {number + 1}, {scenario}: {name}: {value:.2f}", file=sys.stderr)
    return rows


def measure_on_xdp(setup: Setup) -> Table:
    table = Table(["three durable nodes on AF_XDP, and a client on `udp`", "figure"])
    if not setup.permitted(["af_xdp"]):
        return table
    network.make_segment(["n1", "n2", "n3"])
    cluster = Cluster(setup.build, log_mib=64 if setup.is_quick else 256,
                      host=f"{network.SEGMENT}.{{}}")
    rounds = range(setup.rounds())
    with cluster.serving("--net af_xdp:n{}") as pids:
        loads = Loads(setup, cluster, pids, setup.seconds(2), seed=1)
        table.add("one writer", Figure([loads.write(loads.near) for _ in rounds], "MB/s"))
        loads.fill()
        table.add("one reader of old records",
                  Figure([mb_per_s(loads.read(loads.near)) for _ in rounds], "MB/s"))
    return table


def measure(setup: Setup) -> Table:
    rows = run_scenarios(setup, SCENARIOS, rounds=setup.rounds(), seconds=setup.seconds(2),
                         log_mib=64 if setup.is_quick else 512)
    table = Table(["scenario", "measures", "figure"])
    for name, values in rows.items():
        scenario, what = name.split(": ")
        table.add(f"`{scenario}`", what, Figure(values, goal=GOALS.get(what)))
    return table
