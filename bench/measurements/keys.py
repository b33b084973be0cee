"""What keys cost: a plain, an authenticated and an encrypted cluster take turns under one load.

Each figure is divided by that of the plain cluster in the same round. Two equal clusters differ by
a tenth and more in one round, so the rounds are short and many. The clusters also exchange their
modes, so each mode uses every log file.

On a host that pauses, each node moves to the common CPU at a random time and stays there
(engine/node/cpu_sharing.h). So the rounds after one start are alike, and only more starts reduce
the noise.
"""
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import statistics
import time
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from .built import MANY_CLIENTS
from .cluster import ENDLESS, PORT_BASE, Cluster, mb_per_s
from .key_file import MODES, are_keys_off
from .peers_programs import Unavailable
from .processes import call_json
from .setup import Setup, alternate
from .table import Figure, Goal, Table, ratios

RECORD_BYTES, CROWD = 256, 1000
TURN_COMMITS = 3
TURN_S, CROWD_TURN_S = 0.2, 0.5

Clusters = dict[str, Cluster]  # By the mode.
Rounds = dict[str, list[list[float]]]  # By the mode: each round's value for each row of the load.


@contextlib.contextmanager
def serving(clusters: Clusters, flags: str = "",
            before: Sequence[str] = ()) -> Iterator[dict[str, list[int]]]:
    """Yield the process ids by the mode. The clusters wait for their elections side by side."""
    def serve(cluster: Cluster) -> list[int]:
        return stack.enter_context(cluster.serving(flags, before))
    # The pool ends last, because the nodes end with the thread that has started them.
    with concurrent.futures.ThreadPoolExecutor(len(MODES)) as pool, contextlib.ExitStack() as stack:
        starts = [pool.submit(serve, cluster) for cluster in clusters.values()]
        concurrent.futures.wait(starts)
        yield {mode: start.result() for mode, start in zip(clusters, starts)}


def latency_rounds(clusters: Clusters, count: int) -> Rounds:
    """With `--idle auto` the nodes of one turn would poll during the next ones."""
    import thole

    def commit_us(mode: str) -> float:
        begin = time.perf_counter()
        logs[mode].append(bytes(RECORD_BYTES))
        return (time.perf_counter() - begin) * 1e6

    def turn(mode: str) -> list[float]:
        commit_us(mode)  # The last write of the previous turn may delay this one.
        return [statistics.median(commit_us(mode) for _ in range(TURN_COMMITS))]
    with serving(clusters, "--idle block"), contextlib.ExitStack() as stack:
        logs = {mode: stack.enter_context(thole.Client(cluster.config, touch_memory=True))
                for mode, cluster in clusters.items()}
        rounds = alternate(count, MODES, turn)
    return rounds


def in_flight_rounds(in_flight: int, clusters: Clusters, count: int) -> Rounds:
    def turn(mode: str) -> list[float]:
        found = clusters[mode].load(TURN_S, "wait", ",".join(map(str, pids[mode])), RECORD_BYTES,
                                    in_flight)
        return [found["records"] * 1e6 / found["ns"]]
    with serving(clusters) as pids:
        return alternate(count, MODES, turn)


def clients_rounds(clients: int, turn_s: float, clusters: Clusters, count: int) -> Rounds:
    def turn(mode: str) -> list[float]:
        return [call_json(clusters[mode].build / MANY_CLIENTS, clusters[mode].config,
                          round(turn_s * 1000), "wait", clients)["per_s"] / 1e3]
    with serving(clusters):
        return alternate(count, MODES, turn)


def crowd_rounds(clusters: Clusters, count: int) -> Rounds:
    """Each turn kills a leader, so it starts its nodes anew."""
    def turn(mode: str) -> list[float]:
        cluster = clusters[mode]
        with cluster.serving(loses_node=True) as pids:
            found = call_json(cluster.build / MANY_CLIENTS, "--kill", ",".join(map(str, pids)),
                              cluster.config, round(TURN_S * 1000), "wait", CROWD)
        return [(found["open_ns"] + found["connect_ns"]) / 1e6, found["return_ns"] / 1e6]
    return alternate(count, MODES, turn)


def throughput_rounds(clusters: Clusters, count: int, before_nodes: Sequence[str] = (),
                      before_client: Sequence[str] = ()) -> Rounds:
    with serving(clusters, "", before_nodes):
        return alternate(count, MODES, lambda mode: [mb_per_s(clusters[mode].load(
            TURN_S, "write", 1, 1024, ENDLESS, before=before_client))])


