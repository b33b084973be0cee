"""The rows of bench/bypass, and one measurement of each. The working directory is temporary."""
import argparse
import collections
import contextlib
import dataclasses
import json
import pathlib
import shlex
import time
from collections.abc import Iterator
from typing import Any

from . import disk_interrupts, network
from .built import LOAD, MANY_CLIENTS, XDP_SOCKETS
from .key_file import draw_keys
from .processes import PATIENCE_S, Failed, call, call_json, running
from .switch import Switch

LOOPBACK = "127.0.0.1"
CLIENT_IPV4 = f"{network.SEGMENT}.9"
CLIENT = f"address={CLIENT_IPV4}"
PAIR = ["node", "client"]  # The ends of the veth pair of a single node.
ENDS = ["n1", "n2", "n3", "program"]  # The ports of the bridge, and of the switch.
PROBE_END, PROBE_IPV4 = "probe", f"{network.SEGMENT}.8"  # The switch's port for --leader-cpu.
PROBE_ATTEMPTS = 5  # Each waits for 500 ms, and a busy switch can take longer to add its port.
STEADY_LEADER = "election = 500ms-1s\nheartbeat = 15ms\n"  # For --leader-cpu.
LOADS = {"commit": (256, 1), "small": (64, 8192), "large": (1024, 1024)}  # Bytes, and outstanding.


@dataclasses.dataclass
class Row:
    name: str
    node_net: str  # {} stands for the node's number.
    client_net: str
    polls: bool = False  # The program never waits in the library.
    needs_root: bool = False
    nodes: int = 1  # 0: bare sockets.
    durability: str = ""  # "": that of the command line.
    splits_runs: bool = False  # The kernel carries each frame as a packet of its own.
    on_veth: bool = False  # Its kernel sockets use the interfaces of AF_XDP.
    xdp_mode: str | None = None  # As the kernel reports it.
    switch: dict[str, Any] | None = None  # See place_switch().
    baseline: str = "udp-polling"  # For the ratio of p50.
    is_goal_of: str = ""  # The row on AF_XDP whose rate is compared with this one.
    clients_baseline: str = ""  # For the ratio of the rates with many clients.
    left_out: str | None = None
    failure: str | None = None
    figures: dict[str, list[float]] = dataclasses.field(default_factory=dict)

    @property
    def has_switch(self) -> bool:
        return self.node_net.startswith("virtio")

    @property
    def has_defaults(self) -> bool:
        """Nothing is pinned, and the program waits. Threads that poll on a small machine delay the
        kernel's work for a disk, so the row would show its set-up. A switch must have its CPU."""
        return self.durability == "dsync" and not self.has_switch

    @property
    def has_many_clients(self) -> bool:
        """Rows that differ only in waiting or in runs would repeat each other."""
        return self.nodes > 0 and not self.splits_runs and (self.polls or self.node_net != "udp")

    @property
    def interfaces(self) -> list[str]:
        """Those of the nodes and, last, of the program."""
        return ENDS if self.nodes > 1 else PAIR

    @property
    def title(self) -> str:
        return self.name + (f", {self.xdp_mode}" if self.xdp_mode else "")


def cluster_rows(durability: str, suffix: str) -> list[Row]:
    rows = [Row("udp", "udp", "udp"),
            Row("udp-1500", "udp", "udp", needs_root=True, splits_runs=True,
                is_goal_of=f"3-af_xdp{suffix}"),
            Row("udp-veth", "udp", "udp", needs_root=True, on_veth=True,
                is_goal_of=f"3-af_xdp{suffix}"),
            Row("af_xdp", "af_xdp:n{},generic", f"af_xdp:program,generic,{CLIENT}",
                needs_root=True),
            Row("virtio", "virtio:n{}", f"virtio:program,{CLIENT}", needs_root=True)]
    return [dataclasses.replace(row, name=f"3-{row.name}{suffix}", polls=True, nodes=3,
                                durability=durability, baseline=f"3-udp{suffix}") for row in rows]


ROWS = [
    Row("udp-waiting", "udp", "udp"),
    Row("udp-polling", "udp", "udp", polls=True),
    Row("udp-1500", "udp", "udp", polls=True, needs_root=True, splits_runs=True,
        is_goal_of="af_xdp"),
    Row("udp-veth", "udp", "udp", polls=True, needs_root=True, on_veth=True, is_goal_of="af_xdp"),
    Row("af_xdp", "af_xdp:node", f"af_xdp:client,{CLIENT}", polls=True, needs_root=True),
    Row("vhost", "vhost:link", "vhost:link"),
    Row("memif", "memif:link", "memif:link"),
    Row("xdp-sockets", "", "", polls=True, needs_root=True, nodes=0, baseline="",
        is_goal_of="af_xdp"),
    *cluster_rows("memory", ""),
    *cluster_rows("dsync", "-durable"),
]
ROWS += [dataclasses.replace(row, name=f"{row.name}-durable", durability="dsync", is_goal_of="",
                             baseline="udp-veth-durable", figures={})
         for row in ROWS if row.name in ("udp-veth", "af_xdp", "vhost")]


