"""What bypass gains with one client and with many, beside kernel UDP on the same links.

Two tables come from one run of bench/bypass, with few rows and many rounds. bypass_durable.py has
the table of three durable nodes.
"""
import functools
import pathlib
from typing import NamedTuple

from .commands import result_of
from .peers_programs import Unavailable
from .processes import Failed
from .setup import Setup
from .table import Figure, Goal, Table, gain

ROUNDS, LENGTH_S = 12, 0.25
CLIENTS, QUICK_CLIENTS = (64, 1000), (8,)
# The rows of bench/bypass by nodes and port.
ROWS = {
    "1, in memory": {"udp": "udp-veth", "af_xdp": "af_xdp", "vhost": "vhost"},
    "1, durable": {"udp": "udp-veth-durable", "vhost": "vhost-durable"},
    "3, in memory": {"udp": "3-udp-veth", "af_xdp": "3-af_xdp", "virtio": "3-virtio"},
}
GOALS = {
    ("3-af_xdp", "commit_p50_ns"): Goal(high=0.8),
    ("3-af_xdp", "clients_64_per_s"): Goal(low=1.25),
    ("vhost", "clients_64_per_s"): Goal(low=4),
    ("vhost-durable", "clients_1000_per_s"): Goal(low=3),
}


class Row(NamedTuple):
    name: str
    nodes: str
    port: str
    figures: dict[str, list[float]]
    of_udp: dict[str, list[float]]

    def median(self, key: str, unit: float) -> Figure:
        return Figure([value / unit for value in self.figures[key]], spread="none")

    def beside_udp(self, key: str, unit: float) -> list[str | Figure]:
        ratio = gain(self.figures[key], self.of_udp[key], GOALS.get((self.name, key)))
        return [Figure(self.median(key, unit).values), "" if self.figures is self.of_udp else ratio]


@functools.cache
def run(build: pathlib.Path, rounds: int, clients: tuple[int, ...]) -> list[Row]:
    result = result_of("bypass", "--build", build, "--seconds", LENGTH_S, "--rounds", rounds,
                       "--clients", ",".join(map(str, clients)),
                       *(name for ports in ROWS.values() for name in ports.values()))
    found = {row["name"]: row for key in ("rows", "durable_rows", "cluster_rows")
             for row in result[key]}
    if failures := [f"{name}: {row['failure']}" for name, row in found.items() if row["failure"]]:
        raise Failed("; ".join(failures))
    return [Row(name, nodes, ", ".join(filter(None, [f"`{port}`", found[name]["xdp_mode"]])),
                found[name]["figures"], found[ports["udp"]]["figures"])
            for nodes, ports in ROWS.items() for port, name in ports.items()]


def clients_of(setup: Setup) -> tuple[int, ...]:
    return QUICK_CLIENTS if setup.is_quick else CLIENTS


def rows_of(setup: Setup) -> list[Row]:
    if not setup.is_root:
        raise Unavailable("the rows on veth need root; bench/bypass measures the others")
    return run(setup.build, setup.rounds(ROUNDS), clients_of(setup))


def least_verified_share(rows: list[Row], loads: list[str]) -> float:
    return min(min(row.figures[f"{load}_verified_share"]) for row in rows for load in loads)


def describe_verification(rows: list[Row], loads: list[str]) -> str:
    return ("Each load was read back and verified as far as the log had kept it, which was at "
            f"least its last {int(100 * least_verified_share(rows, loads))} %.")


def measure_one_client(setup: Setup) -> Table:
    table = Table(["nodes", "port", "p50, us", "ratio to `udp`", "p99, us", "1 KiB records, MB/s",
                   "ratio to `udp`"], notes=[setup.describe_rounds(ROUNDS, LENGTH_S)])
    for row in rows_of(setup):
        table.add(row.nodes, row.port, *row.beside_udp("commit_p50_ns", 1e3),
                  row.median("commit_p99_ns", 1e3), *row.beside_udp("large_per_s", 1e6 / 1024))
    table.notes.append(describe_verification(rows_of(setup), ["commit", "large"]))
    return table


def measure_many_clients(setup: Setup) -> Table:
    table = Table(["clients", "nodes", "port", "thousand records/s", "ratio to `udp`", "p50, us",
                   "p99, us", "thread busy, %"], notes=[setup.describe_rounds(ROUNDS, LENGTH_S)])
    for count in clients_of(setup):
        load = f"clients_{count}"
        for row in rows_of(setup):
            table.add(f"{count:,}", row.nodes, row.port, *row.beside_udp(f"{load}_per_s", 1e3),
                      row.median(f"{load}_p50_ns", 1e3), row.median(f"{load}_p99_ns", 1e3),
                      row.median(f"{load}_busy_share", 0.01))
    table.notes.append(describe_verification(
        rows_of(setup), [f"clients_{count}" for count in clients_of(setup)]))
    return table
