"""Early acknowledgements beside durable ones, from the same three processes."""
from typing import Any, NamedTuple

from .cluster import Cluster
from .setup import P50, RATE, Setup, alternate
from .table import Figure, Goal, Table, numbers, ratios

ROUNDS, LENGTH_S = 12, 0.5


class Load(NamedTuple):
    title: str
    flags: str
    path: str
    goal: Goal


LOADS = {
    "--slow-disk 1ms": [Load("p50 in us, one record at a time", "--closed", P50, Goal(high=0.3)),
                        Load("p50 in us, 500 records/s", "--rate 500", P50, Goal(high=0.2))],
    "": [Load("thousand records/s, 256 in flight", "--closed --clients 256", RATE, Goal(low=1.5))],
}


def compare(setup: Setup, cluster: Cluster, load: Load) -> list[Figure]:
    def turn(ack: str) -> Any:
        # In an open loop the sender's own delay can spoil the p99, which this table omits.
        return setup.bench(LENGTH_S, f"{load.flags} --no-floor --ack {ack}", "-c", cluster.config,
                           may_overload="--rate" in load.flags)
    runs = alternate(setup.rounds(ROUNDS), ["durable", "early"], turn)
    durable, early = (numbers(runs[ack], load.path, 1e3) for ack in runs)
    return [Figure(durable), Figure(early),
            Figure(ratios(early, durable), goal=load.goal, spread="confidence"),
            Figure(numbers(runs["early"], "early.share")),
            Figure(numbers(runs["early"], "early.until_durable_ns.p50", 1e3), "us")]


def measure(setup: Setup) -> Table:
    table = Table(["disks", "measures", "durable", "early", "ratio", "early share",
                   "early: p50 until durable"])
    for flags, loads in LOADS.items():
        cluster = Cluster(setup.build, log_mib=128 if flags or setup.is_quick else 384)
        with cluster.serving(flags):
            for load in loads:
                table.add(f"`{flags}`" if flags else "as they are", load.title,
                          *compare(setup, cluster, load))
    table.notes.append(setup.describe_rounds(ROUNDS, LENGTH_S))
    return table