def choose_baselines(rows: list[Row]) -> None:
    """AF_XDP is compared with UDP on the same interfaces, if that is among the rows. With many
    clients every port is."""
    on_veth = {row.is_goal_of: row.name for row in rows if row.on_veth}
    for row in rows:
        row.baseline = on_veth.get(row.name, row.baseline)
        row.clients_baseline = next(
            (other.name for other in rows if other.on_veth and
             (other.nodes, other.durability) == (row.nodes, row.durability)), row.baseline)


def make_links() -> None:
    for one, other in PAIR, ["sender", "receiver"]:
        call("ip", "-batch", "-", stdin=f"link add {one} type veth peer name {other}\n"
             f"link set {one} gso_max_segs 1 up\nlink set {other} gso_max_segs 1 up\n")
    network.make_segment(ENDS)


def place_switch(allowed: list[int], interrupts: collections.Counter[int]) -> dict[str, Any]:
    """The switch never yields, so on the CPU of the disk's interrupts it would delay the kernel's
    work for each write. It gets the last of the CPUs with the fewest such interrupts."""
    cpu = min(reversed(allowed), key=lambda cpu: interrupts[cpu])
    total = interrupts.total()
    return {"cpu": cpu, "other_count": len(allowed) - 1,
            "disk_interrupt_share": interrupts[cpu] / total if total else None}


def cpus_of(row: Row, options: argparse.Namespace) -> list[int]:
    """Those of the nodes and, last, of the program. A switch has its CPU for itself."""
    if row.nodes < 3:
        return list(options.cpus)
    free = [cpu for cpu in options.allowed
            if row.switch is None or cpu != row.switch["cpu"]] or options.allowed
    return [free[number % len(free)] for number in range(row.nodes + 1)]


@contextlib.contextmanager
def path_of(row: Row, options: argparse.Namespace) -> Iterator[list[int]]:
    """Prepare what lies between the ports. Yields the ids of its processes."""
    if row.switch is not None:
        ends = [*ENDS, PROBE_END] if options.leader_cpu else ENDS
        switch = Switch(pathlib.Path.cwd())
        with switch.database():
            switch.configure(dict.fromkeys(ends, "dpdkvhostuser"), row.switch["cpu"])
            with switch.forwarding() as process:
                yield [process.pid]
    elif row.splits_runs:
        call("ip", "link", "set", "lo", "gso_max_segs", 1)
        try:
            yield []
        finally:
            call("ip", "link", "set", "lo", "gso_max_segs", 65535)
    else:
        yield []


@contextlib.contextmanager
def hosts_of(row: Row) -> Iterator[list[list[str]]]:
    """Yield the words that run a command on the host of each node and, last, of the program."""
    addresses = [*(f"{network.SEGMENT}.{number + 1}" for number in range(row.nodes)), CLIENT_IPV4]
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(network.host_with(interface, address)) if row.on_veth else []
               for interface, address in zip(row.interfaces, addresses, strict=True)]


def write_config(row: Row, port: int, durability: str, raft: str) -> None:
    subnet = "127.0.0" if row.node_net == "udp" and not row.on_veth else network.SEGMENT
    nodes = "".join(f"[node {number}]\naddress = {subnet}.{number}:{port}\ndata = logs/n{number}\n"
                    for number in range(1, row.nodes + 1))
    pathlib.Path("cluster.ini").write_text(
        f"[cluster]\nid = 1\n{draw_keys(pathlib.Path())}{nodes}"
        f"[storage]\ndurability = {durability}\nsize = 128MiB\n"
        f"segment = 4MiB\nretention = 32MiB\n[raft]\nscrub = 0\n{raft}", encoding="ascii")


@contextlib.contextmanager
def node_of(thole: list[object], number: int, *flags: object) -> Iterator[int]:
    """Run a node, and yield its process id once it serves."""
    said = pathlib.Path(f"node{number}.err")
    with said.open("wb") as errors, running(*thole, "start", "-c", "cluster.ini", "--node", number,
                                            *flags, stderr=errors) as node:
        end = time.monotonic() + PATIENCE_S
        while b"serving node" not in said.read_bytes():
            if node.poll() is not None or time.monotonic() > end:
                raise Failed(f"the node does not start: {said.read_text('utf-8').strip()}")
            time.sleep(0.01)
        yield node.pid
    if node.returncode != 0:
        raise Failed(f"the node has ended with {node.returncode}: {said.read_text('utf-8')}")


def probe_of(row: Row, options: argparse.Namespace) -> list[str]:
    """The flags with which many-clients prints the leader's counters around each load. The program
    holds its own port, so the probe needs another one."""
    if not options.leader_cpu or row.nodes == 1:
        return []
    net = f"virtio:{PROBE_END},address={PROBE_IPV4}" if row.has_switch else "udp"
    command = (f"THOLE_NET={net} {shlex.quote(str(options.build / 'thole'))} net stat "
               "-c cluster.ini --node 1 --json >counters.json")
    return ["--probe", f"({' || '.join([command] * PROBE_ATTEMPTS)}) && cat counters.json"]