def rounds_on_one_cpu(clusters: Clusters, count: int) -> Rounds:
    return throughput_rounds(clusters, count, ["taskset", "-c", str(max(os.sched_getaffinity(0)))])


def rounds_without_ipsec_mb(clusters: Clusters, count: int) -> Rounds:
    """The loader gives up at an empty file with the library's name."""
    for version in 1, 2:
        pathlib.Path(f"libIPSec_MB.so.{version}").touch()
    before = ["env", f"LD_LIBRARY_PATH={os.getcwd()}"]
    return throughput_rounds(clusters, count, before, before)


class Load(NamedTuple):
    titles: Sequence[str]  # Of its rows.
    unit: str
    run_rounds: Callable[[Clusters, int], Rounds]
    starts: int
    rounds: int  # After each start.
    goal: Goal | None = None  # With encryption.
    durability: str = "dsync"


RATE_UNIT, RATE_GOAL = "thousand/s", Goal(low=0.9)
BULK = "one writer, records of 1 KiB"
LOADS = [
    Load(["p50 of one client"], "us", latency_rounds, 6, 400, Goal(high=1.05)),
    Load(["p50 of one client"], "us", latency_rounds, 3, 200, Goal(high=3), "memory"),
    *(Load([f"one client, {count} records in flight"], RATE_UNIT,
           functools.partial(in_flight_rounds, count), 3, 8, RATE_GOAL) for count in (64, 256)),
    Load(["64 clients"], RATE_UNIT, functools.partial(clients_rounds, 64, TURN_S), 3, 6, RATE_GOAL),
    Load([f"{CROWD:,} clients"], RATE_UNIT, functools.partial(clients_rounds, CROWD, CROWD_TURN_S),
         3, 3, RATE_GOAL),
    Load([f"{CROWD:,} clients open and commit a record", "they commit after their leader's death"],
         "ms", crowd_rounds, 3, 3, Goal(high=2)),
    Load([BULK], "MB/s", throughput_rounds, 3, 12, Goal(low=0.75)),
    Load([BULK], "MB/s", throughput_rounds, 3, 3, Goal(low=0.33), "memory"),
    Load(["one writer, all nodes on one CPU"], "MB/s", rounds_on_one_cpu, 3, 3),
    Load(["one writer, without `libipsec-mb1`"], "MB/s", rounds_without_ipsec_mb, 3, 3),
]


def run_starts(setup: Setup, load: Load, clusters: list[Cluster]) -> list[tuple[list[float], ...]]:
    """Return the rounds of all starts. Each has the values of every mode."""
    rounds: list[tuple[list[float], ...]] = []
    for start in range(setup.rounds(load.starts)):
        by_mode = {mode: clusters[(start + place) % len(MODES)] for place, mode in enumerate(MODES)}
        for mode, cluster in by_mode.items():
            cluster.change_mode(mode)
        rounds += zip(*load.run_rounds(by_mode, setup.rounds(load.rounds)).values())
    return rounds


def measure(setup: Setup) -> Table:
    if are_keys_off():
        raise Unavailable("THOLE_KEYS=none turns the keys off: unset it")
    setup.select_python_package()
    clusters = {durability: [Cluster(setup.build, durability=durability, port_base=PORT_BASE + step,
                                     raft="election = 1s-2s\nheartbeat = 100ms\n")
                             for step in (0, 10, 20)] for durability in ("dsync", "memory")}
    table = Table(["load", "durable", "rounds", "without keys", "`encrypt off`", "encrypted"])
    for load in LOADS:
        rounds = run_starts(setup, load, clusters[load.durability])
        usable = [one for one in rounds if min(one[0]) > 0]  # A pause may cover a whole turn.
        if len(usable) < 0.75 * len(rounds):
            setup.failures.append("a quarter of the turns without keys has no commit")
        for row, title in enumerate(load.titles):
            plain, *keyed = ([one[place][row] for one in usable] for place in range(len(MODES)))
            table.add(title, "yes" if load.durability == "dsync" else "no", f"{len(plain):,}",
                      Figure(plain, load.unit, spread="quartiles"),
                      *(Figure(ratios(values, plain), goal=goal, spread="confidence")
                        for values, goal in zip(keyed, [None, load.goal])))
    return table