def run_loads(row: Row, options: argparse.Namespace) -> str:
    thole, durability = options.build / "thole", row.durability or options.durability
    if row.has_switch and row.switch is None:
        row.switch = place_switch(options.allowed, disk_interrupts.counts_by_cpu(options.dir)
                                  if durability == "dsync" else collections.Counter())
    cpus, numbers = cpus_of(row, options), range(1, row.nodes + 1)
    is_crowded = len(set(cpus)) < len(cpus)
    # A node that never yields can keep the kernel from completing its writes.
    idle = "yield" if durability == "dsync" or is_crowded else "spin"
    write_config(row, options.port, durability, STEADY_LEADER if options.leader_cpu else "")
    for number in numbers if durability == "dsync" else []:
        call(thole, "format", "-c", "cluster.ini", "--node", number, "--force")
    with path_of(row, options) as pids, hosts_of(row) as hosts, contextlib.ExitStack() as nodes:
        for number, cpu, host in zip(numbers, cpus, hosts):
            placement = [] if row.has_defaults else ["--cpu", cpu, "--idle", idle]
            pids.append(nodes.enter_context(node_of(
                [*host, thole], number, "--net", row.node_net.format(number), *placement)))
        if row.node_net.startswith("af_xdp"):
            row.xdp_mode = network.xdp_mode(row.interfaces[0])
        client = [*hosts[-1], "env", f"THOLE_NET={row.client_net}"]
        if row.nodes > 1:  # The leader then has the same CPU in every round.
            call(*client, thole, "leader", "transfer", 1, "-c", "cluster.ini")
        client += [] if row.has_defaults else ["taskset", "-c", str(cpus[-1])]
        polling = "yield" if is_crowded or row.has_defaults else "poll"
        output = call(*client, options.build / LOAD, "cluster.ini", int(options.seconds * 1000),
                      polling if row.polls and not row.has_defaults else "wait",
                      ",".join(map(str, pids)), *(size for load in LOADS.values() for size in load))
        if options.clients and row.has_many_clients:
            # Shared memory raises no interrupt, so there a program cannot sleep under load.
            sleeps = row.has_defaults and not row.client_net.startswith(("vhost", "memif"))
            output += call(*client, options.build / MANY_CLIENTS, *probe_of(row, options),
                           "cluster.ini", int(options.seconds * 1000),
                           "wait" if sleeps else polling, *options.clients)
    return output


def measure_sockets(row: Row, options: argparse.Namespace) -> dict[str, float]:
    program = options.build / XDP_SOCKETS
    with running("taskset", "-c", options.cpus[1], program, "sender"):
        found = call_json("taskset", "-c", options.cpus[0], program, "receiver",
                          int(options.seconds * 1000))
        row.xdp_mode = network.xdp_mode("sender")
    return {"large_per_s": found["bytes"] / LOADS["large"][0] * 1e9 / found["ns"]}


def objects_in(text: str) -> Iterator[Any]:
    while text := text.lstrip():
        found, end = json.JSONDecoder().raw_decode(text)
        text = text[end:]
        yield found


def leader_cpu_ns(before: Any, after: Any, records: int) -> float:
    """For each record between two probes. The loop's CPU time includes its polling for work, and
    its busy time includes the turns of other threads on its CPU. The lower one is nearer to its
    work."""
    def growth(name: str) -> int:
        return int(after["nodes"][0]["counters"][name] - before["nodes"][0]["counters"][name])
    if growth("replica.request_records") < records:
        raise Failed("node 1 has not led during the whole load")
    return min(growth("loop.cpu_ns"), growth("loop.busy_ns")) / records


def measure(row: Row, options: argparse.Namespace) -> dict[str, float]:
    if row.nodes == 0:
        return measure_sockets(row, options)
    figures = {}
    results = list(objects_in(run_loads(row, options)))
    for place, found in enumerate(results):
        if "clients" not in found:
            continue
        load = f"clients_{found['clients']}"
        for key in "per_s", "p50_ns", "p99_ns", "busy_share", "verified_share":
            figures[f"{load}_{key}"] = found[key]
        if probe_of(row, options):
            figures[f"{load}_leader_cpu_ns"] = leader_cpu_ns(results[place - 2], results[place - 1],
                                                             found["probed_records"])
    for name, found in zip(LOADS, results[:len(LOADS)], strict=True):
        found["cpu_ns"] = found["client_cpu_ns"] + found["node_cpu_ns"]
        figures[f"{name}_per_s"] = found["records"] * 1e9 / found["ns"]
        for key in "cpu_ns", "client_cpu_ns", "node_cpu_ns":
            figures[f"{name}_{key}"] = found[key] / found["records"]
        for key in found.keys() & {"p50_ns", "p99_ns", "verified_share"}:
            figures[f"{name}_{key}"] = found[key]
    return figures
